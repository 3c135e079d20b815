//! KEYSPACE SHOW: the contract, who serves it, and its side of the trade-off.

use crate::catalog::{Handover, Keyspace, Partition, Reshard, listed};
use crate::state::Node;
use placement::Slice;
use stdx::{NodeId, NodeSet, Now};
use wire::resp::Reply;

const DISPUTED: &str = "replicas differ and no majority agrees: ATOLL REBUILD the wrong one";

type Rows = Vec<(String, Reply)>;

fn row(name: &str, value: impl AsRef<[u8]>) -> (String, Reply) {
    (name.into(), Reply::bulk(value))
}

/// The nodes whose replicas are damaged, if any are.
pub(super) fn damaged(partition: &Partition) -> Option<String> {
    let mut places = partition.damaged.clone();
    places.sort_unstable_by_key(|(_, node)| *node);
    places.dedup_by_key(|(_, node)| *node); // A successor may be damaged too.
    (!places.is_empty()).then(|| listed(&places, " "))
}

impl Node {
    /// A keyspace by its name, or one of several partitions by its own.
    pub(super) fn show(&self, now: Now, name: &str, is_unconfirmed: bool) -> Reply {
        let Some((keyspace, partition)) = self.catalog().named(name) else {
            return Reply::err(format!("ERR no such keyspace: {name}"));
        };
        let contract = &keyspace.contract;
        let mut rows = vec![
            row("name", name),
            row("contract", contract.to_string()),
            row("state", self.state(keyspace)),
        ];
        rows.extend(self.astray(keyspace, partition).map(|text| row("zone", text)));
        rows.extend(keyspace.reshard.as_ref().map(|it| row("keys", self.on_their_way(it))));
        rows.extend(self.down_among(keyspace, partition).map(|nodes| row("down", nodes)));
        if let Some(more) = self.show_quorum(keyspace, partition) {
            rows.extend(more);
        } else if let Some(partition) = partition {
            rows.extend(self.details(now, partition));
        } else {
            rows.extend(self.furthest_ahead(now, keyspace).map(|(text, _)| row("time", text)));
            rows.push(("epoch".into(), Reply::int(keyspace.epoch)));
            rows.push(("partitions".into(), Reply::int(keyspace.partitions.len())));
            let each = |it: &Partition| row(&it.name, self.summary(it));
            rows.extend(keyspace.partitions.iter().map(each));
        }
        rows.push(row("cap", contract.cap().to_string()));
        rows.push(row("pacelc", contract.pacelc()));
        if is_unconfirmed {
            rows.push(row(
                "unconfirmed",
                "the catalog does not answer: this is what the node heard last",
            ));
        }
        Reply::Map(rows.into_iter().map(|(key, value)| (Reply::bulk(key), value)).collect())
    }

    /// For people: how far the time of a keyspace's partitions here is ahead at most; and whether it has leapt.
    pub(super) fn furthest_ahead(&self, now: Now, keyspace: &Keyspace) -> Option<(String, bool)> {
        let here =
            keyspace.partitions.iter().filter_map(|it| Some((it, self.groups.get(&it.group)?)));
        let (partition, group) = here.max_by_key(|(_, group)| group.machine.time())?;
        let text = format!("{} is {}", partition.name, group.machine.ahead_of(now)?);
        Some((text, group.machine.has_leapt(now)))
    }

    /// Why the zone of its leaders has no effect, on one partition or on any.
    fn astray(&self, keyspace: &Keyspace, one: Option<&Partition>) -> Option<String> {
        let (catalog, zone) = (self.catalog(), keyspace.contract.zone.as_ref()?);
        let shown = one.map_or(&keyspace.partitions[..], core::slice::from_ref);
        let first = &shown.iter().find(|it| catalog.is_astray(keyspace, it))?.name;
        Some(match catalog.register().iter().any(|(_, node)| node.zone == *zone) {
            true => format!("{first} has no replica in {zone}: NODE REBALANCE moves one there"),
            false => format!("no node stands in {zone}"),
        })
    }

    /// The nodes that serve one partition, or any, and that gossip has given up.
    fn down_among(&self, keyspace: &Keyspace, one: Option<&Partition>) -> Option<String> {
        let shown = one.map_or(&keyspace.partitions[..], core::slice::from_ref);
        let nodes: NodeSet = shown.iter().flat_map(Partition::serving).map(|it| it.1).collect();
        let down = nodes.iter().filter(|node| self.is_dead(*node)).map(|node| node.to_string());
        Some(down.collect::<Vec<_>>().join(" ")).filter(|all| !all.is_empty())
    }

    fn state(&self, keyspace: &Keyspace) -> &'static str {
        match (keyspace.active, self.catalog().is_sealed(&keyspace.name)) {
            (false, _) if self.catalog().is_dropping(&keyspace.name) => "being dropped",
            (false, _) => "being declared",
            (true, true) => "being restored",
            (true, false) => "active",
        }
    }

    /// Which keys change hands, and how far that is.
    fn on_their_way(&self, it: &Reshard) -> String {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let keys = match &it.slice {
            Slice::Range { from, to: None } => format!("from {} on", text(from)),
            Slice::Range { from, to: Some(to) } => format!("from {} to {}", text(from), text(to)),
            Slice::Name(name) => format!("of {}", text(name)),
        };
        let name = |group| self.catalog().partition(group).map_or("?", |it| &it.name);
        let (from, to) = (name(it.from), name(it.to));
        let stage = match it.stage {
            Handover::Ahead => match self.told_of_keys(it.to) {
                Some(sent) => format!("being copied, {sent}"),
                None => "being copied".into(),
            },
            Handover::Between { .. } => "changing hands".into(),
            Handover::Clearing(group) if group == it.from => "done, being tidied up".into(),
            Handover::Clearing(_) => "being given up".into(),
        };
        format!("{keys}: {from} -> {to}: {stage}")
    }

    /// Who leads a partition, as far as this node knows.
    fn led_by(&self, partition: &Partition) -> Option<String> {
        let here = self.groups.get(&partition.group).and_then(|group| group.leader_node());
        let hint = self.hints.get(&partition.group).copied().filter(|node| !self.is_dead(*node));
        let leader = here.or(hint);
        leader.filter(|_| !partition.is_lost()).map(|node| node.to_string())
    }

    fn witness(&self, partition: &Partition) -> Option<NodeId> {
        let (keyspace, _) = self.catalog().served_by(partition.group)?;
        keyspace.contract.witness_of(partition.serving())
    }

    fn progress(&self, partition: &Partition) -> Option<String> {
        let it = partition.newest_move.as_ref()?;
        let group = self.groups.get(&partition.group);
        // A node without a replica knows no more than that.
        if let Some(sent) = self.told_of(partition.group).filter(|_| it.is_underway()) {
            return Some(format!("{it}: new replicas catch up, {sent}"));
        }
        Some(format!("{it}: {}", it.progress(group.map(|group| &**group))))
    }

    fn details(&self, now: Now, partition: &Partition) -> Rows {
        let mut rows = vec![
            ("group".into(), Reply::int(partition.group)),
            row("replicas", listed(partition.serving(), " ")),
            ("leader".into(), self.led_by(partition).map_or(Reply::Null, Reply::bulk)),
        ];
        rows.extend(self.witness(partition).map(|node| row("witness", node.to_string())));
        rows.extend(damaged(partition).map(|nodes| row("damaged", nodes)));
        rows.extend(self.progress(partition).map(|text| row("move", text)));
        if let Some(group) = self.groups.get(&partition.group) {
            let (heard, of, needs) = self.quorum_told(now, group);
            rows.push(("term".into(), Reply::int(group.raft.term())));
            rows.push(("applied".into(), Reply::int(group.machine.applied())));
            rows.extend(group.machine.ahead_of(now).map(|text| row("time", text)));
            rows.extend(group.is_disputed().then(|| row("disputed", DISPUTED)));
            rows.push(match group.hears_leader(now) {
                true => row("heard", "its leader"),
                false => row("heard", format!("{heard} of {of}, needs {needs}")),
            });
        } else if !self.quorums.holds(partition.group) {
            rows.push(row(
                "heard",
                "no replica here: who leads is known for sure where there is one",
            ));
        }
        rows
    }

    /// One of many, on one line.
    fn summary(&self, partition: &Partition) -> String {
        let leader =
            self.led_by(partition).map_or("nobody known here".into(), |it| format!("node {it}"));
        let moving = self.progress(partition).map_or(String::new(), |text| format!("; {text}"));
        let witness =
            self.witness(partition).map_or(String::new(), |it| format!(" (witness {it})"));
        let damaged = damaged(partition).map_or(String::new(), |it| format!(" (damaged {it})"));
        let here = self.groups.get(&partition.group);
        let disputed = if here.is_some_and(|it| it.is_disputed()) { " (disputed)" } else { "" };
        format!(
            "on {}{witness}{damaged}{disputed}, led by {leader}{moving}",
            listed(partition.serving(), " ")
        )
    }
}
