//! An owner whose answers take longer than the least patience lasts.

use crate::{Abd, Config, Configuration, Message, Request, Version};
use protocol::{Effects, Input, Mutant, NodeId, Now, Planted, Position, Prng, Protocol};
use stdx::Duration;

const OWNER: NodeId = NodeId(1);

/// How often the last of ten reads is sent, if each is answered after 450 ms.
fn queries(planted: Planted) -> usize {
    let config = Config {
        id: NodeId(2),
        life: 1,
        sequence: 0,
        configuration: Configuration { epoch: 0, owners: [OWNER].into_iter().collect() },
        answers: 1,
        acks: 1,
        patience: Duration::from_millis(100),
        give_up: Duration::from_secs(4),
        spare_log: 1 << 20,
        chunk_bytes: 1 << 10,
        fetch_rate: 0,
        planted,
    };
    let (mut now, mut sent) = (Now::default(), 0);
    let mut core = Abd::recover(config, now, Prng::new(1), std::iter::empty());
    for context in 0..10 {
        let (mut out, key) = (Effects::new(Position(0)), b"a".as_slice().into());
        core.step(now, Input::Request(Request::Read { context, key }), &mut out);
        for _ in 0..9 {
            now.mono = now.mono + Duration::from_millis(50);
            core.step(now, Input::Deadline, &mut out);
        }
        let message = Message::Answer { ticket: core.tickets, version: Version::default() };
        core.step(now, Input::Message { from: OWNER, message }, &mut out);
        sent = out.drain().early_sends.count();
    }
    sent
}

#[test]
fn a_far_owner_is_asked_once() {
    assert_eq!((queries(Planted::NONE), queries(Planted::one(Mutant::FixedPatience))), (1, 5));
}
