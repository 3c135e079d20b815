//! gRPC to a real node.

use super::*;
use data::etcd::message::*;
use hyper::client::conn::http2::{SendRequest, handshake};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use tonic::{Code, Status};

type Client = SendRequest<tonic::body::Body>;

fn with_node(password: Option<&str>, test: impl AsyncFnOnce(&Client, &NodeHandle)) {
    let (dir, listeners) = (tempfile::tempdir().unwrap(), Listeners::bind(&any(), false).unwrap());
    let Addresses { client, peer, etcd, .. } = listeners.addresses();
    let address = ::node::Address { peer: peer.to_string(), client: client.to_string() };
    let mut options =
        options("test", 1, dir.path(), vec![::node::Member { node: NodeId(1), address }]);
    let (config, ms) = (&mut options.config, Duration::from_millis);
    (config.election, config.heartbeat, config.request_timeout) =
        ((ms(300), ms(600)), ms(50), PATIENCE);
    (config.snapshot_bytes, config.chunk_bytes) = (64 << 20, 64 << 10);
    config.clients.requirepass = password.map(String::from);
    let node = crate::start(options, listeners).unwrap();
    assert!(node.wait_ready(PATIENCE));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let stream = tokio::net::TcpStream::connect(etcd.unwrap()).await.unwrap();
        stream.set_nodelay(true).unwrap();
        let (client, connection) =
            handshake(TokioExecutor::new(), TokioIo::new(stream)).await.unwrap();
        tokio::spawn(connection);
        test(&client, &node).await;
    });
    stop(node); // While the connection is open, and says nothing.
}

async fn call<A: Message + Default + 'static>(
    client: &Client,
    method: &str,
    request: impl Message + 'static,
) -> Result<A, Status> {
    let mut client = client.clone();
    let service = tower::service_fn(move |call| client.send_request(call));
    let mut grpc = tonic::client::Grpc::with_origin(service, "http://atoll".parse().unwrap());
    let path = format!("/etcdserverpb.{method}").parse().unwrap();
    let answer = grpc.unary(tonic::Request::new(request), path, tonic_prost::ProstCodec::default());
    answer.await.map(tonic::Response::into_inner)
}

async fn put(client: &Client, value: Vec<u8>) -> Result<PutResponse, Status> {
    call(client, "KV/Put", PutRequest { key: "k".into(), value, ..PutRequest::default() }).await
}

async fn get(client: &Client, revision: i64) -> Result<RangeResponse, Status> {
    call(client, "KV/Range", RangeRequest { key: "k".into(), revision, ..RangeRequest::default() })
        .await
}

#[test]
fn calls_at_the_same_time_have_revisions_of_their_own() {
    with_node(None, async |client, node| {
        assert_eq!(get(client, 0).await.unwrap().header.unwrap().revision, 1);
        talk(&mut connect(node), b"KEYSPACE LIST\r\n", b"*1\r\n");
        let one = |client| async move {
            put(&client, "v".into()).await.unwrap().header.unwrap().revision
        };
        let all: tokio::task::JoinSet<i64> =
            vec![client.clone(); 100].into_iter().map(one).collect();
        let revisions = std::collections::BTreeSet::from_iter(all.join_all().await);
        let found = get(client, 0).await.unwrap().kvs.remove(0);
        assert_eq!((revisions.len(), found.version), (100, 100));
        assert_eq!(revisions.last(), Some(&found.mod_revision));
        talk(&mut connect(node), b"GET etcd:k\r\n", b"$1\r\nv\r\n");
    });
}

#[test]
fn a_line_carries_any_amount_and_is_replaced_when_it_is_closed() {
    with_node(None, async |client, node| {
        put(client, vec![7; 1 << 20]).await.unwrap();
        for _ in 0..20 {
            assert_eq!(get(client, 0).await.unwrap().kvs[0].value.len(), 1 << 20);
        }
        talk(&mut connect(node), b"CLIENT KILL ID 1\r\n", b":1\r\n");
        put(client, Vec::new()).await.unwrap();
    });
}

#[test]
fn refusals_have_the_codes_of_etcd() {
    with_node(None, async |client, _| {
        put(client, Vec::new()).await.unwrap();
        assert_eq!(get(client, 1).await.unwrap_err().code(), Code::OutOfRange);
        assert_eq!(
            put(client, vec![0; 1_600_000]).await.unwrap_err().code(),
            Code::InvalidArgument
        );
        assert_eq!(
            put(client, vec![0; 3 << 20]).await.unwrap_err().code(),
            Code::ResourceExhausted
        );
        let compact = |revision| {
            call::<CompactionResponse>(client, "KV/Compact", CompactionRequest { revision })
        };
        compact(1).await.unwrap();
        assert_eq!(compact(99).await.unwrap_err().code(), Code::OutOfRange);
        assert_eq!(
            call::<()>(client, "Lease/LeaseGrant", ()).await.unwrap_err().code(),
            Code::Unimplemented
        );
    });
    with_node(Some("secret"), async |client, _| {
        assert_eq!(get(client, 0).await.unwrap_err().code(), Code::Unauthenticated);
    });
    let open = Addresses { etcd: Some("0.0.0.0:0".parse().unwrap()), ..any() };
    assert!(matches!(Listeners::bind(&open, false), Err(StartError::Unprotected(_))));
}
