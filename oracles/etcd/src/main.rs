//! `etcd ETCD ATOLL COUNT`: so many random requests to both addresses, which must be empty; every answer the same.
//!
//! Revisions differ, since ours have gaps: on both sides the n-th that changed something is called n. Not asked, since
//! they differ knowingly (docs/etcd.md): older revisions, and the duplicates that etcd overlooks.

use etcd_client::*;
use std::collections::BTreeMap;
use stdx::Prng;

/// So few that Go's sort keeps ties in order.
const KEYS: [&str; 6] = ["a", "a\0", "ab", "b", "c", "\u{ff}"];

struct Side {
    client: KvClient,
    /// 0, and each revision that changed something.
    revisions: Vec<i64>,
    prng: Prng,
}

impl Side {
    fn key(&mut self) -> &'static str {
        self.prng.pick::<&str>(&KEYS)
    }

    fn value(&mut self) -> &'static str {
        self.prng.pick::<&str>(&["", "1", "2", "10"])
    }

    fn end(&mut self) -> &'static str {
        self.prng.pick::<&str>(&["", "", "\0", "b", "d"])
    }

    fn revision(&mut self) -> i64 {
        let back = self.prng.index(self.revisions.len().min(8));
        if self.prng.chance(1, 4) { 0 } else { self.revisions[self.revisions.len() - 1 - back] }
    }

    fn maybe<T>(&mut self, one_in: u64, it: T, change: impl FnOnce(T) -> T) -> T {
        if self.prng.chance(1, one_in) { change(it) } else { it }
    }

    fn get(&mut self) -> Option<GetOptions> {
        use SortTarget::{Create, Key, Mod, Value, Version};
        let target = *self.prng.pick(&[Key, Version, Create, Mod, Value]);
        let (order, at) =
            (*self.prng.pick(&[SortOrder::Ascend, SortOrder::Descend]), self.revision());
        let mut it = GetOptions::new().with_range(self.end()).with_limit(self.prng.below(4) as i64);
        it = self.maybe(2, it, |it| it.with_sort(target, order));
        it = self.maybe(6, it, GetOptions::with_keys_only);
        it = self.maybe(6, it, GetOptions::with_count_only);
        it = self.maybe(8, it, |it| it.with_min_mod_revision(at));
        it = self.maybe(8, it, |it| it.with_max_mod_revision(at));
        it = self.maybe(8, it, |it| it.with_min_create_revision(at));
        Some(self.maybe(8, it, |it| it.with_max_create_revision(at)))
    }

    fn put(&mut self) -> PutOptions {
        let it = self.maybe(2, PutOptions::new(), PutOptions::with_prev_key);
        self.maybe(20, it, PutOptions::with_ignore_lease)
    }

    fn delete(&mut self, end: &str) -> Option<DeleteOptions> {
        Some(self.maybe(2, DeleteOptions::new().with_range(end), DeleteOptions::with_prev_key))
    }

    fn compare(&mut self) -> Compare {
        use CompareOp::{Equal, Greater, Less, NotEqual};
        let (key, op) = (self.key(), *self.prng.pick(&[Equal, Greater, Less, NotEqual]));
        let it = match self.prng.below(5) {
            0 => Compare::version(key, op, self.prng.below(4) as i64),
            1 => Compare::create_revision(key, op, self.revision()),
            2 => Compare::mod_revision(key, op, self.revision()),
            3 => Compare::lease(key, op, self.prng.below(2) as i64),
            _ => Compare::value(key, op, self.value()),
        };
        it.with_range(self.end())
    }

    fn txn(&mut self, nested: bool) -> Txn {
        let when: Vec<Compare> = (0..self.prng.below(3)).map(|_| self.compare()).collect();
        let mut branch = || (0..self.prng.below(4)).map(|_| self.op(nested)).collect::<Vec<_>>();
        Txn::new().when(when).and_then(branch()).or_else(branch())
    }

    fn op(&mut self, nested: bool) -> TxnOp {
        let (key, end) = (self.key(), *self.prng.pick(&["", "\u{ff}z"]));
        match self.prng.below(if nested { 4 } else { 6 }) {
            0 | 1 => TxnOp::get(key, self.get()),
            2 | 3 => TxnOp::put(key, self.value(), Some(self.put())),
            4 => TxnOp::delete(key, self.delete(end)),
            _ => TxnOp::txn(self.txn(true)),
        }
    }

    /// The next request; its revision and response.
    async fn ask(&mut self) -> Result<(i64, TxnOpResponse), Error> {
        let (mut client, key, end) = (self.client.clone(), self.key(), self.end());
        let key = self.maybe(100, key, |_| "");
        let at = |header: Option<&ResponseHeader>| header.map_or(0, ResponseHeader::revision);
        match self.prng.below(10) {
            0..3 => client
                .get(key, self.get())
                .await
                .map(|it| (at(it.header()), TxnOpResponse::Get(it))),
            3..6 => {
                let options = self.put();
                let options = self.maybe(10, options, PutOptions::with_ignore_value);
                let options = self.maybe(30, options, |it| it.with_lease(7));
                client
                    .put(key, self.value(), Some(options))
                    .await
                    .map(|it| (at(it.header()), TxnOpResponse::Put(it)))
            }
            6 => client
                .delete(key, self.delete(end))
                .await
                .map(|it| (at(it.header()), TxnOpResponse::Delete(it))),
            _ => client
                .txn(self.txn(false))
                .await
                .map(|it| (at(it.header()), TxnOpResponse::Txn(it))),
        }
    }

    fn shown(&self, response: &TxnOpResponse) -> String {
        let one = |it: &KeyValue| {
            let history = [it.create_revision(), it.mod_revision()]
                .map(|at| self.revisions.binary_search(&at));
            format!(
                "{}={} {history:?} {}; ",
                it.key().escape_ascii(),
                it.value().escape_ascii(),
                it.version()
            )
        };
        let all = |kvs: &[KeyValue]| kvs.iter().map(one).collect::<String>();
        match response {
            TxnOpResponse::Get(it) => {
                format!("range | {} {} {}", it.count(), it.more(), all(it.kvs()))
            }
            TxnOpResponse::Put(it) => format!("put | {:?}", it.prev_key().map(one)),
            TxnOpResponse::Delete(it) => {
                format!("delete | {} {}", it.deleted(), all(it.prev_kvs()))
            }
            TxnOpResponse::Txn(it) => {
                let each: Vec<String> = it.op_responses().iter().map(|it| self.shown(it)).collect();
                format!("txn {} | {}", it.succeeded(), each.join(", "))
            }
        }
    }

    fn said(&mut self, answer: Result<(i64, TxnOpResponse), Error>, changed: bool) -> String {
        match answer {
            Ok((revision, response)) => {
                self.revisions.extend(changed.then_some(revision));
                self.shown(&response)
            }
            Err(Error::GRpcStatus(status)) => format!("{:?} {}", status.code(), status.message()),
            Err(error) => panic!("no answer: {error}"),
        }
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let [_, etcd, atoll, count] = &std::env::args().collect::<Vec<_>>()[..] else {
        return Err("usage: etcd ETCD ATOLL COUNT".into());
    };
    let side = |client: Client| Side {
        client: client.kv_client(),
        revisions: vec![0],
        prng: Prng::new(1),
    };
    let (mut etcd, mut atoll) =
        (side(Client::connect([etcd], None).await?), side(Client::connect([atoll], None).await?));
    let (mut newest, mut kinds) = (1, BTreeMap::<String, u64>::new());
    for nth in 0..count.parse::<u64>()? {
        let (theirs, ours) = tokio::join!(etcd.ask(), atoll.ask());
        let changed =
            theirs.as_ref().is_ok_and(|(at, _)| std::mem::replace(&mut newest, *at) < *at);
        let (theirs, ours) = (etcd.said(theirs, changed), atoll.said(ours, changed));
        if theirs != ours {
            eprintln!("etcd:  {theirs}\natoll: {ours}");
            return Err(format!("request {nth} is answered differently").into());
        }
        *kinds.entry(ours.split(" | ").next().unwrap_or_default().into()).or_default() += 1;
    }
    kinds.iter().for_each(|(kind, count)| println!("{count:7} {kind}"));
    println!("{count} requests, no difference");
    Ok(())
}
