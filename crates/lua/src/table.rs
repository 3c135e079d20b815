//! Tables. Their order is that of their keys: 1, 2, 3 ..., other numbers, booleans, then tables and functions by age,
//! then strings; never that of addresses or hashes. So `pairs` goes the same way everywhere, whatever is added or
//! removed on the way.

use crate::heap::{Heap, Holds, Node};
use crate::value::{Str, Value};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use core::cmp::Ordering;
use core::fmt;
use core::ops::Bound::{Excluded, Unbounded};

/// What an entry takes beside what it refers to, about.
const ENTRY: usize = 64;

/// A reference to a table.
#[derive(Clone)]
pub struct Table(pub(crate) Rc<Node<Fields>>);

/// What is in a table.
#[derive(Clone, Default)]
pub(crate) struct Fields {
    /// The values of 1, 2, 3 ... The last one is not nil.
    list: Vec<Value>,
    others: BTreeMap<Other, Value>,
    named: BTreeMap<Str, Value>,
    meta: Option<Table>,
    frozen: bool,
}

/// A key that is neither a position in the list nor a string.
#[derive(Clone)]
struct Other {
    order: (u8, u64),
    key: Value,
}

impl Ord for Other {
    fn cmp(&self, other: &Other) -> Ordering {
        self.order.cmp(&other.order)
    }
}

impl PartialOrd for Other {
    fn partial_cmp(&self, other: &Other) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Other {
    fn eq(&self, other: &Other) -> bool {
        self.order == other.order
    }
}

impl Eq for Other {}

impl Other {
    fn of(key: &Value) -> Other {
        let order = match key {
            Value::Nil | Value::String(_) => unreachable!("nil is no key, and strings are apart"),
            Value::Number(number) => {
                // Without its sign, zero is one key; then the order of bits is made that of numbers.
                let bits = (number + 0.0).to_bits();
                let place = *number >= 1.0 && libm::trunc(*number) == *number;
                (u8::from(!place), if bits >> 63 == 1 { !bits } else { bits | 1 << 63 })
            }
            Value::Bool(value) => (2, u64::from(*value)),
            Value::Null => (2, 2),
            Value::Table(table) => (3, table.0.id),
            Value::Function(function) => (3, function.id),
            Value::Native(family, nth) => (4, u64::from(*family) << 8 | u64::from(*nth)),
            Value::Host(nth) => (5, u64::from(*nth)),
        };
        Other { order, key: key.clone() }
    }
}

impl Holds for Fields {
    fn give(&mut self, into: &mut Vec<Value>) {
        into.append(&mut self.list);
        into.extend(core::mem::take(&mut self.others).into_iter().flat_map(|(k, v)| [k.key, v]));
        into.extend(core::mem::take(&mut self.named).into_values());
        into.extend(self.meta.take().map(Value::Table));
    }

    fn bytes(&self) -> usize {
        2 * ENTRY + 16 * self.list.len() + ENTRY * (self.others.len() + self.named.len())
    }
}

/// The place of a key in a list of `len`, or right behind it.
fn position(key: f64, len: usize) -> Option<usize> {
    let place = key as usize;
    (place as f64 == key && place >= 1 && place <= len + 1).then(|| place - 1)
}

/// A map that is emptied would keep its node, which is not counted.
fn take<K: Ord>(map: &mut BTreeMap<K, Value>, key: &K) -> Option<Value> {
    let taken = map.remove(key);
    if map.is_empty() {
        *map = BTreeMap::new();
    }
    taken
}

impl Fields {
    fn get(&self, key: &Value) -> Value {
        let found = match key {
            Value::Nil => None,
            Value::String(name) => self.named.get(name),
            Value::Number(number) => match position(*number, self.list.len()) {
                Some(place) => self.list.get(place),
                None if self.others.is_empty() => None,
                None => self.others.get(&Other::of(key)),
            },
            _ => self.others.get(&Other::of(key)),
        };
        found.cloned().unwrap_or(Value::Nil)
    }

    /// Puts a value; answers the one before it, which the caller drops when nothing is borrowed.
    fn set(&mut self, key: &Value, value: Value) -> Option<Value> {
        let nil = matches!(value, Value::Nil);
        match key {
            Value::String(name) if nil => take(&mut self.named, name),
            Value::String(name) => match self.named.get_mut(name) {
                Some(old) => Some(core::mem::replace(old, value)),
                None => self.named.insert(name.clone(), value),
            },
            Value::Number(number) => match position(*number, self.list.len()) {
                Some(place) if place < self.list.len() => {
                    let old = core::mem::replace(&mut self.list[place], value);
                    self.trim();
                    Some(old)
                }
                Some(_) if !nil => {
                    self.list.push(value);
                    self.move_up();
                    None
                }
                _ => self.set_other(key, value),
            },
            _ => self.set_other(key, value),
        }
    }

    fn set_other(&mut self, key: &Value, value: Value) -> Option<Value> {
        let key = Other::of(key);
        match value {
            Value::Nil => take(&mut self.others, &key),
            value => self.others.insert(key, value),
        }
    }

    fn trim(&mut self) {
        while let Some(Value::Nil) = self.list.last() {
            self.list.pop();
        }
        // It is charged by its length.
        if self.list.capacity() > 4 * self.list.len() + 16 {
            self.list.shrink_to(2 * self.list.len());
        }
    }

    /// What follows the list becomes part of it.
    fn move_up(&mut self) {
        while !self.others.is_empty() {
            let next = Other::of(&Value::Number((self.list.len() + 1) as f64));
            let Some(value) = self.others.remove(&next) else { return };
            self.list.push(value);
        }
    }

    /// Also goes on where the entry of `key` was, if it was removed meanwhile.
    fn next(&self, key: &Value) -> Option<(Value, Value)> {
        let named = |(name, value): (&Str, &Value)| (Value::String(name.clone()), value.clone());
        if let Value::String(name) = key {
            return self.named.range::<Str, _>((Excluded(name), Unbounded)).next().map(named);
        }
        let place = match key {
            Value::Nil => Some(0),
            Value::Number(number) => position(*number, self.list.len()).map(|place| place + 1),
            _ => None,
        };
        let other = match place {
            Some(from) => {
                let mut rest = self.list.iter().enumerate().skip(from);
                if let Some((place, value)) = rest.find(|(_, value)| !value.is_nil()) {
                    return Some((Value::Number((place + 1) as f64), value.clone()));
                }
                self.others.first_key_value()
            }
            None => self.others.range((Excluded(Other::of(key)), Unbounded)).next(),
        };
        let other = other.map(|(other, value)| (other.key.clone(), value.clone()));
        other.or_else(|| self.named.first_key_value().map(named))
    }
}

impl Table {
    /// The value of a key; nil if there is none. Metatables are not asked.
    pub fn get(&self, key: &Value) -> Value {
        self.0.inside.borrow().get(key)
    }

    /// Whether a position may have to be searched for.
    pub(crate) fn is_sparse(&self) -> bool {
        !self.0.inside.borrow().others.is_empty()
    }

    /// The value of a string.
    pub fn field(&self, name: &str) -> Value {
        self.0.inside.borrow().named.get(name.as_bytes()).cloned().unwrap_or(Value::Nil)
    }

    /// The value of a position, 1 being the first.
    pub fn at(&self, place: usize) -> Value {
        self.get(&Value::Number(place as f64))
    }

    /// Puts a value under a key that is neither nil nor NaN, into a table that is not frozen. Metatables are not asked.
    pub fn set(&self, key: &Value, value: Value) {
        let mut inside = self.0.inside.borrow_mut();
        assert!(!inside.frozen, "other scripts may share it");
        let before = inside.bytes();
        let old = inside.set(key, value);
        let after = inside.bytes();
        drop(inside);
        self.recount(before, after);
        drop(old);
    }

    /// Puts a value under a string.
    pub fn set_field(&self, name: &str, value: Value) {
        self.set(&self.0.heap.string(name), value);
    }

    /// Puts values in the places after the first `before`, of which the last may be empty.
    pub(crate) fn fill(&self, before: usize, values: Vec<Value>, edition: stdx::Edition) {
        if self.len() == before {
            if edition >= stdx::Edition::Sixth && self.is_sparse() {
                for place in before + 1..=before + values.len() {
                    self.set(&Value::Number(place as f64), Value::Nil); // As in `{[2] = 'x', 1, 2}`.
                }
            }
            return self.extend(values);
        }
        for (place, value) in (before + 1..).zip(values) {
            self.set(&Value::Number(place as f64), value);
        }
    }

    /// Adds values behind the last one.
    pub(crate) fn extend(&self, values: Vec<Value>) {
        let mut inside = self.0.inside.borrow_mut();
        let before = inside.bytes();
        inside.list.extend(values);
        inside.trim();
        inside.move_up();
        let after = inside.bytes();
        drop(inside);
        self.recount(before, after);
    }

    fn recount(&self, before: usize, after: usize) {
        self.heap().charge(after.saturating_sub(before));
        self.heap().release(before.saturating_sub(after));
    }

    /// Another table with the same entries.
    pub(crate) fn copy_into(&self, heap: &Heap) -> Table {
        Table(heap.node(self.0.inside.borrow().clone()))
    }

    pub(crate) fn heap(&self) -> &Heap {
        &self.0.heap
    }

    /// How many values there are at 1, 2, 3 ...
    pub fn len(&self) -> usize {
        self.0.inside.borrow().list.len()
    }

    /// Whether nothing is at 1.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The entry after that of `key`; the first one after nil.
    pub fn next(&self, key: &Value) -> Option<(Value, Value)> {
        self.0.inside.borrow().next(key)
    }

    pub(crate) fn meta(&self) -> Option<Table> {
        self.0.inside.borrow().meta.clone()
    }

    pub(crate) fn set_meta(&self, meta: Option<Table>) {
        let old = core::mem::replace(&mut self.0.inside.borrow_mut().meta, meta);
        drop(old);
    }

    /// Whether scripts may not change it.
    pub(crate) fn is_frozen(&self) -> bool {
        self.0.inside.borrow().frozen
    }

    /// From now on scripts may not change it.
    pub fn freeze(&self) {
        self.0.inside.borrow_mut().frozen = true;
    }

    pub(crate) fn is(&self, other: &Table) -> bool {
        Rc::ptr_eq(&self.0, &other.0)
    }
}

impl fmt::Debug for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "table {}", self.0.id)
    }
}
