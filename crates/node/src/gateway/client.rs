//! CLIENT: what a connection says about itself, and what may be done to others.

use super::multi::Multi;
use super::pubsub::Kind;
use super::tracking::Tracking;
use super::{Conn, Muted};
use crate::api::{ConnId, Output};
use crate::state::{Node, Timer};
use crate::user::DEFAULT;
use data::Spec;
use protocol::Effects;
use stdx::{Duration, Instant, Now};
use wire::resp::{Args, Reply, Version};

/// What a connection says of itself is copied into each entry of `ACL LOG` and `SLOWLOG`, which outlive it.
const LONGEST_NAME: usize = 1 << 10;

/// A connection name as Redis allows it, if it is not long.
pub(crate) fn valid_name(name: &[u8]) -> Result<String, Reply> {
    valid_word("Client names", name)
}

/// Printable, without spaces.
fn valid_word(what: &str, word: &[u8]) -> Result<String, Reply> {
    if word.len() > LONGEST_NAME {
        return Err(Reply::err(format!("ERR {what} cannot have more than {LONGEST_NAME} bytes.")));
    }
    if !word.iter().all(|byte| (b'!'..=b'~').contains(byte)) {
        return Err(Reply::err(format!(
            "ERR {what} cannot contain spaces, newlines or special characters."
        )));
    }
    Ok(String::from_utf8_lossy(word).into_owned())
}

/// CLIENT PAUSE: commands that reach the cluster through this node wait. CLIENT itself does not, so that there is a
/// way out before the time is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Pause {
    until: Instant,
    writes_only: bool,
}

impl Pause {
    /// Whether a command has to wait, `multi` being what was queued before it. One that is wrong is refused at once.
    pub(crate) fn holds(self, args: &Args, multi: Option<&Multi>) -> bool {
        let known = data::lookup(args.name()).filter(|spec| data::arity_ok(spec, args));
        known.is_some_and(|spec| match spec.name {
            "client" => false,
            _ if !self.writes_only => true,
            "exec" => multi.is_some_and(|multi| multi.changes),
            _ => changes(spec, args),
        })
    }
}

/// Whether others may notice that a command was run. Of PFCOUNT Redis thinks so, which keeps what it has counted; a
/// script may say that it writes nothing.
pub(super) fn changes(spec: &Spec, args: &Args) -> bool {
    let reads = spec.name == "eval" && data::script::is_read(args.get(1));
    (spec.is_write() && !reads) || matches!(spec.name, "publish" | "spublish" | "pfcount")
}

impl Conn {
    /// One line of CLIENT LIST.
    pub(super) fn line(&self, id: ConnId, now: Now) -> String {
        let age = now.mono.since(self.opened).as_secs();
        let resp = if self.version == Version::Resp3 { 3 } else { 2 };
        let multi = if self.multi.is_some() { 0 } else { -1 };
        let flags = self.tracking.as_ref().map_or("N".into(), Tracking::letters);
        let redirect = self.tracking.as_ref().map_or(-1, Tracking::redirected);
        format!(
            "id={} addr={} laddr= fd=0 name={} age={age} idle=0 flags={flags} db={} sub={} psub={} ssub={} \
             multi={multi} watch={} qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 \
             tot-mem=0 events=r cmd={} user={} redir={redirect} resp={resp} lib-name={} lib-ver={} keyspace={}\n",
            id.0,
            self.address,
            self.name,
            self.database().parse().unwrap_or(0_u64), // Clients take it for a number.
            self.count(Kind::Channel),
            self.count(Kind::Pattern),
            self.count(Kind::Shard),
            self.watches.len(),
            self.last,
            self.user,
            self.library.0,
            self.library.1,
            self.keyspace,
        )
    }
}

impl Node {
    /// CLIENT and its subcommands.
    pub(crate) fn client(
        &mut self,
        now: Now,
        id: ConnId,
        args: &Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let sub = String::from_utf8_lossy(args.get(1)).to_lowercase();
        let reply = match (sub.as_str(), args.len()) {
            ("id", 2) => Reply::int(id.0.cast_signed()),
            ("info", 2) => Reply::Verbatim(self.conn(id).line(id, now)),
            ("list", _) => self.list(now, args)?,
            ("getname", 2) => {
                let conn = self.conn(id);
                if conn.name.is_empty() { Reply::Null } else { Reply::bulk(&conn.name) }
            }
            ("setname", 3) => {
                self.conn(id).name = valid_name(args.get(2))?;
                Reply::ok()
            }
            ("setinfo", 4) => self.set_info(id, args)?,
            ("no-evict" | "no-touch", 3) if args.is(2, "on") || args.is(2, "off") => Reply::ok(),
            ("tracking", 3..) => self.client_tracking(id, args)?,
            ("caching", 3) => self.client_caching(id, args)?,
            ("trackinginfo", 2) => self.tracking_info(id),
            ("getredir", 2) => Reply::Int(self.redirection(id)),
            ("unblock", 3 | 4) => self.unblock(now, args, out)?,
            ("pause", 3 | 4) => self.pause(now, args)?,
            ("unpause", 2) => {
                self.unpause();
                Reply::ok()
            }
            ("reply", 3) => return self.client_reply(id, args),
            ("kill", 3..) => self.kill(id, args, out)?,
            _ => {
                return Err(Reply::err(format!(
                    "ERR unknown subcommand or wrong number of arguments for '{sub}'. Try CLIENT HELP."
                )));
            }
        };
        self.conn(id).reply(&reply);
        Ok(())
    }

    /// Whether the next command of a connection has to wait.
    pub(super) fn is_held(&mut self, pause: Pause, id: ConnId) -> bool {
        let conn = &self.gateway.conns[&id];
        let next = conn.queue.front().filter(|args| pause.holds(args, conn.multi.as_ref()));
        let Some(args) = next.cloned() else { return false };
        // What a script says of itself is known by its text.
        let spec = data::lookup(args.name()).expect("what is held is known");
        let (_, args) = self.with_text((spec, args));
        pause.holds(&args, self.gateway.conns[&id].multi.as_ref())
    }

    /// CLIENT PAUSE milliseconds [WRITE | ALL]. A longer pause under way is kept, and the stricter of the two.
    pub(super) fn pause(&mut self, now: Now, args: &Args) -> Result<Reply, Reply> {
        let millis = core::str::from_utf8(args.get(2)).ok().and_then(|t| t.parse::<u32>().ok());
        let Some(millis) = millis else {
            return Err(Reply::err("ERR timeout is not an integer or out of range"));
        };
        let writes_only = args.len() == 4 && args.is(3, "write");
        if args.len() == 4 && !writes_only && !args.is(3, "all") {
            return Err(Reply::err("ERR syntax error"));
        }
        let mut pause =
            Pause { until: now.mono + Duration::from_millis(millis.into()), writes_only };
        if let Some(before) = self.gateway.pause {
            pause.until = pause.until.max(before.until);
            pause.writes_only &= before.writes_only;
        }
        self.gateway.pause = Some(pause);
        self.timers.set(Timer::Pause, Some(pause.until));
        Ok(Reply::ok())
    }

    /// The pause is over: whoever waited is served.
    pub(crate) fn unpause(&mut self) {
        self.gateway.pause = None;
        self.timers.set(Timer::Pause, None);
        self.gateway.ready.extend(self.gateway.conns.keys().copied());
    }

    fn set_info(&mut self, id: ConnId, args: &Args) -> Result<Reply, Reply> {
        let value = valid_word(&String::from_utf8_lossy(args.get(2)).to_lowercase(), args.get(3))?;
        let conn = self.conn(id);
        if args.is(2, "lib-name") {
            conn.library.0 = value;
        } else if args.is(2, "lib-ver") {
            conn.library.1 = value;
        } else {
            let option = String::from_utf8_lossy(args.get(2)).into_owned();
            return Err(Reply::err(format!("ERR Unrecognized option '{option}'")));
        }
        Ok(Reply::ok())
    }

    fn client_reply(&mut self, id: ConnId, args: &Args) -> Result<(), Reply> {
        let conn = self.conn(id);
        if args.is(2, "on") {
            conn.muted = Muted::No;
            conn.reply(&Reply::ok());
        } else if args.is(2, "off") {
            conn.muted = Muted::Yes;
            conn.answered += 1;
        } else if args.is(2, "skip") {
            if conn.muted != Muted::Yes {
                conn.muted = Muted::Next;
            }
            conn.answered += 1;
        } else {
            return Err(Reply::err("ERR syntax error"));
        }
        Ok(())
    }

    /// CLIENT LIST [TYPE type | ID id...].
    fn list(&self, now: Now, args: &Args) -> Result<Reply, Reply> {
        let mut filter = Filter::default();
        match args.len() {
            2 => {}
            4 if args.is(2, "type") => filter.kind = Some(known_type(args.get(3))?),
            4.. if args.is(2, "id") => {
                let ids = args.iter().skip(3).map(client_id);
                filter.ids = Some(
                    ids.collect::<Option<_>>()
                        .ok_or_else(|| Reply::err("ERR Invalid client ID"))?,
                );
            }
            _ => return Err(Reply::err("ERR syntax error")),
        }
        let conns = self.gateway.conns.iter().filter(|(id, conn)| filter.fits(**id, conn));
        Ok(Reply::Verbatim(conns.map(|(id, conn)| conn.line(*id, now)).collect()))
    }

    /// CLIENT KILL addr, or CLIENT KILL and a filter.
    fn kill(&mut self, id: ConnId, args: &Args, out: &mut Effects<Node>) -> Result<Reply, Reply> {
        let old_form = args.len() == 3;
        let mut filter = Filter::default();
        if old_form {
            filter.address = Some(args.get(2));
        } else {
            self.parse_filter(id, args, &mut filter)?;
        }
        let conns = self.gateway.conns.iter().filter(|(id, conn)| filter.fits(**id, conn));
        let doomed: Vec<ConnId> = conns.map(|(id, _)| *id).collect();
        if old_form && doomed.is_empty() {
            return Err(Reply::err("ERR No such client"));
        }
        for other in &doomed {
            if *other == id {
                self.conn(id).closing = true; // After this reply.
            } else {
                out.output_early(Output::Close { conn: *other, flush: false }); // It promises nothing.
                self.closed(*other, out);
            }
        }
        Ok(if old_form { Reply::ok() } else { Reply::int(doomed.len()) })
    }

    /// [ID id] [TYPE type] [USER name] [ADDR address] [SKIPME yes|no]; whoever asks is spared if nothing is said.
    fn parse_filter<'a>(
        &self,
        id: ConnId,
        args: &'a Args,
        filter: &mut Filter<'a>,
    ) -> Result<(), Reply> {
        filter.but = Some(id);
        for at in (2..args.len()).step_by(2) {
            let syntax = || Reply::err("ERR syntax error");
            let value = args.try_get(at + 1).ok_or_else(syntax)?;
            match () {
                () if args.is(at, "id") => {
                    let id = client_id(value);
                    let id = id.ok_or_else(|| Reply::err("ERR client-id should be greater than 0"));
                    filter.ids = Some(vec![id?]);
                }
                () if args.is(at, "type") => filter.kind = Some(known_type(value)?),
                () if args.is(at, "user") => {
                    let name = String::from_utf8_lossy(value).into_owned();
                    if name != DEFAULT && self.catalog().user(&name).is_none() {
                        return Err(Reply::err(format!("ERR No such user '{name}'")));
                    }
                    filter.user = Some(name);
                }
                () if args.is(at, "addr") => filter.address = Some(value),
                () if args.is(at, "skipme") && args.is(at + 1, "yes") => filter.but = Some(id),
                () if args.is(at, "skipme") && args.is(at + 1, "no") => filter.but = None,
                () => return Err(syntax()),
            }
        }
        Ok(())
    }
}

/// Some clients; all of them at first.
#[derive(Default)]
struct Filter<'a> {
    ids: Option<Vec<u64>>,
    kind: Option<&'static str>,
    user: Option<String>,
    address: Option<&'a [u8]>,
    but: Option<ConnId>,
}

impl Filter<'_> {
    fn fits(&self, id: ConnId, conn: &Conn) -> bool {
        let kind = if conn.hears().next().is_some() { "pubsub" } else { "normal" };
        self.but != Some(id)
            && self.ids.as_ref().is_none_or(|ids| ids.contains(&id.0))
            && self.kind.is_none_or(|wanted| wanted == kind)
            && self.user.as_ref().is_none_or(|wanted| *wanted == conn.user)
            && self.address.is_none_or(|wanted| conn.address.as_bytes() == wanted)
    }
}

fn client_id(text: &[u8]) -> Option<u64> {
    core::str::from_utf8(text).ok()?.parse().ok().filter(|id| *id > 0)
}

/// The types of clients; there are none of the last two here.
fn known_type(name: &[u8]) -> Result<&'static str, Reply> {
    let types = ["normal", "pubsub", "replica", "slave", "master"];
    let known = types.into_iter().find(|one| name.eq_ignore_ascii_case(one.as_bytes()));
    let name = String::from_utf8_lossy(name);
    known.ok_or_else(|| Reply::err(format!("ERR Unknown client type '{name}'")))
}
