//! Sessions over quorums: what a connection has written and read, as a token that goes on with it on another
//! connection, at another node, and after any restart.

use crate::api::ConnId;
use crate::contract::{self as words, Session as Chosen};
use crate::gateway::Owner;
use crate::message::GroupId;
use crate::state::Node;
use alloc::collections::BTreeMap;
use clock::Dots;
use leaderless::{Guarantees, Output, Request, Session};
use stdx::Mutant;
use wire::resp::{Args, Reply};
use wire::wire_enum;

/// The session of a connection, and what its token says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Sessions {
    /// Since ATOLL SESSION ON, or since it first met a keyspace that promises guarantees.
    Of {
        /// What it has asked for, beside what each keyspace promises.
        chosen: Chosen,
        /// What it has met, by keyspace.
        met: BTreeMap<GroupId, Session>,
    },
}
wire_enum!(Sessions, version 1 { 1 => Of { chosen, met } });

const USAGE: &str = "ERR usage: ATOLL SESSION ON [ryw] [mr] [mw] [wfr] | TOKEN | FROM token | OFF";

/// A token with more ranges for one partition was not made here.
const MOST: usize = 4096;
/// Nor one that has met more partitions, sixteen times all that there can be at once: each batch looks at them.
const MOST_MET: usize = 1 << 16;
/// Each key under way has its copy of a session's ranges. So many count as a key more.
const RANGES_A_KEY: usize = 64;

impl Sessions {
    fn new(chosen: Chosen) -> Sessions {
        Sessions::Of { chosen, met: BTreeMap::new() }
    }

    fn token(&self) -> String {
        wire::encode(self).iter().map(|byte| format!("{byte:02x}")).collect()
    }

    fn read(token: &[u8]) -> Option<Sessions> {
        let digits = |pair: &[u8]| {
            let text = core::str::from_utf8(pair).ok().filter(|text| text.len() == 2)?;
            u8::from_str_radix(text, 16).ok()
        };
        let bytes = token.chunks(2).map(digits).collect::<Option<Vec<u8>>>()?;
        let Sessions::Of { chosen, mut met } = wire::decode_all(&bytes).ok()?;
        met.retain(|_, it| it.ranges() > 0); // Or each key would pass them.
        let fits = met.len() <= MOST_MET && met.values().all(|it| it.ranges() <= MOST);
        fits.then_some(Sessions::Of { chosen, met })
    }
}

fn guarantees(of: Chosen) -> Guarantees {
    Guarantees {
        read_your_writes: of.has(Chosen::RYW),
        monotonic_reads: of.has(Chosen::MR),
        monotonic_writes: of.has(Chosen::MW),
        writes_follow_reads: of.has(Chosen::WFR),
    }
}

/// `ON`, or `ON mw wfr`.
fn chosen(args: &Args) -> Option<Chosen> {
    let all: Vec<String> = args.iter().skip(3).map(|w| String::from_utf8_lossy(w).into()).collect();
    if all.is_empty() { Some(Chosen::ALL) } else { words::guarantees(&all.join(",")).ok() }
}

impl Node {
    /// ATOLL SESSION.
    pub(crate) fn session_command(&mut self, id: ConnId, args: &Args) -> Result<(), Reply> {
        let conn = self.conn(id);
        let reply = match args.len() {
            3.. if args.is(2, "on") => {
                let wanted = chosen(args).ok_or_else(|| Reply::err(USAGE))?;
                let Sessions::Of { chosen, .. } =
                    conn.session.get_or_insert_with(|| Sessions::new(wanted));
                *chosen = wanted;
                Reply::ok()
            }
            3 if args.is(2, "off") => {
                conn.session = None;
                Reply::ok()
            }
            3 if args.is(2, "token") => match &conn.session {
                Some(sessions) => Reply::bulk(sessions.token()),
                None => return Err(Reply::err("ERR no session on this connection")),
            },
            4 if args.is(2, "from") => {
                let sessions = Sessions::read(args.get(3));
                let wrong = || Reply::err("ERR that is no token of ATOLL SESSION TOKEN");
                conn.session = Some(sessions.ok_or_else(wrong)?);
                Reply::ok()
            }
            _ => return Err(Reply::err(USAGE)),
        };
        conn.reply(&reply);
        Ok(())
    }

    /// The session that a request belongs to, if its connection has one, or its keyspace promises one.
    fn session_of(&mut self, number: u64, group: GroupId) -> Option<(Guarantees, &mut Session)> {
        let promised = self.quorums.members[&group].info.keyspace.contract.session;
        let Owner::Conn(id, _) = self.gateway.ops.get(&number)?.owner else { return None };
        let conn = self.gateway.conns.get_mut(&id)?;
        if promised != Chosen::NONE {
            conn.session.get_or_insert_with(|| Sessions::new(Chosen::NONE));
        }
        let Sessions::Of { chosen, met } = conn.session.as_mut()?;
        Some((guarantees(promised.with(*chosen)), met.entry(group).or_default()))
    }

    /// Adds to what the core is asked what the session demands, or that there is none.
    pub(super) fn within_session(&mut self, number: u64, group: GroupId, request: &mut Request) {
        match (self.session_of(number, group).is_some(), request) {
            (false, Request::Read { alone, .. }) => {
                *alone = self.level >= crate::level::DISKLESS_READS;
            }
            (true, Request::Read { floor, .. } | Request::List { floor, .. }) => {
                *floor = self.floor_of(number, group);
            }
            (true, Request::Write { after, beats, .. }) => {
                *after = self.past_of(number, group);
                beats.merge(&self.beats_of(number, group));
            }
            _ => {}
        }
    }

    /// What a read must not miss.
    fn floor_of(&mut self, number: u64, group: GroupId) -> Dots {
        let Some((has, session)) = self.session_of(number, group) else { return Dots::default() };
        let floor = session.floor(has);
        self.with_mark(number, group, floor)
    }

    /// What a session has met in another partition may have come to this one. All owners have it, who stands in has
    /// not.
    fn with_mark(&self, number: u64, group: GroupId, mut dots: Dots) -> Dots {
        let Some(mark) = self.mark_of(group) else { return dots };
        let whose = |group| self.catalog().served_by(group).map(|(keyspace, _)| &keyspace.name);
        // One that is no more may have been merged into this one.
        let is_kin =
            |other| other != group && whose(other).is_none_or(|it| Some(it) == whose(group));
        let mut met = self.met_by(number).into_iter().flatten();
        if met.any(|(other, it)| it.ranges() > 0 && is_kin(*other))
            && !self.config.planted.is(Mutant::SessionStaysBehind)
        {
            dots.insert(mark);
        }
        dots
    }

    /// Whether the session of a request has met a partition that this node has yet to hear of: that may have taken the
    /// place of any that it knows.
    pub(super) fn is_ahead_of_catalog(&self, number: u64) -> bool {
        let mut met = self.met_by(number).into_iter().flatten();
        met.any(|(group, it)| it.ranges() > 0 && self.catalog().is_to_come(*group))
    }

    /// How many keys of a request may be under way.
    pub(super) fn room_for(&self, number: u64) -> usize {
        let group = self.quorums.running[&number].group();
        let ranges = self.met_by(number).and_then(|met| met.get(&group)).map_or(0, Session::ranges);
        self.quorums.room().div_ceil(1 + ranges / RANGES_A_KEY)
    }

    fn met_by(&self, number: u64) -> Option<&BTreeMap<GroupId, Session>> {
        let Owner::Conn(id, _) = self.gateway.ops.get(&number)?.owner else { return None };
        self.gateway.conns.get(&id)?.session.as_ref().map(|Sessions::Of { met, .. }| met)
    }

    /// What comes before a write.
    fn past_of(&mut self, number: u64, group: GroupId) -> Dots {
        let ordered = self.session_of(number, group).filter(|(has, _)| has.are_ordered());
        let past = ordered.map(|(has, session)| session.past(has));
        past.map(|past| self.with_mark(number, group, past)).unwrap_or_default()
    }

    /// What a write must not lose to.
    fn beats_of(&mut self, number: u64, group: GroupId) -> Dots {
        let reads_it = self.session_of(number, group).filter(|(has, _)| has.read_your_writes);
        let beats = reads_it.map(|(has, session)| session.beats(has));
        beats.map(|beats| self.with_mark(number, group, beats)).unwrap_or_default()
    }

    /// Whether each command must know what the one before it has met.
    pub(super) fn is_ordered(&mut self, number: u64, group: GroupId) -> bool {
        self.session_of(number, group).is_some_and(|(has, _)| has.are_ordered())
    }

    /// What comes before that which it has read.
    pub(super) fn before_of(&mut self, number: u64, group: GroupId) -> Dots {
        let session = self.session_of(number, group).filter(|(has, _)| has.are_ordered());
        session.map(|(_, session)| session.before().clone()).unwrap_or_default()
    }

    /// The partition itself; with the planted bug, the first that the session has met.
    fn noted_as(&self, number: u64, group: GroupId) -> GroupId {
        let met = self.met_by(number).filter(|_| self.config.planted.is(Mutant::SessionAstray));
        met.and_then(|met| met.keys().next().copied()).unwrap_or(group)
    }

    /// The core has answered a request of a session.
    pub(super) fn session_goes_on(&mut self, number: u64, group: GroupId, output: &Output) {
        let of = self.noted_as(number, group);
        let Some((_, session)) = self.session_of(number, of) else { return };
        match output {
            Output::Read { known, .. } => session.read(known),
            Output::Written { dot, seen, .. } => session.wrote(*dot, seen),
            Output::Listed { seen, after, .. } => session.listed(seen, after),
            Output::Failed { .. } => {}
        }
    }
}
