//! Named bugs, which tests plant (`planted`).

/// A bug on one line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mutant {
    /// raft: a voter grants every candidate of its term.
    VoteTwice,
    /// raft: a grant leaves before the vote is durable (the vote is not persisted at all).
    ForgetVote,
    /// raft: a follower acknowledges entries before they are durable.
    AckBeforeSync,
    /// raft: an entry of an earlier term is committed by counting replicas (figure 8).
    CommitEarlierTerm,
    /// raft: a leader answers a read without a quorum round.
    ReadWithoutQuorum,
    /// raft: a leader that is quiet, or has just woken, answers reads without asking anybody.
    TrustRest,
    /// raft: a read is served at the commit index before the leader's no-op of this term is committed.
    ReadBeforeNoop,
    /// raft: a conflicting or shorter append truncates whatever follows, committed or not.
    TruncateCommitted,
    /// raft: a leader counts an acknowledgement of an earlier term.
    CountStaleAck,
    /// raft: a lease is judged by the time of the newest round, whatever time has passed since.
    LeaseAcrossPause,
    /// raft: a lease runs from when a round was answered, not from when it was sent.
    LeaseFromAnswer,
    /// raft: a lease lasts as long as followers promise, as if all clocks ran alike.
    LeaseIgnoresDrift,
    /// raft: a lease goes on although another was let to stand before its time.
    LeaseKeptInTransfer,
    /// raft: a follower that adopts a term forgets that it has just promised its leader some time.
    PromiseEndsWithTerm,
    /// raft: a replica that starts again does not act as if it had just heard a leader.
    ForgetPromise,
    /// raft: a leader says of members that they hold an entry although they have not acknowledged it.
    NameUnacknowledged,
    /// raft: a read is confirmed by a round that began before it.
    ReadRidesOnEarlierRound,
    /// raft: a follower takes the answer to another of its questions for this one's.
    AnswerToAnotherRead,
    /// raft: a quiet follower is not woken when its leader's node is silent or in a new life.
    PeerDownUnheard,
    /// raft: a quiet leader is not woken when the node of a member is heard again.
    PeerUpUnheard,
    /// raft: a quiet follower sleeps on although its leader answers nothing.
    TrustDeafLeader,
    /// raft: a quiet leader waits for ever for the round of a read.
    RestThroughLostRound,
    /// raft: a follower whose leader sends nothing but `Confirm` never repeats a question that was lost.
    ConfirmSilencesQuestion,
    /// node: a follower whose client waited long for a read stands, though its quiet leader has answered since.
    DoubtInSilence,
    /// raft: a leader that its configuration has removed counts itself.
    CountItselfRemoved,
    /// raft: in a joint configuration a majority of the new half is enough.
    CountNewHalfOnly,
    /// raft: a configuration is in force only once it is committed.
    ConfigurationWhenCommitted,
    /// raft: truncation leaves a configuration in force whose entry it removed.
    KeepTruncatedConfiguration,
    /// raft: a learner's acknowledgement counts.
    CountLearners,
    /// raft: a leader that its configuration has removed counts its own answer to its rounds.
    RoundCountsItselfRemoved,
    /// raft: a leader that hands over goes quiet if it had asked its followers to be so before.
    RestInHandover,
    /// raft: a vote counts whoever gave it.
    CountStrangersVote,
    /// raft: the target of a transfer is told to stand before it holds the leader's log.
    TransferWithoutLog,
    /// raft: a joint configuration is left before it is committed.
    LeaveJointEarly,
    /// host: a batch that persisted nothing does not wait for the sync of the batch before it.
    OvertakeSync,
    /// host: `now` is the time from before the batch was taken.
    NowBeforeBatch,
    /// node: a write whose commit timed out is answered `no quorum` (safe to retry).
    NoQuorumOnTimeout,
    /// node: a write that was refused while it waited for its round is proposed after all.
    ProposeForgotten,
    /// node: a retried proposal is executed again.
    ForgetSessions,
    /// node: sessions are left out of snapshots.
    SnapshotWithoutSessions,
    /// node: a confirmed read is served before the state has reached its index.
    ReadBeforeApply,
    /// node: a follower answers reads from its own state.
    ReadAtFollower,
    /// raft: a leader that gives up answers the reads whose round was not confirmed.
    ReadAfterStepDown,
    /// node: a read of a key that is due does not wait until its expiry is committed.
    ReadBeforeExpiry,
    /// node: a request that waits already, sent again, waits a second time.
    WaitAgain,
    /// node: who waits is left out of snapshots.
    SnapshotWithoutWaiters,
    /// node: keys whose prefix became a keyspace are not fenced.
    SkipFence,
    /// node: a keyspace is dropped whose groups go on serving.
    SkipClose,
    /// node: a snapshot is installed once its first chunk is there.
    InstallPart,
    /// node: an answer to a request of an earlier life is taken for one of this life.
    AnswerOfEarlierLife,
    /// node: a node starts again in the life it had.
    SameLife,
    /// node: a peer whose log ends before what it once vouched for is heard like any other.
    HearRestored,
    /// raft: a follower commits by an index alone whatever its log holds there.
    TrustBareCommit,
    /// node: a node that was just started votes and acknowledges before any peer could say that it has forgotten.
    NoProbation,
    /// node: the first word of a peer's new life overtakes the promises of its last, in a backlog.
    NewLifeOvertakes,
    /// node: a lease rests on the leader's election timeout, whatever those of its followers are.
    LeaseOfOwnTimeout,
    /// node: a peer in a new life is taken to have the timeout of its last.
    TimeoutOfEarlierLife,
    /// node: a node that starts with a shorter timeout votes before the longer one is over.
    ForgetLongTimeout,
    /// node: it notes the shorter one at once, so that a second start ends the longer.
    NoteShortTimeout,
    /// raft: a lease that has run out holds again when timeouts have grown.
    ReviveLease,
    /// node: every repetition of a heartbeat or its answer takes a place of its own in a backlog.
    QueueRepeats,
    /// node: in a backlog heartbeats and their answers overtake entries and theirs.
    OvertakeEntries,
    /// node: a new leader of the catalog changes its members by what it has applied so far.
    StewardTooSoon,
    /// node: the feature level is raised as soon as the catalog's leader speaks it.
    RaiseEarly,
    /// node: a start does not read the last record of its log.
    ForgetLastRecord,
    /// node: a chunk of a backup shows its keys as they are now.
    BackupTorn,
    /// node: a backup ends with its first chunk of keys.
    BackupEndsEarly,
    /// node: entries added to a backup begin one too late.
    BackupSkipsEntry,
    /// node: a keyspace is served while it is being restored.
    ServePartial,
    /// data: what is removed stays in the sum of all entries.
    SumSkipsRemovals,
    /// data: HSET counts fields that were there.
    CountOverwrittenFields,
    /// data: LPUSHX and RPUSHX make a list where there is none.
    PushToNothing,
    /// data: a key stays when the last element of its collection is gone.
    KeepEmptyCollection,
    /// data: members of one score have one rank.
    RankIgnoresTies,
    /// data: LTRIM keeps an element behind its range.
    TrimKeepsOneMore,
    /// data: RPOP takes the first element.
    PopOtherEnd,
    /// data: the sum of all entries does not follow a change within a collection.
    SumSkipsEdits,
    /// data: a set that is stored and empty leaves what was under its key.
    EmptyResultKeepsTarget,
    /// data: LREM removes the first match only.
    RemoveFirstMatchOnly,
    /// data: an id that XADD makes follows the time alone, also behind the last id.
    StreamIdsTurnBack,
    /// data: a pending entry that is claimed stays with whom it was.
    ClaimKeepsOwner,
    /// node: of those that wait for entries of a stream, one hears of each.
    EntryWakesOne,
    /// node: one command of many is not executed.
    SkipCommand,
    /// cli: a chunk of a backup is taken for whole whatever its checksum.
    BackupUnchecked,
    /// storage: recovery counts the records of a batch that is not whole.
    CountTorn,
    /// storage: what only the page cache holds after a kill is not written again.
    SkipSettle,
    /// storage: the name of a new segment is not made durable.
    SkipFolderSync,
    /// storage: recovery does not erase what lies past a torn tail.
    KeepPastTail,
    /// storage: the log forgets a snapshot's predecessor before the snapshot is durable.
    ReleaseEarly,
    /// raft: a leader leads on although its own disk has taken nothing for long.
    LeadWithoutDisk,
    /// node: a node keeps the groups that it leads, however many.
    HoardLeaders,
    /// node: leadership is passed on although the other leads as many.
    RestlessLeaders,
    /// node: a leader that an operator has chosen is passed on like any other.
    OverruleOperator,
    /// node: an operator hears OK when the handover begins.
    ChosenTooSoon,
    /// node: a group is handed over each time that an operator's request is sent again.
    HandOverAgain,
    /// node: one that is being stopped hands over only to those who have said how they fare.
    ResignToNobody,
    /// node: a node never takes itself for slow.
    IgnoreSlowness,
    /// node: leaders stay out of the zone that their keyspace prefers.
    IgnoreZone,
    /// node: a node that wins nothing of what it is handed is handed more as soon as any other.
    GiveAgain,
    /// node: a leader that has to go chooses a replica that is being rebuilt, or has declined before, as soon as any.
    HeirInQuarantine,
    /// node: a peer or a link that fails again and again is relied on as soon as it is back.
    TrustFlapping,
    /// node: chunks of snapshots leave as fast as they are asked for.
    SendAtOnce,
    /// node: a slow transfer keeps its view, whatever the log weighs meanwhile.
    KeepView,
    /// node: what a peer sends is taken in without verifying its seal.
    TrustMessages,
    /// node: a seal is never found broken.
    TrustSeals,
    /// node: a replica that joins a group counts all whom it knows as the founding voters.
    JoinAsFounder,
    /// node: who has founded a group is not written down before a replica joins it.
    ForgetFounders,
    /// node: a deleted replica leaves nothing that says so.
    ForgetTombstone,
    /// node: the catalog is told that a move is over before the new members are agreed on.
    MovedTooSoon,
    /// leaderless: replicas that answer a read with less than the others are not told the rest.
    SkipReadRepair,
    /// leaderless: a read that is to wait for its repairs does not.
    AnswerBeforeRepair,
    /// leaderless: a hint comes home as a new write, with a dot of its keeper's.
    HintAsNewWrite,
    /// leaderless: a write that is kept for an owner takes the place of what was kept of its key before.
    HintReplacesHint,
    /// leaderless: an owner that has taken a hint is not told what its keeper has heard of the key since.
    SettleNewerHint,
    /// leaderless, abd: a replica says that it has a write before it is durable.
    StoredBeforeSync,
    /// leaderless: a write replaces whatever its coordinator knows, not what its writer saw.
    IgnoreContext,
    /// leaderless: an owner takes over another's clock before it has all that the clock speaks of.
    AdoptClockEarly,
    /// leaderless: amid writes a comparison ends early, whatever the other's clock had.
    CompareHalfway,
    /// leaderless: a sweep goes on with a replica that has forgotten its keys meanwhile.
    SweepAcrossForgetting,
    /// leaderless: a learner answers reads.
    ReadAtLearner,
    /// leaderless: a learner counts towards W once its move is given up.
    CountFormerLearner,
    /// leaderless: a joint learner and the owner that it replaces count like any two owners.
    NoJointQuorum,
    /// leaderless: a question is answered though it is asked under an older configuration.
    AnswerOlderEpoch,
    /// leaderless: the configuration is in no record.
    ForgetEpoch,
    /// leaderless: what a learner has answered counts once it is an owner.
    AnswersAcrossEpochs,
    /// leaderless: a comparison with a learner vouches for it once it is an owner.
    AgesAcrossEpochs,
    /// node: a learner over quorums is made an owner without having been joint.
    SkipJoint,
    /// node: a learner over quorums reports what is not on its disk yet.
    ReportBeforeSync,
    /// node: it does so before it would know after a start that it learns.
    ReportBeforeSnapshot,
    /// node: a declaration passes over a keyspace that is being dropped, and may not be closed yet.
    DeclareBesideDrop,
    /// node: one that leaves says that it holds nothing while it is an owner over quorums.
    FreeWhileOwner,
    /// node: one that leaves is struck out as soon as it is silent, though nobody has given it up.
    StrikeSilent,
    /// node: it is struck out while the configuration without its vote is not committed.
    StrikeUnsettled,
    /// node: after a start it has forgotten that it leaves, until its catalog has caught up.
    ForgetLeaving,
    /// node: it says farewell before its disk knows that it leaves.
    FarewellBeforeSync,
    /// node: a farewell is believed under a later register.
    BelieveOldFarewell,
    /// leaderless, abd: all are waited for equally long, however far or busy they are.
    FixedPatience,
    /// leaderless: a sweep counts as whole although somebody still holds hints.
    CloseDespiteHints,
    /// leaderless: gaps in the dots of a replica that is gone stay for ever.
    LeaveGapsOfGone,
    /// leaderless: a replica that is not known yet is taken for one that is gone.
    CloseOfNewcomer,
    /// leaderless: a late read repair brings a write whose gap was closed when its replica went.
    RepairFromGone,
    /// leaderless: a tombstone is dropped although not all owners have seen it.
    BuryEarly,
    /// leaderless: an owner deletes what it knows, and asks nobody.
    DeleteUnasked,
    /// leaderless: replicas are repaired from answers that leave values out.
    RepairFromOutline,
    /// leaderless: one that was an owner is let go whatever it knows.
    LeaveUnheard,
    /// leaderless: a read is answered by replicas that are behind its session.
    IgnoreSession,
    /// leaderless: a write does not say what its session had met before it.
    ForgetBefore,
    /// leaderless: a read is answered however long ago its replicas knew of each other's writes.
    IgnoreAge,
    /// leaderless: a list of keys goes on behind the farthest of those that it was made from.
    ListFarthest,
    /// leaderless: a new life counts its dots from where the first one did.
    DotsStartAnew,
    /// abd: a read answers with what it has found, whoever holds it.
    SkipWriteBack,
    /// abd: an owner gives a write the tag after the one that it holds itself, and asks nobody.
    TagUnasked,
    /// abd: two writes that one replica coordinates at once have one tag.
    ShareTags,
    /// abd: an owner takes over an older version than it holds.
    KeepOlderVersion,
    /// abd: an owner does not write down that it was sealed.
    ForgetSeal,
    /// abd: an epoch opens when its owners have seen all once, though those of before still serve.
    OpenUnsealed,
    /// abd: what owners have answered in one epoch counts in the next.
    CountOldAnswers,
    /// abd: a write that goes on in another epoch takes another tag.
    TagAnew,
    /// abd: so many owners are sealed that each write meets them; some read may not.
    SealForWritesOnly,
    /// data: all commands that a script calls draw from the same seed.
    ScriptDrawsOnce,
    /// data: a script touches keys that may live in another partition.
    ScriptStrays,
    /// node: scripts are rehearsed while entries before them are not applied yet.
    RehearseEarly,
    /// node: a rehearsal leaves out the requests that have no script.
    RehearseScriptsOnly,
    /// node: sessions remember what was only rehearsed.
    KeepRehearsed,
    /// node: a group serves requests that were routed before its keys changed hands.
    ServeStale,
    /// node: a client that tracks keys is told nothing behind its answer.
    ConfirmNothing,
    /// node: a leader that is lost tells clients nothing that track keys.
    TrackTheLost,
    /// node: every replica publishes what happens to keys, not the leader alone.
    AllTell,
    /// gossip: a member does not contradict what others say of it.
    NeverRefute,
    /// gossip: a member contradicts in the incarnation that is suspected.
    RefuteWithoutRaise,
    /// gossip: a member comes back in the incarnation that it had.
    ForgetLife,
    /// gossip: a rumor is told however often it was told before.
    TellForever,
    /// gossip: a member is given up as soon as it is suspected.
    SuspectIsDead,
    /// gossip: a suspicion that nobody contradicts is never confirmed.
    NeverConfirm,
    /// gossip: packets of other clusters are heard.
    HearForeign,
    /// gossip: a heartbeat does not bring back who was given up.
    DownForGood,
    /// node: a clock that differs from most others is taken for right.
    TrustClock,
    /// node: leases go on although the clocks that they rest on run apart.
    TrustRates,
    /// node: a packet is heard whatever disk the register names for its sender.
    HearAnyDisk,
    /// node: one that was struck out of the cluster is taken for one that is not known yet.
    ForgetStruck,
    /// node: a request that is sent again goes to another partition of its keyspace.
    RetryAstray,
    /// node: what a session has met of one partition is kept as if it were of another.
    SessionAstray,
    /// node: a key on the border of a split is not handed over.
    LoseBorder,
    /// node: a group takes in keys that it serves already.
    TakeLate,
    /// data: a slice on disk ends where the stretch does that was loaded.
    SliceEndsWithLoad,
    /// data: changed keys that do not fit into their piece are forgotten.
    ForgetChosen,
    /// data: a late request of a copy's first pass makes it forget how far that has come.
    PassGoesBack,
    /// node: writers are never held for a copy that they outrun.
    OutrunCopy,
    /// node: they are held for one that stands still.
    NoPardon,
    /// node: a move goes on only at a moment when all that is committed is applied.
    MoveWhenIdle,
    /// node: a replica takes over as leader however much it has yet to apply.
    LeadUnapplied,
    /// node: pieces of slices and chunks of snapshots do not grow with what is written between them.
    FixedPieces,
    /// node: a leader goes elsewhere for zone or evenness while keys are copied from it.
    UprootCopy,
    /// node: keys over quorums change hands before hints are home and owners have compared.
    HandOverUnswept,
    /// node: it says that it sends nothing to a slice any more, though a restart would forget that.
    ForgetCut,
    /// node: a new owner says that it has a piece before that is durable.
    HandedBeforeSync,
    /// raft: followers that were spared get their entries with a later proposal only.
    SpareForEver,
    /// raft: a follower that has made a commit goes on being spared.
    SpareTheQuickest,
    /// raft: a witness hears of every commit, and forgets what only it and one other hold.
    WitnessForgets,
    /// raft: a witness never stands, although its log may be the only one that can win.
    WitnessNeverStands,
    /// raft: a witness that leads answers reads.
    WitnessServes,
    /// raft: a witness takes a snapshot for entries that it holds, and others may need.
    WitnessTakesSnapshot,
    /// node: a witness says what its empty state sums up to, and goes into quarantine for it.
    WitnessSums,
    /// raft: voters change although the new ones lack what a witness has forgotten.
    ChangeBeforeStored,
    /// node: the view of a transfer that was begun anew stays frozen when the new one ends.
    KeepEarlierView,
    /// node: a copy that is sent or received keeps the log of all groups, until the disk is full.
    CopyPinsLog,
    /// node: a leader compacts its log right behind a snapshot that it has sent.
    CompactBehindTransfer,
    /// node: what was logged during a snapshot counts towards the next, and nobody stands in line for a view.
    HogView,
    /// node: a request whose deadline passes is never answered.
    ExpireSilently,
    /// node: a read is confirmed by the answer to what was asked before it came.
    ReadRidesOnEarlierQuestion,
    /// raft: a snapshot is installed over a state that is newer.
    InstallOverNewer,
    /// data: a nested transaction of etcd compares with what the operations before it have written.
    CompareLate,
    /// leaderless: tombstones are buried while keys are copied.
    BuryWhileGiving,
    /// node: a context of one partition is believed in another.
    ForeignContext,
    /// node: a session believes who stands in for owners that it never met.
    SessionStaysBehind,
    /// node: keys are handed over while their old group still serves them.
    HandOverOpen,
    /// node: keys change hands once their first piece has.
    HandOverEarly,
    /// node: keys over quorums change hands without the word of a node that was struck out just then.
    HandOverUnasked,
    /// node: a step of SCAN goes on behind the farthest of its partitions.
    ScanFarthest,
    /// storage: the cache of a table on disk forgets an entry that was not written.
    EvictUnwritten,
    /// storage: a load that comes back replaces what was written since it was asked for.
    LoadBeforeOverwrite,
    /// storage: the frozen view of a table on disk shows what was written later.
    FreezeSeesLater,
    /// storage: such a view shows of a key that was written twice what the first write left.
    ReplaceImage,
    /// storage: a key that is written while a freeze is held keeps its place before it.
    OverwriteBeforeFreeze,
    /// storage: all that is dirty goes to the engine at once before a freeze, and every load waits behind it.
    FlushAtOnce,
    /// storage: keys are loaded by position before the engine has heard of those that were removed.
    ScanBeforeRemovals,
    /// storage: a stretch counts as loaded though its keys were removed since.
    CountRemoved,
    /// storage: a key is loaded as often as it is named, in memory or not.
    LoadEachMention,
    /// storage: a key is evicted while others of its operation are loaded.
    EvictPinned,
    /// storage: what is overwritten on its way to the engine makes room for more.
    ForgetOverwrittenBatch,
    /// storage: a table whose share of the cache has fallen takes no write until it fits.
    ShrinkAtOnce,
    /// node: a transfer starts over because its view takes long to be read.
    TransferOutwaitsEngine,
    /// storage: damage to several batches is laid to the groups of the last one.
    RosterOfLastBatch,
    /// log: a torn batch is erased though only its header shows that the damaged one before it was durable.
    EraseProof,
    /// raft: a learner that has forgotten its leader asks nobody.
    LearnerWaitsInSilence,
    /// raft: a learner that has asked counts the answers, and stands.
    LearnerCountsPreVotes,
    /// node: what was published is told although something later was.
    PublishOutOfOrder,
    /// node: a detour is kept when the link works again.
    KeepDetour,
    /// node: a link that is full is taken for one that is cut.
    DetourWhenFull,
    /// node: all is sent over a link that is known to be cut.
    NoDetour,
    /// node: what another has passed on is not asked whose it is.
    TrustRelayed,
    /// host: what goes by way of another does not wait for the disk.
    DetourBeforeSync,
    /// node: what a follower of a table on disk lacks stays in memory, or is lost to it.
    NoSpool,
    /// node: a spool grows for as long as its follower is away.
    SpoolForEver,
    /// node: a start applies entries that later ones have replaced.
    RedoReplaced,
    /// node: records of entries that a start has applied are released before there is a snapshot of them.
    ReleaseRedone,
    /// node: a start takes entries for missing that were written once more behind the note of them.
    RedoBeforeEntries,
    /// node: a start that applies entries forgets whom its replica has voted for.
    RedoForgetsVote,
    /// node: a table on disk is written anew as often as a small one, however large it is.
    RewriteLargeTable,
    /// node: entries that a start has applied do not count towards the next snapshot.
    ForgetRedone,
    /// node: a small, idle group keeps the log until that is four times all states.
    SmallGroupPins,
    /// node: each group keeps as many entries in memory as if it were the only one.
    NeverAge,
    /// node: each table on disk has as long a backlog as if it were the only one.
    BacklogEach,
    /// node: a snapshot is written for entries that it does not cover.
    SnapshotUnapplied,
    /// node: what is written while a large table is copied for a backup leaves memory.
    TrimBehindBackup,
    /// node: all that is written while a state is copied for a backup stays in memory, however much it is.
    HoldWholeBackup,
    /// node: a replica that is being rebuilt takes all entries that come until it has the state, however many.
    RebuildTakesAll,
    /// node: one that has taken enough does not take a new leader's first entry either.
    RebuildStarvesLeader,
    /// node: the entries that follow the state it fetches leave its memory as any do.
    TrimBehindRebuild,
    /// node: a replica whose entries have changed under its sum waits to be asked, which in an idle group it never is.
    KeepNewSum,
    /// node: such a replica goes on leading, and gives its state to others, before a majority has agreed with it.
    SpreadInDoubt,
    /// node: nobody checks that the entries of a state that is copied are what their sum at the sender says.
    TrustCopies,
    /// node: a snapshot in the own log says no sum, so that a start believes whatever it holds.
    TrustOwnSnapshot,
    /// node: a turn serves the deadlines of all groups, however many messages wait.
    ServeAllDeadlines,
    /// node: one that cannot keep up with its peers does not say so.
    Flood,
    /// raft: a leader whose node cannot keep up is waited for without end.
    ExcuseForEver,
    /// node: a leader that cannot keep up is excused as a follower would be.
    ExcuseSlowLeader,
    /// node: one that its machine often does not let run leads on, unless it is slow as well.
    IgnoreStarvation,
    /// node: one that is slow only while it leads is taken for healed as soon as the first time.
    ForgetRelapses,
    /// node: one that leads much finds itself starved beside a peer that leads nothing.
    EnvyIdlePeers,
    /// node: a leader that cannot keep up waits for its heir's answer, which lies in its own backlog.
    AwaitHeir,
    /// raft: a follower that is excused counts as one that has answered.
    ExcuseConfirms,
    /// raft: who is excused is asked again, and given up, as soon however long its backlog takes.
    IgnoreLag,
    /// raft: who has voted stands itself while the candidate's words wait in a backlog.
    SpoilLateElection,
    /// raft: two whose pre-votes cross both stand.
    NeverCede,
    /// raft: a candidate stands back for the same rival however often that one fails.
    AlwaysCede,
    /// raft: a witness with the higher id does not stand back for a full replica.
    WitnessNeverCedes,
    /// raft: nobody stands back for a witness, not even another.
    WitnessesSplit,
    /// raft: a leader that only stands in goes quiet, and so leads for good.
    StandInRests,
    /// node: a candidate asks a swamped voter again and again, since a dead one could vote instead.
    CountOnTheDead,
    /// raft: one chunk of a snapshot travels at a time, however far.
    StopAndWait,
    /// raft: more chunks of a snapshot travel at once, however late they are acknowledged.
    WindowIgnoresDelay,
    /// raft: a snapshot starts over when one of the chunks that travel together is lost.
    GapStartsOver,
    /// node: each chunk of a backup waits until a majority has confirmed the leader.
    ConfirmEachChunk,
    /// node: who has voted waits for a candidate whose node is not heard.
    BackTheDead,
    /// node: a peer is not excused though all that it says goes through a node that cannot keep up.
    FloodDetour,
    /// node: who asks whether it lives waits behind all that its groups are told.
    GossipInLine,
    /// gossip: a helper's answer shows a way only within the period of its question.
    ForgetLateWay,
    /// gossip: a helper passes no answer on after its `Nack`.
    DropLateAnswer,
    /// node: a rebuilt replica does not apply the first entry that follows the state it has fetched.
    RebuildSkipsEntry,
    /// node: who asks twice to begin a backup is told how many keys there are now, not how many its view has.
    CountKeysAnew,
    /// node: a start takes a replica for damaged by what stands in the log before it was created.
    DamageOutlivesReplica,
    /// node: a start knows of the replicas that it may have had by the catalog's snapshot, not by its entries.
    ForeseeSnapshotOnly,
    /// node: a start does not write down which replicas it has found damaged.
    ForgetDamage,
    /// node: damage that may hide the creation of a replica is released before the catalog has called for that again.
    ReleaseUnclaimedDamage,
    /// node: the catalog is not told of a damaged replica.
    HideDamage,
    /// node: a move waits for a new replica that is damaged.
    WaitForDamaged,
    /// node: a damaged part of the log is released before what it holds is written anew.
    VacateAtOnce,
    /// node: an idle one writes nothing by which the release of a damaged part would take effect.
    VacateInSilence,
    /// node: a partition is dropped without being closed as soon as one replica is damaged.
    DropUnclosed,
    /// node: the sound replicas of a damaged partition that is dropped give up, though too few are up to make it lost.
    GiveUpInVain,
    /// node: that a running replica is given up is told, and not written down.
    GiveUpUnwritten,
    /// node: a lost partition counts as closed while its last lease may run.
    CloseLostAtOnce,
    /// node: a salvage takes the longest log, not the most up-to-date.
    SalvageLongest,
    /// node: a salvage joins the entries after damage to those before it, which it may have overwritten.
    SalvageAcrossDamage,
    /// node: a salvage takes the snapshot of a witness for a state.
    SalvageWitness,
    /// node: a salvage leaves keys in a partition that does not serve them.
    SalvageStrays,
    /// node: a salvage takes a lost replica, whose records were released, for one that has acknowledged nothing.
    SalvageTrustsLost,
    /// node: a salvage counts a log that is known to lack its end.
    SalvageTrustsShort,
    /// node: a salvage counts majorities among the members of its snapshot, not those of its last entry.
    SalvageOldMembers,
    /// node: a keyspace is left to one of its replicas, which may be in quarantine, by another.
    LeaveToAnybody,
    /// node: a replica that is being rebuilt asks for chunks faster than its engine writes them.
    RebuildOutrunsEngine,
    /// node: the log that was there when a transfer of a large table began counts against it.
    TransferPaysForLog,
    /// node: writers do not give way to a learner that does not gain on them.
    OutrunLearner,
    /// node: a write does not wait until its group will ignore one that was given up before.
    OvertakeUnknown,
    /// node: the catalog obeys an order that was given without knowing the last one about its subject.
    ObeyLateOrder,
    /// node: it does not note an order that finds all as it would leave it.
    SkipIdleOrder,
    /// node: a replica that is the only voter elects itself within the longer promise of its last life.
    StandWhileBound,
    /// node: a group is not told that a client who waited is gone.
    LeaveInSilence,
    /// data: each command of a transaction may take as much as one reply can show.
    RoomForEach,
    /// data: a transaction changes a key that it could not show.
    ChangeUnshown,
    /// data: a transaction that meets a limit is done in part.
    HalveTransaction,
    /// data: a script keeps what it has popped although its reply is too long.
    KeepUnshown,
    /// data: a rehearsal goes on from the writes of a script that was to be taken back.
    BuildOnUndone,
    /// data: who listens hears of writes that were taken back.
    TellWhatIsUndone,
    /// leaderless, abd: a replica says what it holds of a key before that is durable.
    AnswerBeforeSync,
    /// explorer: states that differ only in what is in flight count as one.
    ForgetFlight,
    /// explorer: a crash keeps the write that was under way.
    CrashKeepsWrite,
}
