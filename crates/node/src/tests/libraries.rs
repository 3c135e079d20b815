//! What libraries of queues rely on, beyond the replies of single commands.

use super::*;
use crate::{ClientsConfig, HangUp};

fn ready(clients: &ClientsConfig) -> Trio {
    let mut trio =
        Trio::with(1 << 20, |n| Config { clients: clients.clone(), misses: (0, 1), ..config(n) });
    trio.turns(1_500);
    trio
}

impl Trio {
    /// So many keys come and go.
    fn come_and_go(&mut self, keys: usize) {
        let each = |after: &str| (0..keys).map(|n| format!(" k{n}{after}")).collect::<String>();
        let lines = [format!("MSET{}", each(" v")), format!("DEL{}", each(""))];
        assert_eq!(self.run(1, 2, &[&lines[0], &lines[1]]), format!("+OK :{keys}"));
    }

    /// Whether a transaction that has watched the absent `job` is executed after that.
    fn enqueues_after(&mut self, meanwhile: impl FnOnce(&mut Trio)) -> bool {
        assert_eq!(self.run(0, 1, &["WATCH job"]), "+OK");
        meanwhile(self);
        self.run(0, 1, &["MULTI", "DEL job", "EXEC"]) == "+OK +QUEUED *1 :0"
    }
}

/// arq takes a failed EXEC for a job that is there already.
#[test]
fn a_watch_of_an_absent_key_fails_for_that_key_and_not_for_others() {
    let mut trio = ready(&ClientsConfig::default());
    assert!(trio.enqueues_after(|it| it.come_and_go(4_000)));
    assert!(!trio.enqueues_after(|it| it.come_and_go(9_000)), "nobody knows so far back");
    for lines in [&["SET job x", "DEL job"][..], &["SET job x PX 1"], &["SET job x", "FLUSHDB"]] {
        for (before, after) in [(1, 1), (1_000, 1), (1, 3_000), (1, 9_000)] {
            let meanwhile = |it: &mut Trio| {
                it.come_and_go(before);
                it.run(2, 1, lines);
                it.turns(200);
                it.come_and_go(after);
            };
            assert!(!trio.enqueues_after(meanwhile), "{lines:?}, {before}, {after}");
        }
    }
}

#[test]
fn what_was_removed_is_known_from_a_snapshot_and_not_from_a_rehearsal() {
    let mut trio = ready(&ClientsConfig::default());
    trio.come_and_go(5_000);
    let meanwhile = |it: &mut Trio| {
        let script = "for\ti=1,900\tdo\tredis.call('set',i,1)redis.call('del',i)end";
        assert_eq!(it.run(1, 1, &[&format!("EVAL {script} 0")]), "$-1");
        let follower = (it.leader(crate::DEFAULT_GROUP) + 1) % 3;
        assert_eq!(it.run(follower, 2, &["ATOLL REBUILD default"]), "+OK");
        it.turns(2_000);
        it.come_and_go(1_000);
    };
    assert!(trio.enqueues_after(meanwhile));
    trio.turns(1_000);
    let state = |n: usize| {
        trio.nodes[n].0.core().groups[&crate::DEFAULT_GROUP].machine.keys().unwrap().db.removals()
    };
    assert!(state(0).len() == 256 + 4096 && state(0) == state(1) && state(1) == state(2));
}

#[test]
fn a_client_is_shown_the_number_of_its_database() {
    let mut trio = ready(&ClientsConfig::default());
    assert_eq!(trio.run(0, 1, &["KEYSPACE CREATE jobs"]), "+OK");
    for (selected, db, name) in [("0", 0, "default"), ("4", 4, "db4"), ("jobs", 0, "jobs")] {
        let said = trio.run(0, 1, &[&format!("SELECT {selected}"), "CLIENT INFO"]);
        assert!(said.contains(&format!(" db={db} ")) && said.ends_with(name), "{said}");
    }
}

#[test]
fn errors_of_a_script_close_no_connection() {
    let mut trio = ready(&ClientsConfig { hang_up: HangUp::Unavailable, ..Default::default() });
    for error in ["UNKNOWN job", "TRYAGAIN later"] {
        let words = ["EVAL", "return {err=ARGV[1]}", "0", error];
        let said = trio.run_all(0, ConnId(1), vec![words.map(str::as_bytes).into_iter().collect()]);
        assert_eq!(said, format!("-{error}"));
    }
}

#[test]
fn errors_of_a_node_that_stops_or_is_cut_off_close_the_connection_if_that_is_wanted() {
    for hang_up in [HangUp::Never, HangUp::Stopping, HangUp::Unavailable] {
        for (drains, from) in [(true, HangUp::Stopping), (false, HangUp::Unavailable)] {
            let mut trio = ready(&ClientsConfig { hang_up, ..ClientsConfig::default() });
            trio.cut = (!drains).then_some(NodeId(1));
            let asked = if drains { "BLPOP q 0" } else { "INCR n" };
            trio.commands(0, 1, &["ECHO before", asked, "ECHO after"]);
            trio.turns(100);
            if drains {
                trio.ask(0, Request::Drain);
            }
            trio.turns(6_000);
            let said: Vec<&str> = trio.replies.iter().map(|it| &*it.2).collect();
            let is_open = trio.nodes[0].0.core().gateway.conns.contains_key(&ConnId(1));
            assert_eq!(is_open, hang_up < from);
            assert_eq!(said.concat() == "$6 before", !is_open, "{hang_up:?}: {said:?}");
            if !drains {
                assert!(trio.run(0, 2, &["KEYSPACE CREATE k"]).starts_with('-'));
            }
        }
    }
}
