//! Commands that only keyspaces over quorums take, on their way to them.

use super::plan::{inner, may_split};
use crate::api::ConnId;
use crate::gateway::{Route, What};
use crate::message::GroupId;
use crate::proposal::{Item, Operation};
use crate::state::Node;
use data::Run;
use protocol::Effects;
use stdx::Now;
use wire::resp::{Args, Reply};

impl Node {
    /// ATOLL CONTEXT key, and ATOLL WITH R=1 ... before a command: the command begins at `at`.
    pub(crate) fn quorum_command(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        at: usize,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let command = inner(&args, at);
        if command.is_empty() && args.is(1, "with") {
            return self.set_numbers(id, &args);
        }
        let words = (!command.is_empty()).then(|| data::lookup(command.name())).flatten();
        let spec = words.ok_or_else(|| Reply::err("ERR expected a command after the options"))?;
        if !data::arity_ok(spec, &command) {
            return Err(data::misused(spec, &command));
        }
        self.permit(now, id, spec, &command)?;
        // On a newcomer the replica may be yet to come: the request waits for it, as any other.
        let is_served = |group| {
            let named = self.catalog().served_by(group);
            self.quorums.holds(group)
                || named.is_some_and(|(it, _)| super::is_leaderless(it.contract.replication))
        };
        match self.route_within_space(&self.gateway.conns[&id].keyspace, spec, &command) {
            Route::One(group) if is_served(group) => {
                let write = matches!(spec.run, Run::Write(_));
                let operation = Operation::Batch(vec![Item::Command(args.clone())]);
                self.wait(now, id, What::Relay { write }, vec![args]);
                self.send_parts(now, id, write, vec![(group, Vec::new(), operation)], out);
                Ok(())
            }
            // Each part of it with the same words before it.
            Route::Many(groups, merge) if groups.iter().all(|(it, _)| is_served(*it)) => {
                may_split(&args, at)?;
                let write = matches!(spec.run, Run::Write(_));
                let share = |(group, keys): (GroupId, Vec<usize>)| {
                    let own = keys.iter().map(|at| command.get(*at));
                    let words = match keys.is_empty() {
                        true => args.clone(), // It is about all keys.
                        false => args.iter().take(at + 1).chain(own).collect(),
                    };
                    (group, keys, merge.share(&words, &[]))
                };
                let parts = groups.into_iter().map(share).collect();
                self.wait(now, id, What::Spread(merge, None), vec![command]);
                self.conn(id).busy.as_mut().expect("it waits").said = Some(Box::new(args));
                self.send_parts(now, id, write, parts, out);
                Ok(())
            }
            Route::Soon => {
                self.wait_for_catalog(now, id, vec![args]);
                Ok(())
            }
            Route::Refused(error) => Err(error),
            _ if !core::mem::take(&mut self.conn(id).fresh) => {
                self.refresh(now, id, args, out); // This node's catalog may be behind.
                Ok(())
            }
            _ => Err(Reply::err(
                "ERR R=, W= and contexts are for keys of one keyspace with REPLICATION quorum; others have one \
                 order of writes",
            )),
        }
    }
}
