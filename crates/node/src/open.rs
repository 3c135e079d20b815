//! Starting: the log is read, the life durably raised, the core recovered.

use crate::api::{Config, Event};
use crate::catalog::CATALOG_GROUP;
use crate::identity::next_life;
use crate::invitation::Cluster;
use crate::message::{Identity, Lost, Record, Replica};
use crate::recover::{Outline, Sorted, Start, first_replicas, rebuild, touches_identity};
use crate::state::Node;
use core::fmt;
use protocol::{Host, Record as _};
use stdx::{Mutant, NodeId, Now, Position, Prng};
use storage::{Answer, Ask, Disk, Log, LogConfig, LogError, Recovery, Torn};
use wire::Batch;

/// Inputs queued for a node at most; each connection and each peer is bounded by itself as well.
const INPUTS: usize = 65_536;

/// Carries out at once what a table on disk asks, or says why it cannot.
pub type Engine<'a> = dyn FnMut(Ask) -> Result<Option<Answer>, String> + 'a;

/// A node ready to run.
#[derive(Debug)]
pub struct Opened<D: Disk> {
    /// The node in its loop.
    pub host: Host<Node>,
    /// Its log.
    pub log: Log<D>,
    /// What the operator should know about the start.
    pub events: Vec<Event>,
}

/// Why a node does not start.
#[derive(Debug)]
pub enum OpenError {
    /// A table on disk could not be filled: why.
    Table(String),
    /// The log cannot be read or written.
    Log(LogError),
    /// A record cannot be read although its checksum holds: another version wrote it.
    Record(Position, wire::WireError),
    /// The folder belongs to another node or cluster.
    Foreign(String),
    /// The records that say what this node is are damaged, at this place.
    Damaged(String),
    /// The configuration contradicts itself.
    Config(String),
    /// The folder is empty, and the node neither founds a cluster nor was invited to one.
    Uninvited,
    /// The cluster uses what this node does not know.
    Level {
        /// The feature level in force.
        level: u16,
        /// The highest that this node speaks.
        speaks: u16,
    },
    /// The cluster does without this node, and all it held is elsewhere.
    Dismissed,
    /// A peer has heard promises of this node that its log does not hold.
    Disowned(NodeId),
}

impl fmt::Display for OpenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OpenError::Table(reason) => f.write_str(reason),
            OpenError::Log(error) => error.fmt(f),
            OpenError::Record(at, error) => write!(
                f,
                "record {} of the log: {error}; was the folder written by a newer version?",
                at.0
            ),
            OpenError::Foreign(reason) | OpenError::Config(reason) => f.write_str(reason),
            OpenError::Uninvited => f.write_str(
                "the folder is empty, and this node is neither a founding member of a cluster nor invited to one",
            ),
            OpenError::Damaged(place) => write!(
                f,
                "the log is damaged at {place}, where it says what this node is and holds: it cannot serve; \
                 if that file was taken away, put it back (never a peer's); else replace the node under a new id"
            ),
            OpenError::Level { level, speaks } => write!(
                f,
                "the cluster is at feature level {level}, this version speaks {speaks} at most: a level never falls, \
                 start the newer version again"
            ),
            OpenError::Dismissed => f.write_str(
                "this node was decommissioned or replaced: its number never comes back, and nothing in its folder is \
                 needed any more. Emptied, the folder joins as a new node by `atoll node join`, without `node` and \
                 `[[join]]` in the configuration",
            ),
            OpenError::Disowned(by) => write!(
                f,
                "node {by} has heard promises of this node that its log does not hold: the folder was put back from a \
                 copy, or lost its end or its disk. It has forgotten votes and acknowledgements and cannot serve: put \
                 the right folder in its place, or replace the node under a new id. If it has served so, writes may be \
                 lost: first keep a copy of every node's folder"
            ),
        }
    }
}

impl std::error::Error for OpenError {}

impl OpenError {
    pub(crate) fn of_another_cluster(name: &str) -> OpenError {
        OpenError::Foreign(format!(
            "the folder belongs to another cluster than `{name}`, or to one founded with another contract of `default`"
        ))
    }
}

fn validate(config: &Config) -> Result<(), OpenError> {
    let node = config.node;
    let fail = |text: String| Err(OpenError::Config(text));
    if config.members.is_empty() {
        return Ok(()); // It has joined, or is about to: the log knows, or the invitation.
    }
    if node.0 == 0 {
        return fail("node 0: ids start at 1".into());
    }
    if !config.members.iter().any(|member| member.node == node) {
        return fail(format!("node {node} is not among the members it was given"));
    }
    let mut ids: Vec<u64> = config.members.iter().map(|member| member.node.0).collect();
    ids.sort_unstable();
    ids.dedup();
    if ids.len() != config.members.len() {
        return fail("two members have the same id".into());
    }
    let members = u16::try_from(ids.len()).unwrap_or(u16::MAX);
    if let Some(contract) = &config.default_contract
        && let Err(error) = crate::contract::built(contract, members)
    {
        return fail(format!("the contract of `default`: {error}"));
    }
    if let Some(zone) = config.default_contract.as_ref().and_then(crate::catalog::witness_zone) {
        return fail(format!(
            "the contract of `default`: WITNESS={zone}: founders do not know each other's zones yet; say WITNESS, \
             and the last of its nodes is the one"
        ));
    }
    if ids.len() > 7 {
        return fail(format!("{} founding members: more than 7 are not built yet", ids.len()));
    }
    Ok(())
}

/// Opens a node's log and starts the node: on an empty disk as a founding member in its first life, else as
/// what the log says it is, in the next life.
pub fn open<D: Disk>(
    disk: D,
    log: LogConfig,
    config: Config,
    now: Now,
    rng: Prng,
) -> Result<Opened<D>, OpenError> {
    validate(&config)?;
    start(Log::open(disk, log).map_err(OpenError::Log)?, config, now, rng, None, &mut |_, _| {})
}

/// As [`open`], for one who has opened the log; `onlooker` is shown each record that it holds. With the
/// `engine` that the node will have, neither snapshots of tables on disk nor their entries need fit into memory.
pub fn start<D: Disk>(
    (mut log, recovery): (Log<D>, Recovery),
    mut config: Config,
    now: Now,
    mut rng: Prng,
    mut engine: Option<&mut Engine<'_>>,
    onlooker: &mut dyn FnMut(Position, &Record),
) -> Result<Opened<D>, OpenError> {
    validate(&config)?;
    for damage in &recovery.damage {
        if touches_identity(&damage.groups) {
            let place = format!("{} offset {}", damage.file, damage.offset);
            return Err(OpenError::Damaged(place));
        }
    }
    let forgotten = u64::from(config.planted.is(Mutant::ForgetLastRecord));
    let (end, mut outline) =
        (Position(recovery.next.0.saturating_sub(forgotten)), Outline::default());
    read(&mut log, |(at, record)| {
        onlooker(at, &record);
        if at < end {
            outline.take(at, record);
        }
        Ok(())
    })?;
    let mut records = outline.records;
    let notes = last_notes(&config, &records)?;
    let known = cluster(&config, &records)?;
    let base = next_base(&config, &known, (recovery.next, &mut rng), &records)?;
    let Record::Base { identity, .. } = base else {
        return Err(OpenError::Damaged("its start".into()));
    };
    config.node = identity.node;
    let invited = config.invitation.take().filter(|_| records.is_empty()).map(|it| {
        let notes = Record::Noted { level: it.level, vouched: Vec::new() };
        [Record::Cluster(it.cluster), notes]
    });
    let mut batch = Batch::new(recovery.next);
    for record in invited.into_iter().flatten().chain([base]).chain(notes) {
        records.push((batch.end(), record));
        let (_, record) = records.last().expect("just pushed");
        batch.push(record.group(), |out| wire::Wire::encode(record, out));
    }
    let mut sorted = Sorted::new(&records);
    let redoes = engine.is_some() && sorted.plan_redo(&config, &outline.notes);
    let mut take =
        |record| sorted.take(&config, record, engine.as_deref_mut()).map_err(OpenError::Table);
    read(&mut log, |record| if record.0 < end { take(record) } else { Ok(()) })?;
    records.iter().filter(|(at, _)| *at >= recovery.next).cloned().try_for_each(take)?;
    if let Some(engine) = engine.filter(|_| redoes) {
        let mut redo = |record| sorted.redo(&config, record, engine).map_err(OpenError::Table);
        read(&mut log, |record| if record.0 < end { redo(record) } else { Ok(()) })?;
    }
    let (node, planted) = (config.node, config.planted);
    let start = Start { config, identity, cluster: known, damage: recovery.damage };
    let mut core = rebuild(start, (now, rng), &records, sorted);
    recall(&mut core, now, &mut log, end)?;
    log.append(&batch).map_err(OpenError::Log)?;
    let durable = log.sync().map_err(OpenError::Log)?;
    let events = findings(&core, recovery.torn.as_ref())?;
    let host = Host::new(node, core, durable, INPUTS, planted);
    Ok(Opened { host, log, events })
}

/// Gives replicas over quorums their records before `end`.
fn recall<D: Disk>(
    core: &mut Node,
    now: Now,
    log: &mut Log<D>,
    end: Position,
) -> Result<(), OpenError> {
    if core.quorums.ids().next().is_some() {
        read(log, |record| {
            if record.0 < end {
                core.recall(now, record);
            }
            Ok(())
        })?;
        core.recalled(now);
    }
    Ok(())
}

/// What an operator is told of a start.
fn findings(core: &Node, torn: Option<&Torn>) -> Result<Vec<Event>, OpenError> {
    let mut events = Vec::new();
    if let Some(torn) = torn {
        let place = format!("{} offset {}", torn.file, torn.offset);
        events.push(Event::TornTail { place });
    }
    for damage in core.suspect.iter().filter(|damage| !core.claims(&damage.groups)) {
        // Of a replica whose creation was in it, or of one that is long gone.
        events.push(Event::Damaged { keyspace: "(none known)".into(), place: damage.to_string() });
    }
    for lost in core.damaged.values() {
        let (keyspace, place) = (lost.info.keyspace.name.clone(), lost.place.clone());
        if lost.info.group == CATALOG_GROUP {
            return Err(OpenError::Damaged(place));
        }
        events.push(Event::Damaged { keyspace, place });
    }
    Ok(events)
}

/// Shows all that the log holds, in order, until the first error.
pub(crate) fn read<D: Disk>(
    log: &mut Log<D>,
    mut each: impl FnMut((Position, Record)) -> Result<(), OpenError>,
) -> Result<(), OpenError> {
    let mut outcome = Ok(());
    let replayed = log.replay(&mut |at, _, bytes| {
        if outcome.is_ok() {
            let record = wire::decode_all(bytes).map_err(|error| OpenError::Record(at, error));
            outcome = record.and_then(|record| each((at, record)));
        }
    });
    replayed.map_err(OpenError::Log).and(outcome)
}

/// What is known of the cluster and its nodes, unless it says that this one must not start.
fn last_notes(
    config: &Config,
    records: &[(Position, Record)],
) -> Result<Option<Record>, OpenError> {
    let founds = records.is_empty() && config.invitation.is_none() && config.level > 0;
    let mut notes = founds.then_some(Record::Noted { level: 0, vouched: Vec::new() });
    for (_, record) in records {
        match record {
            Record::Disowned { by } => return Err(OpenError::Disowned(*by)),
            Record::Dismissed => return Err(OpenError::Dismissed),
            Record::Noted { level, .. } if *level > config.level => {
                return Err(OpenError::Level { level: *level, speaks: config.level });
            }
            Record::Noted { .. } => notes = Some(record.clone()),
            _ => {}
        }
    }
    Ok(notes)
}

/// What is known of the cluster: by the log, by the invitation to it, or by the configuration of its founders.
fn cluster(config: &Config, records: &[(Position, Record)]) -> Result<Cluster, OpenError> {
    let newest = records.iter().rev().find_map(|(_, record)| match record {
        Record::Cluster(cluster) => Some(cluster.clone()),
        _ => None,
    });
    if let Some(cluster) = newest {
        return Ok(cluster);
    }
    if !config.members.is_empty() {
        return Ok(Cluster::of(config));
    }
    if !records.is_empty() {
        let why = "this is a founder's folder: start it as it was founded, without `seed`";
        return Err(OpenError::Config(why.into()));
    }
    config.invitation.as_ref().map(|it| it.cluster.clone()).ok_or(OpenError::Uninvited)
}

/// Identity, peers, replicas and what is lost.
type Base = (Identity, Vec<Identity>, Vec<Replica>, Vec<Lost>);

/// Who this node is from now on: the same with a higher life, or new.
fn next_base(
    config: &Config,
    known: &Cluster,
    (end, rng): (Position, &mut Prng),
    records: &[(Position, Record)],
) -> Result<Record, OpenError> {
    // The configuration of a founding node says how it was founded; it must not have changed.
    let founded = !config.members.is_empty();
    let founding = if founded { Cluster::of(config).founding } else { known.founding.clone() };
    let cluster = founding.digest(&config.cluster);
    let mut base: Option<Base> = None;
    for (_, record) in records {
        match record {
            Record::Base { identity, peers, replicas, lost } => {
                base = Some((*identity, peers.clone(), replicas.clone(), lost.clone()));
            }
            Record::Created(replica) => {
                if let Some((.., replicas, _)) = &mut base {
                    replicas.retain(|held| held.group != replica.group);
                    replicas.push(Replica::clone(replica));
                }
            }
            Record::Moves(moves) => {
                if let Some((.., replicas, lost)) = &mut base {
                    replicas.retain(|held| !moves.is_gone(held.group, held.replica));
                    lost.retain(|lost| !moves.is_gone(lost.info.group, lost.info.replica));
                }
            }
            Record::Peer(peer) => {
                if let Some((_, peers, ..)) = &mut base {
                    peers.retain(|known| known.node != peer.node);
                    peers.push(*peer);
                }
            }
            Record::Raft { .. } | Record::Chunk { .. } | Record::Applied { .. } => {}
            Record::Quorum { .. } | Record::Register { .. } => {}
            Record::Noted { .. } | Record::Cluster(_) | Record::Timeout(_) => {}
            Record::Disowned { .. } | Record::Dismissed => {}
        }
    }
    let Some((identity, peers, replicas, lost)) = base else {
        let (node, disk) = match &config.invitation {
            Some(invitation) => (invitation.node, invitation.disk),
            None => (config.node, rng.next_u64()),
        };
        let identity = Identity { node, cluster, disk, life: 1 };
        let replicas = first_replicas(node, known);
        return Ok(Record::Base { identity, peers: Vec::new(), replicas, lost: Vec::new() });
    };
    if config.node.0 > 0 && identity.node != config.node {
        return Err(OpenError::Foreign(format!(
            "the folder belongs to node {}, the configuration says node {}",
            identity.node, config.node
        )));
    }
    if identity.cluster != cluster {
        return Err(OpenError::of_another_cluster(&config.cluster));
    }
    same_founders(known, &replicas)?;
    let life = match config.level {
        _ if config.planted.is(Mutant::SameLife) => identity.life,
        0 => identity.life + 1,
        _ => next_life(identity.life, end, rng),
    };
    let identity = Identity { life, ..identity };
    Ok(Record::Base { identity, peers, replicas, lost })
}

/// Until there is a register the configuration says who votes in the catalog: with others there would be two clusters.
fn same_founders(known: &Cluster, replicas: &[Replica]) -> Result<(), OpenError> {
    let catalog = replicas.iter().find(|it| it.group == CATALOG_GROUP);
    let Some(catalog) = catalog.filter(|_| known.nodes.version() == 0) else { return Ok(()) };
    let (before, now) = (&catalog.keyspace, &known.founding.nodes);
    if before.members.len() == now.len() && now.iter().all(|it| before.replica_on(*it).is_some()) {
        return Ok(());
    }
    Err(OpenError::Foreign(format!(
        "the cluster was founded by nodes {}, and `join` names others: nodes come by `atoll node join`, and go by \
         `atoll node decommission`",
        crate::catalog::listed(&before.members, ", ")
    )))
}
