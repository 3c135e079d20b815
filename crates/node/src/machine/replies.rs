//! The replies to a request: how many go together, and what is remembered of them.

use crate::proposal::Outcome;
use data::{Db, LONGEST_REPLY, shortened, too_long};
use stdx::Edition;
use wire::resp::Reply;

/// A batch ends once its replies have more bytes than this.
pub(crate) const BATCH_REPLIES: usize = 4 << 20;

/// The replies of one batch. It ends early, on every replica at the same command, once they are long: the
/// gateway sends the rest again, so that no answer outgrows a frame between nodes or a client's buffer.
pub(super) struct Replies {
    pub(super) list: Vec<Reply>,
    pub(super) bytes: usize,
    longest: usize,
    edition: Edition,
}

impl Replies {
    pub(super) fn new(count: usize, db: &Db) -> Replies {
        let longest = db.max_value() + LONGEST_REPLY;
        Replies { list: Vec::with_capacity(count), bytes: 0, longest, edition: db.edition() }
    }

    pub(super) fn full(&self) -> bool {
        self.bytes > BATCH_REPLIES
    }

    #[inline]
    pub(super) fn push(&mut self, reply: Reply) {
        let weight = reply.weight();
        self.bytes += weight;
        self.list.push(match weight > self.longest {
            false => reply,
            true if self.edition >= Edition::Eighteenth => shortened(reply, self.longest),
            true => too_long(weight, self.longest),
        });
    }
}

/// Whether a session keeps these. Not long ones: sessions must stay small enough for the first chunk of a snapshot.
pub(crate) fn is_memorable(replies: &[Reply]) -> bool {
    replies.iter().map(Reply::weight).sum::<usize>() <= 16 << 10
}

impl Outcome {
    /// About how many bytes its replies have.
    pub(crate) fn weight(&self) -> usize {
        let Outcome::Done(replies) = self else { return 0 };
        replies.iter().map(Reply::weight).sum()
    }
}

/// What a session remembers of an outcome. For the others see `answers::unclaimed`.
pub(crate) fn memorable(outcome: &Outcome) -> &Outcome {
    match outcome {
        Outcome::Done(replies) if !is_memorable(replies) => &Outcome::Forgotten,
        outcome => outcome,
    }
}

/// About how many bytes a clone of a reply of streams takes: it shares its strings, but not the lists of them.
pub(crate) fn unshared(reply: &Reply) -> usize {
    const EACH: usize = 32;
    EACH + match reply {
        Reply::Array(items) => items.iter().map(unshared).sum(),
        Reply::Named(pairs) => pairs.iter().map(|(_, item)| EACH + unshared(item)).sum(),
        _ => 0,
    }
}
