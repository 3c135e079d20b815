//! Directed links. A link keeps the order of what it carries, as a connection does, except where reordering is
//! drawn; what a cut or a clog meets is lost or held back. A narrow one takes its time over each byte.

use crate::NetConfig;
use crate::config::MILLION;
use crate::trace::Loss;
use crate::world::Packet;
use std::collections::{BTreeMap, VecDeque};
use stdx::{Duration, Instant, NodeId, Prng};

/// A node is told of so many of its links: among thousands that gossip, it would cost more than their turns.
const TOLD: usize = 8;
/// A narrow link takes no more while it has work for so long, as a server's queue is bounded.
const LONGEST: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) config: NetConfig,
    pub(crate) cut: bool,
    pub(crate) clogged: bool,
    /// Arrives when the link is released or healed.
    pub(crate) held: Vec<Packet>,
    /// What its sender is told of it.
    bytes: protocol::Link,
    /// Bytes a second, if it is narrow.
    rate: Option<u64>,
    /// Of each message that waits for it: when it has left, and how many bytes were queued before it.
    leaving: VecDeque<(Instant, u64)>,
    /// When the last message that keeps its order arrives.
    last: Instant,
    /// Numbers what is sent, to notice reordering.
    sent: u64,
    /// The highest number delivered.
    seen: u64,
    /// Its own, so that what one link carries shifts nothing on another.
    prng: Prng,
}

impl Link {
    pub(crate) fn narrow(&mut self, rate: u64) {
        self.rate = Some(rate.max(1));
    }

    /// How much has left by now.
    fn carried(&mut self, now: Instant) -> u64 {
        while self.leaving.pop_front_if(|(at, _)| *at <= now).is_some() {}
        self.leaving.front().map_or(self.bytes.queued, |(_, before)| *before)
    }

    /// Takes a message, unless it is full: when it has left.
    fn queue(&mut self, now: Instant, bytes: u64) -> Option<Instant> {
        self.carried(now);
        let free = self.leaving.back().map_or(now, |(at, _)| *at);
        if free.since(now) > LONGEST {
            return None;
        }
        let left = free + Duration::from_micros(self.rate.map_or(0, |rate| bytes * MILLION / rate));
        if left > now {
            self.leaving.push_back((left, self.bytes.queued));
        }
        self.bytes.queued += bytes;
        Some(left)
    }
}

/// When the copies of one message arrive.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Lost(Loss),
    Once(Instant),
    Twice(Instant, Instant),
}

#[derive(Debug)]
pub(crate) struct Network {
    /// By sender and receiver, those that were ever used: among thousands of nodes that gossip most never are.
    links: Vec<BTreeMap<usize, Link>>,
    /// What one is like at first, now.
    usual: NetConfig,
    prng: Prng,
    most_held: usize,
}

impl Network {
    pub(crate) fn new(nodes: usize, config: NetConfig, most_held: usize, prng: &Prng) -> Network {
        let links = (0..nodes).map(|_| BTreeMap::new()).collect();
        Network { links, usual: config, prng: prng.clone(), most_held }
    }

    pub(crate) fn link(&mut self, from: usize, to: usize) -> &mut Link {
        let nodes = self.links.len();
        assert!(from < nodes && to < nodes, "no link {from} to {to}");
        self.links[from].entry(to).or_insert_with(|| Link {
            config: self.usual,
            cut: false,
            clogged: false,
            held: Vec::new(),
            bytes: protocol::Link::default(),
            rate: None,
            leaving: VecDeque::new(),
            last: Instant(0),
            sent: 0,
            seen: 0,
            prng: self.prng.fork((from * nodes + to) as u64),
        })
    }

    /// How far the links of a node have come. One that is neither clogged nor narrow carries all at once.
    pub(crate) fn progress(
        &mut self,
        from: usize,
        now: Instant,
    ) -> impl Iterator<Item = (NodeId, protocol::Link)> {
        self.links[from].iter_mut().take(TOLD).map(move |(to, link)| {
            if !link.clogged {
                link.bytes.carried = link.carried(now);
            }
            (NodeId(*to as u64 + 1), link.bytes)
        })
    }

    /// Changes what all links are like, those not used yet included.
    pub(crate) fn each(&mut self, change: impl Fn(&mut NetConfig)) {
        change(&mut self.usual);
        self.links
            .iter_mut()
            .flat_map(BTreeMap::values_mut)
            .for_each(|link| change(&mut link.config));
    }

    /// No link is cut, clogged or narrow any more; those that held something back, in order.
    pub(crate) fn open(&mut self) -> Vec<(usize, usize)> {
        let mut held = Vec::new();
        for (from, links) in self.links.iter_mut().enumerate() {
            for (to, link) in links {
                (link.cut, link.clogged, link.rate) = (false, false, None);
                if !link.held.is_empty() {
                    held.push((from, *to));
                }
            }
        }
        held
    }

    /// Numbers a message and draws its fate.
    pub(crate) fn send(&mut self, from: usize, to: usize, now: Instant, bytes: u64) -> (u64, Fate) {
        assert_ne!(from, to, "self-sends never touch the network");
        let link = self.link(from, to);
        link.sent += 1;
        let chance = |prng: &mut Prng, ppm: u64| ppm > 0 && prng.chance(ppm, MILLION);
        if chance(&mut link.prng, link.config.loss_ppm) {
            return (link.sent, Fate::Lost(Loss::Chance));
        }
        let Some(left) = link.queue(now, bytes) else {
            return (link.sent, Fate::Lost(Loss::HeldTooMany));
        };
        let prng = &mut link.prng;
        let mut at = left + link.config.delay.draw(prng);
        if !chance(prng, link.config.reorder_ppm) {
            at = at.max(link.last);
            link.last = at;
        }
        if chance(prng, link.config.duplicate_ppm) {
            let again = left + link.config.delay.draw(prng);
            return (link.sent, Fate::Twice(at, again));
        }
        (link.sent, Fate::Once(at))
    }

    /// Whether a message that a cut, a crash or a restart has met arrives all the same.
    pub(crate) fn late(&mut self, from: usize, to: usize) -> bool {
        let link = self.link(from, to);
        let ppm = link.config.late_ppm;
        ppm > 0 && link.prng.chance(ppm, MILLION)
    }

    pub(crate) fn coin(&mut self, from: usize, to: usize) -> bool {
        self.link(from, to).prng.chance(1, 2)
    }

    /// Notes an arrival; true if a later message came before it.
    pub(crate) fn arrived(&mut self, from: usize, to: usize, number: u64) -> bool {
        let link = self.link(from, to);
        let overtaken = number < link.seen;
        link.seen = link.seen.max(number);
        overtaken
    }

    /// Keeps a message for later; gives it back if the link holds too many.
    pub(crate) fn hold(&mut self, packet: Packet) -> Result<(), Packet> {
        let most = self.most_held;
        let link = self.link(packet.from, packet.to);
        if link.held.len() >= most {
            return Err(packet);
        }
        link.held.push(packet);
        Ok(())
    }
}
