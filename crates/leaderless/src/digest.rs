//! The state as the explorer compares it: no generator, deadlines as armed or not, ids renamed.

use crate::Leaderless;
use crate::operation::Task;
use core::hash::{Hash, Hasher};
use protocol::{Digest, Renaming};

impl Leaderless {
    pub(crate) fn write_digest(&self, names: &Renaming, into: &mut Digest) {
        // Dots and clocks hold ids as well: a renaming would have to reach into all of them, so states that differ by
        // names only are told apart where there is any write.
        names.of(self.config.id).hash(into);
        into.write(&wire::encode(self.table.clock.all()));
        for (key, known) in self.keys() {
            into.write(key);
            into.write(&wire::encode(known));
        }
        for ((_, key), hint) in self.hints.iter() {
            into.write(key);
            into.write(&wire::encode(&hint.known));
            into.write(&wire::encode(&hint.owed));
        }
        (self.counter.given, self.counter.written, &self.silent).hash(into);
        self.counter.waiting().for_each(|context| context.hash(into));
        (&self.config.owners, self.config.learner, &self.met, &self.guests).hash(into);
        (self.config.epoch, self.config.replaced).hash(into);
        for (_, operation) in self.operations.iter() {
            (operation.context, &operation.asked).hash(into);
            match &operation.task {
                Task::Gather { need, heard, .. } => (0u8, need, heard.len()).hash(into),
                Task::Repair { need, holders, .. } => (2u8, need, holders).hash(into),
                Task::List { need, heard, .. } => (3u8, need, heard.len()).hash(into),
                Task::Spread { need, acks, missing, answered, .. } => {
                    (1u8, need, acks, missing, answered.is_some()).hash(into);
                }
            }
        }
    }
}
