//! A request from its bytes to its reply: first every branch is chosen and every refusal found, then it is done.

use super::message::{
    CompareTarget, DeleteRangeRequest, DeleteRangeResponse, KeyValue, PutRequest, PutResponse,
    RangeRequest, RangeResponse, Request, RequestOp, Response, ResponseHeader, ResponseOp,
    SortTarget, TxnRequest, TxnResponse,
};
use super::range::{Found, Span, stored};
use super::valid::{self, demand};
use super::{Access, Error, PREFIX};
use crate::view::{View, Writer};
use alloc::collections::VecDeque;
use prost::Message;
use stdx::Mutant;
use wire::resp::{Args, Reply};

/// A response takes no more memory than this, on any replica.
const MAX_RESPONSE: usize = 32 << 20;
/// The ranges of a request hold all keys once and so many more at most: meanwhile its replicas do nothing else.
const SPARE_KEYS: usize = 100_000;
/// In a strict entry, so many bytes of a key, or of a value that is compared, count as one key more.
const LONG: usize = 4 << 10;

/// ETCD_RO.
pub(crate) fn read(view: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let (request, branches) = prepare(view, args, Access::Read)?;
    Applying { state: State::Read(view), branches, bytes: 0 }.reply(&request)
}

/// ETCD and ETCD_DEL.
pub(crate) fn write(writer: &mut Writer<'_>, args: &Args, access: Access) -> Result<Reply, Reply> {
    let (request, branches) = prepare(&writer.view(), args, access)?;
    Applying { state: State::Write(writer), branches, bytes: 0 }.reply(&request)
}

/// The request, and whether each transaction on its way succeeds.
fn prepare(
    view: &View<'_>,
    args: &Args,
    access: Access,
) -> Result<(Request, VecDeque<bool>), Reply> {
    if args.get(1) != PREFIX || view.misses() {
        return Err(Reply::err("ERR expected the key `etcd:`, in a keyspace with TABLE memory"));
    }
    valid::size(args.get(2))?;
    let op = RequestOp::decode(args.get(2));
    let op = op.map_err(|_| Reply::err("ERR expected the bytes of an etcdserverpb.RequestOp"))?;
    if valid::access(&op)? > access {
        return Err(Reply::err("ERR the request writes more than this command may: use ETCD"));
    }
    let (request, keys) = (op.request.expect("it is valid"), view.stored() + SPARE_KEYS);
    let mut choosing =
        Choosing { view, writes: access > Access::Read, branches: VecDeque::new(), keys };
    choosing.choose(&request)?;
    Ok((request, choosing.branches))
}

/// A request that may still be refused.
struct Choosing<'a, 'db> {
    view: &'a View<'db>,
    writes: bool,
    branches: VecDeque<bool>,
    /// How many more keys its ranges may hold.
    keys: usize,
}

impl Choosing<'_, '_> {
    fn choose(&mut self, request: &Request) -> Result<(), Error> {
        let view = self.view;
        match request {
            Request::Range(range @ RangeRequest { key, range_end, revision, .. }) => {
                // A write is making the next revision, and the state leaves the newest while it does.
                let newest = view.cx().index.cast_signed() - i64::from(self.writes);
                demand(*revision <= newest, Error::FUTURE)?;
                demand(*revision <= 0 || *revision == newest && !self.writes, Error::COMPACTED)?;
                self.pass(Span(key, range_end), range.sort_target() == SortTarget::Value)
            }
            Request::Put(put) => {
                demand(put.lease == 0, Error::NO_LEASE)?;
                let is_there = || Span(&put.key, &[]).found(view).next().is_some();
                demand(!(put.ignore_value || put.ignore_lease) || is_there(), Error::NOT_FOUND)?;
                demand(put.value.len() <= view.max_value(), Error::TOO_LARGE)
            }
            Request::DeleteRange(delete) => self.pass(Span(&delete.key, &delete.range_end), false),
            Request::Txn(txn) => {
                txn.compare.iter().try_for_each(|it| {
                    self.pass(Span(&it.key, &it.range_end), it.target() == CompareTarget::Value)
                })?;
                let succeeds = txn.succeeds(view);
                self.branches.push_back(succeeds);
                txn.branch(succeeds).try_for_each(|request| self.choose(request))
            }
        }
    }

    fn pass(&mut self, span: Span<'_>, with_values: bool) -> Result<(), Error> {
        let view = self.view;
        for key in span.keys(view) {
            let value = with_values.then(|| view.get(key)?.string().ok()).flatten();
            let long = (key.len() + value.map_or(0, |it| it.len())) / LONG;
            let cost = 1 + if view.edition().is_strict() { long } else { 0 };
            view.work().elements(cost);
            self.keys = self.keys.checked_sub(cost).ok_or(Error::TOO_MANY)?;
        }
        Ok(())
    }
}

impl TxnRequest {
    fn succeeds(&self, view: &View<'_>) -> bool {
        self.compare.iter().all(|compare| compare.holds(view))
    }

    fn branch(&self, succeeds: bool) -> impl Iterator<Item = &Request> {
        let ops = if succeeds { &self.success } else { &self.failure };
        ops.iter().map(|op| op.request.as_ref().expect("it is valid"))
    }
}

enum State<'a, 'db> {
    Read(&'a View<'db>),
    Write(&'a mut Writer<'db>),
}

impl<'db> State<'_, 'db> {
    fn look<R>(&self, look: impl FnOnce(&View<'_>) -> R) -> R {
        match self {
            State::Read(view) => look(view),
            State::Write(writer) => look(&writer.view()),
        }
    }

    fn writer(&mut self) -> &mut Writer<'db> {
        match self {
            State::Read(_) => unreachable!("a request that writes was taken for a read"),
            State::Write(writer) => writer,
        }
    }
}

/// A request that nothing can refuse any more.
struct Applying<'a, 'db> {
    state: State<'a, 'db>,
    branches: VecDeque<bool>,
    /// Of the response so far.
    bytes: usize,
}

/// Copies keys for a response, as long as it may be given.
fn shown<'a>(found: impl Iterator<Item = Found<'a>>, bytes: &mut usize) -> Vec<KeyValue> {
    let fits = |it: &Found<'_>| {
        *bytes += size_of::<KeyValue>() + it.key.len() + it.value.len();
        *bytes <= MAX_RESPONSE
    };
    found.take_while(fits).map(KeyValue::from).collect()
}

impl Applying<'_, '_> {
    fn reply(mut self, request: &Request) -> Result<Reply, Reply> {
        let response = self.apply(request);
        assert!(self.branches.is_empty(), "a branch was chosen and not taken");
        if self.bytes > MAX_RESPONSE {
            return Err(Reply::err(format!(
                "ERR done, but the response has more than {MAX_RESPONSE} bytes"
            )));
        }
        Ok(Reply::Bulk(response.encode_to_vec().into()))
    }

    fn apply(&mut self, request: &Request) -> ResponseOp {
        let response = match request {
            Request::Range(range) => Response::Range(self.range(range)),
            Request::Put(put) => Response::Put(self.put(put)),
            Request::DeleteRange(delete) => Response::DeleteRange(self.delete(delete)),
            Request::Txn(txn) => Response::Txn(self.txn(txn)),
        };
        ResponseOp { response: Some(response) }
    }

    fn header(&self) -> Option<ResponseHeader> {
        Some(ResponseHeader { revision: self.state.look(|view| view.cx().index.cast_signed()) })
    }

    fn range(&mut self, range: &RangeRequest) -> RangeResponse {
        let limit = usize::try_from(range.limit).ok().filter(|limit| *limit > 0);
        let (header, limit) = (self.header(), limit.unwrap_or(usize::MAX));
        self.state.look(|view| {
            let (count, found) = range.select(view);
            let more = found.len() > limit;
            let kvs = shown(found.into_iter().take(limit), &mut self.bytes);
            RangeResponse { header, kvs, more, count: count as i64 }
        })
    }

    /// What is about to be overwritten, if it is wanted.
    fn previous(&mut self, span: Span<'_>, wanted: bool) -> Vec<KeyValue> {
        let look = || self.state.look(|view| shown(span.found(view), &mut self.bytes));
        wanted.then(look).unwrap_or_default()
    }

    fn put(&mut self, put: &PutRequest) -> PutResponse {
        let prev_kv = self.previous(Span(&put.key, &[]), put.prev_kv).pop();
        let (key, writer) = (stored(&put.key), self.state.writer());
        writer.purge(&key);
        let before = writer.get(&key);
        // An expiry, which a Redis client may have set, stays and goes as a lease would.
        let expiry = before.filter(|_| put.ignore_lease).and_then(|entry| entry.expiry);
        match before.filter(|_| put.ignore_value).map(|entry| entry.value.clone()) {
            Some(value) => writer.set(&key, value, expiry),
            None => writer.put(&key, &put.value, expiry),
        }
        PutResponse { header: self.header(), prev_kv }
    }

    fn delete(&mut self, delete: &DeleteRangeRequest) -> DeleteRangeResponse {
        let span = Span(&delete.key, &delete.range_end);
        let prev_kvs = self.previous(span, delete.prev_kv);
        let keys: Vec<_> =
            self.state.look(|view| span.found(view).map(|it| stored(it.key)).collect());
        for key in &keys {
            let was_there = self.state.writer().remove(key);
            assert!(was_there, "a key was found and is not stored");
        }
        DeleteRangeResponse { header: self.header(), deleted: keys.len() as i64, prev_kvs }
    }

    fn txn(&mut self, txn: &TxnRequest) -> TxnResponse {
        let chosen = self.branches.pop_front().expect("one for each transaction on the way");
        let late =
            |view: &View<'_>| view.planted().is(Mutant::CompareLate).then(|| txn.succeeds(view));
        let succeeded = self.state.look(late).unwrap_or(chosen);
        let responses = txn.branch(succeeded).map(|request| self.apply(request)).collect();
        TxnResponse { header: self.header(), succeeded, responses }
    }
}
