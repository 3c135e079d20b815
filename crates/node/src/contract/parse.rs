//! Words to a contract. Pure; what it answers has no violation.

mod copies;

use super::name::check_zone;
use super::text::{CONSISTENCIES, PARTITIONINGS, SESSIONS, TABLES, UNITS, Words};
use super::valid::{cas_violation, lease_without_bound, refusal};
use super::{
    Acks, Clause, Code, Conflict, Consistency, Contract, ContractError, Faults, PartitionBy,
    QuorumMode, Reads, Replication, Session, Staleness, TableKind,
};
use copies::Copies;
use stdx::Duration;

/// More words than any contract has.
const MAX_WORDS: usize = 64;
/// Longer than any word of a contract.
pub(super) const MAX_WORD: usize = 64;
/// Of all that follows AT, which is printed as one word: each replica of each partition has a copy.
pub(super) const MAX_PLACES: usize = 4096;

/// How many replicas a keyspace gets in a cluster of `members` nodes when its contract names none.
pub fn default_replicas(members: u16) -> u16 {
    members.clamp(1, 3)
}

/// The contract that `words` declare in a cluster of `members` nodes (which only sets the default of N).
/// Keywords are of any case; a word with spaces counts as several.
pub fn parse<W: AsRef<[u8]>>(words: &[W], members: u16) -> Result<Contract, ContractError> {
    with_default(words, default_replicas(members))
}

/// The same, with so many `replicas` unless the words name another number.
pub(super) fn with_default<W: AsRef<[u8]>>(
    words: &[W],
    replicas: u16,
) -> Result<Contract, ContractError> {
    let mut rest = Tokens::new(words)?;
    let mut draft = Draft::default();
    while let Some(word) = rest.take() {
        draft.clause(&word, &mut rest)?;
    }
    let demands_cas = draft.cas.is_some();
    let unbounded = draft.reads == Some(Said::LeaseWithoutDrift);
    let contract = draft.finish(replicas);
    if let Some(violation) = contract.violation() {
        return Err(refusal(violation));
    }
    if unbounded {
        return Err(refusal(lease_without_bound(&contract)));
    }
    match cas_violation(&contract) {
        Some(violation) if demands_cas => Err(refusal(violation)),
        _ => Ok(contract),
    }
}

fn syntax(clause: Clause, message: String) -> ContractError {
    ContractError { code: Code::Syntax, clause, message, nearest: None }
}

/// The words not yet read.
struct Tokens(std::collections::VecDeque<String>);

impl Tokens {
    fn new<W: AsRef<[u8]>>(words: &[W]) -> Result<Tokens, ContractError> {
        let mut tokens = std::collections::VecDeque::new();
        for word in words {
            let Ok(text) = std::str::from_utf8(word.as_ref()) else {
                return Err(syntax(Clause::Whole, "a word is not UTF-8".into()));
            };
            for token in text.split_ascii_whitespace() {
                let is_list = tokens.iter().any(|it: &String| it.eq_ignore_ascii_case("at"));
                let mut parts = token.split(|it| is_list && it == ',');
                if parts.any(|part| part.len() > MAX_WORD) || tokens.len() == MAX_WORDS {
                    let message = format!("more than {MAX_WORDS} words of {MAX_WORD} bytes");
                    return Err(syntax(Clause::Whole, message));
                }
                tokens.push_back(token.to_string());
            }
        }
        Ok(Tokens(tokens))
    }

    fn take(&mut self) -> Option<String> {
        self.0.pop_front()
    }

    /// The next word if it does not open a clause.
    fn argument(&mut self) -> Option<String> {
        let opens = self.0.front().is_none_or(|word| clause_named(word).is_some());
        if opens { None } else { self.0.pop_front() }
    }

    /// Takes the next word if it is `word`.
    fn skip(&mut self, word: &str) -> bool {
        let there = self.0.front().is_some_and(|next| next.eq_ignore_ascii_case(word));
        if there {
            self.0.pop_front();
        }
        there
    }

    fn expect(&mut self, clause: Clause, wanted: &str) -> Result<String, ContractError> {
        self.argument().ok_or_else(|| syntax(clause, format!("expected {wanted}, found nothing")))
    }
}

fn clause_named(word: &str) -> Option<Clause> {
    let clauses = [
        ("CONSISTENCY", Clause::Consistency),
        ("REPLICATION", Clause::Replication),
        ("PARTITIONS", Clause::Partitions),
        ("PARTITION", Clause::PartitionBy),
        ("TABLE", Clause::Table),
        ("READS", Clause::Reads),
        ("SESSION", Clause::Session),
        ("STALENESS", Clause::Staleness),
        ("CONFLICT", Clause::Conflict),
        ("CAS", Clause::Cas),
        ("FAULTS", Clause::Faults),
        ("ZONE", Clause::Zone),
    ];
    let named = |(name, _): &(&str, Clause)| word.eq_ignore_ascii_case(name);
    clauses.into_iter().find(named).map(|(_, clause)| clause)
}

/// The clauses that these words open.
pub(super) fn clauses<W: AsRef<[u8]>>(words: &[W]) -> Vec<Clause> {
    let tokens = Tokens::new(words).map_or(Default::default(), |tokens| tokens.0);
    tokens.iter().filter_map(|word| clause_named(word)).collect()
}

fn one_of<T: Copy>(clause: Clause, among: Words<T>, rest: &mut Tokens) -> Result<T, ContractError> {
    let names: Vec<&str> = among.iter().map(|(name, _)| *name).collect();
    let wanted = names.join(" | ");
    let word = rest.expect(clause, &wanted)?;
    let found = among.iter().find(|(name, _)| word.eq_ignore_ascii_case(name));
    found.map(|(_, value)| *value).ok_or_else(|| unexpected(clause, &word, &wanted))
}

fn unexpected(clause: Clause, word: &str, wanted: &str) -> ContractError {
    syntax(clause, format!("expected {wanted}, found `{}`", word.escape_debug()))
}

fn number<T: std::str::FromStr>(clause: Clause, text: &str) -> Result<T, ContractError> {
    let digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let parsed = if digits { text.parse().ok() } else { None };
    parsed.ok_or_else(|| unexpected(clause, text, "a number in range"))
}

/// The value of `name=value` if `word` is one.
fn assigned<'a>(word: &'a str, name: &str) -> Option<&'a str> {
    let (left, right) = word.split_once('=')?;
    left.eq_ignore_ascii_case(name).then_some(right)
}

/// What was said, clause by clause; what was not gets its default at the end, when all is known.
#[derive(Default)]
struct Draft {
    consistency: Option<Consistency>,
    replication: Option<Copies>,
    partitions: Option<u32>,
    partition_by: Option<PartitionBy>,
    places: Vec<String>,
    table: Option<TableKind>,
    reads: Option<Said>,
    session: Option<Session>,
    staleness: Option<Staleness>,
    conflict: Option<Conflict>,
    cas: Option<()>,
    faults: Option<Faults>,
    zone: Option<String>,
}

/// READS as written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Said {
    Reads(Reads),
    LeaseWithoutDrift,
}

fn once<T>(slot: &mut Option<T>, clause: Clause, value: T) -> Result<(), ContractError> {
    match slot.replace(value) {
        None => Ok(()),
        Some(_) => Err(syntax(clause, "said twice".into())),
    }
}

impl Draft {
    fn clause(&mut self, word: &str, rest: &mut Tokens) -> Result<(), ContractError> {
        let Some(clause) = clause_named(word) else {
            let wanted = "CONSISTENCY, REPLICATION, PARTITIONS, PARTITION BY, TABLE, READS, \
                          SESSION, STALENESS, CONFLICT, CAS, FAULTS or ZONE";
            return Err(unexpected(Clause::Whole, word, wanted));
        };
        match clause {
            Clause::Whole => unreachable!("no word names the whole"),
            Clause::Consistency => {
                once(&mut self.consistency, clause, one_of(clause, CONSISTENCIES, rest)?)
            }
            Clause::Replication => once(&mut self.replication, clause, Copies::read(rest)?),
            Clause::Partitions => {
                let word = rest.expect(clause, "a number")?;
                once(&mut self.partitions, clause, number(clause, &word)?)
            }
            Clause::PartitionBy => {
                if !rest.skip("BY") {
                    return Err(syntax(clause, "expected BY after PARTITION".into()));
                }
                once(&mut self.partition_by, clause, one_of(clause, PARTITIONINGS, rest)?)?;
                if rest.skip("AT") {
                    self.places = places(rest)?;
                }
                Ok(())
            }
            Clause::Table => once(&mut self.table, clause, one_of(clause, TABLES, rest)?),
            Clause::Reads => once(&mut self.reads, clause, reads(rest)?),
            Clause::Session => once(&mut self.session, clause, session(rest)?),
            Clause::Staleness => once(&mut self.staleness, clause, staleness(rest)?),
            Clause::Conflict => once(&mut self.conflict, clause, conflict(rest)?),
            Clause::Cas => once(&mut self.cas, clause, ()),
            Clause::Faults => once(&mut self.faults, clause, faults(rest)?),
            Clause::Zone => {
                let name = rest.expect(clause, "the name of a zone")?;
                check_zone(&name)?;
                once(&mut self.zone, clause, name)
            }
        }
    }

    fn finish(self, replicas: u16) -> Contract {
        let faults = self.faults;
        let witness = self.replication.as_ref().and_then(|copies| copies.witness.clone());
        let replication = match (self.replication, self.consistency, faults) {
            (Some(copies), _, _) => copies.finish(replicas, faults),
            (None, _, Some(Faults::Byzantine { f })) => {
                Replication::Pbft { n: f.saturating_mul(3).saturating_add(1) }
            }
            (None, Some(Consistency::Causal), _) => Replication::Multileader { n: replicas },
            (None, Some(Consistency::Eventual), _) => {
                let majority = replicas / 2 + 1;
                let mode = QuorumMode::Strict;
                Replication::Quorum { n: replicas, r: majority, w: majority, mode }
            }
            (None, _, _) => Replication::Raft { n: replicas },
        };
        let byzantine =
            Faults::Byzantine { f: (replication.replicas().saturating_sub(1) / 3).max(1) };
        let pbft = matches!(replication, Replication::Pbft { .. });
        let bounded = self.staleness.map(|_| Consistency::Bounded);
        let ring = matches!(replication, Replication::Quorum { .. } | Replication::Abd { .. });
        let merges =
            matches!(replication, Replication::Quorum { .. } | Replication::Multileader { .. });
        Contract {
            consistency: self.consistency.or(bounded).unwrap_or(strongest(replication)),
            replication,
            partitions: self.partitions.unwrap_or(match self.partition_by {
                Some(PartitionBy::Range) => u32::try_from(self.places.len() + 1).unwrap_or(1),
                _ => 1,
            }),
            partition_by: self.partition_by.unwrap_or(if ring {
                PartitionBy::Ring
            } else {
                PartitionBy::Modulo
            }),
            places: self.places,
            table: self.table.unwrap_or(TableKind::Memory),
            reads: match self.reads {
                Some(Said::Reads(reads)) => reads,
                Some(Said::LeaseWithoutDrift) | None => Reads::Index,
            },
            session: self.session.unwrap_or_default(),
            staleness: self.staleness,
            conflict: self.conflict.or(merges.then_some(Conflict::Siblings)),
            faults: faults.unwrap_or(if pbft { byzantine } else { Faults::Crash }),
            zone: self.zone,
            witness,
        }
    }
}

/// The strongest consistency a replication keeps: the default, so that nobody silently gets less.
fn strongest(replication: Replication) -> Consistency {
    match replication {
        Replication::Raft { .. }
        | Replication::Paxos { .. }
        | Replication::Pbft { .. }
        | Replication::Abd { .. }
        | Replication::Leader { acks: Acks::Sync, .. } => Consistency::Linearizable,
        Replication::Leader { acks: Acks::Semisync(_), .. } | Replication::Multileader { .. } => {
            Consistency::Causal
        }
        Replication::Leader { acks: Acks::Async, .. } | Replication::Quorum { .. } => {
            Consistency::Eventual
        }
    }
}

fn reads(rest: &mut Tokens) -> Result<Said, ContractError> {
    let clause = Clause::Reads;
    let wanted = "index | lease DRIFT=<number>ppm | repaired";
    let word = rest.expect(clause, wanted)?;
    match word.to_ascii_lowercase().as_str() {
        "index" => Ok(Said::Reads(Reads::Index)),
        "repaired" => Ok(Said::Reads(Reads::Repaired)),
        "lease" => {
            let Some(setting) = rest.argument() else { return Ok(Said::LeaseWithoutDrift) };
            let lower = setting.to_ascii_lowercase();
            match assigned(&lower, "drift").and_then(|value| value.strip_suffix("ppm")) {
                Some(ppm) => Ok(Said::Reads(Reads::Lease { drift_ppm: number(clause, ppm)? })),
                None => Err(unexpected(clause, &setting, "DRIFT=<number>ppm, as DRIFT=500ppm")),
            }
        }
        _ => Err(unexpected(clause, &word, wanted)),
    }
}

fn session(rest: &mut Tokens) -> Result<Session, ContractError> {
    let wanted = "none | all | some of ryw, mr, mw, wfr";
    let first = rest.expect(Clause::Session, wanted)?;
    let mut words = vec![first];
    words.extend(std::iter::from_fn(|| rest.argument()));
    guarantees(&words.join(","))
}

/// `none`, `all`, or some of the four with commas between them.
pub(crate) fn guarantees(text: &str) -> Result<Session, ContractError> {
    let wanted = "none | all | some of ryw, mr, mw, wfr";
    let text = text.to_ascii_lowercase();
    match text.as_str() {
        "none" => return Ok(Session::NONE),
        "all" => return Ok(Session::ALL),
        _ => {}
    }
    let mut session = Session::NONE;
    for word in text.split(',').filter(|word| !word.is_empty()) {
        let found = SESSIONS.iter().find(|(name, _)| *name == word);
        let (_, guarantee) = found.ok_or_else(|| unexpected(Clause::Session, word, wanted))?;
        session = session.with(*guarantee);
    }
    let some = Some(session).filter(|session| *session != Session::NONE);
    some.ok_or_else(|| unexpected(Clause::Session, &text, wanted))
}

/// What follows AT: words until the next clause, or commas between them.
fn places(rest: &mut Tokens) -> Result<Vec<String>, ContractError> {
    let first =
        rest.expect(Clause::PartitionBy, "the keys that ranges begin with, or name=partition")?;
    let words = std::iter::once(first).chain(std::iter::from_fn(|| rest.argument()));
    let words: Vec<String> = words.collect();
    if words.join(",").len() > MAX_PLACES {
        return Err(syntax(Clause::PartitionBy, format!("more than {MAX_PLACES} bytes after AT")));
    }
    let places = words.iter().flat_map(|word| word.split(',')).filter(|place| !place.is_empty());
    let places: Vec<String> = places.map(String::from).collect();
    match &places[..] {
        // Without its comma, as a backup has it, it would be read as that.
        [only] if clause_named(only).is_some() => Err(syntax(
            Clause::PartitionBy,
            format!("`{only}` begins a clause: expected another word after AT"),
        )),
        _ => Ok(places),
    }
}

fn staleness(rest: &mut Tokens) -> Result<Staleness, ContractError> {
    let clause = Clause::Staleness;
    let wanted = "an age such as 5s or 200ms, or a number and VERSIONS";
    let word = rest.expect(clause, wanted)?;
    let digits = word.len() - word.trim_start_matches(|c: char| c.is_ascii_digit()).len();
    let (amount, unit) = word.split_at(digits);
    let count: u64 = number(clause, amount).map_err(|_| unexpected(clause, &word, wanted))?;
    let counted =
        |unit: &str| ["versions", "version"].contains(&unit.to_ascii_lowercase().as_str());
    if counted(unit) || unit.is_empty() && rest.argument().is_some_and(|next| counted(&next)) {
        return Ok(Staleness::Versions(count));
    }
    let size = UNITS.iter().find(|(name, _)| unit.eq_ignore_ascii_case(name));
    let nanos = size.and_then(|(_, size)| count.checked_mul(*size));
    nanos
        .map(|nanos| Staleness::Age(Duration::from_nanos(nanos)))
        .ok_or_else(|| unexpected(clause, &word, wanted))
}

fn conflict(rest: &mut Tokens) -> Result<Conflict, ContractError> {
    let clause = Clause::Conflict;
    let wanted = "lww | siblings | crdt | merge NAME";
    let word = rest.expect(clause, wanted)?;
    match word.to_ascii_lowercase().as_str() {
        "lww" => Ok(Conflict::Lww),
        "siblings" => Ok(Conflict::Siblings),
        "crdt" => Ok(Conflict::Crdt),
        "merge" => {
            let name = rest.expect(clause, "the name of a merge function")?;
            let inner = |byte: u8| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte);
            if name.bytes().all(inner) {
                Ok(Conflict::Merge(name))
            } else {
                Err(unexpected(clause, &name, "a name of letters, digits, `_`, `.` and `-`"))
            }
        }
        _ => Err(unexpected(clause, &word, wanted)),
    }
}

fn faults(rest: &mut Tokens) -> Result<Faults, ContractError> {
    let clause = Clause::Faults;
    let word = rest.expect(clause, "crash | byzantine f=F")?;
    match word.to_ascii_lowercase().as_str() {
        "crash" => Ok(Faults::Crash),
        "byzantine" => {
            let Some(setting) = rest.argument() else { return Ok(Faults::Byzantine { f: 1 }) };
            match assigned(&setting, "f") {
                Some(value) => Ok(Faults::Byzantine { f: number(clause, value)? }),
                None => Err(unexpected(clause, &setting, "f=F")),
            }
        }
        _ => Err(unexpected(clause, &word, "crash | byzantine f=F")),
    }
}
