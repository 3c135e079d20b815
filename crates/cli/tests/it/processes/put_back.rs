//! A data folder put back from a copy that was made while the node served.

use crate::cluster::Cluster;
use std::fs;
use std::path::Path;

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a folder of our own");
    for entry in fs::read_dir(from).expect("it is there") {
        let entry = entry.expect("it can be read");
        let to = to.join(entry.file_name());
        if entry.file_type().expect("it has one").is_dir() {
            copy(&entry.path(), &to);
        } else {
            fs::copy(entry.path(), to).expect("there is room");
        }
    }
}

/// The copy is one of the present life: only what the node has promised since gives it away.
#[test]
fn a_folder_put_back_from_a_copy_is_refused() {
    let mut cluster = Cluster::start("");
    let leader = cluster.leader();
    let (node, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let mut client = cluster.client(other);
    (0..200).for_each(|n| assert_eq!(client.text(&format!("SET key{n} {n}")), "OK"));
    let (folder, saved) = (cluster.folder(node), cluster.folder(node).with_extension("copy"));
    // As a snapshot of the file system: of one moment.
    cluster.process(node).signal("-STOP");
    copy(&folder, &saved);
    cluster.process(node).signal("-CONT");
    (200..400).for_each(|n| assert_eq!(client.text(&format!("SET key{n} {n}")), "OK"));

    cluster.kill(node);
    let honest = folder.with_extension("honest");
    fs::rename(&folder, &honest).expect("same file system");
    copy(&saved, &folder);
    for _ in 0..2 {
        // Told by its peers; then by its own log.
        cluster.launch(node);
        let process = cluster.process(node);
        assert_eq!(process.ended().code(), Some(1), "{}", process.last_words());
        let said = process.err_to_the_end();
        assert!(
            said.contains("has heard promises of this node that its log does not hold"),
            "{said}"
        );
        cluster.kill(node);
    }
    let told = [leader, other].into_iter().any(|node| {
        cluster.process(node).err.lines().iter().any(|line| line.contains("peer refused"))
    });
    assert!(told, "no operator was told; {}", cluster.last_words());
    for n in 0..400 {
        assert_eq!(client.text(&format!("GET key{n}")), n.to_string());
    }

    // The right folder opens, and the node is heard.
    fs::remove_dir_all(&folder).expect("our own");
    fs::rename(&honest, &folder).expect("same file system");
    cluster.launch(node);
    cluster.wait_ready(node);
    assert_eq!(cluster.client(node).text("GET key399"), "399");
}
