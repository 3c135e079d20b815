//! Requests whose time is over: each command hears whether it may have been done, and what was missing.

use super::route::is_coming;
use super::{Busy, Counters, Op, What};
use crate::api::ConnId;
use crate::catalog::CATALOG_GROUP;
use crate::group::Group;
use crate::message::GroupId;
use crate::quorum::Fate;
use crate::state::{Node, Timer};
use data::Run;
use protocol::Effects;
use stdx::{Duration, Mutant, Now};
use wire::resp::{Args, Reply};

const TAKES_LONG: &str =
    "replicas answer, but the request takes longer than it may (ATOLL WITH DEADLINE)";

const OVERTAKEN: &str = "another order about the same subject came first, and the time ran out";

/// The time for a request of a client that says no more. It may still read, as `nc -N` does. More likely it has given
/// up and writes through a new connection, and what waits behind this request must not be done over that.
const LAST_WORDS: Duration = Duration::from_secs(1);

/// Whether a command only shows what the catalog holds.
fn shows(args: &Args) -> bool {
    let of = |name: &str| data::lookup(args.name()).is_some_and(|spec| spec.name == name);
    let keyspaces = args.is(1, "list") || args.is(1, "show") || args.is(1, "explain");
    of("node") && args.is(1, "list") || of("keyspace") && keyspaces
}

pub(super) fn may_write(args: &Args) -> bool {
    data::lookup(args.name()).is_none_or(|spec| !matches!(spec.run, Run::Read(_)))
}

impl Counters {
    /// A read may always say no quorum; a write only if nothing of it can still happen.
    pub(super) fn too_late(&mut self, may_be_done: bool, reason: &str) -> Reply {
        if may_be_done {
            self.unknown += 1;
            Reply::err(format!("UNKNOWN outcome: no answer in time; {reason}"))
        } else {
            self.no_quorum += 1;
            Reply::err(format!("CLUSTERDOWN {reason}"))
        }
    }
}

impl Node {
    /// The node wants to be woken no later than the earliest deadline of all requests. Nearly every request is answered
    /// long before its own, so the timer is not moved on with each: ringing early costs one look.
    pub(crate) fn arm_deadlines(&mut self) {
        if let Some((next, _)) = self.gateway.deadlines.first() {
            self.timers.no_later(Timer::Request, *next);
        }
    }

    /// A connection has ended: what it waits for gets less time, unless it has chosen one. In a pause it gets none.
    pub(super) fn lose_patience(&mut self, id: ConnId) {
        let Some(conn) = self.gateway.conns.get_mut(&id) else { return };
        let Some(busy) = &mut conn.busy else { return self.gateway.ready.push_back(id) };
        self.gateway.deadlines.remove(&(busy.deadline, id));
        busy.deadline = busy.deadline.min(busy.since + conn.timeout.unwrap_or(LAST_WORDS));
        self.gateway.deadlines.insert((busy.deadline, id));
        self.arm_deadlines();
    }

    /// Requests whose deadline has passed are answered with what is known about them.
    pub(crate) fn deadlines(&mut self, now: Now, out: &mut Effects<Node>) {
        while let Some((at, id)) = self.gateway.deadlines.first().copied() {
            if at > now.mono {
                break;
            }
            let conn = self.conn(id);
            conn.closing |= conn.ended;
            if self.expire_batches(now, id) {
                self.complete(now, id, out);
            } else {
                self.expire(now, id);
            }
        }
        self.arm_deadlines();
    }

    /// Answers the open parts, if commands may have fared differently: in several batches, or one over quorums.
    fn expire_batches(&mut self, now: Now, id: ConnId) -> bool {
        let busy = &mut self.gateway.conns.get_mut(&id).expect("it waits").busy;
        let is_mixed = |busy: &mut Busy| match busy.what {
            What::Batch(_) => busy.parts[0].op.is_some() && self.quorums.holds(busy.parts[0].group),
            _ => matches!(busy.what, What::Dealt),
        };
        let Some(mut busy) = busy.take_if(is_mixed) else { return false };
        for nth in 0..busy.parts.len() {
            let Some(number) = busy.parts[nth].op.take() else { continue };
            let sent = self.forget(number).is_none_or(|op| op.sent);
            let lately = now.mono - now.mono.since(busy.since) / 8;
            let reason = match self.quorums.advances(number, lately) {
                true => TAKES_LONG.into(),
                false => self.no_quorum(now, busy.parts[nth].group),
            };
            let reply = |(place, args)| match self
                .quorums
                .fate(number, place)
                .unwrap_or(Fate::Open { sent })
            {
                Fate::Answered(reply) => reply,
                Fate::Open { sent } => {
                    self.gateway.counters.too_late(sent && may_write(args), &reason)
                }
            };
            busy.parts[nth].replies = busy.commands_of(nth).enumerate().map(reply).collect();
        }
        self.conn(id).busy = Some(busy);
        true
    }

    fn expire(&mut self, now: Now, id: ConnId) {
        let busy = self.release(id).expect("deadlines belong to something under way");
        self.time(now, id, &busy);
        let mut sent =
            matches!(busy.what, What::Decide { .. } | What::Gone { .. } | What::Known { .. });
        let mut group = busy.parts.first().map_or(0, |part| part.group);
        let mut open = None;
        for part in busy.parts.iter().filter(|it| !it.is_void) {
            let Some(op) = part.op.and_then(|number| self.forget(number)) else {
                sent = true; // Answered: if it was a write, it was done.
                continue;
            };
            sent |= op.sent;
            group = op.group;
            open = Some(op);
        }
        if self.config.planted.is(Mutant::ExpireSilently) {
            return;
        }
        if matches!(busy.what, What::Refresh)
            && busy.commands.iter().all(shows)
            && !self.conn(id).closing
        {
            // Nobody can say what is new. Who looks for the cause needs what this node knows, now more than ever.
            let conn = self.conn(id);
            conn.fresh = true;
            conn.is_unconfirmed = true;
            conn.requeue(busy.commands, None);
            self.gateway.ready.push_back(id);
            return;
        }
        let stale = busy.parts.iter().find_map(|it| it.stale).filter(|_| open.is_none());
        let reason = match stale {
            _ if self.is_overtaken(now, id, &busy) => OVERTAKEN.into(),
            Some(epoch) => self.why_late(now, &What::Epoch { epoch, fresh: false }, 0, None),
            None => self.why_late(now, &busy.what, group, open.as_ref()),
        };
        let atomic = matches!(busy.what, What::Exec { .. });
        let lenient = self.config.planted.is(Mutant::NoQuorumOnTimeout);
        let any_write = !matches!(
            busy.what,
            What::Watch
                | What::Refresh
                | What::Epoch { .. }
                | What::Level(_)
                | What::Relay { write: false }
        );
        let took = self.took(now, id, &busy);
        for args in &busy.commands {
            let may_be_done = any_write && sent && !lenient && (atomic || may_write(args));
            let error = self.gateway.counters.too_late(may_be_done, &reason);
            self.fail(id, args, took, &error);
        }
        self.gateway.ready.push_back(id);
    }

    /// Whether an order has just lost a race (`catalog::orders`), and has not got through since.
    fn is_overtaken(&self, now: Now, id: ConnId, busy: &Busy) -> bool {
        let is_open =
            !matches!(busy.what, What::Decide { .. } | What::Gone { .. } | What::Known { .. });
        let lost = self.gateway.conns[&id].overtaken.filter(|it| is_open && it.0 == busy.deadline);
        lost.is_some_and(|(_, at)| now.mono.since(at) < self.config.election.0)
    }

    /// What a request was missing, of which a part may have been `open`.
    fn why_late(&self, now: Now, what: &What, group: GroupId, open: Option<&Op>) -> String {
        let catalog = self.catalog();
        let between = matches!(what, What::Epoch { .. }).then(|| catalog.reshards().next());
        match (what, between.flatten().map(|(keyspace, _)| &keyspace.name)) {
            (What::Epoch { .. }, Some(name)) => {
                format!("keys of keyspace {name} are still on their way to another partition")
            }
            (What::Refresh, _) if self.awaits_news(now) => {
                "this node has just started, and asks the catalog what it has missed".into()
            }
            (What::Level(level), _) if self.groups[&CATALOG_GROUP].hears_leader(now) => format!(
                "the cluster has yet to reach feature level {level}: the catalog's leader must hear every node speak it"
            ),
            // A declaration asks others for keys that it would hide: one of them keeps it waiting.
            (What::Decide { .. }, _) => self.no_quorum(now, self.silent(now).unwrap_or(group)),
            (What::Epoch { .. }, _) if catalog.iter().any(|it| is_coming(catalog, it)) => {
                self.no_quorum(now, self.silent(now).unwrap_or(group))
            }
            (What::Gone { name, .. }, _)
                if catalog.get(name).is_some_and(|it| catalog.awaits_nodes(it)) =>
            {
                "too few nodes are left for a new default: add some".into()
            }
            (What::Gone { name, .. }, _) => format!(
                "keyspace {name} is gone once a majority of each partition has closed it; if nodes are lost for \
                 good, drop it WITHOUT them"
            ),
            _ if open.is_some_and(|op| op.forgotten.is_some()) => {
                "the first was lost, and is not kept".into()
            }
            _ => {
                let waited_at = self.groups.get(&group).filter(|_| open.is_some_and(|op| op.waits));
                match waited_at.and_then(|it| it.machine.ahead_of(now)) {
                    Some(ahead) => format!("the time of the keyspace is {ahead}"),
                    None => self.no_quorum(now, group),
                }
            }
        }
    }

    /// A partition that a declaration asks and that has no quorum, as far as this node hears.
    fn silent(&self, now: Now) -> Option<GroupId> {
        let silent = self.silent_nodes(now);
        let asked = self.catalog().partitions().filter(|(it, _)| !self.catalog().is_pure(&it.name));
        let lacks = |it: &&crate::Partition| {
            self.lacks_quorum(now, it.group) || it.is_lost_without(|node| silent.contains(&node))
        };
        asked.map(|(_, partition)| partition).find(lacks).map(|partition| partition.group)
    }

    fn lacks_quorum(&self, now: Now, group: GroupId) -> bool {
        let counted = self.groups.get(&group).filter(|it| !it.hears_leader(now));
        counted.map(|it| it.quorum(now)).is_some_and(|(heard, _, needs)| heard < needs)
    }

    /// As [`Group::quorum`], for people. A replica without a leader hears only itself: where its node hears too few
    /// voters as well, those are counted.
    pub(super) fn quorum_told(&self, now: Now, group: &Group) -> (usize, usize, usize) {
        let (heard, of, needs) = group.quorum(now);
        let is_up =
            |node| node == self.identity.node || self.alive.is_heard(now, node, self.lately());
        let members = group.info.keyspace.members.iter();
        let up =
            members.filter(|(id, node)| group.raft.voters().contains(*id) && is_up(*node)).count();
        (if up < needs { heard.max(up) } else { heard }, of, needs)
    }

    /// Which keyspace lacks which quorum.
    fn no_quorum(&self, now: Now, group: GroupId) -> String {
        if self.catalog().is_past(group) {
            return "the partition has ended meanwhile, by a drop or a merge".into();
        }
        let name = if group == CATALOG_GROUP {
            "catalog"
        } else {
            let served = self.quorums.members.get(&group).map(|it| &it.info.keyspace.name);
            self.catalog().partition(group).map(|it| &it.name).or(served).map_or("?", |name| name)
        };
        if self.quorums.holds(group) && self.awaits_news(now) {
            return format!(
                "this node has just started, and asks whether keyspace {name} still exists"
            );
        }
        if self.quorums.holds(group) {
            return format!("no quorum: too few replicas of keyspace {name} have answered");
        }
        let lost = self.catalog().partition(group).filter(|partition| partition.is_lost());
        if let Some(nodes) = lost.and_then(super::show::damaged) {
            return format!("no quorum: keyspace {name} is damaged beyond repair (nodes: {nodes})");
        }
        if self.is_stalled(now, group) {
            return format!("no quorum: too many disks of keyspace {name} do not sync");
        }
        if let Some(node) = self.full_witness(group) {
            return format!(
                "no quorum: keyspace {name} lacks a replica, and its witness on node {node} has no more memory"
            );
        }
        if self.groups.get(&group).is_some_and(|it| it.is_quarantined()) {
            return format!(
                "no quorum: keyspace {name} is in quarantine here, and no sound leader answers"
            );
        }
        if self.groups.get(&group).is_some_and(|it| it.raft.is_leading() && it.withholds()) {
            return format!(
                "no quorum: keyspace {name} is in doubt at its leader, which fills no replica: bring back another"
            );
        }
        let seen = self.groups.get(&group).map(|it| (it.leader_node(), self.quorum_told(now, it)));
        match seen {
            Some((_, (heard, of, needs))) if self.lacks_quorum(now, group) => {
                format!("no quorum: keyspace {name} has {heard} of {of}, needs {needs}")
            }
            Some((None, (heard, of, needs))) => format!(
                "no quorum: keyspace {name} has no leader yet ({heard} of {of} heard, needs {needs})"
            ),
            Some((Some(leader), _)) if self.freight.is_jammed(group) => format!(
                "no quorum in time: long requests wait in line for node {leader}, which leads keyspace {name}"
            ),
            Some((Some(leader), _)) => format!(
                "no quorum: keyspace {name} is led by node {leader}, which does not confirm what this node asks"
            ),
            None => match self.damaged.get(&group) {
                Some(lost) => {
                    format!("no quorum: keyspace {name} is damaged here at {}", lost.place)
                }
                None => match self.catalog().partition(group).and_then(super::show::damaged) {
                    Some(nodes) => {
                        format!("no quorum: keyspace {name} is damaged (nodes: {nodes})")
                    }
                    None => format!("no quorum: keyspace {name} {}", self.lack_abroad(now, group)),
                },
            },
        }
    }

    /// What a node without a replica can say of a group that does not answer.
    fn lack_abroad(&self, now: Now, group: GroupId) -> String {
        let voters = self.catalog().partition(group).map_or(&[][..], |it| it.serving());
        let up = voters.iter().filter(|(_, node)| self.answers(now, *node)).count();
        let (of, needs) = (voters.len(), protocol::quorum::majority(voters.len()));
        match up {
            0 => "has no member that answers".into(),
            _ if up < needs => format!("has {up} of {of}, needs {needs}"),
            _ => format!("has no leader that answers this node ({up} of {of} are up)"),
        }
    }
}
