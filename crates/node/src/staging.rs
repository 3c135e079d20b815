//! A snapshot on its way in: its chunks are written to the log and build a state beside the one that is served, until
//! the core installs it. What was durable is found again after a restart (`recover`), and the transfer goes on.

use crate::api::Event;
use crate::group::Group;
use crate::machine::Machine;
use crate::message::{GroupId, Record};
use crate::seal::{Broken, Chunks};
use crate::state::Node;
use data::Db;
use protocol::{Effects, Input};
use raft::Mark;
use stdx::{Bytes, Mutant, Now, Planted, Position};

/// A snapshot on its way in, or one of our own that was being written when the node went down.
#[derive(Clone, Debug)]
pub(crate) struct Staging {
    pub(crate) loading: Loading,
    /// Where its first chunk stands.
    pub(crate) first: Position,
    pub(crate) bytes: u64,
    /// How much this node had logged before; 0 if that was in its last life.
    logged: u64,
}

/// A state that is built from the chunks of a snapshot, each verified before it is used.
#[derive(Clone, Debug)]
pub(crate) struct Loading {
    pub(crate) index: u64,
    pub(crate) machine: Machine,
    /// What its entries are to sum up to, if that is said.
    pub(crate) promised: Option<u64>,
    chunks: Chunks,
}

impl Staging {
    /// From the first chunk of the snapshot of `group` up to `index`, which stands at `first`. `db` is empty.
    pub(crate) fn begin(
        place: (GroupId, u64),
        (first, bytes): (Position, &[u8]),
        db: Db,
        planted: Planted,
    ) -> Result<Staging, Broken> {
        let loading = Loading::begin(place, bytes, db, planted)?;
        Ok(Staging { loading, first, bytes: bytes.len() as u64, logged: 0 })
    }

    /// Adds the next chunk.
    pub(crate) fn add(&mut self, chunk: &[u8]) -> Result<(), Broken> {
        self.bytes += chunk.len() as u64;
        self.loading.add(chunk)
    }

    /// Up to which index it is, and how many chunks are here.
    pub(crate) fn reached(&self) -> (u64, u64) {
        (self.loading.index, self.loading.chunks.next())
    }

    /// How much more this node will have `logged` by its end, if all goes on as so far. Once it is beyond the `size`
    /// that was expected, it is taken to go as far beyond again.
    pub(crate) fn forecast(&self, size: u64, logged: u64) -> u64 {
        let has = self.loading.machine.bytes();
        let rest = u128::from(size.abs_diff(has)) * u128::from(logged - self.logged);
        u64::try_from(rest / u128::from(has.max(1))).unwrap_or(u64::MAX)
    }

    /// The state so far.
    pub(crate) fn machine_mut(&mut self) -> &mut Machine {
        &mut self.loading.machine
    }
}

impl Loading {
    /// From the first chunk of the snapshot of `group` up to `index`. `db` is empty.
    pub(crate) fn begin(
        (group, index): (GroupId, u64),
        first: &[u8],
        db: Db,
        planted: Planted,
    ) -> Result<Loading, Broken> {
        let mut chunks = Chunks::new(group, index, planted);
        let head = chunks.open(first)?;
        let (machine, promised) = (Machine::stage(head, db, planted)?, Machine::promised(head));
        Ok(Loading { index, machine, promised, chunks })
    }

    /// Adds the next chunk.
    pub(crate) fn add(&mut self, chunk: &[u8]) -> Result<(), Broken> {
        Ok(self.machine.load(self.chunks.open(chunk)?)?)
    }

    /// Whether the state is that at `index`, as far as the chunks say which is the last.
    pub(crate) fn whole(&self) -> bool {
        self.chunks.complete() && self.machine.applied() == self.index
    }
}

impl Group {
    /// The log has brought what the snapshot would have: what has come of it.
    pub(crate) fn take_overtaken(&mut self) -> Option<Box<Staging>> {
        let committed = self.raft.commit_index();
        self.staging.take_if(|staging| staging.loading.index <= committed)
    }
}

impl Node {
    /// A chunk arrived from the leader: stage and persist it; after the last one tell the core.
    pub(crate) fn stage_chunk(
        &mut self,
        now: Now,
        id: GroupId,
        (mark, seq, bytes, last): (Mark, u64, Bytes, bool),
        out: &mut Effects<Node>,
    ) {
        let at = out.reached();
        let info = self.groups[&id].info.clone();
        let db = self.empty_db(&info);
        let planted = self.config.planted;
        let group = self.groups.get_mut(&id).expect("its core just spoke");
        if seq == 0 && group.view.take().is_some() {
            // One snapshot of a group at a time in the log: recovery pairs them.
            self.sweep.thaw(&mut group.machine);
        }
        let loaded = if seq == 0 {
            let begun = Staging::begin((id, mark.index), (at, &bytes), db, planted);
            let begun = begun.map(|it| Box::new(Staging { logged: self.logged, ..it }));
            begun.map(|staging| self.sweep.unstage(group.staging.replace(staging)))
        } else {
            match &mut group.staging {
                Some(staging) if staging.loading.index == mark.index => staging.add(&bytes),
                _ => return, // A chunk of a transfer that was dropped.
            }
        };
        let all = self.groups[&id].staging.as_ref().map(|it| &it.loading).filter(|it| it.whole());
        let is_miscopied = |it: &Loading| self.is_miscopied(id, (&it.machine, it.promised), out);
        let is_wrong = loaded.is_err() || all.is_some_and(is_miscopied);
        let group = self.groups.get_mut(&id).expect("its core just spoke");
        if is_wrong {
            // Never installed: the core's transfer starves and starts over.
            return self.sweep.unstage(group.staging.take());
        }
        self.logged += bytes.len() as u64;
        let staging = group.staging.as_ref().expect("staged or added to");
        let part = self.config.planted.is(Mutant::InstallPart);
        let complete = (last && staging.loading.whole()) || part;
        out.persist(Record::Chunk { group: id, index: mark.index, seq, bytes });
        if seq == 0 {
            self.lose_track(Some(id)); // Nothing is applied until it ends.
        }
        if complete {
            self.drive(now, id, Input::Request(raft::Request::Installed { mark }), out);
        } else {
            self.unpin(now, out); // This node may be applying nothing.
        }
    }

    /// The core has accepted the staged snapshot: it becomes the state.
    pub(crate) fn install(&mut self, id: GroupId, mark: &Mark, out: &mut Effects<Node>) {
        self.give_up_rebuild(id, out);
        let group = self.groups.get_mut(&id).expect("its core just spoke");
        let staging = group.staging.take().expect("installed what was staged");
        assert_eq!(
            staging.loading.index, mark.index,
            "installed another snapshot than the one staged"
        );
        assert!(mark.index >= group.machine.applied(), "a snapshot took the state back");
        group.view = None; // A view of the state that is gone.
        self.sweep.discard([core::mem::replace(&mut group.machine, staging.loading.machine)]);
        group.applied_term = mark.term;
        // The leader's state, whatever the one before was.
        let was_quarantined = core::mem::take(&mut group.compared).quarantined;
        group.compared.is_unheard = was_quarantined;
        group.queue.clear();
        group.paused = None;
        group.reads.values_mut().for_each(|read| read.loading = None);
        group.snapshots += 1;
        let keyspace = group.info.keyspace.name.clone();
        let (index, bytes) = (mark.index, staging.bytes);
        if was_quarantined {
            Node::event(out, Event::Rebuilt { keyspace: keyspace.clone(), index });
            self.tell_fitness(id, out);
        }
        Node::event(out, Event::Snapshot { keyspace, index, bytes, received: true });
        self.keep_from(id, staging.first, bytes, out);
        self.weigh(id);
    }
}
