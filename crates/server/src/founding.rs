//! A founder cannot tell a new folder from one that was lost. If others had joined it, they dial it every second: so it
//! listens before it founds a second cluster at the address of the first.

use crate::greeting::{GREETING, Greeting};
use crate::lobby::Lobby;
use crate::options::{NodeOptions, StartError};
use crate::peer::{self, LinkError};
use crate::tls::{HANDSHAKE, Tls};
use std::io::ErrorKind::InvalidData;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use stdx::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::LocalOptions;
use wire::frame::{HEADER, VERSION};

/// A peer pauses for a second at most, and its kernel repeats an unanswered `SYN` within two.
const LISTEN: Duration = Duration::from_millis(3_500);
const GLANCE: Duration = Duration::from_millis(5);

/// What a founding node does if its folder is empty.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Founds {
    /// It founds the cluster. Other founders will tell it if it has before.
    #[default]
    AtOnce,
    /// The same, unless a node of a cluster of that name dials it within some seconds.
    UnlessMissed,
    /// The same for one of several founders, who dial it too: only a cluster that has a number counts.
    UnlessGrown,
    /// It does not start.
    Never,
}

/// Blocks until it is known whether an empty folder may become that of a new cluster.
pub(crate) fn admit(options: &NodeOptions, peers: std::net::TcpListener) -> Result<(), StartError> {
    match options.founds {
        Founds::AtOnce => return Ok(()),
        Founds::Never => return Err(StartError::Empty(options.dir.clone(), None)),
        Founds::UnlessMissed | Founds::UnlessGrown => {}
    }
    tracing::info!(
        "the folder is empty: founding a cluster, unless a node of one asks for this one"
    );
    let failed = |e| StartError::Machine("listen for peers", e);
    let tls = options.tls.as_ref().map(Tls::load).transpose().map_err(StartError::Tls)?;
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().build_local(LocalOptions::default()).map_err(failed)?;
    runtime.block_on(async {
        let peers = TcpListener::from_std(peers).map_err(failed)?;
        let objection = objection(peers, tls.map(Rc::new), options);
        tokio::select! {
            biased;
            why = stop(options) => Err(why),
            why = objection => Err(why),
            () = tokio::time::sleep(LISTEN) => Ok(()),
        }
    })
}

/// Until the operator, who has read what is about to happen, says no.
async fn stop(options: &NodeOptions) -> StartError {
    while !options.stopped.is_some_and(|it| it.load(Ordering::Relaxed)) {
        tokio::time::sleep(GLANCE).await;
    }
    StartError::Stopped(options.dir.clone())
}

/// Until a node dials that counts, or may.
async fn objection(peers: TcpListener, tls: Option<Rc<Tls>>, options: &NodeOptions) -> StartError {
    let name = &options.config.cluster;
    let counts = |theirs: &str| match theirs.rsplit_once('#') {
        Some((theirs, _number)) => theirs == name,
        None => theirs == name && options.founds == Founds::UnlessMissed,
    };
    let mut lobby = Lobby::new(peers, crate::descriptors::for_strangers());
    loop {
        match lobby.next(|stream, from| hear(stream, from, tls.clone())).await {
            Heard::Greeting(Greeting::Hello { cluster, from, .. }) if counts(&cluster) => {
                return StartError::Empty(options.dir.clone(), Some(from));
            }
            Heard::Unintelligible(from, why) => return StartError::Unintelligible(from, why),
            Heard::Greeting(_) | Heard::Noise => {}
        }
    }
}

/// What has come of a connection.
enum Heard {
    Greeting(Greeting),
    /// It began as a node does, and TLS is in the way: who, and why. It may be of any cluster.
    Unintelligible(SocketAddr, String),
    Noise,
}

async fn hear(stream: TcpStream, from: SocketAddr, tls: Option<Rc<Tls>>) -> Heard {
    // A node writes so much in one piece.
    let mut first = [0; HEADER];
    let _ = stream.peek(&mut first).await; // An error comes again below.
    let (is_tls, is_plain) = (first.starts_with(&HANDSHAKE), first.ends_with(&[GREETING, VERSION]));
    match peer::first_words(stream, tls.as_deref()).await {
        Ok((greeting, _)) => Heard::Greeting(greeting),
        Err(LinkError::Io(why)) if shows_no_certificate(&why) => Heard::Noise,
        Err(LinkError::Io(why)) if why.kind() == InvalidData && (is_tls || is_plain) => {
            let what =
                if is_tls { why.to_string() } else { "it speaks none, and this node does".into() };
            Heard::Unintelligible(from, what)
        }
        Err(LinkError::Frame(_) | LinkError::Kind(_)) if is_tls => {
            Heard::Unintelligible(from, "it speaks it, and this node does not".into())
        }
        Err(_) => Heard::Noise,
    }
}

/// A check of health, say: every node shows one.
fn shows_no_certificate(why: &std::io::Error) -> bool {
    let why = why.get_ref().and_then(|why| why.downcast_ref());
    why == Some(&tokio_rustls::rustls::Error::NoCertificatesPresented)
}
