//! KEYSPACE DROP and KEYSPACE ALTER.

use super::keyspace::text;
use super::{Busy, Owner, What};
use crate::api::ConnId;
use crate::catalog::{CATALOG_GROUP, Change, Served};
use crate::contract;
use crate::machine::LIFTED;
use crate::message::GroupId;
use crate::proposal::{Operation, Outcome};
use crate::state::Node;
use protocol::Effects;
use stdx::{NodeId, Now};
use wire::resp::{Args, Reply};

impl Node {
    /// DROP name [WITHOUT node[,node ...]]: answered once nobody can read or write there any more.
    pub(super) fn drop_keyspace(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let is_forced = args.len() > 3;
        let needed = if is_forced { crate::level::DROP_WITHOUT } else { crate::level::DROP };
        // What kind of keyspace it is decides who must be there.
        let Some(args) = self.when_fresh(now, id, (args, Some(needed)), out)? else {
            return Ok(());
        };
        let name = text(args.get(2));
        let lost = if is_forced { self.lost_nodes(now, &args)? } else { Vec::new() };
        let change = self.drop_of(now, &name, lost)?;
        self.wait(now, id, What::Drop { name }, vec![args]);
        let parts = vec![(CATALOG_GROUP, Vec::new(), Operation::Catalog(Box::new(change)))];
        self.send_parts(now, id, true, parts, out);
        Ok(())
    }

    /// Those that could take replicas, if they answered.
    pub(super) fn silent_nodes(&self, now: Now) -> Vec<NodeId> {
        let others = self.catalog().nodes().iter().copied().filter(|it| *it != self.identity.node);
        others.filter(|node| !self.answers(now, *node)).collect()
    }

    /// Those after WITHOUT, unless this node knows better, or nothing.
    fn lost_nodes(&self, now: Now, args: &Args) -> Result<Vec<NodeId>, Reply> {
        let lost = |node: NodeId| match self.cluster.nodes.get(node) {
            None if self.cluster.nodes.is_gone(node) => Ok(node),
            None => Err(Reply::err(format!("ERR no node {node} in this cluster"))),
            Some(_) if self.is_there(now, node)? => Err(Reply::err(format!(
                "ERR node {node} is up: name only nodes that are lost for good"
            ))),
            Some(_) => Ok(node),
        };
        super::moving::named_nodes(args, 4..args.len())?.into_iter().map(lost).collect()
    }

    /// The catalog has answered by an epoch, and what follows it is waited for here.
    pub(super) fn known_since(
        &mut self,
        now: Now,
        id: ConnId,
        busy: Busy,
        then: impl FnOnce(u64) -> What,
    ) {
        let took = self.took(now, id, &busy);
        let Busy { commands, parts, deadline, .. } = busy;
        let conn = self.conn(id);
        conn.limit = Some(deadline);
        match parts.into_iter().next().and_then(|part| part.replies.into_iter().next()) {
            Some(Reply::Int(epoch)) => {
                let epoch = epoch.unsigned_abs();
                self.wait(now, id, then(epoch), commands);
                self.gateway.waiting.insert(id);
                self.wake_waiting(now);
            }
            reply => {
                let reply = reply.unwrap_or_else(|| Reply::err("ERR no answer from the catalog"));
                conn.limit = None;
                conn.reply(&reply);
                self.count_reply(id, &commands[0], took);
                self.gateway.ready.push_back(id);
            }
        }
    }

    /// ALTER name clause ... [DRYRUN]
    pub(super) fn alter_keyspace(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let Some(args) = self.when_fresh(now, id, (args, Some(crate::level::ALTER)), out)? else {
            return Ok(());
        };
        let name = text(args.get(2));
        let Some(keyspace) = self.catalog().get(&name) else {
            return Err(Reply::err(format!("ERR no such keyspace: {name}")));
        };
        let preview = args.is(args.len() - 1, "dryrun");
        let words: Vec<&[u8]> =
            args.iter().take(args.len() - usize::from(preview)).skip(3).collect();
        let contract = contract::alter(&keyspace.contract, &words, self.holders())
            .map_err(|error| Reply::err(format!("ERR {error}")))?;
        let n = keyspace.contract.replication.replicas();
        if let Some(wider) = keyspace.partitions.iter().find(|it| it.serving().len() > n.into())
            && contract.replication == keyspace.contract.replication
            && words.iter().any(|word| word.eq_ignore_ascii_case(b"replication"))
        {
            // The catalog cannot tell this from a change that leaves N alone.
            return Err(Reply::err(format!(
                "ERR keyspace {name} has N={n} already, but {} has more replicas: KEYSPACE MOVE gives it fewer",
                wider.name
            )));
        }
        let change = if self.level >= crate::level::RESIZE {
            let silent = self.silent_nodes(now);
            match self.level >= crate::level::AMEND {
                true => Change::AlterAt {
                    name,
                    before: Box::new(keyspace.contract.clone()),
                    contract,
                    silent,
                },
                false => Change::AlterWithout { name, contract, silent },
            }
        } else {
            Change::Alter { name, contract }
        };
        let planned = self.foresee(now, change.clone())?;
        if preview {
            self.show_planned(id, &planned);
            return Ok(());
        }
        self.wait(now, id, What::Relay { write: true }, vec![args]);
        let parts = vec![(CATALOG_GROUP, Vec::new(), Operation::Catalog(Box::new(change)))];
        self.send_parts(now, id, true, parts, out);
        Ok(())
    }

    /// The catalog has moved: replicas of keyspaces that were dropped go, the others learn of new contracts.
    pub(crate) fn follow_keyspaces(&mut self, now: Now, out: &mut Effects<Node>) {
        let held = self.groups.keys().chain(self.damaged.keys()).copied();
        let gone: Vec<GroupId> = held.filter(|id| self.catalog().is_past(*id)).collect();
        let altered = |(keyspace, partition): (&crate::Keyspace, &crate::Partition)| {
            let known = &self.groups.get(&partition.group)?.info.keyspace;
            // The end of a merge renames the last partition within an epoch.
            let is_renamed = keyspace.epoch == known.epoch
                && keyspace.reshard.is_none()
                && partition.name != known.name;
            // An older catalog, after a start, has nothing to say.
            let newer = (keyspace.epoch > known.epoch || is_renamed) && keyspace.active;
            newer.then(|| (partition.group, keyspace.served(partition)))
        };
        let altered: Vec<_> = self.catalog().partitions().filter_map(altered).collect();
        let learnt = !altered.is_empty();
        for (id, served) in altered {
            let group = self.groups.get_mut(&id).expect("just seen");
            let lease = self.rates.lease(group, served.contract.lease());
            group.raft.set_lease(lease);
            // Its members follow its log, not the catalog.
            let members = core::mem::take(&mut group.info.keyspace.members);
            group.info.keyspace = Served { members, ..served };
        }
        if learnt {
            self.write_base(out);
        }
        self.delete_replicas(now, &gone, out);
        self.leave_quorums(out);
        self.leave_dropped(now, out);
        self.lift_fences(now, out);
    }

    /// Scripts in `default` get back the prefixes of keyspaces that were dropped or refused. Any replica may say so, at
    /// any time: a later keyspace of that name has a later epoch.
    pub(crate) fn lift_fences(&mut self, now: Now, out: &mut Effects<Node>) {
        let group = self.catalog().default_group();
        let keys = self.groups.get(&group).and_then(|it| it.machine.keys());
        let Some(keys) = keys.filter(|_| self.level >= crate::level::LIFT) else { return };
        let catalog = self.catalog();
        let is_over = |(name, epoch): &(&str, u64)| {
            *epoch <= catalog.epoch && catalog.get(name).is_none() && keys.fences.stands(name)
        };
        let lift = |(name, epoch)| Operation::Fence { name: [LIFTED, name].concat(), epoch };
        let is_new = |it: &Operation| self.gateway.ops.values().all(|op| op.operation != *it);
        let lifts: Vec<_> = keys.fences.iter().filter(is_over).map(lift).filter(is_new).collect();
        for lift in lifts {
            self.request(now, group, (Owner::Nobody, true, lift), out);
        }
    }

    /// Requests to groups that are no more. What may have been done there is unknown, and its deadline will say so;
    /// who waits for an element may have none.
    fn leave_dropped(&mut self, now: Now, out: &mut Effects<Node>) {
        const ENDED: &str = "UNKNOWN outcome: the partition has ended while this waited";
        // That of a declaration or split has none either, and nobody waits for it: its driver begins anew.
        let declaring = self.gateway.ops.iter().filter(|(_, op)| {
            matches!(op.owner, Owner::Declaration(_) | Owner::Reshard(_) | Owner::Nobody)
                && self.catalog().is_past(op.group)
        });
        for number in declaring.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.gateway.take(number);
        }
        let outcome = |op: &super::Op| match op.operation {
            _ if !(op.write && op.sent) => Some(Outcome::Stale(self.catalog().epoch)),
            Operation::Wait { .. } => Some(Outcome::Done(vec![Reply::err(ENDED)])),
            _ => None,
        };
        let past = self.gateway.ops.iter().filter(|(_, op)| self.catalog().is_past(op.group));
        let lost: Vec<_> = past.filter_map(|(number, op)| Some((*number, outcome(op)?))).collect();
        for (number, outcome) in lost {
            self.resolve(now, number, outcome, out);
        }
        let mut waits = core::mem::take(&mut self.gateway.waits);
        waits.forget_groups(|group| self.catalog().is_past(group));
        self.gateway.waits = waits;
        let mut hints = core::mem::take(&mut self.hints);
        hints.retain(|group, _| !self.catalog().is_past(*group));
        self.hints = hints;
    }
}
