//! An operator's write that its gateway has given up on arrives all the same, after it was repeated through another
//! and much else was done. Each is also run at a level before its guard, where it does its harm.

use super::backup::{pieces, roomy, source};
use super::{Trio, config};
use crate::catalog::{Catalog, Change, NodeChange};
use crate::contract::Contract;
use crate::proposal::{Body, Operation, Proposal, Session};
use crate::{CATALOG_GROUP, Config, ConnId, Content, GroupId, LEVEL, Letter, Newcomer, Request};
use stdx::{Edition, NodeId, Planted, WallClock};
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
    answers_at([36, LEVEL], story, command)
}

fn answers_at(levels: [u16; 2], story: impl Fn(&mut Trio), command: &str) -> [String; 2] {
    levels.map(|level| {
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

/// Whether the answer to `command` has `word` at level 37 and now: after `first`, and an `order` that arrives only
/// after what is said `meanwhile`, and refused or not.
fn shows(
    first: &[&str],
    order: &str,
    meanwhile: &[&str],
    (command, word): (&str, &str),
) -> [bool; 2] {
    let story = |trio: &mut Trio| {
        trio.says(0, first);
        let order = order.split(' ').map(|it| it.replace('·', " ")).collect();
        trio.late((CATALOG_GROUP, order), |trio, n| {
            for line in meanwhile {
                trio.run(n, 2, &[line]);
                (0..100).for_each(|_| trio.turn());
            }
        });
        (0..3000).for_each(|_| trio.turn());
    };
    answers_at([37, LEVEL], story, command).map(|it| it.contains(word))
}

#[test]
fn a_user_that_was_deleted_stays_so() {
    let (set, delete) = ("ACL SETUSER eve on >secret +@all", "ACL DELUSER eve");
    assert_eq!(shows(&[], set, &[set, delete], ("ACL USERS", "eve")), [true, false]);
    assert_eq!(shows(&[], set, &[delete], ("ACL USERS", "eve")), [true, false]);
    assert_eq!(shows(&[set], delete, &[delete, set], ("ACL USERS", "eve")), [false, true]);
}

/// The user is then what it was, which is all that `Change::Amend` asks.
#[test]
fn a_right_that_was_taken_back_stays_so() {
    let (first, grant, revoke) =
        ("ACL SETUSER eve off", "ACL SETUSER eve on", "ACL SETUSER eve off");
    assert_eq!(shows(&[first], grant, &[grant, revoke], ("ACL LIST", "eve on")), [true, false]);
    assert_eq!(shows(&[first], grant, &[revoke], ("ACL LIST", "eve on")), [true, false]);
}

#[test]
fn an_order_about_another_subject_stands() {
    let (eve, bob) = ("ACL SETUSER eve on", "ACL SETUSER bob on");
    assert_eq!(shows(&[], eve, &[bob, "KEYSPACE CREATE eve"], ("ACL USERS", "eve")), [true, true]);
}

#[test]
fn a_library_that_was_flushed_stays_away() {
    let load = "FUNCTION LOAD #!lua·name=old\nredis.register_function('f',function()end)";
    assert_eq!(shows(&[], load, &["FUNCTION FLUSH"], ("FUNCTION LIST", "old")), [true, false]);
}

#[test]
fn the_last_setting_holds() {
    let set = |classes| format!("CONFIG SET notify-keyspace-events {classes}");
    let get = ("CONFIG GET notify-keyspace-events", "gK");
    assert_eq!(shows(&[], &set("Kg"), &[&set("Kg"), &set("Ex")], get), [true, false]);
    assert_eq!(shows(&[&set("Ex")], &set("Kg"), &[&set("Ex")], get), [true, false]);
}

#[test]
fn a_keyspace_that_was_dropped_is_not_declared_again() {
    let meanwhile = ["KEYSPACE CREATE account", "KEYSPACE DROP account"];
    let list = ("KEYSPACE LIST", "account");
    assert_eq!(shows(&[], "KEYSPACE CREATE account", &meanwhile, list), [true, false]);
    assert_eq!(shows(&[], "ATOLL RESTORE CREATE account", &meanwhile, list), [true, false]);
}

/// It would leave one replica of three.
#[test]
fn a_move_that_was_cancelled_does_not_begin() {
    let (order, cancel) = ("KEYSPACE MOVE account TO 1", "KEYSPACE MOVE account CANCEL");
    let show = ("KEYSPACE SHOW account", "N=3");
    assert_eq!(shows(&["KEYSPACE CREATE account"], order, &[cancel], show), [false, true]);
}

#[test]
fn a_partition_that_was_merged_is_not_split_again() {
    let create = "KEYSPACE CREATE account PARTITION BY range";
    let meanwhile = ["KEYSPACE SPLIT account AT m", "KEYSPACE MERGE account AT m"];
    let show = ("KEYSPACE SHOW account", "account/");
    assert_eq!(shows(&[create], meanwhile[0], &meanwhile, show), [true, false]);
}

#[test]
fn a_node_that_is_to_stay_stays() {
    let first = ["KEYSPACE MOVE default TO 1,2"];
    let (order, cancel) = ("NODE DECOMMISSION 3", "NODE DECOMMISSION 3 CANCEL");
    let stays = |trio: &mut Trio| {
        trio.says(0, &first);
        trio.late((CATALOG_GROUP, said(order)), |trio, n| _ = trio.run(n, 2, &[cancel]));
        trio.nodes[0].0.core().catalog().register().is_member(NodeId(3))
    };
    let at = |level| stays(&mut Trio::with(256 << 10, |n| Config { level, ..config(n) }));
    assert_eq!([37, LEVEL].map(at), [false, true]);
}

/// How many entries it takes, and what is answered, when thirty clients of each node give an order at once.
fn crowd(order: impl Fn(u64) -> Args) -> (u64, Vec<String>) {
    let mut trio = Trio::with(256 << 10, config);
    trio.says(0, &["ACL SETUSER eve"]);
    let clients = || (10..100).map(|conn| (conn as usize % 3, conn));
    for (n, conn) in clients() {
        trio.ask(n, Request::Open { conn: ConnId(conn), address: "client".into() });
    }
    let applied = |trio: &Trio| trio.nodes[0].0.core().groups[&CATALOG_GROUP].machine.applied();
    let before = applied(&trio);
    trio.replies.clear();
    for (n, conn) in clients() {
        trio.ask(n, Request::Commands { conn: ConnId(conn), commands: vec![order(conn)] });
    }
    (0..3000).for_each(|_| trio.turn());
    (applied(&trio) - before, trio.replies.into_iter().map(|it| it.2).collect())
}

fn load(version: u64) -> Args {
    let code =
        format!("#!lua name=lib\nredis.register_function('f', function() return {version} end)");
    ["FUNCTION", "LOAD", "REPLACE", &code].into_iter().collect()
}

#[test]
fn a_crowd_that_orders_the_same_asks_once() {
    assert_eq!(crowd(|_| load(1)), (90, vec!["$3 lib".to_owned(); 90]));
}

/// A client loses once to each other gateway at most, not to each other client.
#[test]
fn a_crowd_that_disagrees_takes_turns_by_gateway() {
    let (entries, replies) = crowd(load);
    assert!(entries <= (1 + 2 + 3) * 30, "{entries}");
    assert_eq!(replies, ["$3 lib"; 90]);
}

#[test]
fn of_a_crowd_only_one_has_deleted_a_user() {
    let (_, replies) = crowd(|_| said("ACL DELUSER eve eve"));
    let count = |reply: &str| replies.iter().filter(|it| *it == reply).count();
    assert_eq!((count(":1"), count(":0")), (1, 89));
}

/// Only a gateway's own clients wait behind what it has given up: what it orders by itself is no proof of that.
#[test]
fn an_order_of_its_own_gateway_does_not_hide_anothers() {
    let mut catalog = Catalog::founding(&[1, 2, 3].map(NodeId), &Contract::standard(3));
    catalog.change(Change::Raise { level: LEVEL });
    let mut obeys = |gateway, epoch, wanted| {
        let change = Change::Nodes(NodeChange::Balance { wanted });
        let session = Some(Session { node: NodeId(gateway), life: 1, sequence: 1, low_water: 0 });
        let body = Body { session, epoch, operation: Operation::Tick };
        let (stamp, edition) = (WallClock(1), Edition::NEWEST);
        let proposal = Proposal { stamp, seed: 0, limit: 0, edition, body };
        catalog.obey(&change, &proposal, Planted::NONE).is_some()
    };
    assert!(obeys(2, 1, false) && obeys(1, 2, false) && obeys(1, 2, false));
    assert!(!obeys(1, 1, true));
}

/// Applications declare what exists at each start, and a keyspace's new epoch would empty the caches of all clients.
#[test]
fn an_order_that_is_refused_begins_no_epoch() {
    let mut trio = Trio::with(256 << 10, config);
    trio.says(0, &["FUNCTION FLUSH"]);
    let before = trio.nodes[0].0.core().catalog().epoch;
    assert_eq!(trio.run(0, 2, &["FUNCTION DELETE absent"]), "-ERR Library not found");
    (0..20).for_each(|_| trio.turn());
    assert_eq!(trio.nodes[0].0.core().catalog().epoch, before);
}

/// Nothing is wrong with the catalog's leader.
#[test]
fn an_order_that_keeps_losing_says_so() {
    let mut trio = Trio::with(256 << 10, config);
    trio.says(0, &["FUNCTION FLUSH"]);
    let leader = trio.leader(CATALOG_GROUP);
    let gateway = (leader + 1) % 3;
    trio.run(gateway, 1, &["ATOLL WITH DEADLINE 100"]);
    trio.replies.clear();
    for rival in 10..150 {
        trio.ask(leader, Request::Open { conn: ConnId(rival), address: "rival".into() });
        trio.ask(leader, Request::Commands { conn: ConnId(rival), commands: vec![load(rival)] });
        if rival == 20 {
            trio.ask(gateway, Request::Commands { conn: ConnId(1), commands: vec![load(0)] });
        }
        trio.turn();
    }
    let lost = trio.given(gateway, 1);
    assert!(lost.contains("another order about the same subject came first"), "{lost}");
    // That is not held against the next.
    trio.loses = |it| matches!(it, Content::Write { .. });
    assert!(trio.run(gateway, 1, &["FUNCTION FLUSH"]).contains("does not confirm"));
}

/// That node is back by then, and the newcomer has given up.
#[test]
fn a_join_does_not_replace_a_node_that_is_to_stay() {
    let stays = |level| {
        let mut trio = Trio::with(256 << 10, |n| Config { level, ..config(n) });
        trio.says(0, &["SET a 1"]);
        trio.turns(1_000);
        let away = (trio.leader(CATALOG_GROUP) + 2) % 3;
        let away = NodeId(away as u64 + 1);
        trio.cut = Some(away);
        trio.turns(3_000);
        let heir = Newcomer { replaces: Some(away), ..super::nodes::newcomer(4, 7) };
        let letter = wire::encode(&Letter::Newcomer(heir));
        let join = [&b"NODE"[..], b"JOIN", &letter].into_iter().collect();
        trio.late((CATALOG_GROUP, join), |trio, n| {
            trio.cut = None;
            trio.run(n, 2, &[&format!("NODE DECOMMISSION {away} CANCEL")]);
        });
        trio.nodes[0].0.core().catalog().register().is_member(away)
    };
    assert_eq!([37, LEVEL].map(stays), [false, true]);
}
