//! Lines: connections to the node without a socket, for clients that do not speak RESP. Each carries one command at a
//! time, so each write is an entry of its own; to the node it is a client like any other.

use crate::served::Served;
use crate::shard::Shard;
use node::{ConnId, Request};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use tokio::sync::oneshot;
use wire::resp::{Args, Incoming, Reply, ReplyParser};

/// A client keeps so many lines between its calls: each takes a place among `max_clients`.
const IDLE: usize = 8;

/// A reply's bytes, and whether the node wants to hear that they were taken.
type Answer = (Vec<u8>, bool);

/// The shard's ends of all lines.
#[derive(Debug, Default)]
pub(crate) struct Lines {
    /// Who waits on each, if anybody.
    open: RefCell<BTreeMap<ConnId, Option<oneshot::Sender<Answer>>>>,
    callers: Cell<usize>,
}

impl Lines {
    /// How many places among `max_clients` they and their callers take.
    pub(crate) fn count(&self) -> usize {
        self.open.borrow().len() + self.callers.get()
    }

    /// Whether nobody waits for an answer.
    pub(crate) fn are_quiet(&self) -> bool {
        self.open.borrow().values().all(Option::is_none)
    }

    /// The node has replied, maybe to somebody who has left.
    pub(crate) fn answer(&self, conn: ConnId, answer: Answer) {
        if let Some(waiter) = self.open.borrow_mut().get_mut(&conn).and_then(Option::take) {
            let _ = waiter.send(answer);
        }
    }

    pub(crate) fn close(&self, conn: ConnId) {
        self.open.borrow_mut().remove(&conn);
    }
}

/// Closed when it is dropped: also in the middle of a call that its client has cancelled.
struct Line<P: Served> {
    conn: ConnId,
    shard: Rc<Shard<P>>,
}

impl<P: Served> Drop for Line<P> {
    fn drop(&mut self) {
        let (conn, shard) = (self.conn, Rc::clone(&self.shard));
        shard.lines.close(conn);
        // A node that drains ends its runtime next, which takes no more tasks.
        if !shard.draining.get() {
            tokio::task::spawn_local(async move { shard.ask(Request::Closed { conn }).await });
        }
    }
}

/// One client, with a line for each call under way. They are not shared: rights are those that
/// a connection got when it was opened.
pub(crate) struct Caller<P: Served> {
    shard: Rc<Shard<P>>,
    address: String,
    idle: RefCell<Vec<Line<P>>>,
}

impl<P: Served> Caller<P> {
    pub(crate) fn new(shard: Rc<Shard<P>>, address: String) -> Caller<P> {
        shard.lines.callers.update(|callers| callers + 1);
        Caller { shard, address, idle: RefCell::default() }
    }

    /// What the node says to a command. `BUSY`, `TRYAGAIN`: it was not asked; `UNKNOWN`: it has closed the line.
    pub(crate) async fn call(&self, command: Args) -> Reply {
        if self.shard.draining.get() {
            return Reply::err("TRYAGAIN the node is stopping");
        }
        let Some(line) = self.line().await else {
            return Reply::err("BUSY max number of clients reached");
        };
        let (conn, (waiter, answer)) = (line.conn, oneshot::channel());
        self.shard.lines.open.borrow_mut().insert(conn, Some(waiter));
        self.shard.ask(Request::Commands { conn, commands: vec![command] }).await;
        let answer = answer.await.unwrap_or_default();
        let ((bytes, report), mut replies) = (answer, ReplyParser::new());
        replies.feed(&bytes);
        let Ok(Some(Incoming::Reply(reply))) = replies.next() else {
            return Reply::err("UNKNOWN outcome: the connection was closed");
        };
        if report {
            self.shard.ask(Request::Written { conn }).await;
        }
        let is_locked_out = matches!(&reply, Reply::Error(why) if why.starts_with("NOAUTH"));
        if self.idle.borrow().len() < IDLE && !is_locked_out {
            self.idle.borrow_mut().push(line);
        }
        reply
    }

    async fn line(&self) -> Option<Line<P>> {
        let is_open = |line: &Line<P>| self.shard.lines.open.borrow().contains_key(&line.conn);
        let idle = std::iter::from_fn(|| self.idle.borrow_mut().pop()).find(is_open);
        if idle.is_some() || !self.shard.admits() {
            return idle;
        }
        let line = Line { conn: self.shard.new_conn(), shard: Rc::clone(&self.shard) };
        self.shard.lines.open.borrow_mut().insert(line.conn, None);
        self.shard.ask(Request::Open { conn: line.conn, address: self.address.clone() }).await;
        Some(line)
    }
}

impl<P: Served> Drop for Caller<P> {
    fn drop(&mut self) {
        self.shard.lines.callers.update(|callers| callers - 1);
    }
}
