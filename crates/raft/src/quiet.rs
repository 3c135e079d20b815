//! Groups that have nothing to replicate: no heartbeats, and no deadlines unless a read waits.
//!
//! **Going quiet.** The host asks for it when a heartbeat is due ([`crate::Request::GoQuiet`]), and only if the hosts
//! of all replicas understand it. A leader agrees after it has been idle for the longest election timeout, with all
//! it has committed, its followers caught up (or down: below), no read and no snapshot on its way. It sends `Quiet`
//! instead of heartbeats, again and again, to whoever has not acknowledged it; a follower learns the commit index by
//! it and has no deadline from then on; when all have acknowledged, the leader has none either. If one does not within
//! the shortest election timeout, all are woken by a heartbeat.
//!
//! **Without those who are down.** The host names the members whose nodes nobody hears. If the others are a majority
//! they rest without them, so that a node's absence does not keep every group awake. The absent may lag; the leader is
//! woken when one of them is heard again (`PeerUp`, or a word of its own) and feeds it. They are not told `Quiet`: it
//! commits what it names, and their logs are not known to agree. A quiet leader that loses its majority (`PeerDown`) is
//! woken too, and check-quorum deposes it.
//!
//! **On a crowded host** ([`crate::Config::crowded`]) a proposal is no reason to stay awake, nor to ask anybody: the
//! entry wakes the followers, and `Quiet` at the next heartbeat's time tells them of its commit. A group that is
//! written now and then pays one round for it, not a dozen. Nor is a read a reason: its round (`confirm`) passes
//! between quiet replicas, and only if that is not answered within a heartbeat's time does the leader wake. A follower
//! that asks gets one heartbeat, and `Quiet` again. So a group there repeats heartbeats only while an answer is due.
//!
//! **Waking.** Elsewhere a leader wakes by a proposal or a read; anywhere, by whoever stands and may be right, or
//! refuses it. Its first round, or the entry itself, wakes the followers: every word of a leader but `Quiet` and
//! `Confirm` arms them. A follower wakes by a read that asks the leader, and when its host says that the leader's node
//! is silent or was started again (`PeerDown`).
//!
//! **Liveness.** A quiet follower needs someone to notice that its leader is no more. The leader's replica leads on in
//! its life, quiet or awake, or it has stepped down by a message of somebody who is awake, and is awake itself; or its
//! node is silent or in a new life, which the follower's host sees by itself and says. A lost wake-up is no more than a
//! lost heartbeat: the leader is awake and sends the next. A follower that was started again is armed; if its leader is
//! quiet, it is woken by `PeerUp`, or by the pre-vote. So it is by that of a follower that a late word has armed,
//! which is why learners send one, too. A leader whose node is heard but does not hear is noticed when it matters: a
//! follower whose host has asked it in vain is armed (`Unanswered`).
//!
//! **Safety.** Being quiet changes deadlines only. A quiet follower's `heard` is as old as it is: it refuses votes for
//! what it promised and no longer; so a lease runs out by itself, and who wakes a follower leaves the promise whole.
//! A `Confirm` renews it, in rest as otherwise.

use crate::sick::Disk;
use crate::state::{Flow, Leader, Progress, Reader, Role};
use crate::step::Handled;
use crate::{Ignored, LogId, Message, Raft, Request};
use protocol::{Effects, Input, Instant, Mutant, NodeId, NodeSet};
use stdx::Duration;

/// How near a replica is to having no deadline.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rest {
    /// It has none, unless a read waits for its round.
    pub(crate) quiet: bool,
    /// When a leader last had something to do.
    active: Instant,
    /// A leader has asked its followers to be quiet: at which index, since when, and who is.
    asked: Option<(u64, Instant, NodeSet)>,
}

impl Rest {
    /// Whoever was asked to be quiet may be awake after all.
    pub(crate) fn disturb(&mut self) {
        assert!(!self.quiet, "a quiet leader has woken followers");
        self.asked = None;
    }

    /// What its future depends on, but for times.
    pub(crate) fn facts(&self) -> (bool, Option<(u64, usize)>) {
        (self.quiet, self.asked.as_ref().map(|(index, _, acked)| (*index, acked.len())))
    }
}

/// What an input does to a quiet leader.
enum Alarm {
    None,
    /// It has a deadline again, at which it may go quiet.
    Stir,
    /// The same, and all hear of it now.
    Sound,
    /// It sends heartbeats, now and for an election timeout.
    Wake,
}

impl Leader {
    /// The followers that are not absent.
    fn present(&self) -> impl Iterator<Item = (NodeId, &Progress)> {
        self.followers.iter().filter(|(_, it)| !it.absent).map(|(id, it)| (*id, &**it))
    }

    /// Whether a batch is held back or a snapshot on its way, if only for one that is absent: either takes a deadline.
    fn owes(&self) -> bool {
        let sends = self.followers.values().any(|it| matches!(it.flow, Flow::Snapshot(_)));
        sends || !self.thrift.spared.is_empty()
    }
}

impl Raft {
    /// Whether nothing is to be done and nobody is to be told. On a crowded host reads may be under way.
    pub fn is_quiet(&self) -> bool {
        self.rest.quiet
    }

    /// Whether a leader takes it on trust that it is followed: it is quiet, or has heard nobody since it was.
    pub(crate) fn presumes(&self) -> bool {
        self.is_quiet() || self.leads().is_some_and(|it| it.present().all(|(_, it)| it.is_presumed))
    }

    /// Whether the host is crowded from now on.
    pub fn set_crowded(&mut self, crowded: bool) {
        self.config.crowded = crowded;
    }

    /// A leader has something to do, and is likely to have more.
    pub(crate) fn active(&mut self, now: Instant) {
        self.rest.active = now;
        self.rest.asked = None;
    }

    /// Whether reads leave the group as quiet as it is.
    pub(crate) fn reads_in_rest(&self) -> bool {
        self.config.crowded && self.config.confirms_in_rest
    }

    /// A leader is asked for a read.
    pub(crate) fn note_read(&mut self, now: Instant, reader: Reader) {
        match reader {
            _ if !self.reads_in_rest() => self.active(now),
            Reader::Follower(..) => self.rest.disturb(), // Who asks has woken.
            Reader::Host(_) => {}
        }
    }

    /// Whether it heeds its deadline.
    pub(crate) fn is_armed(&self) -> bool {
        let heeds_reads = !self.config.planted.is(Mutant::RestThroughLostRound);
        !self.rest.quiet || heeds_reads && self.leads().is_some_and(|it| !it.reads.asked.is_empty())
    }

    /// Whether it has not been active for the longest election timeout.
    pub(crate) fn is_idle(&self, now: Instant) -> bool {
        now.since(self.rest.active) >= self.config.election.1
    }

    /// Nobody is quiet who has something to do, or nobody to wait for.
    pub(crate) fn check_rest(&self, last: LogId) {
        if !self.rest.quiet {
            return;
        }
        assert!(self.leader().is_some(), "quiet without a leader");
        if let Some(leader) = self.leads() {
            assert!(self.rest.asked.is_none(), "quiet while it asks others to be");
            assert_eq!(self.commit, last.index, "quiet with entries to commit");
            assert_eq!(leader.own, last.index, "quiet while its disk works");
            let is_asked = leader.reads.waiting.is_empty() || !leader.reads.asked.is_empty();
            assert!(is_asked, "quiet with reads that wait for no round");
            assert!(leader.handover.is_none(), "quiet while it hands over");
            let level = leader.present().all(|(_, follower)| follower.matched == last.index);
            assert!(level, "quiet with a follower that lags");
            assert!(self.reached(&self.attending()), "quiet without a majority");
            assert!(!leader.owes(), "quiet with something to send");
        }
    }

    /// What wakes a quiet leader, before it is handled. What only comes late does not.
    pub(crate) fn wake_for(&mut self, now: Instant, input: &Input<Raft>, out: &mut Effects<Raft>) {
        if !self.rest.quiet || !self.is_leading() {
            return;
        }
        match self.alarm(input) {
            Alarm::None => {}
            Alarm::Stir => self.stir(now),
            Alarm::Sound => {
                self.stir(now);
                self.heartbeat(now, out);
            }
            Alarm::Wake => self.wake_leader(now, out),
        }
    }

    fn alarm(&self, input: &Input<Raft>) -> Alarm {
        match input {
            Input::Message { from, message } => self.alarm_by_message(*from, message),
            Input::Request(request) => self.alarm_by_request(request),
            Input::Deadline => Alarm::None,
        }
    }

    fn alarm_by_message(&self, from: NodeId, message: &Message) -> Alarm {
        match message {
            _ if self.is_absent(from) || self.is_missed_by(from, message) => Alarm::Wake,
            // Who asks has woken, and would grant a pre-vote until it hears its leader (section 4.2.3).
            Message::ReadIndex { .. } if self.reads_in_rest() => Alarm::Sound,
            Message::ReadIndex { .. } | Message::Vote { .. } | Message::AppendReject { .. } => {
                Alarm::Wake
            }
            _ => Alarm::None,
        }
    }

    fn alarm_by_request(&self, request: &Request) -> Alarm {
        use Request::{AskCommit, Change, PeerDown, PeerUp, Propose, Read, ReadHere};
        let without = |peer| self.attending().iter().filter(|id| *id != peer).collect();
        match request {
            Propose { .. } if self.config.crowded => Alarm::Stir,
            Read { .. } | ReadHere { .. } | AskCommit { .. } if !self.reads_in_rest() => {
                Alarm::Wake
            }
            PeerDown { peer } if !self.reached(&without(*peer)) => Alarm::Wake,
            PeerUp { .. } if !self.config.planted.is(Mutant::PeerUpUnheard) => Alarm::Wake,
            Propose { .. } | Change { .. } => Alarm::Wake,
            Request::Transfer { .. } | Request::Abdicate { .. } | Request::StepDown => Alarm::Wake,
            _ => Alarm::None,
        }
    }

    /// Whether somebody would stand. One that was removed and does not know asks for ever: it is no member, and its log
    /// is behind that of every member. A stranger whose log is not may belong to a later configuration.
    fn is_missed_by(&self, from: NodeId, message: &Message) -> bool {
        let Message::PreVote { last, .. } = message else { return false };
        self.configuration().contains(from) || *last >= self.log.last()
    }

    /// Whether this leader does without a follower whose node is silent.
    pub(crate) fn is_absent(&self, id: NodeId) -> bool {
        self.leads().and_then(|leader| leader.followers.get(&id)).is_some_and(|it| it.absent)
    }

    /// This leader, and its followers that are not absent.
    fn attending(&self) -> NodeSet {
        let present = self.leads().into_iter().flat_map(Leader::present);
        present.map(|(id, _)| id).chain([self.config.id]).collect()
    }

    /// Leads aloud again.
    pub(crate) fn wake_leader(&mut self, now: Instant, out: &mut Effects<Raft>) {
        self.stir(now);
        self.active(now);
        self.heartbeat(now, out);
    }

    /// A leader has a deadline again. What it has not heard of its followers while it did not ask says nothing about
    /// them.
    fn stir(&mut self, now: Instant) {
        let patience = self.config.election.1;
        self.rest.quiet = false;
        self.deadline = now + self.config.heartbeat;
        if let Ok(leader) = self.leader_mut() {
            let present = leader.followers.values_mut().filter(|progress| !progress.absent);
            for progress in present {
                progress.is_presumed |= now.since(progress.heard) >= patience;
                progress.heard = now;
            }
            leader.disk = Disk::new(leader.own, now); // Nothing was owed until now.
        }
    }

    /// The host would have it quiet; a heartbeat is due.
    pub(crate) fn on_go_quiet(
        &mut self,
        now: Instant,
        without: &NodeSet,
        out: &mut Effects<Raft>,
    ) -> Handled {
        if self.rest.quiet || now < self.deadline {
            return Err(Ignored::WrongRole);
        }
        for (id, progress) in &mut self.leader_mut()?.followers {
            progress.absent = without.contains(*id);
        }
        if !self.may_rest(now) {
            self.rest.asked = None;
            return Err(Ignored::Busy);
        }
        let (term, index) = (self.term, self.log.last().index);
        let (_, since, acked) =
            self.rest.asked.get_or_insert_with(|| (index, now, NodeSet::new())).clone();
        if now.since(since) >= self.config.election.0 {
            self.wake_leader(now, out);
            return Ok(());
        }
        self.deadline = now + self.config.heartbeat;
        for (peer, progress) in &mut self.leader_mut()?.followers {
            if !progress.absent && !acked.contains(*peer) && !progress.defers() {
                progress.told = index;
                progress.ask(now);
                // Early: as a heartbeat, it says that this replica led when it was sent; and all it names is committed.
                out.send_early(*peer, Message::Quiet { term, index });
            }
        }
        self.all_quiet();
        Ok(())
    }

    /// A follower is excused. If the group waits for it in order to rest, the others rest already, and say nothing.
    pub(crate) fn ask_for_rest_anew(&mut self, now: Instant) {
        assert!(!self.rest.quiet, "a quiet leader waits for nobody");
        let (Role::Leader(leader), Some((_, since, acked))) =
            (&mut self.role, &mut self.rest.asked)
        else {
            return;
        };
        *since = now;
        let resting = leader.followers.iter_mut().filter(|(id, _)| acked.contains(**id));
        resting.for_each(|(_, progress)| (progress.heard, progress.is_presumed) = (now, true));
    }

    /// Idle for long, nothing on its way, and every follower that is not absent alive and caught up.
    fn may_rest(&self, now: Instant) -> bool {
        let (last, patience) = (self.log.last().index, self.config.election);
        let settled = |leader: &Leader| {
            let reads = leader.reads.asked.is_empty() && leader.reads.waiting.is_empty();
            let caught_up = leader.present().all(|(id, progress)| {
                let level =
                    progress.matched == last && matches!(progress.flow, Flow::Replicate { .. });
                // `Quiet` commits all there is.
                level && self.commit_for(id, last) == last && progress.attends(now, patience.0)
            });
            // Whoever is wanted more as a leader is handed leadership first.
            let priority = self.priority(now);
            let content = leader.present().all(|(_, p)| p.priority <= priority);
            let handing_over = leader.handover.is_some();
            let done = reads && !handing_over && !leader.owes() && leader.own == last;
            done && caught_up && content && self.reached(&self.attending())
        };
        let idle = self.commit == last && self.is_settled() && self.is_idle(now);
        // Only at its deadlines does a stand-in look for an heir, or step down.
        let serves = !self.is_stand_in() || self.config.planted.is(Mutant::StandInRests);
        idle && serves && self.leads().is_some_and(settled)
    }

    /// The leader is quiet once all its followers are, or are absent.
    fn all_quiet(&mut self) {
        let (Some(leader), Some((index, _, acked))) = (self.leads(), &self.rest.asked) else {
            return;
        };
        if leader.present().all(|(peer, _)| acked.contains(peer)) {
            assert_eq!(*index, self.log.last().index, "quiet with something new to say");
            self.rest.asked = None;
            self.rest.quiet = true;
        }
    }

    pub(crate) fn on_quiet(
        &mut self,
        now: Instant,
        from: NodeId,
        index: u64,
        out: &mut Effects<Raft>,
    ) -> Handled {
        self.follow(now, from)?;
        self.commit_as_told(index, out);
        if index < self.log.last().index {
            return Err(Ignored::StaleReply); // Said before the leader's last entries.
        }
        if self.asks() {
            self.ask_again(now, from, out);
            return Err(Ignored::Busy);
        }
        assert!(!self.is_leading(), "its own leader's word");
        self.rest.quiet = true;
        // Not early: it says that this replica is in the leader's term, which must be durable.
        out.send(from, Message::QuietAck { term: self.term, index });
        Ok(())
    }

    pub(crate) fn on_quiet_ack(&mut self, now: Instant, from: NodeId, index: u64) -> Handled {
        self.heard_from(from, now)?;
        match &mut self.rest.asked {
            Some((asked, _, acked)) if *asked == index => acked.insert(from),
            Some(_) | None => return Err(Ignored::StaleReply),
        };
        self.all_quiet();
        Ok(())
    }

    /// The peer's node is silent, or in a new life: whoever led there may lead no more, and a quiet leader does without
    /// whoever followed there.
    pub(crate) fn on_peer_down(&mut self, now: Instant, peer: NodeId) -> Handled {
        if let Role::Leader(leader) = &mut self.role {
            let progress = leader.followers.get_mut(&peer).ok_or(Ignored::NotAMember)?;
            progress.absent |= self.rest.quiet;
            return Ok(());
        }
        let led =
            matches!(self.role, Role::Follower { leader: Some(leader), .. } if leader == peer);
        if led {
            self.excuses = None;
        }
        let deaf = self.config.planted.is(Mutant::PeerDownUnheard);
        if !self.rest.quiet || !led || deaf {
            return Err(Ignored::WrongRole);
        }
        if !self.may_stand() {
            return Err(Ignored::NotAVoter); // It would only forget a leader that may lead on, in silence.
        }
        // As if its deadline had stood all the time: the promise first, then chance.
        let (from, to) = self.config.election;
        let promised = self.heard.map_or(now, |heard| heard + from);
        self.arm_election(now);
        self.deadline = now.max(promised) + self.prng.span(Duration::ZERO, to - from);
        self.deadline = self.deadline + self.reluctance();
        assert!(!self.rest.quiet, "a follower without a deadline and without a leader");
        Ok(())
    }

    /// The host asks the leader again, in a way that wakes it: if it hears that, it is heard long before this deadline.
    pub(crate) fn on_unanswered(&mut self, now: Instant) -> Handled {
        if !self.rest.quiet || self.is_leading() || self.config.planted.is(Mutant::TrustDeafLeader)
        {
            return Err(Ignored::WrongRole);
        }
        if !self.may_stand() {
            return Err(Ignored::NotAVoter);
        }
        self.arm_election(now);
        assert!(self.deadline > now, "it stands before the leader could answer");
        Ok(())
    }

    /// The peer was started again, or is heard again: a leader has been woken to greet it, and one that was about
    /// to rest, perhaps without it, thinks again.
    pub(crate) fn on_peer_up(&mut self, peer: NodeId) -> Handled {
        if let Some(progress) = self.leader_mut()?.followers.get_mut(&peer) {
            progress.debt = None; // What it was asked before may be lost.
        }
        self.rest.asked = None;
        Ok(())
    }
}
