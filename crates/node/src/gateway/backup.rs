//! ATOLL BACKUP and ATOLL RESTORE: what `atoll backup` and `atoll restore` say, one command a step, so that
//! memory is bounded by what one carries. Stock clients may say it too.
//!
//! A connection makes one backup at a time; when it closes, the backup is over and its view is freed.
//!
//! And ATOLL REBUILD, by which a replica takes such a backup for itself, and ATOLL TRUST, by which it may give one.

use super::What;
use super::pump::Known;
use crate::api::ConnId;
use crate::backup::{Export, Place};
use crate::catalog::{CATALOG_GROUP, Change};
use crate::contract::Contract;
use crate::level::SEAL;
use crate::machine::CLOSED;
use crate::message::GroupId;
use crate::proposal::Operation;
use crate::restore::Load;
use crate::state::Node;
use protocol::Effects;
use stdx::{Now, WallClock};
use wire::resp::{Args, Reply};

const USAGE: &str = "ERR usage: ATOLL WITH DEADLINE <milliseconds, 1 to 3600000> | WITH ORDER key|all | CONTEXT key | \
                     WITH [R=n] [W=n] [CONTEXT=...] command | SESSION ON [ryw] [mr] [mw] [wfr] | SESSION TOKEN | \
                     SESSION FROM token | SESSION OFF | EVIDENCE ON | OFF | LAST | BACKUP BEGIN keyspace | \
                     BACKUP CHUNK seq | BACKUP END | BACKUP LOG keyspace index term tail upto | \
                     BACKUP HOLD keyspace milliseconds | BACKUP ORIGIN | \
                     RESTORE CREATE keyspace [clause ...] | RESTORE CLOSE default | RESTORE STATUS keyspace | \
                     RESTORE CHUNK|CHUNKS keyspace backup seq time part [part ...] | \
                     RESTORE WHOLE keyspace backup chunks | RESTORE OPEN keyspace | REBUILD keyspace | \
                     TRUST keyspace";

/// So many chunks may come in one command.
const CHUNKS: u64 = 64;

/// The backup that a connection makes.
#[derive(Clone, Debug)]
pub(crate) struct Begun {
    group: GroupId,
    backup: u64,
    /// Which view its head was of. Older leaders do not say.
    view: Option<Reply>,
}

impl Begun {
    /// Refuses a chunk of another view than the head.
    pub(super) fn admit(&mut self, reply: &Reply) -> Result<(), Reply> {
        if reply.field("cluster").is_some() {
            self.view = reply.field("view").cloned();
        } else if reply.field("last").is_some() && reply.field("view") != self.view.as_ref() {
            return Err(Reply::err("ERR backup: its view is gone: the leader changed as it began"));
        }
        Ok(())
    }
}

fn restorable(contract: &Contract) -> Result<(), Reply> {
    if crate::quorum::is_leaderless(contract.replication) {
        return Err(Reply::err("ERR backups cannot be restored into a keyspace over quorums yet"));
    }
    Ok(())
}

fn number(args: &Args, at: usize) -> Result<u64, Reply> {
    let text = args.try_get(at).and_then(|arg| core::str::from_utf8(arg).ok());
    text.and_then(|text| text.parse().ok())
        .ok_or_else(|| Reply::err(format!("ERR argument {at} is not a number")))
}

/// The keyspace of a partition, or itself.
fn whose(name: &str) -> &str {
    name.split('/').next().unwrap_or_default()
}

impl Node {
    /// ATOLL and its subcommands.
    pub(crate) fn atoll(
        &mut self,
        now: Now,
        id: ConnId,
        (_, args): Known,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        match args.try_get(1).unwrap_or_default().to_ascii_lowercase().as_slice() {
            b"session" => return self.session_command(id, &args),
            b"evidence" => return self.evidence_command(id, &args),
            b"rebuild" | b"trust" if args.len() == 3 => {
                return self.verdict_command(now, id, args, out);
            }
            b"backup" if args.is(2, "origin") && args.len() == 3 => {
                let origin = self.origin();
                self.conn(id).reply(&origin);
                return Ok(());
            }
            b"beaten" => return self.beaten_command(now, id, args, out),
            _ => {}
        }
        if let Some(at) = crate::quorum::addressed(&args) {
            return self.quorum_command(now, id, args, at, out);
        }
        if args.is(1, "with") {
            let set = if args.is(2, "order") { Node::with_order } else { Node::with_deadline };
            return set(self, id, &args).map(|reply| self.conn(id).reply(&reply));
        }
        let backs_up = args.is(1, "backup");
        if !backs_up && !args.is(1, "restore") {
            return Err(Reply::err(USAGE));
        }
        let within = (backs_up, args.is(2, "chunk"), args.is(2, "end"));
        if within == (true, true, false) || within == (true, false, true) {
            return self.backup_goes_on(now, id, args, out);
        }
        if args.len() < 4 {
            return Err(Reply::err(USAGE));
        }
        if !backs_up && args.is(2, "create") {
            let (name, contract) = self.declarable(&args, 3)?;
            restorable(&contract)?;
            let needed = crate::level::needed(&contract, self.holders());
            if let Some(early) = self.too_early(now, needed.or(Some(crate::level::RESTORE))) {
                return self.refresh_or(now, id, args, early, out);
            }
            let change = Change::CreateSealed { name: name.clone(), contract };
            self.announce(now, id, (name, false, change), vec![args], out);
            return Ok(());
        }
        if !backs_up && args.is(2, "close") && args.get(3) == b"default" && args.len() == 4 {
            return self.close_default(now, id, args, out);
        }
        let name = String::from_utf8_lossy(args.get(3)).into_owned();
        let opens = !backs_up && args.is(2, "open");
        let Some(group) = self.group_named(&name, opens)? else {
            return self.look_again(now, id, (&name, args), out);
        };
        if backs_up {
            self.backup_step(now, id, (group, &name), args, out)
        } else {
            self.restore_step(now, id, (group, name), &args, out)
        }
    }

    /// What tells this cluster from another of its name: the disk of each node that this one has met, and its id once
    /// it has one.
    fn origin(&self) -> Reply {
        let met = self.peers.values().map(|it| it.identity).chain([self.identity]);
        let disks = met.map(|it| (format!("disk {}", it.node), it.disk));
        let marks = disks.chain(self.cluster.nodes.cluster().map(|id| ("id".into(), id)));
        let marks = marks.map(|(name, it)| (Reply::bulk(name), Reply::bulk(format!("{it:016x}"))));
        Reply::Map(marks.collect())
    }

    /// Answered when this node knows that it is closed.
    fn close_default(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let Some(args) = self.when_fresh(now, id, (args, Some(SEAL)), out)? else { return Ok(()) };
        self.catalog().get("default").map_or(Ok(()), |it| restorable(&it.contract))?;
        let seal = Change::Seal { epoch: self.catalog().epoch };
        self.change_catalog(now, id, (args, Reply::ok()), seal, out)
    }

    /// The group of a partition, if this node knows it. Of a keyspace with several: the catalog's, if `as_a_whole`.
    fn group_named(&self, name: &str, as_a_whole: bool) -> Result<Option<GroupId>, Reply> {
        match self.catalog().named(name).filter(|(keyspace, _)| keyspace.active) {
            None => Ok(None),
            Some((_, Some(partition))) => Ok(Some(partition.group)),
            Some(_) if as_a_whole => Ok(Some(CATALOG_GROUP)),
            Some((keyspace, None)) => {
                let count = keyspace.partitions.len();
                Err(Reply::err(format!("ERR keyspace {name} has {count} partitions: say {name}/0")))
            }
        }
    }

    /// A name is not known, but this node's catalog may be behind.
    fn look_again(
        &mut self,
        now: Now,
        id: ConnId,
        (name, args): (&str, Args),
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        if core::mem::take(&mut self.conn(id).fresh) {
            return Err(Reply::err(format!("ERR no such keyspace: {name}")));
        }
        self.refresh(now, id, args, out);
        Ok(())
    }

    /// An operator says that this node's replica is wrong, or right. Answered when a rebuild has begun.
    fn verdict_command(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        if let Some(early) = self.too_early(now, Some((1, "a rebuild"))) {
            return self.refresh_or(now, id, args, early, out);
        }
        let name = String::from_utf8_lossy(args.get(2)).into_owned();
        let own = (name == "catalog").then_some(CATALOG_GROUP);
        let Some(group) = own.or(self.group_named(&name, false)?) else {
            return self.look_again(now, id, (&name, args), out);
        };
        if self.quorums.holds(group) {
            return Err(Reply::err(format!(
                "ERR {name} is over quorums: it has no leader to copy"
            )));
        }
        match args.is(1, "trust") {
            true => self.trust((group, &name), out),
            false => self.distrust(now, (group, &name), out),
        }
        .map_err(Reply::err)?;
        self.conn(id).reply(&Reply::ok());
        Ok(())
    }

    fn backup_step(
        &mut self,
        now: Now,
        id: ConnId,
        (group, name): (GroupId, &str),
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        if self.catalog().is_sealed(whose(name)) {
            return Err(crate::restore::partial());
        }
        if self.catalog().get(whose(name)).is_some_and(|it| it.reshard.is_some()) {
            return Err(Reply::err(format!(
                "TRYAGAIN keys of keyspace {} are changing hands",
                whose(name)
            )));
        }
        let export = if args.is(2, "begin") && args.len() == 4 {
            let backup = self.rng.next_u64();
            self.end_backup(id, out);
            self.conn(id).backup = Some(Begun { group, backup, view: None });
            Export::Begin { backup }
        } else if args.is(2, "log") && args.len() == 8 {
            let (index, term, tail) = (number(&args, 4)?, number(&args, 5)?, number(&args, 6)?);
            Export::Log { after: Place { index, term, tail }, upto: number(&args, 7)? }
        } else if args.is(2, "hold") && args.len() == 5 {
            if let Some(early) = self.too_early(now, Some((6, "a backup of one moment"))) {
                return self.refresh_or(now, id, args, early, out);
            }
            Export::Hold { millis: number(&args, 4)? }
        } else {
            return Err(Reply::err(USAGE));
        };
        self.relay(now, id, (group, false, Operation::Export(export)), args, out);
        Ok(())
    }

    /// CHUNK and END, of the backup that the connection has begun.
    fn backup_goes_on(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let Some(Begun { group, backup, .. }) = self.conn(id).backup else {
            return Err(Reply::err("ERR no backup was begun on this connection"));
        };
        if args.is(2, "end") {
            self.end_backup(id, out);
            self.conn(id).reply(&Reply::ok());
            return Ok(());
        }
        let export = Export::Chunk { backup, seq: number(&args, 3)? };
        self.relay(now, id, (group, false, Operation::Export(export)), args, out);
        Ok(())
    }

    fn restore_step(
        &mut self,
        now: Now,
        id: ConnId,
        (group, name): (GroupId, String),
        args: &Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let (group, write, operation) = if args.is(2, "status") && args.len() == 4 {
            (group, false, Operation::Loaded)
        } else if (args.is(2, "chunk") || args.is(2, "chunks")) && args.len() >= 8 {
            self.has_space(group, crate::Shortage::Growth)?;
            let loads = self.loads(whose(&name), args)?.into_iter();
            let parts = loads.map(|load| (group, Vec::new(), Operation::Load(load))).collect();
            self.wait(now, id, What::Relay { write: true }, vec![args.clone()]);
            self.send_parts(now, id, true, parts, out);
            return Ok(());
        } else if args.is(2, "whole") && args.len() == 6 {
            let (backup, chunks) = (number(args, 4)?, number(args, 5)?);
            (group, true, Operation::Load(Load::Whole { backup, chunks }))
        } else if args.is(2, "open") && args.len() == 4 {
            if name != whose(&name) {
                return Err(Reply::err(format!(
                    "ERR a keyspace is opened as a whole: say {}",
                    whose(&name)
                )));
            }
            (CATALOG_GROUP, true, Operation::Catalog(Box::new(Change::Open { name })))
        } else {
            return Err(Reply::err(USAGE));
        };
        self.relay(now, id, (group, write, operation), args.clone(), out);
        Ok(())
    }

    /// The chunks of a command. Each is a write of its own, and is refused should it overtake the one before.
    fn loads(&self, keyspace: &str, args: &Args) -> Result<Vec<Load>, Reply> {
        let (backup, first) = (number(args, 4)?, number(args, 5)?);
        let time = WallClock(number(args, 6)?);
        let parts: Vec<&[u8]> = args.iter().skip(7).collect();
        let chunks = parts.split(|part| part.is_empty() && args.is(2, "chunks"));
        let load = |(parts, nth): (&[&[u8]], u64)| {
            let seq = first.checked_add(nth).filter(|_| nth < CHUNKS).ok_or_else(|| {
                Reply::err(format!("ERR restore: more than {CHUNKS} chunks, or beyond the last"))
            })?;
            let bytes = parts.concat();
            let fences = self.fences_for(keyspace, seq, &bytes)?;
            Ok(Load::Chunk { backup, seq, time, fences, bytes: bytes.into() })
        };
        chunks.zip(0..).map(load).collect()
    }

    /// The fences that a chunk brings; refused if its keys are not for this keyspace.
    fn fences_for(
        &self,
        keyspace: &str,
        seq: u64,
        chunk: &[u8],
    ) -> Result<Vec<(String, u64)>, Reply> {
        let catalog = self.catalog();
        let others = catalog.iter().filter(|it| seq == 0 && it.name != keyspace);
        let mut fences: Vec<_> = others.map(|it| (it.name.clone(), it.epoch)).collect();
        let is_sealed = self.level >= SEAL.0 && catalog.is_sealed(keyspace);
        let is_foreign = |name: &str| is_sealed && name != keyspace && catalog.get(name).is_some();
        // What cannot be read is refused by the group.
        for part in data::entries(chunk).into_iter().flatten().map_while(Result::ok) {
            crate::restore::reachable(&part, is_foreign)?;
            crate::restore::countable(&part)?;
        }
        if is_sealed {
            fences.push((CLOSED.into(), catalog.epoch));
        }
        Ok(fences)
    }

    /// One request to one group, whose reply is the command's.
    fn relay(
        &mut self,
        now: Now,
        id: ConnId,
        (group, write, operation): (GroupId, bool, Operation),
        args: Args,
        out: &mut Effects<Node>,
    ) {
        self.wait(now, id, What::Relay { write }, vec![args]);
        self.send_parts(now, id, write, vec![(group, Vec::new(), operation)], out);
    }

    /// The connection's backup is over, if it has one.
    pub(crate) fn end_backup(&mut self, id: ConnId, out: &mut Effects<Node>) {
        let backup = self.gateway.conns.get_mut(&id).and_then(|conn| conn.backup.take());
        if let Some(Begun { group, backup, .. }) = backup {
            self.abandon((group, backup), out);
        }
    }
}
