//! Entries for followers that are far behind a table on disk ([`raft::Config::spools`]): blocks of them in a table of
//! the engine, which is scratch like every other.
//!
//! A spool holds no more bytes than the state, since then a snapshot is shorter, or than memory would
//! ([`Node::patience`]); its oldest blocks go first, and all of it when the disk fills (`space`). In memory
//! are the block that is being filled and those that the engine has yet to write.

use crate::api::Event;
use crate::group::Group;
use crate::message::GroupId;
use crate::state::Node;
use alloc::collections::VecDeque;
use protocol::{Effects, Input};
use raft::{Entry, LogId};
use stdx::{Mutant, NodeId, Now};
use storage::{Answer, Ask, Needs, TableId, Ticket};

/// Entries without a gap, and the one before them.
type Block = (LogId, Vec<Entry>);

/// Entries without a gap that have left a leader's memory.
#[derive(Clone, Debug)]
pub(crate) struct Spool {
    pub(crate) table: TableId,
    /// The last index and the bytes of each block that went to the engine, and their sum.
    blocks: VecDeque<(u64, u64)>,
    bytes: u64,
    /// The block that is being filled, and its bytes.
    open: Block,
    open_bytes: u64,
    /// Bytes that the engine has not said to have written.
    unwritten: u64,
    /// For whom the blocks are that the engine loads, and from which index on, in the order of its answers.
    wanted: VecDeque<(NodeId, u64)>,
    asks: Vec<Ask>,
}

fn key(last: u64) -> Vec<u8> {
    last.to_be_bytes().to_vec()
}

fn last_of((prev, entries): &Block) -> LogId {
    entries.last().map_or(*prev, |last| LogId { term: last.term, index: last.index })
}

/// The part of a block from `next` on.
fn from(next: u64, (prev, mut entries): Block) -> Block {
    let rest = entries.split_off(entries.partition_point(|entry| entry.index < next));
    (last_of(&(prev, entries)), rest)
}

impl Spool {
    fn new(table: TableId, prev: LogId) -> Spool {
        Spool {
            table,
            blocks: VecDeque::new(),
            bytes: 0,
            open: (prev, Vec::new()),
            open_bytes: 0,
            unwritten: 0,
            wanted: VecDeque::new(),
            asks: Vec::new(),
        }
    }

    /// How many bytes of entries it holds.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes + self.open_bytes
    }

    /// A block has at most `most` bytes, or one entry.
    fn push(&mut self, entry: Entry, most: u64) {
        let bytes = entry.bytes() as u64;
        if self.open_bytes > 0 && self.open_bytes + bytes > most {
            self.close();
        }
        self.open_bytes += bytes;
        self.open.1.push(entry);
    }

    fn close(&mut self) {
        let last = last_of(&self.open);
        let block = core::mem::replace(&mut self.open, (last, Vec::new()));
        let bytes = core::mem::take(&mut self.open_bytes);
        self.blocks.push_back((last.index, bytes));
        (self.bytes, self.unwritten) = (self.bytes + bytes, self.unwritten + bytes);
        let entries = vec![(key(last.index), Some(wire::encode(&block)))];
        // A batch is named by its bytes: that is all there is to know of it once it is written.
        self.asks.push(Ask::Write { table: self.table, batch: bytes, entries });
    }

    /// Removes the oldest blocks while `goes` says so of a block's last index and the bytes still held. Answers up to
    /// which index, if it removed any.
    fn forget(&mut self, goes: impl Fn(u64, u64) -> bool) -> Option<u64> {
        let (mut entries, mut upto) = (Vec::new(), None);
        while let Some((last, bytes)) = self.blocks.pop_front_if(|it| goes(it.0, self.bytes)) {
            entries.push((key(last), None));
            (self.bytes, upto) = (self.bytes - bytes, Some(last));
        }
        upto.inspect(|_| self.asks.push(Ask::Write { table: self.table, batch: 0, entries }))
    }

    /// The entries from `next` on, if they are in memory; else their block is asked for.
    fn get(&mut self, to: NodeId, next: u64) -> Option<Block> {
        let Some((last, _)) = self.blocks.get(self.blocks.partition_point(|it| it.0 < next)) else {
            return Some(from(next, self.open.clone()));
        };
        let needs = Needs { keys: vec![key(*last)], stretches: Vec::new() };
        self.asks.push(Ask::Load {
            build: storage::Build::NOTHING,
            table: self.table,
            ticket: Ticket(next),
            needs,
            ahead: Vec::new(),
        });
        self.wanted.push_back((to, next));
        None
    }

    /// What the engine has loaded, and for whom.
    fn answer(&mut self, answer: Answer) -> Option<(NodeId, Block)> {
        if let Answer::Written { batch, .. } = answer {
            self.unwritten -= batch;
        }
        let Answer::Loaded { mut entries, .. } = answer else { return None };
        let (to, next) = self.wanted.pop_front().expect("the engine answers what it was asked");
        let stored = entries.pop().and_then(|(_, it)| it).expect("asked for before it was removed");
        Some((to, from(next, stored.into_entry())))
    }

    /// Removes the blocks that end at `needless` or before; what the engine is to do, in this order.
    pub(crate) fn take_asks(&mut self, needless: u64) -> Vec<Ask> {
        self.forget(|last, _| last <= needless);
        core::mem::take(&mut self.asks)
    }
}

impl Group {
    /// The table of its spool, if it has one.
    pub fn spool_table(&self) -> Option<TableId> {
        self.spool.as_ref().map(|spool| spool.table)
    }
}

impl Node {
    /// Entries have left the log of a leader, and a follower lacks them.
    pub(crate) fn spool(&mut self, now: Now, id: GroupId, block: Block, out: &mut Effects<Node>) {
        let (prev, entries) = block;
        if self.groups[&id].spool.as_ref().is_none_or(|spool| last_of(&spool.open) != prev) {
            let spool = Some(Box::new(Spool::new(self.new_table(id), prev)));
            self.groups.get_mut(&id).expect("its core just spoke").spool = spool;
        }
        let (in_memory, in_all) = self.patience(id);
        let (block_bytes, planted) = (self.config.append_bytes() as u64, self.config.planted);
        let group = self.groups.get_mut(&id).expect("its core just spoke");
        let spool = group.spool.as_mut().expect("there, or just made");
        entries.into_iter().for_each(|entry| spool.push(entry, block_bytes));
        let most = if planted.is(Mutant::SpoolForEver) { u64::MAX } else { in_all };
        let gone = if spool.unwritten > in_memory {
            Some(last_of(&spool.open).index) // The engine is slower than the writes.
        } else {
            spool.forget(|_, bytes| bytes > most)
        };
        if let Some(upto) = gone {
            self.unspool(now, id, upto, out);
        }
    }

    /// Whether there are followers that need a group's spool, and all of them are given up.
    pub(crate) fn spools_for_the_dead(&self, group: &Group) -> bool {
        let is_dead =
            |replica| group.info.keyspace.node_of(replica).is_none_or(|it| self.seems_lost(it));
        let mut behind = group.raft.left_behind().peekable();
        behind.peek().is_some() && behind.all(is_dead)
    }

    /// All of a group's spool goes, and with it its file.
    pub(crate) fn drop_spool(&mut self, now: Now, id: GroupId, out: &mut Effects<Node>) {
        if let Some(spool) = &self.groups[&id].spool {
            self.unspool(now, id, last_of(&spool.open).index, out);
        }
    }

    fn unspool(&mut self, now: Now, id: GroupId, upto: u64, out: &mut Effects<Node>) {
        let group = &self.groups[&id];
        if let Some(spool) = &group.spool
            && group.raft.spooled().is_some_and(|at| at < upto)
        {
            let (keyspace, bytes) = (group.info.keyspace.name.clone(), spool.bytes());
            Node::event(out, Event::Unspooled { keyspace, bytes });
            if group.view.as_ref().is_some_and(|view| view.mark.index < upto) {
                self.give_up_sending(id, bytes, out); // Its follower could not go on from there.
            }
            self.drive(now, id, Input::Request(raft::Request::Unspool { upto }), out);
        }
    }

    /// The core wants entries back. If they have gone since, it knows.
    pub(crate) fn need_entries(
        &mut self,
        now: Now,
        id: GroupId,
        (to, next): (NodeId, u64),
        out: &mut Effects<Node>,
    ) {
        let group = self.groups.get_mut(&id).expect("its core just spoke");
        if group.raft.spooled().is_some_and(|after| after < next) {
            let spool = group.spool.as_mut().expect("what the core has spooled is here");
            let found = spool.get(to, next).map(|block| (to, block));
            self.give_back(now, id, found, out);
        }
    }

    /// The engine has answered about a group's spool.
    pub(crate) fn spool_answered(&mut self, now: Now, answer: Answer, out: &mut Effects<Node>) {
        let id = answer.table().group;
        let spool = self.groups.get_mut(&id).and_then(|group| group.spool.as_mut());
        let found = spool.expect("found by its table").answer(answer);
        self.give_back(now, id, found, out);
    }

    fn give_back(
        &mut self,
        now: Now,
        id: GroupId,
        found: Option<(NodeId, Block)>,
        out: &mut Effects<Node>,
    ) {
        let Some((to, (prev, entries))) = found else { return };
        self.drive(now, id, Input::Request(raft::Request::Entries { to, prev, entries }), out);
    }
}
