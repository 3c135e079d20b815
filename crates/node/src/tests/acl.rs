//! Users: what each may do, known to all nodes. The texts are those of redis-server 7.0.15.

use super::*;
use crate::user::User;

const KEY: &str =
    "-NOPERM this user has no permissions to access one of the keys used as arguments";
const CHANNEL: &str =
    "-NOPERM this user has no permissions to access one of the channels used as arguments";

fn may_not(command: &str) -> String {
    format!("-NOPERM this user has no permissions to run the '{command}' command")
}

/// What ACL LIST says of who was given these rules.
fn line(rules: &str) -> String {
    let mut user = User::default();
    for rule in crate::user::rules(rules.split(' ').map(str::as_bytes)).expect("closed brackets") {
        user.apply(&rule).unwrap_or_else(|why| panic!("{rules}: {why}"));
    }
    let read: User = wire::decode_all(&wire::encode(&user)).expect("what was written");
    assert_eq!(read, user, "replicas must not differ by whether they have read a snapshot");
    let rest = user.line("u");
    rest.strip_prefix("user u ").expect("a line").to_owned()
}

#[test]
fn a_user_is_told_by_its_rules() {
    let hash = "#30c952fab122c3f9759f02a6d95c3758b246b4fee239957b2d4fee46e26170c4";
    let lines = [
        ("on nopass ~* &* +@all", "on nopass ~* &* +@all"),
        ("on >pw", &*format!("on {hash} resetchannels -@all")),
        (">pw >pw <pw nopass resetpass", "off resetchannels -@all"),
        (&*format!("{hash} on"), &*format!("on {hash} resetchannels -@all")),
        (
            "~app:* %R~ro:* %W~wo:* %RW~rw &news.*",
            "off ~app:* %R~ro:* %W~wo:* ~rw resetchannels &news.* -@all",
        ),
        ("+@all -@admin", "off resetchannels +@all -@admin"),
        ("+@write -eval", "off resetchannels -@all +@write -eval"), // For older nodes.
        ("-@all +get +get -get", "off resetchannels -@all"),
        ("+@read -get +GET", "off resetchannels -@all +@read"),
        ("+client|id +client", "off resetchannels -@all +client"),
        ("+client -client|kill", "off resetchannels -@all +client -client|kill"),
        // The bare name of a container is in no category of its subcommands.
        ("+@admin -config", "off resetchannels -@all +@admin -config"),
        ("+@all reset", "off resetchannels -@all"),
        ("()", "off resetchannels -@all (resetchannels -@all)"),
        (
            "+get (+set %W~a &b allkeys) ( +@all &* )",
            "off resetchannels -@all +get (~* resetchannels &b -@all +set) (&* +@all)",
        ),
        ("(+get) clearselectors", "off resetchannels -@all"),
    ];
    for (rules, expected) in lines {
        assert_eq!(line(rules), expected, "{rules}");
    }
    for (rule, why) in [
        ("+@foo", "Unknown command or category name in ACL"),
        ("+nosuch", "Unknown command or category name in ACL"),
        ("%X~a", "Syntax error"),
        ("xyz", "Syntax error"),
        ("~a b", "Syntax error"),
        ("+select|0 +@all", "Syntax error"),
        ("", "Syntax error"),
        (")", "Syntax error"),
        ("(on)", "Syntax error"),
        ("(+get (+set))", "Syntax error"),
        (
            "#12",
            "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters",
        ),
    ] {
        assert_eq!(User::default().apply(rule.as_bytes()), Err(why), "{rule}");
    }
}

#[test]
fn a_user_does_what_it_may_at_every_node() {
    let mut trio = Trio::new();
    let made =
        "ACL SETUSER ann on >pw ~app:* %R~ro:* &news.* +@read +@pubsub +set -keys +client|id";
    assert_eq!(trio.run(0, 1, &[made, "ACL WHOAMI"]), "+OK $7 default");
    trio.run(0, 1, &["SET ro:1 one"]);
    for n in 0..3 {
        let wrong = "-WRONGPASS invalid username-password pair or user is disabled.";
        assert_eq!(
            trio.run(n, 2, &["AUTH ann no", "AUTH bob pw", "AUTH ann pw"]),
            format!("{wrong} {wrong} +OK")
        );
        assert_eq!(trio.run(n, 2, &["ACL WHOAMI"]), may_not("acl|whoami"));
        assert_eq!(
            trio.run(n, 2, &["SET app:1 x", "GET app:1", "GET ro:1", "CLIENT ID"]),
            "+OK $1 x $3 one :2"
        );
        assert_eq!(
            trio.run(n, 2, &["SET ro:1 x", "GET other", "MGET app:1 other"]),
            [KEY; 3].join(" ")
        );
        // Commands that travel together are asked about one by one.
        let together = ["GET app:1", "SET ro:1 x", "GET ro:1"];
        assert_eq!(trio.run(n, 2, &together), format!("$1 x {KEY} $3 one"));
        let denied = ["DEL app:1", "KEYS *", "CLIENT LIST", "KEYSPACE DROP default", "MULTI"];
        let expected = ["del", "keys", "client|list", "keyspace", "multi"].map(may_not).join(" ");
        assert_eq!(trio.run(n, 2, &denied), expected);
        assert_eq!(
            trio.run(n, 2, &["PUBLISH other x", "PSUBSCRIBE news.a*", "PUBLISH news.a x"]),
            format!("{CHANNEL} {CHANNEL} :0")
        );
        assert_eq!(trio.run(n, 2, &["RESET", "ACL WHOAMI"]), "+RESET $7 default");
    }
    // Whoever is deleted is gone everywhere, and `default` stays.
    trio.run(1, 2, &["AUTH ann pw"]);
    assert_eq!(trio.run(0, 1, &["ACL DELUSER ann nobody", "ACL USERS"]), ":1 *1 $7 default");
    trio.turns(10);
    assert!(!trio.nodes[1].0.core().gateway.conns.contains_key(&ConnId(2)), "its user is gone");
    assert_eq!(
        trio.run(0, 1, &["ACL DELUSER default"]),
        "-ERR The 'default' user cannot be removed"
    );
}

#[test]
fn selectors_allow_a_command_as_a_whole() {
    let mut trio = Trio::new();
    let made = "ACL SETUSER sel on nopass +mget ~k (%R~read* +@all) ( %W~write* +@all )";
    assert_eq!(trio.run(0, 1, &[made, "SET read 1"]), "+OK +OK");
    let asked = ["AUTH sel x", "GET read", "LPUSH write 1", "SET read 1", "COPY read write"];
    assert_eq!(trio.run(1, 2, &asked), format!("+OK $1 1 :1 {KEY} {KEY}"), "they do not add up");
    trio.run(1, 2, &["MGET k other"]);
    let log = trio.run(1, 1, &["ACL LOG 1"]);
    assert!(log.contains("$6 object $5 other"), "the argument that came closest: {log}");
    let shown = trio.run(0, 1, &["ACL GETUSER sel"]);
    let first = "*2 *6 $8 commands $5 +@all $4 keys $8 %R~read* $8 channels $0  *6";
    assert!(shown.contains(&format!("$9 selectors {first}")), "{shown}");
    let open = trio.run(0, 1, &["ACL SETUSER sel (+get"]);
    assert_eq!(open, "-ERR Unmatched parenthesis in acl selector starting at '(+get'.");
    let after = trio.run(0, 1, &["ACL SETUSER sel (&* &a)"]);
    assert!(after.starts_with("-ERR Error in ACL SETUSER modifier '(&* &a)': Adding a pattern"));
}

#[test]
fn refusals_are_counted_and_tried_in_advance() {
    let mut trio = Trio::new();
    trio.run(0, 1, &["ACL SETUSER al on nopass +get"]);
    trio.run(0, 2, &["AUTH al x", "SET a 1", "GET a", "SET a 1"]);
    let log = trio.run(0, 1, &["ACL LOG"]);
    let (first, second) = log.split_once("$6 reason $3 key").expect("both");
    assert!(
        first.contains("$5 count :2 $6 reason $7 command") && first.contains("$3 set"),
        "{log}"
    );
    assert!(second.contains("$6 object $1 a $8 username $2 al"), "{log}");
    assert_eq!(trio.run(0, 1, &["ACL LOG RESET", "ACL LOG"]), "+OK *0");
    let tried =
        trio.run(0, 1, &["ACL DRYRUN al set a 1", "ACL DRYRUN al get a", "ACL DRYRUN al ping"]);
    assert!(tried.contains("This user has no permissions to run the 'set' command"), "{tried}");
    assert!(tried.contains("This user has no permissions to access the 'a' key"), "{tried}");
}

#[test]
fn a_changed_default_holds_for_who_comes() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["ACL SETUSER default resetpass >new -@dangerous"]), "+OK");
    trio.turns(10);
    trio.ask(1, Request::Open { conn: ConnId(7), address: "client".into() });
    trio.turn();
    assert_eq!(
        trio.run(1, 7, &["GET a", "AUTH new", "GET a", "INFO"]),
        format!("-NOAUTH Authentication required. +OK $-1 {}", may_not("info"))
    );
    // Part of the catalog: it outlives its snapshot.
    let catalog = trio.nodes[0].0.core().catalog().clone();
    let (bytes, beside) = (wire::encode(&catalog), catalog.beside());
    let mut back: crate::catalog::Catalog = wire::decode_all(&bytes).unwrap();
    back.complete(wire::decode_all(&wire::encode(&beside)).unwrap()).unwrap();
    back.set_orders(catalog.orders().cloned().unwrap());
    assert_eq!(back, catalog);
}

/// Without a majority a node knows no more of the catalog than its snapshot.
#[test]
fn a_password_holds_from_the_start_of_a_node() {
    let mut trio = Trio::new();
    trio.turns(2_000);
    assert_eq!(trio.run(0, 1, &["ACL SETUSER default resetpass >secret"]), "+OK");
    trio.turns(100);
    trio.cut = Some(NodeId(2));
    trio.start_again(1, config(2));
    assert_eq!(trio.run(1, 1, &["PING"]), "-NOAUTH Authentication required.");
}

/// No snapshot can be written while one is sent.
#[test]
fn also_one_that_was_set_while_the_catalog_was_being_sent() {
    let slow = |n| Config { snapshot_bytes: 64, transfer_rate: 1, ..config(n) };
    let mut trio = Trio::with(256 << 10, slow);
    trio.turns(2_000);
    let leader = trio.leader(crate::CATALOG_GROUP);
    let lagging = (leader + 1) % 3;
    trio.cut = Some(NodeId(lagging as u64 + 1));
    (0..30).for_each(|user| _ = trio.run(leader, 1, &[&format!("ACL SETUSER u{user}")]));
    trio.loses =
        |it| matches!(it, crate::Content::Raft { message: raft::Message::Chunk { .. }, .. });
    trio.cut = None;
    trio.turns(1_000);
    assert!(trio.nodes[leader].0.core().groups[&crate::CATALOG_GROUP].view.is_some());
    assert_eq!(trio.run(leader, 1, &["ACL SETUSER default resetpass >secret"]), "+OK");
    trio.cut = Some(NodeId(lagging as u64 + 1));
    trio.turns(20_000);
    trio.start_again(leader, slow(leader as u64 + 1));
    assert_eq!(trio.run(leader, 1, &["PING"]), "-NOAUTH Authentication required.");
}

#[test]
fn a_user_that_is_deleted_while_it_waits_hears_and_takes_nothing_more() {
    let mut trio = Trio::new();
    trio.turns(2_000);
    assert_eq!(trio.run(0, 1, &["ACL SETUSER u on >p ~* &* +@all"]), "+OK");
    trio.run(0, 2, &["AUTH u p", "HELLO 3", "PSUBSCRIBE *"]);
    trio.commands(0, 2, &["BLPOP q 0"]);
    trio.turns(100);
    assert_eq!(trio.run(0, 1, &["ACL DELUSER u"]), ":1");
    trio.turns(100);
    assert_eq!(trio.run(0, 1, &["PUBLISH news secret", "RPUSH q 1", "LLEN q"]), ":0 :1 :1");
}

#[test]
fn the_log_of_refusals_keeps_no_long_names() {
    let mut trio = Trio::new();
    trio.run(0, 1, &[&format!("AUTH {} x", "u".repeat(100_000))]);
    let log = trio.run(0, 1, &["ACL LOG"]);
    assert!(log.contains("uuu") && log.len() < 2_000, "{} bytes", log.len());
}

#[test]
fn atoll_reaches_no_key_that_its_user_may_not() {
    let mut trio = Trio::with_cart("");
    assert_eq!(trio.run(0, 1, &["ACL SETUSER u on >p ~cart:mine +get +atoll"]), "+OK");
    assert_eq!(trio.run(0, 2, &["AUTH u p", "ATOLL WITH R=2 GET cart:mine"]), "+OK $-1");
    assert_eq!(trio.run(0, 2, &["ATOLL WITH W=2 SET cart:mine x"]), may_not("set"));
    for line in [
        "ATOLL WITH R=2 GET cart:other",
        "ATOLL CONTEXT cart:other",
        "ATOLL BEATEN cart",
        "ATOLL BACKUP BEGIN default",
        "ATOLL RESTORE STATUS default",
        "ATOLL REBUILD default",
    ] {
        assert_eq!(trio.run(0, 2, &[line]), KEY, "{line}");
    }
    assert_eq!(trio.run(0, 1, &["ACL SETUSER u %R~*"]), "+OK");
    assert!(trio.run(0, 2, &["ATOLL BACKUP BEGIN default"]).contains("cluster"));
    assert_eq!(trio.run(0, 2, &["ATOLL RESTORE STATUS default"]), KEY);
    assert_eq!(trio.run(0, 2, &["ATOLL REBUILD default"]), KEY);
    assert_eq!(trio.run(0, 2, &["ATOLL BEATEN cart REPLAY x"]), KEY);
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

#[test]
fn a_node_that_has_just_joined_asks_for_the_password_of_default() {
    let mut trio = Trio::new();
    assert_eq!(trio.run(0, 1, &["ACL SETUSER default resetpass >secret"]), "+OK");
    trio.join(0);
    assert!(trio.run(3, 1, &["SET a 1"]).starts_with("-NOAUTH"));
    assert!(trio.run(3, 2, &["SET a 1"]).starts_with("-NOAUTH"));
}

#[test]
fn a_node_that_has_just_joined_calls_no_right_password_wrong() {
    for (line, answer) in [("AUTH u x", "+OK"), ("HELLO 3 AUTH u x", "%")] {
        let mut trio = Trio::after(&["ACL SETUSER u on >x ~* +@all"]);
        trio.join(0);
        assert!(trio.run(3, 1, &[line]).starts_with(answer), "{line}");
    }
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
fn a_transaction_changes_its_node_and_its_user_only_if_it_is_executed() {
    let mut trio = Trio::after(&["ACL SETUSER u on >x ~a +@all"]);
    let (set, get) = ("CONFIG SET slowlog-max-len 7", "CONFIG GET slowlog-max-len");
    let script = "EVAL return(redis.call('get','b')) 0";
    let pause = "CLIENT PAUSE 9000 WRITE";
    let lines = ["MULTI", "AUTH u x", set, get, "GET b", script, pause, "EXEC"];
    let changed = |trio: &mut Trio| {
        let said = trio.run(1, 1, &["ACL WHOAMI", get]);
        let is_paused = trio.nodes[1].0.core().gateway.pause.is_some();
        [said.starts_with("$1 u"), said.ends_with("$1 7"), is_paused]
    };
    trio.run(1, 1, &["WATCH a", "SET a 1"]);
    assert!(trio.run(1, 1, &lines).ends_with("*-1"));
    assert_eq!(changed(&mut trio), [false; 3]);
    let said = trio.run(1, 1, &lines);
    assert!(said.contains("*6 +OK +OK *2 $15 slowlog-max-len $1 7 -NOPERM"), "{said}");
    assert!(!said.contains("$-1"), "the script has the rights of the new user: {said}");
    assert_eq!(changed(&mut trio), [true; 3]);
    assert!(trio.run(1, 1, &["ACL LOG 1"]).contains("lua $6 object $1 b $8 username $1 u"));
}

#[test]
fn rules_may_name_commands_of_redis_that_are_not_served() {
    assert!(line("+@all -debug -flushall (+psync)").contains("+@all -debug -flushall ("));
}
