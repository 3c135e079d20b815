//! The words after REPLICATION.

use super::{Tokens, assigned, number, once, one_of, unexpected};
use crate::contract::text::{QUORUM_MODES, Words};
use crate::contract::{Acks, Clause, ContractError, Faults, QuorumMode, Replication, check_zone};

/// REPLICATION as written.
pub(super) struct Copies {
    kind: Kind,
    n: Option<u16>,
    r: Option<u16>,
    w: Option<u16>,
    mode: Option<QuorumMode>,
    acks: Option<Acks>,
    pub(super) witness: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Raft,
    Paxos,
    Pbft,
    Leader,
    Multileader,
    Quorum,
    Abd,
}

const KINDS: Words<Kind> = &[
    ("raft", Kind::Raft),
    ("paxos", Kind::Paxos),
    ("pbft", Kind::Pbft),
    ("leader", Kind::Leader),
    ("multileader", Kind::Multileader),
    ("quorum", Kind::Quorum),
    ("abd", Kind::Abd),
];

impl Copies {
    pub(super) fn read(rest: &mut Tokens) -> Result<Copies, ContractError> {
        let clause = Clause::Replication;
        let kind = one_of(clause, KINDS, rest)?;
        let mut copies =
            Copies { kind, n: None, r: None, w: None, mode: None, acks: None, witness: None };
        while let Some(word) = rest.argument() {
            copies.setting(&word, rest)?;
        }
        Ok(copies)
    }

    fn setting(&mut self, word: &str, rest: &mut Tokens) -> Result<(), ContractError> {
        let clause = Clause::Replication;
        let quorums = matches!(self.kind, Kind::Quorum | Kind::Abd);
        if let Some(value) = assigned(word, "N") {
            return once(&mut self.n, clause, number(clause, value)?);
        }
        if quorums && let Some(value) = assigned(word, "R") {
            return once(&mut self.r, clause, number(clause, value)?);
        }
        if quorums && let Some(value) = assigned(word, "W") {
            return once(&mut self.w, clause, number(clause, value)?);
        }
        let zone = assigned(word, "WITNESS");
        if self.kind == Kind::Raft && (zone.is_some() || word.eq_ignore_ascii_case("WITNESS")) {
            zone.map_or(Ok(()), check_zone).map_err(|error| ContractError { clause, ..error })?;
            return once(&mut self.witness, clause, zone.unwrap_or_default().into());
        }
        let mode = QUORUM_MODES.iter().find(|(name, _)| word.eq_ignore_ascii_case(name));
        if let (Kind::Quorum, Some((_, mode))) = (self.kind, mode) {
            return once(&mut self.mode, clause, *mode);
        }
        let acks = match word.to_ascii_lowercase().as_str() {
            "async" => Some(Acks::Async),
            "sync" => Some(Acks::Sync),
            "semisync" => {
                let followers = rest.expect(clause, "how many followers")?;
                Some(Acks::Semisync(number(clause, &followers)?))
            }
            _ => None,
        };
        match (self.kind, acks) {
            (Kind::Leader, Some(acks)) => once(&mut self.acks, clause, acks),
            _ => {
                let wanted = match self.kind {
                    Kind::Leader => "async | semisync k | sync | N=",
                    Kind::Quorum => "N= | R= | W= | STRICT | SLOPPY | PARTIAL",
                    Kind::Abd => "N= | R= | W=",
                    Kind::Raft => "N= | WITNESS | WITNESS=zone",
                    Kind::Paxos | Kind::Pbft | Kind::Multileader => "N=",
                };
                Err(unexpected(clause, word, wanted))
            }
        }
    }

    pub(super) fn finish(self, replicas: u16, faults: Option<Faults>) -> Replication {
        let byzantine = match faults {
            Some(Faults::Byzantine { f }) => f.saturating_mul(3).saturating_add(1),
            Some(Faults::Crash) | None => 4,
        };
        let default = if self.kind == Kind::Pbft { byzantine } else { replicas };
        let n = self.n.unwrap_or(default);
        let majority = n / 2 + 1;
        let (r, w) = (self.r.unwrap_or(majority), self.w.unwrap_or(majority));
        match self.kind {
            Kind::Raft => Replication::Raft { n },
            Kind::Paxos => Replication::Paxos { n },
            Kind::Pbft => Replication::Pbft { n },
            Kind::Leader => Replication::Leader { n, acks: self.acks.unwrap_or(Acks::Async) },
            Kind::Multileader => Replication::Multileader { n },
            Kind::Quorum => {
                Replication::Quorum { n, r, w, mode: self.mode.unwrap_or(QuorumMode::Strict) }
            }
            Kind::Abd => Replication::Abd { n, r, w },
        }
    }
}
