//! KEYSPACE MOVE: what it would do, whether the keyspace would survive it, and having it done. KEYSPACE LEADER
//! and REWIND, which each partition's leader does by itself.

use super::What;
use super::keyspace::text;
use super::spread::Merge;
use crate::api::ConnId;
use crate::catalog::{CATALOG_GROUP, Change, Keyspace, Partition, Planned};
use crate::proposal::Operation;
use crate::state::Node;
use protocol::Effects;
use stdx::{NodeId, Now};
use wire::resp::{Args, Reply};

impl Node {
    /// MOVE name TO node[,node ...] [DRYRUN] | MOVE name CANCEL.
    pub(super) fn move_keyspace(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let (change, preview) = moved(&args)?;
        let Some(args) = self.when_fresh(now, id, (args, Some(crate::level::MOVE)), out)? else {
            return Ok(());
        };
        if matches!(change, Change::Move { .. }) {
            let planned = self.foresee(now, change.clone())?;
            if preview {
                self.show_planned(id, &planned);
                return Ok(());
            }
        }
        self.wait(now, id, What::Relay { write: true }, vec![args]);
        let parts = vec![(CATALOG_GROUP, Vec::new(), Operation::Catalog(Box::new(change)))];
        self.send_parts(now, id, true, parts, out);
        Ok(())
    }

    /// LEADER name TO node: of one partition, or of all, each by itself.
    pub(super) fn choose_leader(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let (name, node) = (text(args.get(2)), node(&text(args.get(4)))?);
        let Some(args) = self.when_fresh(now, id, (args, Some(crate::level::LEADER)), out)? else {
            return Ok(());
        };
        let (keyspace, partitions) = self.with_leaders(&name)?;
        let refuse = |why: &str, it: &Partition| {
            Err(Reply::err(format!("ERR node {node} {why} of {}", it.name)))
        };
        let part = |it: &Partition| match it.replica_on(node) {
            None => refuse("has no replica", it),
            Some(replica) if keyspace.contract.is_witness(replica) => refuse("is the witness", it),
            Some(_) => Ok((it.group, Vec::new(), Operation::Lead { node, begun: false })),
        };
        let parts = partitions.iter().map(part).collect::<Result<_, _>>()?;
        self.wait(now, id, What::Spread(Merge::Led, None), vec![args]);
        self.send_parts(now, id, false, parts, out);
        Ok(())
    }

    /// REWIND name: of one partition, or of all, each by itself.
    pub(super) fn rewind_keyspace(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let Some(args) = self.when_fresh(now, id, (args, Some(crate::level::REWIND)), out)? else {
            return Ok(());
        };
        let (keyspace, partitions) = self.with_leaders(&text(args.get(2)))?;
        if !self.clocks.is_trusted() {
            return Err(Reply::err("TRYAGAIN no majority has confirmed the clock of this node"));
        }
        if keyspace.reshard.is_some() {
            return Err(Reply::err("TRYAGAIN keys are changing hands, and take their time along"));
        }
        let part = |it: &Partition| (it.group, Vec::new(), Operation::Rewind { to: now.wall });
        let parts = partitions.iter().map(part).collect();
        self.wait(now, id, What::Spread(Merge::Led, None), vec![args]);
        self.send_parts(now, id, true, parts, out);
        Ok(())
    }

    /// The keyspace under Raft that a name stands for, and which of its partitions.
    fn with_leaders(&self, name: &str) -> Result<(&Keyspace, &[Partition]), Reply> {
        let named = self.catalog().named(name).filter(|(keyspace, _)| keyspace.active);
        let (keyspace, one) = named.ok_or(Reply::err(format!("ERR no such keyspace: {name}")))?;
        if crate::quorum::is_leaderless(keyspace.contract.replication) {
            return Err(Reply::err(format!(
                "ERR keyspace {name} is over quorums: nobody leads it"
            )));
        }
        Ok((keyspace, one.map_or(&keyspace.partitions[..], core::slice::from_ref)))
    }

    /// The answer to DRYRUN.
    pub(super) fn show_planned(&mut self, id: ConnId, planned: &[Planned]) {
        let rows = planned.iter().map(|it| self.planned_row(it)).collect();
        self.conn(id).reply(&Reply::Array(rows));
    }

    /// The moves that a change of the catalog would begin, if enough nodes answer for it.
    pub(crate) fn foresee(&self, now: Now, change: Change) -> Result<Vec<Planned>, Reply> {
        let up = |node: NodeId| node == self.identity.node || self.answers(now, node);
        self.catalog()
            .foresee(change, &up, &self.room())
            .map_err(|why| Reply::err(format!("ERR {why}")))
    }
}

/// What MOVE asks for, and whether only to know what would follow.
fn moved(args: &Args) -> Result<(Change, bool), Reply> {
    let name = text(args.get(2));
    if args.is(3, "cancel") && args.len() == 4 {
        return Ok((Change::Recall { name }, false));
    }
    let preview = args.is(args.len() - 1, "dryrun");
    let nodes = 4..args.len() - usize::from(preview);
    if !args.is(3, "to") || nodes.is_empty() {
        let usage = "ERR usage: KEYSPACE MOVE name TO node[,node ...] [DRYRUN] | MOVE name CANCEL";
        return Err(Reply::err(usage));
    }
    Ok((Change::Move { name, nodes: named_nodes(args, nodes)? }, preview))
}

/// `1,2,4`, in one word or several.
pub(super) fn named_nodes(args: &Args, at: core::ops::Range<usize>) -> Result<Vec<NodeId>, Reply> {
    let words: Vec<String> = at.map(|at| text(args.get(at))).collect();
    words.join(",").split(',').map(node).collect()
}

fn node(word: &str) -> Result<NodeId, Reply> {
    let number = word.trim().parse().ok().filter(|number| *number > 0);
    let wrong = || Reply::err(format!("ERR `{word}` is no node: expected a number such as 2"));
    number.map(NodeId).ok_or_else(wrong)
}
