//! An operator's write that its gateway has given up on arrives all the same, after it was repeated through another
//! and much else was done. Each is also run at level 36, where it does its harm.

use super::backup::{pieces, roomy, source};
use super::{Trio, config};
use crate::{CATALOG_GROUP, Config, ConnId, Content, GroupId, LEVEL, Request};
use wire::resp::Args;

/// The group of the first keyspace that is declared.
const FIRST: GroupId = 2;

fn said(line: &str) -> Args {
    line.split(' ').collect()
}

impl Trio {
    /// A node that does not lead `group` says `command`, which arrives after what is done `meanwhile` at the leader's.
    fn late(&mut self, (group, command): (GroupId, Args), meanwhile: impl Fn(&mut Trio, usize)) {
        (0..1000).for_each(|_| self.turn());
        let leader = self.leader(group);
        let gateway = (leader + 1) % 3;
        self.run(gateway, 1, &["ATOLL WITH DEADLINE 100"]);
        self.ask(gateway, Request::Commands { conn: ConnId(1), commands: vec![command] });
        let mut held = Vec::new();
        while held.is_empty() || self.nodes[gateway].0.core().waits(ConnId(1)) {
            self.turn();
            let is_write = |it: &Content| matches!(it, Content::Write { .. });
            let (writes, others): (Vec<_>, Vec<_>) =
                self.mail.drain(..).partition(|it| is_write(&it.2.content));
            self.mail.extend(others);
            held.extend(writes);
        }
        meanwhile(self, leader);
        self.mail.extend(held);
        (0..100).for_each(|_| self.turn());
    }

    fn says(&mut self, n: usize, lines: &[&str]) {
        for line in lines {
            let answer = self.run(n, 2, &[line]);
            assert!(!answer.starts_with('-'), "{line}: {answer}");
            (0..20).for_each(|_| self.turn());
        }
    }
}

/// What `command` is answered at level 36 and now, after `story`.
fn whole_answers(story: impl Fn(&mut Trio), command: &str) -> [String; 2] {
    [36, LEVEL].map(|level| {
        let mut trio = Trio::with(256 << 10, |n| Config { level, ..roomy(n) });
        story(&mut trio);
        trio.run(0, 2, &[command])
    })
}

/// The first word of each.
fn answers(story: impl Fn(&mut Trio), command: &str) -> [String; 2] {
    whole_answers(story, command).map(|it| it.split(' ').next().unwrap().to_owned())
}

/// As in seed 7700093 of `--crossed` at c5b73ae7.
#[test]
fn a_chunk_without_keys_closes_no_partition() {
    let story = |trio: &mut Trio| {
        let head = said("ATOLL RESTORE CHUNK account 9 0 0");
        let chunk: Args = head.iter().chain([&crate::no_keys()[..]]).collect();
        trio.says(0, &["ATOLL RESTORE CREATE account"]);
        trio.late((FIRST, chunk.clone()), |trio, n| {
            trio.says(n, &["ATOLL RESTORE OPEN account"]); // As `--abandon` does with `default`.
        });
    };
    assert_eq!(answers(story, "EXISTS account:k1"), ["-TRYAGAIN", ":0"]);
}

/// All keys of a backup may have expired.
#[test]
fn a_chunk_does_not_begin_its_restore_anew() {
    let (taken, _) = source("account");
    let pieces = pieces(taken.at(taken.index).unwrap(), "account", 9);
    let story = |trio: &mut Trio| {
        trio.says(0, &["ATOLL RESTORE CREATE account"]);
        trio.late((FIRST, pieces[0].clone()), |trio, n| {
            pieces.iter().for_each(|it| assert!(!trio.call(n, 2, it.clone()).is_error()));
            trio.says(n, &["ATOLL RESTORE OPEN account", "FLUSHALL"]);
        });
    };
    assert_eq!(answers(story, "EXISTS account:k1"), ["-TRYAGAIN", ":0"]);
}

#[test]
fn a_drop_spares_the_next_keyspace_of_that_name() {
    let story = |trio: &mut Trio| {
        trio.says(0, &["KEYSPACE CREATE account"]);
        trio.late((CATALOG_GROUP, said("KEYSPACE DROP account")), |trio, n| {
            trio.says(n, &["KEYSPACE DROP account", "KEYSPACE CREATE account", "SET account:1 x"]);
        });
        (0..1000).for_each(|_| trio.turn());
    };
    assert_eq!(answers(story, "EXISTS account:1"), [":0", ":1"]);
}

#[test]
fn a_promise_that_was_made_last_is_not_weakened() {
    let story = |trio: &mut Trio| {
        trio.says(0, &["KEYSPACE CREATE account"]);
        let lease = said("KEYSPACE ALTER account READS lease DRIFT=500ppm");
        trio.late((CATALOG_GROUP, lease), |trio, n| {
            trio.says(n, &["KEYSPACE ALTER account READS index"]);
        });
    };
    let shown = whole_answers(story, "KEYSPACE SHOW account");
    assert_eq!(shown.map(|it| it.contains("READS lease")), [true, false]);
}

#[test]
fn the_end_of_one_restore_does_not_open_the_next() {
    let (open, close) = ("ATOLL RESTORE OPEN default", "ATOLL RESTORE CLOSE default");
    let story = |trio: &mut Trio| {
        trio.says(0, &[close]);
        trio.late((CATALOG_GROUP, said(open)), |trio, n| trio.says(n, &[open, close]));
    };
    assert_eq!(answers(story, "EXISTS a"), [":0", "-TRYAGAIN"]);
}

/// Its gateway learns what it has missed, and asks again.
#[test]
fn a_drop_that_is_still_waited_for_is_done() {
    let mut trio = Trio::with(256 << 10, config);
    trio.says(0, &["KEYSPACE CREATE account"]);
    let leader = trio.leader(CATALOG_GROUP);
    let gateway = (leader + 1) % 3;
    trio.loses = |it| matches!(it, Content::Write { group: CATALOG_GROUP, .. });
    let commands = vec![said("KEYSPACE DROP account")];
    trio.ask(gateway, Request::Commands { conn: ConnId(1), commands });
    (0..50).for_each(|_| trio.turn());
    trio.says(leader, &["KEYSPACE ALTER account READS lease DRIFT=500ppm"]);
    trio.loses = |_| false;
    assert_eq!(trio.run(gateway, 1, &["KEYSPACE LIST"]), "+OK *1 $7 default");
}
