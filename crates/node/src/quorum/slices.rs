//! What a node does for keys over quorums that change hands (`handover` asks). A question is answered only while the
//! catalog here is at the very stage that it belongs to, and only when all that the answer says is durable. What cannot
//! be answered yet is ignored: it is asked again.

use super::served::{Core, Word};
use crate::catalog::{CATALOG_GROUP, Handover, Keyspace, Reshard};
use crate::message::{Content, GroupId, Packet};
use crate::state::Node;
use placement::own;
use protocol::{Effects, Input};
use stdx::{Bytes, Mutant, NodeId, Now, Position};
use wire::{wire_enum, wire_struct};

/// One step looks at so many keys.
const STEP: usize = 10_000;
/// A piece takes up to so many steps, for twice what was written since the one before: else it might never be the last.
pub(super) const STEPS: usize = 16;

/// From the driver.
#[derive(Clone, Debug, PartialEq)]
pub enum Question {
    /// To every node: is nothing under way any more that you routed before this stage?
    Drain,
    /// To owners of this group: find out all that was acknowledged so far.
    Sweep(GroupId),
    /// To an old owner: the keys of the slice whose records stand here or later.
    Give(Position),
    /// To the new owners.
    Take {
        /// See [`leaderless::Request::Take`].
        after: u64,
        /// What an old one has given.
        piece: Piece,
    },
    /// To owners that do not serve the slice: forget the keys that `Give` would answer.
    Forget(Position),
}

wire_enum!(Question, version 1 {
    1 => Drain,
    2 => Sweep(group),
    3 => Give(at),
    4 => Take { after, piece },
    5 => Forget(at),
});

/// Some keys of a slice.
#[derive(Clone, Debug, PartialEq)]
pub enum Piece {
    /// Each with all that stands of it.
    Versions(Vec<(Bytes, Vec<leaderless::Version>)>),
    /// Each with its tag.
    Registers(Vec<(Bytes, abd::Version)>),
}

wire_enum!(Piece, version 1 { 1 => Versions(keys), 2 => Registers(keys) });

/// A step through the records of an owner.
#[derive(Clone, Debug, PartialEq)]
pub struct Given {
    /// The keys of the slice; none if they were forgotten.
    pub piece: Piece,
    /// About how long their records are.
    pub bytes: u64,
    /// And all that were looked at.
    pub passed: u64,
    /// Where the next step begins.
    pub next: Position,
    /// No key stands there or later, so far.
    pub last: bool,
    /// Where the log ends now.
    pub end: Position,
}

wire_struct!(Given { piece, bytes, passed, next, last, end });

impl Piece {
    /// How many dots it takes.
    pub(super) fn versions(&self) -> u64 {
        let Piece::Versions(keys) = self else { return 0 };
        keys.iter().map(|(_, versions)| versions.len() as u64).sum()
    }

    fn into_take(self, after: u64) -> Word {
        match self {
            Piece::Versions(keys) => {
                Word::Versions(Input::Request(leaderless::Request::Take { after, keys }))
            }
            Piece::Registers(keys) => Word::Registers(Input::Request(abd::Request::Take(keys))),
        }
    }

    /// Leaves it empty.
    fn forget(&mut self, attempt: u64) -> Word {
        match self {
            Piece::Versions(keys) => {
                let keys = keys.drain(..).map(|(key, _)| key).collect();
                Word::Versions(Input::Request(leaderless::Request::Forget { attempt, keys }))
            }
            Piece::Registers(keys) => {
                let keys = keys.drain(..).map(|(key, _)| key).collect();
                Word::Registers(Input::Request(abd::Request::Forget(keys)))
            }
        }
    }
}

/// How many steps it takes to go twice as far as these records do.
fn steps<'a, T>(
    records: impl Iterator<Item = (Position, u64, &'a Bytes, T)>,
    wanted: impl Fn(&[u8]) -> bool,
    chunk_bytes: usize,
) -> usize {
    let (mut bytes, mut steps) = (0, 1);
    for (seen, (_, size, key, _)) in records.enumerate() {
        bytes += if wanted(key) { size as usize } else { 0 };
        steps = 1 + (2 * seen / STEP).max(2 * bytes / chunk_bytes);
        if steps >= STEPS {
            return STEPS;
        }
    }
    steps
}

/// The `wanted` keys among the first `count` of these records, of about `max_bytes`, in a log that ends at `end`.
fn step<'a, T>(
    records: impl Iterator<Item = (Position, u64, &'a Bytes, T)>,
    (wanted, count, max_bytes, end): (impl Fn(&[u8]) -> bool, usize, u64, Position),
    piece: fn(Vec<(Bytes, T)>) -> Piece,
) -> Given {
    let (mut keys, mut bytes, mut passed, mut next) = (Vec::new(), 0, 0, end);
    for (seen, (at, size, key, held)) in records.enumerate() {
        if seen == count || bytes >= max_bytes {
            next = at;
            break;
        }
        passed += size;
        if wanted(key) {
            bytes += size;
            keys.push((key.clone(), held));
        }
    }
    Given { piece: piece(keys), bytes, passed, next, last: next == end, end }
}

impl Keyspace {
    /// The epoch since which its keys are where they are, if it is over quorums and any have changed hands, or do.
    pub(super) fn cut_since(&self) -> Option<u64> {
        if !super::is_leaderless(self.contract.replication) {
            return None;
        }
        let imported = || self.partitions.iter().any(|it| it.imported > 0).then_some(self.epoch);
        self.reshard.as_ref().map(|it| it.epoch).or_else(imported)
    }
}

impl Node {
    /// All that the catalog says of where keys over quorums have gone.
    pub(super) fn cuts(&self) -> Vec<u64> {
        self.catalog().iter().filter_map(Keyspace::cut_since).collect()
    }

    /// Whether a snapshot of the catalog in the log says that, too; else one is begun. After a start without a majority
    /// a node knows no more than its snapshot, and serves these keyspaces all the same.
    pub(super) fn save_cuts(&mut self, out: &mut Effects<Node>) -> bool {
        let Some(group) = self.groups.get(&CATALOG_GROUP) else { return false };
        let cuts = self.cuts();
        let (known, index) = self.quorums.cuts.get_or_insert_default();
        if *known != cuts {
            (*known, *index) = (cuts, group.machine.applied());
        }
        let saved = group.raft.mark().index >= *index || self.config.planted.is(Mutant::ForgetCut);
        if !saved {
            self.snapshot_now(CATALOG_GROUP, out);
        }
        saved
    }

    /// The driver asks.
    pub(crate) fn hand(
        &mut self,
        now: Now,
        (from, epoch, ticket): (NodeId, u64, u64),
        question: Question,
        out: &mut Effects<Node>,
    ) {
        let Some((keyspace, way)) = self.handovers().find(|(_, way)| way.epoch == epoch) else {
            return; // Of a stage that is over, or not known here yet.
        };
        let (name, way) = (keyspace.name.clone(), way.clone());
        if !self.save_cuts(out) {
            return;
        }
        let answer = match question {
            Question::Drain => {
                self.create_quorums(now, out);
                let mut before = self.gateway.ops.values().filter(|op| op.epoch < epoch);
                before
                    .all(|op| {
                        ![way.from, way.to].contains(&op.group) || !op.operation.is_a_clients()
                    })
                    .then_some(None)
            }
            Question::Sweep(group) => self.swept(now, (group, epoch), out).then_some(None),
            Question::Give(at) => self.give((&name, &way), way.from, at, out).map(Some),
            Question::Take { after, piece } => self.owned(way.to).is_some().then(|| {
                self.drive_quorum(now, way.to, piece.into_take(after), out);
                None
            }),
            Question::Forget(at) => self.forget_slice(now, (&name, &way), at, out),
        };
        if let Some(given) = answer {
            if self.config.planted.is(Mutant::HandedBeforeSync) {
                // Early: the planted bug.
                return out.send_early(from, self.packet(Content::Handed { ticket, given }));
            }
            // A promise says which records it rests on.
            let vouched = self.vouching.upto(out.reached());
            out.send(from, Packet { vouched, ..self.packet(Content::Handed { ticket, given }) });
        }
    }

    /// The replica here, if it is an owner.
    pub(super) fn owned(&self, group: GroupId) -> Option<&Core> {
        self.quorums.members.get(&group).map(|it| &it.core).filter(|core| match core {
            Core::Versions(core) => core.is_owner(),
            Core::Registers(core) => core.is_owner(),
        })
    }

    /// Whether a sweep was whole that began after this was first asked in this stage. Registers need none.
    fn swept(&mut self, now: Now, (group, epoch): (GroupId, u64), out: &mut Effects<Node>) -> bool {
        let Some(core) = self.owned(group) else { return false };
        let Some(whole) = core.versions().map(leaderless::Leaderless::has_swept) else {
            return true;
        };
        let member = self.quorums.members.get_mut(&group).expect("it is owned");
        let begun = core::mem::replace(&mut member.swept_for, epoch) == epoch;
        if !begun {
            self.drive_quorum(
                now,
                group,
                Word::Versions(Input::Request(leaderless::Request::Sweep)),
                out,
            );
        }
        begun && whole
    }

    fn give(
        &mut self,
        (name, way): (&str, &Reshard),
        group: GroupId,
        at: Position,
        out: &Effects<Node>,
    ) -> Option<Given> {
        let wanted = |key: &[u8]| way.slice.holds(own(name, key));
        let (bytes, end) = (self.config.chunk_bytes, out.reached());
        let before = core::mem::replace(&mut self.quorums.members.get_mut(&group)?.gave_at, end);
        let steps = match self.owned(group)? {
            _ if at == Position(0) || self.config.planted.is(Mutant::FixedPieces) => 1,
            Core::Versions(core) => steps(core.written_since(before), wanted, bytes),
            Core::Registers(core) => steps(core.written_since(before), wanted, bytes),
        };
        let bounds = (wanted, steps * STEP, (steps * bytes) as u64, end);
        Some(match self.owned(group)? {
            Core::Versions(core) => step(core.written_since(at), bounds, |keys| {
                let keys = keys
                    .into_iter()
                    .map(|(key, it)| (key, it.standing.values().cloned().collect()));
                Piece::Versions(keys.collect())
            }),
            Core::Registers(core) => step(core.written_since(at), bounds, |keys| {
                Piece::Registers(keys.into_iter().map(|(key, it)| (key, it.clone())).collect())
            }),
        })
    }

    /// The answer to `Forget`, if there is one yet.
    #[expect(clippy::option_option, reason = "an answer may have nothing to say")]
    fn forget_slice(
        &mut self,
        now: Now,
        (name, way): (&str, &Reshard),
        at: Position,
        out: &mut Effects<Node>,
    ) -> Option<Option<Given>> {
        let group = match way.stage {
            Handover::Clearing(group) if self.owned(group).is_none() => return Some(None), // It is damaged.
            Handover::Clearing(group) => group,
            // Registers cannot tell leftovers from what has come since this was asked, and need not.
            _ if self.owned(way.to)?.registers().is_some() => return Some(None),
            _ => way.to,
        };
        let mut given = self.give((name, way), group, at, out)?;
        self.drive_quorum(now, group, given.piece.forget(way.epoch), out);
        Some(Some(given))
    }
}
