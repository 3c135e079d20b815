//! A map for what is numbered as it comes, and mostly goes in that order: connections, requests, reads, groups.

use alloc::collections::VecDeque;
use core::fmt;
use core::ops::Index;

/// An ordered map that finds a key by counting back from the newest, and by bisection where numbers were left out.
/// To add the highest key or to remove any takes constant time (amortised); to add another moves those beside it. A
/// tree would move its values at every change and walk its levels at every look, of which a request takes dozens.
#[derive(Clone)]
pub struct Numbered<K, V> {
    /// Ascending.
    keys: VecDeque<K>,
    /// Of each key; `None` if it was removed, but never at either end.
    values: VecDeque<Option<V>>,
    len: usize,
}

/// Room for so many is never worth giving back, nor are so many gaps worth closing.
const FEW: usize = 4;

impl<K, V> Default for Numbered<K, V> {
    fn default() -> Numbered<K, V> {
        Numbered { keys: VecDeque::new(), values: VecDeque::new(), len: 0 }
    }
}

impl<K: Copy + Ord + Into<u64>, V> Numbered<K, V> {
    /// Where `key` stands, or would.
    fn place(&self, key: K) -> Result<usize, usize> {
        let Some(last) = self.keys.back().filter(|last| key <= **last) else {
            return Err(self.keys.len());
        };
        let back = usize::try_from((*last).into() - key.into()).unwrap_or(usize::MAX);
        match (self.keys.len() - 1).checked_sub(back) {
            Some(at) if self.keys[at] == key => Ok(at),
            _ => self.keys.binary_search(&key),
        }
    }

    /// What stands under `key`.
    pub fn get(&self, key: &K) -> Option<&V> {
        self.values[self.place(*key).ok()?].as_ref()
    }

    /// What stands under `key`, to change.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let at = self.place(*key).ok()?;
        self.values[at].as_mut()
    }

    /// Whether anything stands under `key`.
    pub fn contains_key(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    /// Puts `value` under `key`; what stood there.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let at = self.place(key).unwrap_or_else(|at| {
            self.keys.insert(at, key);
            self.values.insert(at, None);
            at
        });
        let before = self.values[at].replace(value);
        self.len += usize::from(before.is_none());
        before
    }

    /// Takes what stands under `key`.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        let at = self.place(*key).ok()?;
        let value = self.values[at].take()?;
        self.len -= 1;
        self.close_gaps();
        Some(value)
    }

    /// Removes all below `key`.
    pub fn remove_below(&mut self, key: K) {
        let (Ok(at) | Err(at)) = self.place(key);
        self.keys.drain(..at);
        self.len -= self.values.drain(..at).flatten().count();
        self.close_gaps();
    }

    /// Removes all that are not to stay.
    pub fn retain(&mut self, mut stays: impl FnMut(&V) -> bool) {
        self.len -= self.values.iter_mut().filter_map(|it| it.take_if(|it| !stays(it))).count();
        self.close_gaps();
    }

    /// All, from `key` on and then from the lowest: for those who take turns.
    pub fn around(&self, key: K) -> impl Iterator<Item = (&K, &V)> {
        let (Ok(at) | Err(at)) = self.place(key);
        let places = (at..self.keys.len()).chain(0..at);
        places.filter_map(|at| Some((&self.keys[at], self.values[at].as_ref()?)))
    }

    /// The highest key.
    pub fn last(&self) -> Option<K> {
        self.keys.back().copied()
    }

    /// Memory follows the number of values, however long the oldest stays.
    fn close_gaps(&mut self) {
        while self.values.pop_front_if(|value| value.is_none()).is_some() {
            self.keys.pop_front();
        }
        while self.values.pop_back_if(|value| value.is_none()).is_some() {
            self.keys.pop_back();
        }
        if self.keys.len() > 2 * self.len + FEW {
            let mut values = self.values.iter();
            self.keys.retain(|_| values.next().is_some_and(Option::is_some));
            self.values.retain(Option::is_some);
        }
        if self.keys.capacity() > FEW * FEW * (self.keys.len() + 1) {
            self.keys.shrink_to(2 * self.keys.len());
            self.values.shrink_to(2 * self.values.len());
        }
    }
}

impl<K, V> Numbered<K, V> {
    /// How many keys have a value.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether none has.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// All, in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.keys.iter().zip(&self.values).filter_map(|(key, value)| Some((key, value.as_ref()?)))
    }

    /// The keys, in ascending order.
    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    /// The values, in the order of their keys.
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.values.iter().flatten()
    }

    /// The same, to change.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.values.iter_mut().flatten()
    }
}

impl<K: Copy + Ord + Into<u64>, V> Index<&K> for Numbered<K, V> {
    type Output = V;

    fn index(&self, key: &K) -> &V {
        self.get(key).expect("nothing under this number")
    }
}

impl<K: Copy + Ord + Into<u64>, V> FromIterator<(K, V)> for Numbered<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(all: I) -> Numbered<K, V> {
        let mut map = Numbered::default();
        all.into_iter().for_each(|(key, value)| drop(map.insert(key, value)));
        map
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for Numbered<K, V> {
    fn eq(&self, other: &Numbered<K, V>) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for Numbered<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests;
