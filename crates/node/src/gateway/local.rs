//! Commands answered here: they concern the connection or the node, not the data.

use super::pump::Known;
use super::{Conn, Muted};
use crate::api::ConnId;
use crate::state::Node;
use data::Spec;
use protocol::Effects;
use stdx::{Duration, Now};
use wire::resp::{Args, Reply, Version};

/// What INFO and HELLO call the Redis version we speak like.
pub(crate) const REDIS_VERSION: &str = "7.2.4";
/// SELECT takes numbers below this.
const DATABASES: u64 = 16;

impl Node {
    /// Executes a command of the gateway.
    pub(crate) fn local(
        &mut self,
        now: Now,
        id: ConnId,
        (spec, args): Known,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let own_help = matches!(spec.name, "command" | "function" | "pubsub");
        if args.is(1, "help") && !own_help && !spec.subs.is_empty() {
            self.conn(id).reply(&data::help(spec));
            return Ok(());
        }
        match spec.name {
            "multi" | "exec" | "discard" | "watch" | "unwatch" => {
                return self.transaction(now, id, (spec, args), out);
            }
            "keyspace" => return self.keyspace(now, id, (spec, args), out),
            "node" => return self.node_command(now, id, (spec, args), out),
            "client" => return self.client(now, id, &args, out),
            "select" => return self.select(now, id, args, out),
            "atoll" => return self.atoll(now, id, (spec, args), out),
            "hello" => return self.hello(now, id, &args),
            "acl" => return self.acl(now, id, args, out),
            "function" => return self.function(now, id, args, out),
            "config" => return self.config_command(now, id, args, out),
            name if name.ends_with("subscribe") => return self.subscribe(id, spec, &args),
            _ => {}
        }
        let reply = match spec.name {
            "auth" => self.auth(now, id, &args)?,
            "quit" => {
                let conn = self.conn(id);
                conn.closing = true;
                Reply::ok()
            }
            "reset" => {
                self.end_backup(id, out);
                self.reset(id)
            }
            "readonly" | "readwrite" => {
                self.conn(id).read_here = spec.name == "readonly";
                Reply::ok()
            }
            "publish" | "spublish" => self.publish(spec, &args, out),
            "pubsub" => self.pubsub(&args),
            "monitor" => {
                self.gateway.monitors.insert(id);
                Reply::ok()
            }
            "script" => self.script(&args),
            "slowlog" => self.gateway.slow.slowlog(&args)?,
            "latency" if args.is(1, "histogram") => self.gateway.stats.histogram(&args),
            "latency" => self.gateway.slow.latency(&args)?,
            "ping" if self.conn(id).is_confined() && args.len() <= 2 => {
                let text = args.try_get(1).unwrap_or_default();
                Reply::Array(vec![Reply::bulk("pong"), Reply::bulk(text)])
            }
            _ => self.plain(now, spec, &args),
        };
        self.conn(id).reply(&reply);
        Ok(())
    }

    /// The connection being served.
    pub(crate) fn conn(&mut self, id: ConnId) -> &mut Conn {
        self.gateway.conns.get_mut(&id).expect("a connection that is served is open")
    }

    /// Commands whose reply depends on nothing the connection has, so that MULTI can queue them.
    pub(crate) fn plain(&mut self, now: Now, spec: &Spec, args: &Args) -> Reply {
        match spec.name {
            "ping" if args.len() == 1 => Reply::simple("PONG"),
            "ping" if args.len() == 2 => Reply::bulk(args.get(1)),
            "ping" => data::wrong_arity(spec),
            "echo" => Reply::bulk(args.get(1)),
            "time" => {
                let micros = now.wall.0;
                let parts = [micros / 1_000_000, micros % 1_000_000];
                Reply::Array(parts.iter().map(|n| Reply::bulk(n.to_string())).collect())
            }
            "command" => data::introspect(args),
            "config" => self.configured_within(args),
            "unwatch" => Reply::ok(), // Queued by MULTI: EXEC forgets the watches anyway.
            "info" => Reply::Verbatim(self.info(now, args)),
            "cluster" => self.cluster_command(now, args),
            "asking" => Reply::ok(), // Any node takes any command.
            // Whatever is acknowledged is on the disks of a majority: of the others than the leader, that
            // many have it for certain.
            "wait" => {
                let copies = protocol::quorum::majority(self.catalog().fewest_replicas()) - 1;
                Reply::int(copies)
            }
            "migrate" => Reply::err(
                "ERR MIGRATE is not offered: no node may send what the cluster holds to another server and delete \
                 it; DUMP here and RESTORE there",
            ),
            // Any node takes writes, and none is known to clients as another's replica.
            "role" => {
                Reply::Array(vec![Reply::bulk("master"), Reply::Int(0), Reply::Array(Vec::new())])
            }
            "lastsave" => Reply::int((now.wall.0 / 1_000_000).cast_signed()),
            _ => data::unknown(args),
        }
    }

    fn hello(&mut self, now: Now, id: ConnId, args: &Args) -> Result<(), Reply> {
        let mut version = self.conn(id).version;
        if let Some(asked) = args.try_get(1) {
            version = match asked {
                b"2" => Version::Resp2,
                b"3" => Version::Resp3,
                _ if asked.iter().all(u8::is_ascii_digit) => {
                    return Err(Reply::err("NOPROTO unsupported protocol version"));
                }
                _ => {
                    return Err(Reply::err(
                        "ERR Protocol version is not an integer or out of range",
                    ));
                }
            };
        }
        let mut name = None;
        let mut at = 2;
        while at < args.len() {
            if args.is(at, "auth") && at + 2 < args.len() {
                self.authenticate(now, id, args.get(at + 1), args.get(at + 2))?;
                at += 3;
            } else if args.is(at, "setname") && at + 1 < args.len() {
                name = Some(super::client::valid_name(args.get(at + 1))?);
                at += 2;
            } else {
                let option = String::from_utf8_lossy(args.get(at)).into_owned();
                return Err(Reply::err(format!("ERR Syntax error in HELLO option '{option}'")));
            }
        }
        let mode = self.mode();
        let conn = self.conn(id);
        if !conn.authenticated {
            return Err(Reply::err(
                "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO \
                 <proto> AUTH <user> <pass> option can be used to authenticate the client and select the \
                 RESP protocol version at the same time",
            ));
        }
        conn.version = version;
        if let Some(name) = name {
            conn.name = name;
        }
        let proto = if version == Version::Resp3 { 3 } else { 2 };
        let rows = [
            ("server", Reply::bulk("redis")),
            ("version", Reply::bulk(REDIS_VERSION)),
            ("proto", Reply::Int(proto)),
            ("id", Reply::int(id.0.cast_signed())),
            ("mode", Reply::bulk(mode)),
            ("role", Reply::bulk("master")),
            ("modules", Reply::Array(Vec::new())),
        ];
        let reply = Reply::Map(rows.into_iter().map(|(k, v)| (Reply::bulk(k), v)).collect());
        conn.reply(&reply);
        Ok(())
    }

    fn select(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let name = String::from_utf8_lossy(args.get(1)).into_owned();
        let numbered = !name.is_empty() && name.bytes().all(|b| b.is_ascii_digit());
        let keyspace = if numbered {
            match name.parse::<u64>() {
                // `-select|1` would not know `01`.
                _ if name.len() > 1 && name.starts_with('0') => {
                    return Err(Reply::err("ERR invalid DB index"));
                }
                Ok(0) => "default".into(),
                Ok(number) if number < DATABASES => format!("db{number}"),
                _ => return Err(Reply::err("ERR DB index is out of range")),
            }
        } else if name.starts_with('-') {
            return Err(Reply::err("ERR DB index is out of range"));
        } else if self.catalog().get(&name).is_some() {
            name
        } else if core::mem::take(&mut self.conn(id).fresh) {
            return Err(Reply::err(format!(
                "ERR no such keyspace: {name} (declare it with KEYSPACE CREATE {name})"
            )));
        } else {
            self.refresh(now, id, args, out);
            return Ok(());
        };
        let conn = self.conn(id);
        conn.fresh = false;
        conn.keyspace = keyspace;
        conn.reply(&Reply::ok());
        Ok(())
    }

    fn reset(&mut self, id: ConnId) -> Reply {
        let authenticated = self.lets_anybody_in();
        self.note_if_early(id);
        let is_ordered_by_key = self.config.clients.is_ordered_by_key;
        self.gateway.unlisten(id);
        self.gateway.untrack(id);
        let conn = self.conn(id);
        conn.multi = None;
        conn.watches.clear();
        conn.session = None;
        conn.numbers = Default::default();
        conn.evidence = None;
        conn.keyspace = "default".into();
        conn.version = Version::Resp2;
        conn.name.clear();
        conn.muted = Muted::No;
        conn.read_here = false;
        conn.timeout = None;
        conn.is_ordered_by_key = is_ordered_by_key;
        conn.authenticated = authenticated;
        conn.user = crate::user::DEFAULT.into();
        Reply::simple("RESET")
    }

    /// ATOLL WITH DEADLINE ms: how long this connection's requests may take.
    pub(crate) fn with_deadline(&mut self, id: ConnId, args: &Args) -> Result<Reply, Reply> {
        let usage = "ERR usage: ATOLL WITH DEADLINE <milliseconds, 1 to 3600000>";
        if !(args.len() == 4 && args.is(1, "with") && args.is(2, "deadline")) {
            return Err(Reply::err(usage));
        }
        let millis = core::str::from_utf8(args.get(3)).ok().and_then(|t| t.parse::<u64>().ok());
        match millis {
            Some(millis @ 1..=3_600_000) => {
                self.conn(id).timeout = Some(Duration::from_millis(millis));
                Ok(Reply::ok())
            }
            _ => Err(Reply::err(usage)),
        }
    }
}
