//! Many groups, counted: bytes of memory that an idle one holds, and what a leader's network carries for three and for
//! seven replicas. Both are exact: the same on every machine and in every run.

use crate::cluster::Cluster;
use crate::count;
use protocol::{Effects, Input, Protocol};
use raft::{Config, Message, Raft, Request};
use std::collections::VecDeque;
use stdx::{Bytes, Duration, Instant, NodeId, Now, Position, Prng};

/// Of these the first are there before anything is counted: buffers have their size by then.
const GROUPS: usize = 1_200;
const WARM: usize = 200;
const ENTRIES: u64 = 10_000;
/// Entries proposed at once, as a turn does.
const TOGETHER: u64 = 16;

pub(crate) fn run() {
    println!("| idle group of three replicas | bytes a replica |\n| --- | --- |");
    for (what, keys) in [("declared, never written", 0), ("with one key of 20 bytes", 1)] {
        let bytes = idle(keys);
        println!("| {what} | {bytes} |");
        assert!(bytes < 8 << 10, "an idle replica must take less than 8 KiB");
    }
    println!(
        "\n| replicas | messages of the leader, an entry | bytes | of three |\n| --- | --- | --- | --- |"
    );
    let (_, three) = network(3);
    for replicas in [3, 7] {
        let (messages, bytes) = network(replicas);
        let each = |count: u64| count as f64 / ENTRIES as f64;
        let ratio = bytes as f64 / three as f64;
        println!("| {replicas} | {:.2} | {:.0} | {ratio:.2} |", each(messages), each(bytes));
        assert!(2 * bytes <= (replicas - 1) * three, "no follower may cost more than one of two");
    }
}

/// What a replica holds once its group is quiet.
fn idle(keys: u64) -> u64 {
    let mut cluster = Cluster::of_equals();
    let mut before = 0;
    for n in 0..GROUPS {
        if n == WARM {
            settle(&mut cluster);
            before = count::held();
        }
        cluster.command(&["KEYSPACE", "CREATE", &format!("g{n:04}")]);
        for key in 0..keys {
            cluster.command(&["SET", &format!("g{n:04}:{key}"), "twenty bytes of text"]);
        }
    }
    settle(&mut cluster);
    (count::held() - before) / (3 * (GROUPS - WARM) as u64)
}

fn settle(cluster: &mut Cluster) {
    for _ in 0..100 {
        cluster.idle(200);
        if cluster.awake() == 0 {
            return;
        }
    }
    panic!("{} replicas do not rest", cluster.awake());
}

/// Messages and bytes that leave the leader or get to it, for [`ENTRIES`] of 256 bytes.
fn network(replicas: u64) -> (u64, u64) {
    let ids: Vec<NodeId> = (1..=replicas).map(NodeId).collect();
    let mut now = Now { mono: Instant(1), ..Now::default() };
    let core = |id: &NodeId| {
        // The first stands long before the others.
        let wait = Duration::from_millis(if id.0 == 1 { 300 } else { 3_000_000 });
        let config =
            Config { election: (wait, wait), ..Config::new(*id, ids.iter().copied().collect()) };
        Raft::recover(config, now, Prng::new(id.0), std::iter::empty())
    };
    let mut cores: Vec<Raft> = ids.iter().map(core).collect();
    let mut effects: Effects<Raft> = Effects::new(Position(0));
    let mut mail: VecDeque<(NodeId, NodeId, Message)> = VecDeque::new();
    let (mut messages, mut bytes, mut proposed) = (0, 0, 0);
    while cores[0].commit_index() <= ENTRIES {
        now.mono = now.mono + Duration::from_millis(1);
        let mut inputs = Vec::new();
        if cores[0].deadline().is_some_and(|at| at <= now.mono) {
            inputs.push(Input::Deadline);
        }
        if cores[0].is_leading() && proposed < ENTRIES {
            proposed += TOGETHER;
            let payloads = (0..TOGETHER).map(|_| Bytes::from(vec![7; 256])).collect();
            inputs.push(Input::Request(Request::Propose { context: proposed, payloads }));
        }
        let mut step = |n: usize, input, mail: &mut VecDeque<(NodeId, NodeId, Message)>| {
            cores[n].step(now, input, &mut effects);
            let said = effects.drain();
            drop(said.records);
            mail.extend(said.early_sends.map(|(to, message)| (ids[n], to, message)));
            mail.extend(said.sends.map(|(_, to, message)| (ids[n], to, message)));
        };
        inputs.into_iter().for_each(|input| step(0, input, &mut mail));
        while let Some((from, to, message)) = mail.pop_front() {
            if from != to {
                messages += 1;
                bytes += wire::encode(&message).len() as u64;
            }
            step(to.0 as usize - 1, Input::Message { from, message }, &mut mail);
        }
    }
    (messages, bytes)
}
