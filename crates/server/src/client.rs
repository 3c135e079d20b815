//! Clients: accepting them, and reading what they ask. Writing is the shard's, once per turn.

use crate::conn::Conn;
use crate::served::Served;
use crate::shard::Shard;
use crate::socket::{Reading, Stream};
use node::Request;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};
use stdx::Duration;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use wire::resp::{Args, Limits, Parser, ProtocolError};

/// One read takes at most so much: a turn serves everybody before the next.
pub(crate) const READ_BYTES: usize = 64 << 10;
/// After an accept that failed (no file descriptors left), time for some to be closed.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// So often it is looked whether a client that is not read has hung up.
const GLANCE: Duration = Duration::from_millis(100);
/// So long a client that is closed may go on sending, and keeps its place.
const LINGER: Duration = Duration::from_secs(5);
/// An idle connection is probed after so long, as by Redis: some load balancers forget one after 350 s.
const KEEPALIVE: Duration = Duration::from_secs(300);
/// A client that began a TLS handshake must end it in this time.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// Accepts clients until the node drains.
pub(crate) async fn accept<P: Served>(
    listener: TcpListener,
    shard: Rc<Shard<P>>,
    greet: fn(TcpStream, String, &Rc<Shard<P>>),
) {
    loop {
        tokio::select! {
            () = draining(&shard) => return,
            (stream, address) = next(&listener) => greet(stream, address.to_string(), &shard),
        }
    }
}

/// Ends once the node drains, also if that began before.
pub(crate) async fn draining<P: Served>(shard: &Shard<P>) {
    if !shard.draining.get() {
        shard.drained.notified().await;
    }
}

/// Who connects next.
pub(crate) async fn next(listener: &TcpListener) -> (TcpStream, SocketAddr) {
    loop {
        match listener.accept().await {
            Ok(accepted) => return accepted,
            Err(error) => tracing::warn!(%error, "cannot accept a connection"),
        }
        tokio::time::sleep(ACCEPT_PAUSE).await;
    }
}

pub(crate) fn tune(stream: &TcpStream) -> io::Result<()> {
    // Replies leave in one write per turn: waiting for more to send would only add to them.
    stream.set_nodelay(true)?;
    // A client that is gone without a word must not hold its place for ever.
    let probes = socket2::TcpKeepalive::new().with_time(KEEPALIVE).with_interval(KEEPALIVE / 3);
    socket2::SockRef::from(stream).set_tcp_keepalive(&probes.with_retries(3))
}

/// Serves a Redis client that has connected, if there is room.
pub(crate) fn greet<P: Served>(stream: TcpStream, address: String, shard: &Rc<Shard<P>>) {
    if !shard.admits() || !crate::descriptors::can_spare(&stream) {
        // A fresh socket takes these few bytes or is gone already.
        let _ = stream.try_write(b"-ERR max number of clients reached\r\n");
        return;
    }
    if let Err(error) = tune(&stream) {
        tracing::debug!(client = address, %error, "client gone before it was served");
        return;
    }
    let Some(tls) = shard.links.tls.clone() else {
        return admit(Stream::Plain(stream), address, shard);
    };
    shard.greeting.set(shard.greeting.get() + 1);
    let shard = Rc::clone(shard);
    tokio::task::spawn_local(async move {
        let greeted = timeout(HANDSHAKE_TIMEOUT, tls.client(stream)).await;
        shard.greeting.set(shard.greeting.get() - 1);
        match greeted {
            Ok(Ok(stream)) => admit(stream, address, &shard),
            Ok(Err(error)) => tracing::info!(client = address, %error, "no TLS with a client"),
            Err(_) => tracing::info!(client = address, "a client did not finish its TLS handshake"),
        }
    });
}

/// Serves whoever is at the other end.
pub(crate) fn admit<P: Served>(stream: Stream, address: String, shard: &Rc<Shard<P>>) {
    let id = shard.new_conn();
    let (reading, writing) = stream.into_split();
    let conn = Rc::new(Conn::new(id, address, writing, shard.max_value));
    shard.clients.borrow_mut().insert(id, Rc::clone(&conn));
    let command = shard.max_value.saturating_add(COMMAND_ROOM);
    let limits = Limits { bulk: shard.max_value, command, ..Limits::default() };
    let reader = Reader { reading, parser: Parser::new(limits), conn, open: true, unfinished: 0 };
    tokio::task::spawn_local(reader.serve(Rc::clone(shard)));
}

/// A command may have this many bytes more than the longest value, all arguments together: it must fit a frame
/// between nodes.
const COMMAND_ROOM: usize = 32 << 20;

/// So much of one command is read of a client that has yet to authenticate: Redis' ten arguments of 16 KiB.
const STRANGER_BYTES: usize = 160 << 10;

/// The reading half of a connection.
struct Reader {
    reading: Reading,
    parser: Parser,
    conn: Rc<Conn>,
    /// False once nothing more will be read: the client closed its half or broke the protocol, or the node drains.
    open: bool,
    /// Bytes read since the last read that finished a command.
    unfinished: usize,
}

/// What one read brought.
struct Arrived {
    commands: Vec<Args>,
    bytes: usize,
    error: Option<ProtocolError>,
}

impl Reader {
    async fn serve<P: Served>(mut self, shard: Rc<Shard<P>>) {
        let conn = Rc::clone(&self.conn);
        let address = conn.address.clone();
        shard.ask(Request::Open { conn: conn.id, address }).await;
        let (mut last_words, mut has_ended) = (None, false);
        while !conn.over() {
            self.open &= !shard.draining.get();
            // An AUTH before that command may not be answered yet.
            let is_suspect = conn.is_stranger.get() && self.unfinished > STRANGER_BYTES;
            if is_suspect && self.open && conn.answered() {
                (self.open, last_words) = (false, Some(ProtocolError::UnauthenticatedBulkLength));
            }
            // Once: a flush that leaves bytes wakes this task, which would then never yield.
            if !self.open && conn.answered() && !conn.is_closing() {
                if let Some(error) = last_words.take() {
                    conn.say(format!("-ERR {error}\r\n").into_bytes());
                }
                conn.close();
                conn.flush();
                if conn.over() {
                    break;
                }
            }
            if conn.take_report() {
                shard.ask(Request::Written { conn: conn.id }).await;
            }
            let read = self.open && !is_suspect && conn.may_read();
            conn.reading.set(read);
            tokio::select! {
                arrived = self.read(&shard), if read => match arrived {
                    Ok(arrived) => last_words = self.take(&shard, arrived).await,
                    Err(_) => conn.cut(),
                },
                _ = conn.socket.writable(), if conn.is_stuck() => shard.write_on(&conn),
                () = conn.changed.notified() => {}
                () = async { tokio::time::sleep(GLANCE).await }, if self.open && !read && !has_ended => {}
            }
            // Too much is queued behind a command that waits for its end to be read: nothing must be taken for it.
            if self.open && !read && !has_ended && self.reading.has_ended().await {
                has_ended = true;
                shard.ask(Request::Ended { conn: conn.id }).await;
            }
        }
        conn.reading.set(false);
        shard.ask(Request::Closed { conn: conn.id }).await;
        if shard.draining.get() {
            self.linger().await;
        } else if !conn.is_broken() {
            let _ = timeout(LINGER, self.linger()).await; // Gone either way.
        }
        shard.clients.borrow_mut().remove(&conn.id);
    }

    /// To close a socket with unread commands resets it, and destroys replies that are on their way (RFC 9112,
    /// section 9.6): the client is told the end, and read until it says so too.
    async fn linger(&mut self) {
        self.conn.socket.shut();
        let _ = tokio::io::copy(&mut self.reading, &mut tokio::io::sink()).await; // An error is its end too.
    }

    /// Hands what arrived to the node in one piece; the protocol error in it, if any.
    async fn take<P: Served>(
        &mut self,
        shard: &Rc<Shard<P>>,
        arrived: Arrived,
    ) -> Option<ProtocolError> {
        if arrived.bytes == 0 || arrived.error.is_some() {
            self.open = false;
        }
        self.unfinished += arrived.bytes;
        if !arrived.commands.is_empty() {
            self.unfinished = 0;
            self.conn.asked(arrived.commands.len(), arrived.bytes);
            shard.ask(Request::Commands { conn: self.conn.id, commands: arrived.commands }).await;
        }
        if !self.open && !self.conn.answered() {
            shard.ask(Request::Ended { conn: self.conn.id }).await;
        }
        if let Some(error) = arrived.error {
            tracing::info!(client = %self.conn.address, %error, "closing a client");
        }
        arrived.error
    }

    /// One read into the buffer that all connections of the node share, parsed on the spot: an idle connection
    /// holds no buffer, and one with half a command holds just that half.
    async fn read<P: Served>(&mut self, shard: &Shard<P>) -> io::Result<Arrived> {
        poll_fn(|context| self.poll(context, shard)).await
    }

    fn poll<P: Served>(
        &mut self,
        context: &mut Context<'_>,
        shard: &Shard<P>,
    ) -> Poll<io::Result<Arrived>> {
        let mut shared = shard.scratch.borrow_mut();
        let mut buffer = ReadBuf::new(&mut shared);
        match Pin::new(&mut self.reading).poll_read(context, &mut buffer) {
            Poll::Pending => Poll::Pending,
            Poll::Ready(Err(e)) => Poll::Ready(Err(e)),
            Poll::Ready(Ok(())) => {
                let mut commands = Vec::new();
                let error = self.parser.parse(buffer.filled(), &mut commands).err();
                let bytes = buffer.filled().len().max(commands.iter().map(Args::bytes_len).sum());
                Poll::Ready(Ok(Arrived { commands, bytes, error }))
            }
        }
    }
}
