//! KEYSPACE, and connections that wait for the catalog. The catalog's leader does the rest (`declare`).

use super::pump::Known;
use super::route::Route;
use super::{Busy, What};
use crate::api::ConnId;
use crate::catalog::{CATALOG_GROUP, Change, Keyspace};
use crate::contract::{self, Contract};
use crate::proposal::Operation;
use crate::state::Node;
use protocol::Effects;
use stdx::{Instant, Now};
use wire::resp::{Args, Reply};

impl Node {
    /// KEYSPACE CREATE | ALTER | DROP | MOVE | LEADER | REWIND | SPLIT | MERGE | PLACE | TOP | LIST | SHOW | EXPLAIN.
    pub(crate) fn keyspace(
        &mut self,
        now: Now,
        id: ConnId,
        (spec, args): Known,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let fresh = self.gateway.conns[&id].fresh;
        if args.is(1, "create") && args.len() >= 3 {
            let (name, contract) = self.declarable(&args, 2)?;
            let needed = crate::level::needed(&contract, self.holders());
            if let Some(early) = self.too_early(now, needed) {
                return self.refresh_or(now, id, args, early, out);
            }
            self.declare(now, id, (name, Some(contract)), vec![args], out);
            return Ok(());
        }
        if args.is(1, "move") && args.len() >= 4 {
            return self.move_keyspace(now, id, args, out);
        }
        if args.is(1, "leader") && args.is(3, "to") && args.len() == 5 {
            return self.choose_leader(now, id, args, out);
        }
        if args.is(1, "rewind") && args.len() == 3 {
            return self.rewind_keyspace(now, id, args, out);
        }
        if args.is(1, "drop") && (args.len() == 3 || args.is(3, "without") && args.len() > 4) {
            return self.drop_keyspace(now, id, args, out);
        }
        if (args.is(1, "split") || args.is(1, "merge") || args.is(1, "place")) && args.len() >= 4 {
            return self.cut_keyspace(now, id, args, out);
        }
        if args.is(1, "alter") && args.len() >= 4 {
            return self.alter_keyspace(now, id, args, out);
        }
        if args.is(1, "top") && args.len() == 2 {
            let reply = self.top(now);
            self.conn(id).reply(&reply);
            return Ok(());
        }
        let lists = args.is(1, "list") && args.len() == 2;
        let shows = args.is(1, "show") && args.len() == 3;
        let explains = args.is(1, "explain") && matches!(args.len(), 3 | 4);
        if !lists && !shows && !explains {
            return Err(Reply::err(format!(
                "ERR usage: {} CREATE name [clause ...] | ALTER name clause ... [DRYRUN] | \
                 DROP name [WITHOUT node[,node ...]] | \
                 MOVE name TO node[,node ...] [DRYRUN] | MOVE name CANCEL | SPLIT name AT key | MERGE name AT key | \
                 PLACE name prefix=partition | LEADER name TO node | REWIND name | TOP | LIST | SHOW name | \
                 EXPLAIN name [node,node|node ...]",
                spec.name.to_uppercase()
            )));
        }
        if !fresh {
            self.refresh(now, id, args, out);
            return Ok(());
        }
        let reply = if lists {
            let name = |k: &Keyspace| Reply::bulk(k.name.as_bytes());
            Reply::Array(self.catalog().iter().filter(|k| k.active).map(name).collect())
        } else if explains {
            self.explain(&text(args.get(2)), args.try_get(3).map(text).as_deref())
        } else {
            self.show(now, &text(args.get(2)), self.gateway.conns[&id].is_unconfirmed)
        };
        let conn = self.gateway.conns.get_mut(&id).expect("pumped");
        conn.fresh = false;
        conn.reply(&reply);
        Ok(())
    }

    /// Declares a keyspace on behalf of a connection: by KEYSPACE CREATE, or implicitly (no contract given)
    /// because something is about to be written there.
    pub(crate) fn declare(
        &mut self,
        now: Now,
        id: ConnId,
        (name, contract): (String, Option<Contract>),
        commands: Vec<Args>,
        out: &mut Effects<Node>,
    ) {
        let implicit = contract.is_none();
        let contract = contract.unwrap_or_else(|| Contract::standard(self.holders()));
        let name_again = name.clone();
        // A `db<number>` is there to hold anything.
        let change = if implicit || self.level() == 0 {
            Change::Create { name: name_again, contract }
        } else {
            Change::CreatePure { name: name_again, contract }
        };
        self.announce(now, id, (name, implicit, change), commands, out);
    }

    /// The catalog must hear something before commands can go where `route` says; then they are taken anew.
    pub(crate) fn tell_catalog(
        &mut self,
        now: Now,
        id: ConnId,
        route: Route,
        commands: Vec<Args>,
        out: &mut Effects<Node>,
    ) {
        match route {
            Route::Undeclared(name) => self.declare(now, id, (name, None), commands, out),
            Route::Pure(name) => self.mix(now, id, name, commands, out),
            Route::Soon => self.wait_for_catalog(now, id, commands),
            Route::One(_) | Route::Many(..) | Route::Refused(_) => {}
        }
    }

    /// Has the catalog know that the keyspace will hold keys with prefixes of others, then takes the commands anew.
    pub(crate) fn mix(
        &mut self,
        now: Now,
        id: ConnId,
        name: String,
        commands: Vec<Args>,
        out: &mut Effects<Node>,
    ) {
        let change = Change::Mix { name: name.clone() };
        self.announce(now, id, (name, true, change), commands, out);
    }

    /// Asks the catalog to announce a keyspace, and waits for its fate.
    pub(crate) fn announce(
        &mut self,
        now: Now,
        id: ConnId,
        (name, implicit, change): (String, bool, Change),
        commands: Vec<Args>,
        out: &mut Effects<Node>,
    ) {
        if !implicit && self.catalog().hides_keys() && self.catalog().get(&name).is_none() {
            // Once it is announced keys with its prefix wait for the count, and that for the whole copy.
            return self.wait_for_catalog(now, id, commands);
        }
        let silent = self.silent_nodes(now);
        if let Some(lost) = self.catalog().stands_in_the_way(&name, &silent) {
            if !self.gateway.conns[&id].fresh {
                return self.refresh_all(now, id, commands, out); // It may have been dropped.
            }
            let refusal = Reply::err(format!(
                "CLUSTERDOWN no quorum: keyspace {lost} may have keys that begin with `{name}:`, and cannot be asked"
            ));
            commands.iter().for_each(|args| self.conn(id).failed(args, &refusal));
            return self.gateway.ready.push_back(id);
        }
        let change = match silent {
            silent if silent.is_empty() || self.level < crate::level::CREATE_WITHOUT => change,
            silent => change.without(silent),
        };
        self.wait(now, id, What::Announce { name, implicit }, commands);
        let parts = vec![(CATALOG_GROUP, Vec::new(), Operation::Catalog(Box::new(change)))];
        self.send_parts(now, id, true, parts, out);
    }

    /// A name and a contract's clauses, from argument `at` on, that this cluster can serve. A backup may bring a
    /// `db<number>`.
    pub(crate) fn declarable(&self, args: &Args, at: usize) -> Result<(String, Contract), Reply> {
        let name = text(args.get(at));
        if !(args.is(1, "restore") && contract::is_numbered(&name)) {
            contract::check_name(&name).map_err(|e| Reply::err(format!("ERR {e}")))?;
        }
        let words: Vec<&[u8]> = args.iter().skip(at + 1).collect();
        let members = self.holders();
        let contract = contract::parse(&words, members)
            .and_then(|contract| contract::built(&contract, members).map(|()| contract))
            .map_err(|e| Reply::err(format!("ERR {e}")))?;
        if !args.is(1, "restore") {
            contract.has_only_names().map_err(|why| Reply::err(format!("ERR {why}")))?;
        }
        Ok((name, contract))
    }

    /// The catalog has answered an announcement.
    pub(crate) fn announced(
        &mut self,
        now: Now,
        id: ConnId,
        (name, implicit): (String, bool),
        busy: Busy,
        out: &mut Effects<Node>,
    ) {
        let took = self.took(now, id, &busy);
        let Busy { commands, parts, deadline, .. } = busy;
        let reply = parts.into_iter().next().and_then(|part| part.replies.into_iter().next());
        self.conn(id).limit = Some(deadline);
        match reply {
            Some(Reply::Int(epoch)) => {
                let epoch = epoch.unsigned_abs();
                self.wait(now, id, What::Decide { name, epoch, implicit }, commands);
                self.gateway.waiting.insert(id);
                self.wake_waiting(now);
            }
            // Somebody else was faster: wait until this node knows, then go on.
            Some(Reply::Error(text)) if implicit && text.contains("exists") => {
                self.refresh_again(now, (id, deadline), commands, out);
            }
            // Mixed from now on.
            Some(Reply::Simple(_)) if implicit => {
                self.refresh_again(now, (id, deadline), commands, out);
            }
            reply => {
                let reply = reply.unwrap_or_else(|| Reply::err("ERR no answer from the catalog"));
                commands.iter().for_each(|args| self.fail(id, args, took, &reply));
                self.gateway.ready.push_back(id);
            }
        }
    }

    fn refresh_again(
        &mut self,
        now: Now,
        (id, deadline): (ConnId, Instant),
        commands: Vec<Args>,
        out: &mut Effects<Node>,
    ) {
        self.conn(id).limit = Some(deadline);
        self.refresh_all(now, id, commands, out);
    }

    /// Takes commands anew once the newest catalog is known here.
    pub(super) fn refresh_all(
        &mut self,
        now: Now,
        id: ConnId,
        commands: Vec<Args>,
        out: &mut Effects<Node>,
    ) {
        self.wait(now, id, What::Refresh, commands);
        let parts = vec![(CATALOG_GROUP, Vec::new(), Operation::Barrier)];
        self.send_parts(now, id, false, parts, out);
    }

    /// The catalog has moved: replicas are created, waiting connections go on, declarations are driven.
    pub(crate) fn catalog_changed(&mut self, now: Now, out: &mut Effects<Node>) {
        self.adopt_level(now, out);
        self.follow_nodes(now, out);
        self.follow_moves(now, out);
        self.follow_keyspaces(now, out);
        self.save_users(out);
        self.follow_users(out);
        self.admit_anew(out);
        self.follow_keys();
        self.gateway.notified = self.catalog().notified();
        self.create_replicas(now, out);
        self.follow_owners(now, out);
        self.create_quorums(now, out);
        self.wake_waiting(now);
        self.spread_all_anew(now, out);
        self.drive_reshards(now, out);
        self.drive_declarations(now, out);
        self.drive_moves(now, out);
        self.drive_nodes(now, out);
        self.drive_repairs(now, out);
    }

    /// Connections whose wait for the catalog is over.
    pub(crate) fn wake_waiting(&mut self, now: Now) {
        let waiting: Vec<ConnId> = self.gateway.waiting.iter().copied().collect();
        for id in waiting {
            let conn = &self.gateway.conns[&id];
            let busy = conn.busy.as_ref().expect("a waiting connection waits for something");
            let verdict = match &busy.what {
                What::Epoch { epoch, .. } => (self.catalog().epoch >= *epoch).then_some(Ok(None)),
                What::Level(level) => (self.level >= *level).then_some(Ok(None)),
                What::Gone { name, epoch } => {
                    let is_renewed = |it: &Keyspace| name == "default" && !it.active;
                    let there = self
                        .catalog()
                        .get(name)
                        .is_some_and(|it| it.epoch == *epoch || is_renewed(it));
                    (!there && self.catalog().epoch > *epoch).then_some(Ok(Some(false)))
                }
                What::Known { epoch, .. } => {
                    (self.catalog().epoch >= *epoch).then_some(Ok(Some(false)))
                }
                What::Decide { name, epoch, implicit } => {
                    self.fate(name, *epoch, *implicit).map(|fate| fate.map(|()| Some(*implicit)))
                }
                _ => None,
            };
            let Some(verdict) = verdict else { continue };
            let busy = self.release(id).expect("just seen");
            let took = self.took(now, id, &busy);
            let conn = self.gateway.conns.get_mut(&id).expect("just seen");
            match verdict {
                Ok(None | Some(true)) => {
                    conn.fresh = matches!(busy.what, What::Epoch { fresh: true, .. });
                    conn.requeue(busy.commands, Some(busy.deadline));
                }
                Ok(Some(false)) => {
                    match &busy.what {
                        What::Known { reply, .. } => conn.reply(reply),
                        _ => conn.reply(&Reply::ok()),
                    }
                    self.count_reply(id, &busy.commands[0], took);
                }
                Err(refusal) => {
                    busy.commands.iter().for_each(|args| self.fail(id, args, took, &refusal));
                }
            }
            self.gateway.ready.push_back(id);
        }
    }

    /// What became of a declaration, as far as this node knows.
    fn fate(&self, name: &str, epoch: u64, implicit: bool) -> Option<Result<(), Reply>> {
        if let Some(keyspace) = self.catalog().get(name)
            && keyspace.epoch >= epoch
        {
            // A node that catches up may have passed over a refusal, and see what another has declared since.
            let is_own = keyspace.epoch == epoch || implicit;
            let unsure = || {
                let what = "was changed or declared anew meanwhile: see KEYSPACE SHOW";
                Reply::err(format!("UNKNOWN outcome: keyspace {name} {what}"))
            };
            return keyspace.active.then(|| is_own.then_some(()).ok_or_else(unsure));
        }
        let refusal = self.catalog().refusal(name)?;
        (refusal.epoch == epoch).then(|| {
            Err(Reply::err(format!(
                "ERR keyspace {name} is refused: {} keys of keyspace {} begin with `{name}:` and would become \
                 unreachable; rename or delete them first",
                refusal.keys, refusal.holder
            )))
        })
    }
}

pub(super) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
