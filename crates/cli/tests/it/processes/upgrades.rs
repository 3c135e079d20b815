//! This binary on what earlier binaries have written (docs/formats.md). Each file in `testdata` holds the folder of a
//! node that was killed, its backups, and what it had answered:
//!
//! ```text
//! said GET far:text => one      a read and its reply
//! file node/NAME 4096           so many bytes, zeros but for the lines that follow
//! at 512 BASE64
//! ```

use crate::cluster::{ATOLL, PATIENCE, Process, free_port, local, raised, ready};
use crate::resp::Client;
use base64::prelude::{BASE64_STANDARD, Engine};
use std::fs::{self, File};
use std::net::SocketAddr;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Instant;

/// Names, contracts, and whether they can be backed up. A build leaves out those that it refuses.
const KEYSPACES: [(&str, &str, bool); 5] = [
    ("near", "TABLE memory", true),
    ("far", "TABLE disk", true),
    ("parts", "PARTITIONS 2", true),
    ("cart", "CONSISTENCY eventual REPLICATION quorum N=1 R=1 W=1", false),
    ("lock", "REPLICATION abd N=1 R=1 W=1", false),
];
/// `@` is a keyspace's prefix, `#` the round. The last script and transaction meet limits: what they leave depends on
/// the edition of their entries.
const WRITES: &str = "SET @text #, SET @due # PXAT 9999999999999, SET @gone #, DEL @gone, INCRBY @count #, \
    HSET @hash f# #, SADD @set a# b# c#, SPOP @set, ZADD @sorted #.5 m#, RPUSH @list a# b#, PFADD @sketch #, \
    XADD @stream # f v, XGROUP CREATE @stream g# 0, XREADGROUP GROUP g# c STREAMS @stream >, \
    EVAL redis.call('rpush',KEYS[1],math.random(99)) 1 @list, \
    EVAL for\ti=1,3e6\tdo\tend;redis.call('lpop',KEYS[1]);return('x'):rep(1e12) 1 @list, \
    MULTI, APPEND @text +, SETRANGE @text 99999999 x, EXEC";
const READS: &str = "GET @text, PEXPIRETIME @due, EXISTS @gone, GET @count, HGETALL @hash, SMEMBERS @set, \
    ZRANGE @sorted 0 -1 WITHSCORES, LRANGE @list 0 -1, PFCOUNT @sketch, XRANGE @stream - +, XPENDING @stream g2";

/// A cluster of one node.
struct Solo {
    process: Process,
    address: String,
    client: Client,
}

impl Solo {
    fn start(binary: &str, dir: &Path, is_up: fn(SocketAddr) -> bool) -> Solo {
        let [client, peer, http] = [(); 3].map(|()| local(free_port()));
        let member = format!("node = 1\nclient = \"{client}\"\npeer = \"{peer}\"\n");
        let own = format!("dir = {dir:?}\nhttp = \"{http}\"\nsnapshot-bytes = \"1MiB\"\n");
        let path = dir.with_extension("toml");
        fs::write(&path, format!("cluster = \"test\"\n{own}{member}[[join]]\n{member}")).unwrap();
        let mut process = Process::of(binary, &["serve", "--config", path.to_str().unwrap()]);
        let until = Instant::now() + PATIENCE;
        while !is_up(http) {
            assert!(process.is_running() && Instant::now() < until, "{}", process.last_words());
            process.err.wait();
        }
        Solo { process, address: client.to_string(), client: Client::connect(client).unwrap() }
    }

    fn of_today(dir: &Path) -> Solo {
        Solo::start(ATOLL, dir, |http| raised(http) && ready(http))
    }

    /// Asserts that reads of keys with this prefix are answered as they were.
    fn answers_as(&mut self, kept: &str, prefix: &str) {
        let said = kept.lines().filter_map(|it| it.strip_prefix("said ")?.split_once(" => "));
        let said: Vec<_> = said.filter(|(read, _)| read.contains(prefix)).collect();
        assert!(said.len() >= 4, "nothing is known of `{prefix}`");
        for (read, reply) in said {
            assert_eq!(self.client.text(read), reply, "{read}");
        }
    }
}

fn unpack(kept: &str) -> tempfile::TempDir {
    let (dir, mut file) = (tempfile::tempdir().unwrap(), None);
    for line in kept.lines() {
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["file", name, len] => {
                let path = dir.path().join(name);
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                file.insert(File::create(path).unwrap()).set_len(len.parse().unwrap()).unwrap();
            }
            ["at", offset, bytes] => {
                let bytes = BASE64_STANDARD.decode(bytes).unwrap();
                file.as_ref().unwrap().write_all_at(&bytes, offset.parse().unwrap()).unwrap();
            }
            _ => assert!(line.starts_with("said "), "{line}"),
        }
    }
    dir
}

fn pack(root: &Path, path: &Path, kept: &mut String) {
    const GRAIN: usize = 16;
    if let Ok(entries) = fs::read_dir(path) {
        // Each start fills `tables` anew.
        let paths = entries.map(|it| it.unwrap().path()).filter(|it| !it.ends_with("tables"));
        return paths.for_each(|path| pack(root, &path, kept));
    }
    let Ok(bytes) = fs::read(path) else { return };
    *kept += &format!("file {} {}\n", path.strip_prefix(root).unwrap().display(), bytes.len());
    let used = |at: &usize| bytes[*at..].iter().take(GRAIN).any(|byte| *byte != 0);
    let grains: Vec<usize> = (0..bytes.len()).step_by(GRAIN).filter(used).collect();
    for run in grains.chunk_by(|one, next| one + GRAIN == *next) {
        let end = bytes.len().min(run[0] + GRAIN * run.len());
        *kept += &format!("at {} {}\n", run[0], BASE64_STANDARD.encode(&bytes[run[0]..end]));
    }
}

const LEVEL_0: &str = include_str!("../../../testdata/679c43d.txt");
const LEVEL_27: &str = include_str!("../../../testdata/217da03.txt");

#[test]
fn folders_of_earlier_builds_are_served_raised_and_written_on() {
    for kept in [LEVEL_0, LEVEL_27] {
        let dir = unpack(kept);
        for pushed in ["1", "2"] {
            let mut node = Solo::of_today(&dir.path().join("node"));
            node.answers_as(kept, "");
            assert_eq!(node.client.text("RPUSH near:new x"), pushed);
            node.process.kill();
        }
    }
}

#[test]
fn backups_of_an_earlier_build_are_restored() {
    let dir = unpack(LEVEL_27);
    let mut node = Solo::of_today(&dir.path().join("new"));
    for (name, ..) in KEYSPACES.iter().filter(|(.., is_backed_up)| *is_backed_up) {
        let folder = dir.path().join("backups").join(name);
        let folder = folder.to_str().unwrap();
        for line in
            [&["backup", "verify", folder][..], &["restore", folder, "--addr", &node.address]]
        {
            let mut tool = Process::start(line);
            assert!(tool.ended().success(), "{}", tool.err_to_the_end());
        }
        node.answers_as(LEVEL_27, &format!("{name}:"));
    }
}

#[test]
#[ignore = "writes testdata/NAME.txt by the binary EARLIER=/some/where/NAME"]
fn write_release() {
    let (binary, dir) = (std::env::var("EARLIER").unwrap(), tempfile::tempdir().unwrap());
    let (folder, backups) = (dir.path().join("node"), dir.path().join("backups"));
    fs::create_dir(&backups).unwrap();
    let Solo { process, address, mut client } = Solo::start(&binary, &folder, ready);
    client.ask("LLEN waits-for-the-newest-level");
    let mut kept = String::new();
    for (name, contract, is_backed_up) in KEYSPACES {
        if client.text(&format!("KEYSPACE CREATE {name} {contract}")) != "OK" {
            continue;
        }
        let (prefix, backup) = (format!("{name}:"), backups.join(name));
        // The first round ends in a snapshot and a full backup, the second in the entries behind them.
        for (round, ballast) in [("1", 40), ("2", 0)] {
            WRITES
                .replace('@', &prefix)
                .replace('#', round)
                .split(", ")
                .for_each(|it| _ = client.ask(it));
            let set = format!("SET {prefix}ballast {}", "\0".repeat(64 << 10));
            (0..ballast).for_each(|_| _ = client.ask(&set));
            let line = ["backup", "--addr", &address, "--keyspace", name, backup.to_str().unwrap()];
            is_backed_up.then(|| Process::of(&binary, &line).ended());
        }
        for read in READS.replace('@', &prefix).split(", ") {
            if !client.ask(read).is_error() {
                kept += &format!("said {read} => {}\n", client.text(read));
            }
        }
    }
    process.kill();
    [folder, backups].iter().for_each(|it| pack(dir.path(), it, &mut kept));
    let name = Path::new(&binary).file_name().unwrap();
    fs::write(Path::new("testdata").join(name).with_extension("txt"), kept).unwrap();
}
