//! What of a contract may change while the keyspace lives.

use super::parse::{clauses, with_default};
use super::served::{MOST_REPLICAS, built};
use super::valid::refusal;
use super::{Clause, Code, Contract, ContractError};

/// The word that takes a ZONE away.
const NO_ZONE: &str = "none";

/// The contract with these clauses in place of its own. What decides where keys are or what is promised about them does
/// not change: it was true of all that was written before.
pub fn alter<W: AsRef<[u8]>>(
    contract: &Contract,
    words: &[W],
    members: u16,
) -> Result<Contract, ContractError> {
    if crate::quorum::is_leaderless(contract.replication) {
        let message = "the contract of a keyspace over quorums cannot change yet".into();
        let (code, nearest) = (Code::NotBuilt, Some(contract.to_string()));
        return Err(ContractError { code, clause: Clause::Replication, message, nearest });
    }
    let wanted = with_default(words, contract.replication.replicas())?;
    let mut altered = contract.clone();
    for clause in clauses(words) {
        match clause {
            Clause::Reads => altered.reads = wanted.reads,
            Clause::Zone => {
                altered.zone = wanted.zone.clone().filter(|it| !it.eq_ignore_ascii_case(NO_ZONE));
            }
            Clause::Replication
                if wanted.witness.is_some() && wanted.witness != contract.witness =>
            {
                let message =
                    "WITNESS is for good, and so is its zone; declare another keyspace".into();
                let nearest = Some(contract.to_string());
                return Err(ContractError { code: Code::NotBuilt, clause, message, nearest });
            }
            Clause::Replication => altered.replication = wanted.replication,
            _ if agree(clause, &wanted, contract) => {}
            _ => {
                return Err(ContractError {
                    code: Code::Invalid,
                    clause,
                    message: "only READS, ZONE and how many replicas there are can change; declare another \
                              keyspace"
                        .into(),
                    nearest: Some(contract.to_string()),
                });
            }
        }
    }
    if let Some(violation) = altered.violation() {
        return Err(refusal(violation));
    }
    if altered.replication.replicas() > MOST_REPLICAS.max(contract.replication.replicas()) {
        built(&altered, members)?;
    }
    Ok(altered)
}

/// Whether a clause that cannot change says the same in both: a contract may be repeated as it is shown.
fn agree(clause: Clause, one: &Contract, other: &Contract) -> bool {
    match clause {
        Clause::Consistency => one.consistency == other.consistency,
        Clause::Partitions => one.partitions == other.partitions,
        Clause::PartitionBy => one.partition_by == other.partition_by && one.places == other.places,
        Clause::Table => one.table == other.table,
        Clause::Session => one.session == other.session,
        Clause::Staleness => one.staleness == other.staleness,
        Clause::Conflict => one.conflict == other.conflict,
        Clause::Faults => one.faults == other.faults,
        Clause::Whole | Clause::Cas | Clause::Reads | Clause::Replication | Clause::Zone => false,
    }
}
