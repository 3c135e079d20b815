//! Quorums that meet while the owners change: joint quorums as in Raft (Ongaro 2014, section 4.3), without a log.
//!
//! The host numbers the configurations of a partition, and a move has three: a learner catches up; it is **joint** with
//! the owner that it replaces, so that a quorum is one of the owners before and one of those after; it is an owner. The
//! last begins only when the learner has met the owners under the second.
//!
//! Questions name the configuration of the asker, and are answered only under the same. Who is behind takes the newer
//! one over, and keeps it on disk.
//!
//! Why that is enough. An owner that was met has the joint configuration on disk, and the learner has all that it took
//! before. From then on no older quorum with that owner in it comes about. So one of the older quorums is left only
//! if it consists of owners that the host has passed over, since they were silent.
//!
//! At epoch 0 nothing of this happens: where quorums are not meant to meet, a move takes no availability away.

use crate::operation::Task;
use crate::step::Handled;
use crate::{Config, Ignored, Leaderless, Members, Message};
use alloc::boxed::Box;
use alloc::vec::Vec;
use protocol::{Effects, Mutant, NodeId, NodeSet, Now};
use wire::wire_struct;

/// Who counts, from one epoch to the next. The fields are those of [`Members`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configuration {
    /// Its number.
    pub epoch: u64,
    /// The N that keep the data.
    pub owners: NodeSet,
    /// One that will be an owner soon.
    pub learner: Option<NodeId>,
    /// The owner with which the learner is joint.
    pub replaced: Option<NodeId>,
}
wire_struct!(Configuration { epoch, owners, learner, replaced });

/// The configuration under which a question is asked, or a record written; none at epoch 0.
pub type Under = Option<Box<Configuration>>;

impl Configuration {
    /// Whether a host can have said so, of a partition with so many owners.
    pub(crate) fn is_sound(&self, count: usize) -> bool {
        let Configuration { owners, learner, replaced, .. } = self;
        owners.len() == count
            && owners.iter().chain(*learner).all(|id| id != crate::slice::IMPORTER)
            && learner.is_none_or(|id| !owners.contains(id))
            && replaced.is_none_or(|id| owners.contains(id) && learner.is_some())
    }
}

impl Members {
    /// The same replicas, in the roles of another configuration.
    pub(crate) fn under(self, configuration: &Configuration) -> Members {
        let Configuration { epoch, owners, learner, replaced } = configuration.clone();
        assert!(epoch > 0 && epoch >= self.epoch, "it goes back to an older configuration");
        let all = self.owners.iter().chain(self.learner).chain(self.others.iter());
        let others = all.filter(|id| !owners.contains(*id) && learner != Some(*id)).collect();
        Members { epoch, owners, learner, replaced, others, ..self }
    }
}

impl Config {
    pub(crate) fn under(&self) -> Under {
        let &Config { epoch, ref owners, learner, replaced, .. } = self;
        let configuration = || Configuration { epoch, owners: owners.clone(), learner, replaced };
        (epoch > 0).then(|| Box::new(configuration()))
    }

    /// Whether a replica is an owner, before or after a joint configuration.
    pub(crate) fn votes(&self, id: NodeId) -> bool {
        self.owners.contains(id) || self.replaced.is_some() && self.learner == Some(id)
    }

    /// All of these.
    pub(crate) fn voters(&self) -> impl Iterator<Item = NodeId> {
        self.owners.iter().chain(self.replaced.and(self.learner))
    }

    /// For how many these count, before a joint configuration and after it: its two count as one, and only together.
    pub(crate) fn weigh(&self, who: impl IntoIterator<Item = NodeId>) -> usize {
        let is_joint = self.replaced.is_some() && !self.planted.is(Mutant::NoJointQuorum);
        let (mut all, mut halves) = (0, 0);
        for id in who {
            all += 1;
            halves += usize::from(is_joint && [self.replaced, self.learner].contains(&Some(id)));
        }
        assert!(halves <= 2, "somebody is counted twice");
        all - halves.min(1)
    }

    /// So many voters count for `need`, whichever they are.
    pub(crate) fn surely(&self, need: usize) -> usize {
        need + usize::from(self.replaced.is_some())
    }
}

impl Leaderless {
    /// Somebody asks: it is answered only if both have the same configuration afterwards.
    pub(crate) fn agree(
        &mut self,
        now: Now,
        (from, under): (NodeId, &Under),
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        let epoch = under.as_ref().map_or(0, |it| it.epoch);
        if let Some(newer) = under.as_deref().filter(|_| epoch > self.config.epoch) {
            self.on_newer(now, newer, out)?;
        }
        if epoch < self.config.epoch && !self.config.planted.is(Mutant::AnswerOlderEpoch) {
            let configuration = self.config.under().expect("its epoch is above another");
            // Early: a host has said so, whatever becomes of this replica.
            out.send_early(from, Message::Newer { configuration });
            return Err(Ignored::Outdated);
        }
        self.write_epoch(out);
        Ok(())
    }

    /// Another replica has heard of a configuration first.
    pub(crate) fn on_newer(
        &mut self,
        now: Now,
        newer: &Configuration,
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        if newer.epoch <= self.config.epoch {
            return Err(Ignored::Outdated);
        }
        if self.config.sloppy || !newer.is_sound(self.config.owners.len()) {
            return Err(Ignored::Malformed);
        }
        self.meet(now, self.members().under(newer), out);
        assert_eq!(self.config.epoch, newer.epoch, "it has not taken over what is newer");
        Ok(())
    }

    /// What is answered from now on rests on the configuration, which a host may not know when it starts again.
    fn write_epoch(&mut self, out: &mut Effects<Leaderless>) {
        assert!(self.written_epoch <= self.config.epoch, "it knows less than it has written");
        if self.written_epoch < self.config.epoch {
            self.write_clock(out);
        }
    }

    /// Another configuration holds. Who has a write goes on counting for it. But what replicas have said that they know
    /// is void: a learner has said it before it knew all.
    pub(crate) fn enter_epoch(&mut self, now: Now, out: &mut Effects<Leaderless>) {
        assert!(!self.config.sloppy, "who stands in for an owner is in no configuration");
        self.write_epoch(out);
        if !self.config.planted.is(Mutant::AgesAcrossEpochs) {
            self.compared.clear();
        }
        let tickets: Vec<u64> = self.operations.iter().map(|(ticket, _)| ticket).collect();
        for ticket in tickets {
            match &self.operations[&ticket].task {
                Task::Spread { .. } => self.spread(now, ticket, out),
                Task::Repair { .. } => self.repair_more(now, ticket, out),
                _ if self.config.planted.is(Mutant::AnswersAcrossEpochs) => {}
                Task::Gather { .. } | Task::List { .. } => self.ask_anew(now, ticket, out),
            }
        }
    }

    /// Under another ticket, since answers may be on their way.
    fn ask_anew(&mut self, now: Now, before: u64, out: &mut Effects<Leaderless>) {
        let ticket = self.ticket();
        self.operations.rename(before, ticket);
        let operation = self.operations.get_mut(&ticket).expect("just renamed");
        assert!(!operation.asked.is_empty(), "an operation that waits for nobody");
        operation.asked.clear();
        match &mut operation.task {
            Task::Gather { heard, ages, .. } => (*heard, *ages) = Default::default(),
            Task::List { heard, .. } => heard.clear(),
            Task::Spread { .. } | Task::Repair { .. } => unreachable!("their answers stay"),
        }
        self.ask_again(now, ticket, out);
    }
}
