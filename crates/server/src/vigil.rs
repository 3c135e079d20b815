//! Warnings of states that no single event brings about. They are looked at now and then, so one that comes and goes
//! with every write does not flood the log.

use crate::served::Served;
use crate::shard::Shard;
use node::Vitals;
use std::collections::BTreeSet;
use std::rc::Rc;
use stdx::{Duration, NodeId};
use tracing::{error, warn};

const INTERVAL: Duration = Duration::from_secs(3);

/// What the operator was told last.
#[derive(Debug, Default)]
struct Told {
    silent: BTreeSet<NodeId>,
    is_full: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum News {
    Silent(NodeId),
    Back(NodeId),
    Full,
    Room,
}

impl Told {
    fn news(&mut self, vitals: &Vitals) -> Vec<News> {
        let changed = |&(node, answers)| match answers {
            true => self.silent.remove(&node).then_some(News::Back(node)),
            false => self.silent.insert(node).then_some(News::Silent(node)),
        };
        let mut news: Vec<News> = vitals.answering.iter().filter_map(changed).collect();
        // A cache whose keys expire stays at its ceiling for good.
        let margin = if self.is_full { vitals.memory_limit / 20 } else { 0 };
        let is_full = vitals.memory_limit > 0 && vitals.memory_used > vitals.memory_limit - margin;
        if std::mem::replace(&mut self.is_full, is_full) != is_full {
            news.push(if is_full { News::Full } else { News::Room });
        }
        news
    }
}

/// For as long as the node runs.
pub(crate) async fn run<P: Served>(shard: Rc<Shard<P>>) {
    let mut told = Told::default();
    loop {
        tokio::time::sleep(INTERVAL).await;
        let vitals = shard.look(P::vitals);
        let (used, limit) = (vitals.memory_used, vitals.memory_limit);
        for news in told.news(&vitals) {
            match news {
                News::Silent(peer) => warn!(%peer, "peer is silent"),
                News::Back(peer) => warn!(%peer, "peer answers again"),
                News::Full => error!(used, limit, "memory is full: delete keys, or raise `memory`"),
                News::Room => warn!(used, limit, "memory has room again"),
            }
        }
    }
}

#[cfg(test)]
mod tests;
