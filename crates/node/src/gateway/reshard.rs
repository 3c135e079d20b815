//! KEYSPACE SPLIT, MERGE and PLACE.

use super::What;
use super::keyspace::text;
use crate::api::ConnId;
use crate::catalog::{CATALOG_GROUP, Change, Cut};
use crate::heat::Traffic;
use crate::proposal::Operation;
use crate::state::Node;
use protocol::Effects;
use stdx::{Bytes, Now};
use wire::resp::{Args, Reply};

const USAGE: &str = "ERR usage: KEYSPACE SPLIT name AT key | MERGE name AT key | PLACE name prefix=partition, \
                     each with DRYRUN at the end, or only CANCEL after the name";

/// What a command asks for, `words` words long.
fn parse(args: &Args, words: usize) -> Option<Cut> {
    if words == 4 && args.is(3, "cancel") {
        return Some(Cut::Cancel);
    }
    if args.is(1, "place") {
        let place = text(args.try_get(3).filter(|_| words == 4)?);
        let (name, partition) = place.rsplit_once('=')?;
        return Some(Cut::Place { name: name.into(), partition: partition.parse().ok()? });
    }
    let at = text(args.try_get(4).filter(|_| words == 5 && args.is(3, "at"))?);
    Some(if args.is(1, "split") { Cut::Split { at } } else { Cut::Merge { at } })
}

impl Node {
    /// What the partitions that are led here have to do.
    pub(super) fn top(&self, now: Now) -> Reply {
        let row = |it: Traffic| {
            let share = |(key, share): (Bytes, u64)| (Reply::Bulk(key), Reply::int(share));
            let rows = [
                ("partition", Reply::bulk(it.partition)),
                ("reads", Reply::int(it.reads)),
                ("writes", Reply::int(it.writes)),
                ("hot", Reply::Map(it.hot.into_iter().map(share).collect())),
                ("advice", it.advice.map_or(Reply::Null, Reply::bulk)),
            ];
            Reply::Map(rows.into_iter().map(|(name, value)| (Reply::bulk(name), value)).collect())
        };
        Reply::Array(self.traffic(now).into_iter().map(row).collect())
    }

    /// Answered once it is announced, which is durable; KEYSPACE SHOW says when it is done.
    pub(super) fn cut_keyspace(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let last = args.len() - 1;
        let preview = args.is(last, "dryrun");
        let words = if preview { last } else { args.len() };
        let cut = parse(&args, words).ok_or_else(|| Reply::err(USAGE))?;
        if args.iter().any(|word| core::str::from_utf8(word).is_err()) {
            return Err(Reply::err(
                "ERR expected text in UTF-8: bounds and names stand in the contract",
            ));
        }
        let name = text(args.get(2));
        let contract = self.catalog().get(&name).map(|it| &it.contract);
        let level = contract.map_or(crate::level::SPLIT, crate::level::to_cut);
        let Some(args) = self.when_fresh(now, id, (args, Some(level)), out)? else {
            return Ok(());
        };
        if name == data::etcd::KEYSPACE && super::route::in_one_log(self.catalog()).is_ok() {
            return Err(Reply::err(
                "ERR keyspace etcd is not split: the revisions of its clients are those of one log",
            ));
        }
        let change = Change::Cut { name: name.clone(), cut: cut.clone() };
        self.foresee(now, change.clone())?;
        // Who takes keys in takes the later of two times. A new partition has no keys of its own to lose by that.
        let joins = matches!(cut, Cut::Merge { .. } | Cut::Place { .. });
        let joined = self.catalog().get(&name).filter(|_| joins);
        if let Some((ahead, true)) = joined.and_then(|it| self.furthest_ahead(now, it)) {
            return Err(Reply::err(format!("ERR keys would expire early: the time of {ahead}")));
        }
        if preview {
            let it = self.catalog().preview(&name, &cut);
            let it = it.map_err(|why| Reply::err(format!("ERR {why}")))?;
            self.wait(now, id, What::Relay { write: false }, vec![args]);
            let operation = Operation::Survey { keyspace: name, slice: Some(it.slice) };
            self.send_parts(now, id, false, vec![(it.from, Vec::new(), operation)], out);
            return Ok(());
        }
        self.wait(now, id, What::Relay { write: true }, vec![args]);
        let parts = vec![(CATALOG_GROUP, Vec::new(), Operation::Catalog(Box::new(change)))];
        self.send_parts(now, id, true, parts, out);
        Ok(())
    }
}
