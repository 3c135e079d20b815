//! Members by score: a tree in the order of score and member, and once there are many a second one to find the score
//! of a member.

use super::dict::LONGEST;
use super::run::Element;
use super::tree::{Order, Tree};
use storage::hash_of;

/// Redis' `zset-max-listpack-entries`.
const FEW: usize = 128;

/// A sorted set. Scores are never NaN.
#[derive(Clone, Debug)]
pub struct SortedSet {
    pub(super) by_score: Tree<2>,
    pub(crate) by_member: Option<Box<Tree<2>>>,
}

/// A score as bytes whose order is that of the numbers. There is one zero.
fn bytes(score: f64) -> [u8; 8] {
    let bits = (score + 0.0).to_bits();
    let flip = if score < 0.0 { u64::MAX } else { 1 << 63 };
    (bits ^ flip).to_be_bytes()
}

fn number(bytes: &[u8]) -> f64 {
    let bits = u64::from_be_bytes(bytes.try_into().expect("a score has eight bytes"));
    f64::from_bits(if bits >> 63 == 0 { !bits } else { bits ^ (1 << 63) })
}

fn shown([member, score]: [&[u8]; 2]) -> (&[u8], f64) {
    (member, number(score))
}

impl Default for SortedSet {
    fn default() -> SortedSet {
        SortedSet { by_score: Tree::new(Order::Score), by_member: None }
    }
}

impl SortedSet {
    /// What [`SortedSet::set`] would make of members that all differ: sorted once, not searched for each.
    pub(crate) fn of_distinct<'a>(members: impl IntoIterator<Item = (&'a [u8], f64)>) -> SortedSet {
        let placed = |(member, score): (&'a [u8], f64)| {
            assert!(!score.is_nan(), "a score is a number");
            (u64::from_be_bytes(bytes(score)), member)
        };
        let mut members: Vec<_> = members.into_iter().map(placed).collect();
        members.sort_unstable();
        let mut set = SortedSet::default();
        for (score, member) in &members {
            set.by_score.push(&[member, &score.to_be_bytes()]);
        }
        if members.len() > FEW || members.into_iter().any(|(_, member)| member.len() > LONGEST) {
            set.grow();
        }
        set
    }

    /// How many members there are.
    pub fn len(&self) -> usize {
        self.by_score.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// How many bytes they take.
    pub(crate) fn bytes_len(&self) -> usize {
        self.by_score.bytes_len() + self.by_member.as_ref().map_or(0, |tree| tree.bytes_len())
    }

    /// The same without the index by names, which one replica may have and another not.
    pub(crate) fn logical_len(&self) -> usize {
        self.by_score.bytes_len()
    }

    /// The score of a member.
    pub fn score(&self, member: &[u8]) -> Option<f64> {
        match &self.by_member {
            Some(tree) => tree.find(member).map(|(_, [_, score])| number(score)),
            None => self.find(member).1,
        }
    }

    /// The same, and where a member stands among many by their names.
    fn find(&self, member: &[u8]) -> (usize, Option<f64>) {
        let Some(tree) = &self.by_member else {
            let found = self.by_score.iter(0).find(|one| one[0] == member);
            return (0, found.map(|one| number(one[1])));
        };
        let (at, found) = tree.search(hash_of(member), member);
        (at, found.map(|[_, score]| number(score)))
    }

    /// How many members stand before this score and member.
    pub fn rank(&self, score: f64, member: &[u8]) -> usize {
        self.by_score.search(u64::from_be_bytes(bytes(score)), member).0
    }

    /// How many members have a lower score, and those of this score if `with` it.
    pub fn bound(&self, score: f64, with: bool) -> usize {
        let place = u64::from_be_bytes(bytes(score));
        self.by_score.search(place + u64::from(with), b"").0
    }

    /// What its elements are in.
    pub(crate) fn into_trees(self) -> impl Iterator<Item = Tree<2>> {
        core::iter::once(self.by_score).chain(self.by_member.map(|tree| *tree))
    }

    /// The score that an element's second string is.
    pub(crate) fn number(score: &[u8]) -> f64 {
        number(score)
    }

    /// As [`super::dict::Dict::scan`]: members with the bytes of their scores.
    pub(crate) fn scan(
        &self,
        cursor: u64,
        count: usize,
        each: &mut dyn FnMut(Element<'_, 2>),
    ) -> u64 {
        match &self.by_member {
            Some(tree) => tree.scan(cursor, count, each),
            None => {
                self.by_score.iter(0).for_each(each);
                0
            }
        }
    }

    /// Gives a member its score; the one it had.
    pub fn set(&mut self, member: &[u8], score: f64) -> Option<f64> {
        assert!(!score.is_nan(), "a score is a number");
        let (by_name, before) = self.find(member);
        if before == Some(score) {
            return before;
        }
        if let Some(before) = before {
            let at = self.rank(before, member);
            self.by_score.remove(at, at + 1, |_| ());
        }
        self.by_score.insert(self.rank(score, member), &[member, &bytes(score)]);
        if let Some(tree) = &mut self.by_member {
            let element = &[member, &bytes(score)[..]];
            match before {
                Some(_) => tree.replace(by_name, element),
                None => tree.insert(by_name, element),
            }
        } else if self.len() > FEW || member.len() > LONGEST {
            self.grow();
        }
        before
    }

    /// From now on members are found by a tree of their own.
    pub(crate) fn grow(&mut self) {
        if self.by_member.is_some() {
            return;
        }
        let mut members: Vec<_> = self.by_score.iter(0).map(|one| (hash_of(one[0]), one)).collect();
        members.sort_unstable();
        let mut tree = Tree::new(Order::Hash);
        members.iter().for_each(|(_, element)| tree.push(element));
        self.by_member = Some(Box::new(tree));
    }

    /// Removes a member; the score it had.
    pub fn remove(&mut self, member: &[u8]) -> Option<f64> {
        let score = self.score(member)?;
        let at = self.rank(score, member);
        self.remove_range(at, at + 1);
        Some(score)
    }

    /// Removes the members of these ranks.
    pub fn remove_range(&mut self, from: usize, to: usize) {
        let many = to - from > self.len() / 2;
        let was_large = self.by_member.take_if(|_| many).is_some();
        if let Some(tree) = &mut self.by_member {
            for [member, _] in self.by_score.iter(from).take(to - from) {
                let (at, found) = tree.search(hash_of(member), member);
                assert!(found.is_some(), "a member without a place");
                tree.remove(at, at + 1, |_| ());
            }
        }
        self.by_score.remove(from, to, |_| ());
        if was_large {
            self.grow(); // Of what is left, made anew: less work than taking out what is gone.
        }
    }

    /// The member of this rank, and its score. Panics if there is none.
    pub fn get(&self, rank: usize) -> (&[u8], f64) {
        shown(self.by_score.get(rank))
    }

    /// Members and scores from this rank on.
    pub fn iter(&self, rank: usize) -> impl Iterator<Item = (&[u8], f64)> {
        self.by_score.iter(rank).map(shown)
    }

    /// Members and scores before this rank, backwards.
    pub fn iter_back(&self, rank: usize) -> impl Iterator<Item = (&[u8], f64)> {
        self.by_score.iter_back(rank).map(shown)
    }

    /// As they are kept: members with the bytes of their scores.
    pub(crate) fn elements(&self, rank: usize) -> impl Iterator<Item = [&[u8]; 2]> {
        self.by_score.iter(rank)
    }

    /// Adds an element as it is kept, behind all others; false if it does not belong there, or is there already.
    pub(crate) fn push(&mut self, element @ [member, _]: [&[u8]; 2]) -> bool {
        let (by_name, before) = self.find(member);
        if before.is_some() || !self.belongs_last(element) {
            return false;
        }
        self.by_score.push(&element);
        match &mut self.by_member {
            Some(tree) => tree.insert(by_name, &element),
            None if self.by_score.len() > FEW || member.len() > LONGEST => self.grow(),
            None => {}
        }
        true
    }

    /// The same for one of many, which are given their places by name together: [`SortedSet::name_all`] must follow.
    pub(crate) fn push_unnamed(&mut self, element: [&[u8]; 2]) -> bool {
        assert!(self.by_member.is_none(), "a member without a place");
        let fits = self.belongs_last(element);
        if fits {
            self.by_score.push(&element);
        }
        fits
    }

    /// False if a member is there twice.
    pub(crate) fn name_all(&mut self) -> bool {
        self.grow();
        let names = || self.by_member.iter().flat_map(|tree| tree.iter(0)).map(|[name, _]| name);
        names().zip(names().skip(1)).all(|(one, next)| one != next)
    }

    fn belongs_last(&self, [member, score]: [&[u8]; 2]) -> bool {
        let Ok(bytes) = <[u8; 8]>::try_from(score) else { return false };
        let number = number(&bytes);
        let last = self.len().checked_sub(1).map(|last| self.by_score.get(last));
        !number.is_nan()
            && self::bytes(number) == bytes
            && last.is_none_or(|last| [last[1], last[0]] < [score, member])
    }

    /// Asserts that it is what it says.
    pub(crate) fn check(&self) {
        self.by_score.check();
        if let Some(tree) = &self.by_member {
            tree.check();
            assert_eq!(tree.len(), self.len(), "members of one tree only");
            for [member, score] in tree.iter(0) {
                let found = self.by_score.search(self.by_score_place(score), member).1;
                assert!(found.is_some(), "a member with two scores");
            }
        }
    }

    fn by_score_place(&self, score: &[u8]) -> u64 {
        u64::from_be_bytes(score.try_into().expect("a score has eight bytes"))
    }
}

#[cfg(test)]
mod tests;
