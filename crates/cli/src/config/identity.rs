//! Who a node is: a founding member that knows the others, or one that joins a cluster by asking a node of it.

use super::{ConfigError, File, Member, Source};
use node::Address;
use std::net::SocketAddr;
use stdx::NodeId;
use toml::Spanned;

/// How the command line has a node come to its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Begin<'a> {
    /// As its configuration says.
    Configured,
    /// It founds one, alone.
    Bootstrap,
    /// It asks the node at this address, whichever the configuration names.
    Join(&'a str),
}

impl Source<'_> {
    /// Its number, if it has one by itself, and where others reach it.
    pub(super) fn identity(
        &self,
        read: &mut File,
        begin: Begin<'_>,
        (client, peer): (SocketAddr, SocketAddr),
    ) -> Result<(Option<NodeId>, Address), ConfigError> {
        let reached = |read: &File| {
            let client = self.advertised("client", client, read.advertise_client.as_ref())?;
            let peer = self.advertised("peer", peer, read.advertise_peer.as_ref())?;
            Ok(Address { peer, client })
        };
        match begin {
            Begin::Configured => {}
            Begin::Join(seed) => read.seed = Some(seed.to_owned()),
            Begin::Bootstrap if read.seed.is_some() || !read.join.is_empty() => {
                let message = "`bootstrap` founds a cluster of one node, and this file names others: leave `seed` \
                               and `join` out, or start it by `atoll serve`";
                return Err(self.error(read.join.first().map(Spanned::span), message.to_owned()));
            }
            Begin::Bootstrap => {
                let Address { peer, client } = reached(read)?;
                let node = *read.node.get_or_insert(Spanned::new(0..0, NodeId(1))).get_ref();
                read.join.push(Spanned::new(0..0, Member { node, peer, client }));
            }
        }
        if read.seed.is_some() {
            self.newcomer(read)?;
            return Ok((None, reached(read)?));
        }
        let expected = "this node's number, such as 1; or `seed`, to join a cluster that runs";
        let node = self.needed("node", read.node.clone(), expected)?;
        let own = self.members(&node, &read.join)?;
        Ok((Some(node.into_inner()), Address { peer: own.peer, client: own.client }))
    }

    /// What the cluster decides is not said by a node that joins it.
    fn newcomer(&self, read: &File) -> Result<(), ConfigError> {
        let founding = [
            read.node.as_ref().map(Spanned::span),
            read.join.first().map(Spanned::span),
            read.default_contract.as_ref().map(Spanned::span),
        ];
        let Some(said) = founding.into_iter().flatten().next() else { return Ok(()) };
        let message = "only nodes that found a cluster say this, and this one joins a cluster that runs (`seed`): \
                       leave the key out";
        Err(self.error(Some(said), message.to_owned()))
    }

    /// Where others reach a port of this node: where it listens, unless something else is said.
    fn advertised(
        &self,
        port: &str,
        listens: SocketAddr,
        said: Option<&String>,
    ) -> Result<String, ConfigError> {
        if said.is_none() && listens.ip().is_unspecified() {
            let key = format!("advertise-{port}");
            let expected = format!("where others reach `{port}`, such as \"10.0.0.4:7001\"");
            return self.needed(&key, None, &expected);
        }
        Ok(said.map_or_else(|| listens.to_string(), |said| said.clone()))
    }

    /// All founding members, each once, this node among them: which it answers.
    fn members(
        &self,
        node: &Spanned<NodeId>,
        join: &[Spanned<Member>],
    ) -> Result<Member, ConfigError> {
        let ids = || join.iter().map(|m| m.get_ref().node);
        for (at, member) in join.iter().enumerate() {
            let id = member.get_ref().node;
            if ids().take(at).any(|other| other == id) {
                return Err(self.at(member, format!("node {id} is a member twice; ids are unique")));
            }
        }
        if join.is_empty() {
            let example = "a [[join]] table for each founding member, this node included, with the \
                           keys node, peer and client";
            return self.needed("join", None, example);
        }
        let me = node.get_ref();
        let own = join.iter().map(Spanned::get_ref).find(|member| member.node == *me);
        own.cloned().ok_or_else(|| {
            let known: Vec<String> = ids().map(|id| id.to_string()).collect();
            let known = known.join(", ");
            self.at(node, format!("node {me} is not in `join`: expected one of {known}"))
        })
    }
}
