//! What each node has written about each group, read from the very bytes that go to its log: the independent
//! witness of "durable on a majority before it is acknowledged".

use node::{GroupId, Record, Replica};
use raft::Configuration;
use std::collections::BTreeMap;
use stdx::{NodeId, Position};

/// The entries and snapshots in the logs of all nodes.
#[derive(Debug, Default)]
pub(crate) struct Shadow {
    replicas: BTreeMap<(NodeId, GroupId), Written>,
    /// Which replica of a group a node has.
    held: BTreeMap<(NodeId, GroupId), NodeId>,
    /// All members that any log has named, by the index of the entry.
    configurations: BTreeMap<GroupId, BTreeMap<u64, Vec<Configuration>>>,
    /// Entries that other entries have replaced.
    pub(crate) truncated: u64,
}

#[derive(Debug, Default)]
struct Written {
    /// By index: the term of the entry and where it stands.
    entries: BTreeMap<u64, (u64, Position)>,
    /// Snapshots: up to which index, and where the mark stands.
    marks: Vec<(u64, Position)>,
}

impl Written {
    /// Whether these are only written once more: the older record stays until this one is durable.
    fn ends_with(&self, entries: &[raft::Entry]) -> bool {
        let held = self.entries.iter().rev().map(|(index, (term, _))| (*index, *term));
        held.take(entries.len()).eq(entries.iter().rev().map(|entry| (entry.index, entry.term)))
    }

    /// The entries from `first` on are gone: how many.
    fn cut(&mut self, first: u64) -> u64 {
        let mut gone = 0;
        while self.entries.last_key_value().is_some_and(|(index, _)| *index >= first) {
            self.entries.pop_last();
            gone += 1;
        }
        gone
    }
}

impl Shadow {
    /// A node starts again: what it has is what its log gives back.
    pub(crate) fn forget(&mut self, node: NodeId) {
        self.replicas.retain(|(of, _), _| *of != node);
    }

    /// A record was written, or read back at a start.
    pub(crate) fn record(&mut self, node: NodeId, at: Position, record: &Record) {
        let (group, record) = match record {
            Record::Raft { group, record } => (group, record),
            Record::Created(info) => return self.hold(node, info),
            Record::Base { replicas, .. } => {
                return replicas.iter().for_each(|info| self.hold(node, info));
            }
            Record::Moves(moves) => {
                for (group, newest) in &moves.gone {
                    if self.held.get(&(node, *group)).is_some_and(|held| held <= newest) {
                        self.replicas.remove(&(node, *group));
                    }
                }
                return;
            }
            _ => return,
        };
        self.name(*group, record);
        let written = self.replicas.entry((node, *group)).or_default();
        match record {
            raft::Record::Hard { .. } => {}
            raft::Record::Entries { entries } if written.ends_with(entries) => {}
            raft::Record::Entries { entries } => {
                let first = entries.first().map_or(u64::MAX, |entry| entry.index);
                self.truncated += written.cut(first);
                written.entries.extend(entries.iter().map(|e| (e.index, (e.term, at))));
            }
            raft::Record::Mark { mark, keeps_suffix, .. } => {
                if !*keeps_suffix {
                    written.cut(mark.index + 1);
                }
                written.marks.push((mark.index, at));
            }
        }
    }

    /// A node has this replica now: what another one wrote is not its.
    fn hold(&mut self, node: NodeId, info: &Replica) {
        let before = self.held.insert((node, info.group), info.replica);
        if before.is_some_and(|before| before != info.replica) {
            self.replicas.remove(&(node, info.group));
        }
    }

    /// Notes the members that a record names.
    fn name(&mut self, group: GroupId, record: &raft::Record) {
        let mut note = |index: u64, members: &Configuration| {
            let known = self.configurations.entry(group).or_default().entry(index).or_default();
            if !known.contains(members) {
                known.push(members.clone());
            }
        };
        match record {
            raft::Record::Hard { .. } => {}
            raft::Record::Entries { entries } => {
                for entry in entries {
                    if let raft::Kind::Config(members) = &entry.kind {
                        note(entry.index, members);
                    }
                }
            }
            raft::Record::Mark { mark, .. } => note(mark.index, &mark.configuration),
        }
    }

    /// The members that any log names after this index.
    pub(crate) fn later(&self, group: GroupId, index: u64) -> impl Iterator<Item = &Configuration> {
        let all = self.configurations.get(&group).into_iter();
        all.flat_map(move |by_index| by_index.range(index + 1..)).flat_map(|(_, members)| members)
    }

    /// Whether `node` would still have the entry after a power cut, its log being durable up to `durable`.
    pub(crate) fn covers(
        &self,
        (node, durable): (NodeId, Position),
        group: GroupId,
        (index, term): (u64, Option<u64>),
    ) -> bool {
        let Some(written) = self.replicas.get(&(node, group)) else { return false };
        let entry = written.entries.get(&index);
        entry.is_some_and(|(of, at)| *at < durable && term.is_none_or(|term| term == *of))
            || written.marks.iter().any(|(upto, at)| *upto >= index && *at < durable)
    }
}
