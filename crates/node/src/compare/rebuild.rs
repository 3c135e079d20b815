//! A replica in quarantine fetches the leader's state, as a backup does, and goes on from there with its own log.

use super::Compared;
use crate::api::Event;
use crate::backup::Export;
use crate::catalog::CATALOG_GROUP;
use crate::gateway::Owner;
use crate::group::Queue;
use crate::machine::Machine;
use crate::message::GroupId;
use crate::proposal::{Operation, Outcome};
use crate::state::{Node, Timer};
use crate::throttle::REBUILD;
use protocol::Effects;
use stdx::{Mutant, Now};
use wire::resp::Reply;

#[derive(Clone, Debug)]
pub(super) struct Rebuild {
    backup: u64,
    /// In which it began.
    term: u64,
    /// The chunk that was asked for last; 0 is the head.
    seq: u64,
    machine: Option<Machine>,
    /// Which view the head was of. Older leaders do not say.
    view: Option<Reply>,
    /// What its entries are to sum up to, if that is said.
    promised: Option<u64>,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Waits for the leader.
    Asked,
    /// Has that chunk, and waits for its engine before it asks for the next.
    Taken,
    /// Has all, and waits until its own log reaches so far.
    Whole,
}

impl Node {
    /// Begins to fetch the state from whoever leads, unless that is under way.
    pub(crate) fn rebuild(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let backup = self.rng.next_u64();
        let Some(group) = self.groups.get_mut(&id) else { return };
        let idle = group.compared.quarantined && group.compared.rebuild.is_none();
        if !idle || group.raft.is_leading() || group.leader_node().is_none() {
            return;
        }
        let term = group.raft.term();
        let (machine, view, promised, stage) = (None, None, None, Stage::Asked);
        let rebuild = Rebuild { backup, term, seq: 0, machine, view, promised, stage };
        group.compared.rebuild = Some(Box::new(rebuild));
        self.hold_log(id);
        self.rebuild_request(now, id, Export::Begin { backup }, out);
    }

    fn rebuild_request(&mut self, now: Now, id: GroupId, export: Export, out: &mut Effects<Node>) {
        let rebuild = self.groups[&id].compared.rebuild.as_ref().expect("it asks");
        let owner = Owner::Rebuild(id, rebuild.backup);
        self.request(now, id, (owner, false, Operation::Export(export)), out);
    }

    /// The leader has given a piece of its state, or refused.
    pub(crate) fn rebuild_step(
        &mut self,
        now: Now,
        (id, backup): (GroupId, u64),
        outcome: &Outcome,
        out: &mut Effects<Node>,
    ) {
        let Some(info) = self.groups.get(&id).map(|group| group.info.clone()) else { return };
        let (db, planted) = (self.empty_db(&info), self.config.planted);
        let Some(group) = self.groups.get_mut(&id) else { return };
        let Some(rebuild) = &mut group.compared.rebuild else { return };
        if rebuild.backup != backup || rebuild.stage != Stage::Asked {
            return; // Of an earlier attempt; or the answer to its last word, that the leader may drop its view.
        }
        let reply = match outcome {
            Outcome::Done(replies) => replies.first(),
            _ => None,
        };
        let piece = reply.and_then(piece);
        rebuild.promised = rebuild.promised.or_else(|| reply.and_then(promised));
        let taken = piece.and_then(|(chunk, last, view)| {
            match &mut rebuild.machine {
                None => rebuild.machine = Some(Machine::stage(chunk, db, planted).ok()?),
                Some(_) if rebuild.view.as_ref() != view => return None,
                Some(machine) => machine.load(chunk).ok()?,
            }
            rebuild.view = view.cloned();
            Some(last)
        });
        let is_of_another =
            rebuild.term != group.raft.term() || matches!(outcome, Outcome::Stale(_));
        match taken {
            None if rebuild.machine.is_some() && is_put_off(outcome) => {
                let export = Export::Chunk { backup, seq: rebuild.seq };
                self.rebuild_request(now, id, export, out);
            }
            None if is_put_off(outcome) || is_of_another => {
                self.give_up_rebuild(id, out);
                // Before its place in the leader's line lapses.
                let again = now.mono + self.config.usual_election().0;
                self.timers.set(Timer::Rebuild(id), Some(again));
            }
            // Refused, or unreadable: it begins anew after a period.
            None => self.give_up_rebuild(id, out),
            Some(false) => {
                rebuild.stage = Stage::Taken;
                self.sent(now, piece.map_or(0, |(chunk, ..)| chunk.len()));
                self.hold_log(id);
                self.fetch_next(now, id, out);
            }
            Some(true) => {
                rebuild.stage = Stage::Whole;
                let (promised, copy) = (rebuild.promised, self.groups[&id].compared.machine());
                if self.is_miscopied(id, (copy.expect("just taken"), promised), out) {
                    return self.give_up_rebuild(id, out);
                }
                self.rebuild_request(now, id, Export::End { backup }, out);
                self.rebuilt(now, id, out);
            }
        }
    }

    /// Fetches no more. Until the leader drops its view, it gives no other: not to the next attempt, nor to a follower.
    pub(crate) fn give_up_rebuild(&mut self, id: GroupId, out: &mut Effects<Node>) {
        let rebuild = self.groups.get_mut(&id).and_then(|group| group.compared.rebuild.take());
        let Some(rebuild) = rebuild else { return };
        self.sweep.discard(rebuild.machine);
        let own =
            self.gateway.ops.iter().find(|(_, op)| op.owner == Owner::Rebuild(id, rebuild.backup));
        own.map(|(number, _)| *number).and_then(|number| self.forget(number));
        self.abandon((id, rebuild.backup), out);
    }

    /// Asks for the next chunk, if one is due, the engine has room for it, and `transfer-rate` allows it.
    pub(crate) fn fetch_next(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let (limit, planted) = (self.cache_kept(), self.config.planted);
        let Some(group) = self.groups.get_mut(&id) else { return };
        let Some(rebuild) = &mut group.compared.rebuild else { return };
        let is_behind = rebuild.machine.as_ref().is_some_and(|it| it.is_behind(limit));
        if rebuild.stage != Stage::Taken || is_behind && !planted.is(Mutant::RebuildOutrunsEngine) {
            return;
        }
        if self.must_wait(now, id, (REBUILD, 0, 0)) {
            return;
        }
        let group = self.groups.get_mut(&id).expect("just seen");
        let rebuild = group.compared.rebuild.as_mut().expect("just seen");
        (rebuild.seq, rebuild.stage) = (rebuild.seq + 1, Stage::Asked);
        let export = Export::Chunk { backup: rebuild.backup, seq: rebuild.seq };
        self.rebuild_request(now, id, export, out);
    }

    /// Takes the fetched state over, once this replica's own log reaches it: what follows is applied from there.
    pub(crate) fn rebuilt(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        let Some(Rebuild { machine: Some(machine), stage: Stage::Whole, .. }) =
            group.compared.rebuild.as_deref()
        else {
            return;
        };
        let (index, commit) = (machine.applied(), group.raft.commit_index());
        if commit < index {
            return; // Entries on their way: once they are committed here, it is tried again.
        }
        let Some(term) = group.raft.term_at(index) else {
            return self.sweep.discard(group.compared.give_up()); // The log was cut meanwhile.
        };
        let rebuild = group.compared.rebuild.take().expect("just seen");
        let rebuilt = rebuild.machine.expect("just seen");
        self.sweep.discard([core::mem::replace(&mut group.machine, rebuilt)]);
        self.sweep.unstage(group.staging.take());
        group.applied_term = term;
        let after = index + u64::from(self.config.planted.is(Mutant::RebuildSkipsEntry));
        let later = |entry: &&raft::Entry| entry.index > after && entry.index <= commit;
        group.queue = Queue::from(group.raft.entries().filter(later).cloned().collect::<Vec<_>>());
        (group.paused, group.view) = (None, None);
        group.reads.values_mut().for_each(|read| read.loading = None);
        (group.compared.quarantined, group.compared.is_revised) = (false, false);
        (group.compared.doubt, group.compared.lent) = (None, None);
        (group.compared.is_unsaved, group.compared.is_unheard) = (true, true);
        let keyspace = group.info.keyspace.name.clone();
        Node::event(out, Event::Rebuilt { keyspace, index });
        self.lose_track(Some(id));
        self.tell_fitness(id, out);
        self.weigh(id);
        self.apply(now, id, out);
        if id == CATALOG_GROUP {
            self.catalog_changed(now, out);
        }
        self.look_at_goal(now, id, out);
        self.snapshot_now(id, out);
    }
}

impl Compared {
    /// The state that a replica in quarantine will have.
    pub(crate) fn machine_mut(&mut self) -> Option<&mut Machine> {
        self.rebuild.as_mut().and_then(|rebuild| rebuild.machine.as_mut())
    }

    /// The same, to look at.
    pub(crate) fn machine(&self) -> Option<&Machine> {
        self.rebuild.as_ref().and_then(|rebuild| rebuild.machine.as_ref())
    }

    /// Fetches no more: what has come of that state.
    pub(crate) fn give_up(&mut self) -> Option<Machine> {
        self.rebuild.take()?.machine
    }
}

/// Whether the leader is reading the chunk from disk, or another has its view: it is to be asked again soon.
fn is_put_off(outcome: &Outcome) -> bool {
    let Outcome::Done(replies) = outcome else { return false };
    matches!(replies.first(), Some(Reply::Error(text)) if text.starts_with("TRYAGAIN"))
}

/// The chunk in an answer, whether it was the last, and of which view.
fn piece(reply: &Reply) -> Option<(&[u8], bool, Option<&Reply>)> {
    let row = |name| reply.field(name);
    let Some(Reply::Bulk(chunk)) = row("chunk") else { return None };
    let last = row("last") == Some(&Reply::Int(1)) || row("keys") == Some(&Reply::Int(0));
    Some((chunk, last, row("view")))
}

/// What the head says that the entries sum up to.
fn promised(reply: &Reply) -> Option<u64> {
    let Some(Reply::Bulk(digits)) = reply.field("entries") else { return None };
    core::str::from_utf8(digits).ok()?.parse().ok()
}
