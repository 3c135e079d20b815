//! CLUSTER, for clients that want to talk to a Redis cluster: they are told the truth in its words, if `cluster-mode`
//! is set. Any node takes any command, so every node that is heard serves all slots: the first as their primary, the
//! others as its replicas. Slots mean nothing else here.
//!
//! All must name the same primary: ioredis sends MULTI to whom it has heard of last, and leaves its WATCH behind. One
//! that hears no majority names none: clients would stay with it, and forget the others.

use crate::catalog::Standing;
use crate::state::Node;
use stdx::{NodeId, Now};
use wire::resp::{Args, Reply};

const SLOTS: u16 = 16_384;

/// A node as clients know it.
#[derive(Debug)]
struct Known {
    id: String,
    host: String,
    port: i64,
    me: bool,
}

/// The slot of a key: CRC-16 of the part that decides its place (Redis Cluster specification).
fn slot(key: &[u8]) -> u16 {
    let step = |sum: u16, _| if sum & 0x8000 == 0 { sum << 1 } else { (sum << 1) ^ 0x1021 };
    let next = |sum, byte: &u8| (0..8).fold(sum ^ u16::from(*byte) << 8, step);
    placement::decisive(key).iter().fold(0, next) % SLOTS
}

fn map(rows: Vec<(&str, Reply)>) -> Reply {
    Reply::Map(rows.into_iter().map(|(name, value)| (Reply::bulk(name), value)).collect())
}

/// CLUSTER SLOTS; the primary is the first of `all`.
fn slots(all: &[Known]) -> Reply {
    let node = |it: &Known| {
        let place = [Reply::bulk(&it.host), Reply::Int(it.port), Reply::bulk(&it.id)];
        Reply::Array(place.into_iter().chain([Reply::Array(Vec::new())]).collect())
    };
    let range = [Reply::int(0), Reply::int(SLOTS - 1)].into_iter();
    Reply::Array(vec![Reply::Array(range.chain(all.iter().map(node)).collect())])
}

fn shards(all: &[Known]) -> Reply {
    let node = |it: &Known| {
        map(vec![
            ("id", Reply::bulk(&it.id)),
            ("port", Reply::Int(it.port)),
            ("ip", Reply::bulk(&it.host)),
            ("endpoint", Reply::bulk(&it.host)),
            ("role", Reply::bulk(if it.id == all[0].id { "master" } else { "replica" })),
            ("replication-offset", Reply::Int(0)),
            ("health", Reply::bulk("online")),
        ])
    };
    let nodes = Reply::Array(all.iter().map(node).collect());
    let slots = Reply::Array(vec![Reply::int(0), Reply::int(SLOTS - 1)]);
    Reply::Array(vec![map(vec![("slots", slots), ("nodes", nodes)])])
}

impl Node {
    /// What `redis_mode` and HELLO say.
    pub(super) fn mode(&self) -> &'static str {
        if self.config.clients.cluster_mode { "cluster" } else { "standalone" }
    }

    fn id_of(&self, node: NodeId) -> String {
        format!("{:024x}{:016x}", self.identity.cluster, node.0)
    }

    /// The nodes that are heard, by their numbers; `None` if they are no majority.
    fn known(&self, now: Now) -> Option<Vec<Known>> {
        let me = self.identity.node;
        let lives = |node: NodeId| node == me || self.answers(now, node);
        let members = self.cluster.nodes.iter().filter(|(_, it)| it.standing != Standing::Invited);
        let (heard, silent): (Vec<_>, Vec<_>) = members.partition(|(node, _)| lives(*node));
        let known = heard.iter().filter_map(|&(node, it)| {
            let (host, port) = it.address.client.rsplit_once(':')?;
            let host = host.trim_matches(['[', ']']).to_owned();
            Some(Known { id: self.id_of(node), host, port: port.parse().ok()?, me: node == me })
        });
        Some(Vec::from_iter(known)).filter(|it| !it.is_empty() && heard.len() > silent.len())
    }

    /// CLUSTER and its subcommands.
    pub(super) fn cluster_command(&self, now: Now, args: &Args) -> Reply {
        if !self.config.clients.cluster_mode {
            return Reply::err("ERR This instance has cluster support disabled");
        }
        let told = |tell: &dyn Fn(&[Known]) -> Reply| match self.known(now) {
            Some(all) => tell(&all),
            None => Reply::err("CLUSTERDOWN this node hears no majority; ask another"),
        };
        match (String::from_utf8_lossy(args.get(1)).to_lowercase().as_str(), args.len()) {
            ("myid", 2) => Reply::bulk(self.id_of(self.identity.node)),
            ("keyslot", 3) => Reply::int(slot(args.get(2))),
            ("slots", 2) => told(&slots),
            ("shards", 2) => told(&shards),
            ("nodes", 2) => {
                told(&|all| Reply::Verbatim(all.iter().map(|it| self.line(it, &all[0])).collect()))
            }
            ("replicas" | "slaves", 3) => told(&|all| {
                if args.get(2) != all[0].id.as_bytes() {
                    return Reply::err("ERR The specified node is not a master");
                }
                let line = |it| Reply::bulk(self.line(it, &all[0]));
                Reply::Array(all[1..].iter().map(line).collect())
            }),
            ("info", 2) => Reply::Verbatim(self.cluster_info(now)),
            ("countkeysinslot" | "getkeysinslot", 3..) => Reply::err(
                "ERR keys are not kept by slots here: SCAN finds them, KEYSPACE SHOW counts them",
            ),
            _ => data::unknown(args), // The table has no others.
        }
    }

    /// A node in one line, as CLUSTER NODES has it. Nobody else speaks the protocol of the port for that, so there is
    /// none.
    fn line(&self, it: &Known, primary: &Known) -> String {
        let Known { id, host, port, me } = it;
        let (epoch, last) = (self.catalog().epoch, SLOTS - 1);
        let head = format!("{id} {host}:{port}@0 {}", if *me { "myself," } else { "" });
        if *id == primary.id {
            return format!("{head}master - 0 0 {epoch} connected 0-{last}\n");
        }
        format!("{head}slave {} 0 0 {epoch} connected\n", primary.id)
    }

    fn cluster_info(&self, now: Now) -> String {
        let (epoch, known) = (self.catalog().epoch, self.known(now));
        let (state, nodes) = known.map_or(("fail", 1), |all| ("ok", all.len()));
        format!(
            "cluster_state:{state}\r\ncluster_slots_assigned:{SLOTS}\r\ncluster_slots_ok:{SLOTS}\r\n\
             cluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:{nodes}\r\ncluster_size:1\r\n\
             cluster_current_epoch:{epoch}\r\ncluster_my_epoch:{epoch}\r\n"
        )
    }
}
