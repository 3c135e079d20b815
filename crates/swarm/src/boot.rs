//! Makes nodes for the world, as the server does by [`node::start`].

use crate::describe::describe;
use crate::dying::Dying;
use crate::engines;
use crate::shadow::Shadow;
use node::contract::TableKind;
use node::{Config, Content, Event, Group, GroupId, Invitation, Node, Packet, Record};
use sim::disk::Crash;
use sim::{Boot, BootFailed, Booted, SimDisk, Start};
use std::collections::{BTreeMap, BTreeSet};
use stdx::{Bytes, NodeId, Prng};
use storage::{Ask, Engine, Log, LogConfig};
use wire::Batch;

/// Starts nodes of one cluster and remembers what their logs hold.
#[derive(Debug)]
pub(crate) struct NodeBoot {
    /// `node` is filled in at each start.
    pub(crate) config: Config,
    pub(crate) log: LogConfig,
    /// A node's first life is that of an older version, which speaks no feature level.
    pub(crate) upgrades: bool,
    /// Each life has the usual election timeout, or a multiple of it.
    pub(crate) uneven: bool,
    /// Then the first lives all have the longest: only so do long leases come about often.
    pub(crate) begins_patient: bool,
    /// Whether nodes may crash while they start, and who has, once for each time.
    pub(crate) crashes: bool,
    pub(crate) crashed: Vec<NodeId>,
    /// Of nodes that do not found the cluster: none starts before it is invited.
    pub(crate) invitations: BTreeMap<NodeId, Invitation>,
    /// What each node's log says of each group.
    pub(crate) shadow: Shadow,
    /// The engines of nodes whose start has needed one, until they are needed again.
    pub(crate) filled: BTreeMap<NodeId, Engine<SimDisk>>,
    /// The tables to which starts have applied entries, until they are counted.
    pub(crate) redone: Vec<TableKind>,
    /// Nodes that start without a ceiling of memory.
    pub(crate) roomy: BTreeSet<NodeId>,
    /// What starts have reported.
    pub(crate) events: Vec<(NodeId, Event)>,
}

/// Why a place is empty.
pub(crate) const AWAITED: &str = "nobody was invited to this place";

/// With small pieces, segments are begun before they are whole.
pub(crate) fn log_config(seed: u64, setup: &crate::Setup) -> LogConfig {
    let prng = &mut Prng::new(seed).fork(123);
    LogConfig {
        segment_bytes: setup.segment_bytes,
        piece_bytes: setup.segment_bytes / prng.pick(&[1, 1, 4, 64]),
        ahead: *prng.pick(&[1, 1, 3]),
        may_be_short: false,
        planted: setup.node.planted,
    }
}

impl NodeBoot {
    /// Whether nobody has ever started there.
    pub(crate) fn is_awaited(&self, node: NodeId) -> bool {
        let founder = self.config.members.iter().any(|member| member.node == node);
        !founder && !self.invitations.contains_key(&node)
    }

    /// Every fourth start gets some way, has told nobody anything, and crashes; and so may the next.
    fn false_starts(&mut self, start: &mut Start, config: &Config) {
        const CHANGES: u64 = 10;
        let prng = &mut start.rng.fork(u64::MAX);
        while self.crashes && prng.chance(1, 4) {
            let disk = Dying { disk: &mut start.disk, left: prng.below(CHANGES) };
            let rng = Prng::new(prng.next_u64());
            if let Ok(opened) = Log::open(disk, self.log) {
                let mut lost = engines::engine(config.planted);
                let engine = &mut |ask| lost.carry_out(ask).map_err(|error| error.to_string());
                node::start(opened, config.clone(), start.now, rng, Some(engine), &mut |_, _| {})
                    .ok();
            }
            let power = Crash::Power { torn_per_mille: 20 };
            let crash = *prng.pick(&[Crash::Process, Crash::LoseAll, power, power]);
            start.disk.crash_as(prng, crash);
            self.crashed.push(start.node);
        }
    }
}

impl Boot for NodeBoot {
    type Core = Node;

    fn boot(&mut self, mut start: Start) -> Result<Booted<Node>, BootFailed> {
        let zone = crate::cramped::zone(&self.config, start.node);
        let mut config = Config { node: start.node, zone, ..self.config.clone() };
        if self.upgrades && start.starts == 0 {
            config.level = 0;
        }
        if self.uneven && config.level > 0 {
            let multiples: &[u32] = match start.starts {
                0 if self.begins_patient => &[4],
                _ if self.begins_patient => &[1, 1, 4],
                _ => &[1, 2, 4, 4, 4],
            };
            let timeout = config.election.0 * *start.rng.fork(u64::MAX - 1).pick(multiples);
            config = config.patient(timeout);
        }
        if self.roomy.contains(&start.node) {
            config.tables.memory = 0;
        }
        if self.is_awaited(start.node) {
            let disk = Some(Box::new(start.disk));
            return Err(BootFailed { reason: AWAITED.into(), disk });
        }
        if let Some(invitation) = self.invitations.get(&start.node) {
            let (members, invitation) = (Vec::new(), Some(invitation.clone()));
            config = Config { node: NodeId(0), members, invitation, ..config };
        }
        self.false_starts(&mut start, &config);
        // A start that fails takes its disk along; `false_starts` leave their traces.
        let before = start.disk.clone();
        let failed = |error: &dyn std::fmt::Display| BootFailed {
            reason: error.to_string(),
            disk: Some(Box::new(before.clone())),
        };
        let opened = Log::open(start.disk, self.log);
        let opened = opened.map_err(|error| failed(&error))?;
        // What survived; the start itself writes more.
        let recovered = opened.1.next;
        // What a node has, after a crash, is what its log gives back.
        self.shadow.forget(start.node);
        let witness = &mut |at, record: &Record| self.shadow.record(start.node, at, record);
        self.filled.remove(&start.node);
        let planted = config.planted;
        let engine = &mut |ask: Ask| {
            let engine = self.filled.entry(start.node).or_insert_with(|| engines::engine(planted));
            engine.carry_out(ask).map_err(|error| error.to_string())
        };
        let opened = node::start(opened, config, start.now, start.rng, Some(engine), witness);
        let mut opened = opened.map_err(|error| failed(&error))?;
        let redone = opened.host.core().groups().filter(|(_, group)| group.redone > 0);
        self.redone.extend(redone.map(|(_, group)| group.info.keyspace.contract.table));
        self.events.extend(opened.events.drain(..).map(|event| (start.node, event)));
        let durable = opened.host.durable();
        assert!(durable > recovered, "a start writes one record at least");
        Ok(Booted { core: opened.host.into_core(), log: opened.log, recovered, durable })
    }

    fn wrote(&mut self, node: NodeId, batch: &Batch) {
        for (at, _, bytes) in batch.records() {
            if let Ok(record) = wire::decode_all(bytes) {
                self.shadow.record(node, at, &record);
            }
        }
    }

    fn damage(&self, packet: &mut Packet, prng: &mut Prng) -> bool {
        if let Content::Relayed { wrapped, .. } = &mut packet.content {
            let mut inner = wire::decode_all(wrapped).expect("only payloads are damaged");
            let is_damaged = self.damage(&mut inner, prng);
            *wrapped = wire::encode(&inner).into();
            return is_damaged;
        }
        let Content::Raft { message, .. } = &mut packet.content else { return false };
        let payload = match message {
            raft::Message::Append { entries, .. } => {
                entries.iter_mut().find_map(|entry| match &mut entry.kind {
                    raft::Kind::Command(payload) => Some(payload),
                    raft::Kind::Noop | raft::Kind::Config(_) => None,
                })
            }
            raft::Message::Chunk { bytes, .. } => Some(bytes),
            _ => None,
        };
        let Some(payload) = payload else { return false };
        let mut bytes = payload.to_vec();
        let bit = prng.index(bytes.len() * 8);
        bytes[bit / 8] ^= 1 << (bit % 8);
        *payload = Bytes::from(bytes);
        true
    }

    fn kind(&self, packet: &Packet) -> String {
        let text = match &packet.content {
            Content::Raft { message, .. } => format!("{message:?}"),
            content => format!("{content:?}"),
        };
        text.chars().take_while(char::is_ascii_alphanumeric).collect()
    }

    fn describe(&self, packet: &Packet) -> String {
        describe(&packet.content)
    }

    fn state(&self, core: &Node) -> String {
        let replica = |(group, replica): (GroupId, &Group)| {
            let raft = &replica.raft;
            let role = match (raft.is_leading(), raft.leader()) {
                (true, _) => "leads".to_string(),
                (false, Some(leader)) => format!("follows {leader:?}"),
                (false, None) => "knows no leader".to_string(),
            };
            format!(
                "group {group}: {role}, term {}, log {}, committed {}, applied {}",
                raft.term(),
                raft.last_index(),
                raft.commit_index(),
                replica.machine.applied(),
            )
        };
        core.groups().map(replica).collect::<Vec<_>>().join("; ")
    }
}
