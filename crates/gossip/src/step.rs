//! All that can happen, on one screen.

use crate::state::Timer;
use crate::{Config, Gossip, Ignored, Message, Nothing, Output, Packet, Request, Standing};
use core::hash::Hash;
use protocol::{
    Digest, Effects, Input, Instant, Mutant, NodeId, Now, Position, Prng, Protocol, Renaming,
};
use stdx::Bytes;

/// Whether an input changed anything, and why not.
pub(crate) type Handled = Result<(), Ignored>;

impl Protocol for Gossip {
    type Config = Config;
    type Message = Packet;
    type Request = Request;
    type Record = Nothing;
    type Output = Output;

    fn recover(
        config: Config,
        now: Now,
        rng: Prng,
        _: impl Iterator<Item = (Position, Nothing)>,
    ) -> Gossip {
        Gossip::new(config, now.mono, rng)
    }

    fn step(&mut self, now: Now, input: Input<Gossip>, out: &mut Effects<Gossip>) {
        let now = now.mono;
        let handled = match input {
            Input::Message { from, message } => self.on_packet(now, from, message, out),
            Input::Request(Request::Describe { meta }) => self.on_describe(meta),
            Input::Request(Request::Belong { nodes }) => self.on_belong(now, nodes),
            Input::Request(Request::Heard { node }) => self.on_heard(node, out),
            Input::Request(Request::Leave) => self.on_leave(out),
            Input::Deadline => self.on_deadline(now, out),
        };
        self.ignored = handled.err();
        self.steps += 1;
    }

    fn deadline(&self) -> Option<Instant> {
        self.timers.next()
    }

    fn check(&self) {
        self.assert_invariants();
    }

    fn digest(&self, names: &Renaming, into: &mut Digest) {
        for (node, member) in &self.members {
            (names.of(*node), member).hash(into);
        }
        for (node, told) in self.rumors.iter() {
            (names.of(node), told).hash(into);
        }
        (self.joining, self.outlived, self.suspicions.len(), self.timers.len()).hash(into);
    }
}

impl Gossip {
    fn on_packet(
        &mut self,
        now: Instant,
        from: NodeId,
        packet: Packet,
        out: &mut Effects<Gossip>,
    ) -> Handled {
        self.admit(from, &packet, out)?;
        for rumor in packet.rumors {
            self.hear(now, rumor, out);
        }
        match packet.message {
            Message::Heartbeat => self.on_heartbeat(now, from, out),
            Message::Ping { number } => {
                self.say(from, Message::Ack { number }, out);
                Ok(())
            }
            Message::PingReq { number, target } => {
                self.on_ping_req(now, (from, number), target, out)
            }
            Message::Ack { number } => self.on_ack(from, number, out),
            Message::Nack { number } => self.on_nack(number),
            Message::Pull { after } => self.on_pull(from, after, out),
            Message::Page { members, more } => self.on_page(now, from, (members, more), out),
            Message::Foreign => Err(Ignored::OtherCluster),
        }
    }

    /// What every packet must pass first: it is of this cluster, and of its sender's present life.
    fn admit(&mut self, from: NodeId, packet: &Packet, out: &mut Effects<Gossip>) -> Handled {
        if packet.cluster != self.config.cluster && !self.config.planted.is(Mutant::HearForeign) {
            return self.on_foreign(from, packet, out);
        }
        match self.members.get(&from) {
            Some(known) if packet.incarnation.life < known.incarnation.life => {
                Err(Ignored::EarlierLife)
            }
            _ => Ok(()),
        }
    }

    /// The host tells something new about this member.
    fn on_describe(&mut self, meta: Bytes) -> Handled {
        let me = self.config.id;
        let own = self.members.get_mut(&me).expect("a member knows itself");
        if meta.len() > Config::MAX_META || own.standing == Standing::Left {
            return Err(Ignored::Malformed);
        }
        own.meta = meta;
        own.incarnation.raised += 1;
        self.rumors.begin(me);
        Ok(())
    }

    fn on_leave(&mut self, out: &mut Effects<Gossip>) -> Handled {
        let me = self.config.id;
        let own = self.members.get_mut(&me).expect("a member knows itself");
        own.standing = Standing::Left;
        self.rumors.begin(me);
        self.leaving = self.members.len() > 1;
        if !self.leaving {
            // Early: there is nobody to tell.
            out.output_early(Output::Told);
        }
        Ok(())
    }

    fn on_deadline(&mut self, now: Instant, out: &mut Effects<Gossip>) -> Handled {
        let mut handled = Err(Ignored::EarlyDeadline);
        while let Some(timer) = self.timers.expired(now) {
            match timer {
                Timer::Round => self.round(now, out),
                Timer::Answer => self.on_no_answer(out),
                Timer::Relay(number) => self.on_relay_over(now, number, out),
                Timer::Pull => self.pull(now, out),
                Timer::Silence(node) => self.on_silence(now, node, out),
                Timer::Doubt(node) => self.on_doubt_over(now, node, out),
                Timer::Forget(node) => self.on_forget(node),
            }
            assert_ne!(self.timers.get(timer), Some(now), "{timer:?} for ever at {now:?}");
            handled = Ok(());
        }
        handled
    }
}
