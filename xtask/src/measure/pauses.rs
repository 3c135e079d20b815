//! `cargo xtask measure pauses [WORD]`: for how long work that no client waits for holds a node up. Each case gets a
//! cluster of its own, whose nodes are asked `PING` every millisecond. Some five minutes and 4 GB; prints Markdown.

use super::cluster::{Client, Cluster};
use super::{Folder, Outcome, binary, head, millis, tell};
use Step::{Fill, Kill, Launch, Say, Wait};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime};

/// Keys with the expiry `DUE` live so long from the start of their case.
const LIFE: Duration = Duration::from_secs(40);

/// Commands go to the first node; it is the third that is killed.
#[derive(Clone, Copy)]
enum Step {
    Say(&'static str),
    /// So many commands, each with its number for `#`, and 100 KB for `LONG`.
    Fill(&'static str, usize),
    Kill,
    Launch,
    /// Seconds.
    Wait(u64),
    /// Until a second before keys are due.
    Ripen,
}

const QUORUM: Step = Say("KEYSPACE CREATE k CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2");
const EXPIRING: &str =
    "EVAL for\ti=1,500\tdo\tredis.call('set',KEYS[1]..i,1,'exat',DUE)end 1 k:{#}";

/// What is done before, and what while the nodes are watched.
const CASES: &[(&str, &[Step], &[Step])] = &[
    ("idle, no keys", &[Wait(3)], &[Wait(11)]),
    ("idle, 8,000 values of 100 KB", &[Fill("SET # LONG", 8_000), Wait(10)], &[Wait(11)]),
    (
        "1.5 million keys of 256 partitions expire",
        &[Say("KEYSPACE CREATE k PARTITIONS 256"), Fill(EXPIRING, 3_000), Step::Ripen],
        &[Wait(12)],
    ),
    (
        "a view of a sorted set of a million on disk",
        &[Say("KEYSPACE CREATE k TABLE disk"), Fill("ZADD k:z # m#", 1_000_000), Wait(3)],
        &[Say("ATOLL BACKUP BEGIN k"), Say("ATOLL BACKUP CHUNK 1"), Wait(1)],
    ),
    (
        "a view ends after a million writes",
        &[
            Fill("SET # v", 1_000_000),
            Say("ATOLL BACKUP BEGIN default"),
            Fill("SET # w", 1_000_000),
            Wait(1),
        ],
        &[Say("ATOLL BACKUP END"), Wait(2)],
    ),
    (
        "a client has tracked a million keys, and stops",
        &[Say("CLIENT TRACKING ON"), Fill("GET #", 1_000_000)],
        &[Say("CLIENT TRACKING OFF"), Wait(2)],
    ),
    (
        "an owner has missed a million keys over quorums",
        &[QUORUM, Wait(1), Kill, Fill("SET k:# v", 1_000_000), Launch],
        &[Wait(25)],
    ),
    (
        "a million keys over quorums are dropped",
        &[QUORUM, Fill("SET k:# v", 1_000_000), Wait(3)],
        &[Say("KEYSPACE DROP k"), Wait(4)],
    ),
];

pub(super) fn run(root: &Path, word: &str) -> Outcome {
    let root = root.canonicalize().map_err(|e| e.to_string())?;
    let binary = binary(&root)?;
    let folder = tell(Command::new("mktemp").args(["-d", "-t", "atoll-pauses-XXXXXX"]))?;
    let folder = Folder(PathBuf::from(folder));
    println!("{}", head(&root, &binary, &folder.0, "measure pauses"));
    println!("| case | the longest `PING` at each node, ms |\n| --- | --- |");
    for (name, before, watched) in CASES.iter().filter(|(name, ..)| name.contains(word)) {
        let data = Folder(folder.0.join("cluster"));
        let mut case = Case::start(&binary, &data.0)?;
        let found = case.take(before).and_then(|()| case.watch(watched));
        println!("| {name} | {} |", found.unwrap_or_else(|why| format!("**failed:** {why}")));
    }
    Ok(())
}

struct Case {
    cluster: Cluster,
    client: Client,
    /// Seconds since 1970.
    due: u64,
}

fn wall() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}

impl Case {
    fn start(binary: &Path, folder: &Path) -> Result<Case, String> {
        let cluster = Cluster::start_with(binary, folder, "request-timeout = \"30s\"\n")?;
        let client = Client::connect(cluster.clients[0])?;
        std::thread::sleep(Duration::from_secs(2)); // Until its feature level is raised.
        Ok(Case { cluster, client, due: (wall() + LIFE).as_secs() })
    }

    fn take(&mut self, steps: &[Step]) -> Outcome {
        for step in steps {
            match *step {
                Say(line) => self.say(line)?,
                Fill(line, count) => {
                    let line = line
                        .replace("DUE", &self.due.to_string())
                        .replace("LONG", &"x".repeat(100_000));
                    self.client.repeat(&line, count)?;
                }
                Kill => self.cluster.kill(2)?,
                Launch => self.cluster.launch(2).and_then(|()| self.cluster.wait_ready())?,
                Wait(seconds) => std::thread::sleep(Duration::from_secs(seconds)),
                Step::Ripen => {
                    let left = Duration::from_secs(self.due - 1).checked_sub(wall());
                    std::thread::sleep(left.ok_or("keys were due before all were written")?);
                }
            }
        }
        Ok(())
    }

    fn say(&mut self, line: &str) -> Outcome {
        let (words, mut said) = (line.split(' ').collect::<Vec<_>>(), Ok(()));
        Cluster::wait(line, || {
            said = self.client.call(&words).map(drop);
            !said.as_ref().is_err_and(|it| it.starts_with("-TRYAGAIN"))
        })?;
        said
    }

    fn watch(&mut self, steps: &[Step]) -> Result<String, String> {
        let is_over = &AtomicBool::new(false);
        std::thread::scope(|scope| {
            let watchers = [0, 1, 2]
                .map(|n| self.cluster.clients[n])
                .map(|at| scope.spawn(move || longest_ping(at, is_over)));
            let taken = self.take(steps);
            is_over.store(true, Ordering::Relaxed);
            let longest = watchers.map(|it| it.join().expect("it only asks").map(millis));
            taken.and(longest.into_iter().collect::<Result<Vec<_>, _>>()).map(|it| it.join(", "))
        })
    }
}

fn longest_ping(node: SocketAddr, is_over: &AtomicBool) -> Result<Duration, String> {
    let (mut client, mut longest) = (Client::connect(node)?, Duration::ZERO);
    while !is_over.load(Ordering::Relaxed) {
        let asked = Instant::now();
        client.call(&["PING"])?;
        longest = longest.max(asked.elapsed());
        std::thread::sleep(Duration::from_millis(1));
    }
    Ok(longest)
}
