//! CLIENT TRACKING, CACHING, TRACKINGINFO and GETREDIR, and what CLIENT LIST and INFO say of them.

use super::{Mode, Tracked, Tracking};
use crate::api::ConnId;
use crate::state::Node;
use alloc::collections::BTreeSet;
use core::fmt::Display;
use stdx::Bytes;
use wire::resp::{Args, Reply};

/// So many prefixes has a client at most, of so many bytes together: each is compared with each.
const PREFIXES: usize = 1024;
const PREFIX_BYTES: usize = 256 << 10;

/// What stands behind CLIENT TRACKING ON.
#[derive(Default)]
struct Options {
    /// `bcast`, `optin`, `optout`, `noloop`.
    flags: BTreeSet<&'static str>,
    redirect: Option<ConnId>,
    prefixes: Vec<Bytes>,
}

impl Options {
    fn mode(&self) -> Result<Mode, Reply> {
        let [bcast, optin, optout] = ["bcast", "optin", "optout"].map(|it| self.flags.contains(it));
        Err(Reply::err(match (bcast, optin, optout) {
            (false, ..) if !self.prefixes.is_empty() => {
                "ERR PREFIX option requires BCAST mode to be enabled"
            }
            (true, false, false) => return Ok(Mode::Broadcast),
            (true, ..) => "ERR OPTIN and OPTOUT are not compatible with BCAST",
            (_, true, true) => "ERR You can't specify both OPTIN mode and OPTOUT mode",
            (_, true, _) => return Ok(Mode::OptIn),
            (.., true) => return Ok(Mode::OptOut),
            _ => return Ok(Mode::All),
        }))
    }
}

impl Tracked {
    fn prefixes_of(&self, id: ConnId) -> impl Iterator<Item = &Bytes> {
        self.prefixes.iter().filter(move |(_, to)| to.contains(&id)).map(|(prefix, _)| prefix)
    }

    /// A client hears of each key once: its prefixes must not overlap.
    fn check_prefixes(&self, id: ConnId, new: &[Bytes]) -> Result<(), Reply> {
        let old: Vec<&Bytes> = self.prefixes_of(id).collect();
        let bytes: usize = old.iter().copied().chain(new).map(|prefix| prefix.len()).sum();
        if old.len() + new.len() > PREFIXES || bytes > PREFIX_BYTES {
            return Err(Reply::err(format!(
                "ERR a client may have at most {PREFIXES} prefixes, of {PREFIX_BYTES} bytes together"
            )));
        }
        for (at, one) in new.iter().enumerate() {
            let overlaps = |other: &&Bytes| other.starts_with(one) || one.starts_with(other);
            let known = old.iter().copied().find(overlaps).map(|it| ("an existing", it));
            let given = || new[at + 1..].iter().find(overlaps).map(|it| ("another provided", it));
            if let Some((which, other)) = known.or_else(given) {
                let [one, other] = [one, other].map(|it| String::from_utf8_lossy(it));
                return Err(Reply::err(format!(
                    "ERR Prefix '{one}' overlaps with {which} prefix '{other}'. Prefixes for a single client must not \
                     overlap."
                )));
            }
        }
        Ok(())
    }
}

impl Tracking {
    /// Its letters among the flags of CLIENT LIST.
    pub(in crate::gateway) fn letters(&self) -> String {
        let letters = [(true, 't'), (self.broken, 'R'), (self.mode == Mode::Broadcast, 'B')];
        letters.into_iter().filter(|(is, _)| *is).map(|(_, letter)| letter).collect()
    }

    /// Who hears in its place, or 0.
    pub(in crate::gateway) fn redirected(&self) -> i64 {
        self.redirect.map_or(0, |ConnId(id)| id.cast_signed())
    }
}

impl Node {
    /// CLIENT TRACKING ON | OFF.
    pub(in crate::gateway) fn client_tracking(
        &mut self,
        id: ConnId,
        args: &Args,
    ) -> Result<Reply, Reply> {
        let options = self.tracking_options(args)?;
        if args.is(2, "off") {
            self.gateway.untrack(id);
            return Ok(Reply::ok());
        }
        if !args.is(2, "on") {
            return Err(Reply::err("ERR syntax error"));
        }
        let mode = options.mode()?;
        let what = match self.conn(id).tracking.as_ref().map(|before| before.mode) {
            Some(before) if (before == Mode::Broadcast) != (mode == Mode::Broadcast) => {
                Some("BCAST mode on/off")
            }
            Some(Mode::OptIn) if mode == Mode::OptOut => Some("OPTIN/OPTOUT mode"),
            Some(Mode::OptOut) if mode == Mode::OptIn => Some("OPTIN/OPTOUT mode"),
            _ => None,
        };
        if let Some(what) = what {
            return Err(Reply::err(format!(
                "ERR You can't switch {what} before disabling tracking for this client, and then re-enabling it with \
                 a different mode."
            )));
        }
        let tracked = &mut self.gateway.tracked;
        tracked.check_prefixes(id, &options.prefixes)?;
        let all = options.prefixes.is_empty().then(Bytes::default);
        for prefix in options.prefixes.into_iter().chain(all) {
            if mode == Mode::Broadcast {
                tracked.prefixes.entry(prefix).or_default().insert(id);
            }
        }
        let tracking = self.conn(id).tracking.get_or_insert_default();
        (tracking.mode, tracking.redirect) = (mode, options.redirect);
        (tracking.noloop, tracking.broken) = (options.flags.contains("noloop"), false);
        Ok(Reply::ok())
    }

    fn tracking_options(&self, args: &Args) -> Result<Options, Reply> {
        let mut options = Options::default();
        let mut at = 3;
        while let Some(word) = args.try_get(at) {
            let value = args.try_get(at + 1);
            let flags = ["bcast", "optin", "optout", "noloop"];
            if let Some(flag) = flags.into_iter().find(|flag| args.is(at, flag)) {
                options.flags.insert(flag);
                at += 1;
                continue;
            }
            match value {
                Some(prefix) if word.eq_ignore_ascii_case(b"prefix") => {
                    options.prefixes.push(prefix.into());
                }
                Some(_) if options.redirect.is_some() && args.is(at, "redirect") => {
                    let text = "ERR A client can only redirect to a single other client";
                    return Err(Reply::err(text));
                }
                Some(id) if args.is(at, "redirect") => {
                    let id = data::integer(id).map(|id| ConnId(id.cast_unsigned()));
                    let why = "ERR value is not an integer or out of range";
                    let id = id.ok_or_else(|| Reply::err(why))?;
                    if !self.gateway.conns.contains_key(&id) {
                        return Err(Reply::err(
                            "ERR The client ID you want redirect to does not exist at this node",
                        ));
                    }
                    options.redirect = Some(id);
                }
                _ => return Err(Reply::err("ERR syntax error")),
            }
            at += 2;
        }
        Ok(options)
    }

    /// CLIENT CACHING YES | NO.
    pub(in crate::gateway) fn client_caching(
        &mut self,
        id: ConnId,
        args: &Args,
    ) -> Result<Reply, Reply> {
        let tracking = self.conn(id).tracking.as_mut().ok_or_else(|| {
            Reply::err(
                "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode \
                 enabled",
            )
        })?;
        let (word, mode, name) = match () {
            () if args.is(2, "yes") => ("YES", Mode::OptIn, "OPTIN"),
            () if args.is(2, "no") => ("NO", Mode::OptOut, "OPTOUT"),
            () => return Err(Reply::err("ERR syntax error")),
        };
        if tracking.mode != mode {
            return Err(Reply::err(format!(
                "ERR CLIENT CACHING {word} is only valid when tracking is enabled in {name} mode."
            )));
        }
        tracking.caching = true;
        Ok(Reply::ok())
    }

    /// CLIENT GETREDIR: who hears in a client's place, 0 if it does itself, -1 if nobody does.
    pub(in crate::gateway) fn redirection(&self, id: ConnId) -> i64 {
        self.gateway.conns[&id].tracking.as_ref().map_or(-1, Tracking::redirected)
    }

    /// CLIENT TRACKINGINFO.
    pub(in crate::gateway) fn tracking_info(&self, id: ConnId) -> Reply {
        let mut flags = vec!["off"];
        if let Some(tracking) = &self.gateway.conns[&id].tracking {
            let (mode, caching) = match tracking.mode {
                Mode::All => ("", ""),
                Mode::OptIn => ("optin", "caching-yes"),
                Mode::OptOut => ("optout", "caching-no"),
                Mode::Broadcast => ("bcast", ""),
            };
            flags = vec!["on", mode];
            flags.extend(tracking.caching.then_some(caching));
            flags.extend(tracking.noloop.then_some("noloop"));
            flags.extend(tracking.broken.then_some("broken_redirect"));
            flags.retain(|flag| !flag.is_empty());
        }
        let prefixes = self.gateway.tracked.prefixes_of(id).cloned().map(Reply::Bulk);
        let rows = [
            ("flags", Reply::Set(flags.into_iter().map(Reply::bulk).collect())),
            ("redirect", Reply::Int(self.redirection(id))),
            ("prefixes", Reply::Array(prefixes.collect())),
        ];
        Reply::Map(rows.into_iter().map(|(name, value)| (Reply::bulk(name), value)).collect())
    }

    /// How much is tracked, for INFO.
    pub(in crate::gateway) fn tracking_rows(&self, row: &mut dyn FnMut(&str, &dyn Display)) {
        let Tracked { readers, prefixes, .. } = &self.gateway.tracked;
        row("tracking_total_keys", &readers.len());
        row("tracking_total_items", &readers.values().map(BTreeSet::len).sum::<usize>());
        row("tracking_total_prefixes", &prefixes.len());
    }
}
