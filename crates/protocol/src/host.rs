//! The one loop: gather a bounded batch; read the time; step each input and check; let the core end the turn; hand
//! out what may leave early; write once for the batch while the next one is stepped; release what the durable position
//! has passed.
//!
//! It is sans-IO itself. The machine (server or simulator) offers inputs, calls [`Host::turn`], carries out the
//! [`Action`]s in order, and reports [`Host::synced`] or [`Host::sync_failed`]. A crash may fall between any
//! two actions. A machine with a real clock bounds the batch by time as well ([`Host::turn_while`]).

use crate::refrains::Refrains;
use crate::{Digest, Effects, Input, Link, Protocol, Record, Renaming};
use alloc::collections::VecDeque;
use alloc::format;
use core::hash::{Hash, Hasher};
use core::ops::Range;
use stdx::{Instant, Mutant, NodeId, Now, Planted, Position};
use wire::{Batch, Wire};

/// At most this many inputs are stepped between two looks at the disk and the network; see [`Host::set_batch`].
pub const BATCH_INPUTS: usize = 256;
/// No more inputs of a batch are stepped once they have persisted this many bytes.
const BATCH_BYTES: usize = 1 << 20;
/// After each so many inputs the machine is asked whether there is time for more.
const GLANCE: usize = 2;

/// While so many effects wait for the disk, further messages to peers are lost, as a link might lose them.
const HELD: usize = 1 << 16;

/// What the machine must do, in this order.
#[derive(Debug)]
pub enum Action<P: Protocol> {
    /// Put a message on the network. `to` is never this node.
    Send {
        /// The receiver.
        to: NodeId,
        /// What it says.
        message: P::Message,
    },
    /// Hand an answer to whoever asked.
    Output(P::Output),
    /// Append to the log and sync, then report `synced(batch.end())`. At most one is under way.
    Write(Batch),
    /// The log may drop everything before this position.
    Release(Position),
}

enum Held<P: Protocol> {
    Send(NodeId, P::Message),
    Output(P::Output),
    Release(Position),
}

impl<P: Protocol> Held<P> {
    /// Whether it would be given to another than its receiver.
    fn goes_around(&self, core: &P) -> bool {
        matches!(self, Held::Send(to, message) if core.route(*to, &mut message.clone()) != *to)
    }
}

/// Runs one core.
pub struct Host<P: Protocol> {
    me: NodeId,
    core: P,
    effects: Effects<P>,
    inputs: VecDeque<Input<P>>,
    /// The messages of peers among them, if all are numbered as they come.
    heard: Range<u64>,
    /// So many at their front have overtaken the others, and have no numbers.
    urgent: usize,
    /// Those that have joined a backlog, and are said again and again.
    refrains: Refrains<P::Message>,
    capacity: usize,
    /// Whether requests have taken all the time of the last turn.
    is_thronged: bool,
    /// Stamped effects in order of emission; stamps never decrease.
    held: VecDeque<(Position, Held<P>)>,
    staged: Batch,
    /// A batch whose write is over: the next one takes its memory.
    spare: Option<Batch>,
    /// The end of the write under way.
    writing: Option<Position>,
    durable: Position,
    stopped: bool,
    planted: Planted,
    stale_now: Option<Now>,
}

impl<P: Protocol> Host<P> {
    /// A host for `core`, whose log is durable up to `durable`. Queues at most `capacity` inputs.
    pub fn new(
        me: NodeId,
        core: P,
        durable: Position,
        capacity: usize,
        planted: Planted,
    ) -> Host<P> {
        Host {
            me,
            core,
            effects: Effects::new(durable),
            inputs: VecDeque::new(),
            heard: 0..0,
            urgent: 0,
            refrains: Refrains::new(),
            capacity,
            is_thronged: false,
            held: VecDeque::new(),
            staged: Batch::new(durable),
            spare: None,
            writing: None,
            durable,
            stopped: false,
            planted,
            stale_now: None,
        }
    }

    /// The core, to look at.
    pub fn core(&self) -> &P {
        &self.core
    }

    /// The core, for another host.
    pub fn into_core(self) -> P {
        self.core
    }

    /// The position up to which the log is durable.
    pub fn durable(&self) -> Position {
        self.durable
    }

    /// Whether a failed sync has stopped this node for good.
    pub fn stopped(&self) -> bool {
        self.stopped
    }

    /// Whether a turn would step anything now.
    pub fn ready(&self) -> bool {
        !self.stopped && !self.inputs.is_empty()
    }

    /// How many more inputs fit.
    pub fn room(&self) -> usize {
        self.capacity.saturating_sub(self.inputs.len())
    }

    /// The messages of peers that wait, if all are numbered in the order in which they were queued.
    pub fn waiting(&self) -> Range<u64> {
        self.heard.clone()
    }

    /// From now on a turn steps so many `inputs` at most. Panics if that is none.
    pub fn set_batch(&mut self, inputs: usize) {
        assert!(inputs > 0, "turns that step nothing");
        self.effects.batch = inputs;
    }

    /// How much processor time the thread of the turns has had: for [`Effects::worked`], until this is called again.
    pub fn tell_work(&mut self, worked: stdx::Duration) {
        self.effects.worked = Some(worked);
    }

    /// How far all links have come: for [`Effects::link`], until this is called again.
    pub fn tell_links(&mut self, links: impl IntoIterator<Item = (NodeId, Link)>) {
        self.effects.links.clear();
        self.effects.links.extend(links);
    }

    /// When [`Host::turn`] must next be called even without inputs.
    pub fn deadline(&self) -> Option<Instant> {
        if self.stopped { None } else { self.core.deadline() }
    }

    /// Queues a message from the network. Dropped if the queue is full (a network may lose messages) or if the
    /// sender claims to be this node (self-sends never touch the network). True if it was queued. An
    /// [urgent](Protocol::is_urgent) one does not wait behind a whole turn's inputs, and a [refrain](Protocol::topic)
    /// that waits among them takes no second place.
    pub fn receive(&mut self, from: NodeId, mut message: P::Message) -> bool {
        if from == self.me || self.room() == 0 || self.stopped {
            return false;
        }
        let is_behind = self.inputs.len() >= self.effects.batch;
        if is_behind && self.core.is_urgent(from, &message) {
            self.inputs.insert(self.urgent, Input::Message { from, message });
            self.urgent += 1;
            return true;
        }
        if (is_behind || !self.refrains.is_empty())
            && let Some(topic) = self.core.topic(&message)
        {
            match self.refrains.offer((from, topic), message, self.heard.end) {
                Some(returned) => message = returned,
                None => return true,
            }
        }
        self.inputs.push_back(Input::Message { from, message });
        self.heard.end += 1;
        true
    }

    /// The next input; in place of a refrain the newest.
    fn next_input(&mut self) -> Input<P> {
        let mut input = self.inputs.pop_front().expect("one waits");
        if let Input::Message { from, message } = &mut input
            && *from != self.me
            && self.urgent == 0
        {
            if let Some(newest) = self.refrains.leave(self.heard.start) {
                *message = newest;
            }
            self.heard.start += 1;
        }
        self.urgent = self.urgent.saturating_sub(1);
        assert!(!self.heard.is_empty() || self.refrains.is_empty(), "a refrain without a place");
        input
    }

    /// Queues a request; gives it back if the queue is full or the node has stopped.
    pub fn request(&mut self, request: P::Request) -> Result<(), P::Request> {
        if self.room() == 0 || self.stopped {
            return Err(request);
        }
        self.inputs.push_back(Input::Request(request));
        Ok(())
    }

    /// The write that ended at `position` is durable.
    pub fn synced(&mut self, position: Position, actions: &mut VecDeque<Action<P>>) {
        if self.stopped {
            return;
        }
        assert_eq!(self.writing, Some(position), "a sync that was not asked for");
        self.writing = None;
        self.durable = position;
        self.let_go(actions);
        self.start_write(actions);
    }

    /// Gives back a batch whose write is over. Large ones are not kept: an idle node holds little.
    pub fn reuse(&mut self, written: Batch) {
        if written.bytes_len() <= BATCH_BYTES {
            self.spare = Some(written);
        }
    }

    /// The write under way failed: the node stops and nothing it holds ever leaves. Never retried, since
    /// after a failed fsync the kernel may have dropped the dirty pages and answer the next one with success.
    pub fn sync_failed(&mut self) {
        self.stopped = true;
        self.inputs.clear();
        self.refrains = Refrains::new();
        self.held.clear();
    }

    /// Steps one batch. `clock` is called after the last input of the batch was taken, never before: else a
    /// pause in between lets a read pass a check with the time from before it.
    pub fn turn(&mut self, clock: &mut dyn FnMut() -> Now, actions: &mut VecDeque<Action<P>>) {
        self.turn_while(clock, &mut || true, actions);
    }

    /// The same, and the batch ends once the machine no longer `has_time`. If that was among requests, messages go
    /// first in the next: peers must be heard within an election timeout, however many clients ask for something slow.
    /// To the core it is as if those requests had come later.
    pub fn turn_while(
        &mut self,
        clock: &mut dyn FnMut() -> Now,
        has_time: &mut dyn FnMut() -> bool,
        actions: &mut VecDeque<Action<P>>,
    ) {
        if self.stopped {
            return;
        }
        let is_request = |input: &Input<P>| matches!(input, Input::Request(_));
        if core::mem::take(&mut self.is_thronged) {
            self.inputs.make_contiguous().sort_by_key(is_request); // Stable.
        }
        let batch = self.inputs.len().min(self.effects.batch);
        let mut now = clock();
        if self.planted.is(Mutant::NowBeforeBatch) {
            now = self.stale_now.replace(now).unwrap_or(now);
        }
        self.effects.durable = self.durable;
        let enough = self.staged.bytes_len() + BATCH_BYTES;
        let mut has_served = false;
        for count in 1..=batch {
            let input = self.next_input();
            has_served |= is_request(&input);
            self.step(now, input);
            if self.staged.bytes_len() >= enough {
                break;
            }
            if count % GLANCE == 0 && !has_time() {
                self.is_thronged = has_served; // Else messages would keep requests out for good.
                break;
            }
        }
        if self.core.deadline().is_some_and(|at| at <= now.mono) {
            self.effects.unheard = self.waiting().count();
            self.step(now, Input::Deadline);
        }
        self.core.end_turn(now, &mut self.effects);
        self.stage();
        self.hand_out(actions);
        self.start_write(actions);
        self.let_go(actions);
    }

    fn step(&mut self, now: Now, input: Input<P>) {
        self.core.step(now, input, &mut self.effects);
        self.stage();
    }

    /// Encodes what the core persisted, once it has been checked.
    fn stage(&mut self) {
        self.core.check();
        for record in self.effects.records.drain(..) {
            self.staged.push(record.group(), |out| record.encode(out));
        }
        self.effects.unwritten = self.staged.bytes_len();
        assert_eq!(self.staged.end(), self.effects.reached, "a record lost its position");
    }

    /// Early effects leave; stamped ones join the queue in order of emission.
    fn hand_out(&mut self, actions: &mut VecDeque<Action<P>>) {
        for (to, message) in self.effects.early_sends.drain(..) {
            Self::post((self.me, &self.core), (to, message), &mut self.inputs, actions);
        }
        actions.extend(self.effects.early_outputs.drain(..).map(Action::Output));
        // Planted: a batch that wrote nothing does not wait for the sync of the batch before it.
        let overtaking = self.planted.is(Mutant::OvertakeSync) && self.staged.is_empty();
        let sends = self.effects.sends.drain(..).map(|(at, to, m)| (at, Held::Send(to, m)));
        let outputs = self.effects.outputs.drain(..).map(|(at, o)| (at, Held::Output(o)));
        let release = self.effects.release.take().map(|(at, before)| (at, Held::Release(before)));
        let before = self.held.len();
        for (stamp, held) in sends.chain(outputs).chain(release) {
            if overtaking
                || self.planted.is(Mutant::DetourBeforeSync) && held.goes_around(&self.core)
            {
                Self::leave((self.me, &self.core), held, &mut self.inputs, actions);
            } else if before < HELD || !matches!(held, Held::Send(to, _) if to != self.me) {
                self.held.push_back((stamp, held));
            }
        }
        // Sends, outputs and the release were collected apart; stamps put them back in order (stable).
        if !self.held.range(before.saturating_sub(1)..).is_sorted_by_key(|(stamp, _)| *stamp) {
            self.held.make_contiguous().sort_by_key(|(stamp, _)| *stamp);
        }
    }

    #[inline]
    fn post(
        (me, core): (NodeId, &P),
        (to, mut message): (NodeId, P::Message),
        inputs: &mut VecDeque<Input<P>>,
        actions: &mut VecDeque<Action<P>>,
    ) {
        if to == me {
            return inputs.push_back(Input::Message { from: to, message });
        }
        let to = core.route(to, &mut message);
        assert_ne!(to, me, "a way that leads back");
        actions.push_back(Action::Send { to, message });
    }

    fn leave(
        sender: (NodeId, &P),
        held: Held<P>,
        inputs: &mut VecDeque<Input<P>>,
        actions: &mut VecDeque<Action<P>>,
    ) {
        match held {
            Held::Send(to, message) => Self::post(sender, (to, message), inputs, actions),
            Held::Output(output) => actions.push_back(Action::Output(output)),
            Held::Release(before) => actions.push_back(Action::Release(before)),
        }
    }

    fn let_go(&mut self, actions: &mut VecDeque<Action<P>>) {
        while self.held.front().is_some_and(|(stamp, _)| *stamp <= self.durable) {
            let (_, held) = self.held.pop_front().expect("looked at it");
            Self::leave((self.me, &self.core), held, &mut self.inputs, actions);
        }
    }

    fn start_write(&mut self, actions: &mut VecDeque<Action<P>>) {
        if self.writing.is_none() && !self.staged.is_empty() {
            let end = self.staged.end();
            self.writing = Some(end);
            let next = self.spare.take().map_or_else(|| Batch::new(end), |old| old.emptied(end));
            actions.push_back(Action::Write(core::mem::replace(&mut self.staged, next)));
            self.effects.unwritten = 0;
        }
    }
}

impl<P: Protocol> Clone for Held<P>
where
    P::Output: Clone,
{
    fn clone(&self) -> Held<P> {
        match self {
            Held::Send(to, message) => Held::Send(*to, message.clone()),
            Held::Output(output) => Held::Output(output.clone()),
            Held::Release(before) => Held::Release(*before),
        }
    }
}

/// For the explorer, which goes on from one state in many ways.
impl<P: Protocol> Clone for Host<P>
where
    P::Request: Clone,
    P::Output: Clone,
{
    fn clone(&self) -> Host<P> {
        assert!(self.effects.is_empty(), "a copy in the middle of a turn");
        Host {
            me: self.me,
            core: self.core.clone(),
            effects: Effects { batch: self.effects.batch, ..Effects::new(self.effects.reached) },
            inputs: self.inputs.clone(),
            heard: self.heard.clone(),
            urgent: self.urgent,
            refrains: self.refrains.clone(),
            capacity: self.capacity,
            is_thronged: self.is_thronged,
            held: self.held.clone(),
            staged: self.staged.clone(),
            spare: None,
            writing: self.writing,
            durable: self.durable,
            stopped: self.stopped,
            planted: self.planted,
            stale_now: self.stale_now,
        }
    }
}

impl<P: Protocol> Host<P> {
    /// For the explorer, between turns and with no input queued: the core's digest, and what is held back or
    /// waits to be written. Positions count from the durable one, so that an older log is no other state;
    /// outputs have no encoding and are told apart by their text.
    pub fn digest(&self, names: &Renaming, into: &mut Digest)
    where
        P::Output: core::fmt::Debug,
    {
        assert!(self.inputs.is_empty() && self.effects.is_empty(), "a digest of a busy host");
        self.core.digest(names, into);
        let ahead = |at: Position| at.0.saturating_sub(self.durable.0);
        (self.core.deadline().is_some(), self.stopped, self.held.len()).hash(into);
        for (stamp, held) in &self.held {
            ahead(*stamp).hash(into);
            match held {
                Held::Send(to, message) => {
                    (0u8, names.of(*to)).hash(into);
                    into.write(&wire::encode(message));
                }
                Held::Output(output) => {
                    1u8.hash(into);
                    into.write(format!("{output:?}").as_bytes());
                }
                Held::Release(before) => (2u8, before.0.wrapping_sub(self.durable.0)).hash(into),
            }
        }
        self.writing.map(ahead).hash(into);
        for (at, group, bytes) in self.staged.records() {
            (ahead(at), group).hash(into);
            into.write(bytes);
        }
    }
}

impl<P: Protocol> core::fmt::Debug for Host<P> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Host")
            .field("me", &self.me)
            .field("inputs", &self.inputs.len())
            .field("held", &self.held.len())
            .field("durable", &self.durable)
            .field("stopped", &self.stopped)
            .finish()
    }
}
