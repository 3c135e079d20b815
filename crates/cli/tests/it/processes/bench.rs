//! `atoll bench` on a machine, and beside keys, that are somebody's.

use crate::cluster::{ATOLL, Cluster, PATIENCE, Process, free_port, local};
use std::time::Instant;

#[test]
fn no_history_is_recorded_where_nobody_could_be_asked_for_its_keys() {
    let (address, file) = (local(free_port()).to_string(), tempfile::NamedTempFile::new().unwrap());
    let mut load =
        Process::start(&["bench", "--addr", &address, "--history", file.path().to_str().unwrap()]);
    assert!(!load.ended().success() && load.err_to_the_end().contains("cannot connect to"));
}

#[test]
#[cfg(target_os = "linux")]
fn a_run_that_is_killed_leaves_no_node_and_no_folder() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().to_str().unwrap();
    let words = format!("TMPDIR={path} {ATOLL} bench --nodes 1 --rate 1 --seconds 600");
    let load = Process::of("env", &words.split(' ').collect::<Vec<_>>());
    let (said, until) = (load.out.clone(), Instant::now() + PATIENCE);
    let wait_for = |what: &str, is_so: &dyn Fn() -> bool| {
        while !is_so() {
            assert!(Instant::now() < until, "{what}");
            said.wait();
        }
    };
    let is_used = || {
        let all = std::fs::read_dir("/proc").unwrap().flatten();
        let mut lines = all.filter_map(|it| std::fs::read(it.path().join("cmdline")).ok());
        lines.any(|line| String::from_utf8_lossy(&line).contains(path))
    };
    let folders = || std::fs::read_dir(path).unwrap().count();
    wait_for("no node is up", &|| !said.lines().is_empty());
    assert!(is_used() && folders() == 1);
    load.kill();
    wait_for("something is left", &|| !is_used() && folders() == 0);
}

#[test]
fn a_history_without_writes_is_kept_but_fails_and_a_prefix_without_a_keyspace_is_named() {
    let (cluster, file) = (Cluster::start(""), tempfile::NamedTempFile::new().unwrap());
    let (address, path) = (cluster.client_address(1).to_string(), file.path().to_str().unwrap());
    let more = ["--history", path, "--seconds", "0", "--prefix", "typo:"];
    let mut bench = Process::start(&[&["bench", "--addr", &address][..], &more].concat());
    assert!(!bench.ended().success());
    assert!(bench.err_to_the_end().contains("no write was answered before the end"));
    assert!(file.path().metadata().unwrap().len() > 0);
    assert!(bench.out.lines().concat().contains("no keyspace typo is declared"));
}
