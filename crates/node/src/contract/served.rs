//! Which valid contracts this binary keeps in a cluster of a certain size. `testdata/matrix.txt` counts them.

use super::valid::refusal;
use super::{
    Clause, Code, Consistency, Contract, ContractError, Faults, Replication, Session, Violation,
};

/// No partition has more replicas.
pub(crate) const MOST_REPLICAS: u16 = 7;

/// Whether this binary serves `contract` in a cluster of `members` nodes: today an eventual keyspace over quorums
/// (`quorum`), or a linearizable one over Raft, in no more partitions than a cluster may have.
pub fn built(contract: &Contract, members: u16) -> Result<(), ContractError> {
    if crate::quorum::is_leaderless(contract.replication) {
        return crate::quorum::built(contract).and_then(|()| fits(contract, members));
    }
    let n = contract.replication.replicas().min(MOST_REPLICAS);
    let raft = Replication::Raft { n };
    let checks = [
        (Clause::Consistency, contract.consistency == Consistency::Linearizable),
        (Clause::Replication, contract.replication == raft),
        (Clause::Partitions, u64::from(contract.partitions) < crate::catalog::MAX_PARTITIONS),
        (Clause::Session, contract.session == Session::NONE),
        (Clause::Staleness, contract.staleness.is_none()),
        (Clause::Conflict, contract.conflict.is_none()),
        (Clause::Faults, contract.faults == Faults::Crash),
    ];
    let Some((clause, _)) = checks.into_iter().find(|(_, served)| !served) else {
        return fits(contract, members);
    };
    let replication = Replication::Raft { n: n.min(members.max(1)) };
    let is_over_quorums =
        matches!(contract.consistency, Consistency::Bounded | Consistency::Eventual);
    let hint = if is_over_quorums { ", except with REPLICATION quorum" } else { "" };
    Err(ContractError {
        code: Code::NotBuilt,
        clause,
        message: format!("`{}` is valid but not built yet{hint}", contract.clause_text(clause)),
        nearest: Some(Contract { replication, ..Contract::standard(members) }.to_string()),
    })
}

/// Whether there is a node for each replica.
fn fits(contract: &Contract, members: u16) -> Result<(), ContractError> {
    let n = contract.replication.replicas();
    if n <= members.max(1) {
        return Ok(());
    }
    let message = format!("N={n} replicas need as many nodes; this cluster has {members}");
    let replication = contract.replication.with_replicas(members.max(1));
    let step = Contract { replication, ..contract.clone() };
    Err(refusal(Violation { clause: Clause::Replication, message, step }))
}
