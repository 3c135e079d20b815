//! Where two features meet that no seed of the swarm brings together.

use super::placement::cluster;
use super::*;
use crate::{CATALOG_GROUP, Content, DEFAULT_GROUP};

const CART: &str = "KEYSPACE CREATE cart CONSISTENCY eventual REPLICATION quorum";

impl Trio {
    /// At the newest level, and with these commands done.
    pub(super) fn after(lines: &[&str]) -> Trio {
        let mut trio = Trio::with(256 << 10, |n| Config { misses: (0, 1), ..config(n) });
        trio.turns(2_000);
        trio.does(lines);
        trio
    }

    /// Through the first node, each with time to take effect.
    #[track_caller]
    pub(super) fn does(&mut self, lines: &[&str]) {
        for line in lines {
            let said = self.run(0, 2, &[line]);
            assert!(!said.starts_with('-'), "{line}: {said}");
            self.turns(1_500);
        }
    }

    /// The third node misses these commands, and is back this very moment.
    pub(super) fn without_the_third(&mut self, lines: &[&str]) {
        self.cut = Some(NodeId(3));
        self.turns(2_000);
        self.does(lines);
        self.cut = None;
    }

    /// It stays behind in the catalog, which decides nothing more.
    pub(super) fn stop_the_catalog(&mut self) {
        self.loses = |it| matches!(it, Content::Raft { group: CATALOG_GROUP, .. });
        self.turns(2_000);
    }
}

#[test]
fn a_script_writes_no_key_of_another_partition() {
    let mut trio =
        Trio::after(&["KEYSPACE CREATE o", "KEYSPACE SPLIT o AT m", "KEYSPACE SPLIT default AT m"]);
    let mut sets = |eval, key, beside| {
        trio.run(0, 1, &[&format!("{eval} return(redis.call('set','{key}',1)) 1 {beside}")])
    };
    assert!(sets("EVAL", "o:{o:a}", "o:a").contains("CROSSSLOT"));
    assert!(sets("EVAL_NEAR", "o:z", "o:a").contains("CROSSSLOT"));
    assert_eq!(sets("EVAL", "o:{a}:lock", "o:{a}"), "+OK");
    assert_eq!(sets("EVAL", "u:{u:a}", "u:a"), "+OK", "in default the prefix counts");
}

#[test]
fn scripts_get_back_the_prefix_of_a_keyspace_that_is_no_more() {
    let mut trio = Trio::after(&["SET user:1 x"]);
    let reads = |trio: &mut Trio| trio.run(0, 1, &["EVAL return(redis.call('get','user:1')) 0"]);
    assert!(trio.run(0, 1, &["KEYSPACE CREATE user"]).contains("is refused"));
    trio.turns(100);
    assert_eq!(reads(&mut trio), "$1 x");
    trio.does(&["DEL user:1", "KEYSPACE CREATE user"]);
    assert!(reads(&mut trio).contains("CROSSSLOT"));
    trio.does(&["KEYSPACE DROP user"]);
    assert_eq!(reads(&mut trio), "$-1");
    // And so in a state that is made of a snapshot.
    let follower = trio.follower(DEFAULT_GROUP);
    assert_eq!(trio.run(follower, 1, &["ATOLL REBUILD default"]), "+OK");
    trio.turns(1_000);
    trio.does(&[&format!("KEYSPACE LEADER default TO {}", follower + 1)]);
    assert_eq!(reads(&mut trio), "$-1");
}

#[test]
fn a_node_that_has_missed_a_keyspace_does_not_answer_for_it() {
    for line in ["FLUSHALL", "KEYS acct:*", "SCAN 0 MATCH acct:*"] {
        let mut trio = Trio::after(&[]);
        trio.without_the_third(&["KEYSPACE CREATE acct", "SET acct:1 x"]);
        trio.stop_the_catalog();
        let said = trio.run(2, 1, &[line]);
        assert!(said.starts_with("-CLUSTERDOWN"), "{line}: {said}");
        assert!(trio.run(2, 1, &["MULTI", line, "EXEC"]).starts_with("+OK +QUEUED -"), "{line}");
        assert!(trio.run(2, 1, &["KEYSPACE SHOW default"]).contains("unconfirmed"));
        trio.loses = |_| false;
        assert!(!trio.run(2, 1, &["KEYSPACE SHOW default"]).contains("unconfirmed"));
    }
}

#[test]
fn rules_for_one_user_at_two_nodes_both_count() {
    let mut trio = Trio::after(&["ACL SETUSER u on >leaked >kept"]);
    trio.commands(0, 1, &["ACL SETUSER u <leaked"]);
    trio.commands(1, 1, &["ACL SETUSER u +ping"]);
    trio.commands(2, 1, &["ACL SETUSER u +echo"]);
    trio.turns(500);
    assert!(trio.run(0, 1, &["AUTH u leaked"]).starts_with("-WRONGPASS"));
    assert_eq!(trio.run(0, 1, &["AUTH u kept", "PING", "ECHO a"]), "+OK +PONG $1 a");
}

#[test]
fn a_node_that_is_behind_undoes_what_it_has_not_heard_of() {
    let mut trio = Trio::after(&["CONFIG SET notify-keyspace-events Ex"]);
    trio.without_the_third(&["ACL SETUSER u on nopass"]);
    assert_eq!(trio.run(2, 1, &["ACL DELUSER u"]), ":1");
    trio.without_the_third(&["CONFIG SET notify-keyspace-events Kg"]);
    assert_eq!(trio.run(2, 1, &["CONFIG SET notify-keyspace-events Ex"]), "+OK");
    trio.turns(1_000);
    assert!(trio.run(0, 1, &["CONFIG GET notify-keyspace-events"]).ends_with("xE"));
}

#[test]
fn a_user_that_is_made_anew_has_none_of_the_old_connections() {
    let mut trio = Trio::after(&["ACL SETUSER u on >old +@all"]);
    assert_eq!(trio.run(2, 1, &["AUTH u old"]), "+OK");
    trio.without_the_third(&["ACL DELUSER u", "ACL SETUSER u on >new +@all"]);
    trio.turns(2_000);
    assert!(!trio.run(2, 2, &["CLIENT LIST"]).contains("user=u"));
}

#[test]
fn a_node_that_has_just_joined_allows_no_more_than_others() {
    let mut trio = Trio::after(&["SET a 1", "ACL SETUSER default -get"]);
    trio.join(0);
    assert!(trio.run(3, 1, &["GET a"]).starts_with("-NOPERM"));
}

fn tracks(trio: &mut Trio, n: usize, reads: &str) {
    trio.run(n, 1, &["HELLO 3", "CLIENT TRACKING ON NOLOOP", reads]);
    trio.replies.clear();
    trio.turns(2_000);
    assert_eq!(trio.given(n, 1), "");
}

#[test]
fn a_quiet_leader_that_is_cut_off_tells_those_who_keep_its_keys() {
    let mut trio = Trio::after(&["SET a 1"]);
    trio.turns(20_000); // Leaders are spread by now.
    let leader = trio.leader(DEFAULT_GROUP);
    tracks(&mut trio, leader, "GET a");
    assert!(trio.group(leader).raft.is_quiet());
    trio.cut = Some(NodeId(leader as u64 + 1));
    trio.turns(3_000);
    assert!(trio.given(leader, 1).contains("invalidate"));
}

#[test]
fn what_was_read_before_a_rebuild_is_not_kept() {
    let mut trio = Trio::after(&["SET a 1"]);
    let follower = trio.follower(DEFAULT_GROUP);
    tracks(&mut trio, follower, "GET a");
    trio.commands(follower, 2, &["ATOLL REBUILD default"]);
    trio.turns(500);
    assert!(trio.given(follower, 1).contains("invalidate"));
}

#[test]
fn a_writer_hears_what_those_change_whom_it_wakes() {
    let mut trio = Trio::after(&[]);
    trio.commands(1, 1, &["BLMOVE q done LEFT LEFT 0"]);
    tracks(&mut trio, 0, "LLEN done");
    trio.commands(0, 1, &["LPUSH q x"]);
    trio.turns(200);
    assert!(trio.given(0, 1).contains("done"));
}

#[test]
fn a_split_waits_for_as_many_nodes_as_it_has_replicas() {
    let mut trio = Trio::after(&[]);
    trio.cut = Some(NodeId(3));
    trio.turns(15_000);
    let heir = crate::Newcomer { replaces: Some(NodeId(3)), ..nodes::newcomer(4, 1_004) };
    trio.ask_to_join(0, heir).unwrap();
    let said = trio.run(0, 1, &["KEYSPACE SPLIT default AT m"]);
    assert!(said.contains("more replicas than the 2 nodes"), "{said}");
    assert!(
        trio.run(0, 1, &["KEYSPACE CREATE a"]).starts_with("-ERR N=3"),
        "and so does a new keyspace"
    );
    let said = trio.run(0, 1, &["KEYSPACE EXPLAIN default 3"]);
    assert!(!said.starts_with('-'), "who leaves still votes: {said}");
}

/// A keyspace that is being split, for many seconds.
fn splitting(first: &[&str], name: &str) -> leaders::Cluster {
    let mut cluster = cluster(&[""; 3], |it| Config { transfer_rate: 8 << 10, ..it });
    first.iter().for_each(|line| cluster.does(line));
    cluster.fill(name, 300);
    cluster.does(&format!("KEYSPACE SPLIT {name} AT 001"));
    cluster.pass(1_000);
    cluster
}

#[test]
fn a_split_is_given_up_without_its_new_partition() {
    let mut cluster = splitting(&["KEYSPACE CREATE a REPLICATION raft N=1"], "a");
    let partitions = &cluster.core(0).catalog().get("a").unwrap().partitions;
    let [old, new] = [0, 1].map(|nth| partitions[nth].members[0].1.0 as usize - 1);
    cluster.crash(new);
    assert_eq!(cluster.says_at(old, "KEYSPACE SPLIT a CANCEL"), "+OK");
    cluster.pass(3_000);
    assert!(placement::rests(cluster.core(old)));
    assert!(cluster.core(old).gateway.ops.is_empty());
    assert!(cluster.says_at(old, "KEYS a:*").starts_with("*300"));
}

#[test]
fn a_declaration_that_must_wait_for_a_split_keeps_no_key_waiting() {
    let mut cluster = splitting(&["SET user:1 x"], "default");
    let said = cluster.says("KEYSPACE CREATE user");
    assert!(said.starts_with("-CLUSTERDOWN") && said.contains("on their way"), "{said}");
    assert_eq!(cluster.says("GET user:1"), "$1 x");
}

#[test]
fn a_key_that_is_being_copied_expires_once() {
    let sets = (0..20).map(|key| format!("SET brief{key} 1 EX 12")).collect::<Vec<_>>();
    let mut cluster = splitting(&sets.iter().map(String::as_str).collect::<Vec<_>>(), "default");
    cluster.does("CONFIG SET notify-keyspace-events Ex");
    cluster.says_at(1, "SUBSCRIBE __keyevent@0__:expired");
    cluster.pass(13_000);
    assert_eq!(cluster.heard[1].matches("brief").count(), 20);
}

#[test]
fn to_stay_is_not_to_leave_and_a_plan_says_what_it_leaves_undone() {
    let mut cluster = cluster(&[""; 4], |it| Config { rebalance: false, ..it });
    assert!(cluster.says("NODE LEAVE CANCEL").contains("not about to leave"));
    cluster.crash(3);
    cluster.pass(15_000);
    let said = cluster.says("NODE DECOMMISSION 2 DRYRUN");
    assert!(said.contains("1 that cannot move yet, such as default"), "{said}");
    cluster.does("NODE DECOMMISSION 2");
    assert!(cluster.says("NODE REPLACE 4 BY 2").contains("leaving itself"));
}

#[test]
fn a_write_that_one_keyspace_refuses_does_not_deny_what_another_did() {
    let mut trio = Trio::after(&["KEYSPACE CREATE reg REPLICATION abd", "SET a 1"]);
    let said = trio.run(0, 1, &["UNLINK a reg:b"]);
    assert!(said.starts_with("-UNKNOWN outcome: done for some"), "{said}");
}

#[test]
fn over_quorums_commands_mean_what_they_do_elsewhere_or_are_refused() {
    let mut trio =
        Trio::after(&[&format!("{CART} N=3 R=2 W=2 CONFLICT lww PARTITIONS 2"), "SET cart:1 x"]);
    trio.run(0, 1, &["SELECT cart"]);
    for line in ["FLUSHDB other", "FLUSHALL typo"] {
        assert_eq!(trio.run(0, 1, &[line, "GET cart:1"]), "-ERR syntax error $1 x");
    }
    assert_eq!(trio.run(0, 1, &["ATOLL WITH R=3 RANDOMKEY"]), "$6 cart:1");
    assert!(
        trio.run(0, 1, &["EVAL_RO return(redis.call('get','cart:1')) 1 cart:2"])
            .starts_with("-ERR")
    );
}

#[test]
fn an_owner_that_is_behind_flushes_what_it_has_missed() {
    let mut trio = Trio::after(&[&format!("{CART} N=3 R=2 W=2 CONFLICT siblings")]);
    trio.without_the_third(&["SET cart:1 x", "PING", "PING", "PING", "PING"]);
    assert_eq!(trio.run(2, 1, &["SELECT cart", "FLUSHDB", "GET cart:1"]), "+OK +OK $-1");
}

#[test]
fn a_write_that_lost_is_replayed_where_its_key_is_now_and_still_expires() {
    let create = format!("{CART} N=3 R=2 W=2 CONFLICT lww");
    let mut trio = Trio::after(&[&create, "ATOLL WITH CONTEXT=- SET cart:z milk EX 1000"]);
    trio.does(&["ATOLL WITH CONTEXT=- SET cart:z eggs", "SET cart:z bread"]);
    let lost = trio.run(0, 1, &["ATOLL BEATEN cart"]);
    trio.does(&["KEYSPACE SPLIT cart AT m"]);
    trio.resharded();
    let replay = format!("ATOLL BEATEN cart REPLAY {}", lost.split(' ').nth(4).unwrap());
    let said = trio.run(0, 1, &[&replay, "GET cart:z", "TTL cart:z"]);
    assert!(said.starts_with("+OK $4 milk :9"), "{said}");
}

#[test]
fn two_owners_of_five_that_are_lost_are_replaced() {
    let mut cluster = cluster(&[""; 7], |it| Config { rebalance: false, ..it });
    cluster.does(&format!("{CART} N=5 R=3 W=3 CONFLICT lww"));
    cluster.fill("cart", 10);
    let owns = |cluster: &leaders::Cluster, node| {
        cluster.core(0).catalog().get("cart").unwrap().partitions[0]
            .replica_on(NodeId(node))
            .is_some()
    };
    let lost: Vec<u64> = (4..=7).filter(|node| owns(&cluster, *node)).take(2).collect();
    lost.iter().for_each(|node| cluster.crash(*node as usize - 1));
    cluster.pass(15_000);
    lost.iter().for_each(|node| cluster.does(&format!("NODE DECOMMISSION {node}")));
    cluster.pass(20_000);
    assert!(lost.iter().all(|node| !owns(&cluster, *node)));
    assert_eq!(cluster.says("ATOLL WITH R=5 STRLEN cart:007"), ":500");
}

#[test]
fn clauses_that_are_altered_at_once_both_count() {
    let mut trio = Trio::after(&["KEYSPACE CREATE a READS lease DRIFT=500ppm"]);
    trio.commands(0, 1, &["KEYSPACE ALTER a READS index"]);
    trio.commands(0, 2, &["KEYSPACE ALTER a ZONE eu"]);
    trio.turns(500);
    let said = trio.run(0, 1, &["KEYSPACE SHOW a"]);
    assert!(said.contains("ZONE eu") && !said.contains("READS lease"), "{said}");
}

#[test]
fn a_transaction_that_has_lost_a_command_to_its_deadline_is_not_executed() {
    let mut trio = Trio::after(&[]);
    trio.join(0);
    trio.cut = Some(NodeId(4));
    assert!(trio.run(3, 1, &["MULTI", "DECR a"]).starts_with("+OK -CLUSTERDOWN"));
    trio.cut = None;
    assert!(trio.run(3, 1, &["INCR b", "EXEC"]).contains("-EXECABORT"));
}

#[test]
fn a_move_without_a_majority_holds_up_no_other() {
    let mut cluster = cluster(&[""; 5], |it| Config { rebalance: false, ..it });
    cluster.does("KEYSPACE CREATE a REPLICATION raft N=1");
    cluster.says("KEYSPACE MOVE a TO 5");
    cluster.comes_to_rest();
    cluster.crash(4);
    cluster.does("KEYSPACE MOVE a TO 4"); // Nobody misses it yet.
    cluster.does("NODE DECOMMISSION 2");
    cluster.pass(30_000);
    assert!(!cluster.core(0).catalog().holds_any(NodeId(2)));
}

#[test]
fn more_replicas_come_though_their_node_restarts() {
    let replace_after = Some(Duration::from_secs(600));
    let mut cluster = cluster(&[""; 3], move |it| Config { rebalance: false, replace_after, ..it });
    cluster.does("KEYSPACE CREATE a REPLICATION raft N=1");
    cluster.says("KEYSPACE MOVE a TO 1");
    cluster.comes_to_rest();
    cluster.crash(2);
    cluster.does("KEYSPACE ALTER a REPLICATION raft N=3");
    cluster.pass(20_000);
    cluster.start(2);
    cluster.comes_to_rest();
    assert!(cluster.says("KEYSPACE SHOW a").contains("N=3"));
}

#[test]
fn a_password_that_is_configured_later_keeps_strangers_out() {
    let mut trio = Trio::after(&["ACL SETUSER default -flushall"]);
    let mut config = config(1);
    config.clients.requirepass = Some("secret".into());
    trio.start_again(0, config);
    assert!(trio.run(0, 1, &["GET a"]).starts_with("-NOAUTH"));
    assert!(trio.run(0, 1, &["AUTH default guess"]).starts_with("-WRONGPASS"));
    assert_eq!(trio.run(0, 1, &["AUTH secret"]), "+OK");
}

#[test]
fn founders_do_not_come_or_go_by_the_configuration() {
    let (trio, mut config) = (Trio::after(&[]), config(1));
    config.members.truncate(1);
    let log = LogConfig { segment_bytes: 256 << 10, ..LogConfig::default() };
    let refused = crate::open(trio.disk(0), log, config, Now::default(), Prng::new(1)).err();
    assert!(refused.unwrap().to_string().contains("founded by nodes 1, 2, 3"));
}

#[test]
fn a_node_that_hears_nobody_at_its_new_address_tells_it() {
    let mut cluster = cluster(&["a", "b", "c"], |it| it);
    cluster.cut = vec![(NodeId(1), NodeId(3)), (NodeId(2), NodeId(3))];
    // A mistake, and back.
    for at in [9, 3] {
        let mut moved = (cluster.configure)(3);
        moved.members[2].address = address(at);
        cluster.crash(2);
        cluster.configure = Box::new(move |_| moved.clone());
        cluster.start(2);
        cluster.pass(15_000);
        assert_eq!(cluster.core(0).neighbours().nodes[&NodeId(3)], address(at).peer);
    }
}

#[test]
fn no_script_builds_on_one_that_replicas_refuse() {
    let mut trio = Trio::after(&["RPUSH q 1 2"]);
    trio.without_the_third(&["KEYSPACE CREATE foo", "KEYSPACE DROP foo"]);
    trio.stop_the_catalog();
    trio.commands(2, 1, &["EVAL redis.call('set','foo:x',redis.call('lpop','q')) 1 q"]);
    assert_eq!(trio.run(2, 2, &["EVAL return(redis.call('lpop','q')) 1 q"]), "$1 1");
}

#[test]
fn the_target_of_a_move_is_given_up_like_any_node() {
    let replace_after = Some(Duration::from_secs(20));
    let mut cluster = cluster(&[""; 4], move |it| Config { rebalance: false, replace_after, ..it });
    cluster.crash(3);
    cluster.does("KEYSPACE MOVE default TO 1,2,4");
    cluster.pass(60_000);
    assert_eq!(cluster.core(0).catalog().nodes().len(), 3);
}

#[test]
fn a_partition_with_copies_of_keys_is_not_backed_up_and_forgets_them_if_the_merge_is_given_up() {
    let mut cluster = splitting(&[], "default");
    cluster.comes_to_rest();
    cluster.does("KEYSPACE MERGE default AT 001");
    cluster.pass(3_000);
    assert!(cluster.says("ATOLL BACKUP BEGIN default/0").ends_with("are changing hands"));
    cluster.does("KEYSPACE MERGE default CANCEL");
    cluster.comes_to_rest();
    assert_eq!(cluster.says("DBSIZE"), ":300");
}

#[test]
fn a_seal_that_comes_after_its_restore_closes_nothing() {
    let mut trio = Trio::after(&[]);
    let seal = crate::catalog::Change::Seal { epoch: trio.nodes[0].0.core().catalog().epoch };
    trio.does(&["ATOLL RESTORE CLOSE default", "ATOLL RESTORE OPEN default"]);
    assert!(trio.nodes[0].0.core().catalog().has_overtaken(&seal));
}
