//! Keyspace notifications: who leads a group publishes what happens to its keys, on the channels that Redis has for it.
//! What scripts publish leaves in the same way.
//!
//! At most once, as all that is published: an entry is told of by the replica that leads in the entry's own term, and
//! no later leader tells of it again. What a leader had committed and not applied when it went is never told.

use crate::api::ConnId;
use crate::group::Group;
use crate::message::GroupId;
use crate::proposal::{Operation, Outcome, Proposal};
use crate::state::Node;
use data::Event;
use protocol::Effects;
use raft::Entry;
use stdx::{Bytes, Mutant, Planted};
use wire::resp::Args;

/// Who wants to know what happens to keys of a group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wants {
    /// Somebody listens to notifications, anywhere.
    notified: bool,
    /// A client of this node keeps what it has read of the group.
    tracked: bool,
}

/// What has happened to keys in one entry.
#[derive(Debug)]
pub(crate) struct Heard {
    events: Vec<Event>,
    /// This replica is to publish it.
    tells: bool,
    /// What scripts have published, if this replica is to send it.
    published: Vec<Args>,
}

impl Group {
    /// Applies an entry, and says what happened to keys if that is wanted.
    pub(crate) fn apply_heard(
        &mut self,
        entry: &Entry,
        proposal: &Proposal,
        wants: Wants,
        planted: Planted,
    ) -> (Outcome, Heard) {
        let own =
            self.raft.is_leading() && self.raft.term() == entry.term && !self.is_quarantined();
        let tells = wants.notified && (own || planted.is(Mutant::AllTell));
        if let Some(keys) = self.machine.keys_mut() {
            keys.db.listen(tells || wants.tracked);
        }
        if proposal.body.operation == Operation::Tick {
            let first = if self.ticks.end == entry.index { self.ticks.start } else { entry.index };
            self.ticks = first..entry.index + 1;
        }
        let outcome = self.execute(entry.index, proposal);
        self.effort += self.machine.work() / crate::compaction::WORK_A_BYTE;
        let events = self.machine.keys_mut().map(|keys| keys.db.take_events());
        let published = if own { self.machine.take_published() } else { Vec::new() };
        (outcome, Heard { events: events.unwrap_or_default(), tells, published })
    }
}

impl Node {
    /// Who wants to know what happens in a group.
    pub(crate) fn wants(&self, id: GroupId) -> Wants {
        Wants { notified: self.gateway.notified.is_heard(), tracked: self.is_tracked(id) }
    }

    /// Tells those who want to know, but for the `author` of it all.
    pub(crate) fn happened(
        &mut self,
        id: GroupId,
        author: Option<ConnId>,
        heard: Heard,
        out: &mut Effects<Node>,
    ) {
        for args in &heard.published {
            self.tell_all(args.is(0, "spublish"), &args.get(1).into(), &args.get(2).into(), out);
        }
        if heard.events.is_empty() {
            return;
        }
        self.changed(id, author, &heard.events);
        if heard.tells {
            self.notify(id, heard.events, out);
        }
    }

    /// Publishes what happened to keys of a group.
    fn notify(&mut self, id: GroupId, mut events: Vec<Event>, out: &mut Effects<Node>) {
        let classes = self.gateway.notified;
        // A copy expires too, and perhaps before its key.
        let is_copy = |key: &[u8]| {
            self.catalog().served_by(id).is_some_and(|(it, _)| it.partition_of(key).group != id)
        };
        events.retain(|it| classes.has(it.class) && !(it.name == "expired" && is_copy(&it.key)));
        let name = self.catalog().partition(id).map_or("", |partition| &partition.name);
        // Keys of named keyspaces are written and read as keys of the first database.
        let number = name.split('/').next().and_then(|name| name.strip_prefix("db"));
        let number = number.and_then(|number| number.parse().ok()).unwrap_or(0_u64);
        for event in events {
            let of_key = [format!("__keyspace@{number}__:").as_bytes(), &event.key].concat();
            let of_event = format!("__keyevent@{number}__:{}", event.name);
            let happened = Bytes::from(event.name.as_bytes());
            if classes.has('K') {
                self.tell_all(false, &Bytes::from(of_key), &happened, out);
            }
            if classes.has('E') {
                self.tell_all(false, &Bytes::from(of_event.into_bytes()), &event.key, out);
            }
        }
    }
}
