//! `atoll serve`: one node of a cluster of processes.

use crate::args::Serve;
use crate::budget::{self, Budget};
use crate::config::{self, Begin, Config};
use crate::logging::{self, Format, Level};
use crate::login::Login;
use crate::seed::Seed;
use crate::{Failure, client, memory, nodes};
use server::{Addresses, Founds, Listeners, NodeOptions, Secured, TlsFiles};
use std::sync::atomic::{AtomicBool, Ordering};

/// The process was told to end.
static STOPPED: AtomicBool = AtomicBool::new(false);

/// Segments of the log that are kept ready: with the one in use, what is written between two snapshots, and a
/// snapshot of half as much. No more than by default: a first start waits for them.
fn segments_ahead(options: &NodeOptions) -> usize {
    let between = options.config.snapshot_bytes.min(nodes::SNAPSHOT_BYTES);
    (between + between / 2).div_ceil(options.log.segment_bytes) as usize
}

/// A node that joins asks as `user`, or else as `default`.
pub(crate) fn run(args: &Serve, begin: Begin<'_>, user: Option<&Login>) -> Result<(), Failure> {
    let file = &args.config;
    let (config, founds) = configuration(file, begin)?;
    let level = config.log_level.unwrap_or(Level::Info);
    logging::start(args.log, level, config.log_format.unwrap_or(Format::Text));
    advise(&config);
    if config.etcd.is_some() && config.requirepass.is_some() {
        let instead = "let clients show certificates instead (docs/etcd.md)";
        return Err(format!(
            "{}: `etcd` with `requirepass`, which etcd clients cannot give: {instead}",
            file.display()
        ));
    }
    let addresses = Addresses {
        client: config.client,
        peer: config.peer,
        http: config.http,
        etcd: config.etcd,
    };
    let certified = config.tls.as_ref().is_some_and(|tls| tls.certified);
    let listeners = Listeners::bind(&addresses, config.requirepass.is_some() || certified)
        .map_err(|e| e.to_string())?;
    if let Some(tls) = config.tls.as_ref().filter(|tls| tls.clients != Secured::Off)
        && !client::speaks_tls()
    {
        let TlsFiles { certificate, key, authority, .. } = &tls.files;
        client::speak_tls(authority, Some((certificate, key)))?; // With the seed, which has the same authority.
    }
    let touched = budget_of(&config).touched;
    let seed = Seed::of(&config, args.replace, user);
    if args.replace.is_some() && seed.is_none() {
        return Err("--replace is for a node that joins: its configuration has a `seed`".into());
    }
    let options = NodeOptions { founds, stopped: Some(&STOPPED), ..options(config) };
    let runtime = nodes::runtime()?;
    let mut signals = runtime.block_on(async { nodes::Signals::of_a_server() })?;
    let handle = match seed {
        Some(seed) => {
            server::join(options, listeners, Box::new(|disk| seed.invite(disk, &STOPPED)))
        }
        None => server::start(options, listeners),
    };
    let handle = handle.map_err(|e| e.to_string())?;
    // Only saves time: without a thread to spare, the node does without.
    let _ = std::thread::Builder::new().spawn(move || memory::touch_ahead(touched));
    let Addresses { client, peer, http, etcd } = handle.addresses();
    let [http, etcd] = [http, etcd].map(|address| address.map(tracing::field::display));
    tracing::info!(version = nodes::VERSION, %client, %peer, http, etcd, "started");
    runtime.block_on(async {
        tokio::select! {
            signal = signals.next() => tracing::info!(signal, "draining"),
            () = handle.ended() => {}
        }
    });
    STOPPED.store(true, Ordering::Relaxed);
    nodes::stop(vec![handle])?;
    tracing::info!("stopped");
    Ok(())
}

fn budget_of(config: &Config) -> Budget {
    Budget::new(config.memory, config.snapshot_bytes, budget::limit())
}

fn advise(config: &Config) {
    if let Some(limit) = budget::limit() {
        let budget @ Budget { memory, snapshot_bytes, .. } = budget_of(config);
        tracing::info!(limit, memory, snapshot_bytes, "its control group limits memory");
        if budget.is_risky(limit) {
            tracing::warn!("the kernel may end this node before it refuses writes: lower `memory`");
        }
    }
    if let Some(advice) = config.seed.is_none().then(|| nodes::advice(config.join.len())).flatten()
    {
        tracing::warn!("{advice}");
    }
    match config.tls.as_ref().map(|tls| (tls.certified, tls.files.client_authority.is_some())) {
        Some((true, false)) => tracing::warn!(
            "a client's certificate passes for a node's at the peer port: give clients a `client-authority`"
        ),
        Some((false, true)) => {
            tracing::warn!("`client-authority` does nothing without `clients = \"certified\"`");
        }
        _ => {}
    }
}

/// What a node's file says, and what becomes of an empty folder.
pub(crate) fn configuration(
    file: &std::path::Path,
    begin: Begin<'_>,
) -> Result<(Config, Founds), Failure> {
    let text = std::fs::read_to_string(file)
        .map_err(|e| format!("cannot read the configuration {}: {e}", file.display()))?;
    let parse = |begin| Config::parse(&file.display().to_string(), &text, begin);
    let why = match parse(begin) {
        Ok(config) if config.join.len() == 1 => return Ok((config, Founds::UnlessMissed)),
        Ok(config) if config.found_at_once => return Ok((config, Founds::AtOnce)),
        Ok(config) => return Ok((config, Founds::UnlessGrown)),
        Err(why) => why.to_string(),
    };
    // That of a node which was bootstrapped names no others.
    let first =
        parse(Begin::Bootstrap).ok().filter(|it| begin == Begin::Configured && it.dir.exists());
    first.map(|config| (config, Founds::Never)).ok_or(why)
}

pub(crate) fn options(file: Config) -> NodeOptions {
    let budget = budget_of(&file);
    let member = |m: config::Member| {
        let address = node::Address { peer: m.peer, client: m.client };
        node::Member { node: m.node, address }
    };
    let members = file.join.into_iter().map(member);
    let mut config = nodes::config(&file.cluster, file.node.unwrap_or_default(), members.collect());
    if let Some(timeout) = file.election_timeout {
        config = config.patient(timeout);
    }
    config.address = file.address;
    config.zone = file.zone;
    config.detector = file.detector;
    config.replace_after = file.replace_after;
    config.rebalance = file.rebalance;
    config.request_timeout = file.request_timeout;
    config.clients.requirepass = file.requirepass;
    config.clients.cluster_mode = file.cluster_mode;
    config.clients.hang_up = match file.hang_up {
        config::HangUp::Never => node::HangUp::Never,
        config::HangUp::Stopping => node::HangUp::Stopping,
        config::HangUp::Unavailable => node::HangUp::Unavailable,
    };
    config.clients.is_ordered_by_key = file.pipeline_order == config::Order::Key;
    config.max_value = file.max_value;
    config.snapshot_bytes = budget.snapshot_bytes;
    config.transfer_rate = file.transfer_rate;
    config.tables = node::TablesConfig { memory: budget.memory, cache: budget.cache };
    config.sizes = file.sizes;
    config.default_contract = file.default_contract;
    let mut options = NodeOptions::new(config, file.dir);
    options.log.ahead = segments_ahead(&options);
    options.brake = file.test_brake;
    options.tls = file.tls;
    if let Some(clock_error) = file.clock_error {
        options.clock_error = clock_error;
    }
    if let Some(busy_poll) = file.busy_poll {
        options.busy_poll = busy_poll;
    }
    if let Some(bytes) = file.disk_reserve {
        options.disk_reserve = Some(bytes).filter(|bytes| *bytes > 0);
    }
    if let Some(rest) = file.scrub {
        options.scrub = Some(rest).filter(|rest| !rest.is_zero());
    }
    if let Some(max_clients) = file.max_clients {
        options.max_clients = max_clients;
    }
    options
}
