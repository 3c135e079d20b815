//! When a write over quorums may begin: not while it would outrun this node's disk, or a copy of its keys (`handover`).
//!
//! A piece takes two round trips, behind whatever is being written. So while keys are copied ahead, each node has only
//! so many bytes of writes to their partition under way that all nodes together write half of the largest piece in that
//! time. The others wait in line at the node, not on its links and disks.
//!
//! For a copy nobody is refused, or waits for more than a part of a request's time ([`PATIENCE`]): those ahead may be
//! waiting for replicas that are gone.

use super::slices::STEPS;
use crate::catalog::Handover;
use crate::gateway::{Op, Owner, What};
use crate::message::GroupId;
use crate::state::{Node, Timer};
use alloc::collections::BTreeMap;
use protocol::Effects;
use stdx::{Instant, Mutant, Now};

/// A write waits for this part of its time at most: less than a core leaves of it when it gives up.
const PATIENCE: u32 = 8;

/// This node's writes to one partition, by the numbers of the gateway's requests.
#[derive(Clone, Debug, Default)]
pub(super) struct Gate {
    /// Until when at most.
    waiting: BTreeMap<u64, Instant>,
    /// Their bytes.
    under_way: BTreeMap<u64, usize>,
}

impl Node {
    /// How many bytes of writes may be under way, if that is limited now. The last batch may go beyond it.
    fn width(&self, group: GroupId) -> Option<usize> {
        let catalog = self.catalog();
        let way = catalog.served_by(group)?.0.reshard.as_ref()?;
        let gives = way.from == group && way.stage == Handover::Ahead;
        let nodes = catalog.register().iter().count().max(1);
        (gives && !self.config.planted.is(Mutant::OutrunCopy))
            .then(|| (STEPS * self.config.chunk_bytes).div_ceil(4 * nodes))
    }

    /// The gateway asks a keyspace over quorums, perhaps not for the first time.
    pub(crate) fn ask_quorum(&mut self, now: Now, number: u64, out: &mut Effects<Node>) {
        let Some(op) = self.gateway.ops.get(&number) else { return };
        let waits = self.awaits_news(now) || op.write && self.outruns_disk(out);
        if waits || self.quorums.running.contains_key(&number) {
            return; // The gateway asks again.
        }
        let Some(until) = self.waits_until(now, op) else {
            return self.run_batch(now, number, out);
        };
        self.quorums.gates.entry(op.group).or_default().waiting.entry(number).or_insert(until);
    }

    /// Until when at most a request stands in line, if it does. Not part of a command: should its keys change hands
    /// meanwhile, it could not be routed anew.
    fn waits_until(&self, now: Now, op: &Op) -> Option<Instant> {
        let has_line =
            || self.quorums.gates.contains_key(&op.group) || self.width(op.group).is_some();
        let Owner::Conn(id, _) = op.owner else { return None };
        let conn = (op.write && has_line()).then(|| self.gateway.conns.get(&id))??;
        let busy = conn
            .busy
            .as_ref()
            .filter(|busy| busy.parts.len() == 1 || matches!(busy.what, What::Dealt))?;
        Some(now.mono + busy.deadline.since(now.mono) / PATIENCE)
    }

    /// The turn ends: begins the writes that there is room for. Whether there were any.
    pub(crate) fn admit_writes(&mut self, now: Now, out: &mut Effects<Node>) -> bool {
        let mut admitted = Vec::new();
        for (group, mut gate) in core::mem::take(&mut self.quorums.gates) {
            let (width, ops) = (self.width(group), &self.gateway.ops);
            gate.under_way.retain(|number, _| width.is_some() && ops.contains_key(number));
            let mut bytes: usize = gate.under_way.values().sum();
            gate.waiting.retain(|number, until| {
                let waits = width.is_some_and(|width| bytes >= width) && now.mono < *until;
                if !waits && let Some(op) = ops.get(number) {
                    bytes += *gate.under_way.entry(*number).or_insert(op.operation.bytes());
                    admitted.push(*number);
                }
                waits
            });
            if let Some(first) = gate.waiting.values().min() {
                self.timers.no_later(Timer::Rounds, *first);
            }
            if !gate.under_way.is_empty() {
                self.quorums.gates.insert(group, gate);
            }
        }
        admitted.iter().for_each(|number| self.run_batch(now, *number, out));
        !admitted.is_empty()
    }
}
