//! Takes queued commands and turns them into answers made here or requests to groups.

use super::batch::Pipeline;
use super::route::Route;
use super::stats::End;
use super::tracking::{Tracking, keys_in};
use super::{Busy, Conn, Gateway, Owner, Part, What};
use crate::api::{ConnId, Output};
use crate::catalog::CATALOG_GROUP;
use crate::contract::keyspace_of;
use crate::evidence::Evidence;
use crate::level::Early;
use crate::message::GroupId;
use crate::proposal::Operation;
use crate::state::Node;
use data::{Context, Db, Run, Spec};
use protocol::Effects;
use stdx::{Duration, Instant, Now};
use wire::resp::{Args, Reply};

/// A valid command and how to execute it.
pub(crate) type Known = (&'static Spec, Args);

impl Node {
    /// A client connected.
    pub(crate) fn open(&mut self, now: Now, id: ConnId, address: String) {
        self.gateway.counters.connections += 1;
        self.note_if_early(id);
        let conn = Conn {
            address,
            opened: now.mono,
            version: Default::default(),
            keyspace: "default".into(),
            authenticated: self.lets_anybody_in(),
            user: crate::user::DEFAULT.into(),
            name: String::new(),
            library: Default::default(),
            last: String::new(),
            begun: false,
            erred: None,
            multi: None,
            watches: Default::default(),
            session: None,
            numbers: Default::default(),
            evidence: None,
            backup: None,
            is_unconfirmed: false,
            is_notified: false,
            tracking: None,
            listens: Default::default(),
            listens_bytes: 0,
            queue: Default::default(),
            received: 0,
            shown: 0,
            is_ordered_by_key: self.config.clients.is_ordered_by_key,
            ahead: Default::default(),
            ahead_bytes: 0,
            was_stale: false,
            overtaken: None,
            busy: None,
            fresh: false,
            muted: Default::default(),
            read_here: false,
            timeout: None,
            requeued: None,
            limit: None,
            blocked: None,
            closing: false,
            hang_up: self.config.clients.hang_up,
            is_stranger: false,
            ended: false,
            given: 0,
            reported: None,
            out: Vec::new(),
            spliced: Vec::new(),
            answered: 0,
        };
        self.gateway.ready.extend((!conn.authenticated).then_some(id));
        self.gateway.conns.insert(id, conn);
    }

    /// A client is gone: what it asked for may still happen, but nobody waits for it.
    pub(crate) fn closed(&mut self, id: ConnId, out: &mut Effects<Node>) {
        self.end_backup(id, out);
        if let Some(busy) = self.release(id) {
            for number in busy.parts.iter().filter_map(|part| part.op) {
                self.forget(number);
            }
        }
        self.gateway.unlisten(id);
        self.gateway.untrack(id);
        self.gateway.early.remove(&id);
        self.gateway.conns.remove(&id);
    }

    /// A client sent commands.
    pub(crate) fn commands(&mut self, id: ConnId, commands: Vec<Args>) {
        let Some(conn) = self.gateway.conns.get_mut(&id) else { return };
        conn.received += commands.len() as u64;
        if conn.queue.is_empty() {
            conn.queue = commands.into();
        } else {
            conn.queue.extend(commands);
        }
        self.gateway.ready.push_back(id);
    }

    /// A client has read what it was given.
    pub(crate) fn written(&mut self, id: ConnId) {
        if let Some(conn) = self.gateway.conns.get_mut(&id) {
            conn.written();
            self.gateway.ready.push_back(id);
        }
    }

    /// Serves every connection that has something to do.
    pub(crate) fn pump_all(&mut self, now: Now, out: &mut Effects<Node>) {
        while let Some(id) = self.gateway.ready.pop_front() {
            self.pump(now, id, out);
            self.settle(now, out);
        }
    }

    fn pump(&mut self, now: Now, id: ConnId, out: &mut Effects<Node>) {
        loop {
            let Some(conn) = self.gateway.conns.get_mut(&id) else { return };
            while conn.busy.is_none() && (conn.closing || !conn.behind()) && conn.catches_up() {}
            if conn.busy.is_some() || conn.closing || conn.behind() {
                break;
            }
            if self.gateway.pause.is_some_and(|pause| self.is_held(pause, id)) {
                let conn = self.conn(id);
                conn.closing |= conn.ended;
                break;
            }
            if self.waits_to_publish(id) {
                break;
            }
            let conn = self.gateway.conns.get_mut(&id).expect("looked at it");
            let Some(args) = conn.queue.pop_front() else { break };
            let queued = conn.queue.len();
            conn.limit = conn.requeued.take();
            if conn.muted == super::Muted::Next {
                conn.muted = super::Muted::This;
            }
            (conn.begun, conn.erred) = (false, None);
            conn.last.clear();
            let noted = self.gateway.slow.is_thorough().then(|| args.clone());
            let taken = self.take(now, id, args, out);
            let Gateway { conns, stats, .. } = &mut self.gateway;
            let conn = conns.get_mut(&id).expect("still open");
            conn.fresh &= conn.queue.len() > queued; // Only for a command that is taken anew.
            conn.tell_if_stranger(id, out); // The next may be RESET.
            if let Err(error) = &taken {
                conn.refused(error);
            }
            if conn.busy.is_none() && (conn.begun || taken.is_err()) {
                let end = if conn.begun { End::Done(Duration::ZERO) } else { End::Rejected };
                stats.count(&conn.last, end, conn.erred.take().as_deref());
            }
            if conn.busy.is_none() && conn.multi.is_none() && !conn.last.starts_with("client") {
                conn.tracking.iter_mut().for_each(Tracking::over);
            }
            if let Some(args) = noted {
                self.time_local(now, id, &args);
            }
            self.leave(now, out); // It may have killed a client that waited, and the next may push.
        }
        let conn = self.gateway.conns.get_mut(&id).expect("still open");
        if conn.queue.is_empty() {
            conn.queue = Default::default(); // The next commands bring their own.
        }
        self.gateway.counters.commands += conn.answered as u64;
        conn.tell_if_stranger(id, out);
        conn.is_notified = false;
        conn.flush(id, out);
        if conn.closing && conn.busy.is_none() {
            out.output_early(Output::Close { conn: id, flush: true }); // Everything before was handed over.
            self.closed(id, out);
        }
    }

    /// Takes one command: answers it, queues it in a transaction, or sends it with those that follow.
    fn take(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let Some(spec) = data::lookup(args.name()) else {
            // Any page in a browser can post to this port, and the lines of its body would be commands.
            self.conn(id).closing |= args.is(0, "post") || args.is(0, "host:");
            return Err(data::unknown(&args));
        };
        let conn = self.gateway.conns.get_mut(&id).expect("pumped");
        conn.last.push_str(spec.name);
        if let Some(sub) = args.try_get(1).and_then(|name| data::subcommand(spec, name)) {
            conn.last.extend(["|", sub.name]);
        }
        if !data::arity_ok(spec, &args) {
            return Err(data::misused(spec, &args));
        }
        let is_in = conn.authenticated || matches!(spec.name, "auth" | "hello" | "quit" | "reset");
        let unknown = || Err(Reply::err("NOAUTH Authentication required."));
        if !is_in && !self.gateway.early.contains_key(&id) {
            return unknown();
        }
        let Some(args) = self.once_informed(now, id, (spec, args), out) else { return Ok(()) };
        if !is_in {
            return unknown();
        }
        if self.catalog().has_users() {
            self.permit(now, id, spec, &args)?;
        }
        let conn = self.conn(id);
        conn.only_listens(spec, &args)?;
        if spec.level > self.level
            && let Some(early) = self.too_early(now, Some((spec.level, &spec.name.to_uppercase())))
        {
            return self.refresh_or(now, id, args, early, out);
        }
        self.tell_monitors(now, id, spec, &args);
        let conn = self.conn(id);
        if conn.multi.is_some() && conn.queues(spec) {
            let (meant, text) = self.with_text((spec, args.clone()));
            return self.conn(id).enqueue((spec, args), super::client::changes(meant, &text));
        }
        conn.begun = true;
        if spec.name.starts_with("evalsha") && self.gateway.scripts.find(args.get(1)).is_none() {
            return Err(data::script::unknown());
        }
        if self.lacks_function(spec.name, &args) {
            return self.find_function(now, id, args, out);
        }
        match spec.run {
            Run::Gateway => self.local(now, id, (spec, args), out),
            Run::Read(_) | Run::Write(_) => self.dispatch(now, id, (spec, args), out),
        }
    }

    /// Sends a data command on its way, together with the commands behind it that may travel with it.
    fn dispatch(
        &mut self,
        now: Now,
        id: ConnId,
        (spec, args): Known,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let conn = &self.gateway.conns[&id];
        if !conn.fresh && self.names_unknown(spec, &args) && !self.is_fenced(&conn.keyspace) {
            self.refresh(now, id, args, out);
            return Ok(());
        }
        match self.route_within_space(&conn.keyspace, spec, &args) {
            Route::Refused(_) if data::may_wait(spec, &args) && self.is_being_declared(&args) => {
                self.wait_for_catalog(now, id, vec![args]);
                Ok(())
            }
            Route::Soon => {
                self.wait_for_catalog(now, id, vec![args]);
                Ok(())
            }
            Route::Refused(error) => Err(error),
            Route::Undeclared(name) => self.undeclared(now, id, name, (spec, args), out),
            Route::Pure(name) => {
                self.mix(now, id, name, vec![args], out);
                Ok(())
            }
            // No group can tell that a keyspace is missing.
            Route::Many(..) if spec.name == "flushall" && !conn.fresh => {
                self.refresh(now, id, args, out);
                Ok(())
            }
            Route::Many(groups, merge) => {
                self.spread(now, id, (spec, args), (groups, merge), out);
                Ok(())
            }
            Route::One(group) if data::may_wait(spec, &args) && !self.quorums.holds(group) => {
                self.track(id, keys_in(group, &args));
                self.block(now, id, group, args, out)
            }
            Route::One(group) => {
                let batch = self.gather(now, (id, group), (spec, args));
                let Some(Pipeline { commands, items, write, only }) =
                    self.deal(now, (id, group), batch, out)
                else {
                    return Ok(());
                };
                let operation = Operation::Batch(items);
                self.track(id, commands.iter().flat_map(|args| keys_in(group, args)));
                self.wait(now, id, What::Batch(only), commands);
                self.send_parts(now, id, write, vec![(group, Vec::new(), operation)], out);
                Ok(())
            }
        }
    }

    /// Whether the groups of the selected keyspace hear of each that is declared.
    pub(super) fn is_fenced(&self, selected: &str) -> bool {
        selected == "default" || !self.catalog().is_pure(selected)
    }

    /// Where a command goes, unless the disks there have no room for it.
    #[inline]
    pub(crate) fn route_within_space(&self, keyspace: &str, spec: &Spec, args: &Args) -> Route {
        let route = self.route_of(keyspace, spec, args);
        let checked = match &route {
            Route::One(group) => self.has_space_for(*group, spec, args),
            Route::Many(groups, _) => {
                groups.iter().try_for_each(|it| self.has_space_for(it.0, spec, args))
            }
            _ => Ok(()),
        };
        checked.map_or_else(Route::Refused, |()| route)
    }

    /// A command for a `db<number>` that nobody has declared, as far as this node knows.
    fn undeclared(
        &mut self,
        now: Now,
        id: ConnId,
        name: String,
        (spec, args): Known,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let is_elsewhere =
            |key| keyspace_of(key).is_some_and(|it| self.catalog().get(it).is_some());
        // Who waits does so in the state of a group, and only that tells a script what it may touch.
        if matches!(spec.run, Run::Write(_))
            || data::may_wait(spec, &args)
            || spec.group == data::Group::Scripting
            || !spec.is_etcd() && data::command_keys(&args).any(is_elsewhere)
        {
            self.declare(now, id, (name, None), vec![args], out);
            return Ok(());
        }
        let seed = self.rng.next_u64();
        let conn = self.gateway.conns.get_mut(&id).expect("pumped");
        if core::mem::take(&mut conn.fresh) {
            // The newest catalog does not know it either: it is empty. etcd's revisions begin at 1.
            let cx = Context { now_ms: now.wall.millis(), seed, index: 1, ..Context::default() };
            let (_, args) = self.with_text((spec, args));
            let reply = data::read(&Db::default(), cx, &args).expect("nothing is due in nothing");
            self.track(id, keys_in(CATALOG_GROUP, &args)); // Its first key changes the catalog.
            self.conn(id).reply(&reply);
            self.confirm(id);
            return Ok(());
        }
        self.refresh(now, id, args, out);
        Ok(())
    }

    /// Asks for the newest catalog, then takes the command anew.
    pub(crate) fn refresh(&mut self, now: Now, id: ConnId, args: Args, out: &mut Effects<Node>) {
        self.refresh_all(now, id, vec![args], out);
    }

    /// Gives a command back once the newest catalog is known here and has the level that it needs; until then it waits.
    pub(super) fn when_fresh(
        &mut self,
        now: Now,
        id: ConnId,
        (args, needed): (Args, Option<(u16, &str)>),
        out: &mut Effects<Node>,
    ) -> Result<Option<Args>, Reply> {
        if let Some(early) = self.too_early(now, needed) {
            return self.refresh_or(now, id, args, early, out).map(|()| None);
        }
        if core::mem::take(&mut self.conn(id).fresh) {
            return Ok(Some(args));
        }
        self.refresh(now, id, args, out);
        Ok(None)
    }

    /// A command that the catalog known here does not allow yet: refused once the newest does not either.
    pub(crate) fn refresh_or(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        early: Early,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let fresh = core::mem::take(&mut self.conn(id).fresh);
        match early {
            Early::Soon(level) => {
                self.wait(now, id, What::Level(level), vec![args]);
                self.gateway.waiting.insert(id);
            }
            Early::Refused(reason) if fresh => return Err(Reply::err(reason)),
            Early::Refused(_) => self.refresh(now, id, args, out),
        }
        Ok(())
    }

    /// The connection now waits, until its deadline.
    pub(crate) fn wait(&mut self, now: Now, id: ConnId, what: What, commands: Vec<Args>) {
        let conn = self.gateway.conns.get_mut(&id).expect("pumped");
        conn.fresh = false;
        conn.evidence.iter_mut().for_each(Evidence::begin);
        let whole = conn.timeout.unwrap_or(self.config.request_timeout);
        let deadline = conn.limit.take().unwrap_or(now.mono + whole);
        assert!(conn.busy.is_none(), "a connection waits for one thing at a time");
        conn.busy =
            Some(Busy { what, commands, said: None, parts: Vec::new(), since: now.mono, deadline });
        self.gateway.deadlines.insert((deadline, id));
        if conn.ended {
            self.lose_patience(id);
        }
        self.arm_deadlines();
    }

    /// Makes the requests that the connection waits for.
    pub(crate) fn send_parts(
        &mut self,
        now: Now,
        id: ConnId,
        write: bool,
        parts: Vec<(GroupId, Vec<usize>, Operation)>,
        out: &mut Effects<Node>,
    ) {
        self.send_each(now, id, |_| write, parts, out);
    }

    /// The same, where only some of them write.
    pub(super) fn send_each(
        &mut self,
        now: Now,
        id: ConnId,
        writes: impl Fn(usize) -> bool,
        parts: Vec<(GroupId, Vec<usize>, Operation)>,
        out: &mut Effects<Node>,
    ) {
        let busy = self.gateway.conns.get_mut(&id).and_then(|conn| conn.busy.as_mut());
        let busy = busy.expect("it waits already");
        // All parts exist before the first is sent, since an answer may come at once.
        busy.parts = parts.iter().map(|(to, keys, _)| Part::unsent(*to, keys.clone())).collect();
        for (i, (group, _, operation)) in parts.into_iter().enumerate() {
            let owner = Owner::Conn(id, i);
            let operation = self.with_index(id, group, self.with_caller(id, group, operation));
            let number = self.request(now, group, (owner, writes(i), operation), out);
            let Some(conn) = self.gateway.conns.get_mut(&id) else { return };
            match conn.busy.as_mut().and_then(|busy| busy.parts.get_mut(i)) {
                Some(part) if part.op == Some(0) => part.op = Some(number),
                Some(_) => {} // Answered already.
                // An answer at once has made the others needless.
                None => _ = self.forget(number),
            }
        }
    }
}

impl Conn {
    fn tell_if_stranger(&mut self, id: ConnId, out: &mut Effects<Node>) {
        if self.is_stranger == self.authenticated {
            self.is_stranger = !self.authenticated;
            out.output_early(Output::Stranger { conn: id, is: self.is_stranger }); // It promises nothing.
        }
    }

    /// An error reply; within MULTI it also spoils the transaction.
    fn refused(&mut self, error: &Reply) {
        self.fresh = false;
        if let Some(multi) = &mut self.multi {
            multi.broken = true;
        }
        self.reply(error);
    }

    /// An error in place of what commands were waiting for. A failed EXEC ends its transaction.
    pub(crate) fn failed(&mut self, args: &Args, error: &Reply) {
        if args.is(0, "exec") {
            self.multi = None;
            self.watches.clear();
        }
        self.refused(error);
    }

    /// Puts commands back to the front of the queue.
    pub(crate) fn requeue(&mut self, commands: Vec<Args>, deadline: Option<Instant>) {
        self.requeued = deadline;
        for args in commands.into_iter().rev() {
            self.queue.push_front(args);
        }
    }
}
