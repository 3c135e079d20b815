//! Nodes whose standard error nobody reads.

use crate::cluster::{Cluster, PATIENCE, local, page};
use std::io::{PipeWriter, Read, Write};
use std::net::TcpStream;

/// Node 1 speaks into `err` until it has lost lines; it serves on, and ends when it is told to.
fn serves_unheard(err: PipeWriter) {
    let mut cluster = Cluster::start("");
    cluster.kill(1);
    cluster.launch_with(1, err.into());
    cluster.wait_ready(1);
    let [_, peer, http] = cluster.ports[0].map(local);
    let complain = || {
        let mut stranger = TcpStream::connect(peer).expect("it listens");
        stranger.set_read_timeout(Some(PATIENCE)).expect("a socket");
        stranger.write_all(&[0xff; 64]).expect("it listens");
        stranger.read_to_end(&mut Vec::new()).expect("it hangs up");
    };
    let has_lost = (0..200).any(|_| {
        (0..100).for_each(|_| complain());
        let metrics = page(http, "/metrics").expect("it answers");
        let lost = metrics.lines().find_map(|it| it.strip_prefix("atoll_stderr_lost_lines_total "));
        lost.expect("it counts them") != "0"
    });
    assert!(has_lost, "its queue has no bound");
    cluster.wait_ready(1);
    cluster.process(1).signal("-TERM");
    assert!(cluster.process(1).ended().success());
}

#[test]
fn a_reader_that_hangs_does_not_hold_a_node() {
    let (_reader, writer) = std::io::pipe().expect("a pipe");
    serves_unheard(writer);
}

#[test]
fn a_reader_that_has_left_does_not_end_a_node() {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    serves_unheard(writer);
}
