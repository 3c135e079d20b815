//! Links between nodes: one TCP connection dialed to each peer, on which this node speaks, and one accepted
//! from each, on which it listens. A link that goes down loses what was under way; nothing is sent twice.

use crate::greeting::{GREETING, Greeting, Identity, MESSAGE, Refusal};
use crate::links::{Links, Verdicts};
use crate::lobby::Lobby;
use crate::outbound::Outbound;
use crate::served::Served;
use crate::shard::Shard;
use crate::socket::{Reading, Stream};
use crate::tls::Tls;
use crate::whereabouts::Whereabouts;
use std::cell::Cell;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use stdx::{Duration, NodeId, Prng};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use wire::frame::{FrameError, FrameReader};
use wire::{Wire, WireError};

/// To greet; longer than any round trip, shorter than an operator's patience.
const GREETING_TIMEOUT: Duration = Duration::from_secs(3);
/// A peer whose kernel acknowledges nothing for so long is gone: the link is dialed anew.
const UNACKNOWLEDGED: Duration = Duration::from_secs(3);
/// So many bytes wait in the kernel, where the core cannot see them. It would take megabytes.
const UNSENT: u32 = 512 << 10;
const FIRST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// A greeting is short; a stranger may not make this node hold more.
const MAX_GREETING: usize = 4 << 10;
/// The largest value, and a batch of entries or a chunk of a snapshot around it. Not by this node's `max-value`: what
/// was stored under a higher one must still reach it.
const MAX_FRAME: usize = crate::LARGEST_VALUE + (64 << 20);
const READ_BYTES: usize = 128 << 10;
/// So much of a link is read ahead of the node, and one message: to read is quicker than to step.
const AHEAD: usize = 2 << 20;

/// Why a link ended.
#[derive(Debug)]
pub(crate) enum LinkError {
    Io(io::Error),
    Timeout,
    Closed,
    Frame(FrameError),
    Message(WireError),
    /// A frame of a kind that has no place here.
    Kind(u8),
    /// This node refuses the other.
    Refuses(Refusal),
    /// The other refuses this node.
    Refused(String),
    /// And all others would: it was struck out of the cluster.
    Dismissed,
    /// The peer's cluster, which has the same name, has no such node.
    Unwanted,
    /// It had one.
    Former,
    /// The other side of a dialed link spoke after its welcome.
    OutOfTurn,
    /// A newer link from the same peer took over.
    Replaced,
    /// Nothing comes, though every node says often that it lives.
    Mute,
}

impl fmt::Display for LinkError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LinkError::Io(e) => e.fmt(f),
            LinkError::Timeout => write!(f, "no answer within {GREETING_TIMEOUT:?}"),
            LinkError::Closed => f.write_str("the peer closed the link"),
            LinkError::Frame(e) => write!(f, "bad frame: {e}"),
            LinkError::Message(e) => write!(f, "bad message: {e}"),
            LinkError::Kind(kind) => write!(f, "unexpected frame of kind {kind}"),
            LinkError::Refuses(why) => write!(f, "refused: {why}"),
            LinkError::Refused(why) => write!(f, "the peer refused this node: {why}"),
            LinkError::Dismissed => f.write_str("this node was struck out of the cluster"),
            LinkError::Unwanted => {
                f.write_str("this node is none of the peer's cluster, as far as that knows")
            }
            LinkError::Former => {
                f.write_str("the peer's cluster has struck out a node of this number")
            }
            LinkError::Mute => f.write_str("nothing has come for long"),
            LinkError::OutOfTurn => f.write_str("the peer spoke on a link it only listens on"),
            LinkError::Replaced => f.write_str("a newer link took over, or it is a peer no more"),
        }
    }
}

impl LinkError {
    /// Whether a dialer was refused, by name or by TLS.
    fn needs_an_operator(&self) -> bool {
        matches!(self, LinkError::Refused(_) | LinkError::Unwanted | LinkError::Former)
            || matches!(self, LinkError::Io(it) if it.kind() == io::ErrorKind::InvalidData)
    }
}

impl From<io::Error> for LinkError {
    fn from(e: io::Error) -> LinkError {
        LinkError::Io(e)
    }
}

/// Keeps a link to a peer for ever: dial, greet, send; on failure wait with backoff and jitter. One that could not be
/// reached is dialed as soon as it dials: if it has forgotten a promise, it must hear so while it is on probation.
pub(crate) async fn dial(
    address: String,
    (to, verdicts): (Rc<Outbound>, Rc<Verdicts>),
    (identity, tls): (Rc<Identity>, Option<Rc<Tls>>),
    mut rng: Prng,
) {
    let peer = to.node;
    let mut pause = FIRST_PAUSE;
    let mut last_said = String::new();
    let mut whereabouts = Whereabouts::of(&address);
    loop {
        let connected = connect(&to, (&address, &mut whereabouts), &identity, tls.as_deref()).await;
        let is_away =
            matches!(connected, Err(LinkError::Io(_) | LinkError::Timeout | LinkError::Closed));
        let ended = match connected {
            Ok(stream) => {
                tracing::info!(%peer, address, "link up");
                let up = tokio::time::Instant::now();
                let ended = speak(stream, &to).await;
                // One that dies at once is dialed no faster than one that cannot be reached.
                if up.elapsed() > LONGEST_PAUSE {
                    pause = FIRST_PAUSE;
                    last_said.clear();
                }
                ended
            }
            Err(error) => error,
        };
        to.disconnected();
        match ended {
            LinkError::Dismissed => verdicts.dismissed.notify_one(),
            LinkError::Unwanted => verdicts.unwanted.notify_one(),
            LinkError::Former => verdicts.former.notify_one(),
            _ => {}
        }
        // A peer that is down for an hour gets one line, not one for each attempt; nor for each time of day.
        let reason = ended.to_string();
        let said = reason.replace(|it: char| it.is_ascii_digit(), "");
        if said != last_said {
            if ended.needs_an_operator() {
                tracing::error!(%peer, address, reason, "link");
            } else {
                tracing::info!(%peer, address, reason, "no link");
            }
            last_said = said;
        }
        tokio::select! {
            () = tokio::time::sleep(rng.span(pause / 2, pause)) => {}
            () = to.is_back.notified(), if is_away => {}
        }
        pause = (pause * 2).min(LONGEST_PAUSE);
    }
}

async fn connect(
    to: &Outbound,
    (address, whereabouts): (&str, &mut Whereabouts),
    identity: &Identity,
    tls: Option<&Tls>,
) -> Result<Stream, LinkError> {
    let stream = loop {
        tokio::select! {
            biased;
            stream = whereabouts.reach() => break stream?,
            // Its machine was off and has said nothing: the kernel would try again in a second or two.
            () = to.is_back.notified() => {}
        }
    };
    let greet = async {
        tune(&stream)?;
        let mut stream = match tls {
            Some(tls) => tls.dial(stream, address).await?,
            None => Stream::Plain(stream),
        };
        say(&mut stream, &identity.hello(to.node)).await?;
        match hear(&mut stream).await? {
            Greeting::Welcome => Ok(stream),
            Greeting::Refused { reason } => Err(LinkError::Refused(reason)),
            Greeting::Dismissed => Err(LinkError::Dismissed),
            Greeting::Unwanted => Err(LinkError::Unwanted),
            Greeting::Former => Err(LinkError::Former),
            Greeting::Hello { .. } => Err(LinkError::OutOfTurn),
        }
    };
    timeout(GREETING_TIMEOUT, greet).await.unwrap_or(Err(LinkError::Timeout))
}

/// No delay for small messages, and a silent peer is noticed.
fn tune(stream: &TcpStream) -> io::Result<()> {
    crate::client::tune(stream)?;
    let socket = socket2::SockRef::from(stream);
    socket.set_tcp_user_timeout(Some(UNACKNOWLEDGED))?;
    socket.set_tcp_notsent_lowat(UNSENT)
}

async fn say(stream: &mut Stream, greeting: &Greeting) -> Result<(), LinkError> {
    let mut bytes = Vec::new();
    wire::frame::put(GREETING, |body| greeting.encode(body), &mut bytes);
    stream.write_all(&bytes).await?;
    Ok(stream.flush().await?)
}

/// The other side's greeting. Nothing may follow it yet: both sides wait for each other here.
async fn hear(stream: &mut Stream) -> Result<Greeting, LinkError> {
    let mut frames = FrameReader::new(MAX_GREETING);
    let mut bytes = [0; 512];
    loop {
        match stream.read(&mut bytes).await? {
            0 => return Err(LinkError::Closed),
            n => frames.feed(&bytes[..n]),
        }
        let greeting = match frames.next().map_err(LinkError::Frame)? {
            None => continue,
            Some(frame) if frame.kind == GREETING => {
                wire::decode_all(frame.body).map_err(LinkError::Message)?
            }
            Some(frame) => return Err(LinkError::Kind(frame.kind)),
        };
        return if frames.held() == 0 { Ok(greeting) } else { Err(LinkError::OutOfTurn) };
    }
}

/// Sends what the shard could not put into the socket itself, until the link ends.
async fn speak(stream: Stream, to: &Outbound) -> LinkError {
    let (mut reading, writing) = stream.into_split();
    let writing = Rc::new(writing);
    to.connected(Rc::clone(&writing));
    let mut byte = [0];
    while !to.broken() {
        tokio::select! {
            read = reading.read(&mut byte) => return match read {
                Ok(0) => LinkError::Closed,
                Ok(_) => LinkError::OutOfTurn,
                Err(e) => LinkError::Io(e),
            },
            _ = writing.writable(), if to.waiting() > 0 => to.flush(),
            () = to.changed.notified() => {}
        }
    }
    LinkError::Closed
}

/// Accepts links until the runtime ends.
pub(crate) async fn accept<P: Served>(listener: TcpListener, shard: Rc<Shard<P>>) {
    let mut lobby = Lobby::new(listener, crate::descriptors::for_strangers());
    let greet = |stream, address| {
        let shard = Rc::clone(&shard);
        async move {
            let greeted = timeout(GREETING_TIMEOUT, greeted(stream, &shard.links)).await;
            (address, greeted.unwrap_or(Err(LinkError::Timeout)))
        }
    };
    loop {
        match lobby.next(greet).await {
            (address, Ok(greeted)) => {
                tokio::task::spawn_local(listen(address, greeted, Rc::clone(&shard)));
            }
            (address, Err(ended)) => report(address, None, &ended),
        }
    }
}

fn report(address: SocketAddr, from: Option<NodeId>, ended: &LinkError) {
    let from = from.map(|n| n.0);
    match ended {
        LinkError::Refuses(_)
        | LinkError::Frame(_)
        | LinkError::Message(_)
        | LinkError::Kind(_) => {
            tracing::error!(%address, from, reason = %ended, "link from peer");
        }
        _ => tracing::debug!(%address, from, reason = %ended, "link ended"),
    }
}

async fn listen<P: Served>(
    address: SocketAddr,
    (from, stream): (NodeId, Stream),
    shard: Rc<Shard<P>>,
) {
    let replaced = shard.links.dialed_by(from);
    let frames = FrameReader::new(MAX_FRAME);
    let (reading, writing) = stream.into_split();
    let waited = Cell::new(None);
    let ended = tokio::select! {
        ended = receive((reading, &waited), frames, from, &shard) => ended,
        () = replaced.notified() => LinkError::Replaced,
        () = is_mute(&waited, &shard.links) => LinkError::Mute,
    };
    // What swallows this direction may swallow the other, and the end of this link; the peer may have noticed first.
    let long = shard.links.patience() / 2;
    if waited.get().is_some_and(|seconds| seconds >= long) {
        shard.links.to(from).inspect(|back| back.renew(Duration::from_secs(long as u64)));
    }
    drop(writing);
    report(address, Some(from), &ended);
}

/// Counts the seconds for which a read has `waited`, until they are too many. The kernel of a proxy that is stuck
/// acknowledges what it never passes on.
async fn is_mute(waited: &Cell<Option<usize>>, links: &Links) {
    while waited.get().is_none_or(|seconds| seconds < links.patience()) {
        tokio::time::sleep(Duration::from_secs(1)).await;
        waited.update(|seconds| seconds.map(|it| it + 1));
    }
}

/// How one who has dialed greets.
pub(crate) async fn first_words(
    stream: TcpStream,
    tls: Option<&Tls>,
) -> Result<(Greeting, Stream), LinkError> {
    tune(&stream)?;
    let mut stream = match tls {
        Some(tls) => tls.peer(stream).await?,
        None => Stream::Plain(stream),
    };
    Ok((hear(&mut stream).await?, stream))
}

async fn greeted(stream: TcpStream, links: &Links) -> Result<(NodeId, Stream), LinkError> {
    let (greeting, mut stream) = first_words(stream, links.tls.as_deref()).await?;
    match links.identity.admit(greeting, |node| links.known(node)) {
        Ok(from) => {
            say(&mut stream, &Greeting::Welcome).await?;
            Ok((from, stream))
        }
        Err(refusal) => {
            let answer = match &refusal {
                Refusal::Struck(_) => Greeting::Dismissed,
                Refusal::Former(_) => Greeting::Former,
                Refusal::Stranger(_) if links.is_established() => Greeting::Unwanted,
                refusal => Greeting::Refused { reason: refusal.to_string() },
            };
            say(&mut stream, &answer).await?;
            Err(LinkError::Refuses(refusal))
        }
    }
}

/// Messages to the shard, until the link ends. A slow host is waited for: the peer's kernel then holds back.
async fn receive<P: Served>(
    (mut reading, waited): (Reading, &Cell<Option<usize>>),
    mut frames: FrameReader,
    from: NodeId,
    shard: &Shard<P>,
) -> LinkError {
    let mut ahead = 0;
    loop {
        loop {
            match frames.next() {
                Ok(Some(frame)) if frame.kind != MESSAGE => return LinkError::Kind(frame.kind),
                Ok(Some(frame)) => match wire::decode_all::<P::Message>(frame.body) {
                    Ok(message) => shard.hear(from, message).await,
                    Err(e) => return LinkError::Message(e),
                },
                Ok(None) => break,
                Err(e) => return LinkError::Frame(e),
            }
        }
        if ahead >= AHEAD {
            shard.catch_up().await;
            ahead = 0;
        }
        waited.set(Some(0));
        let read = reading.read(frames.room(READ_BYTES)).await;
        waited.set(None);
        match read {
            Ok(0) => return LinkError::Closed,
            Ok(n) => {
                frames.filled(n);
                ahead += n;
            }
            Err(e) => return LinkError::Io(e),
        }
    }
}
