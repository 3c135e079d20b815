//! `/metrics`, `/top`, `/livez` and `/readyz`. The handlers must be `Send` and the node is not, so they ask over a
//! channel; the answer is given after a round of the shard loop, which makes each one a proof of life.
//! `/keyspaces` is answered in a file of its own.

mod keyspaces;

use crate::client::{admit, tune};
use crate::lobby::Lobby;
use crate::metrics::{LogMetrics, Machine, PeerMetrics, render};
use crate::served::Served;
use crate::shard::Shard;
use crate::socket::Stream;
use axum::Router;
use axum::extract::ConnectInfo;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use keyspaces::Door;
use node::{Status, Traffic};
use std::convert::Infallible;
use std::fmt::Write;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use stdx::{Bytes, Duration};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::LocalOptions;
use tokio::sync::{Semaphore, mpsc, oneshot};

/// A loop that has not come round for so long is not alive.
const PATIENCE: Duration = Duration::from_secs(2);
/// For so long whoever asks a node that starts waits for the real answer.
const QUICK_START: Duration = Duration::from_millis(500);
/// Questions that may wait; more than that and the asker is told that the node is busy.
const QUESTIONS: usize = CONNECTIONS;
/// After a page is made, so many times as long passes before it is made again: anybody may ask, and clients wait.
const REST: u32 = 19;
/// Connections that may be open.
const CONNECTIONS: usize = 256;
/// Each keeps the head of a request, of so many bytes at most; and the page that was made for it, for so long if it
/// takes no more of that.
const HEAD: usize = 16 << 10;
const UNREAD: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug)]
enum Topic {
    Live,
    Ready,
    Metrics,
    /// Whether who asks is on this machine.
    Top(bool),
}

type Answer = (StatusCode, String);
type Question = oneshot::Sender<(StatusCode, axum::body::Bytes)>;
type Questions = mpsc::Sender<Question>;

/// Serves all pages until the runtime ends. `certified`: clients must show a certificate.
pub(crate) fn serve<P: Served>(
    listener: TcpListener,
    (shard, certified): (Rc<Shard<P>>, bool),
    log: &LogMetrics,
) {
    let (ends, mut clients) = mpsc::channel(QUESTIONS);
    let serving = Rc::clone(&shard);
    tokio::task::spawn_local(async move {
        while let Some(end) = clients.recv().await {
            admit(Stream::Plain(end), "http".into(), &serving);
        }
    });
    let answerer = |topic| {
        let (ask, questions) = mpsc::channel(QUESTIONS);
        tokio::task::spawn_local(answer(
            (topic, questions),
            (Rc::clone(&shard), certified),
            log.clone(),
        ));
        (ask, topic)
    };
    let about = |topic| {
        let (ask, topic) = answerer(topic);
        get(move || page(ask, topic))
    };
    let tops = [false, true].map(|is_local| answerer(Topic::Top(is_local)));
    let top = move |ConnectInfo(from): ConnectInfo<SocketAddr>, headers: HeaderMap| {
        let is_local = keyspaces::admit(false, from.ip(), &headers).is_ok();
        let (ask, topic) = tops[usize::from(is_local)].clone();
        page(ask, topic)
    };
    let router = Router::new()
        .route("/livez", about(Topic::Live))
        .route("/readyz", about(Topic::Ready))
        .route("/metrics", about(Topic::Metrics))
        .route("/top", get(top))
        .merge(keyspaces::routes(Door { ends, certified }));
    tokio::task::spawn_local(accept(listener, router));
}

async fn accept(listener: TcpListener, router: Router) -> Infallible {
    let reserve = Arc::new(Semaphore::new(crate::descriptors::for_strangers()));
    let mut lobby = Lobby::new(listener, CONNECTIONS);
    // Who has no seat goes at once: many more may be accepted before any task runs.
    let visit = |stream, from| {
        let needs_one = !crate::descriptors::can_spare(&stream);
        let seat = needs_one.then(|| Arc::clone(&reserve).try_acquire_owned()).transpose();
        let seated = seat.map(|seat| (seat, converse(stream, from, router.clone())));
        async {
            if let Ok((_seat, conversation)) = seated {
                conversation.await;
            }
        }
    };
    loop {
        lobby.next(visit).await;
    }
}

async fn converse(stream: TcpStream, from: SocketAddr, router: Router) {
    let tuned = tune(&stream)
        .and_then(|()| socket2::SockRef::from(&stream).set_tcp_user_timeout(Some(UNREAD)));
    if tuned.is_err() {
        return;
    }
    let service = hyper::service::service_fn(|mut request| {
        request.extensions_mut().insert(ConnectInfo(from));
        tower::ServiceExt::oneshot(router.clone(), request)
    });
    let mut server = http1::Builder::new();
    if let Err(error) =
        server.max_buf_size(HEAD).serve_connection(TokioIo::new(stream), service).await
    {
        tracing::debug!(%from, %error, "an http client is gone");
    }
}

/// Answers probes while `work` reads the log: who hears nothing takes the node for dead, and starts it again for ever.
pub(crate) fn while_starting<T>(
    listener: Option<&std::net::TcpListener>,
    work: impl FnOnce() -> T,
) -> T {
    let Some(listener) = listener else { return work() };
    let (working, done) = oneshot::channel::<()>();
    let serve = async {
        tokio::time::sleep(QUICK_START).await;
        let router = Router::new()
            .route("/livez", get(async || "ok\n"))
            .fallback(async || (StatusCode::SERVICE_UNAVAILABLE, "starting: opening the folder\n"));
        match accept(TcpListener::from_std(listener.try_clone()?)?, router).await {}
    };
    let until_done = async {
        tokio::select! {
            served = serve => served,
            _ = done => Ok(()),
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut runtime = tokio::runtime::Builder::new_current_thread();
            let runtime = runtime.enable_all().build_local(LocalOptions::default());
            if let Err(error) = runtime.and_then(|it| it.block_on(until_done)) {
                tracing::warn!(%error, "no http until the node has started");
            }
        });
        let _working = working;
        work()
    })
}

async fn page(questions: Questions, topic: Topic) -> Response {
    let (reply, answered) = oneshot::channel();
    if questions.try_send(reply).is_err() {
        return (StatusCode::SERVICE_UNAVAILABLE, "the node is busy\n").into_response();
    }
    match tokio::time::timeout(PATIENCE, answered).await {
        Ok(Ok((code, body))) => {
            let kind = match topic {
                Topic::Metrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
                Topic::Top(_) => "application/json",
                Topic::Live | Topic::Ready => "text/plain; charset=utf-8",
            };
            (code, [(header::CONTENT_TYPE, kind)], body).into_response()
        }
        _ => (StatusCode::SERVICE_UNAVAILABLE, "the shard loop does not turn\n").into_response(),
    }
}

/// All who wait get the same page, made after they asked.
async fn answer<P: Served>(
    (topic, mut questions): (Topic, mpsc::Receiver<Question>),
    (shard, certified): (Rc<Shard<P>>, bool),
    log: LogMetrics,
) {
    let mut waiting = Vec::new();
    while questions.recv_many(&mut waiting, QUESTIONS).await > 0 {
        let turned = shard.turned.notified();
        shard.wake.notify_one();
        turned.await;
        let begun = tokio::time::Instant::now();
        let (code, text) = match topic {
            Topic::Live => (StatusCode::OK, "ok\n".to_owned()),
            Topic::Ready => readiness(&shard.look(P::status), shard.draining.get()),
            Topic::Top(is_local) => {
                (StatusCode::OK, top(&shard.look(P::status), certified || !is_local))
            }
            Topic::Metrics => {
                (StatusCode::OK, render(&shard.look(P::status), machine(&shard, &log)))
            }
        };
        let body = axum::body::Bytes::from(text);
        // Whoever asked may have given up.
        waiting.drain(..).for_each(|reply| _ = reply.send((code, body.clone())));
        tokio::time::sleep((begun.elapsed() * REST).min(PATIENCE / 4)).await;
    }
}

/// What the partitions that this node leads have to do, the busiest first. Nobody is asked who they are: so keys are
/// named only to one who could read them as a client without being asked either, and is no `stranger`.
fn top(status: &Status, stranger: bool) -> String {
    let names_keys = status.is_public && !stranger;
    let row = |it: &Traffic| {
        let key = |(key, share): &(Bytes, u64)| {
            let key = String::from_utf8_lossy(key);
            serde_json::json!({ "key": key, "percent": share })
        };
        serde_json::json!({
            "partition": it.partition,
            "reads_per_second": it.reads,
            "writes_per_second": it.writes,
            "hot_keys": names_keys.then(|| it.hot.iter().map(key).collect::<Vec<_>>()),
            "advice": names_keys.then_some(&it.advice),
        })
    };
    let rows: Vec<_> = status.traffic.iter().map(row).collect();
    format!("{}\n", serde_json::Value::Array(rows))
}

/// 200 if the node [is ready](node::Node::is_ready); else a line for each replica that lacks something.
fn readiness(status: &Status, draining: bool) -> Answer {
    let mut text = String::new();
    if draining {
        text.push_str("draining: this node is stopping\n");
    }
    if status.vitals.disk_hangs {
        text.push_str("the disk hangs\n");
    }
    for replica in &status.replicas {
        let name = &replica.keyspace;
        let line = match (&replica.damaged, replica.leader) {
            (Some(place), _) => writeln!(text, "keyspace {name}: log damaged at {place}"),
            _ if replica.quarantined => writeln!(text, "keyspace {name}: in quarantine"),
            (None, None) => {
                writeln!(text, "keyspace {name}: no leader known in term {}", replica.term)
            }
            (None, Some(_)) if replica.behind => {
                writeln!(text, "keyspace {name}: catching up, at entry {}", replica.applied)
            }
            (None, Some(_)) => Ok(()),
        };
        line.expect("writing to a string cannot fail");
    }
    if status.ready && !draining {
        return (StatusCode::OK, "ready\n".to_owned());
    }
    if text.is_empty() {
        text.push_str(
            "starting: a replica has not heard its leader, or the node is no member yet\n",
        );
    }
    (StatusCode::SERVICE_UNAVAILABLE, text)
}

fn machine<P: Served>(shard: &Shard<P>, log: &LogMetrics) -> Machine {
    let peers = shard.links.all();
    let peers = peers.iter().map(|peer| PeerMetrics {
        peer: peer.node,
        up: peer.up(),
        dropped: peer.dropped(),
        sent: peer.sent(),
    });
    Machine {
        clients: shard.places_taken(),
        refused: shard.refused.get(),
        polled: shard.polled.get(),
        peers: peers.collect(),
        log: log.clone(),
        tls: shard.links.tls.as_ref().map(|tls| tls.outlook()),
    }
}

#[cfg(test)]
mod tests;
