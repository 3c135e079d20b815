//! The machine around a core of a few verbs: what a client, a peer and an operator see of it.

mod core;
mod etcd;
mod links;
mod log;
mod node;
mod socket;
mod turns;

use self::core::Core;
use crate::handle::{Opened, start_with};
use crate::options::StartError;
use crate::{Addresses, Listeners, NodeHandle, NodeOptions};
use protocol::{Host, Protocol};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;
use stdx::{NodeId, Planted};
use storage::{Log, LogConfig};

const PATIENCE: Duration = Duration::from_secs(20);

fn any() -> Addresses {
    let any: SocketAddr = "127.0.0.1:0".parse().unwrap();
    Addresses { client: any, peer: any, http: Some(any), etcd: Some(any) }
}

fn options(cluster: &str, node: u64, dir: &Path, members: Vec<::node::Member>) -> NodeOptions {
    let config = ::node::Config {
        cluster: cluster.to_owned(),
        node: NodeId(node),
        members,
        address: ::node::Address::default(),
        invitation: None,
        zone: String::new(),
        request_timeout: Duration::from_secs(5),
        clients: Default::default(),
        max_value: 1 << 20,
        election: (Duration::ZERO, Duration::ZERO),
        usual_election: None,
        heartbeat: Duration::ZERO,
        crowd: ::node::CROWD,
        detector: ::node::Detector::default(),
        replace_after: None,
        rebalance: false,
        snapshot_bytes: 0,
        transfer_rate: 0,
        chunk_bytes: 0,
        default_contract: None,
        misses: (0, 1),
        tables: ::node::TablesConfig::default(),
        sizes: Default::default(),
        level: ::node::LEVEL,
        version: "0",
        started: stdx::WallClock(0),
        planted: Planted::NONE,
    };
    let log = LogConfig { segment_bytes: 1 << 16, ..LogConfig::default() };
    NodeOptions { max_clients: 200, log, ..NodeOptions::new(config, dir.to_path_buf()) }
}

fn run(options: NodeOptions, listeners: Listeners) -> NodeHandle {
    start_with(options, listeners, |options, disk, now, rng| {
        let failed = |e: storage::LogError| StartError::Log(options.dir.clone(), e.to_string());
        let (mut log, _) = Log::open(disk, options.log).map_err(failed)?;
        let mut records = Vec::new();
        log.replay(&mut |at, _, bytes| {
            records.push((at, wire::decode_all(bytes).expect("written by us")));
        })
        .map_err(failed)?;
        let me = options.config.node;
        let core = Core::recover(me, now, rng, records.into_iter());
        let host = Host::new(me, core, log.durable(), 1024, Planted::NONE);
        let others = options.config.members.iter().filter(|member| member.node != me);
        let nodes = others.map(|member| (member.node, member.address.peer.clone())).collect();
        let neighbours = ::node::Neighbours { cluster: None, next: 0, nodes };
        let engine = crate::tables::Tables::open(options)?;
        Ok(Opened { host, log, engine, events: Vec::new(), node: me, neighbours })
    })
    .unwrap()
}

/// One node without peers, in a folder of its own.
fn alone() -> (NodeHandle, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let listeners = Listeners::bind(&any(), false).unwrap();
    let handle = run(options("test", 1, dir.path(), Vec::new()), listeners);
    assert!(handle.wait_ready(PATIENCE));
    (handle, dir)
}

fn connect(handle: &NodeHandle) -> TcpStream {
    let stream = TcpStream::connect(handle.addresses().client).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    stream
}

/// Sends `commands` and reads exactly `expected`.
fn talk(stream: &mut TcpStream, commands: &[u8], expected: &[u8]) {
    stream.write_all(commands).unwrap();
    let mut got = vec![0; expected.len()];
    stream.read_exact(&mut got).unwrap();
    assert_eq!(String::from_utf8_lossy(&got), String::from_utf8_lossy(expected));
}

/// Everything until the node closes the connection.
fn rest(stream: &mut TcpStream) -> Vec<u8> {
    let mut got = Vec::new();
    match stream.read_to_end(&mut got) {
        Err(e) if e.kind() != std::io::ErrorKind::ConnectionReset => panic!("not closed: {e}"),
        _ => got,
    }
}

fn stop(handle: NodeHandle) {
    handle.stop();
    handle.join().unwrap();
}

#[test]
fn a_founder_that_is_stopped_while_it_listens_founds_nothing() {
    static STOPPED: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(true);
    let dir = tempfile::tempdir().unwrap();
    let (founds, stopped) = (crate::Founds::UnlessMissed, Some(&STOPPED));
    let options = NodeOptions { founds, stopped, ..options("blue", 1, dir.path(), Vec::new()) };
    let peers = std::net::TcpListener::bind(any().peer).unwrap();
    peers.set_nonblocking(true).unwrap();
    assert!(matches!(crate::founding::admit(&options, peers), Err(StartError::Stopped(_))));
}
