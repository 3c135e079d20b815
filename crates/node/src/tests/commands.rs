//! `docs/commands.md`: every command of the one table, and what nodes answer to it in each kind of keyspace.
//! `UPDATE=1 cargo test --workspace --lib all_commands` writes it anew; read the diff.
#![expect(clippy::disallowed_methods, reason = "UPDATE=1 is the one switch of this test")]

use super::*;
use alloc::collections::BTreeMap;
use core::fmt::Write;
use data::Spec;

const HEAD: &str = "# Commands

Written by a test (`crates/node/src/tests/commands.rs`) from the table that nodes run, and from what they answer. What
differs from Redis is in [compatibility.md](compatibility.md), what quorums are in [quorums.md](quorums.md).

Linearizable keyspaces over Raft offer all of these but `MIGRATE`. The last two columns say what the others do:
those whose versions stand side by side (`REPLICATION quorum`), and those whose keys are registers
(`REPLICATION abd`). Both hold strings. A letter is why not:

";

/// Names that only nodes say to each other.
fn is_internal(spec: &Spec) -> bool {
    ["_near", "_tag"].iter().any(|part| spec.name.contains(part))
}

/// Why a keyspace refuses a command, whatever its arguments; nothing if it does not.
fn refusal(trio: &mut Trio, keyspace: &str, spec: &Spec) -> Option<String> {
    let words = match spec.name {
        "object" => vec!["encoding", "1"],
        "memory" => vec!["usage", "1"],
        _ => vec!["1"; spec.arity.unsigned_abs() as usize - 1],
    };
    let line = [&[spec.name], &words[..]].concat().join(" ");
    let said = trio.run(0, 1, &[&format!("SELECT {keyspace}"), &line]);
    if let Some((_, why)) = said.split_once(&format!("{keyspace} offers no FLUSHALL: ")) {
        return Some(why.trim().to_owned());
    }
    let (_, why) = said.split_once(" is not offered by keyspace ")?;
    let (_, why) = why.split_once("): ").expect("the reason");
    Some(why.split(". ").next().unwrap_or_default().trim().to_owned())
}

fn page() -> String {
    let mut trio = Trio::new();
    trio.turns(1_500);
    for create in [
        "KEYSPACE CREATE versions CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2 CONFLICT siblings",
        "KEYSPACE CREATE registers CONSISTENCY linearizable REPLICATION abd N=3",
    ] {
        assert_eq!(trio.run(0, 1, &[create]), "+OK");
    }
    let (mut reasons, mut groups) = (Vec::new(), BTreeMap::<&str, String>::new());
    for spec in data::table().filter(|spec| !is_internal(spec)) {
        let mut offers = ["versions", "registers"].map(|keyspace| {
            let strings = matches!(spec.group.name(), "string" | "bitmap" | "generic");
            let why = match spec.is_gateway() {
                true => return String::new(),
                false if !strings => Some("only strings are kept there".into()),
                false => refusal(&mut trio, keyspace, spec),
            };
            let Some(why) = why else { return "yes".into() };
            let at = reasons.iter().position(|known| *known == why).unwrap_or_else(|| {
                reasons.push(why);
                reasons.len() - 1
            });
            char::from(b'a' + u8::try_from(at).expect("a few reasons")).to_string()
        });
        let rows = groups.entry(spec.group.name()).or_default();
        let (name, [versions, registers]) = (spec.name.to_uppercase(), &mut offers);
        let what = spec.summary;
        writeln!(rows, "| `{name}` | {what} | {versions} | {registers} |").expect("a string");
    }
    let mut page = String::from(HEAD);
    for (at, why) in reasons.iter().enumerate() {
        writeln!(page, "- {}: {why}", char::from(b'a' + at as u8)).expect("a string");
    }
    for (group, rows) in groups {
        write!(page, "\n## {group}\n\n| | | quorum | abd |\n| --- | --- | --- | --- |\n{rows}")
            .expect("a string");
    }
    page
}

#[test]
fn all_commands_are_in_the_docs() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/commands.md");
    let (now, then) = (page(), std::fs::read_to_string(path).unwrap_or_default());
    if std::env::var("UPDATE").is_ok() {
        std::fs::write(path, &now).expect("the docs are at hand");
    } else {
        assert!(now == then, "docs/commands.md is of another table: UPDATE=1 and read the diff");
    }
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
fn a_transaction_that_has_lost_a_command_to_its_deadline_is_not_executed() {
    let mut trio = Trio::after(&[]);
    trio.join(0);
    trio.cut = Some(NodeId(4));
    assert!(trio.run(3, 1, &["MULTI", "DECR a"]).starts_with("+OK -CLUSTERDOWN"));
    trio.cut = None;
    assert!(trio.run(3, 1, &["INCR b", "EXEC"]).contains("-EXECABORT"));
}

#[test]
fn writes_beside_a_pattern_do_not_hide_a_keyspace_that_was_missed() {
    let mut trio = Trio::after(&[]);
    trio.without_the_third(&["KEYSPACE CREATE acct", "SET acct:1 x"]);
    trio.stop_the_catalog();
    for order in ["ATOLL WITH ORDER all", "ATOLL WITH ORDER key"] {
        for line in ["KEYS acct:*", "SCAN 0 MATCH acct:*"] {
            let said = trio.run(2, 1, &[order, "SET a 1", line, "SET a 2"]);
            assert!(said.starts_with("+OK +OK -CLUSTERDOWN") && said.ends_with("+OK"), "{said}");
        }
    }
    trio.loses = |_| false;
    assert_eq!(trio.run(2, 1, &["SET a 1", "KEYS acct:*"]), "+OK *1 $6 acct:1");
}

#[test]
fn a_transaction_does_not_hide_a_keyspace_that_was_missed() {
    let mut trio = Trio::after(&[]);
    trio.without_the_third(&["KEYSPACE CREATE acct", "SET acct:1 x"]);
    trio.stop_the_catalog();
    for beside in ["GET a", "SET a 1"] {
        for line in ["KEYS acct:*", "SCAN 0 MATCH acct:*"] {
            let said = trio.run(2, 1, &["MULTI", beside, line, "EXEC"]);
            assert!(said.contains("-CLUSTERDOWN"), "{beside}, {line}: {said}");
        }
    }
    trio.loses = |_| false;
    let said = trio.run(2, 1, &["MULTI", "SET b:1 x", "KEYS b:*", "EXEC"]);
    assert!(said.ends_with("*2 +OK *1 $3 b:1"), "{said}");
}

#[test]
fn nor_does_a_selected_keyspace_answer_for_one_that_its_node_has_missed() {
    let mut trio = Trio::after(&["KEYSPACE CREATE other"]);
    assert_eq!(trio.run(2, 1, &["SELECT other", "KEYS acct:*"]), "+OK *0");
    trio.without_the_third(&["KEYSPACE CREATE acct", "SET acct:1 x"]);
    trio.stop_the_catalog();
    assert!(trio.run(2, 1, &["KEYS acct:*"]).starts_with("-CLUSTERDOWN"));
    assert!(trio.run(2, 1, &["MULTI", "KEYS acct:*", "EXEC"]).starts_with("+OK +QUEUED -"));
}

#[test]
fn a_subcommand_of_streams_that_lacks_arguments_aborts_its_transaction() {
    let mut trio = Trio::after(&["SET a 1"]);
    for line in ["XGROUP CREATE s g", "XINFO CONSUMERS s"] {
        let said = trio.run(0, 1, &["MULTI", "DEL a", line, "EXEC", "EXISTS a"]);
        assert!(said.contains("-EXECABORT") && said.ends_with(":1"), "{said}");
    }
}

#[test]
fn a_database_that_nobody_has_written_answers_as_any_other() {
    let mut trio = Trio::after(&["KEYSPACE CREATE ks", "SET ks:1 v"]);
    assert_eq!(trio.run(0, 1, &["SELECT 5", "MGET a ks:1"]), "+OK *2 $-1 $1 v");
    let said = trio.run(0, 1, &["SELECT 6", "EVAL_RO return(redis.call('get','ks:1')) 0"]);
    assert!(said.contains("CROSSSLOT"), "{said}");
}
