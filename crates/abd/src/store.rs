//! The second phase: W owners hold a version durably before anybody hears of it.

use crate::state::{Operation, Phase, Wish};
use crate::step::Handled;
use crate::{Abd, Failure, Ignored, Message, Output, Tag, Version};
use protocol::{Effects, Mutant, NodeId, NodeSet};
use stdx::Bytes;

impl Abd {
    /// R owners have answered: `newest` is the highest of what they hold, and `holders` hold it.
    pub(crate) fn propagate(
        &mut self,
        ticket: u64,
        newest: Version,
        holders: NodeSet,
        out: &mut Effects<Abd>,
    ) {
        let newest_tag = newest.tag;
        let (version, holders) = match &self.operations[&ticket].wish {
            Wish::Read => (newest, holders),
            Wish::Write(value) => {
                let value = value.clone();
                (Version { tag: self.next_tag(newest.tag), value }, NodeSet::new())
            }
        };
        assert!(version.tag >= newest_tag, "an operation goes back in time");
        // What nobody has written need not be held by anybody.
        let enough = holders.len() >= self.config.acks || version.tag == Tag::default();
        let operation = self.operations.get_mut(&ticket).expect("it is under way");
        operation.phase = Phase::Store { version, holders };
        let reads = matches!(operation.wish, Wish::Read);
        if enough || reads && self.config.planted.is(Mutant::SkipWriteBack) {
            self.finish(ticket, out);
        } else {
            self.spread(ticket, out);
        }
    }

    /// Sends the version to all owners that are not known to hold it.
    pub(crate) fn spread(&self, ticket: u64, out: &mut Effects<Abd>) {
        let Operation { key, phase: Phase::Store { version, holders }, .. } =
            &self.operations[&ticket]
        else {
            unreachable!("nothing to store yet");
        };
        let epoch = self.epoch();
        for owner in self.owners().iter().filter(|owner| !holders.contains(*owner)) {
            let (key, version) = (key.clone(), version.clone());
            let store = match epoch {
                0 => Message::Store { ticket, key, version },
                _ => Message::StoreIn { epoch, ticket, key, version },
            };
            // Early: nobody counts on it before an answer, and its tag is not given again.
            out.send_early(owner, store);
        }
    }

    /// Whether a client has no answer yet that `node` could bring nearer by its own to this ticket.
    pub fn awaits(&self, ticket: u64, node: NodeId) -> bool {
        self.operations.get(&ticket).is_some_and(|it| match &it.phase {
            Phase::Query(heard) => !heard.contains_key(&node),
            Phase::Store { holders, .. } => !holders.contains(node),
        })
    }

    /// Somebody wants something held here.
    pub(crate) fn on_store(
        &mut self,
        from: NodeId,
        (epoch, ticket, key, version): (u64, u64, &Bytes, &Version),
        out: &mut Effects<Abd>,
    ) -> Handled {
        self.admit(from, epoch, out)?;
        if !version.tag.is_given() {
            return Err(Ignored::Malformed);
        }
        self.keep(key, version, out);
        if self.config.planted.is(Mutant::StoredBeforeSync) {
            out.send_early(from, Message::Stored { ticket });
        } else {
            out.send(from, Message::Stored { ticket });
        }
        Ok(())
    }

    /// An owner holds it, or something newer.
    pub(crate) fn on_stored(
        &mut self,
        from: NodeId,
        ticket: u64,
        out: &mut Effects<Abd>,
    ) -> Handled {
        let operation = self.operations.get_mut(&ticket).ok_or(Ignored::NotAsked)?;
        let Phase::Store { holders, .. } = &mut operation.phase else {
            return Err(Ignored::NotAsked);
        };
        if !self.standing.configuration.owners.contains(from) {
            return Err(Ignored::NotAnOwner);
        }
        holders.insert(from);
        if holders.len() >= self.config.acks {
            self.finish(ticket, out);
        }
        Ok(())
    }

    /// W owners hold it: from now on every query finds it, or something newer.
    fn finish(&mut self, ticket: u64, out: &mut Effects<Abd>) {
        let Operation { context, wish, phase, .. } = self.operations.end(ticket);
        let Phase::Store { version, holders } = phase else { unreachable!("nothing was stored") };
        let tag = version.tag;
        assert!(self.operations.get(&ticket).is_none(), "it is answered twice");
        // Early: so many disks have it, this one among them only if it said so itself.
        out.output_early(match wish {
            Wish::Read => Output::Read { context, value: version.value, tag, holders },
            Wish::Write(_) => Output::Written { context, tag, holders },
        });
    }

    /// Too few answered in time.
    pub(crate) fn fail(&self, operation: Operation, out: &mut Effects<Abd>) {
        let Operation { context, wish, phase, .. } = operation;
        let failure = match (phase, wish) {
            (Phase::Query(heard), _) => {
                Failure::TooFew { have: heard.len(), need: self.config.answers }
            }
            (Phase::Store { holders, .. }, Wish::Read) => {
                Failure::TooFew { have: holders.len(), need: self.config.acks }
            }
            (Phase::Store { holders, .. }, Wish::Write(_)) => {
                Failure::Unknown { have: holders.len(), need: self.config.acks }
            }
        };
        // Early: it says only what was not heard.
        out.output_early(Output::Failed { context, failure });
    }
}
