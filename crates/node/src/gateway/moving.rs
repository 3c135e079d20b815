//! KEYSPACE MOVE: what it would do, whether the keyspace would survive it, and having it done.

use super::What;
use super::keyspace::text;
use crate::api::ConnId;
use crate::catalog::{CATALOG_GROUP, Change, Planned};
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
        let parts = vec![(CATALOG_GROUP, Vec::new(), Operation::Catalog(change))];
        self.send_parts(now, id, true, parts, out);
        Ok(())
    }

    /// The answer to DRYRUN.
    pub(super) fn show_planned(&mut self, id: ConnId, planned: &[Planned]) {
        let rows = planned.iter().map(|it| self.planned_row(it)).collect();
        self.conn(id).reply(&Reply::Array(rows));
    }

    /// The moves that a change of the catalog would begin, if enough nodes answer for it.
    pub(crate) fn foresee(&self, now: Now, change: Change) -> Result<Vec<Planned>, Reply> {
        let up = |node: NodeId| node == self.identity.node || self.answers(now, node);
        self.catalog().foresee(change, &up).map_err(|why| Reply::err(format!("ERR {why}")))
    }
}

/// What MOVE asks for, and whether only to know what would follow. The nodes may be several words, too.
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
    let words: Vec<String> = nodes.map(|at| text(args.get(at))).collect();
    let node = |word: &str| {
        let number = word.trim().parse().ok().filter(|number| *number > 0);
        let wrong = || Reply::err(format!("ERR `{word}` is no node: expected a number such as 2"));
        number.map(NodeId).ok_or_else(wrong)
    };
    let nodes = words.join(",").split(',').map(node).collect::<Result<Vec<NodeId>, Reply>>()?;
    Ok((Change::Move { name, nodes }, preview))
}
