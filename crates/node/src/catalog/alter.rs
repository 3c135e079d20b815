//! Keyspaces that go, and contracts that change.
//!
//! A drop has two steps, as a declaration has: from the first on no gateway that knows of it sends anything there;
//! then each group is closed, so that gateways which do not know yet are refused; only then the name is free again. So
//! nothing is acknowledged in a keyspace that is gone, and nobody reads from it. One over quorums has nobody who could
//! refuse for all: a node that is cut off goes on with it until it hears.
//!
//! A group whose majority is on dead nodes cannot close, and nobody but an operator can know that they are dead. On
//! that word their replicas count as damaged, and the drop ends as that of any damaged partition (`crate::repair`).
//!
//! There is always a `default`. One that is lost is dropped like any other, and the entry that forgets it announces an
//! empty one. That is sealed: clients shall not take its keys for deleted, nor write where a backup is to come.

use super::place::serve_without;
use super::{Catalog, Changed, Handover, Keyspace, Partition, Reshard};
use crate::contract::{Contract, Replication};
use crate::quorum::is_leaderless;
use alloc::string::String;
use alloc::vec::Vec;
use placement::Spread;
use stdx::NodeId;

impl Catalog {
    /// Whether a keyspace is on its way out.
    pub fn is_dropping(&self, name: &str) -> bool {
        self.dropping.contains(name)
    }

    /// Whether it may change now.
    pub(super) fn at_rest(&self, name: &str) -> Result<&Keyspace, String> {
        self.at_rest_but(name, |_| false)
    }

    /// The same, whether or not some partitions are being moved.
    fn at_rest_but(
        &self,
        name: &str,
        may_move: impl Fn(&Partition) -> bool,
    ) -> Result<&Keyspace, String> {
        let keyspace = self.get(name).ok_or(format!("no such keyspace: {name}"))?;
        if !keyspace.active {
            let how = if self.is_dropping(name) { "dropped" } else { "declared" };
            return Err(format!("keyspace {name} is being {how}"));
        }
        if keyspace.reshard.is_some() {
            return Err(format!("keys of keyspace {name} are being handed over"));
        }
        let moving =
            keyspace.partitions.iter().find(|it| it.move_underway().is_some() && !may_move(it));
        match moving {
            Some(partition) => Err(format!("keyspace {} is being moved", partition.name)),
            None => Ok(keyspace),
        }
    }

    /// Closes `default` for a restore.
    pub(super) fn seal_default(&mut self) -> Changed {
        if !self.is_sealed("default") {
            if let Err(why) = self.at_rest_but("default", |_| true) {
                return Changed::Refused(why);
            }
            self.epoch += 1;
            self.sealed.insert("default".into());
        }
        Changed::Announced(self.epoch)
    }

    /// Its restore is over.
    pub(super) fn open(&mut self, name: &str) -> Changed {
        self.epoch += u64::from(self.sealed.remove(name));
        Changed::Decided
    }

    /// Announces the end of a keyspace.
    pub(super) fn drop_keyspace(&mut self, name: &str) -> Changed {
        if let Err(why) = self.admit_drop(name, &[]) {
            return Changed::Refused(why);
        }
        if let Some(keyspace) = self.get(name).filter(|_| self.is_dropping(name)) {
            return Changed::Announced(keyspace.epoch);
        }
        let may_never_end =
            |it: &Partition| !it.damaged.is_empty() && self.level >= crate::level::DROP_DAMAGED;
        if let Err(why) = self.at_rest_but(name, may_never_end) {
            return Changed::Refused(why);
        }
        Changed::Announced(self.begin_drop(name))
    }

    /// `default` goes only if a partition of it cannot do without what is damaged or `lost`, and another can be placed.
    fn admit_drop(&self, name: &str, lost: &[NodeId]) -> Result<(), String> {
        let Some(default) = self.get(name).filter(|_| name == "default" && !self.is_dropping(name))
        else {
            return Ok(());
        };
        if self.level < crate::level::RENEW {
            return Err("keyspace default cannot be dropped: FLUSHDB empties it".into());
        }
        // A split can be given up without its new partition.
        let is_clearing = |it: &Reshard| matches!(it.stage, Handover::Clearing(_));
        let needs_all =
            default.reshard.as_ref().is_some_and(is_clearing) && !self.undoes_split(name);
        let counted = if needs_all { usize::MAX } else { default.scheme.partitions() as usize };
        if !default.partitions.iter().take(counted).any(|it| it.may_need(lost)) {
            return Err("keyspace default cannot be dropped unless it has lost a majority: FLUSHDB empties it, \
                        CANCEL ends a move or split".into());
        }
        let no_place = |why: &str| format!("no place for a new default: {why}; add nodes first");
        self.admit(&default.contract, &self.nodes).map_err(|why| no_place(&why))?;
        let places = self.places_without(name, &default.contract, lost);
        serve_without(&places, lost).then_some(()).ok_or_else(|| no_place("no majority is left"))
    }

    /// Whether it is a `default` that is dropped, and too many nodes have left since for a new one.
    pub(crate) fn awaits_nodes(&self, keyspace: &Keyspace) -> bool {
        keyspace.name == "default"
            && self.is_dropping("default")
            && self.admit(&keyspace.contract, &self.nodes).is_err()
    }

    /// All groups of `default` are closed: there is another, under the same contract.
    pub(super) fn renew_default(&mut self, epoch: u64, silent: &[NodeId]) -> Changed {
        let is_due = |it: &&Keyspace| {
            it.epoch == epoch && self.is_dropping("default") && !self.awaits_nodes(it)
        };
        let Some(old) = self.get("default").filter(is_due) else { return Changed::Decided };
        // A leader that has just started takes all nodes to be up.
        let written_off = old.partitions.iter().flat_map(|it| &it.damaged).map(|it| it.1);
        let avoided: Vec<NodeId> = silent.iter().copied().chain(written_off).collect();
        let contract = old.contract.clone();
        self.forget_keyspace("default", epoch);
        // No backup could be restored over quorums.
        self.sealed.extend((!is_leaderless(contract.replication)).then(|| "default".into()));
        let places = self.places_without("default", &contract, &avoided);
        self.add("default", contract, places);
        Changed::Decided
    }

    /// The epoch from which on it serves nobody.
    fn begin_drop(&mut self, name: &str) -> u64 {
        let keyspace = self.keyspaces.get_mut(name).expect("just seen");
        if self.dropping.insert(name.into()) {
            self.epoch += 1;
            (keyspace.active, keyspace.epoch) = (false, self.epoch);
        }
        keyspace.epoch
    }

    /// Announces the end of a keyspace, or helps one that waits. Moves and handovers are not waited for: they may need
    /// the nodes that are lost.
    pub(super) fn drop_without(&mut self, name: &str, lost: &[NodeId]) -> Changed {
        if let Err(why) = self.admit_drop(name, lost) {
            return Changed::Refused(why);
        }
        let may_go = |it: &&Keyspace| self.has_replicas(it);
        let Some(keyspace) = self.get(name).filter(may_go) else {
            return self.drop_keyspace(name); // Refused as ever.
        };
        let places = keyspace.partitions.iter().flat_map(|it| &it.members);
        let replicas: Vec<_> = places.filter(|it| lost.contains(&it.1)).map(|it| it.0).collect();
        if replicas.is_empty() {
            return Changed::Refused(format!(
                "keyspace {name} has no replica on a node that is named"
            ));
        }
        let has_logs = !is_leaderless(keyspace.contract.replication);
        let epoch = self.begin_drop(name);
        if has_logs {
            self.note_damaged(&replicas);
        } else if name == "default" {
            self.renew_default(epoch, lost);
        } else {
            // Nothing is to be closed, and the end of a move would give it another epoch.
            self.forget_keyspace(name, epoch);
        }
        Changed::Announced(epoch)
    }

    /// All its groups are closed: it is gone. Unless it was before, or this is a later one.
    pub(super) fn forget_keyspace(&mut self, name: &str, epoch: u64) -> Changed {
        let announced = self.get(name).is_some_and(|keyspace| keyspace.epoch == epoch);
        if announced && self.dropping.remove(name) {
            self.remove(name);
            self.epoch += 1;
        }
        Changed::Decided
    }

    /// Changes what may change of a contract: how reads are confirmed, where leaders live, and how many replicas there
    /// are, which move at once. Before level 5 nobody says who is `silent`.
    pub(super) fn alter(
        &mut self,
        name: &str,
        wanted: &Contract,
        silent: Option<&[NodeId]>,
    ) -> Changed {
        let current = match self.at_rest(name) {
            Ok(keyspace) => keyspace.contract.clone(),
            Err(why) => return Changed::Refused(why),
        };
        let (reads, zone, replication) = (wanted.reads, wanted.zone.clone(), wanted.replication);
        if *wanted != (Contract { reads, zone: zone.clone(), replication, ..current.clone() }) {
            return Changed::Refused("its contract has changed meanwhile".into());
        }
        let (Replication::Raft { n }, Replication::Raft { n: before }) =
            (replication, current.replication)
        else {
            return Changed::Refused("only the number of raft's replicas can change".into());
        };
        if n == 0 || usize::from(n) > self.nodes.len() {
            let there = self.nodes.len();
            return Changed::Refused(format!("N={n}: the cluster has {there} nodes"));
        }
        if let Err(why) = self.admit_witness(wanted, n.into(), &self.nodes)
            && n > before
        {
            return Changed::Refused(why);
        }
        let keyspace = &self.keyspaces[name];
        let planned = match silent {
            _ if n == before => Some(Vec::new()),
            Some(silent) => self.resized(keyspace, wanted, &|node| !silent.contains(&node)),
            None => Some(self.spread(keyspace, n.into())),
        };
        let Some(planned) = planned else {
            return Changed::Refused(format!(
                "N={n}: too few nodes are up to take replicas of keyspace {name}"
            ));
        };
        for (partition, to) in &planned {
            let partition = keyspace.partitions.iter().find(|it| it.name == *partition);
            if let Err(why) = self.witness_among((wanted, partition.expect("planned")), to) {
                return Changed::Refused(why);
            }
        }
        self.epoch += 1;
        let keyspace = self.keyspaces.get_mut(name).expect("at rest");
        keyspace.epoch = self.epoch;
        keyspace.contract = Contract { reads, zone, ..current };
        planned.iter().for_each(|(partition, to)| self.begin_move(partition, to));
        if self.level >= crate::level::RECOUNT {
            self.count_replicas(name);
        }
        Changed::Decided
    }

    /// Where partitions go to be on so many nodes, as older nodes plan it: whoever is up, wherever leaders live.
    fn spread(&self, keyspace: &Keyspace, replicas: usize) -> Vec<(String, Vec<NodeId>)> {
        let on = |partition: &Partition| -> Vec<NodeId> {
            partition.members.iter().map(|(_, node)| *node).collect()
        };
        let spread = Spread { replicas: keyspace.partitions.iter().map(on).collect() };
        let moves = spread.plan(&self.raft_hosts(), replicas).moves.into_iter();
        moves.map(|it| (keyspace.partitions[it.partition].name.clone(), it.to)).collect()
    }
}
