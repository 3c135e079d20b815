//! INFO: what Redis clients and tools look for, and what an operator of this node wants to know.

use super::Conn;
use super::local::REDIS_VERSION;
use crate::state::Node;
use alloc::collections::BTreeMap;
use core::fmt::Write;
use stdx::Now;
use wire::resp::Args;

const SECTIONS: [&str; 12] = [
    "server",
    "clients",
    "memory",
    "persistence",
    "stats",
    "replication",
    "commandstats",
    "latencystats",
    "errorstats",
    "cluster",
    "keyspace",
    "atoll",
];

impl Node {
    /// The sections asked for, or all.
    pub(crate) fn info(&self, now: Now, args: &Args) -> String {
        let asked = |word: &str| (1..args.len()).any(|i| args.is(i, word));
        let all = asked("all") || asked("everything");
        let usual = all || args.len() == 1 || asked("default");
        let mut text = String::new();
        for section in SECTIONS {
            let rare = ["commandstats", "latencystats"].contains(&section);
            if all || usual && !rare || asked(section) {
                if !text.is_empty() {
                    text.push_str("\r\n");
                }
                let mut title = section.to_string();
                title[..1].make_ascii_uppercase();
                let _ = write!(text, "# {title}\r\n");
                let stats = &self.gateway.stats;
                match section {
                    "commandstats" => stats.command_rows(&mut text),
                    "latencystats" => stats.latency_rows(&self.shown_percentiles(), &mut text),
                    "errorstats" => stats.error_rows(&mut text),
                    _ => self.section(section, now, &mut text),
                }
            }
        }
        text
    }

    fn section(&self, section: &str, now: Now, text: &mut String) {
        let mut row = |name: &str, value: &dyn core::fmt::Display| {
            let _ = write!(text, "{name}:{value}\r\n");
        };
        let counters = &self.gateway.counters;
        match section {
            "server" => {
                let up = now.wall.0.saturating_sub(self.config.started.0) / 1_000_000;
                row("redis_version", &REDIS_VERSION);
                row("redis_mode", &self.mode());
                row("atoll_version", &self.config.version);
                row("arch_bits", &64);
                row("run_id", &format!("{:024x}{:016x}", self.identity.disk, self.identity.life));
                row("server_time_usec", &now.wall.0);
                row("uptime_in_seconds", &up);
                row("uptime_in_days", &(up / 86_400));
            }
            "clients" => {
                row("connected_clients", &self.gateway.conns.len());
                let waits = self.gateway.ops.values().filter(|op| op.waits).count();
                let pause = self.gateway.pause;
                let held = self.gateway.conns.values().filter(|conn| {
                    let next = conn.queue.front().filter(|_| conn.busy.is_none());
                    let held = next.zip(pause);
                    held.is_some_and(|(args, pause)| pause.holds(args, conn.multi.as_ref()))
                });
                row("blocked_clients", &(waits + held.count()));
                let tracking = |conn: &&Conn| conn.tracking.is_some();
                row("tracking_clients", &self.gateway.conns.values().filter(tracking).count());
            }
            "memory" => {
                row("used_memory", &self.used);
                row("used_memory_human", &format!("{:.2}M", self.used as f64 / f64::from(1 << 20)));
                row("maxmemory", &self.config.tables.memory);
                row("maxmemory_policy", &"noeviction");
                row("number_of_cached_scripts", &self.gateway.scripts.len());
            }
            "persistence" => {
                row("loading", &0);
                row("aof_enabled", &1);
                row("rdb_bgsave_in_progress", &0);
            }
            "stats" => {
                row("total_connections_received", &counters.connections);
                row("total_commands_processed", &counters.commands);
                row("total_error_replies", &self.gateway.stats.refusals);
                self.tracking_rows(&mut row);
                row("atoll_requests_forwarded", &counters.forwarded);
                row("atoll_errors_no_quorum", &counters.no_quorum);
                row("atoll_errors_unknown_outcome", &counters.unknown);
                row("atoll_clock_ahead_ms", &self.clocks.off.map_or(0, |micros| micros / 1000));
                row("atoll_clock_faster_ppm", &self.rates.off.unwrap_or(0));
            }
            "replication" => {
                row("role", &"master");
                row("connected_slaves", &0);
                row("master_replid", &format!("{:040x}", self.identity.cluster));
                row("master_repl_offset", &0);
            }
            "cluster" => row("cluster_enabled", &u8::from(self.config.clients.cluster_mode)),
            "keyspace" => self.keyspace_rows(&mut row),
            _ => self.atoll_rows(now, &mut row),
        }
    }

    /// `db0` is `default`; numbered keyspaces keep their number; others appear under their name.
    fn keyspace_rows(&self, row: &mut dyn FnMut(&str, &dyn core::fmt::Display)) {
        let mut counts: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
        for group in self.groups.values() {
            let Some(keys) = group.machine.keys() else { continue };
            // All partitions of a keyspace that are here.
            let name = group.info.keyspace.name.split('/').next().unwrap_or_default();
            let counted = counts.entry(if name == "default" { "db0" } else { name }).or_default();
            *counted = (counted.0 + keys.db.len(), counted.1 + keys.db.expiring());
        }
        for (name, (count, expires)) in counts.into_iter().filter(|(_, (count, _))| *count > 0) {
            row(name, &format!("keys={count},expires={expires},avg_ttl=0"));
        }
    }

    fn atoll_rows(&self, now: Now, row: &mut dyn FnMut(&str, &dyn core::fmt::Display)) {
        row("cluster", &self.config.cluster);
        row("node", &self.identity.node);
        row("life", &self.identity.life);
        row("catalog_epoch", &self.catalog().epoch);
        row("election_timeout_ms", &self.config.election.0.as_millis());
        row("lease_bound_ms", &self.timeouts.shared(&self.config).as_millis());
        row("feature_level", &self.level);
        row("feature_level_spoken", &self.config.level);
        if let Some((shortage, bytes)) = self.headroom() {
            row("disk_shortage", &(shortage as u8));
            row("disk_headroom", &bytes);
        }
        if let Some(id) = self.cluster.nodes.cluster() {
            row("cluster_id", &format!("{id:016x}"));
        }
        for (node, registered) in self.cluster.nodes.iter() {
            row(&format!("member_{node}"), &registered.address.client);
        }
        for peer in self.peers_heard(now) {
            let (phi, silence) = (peer.suspicion, peer.silence.as_millis());
            let via = peer.via.map_or(String::new(), |via| format!(",via={via}"));
            row(
                &format!("peer_{}", peer.node),
                &format!("suspicion={phi:.2},silent_ms={silence}{via}"),
            );
        }
        for group in self.groups.values() {
            let (heard, of, needs) = group.quorum(now);
            let leader = group.leader_node().map_or("none".into(), |node| node.to_string());
            row(
                &format!("keyspace_{}", group.info.keyspace.name),
                &format!(
                    "group={},term={},leader={leader},applied={},heard={heard}/{of},needs={needs}",
                    group.info.group,
                    group.raft.term(),
                    group.machine.applied()
                ),
            );
        }
    }
}
