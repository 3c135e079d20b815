//! Nodes join a cluster that runs, and get what is moved to them.

use crate::cluster::{self, ATOLL, Cluster, Process, free_port, local, ready};
use crate::resp::{row, text};
use std::process::Command;
use std::time::Instant;

/// Rounds of one write and one look.
const PATIENCE: usize = 100_000;

/// What `atoll node` says, asked of a node.
fn atoll_node(cluster: &Cluster, node: usize, arguments: &[&str]) -> String {
    let address = cluster.client_address(node).to_string();
    let output = Command::new(ATOLL).args(["node", "--addr", &address]).args(arguments).output();
    let output = output.expect("the binary runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// The words of each line of its list.
fn nodes(cluster: &Cluster, node: usize) -> Vec<Vec<String>> {
    let said = atoll_node(cluster, node, &["list"]);
    said.lines().skip(1).map(|line| line.split_whitespace().map(str::to_owned).collect()).collect()
}

#[test]
fn a_node_joins_by_the_address_of_another() {
    let mut cluster = Cluster::start("");
    assert_eq!(cluster.client(1).text("SET greeting hello"), "OK");
    let fourth = cluster.join();
    assert_eq!(cluster.client(fourth).text("GET greeting"), "hello");
    // Each node hears the newcomer at a time of its own.
    let listed = until(&cluster, 2, |listed| listed.last().is_some_and(|row| row[1] == "up"));
    let numbers: Vec<&str> = listed.iter().map(|row| row[0].as_str()).collect();
    assert_eq!(numbers, ["1", "2", "3", "4"]);
    assert_eq!(listed[3][2..5], ["0", "learns", &cluster.client_address(fourth).to_string()]);
    let moved = cluster.client(3).text("KEYSPACE MOVE default TO 2,3,4");
    assert_eq!(moved, "OK");
    let mut written = 0;
    let shown = (0..PATIENCE).find_map(|round| {
        let mut client = cluster.client(round % 4 + 1);
        written += 1;
        assert_eq!(client.text("INCR written"), written.to_string());
        let shown = client.ask("KEYSPACE SHOW default");
        row(&shown, "move").is_some_and(|it| it.ends_with("done")).then_some(shown)
    });
    let Some(shown) = shown else { panic!("still on its way: {}", cluster.last_words()) };
    assert_eq!(row(&shown, "replicas").as_deref(), Some("2 3 4"), "{}", text(&shown));
    // It knows who it is, without its seed or anyone's configuration.
    cluster.kill(fourth);
    cluster.kill(3);
    cluster.launch(fourth);
    cluster.wait_ready(fourth);
    assert_eq!(cluster.client(fourth).text("GET written"), written.to_string());
    cluster.launch(3);
    cluster.wait_ready(3);
    cluster.terminate();
}

/// The folder and addresses of a fourth node, as lines of its configuration; where it serves clients, and HTTP.
fn fourth(cluster: &Cluster) -> (String, std::net::SocketAddr, std::net::SocketAddr) {
    let [client, peer, http] = [free_port(), free_port(), free_port()].map(local);
    let text = format!(
        "dir = {:?}\nclient = \"{client}\"\npeer = \"{peer}\"\nhttp = \"{http}\"\n",
        cluster.folder(4)
    );
    (text, client, http)
}

#[test]
fn one_line_lets_a_node_join_and_starts_it_again() {
    let cluster = Cluster::start("");
    let (text, client, http) = fourth(&cluster);
    let join = |name: &str| {
        let path = cluster.write_config("new.toml", &format!("cluster = \"{name}\"\n{text}"));
        let seed = cluster.client_address(2).to_string();
        Process::start(&[
            "node",
            "join",
            &seed,
            "--config",
            path.to_str().expect("an ordinary path"),
        ])
    };
    let mut stranger = join("other");
    let last = stranger.err_to_the_end();
    let reason = "cannot join the cluster: ERR this is cluster `test`, the new node is configured for `other`";
    assert!(!stranger.ended().success() && last.contains(reason), "{last}");
    for _ in 0..2 {
        let mut node = join("test");
        while !ready(http) {
            assert!(node.is_running(), "{}", node.last_words());
            node.err.wait();
        }
        let listed = until(&cluster, 1, |listed| listed.last().is_some_and(|row| row[1] == "up"));
        let numbers: Vec<&str> = listed.iter().map(|row| row[0].as_str()).collect();
        assert_eq!(numbers, ["1", "2", "3", "4"]);
        assert_eq!(listed[3][4], client.to_string());
        node.signal("-TERM");
        assert!(node.ended().success(), "{}", node.last_words());
    }
}

#[test]
fn a_node_joins_as_a_user_but_not_without_the_password_that_others_have() {
    let cluster = Cluster::start("requirepass = \"secret\"");
    let mut client = cluster.client(1);
    assert_eq!(client.text("AUTH secret"), "OK");
    assert_eq!(client.text("ACL SETUSER usher on >pw +node +config|get"), "OK");
    assert_eq!(client.text("ACL SETUSER default -@admin"), "OK");
    let (text, _, http) = fourth(&cluster);
    let join = |more: &str| {
        let path = cluster.write_config("new.toml", &format!("cluster = \"test\"\n{text}{more}"));
        let (seed, path) = (cluster.client_address(1).to_string(), path.display().to_string());
        Process::start(&["node", "join", &seed, "--config", &path, "--user=usher", "--password=pw"])
    };
    let mut open = join("");
    let last = open.err_to_the_end();
    assert!(!open.ended().success() && last.contains("has `requirepass`"), "{last}");
    let mut node = join("requirepass = \"secret\"");
    while !ready(http) {
        assert!(node.is_running(), "{}", node.last_words());
        node.err.wait();
    }
}

/// Waits until a node's list is as it should be.
#[track_caller]
fn until(
    cluster: &Cluster,
    node: usize,
    what: impl Fn(&[Vec<String>]) -> bool,
) -> Vec<Vec<String>> {
    let end = Instant::now() + 2 * cluster::PATIENCE;
    loop {
        let listed = nodes(cluster, node);
        if what(&listed) {
            return listed;
        }
        assert!(Instant::now() < end, "{listed:?}; {}", cluster.last_words());
    }
}

/// They are a majority of the founders, and would serve an empty cluster at their old addresses.
#[test]
fn founders_that_were_taken_out_and_emptied_found_no_second_cluster() {
    let mut cluster = Cluster::start("");
    assert_eq!(cluster.client(1).text("SET k precious"), "OK");
    for founder in [2, 3] {
        cluster.join();
        atoll_node(&cluster, 1, &["decommission", &founder.to_string()]);
        assert!(cluster.process(founder).ended().success());
        cluster.forget(founder);
        std::fs::remove_dir_all(cluster.folder(founder)).expect("it has a folder");
    }
    for _ in 0..2 {
        [2, 3].into_iter().for_each(|founder| cluster.launch(founder));
        for founder in [2, 3] {
            assert!(!cluster.process(founder).ended().success());
            let last = cluster.process(founder).err_to_the_end();
            assert!(last.contains("it is not founded again"), "{last}");
            cluster.forget(founder);
        }
    }
    assert_eq!(cluster.client(1).text("GET k"), "precious");
    cluster.terminate();
}

/// No founder is left to tell them: only nodes that have joined know better.
#[test]
fn founders_whose_disks_are_not_mounted_found_no_second_cluster() {
    let mut cluster = Cluster::start("found-at-once = false");
    assert_eq!(cluster.client(1).text("SET k precious"), "OK");
    cluster.join();
    cluster.kill(1);
    let aside = |folder: &std::path::Path| folder.with_extension("aside");
    for founder in [2, 3] {
        cluster.kill(founder);
        let folder = cluster.folder(founder);
        std::fs::rename(&folder, aside(&folder)).expect("it has a folder");
        cluster.launch(founder);
    }
    for founder in [2, 3] {
        assert!(!cluster.process(founder).ended().success());
        let last = cluster.process(founder).err_to_the_end();
        assert!(last.contains("node 4 of this cluster asks for this one"), "{last}");
        cluster.forget(founder);
        let folder = cluster.folder(founder);
        std::fs::remove_dir_all(&folder).expect("it was made");
        std::fs::rename(aside(&folder), folder).expect("put aside");
        cluster.launch(founder);
    }
    cluster.wait_ready(2);
    assert_eq!(cluster.client(2).text("GET k"), "precious");
}

/// Five nodes under load: a sixth joins, one is killed, one is taken out, and what is left is spread evenly. No client
/// is told anything worse than to ask again, and what all saw together is linearizable.
#[test]
fn a_cluster_grows_and_shrinks_under_load() {
    // `scripts/grow.sh` lets them rebalance by themselves; here the preview must be of a cluster at rest.
    let mut cluster = Cluster::start("rebalance = false");
    for _ in 0..2 {
        cluster.join();
    }
    for i in 0..8 {
        assert_eq!(cluster.client(i % 5 + 1).text(&format!("KEYSPACE CREATE k{i}")), "OK");
    }
    let history = cluster.folder(0).with_extension("jsonl");
    let path = history.to_str().expect("an ordinary path");
    let addresses: Vec<String> = [1, 3, 5].map(|n| cluster.client_address(n).to_string()).into();
    let mut load = vec!["bench", "--history", path, "--seconds", "10", "--clients", "4"];
    addresses.iter().for_each(|address| load.extend(["--addr", address]));
    let mut load = Process::start(&load);
    let sixth = cluster.join();
    cluster.kill(4);
    let plan = atoll_node(&cluster, 1, &["decommission", "2", "--dry-run"]);
    assert!(
        plan.lines().any(|line| line.trim_start().starts_with("default  1 2 3 -> 1 3 ")),
        "{plan}"
    );
    assert!(atoll_node(&cluster, 1, &["decommission", "2"]).ends_with("OK\n"));
    until(&cluster, 1, |listed| listed.iter().all(|row| row[0] != "2"));
    // It was told, and has ended.
    assert!(cluster.process(2).ended().success(), "that was no failure");
    let last = cluster.process(2).err_to_the_end();
    assert!(last.contains("this node was decommissioned or replaced"), "{last}");
    cluster.forget(2);
    // Only who is lost is replaced.
    until(&cluster, 3, |listed| listed.iter().any(|row| row[0] == "4" && row[1] == "silent"));
    atoll_node(&cluster, 3, &["replace", "4", "--by", &sixth.to_string()]);
    until(&cluster, 3, |listed| listed.len() == 4);
    atoll_node(&cluster, sixth, &["rebalance"]);
    let even = |listed: &[Vec<String>]| {
        let held = listed.iter().map(|row| row[2].parse::<usize>().expect("a number"));
        held.clone().max() <= held.min().map(|least| least + 1)
    };
    until(&cluster, 1, even);
    let status = load.ended();
    assert!(status.success(), "{}", load.last_words());
    let output = Command::new(ATOLL).args(["check", "--model", "linearizable", path]).output();
    let output = output.expect("the binary runs");
    let verdict = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{verdict}; {:?}", load.out.lines());
    load.err_to_the_end(); // And all that it has printed is read.
    let none = |line: &String| line.starts_with("error answers") && line.ends_with(" 0");
    assert!(load.out.lines().iter().any(none), "{:?}", load.out.lines());
    // The one that was killed comes back to a cluster that does without it.
    cluster.launch(4);
    let last = cluster.process(4).err_to_the_end();
    assert!(last.contains("this node was decommissioned or replaced"), "{last}");
    cluster.forget(4);
    cluster.terminate();
}
