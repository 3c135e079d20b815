//! What `default` promises in simulated clusters, if not the standard.

use crate::options::Options;
use crate::setup::{Setup, Workload};
use node::TablesConfig;
use node::contract::{Contract, Reads, Replication, TableKind};
use sim::WorldConfig;
use stdx::Prng;

impl Setup {
    /// Draws the contract of `default`; `leases` is drawn already.
    pub(crate) fn promise(&mut self, seed: u64, options: &Options, leases: bool) {
        if options.leases.unwrap_or(leases) {
            self.node.default_contract = Some(leased(&self.world));
        }
        if self.node.tables != TablesConfig::default() {
            self.node.default_contract =
                Some(on_disk(self.node.default_contract.take(), &self.world));
        }
        self.cut(options.partitions, &mut Prng::new(seed).fork(107));
        if options.witness_replica {
            self.add_witness(&mut Prng::new(seed).fork(120));
        }
    }

    /// Some clusters have a `default` of several partitions; not where commands are atomic over several keys.
    fn cut(&mut self, wanted: Option<bool>, prng: &mut Prng) {
        let (several, count) = (prng.chance(1, 4), prng.range(2, 5));
        if wanted.unwrap_or(several) && self.workload != Workload::Transactions {
            let contract = parted(self.node.default_contract.take(), &self.world, count);
            self.node.default_contract = Some(contract);
        }
    }

    /// One replica of `default` is a witness: of three, or of as many as there are founders.
    fn add_witness(&mut self, prng: &mut Prng) {
        let founders = u16::try_from(self.node.members.len()).unwrap_or(u16::MAX);
        let contract = self.node.default_contract.get_or_insert_default();
        contract.replication = Replication::Raft { n: *prng.pick(&[3, founders]) };
        contract.witness = Some(String::new());
    }

    /// How many partitions `default` has.
    pub fn partitions(&self) -> u32 {
        self.node.default_contract.as_ref().map_or(1, |contract| contract.partitions)
    }
}

/// Reads by lease, with the bound that the clocks of this world keep to, and no slack.
pub fn leased(world: &WorldConfig) -> Contract {
    let drift_ppm = u32::try_from(world.clock.drift_ppm.max(1)).unwrap_or(u32::MAX);
    let members = u16::try_from(world.nodes).unwrap_or(u16::MAX);
    Contract { reads: Reads::Lease { drift_ppm }, ..Contract::standard(members) }
}

/// The contract of `default` in clusters whose keys are on disk.
pub fn on_disk(contract: Option<Contract>, world: &WorldConfig) -> Contract {
    let members = u16::try_from(world.nodes).unwrap_or(u16::MAX);
    let contract = contract.unwrap_or_else(|| Contract::standard(members));
    Contract { table: TableKind::Disk, ..contract }
}

/// The contract of `default` in clusters where it has 2 to 5 partitions: each number stands for a way to place keys.
pub fn parted(contract: Option<Contract>, world: &WorldConfig, count: u64) -> Contract {
    let members = u16::try_from(world.nodes).unwrap_or(u16::MAX);
    let words = match count {
        2 => "PARTITIONS 2 PARTITION BY modulo",
        3 => "PARTITIONS 3 PARTITION BY ring",
        4 => "PARTITIONS 4 PARTITION BY range AT k2,k3,k4",
        _ => "PARTITIONS 5 PARTITION BY directory AT k1=0,k3=4",
    };
    let said = node::contract::parse(&[words], members).expect("valid words");
    let Contract { partitions, partition_by, places, .. } = said;
    let contract = contract.unwrap_or_else(|| Contract::standard(members));
    Contract { partitions, partition_by, places, ..contract }
}
