//! The loop around the host: what tasks and the log thread bring goes in, actions come out in order.

mod ending;

use crate::alarm::Alarm;
use crate::busy_poll::{BusyPoll, Polled};
use crate::client::READ_BYTES;
use crate::clock;
use crate::conn::Conn;
use crate::courtesy::Courtesy;
use crate::events;
use crate::handle::Progress;
use crate::journal::{Job, LogThread};
use crate::lines::Lines;
use crate::links::Links;
use crate::outbound::Outbound;
use crate::served::Served;
use crate::tables::TableThread;
use node::{ConnId, Output, Request};
use protocol::{Action, Host, Protocol};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::rc::Rc;
use stdx::{Duration, Instant, NodeId, Now, Numbered, Position};
use storage::Answer;
use tokio::sync::{Notify, watch};
use wire::Batch;

/// A turn takes no more inputs after about so long: less than a heartbeat, many times a full batch of usual commands.
const TURN: Duration = Duration::from_millis(20);
/// Nor does a round write to more clients after so many bytes: the kernel copies them on this thread. No fewer than
/// the node tells its listeners in a turn (`node::gateway::fan_out`).
const WRITE_BYTES: usize = 16 << 20;
/// The thread's processor time costs a system call: it is read no more often.
const TELL_WORK: Duration = Duration::from_millis(2);

/// Nodes that stop together: each holds a receiver until it has drained.
pub(crate) type Company = (watch::Sender<()>, watch::Receiver<()>);

/// Everything the tasks of one node share. All of them run on one thread: no locks, and no borrow is held
/// across an await.
pub(crate) struct Shard<P: Protocol> {
    pub(crate) host: RefCell<Host<P>>,
    /// Wakes the loop: there is input.
    pub(crate) wake: Notify,
    /// Every round of the loop: there may be room for input again.
    pub(crate) turned: Notify,
    pub(crate) clients: RefCell<Numbered<ConnId, Rc<Conn>>>,
    /// Those that are to be flushed once a turn's actions are done: one system call per socket and turn.
    written: RefCell<VecDeque<Rc<Conn>>>,
    pub(crate) links: Links,
    pub(crate) lines: Lines,
    next_conn: Cell<u64>,
    pub(crate) max_clients: usize,
    pub(crate) max_value: usize,
    /// Clients that are still shaking hands.
    pub(crate) greeting: Cell<usize>,
    /// Clients turned away at `max_clients`.
    pub(crate) refused: Cell<u64>,
    pub(crate) polled: Polled,
    pub(crate) draining: Cell<bool>,
    pub(crate) drained: Notify,
    /// The node was struck out, and has that on its disk.
    dismissed: Notify,
    pub(crate) scratch: RefCell<Box<[u8]>>,
}

/// What a shard is made of.
pub(crate) struct Parts<P: Protocol> {
    pub(crate) host: Host<P>,
    pub(crate) links: Links,
    pub(crate) max_clients: usize,
    pub(crate) max_value: usize,
    pub(crate) polled: Polled,
}

impl<P: Served> Shard<P> {
    pub(crate) fn new(parts: Parts<P>) -> Shard<P> {
        Shard {
            host: RefCell::new(parts.host),
            wake: Notify::new(),
            turned: Notify::new(),
            clients: RefCell::default(),
            written: RefCell::default(),
            links: parts.links,
            lines: Lines::default(),
            next_conn: Cell::new(1),
            max_clients: parts.max_clients,
            max_value: parts.max_value,
            greeting: Cell::new(0),
            refused: Cell::new(0),
            polled: parts.polled,
            draining: Cell::new(false),
            drained: Notify::new(),
            dismissed: Notify::new(),
            scratch: RefCell::new(vec![0; READ_BYTES].into_boxed_slice()),
        }
    }

    /// Whether there is room for another client; one that is turned away is counted.
    pub(crate) fn admits(&self) -> bool {
        let is_full = self.places_taken() >= self.max_clients;
        self.refused.update(|refused| refused + u64::from(is_full));
        !is_full
    }

    pub(crate) fn places_taken(&self) -> usize {
        self.clients.borrow().len() + self.lines.count() + self.greeting.get()
    }

    pub(crate) fn new_conn(&self) -> ConnId {
        ConnId(self.next_conn.replace(self.next_conn.get() + 1))
    }

    /// A client's socket has room again.
    pub(crate) fn write_on(&self, conn: &Rc<Conn>) {
        if conn.line_up() {
            self.written.borrow_mut().push_back(Rc::clone(conn));
            self.wake.notify_one();
        }
    }

    /// Writes to clients in their order, a round's worth.
    fn flush(&self) {
        let (mut written, mut bytes) = (self.written.borrow_mut(), 0);
        while bytes < WRITE_BYTES
            && let Some(conn) = written.pop_front()
        {
            bytes += conn.flush();
        }
    }

    /// Queues a request, waiting for room: whoever asks stops reading its socket meanwhile.
    pub(crate) async fn ask(&self, mut request: Request) {
        loop {
            let turned = self.turned.notified();
            let queued = self.host.borrow_mut().request(request);
            match queued {
                Ok(()) => return self.wake.notify_one(),
                // The process is about to end.
                Err(_) if self.host.borrow().stopped() => return,
                Err(back) => request = back,
            }
            turned.await;
        }
    }

    /// Queues a message of a peer, waiting for room.
    pub(crate) async fn hear(&self, from: NodeId, message: P::Message) {
        while self.host.borrow().room() == 0 && !self.host.borrow().stopped() {
            self.turned.notified().await;
        }
        if self.host.borrow_mut().receive(from, message) {
            self.wake.notify_one();
        }
    }

    /// Until all that peers have said so far was stepped.
    pub(crate) async fn catch_up(&self) {
        let end = self.host.borrow().waiting().end;
        while self.host.borrow().waiting().start < end && !self.host.borrow().stopped() {
            self.turned.notified().await;
        }
    }

    pub(crate) fn look<T>(&self, at: fn(&P, Now) -> T) -> T {
        at(self.host.borrow().core(), clock::now())
    }

    /// Whether every client has all it asked for.
    fn quiet(&self) -> bool {
        self.lines.are_quiet()
            && self
                .clients
                .borrow()
                .values()
                .all(|c| c.over() || (c.answered() && c.unwritten() == 0))
    }
}

/// The loop, and what only it touches.
pub(crate) struct Turns<P: Protocol> {
    shard: Rc<Shard<P>>,
    log: LogThread,
    tables: TableThread,
    /// What the engine has answered and the host had no room for.
    unheard: Option<Answer>,
    actions: VecDeque<Action<P>>,
    /// To be flushed once this turn's actions are done.
    spoken: Vec<Rc<Outbound>>,
    /// The newest release, until the next write takes it along.
    release: Option<Position>,
    progress: Progress,
    told_ready: bool,
    told_work: Instant,
    alarm: Alarm,
    courtesy: Courtesy,
    poll: BusyPoll,
    /// By how much the wall clock may be off.
    clock_error: Duration,
}

impl<P: Served> Turns<P> {
    pub(crate) fn new(
        shard: Rc<Shard<P>>,
        (log, tables): (LogThread, TableThread),
        progress: Progress,
        clock_error: Duration,
        poll: BusyPoll,
    ) -> Turns<P> {
        Turns {
            shard,
            log,
            tables,
            unheard: None,
            actions: VecDeque::new(),
            spoken: Vec::new(),
            release: None,
            progress,
            told_ready: false,
            told_work: Instant::default(),
            alarm: Alarm::new(),
            courtesy: Courtesy::default(),
            poll,
            clock_error,
        }
    }

    /// One look at everything: what became durable, what came in, what is due.
    fn round(&mut self) {
        while let Ok(answer) = self.log.answers.try_recv() {
            self.synced(answer);
        }
        self.hear_tables();
        let mut host = self.shard.host.borrow_mut();
        let begun = clock::mono();
        let due = host.deadline().is_some_and(|at| at <= begun);
        if due || host.ready() {
            self.shard.links.tell(&mut host);
            if begun.since(self.told_work) >= TELL_WORK {
                self.told_work = begun;
                host.tell_work(clock::worked());
            }
            let mut has_time = || clock::mono() < begun + TURN;
            host.turn_while(
                &mut || clock::within(self.clock_error),
                &mut has_time,
                &mut self.actions,
            );
        }
        drop(host);
        self.carry_out();
        self.shard.turned.notify_waiters();
        if !self.told_ready && self.shard.host.borrow().core().is_ready(clock::now()) {
            self.told_ready = true;
            self.progress.ready();
        }
    }

    /// Until there is something to do. If there is already, sockets are served before the next turn.
    async fn wait(&mut self) {
        if self.shard.host.borrow().ready() {
            if self.shard.host.borrow().core().gives_way() {
                self.courtesy.give_way();
            }
            return tokio::task::yield_now().await;
        }
        if !self.shard.written.borrow().is_empty() {
            return tokio::task::yield_now().await;
        }
        self.alarm.set(self.shard.host.borrow().deadline());
        self.poll.begin(clock::mono());
        tokio::select! {
            biased;
            answer = self.log.answers.recv() => match answer {
                Some(answer) => self.synced(answer),
                None => fatal("the log thread is gone"),
            },
            answer = self.tables.answers.recv(), if self.unheard.is_none() => match answer {
                Some(answer) => self.unheard = Some(heard(answer)),
                None => fatal("the thread of the tables is gone"),
            },
            () = self.shard.wake.notified() => {}
            () = self.alarm.rings() => {}
            never = stay_awake(&mut self.poll) => match never {},
        }
        self.poll.end(clock::mono());
    }

    /// Hands over what the engine has answered, in order, as far as there is room.
    fn hear_tables(&mut self) {
        let mut host = self.shard.host.borrow_mut();
        loop {
            let next = || self.tables.answers.try_recv().ok().map(heard);
            let Some(answer) = self.unheard.take().or_else(next) else { return };
            if let Err(back) = host.request(Request::Table(answer)) {
                if let Request::Table(back) = back {
                    self.unheard = Some(back);
                }
                return;
            }
        }
    }

    fn synced(&mut self, answer: Result<Batch, String>) {
        let mut host = self.shard.host.borrow_mut();
        match answer {
            Ok(batch) => {
                // Given back first: the next write may begin at once, and then wants it.
                let end = batch.end();
                host.reuse(batch);
                host.synced(end, &mut self.actions);
            }
            Err(reason) => {
                host.sync_failed();
                fatal(&reason);
            }
        }
    }

    fn carry_out(&mut self) {
        while let Some(action) = self.actions.pop_front() {
            match action {
                Action::Send { to, message } => self.send(to, &message),
                Action::Output(output) => self.output(output),
                Action::Write(batch) => {
                    self.log.write(Job { batch, release: self.release.take() });
                }
                Action::Release(before) => self.release = Some(before),
            }
        }
        // Peers first: they work on the next round while the replies to the last one are written, a system call each.
        // A commit must not wait behind the batch or the snapshot of a follower that catches up.
        self.spoken.sort_by_key(|peer| peer.waiting());
        for peer in self.spoken.drain(..) {
            peer.flush();
        }
        self.shard.flush();
    }

    fn send(&mut self, to: NodeId, message: &P::Message) {
        // A core may answer a node that it has just forgotten: to the protocol that is loss.
        let Some(peer) = self.shard.links.to(to) else { return };
        if peer.push(message) {
            self.spoken.push(peer);
        }
    }

    fn output(&mut self, output: Output) {
        let of = |id| self.shard.clients.borrow().get(&id).cloned();
        let line_up = |conn| self.shard.written.borrow_mut().push_back(conn);
        match output {
            Output::Reply { conn, bytes, answered, report } => {
                let Some(conn) = of(conn) else {
                    return self.shard.lines.answer(conn, (bytes, report));
                };
                if report {
                    conn.want_report();
                }
                if conn.reply(bytes, answered) {
                    line_up(conn);
                }
            }
            Output::Shared { conn, bytes } => {
                of(conn).filter(|conn| conn.share(bytes)).into_iter().for_each(line_up);
            }
            Output::Stranger { conn, is } => {
                of(conn).iter().for_each(|conn| conn.set_stranger(is));
            }
            Output::Close { conn, flush } => {
                let Some(conn) = of(conn) else { return self.shard.lines.close(conn) };
                if !flush {
                    conn.cut();
                    return;
                }
                if conn.close() {
                    line_up(conn);
                }
            }
            Output::Table(ask) => self.tables.ask(ask),
            Output::Event(event) => events::report(event),
            Output::Neighbours(neighbours) => self.shard.links.follow(neighbours),
            Output::Dismissed => {
                tracing::warn!("{}", node::OpenError::Dismissed);
                self.shard.dismissed.notify_one();
            }
            Output::Stop(reason) => {
                tracing::error!(reason, "this node must not go on: stopping");
                crate::stderr::exit(1)
            }
        }
    }
}

/// Keeps the runtime looking at its sockets instead of sleeping on them, for as long as that pays.
async fn stay_awake(poll: &mut BusyPoll) -> Infallible {
    while poll.again() {
        // The runtime asks the kernel during the first; the readers that it has woken run during the second.
        tokio::task::yield_now().await;
        tokio::task::yield_now().await;
    }
    std::future::pending().await
}

/// The node cannot go on: what it promised may not be on its disk. The whole process ends, and with it every
/// node of a `dev` cluster, since a half-alive process helps nobody find the cause.
fn fatal(reason: &str) -> ! {
    tracing::error!(reason, "the log failed: stopping at once; nothing unsynced was acknowledged");
    crate::stderr::abort()
}

/// What an engine answered. Without it the state cannot be read: the node stops, and its next start fills the
/// tables anew from the log.
fn heard(answer: Result<Answer, String>) -> Answer {
    answer.unwrap_or_else(|reason| {
        tracing::error!(reason, "a table on disk failed: stopping; the log has all that it held");
        crate::stderr::abort()
    })
}
