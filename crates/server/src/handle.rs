//! A node's threads, from outside: bind, start, wait until ready, stop.

use crate::brake::Braked;
use crate::busy_poll::{BusyPoll, Polled};
use crate::disk::FileDisk;
use crate::events::report;
use crate::greeting::Identity;
use crate::journal::{Journal, LogThread};
use crate::links::Links;
use crate::metrics::LogMetrics;
use crate::options::{Addresses, NodeOptions, StartError};
use crate::served::Served;
use crate::shard::{Company, Parts, Shard, Turns};
use crate::tables::{TableThread, Tables};
use crate::tls::Tls;
use crate::{client, clock, etcd, http, peer, scrub};
use node::{Event, Invitation, Neighbours};
use protocol::Host;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::rc::Rc;
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread::JoinHandle;
use std::time::Instant;
use stdx::{Duration, NodeId, Now, Prng};
use storage::Log;
use tokio::runtime::LocalOptions;
use tokio::sync::{Notify, mpsc, watch};

/// Connections the kernel may hold before they are accepted.
const BACKLOG: i32 = 1024;

/// The bound sockets of a node, so that an address that is taken is found before anything starts.
#[derive(Debug)]
pub struct Listeners {
    client: TcpListener,
    peer: TcpListener,
    http: Option<TcpListener>,
    etcd: Option<TcpListener>,
    addresses: Addresses,
}

impl Listeners {
    /// Binds all addresses. Clients from elsewhere are only let in with a password (Redis' protected mode);
    /// the other two addresses are the operator's decision and draw a warning.
    pub fn bind(addresses: &Addresses, password: bool) -> Result<Listeners, StartError> {
        let mut for_clients = [addresses.client].into_iter().chain(addresses.etcd);
        if let Some(open) = for_clients.find(|it| !it.ip().is_loopback() && !password) {
            return Err(StartError::Unprotected(open));
        }
        for (what, address) in [("peer", Some(addresses.peer)), ("http", addresses.http)] {
            if let Some(address) = address.filter(|a| !a.ip().is_loopback()) {
                tracing::warn!(%address, "the {what} address is open to the network and has no password");
            }
        }
        let client = bind("clients", addresses.client)?;
        let peer = bind("peers", addresses.peer)?;
        let http = addresses.http.map(|address| bind("http", address)).transpose()?;
        let etcd = addresses.etcd.map(|address| bind("etcd clients", address)).transpose()?;
        let bound = |socket: &TcpListener| {
            socket.local_addr().map_err(|e| StartError::Machine("read a socket's address", e))
        };
        let addresses = Addresses {
            client: bound(&client)?,
            peer: bound(&peer)?,
            http: http.as_ref().map(bound).transpose()?,
            etcd: etcd.as_ref().map(bound).transpose()?,
        };
        Ok(Listeners { client, peer, http, etcd, addresses })
    }

    /// Where they listen, with the ports the machine chose.
    pub fn addresses(&self) -> Addresses {
        self.addresses
    }
}

fn bind(whom: &'static str, address: SocketAddr) -> Result<TcpListener, StartError> {
    let listen = || -> io::Result<TcpListener> {
        let domain = socket2::Domain::for_address(address);
        let socket = socket2::Socket::new(domain, socket2::Type::STREAM, None)?;
        // A restart must not wait for connections of its predecessor to leave TIME_WAIT.
        socket.set_reuse_address(true)?;
        socket.set_nonblocking(true)?;
        socket.bind(&address.into())?;
        socket.listen(BACKLOG)?;
        Ok(socket.into())
    };
    listen().map_err(|e| StartError::Listen(whom, address, e))
}

/// How far a node has come.
#[derive(Debug, Default)]
enum Stage {
    #[default]
    Starting,
    /// See [`node::Node::is_ready`].
    Ready,
    /// Its thread has ended.
    Ended,
    /// It was struck out of its cluster, in this life or an earlier one, and its thread ends.
    Dismissed,
}

/// Where the node's thread tells how far it is.
#[derive(Clone, Debug, Default)]
pub(crate) struct Progress(Arc<(Mutex<Stage>, Condvar)>);

impl Progress {
    fn stage(&self) -> MutexGuard<'_, Stage> {
        self.0.0.lock().expect("nobody panics while holding it")
    }

    fn set(&self, stage: Stage) {
        *self.stage() = stage;
        self.0.1.notify_all();
    }

    pub(crate) fn ready(&self) {
        self.set(Stage::Ready);
    }

    pub(crate) fn dismissed(&self) {
        self.set(Stage::Dismissed);
    }
}

/// A running node. It stops when this is dropped.
#[derive(Debug)]
pub struct NodeHandle {
    addresses: Addresses,
    progress: Progress,
    stop: mpsc::Sender<Company>,
    ended: Arc<Notify>,
    thread: JoinHandle<Result<(), StartError>>,
}

impl NodeHandle {
    /// Where it listens.
    pub fn addresses(&self) -> Addresses {
        self.addresses
    }

    /// Waits until the node [is ready](node::Node::is_ready). False if `patience` ran out or the node ended.
    pub fn wait_ready(&self, patience: Duration) -> bool {
        let until = Instant::now() + patience;
        let mut stage = self.progress.stage();
        loop {
            match *stage {
                Stage::Ready => return true,
                Stage::Ended | Stage::Dismissed => return false,
                Stage::Starting => {}
            }
            let left = until.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return false;
            }
            let waited = self.progress.0.1.wait_timeout(stage, left);
            stage = waited.expect("nobody panics while holding it").0;
        }
    }

    /// Whether the node has ended.
    pub fn has_ended(&self) -> bool {
        matches!(*self.progress.stage(), Stage::Ended | Stage::Dismissed)
    }

    /// Whether that is because it was struck out of its cluster.
    pub fn is_dismissed(&self) -> bool {
        matches!(*self.progress.stage(), Stage::Dismissed)
    }

    /// Resolves when the node has ended, by [`NodeHandle::stop`] or by itself.
    pub async fn ended(&self) {
        if !self.has_ended() {
            self.ended.notified().await;
        }
    }

    /// Asks the node to drain: no new clients, no new commands, answers to all it took, at most for the
    /// request timeout.
    pub fn stop(&self) {
        NodeHandle::stop_together(std::slice::from_ref(self));
    }

    /// The same of several. None ends before all have drained: answers take a majority.
    pub fn stop_together(nodes: &[NodeHandle]) {
        let company = watch::channel(());
        for node in nodes {
            let _ = node.stop.try_send(company.clone()); // Unless it is stopping already.
        }
    }

    /// Waits for the end of its threads; why it ended, if not by [`NodeHandle::stop`].
    pub fn join(self) -> Result<(), StartError> {
        match self.thread.join() {
            Ok(ended) => ended,
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }
}

/// Asks a cluster to let a node join whose new disk has this number; blocks until it is answered.
pub type Invite = Box<dyn FnOnce(u64) -> Result<Invitation, String> + Send>;

/// Starts a node on `listeners`. Returns once its folder is locked; recovery goes on in the node's thread.
pub fn start(options: NodeOptions, listeners: Listeners) -> Result<NodeHandle, StartError> {
    let peers =
        listeners.peer.try_clone().map_err(|e| StartError::Machine("listen for peers", e))?;
    start_with(options, listeners, |options, disk, _, rng| {
        open(options, disk, rng, |_| crate::founding::admit(options, peers).map(|()| None))
    })
}

/// The same of a node that has joined a cluster that runs, or does so now if its folder is empty.
pub fn join(
    options: NodeOptions,
    listeners: Listeners,
    invite: Invite,
) -> Result<NodeHandle, StartError> {
    let begin = |disk| invite(disk).map(Some).map_err(StartError::NotInvited);
    start_with(options, listeners, |options, disk, _, rng| open(options, disk, rng, begin))
}

/// `begin` is asked if the folder is empty, with a number for the new disk.
fn open(
    options: &NodeOptions,
    disk: FileDisk,
    mut rng: Prng,
    begin: impl FnOnce(u64) -> Result<Option<Invitation>, StartError>,
) -> Result<Opened<node::Node, Log<Braked>>, StartError> {
    let failed = |e: &dyn std::fmt::Display| StartError::Log(options.dir.clone(), e.to_string());
    let disk = Braked::new(disk, options.brake.clone());
    // First: the tables of the last life may have filled the disk, and opening the log writes to it.
    let mut engine = Tables::open(options)?;
    let log = Log::open(disk, options.log).map_err(|e| failed(&e))?;
    let mut config = options.config.clone();
    if log.0.next() == log.1.start {
        config.invitation = begin(rng.next_u64())?.or(config.invitation);
    }
    let now = clock::within(options.clock_error);
    let fill = &mut |ask| engine.carry_out(ask).map_err(|e| e.to_string());
    let opened = node::start(log, config, now, rng, Some(fill), &mut |_, _| {});
    let node::Opened { host, log, events } = opened.map_err(|e| match e {
        node::OpenError::Dismissed => StartError::Dismissed(options.dir.clone()),
        e => failed(&e),
    })?;
    let (node, neighbours) = (host.core().identity().node, host.core().neighbours());
    Ok(Opened { host, log, engine, events, node, neighbours })
}

/// What opening a folder gives.
pub(crate) struct Opened<P: Served, J> {
    pub(crate) host: Host<P>,
    pub(crate) log: J,
    pub(crate) engine: Tables,
    pub(crate) events: Vec<Event>,
    /// Who it is: a node that has joined knows from its log.
    pub(crate) node: NodeId,
    pub(crate) neighbours: Neighbours,
}

/// Of a thread: which node it works for, as far as its configuration says so.
fn named(what: &str, config: &node::Config) -> String {
    match config.invitation.as_ref().map_or(config.node, |invitation| invitation.node) {
        NodeId(0) => what.into(), // It joined once, and reads in its log who it is.
        node => format!("{what}-{node}"),
    }
}

/// As [`start`], for any core and log.
pub(crate) fn start_with<P: Served, J: Journal>(
    mut options: NodeOptions,
    listeners: Listeners,
    open: impl FnOnce(&NodeOptions, FileDisk, Now, Prng) -> Result<Opened<P, J>, StartError>
    + Send
    + 'static,
) -> Result<NodeHandle, StartError> {
    crate::descriptors::raise_limit();
    let disk = FileDisk::open(&options.dir).map_err(StartError::Folder)?;
    let disk = disk.direct().sparing(crate::descriptors::for_log());
    let tls = options.tls.as_ref().map(Tls::load).transpose().map_err(StartError::Tls)?;
    let no_chance = |e| StartError::Machine("read /dev/urandom", e);
    let seed = u64::from_le_bytes(clock::chance().map_err(no_chance)?);
    options.config.clients.secret = clock::chance().map_err(no_chance)?;
    options.config.clients.most = Some(options.max_clients);
    let addresses = listeners.addresses;
    let progress = Progress::default();
    let ((stop, stopped), ended) = (mpsc::channel(1), Arc::new(Notify::new()));
    let name = named("node", &options.config);
    let told = progress.clone();
    let last = Last { progress: progress.clone(), ended: Arc::clone(&ended) };
    let body = move || {
        let _last = last;
        let rng = Prng::new(seed);
        let open = || open(&options, disk, clock::within(options.clock_error), rng.fork(0));
        let opened = http::while_starting(listeners.http.as_ref(), open);
        if let Err(StartError::Dismissed(_)) = opened {
            told.dismissed();
        }
        run(&options, (listeners, tls), opened?, &rng, told, stopped)
    };
    let thread = std::thread::Builder::new().name(name).spawn(body);
    let thread = thread.map_err(|e| StartError::Machine("start a thread", e))?;
    Ok(NodeHandle { addresses, progress, stop, ended, thread })
}

/// Runs however the node's thread ends.
struct Last {
    progress: Progress,
    ended: Arc<Notify>,
}

impl Drop for Last {
    fn drop(&mut self) {
        if std::thread::panicking() {
            // A failed invariant stops the node; in a build that unwinds it would limp on without its shard.
            tracing::error!("a node's thread panicked: stopping the process");
            crate::stderr::abort();
        }
        if !matches!(*self.progress.stage(), Stage::Dismissed) {
            self.progress.set(Stage::Ended);
        }
        self.ended.notify_one();
    }
}

fn run<P: Served, J: Journal>(
    options: &NodeOptions,
    (listeners, tls): (Listeners, Option<Tls>),
    opened: Opened<P, J>,
    rng: &Prng,
    progress: Progress,
    stop: mpsc::Receiver<Company>,
) -> Result<(), StartError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build_local(LocalOptions::default())
        .map_err(|e| StartError::Machine("start the runtime", e))?;
    let config = &options.config;
    opened.events.into_iter().for_each(report);
    let metrics = LogMetrics::default();
    let polled = Polled::default();
    let poll = || BusyPoll::new(options.busy_poll, polled.clone());
    let log = LogThread::spawn(named("log", config), opened.log, metrics.clone(), poll());
    let tables = TableThread::spawn(named("tables", config), opened.engine);
    let identity = Identity::new(&config.cluster, opened.node);
    let links = Links::new(identity, tls.map(Rc::new), rng.fork(1));
    let shard = Rc::new(Shard::new(Parts {
        host: opened.host,
        links,
        max_clients: options.max_clients,
        max_value: config.max_value,
        polled: polled.clone(),
    }));
    let served = async {
        shard.links.follow(opened.neighbours);
        let told = Rc::clone(&shard);
        tokio::task::spawn_local(async move {
            loop {
                told.ask(told.links.verdicts.next().await).await;
            }
        });
        let sockets = sockets(listeners)
            .map_err(|e| StartError::Machine("hand a socket to the runtime", e))?;
        tokio::task::spawn_local(peer::accept(sockets.peer, Rc::clone(&shard)));
        tokio::task::spawn_local(client::accept(sockets.client, Rc::clone(&shard), client::greet));
        if let Some(listener) = sockets.etcd {
            tokio::task::spawn_local(client::accept(listener, Rc::clone(&shard), etcd::greet));
        }
        let (rest, scrubs) = (options.scrub.unwrap_or(Duration::MAX), metrics.scrub.clone());
        tokio::task::spawn_local(scrub::run(Rc::clone(&shard), log.keeper(), rest, scrubs));
        tokio::task::spawn_local(crate::vigil::run(Rc::clone(&shard)));
        if let Some(reserve) = options.disk_reserve {
            let folder = options.dir.as_path().into();
            tokio::task::spawn_local(crate::space::run(
                Rc::clone(&shard),
                log.keeper(),
                folder,
                reserve,
            ));
        }
        if let Some(listener) = sockets.http {
            let certified = options.tls.as_ref().is_some_and(|tls| tls.certified);
            http::serve(listener, (Rc::clone(&shard), certified), &metrics);
        }
        let threads = (log, tables);
        let turns = Turns::new(Rc::clone(&shard), threads, progress, options.clock_error, poll());
        // Not a task, though that would spare a system call: a task would get its turn behind all readers that are
        // ready, and heartbeats would wait for thousands of clients. This gets one after every few dozen.
        turns.run(stop, config).await;
        Ok(())
    };
    runtime.block_on(served)
}

struct Sockets {
    client: tokio::net::TcpListener,
    peer: tokio::net::TcpListener,
    http: Option<tokio::net::TcpListener>,
    etcd: Option<tokio::net::TcpListener>,
}

fn sockets(listeners: Listeners) -> io::Result<Sockets> {
    let adopt = tokio::net::TcpListener::from_std;
    Ok(Sockets {
        client: adopt(listeners.client)?,
        peer: adopt(listeners.peer)?,
        http: listeners.http.map(adopt).transpose()?,
        etcd: listeners.etcd.map(adopt).transpose()?,
    })
}
