//! Whenever a node goes down among logs that rot, the disks are salvaged as if that were the end of the cluster. What
//! comes of it is held against the replicas that still run.

use crate::report::Verdict;
use crate::run::Run;
use crate::setup::Profile;
use node::{CATALOG_GROUP, Salvage};
use stdx::NodeId;
use storage::Log;

impl Run<'_> {
    /// All disks together give whatever any replica has applied. The one of `down` alone may give less, or entries that
    /// were overwritten; but at the same index and term no other state.
    pub(crate) fn try_salvage(&mut self, down: NodeId) -> Result<(), Verdict> {
        if self.setup.profile != Profile::Rot {
            return Ok(());
        }
        let all: Vec<NodeId> = self.world.ids().collect();
        for nodes in [&all[..], &[down]] {
            let compared = self.salvage(nodes).and_then(|it| self.hold_against(&it, nodes == all));
            let wrong = |what| Verdict::Unsafe(format!("a salvage of {nodes:?}: {what}"));
            self.counters.add("salvaged states compared", compared.map_err(wrong)?);
        }
        Ok(())
    }

    fn salvage(&self, nodes: &[NodeId]) -> Result<Salvage, String> {
        let boot = self.world.boot();
        let mut salvage = Salvage::new(&boot.config);
        for mut disk in nodes.iter().filter_map(|id| self.world.disk(*id)).cloned() {
            disk.forget_faults();
            let (mut log, found) = Log::open(disk, boot.log_config()).map_err(|e| e.to_string())?;
            salvage.read((&mut log, &found.damage), |_| true).map_err(|e| e.to_string())?;
        }
        salvage.catalog().map_err(|e| e.to_string())?;
        Ok(salvage)
    }

    /// How many states could be compared.
    fn hold_against(&self, salvage: &Salvage, is_all: bool) -> Result<u64, String> {
        let cores = self.world.ids().filter_map(|id| self.world.core(id));
        let mut compared = 0;
        for (group, replica) in cores.flat_map(|core| core.groups()) {
            let applied = replica.machine.applied();
            let has_keys = group != CATALOG_GROUP && !replica.info.is_witness() && applied > 0;
            if !has_keys || self.watch.is_dropped(group) {
                continue;
            }
            let table = replica.info.keyspace.contract.table;
            let state = salvage.group((group, table), applied).map_err(|e| e.to_string())?.state;
            if is_all && state.index() < applied {
                return Err(format!("group {group} ends at {} of {applied}", state.index()));
            }
            let is_same = is_all || replica.raft.term_at(applied) == Some(state.term());
            if state.index() == applied && is_same {
                if !state.is_as(&replica.machine) {
                    return Err(format!("group {group} is not what it was at {applied}"));
                }
                compared += 1;
            }
        }
        Ok(compared)
    }
}
