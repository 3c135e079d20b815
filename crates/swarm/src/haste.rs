//! Clients with deadlines so short that many writes end as unknown, and what is promised of those: none takes effect
//! after an acknowledged write that went through the same node once that was said. Linearizability would allow it.
//! The same holds from the moment at which the node sees such a client close its connection.

use crate::appends::Place;
use crate::judge::Seen;
use crate::orders::Order;
use crate::plan::Request;
use crate::run::{Run, Token};
use crate::workload::args;
use stdx::{Duration, Prng};
use wire::resp::Args;

/// Gives each request a deadline of its own, from a millisecond to half a second.
pub(crate) fn hasten(requests: &mut [Request], prng: &mut Prng) {
    for request in requests {
        let millis = (1_u64 << prng.below(10)).to_string();
        request.commands.insert(0, args(&[b"ATOLL", b"WITH", b"DEADLINE", millis.as_bytes()]));
    }
}

impl Run<'_> {
    /// One who has `asked` with a deadline of its own may not even wait for that; nor a worker for its element.
    pub(crate) fn leave_soon(&mut self, client: usize, asked: &[Args]) {
        let is_hasty = asked.first().is_some_and(|it| it.len() == 4 && it.is(2, "DEADLINE"));
        // An order that nobody has answered would account for its version for ever.
        let is_hasty = is_hasty && asked.last().and_then(Order::of).is_none();
        let prng = &mut self.clients[client].prng;
        let is_worker = asked.iter().any(|it| it.is(0, "BLPOP"));
        if is_hasty && prng.chance(1, 4) || is_worker && prng.chance(1, 16) {
            let wait = Duration::from_micros(1 << prng.range(6, 16));
            self.world.at(self.world.now() + wait, Token::Leave(client).pack());
        }
    }

    /// A client that still waits closes its connection; or only its half, and believes what it hears after that.
    pub(crate) fn leave(&mut self, client: usize) {
        let it = &mut self.clients[client];
        let Some(link) = it.link.as_mut().filter(|link| !link.pending.is_empty()) else { return };
        if link.has_ended || it.prng.chance(1, 2) {
            self.counters.add("connections closed amid a request", 1);
            return self.close(client);
        }
        link.has_ended = true;
        let _ = self.world.request(link.node, node::Request::Ended { conn: link.conn }); // Unless it is down.
    }
}

impl Seen {
    /// Holds the places of one key's operations against that promise.
    pub(crate) fn fenced(&self, places: &[Place]) -> Result<(), (String, Vec<usize>)> {
        for late in places {
            let Some(told) = self.given_up.get(&late.number) else { continue };
            let mut acknowledged =
                places.iter().filter(|it| it.from < it.to && it.returned < u64::MAX);
            let overtakes = |it: &&Place| {
                it.invoked > *told
                    && it.to <= late.from
                    && self.through[it.number] == self.through[late.number]
            };
            if let Some(Place { number, .. }) = acknowledged.find(overtakes) {
                let late = late.number;
                let text = format!(
                    "operation {late} comes after operation {number}, though their node had given it up before"
                );
                return Err((text, vec![late, *number]));
            }
        }
        Ok(())
    }
}
