//! A replay file: a plan in JSON lines, to be read, edited and run again (docs/simulator.md has an example). Blank
//! lines and lines that begin with `#` are passed over.

mod lines;

use super::words::{Name, Span, command, spoken};
use crate::{Failure, nodes};
use lines::{Clocks, Disks, FaultLine, Network, Nodes, NtpLine, RequestLine, RunLine};
use node::Detector;
use node::contract::{Contract, Reads, TableKind};
use serde::{Deserialize, Serialize};
use sim::{ClockConfig, DiskConfig, Fault, NetConfig, WorldConfig};
use std::path::Path;
use stdx::{NodeId, Planted, WallClock};
use swarm::{Plan, Report, Request, Setup};

/// The form of the file.
const VERSION: u64 = 1;
/// A log's header and a record of some size have room in so many bytes.
const LEAST_SEGMENT: u64 = 1 << 12;

/// A plan, and what came of it when it was written.
#[derive(Clone, Debug)]
pub(crate) struct Replay {
    pub(crate) head: Head,
    pub(crate) plan: Plan,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
enum Line {
    Replay(Head),
    Run(RunLine),
    Network(Network),
    Disks(Disks),
    Clocks(Clocks),
    Nodes(Box<Nodes>),
    Fault(FaultLine),
    Request(RequestLine),
}

/// The first line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Head {
    /// Of the file's form.
    pub(crate) version: u64,
    /// What wrote it: a plan means what it means in one version only.
    pub(crate) atoll: String,
    /// What is left to chance is drawn from this.
    pub(crate) seed: u64,
    /// Of the run, when it was written.
    pub(crate) digest: String,
    /// The same.
    pub(crate) verdict: String,
}

/// The file of a plan and of what came of it.
pub(crate) fn text(plan: &Plan, report: &Report) -> String {
    let head = Head {
        version: VERSION,
        atoll: nodes::VERSION.into(),
        seed: plan.seed,
        digest: format!("{:016x}", report.digest),
        verdict: report.verdict.to_string(),
    };
    let mut lines = vec![Line::Replay(head)];
    lines.extend(setup(&plan.setup));
    let mut timed: Vec<(u128, Line)> = Vec::new();
    for (at, what) in &plan.faults {
        let line = FaultLine { at: Span(*at), what: what.clone() };
        timed.push((at.as_nanos(), Line::Fault(line)));
    }
    for Request { at, client, db, commands } in &plan.requests {
        let ask = commands.iter().map(spoken).collect();
        let line = RequestLine { at: Span(*at), client: *client, db: *db, ask };
        timed.push((at.as_nanos(), Line::Request(line)));
    }
    timed.sort_by_key(|(at, _)| *at);
    lines.extend(timed.into_iter().map(|(_, line)| line));
    lines.iter().map(|line| serde_json::to_string(line).expect("plain data") + "\n").collect()
}

fn run_line(setup: &Setup) -> RunLine {
    RunLine {
        profile: Name(setup.profile),
        workload: Name(setup.workload),
        length: Span(setup.length),
        witness: setup.witness,
        uneven: setup.uneven,
        ambush: setup.ambush,
        read_here: setup.read_here,
        stay_cut: setup.stay_cut.iter().map(|(from, to)| (from.0, to.0)).collect(),
    }
}

fn setup(setup: &Setup) -> [Line; 5] {
    let Setup { world, node, segment_bytes, .. } = setup;
    let told = |what: fn(&Contract) -> bool| node.default_contract.as_ref().is_some_and(what);
    let NetConfig { delay, loss_ppm, duplicate_ppm, reorder_ppm, late_ppm } = world.net;
    let DiskConfig { sync, fail_ppm, restart } = world.disk;
    let ClockConfig { drift_ppm, skew, wall_error, ntp } = world.clock;
    [
        Line::Run(run_line(setup)),
        Line::Network(Network {
            delay,
            loss_ppm,
            duplicate_ppm,
            reorder_ppm,
            late_ppm,
            held: world.held,
        }),
        Line::Disks(Disks { sync, fail_ppm, restart, segment_bytes: *segment_bytes }),
        Line::Clocks(Clocks {
            drift_ppm,
            skew: Span(skew),
            wall_error: Span(wall_error),
            ntp: ntp.map(NtpLine),
        }),
        Line::Nodes(Box::new(Nodes {
            count: world.nodes,
            founders: Some(node.members.len() as u64).filter(|founders| *founders < world.nodes),
            turn: world.turn,
            detect: world.detect,
            inbox: world.inbox,
            batch: Some(world.batch).filter(|it| *it != WorldConfig::default().batch),
            request_timeout: Span(node.request_timeout),
            election: (Span(node.election.0), Span(node.election.1)),
            heartbeat: Span(node.heartbeat),
            crowd: Some(node.crowd).filter(|it| *it != node::CROWD),
            fixed_timeout: node.detector == Detector::Heartbeat,
            phi: node.detector == Detector::Phi,
            by_key: node.clients.is_ordered_by_key,
            replace_after: node.replace_after.map(Span),
            max_value: node.max_value,
            snapshot_bytes: node.snapshot_bytes,
            chunk_bytes: node.chunk_bytes,
            transfer_rate: node.transfer_rate,
            sizes: (node.sizes.split_bytes, node.sizes.split_rate, node.sizes.merge_bytes),
            misses: node.misses,
            on_disk: told(|contract| contract.table == TableKind::Disk)
                .then_some(node.tables.cache),
            memory: Some(node.tables.memory).filter(|it| *it > 0),
            leases: told(|contract| matches!(contract.reads, Reads::Lease { .. })),
            partitions: Some(u64::from(setup.partitions())).filter(|count| *count > 1),
        })),
    ]
}

/// Reads a replay file.
pub(crate) fn read(path: &Path) -> Result<Replay, Failure> {
    let named = |error: String| format!("{}: {error}", path.display());
    let text = std::fs::read_to_string(path).map_err(|error| named(error.to_string()))?;
    parse(&text).map_err(named)
}

/// The parts of a file, as far as they were met.
#[derive(Default)]
struct Parts {
    head: Option<Head>,
    run: Option<RunLine>,
    network: Option<Network>,
    disks: Option<Disks>,
    clocks: Option<Clocks>,
    nodes: Option<Nodes>,
    /// With the numbers of their lines.
    faults: Vec<(usize, Fault, Span)>,
    requests: Vec<Request>,
}

/// A plan from its file's text.
///
/// # Errors
/// Where it cannot be understood, by line and column, and what was expected.
pub(crate) fn parse(text: &str) -> Result<Replay, String> {
    let mut parts = Parts::default();
    for (number, line) in (1..).zip(text.lines()) {
        if line.trim().is_empty() || line.starts_with('#') {
            continue;
        }
        let parsed = serde_json::from_str(line).map_err(|error| {
            let (text, column) = (error.to_string(), error.column());
            let text = text.rsplit_once(" at line ").map_or(text.as_str(), |(text, _)| text);
            format!("line {number}, column {column}: {text}")
        })?;
        parts.add(parsed, number, line)?;
    }
    let count = text.lines().count();
    let missing =
        |what: &str| format!("line {count}, column 1: expected a line {{\"{what}\":...}}");
    let head = parts.head.ok_or_else(|| missing("replay"))?;
    let run = parts.run.ok_or_else(|| missing("run"))?;
    let network = parts.network.ok_or_else(|| missing("network"))?;
    let disks = parts.disks.ok_or_else(|| missing("disks"))?;
    let clocks = parts.clocks.ok_or_else(|| missing("clocks"))?;
    let nodes = parts.nodes.ok_or_else(|| missing("nodes"))?;
    let here = |id: NodeId| (1..=nodes.count).contains(&id.0).then_some(id);
    for (number, fault, _) in &parts.faults {
        if fault.renamed(&here).as_ref() != Some(fault) {
            let line = text.lines().nth(number - 1).unwrap_or_default();
            let column = column(line, "\"what\"");
            let nodes = nodes.count;
            return Err(format!(
                "line {number}, column {column}: expected nodes from 1 to {nodes}"
            ));
        }
    }
    if !run.stay_cut.iter().all(|(from, to)| here(NodeId(*from)).and(here(NodeId(*to))).is_some()) {
        let (number, line) =
            (1..).zip(text.lines()).find(|(_, it)| it.contains("stay_cut")).unwrap_or((1, ""));
        let (column, nodes) = (column(line, "\"stay_cut\""), nodes.count);
        return Err(format!("line {number}, column {column}: expected nodes from 1 to {nodes}"));
    }
    let mut faults: Vec<_> = parts.faults.into_iter().map(|(_, what, at)| (at.0, what)).collect();
    faults.sort_by_key(|(at, _)| *at);
    let mut requests = parts.requests;
    requests.sort_by_key(|request| request.at);
    let setup = made(&run, &network, &disks, &clocks, &nodes);
    let plan = Plan { seed: head.seed, setup, faults, requests };
    Ok(Replay { head, plan })
}

fn column(line: &str, what: &str) -> usize {
    line.find(what).map_or(1, |at| at + 1)
}

impl Parts {
    fn add(&mut self, parsed: Line, number: usize, line: &str) -> Result<(), String> {
        let at = |word: &str, text: String| {
            Err(format!("line {number}, column {}: {text}", column(line, word)))
        };
        let again = match parsed {
            Line::Replay(head) if head.version != VERSION => {
                return at("\"version\"", format!("expected version {VERSION}"));
            }
            Line::Replay(head) => self.head.replace(head).is_some(),
            Line::Run(run) => self.run.replace(run).is_some(),
            Line::Network(network) => self.network.replace(network).is_some(),
            Line::Disks(disks) if disks.segment_bytes < LEAST_SEGMENT => {
                let text = format!("expected {LEAST_SEGMENT} bytes at least");
                return at("\"segment_bytes\"", text);
            }
            Line::Disks(disks) => self.disks.replace(disks).is_some(),
            Line::Clocks(clocks) => self.clocks.replace(clocks).is_some(),
            Line::Nodes(nodes) => {
                if let Some((field, expected)) = nodes.impossible() {
                    return at(&format!("\"{field}\""), format!("expected {expected}"));
                }
                self.nodes.replace(*nodes).is_some()
            }
            Line::Fault(FaultLine { at, what }) => {
                self.faults.push((number, what, at));
                false
            }
            Line::Request(RequestLine { at: when, client, db, ask }) => {
                let commands = ask.iter().map(|text| command(text)).collect::<Result<Vec<_>, _>>();
                let commands = match commands {
                    Ok(commands) => commands,
                    Err(why) => return at("\"ask\"", why),
                };
                if let Err((which, why)) = swarm::understand(&commands) {
                    return at("\"ask\"", format!("command {}: {why}", which + 1));
                }
                self.requests.push(Request { at: when.0, client, db, commands });
                false
            }
        };
        if again { at("{", "expected this part once only".into()) } else { Ok(()) }
    }
}

fn world(net: &Network, disks: &Disks, clocks: &Clocks, nodes: &Nodes) -> WorldConfig {
    WorldConfig {
        nodes: nodes.count,
        net: NetConfig {
            delay: net.delay,
            loss_ppm: net.loss_ppm,
            duplicate_ppm: net.duplicate_ppm,
            reorder_ppm: net.reorder_ppm,
            late_ppm: net.late_ppm,
        },
        disk: DiskConfig { sync: disks.sync, fail_ppm: disks.fail_ppm, restart: disks.restart },
        clock: ClockConfig {
            drift_ppm: clocks.drift_ppm,
            skew: clocks.skew.0,
            wall_error: clocks.wall_error.0,
            ntp: clocks.ntp.as_ref().map(|ntp| ntp.0),
        },
        turn: nodes.turn,
        detect: nodes.detect,
        inbox: nodes.inbox,
        batch: nodes.batch.unwrap_or(WorldConfig::default().batch),
        held: net.held,
        planted: Planted::NONE,
    }
}

fn made(run: &RunLine, net: &Network, disks: &Disks, clocks: &Clocks, nodes: &Nodes) -> Setup {
    let world = world(net, disks, clocks, nodes);
    let leased = nodes.leases.then(|| swarm::leased(&world));
    let contract = match nodes.on_disk {
        Some(_) => Some(swarm::on_disk(leased, &world)),
        None => leased,
    };
    let node = node::Config {
        cluster: "swarm".into(),
        node: NodeId(1),
        members: swarm::members(nodes.founders.unwrap_or(nodes.count)),
        address: node::Address::default(),
        invitation: None,
        zone: String::new(),
        request_timeout: nodes.request_timeout.0,
        clients: node::ClientsConfig { is_ordered_by_key: nodes.by_key, ..Default::default() },
        max_value: nodes.max_value,
        election: (nodes.election.0.0, nodes.election.1.0),
        usual_election: None,
        heartbeat: nodes.heartbeat.0,
        crowd: nodes.crowd.unwrap_or(node::CROWD),
        detector: nodes.detector(),
        replace_after: nodes.replace_after.map(|span| span.0),
        rebalance: true,
        snapshot_bytes: nodes.snapshot_bytes,
        chunk_bytes: nodes.chunk_bytes,
        transfer_rate: nodes.transfer_rate,
        default_contract: match nodes.partitions {
            Some(count) => Some(swarm::parted(contract, &world, count)),
            None => contract,
        },
        misses: nodes.misses,
        tables: node::TablesConfig {
            memory: nodes.memory.unwrap_or(0),
            cache: nodes.on_disk.unwrap_or(node::TablesConfig::default().cache),
        },
        sizes: sizes(nodes.sizes),
        level: node::LEVEL,
        version: "swarm",
        started: WallClock(0),
        planted: Planted::NONE,
    };
    let (profile, workload, length) = (run.profile.0, run.workload.0, run.length.0);
    let (segment_bytes, &RunLine { witness, uneven, ambush, read_here, .. }) =
        (disks.segment_bytes, run);
    let stay_cut = run.stay_cut.iter().map(|(from, to)| (NodeId(*from), NodeId(*to))).collect();
    Setup {
        profile,
        workload,
        world,
        node,
        segment_bytes,
        length,
        witness,
        uneven,
        ambush,
        read_here,
        stay_cut,
    }
}

fn sizes((split_bytes, split_rate, merge_bytes): (u64, u64, u64)) -> node::Sizes {
    node::Sizes { split_bytes, split_rate, merge_bytes }
}

#[cfg(test)]
mod tests;
