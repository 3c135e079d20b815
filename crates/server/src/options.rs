//! What a node is started with, and why it may not start.

use crate::disk::FolderError;
use crate::founding::Founds;
use crate::tls::{TlsError, TlsOptions};
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use stdx::{Duration, NodeId};

/// Where a node listens. Port 0 lets the machine choose.
#[derive(Clone, Copy, Debug)]
pub struct Addresses {
    /// For Redis clients.
    pub client: SocketAddr,
    /// For other nodes.
    pub peer: SocketAddr,
    /// For `/metrics`, `/livez` and `/readyz`, if wanted.
    pub http: Option<SocketAddr>,
    /// For etcd clients, if wanted.
    pub etcd: Option<SocketAddr>,
}

/// What a node is started with.
#[derive(Clone, Debug)]
pub struct NodeOptions {
    /// What the core is told.
    pub config: node::Config,
    /// Its data folder, created if needed.
    pub dir: PathBuf,
    /// What it does if that is empty, unless it joins.
    pub founds: Founds,
    /// Once it is set, an empty folder stays empty.
    pub stopped: Option<&'static AtomicBool>,
    /// Clients beyond this are refused; Redis' `maxclients`.
    pub max_clients: usize,
    /// TLS, if anybody is to speak it.
    pub tls: Option<TlsOptions>,
    /// How the log is laid out.
    pub log: storage::LogConfig,
    /// By how much the machine's wall clock may be off.
    pub clock_error: Duration,
    /// For how long a busy thread stays awake when it has nothing to do; zero: it sleeps at once.
    pub busy_poll: Duration,
    /// The time between two passes that read the log back, and before the first; none: it never is.
    pub scrub: Option<Duration>,
    /// Writes are refused so that so many bytes of the disk stay free; none: nobody looks.
    pub disk_reserve: Option<u64>,
    /// A file whose number of milliseconds slows each sync, for tests of slow disks; none in earnest.
    pub brake: Option<PathBuf>,
}

/// The highest `max-value` there is, in bytes.
pub const LARGEST_VALUE: usize = 512 << 20;
/// Redis' default for `maxclients`.
const MAX_CLIENTS: usize = 10_000;
/// What an NTP-disciplined machine keeps with ease.
const CLOCK_ERROR: Duration = Duration::from_millis(250);
/// Short beside the time between two starts of a node, which is when damage begins to matter.
const SCRUB: Duration = Duration::from_secs(3600);
/// Several segments, and more than is under way when writes begin to be refused.
const DISK_RESERVE: u64 = 256 << 20;

impl NodeOptions {
    /// The usual limits.
    pub fn new(config: node::Config, dir: PathBuf) -> NodeOptions {
        let log = storage::LogConfig::default();
        NodeOptions {
            stopped: None,
            config,
            dir,
            founds: Founds::default(),
            max_clients: MAX_CLIENTS,
            tls: None,
            log,
            clock_error: CLOCK_ERROR,
            busy_poll: crate::busy_poll::usual(),
            scrub: Some(SCRUB),
            disk_reserve: Some(DISK_RESERVE),
            brake: None,
        }
    }
}

/// Why a node did not start, or stopped by itself.
#[derive(Debug)]
pub enum StartError {
    /// Clients could connect from elsewhere without a password.
    Unprotected(SocketAddr),
    /// An address could not be listened on: for whom, where, why.
    Listen(&'static str, SocketAddr, io::Error),
    /// There can be no TLS.
    Tls(TlsError),
    /// The data folder cannot be used.
    Folder(FolderError),
    /// The log in the folder cannot be used: folder and reason.
    Log(PathBuf, String),
    /// The folder is that of a node which was struck out.
    Dismissed(PathBuf),
    /// The folder is empty and no cluster is to be founded; who has dialed, if that is why.
    Empty(PathBuf, Option<NodeId>),
    /// The folder is empty, and TLS fails with one who dials, and may be of the cluster: who and why.
    Unintelligible(SocketAddr, String),
    /// The folder is empty, and the node was stopped before it had founded a cluster there.
    Stopped(PathBuf),
    /// No node of the cluster has let it join: why.
    NotInvited(String),
    /// The machine refused something else: what and why.
    Machine(&'static str, io::Error),
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StartError::Unprotected(address) => write!(
                f,
                "refusing to listen for clients on {address} without a password: anyone who can \
                 reach it could read and change everything. Set requirepass, or listen on 127.0.0.1"
            ),
            StartError::Listen(whom, address, e) if e.kind() == io::ErrorKind::AddrInUse => write!(
                f,
                "cannot listen for {whom} on {address}: port {} is taken by another process",
                address.port()
            ),
            StartError::Listen(whom, address, e) => {
                write!(f, "cannot listen for {whom} on {address}: {e}")
            }
            StartError::Stopped(folder) => {
                write!(f, "stopped: no cluster was founded in {}", folder.display())
            }
            StartError::Tls(e) => write!(f, "cannot set up TLS: {e}"),
            StartError::Folder(e) => e.fmt(f),
            StartError::Log(folder, reason) => {
                write!(f, "cannot open the log in {}: {reason}", folder.display())
            }
            StartError::Dismissed(folder) => {
                let reason = node::OpenError::Dismissed;
                write!(f, "cannot open the log in {}: {reason}", folder.display())
            }
            StartError::Empty(folder, caller) => {
                write!(f, "the folder {} holds no log", folder.display())?;
                match caller {
                    Some(node) => write!(f, ", but node {node} of this cluster asks for this one")?,
                    None => f.write_str(". A new cluster begins by `atoll node bootstrap`")?,
                }
                f.write_str(
                    ". If the folder was lost, put it back, or join by `atoll node join --replace`",
                )
            }
            StartError::Unintelligible(caller, reason) => write!(
                f,
                "the folder holds no log, and no cluster is founded while {} dials, which may be a node \
                 of one that exists: TLS with it fails: {reason}",
                caller.ip()
            ),
            StartError::NotInvited(reason) => write!(f, "cannot join the cluster: {reason}"),
            StartError::Machine(what, e) => write!(f, "cannot {what}: {e}"),
        }
    }
}

impl std::error::Error for StartError {}
