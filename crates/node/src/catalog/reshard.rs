//! Partitions that are cut in two, joined, or hand a name to another, as the catalog knows them. Who does what, and why
//! nothing is lost or done twice: `crate::reshard`.
//!
//! While keys are handed over there may be one partition too many, behind the others: a new one that no key has yet, or
//! one that none has any more.

use super::keyspace::partition_name;
use super::{Catalog, Changed, Keyspace, Partition, numbered};
use crate::contract::{Contract, TableKind};
use crate::message::GroupId;
use crate::proposal::Operation;
use crate::quorum::is_leaderless;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use placement::{Scheme, Slice, own};
use wire::{Reader, Wire, WireError, wire_enum, wire_struct};

/// What is asked of a keyspace's partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cut {
    /// A new partition begins at this key.
    Split {
        /// Without the keyspace's name, as in the contract.
        at: String,
    },
    /// None begins there any more.
    Merge {
        /// The key.
        at: String,
    },
    /// In a directory: all keys of this name go to this partition.
    Place {
        /// The text before the first `:`.
        name: String,
        /// The number of the partition.
        partition: u32,
    },
    /// Whatever is under way is given up, if the keys have not changed hands yet.
    Cancel,
}

wire_enum!(Cut, version 1 {
    1 => Split { at },
    2 => Merge { at },
    3 => Place { name, partition },
    4 => Cancel,
});

/// Keys on their way from one partition to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reshard {
    /// The epoch that began the present stage: its name.
    pub epoch: u64,
    /// Which keys.
    pub slice: Slice,
    /// The group that has them.
    pub from: GroupId,
    /// The group that gets them.
    pub to: GroupId,
    /// What the contract says once they are there.
    pub contract: Contract,
    /// How far they are.
    pub stage: Handover,
}

wire_struct!(Reshard { epoch, slice, from, to, contract, stage });

/// How far keys are on their way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Handover {
    /// They are copied while the old group serves them.
    Ahead,
    /// Nobody serves them until what has changed since they were copied is copied, too.
    Between {
        /// The epoch of the stage in which they were copied; 0: that is to be done now (before level 3).
        after: u64,
    },
    /// They have changed hands, or shall not: this group is to forget them.
    Clearing(GroupId),
}

/// The first two as an optional group, which is what this was.
impl Wire for Handover {
    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Handover::Between { after: 0 } => out.push(0),
            Handover::Clearing(group) => {
                out.push(1);
                group.encode(out);
            }
            Handover::Ahead => out.push(2),
            Handover::Between { after } => {
                out.push(3);
                after.encode(out);
            }
        }
    }

    fn decode(from: &mut Reader<'_>) -> Result<Handover, WireError> {
        Ok(match u8::decode(from)? {
            0 => Handover::Between { after: 0 },
            1 => Handover::Clearing(GroupId::decode(from)?),
            2 => Handover::Ahead,
            3 => Handover::Between { after: u64::decode(from)? },
            _ => return Err(WireError::Invalid("stage of a slice")),
        })
    }
}

/// Keys in a group that does not serve them: not yet, or no more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Stray {
    group: GroupId,
    keyspace: String,
    slice: Slice,
}

impl Stray {
    /// How a group is asked to count its own keys from a position on, if it is the one that has these.
    pub(crate) fn tally(&self, group: GroupId, at: u64) -> Option<Operation> {
        let (keyspace, beside) = (self.keyspace.clone(), self.slice.clone());
        (group == self.group).then_some(Operation::Tally { keyspace, beside, at })
    }

    /// Whether a key that was found in a group is one of them.
    pub(crate) fn has(&self, group: GroupId, key: &[u8]) -> bool {
        group == self.group && self.slice.holds(own(&self.keyspace, key))
    }
}

/// What a cut comes to.
struct Planned {
    contract: Contract,
    slice: Slice,
    from: usize,
    /// None: a new one.
    to: Option<usize>,
}

impl Keyspace {
    /// Whether a key is being handed over: nobody serves it for a moment.
    pub(crate) fn is_between(&self, key: &[u8]) -> bool {
        let between = |it: &&Reshard| matches!(it.stage, Handover::Between { .. });
        let between = self.reshard.as_ref().filter(between);
        between.is_some_and(|it| it.slice.holds(own(&self.name, key)))
    }

    /// The partitions that have all keys, each once; `None` while two may have the same.
    pub(crate) fn distinct(&self) -> Option<&[Partition]> {
        match &self.reshard {
            None => Some(&self.partitions),
            // One that is left over is no key's: nobody has been told of it yet, or it is being emptied.
            Some(_) => {
                let served = self.scheme.partitions() as usize;
                self.stray()?;
                self.partitions.get(..served).filter(|it| it.len() < self.partitions.len())
            }
        }
    }

    /// The copies that a group holds while another serves them.
    pub(crate) fn stray(&self) -> Option<Stray> {
        let it = self.reshard.as_ref()?;
        let group = match it.stage {
            Handover::Ahead => it.to,
            Handover::Between { .. } => return None,
            Handover::Clearing(group) => group,
        };
        Some(Stray { group, keyspace: self.name.clone(), slice: it.slice.clone() })
    }

    /// Each partition has its name by its number; the only one has that of the keyspace.
    pub(super) fn name_partitions(&mut self) {
        let count = self.partitions.len();
        for it in &mut self.partitions {
            it.name = partition_name(&self.name, it.number, count);
        }
    }

    /// Whether every key has a partition, and no partition is left over but while keys are handed over.
    pub(super) fn is_whole(&self) -> bool {
        let needed = self.scheme.partitions() as usize;
        let spare = self.partitions.len().checked_sub(needed);
        spare == Some(0) || spare == Some(1) && self.reshard.is_some()
    }

    fn plan(&self, cut: &Cut) -> Result<Planned, String> {
        let (name, bytes) = (&self.name, |text: &String| text.as_bytes().to_vec());
        let mut contract = self.contract.clone();
        match (cut, &self.scheme) {
            (Cut::Place { name: placed, partition }, Scheme::Directory { partitions, .. }) => {
                if partition >= partitions {
                    return Err(format!("keyspace {name} has partitions 0 to {}", partitions - 1));
                }
                contract.place(placed, *partition)?;
                let from = self.scheme.partition_of(placed.as_bytes()) as usize;
                if from == *partition as usize {
                    return Err(format!("`{placed}` is in {} already", self.partitions[from].name));
                }
                let slice = Slice::Name(bytes(placed));
                Ok(Planned { contract, slice, from, to: Some(*partition as usize) })
            }
            (Cut::Place { .. }, _) => Err(format!(
                "keyspace {name} is no directory: only PARTITION BY directory places single names"
            )),
            (Cut::Split { at } | Cut::Merge { at }, scheme) => {
                let bounds = match scheme {
                    Scheme::Range { bounds } => bounds.clone(),
                    // One partition is one range, whatever hash would have chosen among several.
                    scheme if scheme.partitions() == 1 => Vec::new(),
                    _ => {
                        let by = "by hash or by name: only ranges are split and merged";
                        return Err(format!("keyspace {name} is cut {by}"));
                    }
                };
                let (key, split) = (bytes(at), matches!(cut, Cut::Split { .. }));
                let nth = bounds.partition_point(|bound| *bound < key);
                let there = bounds.get(nth) == Some(&key);
                if split == there {
                    let none = if there { "a" } else { "no" };
                    return Err(format!("{none} partition of keyspace {name} begins at `{at}`"));
                }
                contract.cut(&bounds, at, split)?;
                let to = bounds.get(nth + usize::from(there)).cloned();
                let slice = Slice::Range { from: key, to };
                let (from, to) = if split { (nth, None) } else { (nth + 1, Some(nth)) };
                Ok(Planned { contract, slice, from, to })
            }
            (Cut::Cancel, _) => Err(format!("nothing is being split in keyspace {name}")),
        }
    }
}

impl Catalog {
    /// Keyspaces whose keys are being handed over.
    pub fn reshards(&self) -> impl Iterator<Item = (&Keyspace, &Reshard)> {
        self.iter().filter(|it| it.active).filter_map(|it| Some((it, it.reshard.as_ref()?)))
    }

    /// A handover that may go on. That of a keyspace that is dropped stands still: it would change the epoch by which
    /// the drop is known.
    fn handing_over(&mut self, name: &str) -> Option<&mut Reshard> {
        self.keyspaces.get_mut(name).filter(|it| it.active)?.reshard.as_mut()
    }

    /// Whether a split is being given up: the new group has served nobody, and goes with all that it has.
    pub(crate) fn undoes_split(&self, name: &str) -> bool {
        let spare = |it: &Keyspace| Some(it.partitions.get(it.scheme.partitions() as usize)?.group);
        self.get(name).is_some_and(|it| {
            it.reshard.as_ref().is_some_and(|way| {
                way.stage == Handover::Clearing(way.to) && spare(it) == Some(way.to)
            })
        })
    }

    /// [`Partition::imported`] of all that have.
    pub(crate) fn imports(&self) -> BTreeMap<GroupId, u64> {
        let all = self.partitions().map(|(_, it)| (it.group, it.imported));
        all.filter(|(_, epoch)| *epoch > 0).collect()
    }

    /// As a snapshot says.
    pub(crate) fn set_imports(&mut self, imports: &BTreeMap<GroupId, u64>) {
        for it in self.keyspaces.values_mut().flat_map(|it| &mut it.partitions) {
            it.imported = imports.get(&it.group).copied().unwrap_or(0);
        }
    }

    /// Whether a declaration would have to count keys that are on their way.
    pub(crate) fn hides_keys(&self) -> bool {
        self.reshards().any(|(keyspace, _)| !self.is_pure(&keyspace.name))
    }

    /// What a cut would come to: the contract after it, the partition that gives, the one that gets, and which keys.
    pub(crate) fn preview(&self, name: &str, cut: &Cut) -> Result<Reshard, String> {
        let keyspace = self.at_rest(name)?;
        let (replication, nodes) = (keyspace.contract.replication, self.nodes.len());
        let early = self.level < crate::level::to_cut(&keyspace.contract).0;
        if is_leaderless(replication) && early {
            return Err(format!("keyspace {name} is over quorums: it cannot be split yet"));
        }
        if is_leaderless(replication) && nodes < replication.replicas().into() {
            return Err(format!(
                "keyspace {name} has more owners than the {nodes} nodes that stay"
            ));
        }
        if keyspace.contract.table == TableKind::Disk && early {
            return Err(format!("keyspace {name} has its TABLE on disk: it cannot be split yet"));
        }
        if self.is_sealed(name) {
            return Err(format!("keyspace {name} is being restored"));
        }
        if !self.is_pure(name)
            && let Some(declared) = self.iter().find(|it| !it.active)
        {
            let declared = &declared.name;
            let is_drop = self.level >= crate::level::NAMES_DROP && self.is_dropping(declared);
            let how = if is_drop { "dropped" } else { "declared" };
            return Err(format!("keyspace {declared} is being {how}: try again when it is"));
        }
        let Planned { contract, slice, from, to } = keyspace.plan(cut)?;
        if self.level < crate::level::PLACES && contract.has_many_places() {
            return Err(
                "more than 64 bytes after AT needs feature level 9: upgrade every node first"
                    .into(),
            );
        }
        let replicas = keyspace.partitions.iter().map(|it| it.members.len()).min().unwrap_or(1);
        if to.is_none() && contract.witness.is_some() {
            if self.nodes.len() < 3 {
                return Err(format!(
                    "keyspace {name} has a witness, and only {} nodes stay",
                    self.nodes.len()
                ));
            }
            self.admit_witness(&contract, replicas, &self.nodes)?;
        }
        if to.is_none() && nodes < replicas && self.level >= crate::level::FULL_SPLITS {
            return Err(format!(
                "keyspace {name} has more replicas than the {nodes} nodes that stay"
            ));
        }
        let to = to.map_or(self.next_group, |to| keyspace.partitions[to].group);
        let (epoch, from) = (self.epoch + 1, keyspace.partitions[from].group);
        let ahead = self.level >= crate::level::AHEAD;
        let stage = if ahead { Handover::Ahead } else { Handover::Between { after: 0 } };
        Ok(Reshard { epoch, slice, from, to, contract, stage })
    }

    /// Announces that keys change hands, or gives it up.
    pub(super) fn cut(&mut self, name: &str, cut: &Cut) -> Changed {
        if *cut == Cut::Cancel {
            return self.give_up(name);
        }
        let reshard = match self.preview(name, cut) {
            Ok(reshard) => reshard,
            Err(why) => return Changed::Refused(why),
        };
        let is_new = reshard.to == self.next_group;
        if is_new && self.groups.len() as u64 >= super::MAX_PARTITIONS {
            return Changed::Full;
        }
        self.epoch += 1;
        assert_eq!(self.epoch, reshard.epoch, "previewed a moment ago");
        let spare = is_new.then(|| {
            let keyspace = &self.keyspaces[name];
            let last = keyspace.partitions.iter().map(|it| it.number).max().unwrap_or(0);
            let replicas = keyspace.partitions.iter().map(|it| it.members.len()).min();
            (last + 1, replicas.unwrap_or(1))
        });
        let spare = spare.map(|(number, replicas)| {
            // Named below.
            Partition { number, ..self.place(&reshard.contract, replicas) }
        });
        let keyspace = self.keyspaces.get_mut(name).expect("previewed a moment ago");
        keyspace.reshard = Some(reshard);
        keyspace.partitions.extend(spare);
        self.renumber(name);
        Changed::Decided
    }

    fn give_up(&mut self, name: &str) -> Changed {
        let epoch = self.epoch + 1;
        let underway = self.handing_over(name);
        let Some(it) = underway.filter(|it| !matches!(it.stage, Handover::Clearing(_))) else {
            return Changed::Refused(format!("no keys of keyspace {name} are being handed over"));
        };
        (it.epoch, it.stage) = (epoch, Handover::Clearing(it.to));
        self.epoch = epoch;
        Changed::Decided
    }

    /// Somebody else begins to copy: from now on, what an earlier one still sends is of an earlier epoch.
    pub(super) fn copy_anew(&mut self, name: &str, epoch: u64) -> Changed {
        let anew = self.epoch + 1;
        let underway = self.handing_over(name);
        let begun = |it: &&mut Reshard| {
            let to_copy =
                !matches!(it.stage, Handover::Clearing(_) | Handover::Between { after: 0 });
            it.epoch == epoch && to_copy
        };
        let Some(it) = underway.filter(begun) else { return Changed::Decided };
        (it.epoch, it.stage) = (anew, Handover::Ahead);
        self.epoch = anew;
        Changed::Announced(self.epoch)
    }

    /// The stage that `epoch` began is over: the keys are where they shall be; or nobody else has them any more.
    pub(super) fn end_stage(&mut self, name: &str, epoch: u64) -> Changed {
        if self.handing_over(name).is_some() {
            self.go_on(name, epoch);
        }
        Changed::Decided
    }

    fn go_on(&mut self, name: &str, epoch: u64) {
        let Some(keyspace) = self.keyspaces.get_mut(name) else { return };
        let Some(mut it) = keyspace.reshard.take_if(|it| it.epoch == epoch) else {
            return; // Reported before.
        };
        self.epoch += 1;
        let count = keyspace.scheme.partitions() as usize;
        if it.stage == Handover::Ahead {
            (it.epoch, it.stage) = (self.epoch, Handover::Between { after: epoch });
            keyspace.reshard = Some(it);
            return;
        }
        if matches!(it.stage, Handover::Clearing(_)) {
            for gone in keyspace.partitions.split_off(count) {
                self.groups.remove(&gone.group);
            }
            if self.level >= crate::level::RECOUNT {
                self.count_replicas(name);
            }
            return self.renumber(name);
        }
        if let Handover::Between { after } = it.stage
            && is_leaderless(keyspace.contract.replication)
        {
            let to = keyspace.partitions.iter_mut().find(|partition| partition.group == it.to);
            to.expect("it has got the keys").imported = after;
        }
        keyspace.contract = it.contract.clone();
        keyspace.scheme = it.contract.scheme();
        keyspace.epoch = self.epoch;
        let nth = |group| keyspace.partitions.iter().position(|it| it.group == group);
        let from = nth(it.from).expect("a partition that has keys stays");
        match keyspace.scheme.partitions() as usize {
            // The new one has its place behind the one that it was cut from.
            more if more > count => {
                let new = keyspace.partitions.pop().expect("added when it was announced");
                keyspace.partitions.insert(from + 1, new);
            }
            less if less < count => {
                let empty = keyspace.partitions.remove(from);
                keyspace.partitions.push(empty);
            }
            _ => {}
        }
        (it.epoch, it.stage) = (self.epoch, Handover::Clearing(it.from));
        keyspace.reshard = Some(it);
        self.renumber(name);
    }

    /// Partitions have come, gone or changed places.
    fn renumber(&mut self, name: &str) {
        let keyspace = self.keyspaces.get_mut(name).expect("just changed");
        if let [only] = &mut keyspace.partitions[..] {
            only.number = 0;
        }
        keyspace.name_partitions();
        self.groups.extend(numbered(keyspace));
    }
}
