//! A blocking RESP client of a few lines: one command, one answer.

use crate::Failure;
use crate::login::Login;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio_rustls::rustls::{ClientConfig, ClientConnection, StreamOwned};
use wire::resp::{Args, Incoming, Reply, ReplyParser};

/// A reply that is a map, by name.
#[derive(Debug)]
pub(crate) struct Fields(Vec<(String, Reply)>);

impl Fields {
    /// Nothing, of a reply that is no map.
    pub(crate) fn of(reply: Reply) -> Fields {
        let Reply::Map(pairs) = reply else { return Fields(Vec::new()) };
        Fields(pairs.into_iter().map(|(name, value)| (text(&name), value)).collect())
    }

    pub(crate) fn get(&self, name: &str) -> Result<&Reply, Failure> {
        let found = self.0.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value).ok_or_else(|| format!("the node's answer has no `{name}`"))
    }

    /// The names that begin so, in the order of the answer.
    pub(crate) fn names(&self, prefix: &str) -> Vec<String> {
        let names = self.0.iter().map(|(name, _)| name);
        names.filter(|name| name.starts_with(prefix)).cloned().collect()
    }

    pub(crate) fn text(&self, name: &str) -> Result<String, Failure> {
        self.get(name).map(text)
    }

    pub(crate) fn number(&self, name: &str) -> Result<u64, Failure> {
        let value = self.text(name)?;
        value.parse().map_err(|_| format!("the node's `{name}` is no number: {value}"))
    }

    pub(crate) fn blob(&self, name: &str) -> Result<&[u8], Failure> {
        match self.get(name)? {
            Reply::Bulk(bytes) => Ok(bytes),
            other => Err(format!("the node's `{name}` is no string: {other:?}")),
        }
    }
}

/// A reply in words.
pub(crate) fn text(reply: &Reply) -> String {
    let all = |items: &[Reply]| items.iter().map(text).collect::<Vec<_>>().join(" ");
    match reply {
        Reply::Simple(text) => text.to_string(),
        Reply::Error(text) | Reply::Verbatim(text) | Reply::Double(text) => text.clone(),
        Reply::Int(number) => number.to_string(),
        Reply::Bulk(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        Reply::Null | Reply::NullArray => "none".to_owned(),
        Reply::Bool(value) => value.to_string(),
        Reply::Array(items) | Reply::Set(items) => all(items),
        Reply::Map(pairs) | Reply::Pairs(pairs) | Reply::Named(pairs) => {
            let pairs = pairs.iter().map(|(k, v)| format!("{}={}", text(k), text(v)));
            pairs.collect::<Vec<_>>().join(" ")
        }
    }
}

/// Longer than any request timeout that makes sense at a keyboard.
const PATIENCE: Duration = Duration::from_secs(30);

/// Set if every connection of this process is under TLS.
static TLS: OnceLock<Arc<ClientConfig>> = OnceLock::new();

/// From now on all connections are under TLS: to nodes with a certificate of `authority`, which see the `own` one,
/// file and key, if they ask.
pub(crate) fn speak_tls(authority: &Path, own: Option<(&Path, &Path)>) -> Result<(), Failure> {
    let config = server::client_config(authority, own).map_err(|e| e.to_string())?;
    TLS.set(config).map_err(|_| "TLS was set up twice".to_owned())
}

/// Whether [`speak_tls`] was called.
pub(crate) fn speaks_tls() -> bool {
    TLS.get().is_some()
}

trait Duplex: Read + Write + Send {}
impl<S: Read + Write + Send> Duplex for S {}

fn under_tls(stream: TcpStream, address: &str) -> std::io::Result<Box<dyn Duplex>> {
    let Some(config) = TLS.get() else { return Ok(Box::new(stream)) };
    let connection = ClientConnection::new(Arc::clone(config), server::name_of(address)?);
    Ok(Box::new(StreamOwned::new(connection.map_err(std::io::Error::other)?, stream)))
}

/// After so long the next address of a name is tried.
const GREETING: Duration = Duration::from_secs(3);

fn unreached(address: &str, why: &std::io::Error) -> Failure {
    format!("cannot connect to {address}: {why}; is a node running there?")
}

/// A connection to one node.
pub(crate) struct Client {
    address: String,
    login: Login,
    stream: Box<dyn Duplex>,
    replies: ReplyParser,
    /// A command has had no reply: the next one would take it for its own.
    is_owed: bool,
}

impl Client {
    /// Connects in RESP3 and, if there is a password, authenticates.
    pub(crate) fn connect(address: &str, login: &Login) -> Result<Client, Failure> {
        Client::within(address, login, PATIENCE)
    }

    /// The same; no answer is waited for longer than `patience`. A name may stand for several nodes, as that of a
    /// service does: the first that greets is taken.
    pub(crate) fn within(
        address: &str,
        login: &Login,
        patience: Duration,
    ) -> Result<Client, Failure> {
        let places = address.to_socket_addrs().map_err(|e| unreached(address, &e))?;
        Client::among(&places.collect::<Vec<_>>(), (address, login), (GREETING, patience))
    }

    /// If none greets within `greeting`, the first that can be reached is waited for.
    fn among(
        places: &[SocketAddr],
        (address, login): (&str, &Login),
        (greeting, patience): (Duration, Duration),
    ) -> Result<Client, Failure> {
        let short = greeting.min(patience);
        let quickly = |place| {
            let stream = TcpStream::connect_timeout(place, short).ok()?;
            Client::greet(stream, (address, login), (short, patience)).ok()
        };
        if let Some(client) = places.iter().filter(|_| places.len() > 1).find_map(quickly) {
            return Ok(client);
        }
        let each = patience / u32::try_from(places.len().max(1)).unwrap_or(u32::MAX);
        let none = Err(std::io::ErrorKind::NotFound.into());
        let stream = places
            .iter()
            .fold(none, |found, place| found.or_else(|_| TcpStream::connect_timeout(place, each)));
        let stream = stream.map_err(|e| unreached(address, &e))?;
        Client::greet(stream, (address, login), (patience, patience))
    }

    fn greet(
        stream: TcpStream,
        (address, login): (&str, &Login),
        (first, patience): (Duration, Duration),
    ) -> Result<Client, Failure> {
        let failed = |e| unreached(address, &e);
        let socket = stream.try_clone().map_err(failed)?;
        stream.set_nodelay(true).map_err(failed)?;
        stream.set_read_timeout(Some(first)).map_err(failed)?;
        stream.set_write_timeout(Some(patience)).map_err(failed)?;
        let stream = under_tls(stream, address).map_err(failed)?;
        let replies = ReplyParser::new();
        let words = login.words();
        let mut client = Client {
            address: address.to_owned(),
            login: login.clone(),
            stream,
            replies,
            is_owed: false,
        };
        let mut hello = vec!["HELLO", "3"];
        hello.extend(words.iter().flatten().map(String::as_str));
        match client.ask(&hello) {
            Ok(_) => socket.set_read_timeout(Some(patience)).map(|()| client).map_err(failed),
            Err(text) if text.starts_with("NOAUTH") => {
                Err(format!("{address} wants a password: {}", login.advice()))
            }
            Err(text) if !speaks_tls() && client.is_owed && !text.ends_with("does not answer") => {
                Err(format!("{text}; if it speaks TLS, give --tls-authority"))
            }
            Err(text) => Err(text),
        }
    }

    /// A connection to another node of the same cluster.
    pub(crate) fn beside(&self, address: &str) -> Result<Client, Failure> {
        Client::connect(address, &self.login)
    }

    /// The answer to one command; a node's error is a failure with its text.
    pub(crate) fn ask(&mut self, words: &[&str]) -> Result<Reply, Failure> {
        let words: Vec<&[u8]> = words.iter().map(|word| word.as_bytes()).collect();
        match self.answer(&words)? {
            Reply::Error(text) => Err(text),
            reply => Ok(reply),
        }
    }

    /// The map that answers one command; a node's error is a failure with its text.
    pub(crate) fn fields(&mut self, words: &[&[u8]]) -> Result<Fields, Failure> {
        match self.answer(words)? {
            Reply::Error(text) => Err(text),
            reply => Ok(Fields::of(reply)),
        }
    }

    /// The answer to one command, be it an error; fails if there is none.
    pub(crate) fn answer(&mut self, words: &[&[u8]]) -> Result<Reply, Failure> {
        if self.is_owed {
            return Err(format!("lost the connection to {}", self.address));
        }
        let reply = self.exchange(words);
        self.is_owed = reply.is_err();
        reply
    }

    fn exchange(&mut self, words: &[&[u8]]) -> Result<Reply, Failure> {
        let address = self.address.clone();
        let failed = |e: std::io::Error| format!("lost the connection to {address}: {e}");
        let args: Args = words.iter().copied().collect();
        let mut bytes = Vec::new();
        args.encode_resp(&mut bytes);
        self.stream.write_all(&bytes).map_err(failed)?;
        let mut buffer = [0; 64 << 10];
        loop {
            match self.replies.next().map_err(|e| format!("{address}: {e}"))? {
                Some(Incoming::Reply(reply)) => return Ok(reply),
                Some(Incoming::Push(_)) => continue,
                None => {}
            }
            match self.stream.read(&mut buffer) {
                Ok(0) => return Err(format!("{address} closed the connection")),
                Ok(n) => self.replies.feed(&buffer[..n]),
                // Stopped and continued: the kernel does not go on with a read that has a timeout.
                Err(e) if e.kind() == std::io::ErrorKind::Interrupted => {}
                Err(e) if e.kind() == std::io::ErrorKind::WouldBlock => {
                    return Err(format!("{address} does not answer"));
                }
                Err(e) => return Err(failed(e)),
            }
        }
    }
}

#[cfg(test)]
mod tests;
