//! A connection, plain or under TLS: first whole, while it is greeted, then in two halves that never wait.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::io::{self, Read, Write};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio_rustls::TlsStream;
use tokio_rustls::rustls::Connection;

/// So much plain text may wait in encrypted form: a reply of this size takes one record after the other at once.
const ENCRYPTED: usize = 256 << 10;

/// A whole connection.
#[derive(Debug)]
pub(crate) enum Stream {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
}

impl Stream {
    pub(crate) fn into_split(self) -> (Reading, Writing) {
        let (stream, connection) = match self {
            Stream::Plain(stream) => {
                let (reading, writing) = stream.into_split();
                return (Reading::Plain(reading), Writing::Plain(writing));
            }
            Stream::Tls(stream) => match *stream {
                TlsStream::Client(stream) => {
                    let (stream, connection) = stream.into_inner();
                    (stream, Connection::from(connection))
                }
                TlsStream::Server(stream) => {
                    let (stream, connection) = stream.into_inner();
                    (stream, Connection::from(connection))
                }
            },
        };
        let (reading, socket) = stream.into_split();
        let session = Rc::new(Session::new(connection, socket));
        (Reading::Tls(reading, Rc::clone(&session)), Writing::Tls(session))
    }

    fn io(self: Pin<&mut Self>) -> Pin<&mut dyn Duplex> {
        let io: &mut dyn Duplex = match self.get_mut() {
            Stream::Plain(stream) => stream,
            Stream::Tls(stream) => stream.as_mut(),
        };
        Pin::new(io)
    }
}

trait Duplex: AsyncRead + AsyncWrite + Unpin {}
impl<S: AsyncRead + AsyncWrite + Unpin> Duplex for S {}

impl AsyncRead for Stream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.io().poll_read(context, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.io().poll_write(context, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io().poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io().poll_shutdown(context)
    }
}

/// The reading half.
#[derive(Debug)]
pub(crate) enum Reading {
    Plain(OwnedReadHalf),
    Tls(OwnedReadHalf, Rc<Session>),
}

impl Reading {
    /// Whether the other side has closed its half, though bytes may be unread. Does not wait.
    pub(crate) async fn has_ended(&self) -> bool {
        let (Reading::Plain(socket) | Reading::Tls(socket, _)) = self;
        tokio::select! {
            biased;
            ready = socket.ready(tokio::io::Interest::READABLE) => ready.is_ok_and(|it| it.is_read_closed()),
            () = async {} => false,
        }
    }
}

impl AsyncRead for Reading {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Reading::Plain(socket) => Pin::new(socket).poll_read(context, buffer),
            Reading::Tls(socket, session) => session.poll_read(socket, context, buffer),
        }
    }
}

/// The writing half.
#[derive(Debug)]
pub(crate) enum Writing {
    Plain(OwnedWriteHalf),
    Tls(Rc<Session>),
}

impl Writing {
    /// Writes what the socket takes now. Whoever is told that nothing was taken offers the same bytes first next time.
    pub(crate) fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Writing::Plain(socket) => socket.try_write(bytes),
            Writing::Tls(session) => session.try_write(bytes),
        }
    }

    /// The same of at least one byte, where to take none is no error.
    pub(crate) fn offer(&self, bytes: &[u8]) -> io::Result<usize> {
        match self.try_write(bytes) {
            Ok(0) => Err(io::ErrorKind::WriteZero.into()),
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => Ok(0),
            taken => taken,
        }
    }

    /// Says that nothing more comes, behind all that was written.
    pub(crate) fn shut(&self) {
        let socket = match self {
            Writing::Plain(socket) => socket,
            Writing::Tls(session) => {
                session.say_goodbye();
                &session.socket
            }
        };
        let _ = socket2::SockRef::from(socket.as_ref()).shutdown(std::net::Shutdown::Write); // Unless it is gone.
    }

    /// Waits until it may take more.
    pub(crate) async fn writable(&self) -> io::Result<()> {
        match self {
            Writing::Plain(socket) => socket.writable().await,
            Writing::Tls(session) => session.socket.writable().await,
        }
    }
}

/// What both halves of a connection under TLS share.
pub(crate) struct Session {
    connection: RefCell<Connection>,
    socket: OwnedWriteHalf,
    /// Bytes that were encrypted, but are not told as written: the socket has yet to take them.
    held: Cell<usize>,
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session").field("held", &self.held).finish_non_exhaustive()
    }
}

impl Session {
    fn new(mut connection: Connection, socket: OwnedWriteHalf) -> Session {
        connection.set_buffer_limit(Some(ENCRYPTED));
        Session { connection: RefCell::new(connection), socket, held: Cell::new(0) }
    }

    /// Offers the socket what is encrypted; true if nothing is left of it.
    fn push(&self, connection: &mut Connection) -> io::Result<bool> {
        while connection.wants_write() {
            match connection.write_tls(&mut Taking(&self.socket)) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(_) => {}
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => return Ok(false),
                Err(e) => return Err(e),
            }
        }
        Ok(true)
    }

    fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        let connection = &mut *self.connection.borrow_mut();
        if self.held.get() == 0 {
            self.held.set(connection.writer().write(bytes)?);
        }
        assert!(self.held.get() <= bytes.len(), "other bytes than those that were not taken");
        if self.push(connection)? {
            Ok(self.held.take())
        } else {
            Err(io::ErrorKind::WouldBlock.into())
        }
    }

    fn poll_read(
        &self,
        socket: &mut OwnedReadHalf,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let connection = &mut *self.connection.borrow_mut();
        loop {
            match connection.reader().read(buffer.initialize_unfilled()) {
                Ok(read) => {
                    buffer.advance(read);
                    return Poll::Ready(Ok(()));
                }
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => {}
                // Gone without a word, as many clients go.
                Err(e) if e.kind() == io::ErrorKind::UnexpectedEof => return Poll::Ready(Ok(())),
                Err(e) => return Poll::Ready(Err(e)),
            }
            ready!(Arriving { socket, context }.feed(connection))?;
            let processed = connection.process_new_packets();
            self.push(connection)?; // An alert, or new keys.
            processed.map_err(|e| io::Error::new(io::ErrorKind::InvalidData, e))?;
        }
    }

    fn say_goodbye(&self) {
        let mut connection = self.connection.borrow_mut();
        connection.send_close_notify();
        let _ = self.push(&mut connection); // Who does not take it any more does not miss it.
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.say_goodbye();
    }
}

/// A socket as a writer that does not wait.
struct Taking<'a>(&'a OwnedWriteHalf);

impl Write for Taking<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A socket as a reader that does not wait, but wakes its task.
struct Arriving<'a, 'b> {
    socket: &'a mut OwnedReadHalf,
    context: &'a mut Context<'b>,
}

impl Arriving<'_, '_> {
    fn feed(&mut self, connection: &mut Connection) -> Poll<io::Result<()>> {
        match connection.read_tls(self) {
            Ok(_) => Poll::Ready(Ok(())), // The end, too: the connection knows.
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => Poll::Pending,
            Err(e) => Poll::Ready(Err(e)),
        }
    }
}

impl Read for Arriving<'_, '_> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let mut buffer = ReadBuf::new(bytes);
        match Pin::new(&mut *self.socket).poll_read(self.context, &mut buffer) {
            Poll::Ready(read) => read.map(|()| buffer.filled().len()),
            Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
        }
    }
}
