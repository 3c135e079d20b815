//! What a script holds, in bytes; and how it is given back.
//!
//! Values are counted references: what nothing refers to is freed at once, at the same instruction on every replica.
//! Cycles are broken when the script ends ([`Heap::end`]). Nothing is freed by recursion, so that a list of a million
//! links does not exhaust the stack: what a [`Node`] held is put aside and dropped by whoever began.

use crate::table::{Fields, Table};
use crate::value::{Str, Value};
use alloc::rc::{Rc, Weak};
use core::cell::{Cell, RefCell};
use core::fmt;

/// With fewer nodes it is not worth looking which of them are gone.
const SWEPT: usize = 1 << 10;

/// Where the strings and tables of one script come from.
#[derive(Clone)]
pub struct Heap(Rc<Inner>);

struct Inner {
    live: Cell<usize>,
    limit: usize,
    ids: Cell<u64>,
    nodes: RefCell<Vec<Weak<dyn Clear>>>,
    sweep_at: Cell<usize>,
    aside: RefCell<Vec<Value>>,
    dropping: Cell<bool>,
}

impl fmt::Debug for Heap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Heap({} of {} bytes)", self.0.live.get(), self.0.limit)
    }
}

impl Heap {
    pub(crate) fn new(limit: usize) -> Heap {
        Heap(Rc::new(Inner {
            live: Cell::new(0),
            limit,
            ids: Cell::new(0),
            nodes: RefCell::default(),
            sweep_at: Cell::new(SWEPT),
            aside: RefCell::default(),
            dropping: Cell::new(false),
        }))
    }

    /// A string.
    pub fn string(&self, bytes: impl Into<Vec<u8>>) -> Value {
        Value::String(self.str(bytes))
    }

    pub(crate) fn str(&self, bytes: impl Into<Vec<u8>>) -> Str {
        Str::new(self, bytes.into().into_boxed_slice())
    }

    /// An empty table.
    pub fn table(&self) -> Table {
        Table(self.node(Fields::default()))
    }

    /// A table of `items` at 1, 2, 3 ...
    pub fn list(&self, items: Vec<Value>) -> Table {
        let table = self.table();
        table.extend(items);
        table
    }

    pub(crate) fn node<T: Holds + 'static>(&self, inside: T) -> Rc<Node<T>> {
        self.charge(inside.bytes());
        let node =
            Rc::new(Node { heap: self.clone(), id: self.id(), inside: RefCell::new(inside) });
        let clear: Rc<dyn Clear> = node.clone();
        let mut nodes = self.0.nodes.borrow_mut();
        if nodes.len() >= self.0.sweep_at.get() {
            nodes.retain(|node| node.strong_count() > 0);
            self.0.sweep_at.set(SWEPT.max(2 * nodes.len()));
        }
        nodes.push(Rc::downgrade(&clear));
        node
    }

    /// A number that nothing else in this script has.
    pub(crate) fn id(&self) -> u64 {
        self.0.ids.replace(self.0.ids.get() + 1)
    }

    /// Counts what `other` has made as its own, for good. It has made copies of the first of that, and nothing else.
    pub(crate) fn catch_up_with(&self, other: &Heap) {
        self.0.live.set(other.live());
        self.0.ids.set(other.0.ids.get());
    }

    pub(crate) fn charge(&self, bytes: usize) {
        self.0.live.set(self.0.live.get() + bytes);
    }

    pub(crate) fn release(&self, bytes: usize) {
        self.0.live.set(self.0.live.get() - bytes);
    }

    /// How many bytes are in use.
    pub(crate) fn live(&self) -> usize {
        self.0.live.get()
    }

    /// Whether `more` bytes fit.
    pub(crate) fn has_room(&self, more: usize) -> bool {
        self.0.live.get().saturating_add(more) <= self.0.limit
    }

    /// The script is over: breaks every cycle. What is still held from outside is empty then.
    pub(crate) fn end(&self) {
        let nodes = core::mem::take(&mut *self.0.nodes.borrow_mut());
        nodes.iter().filter_map(Weak::upgrade).for_each(|node| node.clear());
    }

    /// Drops what `give` puts aside, now or when whoever is dropping comes to it.
    fn discard(&self, give: impl FnOnce(&mut Vec<Value>)) {
        give(&mut self.0.aside.borrow_mut());
        if self.0.dropping.replace(true) {
            return;
        }
        while let Some(value) = self.next_aside() {
            drop(value);
        }
        self.0.dropping.set(false);
    }

    fn next_aside(&self) -> Option<Value> {
        self.0.aside.borrow_mut().pop()
    }
}

/// Bytes that are in use as long as this lives.
#[derive(Debug)]
pub(crate) struct Weight {
    heap: Heap,
    bytes: usize,
}

impl Weight {
    pub(crate) fn new(heap: &Heap, bytes: usize) -> Weight {
        heap.charge(bytes);
        Weight { heap: heap.clone(), bytes }
    }

    pub(crate) fn add(&mut self, bytes: usize) {
        self.heap.charge(bytes);
        self.bytes += bytes;
    }
}

impl Drop for Weight {
    fn drop(&mut self) {
        self.heap.release(self.bytes);
    }
}

/// What a [`Node`] has inside.
pub(crate) trait Holds {
    /// Gives away every value.
    fn give(&mut self, into: &mut Vec<Value>);
    /// What it takes, without what its values refer to.
    fn bytes(&self) -> usize;
}

/// A variable that functions share.
impl Holds for Value {
    fn give(&mut self, into: &mut Vec<Value>) {
        into.push(core::mem::replace(self, Value::Nil));
    }

    fn bytes(&self) -> usize {
        64
    }
}

/// What can be part of a cycle, since it can be changed: a table, or a variable that functions share.
pub(crate) struct Node<T: Holds> {
    pub(crate) heap: Heap,
    pub(crate) id: u64,
    pub(crate) inside: RefCell<T>,
}

trait Clear {
    fn clear(&self);
}

impl<T: Holds> Clear for Node<T> {
    fn clear(&self) {
        let before = self.inside.borrow().bytes();
        self.heap.discard(|aside| self.inside.borrow_mut().give(aside));
        self.heap.release(before - self.inside.borrow().bytes());
    }
}

impl<T: Holds> Drop for Node<T> {
    fn drop(&mut self) {
        self.heap.release(self.inside.get_mut().bytes());
        let inside = self.inside.get_mut();
        self.heap.discard(|aside| inside.give(aside));
    }
}
