//! SWIM's failure detector (SWIM 3.1): in each period this member asks one other whether it lives; if no answer comes
//! in time, it asks some others to try; if none comes until the period ends, the other is suspected.

use crate::detour::{Detour, MOST_OPEN};
use crate::health::Health;
use crate::state::Timer;
use crate::step::Handled;
use crate::watch::Watch;
use crate::{Gossip, Ignored, Message, Rumor, Standing, Swim};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use protocol::{Effects, Instant, Mutant, NodeId, Prng};
use stdx::Duration;

/// So many questions are asked for others at a time.
const MOST_RELAYS: usize = 256;
/// After its `Nack`, a helper passes an answer on for so many periods: that may show a way (`detour`).
const LINGERS: u32 = 16;

/// Whom this member asks.
#[derive(Clone, Debug)]
pub(crate) struct Probe {
    pub(crate) swim: Swim,
    /// All others who may live, in the order in which they are asked: each once before anyone is asked again, so that
    /// nobody is overlooked for more than two rounds (SWIM 4.3).
    pub(crate) order: Vec<NodeId>,
    next: usize,
    /// This period's question, until it is answered.
    asked: Option<Asked>,
    /// Names the last question. Each life has its own: an answer to an earlier one's is not taken for one to this
    /// one's.
    number: u64,
    /// Questions asked for others.
    pub(crate) relays: BTreeMap<u64, Relay>,
    /// Who has answered others, and not this member.
    pub(crate) detours: BTreeMap<NodeId, Detour>,
    /// About whom helpers were asked, by question, until one of them answers or the target does.
    pub(crate) open: BTreeMap<u64, NodeId>,
    pub(crate) health: Health,
}

/// A question that is not answered yet.
#[derive(Clone, Copy, Debug)]
struct Asked {
    target: NodeId,
    number: u64,
    /// How many others were asked to try, and how many of them have said that they are at it.
    helpers: u32,
    nacks: u32,
}

/// Somebody's question, asked by this member.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Relay {
    asker: NodeId,
    number: u64,
    target: NodeId,
    /// The time for a `Nack` has passed.
    is_late: bool,
}

impl Probe {
    pub(crate) fn new(swim: Swim, life: u64) -> Probe {
        Probe {
            swim,
            order: Vec::new(),
            next: 0,
            asked: None,
            number: life << 32,
            relays: BTreeMap::new(),
            detours: BTreeMap::new(),
            open: BTreeMap::new(),
            health: Health::default(),
        }
    }

    /// Somebody may live: it gets a place at random, as the paper has it, so that a newcomer is not asked by all at the
    /// same time.
    pub(crate) fn insert(&mut self, node: NodeId, prng: &mut Prng) {
        // Between two rounds any place will do: the next begins with a shuffle.
        let over = self.next == self.order.len();
        let at = if over { self.order.len() } else { prng.index(self.order.len() + 1) };
        self.order.insert(at, node);
        self.next += usize::from(over || at < self.next);
    }

    pub(crate) fn remove(&mut self, node: NodeId) {
        let Some(at) = self.order.iter().position(|id| *id == node) else { return };
        self.order.remove(at);
        self.detours.remove(&node);
        self.open.retain(|_, target| *target != node);
        self.forget_ways_through(node);
        self.next -= usize::from(at < self.next);
        self.asked = self.asked.filter(|asked| asked.target != node);
    }

    fn target(&mut self, prng: &mut Prng) -> Option<NodeId> {
        if self.next >= self.order.len() {
            prng.shuffle(&mut self.order);
            self.next = 0;
        }
        let target = self.order.get(self.next).copied();
        self.next += usize::from(target.is_some());
        target
    }

    pub(crate) fn helpers(&self, target: NodeId, prng: &mut Prng) -> Vec<NodeId> {
        let most = self.swim.helpers.min(self.order.len().saturating_sub(1));
        let mut helpers: Vec<NodeId> = Vec::new();
        while helpers.len() < most {
            let helper = *prng.pick(&self.order);
            if helper != target && !helpers.contains(&helper) {
                helpers.push(helper);
            }
        }
        assert!(!helpers.contains(&target), "{target} is to ask itself");
        helpers
    }

    pub(crate) fn number(&mut self) -> u64 {
        self.number += 1;
        self.number
    }

    /// Whether that is this period's question.
    pub(crate) fn is_asking(&self, number: u64) -> bool {
        self.asked.is_some_and(|asked| asked.number == number)
    }

    pub(crate) fn check(&self) {
        assert!(self.next <= self.order.len(), "the next to ask is nobody");
        assert!(self.relays.len() <= MOST_RELAYS, "{} questions of others", self.relays.len());
        assert!(self.open.len() <= MOST_OPEN, "{} open questions", self.open.len());
        self.detours.iter().for_each(|(target, detour)| detour.check(*target));
        if let Some(asked) = &self.asked {
            assert!(asked.nacks <= asked.helpers, "more helpers than were asked");
            assert!(asked.number <= self.number, "a question that was not asked");
        }
    }
}

impl Gossip {
    pub(crate) fn probing(&mut self) -> Result<&mut Probe, Ignored> {
        match &mut self.watch {
            Watch::Probe(probe) => Ok(probe),
            Watch::Listen(_) => Err(Ignored::OtherDetector),
        }
    }

    /// A period ends and the next begins.
    pub(crate) fn probe(&mut self, now: Instant, out: &mut Effects<Gossip>) {
        let Watch::Probe(probe) = &mut self.watch else { return };
        if let Some(asked) = probe.asked.take() {
            // Whoever said that it is at it has shown that this member hears. Without helpers it cannot tell.
            let missed = if asked.helpers == 0 { 1 } else { asked.helpers - asked.nacks };
            probe.health.worse(missed);
            self.suspect(now, asked.target, out);
        }
        self.try_detours(out);
        let Watch::Probe(probe) = &mut self.watch else { return };
        let Some(target) = probe.target(&mut self.prng) else { return };
        let number = probe.number();
        probe.asked = Some(Asked { target, number, helpers: 0, nacks: 0 });
        let timeout = probe.swim.timeout;
        self.timers.set(Timer::Answer, Some(now + self.stretched(timeout)));
        self.say(target, Message::Ping { number }, out);
    }

    /// What this member has found out by itself. It may be one more accuser of somebody who is suspected already.
    fn suspect(&mut self, now: Instant, node: NodeId, out: &mut Effects<Gossip>) {
        let mut member = self.members[&node].clone();
        assert!(member.standing.may_live(), "asked somebody who is dead");
        member.standing = Standing::Suspect;
        self.hear(now, Rumor { node, member, by: self.config.id }, out);
    }

    /// The ping was not answered in time: perhaps the way to the target is at fault, so others try theirs.
    pub(crate) fn on_no_answer(&mut self, out: &mut Effects<Gossip>) {
        let Watch::Probe(probe) = &mut self.watch else { return };
        let Some(Asked { target, number, .. }) = probe.asked else { return };
        let helpers = probe.helpers(target, &mut self.prng);
        probe.await_helpers(number, target);
        let asked = probe.asked.as_mut().expect("just seen");
        asked.helpers = u32::try_from(helpers.len()).expect("a few");
        for helper in helpers {
            self.say(helper, Message::PingReq { number, target }, out);
        }
    }

    pub(crate) fn on_ping_req(
        &mut self,
        now: Instant,
        (from, number): (NodeId, u64),
        target: NodeId,
        out: &mut Effects<Gossip>,
    ) -> Handled {
        let me = self.config.id;
        let probe = self.probing()?;
        if target == me || target == from {
            return Err(Ignored::Malformed);
        }
        if probe.relays.len() >= MOST_RELAYS {
            return Err(Ignored::Busy);
        }
        let own = probe.number();
        probe.relays.insert(own, Relay { asker: from, number, target, is_late: false });
        // Somewhat before the asker gives up, so that it hears of it in time (Lifeguard: 80 %).
        let patience = probe.swim.timeout * 4 / 5;
        self.timers.set(Timer::Relay(own), Some(now + patience));
        self.say(target, Message::Ping { number: own }, out);
        Ok(())
    }

    pub(crate) fn on_ack(
        &mut self,
        from: NodeId,
        number: u64,
        out: &mut Effects<Gossip>,
    ) -> Handled {
        let of_a_detour = self.on_way_back(from, number);
        let probe = self.probing()?;
        if probe.asked.take_if(|asked| asked.number == number).is_some() {
            // From the target itself or from a helper: it lives.
            probe.health.better();
            self.timers.set(Timer::Answer, None);
            return Ok(());
        }
        let relay = probe.relays.get(&number).filter(|relay| relay.target == from);
        let Some(&Relay { asker, number: asked, .. }) = relay else { return of_a_detour };
        probe.relays.remove(&number);
        self.timers.set(Timer::Relay(number), None);
        self.say(asker, Message::Ack { number: asked }, out);
        Ok(())
    }

    pub(crate) fn on_nack(&mut self, number: u64) -> Handled {
        let asked = self.probing()?.asked.as_mut();
        let asked = asked.filter(|asked| asked.number == number && asked.nacks < asked.helpers);
        asked.ok_or(Ignored::LateAnswer)?.nacks += 1;
        Ok(())
    }

    /// Whom somebody has asked about has not answered here either.
    pub(crate) fn on_relay_over(&mut self, now: Instant, number: u64, out: &mut Effects<Gossip>) {
        let Watch::Probe(probe) = &mut self.watch else { return };
        let relay = probe.relays.remove(&number).expect("a deadline of a question");
        if relay.is_late {
            return;
        }
        // Late ones leave room for those whose answers end a suspicion.
        if probe.relays.len() < MOST_RELAYS / 2 && !self.config.planted.is(Mutant::DropLateAnswer) {
            probe.relays.insert(number, Relay { is_late: true, ..relay });
            self.timers.set(Timer::Relay(number), Some(now + self.config.interval * LINGERS));
        }
        if probe.swim.lifeguard {
            self.say(relay.asker, Message::Nack { number: relay.number }, out);
        }
    }

    /// A time of this detector, as long as this member's health makes it.
    pub(crate) fn stretched(&self, time: Duration) -> Duration {
        match &self.watch {
            Watch::Probe(probe) if probe.swim.lifeguard => probe.health.stretch(time),
            Watch::Probe(_) | Watch::Listen(_) => time,
        }
    }
}
