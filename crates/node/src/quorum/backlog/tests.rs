//! The order within one backlog. Whole nodes are in `tests/narrow.rs`.

use super::*;
use crate::message::{Content, Packet};
use abd::{Message, Version};
use stdx::{NodeId, Position};

fn parcel(message: Message) -> Parcel {
    in_packet(Content::Register { group: 2, from: NodeId(1), to: NodeId(2), message })
}

fn in_packet(content: Content) -> Parcel {
    let packet = Packet { cluster: 0, disk: 0, life: 0, vouched: Position(0), content };
    Parcel::of(Instant(0), packet, true).unwrap()
}

#[test]
fn neither_questions_nor_repairs_are_kept_to_spare() {
    let store = |ticket| Message::Store { ticket, key: [].into(), version: Version::default() };
    let mut backlog = Backlog::default();
    for message in [Message::Query { ticket: 1, key: [].into() }, store(0), store(2)] {
        backlog.push(parcel(message));
    }
    backlog.sort(Instant(1), (Duration::ZERO, u64::MAX), |_| false);
    assert_eq!((backlog.len(), backlog.next().unwrap().name.ticket), (1, 2));
}

#[test]
fn replies_have_their_share_the_newest_first_and_each_once() {
    let mut backlog = Backlog::default();
    backlog.fresh.extend((10..19).map(|ticket| parcel(Message::Query { ticket, key: [].into() })));
    for ticket in [1, 2, 3, 1] {
        backlog.replies.push(parcel(Message::Answer { ticket, version: Version::default() }));
    }
    let order: Vec<_> = core::iter::from_fn(|| backlog.next()).map(|it| it.name.ticket).collect();
    assert_eq!(order, [1, 10, 11, 12, 13, 14, 15, 16, 3, 17, 18, 2]);
}

#[test]
fn a_copy_under_a_newer_configuration_is_not_the_one_that_has_just_left() {
    let name = |epoch| {
        let (owners, learner, replaced) = ([NodeId(2)].into_iter().collect(), None, None);
        let under = Some(Box::new(leaderless::Configuration { epoch, owners, learner, replaced }));
        let (key, known) = ([].into(), Default::default());
        let message =
            leaderless::Message::Store { ticket: 1, key, known, owed: None, is_new: true, under };
        in_packet(Content::Quorum { group: 2, from: NodeId(1), to: NodeId(2), message }).name
    };
    let mut backlog = Backlog::default();
    let leaves = [3, 3, 4].map(|it| backlog.is_first(Instant(0), name(it), Duration::from_secs(1)));
    assert_eq!(leaves, [true, false, true]);
}
