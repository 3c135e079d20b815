//! `/keyspaces`: what a Redis client says as KEYSPACE, over HTTP.
//!
//! | request | command |
//! | --- | --- |
//! | `GET /keyspaces` | LIST |
//! | `GET /keyspaces/NAME` | SHOW |
//! | `GET /keyspaces/NAME/explain`, `.../explain/1,2%7C3` | EXPLAIN |
//! | `PUT /keyspaces/NAME`, the clauses as its body | CREATE |
//! | `PATCH /keyspaces/NAME`, the clauses as its body | ALTER |
//! | `DELETE /keyspaces/NAME` | DROP |
//!
//! Each is one command of a client like any other, so there is one gateway, one parser and one set of rules. The
//! password is that of clients: `Authorization: Bearer PASSWORD`. Since it travels in the clear, only the machine
//! itself is served; and never a page in a browser, which names its `Origin`, or a `Host` of its own that it has
//! made to stand for this machine: any page could ask a port of the machine it is shown on.

use axum::Router;
use axum::extract::{ConnectInfo, DefaultBodyLimit, RawPathParams, State};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use serde_json::{Map, Value, json};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::AsRawFd;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use wire::resp::{self, Incoming, Reply, ReplyParser};

/// Longer than a node takes to answer, or to say that it cannot.
const PATIENCE: Duration = Duration::from_secs(60);
/// More than the clauses of any contract.
const MAX_BODY: usize = 8 << 10;

/// How to become a client of this node.
#[derive(Clone, Debug)]
pub(super) struct Door {
    /// Takes the other end of a connection.
    pub(super) ends: mpsc::Sender<TcpStream>,
    /// Whether clients must show a certificate.
    pub(super) certified: bool,
}

pub(super) fn routes(door: Door) -> Router {
    Router::new()
        .route("/keyspaces", any(serve))
        .route("/keyspaces/{name}", any(serve))
        .route("/keyspaces/{name}/explain", any(serve))
        .route("/keyspaces/{name}/explain/{split}", any(serve))
        .layer(DefaultBodyLimit::max(MAX_BODY))
        .with_state(door)
}

fn refused(code: StatusCode, why: &str) -> Response {
    answer(code, &json!({ "error": why }))
}

fn answer(code: StatusCode, body: &Value) -> Response {
    (code, [(header::CONTENT_TYPE, "application/json")], format!("{body}\n")).into_response()
}

async fn serve(
    State(door): State<Door>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    (method, uri, headers): (Method, Uri, HeaderMap),
    named: RawPathParams,
    body: String,
) -> Response {
    if let Err(why) = admit(door.certified, from.ip(), &headers) {
        return refused(StatusCode::FORBIDDEN, why);
    }
    if uri.query().is_some() {
        return refused(StatusCode::BAD_REQUEST, "expected no query: clauses are the body");
    }
    let named: Vec<&str> = named.iter().map(|(_, value)| value).collect();
    let explains = uri.path().split('/').nth(3) == Some("explain");
    let Some(words) = command(&method, &named, explains, &body) else {
        return refused(StatusCode::METHOD_NOT_ALLOWED, "expected GET, PUT, PATCH or DELETE");
    };
    let password = headers.get(header::AUTHORIZATION).map(|value| value.as_bytes());
    let password = password.and_then(|value| str::from_utf8(value).ok());
    let password = password.and_then(|value| value.strip_prefix("Bearer "));
    let words = words.into_iter().map(str::to_owned).collect();
    // A handler must be `Send`, and a reply is not. In a set, so that the task ends if the asker leaves.
    let mut task = JoinSet::new();
    task.spawn_local(respond(door, password.map(str::to_owned), words));
    task.join_all().await.pop().expect("one was spawned")
}

async fn respond(door: Door, password: Option<String>, words: Vec<String>) -> Response {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match tokio::time::timeout(PATIENCE, ask(&door, password.as_deref(), &words)).await {
        Ok(Ok(Reply::Error(text))) => refused(code(&text), &text),
        Ok(Ok(reply)) => answer(StatusCode::OK, &value(&reply)),
        Ok(Err(error)) => refused(StatusCode::SERVICE_UNAVAILABLE, &error.to_string()),
        Err(_) => refused(StatusCode::GATEWAY_TIMEOUT, "the node does not answer"),
    }
}

/// Whether this asker may ask at all; whether its password is right, the node says.
pub(super) fn admit(
    certified: bool,
    from: IpAddr,
    headers: &HeaderMap,
) -> Result<(), &'static str> {
    let is_plain = |host: &header::HeaderValue| {
        let Ok(named) = Authority::try_from(host.as_bytes()) else { return false };
        let host = named.host().trim_matches(['[', ']']);
        host.eq_ignore_ascii_case("localhost") || host.parse::<IpAddr>().is_ok()
    };
    match () {
        () if headers.contains_key(header::ORIGIN) => Err("pages in a browser are not served"),
        () if !from.to_canonical().is_loopback() => Err("only the node's own machine is served"),
        () if !headers.get(header::HOST).is_none_or(is_plain) => {
            Err("ask as `localhost` or by an IP address: any other name may be that of a page")
        }
        () if certified => Err("clients of this node show certificates, which cannot be done here"),
        () => Ok(()),
    }
}

fn command<'a>(
    method: &Method,
    named: &[&'a str],
    explains: bool,
    body: &'a str,
) -> Option<Vec<&'a str>> {
    let verb = match (method.as_str(), named, explains) {
        ("GET", [], false) => "LIST",
        ("GET", [_], false) => "SHOW",
        ("GET", [_, ..], true) => "EXPLAIN",
        ("PUT", [_], false) => "CREATE",
        ("PATCH", [_], false) => "ALTER",
        ("DELETE", [_], false) => "DROP",
        _ => return None,
    };
    let clauses = matches!(verb, "CREATE" | "ALTER").then(|| body.split_ascii_whitespace());
    let words = ["KEYSPACE", verb].into_iter().chain(named.iter().copied());
    Some(words.chain(clauses.into_iter().flatten()).collect())
}

/// A socket, unless it has taken a descriptor of those that are kept for files.
fn spared<T: AsRawFd>(socket: T) -> io::Result<T> {
    let may_stay = crate::descriptors::can_spare(&socket);
    may_stay.then_some(socket).ok_or_else(|| io::Error::other("too many connections"))
}

/// Two ends of a connection that nobody else has.
async fn pair() -> io::Result<(TcpStream, TcpStream)> {
    let listener = spared(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?)?;
    let socket = spared(TcpSocket::new_v4()?)?;
    let one = socket.connect(listener.local_addr()?).await?;
    loop {
        let (other, from) = listener.accept().await?;
        if from == one.local_addr()? {
            return Ok((one, spared(other)?)); // And not of somebody who tried this port.
        }
    }
}

/// As any client would, on a connection of its own.
async fn ask(door: &Door, password: Option<&str>, words: &[&str]) -> io::Result<Reply> {
    let (mut stream, end) = pair().await?;
    door.ends.try_send(end).map_err(|_| io::Error::other("the node is busy"))?;
    let mut hello = vec!["HELLO", "3"];
    hello.extend(password.iter().flat_map(|password| ["AUTH", "default", password]));
    let mut replies = ReplyParser::new();
    for words in [&hello, words] {
        let words: Vec<&[u8]> = words.iter().map(|word| word.as_bytes()).collect();
        let mut bytes = Vec::new();
        resp::command(&words, &mut bytes);
        stream.write_all(&bytes).await?;
        let reply = next(&mut stream, &mut replies).await?;
        if reply.is_error() || words[0] != b"HELLO" {
            return Ok(reply);
        }
    }
    unreachable!("the second is answered")
}

async fn next(stream: &mut TcpStream, replies: &mut ReplyParser) -> io::Result<Reply> {
    let mut buffer = [0; 4 << 10];
    loop {
        let read = replies.next();
        let read =
            read.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error.to_string()));
        match read? {
            Some(Incoming::Reply(reply)) => return Ok(reply),
            Some(Incoming::Push(_)) => continue,
            None => {}
        }
        match stream.read(&mut buffer).await? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            count => replies.feed(&buffer[..count]),
        }
    }
}

/// What an error is in HTTP's words; its own say more.
fn code(error: &str) -> StatusCode {
    match error.split(' ').next().unwrap_or_default() {
        "NOAUTH" | "WRONGPASS" => StatusCode::UNAUTHORIZED,
        "NOPERM" => StatusCode::FORBIDDEN,
        "CLUSTERDOWN" | "TRYAGAIN" | "BEHIND" | "LOADING" => StatusCode::SERVICE_UNAVAILABLE,
        "UNKNOWN" => StatusCode::GATEWAY_TIMEOUT,
        _ if error.starts_with("ERR no such keyspace") => StatusCode::NOT_FOUND,
        _ => StatusCode::BAD_REQUEST,
    }
}

fn value(reply: &Reply) -> Value {
    match reply {
        Reply::Null | Reply::NullArray => Value::Null,
        Reply::Bool(value) => json!(value),
        Reply::Int(number) => json!(number),
        Reply::Simple(text) => json!(text),
        Reply::Bulk(bytes) => json!(String::from_utf8_lossy(bytes)),
        Reply::Verbatim(text) | Reply::Error(text) | Reply::Double(text) => json!(text),
        Reply::Array(items) | Reply::Set(items) => items.iter().map(value).collect(),
        Reply::Map(pairs) | Reply::Pairs(pairs) | Reply::Named(pairs) => object(pairs),
    }
}

/// What is said several times under one name, such as a note, is a list.
fn object(pairs: &[(Reply, Reply)]) -> Value {
    let mut all = Map::new();
    for (name, value_of) in pairs {
        let (name, new) = (value(name), value(value_of));
        let name = name.as_str().map_or_else(|| name.to_string(), str::to_owned);
        match all.get_mut(&name) {
            None => _ = all.insert(name, new),
            Some(Value::Array(known)) => known.push(new),
            Some(known) => *known = json!([known.take(), new]),
        }
    }
    Value::Object(all)
}

#[cfg(test)]
mod tests;
