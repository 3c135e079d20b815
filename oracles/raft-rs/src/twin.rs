//! Our replica and one of TiKV's side by side: both hear the same, and after each step both must have promised, written,
//! committed and remembered the same.

use crate::theirs::{Promise, Theirs};
use protocol::{Digest, Effects, Input, Instant, NodeId, Now, Position, Prng, Protocol, Renaming};
use raft::{Entry, Ignored, Kind, Message, Output, Raft, Record, Request};
use tikv::{CAMPAIGN_PRE_ELECTION, CAMPAIGN_TRANSFER};

/// Both. Whoever drives it talks to ours.
pub struct Twin {
    ours: Raft,
    theirs: Theirs,
    /// What ours last wrote: a restart would know this.
    hard: (u64, u64),
    effects: Effects<Raft>,
    /// Behind the first record of this life that has the present term.
    term_end: Position,
}

/// What one step of ours did.
#[derive(Default)]
struct Did {
    wrote: Vec<Entry>,
    promised: Option<Promise>,
    /// It asked for votes: before an election, or as its leader wished.
    stands: Option<&'static [u8]>,
    /// Whom it told to stand.
    heir: Option<NodeId>,
}

impl Protocol for Twin {
    type Config = raft::Config;
    type Message = Message;
    type Request = Request;
    type Record = Record;
    type Output = Output;

    fn recover(
        config: raft::Config,
        now: Now,
        rng: Prng,
        records: impl Iterator<Item = (Position, Record)>,
    ) -> Twin {
        let records: Vec<(Position, Record)> = records.collect();
        let plain: Vec<Record> = records.iter().map(|(_, record)| record.clone()).collect();
        let theirs = Theirs::recover(&config, &plain);
        let ours = Raft::recover(config, now, rng, records.into_iter());
        let hard = (theirs.raft.term, theirs.raft.vote);
        let twin =
            Twin { ours, theirs, hard, effects: Effects::new(Position(0)), term_end: Position(0) };
        assert!(twin.ours.entries().eq(&twin.theirs.log()), "the logs they recover");
        twin.compare();
        twin
    }

    fn step(&mut self, now: Now, input: Input<Twin>, out: &mut Effects<Twin>) {
        self.effects.rebase(out);
        let input = match input {
            Input::Message { from, message } => Input::Message { from, message },
            Input::Request(request) => Input::Request(request),
            Input::Deadline => Input::Deadline,
        };
        let led = self.ours.is_leading();
        self.ours.step(now, input.clone(), &mut self.effects);
        let did = self.pass_on(led, out);
        let promised = match &input {
            Input::Message { from, message } => self.hear(*from, message),
            Input::Request(_) | Input::Deadline => None,
        };
        self.compare_promises(did.promised, promised);
        self.follow_choices(led, &did);
        assert_eq!(did.wrote, self.theirs.settle(), "what they write (left: ours)");
        self.compare();
    }

    fn deadline(&self) -> Option<Instant> {
        self.ours.deadline()
    }

    fn check(&self) {
        self.ours.check();
    }

    fn digest(&self, names: &Renaming, into: &mut Digest) {
        self.ours.digest(names, into);
    }
}

impl Twin {
    /// Hands the effects of ours to the host.
    fn pass_on(&mut self, led: bool, out: &mut Effects<Twin>) -> Did {
        let (mut did, leads) = (Did::default(), led || self.ours.is_leading());
        let effects = self.effects.drain();
        for record in effects.records {
            match &record {
                Record::Hard { term, vote } => {
                    if *term > self.hard.0 {
                        self.term_end = out.reached().next();
                    }
                    self.hard = (*term, vote.map_or(0, |id| id.0));
                }
                Record::Entries { entries } => did.wrote.extend(entries.iter().cloned()),
                Record::Mark { .. } => panic!("these groups make no snapshots"),
            }
            out.persist(record);
        }
        for (stamp, to, message) in effects.sends {
            match &message {
                // DIFFERENCE: a learner of ours asks for pre-votes without standing, to wake a leader that is quiet.
                Message::PreVote { .. } if !self.ours.may_stand() => {}
                Message::PreVote { .. } => did.stands = Some(CAMPAIGN_PRE_ELECTION),
                Message::Vote { transfer: true, .. } => did.stands = Some(CAMPAIGN_TRANSFER),
                Message::VoteReply { granted: true, .. } => did.promised = Some(Promise::Vote),
                Message::PreVoteReply { granted: true, .. } => {
                    did.promised = Some(Promise::PreVote);
                }
                Message::AppendAck { matched, .. } if *matched > 0 => {
                    did.promised = Some(Promise::Append(*matched));
                }
                _ => {}
            }
            out.forward(stamp, to, message);
        }
        for (to, message) in effects.early_sends {
            // As their `Ready::persisted_messages`.
            // DIFFERENCE: ours confirms a leader as soon as its disk has the term.
            let confirms =
                matches!(message, Message::Confirmed { .. }) && self.term_end <= out.durable();
            assert!(
                leads || confirms,
                "only a leader's messages may leave before its disk has all"
            );
            if let Message::TimeoutNow { .. } = message {
                did.heir = Some(to);
            }
            out.send_early(to, message);
        }
        effects.early_outputs.for_each(|output| out.output_early(output));
        assert!(effects.outputs.len() == 0, "all outputs of raft are early");
        did
    }

    fn hear(&mut self, from: NodeId, message: &Message) -> Option<Promise> {
        let (raft, ignored) = (&mut self.theirs.raft, self.ours.ignored());
        match message {
            // DIFFERENCE: whether a leader was heard lately is a matter of clocks, and they have none here.
            Message::Vote { .. } | Message::PreVote { .. }
                if ignored == Some(Ignored::LeaderAlive) =>
            {
                return None;
            }
            // DIFFERENCE: who knows the leader of a term votes for nobody else in it, even if it has not voted. Ours votes
            // once that leader is silent: in vain, since a majority has voted for the leader.
            Message::Vote { .. } => raft.leader_id = 0,
            // DIFFERENCE: they would also vote in a term that has begun, for whom they did or if they have not. Ours
            // says no: who asks is behind.
            Message::PreVote { term, .. } if *term <= raft.term => return None,
            // DIFFERENCE: they count a late answer to an earlier question.
            Message::PreVoteReply { term, granted: true } if *term != raft.term + 1 => return None,
            // DIFFERENCE: refused by a majority, they stop asking. Ours waits for its next timeout.
            Message::PreVoteReply { term, granted: false }
            | Message::VoteReply { term, granted: false }
                if *term <= raft.term =>
            {
                return None;
            }
            Message::Durable { term, index } if *term == raft.term => {
                raft.on_persist_entries(*index, *term);
            }
            _ => {}
        }
        let promised = self.theirs.hear(from, message);
        let counts = matches!(message, Message::AppendAck { .. } | Message::Durable { .. });
        if counts && ignored.is_none() && self.theirs.is_leading() {
            // DIFFERENCE: they count again only if the answer is news; ours always, which matters after a change of
            // members.
            self.theirs.raft.maybe_commit();
        }
        promised
    }

    /// What is the host's or the clock's to choose, they are told: who stands, who stops leading, what is proposed.
    fn follow_choices(&mut self, led: bool, did: &Did) {
        let (term, leads) = (self.theirs.raft.term, self.ours.is_leading());
        if did.promised == Some(Promise::Vote) && !self.theirs.is_leading() {
            // DIFFERENCE: they go on asking for pre-votes when they have voted for another.
            self.theirs.raft.become_follower(term, 0);
        }
        let asks = self.theirs.raft.state == tikv::StateRole::PreCandidate;
        if did.promised == Some(Promise::PreVote) && asks && self.ours.backed().is_some() {
            // DIFFERENCE: two of theirs whose pre-votes cross both stand.
            self.theirs.raft.become_follower(term, 0);
        }
        if led && !leads && self.theirs.is_leading() {
            self.theirs.raft.become_follower(term, 0);
        }
        if let Some(campaign) = did.stands {
            self.theirs.raft.campaign(campaign);
        }
        if let Some(heir) = did.heir {
            let (raft, last) = (&self.theirs.raft, self.theirs.raft.raft_log.last_index());
            let matched = raft.prs().get(heir.0).map(|progress| progress.matched);
            assert_eq!(matched, Some(last), "{heir} is told to stand without the whole log");
        }
        for entry in did.wrote.iter().filter(|entry| leads && entry.kind != Kind::Noop) {
            self.theirs.propose(&entry.kind);
        }
    }

    fn compare_promises(&self, ours: Option<Promise>, theirs: Option<Promise>) {
        match (ours, theirs) {
            // DIFFERENCE: what is committed they acknowledge, whatever an append reaches; ours only what it reaches.
            (Some(Promise::Append(ours)), Some(Promise::Append(theirs))) if ours < theirs => {
                assert_eq!(theirs, self.theirs.raft.raft_log.committed, "more than was asked");
            }
            (ours, theirs) => assert_eq!(ours, theirs, "what they promise (left: ours)"),
        }
    }

    fn compare(&self) {
        let raft = &self.theirs.raft;
        let log = &raft.raft_log;
        assert_eq!(self.hard, (raft.term, raft.vote), "term and vote on disk (left: ours)");
        assert_eq!(self.ours.term(), raft.term, "the term (left: ours)");
        assert_eq!(self.ours.last_index(), log.last_index(), "where the log ends (left: ours)");
        assert_eq!(self.ours.commit_index(), log.committed, "what is committed (left: ours)");
        assert_eq!(self.ours.is_leading(), self.theirs.is_leading(), "who leads (left: ours)");
    }

    /// Ours, to ask and to show.
    pub fn ours(&self) -> &Raft {
        &self.ours
    }
}

impl std::fmt::Debug for Twin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.ours.fmt(f)
    }
}

impl Clone for Twin {
    fn clone(&self) -> Twin {
        unreachable!("only the explorer copies cores")
    }
}
