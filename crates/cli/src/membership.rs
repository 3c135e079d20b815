//! `atoll node`: what a Redis client says as NODE, with answers for people; and a node that joins.

use crate::args::{How, NodeVerb, Nodes};
use crate::client::{Client, Fields, text};
use crate::config::Begin;
use crate::{Failure, out, serve};
use wire::resp::Reply;

pub(crate) fn run(args: &Nodes) -> Result<(), Failure> {
    let client = || Client::connect(&args.addr, &args.login);
    match &args.verb {
        NodeVerb::Join { seed, serve } if args.login.names_user() => {
            serve::run(serve, Begin::Join(seed), Some(&args.login))
        }
        NodeVerb::Bootstrap { .. } | NodeVerb::Join { .. } if args.login.is_given() => {
            Err("a node has the password of `default` in its configuration (`requirepass`); \
                 one that joins may name another with --user"
                .into())
        }
        NodeVerb::Join { seed, serve } => serve::run(serve, Begin::Join(seed), None),
        NodeVerb::Bootstrap { serve } => serve::run(serve, Begin::Bootstrap, None),
        NodeVerb::List => list(&mut client()?),
        NodeVerb::Decommission { node, how } => {
            change(&mut client()?, &["DECOMMISSION", &node.to_string()], *how)
        }
        NodeVerb::Leave { dry_run } => change(&mut client()?, &["LEAVE"], only(*dry_run)),
        NodeVerb::Replace { node, by, dry_run } => {
            let words = ["REPLACE", &node.to_string(), "BY", &by.to_string()];
            change(&mut client()?, &words, only(*dry_run))
        }
        NodeVerb::Weight { node, weight, dry_run } => {
            let words = ["WEIGHT", &node.to_string(), &weight.to_string()];
            change(&mut client()?, &words, only(*dry_run))
        }
        NodeVerb::Rebalance { how } => change(&mut client()?, &["REBALANCE"], *how),
    }
}

fn only(dry_run: bool) -> How {
    How { dry_run, cancel: false }
}

/// What is asked of the nodes, and what follows from it.
fn change(client: &mut Client, words: &[&str], how: How) -> Result<(), Failure> {
    let words = [&["NODE"], words].concat();
    if !how.cancel {
        planned(client, &[&words[..], &["DRYRUN"]].concat())?;
    }
    if !how.dry_run {
        let more = if how.cancel { &["CANCEL"][..] } else { &[] };
        let said = client.ask(&[&words[..], more].concat())?;
        out::line(format_args!("{}", text(&said)));
    }
    Ok(())
}

/// What would be moved, as `words` asks: keyspaces, from which nodes to which, and how many bytes each new replica
/// fetches.
pub(crate) fn planned(client: &mut Client, words: &[&str]) -> Result<(), Failure> {
    let Reply::Array(moves) = client.ask(words)? else {
        return Err("the node answered with something else than a plan".into());
    };
    for keyspace in moves {
        if let Reply::Simple(more) = keyspace {
            out::line(format_args!("  {more}"));
            continue;
        }
        let fields = Fields::of(keyspace);
        let [name, from, to] = ["keyspace", "from", "to"].map(|name| fields.text(name));
        let (name, from, to) = (name?, from?, to?);
        let fetches = to.split(' ').any(|node| from.split(' ').all(|it| it != node));
        let bytes = match fields.number("bytes") {
            _ if !fetches => None,
            Ok(bytes) => Some(bytes),
            Err(_) => held(client, &name, &from, &to),
        };
        let bytes = bytes.map_or(String::new(), |bytes| format!(" ({bytes} bytes)"));
        out::line(format_args!("  {name}  {from} -> {to}{bytes}"));
    }
    Ok(())
}

/// A node knows how large its own replicas are: of others, the first that answers among those that hold them is asked.
fn held(client: &mut Client, name: &str, from: &str, to: &str) -> Option<u64> {
    let Ok(Reply::Array(nodes)) = client.ask(&["NODE", "LIST"]) else { return None };
    let to = to.replace(' ', ",");
    let words = ["KEYSPACE", "MOVE", name, "TO", &to, "DRYRUN"];
    let holders = nodes.into_iter().map(Fields::of);
    let mut holders = holders
        .filter(|node| node.text("node").is_ok_and(|node| from.split(' ').any(|it| it == node)));
    holders.find_map(|node| {
        let mut holder = client.beside(&node.text("client").ok()?).ok()?;
        let Reply::Array(rows) = holder.ask(&words).ok()? else { return None };
        Fields::of(rows.into_iter().next()?).number("bytes").ok()
    })
}

const COLUMNS: [&str; 9] =
    ["node", "state", "replicas", "catalog", "client", "peer", "bytes", "weight", "zone"];

fn list(client: &mut Client) -> Result<(), Failure> {
    let Reply::Array(nodes) = client.ask(&["NODE", "LIST"])? else {
        return Err("the node answered NODE LIST with something else than a list".into());
    };
    let mut rows = vec![COLUMNS.map(str::to_owned).to_vec()];
    for node in nodes {
        let fields = Fields::of(node);
        rows.push(COLUMNS.iter().map(|name| fields.text(name)).collect::<Result<_, _>>()?);
    }
    table(&rows).iter().for_each(|line| out::line(format_args!("{line}")));
    let info = text(&client.ask(&["INFO", "atoll"])?);
    if let Some(id) = info.lines().find_map(|line| line.strip_prefix("cluster_id:")) {
        out::note(format_args!("id of the cluster: {id}"));
    }
    Ok(())
}

/// Columns as wide as they must be.
pub(crate) fn table(rows: &[Vec<String>]) -> Vec<String> {
    let width = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..rows[0].len()).map(width).collect();
    let line = |row: &Vec<String>| {
        let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}"));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}
