//! NODE: which nodes there are, and how one joins.

use super::pump::Known;
use super::{Busy, What};
use crate::api::ConnId;
use crate::catalog::{CATALOG_GROUP, Change, NodeChange, Planned, Registered, Standing};
use crate::contract::{Replication, check_zone};
use crate::invitation::{Invitation, Letter, Newcomer};
use crate::proposal::Operation;
use crate::state::Node;
use protocol::Effects;
use stdx::{NodeId, Now};
use wire::resp::{Args, Reply};

const USAGE: &str = "LIST | DECOMMISSION node [DRYRUN | CANCEL] | REPLACE node BY node [DRYRUN] | LEAVE [DRYRUN] | \
                     REBALANCE [DRYRUN | CANCEL] | WEIGHT node weight [DRYRUN] | JOIN letter";

fn number(word: &[u8]) -> Result<NodeId, Reply> {
    let number = core::str::from_utf8(word).ok().and_then(|word| word.parse().ok());
    let wrong = || String::from_utf8_lossy(word).into_owned();
    let wrong = || Reply::err(format!("ERR `{}` is no node: expected a number such as 2", wrong()));
    number.filter(|number| *number > 0).map(NodeId).ok_or_else(wrong)
}

/// A name in DNS, a colon and a port.
const MAX_ADDRESS: usize = 255 + 1 + 5;

impl Node {
    /// NODE and what can be asked of it.
    pub(crate) fn node_command(
        &mut self,
        now: Now,
        id: ConnId,
        (spec, args): Known,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        if args.is(1, "join") && args.len() == 3 {
            let newcomer = self.newcomer(&args)?;
            if let Some(early) = self.too_early(now, Some(crate::level::NODES)) {
                return self.refresh_or(now, id, args, early, out);
            }
            let Newcomer { disk, address, zone, replaces, .. } = newcomer;
            // It asks again, and the lost one is gone already: the catalog would take the invitation back.
            let register = self.catalog().register();
            let is_known = register.iter().any(|(_, it)| it.disk == Some(disk));
            let replaces = replaces.filter(|lost| !(is_known && register.is_gone(*lost)));
            if let Some(lost) = replaces {
                self.replaceable(now, lost)?;
            }
            self.wait(now, id, What::Invite { disk }, vec![args]);
            let change = Change::Nodes(NodeChange::Invite { disk, address, zone, replaces });
            let parts = vec![(CATALOG_GROUP, Vec::new(), Operation::Catalog(Box::new(change)))];
            self.send_parts(now, id, true, parts, out);
            return Ok(());
        }
        let asked = match self.asked_of_nodes(now, &args)? {
            _ if args.is(1, "list") && args.len() == 2 => None,
            Some(asked) => Some(asked),
            None => {
                let name = spec.name.to_uppercase();
                return Err(Reply::err(format!("ERR usage: {name} {USAGE}")));
            }
        };
        let needed = asked.as_ref().map(|(change, _)| match change {
            NodeChange::Weigh { .. } => crate::level::ZONES,
            _ => crate::level::NODES,
        });
        let Some(args) = self.when_fresh(now, id, (args, needed), out)? else { return Ok(()) };
        if let Some((change, preview)) = asked {
            return self.change_nodes(now, id, (change, preview), args, out);
        }
        let nodes = self.cluster.nodes.iter();
        let rows = nodes.map(|(node, it)| self.node_row(now, node, it)).collect();
        self.conn(id).reply(&Reply::Array(rows));
        Ok(())
    }

    /// What a command wants of the register, and whether only to know what would follow.
    fn asked_of_nodes(&self, now: Now, args: &Args) -> Result<Option<(NodeChange, bool)>, Reply> {
        let last = args.len() - 1;
        let (cancel, preview) = (args.is(last, "cancel"), args.is(last, "dryrun"));
        let rest = args.len() - usize::from(cancel || preview);
        let node = |at| number(args.get(at));
        let leave = |node| {
            // Only who takes out a node that is surely silent has given it up.
            let is_lost = self.is_there(now, node) == Ok(false);
            let awaited = self.level >= crate::level::FAREWELLS && !is_lost;
            NodeChange::Leave { node, heir: None, awaited }
        };
        let change = match rest {
            2 if args.is(1, "leave") && cancel => NodeChange::Stay { node: self.identity.node },
            2 if args.is(1, "leave") => leave(self.identity.node),
            2 if args.is(1, "rebalance") => NodeChange::Balance { wanted: !cancel },
            3 if args.is(1, "decommission") && cancel => NodeChange::Stay { node: node(2)? },
            3 if args.is(1, "decommission") => leave(node(2)?),
            4 if args.is(1, "weight") && !cancel => {
                let weight = data::integer(args.get(3)).and_then(|it| u32::try_from(it).ok());
                let Some(weight) = weight else { return Ok(None) };
                NodeChange::Weigh { node: node(2)?, weight }
            }
            5 if args.is(1, "replace") && args.is(3, "by") && !cancel => {
                NodeChange::Leave { node: node(2)?, heir: Some(node(4)?), awaited: false }
            }
            _ => return Ok(None),
        };
        Ok(Some((change, preview)))
    }

    /// Has the catalog's leader do what is asked, or tells what it would do.
    fn change_nodes(
        &mut self,
        now: Now,
        id: ConnId,
        (change, preview): (NodeChange, bool),
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        match change {
            NodeChange::Leave { heir: Some(heir), .. }
                if self.catalog().register().leaving().any(|it| it == heir) =>
            {
                return Err(Reply::err(format!("ERR node {heir} is leaving itself")));
            }
            NodeChange::Leave { node, heir: Some(_), .. } => self.replaceable(now, node)?,
            NodeChange::Leave { node, .. } => self.movable(now, node)?,
            _ => {}
        }
        if preview {
            let mut then = self.catalog().clone();
            if let crate::catalog::Changed::Refused(why) = then.change(Change::Nodes(change)) {
                return Err(Reply::err(format!("ERR {why}")));
            }
            let up = |node| node == self.identity.node || self.answers(now, node);
            let (first, rest) = then.planned(&up, &self.room());
            let more = rest.map(Reply::simple);
            let rows = first.iter().map(|planned| self.planned_row(planned)).chain(more).collect();
            self.conn(id).reply(&Reply::Array(rows));
            return Ok(());
        }
        self.wait(now, id, What::Relay { write: true }, vec![args]);
        let parts =
            vec![(CATALOG_GROUP, Vec::new(), Operation::Catalog(Box::new(Change::Nodes(change))))];
        self.send_parts(now, id, true, parts, out);
        Ok(())
    }

    /// Refused if the node is up: another must not take its place while it may still vote.
    fn replaceable(&self, now: Now, node: NodeId) -> Result<(), Reply> {
        if self.is_there(now, node)? {
            return Err(Reply::err(format!(
                "ERR node {node} is up: only a node that is lost is replaced; decommission this one"
            )));
        }
        self.movable(now, node)
    }

    /// Refused if a keyspace on the node could not change its replicas, since too few of them are heard.
    pub(crate) fn movable(&self, now: Now, node: NodeId) -> Result<(), Reply> {
        let up = |at: NodeId| at == self.identity.node || self.answers(now, at);
        let held = self.catalog().partitions().filter(|(_, it)| it.replica_on(node).is_some());
        for (keyspace, partition) in held {
            let of = partition.serving().len();
            let heard = partition
                .serving()
                .iter()
                .filter(|(_, at)| up(*at) && !partition.is_damaged(partition.serving(), *at))
                .count();
            let needs = match keyspace.contract.replication {
                Replication::Abd { r, w, .. } => (of + 1).saturating_sub(r.min(w).into()),
                // Of two owners, the one that stays has all that can be had.
                Replication::Quorum { .. } if of == 2 && !up(node) => 1,
                _ => protocol::quorum::majority(of),
            };
            if heard < needs {
                return Err(Reply::err(format!(
                    "ERR keyspace {} has {heard} of {of} replicas up and needs {needs} to change them: bring its \
                     nodes back first; if they are lost, KEYSPACE DROP with WITHOUT gives it up",
                    partition.name
                )));
            }
        }
        Ok(())
    }

    pub(super) fn planned_row(&self, planned: &Planned) -> Reply {
        let nodes = |all: &[NodeId]| {
            let all: Vec<String> = all.iter().map(ToString::to_string).collect();
            Reply::bulk(all.join(" "))
        };
        let bytes = self.held_of(&planned.name).map_or(Reply::Null, Reply::int);
        let rows = [
            ("keyspace", Reply::bulk(&planned.name)),
            ("from", nodes(&planned.from)),
            ("to", nodes(&planned.to)),
            ("bytes", bytes),
        ];
        Reply::Map(rows.into_iter().map(|(name, value)| (Reply::bulk(name), value)).collect())
    }

    /// How many bytes a partition has: here, or as those who hold it have told.
    fn held_of(&self, name: &str) -> Option<u64> {
        let (_, partition) = self.catalog().partitions().find(|(_, it)| it.name == name)?;
        self.bytes_of(partition).or_else(|| self.bytes_told(partition))
    }

    /// Who wants to join, if it can.
    fn newcomer(&self, args: &Args) -> Result<Newcomer, Reply> {
        let letter = wire::decode_all(args.get(2));
        let Ok(Letter::Newcomer(newcomer)) = letter else {
            let text =
                "ERR NODE JOIN is what a new node says by itself: start one by `atoll node join`";
            return Err(Reply::err(text));
        };
        if newcomer.cluster != self.config.cluster {
            return Err(Reply::err(format!(
                "ERR this is cluster `{}`, the new node is configured for `{}`",
                self.config.cluster, newcomer.cluster
            )));
        }
        if newcomer.level < self.level {
            return Err(Reply::err(format!(
                "ERR the cluster is at feature level {}, the new node speaks {} at most: it needs a newer version",
                self.level, newcomer.level
            )));
        }
        // The register is one record, which every node writes anew with each change.
        if !newcomer.zone.is_empty() {
            check_zone(&newcomer.zone).map_err(|why| Reply::err(format!("ERR {}", why.message)))?;
        }
        let longest = newcomer.address.peer.len().max(newcomer.address.client.len());
        if longest > MAX_ADDRESS {
            return Err(Reply::err(format!(
                "ERR an address of the new node has {longest} bytes: expected {MAX_ADDRESS} at most"
            )));
        }
        Ok(newcomer)
    }

    /// The catalog has answered: the newcomer is told all that it needs to start.
    pub(crate) fn invited(&mut self, id: ConnId, disk: u64, busy: &Busy) {
        let reply = match busy.parts[0].replies.first() {
            Some(Reply::Int(node)) => {
                let (node, cluster) = (NodeId(node.unsigned_abs()), self.cluster.clone());
                let invitation = Invitation { node, disk, level: self.level, cluster };
                Reply::bulk(wire::encode(&Letter::Invitation(invitation)))
            }
            reply => reply.cloned().unwrap_or(Reply::Null),
        };
        self.conn(id).reply(&reply);
    }

    fn has_wrong_clock(&self, now: Now, node: NodeId) -> bool {
        let own = node == self.identity.node;
        let runs_wrong = if own { self.rates.off.is_some() } else { self.rates.is_wrong(node) };
        let is_wrong =
            if own { self.clocks.off.is_some() } else { self.clocks.is_wrong(now, node) };
        is_wrong || runs_wrong
    }

    fn node_row(&self, now: Now, node: NodeId, registered: &Registered) -> Reply {
        let group = &self.groups[&CATALOG_GROUP];
        let members = group.raft.configuration();
        let catalog = match () {
            () if group.leader_node() == Some(node) => "leads",
            () if members.votes(node) => "votes",
            () => "learns",
        };
        let here = |members: &[(NodeId, NodeId)]| members.iter().any(|(_, at)| *at == node);
        let held = self.catalog().partitions().filter(|(_, it)| here(&it.members));
        let replicas = held.count();
        let heard = node == self.identity.node || self.answers(now, node);
        let state = match registered.standing {
            Standing::Invited => "invited",
            Standing::Leaving { .. } if heard => "leaving",
            leaving if self.awaits(leaving) => "awaited",
            Standing::Leaving { .. } => "lost",
            Standing::Member if heard && self.has_wrong_clock(now, node) => "wrong clock",
            Standing::Member if self.is_doubted(node) => "suspect",
            Standing::Member if heard && self.is_stuck(node) => "stuck",
            Standing::Member if heard && self.disks.of(node) != crate::Shortage::Nothing => {
                "disk short"
            }
            Standing::Member if heard => "up",
            Standing::Member => "silent",
        };
        let rows = [
            ("node", Reply::int(node.0)),
            ("state", Reply::bulk(state)),
            ("peer", Reply::bulk(&registered.address.peer)),
            ("client", Reply::bulk(&registered.address.client)),
            ("zone", Reply::bulk(&registered.zone)),
            ("catalog", Reply::bulk(catalog)),
            ("replicas", Reply::int(replicas)),
            ("bytes", self.bytes_at(node).map_or(Reply::Null, Reply::int)),
            ("weight", Reply::int(self.catalog().weight(node))),
        ];
        Reply::Map(rows.into_iter().map(|(name, value)| (Reply::bulk(name), value)).collect())
    }
}
