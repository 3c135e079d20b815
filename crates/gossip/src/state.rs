//! The state of one member, and what must always hold of it.

use crate::rumors::{self, Rumors};
use crate::suspicion::Suspicion;
use crate::watch::Watch;
use crate::{Config, Detector, Incarnation, Member, Message, Output, Packet, Rumor, Standing};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt;
use protocol::{Effects, Instant, Mutant, NodeId, NodeSet, Prng};
use stdx::Timers;

/// After so many steps all is looked at, not only what is cheap ...
const DEEP_EVERY: u64 = 256;
/// ... and after so many for each member: else a step among a thousand costs what a look at several of them does.
const DEEP_EVERY_EACH: u64 = 16;

/// One member.
#[derive(Clone, Debug)]
pub struct Gossip {
    pub(crate) config: Config,
    pub(crate) prng: Prng,
    /// All that are known, itself included.
    pub(crate) members: BTreeMap<NodeId, Member>,
    /// Of those suspected, by whom and since when.
    pub(crate) suspicions: BTreeMap<NodeId, Suspicion>,
    pub(crate) rumors: Rumors,
    pub(crate) watch: Watch,
    pub(crate) timers: Timers<Timer>,
    /// Who may be known, if that is not for the members to say.
    pub(crate) belong: Option<NodeSet>,
    /// It has not seen a whole list yet: what it learns is news to nobody else.
    pub(crate) joining: bool,
    /// It leaves, and has news of that to tell.
    pub(crate) leaving: bool,
    /// It has told its host that it must not go on.
    pub(crate) outlived: bool,
    pub(crate) ignored: Option<Ignored>,
    pub(crate) steps: u64,
}

/// What a member waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Timer {
    /// The next heartbeats, or the next probe.
    Round,
    /// The answer to a ping.
    Answer,
    /// The answer to somebody else's.
    Relay(u64),
    /// The next look at somebody's list.
    Pull,
    /// A heartbeat.
    Silence(NodeId),
    /// Somebody's contradiction.
    Doubt(NodeId),
    /// That nobody talks of somebody gone any more.
    Forget(NodeId),
}

/// Why an input changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ignored {
    /// It comes from another cluster.
    OtherCluster,
    /// Its sender has started again since.
    EarlierLife,
    /// Somebody has seen a later life of this member than this one.
    LaterLife,
    /// It says nothing new.
    OldNews,
    /// It is about somebody gone whom nobody remembers.
    Forgotten,
    /// Its sender is not known yet.
    Stranger,
    /// It answers a question that nobody asks any more.
    LateAnswer,
    /// Its sender watches by another detector.
    OtherDetector,
    /// Too much is done for others already.
    Busy,
    /// No honest member sends it.
    Malformed,
    /// Nothing is due.
    EarlyDeadline,
}

impl fmt::Display for Ignored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Ignored::OtherCluster => "it comes from another cluster",
            Ignored::EarlierLife => "its sender has started again since",
            Ignored::LaterLife => "a later life of this member was seen",
            Ignored::OldNews => "it is old news",
            Ignored::Forgotten => "it is about somebody gone and forgotten",
            Ignored::Stranger => "its sender is not known yet",
            Ignored::LateAnswer => "nobody waits for this answer",
            Ignored::OtherDetector => "its sender watches by another detector",
            Ignored::Busy => "too much is done for others already",
            Ignored::Malformed => "no honest member sends it",
            Ignored::EarlyDeadline => "nothing is due",
        })
    }
}

impl Gossip {
    pub(crate) fn new(mut config: Config, now: Instant, prng: Prng) -> Gossip {
        assert!(config.life > 0, "a member without a life");
        assert!(config.meta.len() <= Config::MAX_META, "{} bytes of meta", config.meta.len());
        assert!(!config.interval.is_zero(), "no time between two rounds");
        if let Detector::Swim(swim) = &config.detector {
            assert!(swim.timeout * 2 <= config.interval, "no time for helpers");
        }
        let me = config.id;
        let life = if config.planted.is(Mutant::ForgetLife) { 1 } else { config.life };
        let alive = |life, meta: &stdx::Bytes| Member {
            incarnation: Incarnation { life, raised: 0 },
            standing: Standing::Alive,
            meta: meta.clone(),
        };
        // Who is as the founders know each other has nothing to tell.
        let founder = config.founders.contains(me) && life == 1 && config.meta.is_empty();
        // The list is not needed again, and long in a large cluster.
        let founders = core::mem::take(&mut config.founders);
        let nothing = stdx::Bytes::from([]);
        let mut members: BTreeMap<NodeId, Member> =
            founders.iter().map(|node| (node, alive(1, &nothing))).collect();
        members.insert(me, alive(life, &config.meta));
        let mut gossip = Gossip {
            members,
            suspicions: BTreeMap::new(),
            rumors: Rumors::default(),
            watch: Watch::new(&config),
            timers: Timers::default(),
            belong: None,
            joining: founders.is_empty(),
            leaving: false,
            outlived: false,
            ignored: None,
            steps: 0,
            prng,
            config,
        };
        founders.iter().filter(|node| *node != me).for_each(|node| gossip.watch(now, node));
        if !founder {
            gossip.rumors.begin(me);
        }
        // Not all at the same time.
        let interval = gossip.config.interval;
        let round = gossip.prng.span(stdx::Duration::ZERO, interval);
        gossip.timers.set(Timer::Round, Some(now + round));
        let pull = if gossip.has_joined() { gossip.config.pull } else { interval / 10 };
        let pull = gossip.prng.span(stdx::Duration::ZERO, pull);
        gossip.timers.set(Timer::Pull, Some(now + pull));
        gossip
    }

    /// All known members, itself included, with what all say of them.
    pub fn members(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.members.iter().map(|(node, member)| (*node, member))
    }

    /// What is known of a member.
    pub fn member(&self, node: NodeId) -> Option<&Member> {
        self.members.get(&node)
    }

    /// How many members it still has news of.
    pub fn news(&self) -> usize {
        self.rumors.len()
    }

    /// Why the last input changed nothing, if it did not.
    pub fn ignored(&self) -> Option<Ignored> {
        self.ignored
    }

    pub(crate) fn rumor(&self, node: NodeId) -> Rumor {
        let member = self.members[&node].clone();
        let by = self.suspicions.get(&node).map_or(self.config.id, |suspicion| suspicion.newest);
        Rumor { node, member, by }
    }

    /// Sends a message, and the news that rides along. First what the receiver must contradict, if there is something
    /// (Lifeguard IV.C, the buddy system, goes for suspicions; without that much it goes for deaths): it is the sooner
    /// contradicted. A question for the list tells who asks.
    pub(crate) fn say(&mut self, to: NodeId, message: Message, out: &mut Effects<Gossip>) {
        let me = self.config.id;
        let mut rumors: Vec<Rumor> = Vec::new();
        let least =
            if self.config.detector.has_lifeguard() { Standing::Suspect } else { Standing::Dead };
        if self.members.get(&to).is_some_and(|member| member.standing >= least) {
            rumors.push(self.rumor(to));
        }
        if matches!(message, Message::Pull { .. }) {
            rumors.push(self.rumor(me));
        }
        let limit = rumors::limit(self.members.len());
        let limit = if self.config.planted.is(Mutant::TellForever) { u32::MAX } else { limit };
        let picked = self.rumors.pick(rumors::MOST, limit);
        let said = rumors.iter().map(|rumor| rumor.node).collect::<Vec<_>>();
        let more = picked.into_iter().filter(|node| !said.contains(node));
        rumors.extend(more.map(|node| self.rumor(node)));
        self.send(to, (message, rumors), out);
    }

    /// Sends a message with just this news.
    pub(crate) fn send(
        &mut self,
        to: NodeId,
        (message, rumors): (Message, Vec<Rumor>),
        out: &mut Effects<Gossip>,
    ) {
        let me = self.config.id;
        assert_ne!(to, me, "a word to oneself");
        assert!(rumors.len() <= rumors::MOST + 2, "{} rumors in a packet", rumors.len());
        let (cluster, incarnation) = (self.config.cluster, self.members[&me].incarnation);
        // Early: nothing here rests on this node's disk but its life, which is durable since before the start.
        out.send_early(to, Packet { message, cluster, incarnation, rumors });
        if self.leaving && !self.rumors.contains(me) {
            self.leaving = false;
            out.output_early(Output::Told);
        }
    }

    pub(crate) fn assert_invariants(&self) {
        let own = self.members.get(&self.config.id).expect("a member knows itself");
        assert!(matches!(own.standing, Standing::Alive | Standing::Left), "it doubts itself");
        assert!(self.rumors.len() <= self.members.len(), "news of nobody");
        assert!(self.watch.len() < self.members.len(), "it watches itself, or nobody");
        if let Watch::Probe(probe) = &self.watch {
            probe.check();
        }
        let deep = DEEP_EVERY.max(DEEP_EVERY_EACH * self.members.len() as u64);
        if self.steps.is_multiple_of(deep) {
            self.assert_deep();
        }
    }

    fn assert_deep(&self) {
        assert!(self.timers.get(Timer::Round).is_some(), "it has stopped watching");
        assert!(self.timers.get(Timer::Pull).is_some(), "it has stopped asking who is there");
        self.rumors.check();
        let limit = rumors::limit(self.members.len());
        for (node, told) in self.rumors.iter() {
            assert!(self.members.contains_key(&node), "news of {node}, whom nobody knows");
            // The list may have shrunk since.
            assert!(told < limit + 64, "{node} is talked of for ever");
        }
        for (node, member) in &self.members {
            let suspected = member.standing == Standing::Suspect;
            assert_eq!(suspected, self.suspicions.contains_key(node), "{node}: nobody accuses");
            let ends = self.timers.get(Timer::Doubt(*node)).is_some();
            assert_eq!(suspected, ends, "{node}: a suspicion that never ends");
        }
        self.suspicions.values().for_each(Suspicion::check);
        let may_live = self.members.values().filter(|member| member.standing.may_live()).count();
        let left = usize::from(self.members[&self.config.id].standing == Standing::Left);
        assert_eq!(self.watch.len() + 1, may_live + left, "it does not watch all who may live");
        if let Watch::Listen(heard) = &self.watch {
            for (node, heard) in heard {
                heard.ear.check();
                let set = self.timers.get(Timer::Silence(*node));
                assert_eq!(set, heard.look, "{node}: silence that is not noticed");
                assert_eq!(heard.look.is_none(), heard.down, "{node}: nobody looks");
            }
        }
    }
}
