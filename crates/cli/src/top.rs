//! `atoll top`: what each partition has to do, everywhere in the cluster, and what could be done about it.

use crate::client::{Client, Fields, text};
use crate::login::Login;
use crate::membership::table;
use crate::{Failure, out};
use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::time::Duration;
use wire::resp::Reply;

/// Between two looks. Rates are those of five seconds.
const PAUSE: Duration = Duration::from_secs(2);
/// The terminal's words for "home" and "clear what follows".
const CLEAR: &str = "\x1b[H\x1b[J";

/// For one node of many.
const PATIENCE: Duration = Duration::from_secs(3);

/// `atoll top`
#[derive(Debug, clap::Args)]
pub(crate) struct Top {
    /// Any node's address for clients
    #[arg(long, default_value = "127.0.0.1:7001")]
    addr: String,
    #[command(flatten)]
    login: Login,
    /// Look once and end; so it is, too, where the output is no terminal
    #[arg(long)]
    once: bool,
}

/// One partition.
struct Row {
    rate: u64,
    cells: Vec<String>,
    advice: Option<String>,
}

pub(crate) fn run(args: &Top) -> Result<(), Failure> {
    let live = !args.once && std::io::stdout().is_terminal();
    loop {
        let lines = look(args)?;
        if live {
            out::line(format_args!("{CLEAR}{}", lines.join("\n")));
            std::thread::sleep(PAUSE);
        } else {
            lines.iter().for_each(|line| out::line(format_args!("{line}")));
            return Ok(());
        }
    }
}

/// Asks every node about the partitions that it leads, and those over quorums that its clients use.
fn look(args: &Top) -> Result<Vec<String>, Failure> {
    let login = &args.login;
    let Reply::Array(nodes) = Client::connect(&args.addr, login)?.ask(&["NODE", "LIST"])? else {
        return Err("the node answered NODE LIST with something else than a list".into());
    };
    let (mut rows, mut silent, mut unled) = (Vec::new(), Vec::new(), BTreeSet::new());
    for node in nodes {
        let node = Fields::of(node);
        let (name, address) = (node.text("node")?, node.text("client")?);
        let ask = || {
            let mut client = Client::within(&address, login, PATIENCE)?;
            let top = client.ask(&["KEYSPACE", "TOP"])?;
            client.ask(&["INFO", "atoll"]).iter().for_each(|it| unled.extend(held(&text(it))));
            Ok::<_, Failure>(top)
        };
        let asked = (!matches!(&*node.text("state")?, "silent" | "awaited" | "lost")).then(ask);
        match asked {
            Some(Ok(Reply::Array(partitions))) => {
                for partition in partitions {
                    rows.push(Row::of(&name, partition)?);
                }
            }
            _ => silent.push(format!("node {name} does not answer at {address}")),
        }
    }
    rows.iter().for_each(|row| _ = unled.remove(&row.cells[0]));
    let unled = unled.iter().map(|name| format!("{name}: no leader has answered"));
    Ok(lines(rows).into_iter().chain(unled).chain(silent).collect())
}

/// The partitions under Raft of which `INFO atoll` names a replica.
fn held(info: &str) -> Vec<String> {
    let names = info.lines().filter_map(|line| line.strip_prefix("keyspace_")?.split_once(':'));
    names.filter(|(name, _)| *name != "catalog").map(|(name, _)| name.to_owned()).collect()
}

impl Row {
    fn of(node: &str, partition: Reply) -> Result<Row, Failure> {
        let fields = Fields::of(partition);
        let (reads, writes) = (fields.number("reads")?, fields.number("writes")?);
        let advice = Some(fields.text("advice")?).filter(|advice| advice != "none");
        let hot = match fields.get("hot") {
            Ok(Reply::Map(keys)) => {
                let keys = keys.iter().take(3);
                let keys = keys.map(|(key, share)| format!("{} {} %", text(key), text(share)));
                keys.collect::<Vec<_>>().join(", ")
            }
            _ => String::new(),
        };
        let cells = vec![
            fields.text("partition")?,
            node.to_owned(),
            reads.to_string(),
            writes.to_string(),
            hot,
        ];
        Ok(Row { rate: reads + writes, cells, advice })
    }
}

/// The busiest first, and the advice below.
fn lines(mut rows: Vec<Row>) -> Vec<String> {
    rows.sort_by(|a, b| b.rate.cmp(&a.rate).then(a.cells.cmp(&b.cells)));
    let heads = ["partition", "node", "reads/s", "writes/s", "hot keys"];
    let mut cells = vec![heads.map(str::to_owned).to_vec()];
    cells.extend(rows.iter().map(|row| row.cells.clone()));
    let advice = rows.iter().filter_map(|row| {
        let advice = row.advice.as_ref()?;
        Some(format!("{}: {advice}", row.cells[0]))
    });
    table(&cells).into_iter().chain(advice).map(|line| harmless(&line)).collect()
}

/// Keys are the clients' choice, and a terminal does what control characters say.
fn harmless(line: &str) -> String {
    line.chars()
        .map(|it| if it.is_control() { it.escape_default().collect() } else { String::from(it) })
        .collect()
}

#[cfg(test)]
mod tests;
