//! All that can happen, on one screen.

use crate::change::Fetched;
use crate::state::{Phase, Wish};
use crate::{Abd, Config, Ignored, Message, Output, Record, Request, Standing};
use core::hash::Hash;
use protocol::{Digest, Effects, Input, Instant, NodeId, Now, Position, Prng, Protocol, Renaming};
use stdx::Due;

/// Whether an input changed anything, and why not.
pub(crate) type Handled = Result<(), Ignored>;

impl Protocol for Abd {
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
    ) -> Abd {
        let mut core = Abd::new(config, now, rng);
        records.for_each(|(at, record)| core.wrote(at, record));
        core
    }

    fn step(&mut self, now: Now, input: Input<Abd>, out: &mut Effects<Abd>) {
        let before = out.reached();
        let tickets = self.tickets;
        let handled = match input {
            Input::Message { from, message } => self.on_message((now, from), message, out),
            Input::Request(request) => self.on_request(now, request, out),
            Input::Deadline => {
                self.on_deadline(now, out);
                Ok(())
            }
        };
        self.ignored = handled.err();
        self.queries.asked(now.mono, tickets, self.tickets);
        self.stores.asked(now.mono, tickets, self.tickets);
        self.is_unchanged = out.reached() == before;
        if !self.is_unchanged {
            self.shorten(out);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.fetch_again.into_iter().chain(self.operations.next()).min()
    }

    fn check(&self) {
        self.assert_invariants();
    }

    fn digest(&self, names: &Renaming, into: &mut Digest) {
        // Tags hold ids as well: states that differ by names only are told apart once there is a write.
        (names.of(self.config.id), self.config.life, self.writes).hash(into);
        let Standing { configuration, promised } = &self.standing;
        (configuration.epoch, &configuration.owners, promised, &self.refused).hash(into);
        if let Some(joining) = &self.change {
            (joining.wanted.epoch, joining.seals, joining.is_ready).hash(into);
            (&joining.near, &joining.ready).hash(into);
            let sources = joining.sources.iter();
            sources.for_each(|(id, it)| (id, it.next, it.met).hash(into));
        }
        for (key, version) in self.registers() {
            (key, version.tag).hash(into);
        }
        self.tickets.hash(into);
        for (ticket, operation) in self.operations.iter() {
            (ticket, operation.context).hash(into);
            match &operation.phase {
                Phase::Query(heard) => heard.iter().for_each(|(id, v)| (id, v.tag).hash(into)),
                Phase::Store { version, holders } => (version.tag, holders).hash(into),
            }
        }
    }
}

impl Abd {
    fn on_request(&mut self, now: Now, request: Request, out: &mut Effects<Abd>) -> Handled {
        match request {
            Request::Read { context, key } => self.begin(now, (context, key, Wish::Read), out),
            Request::Write { context, key, value } => {
                self.begin(now, (context, key, Wish::Write(value)), out);
            }
            Request::Opened(configuration) => return self.on_opened(configuration, out),
            Request::Change(wanted) => return self.on_change(now, wanted, out),
            Request::Take(registers) => return self.on_take(&registers, out),
            Request::Forget(keys) => self.on_forget(keys, out),
            Request::Shorten => self.write_some_oldest(out),
        }
        Ok(())
    }

    fn on_message(
        &mut self,
        (now, from): (Now, NodeId),
        message: Message,
        out: &mut Effects<Abd>,
    ) -> Handled {
        match message {
            Message::Query { ticket, key } => self.on_query(from, (0, ticket, &key), out),
            Message::QueryIn { epoch, ticket, key } => {
                self.on_query(from, (epoch, ticket, &key), out)
            }
            Message::Answer { ticket, version } => {
                self.queries.answered(now.mono, from, ticket);
                self.on_answer(from, (ticket, version), out)
            }
            Message::Store { ticket, key, version } => {
                self.on_store(from, (0, ticket, &key, &version), out)
            }
            Message::StoreIn { epoch, ticket, key, version } => {
                self.on_store(from, (epoch, ticket, &key, &version), out)
            }
            Message::Stored { ticket } => {
                self.stores.answered(now.mono, from, ticket);
                self.on_stored(from, ticket, out)
            }
            Message::Configured(configuration) => self.on_configured(from, configuration, out),
            Message::Fetch { epoch, next, seal } => {
                self.on_fetch((now, from), (epoch, next, seal), out)
            }
            Message::Chunk { epoch, start, next, registers, last, sealed } => {
                let chunk = Fetched { start, next, registers, last, sealed };
                self.on_chunk(now, from, (epoch, chunk), out)
            }
            Message::Near { epoch } => self.on_near(now, from, epoch, out),
            Message::Ready { epoch } => self.on_ready(now, from, epoch, out),
        }
    }

    fn on_deadline(&mut self, now: Now, out: &mut Effects<Abd>) {
        while let Some(due) = self.operations.expired(now.mono) {
            match due {
                Due::Again(ticket) => {
                    self.operations.remind(ticket, self.again(now));
                    self.ask_again(ticket, out);
                }
                Due::GivenUp(operation) => self.fail(operation, out),
            }
        }
        if self.fetch_again.take_if(|at| *at <= now.mono).is_some() {
            self.fetch_all(now, out);
            self.prepare(now, out);
        }
    }
}
