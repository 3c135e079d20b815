//! `atoll`, the binary: a linearizable, durable, Redis-speaking cluster.
//!
//! | file | what |
//! | --- | --- |
//! | `args` | the command line |
//! | `dev` | `atoll dev`: a whole cluster in this process |
//! | `serve` | `atoll serve`: one node of a real cluster |
//! | `config` | `node.toml`, and its errors |
//! | `seed` | how a new node asks to join |
//! | `keyspace` | `atoll keyspace`: declare, show, move |
//! | `top` | `atoll top`: what is asked most |
//! | `membership` | `atoll node`: the nodes of a cluster |
//! | `backup`, `restore` | `atoll backup`, `atoll restore`: a keyspace into a folder, and back |
//! | `salvage` | `atoll salvage`: a backup from the folders of stopped nodes |
//! | `bench` | `atoll bench`: load on a server, latencies, or a history of it |
//! | `check` | `atoll check`: the verdict on a recorded history |
//! | `sim` | `atoll sim`: campaigns of simulated clusters |
//! | `certificates` | `atoll certificates`: to try TLS out |
//! | `client` | a blocking RESP client of a few lines |
//! | `nodes` | what `dev` and `serve` share: defaults, warnings, waiting for signals |
//! | `logging` | structured logs on stderr |
//! | `out` | text for people, on stdout |
//! | `memory`, `budget` | the allocator, and how long it keeps what is free; what fits a container |
//! | `whole` | files that are there whole or not at all |
//!
//! Exit codes: 0 done, 1 failed, 2 the command line is wrong, 74 done but not printed; `check` and `sim` have more of
//! their own (`--help`).
#![deny(unsafe_code)]

mod args;
mod backup;
mod bench;
mod budget;
mod certificates;
mod check;
mod client;
mod config;
mod dev;
mod keyspace;
mod logging;
mod login;
mod membership;
mod memory;
mod nodes;
mod out;
mod restore;
mod salvage;
mod seed;
mod serve;
mod sim;
mod top;
mod whole;

use args::{Args, Command};
use clap::Parser;
use std::backtrace::{Backtrace, BacktraceStatus};
use std::process::ExitCode;

/// Why a command failed, as one text for people.
pub(crate) type Failure = String;

/// The exit code of a command that was done, but whose output was lost (EX_IOERR of sysexits.h).
const UNPRINTED: u8 = 74;

fn main() -> ExitCode {
    stop_at_a_failed_invariant();
    memory::keep_what_is_free();
    let mut code = run(arguments()).unwrap_or_else(|failure| {
        out::error(&failure);
        ExitCode::FAILURE
    });
    if let Some(error) = out::lost() {
        out::error(&format!("standard output is incomplete: {error}"));
        if code == ExitCode::SUCCESS {
            code = ExitCode::from(UNPRINTED);
        }
    }
    server::stderr::drain();
    code
}

fn run(args: Args) -> Result<ExitCode, Failure> {
    if let Some(authority) = &args.tls.tls_authority {
        let own = args.tls.tls_certificate.as_deref().zip(args.tls.tls_key.as_deref());
        client::speak_tls(authority, own)?;
    }
    let done = |()| ExitCode::SUCCESS;
    match args.command {
        Command::Dev(args) => dev::run(&args).map(done),
        Command::Serve(args) => serve::run(&args, config::Begin::Configured, None).map(done),
        Command::Keyspace(args) => keyspace::run(&args).map(done),
        Command::Node(args) => membership::run(&args).map(done),
        Command::Top(args) => top::run(&args).map(done),
        Command::Backup(args) => backup::run(&args).map(done),
        Command::Restore(args) => restore::run(&args).map(done),
        Command::Salvage(args) => salvage::run(&args).map(done),
        Command::Bench(args) => bench::run(&args).map(done),
        Command::Check(args) => Ok(check::run(&args)),
        Command::Certificates(args) => certificates::run(&args).map(done),
        Command::Sim(args) => sim::run(&args),
        Command::Version => {
            out::line(format_args!("atoll {}", nodes::VERSION));
            Ok(ExitCode::SUCCESS)
        }
    }
}

/// The command line; `atoll check` answers a wrong one with 64, as its exit codes below are verdicts.
fn arguments() -> Args {
    Args::try_parse().unwrap_or_else(|error| {
        let checks = std::env::args_os().nth(1).is_some_and(|word| word == "check");
        if checks && error.use_stderr() {
            let _ = error.print();
            std::process::exit(check::USAGE.into());
        }
        error.exit()
    })
}

/// A panicked replica must stop, not limp: the process ends where it panicked. Only a simulated node's panic
/// is a verdict, and unwinds to whoever runs the seed (docs/decisions/2026-11-24-panics-unwind.md).
fn stop_at_a_failed_invariant() {
    std::panic::set_hook(Box::new(|info| {
        if !swarm::running() {
            // The usual hook would wait for standard error, and the other threads go on meanwhile.
            let thread = std::thread::current();
            out::error(&format!("thread '{}' {info}", thread.name().unwrap_or_default()));
            let trace = Backtrace::capture();
            if trace.status() == BacktraceStatus::Captured {
                out::error(&format!("stack backtrace:\n{trace}"));
            }
            server::stderr::abort();
        }
    }));
}
