//! What is refused whatever the state is. The limits are etcd's defaults, but for [`MAX_NESTED`].

use super::message::{
    CompareResult, CompareTarget, Request, RequestOp, SortOrder, SortTarget, TxnRequest,
};
use super::range::Span;
use super::{Access, Error};

/// The longest request, in bytes.
pub const MAX_REQUEST: usize = 3 << 19;
/// So many conditions, or operations of a branch, less those of the transactions around it.
const MAX_OPS: usize = 128;
/// So many of both in all: every replica looks at each pair of writes.
const MAX_NESTED: usize = 1024;

/// What an operation may write, in whichever branch.
#[derive(Default)]
struct Writes<'a> {
    puts: Vec<&'a [u8]>,
    deletes: Vec<Span<'a>>,
}

impl<'a> Writes<'a> {
    fn covers_a_put_of(&self, other: &Writes<'_>) -> bool {
        let deleted = |key| self.deletes.iter().any(|span| span.contains(key));
        other.puts.iter().any(|key| self.puts.contains(key) || deleted(key))
    }

    fn and(mut self, other: Writes<'a>) -> Writes<'a> {
        self.puts.extend(other.puts);
        self.deletes.extend(other.deletes);
        self
    }
}

pub(super) fn demand(holds: bool, otherwise: Error) -> Result<(), Error> {
    if holds { Ok(()) } else { Err(otherwise) }
}

pub(super) fn size(request: &[u8]) -> Result<(), Error> {
    demand(request.len() <= MAX_REQUEST, Error::TOO_LARGE)
}

/// The most that `op` does, if it is valid.
pub(super) fn access(op: &RequestOp) -> Result<Access, Error> {
    Ok(match operation(op, MAX_OPS, &mut 0)? {
        Writes { puts, .. } if !puts.is_empty() => Access::Put,
        Writes { deletes, .. } if !deletes.is_empty() => Access::Delete,
        Writes { .. } => Access::Read,
    })
}

fn operation<'a>(op: &'a RequestOp, most: usize, seen: &mut usize) -> Result<Writes<'a>, Error> {
    let mut writes = Writes::default();
    match op.request.as_ref().ok_or(Error::NOT_FOUND)? {
        Request::Range(range) => {
            demand(!range.key.is_empty(), Error::NO_KEY)?;
            demand(SortOrder::is_valid(range.sort_order), Error::SORT)?;
            demand(SortTarget::is_valid(range.sort_target), Error::SORT)?;
        }
        Request::Put(put) => {
            demand(!put.key.is_empty(), Error::NO_KEY)?;
            demand(!put.ignore_value || put.value.is_empty(), Error::VALUE_GIVEN)?;
            demand(!put.ignore_lease || put.lease == 0, Error::LEASE_GIVEN)?;
            writes.puts.push(&put.key);
        }
        Request::DeleteRange(delete) => {
            demand(!delete.key.is_empty(), Error::NO_KEY)?;
            writes.deletes.push(Span(&delete.key, &delete.range_end));
        }
        Request::Txn(txn) => return transaction(txn, most, seen),
    }
    Ok(writes)
}

fn transaction<'a>(
    txn: &'a TxnRequest,
    most: usize,
    seen: &mut usize,
) -> Result<Writes<'a>, Error> {
    let longest = txn.compare.len().max(txn.success.len()).max(txn.failure.len());
    *seen += txn.compare.len() + txn.success.len() + txn.failure.len();
    demand(longest <= most && *seen <= MAX_NESTED, Error::TOO_MANY)?;
    for compare in &txn.compare {
        demand(!compare.key.is_empty(), Error::NO_KEY)?;
        demand(CompareResult::is_valid(compare.result), Error::COMPARE)?;
        demand(CompareTarget::is_valid(compare.target), Error::COMPARE)?;
    }
    // A key has one value for each revision.
    let mut branch = |ops: &'a [RequestOp]| {
        ops.iter().try_fold(Writes::default(), |before, op| {
            let next = operation(op, most - longest, seen)?;
            let twice = before.covers_a_put_of(&next) || next.covers_a_put_of(&before);
            demand(!twice, Error::DUPLICATE).map(|()| before.and(next))
        })
    };
    Ok(branch(&txn.success)?.and(branch(&txn.failure)?))
}
