//! How a new node asks a cluster that runs to let it join.

use crate::client::{Client, Fields};
use crate::config::Config;
use crate::login::Login;
use node::{Address, Invitation, Letter, Newcomer};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use stdx::NodeId;
use wire::resp::Reply;

/// The cluster may be starting as well, or without a quorum for a moment.
const PATIENCE: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(500);
const GLANCE: Duration = Duration::from_millis(5);

/// What is needed to ask; the number of the disk is known once the folder is open.
pub(crate) struct Seed {
    address: String,
    login: Login,
    /// Its `requirepass`, or that it has none, unless the login shows that the seed agrees.
    untried: Option<Option<String>>,
    cluster: String,
    reached: Address,
    zone: String,
    replaces: Option<NodeId>,
}

impl Seed {
    /// None if the node founds a cluster.
    pub(crate) fn of(config: &Config, replaces: Option<u64>, user: Option<&Login>) -> Option<Seed> {
        Some(Seed {
            address: config.seed.clone()?,
            login: user.cloned().unwrap_or_else(|| Login::by(config.requirepass.clone())),
            untried: user.map(|_| config.requirepass.clone()),
            cluster: config.cluster.clone(),
            reached: config.address.clone(),
            zone: config.zone.clone(),
            replaces: replaces.map(NodeId),
        })
    }

    /// The answer, unless the process is `stopped` before: a silent seed holds a thread for minutes.
    pub(crate) fn invite(self, disk: u64, stopped: &AtomicBool) -> Result<Invitation, String> {
        let asking = std::thread::Builder::new().spawn(move || self.ask(disk));
        let asking = asking.map_err(|e| format!("no thread can be started to ask: {e}"))?;
        while !asking.is_finished() {
            if stopped.load(Ordering::Relaxed) {
                return Err("it was stopped before it had an answer".into());
            }
            std::thread::sleep(GLANCE);
        }
        asking.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    /// Asks until it is answered. To ask again is safe: the same disk gets the same number.
    fn ask(self, disk: u64) -> Result<Invitation, String> {
        let Seed { address, login, untried, cluster, reached, zone, replaces } = self;
        let newcomer =
            Newcomer { cluster, disk, address: reached, zone, level: node::LEVEL, replaces };
        let letter = wire::encode(&Letter::Newcomer(newcomer));
        let until = Instant::now() + PATIENCE;
        let mut told = String::new();
        loop {
            let answer = Client::within(&address, &login, PATIENCE).and_then(|mut client| {
                if untried == Some(None) && has_requirepass(&mut client)? {
                    return Ok(Reply::err(format!(
                        "ERR {address} has `requirepass`: set it here too"
                    )));
                }
                client.answer(&[b"NODE", b"JOIN", &letter])
            });
            let reason = match answer {
                Ok(Reply::Bulk(bytes)) => match wire::decode_all(&bytes) {
                    Ok(Letter::Invitation(invitation)) => {
                        tracing::info!(node = %invitation.node, seed = address, "joining");
                        untried.flatten().into_iter().for_each(|it| try_out(&address, it));
                        return Ok(invitation);
                    }
                    _ => return Err(format!("{address} answers what this version cannot read")),
                },
                Ok(Reply::Error(text))
                    if text.ends_with("an address of its own") && replaces.is_none() =>
                {
                    return Err(format!(
                        "{text}, or that node's place with --replace and its number"
                    ));
                }
                Ok(Reply::Error(text)) if text.starts_with("ERR ") => return Err(text),
                Ok(Reply::Error(text)) if text.starts_with("NOPERM") => {
                    format!("{text}: name with --user one that has `+node +config|get`")
                }
                Ok(Reply::Error(text)) => text,
                Ok(other) => format!("{address} answers {other:?}"),
                Err(reason) => reason,
            };
            if Instant::now() + PAUSE > until {
                return Err(reason);
            }
            if reason != told {
                tracing::warn!(reason, "the seed does not let this node join yet: asking again");
                told = reason;
            }
            std::thread::sleep(PAUSE);
        }
    }
}

/// That setting is each node's own: a newcomer without it would let anybody in.
fn has_requirepass(seed: &mut Client) -> Result<bool, String> {
    let settings = Fields::of(seed.ask(&["CONFIG", "GET", "requirepass"])?);
    Ok(!settings.text("requirepass")?.is_empty())
}

/// One that differs from the others' is a second key to the cluster.
fn try_out(seed: &str, requirepass: String) {
    let tried = Client::connect(seed, &Login::by(Some(requirepass)));
    if tried.is_err_and(|it| it.starts_with("WRONGPASS")) {
        tracing::warn!(seed, "`requirepass` differs from the seed's, unless `default` is off");
    }
}
