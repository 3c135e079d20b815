//! Where a peer's name leads. A name server that is slow or away must not keep nodes apart that have met, nor one dead
//! address of several.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use stdx::Duration;
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// A lookup, and then each address, has so long before the next best is tried as well (RFC 8305, section 5).
const HEAD_START: Duration = Duration::from_millis(250);
/// To connect; longer than any round trip.
const PATIENCE: Duration = Duration::from_secs(3);
/// The same where a name has led before: the peer may be about to appear elsewhere.
const PATIENCE_IN_DOUBT: Duration = Duration::from_secs(1);
/// `EAI_NONAME` in the words of glibc and of musl: std does not give the code.
const NO_SUCH_NAME: [&str; 2] = ["Name or service not known", "Name does not resolve"];

type Found = io::Result<Vec<SocketAddr>>;

/// The addresses of one peer.
pub(crate) struct Whereabouts {
    /// Blocks. An address that is written out needs none.
    resolver: Option<Arc<dyn Fn() -> Found + Send + Sync>>,
    known: Vec<SocketAddr>,
    /// One at a time, and it outlasts the attempt that began it: glibc turns to its second server after 5 s.
    lookup: Option<oneshot::Receiver<Found>>,
}

impl Whereabouts {
    /// Of `host:port`.
    pub(crate) fn of(address: &str) -> Whereabouts {
        let name = address.to_owned();
        match address.parse() {
            Ok(address) => Whereabouts { resolver: None, known: vec![address], lookup: None },
            Err(_) => Whereabouts::by(move || Ok(name.to_socket_addrs()?.collect())),
        }
    }

    fn by(resolver: impl Fn() -> Found + Send + Sync + 'static) -> Whereabouts {
        Whereabouts { resolver: Some(Arc::new(resolver)), known: Vec::new(), lookup: None }
    }

    /// Connects to where the name leads, or led last. May be cancelled.
    pub(crate) async fn reach(&mut self) -> io::Result<TcpStream> {
        let patience = if self.known.is_empty() { PATIENCE } else { HEAD_START };
        let looked_up = within(patience, "the name server", self.look_up()).await;
        let patience = if looked_up.is_ok() { PATIENCE } else { PATIENCE_IN_DOUBT };
        let reached = within(patience, "the peer", first_of(&self.known)).await;
        reached.map_err(|error| looked_up.err().unwrap_or(error))
    }

    async fn look_up(&mut self) -> io::Result<()> {
        let Some(resolver) = self.resolver.clone() else { return Ok(()) };
        let lookup = match &mut self.lookup {
            Some(lookup) => lookup,
            none => {
                let (tell, lookup) = oneshot::channel();
                // Not one of the runtime's: a node that stops would wait for it.
                std::thread::Builder::new()
                    .name("lookup".into())
                    .spawn(move || tell.send(resolver()))?;
                none.insert(lookup)
            }
        };
        let found = lookup.await;
        self.lookup = None;
        let found = found.map_err(io::Error::other)?;
        if found
            .as_ref()
            .is_err_and(|why| NO_SUCH_NAME.iter().any(|it| why.to_string().ends_with(it)))
        {
            self.known.clear(); // Its address may be another's by now.
        }
        self.known = found?;
        Ok(())
    }
}

async fn within<T>(
    time: Duration,
    whom: &str,
    work: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let late = |_| {
        io::Error::new(io::ErrorKind::TimedOut, format!("no answer from {whom} within {time:?}"))
    };
    timeout(time, work).await.map_err(late)?
}

/// The first address that accepts, or why the last did not.
async fn first_of(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let (mut untried, mut attempts) = (addresses.iter(), JoinSet::new());
    let mut last = io::Error::other("the name has no address");
    loop {
        if let Some(address) = untried.next() {
            attempts.spawn(TcpStream::connect(*address));
        }
        match timeout(HEAD_START, attempts.join_next()).await {
            Ok(Some(ended)) => match ended? {
                Ok(stream) => return Ok(stream),
                Err(error) => last = error,
            },
            Ok(None) => return Err(last),
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests;
