//! The budget of a request: three nodes of the product in one process and one thread, with the codecs of the wire and
//! of the log between them, and the system calls of a server. Same inputs, same steps: allocations are exact, times are
//! those of the machine at hand.
//!
//! `budget [ROUNDS]`: 50 connections, each with 16 (then 1) commands under way; prints a table of Markdown.
//! `budget groups`: what an idle group holds, and what a leader sends to two and to six followers.

mod cluster;
mod count;
mod groups;
mod kernel;
mod meter;

use cluster::Cluster;
use meter::Spent;

#[global_allocator]
static ALLOCATOR: count::Counting = count::Counting;

const CONNECTIONS: u64 = 50;
/// Rounds before the first that counts: the table has its keys and the buffers their size by then.
const WARM: u64 = 600;

fn main() {
    if std::env::args().nth(1).is_some_and(|word| word == "groups") {
        return groups::run();
    }
    let rounds = std::env::args().nth(1).and_then(|text| text.parse().ok()).unwrap_or(2000);
    let loads = [(true, 16), (true, 1), (false, 16), (false, 1)];
    let name = |(set, pipeline)| format!("{} -P {pipeline}", if set { "SET" } else { "GET" });
    println!("| phase | {} |\n|{}", loads.map(name).join(" | "), " --- |".repeat(loads.len() + 1));
    let columns = loads.map(|(set, pipeline)| column(set, pipeline, rounds));
    for (row, phase) in meter::NAMES.iter().chain(&["**all**"]).enumerate() {
        println!("| {phase} | {} |", columns.each_ref().map(|it| it[row].as_str()).join(" | "));
    }
}

/// Microseconds and allocations of a command in each phase, and in all.
fn column(set: bool, pipeline: u64, rounds: u64) -> Vec<String> {
    let mut cluster = Cluster::new(CONNECTIONS);
    // Reads find what writes left.
    (0..WARM).for_each(|_| cluster.round(true, 16));
    cluster.kernel = Some(kernel::Kernel::new().expect("a socket and a file"));
    (0..WARM / 4).for_each(|_| cluster.round(set, pipeline));
    meter::take();
    (0..rounds).for_each(|_| cluster.round(set, pipeline));
    let mut phases = meter::take();
    let sum = |of: fn(&Spent) -> u64| phases.iter().map(of).sum();
    phases.push(Spent { nanos: sum(|it| it.nanos), allocations: sum(|it| it.allocations) });
    let each = |count: u64| count as f64 / (rounds * CONNECTIONS * pipeline) as f64;
    let cell = |it: &Spent| format!("{:.2} ({:.1})", each(it.nanos) / 1e3, each(it.allocations));
    phases.iter().map(cell).collect()
}
