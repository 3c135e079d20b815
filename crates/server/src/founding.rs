//! A founder cannot tell a new folder from one that was lost. If others had joined it, they dial it every second: so it
//! listens before it founds a second cluster at the address of the first.

use crate::greeting::Greeting;
use crate::lobby::Lobby;
use crate::options::{NodeOptions, StartError};
use crate::peer;
use crate::tls::Tls;
use std::rc::Rc;
use stdx::{Duration, NodeId};
use tokio::net::TcpListener;
use tokio::runtime::LocalOptions;

/// A peer pauses for a second at most, and its kernel repeats an unanswered `SYN` within two.
const LISTEN: Duration = Duration::from_millis(3_500);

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
        let caller = caller(peers, tls.map(Rc::new), options);
        match tokio::time::timeout(LISTEN, caller).await {
            Ok(node) => Err(StartError::Empty(options.dir.clone(), Some(node))),
            Err(_) => Ok(()),
        }
    })
}

/// The first node that dials and counts.
async fn caller(peers: TcpListener, tls: Option<Rc<Tls>>, options: &NodeOptions) -> NodeId {
    let name = &options.config.cluster;
    let counts = |theirs: &str| match theirs.rsplit_once('#') {
        Some((theirs, _number)) => theirs == name,
        None => theirs == name && options.founds == Founds::UnlessMissed,
    };
    let mut lobby = Lobby::new(peers, crate::descriptors::for_strangers());
    let hear = |stream, _| {
        let tls = tls.clone();
        async move { peer::first_words(stream, tls.as_deref()).await }
    };
    loop {
        if let Ok((Greeting::Hello { cluster, from, .. }, _)) = lobby.next(hear).await
            && counts(&cluster)
        {
            return from;
        }
    }
}
