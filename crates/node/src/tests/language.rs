//! Stories of whole nodes, in `testdata/scripts`: what an operator does and sees. Files have the form of
//! [`sim::script`]; messages take a millisecond, and nothing is lost but by a command.
//!
//! | command | what it does |
//! | --- | --- |
//! | `nodes 3` | founds a cluster; then `zones=eu,us,us`, `level=0`, `memory=1000`, `replace-after=5000`, |
//! | | `skips=2` (that node loses commands) |
//! | `ask 1 SET a 1` | a command to node 1, until it is answered |
//! | `send 1 SET a 1`, `heard 1` | the same without waiting; what the node has answered since |
//! | `terms` | in which term each partition is: a handover or an election begins the next |
//! | `wait 300`, `write 300 a` | so many milliseconds pass; with an `INCR` of a key every ten, through node 1 |
//! | `fill a 3` | sets a key to 100 kB so many times, through node 1 |
//! | `backup 1 a`, `backup 1` | begins a backup of a keyspace through a node; fetches the rest of it |
//! | `restore 1 3` | gives a node the next pieces of it, so many at most |
//! | `crash 2`, `resign 2` | its power fails; it hears SIGTERM |
//! | `start 2` | on its own disk; or `empty`, on its `copy`, with `level=6` |
//! | `copy 2` | takes a copy of its disk |
//! | `rot 2` | a bit flips where its log first says `rotten` |
//! | `scrub 2` | it reads its log back, and is given ten seconds to vacate what is damaged |
//! | `show 1 a` | what KEYSPACE SHOW at a node says of replicas, damage and moves |
//! | `disk 2 200` | its writes take so many milliseconds |
//! | `isolate 2`, `heal` | nothing comes from it or gets to it; all hear each other |
//! | `cut 2 3` | these two do not hear each other |
//! | `leaders`, `replicas` | who truly leads each partition; whether all its replicas hold the same |
//! | `keys` | how many keys of each partition the nodes that run hold |

mod backups;
#[path = "../../../sim/tests/shared/scripts.rs"]
mod files;

use super::leaders::Cluster;
use super::*;
use crate::{CATALOG_GROUP, Event};
use alloc::collections::BTreeSet;
use core::str::FromStr;
use stdx::Mutant;
use storage::Scrubbed;

#[derive(Default)]
struct Story {
    cluster: Option<Cluster>,
    copy: Option<SimDisk>,
    folder: backups::Folder,
    planted: Planted,
    /// The words after `nodes 3`.
    options: Vec<String>,
}

fn number<T: FromStr>(word: &str) -> T {
    word.parse().unwrap_or_else(|_| panic!("`{word}` is no number"))
}

/// Where a node stands among those of a cluster.
fn place(word: &str) -> usize {
    number::<usize>(word) - 1
}

/// Of several options of one name the first counts.
fn configure(count: u64, options: Vec<String>, planted: Planted) -> impl Fn(u64) -> Config {
    move |n| {
        let option = |name| options.iter().find_map(|it| it.strip_prefix(name));
        let zone = option("zones=").and_then(|all| all.split(',').nth(n as usize - 1));
        let skips = option("skips=").map(number) == Some(n);
        Config {
            members: (1..=count).map(|n| Member { node: NodeId(n), address: address(n) }).collect(),
            zone: zone.unwrap_or_default().into(),
            level: option("level=").map_or(crate::LEVEL, number),
            planted: if skips { Planted::one(Mutant::SkipCommand) } else { planted },
            misses: (0, 1),
            replace_after: option("replace-after=").map(|it| Duration::from_millis(number(it))),
            tables: TablesConfig {
                memory: option("memory=").map_or(0, number),
                ..Default::default()
            },
            ..config(n)
        }
    }
}

impl Story {
    fn run(text: &str, planted: Planted) -> String {
        let mut story = Story { planted, ..Story::default() };
        sim::script::rewrite(text, |line| {
            let words: Vec<&str> = line.split_whitespace().collect();
            let shown = story.act(&words).into_iter().chain(story.told());
            shown.map(|line| line + "\n").collect()
        })
    }

    fn act(&mut self, words: &[&str]) -> Vec<String> {
        let strings = |words: &[&str]| words.iter().map(ToString::to_string).collect::<Vec<_>>();
        if let ["nodes", count, options @ ..] = words {
            self.options = strings(options);
            let configure = configure(number(count), strings(options), self.planted);
            self.cluster = Some(Cluster::new(number(count), configure));
            return Vec::new();
        }
        let Some(cluster) = &mut self.cluster else { return Vec::new() };
        let done =
            |step: Result<String, String>| vec![step.unwrap_or_else(|why| format!("-{why}"))];
        match words {
            ["#", ..] => {}
            ["backup", n, name] => return done(self.folder.begin(cluster, place(n), name)),
            ["backup", n] => return done(self.folder.finish(cluster, place(n))),
            ["restore", n, most] => {
                return done(self.folder.restore(cluster, place(n), number(most)));
            }
            ["ask", n, command @ ..] => return vec![cluster.answer(place(n), &command.join(" "))],
            ["send", n, command @ ..] => {
                cluster.heard[place(n)].clear();
                cluster.ask(place(n), &command.join(" "));
            }
            ["heard", n] => return vec![cluster.answers(place(n))],
            ["wait", millis] => cluster.pass(number(millis)),
            ["write", millis, key] => (0..number::<u64>(millis) / 10).for_each(|_| {
                cluster.run(0, &format!("INCR {key}"));
                cluster.pass(10);
            }),
            ["fill", key, times] => {
                let line = format!("SET {key} {}", "v".repeat(100_000));
                let answers = (0..number::<u64>(times)).map(|_| cluster.answer(0, &line));
                let answers: Vec<String> = answers.map(|it| it[line.len() + 2..].into()).collect();
                let alike = answers.chunk_by(|one, next| one == next);
                return alike.map(|run| format!("{} times {}", run.len(), run[0])).collect();
            }
            ["crash", n] => cluster.crash(place(n)),
            ["resign", n] => cluster.running(place(n)).0.request(Request::Resign).unwrap(),
            ["copy", n] => self.copy = Some(cluster.running(place(n)).1.disk().clone()),
            ["start", n, how @ ..] => {
                match how {
                    ["empty"] => cluster.down[place(n)] = Some(SimDisk::default()),
                    ["copy"] => cluster.down[place(n)] = self.copy.clone(),
                    _ => {}
                }
                let options = [strings(how), self.options.clone()].concat();
                cluster.configure =
                    Box::new(configure(cluster.nodes.len() as u64, options, self.planted));
                cluster.start(place(n));
            }
            ["rot", n] => cluster.rot(place(n)),
            ["scrub", n] => return vec![format!("log of node {n}: {}", cluster.scrub(place(n)))],
            ["show", n, name] => return vec![cluster.shown(place(n), name)],
            ["disk", n, millis] => cluster.delays[place(n)] = number(millis),
            ["isolate", n] => {
                let (one, all) = (NodeId(number(n)), (1..=cluster.nodes.len() as u64).map(NodeId));
                cluster.sides = vec![[one].into(), all.filter(|it| *it != one).collect()];
            }
            ["cut", one, other] => {
                let all = (1..=cluster.nodes.len() as u64).map(NodeId);
                let without = |n| all.clone().filter(|it| *it != NodeId(number(n))).collect();
                cluster.sides = vec![without(one), without(other)];
            }
            ["heal"] => cluster.sides.clear(),
            ["leaders"] => return vec![cluster.each_partition(Cluster::led)],
            ["keys"] => return vec![cluster.each_partition(Cluster::keys)],
            ["terms"] => return vec![cluster.each_partition(Cluster::term)],
            ["replicas"] => return vec![cluster.each_partition(Cluster::compared)],
            _ => panic!("no such command: {words:?}"),
        }
        Vec::new()
    }

    /// What nodes have said since that an operator must not miss.
    fn told(&mut self) -> Vec<String> {
        let told = self.cluster.iter_mut().flat_map(|cluster| cluster.told.drain(..));
        let line = |(n, told)| {
            let text = match told {
                Output::Stop(reason) => format!("stops: {reason}"),
                Output::Event(Event::PeerRefused { peer, .. }) => format!("refuses node {peer}"),
                Output::Event(Event::Diverged { keyspace, .. }) => format!("{keyspace} differs"),
                Output::Event(Event::WitnessFull { keyspace, .. }) => {
                    format!("no room for {keyspace}")
                }
                Output::Event(Event::Rebuilt { keyspace, .. }) => format!("{keyspace} is rebuilt"),
                _ => return None,
            };
            Some(format!("node {}: {text}", n + 1))
        };
        told.filter_map(line).collect()
    }
}

impl Cluster {
    pub(super) fn running(&mut self, n: usize) -> &mut (Host<Node>, Log<SimDisk>) {
        self.nodes[n].as_mut().expect("it runs")
    }

    fn cores(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().flatten().map(|(host, _)| host.core())
    }

    fn answer(&mut self, n: usize, line: &str) -> String {
        self.heard[n].clear();
        self.run(n, line);
        format!("{line}: {}", self.answers(n))
    }

    pub(super) fn rot(&mut self, n: usize) {
        let open = self.nodes[n].as_mut().map(|(_, log)| log.disk_mut());
        let disk = open.or(self.down[n].as_mut()).expect("it has a disk");
        *disk = repairs::rot(core::mem::take(disk), LogConfig::default());
    }

    fn scrub(&mut self, n: usize) -> &'static str {
        let mut state = "sound";
        for _ in 0..400 {
            let (host, log) = self.running(n);
            match log.scrub(1 << 20) {
                Scrubbed::Sound(_) => {}
                Scrubbed::Done => return state,
                Scrubbed::Flawed(flaw) => {
                    host.request(Request::Vacate { before: flaw.before }).unwrap();
                    state = "was damaged, and is written anew";
                }
            }
            self.pass(25);
        }
        "damaged still"
    }

    fn shown(&mut self, n: usize, name: &str) -> String {
        self.answer(n, &format!("KEYSPACE SHOW {name}"));
        let words: Vec<&str> = self.heard[n].split("\r\n").collect();
        let rows = words.windows(3).filter(|it| ["replicas", "damaged", "move"].contains(&it[0]));
        rows.map(|it| format!("{} {}", it[0], it[2])).collect::<Vec<_>>().join("; ")
    }

    fn answers(&self, n: usize) -> String {
        self.heard[n].replace("\r\n", " ").trim_end().into()
    }

    fn each_partition(&self, say: fn(&Cluster, crate::GroupId) -> String) -> String {
        let newest = self.cores().map(Node::catalog).max_by_key(|catalog| catalog.epoch);
        let all = newest.expect("one runs").partitions().map(|(_, partition)| partition);
        let all = all.filter(|it| it.group != CATALOG_GROUP);
        all.map(|it| format!("{} {}", it.name, say(self, it.group))).collect::<Vec<_>>().join(", ")
    }

    fn led(&self, group: crate::GroupId) -> String {
        self.leaders().get(&group).map_or("is not led".into(), |n| format!("at {}", n + 1))
    }

    fn term(&self, group: crate::GroupId) -> String {
        let terms = self.cores().filter_map(|node| node.group(group)).map(|it| it.raft.term());
        format!("in term {}", terms.max().unwrap_or(0))
    }

    fn keys(&self, group: crate::GroupId) -> String {
        let held = |node: &Node| {
            let replica = node.group(group)?;
            let kind = if replica.info.is_witness() { " (witness)" } else { "" };
            Some(format!("{} on {}{kind}", replica.machine.keys()?.db.len(), node.identity.node))
        };
        format!("has [{}]", self.cores().filter_map(held).collect::<Vec<_>>().join(", "))
    }

    fn compared(&self, group: crate::GroupId) -> String {
        let replicas = self.cores().filter_map(|node| node.group(group));
        let states: BTreeSet<u64> = replicas.map(|it| it.machine.digest()).collect();
        if states.len() == 1 { "is the same on all" } else { "differs" }.into()
    }
}

#[test]
fn scripts_print_what_they_say() {
    files::check("testdata/scripts", 23, |text| Story::run(text, Planted::NONE));
}

#[test]
fn a_planted_bug_changes_the_story() {
    for (mutant, text) in [
        (Mutant::OverruleOperator, include_str!("../../testdata/scripts/chosen_leader.txt")),
        (Mutant::ChosenTooSoon, include_str!("../../testdata/scripts/chosen_fails.txt")),
        (Mutant::HandOverAgain, include_str!("../../testdata/scripts/chosen_once.txt")),
        (Mutant::ResignToNobody, include_str!("../../testdata/scripts/rolling_restart.txt")),
        (Mutant::HoardLeaders, include_str!("../../testdata/scripts/even_leaders.txt")),
        (Mutant::IgnoreZone, include_str!("../../testdata/scripts/zones.txt")),
        (Mutant::IgnoreSlowness, include_str!("../../testdata/scripts/slow_node.txt")),
        (Mutant::HearRestored, include_str!("../../testdata/scripts/lost_disk.txt")),
        (Mutant::HideDamage, include_str!("../../testdata/scripts/damaged.txt")),
        (Mutant::VacateInSilence, include_str!("../../testdata/scripts/scrubbed.txt")),
        (Mutant::DropUnclosed, include_str!("../../testdata/scripts/damaged_dropping.txt")),
        (Mutant::GiveUpInVain, include_str!("../../testdata/scripts/damaged_closing.txt")),
        (Mutant::LeaveToAnybody, include_str!("../../testdata/scripts/left_alone.txt")),
        (Mutant::BackupTorn, include_str!("../../testdata/scripts/backup.txt")),
        (Mutant::ServePartial, include_str!("../../testdata/scripts/backup.txt")),
        (Mutant::WitnessForgets, include_str!("../../testdata/scripts/witness.txt")),
        (Mutant::WitnessNeverStands, include_str!("../../testdata/scripts/witness.txt")),
    ] {
        assert_ne!(Story::run(text, Planted::one(mutant)), text, "{mutant:?} goes unnoticed");
    }
}
