//! How a link between two nodes begins: the dialer says who it is and whom it wants, the other side answers.
//! A wrong address, a wrong cluster or a wrong version is found here, by name, and not later by confusion.

use std::cell::Cell;
use std::fmt;
use stdx::NodeId;
use wire::wire_enum;

/// The version of everything that travels on a link. Frames carry their own version bytes as well; this one
/// lets a node refuse a stranger with a sentence.
pub(crate) const LINK_VERSION: u32 = 1;

/// The kind of a frame that holds a [`Greeting`].
pub(crate) const GREETING: u8 = 1;
/// The kind of a frame that holds a message of the core.
pub(crate) const MESSAGE: u8 = 2;

/// The first frame of either direction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Greeting {
    /// From the dialer.
    Hello { cluster: String, from: NodeId, to: NodeId, version: u32 },
    /// The link is up.
    Welcome,
    /// It is not, because.
    Refused { reason: String },
    /// It never will be: the cluster has struck the dialer out.
    Dismissed,
    /// The dialer is no node of this cluster, as far as is known. It may be of another one of that name.
    Unwanted,
    /// The same, of a cluster that has a number and has struck out a node of the dialer's.
    Former,
}

wire_enum!(Greeting, version 1 {
    1 => Hello { cluster, from, to, version },
    2 => Welcome,
    3 => Refused { reason },
    4 => Dismissed,
    5 => Unwanted,
    6 => Former,
});

/// What is known of a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Known {
    /// Another node of this cluster.
    Peer,
    /// One that was.
    Struck,
    /// Nobody yet.
    Nobody,
}

/// What a node checks a greeting against.
#[derive(Clone, Debug)]
pub(crate) struct Identity {
    cluster: String,
    /// The cluster's own number, once it is known: two clusters may have one name by accident.
    id: Cell<Option<u64>>,
    me: NodeId,
}

/// Why a greeting was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    OtherCluster {
        theirs: String,
        ours: String,
    },
    OtherNode {
        wanted: NodeId,
        here: NodeId,
    },
    Stranger(NodeId),
    /// It was a node of this cluster, and is none any more.
    Struck(NodeId),
    /// So it seems, but it does not name the cluster's number.
    Former(NodeId),
    OtherVersion(u32),
    NotAHello,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refusal::OtherCluster { theirs, ours } => write!(
                f,
                "it is of cluster \"{theirs}\", this node of \"{ours}\": check `cluster` and the \
                 peer addresses in both configurations; after a `#` stands the cluster's own number"
            ),
            Refusal::OtherNode { wanted, here } => write!(
                f,
                "it looks for node {wanted}, but this is node {here}: check their addresses"
            ),
            Refusal::Stranger(node) => {
                write!(f, "node {node} is no node of this cluster, as far as this node knows")
            }
            Refusal::Struck(node) | Refusal::Former(node) => {
                write!(f, "node {node} was struck out of this cluster")
            }
            Refusal::OtherVersion(theirs) => write!(
                f,
                "it speaks version {theirs} of the node protocol, this node version {LINK_VERSION}"
            ),
            Refusal::NotAHello => f.write_str("it did not begin with a hello"),
        }
    }
}

impl Identity {
    pub(crate) fn new(cluster: &str, me: NodeId) -> Identity {
        Identity { cluster: cluster.to_owned(), id: Cell::new(None), me }
    }

    /// The cluster's own number.
    pub(crate) fn learn(&self, id: Option<u64>) {
        self.id.set(id);
    }

    pub(crate) fn has_number(&self) -> bool {
        self.id.get().is_some()
    }

    /// The cluster as links name it. Releases before feature level 1 know no numbers, and none is given before.
    fn name(&self) -> String {
        let id = self.id.get().map(|id| format!("#{id:016x}"));
        format!("{}{}", self.cluster, id.unwrap_or_default())
    }

    /// Whether a node that names its cluster so may be of this one. Who has not heard the number yet cannot say it.
    fn is_ours(&self, theirs: &str) -> bool {
        let unheard =
            || self.id.get().is_none() && theirs.starts_with(&format!("{}#", self.cluster));
        theirs == self.cluster || theirs == self.name() || unheard()
    }

    /// What this node says first to `to`.
    pub(crate) fn hello(&self, to: NodeId) -> Greeting {
        let (cluster, from) = (self.name(), self.me);
        Greeting::Hello { cluster, from, to, version: LINK_VERSION }
    }

    /// Who greets, or why it is refused. `known` says who is a peer, and who was struck out (which is believed only of
    /// a cluster that has a number: else it may be another's node).
    pub(crate) fn admit(
        &self,
        greeting: Greeting,
        known: impl Fn(NodeId) -> Known,
    ) -> Result<NodeId, Refusal> {
        let Greeting::Hello { cluster, from, to, version } = greeting else {
            return Err(Refusal::NotAHello);
        };
        if version != LINK_VERSION {
            return Err(Refusal::OtherVersion(version));
        }
        if !self.is_ours(&cluster) {
            return Err(Refusal::OtherCluster { theirs: cluster, ours: self.name() });
        }
        let is_proven = self.has_number() && cluster == self.name();
        let known = if from == self.me { Known::Peer } else { known(from) };
        match known {
            // Whomever it looks for: this node may be the heir of a founder, at its address.
            Known::Struck if !is_proven && self.has_number() => Err(Refusal::Former(from)),
            Known::Struck | Known::Nobody if !is_proven => Err(Refusal::Stranger(from)),
            _ if to != self.me => Err(Refusal::OtherNode { wanted: to, here: self.me }),
            _ if from == self.me => Err(Refusal::Stranger(from)),
            Known::Struck => Err(Refusal::Struck(from)),
            // One that is unknown has joined while this node was away, and may be the only one left to say so.
            Known::Peer | Known::Nobody => Ok(from),
        }
    }
}

#[cfg(test)]
mod tests;
