//! What a core has answered about one key of a command.

use super::plan::context;
use crate::evidence::Rest;
use abd::Tag;
use clock::{Dot, Dots};
use leaderless::{Failure, Known};
use stdx::{Bytes, Duration, NodeSet};

#[derive(Clone, Debug)]
pub(super) enum Answer {
    Known(Known, Basis),
    Written {
        replaced: usize,
        basis: Basis,
    },
    /// Where the next keys begin, and these.
    Listed(Option<u64>, Vec<Bytes>, Dots),
    Failed(Failure),
}

/// What an answer rests on: a version, and who has it.
#[derive(Clone, Debug)]
pub(super) enum Basis {
    /// All that stands, and nothing is missing that was acknowledged earlier than so long ago.
    Standing(NodeSet, Option<Duration>),
    /// A write.
    Dot(Dot, NodeSet),
    /// What a register holds.
    Tag(Tag, NodeSet),
}

impl Answer {
    /// Of the values that it holds.
    pub(super) fn bytes(&self) -> usize {
        let Answer::Known(known, _) = self else { return 0 };
        known.standing.values().filter_map(|it| it.value.as_deref()).map(<[u8]>::len).sum()
    }

    pub(super) fn rests_on(&self) -> Option<Rest> {
        let now = Some(Duration::ZERO);
        let (version, holders, age) = match self {
            Answer::Known(known, Basis::Standing(holders, age)) => (context(known), holders, *age),
            Answer::Known(_, basis) | Answer::Written { basis, .. } => match basis {
                Basis::Standing(holders, age) => (String::new(), holders, *age),
                Basis::Dot(dot, holders) => (format!("{dot:?}"), holders, now),
                Basis::Tag(tag, holders) => {
                    let Tag { count, writer, life, sequence } = tag;
                    (format!("{count}.{writer}.{life}.{sequence}"), holders, now)
                }
            },
            Answer::Listed(..) | Answer::Failed(_) => return None,
        };
        Some(Rest { version, holders: Some(holders.clone()), age })
    }
}
