//! The gateway: client connections, and the requests it makes of the groups on their behalf.
//!
//! One connection has at most one request under way: consecutive pipelined commands for one group travel
//! together as one batch (one log entry, if any of them writes), so their order is kept whatever the network
//! does, and a pipeline costs one round. The next batch leaves when the one before is answered (but see `deal`).
//!
//! | file | what |
//! | --- | --- |
//! | `pump` | takes queued commands and turns them into local answers or requests |
//! | `early` | what waits for the catalog when a node has just started |
//! | `batch`, `deal` | which of them travel together; batches side by side, for clients that allow it |
//! | `route` | which group serves a command |
//! | `spread` | one command over several groups, each key by itself |
//! | `ops` | requests to groups: sent, sent again, answered, given up |
//! | `abroad` | who leads a group that has no replica here |
//! | `writes` | which writes are open, and which wait behind one that was given up |
//! | `finish`, `expire` | from outcomes to replies; if none came in time |
//! | `hang_up` | errors that close the connection instead |
//! | `local` | commands answered here: HELLO, AUTH, SELECT, ... |
//! | `config` | CONFIG |
//! | `tracking` | CLIENT TRACKING |
//! | `slow` | SLOWLOG, LATENCY |
//! | `client` | CLIENT |
//! | `cluster` | CLUSTER |
//! | `info`, `stats` | INFO |
//! | `block` | commands that wait for an element |
//! | `monitor` | MONITOR |
//! | `pubsub` | PUBLISH, SUBSCRIBE, PUBSUB |
//! | `fan_out` | many listeners are told some at a time |
//! | `multi` | MULTI, EXEC, WATCH |
//! | `scripts` | SCRIPT, and scripts by their digests |
//! | `functions` | FUNCTION, FCALL |
//! | `backup` | ATOLL BACKUP, ATOLL RESTORE |
//! | `keyspace`, `declare` | KEYSPACE, and how a declaration is carried through |
//! | `nodes` | NODE |
//! | `alter` | KEYSPACE DROP, KEYSPACE ALTER |
//! | `moving` | KEYSPACE MOVE, LEADER and REWIND |
//! | `reshard` | KEYSPACE SPLIT, KEYSPACE MERGE, KEYSPACE PLACE |
//! | `show`, `explain` | KEYSPACE SHOW, KEYSPACE EXPLAIN |

mod abroad;
mod acl;
mod alter;
mod backup;
mod batch;
mod block;
mod client;
mod cluster;
mod config;
mod deal;
mod declare;
mod early;
mod expire;
mod explain;
mod fan_out;
mod finish;
mod functions;
mod hang_up;
mod info;
mod keyspace;
mod local;
mod monitor;
mod moving;
mod multi;
mod nodes;
mod ops;
mod pubsub;
mod pump;
mod reshard;
mod route;
mod scripts;
mod show;
mod slow;
mod spread;
mod stats;
mod tracking;
mod writes;

pub(crate) use declare::Declaration;
#[cfg(test)]
pub(crate) use explain::predict;
pub use hang_up::HangUp;
pub(crate) use route::{Route, gathered, named_by_pattern, route, share_out};
use spread::Merge;
pub(crate) use spread::partly_done;

use crate::api::ConnId;
use crate::message::GroupId;
use crate::proposal::Operation;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use stdx::{Bytes, Duration, Instant, NodeId, Numbered};
use wire::resp::{Args, Reply, Version};

/// Everything the gateway of one node knows.
#[derive(Clone, Debug, Default)]
pub(crate) struct Gateway {
    pub(crate) conns: Numbered<ConnId, Conn>,
    pub(crate) ops: Numbered<u64, Op>,
    /// The writes among `ops`.
    pub(crate) writes: writes::Writes,
    /// When which connection's request must be answered with an error.
    pub(crate) deadlines: BTreeSet<(Instant, ConnId)>,
    /// Connections that wait for the catalog to move.
    pub(crate) waiting: BTreeSet<ConnId>,
    /// Those that were let in without a password, or not, by a catalog that may be old.
    pub(crate) early: BTreeMap<ConnId, early::Early>,
    /// Keyspaces being declared, driven by the catalog's leader.
    pub(crate) declarations: BTreeMap<String, Declaration>,
    /// Keyspaces whose keys change hands, if this node drives that.
    pub(crate) reshards: BTreeMap<String, crate::reshard::Progress>,
    /// Since when the present stages of all such are known here, by epoch.
    pub(crate) stages: BTreeMap<u64, Instant>,
    /// Numbers requests within this life; never reused.
    pub(crate) next: u64,
    /// How large partitions are, as far as the catalog's leader has asked.
    pub(crate) surveys: crate::resize::Surveys,
    pub(crate) counters: Counters,
    /// How many messages were published here in this life.
    pub(crate) published: u64,
    pub(crate) stats: stats::Stats,
    pub(crate) pause: Option<client::Pause>,
    /// What CONFIG SET has changed.
    pub(crate) settings: BTreeMap<&'static str, String>,
    /// What users were not allowed, the newest first.
    pub(crate) denied: VecDeque<acl::Refused>,
    /// The last entry of the catalog that was about users.
    pub(crate) users_changed: u64,
    /// In how many intervals a snapshot of the catalog is written; 0 if none is planned.
    pub(crate) saves_in: u64,
    /// Who keeps what it has read.
    pub(crate) tracked: tracking::Tracked,
    /// Who listens to channels.
    pub(crate) listeners: pubsub::Listeners,
    /// How much they were told lately.
    pub(crate) fan_out: fan_out::FanOut,
    /// Who is told of every command.
    pub(crate) monitors: BTreeSet<ConnId>,
    /// Scripts that clients have sent here.
    pub(crate) scripts: scripts::Scripts,
    /// How many hashes of the secret were given out.
    pub(crate) passwords: u64,
    /// Which changes of keys are published, as the catalog says.
    pub(crate) notified: data::Classes,
    /// Listeners to be closed.
    pub(crate) lagging: BTreeSet<ConnId>,
    /// What took long.
    pub(crate) slow: slow::Slow,
    /// Of requests that waited.
    pub(crate) waits: block::Waits,
    /// Connections with something to do, in order.
    pub(crate) ready: VecDeque<ConnId>,
}

/// What has happened since the process started.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counters {
    pub(crate) commands: u64,
    pub(crate) connections: u64,
    pub(crate) no_quorum: u64,
    pub(crate) unknown: u64,
    pub(crate) forwarded: u64,
}

/// A client connection.
#[derive(Clone, Debug)]
pub(crate) struct Conn {
    pub(crate) address: String,
    pub(crate) opened: Instant,
    pub(crate) version: Version,
    /// The selected keyspace.
    pub(crate) keyspace: String,
    pub(crate) authenticated: bool,
    pub(crate) user: String,
    pub(crate) name: String,
    pub(crate) library: (String, String),
    /// The command that it sent last.
    pub(crate) last: String,
    /// That was found right, and is being executed.
    pub(crate) begun: bool,
    /// The error that it heard last, until it is counted.
    pub(crate) erred: Option<String>,
    pub(crate) multi: Option<multi::Multi>,
    pub(crate) watches: multi::Watches,
    /// What it has written and read in keyspaces over quorums, if it wants to go on from there.
    pub(crate) session: Option<crate::quorum::Sessions>,
    /// How many replicas must answer it.
    pub(crate) numbers: crate::quorum::Numbers,
    /// What its replies rest on, if it wants to know.
    pub(crate) evidence: Option<crate::evidence::Evidence>,
    /// The backup it makes, until it closes.
    pub(crate) backup: Option<backup::Begun>,
    /// The catalog did not answer: what is shown next may be out of date.
    pub(crate) is_unconfirmed: bool,
    /// Whether it is among those that are ready since it was told something.
    pub(crate) is_notified: bool,
    /// What it wants to hear of what it has read.
    pub(crate) tracking: Option<tracking::Tracking>,
    /// The channels it listens to, by their kind: each answer to SUBSCRIBE counts them.
    pub(crate) listens: BTreeMap<pubsub::Kind, BTreeSet<Bytes>>,
    /// What they count for.
    pub(crate) listens_bytes: usize,
    pub(crate) queue: VecDeque<Args>,
    /// How many commands it has sent, and how many of them MONITOR has had its chance to show.
    pub(crate) received: u64,
    pub(crate) shown: u64,
    /// Commands that share no key may overtake each other (`deal`).
    pub(crate) is_ordered_by_key: bool,
    /// Replies to queued commands that have, by their numbers.
    pub(crate) ahead: BTreeMap<u64, Reply>,
    pub(crate) ahead_bytes: usize,
    /// Its last deal was routed by an old catalog.
    pub(crate) was_stale: bool,
    /// The deadline of its last order that the catalog found stale, and when that was.
    pub(crate) overtaken: Option<(Instant, Instant)>,
    pub(crate) busy: Option<Busy>,
    /// The first queued command was checked against the newest catalog.
    pub(crate) fresh: bool,
    pub(crate) muted: Muted,
    /// READONLY: replicas of this node answer its reads, having asked their leaders.
    pub(crate) read_here: bool,
    pub(crate) timeout: Option<Duration>,
    /// The deadline of commands put back into the queue: it is theirs however often they are taken anew.
    pub(crate) requeued: Option<Instant>,
    /// That deadline, while the first of them is being taken.
    pub(crate) limit: Option<Instant>,
    /// The number of its last command that may wait for an element, and when that was first sent.
    pub(crate) blocked: Option<(u64, Instant)>,
    pub(crate) closing: bool,
    pub(crate) hang_up: HangUp,
    /// What the machine was told last: [`crate::Output::Stranger`].
    pub(crate) is_stranger: bool,
    /// It says no more, and maybe reads no more.
    pub(crate) ended: bool,
    /// Bytes handed over and not yet reported as written.
    pub(crate) given: usize,
    /// How many of them the report under way will cover.
    pub(crate) reported: Option<usize>,
    /// Replies not yet handed over, and how many commands they answer.
    pub(crate) out: Vec<u8>,
    /// What goes before them and counts as given: each time bytes of its own, then some that are shared.
    pub(crate) spliced: Vec<(Vec<u8>, Bytes)>,
    pub(crate) answered: usize,
}

/// CLIENT REPLY.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Muted {
    /// ON
    #[default]
    No,
    /// OFF
    Yes,
    /// SKIP: the next command is.
    Next,
    /// SKIP was said one command ago.
    This,
}

/// What a connection waits for.
#[derive(Clone, Debug)]
pub(crate) struct Busy {
    pub(crate) what: What,
    /// The commands under way, to be answered, or taken anew if routing has changed.
    pub(crate) commands: Vec<Args>,
    /// What is taken anew instead, if the client has said more around the command.
    pub(crate) said: Option<Box<Args>>,
    pub(crate) parts: Vec<Part>,
    pub(crate) since: Instant,
    pub(crate) deadline: Instant,
}

/// Why it waits.
#[derive(Clone, Debug)]
pub(crate) enum What {
    /// One part; a reply for each command. The row of them all, if they have the same.
    Batch(Option<&'static data::Spec>),
    /// A part for each of several batches.
    Dealt,
    /// One part; its reply and those made here become EXEC's.
    Exec {
        /// Replies of queued commands that need no group, by place.
        local: Vec<(usize, Reply)>,
        /// What is done here if it is executed, by place.
        deferred: Vec<(usize, Args)>,
        /// How many commands the group was sent. It may answer fewer ([`data::Transaction`]).
        sent: usize,
        /// What is taken anew if routing has changed.
        queued: Rc<(multi::Multi, multi::Watches)>,
    },
    /// One part, whose reply is the command's; or one for each chunk of a restore.
    Relay {
        /// Whether something may have been done without an answer.
        write: bool,
    },
    /// One command over several groups, each key by itself; and the keys that strayed when it was routed.
    Spread(Merge, Option<Box<crate::catalog::Stray>>),
    /// WATCH: one part per group, a modify index per key.
    Watch,
    /// The catalog is asked to announce a keyspace.
    Announce { name: String, implicit: bool },
    /// The catalog is asked for a number for a node that will have this disk.
    Invite { disk: u64 },
    /// A keyspace is announced under this epoch, and its fate awaited.
    Decide { name: String, epoch: u64, implicit: bool },
    /// The catalog is asked to announce the end of a keyspace.
    Drop { name: String },
    /// The catalog is asked for a change; once it is known here, this is the reply.
    Change { reply: Reply },
    /// The catalog here must reach this epoch; then this is the reply.
    Known { epoch: u64, reply: Reply },
    /// That was done under this epoch: until it is gone.
    Gone { name: String, epoch: u64 },
    /// The catalog is asked for its newest state; then the commands are taken anew.
    Refresh,
    /// The catalog here must reach this epoch; then the commands are taken anew, the first one knowing that
    /// the catalog is as new as it if `fresh`.
    Epoch { epoch: u64, fresh: bool },
    /// All members speak this feature level: once it is in force here, the commands are taken anew.
    Level(u16),
}

/// The share of one group in what a connection waits for.
#[derive(Clone, Debug)]
pub(crate) struct Part {
    pub(crate) group: GroupId,
    /// Positions of this group's keys in the command; or of its commands in a deal.
    pub(crate) keys: Vec<usize>,
    /// The request, until it is answered.
    pub(crate) op: Option<u64>,
    /// It has done nothing, since its keys are elsewhere.
    pub(crate) is_void: bool,
    /// Those are yet to be sent where the catalog of this epoch says.
    pub(crate) stale: Option<u64>,
    pub(crate) replies: Vec<Reply>,
}

impl Part {
    /// Until it has a request, it waits under number 0, which none has.
    fn unsent(group: GroupId, keys: Vec<usize>) -> Part {
        Part { group, keys, op: Some(0), is_void: false, stale: None, replies: Vec::new() }
    }
}

/// A request to a group.
#[derive(Clone, Debug)]
pub(crate) struct Op {
    pub(crate) group: GroupId,
    pub(crate) owner: Owner,
    pub(crate) write: bool,
    /// A read that the replica here may answer, if there is one: its first try.
    pub(crate) here: bool,
    pub(crate) epoch: u64,
    pub(crate) operation: Operation,
    /// Whether a core may have appended it, or a message carrying it may still arrive somewhere.
    pub(crate) sent: bool,
    /// The term in which our own leader appended it: no need to propose it again while it lasts.
    pub(crate) appended: Option<u64>,
    pub(crate) tried: Option<Instant>,
    /// The other node that it was last meant for.
    pub(crate) asked: Option<NodeId>,
    /// How often it has been turned away since it last had to wait for a retry.
    pub(crate) rebuffs: u8,
    /// When it is sent again before that.
    pub(crate) again: Option<Instant>,
    /// How often that was for the sake of an election.
    pub(crate) hurried: u8,
    /// It waits, and has asked a leader abroad whether it still does.
    pub(crate) is_reminded: bool,
    /// Its group has it among those who wait for an element.
    pub(crate) waits: bool,
    /// The request that was last made to end that.
    pub(crate) unblocker: Option<u64>,
    /// When its group said first that it does not remember the answer.
    pub(crate) forgotten: Option<Instant>,
}

/// Who waits for a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Owner {
    /// A part of what a connection waits for.
    Conn(ConnId, usize),
    /// A declaration.
    Declaration(String),
    /// Keys that change hands.
    Reshard(String),
    /// The same over quorums.
    Handover(String),
    /// The catalog's leader, who asks how large partitions are.
    Survey,
    /// A replica that fetches the leader's state, and the name of that view.
    Rebuild(GroupId, u64),
    /// The leader of a group that has moved.
    Move(GroupId),
    /// This node, which tells the register about itself.
    Register,
    /// The catalog's leader, who sees to nodes that leave and to balance.
    Steward,
    /// Nobody: it only has to arrive.
    Nobody,
}

impl Gateway {
    /// Every request has its owner, every wait its deadline.
    pub(crate) fn check(&self) {
        assert!(self.ready.is_empty(), "a connection with work was left behind");
        self.writes.check(&self.ops);
        if let Some((_, conn)) = self.deadlines.first() {
            let conn = self.conns.get(conn).expect("deadlines belong to connections");
            assert!(conn.busy.is_some(), "a deadline for nothing");
        }
        // Of all requests the oldest: each is that some time.
        if let Some((number, Op { owner: Owner::Conn(conn, part), .. })) = self.ops.iter().next()
            && let Some(conn) = self.conns.get(conn)
        {
            let part = conn.busy.as_ref().and_then(|busy| busy.parts.get(*part));
            assert_eq!(
                part.and_then(|part| part.op),
                Some(*number),
                "its answer would be another's"
            );
        }
    }
}

/// What HELP answers.
fn lines(text: &[&'static str]) -> Reply {
    Reply::Array(text.iter().map(|line| Reply::simple(*line)).collect())
}

/// The reply to a subcommand that there is not, or that was given another number of arguments.
fn no_subcommand(args: &Args, known: &[&str]) -> Reply {
    let (name, sub) = (String::from_utf8_lossy(args.name()), String::from_utf8_lossy(args.get(1)));
    let known = known.iter().any(|known| args.is(1, known));
    Reply::err(if known {
        let full = format!("{name}|{sub}").to_lowercase();
        format!("ERR wrong number of arguments for '{full}' command")
    } else {
        format!("ERR unknown subcommand '{sub}'. Try {} HELP.", name.to_uppercase())
    })
}
