//! Requests to groups that have no replica here: who leads is guessed, and each refusal or silence corrects the guess.

use super::Owner;
use super::ops::RETRY;
use crate::message::GroupId;
use crate::state::{Node, Timer};
use protocol::Effects;
use stdx::{Duration, Instant, NodeId, Now};

/// Nodes that know no better pass a request around in a circle. One that was turned away so often rests for a
/// heartbeat; and after so often it waits for its retry.
const AT_ONCE: u8 = 3;
const REBUFFS: u8 = 6;
/// Where a leader is named that is missed here, an election is near, and nobody will say how it has ended. A request of
/// up to so many bytes asks again soon, and so often in all: the leader may only have too much to do.
const SHORT: usize = 16 << 10;
const HURRIES: u8 = 6;

/// Keeps those that are better, if any is.
fn prefer(nodes: &mut Vec<NodeId>, is_better: impl Fn(NodeId) -> bool) {
    if nodes.iter().copied().any(&is_better) {
        nodes.retain(|node| is_better(*node));
    }
}

impl Node {
    /// No replica here: ask the last known leader, else the members in turn.
    pub(super) fn submit_abroad(&mut self, now: Now, number: u64, out: &mut Effects<Node>) {
        let op = &self.gateway.ops[&number];
        let id = op.group;
        let Some(partition) = self.catalog().partition(id) else { return };
        let is_new = op.write && !op.sent && matches!(op.owner, Owner::Conn(..));
        let is_led = self.hints.get(&id).is_some_and(|node| !self.is_down(*node));
        if is_new && !is_led && partition.is_lost_without(|node| self.is_down(node)) {
            return; // As beside a replica without a leader: if its time runs out, it is known not to be done.
        }
        let me = self.identity.node; // Its replica, if it has one, does not know who leads.
        let members = partition.members.iter().map(|(_, node)| *node).filter(|node| *node != me);
        let mut members: Vec<NodeId> = members.collect();
        // Each node speaks to each now and then: no need to wait for one that has not, while another can say who leads.
        let patience = self.told_within() * 2;
        prefer(&mut members, |node| self.alive.is_heard(now, node, patience));
        prefer(&mut members, |node| !self.is_missed(node));
        if members.is_empty() {
            return;
        }
        let guess = self.hints.get(&id).copied().filter(|node| members.contains(node));
        // Not again one that has not answered, nor one that hands over all it leads: it may be about to stop.
        prefer(&mut members, |node| op.asked != Some(node) && !self.leaders.is_slow(node));
        let target = guess.unwrap_or_else(|| *self.rng.pick(&members));
        self.send_to(now, number, target, out);
    }

    /// Whether it is better to ask another, if one will do. One that is deaf is heard, and given up all the same.
    fn is_missed(&self, node: NodeId) -> bool {
        self.alive.is_missed(node) || self.is_dead(node)
    }

    /// Who was asked has said nothing, so another member is tried. To one who waits nothing is said until it asks.
    pub(super) fn take_silence(&mut self, now: Now, number: u64) {
        let Some(op) = self.gateway.ops.get_mut(&number) else { return };
        op.is_reminded = op.waits && !op.is_reminded;
        let (group, asked) = (op.group, op.asked);
        if !op.is_reminded {
            self.unhint(group, asked);
            asked.into_iter().for_each(|node| self.alive.waited_for(now, node, RETRY));
        }
    }

    /// It was not executed there. It is sent on at once if another node is named, and within a heartbeat if none is:
    /// most handovers are over by then.
    pub(super) fn redirect(
        &mut self,
        now: Now,
        number: u64,
        leader: Option<NodeId>,
        out: &mut Effects<Node>,
    ) {
        let me = self.identity.node;
        let Some(group) = self.gateway.ops.get(&number).map(|op| op.group) else { return };
        let (follows, is_missed) =
            (self.follows(group), leader.is_some_and(|it| self.is_missed(it)));
        let Some(op) = self.gateway.ops.get_mut(&number) else { return };
        op.appended = None;
        if follows {
            if core::mem::take(&mut op.here) {
                self.submit(now, number, out); // The replica here could not, but its leader may.
            }
            return; // Our own replica will know.
        }
        let (asked, leader) = (op.asked, leader.filter(|node| *node != me));
        if leader == asked {
            return; // The answer to an earlier try.
        }
        let may_hurry = is_missed && op.hurried < HURRIES && op.operation.bytes() <= SHORT;
        if let Some(node) = leader.filter(|_| may_hurry) {
            op.hurried += 1;
            self.ask_again(now, number, self.config.heartbeat);
            return self.send_to(now, number, node, out);
        }
        // Who names nobody may have too much to do: that costs all the tries up to the next rest.
        let tries = if leader.is_some() { 1 } else { AT_ONCE - op.rebuffs % AT_ONCE };
        (op.rebuffs, op.again) = (op.rebuffs.saturating_add(tries), None);
        if op.rebuffs > REBUFFS {
            return self.unhint(group, asked);
        }
        if op.rebuffs % AT_ONCE == 0 {
            self.ask_again(now, number, self.config.heartbeat / 2);
        }
        let Some(node) = leader else { return self.unhint(group, asked) };
        self.hints.insert(group, node);
        if self.gateway.ops[&number].again.is_none() {
            self.send_to(now, number, node, out);
        }
    }

    /// After `rest`, or up to twice that: at one moment for many, since each retry looks at all requests.
    fn ask_again(&mut self, now: Now, number: u64, rest: Duration) {
        let grain = u64::try_from(rest.as_nanos()).unwrap_or(0).max(1);
        let again = Instant((now.mono.0 + grain).next_multiple_of(grain));
        self.gateway.ops.get_mut(&number).expect("just seen").again = Some(again);
        self.timers.no_later(Timer::Retry, again);
    }

    /// `node` does not lead the group. Another request may have found out who does.
    fn unhint(&mut self, group: GroupId, node: Option<NodeId>) {
        if self.hints.get(&group).copied() == node {
            self.hints.remove(&group);
        }
    }
}
