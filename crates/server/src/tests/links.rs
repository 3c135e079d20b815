//! Nodes and their peers.

use super::*;
use crate::greeting::{GREETING, Greeting, Identity};
use ::node::{Address, Member};

fn pair(clusters: [&str; 2]) -> [(NodeHandle, tempfile::TempDir); 2] {
    let listeners = [(); 2].map(|()| Listeners::bind(&any(), false).unwrap());
    let address =
        |l: &Listeners| Address { peer: l.addresses().peer.to_string(), ..Address::default() };
    let peers: Vec<Member> = (1..)
        .zip(&listeners)
        .map(|(n, l)| Member { node: NodeId(n), address: address(l) })
        .collect();
    let mut nodes = (1..).zip(listeners).map(|(n, listeners)| {
        let dir = tempfile::tempdir().unwrap();
        let cluster = clusters[usize::try_from(n - 1).unwrap()];
        (run(options(cluster, n, dir.path(), peers.clone()), listeners), dir)
    });
    [nodes.next().unwrap(), nodes.next().unwrap()]
}

fn number(stream: &mut TcpStream, command: &str) -> u64 {
    stream.write_all(command.as_bytes()).unwrap();
    let mut line = Vec::new();
    while line.last() != Some(&b'\n') {
        let mut byte = [0];
        stream.read_exact(&mut byte).unwrap();
        line.extend(byte);
    }
    String::from_utf8_lossy(&line[1..]).trim().parse().unwrap()
}

/// A client of each, once the second hears the first: until then messages are dropped.
fn linked(a: &NodeHandle, b: &NodeHandle) -> (TcpStream, TcpStream) {
    let (mut to_a, mut to_b) = (connect(a), connect(b));
    while number(&mut to_b, "HEARD 1\r\n") == 0 {
        talk(&mut to_a, b"TELL 2 hello\r\n", b"+OK\r\n");
    }
    (to_a, to_b)
}

#[test]
fn messages_reach_the_peer_once_the_link_is_up() {
    let [(a, _da), (b, _db)] = pair(["test", "test"]);
    let (mut to_a, mut to_b) = linked(&a, &b);
    let before = number(&mut to_b, "HEARD 1\r\n");
    let big = format!("*3\r\n$4\r\nTELL\r\n$1\r\n2\r\n$1000000\r\n{}\r\n", "x".repeat(1_000_000));
    for _ in 0..20 {
        talk(&mut to_a, big.as_bytes(), b"+OK\r\n");
    }
    let all = (0..100_000).any(|_| number(&mut to_b, "HEARD 1\r\n") >= before + 20_000_000);
    assert!(all, "messages were lost on a link that was up");
    stop(b);
    stop(a);
}

#[test]
fn a_node_of_another_cluster_is_refused() {
    let [(a, _da), (b, _db)] = pair(["test", "other"]);
    let mut stream = TcpStream::connect(b.addresses().peer).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    let identity = Identity::new("test", NodeId(1));
    let mut bytes = Vec::new();
    let hello = identity.hello(NodeId(2));
    wire::frame::put(1, |body| wire::Wire::encode(&hello, body), &mut bytes);
    stream.write_all(&bytes).unwrap();
    let answer = rest(&mut stream);
    let text = String::from_utf8_lossy(&answer);
    assert!(text.contains("it is of cluster \"test\", this node of \"other\""), "{text}");
    stop(b);
    stop(a);
}

#[test]
fn garbage_from_a_peer_closes_the_link_and_nothing_else() {
    let (node, _dir) = alone();
    for bytes in
        [&b"GET / HTTP/1.1\r\n\r\n"[..], b"\xff\xff\xff\xff\x01\x01", b"\x02\0\0\0\x01\x01\x09\x09"]
    {
        let mut stream = TcpStream::connect(node.addresses().peer).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.write_all(bytes).unwrap();
        assert_eq!(rest(&mut stream), b"");
    }
    talk(&mut connect(&node), b"PING\r\n", b"+PONG\r\n");
    stop(node);
}

/// What node 1 answers to one that greets as `from` and says no more, once it has closed the link.
fn answer(node: &NodeHandle, from: u64) -> Greeting {
    let (hello, mut bytes) = (Identity::new("test", NodeId(from)).hello(NodeId(1)), Vec::new());
    wire::frame::put(GREETING, |body| wire::Wire::encode(&hello, body), &mut bytes);
    let mut stream = TcpStream::connect(node.addresses().peer).unwrap();
    stream.set_read_timeout(Some(3 * PATIENCE)).unwrap();
    stream.write_all(&bytes).unwrap();
    bytes.clear();
    stream.read_to_end(&mut bytes).expect("it ends");
    let mut frames = wire::frame::FrameReader::new(bytes.len());
    frames.feed(&bytes);
    wire::decode_all(frames.next().unwrap().expect("an answer").body).unwrap()
}

#[test]
fn a_link_on_which_nothing_comes_is_closed() {
    let [(a, _da), (b, _db)] = pair(["test", "test"]);
    stop(b);
    assert_eq!(answer(&a, 2), Greeting::Welcome);
    stop(a);
}

/// One of several founders might itself have the wrong list.
#[test]
fn only_a_cluster_that_is_surely_founded_calls_a_stranger_unwanted() {
    let ([(a, _da), (b, _db)], (lone, _dir)) = (pair(["test", "test"]), alone());
    assert_eq!(answer(&lone, 9), Greeting::Unwanted);
    assert!(matches!(answer(&a, 9), Greeting::Refused { .. }));
    [a, b, lone].into_iter().for_each(stop);
}

#[test]
fn a_link_is_not_read_far_ahead_of_its_node() {
    let [(a, _da), (b, _db)] = pair(["test", "test"]);
    let (mut to_a, mut to_b) = linked(&a, &b);
    talk(&mut to_a, b"FLOOD 2 500\r\n", b"+OK\r\n");
    assert!((0..1_000_000).any(|_| number(&mut to_b, "HEARD 1\r\n") > 50_000_000));
    let most = number(&mut to_b, "MOST\r\n");
    assert!(most < 30, "{most} messages of 100 KB have waited");
    stop(b);
    stop(a);
}
