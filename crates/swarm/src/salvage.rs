//! Whenever a node goes down among logs that rot, the disks are salvaged as if that were the end of the cluster. What
//! comes of it is held against the replicas that still run.

use crate::report::Verdict;
use crate::run::Run;
use crate::setup::Profile;
use node::{CATALOG_GROUP, Salvage, Salvaged};
use stdx::NodeId;
use storage::Log;

impl Run<'_> {
    /// All disks together give whatever any replica has applied, and so do any that call a state whole. Others may give
    /// less, or entries that were overwritten; but at the same index and term no other state.
    pub(crate) fn try_salvage(&mut self, down: NodeId) -> Result<(), Verdict> {
        if self.setup.profile != Profile::Rot {
            return Ok(());
        }
        let all: Vec<NodeId> = self.world.ids().collect();
        // The one that went down has often led: the others are behind it.
        let others: Vec<NodeId> = all.iter().copied().filter(|it| *it != down).collect();
        let half = [&[down], &others[..others.len() / 2]].concat();
        for nodes in [&all[..], &[down], &others, &half] {
            let held = self.salvage(nodes).and_then(|it| self.hold_against(&it, nodes == all));
            held.map_err(|what| Verdict::Unsafe(format!("a salvage of {nodes:?}: {what}")))?;
        }
        Ok(())
    }

    fn salvage(&self, nodes: &[NodeId]) -> Result<Salvage, String> {
        let boot = self.world.boot();
        let mut salvage = Salvage::new(&boot.config);
        for mut disk in nodes.iter().filter_map(|id| self.world.disk(*id)).cloned() {
            disk.forget_faults();
            let (mut log, found) = Log::open(disk, boot.log).map_err(|e| e.to_string())?;
            salvage.read((&mut log, &found), |_| true).map_err(|e| e.to_string())?;
        }
        Ok(salvage)
    }

    fn hold_against(&mut self, salvage: &Salvage, is_all: bool) -> Result<(), String> {
        let cores = self.world.ids().filter_map(|id| self.world.core(id));
        let catalog = salvage.catalog().map_err(|e| e.to_string())?.filter(|it| it.is_whole);
        for (group, replica) in cores.flat_map(|core| core.groups()) {
            let catalogs = catalog.as_ref().zip(replica.machine.as_catalog());
            if catalogs.is_some_and(|(whole, served)| whole.state.epoch < served.epoch) {
                return Err("the catalog is called whole, and is behind".into());
            }
            let applied = replica.machine.applied();
            let has_keys = group != CATALOG_GROUP && !replica.info.is_witness() && applied > 0;
            if !has_keys || self.watch.is_dropped(group) {
                continue;
            }
            let table = replica.info.keyspace.contract.table;
            let Salvaged { state, is_whole, .. } =
                salvage.group((group, table), applied).map_err(|e| e.to_string())?;
            self.counters.add("salvaged whole from some disks", u64::from(is_whole && !is_all));
            let has_all = is_all || is_whole;
            if has_all && state.index() < applied {
                return Err(format!("group {group} ends at {} of {applied}", state.index()));
            }
            let is_same = has_all || replica.raft.term_at(applied) == Some(state.term());
            if state.index() == applied && is_same {
                if state.sum() != replica.machine.sum() {
                    return Err(format!("group {group} is not what it was at {applied}"));
                }
                self.counters.add("salvaged states compared", 1);
            }
        }
        Ok(())
    }
}
