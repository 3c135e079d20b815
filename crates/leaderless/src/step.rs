//! All that can happen, on one screen.

use crate::state::Timer;
use crate::write::Wish;
use crate::{Config, Ignored, Leaderless, Message, Output, Record, Request};
use protocol::{Digest, Effects, Input, Instant, NodeId, Now, Position, Prng, Protocol, Renaming};
use stdx::Due;

/// Whether an input changed anything, and why not.
pub(crate) type Handled = Result<(), Ignored>;

impl Protocol for Leaderless {
    type Config = Config;
    type Message = Message;
    type Request = Request;
    type Record = Record;
    type Output = Output;

    fn recover(
        config: Config,
        now: Now,
        rng: Prng,
        records: impl Iterator<Item = (Position, Record)>,
    ) -> Leaderless {
        Leaderless::replay(config, now, rng, records)
    }

    fn step(&mut self, now: Now, input: Input<Leaderless>, out: &mut Effects<Leaderless>) {
        self.steps += 1;
        self.touched = None;
        let (before, tickets) = (out.reached(), self.tickets);
        let handled = match input {
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::Request(request) => self.on_request(now, request, out),
            Input::Deadline => {
                self.on_deadline(now, out);
                Ok(())
            }
        };
        self.ignored = handled.err();
        self.patience.asked(now.mono, tickets, self.tickets);
        if out.reached() > before {
            self.shorten(out);
            self.hurry(now);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.timers.next().into_iter().chain(self.operations.next()).min()
    }

    fn check(&self) {
        self.assert_invariants();
    }

    fn digest(&self, names: &Renaming, into: &mut Digest) {
        self.write_digest(names, into);
    }
}

impl Leaderless {
    fn on_request(&mut self, now: Now, request: Request, out: &mut Effects<Leaderless>) -> Handled {
        match request {
            Request::Read { context, key, answers, at_once, floor, alone } => {
                self.on_read(now, context, &key, (answers, at_once, floor, alone), out)
            }
            Request::Write { context, key, value, expires, saw, after, beats, acks } => {
                // As siblings both would be read; but nobody reads a tombstone, or what has expired.
                let must_win = self.config.latest_wins || value.is_none() || expires.is_some();
                let beats = if must_win { beats } else { clock::Dots::default() };
                let wish = Wish { value, expires, saw, after, beats, acks };
                self.on_write(now, context, (&key, wish), out)
            }
            Request::List { context, first, most, answers, floor } => {
                self.on_list(now, context, (first, most), (answers, floor), out)
            }
            Request::Members(members) => {
                self.meet(now, members, out);
                Ok(())
            }
            Request::Sweep => self.sweep_anew(now),
            Request::Take { after, keys } => self.on_take(now, (after, keys), out),
            Request::Forget { attempt, keys } => self.on_forget(now, (attempt, &keys), out),
            Request::Shorten => {
                self.write_some_oldest(out);
                Ok(())
            }
        }
    }

    fn on_message(
        &mut self,
        now: Now,
        from: NodeId,
        message: Message,
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        if !self.config.keeps(from) && !self.config.others.contains(from) {
            return Err(Ignored::Stranger);
        }
        self.silent.remove(&from);
        if let Message::Stored { ticket }
        | Message::Owes { ticket, .. }
        | Message::Compared { ticket, .. } = message
        {
            self.patience.answered(now.mono, from, ticket);
        }
        if let Some(under) = message.under() {
            self.agree(now, (from, under), out)?;
        }
        self.dispatch(now, from, message, out)
    }

    fn dispatch(
        &mut self,
        now: Now,
        from: NodeId,
        message: Message,
        out: &mut Effects<Leaderless>,
    ) -> Handled {
        match message {
            Message::Read { ticket, key, alone, outline, .. } => {
                self.on_asked(now, from, (ticket, &key, (alone, outline)), out)
            }
            Message::Answer { ticket, known, ages } => {
                self.on_answer(now, from, (ticket, known, ages), out)
            }
            Message::Store { ticket, key, known, owed, is_new, .. } => {
                self.pass_fence(from, &known, is_new)?;
                self.on_store(now, from, (ticket, &key, &known, owed), out)
            }
            Message::Stored { ticket } => self.on_stored(now, from, ticket, out),
            Message::Owing { ticket, stamp, fence } => {
                self.hear(now, stamp);
                self.on_owing(from, (ticket, fence), out)
            }
            Message::Owes { ticket, hints, settled, horizon, incarnation } => {
                self.on_owes(now, (from, incarnation), (ticket, hints), (settled, horizon), out)
            }
            Message::Compare { ticket, part, sum, stamp, .. } => {
                self.hear(now, stamp);
                self.on_compare(from, (ticket, part, sum), out)
            }
            Message::Compared { ticket, clock, settled, horizon, sums, incarnation } => {
                let said = (clock, settled, horizon);
                self.on_compared(now, (from, incarnation), ticket, said, sums, out)
            }
            Message::Fetch { ticket, first, last, have } => {
                self.on_fetch(from, ticket, (first, last), have, out)
            }
            Message::Fetched { ticket, last, clock, keys, gone, incarnation } => {
                self.on_fetched(now, (from, incarnation), (ticket, last, clock), (keys, gone), out)
            }
            Message::List { ticket, first, most, .. } => {
                self.on_asked_list(from, (ticket, first, most), out)
            }
            Message::Listed { ticket, last, clock, keys } => {
                self.on_listed(now, from, ticket, (last, clock, keys), out)
            }
            Message::Leave { ticket, clock } => self.on_leave(now, from, (ticket, &clock), out),
            Message::Left { ticket } => self.on_left(now, from, ticket, out),
            Message::Newer { configuration } => self.on_newer(now, &configuration, out),
            Message::Reserved { upto } if from == self.config.id => {
                self.on_reserved(now, upto, out);
                Ok(())
            }
            Message::Reserved { .. } => Err(Ignored::Malformed),
        }
    }

    fn on_deadline(&mut self, now: Now, out: &mut Effects<Leaderless>) {
        while let Some(due) = self.operations.expired(now.mono) {
            match due {
                Due::Again(ticket) => self.out_of_patience(now, ticket, out),
                Due::GivenUp(operation) => {
                    self.count_lag(&operation);
                    self.fail(operation, out);
                }
            }
        }
        while let Some(timer) = self.timers.expired(now.mono) {
            match timer {
                Timer::Handoff => self.hand_off(now, out),
                Timer::Sweep => self.sweep_due(now, out),
                Timer::Clean => self.go_on_cleaning(now, out),
                Timer::Dots => self.give_up_waiting(now, out),
            }
        }
    }
}
