//! TLS between real processes: who gets in, how a running cluster comes to it, and new certificates.

use crate::cluster::{Cluster, PATIENCE, Process, local};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::Instant;
use tokio_rustls::rustls::{ClientConnection, StreamOwned};

/// Certificates of an authority that the folder has, or gets.
fn certificates(dir: &Path, name: &str) {
    let mut made = Process::start(&["certificates", dir.to_str().expect("a path"), "--name", name]);
    assert!(made.ended().success(), "{}", made.last_words());
}

/// The line of `node.toml`.
fn tls(dir: &Path, clients: &str, peers: &str) -> String {
    format!(
        "tls = {{ certificate = {:?}, key = {:?}, authority = {:?}, clients = \"{clients}\", peers = \"{peers}\" }}",
        dir.join("node.crt"),
        dir.join("node.key"),
        dir.join("authority.crt"),
    )
}

type Secure = StreamOwned<ClientConnection, TcpStream>;

/// A connection that believes the folder's authority, and shows a certificate of it if `name` is given.
fn connect(address: SocketAddr, dir: &Path, name: Option<&str>) -> Secure {
    let own = name.map(|name| (dir.join(format!("{name}.crt")), dir.join(format!("{name}.key"))));
    let own = own.as_ref().map(|(certificate, key)| (certificate.as_path(), key.as_path()));
    let config = server::client_config(&dir.join("authority.crt"), own).expect("good files");
    let name = server::name_of(&address.to_string()).expect("an address");
    let stream = TcpStream::connect(address).expect("it listens");
    stream.set_read_timeout(Some(PATIENCE)).expect("a socket");
    StreamOwned::new(ClientConnection::new(config, name).expect("a name"), stream)
}

/// Sends a command and reads an answer of so many bytes; why not, if there is none.
fn ask(stream: &mut (impl Read + Write), command: &str, bytes: usize) -> Result<Vec<u8>, String> {
    let mut answer = vec![0; bytes];
    let asked = stream.write_all(command.as_bytes()).and_then(|()| stream.read_exact(&mut answer));
    asked.map(|()| answer).map_err(|e| e.to_string())
}

fn pings(stream: &mut (impl Read + Write)) -> Result<(), String> {
    let answer = ask(stream, "PING\r\n", 7)?;
    if answer == b"+PONG\r\n" { Ok(()) } else { Err(format!("answered {answer:?}")) }
}

#[test]
fn only_who_speaks_tls_gets_in() {
    let dir = tempfile::tempdir().expect("a folder");
    certificates(dir.path(), "node");
    let cluster = Cluster::start(&tls(dir.path(), "required", "required"));
    let address = cluster.client_address(cluster_leader(&cluster, dir.path()));
    let mut client = connect(address, dir.path(), None);
    // Longer than any buffer on the way, in both directions, many at a time.
    let value = "v".repeat(3 << 20);
    let set = format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n${}\r\n{value}\r\n", value.len());
    assert_eq!(ask(&mut client, &set, 5).expect("set"), b"+OK\r\n");
    let answer = format!("${}\r\n{value}\r\n", value.len());
    let got = ask(&mut client, &"GET k\r\n".repeat(4), 4 * answer.len()).expect("got");
    assert!(got == answer.repeat(4).as_bytes(), "other bytes than were set");

    let mut plain = TcpStream::connect(address).expect("it listens");
    assert!(pings(&mut plain).is_err(), "answered without TLS");
    let other = tempfile::tempdir().expect("a folder");
    certificates(other.path(), "node");
    let stranger = pings(&mut connect(address, other.path(), None));
    assert!(stranger.expect_err("another authority").contains("invalid peer certificate"));

    let authority = dir.path().join("authority.crt");
    let authority = authority.to_str().expect("a path");
    let list = ["keyspace", "list", "--addr", &address.to_string(), "--tls-authority", authority];
    let mut listed = Process::start(&list);
    assert!(listed.ended().success(), "{}", listed.last_words());
    assert!(!Process::start(&list[..4]).ended().success(), "the tools got in without TLS");
}

/// The node that has led everything since the start; any will do, but this one spares a hop.
fn cluster_leader(cluster: &Cluster, dir: &Path) -> usize {
    let up = |node: &usize| pings(&mut connect(cluster.client_address(*node), dir, None)).is_ok();
    (1..=3).find(up).expect("a node answers")
}

#[test]
fn clients_show_certificates_where_they_must() {
    let dir = tempfile::tempdir().expect("a folder");
    certificates(dir.path(), "node");
    certificates(dir.path(), "client");
    let cluster = Cluster::start(&tls(dir.path(), "certified", "required"));
    let address = cluster.client_address(1);
    pings(&mut connect(address, dir.path(), Some("client"))).expect("certified");
    pings(&mut connect(address, dir.path(), None)).expect_err("without a certificate");

    // New certificates are shown to who connects from now on; who is connected stays.
    let mut before = connect(address, dir.path(), Some("client"));
    pings(&mut before).expect("certified");
    let newer = tempfile::tempdir().expect("a folder");
    certificates(newer.path(), "node");
    certificates(newer.path(), "client");
    for file in ["authority.crt", "node.key", "node.crt"] {
        std::fs::copy(newer.path().join(file), dir.path().join(file)).expect("copied");
    }
    let until = Instant::now() + PATIENCE;
    while let Err(error) = pings(&mut connect(address, newer.path(), Some("client"))) {
        assert!(Instant::now() < until, "the old certificates stay: {error}");
    }
    pings(&mut before).expect("still there");
}

#[test]
fn a_running_cluster_comes_to_tls_node_by_node() {
    let dir = tempfile::tempdir().expect("a folder");
    certificates(dir.path(), "node");
    let mut cluster = Cluster::start("");
    let mut written = 0;
    for peers in ["accepted", "preferred", "required"] {
        cluster.configure(&tls(dir.path(), "accepted", peers));
        for node in 1..=3 {
            cluster.kill(node);
            cluster.launch(node);
            cluster.wait_ready(node);
            // Each node reaches the others and is reached: what is written through one is read through the next.
            let (mut here, mut there) = (cluster.client(node), cluster.client(node % 3 + 1));
            written += 1;
            assert_eq!(here.text(&format!("SET k {written}")), "OK", "{peers} at node {node}");
            assert_eq!(there.text("GET k"), written.to_string(), "{peers} at node {node}");
        }
    }
    pings(&mut connect(cluster.client_address(1), dir.path(), None)).expect("clients may as well");
}

#[test]
fn a_client_with_an_authority_of_its_own_does_not_pass_for_a_node() {
    let [nodes, clients] = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
    certificates(nodes.path(), "node");
    certificates(clients.path(), "client");
    for file in ["client.key", "client.crt"] {
        std::fs::copy(clients.path().join(file), nodes.path().join(file)).expect("copied");
    }
    let theirs = format!(", client-authority = {:?} }}", clients.path().join("authority.crt"));
    let cluster =
        Cluster::start(&tls(nodes.path(), "certified", "required").replace(" }", &theirs));
    for name in ["node", "client"] {
        pings(&mut connect(cluster.client_address(1), nodes.path(), Some(name))).expect(name);
    }
    // Who is let in and says nothing is only hung up on.
    let mut link = connect(local(cluster.ports[0][1]), nodes.path(), Some("client"));
    let said = link.read(&mut [0]).expect_err("no node").to_string();
    assert!(said.contains("fatal alert"), "{said}");
}

#[test]
fn a_lost_folder_founds_no_second_cluster_because_tls_fails() {
    let [ours, other] = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
    let [good, bad] = [&ours, &other].map(|dir| {
        certificates(dir.path(), "node");
        tls(dir.path(), "accepted", "required")
    });
    let refuses = |theirs: &str, own: &[(&str, &str)]| {
        let mut cluster = Cluster::start(theirs);
        cluster.kill(1);
        std::fs::remove_dir_all(cluster.folder(1)).expect("ours");
        for (own, why) in own {
            cluster.configure(own);
            let text = cluster.config(1);
            let alone = cluster
                .write_config("alone.toml", text.split_once("[[join]]").expect("a founder").0);
            let mut first =
                Process::start(&["node", "bootstrap", "--config", alone.to_str().expect("a path")]);
            assert!(!first.ended().success());
            let said = first.err_to_the_end();
            assert!(said.contains(&format!("TLS with it fails: {why}")), "{said}");
        }
    };
    refuses(&good, &[(&bad, "received fatal alert"), ("", "it speaks it")]);
    refuses("", &[(&good, "it speaks none")]);
}

#[test]
fn an_authority_is_never_overwritten() {
    let dir = tempfile::tempdir().expect("a folder");
    certificates(dir.path(), "node");
    let authority = || std::fs::read(dir.path().join("authority.crt")).expect("it was made");
    let (before, path) = (authority(), dir.path().to_str().expect("a path"));
    assert!(!Process::start(&["certificates", path, "--name", "authority"]).ended().success());
    std::fs::remove_file(dir.path().join("authority.key")).expect("it was made");
    assert!(!Process::start(&["certificates", path]).ended().success());
    assert_eq!(authority(), before);
}
