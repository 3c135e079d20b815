//! ATOLL EVIDENCE: what a reply rests on. In RESP3 it comes before the reply as an attribute; in either version ATOLL
//! EVIDENCE LAST asks for it afterwards.
//!
//! Over quorums the coordinator knows by itself who has what (`quorum::run`). A group of Raft's is asked with each
//! batch ([`Item::Index`]) which state its replies show: the answer is made with them, and so is true of a retry, of
//! what a follower reads, and of a transaction. The leader adds who has the log up to there on disk, as they have
//! acknowledged. A follower does not know who; that a majority has it follows from its being committed.

use crate::api::ConnId;
use crate::contract::{Consistency, Contract, Session};
use crate::gateway::{Conn, Gateway, Op, Owner};
use crate::group::Group;
use crate::message::GroupId;
use crate::proposal::{Item, Operation, Outcome, Proposal};
use crate::state::Node;
use alloc::collections::BTreeMap;
use stdx::{Duration, NodeId, NodeSet};
use wire::resp::{self, Args, Reply, Version};

const USAGE: &str = "ERR usage: ATOLL EVIDENCE ON | OFF | LAST";

/// Names and what they say.
type Rows = Vec<(Reply, Reply)>;

/// What a connection that wants to know has been told, and is about to be.
#[derive(Clone, Debug, Default)]
pub(crate) struct Evidence {
    last: Rows,
    /// Of replies that are not handed over yet, by their place in the batch.
    next: BTreeMap<usize, Vec<Share>>,
    /// Of all replies of the batch.
    all: Vec<Share>,
}

/// What one keyspace says of a command.
#[derive(Clone, Debug)]
struct Share {
    level: Consistency,
    session: Session,
    /// With the place of the key in the command, where several groups share it.
    rests: Vec<(usize, Rest)>,
}

/// What an answer, or that for one key, rests on.
#[derive(Clone, Debug)]
pub(crate) struct Rest {
    /// The version, as a context names it; of a group of Raft's the index of the state that is shown.
    pub(crate) version: String,
    /// Replicas that have it; none if a majority has, and who is not known.
    pub(crate) holders: Option<NodeSet>,
    /// Nothing is missing that was acknowledged earlier than so long ago; none if nothing can be said.
    pub(crate) age: Option<Duration>,
}

impl Share {
    fn new(contract: &Contract, rests: Vec<(usize, Rest)>) -> Share {
        Share { level: contract.consistency, session: contract.session, rests }
    }
}

/// All that is said of one reply: of several keyspaces what each of them promises.
fn rows(shares: &[&Share]) -> Rows {
    // The weakest.
    let Some(level) = shares.iter().map(|share| share.level).max() else { return Rows::new() };
    let level = match level {
        Consistency::Bounded => "bounded",
        Consistency::Linearizable => "linearizable",
        _ => "eventual",
    };
    let common = |one: Session, other| one.without(one.without(other));
    let session = shares.iter().map(|share| share.session).reduce(common).unwrap_or_default();
    let mut rests: Vec<&(usize, Rest)> = shares.iter().flat_map(|share| &share.rests).collect();
    rests.sort_by_key(|(place, _)| *place);
    let holders = |rest: &Rest| match &rest.holders {
        Some(nodes) => nodes.iter().map(|it| it.to_string()).collect::<Vec<String>>().join(","),
        None => "majority".into(),
    };
    let versions: Vec<&str> = rests.iter().map(|(_, rest)| rest.version.as_str()).collect();
    let holders: Vec<String> = rests.iter().map(|(_, rest)| holders(rest)).collect();
    let ages: Option<Vec<Duration>> = rests.iter().map(|(_, rest)| rest.age).collect();
    let oldest = ages.and_then(|ages| ages.into_iter().max());
    let millis = |age: Duration| Reply::int(age.as_micros().div_ceil(1000));
    let row = |name: &str, value: Reply| (Reply::bulk(name), value);
    vec![
        row("level", Reply::bulk(level)),
        row("session", Reply::bulk(session.to_string())),
        row("versions", Reply::bulk(versions.join(" "))),
        row("holders", Reply::bulk(holders.join(" "))),
        row("age_ms", oldest.map_or(Reply::bulk("unknown"), millis)),
    ]
}

impl Gateway {
    /// If the connection behind a request wants evidence: where it is kept, and the places of the request's keys in the
    /// command, if others have some as well.
    fn evidence_of(&mut self, owner: &Owner) -> Option<(&mut Evidence, &[usize])> {
        let Owner::Conn(id, part) = owner else { return None };
        let conn = self.conns.get_mut(id)?;
        let part = conn.busy.as_ref()?.parts.get(*part)?;
        Some((conn.evidence.as_mut()?, &part.keys))
    }

    /// The command at this place of a request's batch is answered: its keys rest on these.
    pub(crate) fn note_evidence(
        &mut self,
        number: u64,
        place: usize,
        contract: &Contract,
        rests: impl FnOnce() -> Vec<Rest>,
    ) {
        let Some(owner) = self.ops.get(&number).map(|op| op.owner.clone()) else { return };
        let Some((evidence, keys)) = self.evidence_of(&owner) else { return };
        let rests = rests().into_iter().enumerate();
        let rests: Vec<(usize, Rest)> =
            rests.map(|(key, rest)| (keys.get(key).copied().unwrap_or(key), rest)).collect();
        if !rests.is_empty() {
            evidence.next.entry(place).or_default().push(Share::new(contract, rests));
        }
    }
}

impl Operation {
    /// Whether its answer begins with the index of the state that it shows.
    pub(crate) fn shows_index(&self) -> bool {
        let (Operation::Batch(items) | Operation::BatchFull(items)) = self else { return false };
        items.first() == Some(&Item::Index)
    }
}

impl Group {
    /// Applies an entry. The gateway on this node hears of it at once, unless it wants to know what only the leader
    /// does: then it waits for the leader's answer.
    pub(crate) fn execute(&mut self, index: u64, proposal: &Proposal) -> Outcome {
        let (outcome, asked) = (self.machine.apply(index, proposal), &proposal.body.operation);
        match asked.shows_index() && !self.raft.is_leading() {
            true => Outcome::NotLeader(None),
            false => self.attest(asked, outcome),
        }
    }

    /// What its leader answers to a request: if it wants to know, also who has on disk what the answer shows.
    pub(crate) fn attest(&self, asked: &Operation, mut outcome: Outcome) -> Outcome {
        if let Outcome::Done(replies) = &mut outcome
            && asked.shows_index()
            && self.raft.is_leading()
            && let Some(Reply::Int(index)) = replies.first()
        {
            let holders = self.raft.holders(index.unsigned_abs());
            let nodes = holders.iter().filter_map(|it| self.info.keyspace.node_of(it));
            let nodes = nodes.map(|node| Reply::int(node.0));
            replies[0] = Reply::Array([Reply::Int(*index)].into_iter().chain(nodes).collect());
        }
        outcome
    }
}

/// `17`, or `17` and who has it.
fn shown(first: &Reply) -> Option<Rest> {
    let (index, nodes) = match first {
        Reply::Int(index) => (index, &[][..]),
        Reply::Array(words) => match &words[..] {
            [Reply::Int(index), nodes @ ..] => (index, nodes),
            _ => return None,
        },
        _ => return None,
    };
    let node = |word: &Reply| match word {
        Reply::Int(node) => Some(NodeId(node.unsigned_abs())),
        _ => None,
    };
    let holders: NodeSet = nodes.iter().filter_map(node).collect();
    let holders = (!holders.is_empty()).then_some(holders);
    Some(Rest { version: index.to_string(), holders, age: Some(Duration::ZERO) })
}

impl Evidence {
    /// The connection waits for something new.
    pub(crate) fn begin(&mut self) {
        self.next.clear();
        self.all.clear();
    }
}

impl Conn {
    /// Encodes the reply to the command at this place of a batch, and before it what it rests on, if that is wanted.
    #[inline]
    pub(crate) fn reply_with_evidence(&mut self, place: usize, reply: &Reply) {
        if self.evidence.is_some() { self.reply_and_show(place, reply) } else { self.reply(reply) }
    }

    #[inline(never)]
    fn reply_and_show(&mut self, place: usize, reply: &Reply) {
        let heard = self.is_heard();
        let evidence = self.evidence.as_mut().expect("it is wanted");
        let own = evidence.next.remove(&place).unwrap_or_default();
        let last = rows(&own.iter().chain(&evidence.all).collect::<Vec<&Share>>());
        if self.version == Version::Resp3 && heard && !last.is_empty() {
            resp::attribute(&last, &mut self.out);
        }
        self.reply(reply);
        self.evidence.as_mut().expect("just seen").last = last;
    }

    /// One command was answered in so many parts: nothing is said of it if one of them says nothing.
    pub(crate) fn demand_evidence(&mut self, parts: usize) {
        let Some(evidence) = &mut self.evidence else { return };
        if evidence.all.len() + evidence.next.get(&0).map_or(0, Vec::len) < parts {
            evidence.begin();
        }
    }

    /// What is answered now rests on nothing that could be told.
    pub(crate) fn without_evidence(&mut self) {
        if let Some(evidence) = &mut self.evidence {
            evidence.last.clear();
        }
    }
}

impl Node {
    fn contract_of(&self, group: GroupId) -> Option<&Contract> {
        let partition = self.catalog().partition(group)?;
        self.catalog().named(&partition.name).map(|(keyspace, _)| &keyspace.contract)
    }

    /// A connection's request to a group, which also asks for evidence if the connection wants any.
    pub(crate) fn with_index(&self, id: ConnId, group: GroupId, asked: Operation) -> Operation {
        let wants = self.gateway.conns.get(&id).is_some_and(|conn| conn.evidence.is_some());
        let led = |it: &Contract| !crate::quorum::is_leaderless(it.replication);
        match asked {
            // Older nodes do not know the word.
            Operation::Batch(mut items)
                if wants && self.level > 0 && self.contract_of(group).is_some_and(led) =>
            {
                items.insert(0, Item::Index);
                Operation::Batch(items)
            }
            asked => asked,
        }
    }

    /// A group has answered a request: takes what it says of the state off its replies.
    pub(crate) fn take_index(&mut self, op: &Op, outcome: Outcome) -> Outcome {
        let Outcome::Done(mut replies) = outcome else { return outcome };
        if op.operation.shows_index() && !replies.is_empty() {
            let share = shown(&replies.remove(0)).zip(self.contract_of(op.group));
            let share = share.map(|(rest, contract)| Share::new(contract, vec![(0, rest)]));
            if let Some((share, (evidence, keys))) = share.zip(self.gateway.evidence_of(&op.owner))
            {
                let place = keys.first().copied().unwrap_or(0);
                let rests = share.rests.into_iter().map(|(_, rest)| (place, rest)).collect();
                evidence.all.push(Share { rests, ..share });
            }
        }
        Outcome::Done(replies)
    }

    /// ATOLL EVIDENCE.
    pub(crate) fn evidence_command(&mut self, id: ConnId, args: &Args) -> Result<(), Reply> {
        let conn = self.conn(id);
        let last = conn.evidence.as_ref().map(|evidence| evidence.last.clone());
        let reply = match last {
            _ if args.len() != 3 => return Err(Reply::err(USAGE)),
            _ if args.is(2, "on") => {
                conn.evidence = Some(Evidence::default());
                Reply::ok()
            }
            _ if args.is(2, "off") => {
                conn.evidence = None;
                Reply::ok()
            }
            Some(last) if args.is(2, "last") => {
                conn.reply(&Reply::Map(last.clone()));
                conn.evidence.as_mut().expect("just seen").last = last; // It may ask again.
                return Ok(());
            }
            None if args.is(2, "last") => {
                return Err(Reply::err("ERR ATOLL EVIDENCE ON comes first"));
            }
            _ => return Err(Reply::err(USAGE)),
        };
        conn.reply(&reply);
        Ok(())
    }
}
