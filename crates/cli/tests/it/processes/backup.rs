//! `atoll backup` and `atoll restore` on real clusters, with processes killed in the middle.

use crate::cluster::{Cluster, Process};
use crate::resp::{Client, text};
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use wire::resp::Reply;

/// Enough for several chunks.
const KEYS: usize = 120;

fn value(key: usize) -> String {
    format!("{key}-{}", "v".repeat(10_000))
}

fn fill(client: &mut Client) {
    for key in 0..KEYS {
        let set = ["SET", &format!("account:{key}"), &value(key)];
        assert_eq!(client.call(&set).map(|r| text(&r)).expect("answered"), "OK");
    }
}

/// A node may hear later than the one that restored that the keyspace is open; until then it says so.
fn holds(client: &mut Client) {
    while client.text("GET account:0").starts_with("TRYAGAIN") {}
    for key in 0..KEYS {
        assert_eq!(client.text(&format!("GET account:{key}")), value(key));
    }
}

/// Runs `atoll` to its end; what it said, and whether it was content.
fn atoll(arguments: &[&str]) -> (bool, String) {
    let mut process = Process::start(arguments);
    let done = process.ended().success();
    let errors = process.err_to_the_end();
    (done, format!("{}\n{errors}", process.out.lines().join("\n")))
}

fn backup(cluster: &Cluster, node: usize, dir: &Path) -> (bool, String) {
    let addr = cluster.client_address(node).to_string();
    atoll(&["backup", "--addr", &addr, "--keyspace", "account", dir.to_str().expect("a path")])
}

fn restore(cluster: &Cluster, node: usize, dir: &Path, more: &[&str]) -> (bool, String) {
    let addr = cluster.client_address(node).to_string();
    let line = ["restore", dir.to_str().expect("a path"), "--addr", &addr];
    atoll(&[&line, more].concat())
}

fn folder() -> (tempfile::TempDir, PathBuf) {
    let dir = tempfile::Builder::new().prefix("atoll-test-").tempdir().expect("a folder");
    let path = dir.path().join("backup");
    (dir, path)
}

fn number(reply: &Reply, name: &str) -> String {
    let Reply::Map(pairs) = reply else { panic!("{reply:?} is no map") };
    pairs.iter().find(|(key, _)| text(key) == name).map(|(_, value)| text(value)).expect("there")
}

#[test]
fn backup_and_restore() {
    let (_guard, dir) = folder();
    let mut old = Cluster::start("");
    let mut client = old.client(1);
    assert_eq!(client.text("KEYSPACE CREATE account"), "OK");
    fill(&mut client);
    let (done, said) = backup(&old, 2, &dir);
    assert!(done, "{said}");
    let first = said.split("position ").nth(1).and_then(|s| s.split(':').next()).expect("said");

    // A node that is killed in the middle of another backup: an error, and nothing in its place.
    let mut through = old.client(3);
    through.ask("HELLO 3");
    let begun = through.ask("ATOLL BACKUP BEGIN account");
    assert_eq!(number(&begun, "keys"), KEYS.to_string());
    assert_eq!(number(&through.ask("ATOLL BACKUP CHUNK 1"), "last"), "0");
    let lines = client.ask("KEYSPACE SHOW account");
    let Reply::Array(rows) = lines else { panic!("RESP2") };
    let at = rows.iter().position(|row| text(row) == "leader").expect("a row") + 1;
    let leader: usize = text(&rows[at]).parse().expect("a node");
    old.kill(leader);
    if leader == 3 {
        assert!(through.call(&["ATOLL", "BACKUP", "CHUNK", "2"]).is_err());
    } else {
        let said = through.text("ATOLL BACKUP CHUNK 2");
        assert!(said.contains("its view is gone"), "{said}");
    }
    let alive = (1..=3).find(|node| *node != leader).expect("two are left");
    let (done, said) = backup(&old, leader, &dir.with_extension("other"));
    assert!(!done && !dir.with_extension("other").exists(), "{said}");

    // What was committed since is added, through the next leader.
    let mut client = old.client(alive);
    assert_eq!(client.text("DEL account:0"), "1");
    let (done, said) = backup(&old, alive, &dir);
    assert!(done && said.contains("now up to position"), "{said}");
    let (done, said) = atoll(&["backup", "verify", dir.to_str().expect("a path")]);
    assert!(done && said.contains(&format!("whole: {} keys", KEYS - 1)), "{said}");
    old.terminate();

    // As it was first, into another cluster; refused when it is there.
    let new = Cluster::start("");
    let (done, said) = restore(&new, 1, &dir, &["--at", first]);
    assert!(done, "{said}");
    holds(&mut new.client(3));
    let (done, said) = restore(&new, 1, &dir, &[]);
    assert!(!done && said.contains("exists already"), "{said}");

    // A byte is wrong: named, before anything is done.
    let path = dir.join(format!("full-{first}.atoll"));
    let mut bytes = std::fs::read(&path).expect("there");
    bytes[500_000] ^= 1;
    std::fs::write(&path, bytes).expect("writable");
    let (done, said) = restore(&new, 1, &dir, &[]);
    assert!(!done && said.contains("full-") && said.contains("offset"), "{said}");
}

/// A cluster of the same name, with another log: a file of its state might bear the name of one that is there.
#[test]
fn a_run_that_is_refused_leaves_the_backup_as_it_was() {
    let (_guard, dir) = folder();
    let files = || {
        let paths = std::fs::read_dir(&dir).expect("there").flatten().map(|it| it.path());
        paths.map(|path| (path.clone(), std::fs::read(path).ok())).collect::<BTreeMap<_, _>>()
    };
    let (first, other) = (Cluster::start(""), Cluster::start(""));
    let write = |cluster: &Cluster, times: usize| {
        let mut client = cluster.client(1);
        assert_eq!(client.text("KEYSPACE CREATE account"), "OK");
        (0..times).for_each(|_| while client.text("SET account:1 x") != "OK" {});
    };
    write(&first, 20);
    write(&other, 1);
    assert!(backup(&first, 1, &dir).0);
    let mut before = files();
    before.insert(dir.join("_UNFINISHED"), Some(Vec::new()));
    let (done, said) = backup(&other, 1, &dir);
    assert!(!done && said.contains("take another folder"), "{said}");
    assert_eq!(files(), before);
}

/// Each key is in one part: a backup waits for keys that are changing hands, and is refused where they began meanwhile.
#[test]
fn a_backup_beside_a_split_is_whole_or_none() {
    let (_guard, dir) = folder();
    let mut cluster = Cluster::start("");
    let mut client = cluster.client(1);
    assert_eq!(client.text("KEYSPACE CREATE account"), "OK");
    fill(&mut client);
    let (done, said) = backup(&cluster, 2, &dir);
    assert!(done, "{said}");
    assert_eq!(client.text("KEYSPACE SPLIT account AT 5"), "OK");
    let whole = (0..10).map(|time| dir.with_extension(time.to_string())).find(|dir| {
        let (done, said) = backup(&cluster, 3, dir);
        // A node may hear of the split while it is asked.
        assert!(done || said.contains("were split or merged meanwhile"), "{said}");
        done
    });
    let whole = whole.expect("a split ends");
    let (done, said) = atoll(&["backup", "verify", whole.to_str().expect("a path")]);
    let keys = said.split("whole: ").skip(1).filter_map(|rest| rest.split(' ').next());
    let keys: Vec<usize> = keys.map(|keys| keys.parse().expect("a number")).collect();
    assert!(done && keys.len() == 2 && keys.iter().sum::<usize>() == KEYS, "{said}");
    let (done, said) = backup(&cluster, 2, &dir);
    assert!(!done && said.contains("take another folder"), "{said}");
    cluster.terminate();
}

#[test]
fn a_restore_that_is_cut_off_goes_on() {
    let (_guard, dir) = folder();
    let mut old = Cluster::start("");
    let mut client = old.client(1);
    assert_eq!(client.text("KEYSPACE CREATE account"), "OK");
    fill(&mut client);
    let (done, said) = backup(&old, 1, &dir);
    assert!(done, "{said}");
    old.terminate();

    let mut new = Cluster::start("");
    let mut client = new.client(2);
    let addr = new.client_address(1).to_string();
    let process = Process::start(&["restore", dir.to_str().expect("a path"), "--addr", &addr]);
    // From the moment it is declared, a key of it is answered whole or with a refusal.
    while client.text("KEYSPACE SHOW account").contains("no such keyspace") {}
    process.kill();
    let seen = client.text("GET account:7");
    assert!(seen == value(7) || seen.contains("TRYAGAIN"), "{seen}");
    // And so after a power cut.
    (1..=3).for_each(|node| new.kill(node));
    (1..=3).for_each(|node| new.launch(node));
    (1..=3).for_each(|node| new.wait_ready(node));
    let seen = new.client(3).text("GET account:7");
    assert!(seen == value(7) || seen.contains("TRYAGAIN"), "{seen}");
    let (done, said) = restore(&new, 2, &dir, &[]);
    assert!(done || said.contains("exists already"), "{said}");
    let shown = new.client(1).text("KEYSPACE SHOW account");
    assert!(shown.contains("state active"), "{said}: {shown}");
    holds(&mut new.client(1));
}

/// A writer counts up key after key, round and round: at any moment the counts fall along the keys, by one at most.
#[test]
fn partitions_are_backed_up_as_of_one_moment() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    let keys = || (0..8).map(|key| format!("account:{key}"));
    let (mut client, addr) = (cluster.client(1), cluster.client_address(1).to_string());
    assert_eq!(client.text("KEYSPACE CREATE account PARTITIONS 4"), "OK");
    let mut count = |round: u64| {
        keys().for_each(|key| while client.text(&format!("SET {key} {round}")) != "OK" {});
    };
    count(0);
    let line = ["backup", "--addr", &addr, "--keyspace", "account", dir.to_str().expect("a path")];
    let mut backup = Process::start(&line);
    (1..).take_while(|_| backup.is_running()).for_each(count);
    assert!(backup.ended().success(), "{}", backup.last_words());

    // With the last partition damaged, not even the first is begun.
    let new = Cluster::start("");
    let files = std::fs::read_dir(dir.join("0003")).expect("there").flatten().map(|it| it.path());
    let full = files.filter(|path| path.extension().is_some()).min().expect("a full state");
    let bytes = std::fs::read(&full).expect("there");
    std::fs::write(&full, &bytes[..bytes.len() - 1]).expect("writable");
    let (done, said) = restore(&new, 1, &dir, &[]);
    assert!(!done && said.contains("0003"), "{said}");
    assert!(new.client(1).text("KEYSPACE SHOW account").contains("no such keyspace"));
    std::fs::write(&full, bytes).expect("writable");

    let (done, said) = restore(&new, 1, &dir, &[]);
    assert!(done, "{said}");
    let mut client = new.client(1);
    while client.text("GET account:0").starts_with("TRYAGAIN") {}
    let read = |key| client.text(&format!("GET {key}")).parse().expect("a count");
    let counts: Vec<u64> = keys().map(read).collect();
    assert!(counts.is_sorted_by(|a, b| a >= b) && counts[0] - counts[7] <= 1, "{counts:?}");
}

#[test]
fn all_keyspaces_come_back_as_they_were_last() {
    let (_guard, dir) = folder();
    let path = dir.to_str().expect("a path");
    let (first, second) = (Cluster::start(""), Cluster::start("max-value = \"1KiB\""));
    let mut client = first.client(1);
    let mut say = |line: &str| while client.text(line) != "OK" {};
    say("KEYSPACE CREATE account READS lease DRIFT=500ppm");
    say("KEYSPACE CREATE carts REPLICATION quorum N=3 R=2 W=2 CONSISTENCY eventual");
    say("KEYSPACE CREATE parted PARTITIONS 2");
    (0..20).for_each(|key| say(&format!("SET parted:{key} {}", "v".repeat(500))));
    ["SET plain 0", "SELECT 1", "SET plain 1"].into_iter().for_each(&mut say);
    let addr = first.client_address(1).to_string();
    let all = || atoll(&["backup", "--addr", &addr, "--all", path]);
    let (done, said) = all();
    assert!(!done && said.contains("keyspace carts is not backed up"), "{said}");
    let warns = || atoll(&["backup", "verify", path]).1.contains("WARNING: keyspace carts");
    assert!(warns());
    ["KEYSPACE ALTER account READS index", "KEYSPACE DROP carts"].into_iter().for_each(say);
    let (done, said) = all();
    assert!(done && !warns(), "{said}");

    let (done, said) = restore(&second, 1, &dir.join("parted"), &["--at", "3"]);
    assert!(!done && said.contains("of one partition"), "{said}");
    let (done, said) = restore(&second, 1, &dir.join("parted/0001"), &[]);
    assert!(!done && said.contains("has 2 partitions, the backup 1"), "{said}");
    let (done, said) = restore(&second, 1, &dir.join("default"), &["--contract", "TABLE disk"]);
    assert!(!done && said.contains("keeps its contract"), "{said}");
    let mut client = second.client(1);
    assert_eq!(client.text("KEYSPACE LIST"), "default");
    // As a run that was cut off behind the first keyspace, and another.
    for dir in [dir.join("account"), dir.clone()] {
        let (done, said) = restore(&second, 1, &dir, &[]);
        assert!(done, "{said}");
    }
    assert!(!client.text("KEYSPACE SHOW account").contains("READS lease"));
    assert_eq!(client.text("GET plain"), "0");
    assert_eq!([client.text("SELECT 1"), client.text("GET plain")], ["OK", "1"]);

    std::fs::remove_dir_all(dir.join("parted/0001")).expect("there");
    let (done, said) = atoll(&["backup", "verify", path]);
    assert!(!done && said.contains("has 2 partitions, the backup 1"), "{said}");
}

#[test]
fn who_reads_a_folder_is_told_that_its_last_run_has_failed() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    let (addr, path) = (cluster.client_address(1).to_string(), dir.to_str().expect("a path"));
    let succeeds = |addr| atoll(&["backup", "--addr", addr, "--keyspace", "default", path]).0;
    let warns = |(done, said): (bool, String)| {
        assert!(done, "{said}");
        said.contains("the last run has failed")
    };
    assert!(!succeeds("127.0.0.1:1") && !dir.exists());
    assert!(succeeds(&addr) && !warns(atoll(&["backup", "verify", path])));
    assert!(!succeeds("127.0.0.1:1") && warns(atoll(&["backup", "verify", path])));
    assert!(warns(restore(&Cluster::start(""), 1, &dir, &[])));
    assert!(succeeds(&addr) && !warns(atoll(&["backup", "verify", path])));
}

/// The first run finds no command in the log to know it by.
#[test]
fn a_mistake_soon_after_the_first_backup_is_found_and_undone() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    let (mut client, path) = (cluster.client(1), dir.to_str().expect("a path"));
    let mut say = |line: &str| while client.text(line) != "OK" {};
    say("KEYSPACE CREATE account");
    assert!(backup(&cluster, 1, &dir).0);
    ["SET account:1 secret", "SET account:2 x PX 1", "FLUSHALL"].into_iter().for_each(&mut say);
    assert!(backup(&cluster, 1, &dir).0);
    let (_, listed) = atoll(&["backup", "log", path]);
    assert!(listed.contains("Z SET account:1\n") && !listed.contains("secret"), "{listed}");
    let line = listed.lines().find(|it| it.ends_with("SET account:2")).expect("it is listed");
    say("KEYSPACE DROP account");
    let (done, said) = restore(&cluster, 1, &dir, &["--at", line.split(' ').nth(1).expect("one")]);
    assert!(done && said.contains("1 of them have expired"), "{said}");
    assert_eq!(client.text("GET account:1"), "secret");
}

/// Nor does it show that the log is another's.
#[test]
fn a_keyspace_of_the_same_name_is_not_added_to_an_empty_one() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    let mut client = cluster.client(1);
    let mut say = |line: &str| while client.text(line) != "OK" {};
    say("KEYSPACE CREATE account");
    assert!(backup(&cluster, 1, &dir).0);
    ["KEYSPACE DROP account", "KEYSPACE CREATE account", "SET account:1 x"]
        .into_iter()
        .for_each(&mut say);
    let (done, said) = backup(&cluster, 1, &dir);
    assert!(!done && said.contains("of an earlier account"), "{said}");
}

#[test]
fn a_keyspace_that_nobody_writes_is_backed_up_night_after_night() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    let addr = cluster.client_address(1).to_string();
    for night in ["monday", "monday", "monday", "tuesday"] {
        let dir = dir.join(night);
        let (done, said) = atoll(&[
            "backup",
            "--addr",
            &addr,
            "--keyspace",
            "default",
            dir.to_str().expect("a path"),
        ]);
        assert!(done, "{said}");
    }
    let (done, said) = atoll(&["backup", "verify", dir.to_str().expect("a path")]);
    assert!(done, "{said}");
}

/// A folder of that name was taken for the file.
#[test]
fn all_takes_odd_keyspaces() {
    let (_guard, dir) = folder();
    let (mut old, long) = (Cluster::start(""), value(0));
    let mut client = old.client(1);
    assert_eq!(client.text("KEYSPACE CREATE MANIFEST"), "OK");
    assert_eq!(client.text(&format!("SET MANIFEST:long {long}")), "OK");
    let addr = old.client_address(1).to_string();
    let (done, said) = atoll(&["backup", "--addr", &addr, "--all", dir.to_str().expect("a path")]);
    assert!(done, "{said}");
    old.terminate();
    let new = Cluster::start("");
    let (done, said) = restore(&new, 1, &dir, &[]);
    assert!(done, "{said}");
    assert_eq!(new.client(1).text("GET MANIFEST:long"), long);
}

/// A user whose line does not fall into its rules at the blanks, and a function; answers what GETUSER says.
fn add_user_and_function(client: &mut Client) -> String {
    let user =
        ["ACL", "SETUSER", "shop", "on", ">secret", "%R~a*", "+get", "(~b) +set)", "(&c +publish)"];
    let library = "#!lua name=lib\nredis.register_function('seven', function() return 7 end)";
    assert_eq!(text(&client.call(&user).expect("answered")), "OK");
    assert_eq!(text(&client.call(&["FUNCTION", "LOAD", library]).expect("answered")), "lib");
    client.text("ACL GETUSER shop")
}

fn has_user_and_function(client: &mut Client, shop: &str) {
    assert_eq!(client.text("ACL GETUSER shop"), shop);
    assert_eq!(client.text("FCALL seven 0"), "7");
    assert_eq!(client.text("AUTH shop secret"), "OK");
}

#[test]
fn users_and_functions_are_added_and_nothing_is_overwritten() {
    let ((_guard, dir), mut old) = (folder(), Cluster::start(""));
    let shop = add_user_and_function(&mut old.client(1));
    assert_eq!(old.client(1).text("ACL SETUSER fired on nopass +@all"), "OK");
    let (addr, into) = (old.client_address(1).to_string(), dir.to_str().expect("a path"));
    let (done, said) = atoll(&["backup", "--addr", &addr, "--all", into]);
    assert!(done, "{said}");
    old.terminate();
    let path = dir.join("_CLUSTER");
    assert_eq!(path.metadata().expect("there").mode() & 0o077, 0);

    let (new, whole) = (Cluster::start(""), std::fs::read_to_string(&path).expect("there"));
    // The nightly run comes before the restore, and the new log is the longer one.
    (0..20).for_each(|_| _ = new.client(1).text("DEL health"));
    let (done, said) =
        atoll(&["backup", "--addr", &new.client_address(1).to_string(), "--all", into]);
    assert!(!done && said.contains("founded anew"), "{said}");
    assert_eq!(std::fs::read_to_string(&path).expect("there"), whole);
    std::fs::write(&path, whole.replace("+get", "+del")).expect("writable");
    for (done, said) in [atoll(&["backup", "verify", into]), restore(&new, 1, &dir, &[])] {
        assert!(!done && said.contains("_CLUSTER offset"), "{said}");
    }
    std::fs::write(&path, whole).expect("writable");
    assert!(restore(&new, 1, &dir, &["--keys-only"]).0);
    assert!(!new.client(1).text("ACL USERS").contains("shop"));
    assert_eq!(new.client(1).text("ACL SETUSER fired off"), "OK");
    for _ in 0..2 {
        let (done, said) = restore(&new, 1, &dir, &[]);
        assert!(done && said.contains("fired: KEPT") && !said.contains("shop: KEPT"), "{said}");
    }
    assert!(new.client(1).text("AUTH fired any").starts_with("WRONGPASS"));
    has_user_and_function(&mut new.client(1), &shop);
}

#[test]
fn two_damaged_folders_are_salvaged_into_a_new_cluster() {
    let (_guard, dir) = folder();
    let mut old = Cluster::start("");
    let config = old.write_config("salvage.toml", &old.config(1));
    let paths = [config, old.folder(1), old.folder(2), dir.clone()];
    let [config, one, two, into] = paths.each_ref().map(|it| it.to_str().expect("a path"));
    let salvage = |more: &[&str]| atoll(&[&["salvage", "--config", config], more].concat());
    let mut client = old.client(1);
    assert_eq!(client.text("KEYSPACE CREATE account PARTITIONS 2"), "OK");
    let shop = add_user_and_function(&mut client);
    old.kill(3); // So both others have all.
    for key in 0..KEYS {
        while client.text(&format!("SET account:{key} {}", value(key))) != "OK" {}
    }
    let (done, said) = salvage(&[into]);
    assert!(!done && said.contains("a node runs there"), "{said}");
    let damaged = [1, 2].map(|node| {
        old.kill(node);
        let path = old.folder(node).join("wal-000001");
        let mut bytes = std::fs::read(&path).expect("there");
        let key = format!("account:{}", node * 40);
        let at = bytes.windows(key.len()).position(|it| it == key.as_bytes()).expect("written");
        bytes[at] ^= 1;
        std::fs::write(&path, &bytes).expect("writable");
        (path, bytes)
    });

    let (done, said) = salvage(&[into]);
    assert!(!done && said.contains("--minority"), "{said}");
    let (done, said) = salvage(&["--minority", "--keyspace", "account", into]);
    assert!(!done && said.contains("breaks off") && !dir.join("account").exists(), "{said}");
    let (done, said) = salvage(&["--partial", &format!("{into}-partial")]);
    assert!(done && said.contains("LOSS: account/") && said.contains("MAY BE MISSING"), "{said}");
    let (done, said) = salvage(&["--from", one, "--from", two, into]);
    assert!(done && said.contains(&format!("keyspace account, {KEYS} keys; with every")), "{said}");
    assert!(damaged.iter().all(|(path, bytes)| std::fs::read(path).expect("there") == *bytes));
    // As a segment whose inode cannot be read: it has a name, and nothing else.
    let hollow = old.folder(1).join("wal-000099");
    std::os::unix::fs::symlink("nowhere", &hollow).expect("writable");
    let (done, said) = salvage(&["--from", one, "--from", two, &format!("{into}-blind")]);
    assert!(!done && said.contains("wal-000099 cannot be read"), "{said}");
    std::fs::remove_file(hollow).expect("there");

    let mut new = Cluster::start("");
    let (done, said) = restore(&new, 1, &dir, &[]);
    assert!(done && !said.contains("already"), "{said}");
    holds(&mut new.client(2));
    has_user_and_function(&mut new.client(1), &shop);
    new.kill(3);
    let namesake = new.folder(3);
    let (done, said) =
        salvage(&["--from", one, "--from", namesake.to_str().expect("a path"), into]);
    assert!(!done && said.contains("another disk"), "{said}");
}

/// Stands before a node, one connection at a time, and itself gives `answer` to its `nth` request with this `word`.
fn meddling(
    node: SocketAddr,
    (nth, word): (u32, &'static str),
    answer: &'static str,
) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("bound");
    let relay = move |mut client: TcpStream| -> std::io::Result<()> {
        let mut node = TcpStream::connect(node)?;
        let (mut from, mut to) = (node.try_clone()?, client.try_clone()?);
        std::thread::spawn(move || std::io::copy(&mut from, &mut to));
        let (mut request, mut seen) = ([0; 4096], 0);
        while let len @ 1.. = client.read(&mut request)? {
            let is_one = String::from_utf8_lossy(&request[..len]).contains(&format!("\n{word}\r"));
            seen += u32::from(is_one);
            match is_one && seen == nth {
                true => client.write_all(format!("{answer}\r\n").as_bytes())?,
                false => node.write_all(&request[..len])?,
            }
        }
        Ok(())
    };
    std::thread::spawn(move || listener.incoming().try_for_each(|client| relay(client?)));
    address
}

#[test]
fn a_log_that_is_cut_while_it_is_read_is_replaced_by_a_full_state() {
    let (_guard, dir) = folder();
    let cluster = Cluster::start("");
    let mut client = cluster.client(1);
    assert_eq!(client.text("KEYSPACE CREATE account"), "OK");
    assert_eq!(client.text("SET account:0 old"), "OK");
    assert!(backup(&cluster, 1, &dir).0);
    fill(&mut client);
    let addr = meddling(cluster.client_address(1), (2, "LOG"), "-GONE it was cut").to_string();
    let path = dir.to_str().expect("a path");
    let (done, said) = atoll(&["backup", "--addr", &addr, "--keyspace", "account", path]);
    assert!(done && said.contains("GONE it was cut; taking a full state"), "{said}");
    let new = Cluster::start("");
    assert!(restore(&new, 1, &dir, &[]).0);
    holds(&mut new.client(1));
}

/// Says each line until it is done.
fn does(cluster: &Cluster, lines: &[&str]) {
    let mut client = cluster.client(1);
    for line in lines {
        let said = std::iter::repeat_with(|| client.text(line))
            .find(|it| !it.starts_with("TRYAGAIN") && !it.starts_with("CLUSTERDOWN"));
        assert_eq!(said.as_deref(), Some("OK"), "{line}");
        while client.text("KEYSPACE SHOW default").contains(" -> ") {}
    }
}

fn backup_all(cluster: &Cluster, dir: &Path) {
    let addr = cluster.client_address(1).to_string();
    let (done, said) = atoll(&["backup", "--addr", &addr, "--all", dir.to_str().expect("a path")]);
    assert!(done, "{said}");
}

#[track_caller]
fn fails((done, said): (bool, String), why: &str) {
    assert!(!done && said.contains(why), "{said}");
}

#[test]
fn default_is_filled_as_a_whole_or_not_at_all() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    does(&cluster, &["KEYSPACE SPLIT default AT m", "SET a 1", "SET z 1"]);
    backup_all(&cluster, &dir);
    let mut client = cluster.client(1);
    assert_eq!(client.text("DEL a"), "1");
    fails(restore(&cluster, 1, &dir, &[]), "holds 1 keys already");
    assert_eq!(client.text("EXISTS a"), "0");

    // As a restore that was cut off, and is given up.
    does(&cluster, &["FLUSHDB", "ATOLL RESTORE CLOSE default"]);
    let chunk = String::from_utf8(node::no_keys()).expect("two small numbers");
    let line = ["ATOLL", "RESTORE", "CHUNK", "default/1", "7", "0", "0", &chunk];
    assert_eq!(client.call(&line).expect("answered"), Reply::Int(1));
    assert!(restore(&cluster, 1, &dir, &["--abandon"]).0);
    assert_eq!(client.text("DBSIZE"), "0");

    assert!(restore(&cluster, 1, &dir, &[]).0);
    assert_eq!(client.text("DEL a"), "1");
    let (done, said) = restore(&cluster, 1, &dir, &[]);
    assert!(done && said.contains("left as it is"), "{said}");
    assert_eq!(client.text("KEYS *"), "z");
}

#[test]
fn a_keyspace_that_was_restored_and_emptied_is_said_to_be_empty() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    does(&cluster, &["KEYSPACE CREATE c", "SET c:a 1"]);
    backup_all(&cluster, &dir);
    let fresh = Cluster::start("");
    assert!(restore(&fresh, 1, &dir, &[]).0);
    does(&fresh, &["FLUSHALL"]);
    let (done, said) = restore(&fresh, 1, &dir, &[]);
    assert!(done && said.contains("keyspace c holds 0 keys, the backup 1"), "{said}");
}

#[test]
fn a_restore_does_not_pass_over_what_differs_or_is_missing() {
    let ((_guard, dir), old, new) = (folder(), Cluster::start(""), Cluster::start(""));
    let cut = "PARTITIONS 2 PARTITION BY range AT m";
    does(&old, &[&format!("KEYSPACE CREATE account {cut}"), "SET account:a 1", "SET account:z 1"]);
    backup_all(&old, &dir);
    does(&new, &[&format!("ATOLL RESTORE CREATE account REPLICATION raft N=1 {cut}")]);
    fails(restore(&new, 1, &dir, &[]), "is being restored as");
    let (done, said) = restore(&new, 1, &dir, &["--contract", "REPLICATION raft N=1"]);
    assert!(done, "{said}");
    does(&old, &["SET account:z 2"]);
    backup_all(&old, &dir);
    fails(restore(&new, 1, &dir, &[]), "exists already");

    let held = std::fs::File::open(dir.join("account")).expect("there");
    held.lock().expect("free");
    fails(backup(&old, 1, &dir.join("account")), "another backup is adding");
    held.unlock().expect("held");
    does(&old, &["KEYSPACE DROP account", &format!("KEYSPACE CREATE account {cut}")]);
    fails(backup(&old, 1, &dir.join("account")), "of an earlier account/0");

    let verify = || atoll(&["backup", "verify", dir.to_str().expect("a path")]);
    std::fs::remove_file(dir.join("default/MANIFEST")).expect("there");
    fails(verify(), "default: no MANIFEST");
    std::fs::remove_dir_all(dir.join("default")).expect("there");
    fails(verify(), "not in the folder: default");
}

#[test]
fn no_position_is_restored_at_which_keys_were_elsewhere() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    let [split, merge] = ["KEYSPACE SPLIT default AT m", "KEYSPACE MERGE default AT m"];
    let mut client = cluster.client(1);
    client.ask("HELLO 3");
    let mut position = |name| number(&client.ask(&format!("ATOLL BACKUP HOLD {name} 0")), "index");
    does(&cluster, &[split, merge, "SET a 1", "SET z 1"]);
    backup_all(&cluster, &dir);
    does(&cluster, &[split]);
    let halved = position("default/0");
    does(&cluster, &[merge]);
    let whole = position("default");
    does(&cluster, &["FLUSHDB"]);
    backup_all(&cluster, &dir);
    fails(restore(&cluster, 1, &dir, &["--at", &halved]), "may have been split");
    let (done, said) = restore(&Cluster::start(""), 1, &dir, &["--at", &whole]);
    assert!(done && said.contains(": 2 keys"), "{said}");
}

/// As if the full state had been taken from a replica that differed.
fn spoil_last_sum(dir: &Path) {
    let mut text = std::fs::read_to_string(dir.join("MANIFEST")).expect("written");
    text.truncate(text.rfind("xxh3").expect("sealed"));
    text.insert(text.rfind("state\": \"").expect("a sum") + "state\": \"".len(), 'f');
    let sealed = format!("{text}xxh3 {:016x}\n", storage::hash_of(text.as_bytes()));
    std::fs::write(dir.join("MANIFEST"), sealed).expect("writable");
}

#[test]
fn a_sum_that_differs_is_not_forgotten_with_the_next_run() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    let run = |lines: &[&str]| {
        does(&cluster, lines);
        let (done, said) = backup(&cluster, 1, &dir);
        assert!(done, "{said}");
        let after = said.split("position ").nth(1).expect("said");
        after.split(|it: char| !it.is_ascii_digit()).next().expect("a number").to_owned()
    };
    let full = run(&["KEYSPACE CREATE account", "SET account:a 1"]);
    let differs = run(&["SET account:b 2"]);
    spoil_last_sum(&dir);
    let agrees = run(&["FLUSHALL"]);
    let (done, said) = atoll(&["backup", "verify", dir.to_str().expect("a path")]);
    assert!(done && said.contains("later they agree"), "{said}");
    for (at, warns) in [(full, true), (differs, true), (agrees, false)] {
        does(&cluster, &["KEYSPACE DROP account"]);
        let (done, said) = restore(&cluster, 1, &dir, &["--at", &at]);
        assert!(done && said.contains("has differed") == warns, "{at}: {said}");
    }
}

#[test]
fn a_copy_of_one_partition_does_not_stand_in_for_another() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    does(&cluster, &["KEYSPACE CREATE account PARTITIONS 2", "SET account:a 1"]);
    assert!(backup(&cluster, 1, &dir).0);
    let verify = || atoll(&["backup", "verify", dir.to_str().expect("a path")]);
    let [first, second, aside] = ["0000", "0001", "0000.bak"].map(|name| dir.join(name));
    std::fs::rename(&second, &aside).expect("there");
    fails(verify(), "expected the folder 0001");
    std::fs::rename(&aside, &second).expect("there");
    for file in std::fs::read_dir(first).expect("there").flatten() {
        std::fs::copy(file.path(), second.join(file.file_name())).expect("writable");
    }
    fails(restore(&cluster, 1, &dir, &[]), "0001: has partition account/0");
}

#[test]
fn a_salvaged_folder_says_what_it_lacks_and_keeps_its_users() {
    let ((_guard, dir), mut old) = (folder(), Cluster::start(""));
    let (config, early) =
        (old.write_config("salvage.toml", &old.config(1)), dir.with_extension("early"));
    let paths = [config, old.folder(1), old.folder(2), early.clone(), dir.clone()];
    let [config, one, two, copy, into] = paths.each_ref().map(|it| it.to_str().expect("a path"));
    let salvage = |more: &[&str]| atoll(&[&["salvage", "--config", config], more].concat());
    let cart = "KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2";
    does(&old, &["KEYSPACE CREATE account", cart]);
    old.kill(3);
    does(&old, &["SET account:a 1", "ACL SETUSER hired on"]);
    std::fs::rename(old.folder(3), &early).expect("there");
    [1, 2].into_iter().for_each(|node| old.kill(node));
    fails(salvage(&["--from", one, "--from", two, into]), "keyspace cart is not salvaged");
    let verify = || atoll(&["backup", "verify", into]);
    let (done, said) = verify();
    assert!(done && said.contains("keyspace cart is older or missing"), "{said}");
    std::fs::remove_dir_all(dir.join("default")).expect("there");
    fails(verify(), "not in the folder: default");

    fails(salvage(&["--from", copy, "--partial", into]), "keeps the users");
    let (done, said) = verify();
    assert!(done && !said.contains("keyspace account is older"), "{said}");
    assert!(std::fs::read_to_string(dir.join("_CLUSTER")).expect("written").contains("hired"));

    ["default", "account"].iter().for_each(|it| _ = std::fs::remove_dir_all(dir.join(it)));
    salvage(&["--from", copy, "--partial", into]);
    assert!(!std::fs::read_to_string(dir.join("_CLUSTER")).expect("written").contains("hired"));
}

#[test]
fn entries_that_lead_to_another_state_than_the_keyspace_had_are_named() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    let mut client = cluster.client(1);
    assert_eq!(client.text("KEYSPACE CREATE account TABLE disk"), "OK");
    for set in ["SET account:a 1", "SET account:b 2"] {
        assert_eq!(client.text(set), "OK");
        assert!(backup(&cluster, 1, &dir).0);
    }
    let verify = || atoll(&["backup", "verify", dir.to_str().expect("a path")]);
    assert!(verify().0);
    spoil_last_sum(&dir);
    let (done, said) = verify();
    assert!(!done && said.contains("has differed from the others"), "{said}");
    let new = Cluster::start("");
    let (done, said) = restore(&new, 1, &dir, &["--contract", "REPLICATION raft N=1"]);
    assert!(done && said.contains("WARNING"), "{said}");
    assert!(new.client(1).text("KEYSPACE SHOW account").contains("TABLE disk"));
}

#[test]
fn what_earlier_runs_have_left_in_a_folder_never_passes_for_the_last() {
    let ((_guard, dir), old, new) = (folder(), Cluster::start(""), Cluster::start(""));
    let (create, alone) = ("KEYSPACE CREATE account PARTITIONS 2", dir.with_extension("alone"));
    does(&old, &[create, "SET account:1 old", "KEYSPACE CREATE b"]);
    backup_all(&old, &dir);
    assert!(backup(&old, 1, &alone).0);
    let (addr, path) = (old.client_address(1).to_string(), alone.to_str().expect("a path"));
    fails(atoll(&["backup", "--addr", &addr, "--all", path]), "holds another backup");
    fails(backup(&old, 1, &dir), "holds another backup");

    // As a first run that was cut off.
    std::fs::remove_dir_all(alone.join("0001")).expect("there");
    std::fs::remove_file(alone.join("MOMENT")).expect("there");
    does(&old, &["KEYSPACE DROP account", create]);
    fails(backup(&old, 1, &alone), "of an earlier account/0");
    fails(atoll(&["backup", "verify", path]), "the backup 1");

    does(&old, &["KEYSPACE DROP account", "SET account:1 new"]);
    backup_all(&old, &dir);
    assert!(restore(&new, 1, &dir.join("b"), &[]).0);
    does(&new, &["KEYSPACE SPLIT b AT m"]);
    while new.client(1).text("KEYSPACE SHOW b").contains(" -> ") {}
    fails(restore(&new, 1, &dir, &[]), "keyspace account, of an earlier run, is not restored");
    assert_eq!(new.client(1).text("GET account:1"), "new");
}

#[test]
fn a_first_run_that_finds_no_moment_does_not_pass_for_one_that_sought_none() {
    let ((_guard, dir), old, new) = (folder(), Cluster::start(""), Cluster::start(""));
    does(&old, &["KEYSPACE CREATE account PARTITIONS 2", "SET account:1 x"]);
    let addr = meddling(old.client_address(1), (1, "HOLD"), "-ERR no").to_string();
    let path = dir.to_str().expect("a path");
    fails(atoll(&["backup", "--addr", &addr, "--keyspace", "account", path]), "not of one moment");
    for (done, said) in [atoll(&["backup", "verify", path]), restore(&new, 1, &dir, &[])] {
        assert!(done && said.contains("NOT OF ONE MOMENT"), "{said}");
    }
    assert!(backup(&old, 1, &dir).0);
    assert!(!atoll(&["backup", "verify", path]).1.contains("WARNING"));
}

#[test]
fn a_folder_of_all_keyspaces_says_what_became_of_each_run() {
    let ((_guard, dir), old, new) = (folder(), Cluster::start(""), Cluster::start(""));
    let path = dir.to_str().expect("a path");
    let all = |addr: SocketAddr| {
        atoll(&["backup", "--addr", &addr.to_string(), "--all", "--keys-only", path])
    };
    let warns = || {
        let one = dir.join("default");
        atoll(&["backup", "verify", one.to_str().expect("a path")])
            .1
            .contains("last run has failed")
    };
    // A first run that fails for one keyspace; and the folder of another is read.
    let quorums = "KEYSPACE CREATE q REPLICATION quorum N=3 R=2 W=2 CONSISTENCY eventual";
    does(&old, &[quorums, "KEYSPACE CREATE cart", "KEYSPACE CREATE orders", "SET cart:1 old"]);
    assert!(!all(old.client_address(1)).0 && warns());
    does(&old, &["KEYSPACE DROP q", "KEYSPACE DROP cart", "SET cart:2 new"]);
    assert!(all(old.client_address(1)).0 && !warns());

    // Also without users it is known which was dropped; and that is no secret.
    let mode = |name: &str| dir.join(name).metadata().expect("there").mode();
    assert_eq!(mode("_CLUSTER"), mode("default/MANIFEST"));
    fails(restore(&new, 1, &dir, &[]), "keyspace cart, of an earlier run, is not restored");
    assert_eq!(new.client(1).text("GET cart:2"), "new");

    // One that is damaged does not open the folder to another cluster.
    std::fs::remove_file(dir.join("orders/MANIFEST")).expect("there");
    does(&new, &["KEYSPACE CREATE fresh"]);
    fails(all(new.client_address(1)), "founded anew");
    assert!(!dir.join("fresh").exists());
}

#[test]
fn keys_are_not_restored_into_a_time_at_which_they_have_expired() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    does(&cluster, &["SET a 1 EX 86400"]);
    backup_all(&cluster, &dir);
    // As a restore of a backup whose time had leapt to the year 2096, which was cut off.
    does(&cluster, &["FLUSHDB", "ATOLL RESTORE CLOSE default"]);
    let (mut client, chunk) =
        (cluster.client(1), String::from_utf8(node::no_keys()).expect("text"));
    let line = ["ATOLL", "RESTORE", "CHUNK", "default", "7", "0", "4000000000000000", &chunk];
    assert_eq!(client.call(&line).expect("answered"), Reply::Int(1));
    fails(restore(&cluster, 1, &dir, &[]), "would expire at once: --abandon the restore");
    assert!(restore(&cluster, 1, &dir, &["--abandon"]).0);
    fails(restore(&cluster, 1, &dir, &[]), "would expire at once: say KEYSPACE REWIND default");
    does(&cluster, &["KEYSPACE REWIND default"]);
    let (done, said) = restore(&cluster, 1, &dir, &[]);
    assert!(done && client.text("GET a") == "1", "{said}");
}

#[test]
fn a_bound_may_have_a_wide_space_and_be_merged_away_before_a_restore_goes_on() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    let (mut client, bound) = (cluster.client(1), "m\u{3000}n\u{3000}");
    let create = ["KEYSPACE", "CREATE", "c", "PARTITION", "BY", "range", "AT", bound];
    assert_eq!(client.call(&create).map(|it| text(&it)).expect("answered"), "OK");
    does(&cluster, &["SET c:a 1", "SET c:z 1"]);
    backup_all(&cluster, &dir);
    does(&cluster, &["KEYSPACE DROP c"]);
    let (done, said) = restore(&cluster, 1, &dir, &[]);
    assert!(done, "{said}");
    let merge = client.call(&["KEYSPACE", "MERGE", "c", "AT", bound]).map(|it| text(&it));
    assert_eq!(merge.expect("answered"), "OK");
    while client.text("KEYSPACE SHOW c").contains("c/1") {}
    let (done, said) = restore(&cluster, 1, &dir, &[]);
    assert!(done && said.contains("were merged") && said.contains("holds 2 keys"), "{said}");
}

#[test]
fn a_keyspace_of_which_a_partition_lacks_is_not_said_to_be_restored() {
    let ((_guard, dir), cluster) = (folder(), Cluster::start(""));
    does(&cluster, &["KEYSPACE CREATE c PARTITION BY range AT m", "SET c:a 1", "SET c:z 1"]);
    backup_all(&cluster, &dir);
    does(&cluster, &["KEYSPACE DROP c"]);
    // As if the second had been dropped and begun anew by another, after this run filled it.
    let (node, path) = (cluster.client_address(1), dir.join("c"));
    let addr = meddling(node, (2, "WHOLE"), ":1").to_string();
    fails(
        atoll(&["restore", path.to_str().expect("a path"), "--addr", &addr]),
        "filled by another",
    );

    does(&cluster, &["KEYSPACE DROP c"]);
    let addr = meddling(node, (2, "CHUNK"), "-ERR no").to_string();
    fails(atoll(&["restore", path.to_str().expect("a path"), "--addr", &addr]), "ERR no");
    does(&cluster, &["ATOLL RESTORE OPEN c"]);
    fails(restore(&cluster, 1, &dir, &[]), "exists already: drop it first");
}
