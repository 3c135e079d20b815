//! Replies that are as long as a collection. One must fit a frame between nodes, so it is weighed while it is made:
//! before its elements are removed, which would be lost, and before it takes fifty times their memory.

use crate::view::View;
use stdx::Edition;
use wire::resp::Reply;

/// One reply may weigh this many bytes more than the longest value.
pub const LONGEST_REPLY: usize = 32 << 20;
/// Left for what stands around the elements.
const AROUND: usize = 256;
/// The [work](crate::Work) of each byte that was weighed in vain.
const IN_VAIN: usize = 4;

/// An element of a reply.
pub(super) trait Element {
    fn weight(&self) -> usize;
}

impl Element for Reply {
    fn weight(&self) -> usize {
        Reply::weight(self)
    }
}

impl Element for (Reply, Reply) {
    fn weight(&self) -> usize {
        self.0.weight() + self.1.weight()
    }
}

/// The weight of a reply so far.
pub(super) struct Answer {
    weight: usize,
    most: usize,
    is_begun: bool,
}

impl Answer {
    pub(super) fn new(db: &View<'_>) -> Answer {
        let is_bounded = db.edition() >= Edition::Seventh;
        let most = if is_bounded { longest(db) - db.cx().taken } else { usize::MAX };
        Answer { weight: AROUND, most, is_begun: false }
    }

    /// The reply names this key as well.
    pub(super) fn name(&mut self, key: &[u8]) -> &mut Answer {
        self.weight += 2 * Reply::Null.weight() + key.len();
        self
    }

    /// Whether an element goes in. The first does, so that a reader gets on; none does behind one that did not.
    pub(super) fn takes(&mut self, element: &impl Element) -> bool {
        self.weight += element.weight();
        !core::mem::replace(&mut self.is_begun, true) || !self.is_full()
    }

    /// Whether it has an element.
    pub(super) fn is_begun(&self) -> bool {
        self.is_begun
    }

    /// Whether no other element will go in.
    pub(super) fn is_closed(&self) -> bool {
        self.is_begun && self.is_full()
    }

    /// All that [goes in](Answer::takes) has.
    pub(super) fn end(self, db: &View<'_>) {
        if self.is_full() && db.edition() >= Edition::Eighth {
            self.withhold(db);
        }
    }

    fn is_full(&self) -> bool {
        self.weight > self.most
    }

    /// All `elements`, or the refusal of a command that has changed nothing.
    pub(super) fn all<T: Element>(
        &mut self,
        db: &View<'_>,
        elements: impl Iterator<Item = T>,
    ) -> Result<Vec<T>, Reply> {
        let mut all = Vec::with_capacity(elements.size_hint().0.min(1 << 12));
        all.extend(elements.take_while(|it| self.takes(it)));
        self.check(db).map(|()| all)
    }

    /// Refuses so many elements that not even empty ones would go in, before they are chosen.
    pub(super) fn admit(mut self, db: &View<'_>, count: usize) -> Result<(), Reply> {
        self.weight += count * Reply::Null.weight();
        self.check(db)
    }

    /// Refuses a command that is about to take one thing of so many `bytes`, if that would not go in.
    pub(super) fn fits(&self, db: &View<'_>, bytes: usize) -> Result<(), Reply> {
        if db.edition() < Edition::Eighth {
            return Ok(());
        }
        Answer { weight: self.weight + bytes, ..*self }.check(db)
    }

    fn check(&self, db: &View<'_>) -> Result<(), Reply> {
        if !self.is_full() {
            return Ok(());
        }
        self.withhold(db);
        Err(Reply::err(format!(
            "ERR the reply would have more than {} bytes: nothing was done; ask for fewer elements",
            self.most
        )))
    }

    fn withhold(&self, db: &View<'_>) {
        db.work().bytes(IN_VAIN * self.weight.min(longest(db)));
        db.work().withhold();
    }
}

fn longest(db: &View<'_>) -> usize {
    db.max_value().saturating_add(LONGEST_REPLY)
}

/// [`Answer::fits`], of a reply that holds nothing else.
pub(super) fn fits(db: &View<'_>, bytes: usize) -> Result<(), Reply> {
    Answer::new(db).fits(db, bytes)
}

/// [`Answer::all`], of a reply that holds nothing else.
pub(super) fn listed<T: Element>(
    db: &View<'_>,
    elements: impl Iterator<Item = T>,
) -> Result<Vec<T>, Reply> {
    Answer::new(db).all(db, elements)
}
