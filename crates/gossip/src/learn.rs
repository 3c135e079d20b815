//! Hearing of others, and of oneself (SWIM 4.2).

use crate::state::Timer;
use crate::step::Handled;
use crate::suspicion::Suspicion;
use crate::watch::Watch;
use crate::{Config, Gossip, Ignored, Incarnation, Member, Message, Output, Rumor, Standing};
use alloc::vec::Vec;
use protocol::{Effects, Instant, Mutant, NodeId, NodeSet};

/// So many members are remembered: more than any cluster has, and no flood of inventions fills the memory.
const MOST: usize = 1 << 17;

impl Gossip {
    /// Takes in what is said of a member, if it overrides what is known; most of it is old news.
    pub(crate) fn hear(&mut self, now: Instant, rumor: Rumor, out: &mut Effects<Gossip>) {
        self.learn(now, rumor, out).ok();
    }

    fn learn(&mut self, now: Instant, rumor: Rumor, out: &mut Effects<Gossip>) -> Handled {
        let Rumor { node, member, by } = rumor;
        if member.meta.len() > Config::MAX_META {
            return Err(Ignored::Malformed);
        }
        if node == self.config.id {
            return self.hear_of_oneself(member.incarnation, member.standing, out);
        }
        if self.belong.as_ref().is_some_and(|nodes| !nodes.contains(node)) {
            return Err(Ignored::Stranger);
        }
        let watched = self.members.get(&node).is_some_and(|known| known.standing.may_live());
        let full = self.members.len() >= MOST;
        match self.members.get_mut(&node) {
            // Who remembers the dead longest must not remind the others for ever.
            None if !member.standing.may_live() => return Err(Ignored::Forgotten),
            None if full => return Err(Ignored::Busy),
            None => {
                self.members.insert(node, member);
            }
            Some(known) if member.overrides(known) => *known = member,
            Some(known) => {
                let same = known.incarnation == member.incarnation;
                if same && known.standing == Standing::Suspect && member.standing == known.standing
                {
                    return self.accuse(now, node, by);
                }
                return self.on_old_news(node, member.standing);
            }
        }
        if !self.joining {
            self.rumors.begin(node);
        }
        self.follow(now, (node, watched), by);
        self.seen(node, out);
        Ok(())
    }

    /// Whoever doubts a member that has contradicted since has missed that, and would give it up: it is news again.
    fn on_old_news(&mut self, node: NodeId, said: Standing) -> Handled {
        if said == Standing::Alive || self.members[&node].standing != Standing::Alive {
            return Err(Ignored::OldNews);
        }
        self.rumors.begin(node);
        Ok(())
    }

    /// One more accuser makes a suspicion more likely, and shorter.
    fn accuse(&mut self, now: Instant, node: NodeId, by: NodeId) -> Handled {
        let suspicion = self.suspicions.get_mut(&node).expect("it is suspected");
        if !self.config.detector.has_lifeguard() || !suspicion.accuse(by) {
            return Err(Ignored::OldNews);
        }
        self.rumors.begin(node);
        self.doubt_until(now, node);
        Ok(())
    }

    /// What is known of a member has changed: whom to watch, and what to wait for.
    pub(crate) fn follow(&mut self, now: Instant, (node, watched): (NodeId, bool), by: NodeId) {
        assert_ne!(node, self.config.id, "a member that watches itself");
        let standing = self.members[&node].standing;
        let suspected = standing == Standing::Suspect;
        if suspected {
            self.suspicions.insert(node, Suspicion::new(now, by));
            self.doubt_until(now, node);
        } else {
            self.suspicions.remove(&node);
            self.timers.set(Timer::Doubt(node), None);
        }
        let gone = !standing.may_live();
        // Who belongs is never forgotten, dead or not.
        let until = (gone && self.belong.is_none()).then_some(now + self.config.remember);
        self.timers.set(Timer::Forget(node), until);
        match (watched, gone) {
            (true, true) => self.unwatch(node),
            (false, false) => self.watch(now, node),
            _ => {}
        }
    }

    fn doubt_until(&mut self, now: Instant, node: NodeId) {
        let (members, interval) = (self.members.len(), self.config.interval);
        let ends =
            self.suspicions[&node].ends(members, interval, self.config.detector.has_lifeguard());
        let hasty = self.config.planted.is(Mutant::SuspectIsDead);
        self.timers.set(Timer::Doubt(node), Some(if hasty { now } else { ends.max(now) }));
    }

    /// A suspicion was not contradicted in time.
    pub(crate) fn on_doubt_over(&mut self, now: Instant, node: NodeId, out: &mut Effects<Gossip>) {
        let mut member = self.members[&node].clone();
        assert_eq!(member.standing, Standing::Suspect, "a deadline of nobody suspected");
        if self.config.planted.is(Mutant::NeverConfirm) {
            return self.timers.set(Timer::Doubt(node), Some(now + self.config.remember));
        }
        member.standing = Standing::Dead;
        self.hear(now, Rumor { node, member, by: self.config.id }, out);
        assert!(!self.suspicions.contains_key(&node), "dead overrides suspect");
    }

    /// The host says who belongs. Whoever is new is taken to live until it is found out that it does not: any claim of
    /// its own overrides this one.
    pub(crate) fn on_belong(&mut self, now: Instant, nodes: NodeSet) -> Handled {
        let me = self.config.id;
        let gone: Vec<NodeId> =
            self.members.keys().copied().filter(|id| *id != me && !nodes.contains(*id)).collect();
        for node in gone {
            self.dismiss(node);
        }
        let new: Vec<NodeId> =
            nodes.iter().filter(|node| !self.members.contains_key(node)).collect();
        for node in new {
            let (incarnation, standing) = (Incarnation::default(), Standing::Alive);
            self.members.insert(node, Member { incarnation, standing, meta: [].into() });
            self.watch(now, node);
        }
        self.joining = false;
        self.belong = Some(nodes);
        Ok(())
    }

    /// Nobody asks the dead but by chance (`pull`): after a partition both sides would be wrong for seconds.
    pub(crate) fn on_heard(&mut self, node: NodeId, out: &mut Effects<Gossip>) -> Handled {
        if self.members.get(&node).is_none_or(|known| known.standing != Standing::Dead) {
            return Err(Ignored::OldNews);
        }
        // No probe has this number: what counts is the news on the answer.
        self.send(node, (Message::Ping { number: u64::MAX }, [self.rumor(node)].into()), out);
        Ok(())
    }

    /// Somebody belongs no more.
    fn dismiss(&mut self, node: NodeId) {
        let known = self.members.remove(&node).expect("only who is known is dismissed");
        if known.standing.may_live() {
            self.unwatch(node);
        }
        self.suspicions.remove(&node);
        self.rumors.end(node);
        self.timers.set(Timer::Doubt(node), None);
        self.timers.set(Timer::Forget(node), None);
    }

    pub(crate) fn on_forget(&mut self, node: NodeId) {
        let known = self.members.remove(&node);
        assert!(known.is_some_and(|known| !known.standing.may_live()), "forgot somebody alive");
        self.rumors.end(node);
    }

    /// Somebody says something of this member. Whatever is not so, it contradicts: by a higher incarnation, which
    /// nobody else may raise.
    fn hear_of_oneself(
        &mut self,
        said: Incarnation,
        standing: Standing,
        out: &mut Effects<Gossip>,
    ) -> Handled {
        let me = self.config.id;
        let own = self.members.get_mut(&me).expect("a member knows itself");
        if said.life > own.incarnation.life {
            if !core::mem::replace(&mut self.outlived, true) {
                out.output_early(Output::Outlived { life: said.life });
            }
            return Err(Ignored::LaterLife);
        }
        let so = (said, standing) <= (own.incarnation, own.standing);
        if own.standing == Standing::Left || self.config.planted.is(Mutant::NeverRefute) {
            return Err(Ignored::OldNews);
        }
        if so {
            return self.on_old_news(me, standing);
        }
        if !self.config.planted.is(Mutant::RefuteWithoutRaise) {
            own.incarnation.raised = said.raised.saturating_add(1);
        }
        self.rumors.begin(me);
        if let Watch::Probe(probe) = &mut self.watch {
            // It was too slow to answer somebody.
            probe.health.worse(1);
        }
        Ok(())
    }

    /// Tells the host how a member is seen now.
    pub(crate) fn seen(&mut self, node: NodeId, out: &mut Effects<Gossip>) {
        let incarnation = self.members[&node].incarnation;
        let standing = self.standing(node).expect("it is known");
        // Early: a guess by nature.
        out.output_early(Output::Seen { node, incarnation, standing });
    }
}
