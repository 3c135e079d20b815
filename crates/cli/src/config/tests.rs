use super::*;

const GOOD: &str = r#"cluster = "blue"
node = 1
dir = "/var/lib/atoll"
client = "127.0.0.1:7001"
peer = "127.0.0.1:7101"
http = "127.0.0.1:7201"
request-timeout = "750ms"
requirepass = "secret"
max-value = "1MiB"

[[join]]
node = 1
peer = "127.0.0.1:7101"
client = "127.0.0.1:7001"

[[join]]
node = 2
peer = "two.example:7102"
client = "two.example:7002"
"#;

#[test]
fn a_whole_file() {
    let config = Config::parse("node.toml", GOOD, Begin::Configured).unwrap();
    assert_eq!(config.node, Some(NodeId(1)));
    assert_eq!(config.request_timeout, Duration::from_millis(750));
    assert_eq!(config.max_value, 1 << 20);
    assert_eq!(config.join[1].peer, "two.example:7102");
    assert_eq!(config.requirepass.as_deref(), Some("secret"));
}

#[test]
fn the_reserve_of_the_disk_is_off_or_holds_some_segments() {
    let line = |value| format!("disk-reserve = \"{value}\"\nhttp =");
    for (value, bytes) in [("off", 0), ("2GiB", 2 << 30)] {
        let read = Config::parse("", &GOOD.replacen("http =", &line(value), 1), Begin::Configured);
        assert_eq!(read.unwrap().disk_reserve, Some(bytes));
    }
    assert!(error("http =", &line("64MiB")).contains("or a size from \"128MiB\""));
}

#[test]
fn scrubbing_is_off_or_rests_for_a_time() {
    let line = |value| format!("scrub = \"{value}\"\nhttp =");
    let read =
        |value| Config::parse("", &GOOD.replacen("http =", &line(value), 1), Begin::Configured);
    assert_eq!(read("off").unwrap().scrub, Some(Duration::ZERO));
    assert_eq!(read("2h").unwrap().scrub, Some(Duration::from_secs(7200)));
    assert!(error("http =", &line("0s")).contains("expected \"off\", or a time above zero"));
}

#[test]
fn an_election_timeout_is_no_shorter_than_usual_and_requests_outlast_it() {
    let parsed = |value: &str| {
        let text =
            GOOD.replace("request-timeout = \"750ms\"", &format!("election-timeout = \"{value}\""));
        Config::parse("node.toml", &text, Begin::Configured)
    };
    for (value, shortest, request) in [("300ms", 300, 5), ("2s", 2_000, 8), ("5s", 5_000, 20)] {
        let config = crate::serve::options(parsed(value).unwrap()).config;
        let shortest = Duration::from_millis(shortest);
        assert_eq!(config.election, (shortest, shortest * 2));
        assert_eq!(config.request_timeout, Duration::from_secs(request));
    }
    for value in ["299ms", "6s", "off"] {
        let error = parsed(value).unwrap_err().to_string();
        assert!(error.contains("expected a time from \"300ms\" to \"5s\""), "{error}");
    }
}

#[test]
fn busy_polling_is_off_or_short() {
    let line = |value| format!("busy-poll = \"{value}\"\nhttp =");
    for (value, micros) in [("off", 0), ("200us", 200), ("10ms", 10_000)] {
        let text = GOOD.replacen("http =", &line(value), 1);
        let config = Config::parse("node.toml", &text, Begin::Configured).unwrap();
        assert_eq!(config.busy_poll, Some(Duration::from_micros(micros)));
    }
    for value in ["0ms", "11ms", "1s", "5", "5off", "us", "99999999999999999ms"] {
        let expected = "expected \"off\", or a time from \"1us\" to \"10ms\"";
        assert!(error("http =", &line(value)).ends_with(expected), "{value}");
    }
}

/// The error after replacing `from` by `to`.
fn error(from: &str, to: &str) -> String {
    let text = GOOD.replacen(from, to, 1);
    assert_ne!(text, GOOD, "{from} is not in the good file");
    Config::parse("node.toml", &text, Begin::Configured).unwrap_err().to_string()
}

#[test]
fn every_error_names_file_line_key_and_what_was_expected() {
    for (from, to, expected) in [
        (
            "client = \"127.0.0.1:7001\"",
            "client = \"localhost\"",
            "node.toml:4: `client`: invalid value: string \"localhost\", expected an IP address and \
             a port, such as \"127.0.0.1:7001\"",
        ),
        (
            "http =",
            "htpp =",
            "node.toml:6: `htpp`: unknown field `htpp`, expected one of `cluster`, `node`, `dir`, \
             `client`, `peer`, `http`, `etcd`, `join`, `seed`, `advertise-client`, `advertise-peer`, \
             `zone`, `default-contract`, `detector`, `replace-after`, `rebalance`, `clock-error`, `request-timeout`, \
             `election-timeout`, `requirepass`, `cluster-mode`, `pipeline-order`, `hang-up`, \
             `tls`, `max-value`, `max-clients`, `busy-poll`, `scrub`, `disk-reserve`, \
             `snapshot-bytes`, `test-brake`, `found-at-once`, `transfer-rate`, `memory`, \
             `split-bytes`, `split-rate`, `merge-bytes`, `log-level`, `log-format`",
        ),
        (
            "request-timeout =",
            "default-contract = \"READS lease\"\nrequest-timeout =",
            "node.toml:7: `default-contract`: invalid: READS: a lease rests on a bound on the drift \
             of clocks, and there is no default for that: say READS lease DRIFT=500ppm if no node's \
             clock gains or loses more; nearest: CONSISTENCY linearizable REPLICATION raft N=2 \
             PARTITIONS 1 PARTITION BY modulo TABLE memory SESSION none FAULTS crash",
        ),
        (
            "request-timeout =",
            "zone = \"eu west\"\nrequest-timeout =",
            "node.toml:7: `zone`: `eu west` is no zone's name: [A-Za-z][A-Za-z0-9_.-]{0,63}",
        ),
        (
            "request-timeout =",
            "detector = \"gossip\"\nrequest-timeout =",
            "node.toml:7: `detector`: invalid value: string \"gossip\", expected \"swim\", \"phi\" or \"heartbeat\"",
        ),
        (
            "750ms",
            "750",
            "node.toml:7: `request-timeout`: invalid value: string \"750\", expected a time above \
             zero, such as \"5s\" or \"500ms\"",
        ),
        (
            "1MiB",
            "1GB",
            "node.toml:9: `max-value`: invalid value: string \"1GB\", expected a size from \"1KiB\" \
             to \"512MiB\"",
        ),
        (
            "http =",
            "memory = \"4MiB\"\nhttp =",
            "node.toml:6: `memory`: invalid value: string \"4MiB\", expected \"off\", or a size \
             from \"16MiB\" to \"1024GiB\"",
        ),
        (
            "\"secret\"",
            "\"\"",
            "node.toml:8: `requirepass`: expected a password; leave the key out to have none",
        ),
        ("\"secret\"", "7", "node.toml:8: `requirepass`: expected a password in quotes"),
        (
            "node = 1",
            "node = 0",
            "node.toml:2: `node`: invalid value: integer `0`, expected the number of a node, at \
             least 1",
        ),
        (
            "node = 1",
            "node = 3",
            "node.toml:2: `node`: node 3 is not in `join`: expected one of 1, 2",
        ),
        (
            "node = 2",
            "node = 1",
            "node.toml:16: `[[join]]`: node 1 is a member twice; ids are unique",
        ),
        (
            "two.example:7102",
            "two.example",
            "node.toml:18: `peer`: invalid value: string \"two.example\", expected a host and a \
             port, such as \"10.0.0.1:7101\"",
        ),
        ("client = \"two.example:7002\"\n", "", "node.toml:16: `[[join]]`: missing field `client`"),
        (
            "dir = \"/var/lib/atoll\"\n",
            "",
            "node.toml: `dir`: the key is missing: expected the data folder, such as \
             \"/var/lib/atoll\"",
        ),
    ] {
        assert_eq!(error(from, to), expected);
    }
    assert!(error("node = 1", "node = ").starts_with("node.toml:2: `node`: "));
}

#[test]
fn no_members() {
    let text = &GOOD[..GOOD.find("[[join]]").unwrap()];
    let error = Config::parse("node.toml", text, Begin::Configured).unwrap_err().to_string();
    assert!(error.starts_with("node.toml: `join`: the key is missing"), "{error}");
}

#[test]
fn a_node_that_joins_needs_no_number_and_no_members() {
    let joins = "cluster = \"blue\"\ndir = \"d\"\nclient = \"127.0.0.1:7004\"\npeer = \"0.0.0.0:7104\"\n\
                 seed = \"one.example:7001\"\n";
    let text = format!("{joins}advertise-peer = \"four.example:7104\"\n");
    let config = Config::parse("node.toml", &text, Begin::Configured).unwrap();
    assert_eq!((config.node, config.seed.as_deref()), (None, Some("one.example:7001")));
    assert_eq!(config.address.client, "127.0.0.1:7004");
    assert_eq!(config.address.peer, "four.example:7104");
    let error =
        |text: &str| Config::parse("node.toml", text, Begin::Configured).unwrap_err().to_string();
    let unsaid = "node.toml: `advertise-peer`: the key is missing: expected where others reach `peer`, such as \
                  \"10.0.0.4:7001\"";
    assert_eq!(error(joins), unsaid);
    let numbered = error(&format!("node = 4\n{text}"));
    assert_eq!(
        numbered,
        "node.toml:1: `node`: only nodes that found a cluster say this, and this one joins a cluster that runs \
         (`seed`): leave the key out"
    );
}

#[test]
fn a_seed_on_the_command_line_wins() {
    let text =
        "cluster = \"blue\"\ndir = \"d\"\nclient = \"127.0.0.1:7004\"\npeer = \"127.0.0.1:7104\"\n";
    let both = format!("{text}seed = \"one.example:7001\"\n");
    for text in [text, &both] {
        let config = Config::parse("node.toml", text, Begin::Join("two.example:7001")).unwrap();
        assert_eq!(config.seed.as_deref(), Some("two.example:7001"));
    }
    let founder = Config::parse("node.toml", GOOD, Begin::Join("two.example:7001")).unwrap_err();
    assert!(
        founder.to_string().starts_with("node.toml:2: `node`: only nodes that found"),
        "{founder}"
    );
}

#[test]
fn the_first_node_needs_no_more_than_those_that_join() {
    let text = "cluster = 'blue'\ndir = 'd'\nclient = '127.0.0.1:1'\npeer = '127.0.0.1:2'\n";
    let config = Config::parse("node.toml", text, Begin::Bootstrap).unwrap();
    let (peer, client) = ("127.0.0.1:2".into(), "127.0.0.1:1".into());
    assert_eq!(config.join, [Member { node: config.node.unwrap(), peer, client }]);
    let error = Config::parse("node.toml", GOOD, Begin::Bootstrap).unwrap_err().to_string();
    assert!(error.contains("this file names others"), "{error}");
}
