//! Clients with deadlines so short that many writes end as unknown, and what is promised of those: none takes effect
//! after an acknowledged write that went through the same node once that was said. Linearizability would allow it.

use crate::appends::Place;
use crate::judge::Seen;
use crate::plan::Request;
use crate::workload::args;
use stdx::Prng;

/// Gives each request a deadline of its own, from a millisecond to half a second.
pub(crate) fn hasten(requests: &mut [Request], prng: &mut Prng) {
    for request in requests {
        let millis = (1_u64 << prng.below(10)).to_string();
        request.commands.insert(0, args(&[b"ATOLL", b"WITH", b"DEADLINE", millis.as_bytes()]));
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
