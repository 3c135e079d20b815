//! `atoll keyspace`: what a Redis client says as KEYSPACE, with answers for people.

use crate::args::{Cut, Keyspace, KeyspaceVerb};
use crate::client::{Client, text};
use crate::{Failure, membership, out};
use wire::resp::Reply;

pub(crate) fn run(args: &Keyspace) -> Result<(), Failure> {
    let mut client = Client::connect(&args.addr, &args.login)?;
    match &args.verb {
        KeyspaceVerb::Create { name, contract } => {
            let mut words = vec!["KEYSPACE", "CREATE", name];
            // `'CONSISTENCY linearizable'` in one shell word is as good as two.
            words.extend(contract.iter().flat_map(|clause| clause.split_ascii_whitespace()));
            client.ask(&words)?;
            let shown = client.ask(&["KEYSPACE", "SHOW", name])?;
            out::line(format_args!("keyspace {name} is declared: its keys begin with `{name}:`"));
            rows(&shown).iter().for_each(|row| out::line(format_args!("{row}")));
        }
        KeyspaceVerb::Move { name, to, cancel, dry_run } => {
            let nodes: Vec<String> = to.iter().map(ToString::to_string).collect();
            let nodes = nodes.join(",");
            if *dry_run {
                let words = ["KEYSPACE", "MOVE", name, "TO", &nodes, "DRYRUN"];
                return membership::planned(&mut client, &words);
            }
            let words = if *cancel { ["CANCEL", ""] } else { ["TO", &nodes] };
            let words = words.into_iter().filter(|word| !word.is_empty());
            let said =
                client.ask(&[&["KEYSPACE", "MOVE", name], &*words.collect::<Vec<_>>()].concat())?;
            out::line(format_args!("{}", text(&said)));
            show(&mut client, name)?;
        }
        KeyspaceVerb::Leader { name, to } => {
            client.ask(&["KEYSPACE", "LEADER", name, "TO", &to.to_string()])?;
            out::line(format_args!("node {to} leads {name}"));
        }
        KeyspaceVerb::Rewind { name } => {
            client.ask(&["KEYSPACE", "REWIND", name])?;
            out::line(format_args!("the time of {name} is no more than a minute ahead"));
        }
        KeyspaceVerb::Split(it) => cut(&mut client, "SPLIT", it)?,
        KeyspaceVerb::Merge(it) => cut(&mut client, "MERGE", it)?,
        KeyspaceVerb::Place { name, place, dry_run, .. } => {
            let place = place.as_deref().unwrap_or("CANCEL");
            announce(&mut client, &["KEYSPACE", "PLACE", name, place], *dry_run)?;
        }
        KeyspaceVerb::List => list(&mut client)?,
        KeyspaceVerb::Alter { name, contract, dry_run } => {
            let mut words = vec!["KEYSPACE", "ALTER", name];
            words.extend(contract.iter().flat_map(|clause| clause.split_ascii_whitespace()));
            if *dry_run {
                words.push("DRYRUN");
                return membership::planned(&mut client, &words);
            }
            client.ask(&words)?;
            show(&mut client, name)?;
        }
        KeyspaceVerb::Drop { name, without } => {
            let words = ["KEYSPACE", "DROP", name, "WITHOUT", &without.join(",")];
            client.ask(if without.is_empty() { &words[..3] } else { &words })?;
            out::line(format_args!("keyspace {name} is gone"));
            if name == "default" {
                out::line(format_args!(
                    "an empty one has its place: `atoll restore` fills it, ATOLL RESTORE OPEN default serves it so"
                ));
            }
        }
        KeyspaceVerb::Explain { name, partition } => {
            let words = ["KEYSPACE", "EXPLAIN", name].into_iter().chain(partition.as_deref());
            let shown = client.ask(&words.collect::<Vec<_>>())?;
            rows(&shown).iter().for_each(|row| out::line(format_args!("{row}")));
        }
        KeyspaceVerb::Show { name } => show(&mut client, name)?,
    }
    Ok(())
}

fn list(client: &mut Client) -> Result<(), Failure> {
    let Reply::Array(names) = client.ask(&["KEYSPACE", "LIST"])? else {
        return Err("the node answered KEYSPACE LIST with something else than a list".into());
    };
    names.iter().for_each(|name| out::line(format_args!("{}", text(name))));
    let info = text(&client.ask(&["INFO", "atoll"])?);
    if let Some(level) = info.lines().find_map(|line| line.strip_prefix("feature_level:")) {
        out::note(format_args!("feature level of the cluster: {level}"));
    }
    Ok(())
}

fn show(client: &mut Client, name: &str) -> Result<(), Failure> {
    let shown = client.ask(&["KEYSPACE", "SHOW", name])?;
    rows(&shown).iter().for_each(|row| out::line(format_args!("{row}")));
    Ok(())
}

fn cut(
    client: &mut Client,
    verb: &str,
    Cut { name, at, dry_run, .. }: &Cut,
) -> Result<(), Failure> {
    match at {
        Some(at) => announce(client, &["KEYSPACE", verb, name, "AT", at], *dry_run),
        None => announce(client, &["KEYSPACE", verb, name, "CANCEL"], false),
    }
}

/// Says something about a keyspace, the third word, and shows what became of that; or what would.
fn announce(client: &mut Client, words: &[&str], dry_run: bool) -> Result<(), Failure> {
    if dry_run {
        let would = client.ask(&[words, &["DRYRUN"]].concat())?;
        rows(&would).iter().for_each(|row| out::line(format_args!("{row}")));
        return Ok(());
    }
    let said = client.ask(words)?;
    out::line(format_args!("{}", text(&said)));
    let shown = client.ask(&["KEYSPACE", "SHOW", words[2]])?;
    rows(&shown).iter().for_each(|row| out::line(format_args!("{row}")));
    Ok(())
}

/// Names and values in two columns.
fn rows(shown: &Reply) -> Vec<String> {
    let pairs: Vec<(String, String)> = match shown {
        Reply::Map(pairs) => pairs.iter().map(|(k, v)| (text(k), text(v))).collect(),
        other => return vec![text(other)],
    };
    let width = pairs.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    pairs.iter().map(|(name, value)| format!("  {name:width$}  {value}")).collect()
}

#[cfg(test)]
mod tests;
