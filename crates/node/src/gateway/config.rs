//! CONFIG: Redis' settings as they are here, and the few that clients may set. One is the whole cluster's: which
//! changes of keys are published, since whoever leads publishes them.

use super::slow::Bounds;
use crate::api::ConnId;
use crate::catalog::{Change, NOTIFY};
use crate::state::Node;
use protocol::Effects;
use stdx::Now;
use wire::resp::{Args, Reply};

/// Which percentiles INFO shows of each command.
const PERCENTILES: &str = "latency-tracking-info-percentiles";

/// Settings that this node heeds, until it stops, with their defaults.
const HEEDED: [(&str, &str); 7] = [
    ("acllog-max-len", "128"),
    ("latency-monitor-threshold", "0"),
    ("latency-tracking", "yes"),
    (PERCENTILES, "50 99 99.9"),
    ("slowlog-log-slower-than", "10000"),
    ("slowlog-max-len", "128"),
    ("tracking-table-max-keys", "1000000"),
];

/// Settings that say how Redis lays out its memory and spends its idle time, with its defaults. Nothing that a client
/// is promised rests on them: this node takes a value, shows it again until it stops, and goes on as before.
const FREE: [(&str, &str); 35] = [
    ("active-defrag-cycle-max", "25"),
    ("active-defrag-cycle-min", "1"),
    ("active-defrag-ignore-bytes", "104857600"),
    ("active-defrag-max-scan-fields", "1000"),
    ("active-defrag-threshold-lower", "10"),
    ("active-defrag-threshold-upper", "100"),
    ("activedefrag", "no"),
    ("activerehashing", "yes"),
    ("auto-aof-rewrite-min-size", "67108864"),
    ("auto-aof-rewrite-percentage", "100"),
    ("dynamic-hz", "yes"),
    ("hash-max-listpack-entries", "512"),
    ("hash-max-listpack-value", "64"),
    ("hll-sparse-max-bytes", "3000"),
    ("hz", "10"),
    ("lazyfree-lazy-eviction", "no"),
    ("lazyfree-lazy-expire", "no"),
    ("lazyfree-lazy-server-del", "no"),
    ("lazyfree-lazy-user-del", "no"),
    ("lazyfree-lazy-user-flush", "no"),
    ("lfu-decay-time", "1"),
    ("lfu-log-factor", "10"),
    ("list-compress-depth", "0"),
    ("list-max-listpack-size", "-2"),
    ("maxmemory-samples", "5"),
    ("rdb-key-save-delay", "0"),
    ("rdbcompression", "yes"),
    ("repl-backlog-size", "1048576"),
    ("repl-ping-replica-period", "10"),
    ("set-max-intset-entries", "512"),
    ("stream-node-max-bytes", "4096"),
    ("stream-node-max-entries", "100"),
    ("tcp-keepalive", "300"),
    ("zset-max-listpack-entries", "128"),
    ("zset-max-listpack-value", "64"),
];

/// Older names of some.
const ALIASES: [(&str, &str); 6] = [
    ("hash-max-ziplist-entries", "hash-max-listpack-entries"),
    ("hash-max-ziplist-value", "hash-max-listpack-value"),
    ("list-max-ziplist-size", "list-max-listpack-size"),
    ("repl-ping-slave-period", "repl-ping-replica-period"),
    ("zset-max-ziplist-entries", "zset-max-listpack-entries"),
    ("zset-max-ziplist-value", "zset-max-listpack-value"),
];

/// Settings that are the same on every node and for good.
const FIXED: [(&str, &str); 10] = [
    ("appendfsync", "always"),
    ("appendonly", "yes"),
    ("bind", ""),
    ("databases", "16"),
    ("maxmemory-policy", "noeviction"),
    ("min-replicas-to-write", "0"),
    ("replica-read-only", "yes"),
    ("save", ""),
    ("slave-read-only", "yes"),
    ("timeout", "0"),
];

fn settable() -> impl Iterator<Item = (&'static str, &'static str)> {
    HEEDED.into_iter().chain(FREE)
}

fn failed(name: &str, why: &str) -> Reply {
    let related = format!("(possibly related to argument '{name}')");
    Reply::err(format!("ERR CONFIG SET failed {related} - {why}"))
}

/// What a number that this node heeds may be.
fn range(name: &str) -> core::ops::RangeInclusive<i64> {
    match name {
        "slowlog-log-slower-than" => -1..=i64::MAX,
        "slowlog-max-len" => 0..=10_000, // An entry has 4 KiB at most.
        "latency-monitor-threshold" | "tracking-table-max-keys" => 0..=i64::MAX,
        _ => i64::MIN..=i64::MAX,
    }
}

fn percentiles(text: &str) -> Option<Vec<f64>> {
    let parse = |word: &str| word.parse().ok().filter(|percent| (0.0..=100.0).contains(percent));
    text.split_ascii_whitespace().map(parse).collect()
}

/// A value that is like the setting's default: a number (`64mb` as well), yes or no, or percentiles.
fn valid((name, default): (&str, &str), value: &str) -> Result<String, &'static str> {
    let value = value.to_ascii_lowercase();
    if name == PERCENTILES {
        // INFO shows each for every command.
        if value.split_ascii_whitespace().nth(64).is_some() {
            return Err("there may be 64 percentiles at most");
        }
        let all = percentiles(&value).ok_or("parameters should sit between [0.0,100.0]")?;
        return Ok(all.iter().map(f64::to_string).collect::<Vec<_>>().join(" "));
    }
    if matches!(default, "yes" | "no") {
        let known = matches!(value.as_str(), "yes" | "no");
        return known.then_some(value).ok_or("argument must be 'yes' or 'no'");
    }
    let digits = value.trim_end_matches(|c: char| c.is_ascii_lowercase());
    let unit = match &value[digits.len()..] {
        "" | "b" => Some(1),
        "k" => Some(1000),
        "kb" => Some(1 << 10),
        "m" => Some(1_000_000),
        "mb" => Some(1 << 20),
        "g" => Some(1_000_000_000),
        "gb" => Some(1 << 30),
        _ => None,
    };
    let number = digits.parse::<i64>().ok().zip(unit).and_then(|(n, unit)| n.checked_mul(unit));
    number.map(|n| n.to_string()).ok_or("argument couldn't be parsed into an integer")
}

impl Node {
    /// A number that clients may set.
    pub(crate) fn setting(&self, name: &str) -> i64 {
        self.setting_text(name).parse().expect("a number, as its default is")
    }

    fn setting_text(&self, name: &str) -> String {
        self.free(settable().find(|row| row.0 == name).expect("a setting that may be set"))
    }

    /// The percentiles that INFO shows of each command, if it shows any.
    pub(super) fn shown_percentiles(&self) -> Vec<f64> {
        let shown = self.setting_text("latency-tracking") == "yes";
        let all = shown.then(|| percentiles(&self.setting_text(PERCENTILES))).flatten();
        all.unwrap_or_default()
    }

    /// What a setting that may be set is at this node.
    fn free(&self, (name, default): (&'static str, &'static str)) -> String {
        self.gateway.settings.get(name).cloned().unwrap_or_else(|| default.into())
    }

    fn settings(&self) -> Vec<(&'static str, String)> {
        let free = settable().map(|row| (row.0, self.free(row)));
        let aliases = ALIASES.into_iter().filter_map(|(alias, name)| {
            FREE.into_iter().find(|row| row.0 == name).map(|row| (alias, self.free(row)))
        });
        let mut all: Vec<_> = free
            .chain(aliases)
            .chain(FIXED.into_iter().map(|(name, value)| (name, value.to_string())))
            .chain([
                (NOTIFY, self.gateway.notified.to_string()),
                ("maxclients", self.config.clients.most.unwrap_or(10_000).to_string()),
                (
                    "requirepass",
                    self.config.clients.requirepass.as_ref().map_or("", |_| "(redacted)").into(),
                ),
                ("maxmemory", self.config.tables.memory.to_string()),
                ("proto-max-bulk-len", self.config.max_value.to_string()),
            ])
            .collect();
        all.sort_unstable();
        all
    }

    /// CONFIG GET, SET, RESETSTAT.
    pub(crate) fn config_command(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let sets = args.is(1, "set") && args.len() >= 4 && args.len().is_multiple_of(2);
        if let Some(classes) = self.notified_by(&args).filter(|_| sets) {
            let letters = classes?.to_string();
            let differs = letters != self.gateway.notified.to_string();
            // Others may have set it otherwise; and without a quorum no other pair is to be set.
            let needed = differs.then_some(crate::level::SETTINGS);
            if self.when_fresh(now, id, (args.clone(), needed), out)?.is_none() {
                return Ok(());
            }
            // Another value may be on its way.
            if differs || self.level >= crate::level::ORDERS {
                let reply = self.configure(&args)?;
                let change = Change::Settings { settings: vec![(NOTIFY.into(), letters)] };
                return self.change_catalog(now, id, (args, reply), change, out);
            }
        }
        let reply = if sets { self.configure(&args)? } else { self.config_other(&args) };
        self.conn(id).reply(&reply);
        Ok(())
    }

    /// CONFIG in a transaction: what this node keeps for itself. What all nodes keep needs an entry of its own.
    pub(super) fn configured_within(&mut self, args: &Args) -> Reply {
        let sets = args.is(1, "set") && args.len() >= 4 && args.len().is_multiple_of(2);
        match () {
            () if sets && self.notified_by(args).is_some() => {
                failed(NOTIFY, "not within a transaction")
            }
            () if sets => self.configure(args).unwrap_or_else(|error| error),
            () => self.config_other(args),
        }
    }

    /// Which changes of keys CONFIG SET wants to be published, if it speaks of that.
    fn notified_by(&self, args: &Args) -> Option<Result<data::Classes, Reply>> {
        let at = (2..args.len()).step_by(2).find(|at| args.is(*at, NOTIFY))?;
        let classes = data::Classes::parse(args.try_get(at + 1)?);
        let why = "Invalid event class character. Use 'Ag$lshzxeKEtdn'.";
        Some(classes.ok_or_else(|| failed(NOTIFY, why)))
    }

    /// All but CONFIG SET.
    fn config_other(&mut self, args: &Args) -> Reply {
        if args.is(1, "get") && args.len() >= 3 {
            let asked = |name: &str| {
                (2..args.len())
                    .any(|i| data::glob(&args.get(i).to_ascii_lowercase(), name.as_bytes()))
            };
            let settings = self.settings();
            let rows = settings.iter().filter(|(name, _)| asked(name));
            return Reply::Map(rows.map(|(n, v)| (Reply::bulk(n), Reply::bulk(v))).collect());
        }
        if args.is(1, "resetstat") && args.len() == 2 {
            self.gateway.stats = Default::default();
            return Reply::ok();
        }
        Reply::err(format!(
            "ERR unknown subcommand or wrong number of arguments for '{}'. Try CONFIG HELP.",
            args.try_get(1).map_or_else(String::new, |s| String::from_utf8_lossy(s).into_owned())
        ))
    }

    /// CONFIG SET: all of it or nothing.
    fn configure(&mut self, args: &Args) -> Result<Reply, Reply> {
        let settings = self.settings();
        let mut set = Vec::new();
        for at in (2..args.len()).step_by(2) {
            let asked = String::from_utf8_lossy(args.get(at)).to_lowercase();
            let Some((_, is)) = settings.iter().find(|(known, _)| *known == asked) else {
                let text = "ERR Unknown option or number of arguments for CONFIG SET";
                return Err(Reply::err(format!("{text} - '{asked}'")));
            };
            if (2..at).step_by(2).any(|i| args.is(i, &asked)) {
                return Err(failed(&asked, "duplicate parameter"));
            }
            let alias = ALIASES.into_iter().find(|(alias, _)| *alias == asked);
            let name = alias.map_or(asked.as_str(), |(_, name)| name);
            let value = String::from_utf8_lossy(args.get(at + 1));
            match settable().find(|row| row.0 == name) {
                Some(row @ (name, _)) => {
                    let value = valid(row, &value).map_err(|why| failed(&asked, why))?;
                    let range = range(name);
                    if value.parse().is_ok_and(|number: i64| !range.contains(&number)) {
                        let (least, most) = range.into_inner();
                        let why = format!("argument must be between {least} and {most} inclusive");
                        return Err(failed(&asked, &why));
                    }
                    set.push((name, value));
                }
                None if name == NOTIFY => {} // The catalog is told.
                // What is asked for is how it is: anything else would be a promise not kept.
                None if *is == value => {}
                None => return Err(failed(&asked, "can't set immutable config")),
            }
        }
        self.gateway.settings.extend(set);
        self.gateway.slow.bounds = Bounds {
            slower_than: self.setting("slowlog-log-slower-than"),
            entries: self.setting("slowlog-max-len"),
            threshold: self.setting("latency-monitor-threshold"),
        };
        self.limit_tracked();
        Ok(Reply::ok())
    }
}
