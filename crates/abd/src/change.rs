//! The keys go to other owners: each of them fetches what those of before hold, seals them, and says when it is ready.
//!
//! Let N owners answer R to a query and W to a store, R+W > N, and let the epoch after theirs be m.
//!
//! 1. **What is sealed.** S of the old owners promise never to answer again in an epoch before m, with S > N - min(R,
//!    W). The N - S others are fewer than R and fewer than W: whatever phase still ends in the old epoch rests on an
//!    answer that one of the S had given before its promise.
//! 2. **What they hold.** A version that W owners acknowledged is held by one of the S, for W + S > N; it was there
//!    when that one promised. So who has fetched, after the promise, all that each of the S holds has every such
//!    version, or a newer one.
//! 3. **Who has it.** W of the new owners say that they have. Only then may m open: R of them meet these W.
//!
//! Each new owner may have sealed another S. For R=2, W=2 of 3 it takes two; for R=1, W=3 all three: a single one, left
//! out, could still answer that there is nothing.
//!
//! Fetching goes by the places of records in the log of the old owner. All that it has is fetched while it serves;
//! what has come since is fetched once more after the seal, so the pause is as short as that. The seals come when W
//! new owners are so near. Those who stay could be W by themselves, and nothing is fetched once the epoch is open: so
//! they do not count while a newcomer gains on them (`pace`). Clients are served meanwhile.
//!
//! If the change is given up, the old owners get epoch m. They need fetch nothing: quorums of one set meet, whichever
//! of the two epochs each was asked in.

use crate::pace::Pace;
use crate::state::{Joining, Met};
use crate::step::Handled;
use crate::{Abd, Change, Ignored, Message, Version};
use alloc::vec::Vec;
use protocol::{Effects, Mutant, NodeId, Now, Position};
use stdx::Bytes;

/// In patiences: so much later than those who stay a newcomer may hear of a change.
const LATE: u32 = 5;

/// What an old owner has sent.
pub(crate) struct Fetched {
    pub(crate) start: Position,
    pub(crate) next: Position,
    pub(crate) registers: Vec<(Bytes, Version)>,
    pub(crate) last: bool,
    pub(crate) sealed: bool,
}

impl Abd {
    /// The epoch that may open as far as is known here: enough of its owners are ready.
    pub fn prepared(&self) -> Option<u64> {
        let joining = self.change.as_ref()?;
        (joining.ready.len() >= self.config.acks).then_some(joining.wanted.epoch)
    }

    /// The epoch that this replica prepares for, and whether the old owners are being sealed.
    pub fn joins(&self) -> Option<(u64, bool)> {
        self.change.as_ref().map(|joining| (joining.wanted.epoch, joining.seals))
    }

    /// This replica shall be an owner.
    pub(crate) fn on_change(
        &mut self,
        now: Now,
        wanted: Change,
        out: &mut Effects<Abd>,
    ) -> Handled {
        let known = self.change.as_ref().map_or(self.epoch(), |joining| joining.wanted.epoch);
        if wanted.epoch <= known {
            return Err(Ignored::OtherEpoch);
        }
        if !wanted.to.contains(self.config.id) {
            return Err(Ignored::NotAnOwner);
        }
        assert_eq!(wanted.from.len(), wanted.to.len(), "R and W are for so many");
        if !self.is_owner() {
            self.promise(wanted.epoch, out); // It has answered nobody, and keeps what it is given.
        }
        self.change = Some(Joining::new(wanted, self.config.id, now.mono));
        self.fetch_all(now, out);
        self.prepare(now, out);
        Ok(())
    }

    /// Asks all old owners that have not sent everything; says again how far it is.
    pub(crate) fn fetch_all(&mut self, now: Now, out: &mut Effects<Abd>) {
        let Some(joining) = &self.change else { return };
        self.fetch_again = Some(now.mono + self.config.patience);
        for (owner, source) in &joining.sources {
            if source.met < Met::Sealed {
                self.fetch(*owner, source.next, out);
            }
        }
        self.report(out);
    }

    fn fetch(&self, owner: NodeId, next: Position, out: &mut Effects<Abd>) {
        let joining = self.change.as_ref().expect("it joins");
        let (epoch, seal) = (joining.wanted.epoch, joining.seals);
        // Early: a question promises nothing.
        out.send_early(owner, Message::Fetch { epoch, next, seal });
    }

    fn report(&self, out: &mut Effects<Abd>) {
        let (joining, me) = (self.change.as_ref().expect("it joins"), self.config.id);
        let epoch = joining.wanted.epoch;
        for owner in joining.wanted.to.iter() {
            if joining.is_ready {
                // To itself as well: it counts when it is durable.
                out.send(owner, Message::Ready { epoch });
            } else if owner != me && joining.near.contains(me) {
                out.send(owner, Message::Near { epoch });
            }
        }
    }

    /// An owner to be asks for what is here.
    pub(crate) fn on_fetch(
        &mut self,
        (now, from): (Now, NodeId),
        (epoch, start, seal): (u64, Position, bool),
        out: &mut Effects<Abd>,
    ) -> Handled {
        if epoch <= self.epoch() {
            self.tell(from, out); // It is over. What was here may be gone.
            return Err(Ignored::OtherEpoch);
        }
        if seal {
            self.promise(epoch, out);
        }
        let sealed = self.standing.promised >= epoch;
        self.pace.take_if(|pace| pace.epoch != epoch);
        let pace = self.pace.get_or_insert_with(|| Pace::new(epoch, out.reached(), now.mono));
        let given = pace.give(now.mono, (from, start, sealed), &self.table, &self.config);
        let (registers, next, last) = given.ok_or(Ignored::TooSoon)?;
        assert!(sealed || !seal, "it answers, and has not promised");
        out.send(from, Message::Chunk { epoch, start, next, registers, last, sealed });
        Ok(())
    }

    /// An old owner has sent some of what it holds.
    pub(crate) fn on_chunk(
        &mut self,
        now: Now,
        from: NodeId,
        (epoch, chunk): (u64, Fetched),
        out: &mut Effects<Abd>,
    ) -> Handled {
        let joining = self.change.as_mut().filter(|joining| joining.wanted.epoch == epoch);
        let joining = joining.ok_or(Ignored::NotAsked)?;
        let source = joining.sources.get_mut(&from).ok_or(Ignored::NotAnOwner)?;
        if source.next != chunk.start || source.met == Met::Sealed {
            return Err(Ignored::NotAsked);
        }
        if chunk.next < chunk.start || !chunk.registers.iter().all(|(_, it)| it.tag.is_given()) {
            return Err(Ignored::Malformed);
        }
        source.next = chunk.next;
        if chunk.last {
            source.met = if chunk.sealed { Met::Sealed } else { Met::Once };
        }
        let goes_on = !chunk.last || joining.seals && !chunk.sealed;
        for (key, version) in &chunk.registers {
            self.keep(key, version, out);
        }
        if goes_on {
            self.fetch(from, chunk.next, out);
        }
        self.prepare(now, out);
        Ok(())
    }

    /// Another owner to be has seen all once.
    pub(crate) fn on_near(
        &mut self,
        now: Now,
        from: NodeId,
        epoch: u64,
        out: &mut Effects<Abd>,
    ) -> Handled {
        self.joining_with(from, epoch)?.near.insert(from);
        self.prepare(now, out);
        Ok(())
    }

    /// Another owner to be, or this one, holds all.
    pub(crate) fn on_ready(
        &mut self,
        now: Now,
        from: NodeId,
        epoch: u64,
        out: &mut Effects<Abd>,
    ) -> Handled {
        let joining = self.joining_with(from, epoch)?;
        joining.ready.insert(from);
        joining.near.insert(from);
        self.prepare(now, out);
        Ok(())
    }

    fn joining_with(&mut self, from: NodeId, epoch: u64) -> Result<&mut Joining, Ignored> {
        let joining = self.change.as_mut().filter(|joining| joining.wanted.epoch == epoch);
        let joining = joining.ok_or(Ignored::NotAsked)?;
        if joining.wanted.to.contains(from) { Ok(joining) } else { Err(Ignored::NotAnOwner) }
    }

    /// So many of N meet every R and every W of them.
    fn meets_all(&self) -> usize {
        let (n, w) = (self.owners().len(), self.config.acks);
        let least = self.config.answers.min(w);
        let writes_only = self.config.planted.is(Mutant::SealForWritesOnly);
        n + 1 - if writes_only { w } else { least }
    }

    /// Whether this owner stays, and gives a newcomer more time. Nothing but the number of copies rests on it.
    fn awaits_newcomer(&self, now: Now) -> bool {
        // Behind a seal clients would wait as well.
        let Some(joining) = self.change.as_ref().filter(|_| !self.is_sealed()) else {
            return false;
        };
        let Change { epoch, from, to } = &joining.wanted;
        let pace = self.pace.as_ref().filter(|pace| pace.epoch == *epoch);
        let is_early = now.mono.since(joining.since) < self.config.patience * LATE;
        let mut behind = to.iter().filter(|id| !from.contains(*id) && !joining.near.contains(*id));
        behind.any(|id| match pace.and_then(|pace| pace.gained(id)) {
            Some(at) => now.mono.since(at) < self.config.give_up,
            None => is_early && from.overlap(to) >= self.config.acks,
        })
    }

    /// Goes as far as what it has fetched allows.
    pub(crate) fn prepare(&mut self, now: Now, out: &mut Effects<Abd>) {
        let (me, needed, waits) = (self.config.id, self.meets_all(), self.awaits_newcomer(now));
        let Some(joining) = &mut self.change else { return };
        let epoch = joining.wanted.epoch;
        let is_near = !waits && joining.met(Met::Once, me) >= needed && joining.near.insert(me);
        let begins = !joining.seals && joining.near.len() >= self.config.acks;
        joining.seals |= begins;
        if begins {
            self.promise(epoch, out);
        }
        let joining = self.change.as_mut().expect("just seen");
        let hasty = self.config.planted.is(Mutant::OpenUnsealed);
        let met = if hasty { Met::Once } else { Met::Sealed };
        let is_ready = joining.seals && !joining.is_ready && joining.met(met, me) >= needed;
        joining.is_ready |= is_ready;
        assert!(
            !is_ready || self.standing.promised >= epoch,
            "it is ready, and answers in the old epoch"
        );
        if begins {
            self.fetch_all(now, out);
        } else if is_near || is_ready {
            self.report(out);
        }
    }
}
