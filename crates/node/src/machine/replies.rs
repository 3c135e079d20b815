//! The replies to a request: how many go together, and what is remembered of them.

use crate::proposal::Outcome;
use data::{Db, LONGEST_REPLY};
use wire::resp::Reply;

/// A batch ends once its replies have more bytes than this.
pub(crate) const BATCH_REPLIES: usize = 4 << 20;

/// The replies of one batch. It ends early, on every replica at the same command, once they are long: the
/// gateway sends the rest again, so that no answer outgrows a frame between nodes or a client's buffer.
pub(super) struct Replies {
    pub(super) list: Vec<Reply>,
    pub(super) bytes: usize,
    longest: usize,
}

impl Replies {
    pub(super) fn new(count: usize, db: &Db) -> Replies {
        let longest = db.max_value() + LONGEST_REPLY;
        Replies { list: Vec::with_capacity(count), bytes: 0, longest }
    }

    pub(super) fn full(&self) -> bool {
        self.bytes > BATCH_REPLIES
    }

    #[inline]
    pub(super) fn push(&mut self, reply: Reply) {
        let weight = reply.weight();
        self.bytes += weight;
        self.list.push(if weight > self.longest { too_long(weight, self.longest) } else { reply });
    }
}

/// What the command did stands; only its answer is too long to give.
#[cold]
fn too_long(weight: usize, longest: usize) -> Reply {
    Reply::err(format!("ERR done, but the reply has {weight} bytes, more than {longest}"))
}

/// The replies to a transaction. None is kept once they are too long: it may ask for one value a million times.
pub(super) struct Together {
    list: Vec<Reply>,
    bytes: usize,
    longest: usize,
    /// Some commands were too much work.
    is_cut: bool,
}

impl Together {
    pub(super) fn new(db: &Db) -> Together {
        let bytes = Reply::Array(Vec::new()).weight();
        Together { list: Vec::new(), bytes, longest: db.max_value() + LONGEST_REPLY, is_cut: false }
    }

    pub(super) fn push(&mut self, reply: Reply, db: &Db) {
        self.is_cut |= reply.is_error() && db.work().is_spent();
        db.work().reply(&reply);
        self.bytes += reply.weight();
        if self.bytes <= self.longest {
            self.list.push(reply);
        }
    }

    pub(super) fn reply(self) -> Reply {
        match self.bytes > self.longest {
            false => Reply::Array(self.list),
            true if self.is_cut => Reply::err(
                "UNKNOWN too much work at once: only the first commands were done, and their replies are too long",
            ),
            true => too_long(self.bytes, self.longest),
        }
    }
}

/// Whether a session keeps these. Not long ones: sessions must stay small enough for the first chunk of a snapshot.
pub(crate) fn is_memorable(replies: &[Reply]) -> bool {
    replies.iter().map(Reply::weight).sum::<usize>() <= 16 << 10
}

/// What a session remembers of an outcome. For the others see `answers::unclaimed`.
pub(super) fn memorable(outcome: &Outcome) -> &Outcome {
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
