//! etcd clients: gRPC on the shard's thread. Each call of the KV service is one command ([`data::etcd`]) on a line;
//! any other is answered as not implemented.

use crate::client::{HANDSHAKE_TIMEOUT, draining, tune};
use crate::lines::Caller;
use crate::served::Served;
use crate::shard::Shard;
use crate::socket::Stream;
use data::etcd::message::{
    CompactionRequest, CompactionResponse, RangeRequest, Request, Response, ResponseOp,
};
use data::etcd::{Error, KEYSPACE, MAX_REQUEST, UNDECLARED};
use hyper::body::{Body, Incoming};
use hyper::server::conn::http2;
use hyper_util::rt::TokioIo;
use prost::Message;
use std::convert::Infallible;
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::rc::Rc;
use stdx::Duration;
use tokio::net::TcpStream;
use tonic::{Code, Status};
use wire::resp::{Args, Reply};

/// So many calls of one connection are under way at once; its client holds back the others.
const MAX_CALLS: u32 = 128;
/// As in etcd, a request that is a little too long is read, and refused in words that clients know.
const MAX_MESSAGE: usize = MAX_REQUEST + (512 << 10);
/// A request arrives within this time of its first byte.
const UPLOAD: Duration = Duration::from_secs(30);

type Call = hyper::Request<Incoming>;
type Answer = hyper::Response<tonic::body::Body>;

/// Runs calls on the thread of the shard.
#[derive(Clone, Copy)]
struct Local;

impl<F: Future + 'static> hyper::rt::Executor<F> for Local {
    fn execute(&self, call: F) {
        tokio::task::spawn_local(call);
    }
}

/// Serves who has connected, if there is room.
pub(crate) fn greet<P: Served>(stream: TcpStream, address: String, shard: &Rc<Shard<P>>) {
    if !shard.admits() || !crate::descriptors::can_spare(&stream) {
        return;
    }
    let (caller, shard) = (Caller::new(Rc::clone(shard), address.clone()), Rc::clone(shard));
    tokio::task::spawn_local(async move {
        if let Err(error) = serve(stream, Rc::new(caller), &shard).await {
            tracing::debug!(client = address, %error, "an etcd client is gone");
        }
    });
}

async fn serve<P: Served>(
    stream: TcpStream,
    caller: Rc<Caller<P>>,
    shard: &Shard<P>,
) -> io::Result<()> {
    tune(&stream)?;
    // Who says nothing would keep its place for ever, where CLIENT KILL does not reach.
    tokio::time::timeout(HANDSHAKE_TIMEOUT, stream.peek(&mut [0])).await??;
    let stream = match &shard.links.tls {
        Some(tls) => tokio::time::timeout(HANDSHAKE_TIMEOUT, tls.grpc_client(stream)).await??,
        None => Stream::Plain(stream),
    };
    let service = hyper::service::service_fn(move |call| {
        let caller = Rc::clone(&caller);
        async move { Ok::<_, Infallible>(route(&caller, call).await) }
    });
    let mut server = http2::Builder::new(Local);
    server.max_concurrent_streams(MAX_CALLS).auto_date_header(false);
    let mut connection = pin!(server.serve_connection(TokioIo::new(stream), service));
    tokio::select! {
        ended = &mut connection => return ended.map_err(io::Error::other),
        () = draining(shard) => connection.as_mut().graceful_shutdown(),
    }
    connection.await.map_err(io::Error::other)
}

/// Asks the node, and takes the response that belongs to this kind of request.
macro_rules! ask {
    ($caller:expr, $kind:ident($request:expr)) => {
        match ask($caller, Request::$kind($request)).await? {
            Some(Response::$kind(response)) => Ok(response),
            _ => Err(Status::internal("done, but the node's reply is no response to it")),
        }
    };
}

async fn route<P: Served>(caller: &Caller<P>, call: Call) -> Answer {
    match call.uri().path() {
        "/etcdserverpb.KV/Range" => unary(call, async |it| ask!(caller, Range(it))).await,
        "/etcdserverpb.KV/Put" => unary(call, async |it| ask!(caller, Put(it))).await,
        "/etcdserverpb.KV/DeleteRange" => {
            unary(call, async |it| ask!(caller, DeleteRange(it))).await
        }
        "/etcdserverpb.KV/Txn" => unary(call, async |it| ask!(caller, Txn(it))).await,
        "/etcdserverpb.KV/Compact" => unary(call, async |it| compact(caller, it).await).await,
        path => {
            let served = "Range, Put, DeleteRange, Txn and Compact";
            Status::unimplemented(format!("{path} is not built: Atoll serves {served}")).into_http()
        }
    }
}

async fn unary<Q, A>(call: Call, method: impl AsyncFn(Q) -> Result<A, Status>) -> Answer
where
    Q: Message + Default + 'static,
    A: Message + 'static,
{
    // Whole, before it is decoded: that takes many times its bytes, which would be held while the client dawdles.
    let (head, body) = call.into_parts();
    let call = match tokio::time::timeout(UPLOAD, whole(body)).await {
        Ok(Ok(body)) => hyper::Request::from_parts(head, axum::body::Body::from(body)),
        Ok(Err(status)) => return status.into_http(),
        Err(_) => return Status::unavailable("the request did not arrive in time").into_http(),
    };
    let method = &method;
    let service = tower::service_fn(|request: tonic::Request<Q>| async move {
        method(request.into_inner()).await.map(tonic::Response::new)
    });
    let grpc = tonic::server::Grpc::new(tonic_prost::ProstCodec::default());
    grpc.max_decoding_message_size(MAX_MESSAGE).unary(service, call).await
}

/// Copies each frame as it comes: one that is kept, however short, pins the whole buffer that it was read into.
async fn whole(mut body: Incoming) -> Result<Vec<u8>, Status> {
    let mut bytes = Vec::new();
    while let Some(frame) = poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)).await {
        let frame =
            frame.map_err(|why| Status::unavailable(format!("the request broke off: {why}")))?;
        let Some(data) = frame.data_ref() else { continue };
        if bytes.len() + data.len() > MAX_MESSAGE {
            return Err(Status::resource_exhausted(format!(
                "expected at most {MAX_MESSAGE} bytes"
            )));
        }
        bytes.extend_from_slice(data);
    }
    Ok(bytes)
}

/// There is no history to forget.
async fn compact<P: Served>(
    caller: &Caller<P>,
    upto: CompactionRequest,
) -> Result<CompactionResponse, Status> {
    let any = RangeRequest { key: vec![0], count_only: true, ..RangeRequest::default() };
    let header = ask!(caller, Range(any))?.header;
    if header.as_ref().is_none_or(|newest| upto.revision > newest.revision) {
        return Err(refusal(Error::FUTURE.0));
    }
    Ok(CompactionResponse { header })
}

async fn ask<P: Served>(caller: &Caller<P>, request: Request) -> Result<Option<Response>, Status> {
    let command = data::etcd::command(request).map_err(|Error(text)| refusal(text))?;
    match declared(caller, command).await {
        Reply::Bulk(bytes) => Ok(ResponseOp::decode(&*bytes).ok().and_then(|op| op.response)),
        Reply::Error(error) => Err(status(&error)),
        _ => Ok(None),
    }
}

/// The reply to a command; the first write of a cluster declares the keyspace, and those beside it wait for that.
async fn declared<P: Served>(caller: &Caller<P>, command: Args) -> Reply {
    const TRIES: usize = 250;
    const PAUSE: Duration = Duration::from_millis(20);
    for _ in 0..TRIES {
        match caller.call(command.clone()).await {
            Reply::Error(why) if why == UNDECLARED => {
                let created = caller.call(["KEYSPACE", "CREATE", KEYSPACE].iter().collect()).await;
                if matches!(&created, Reply::Error(why) if !why.contains("exists already")) {
                    return created;
                }
            }
            Reply::Error(why) if why.ends_with("being declared") => {}
            reply => return reply,
        }
        tokio::time::sleep(PAUSE).await;
    }
    caller.call(command).await
}

/// An error of the node in etcd's words, where it has any. Only after a timeout is the outcome unknown.
fn status(error: &str) -> Status {
    match error.split_once(' ').unwrap_or((error, "")) {
        ("UNKNOWN", _) => Status::unavailable("etcdserver: request timed out"),
        ("CLUSTERDOWN", _) => Status::unavailable("etcdserver: no leader"),
        ("TRYAGAIN" | "LOADING", why) => Status::unavailable(why),
        ("BUSY", _) => Status::resource_exhausted("etcdserver: too many requests"),
        ("OOM", _) => Status::resource_exhausted("etcdserver: mvcc: database space exceeded"),
        ("NOPERM", _) => Status::permission_denied("etcdserver: permission denied"),
        ("NOAUTH", _) => Status::unauthenticated(
            "the user `default` has a password, which etcd clients cannot give",
        ),
        (_, why) => refusal(why),
    }
}

fn refusal(text: &str) -> Status {
    let code = match text {
        _ if text == Error::COMPACTED.0 || text == Error::FUTURE.0 => Code::OutOfRange,
        _ if text == Error::NO_LEASE.0 => Code::NotFound,
        _ if text.starts_with("etcdserver: ") => Code::InvalidArgument,
        _ if text.starts_with("done, ") => Code::Unknown,
        _ => Code::FailedPrecondition,
    };
    Status::new(code, text)
}
