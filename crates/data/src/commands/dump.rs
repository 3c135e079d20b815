//! DUMP and RESTORE: values in Redis' form, which go from one server to another.

use super::{integer, key, rows, syntax};
use crate::rdb;
use crate::spec::{Group, Run};
use crate::view::{View, Writer};
use wire::resp::{Args, Reply};

rows! { Group::Generic, level 1;
    "dump", 2, "readonly", &[key("RO access", 1, 0, 1)], "2.6.0",
        "O(N) where N is the size of the value",
        "Return a serialized version of the value stored at the specified key.", Run::Read(dump);
    "restore", -4, "write denyoom dangerous", &[key("OW update", 1, 0, 1)], "2.6.0",
        "O(N*log(N)) where N is the size of the value",
        "Create a key using the provided serialized value, previously obtained using DUMP.",
        Run::Write(restore);
}

/// A value may take so many times the longest string: what is compressed unfolds no further.
const UNFOLDED: usize = 8;

fn dump(db: &View<'_>, args: &Args) -> Result<Reply, Reply> {
    let Some(entry) = db.get(args.get(1)) else { return Ok(Reply::Null) };
    Ok(Reply::bulk(rdb::dump(&entry.value)))
}

/// What follows the value.
#[derive(Debug, Default)]
struct Options {
    replace: bool,
    absolute: bool,
}

impl Options {
    /// IDLETIME and FREQ are checked and mean nothing: reads leave no trace in a replicated state.
    fn parse(args: &Args) -> Result<Options, Reply> {
        let (mut options, mut at) = (Options::default(), 4);
        let (mut idle, mut frequency) = (None, None);
        while at < args.len() {
            let more = at + 1 < args.len();
            match () {
                () if args.is(at, "replace") => options.replace = true,
                () if args.is(at, "absttl") => options.absolute = true,
                () if args.is(at, "idletime") && more && frequency.is_none() => {
                    at += 1;
                    idle = Some(integer(args, at)?);
                    if idle < Some(0) {
                        return Err(Reply::err("ERR Invalid IDLETIME value, must be >= 0"));
                    }
                }
                () if args.is(at, "freq") && more && idle.is_none() => {
                    at += 1;
                    frequency = Some(integer(args, at)?);
                    if !(Some(0)..=Some(255)).contains(&frequency) {
                        let text = "ERR Invalid FREQ value, must be >= 0 and <= 255";
                        return Err(Reply::err(text));
                    }
                }
                () => return Err(syntax()),
            }
            at += 1;
        }
        Ok(options)
    }
}

/// Work for each byte that a bad payload unfolds to. A good one is paid for where it is stored.
const IN_VAIN: usize = 8;

fn restore(db: &mut Writer<'_>, args: &Args) -> Result<Reply, Reply> {
    let options = Options::parse(args)?;
    let name = args.get(1);
    if !options.replace && db.get(name).is_some() {
        return Err(Reply::err("BUSYKEY Target key name already exists."));
    }
    let ttl = u64::try_from(integer(args, 2)?)
        .map_err(|_| Reply::err("ERR Invalid TTL value, must be >= 0"))?;
    let body = rdb::open(args.get(3), db.view().edition())
        .ok_or_else(|| Reply::err("ERR DUMP payload version or checksum are wrong"))?;
    let value = rdb::value(body, db.max_value().saturating_mul(UNFOLDED), db.max_value())
        .inspect_err(|unfolded| db.work().surcharge(unfolded * IN_VAIN))
        .ok()
        .filter(|_| rdb::is_known(body, db.view().edition()))
        .ok_or_else(|| Reply::err("ERR Bad data format"))?;
    let from = if options.absolute { 0 } else { db.cx().now_ms };
    db.store(name, value, (ttl > 0).then(|| from.saturating_add(ttl)));
    Ok(Reply::ok())
}
