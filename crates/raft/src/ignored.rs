//! Nothing is dropped without a name.

/// Why an input changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ignored {
    /// The sender of an answer is no member of this group.
    NotAMember,
    /// Who should lead or stand does not vote, or is a witness.
    NotAVoter,
    /// No honest replica counts this far.
    ImplausibleTerm,
    /// Of an earlier term; a stale leader or candidate is told so.
    StaleTerm,
    /// A leader is alive: nobody needs an election (section 4.2.3).
    LeaderAlive,
    /// An answer to something no longer asked.
    StaleReply,
    /// A copy of what was already received.
    Duplicate,
    /// This replica is handing leadership to another.
    HandingOver,
    /// A message for another role than this replica's.
    WrongRole,
    /// Somebody else claims to lead the term this replica leads.
    SecondLeader,
    /// The content contradicts itself.
    Malformed,
    /// It would replace a committed entry.
    ConflictsWithCommitted,
    /// A mark that is behind, ahead of what is committed, or not of this log.
    UselessMark,
    /// It has something to do.
    Busy,
    /// No room for more; who asked will ask again.
    TooMany,
    /// A change of members that may not begin now; the output says why.
    ChangeRefused,
    /// The deadline moved on.
    EarlyDeadline,
}

impl core::fmt::Display for Ignored {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(match self {
            Ignored::NotAMember => "the sender is no member",
            Ignored::NotAVoter => "no voter",
            Ignored::ImplausibleTerm => "implausible term",
            Ignored::StaleTerm => "stale term",
            Ignored::LeaderAlive => "a leader is alive",
            Ignored::StaleReply => "stale reply",
            Ignored::Duplicate => "duplicate",
            Ignored::HandingOver => "it is handing over",
            Ignored::WrongRole => "wrong role",
            Ignored::SecondLeader => "a second leader in one term",
            Ignored::Malformed => "malformed",
            Ignored::ConflictsWithCommitted => "conflicts with a committed entry",
            Ignored::UselessMark => "useless mark",
            Ignored::Busy => "busy",
            Ignored::TooMany => "too many",
            Ignored::ChangeRefused => "change refused",
            Ignored::EarlyDeadline => "early deadline",
        })
    }
}
