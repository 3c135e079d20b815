//! What a run hears: replies, and what nodes tell their operator.

use crate::client::{Pending, Refusal, executed, outcome, refusal};
use crate::describe;
use crate::meaning::{Meaning, Watched};
use crate::model::{Answer, Command, Part};
use crate::report::Verdict;
use crate::run::{Run, TICK};
use check::Key;
use check::Outcome;
use node::{ConnId, Event as Told, Output, Request, Slowness};
use sim::What;
use std::hash::Hasher;
use stdx::{Digest, Mutant, NodeId};
use wire::resp::Reply;

impl Run<'_> {
    pub(crate) fn output(&mut self, node: NodeId, output: Output) -> Result<(), Verdict> {
        match output {
            Output::Reply { conn, bytes, report, answered } => {
                if report {
                    let _ = self.world.request(node, Request::Written { conn }); // Unless it is down.
                }
                self.tell_bystander(conn, &bytes, answered).map_err(Verdict::Unsafe)?;
                self.reply(node, conn, &bytes)
            }
            Output::Shared { conn, bytes } => {
                let bytes = bytes.to_vec();
                self.output(node, Output::Reply { conn, bytes, answered: 0, report: false })
            }
            Output::Close { conn, .. } => {
                let mut links = self.clients.iter().flat_map(|it| &it.link).chain(&self.deserted);
                if links.any(|it| it.conn == conn && !it.has_ended)
                    || self.bystanders.contains_key(&conn)
                {
                    return Err(Verdict::Unsafe(format!(
                        "node {node} closes a connection for no reason"
                    )));
                }
                self.deserted.retain(|link| link.conn != conn);
                if let Some(client) = self.holder(node, conn) {
                    self.hang_up(client);
                }
                Ok(())
            }
            Output::Stranger { .. } => Ok(()),
            Output::Event(event) => self.told(node, &event),
            Output::Table(ask) => self.asked(node, ask),
            Output::Neighbours(known) => {
                self.note_struck(node, &known); // Names are addresses here.
                Ok(())
            }
            Output::Dismissed => self.dismissed(node),
            Output::Stop(reason) => self.must_stop(node, &reason),
        }
    }

    /// Only a node whose disk was put back from a copy may be told to stop, and it never comes back.
    pub(crate) fn must_stop(&mut self, node: NodeId, reason: &str) -> Result<(), Verdict> {
        self.world.record(Some(node), || What::Note(format!("stops: {reason}")));
        if !self.world.is_put_back(node) {
            return Err(Verdict::Unsafe(format!("node {node} stops: {reason}")));
        }
        self.counters.add("copies of disks refused", 1);
        self.world.crash_stop(node);
        Ok(())
    }

    fn holder(&self, node: NodeId, conn: ConnId) -> Option<usize> {
        self.clients.iter().position(|client| {
            client.link.as_ref().is_some_and(|link| link.node == node && link.conn == conn)
        })
    }

    pub(crate) fn told(&mut self, node: NodeId, event: &Told) -> Result<(), Verdict> {
        self.world.record(Some(node), || What::Note(describe::told(node, event)));
        match event {
            Told::Snapshot { received: true, .. } => self.counters.add("snapshots installed", 1),
            Told::Snapshot { received: false, .. } => self.counters.add("snapshots written", 1),
            Told::TornTail { .. } => self.counters.add("torn tails", 1),
            Told::ReplicaCreated { .. } => self.counters.add("replicas created", 1),
            Told::ReplicaDeleted { .. } => self.counters.add("replicas deleted", 1),
            Told::MessageDamaged { .. } if self.world.counters().damaged > 0 => {
                self.counters.add("damaged messages dropped", 1);
            }
            Told::Detour { via, .. } => {
                self.counters.add("detours taken", u64::from(via.is_some()));
            }
            Told::Clock { ahead_ms: Some(_) } => self.counters.add("clocks found wrong", 1),
            Told::Clock { ahead_ms: None } => self.counters.add("clocks found right again", 1),
            Told::Slowness { is, .. } => {
                self.counters.add("nodes found slow", (*is == Some(Slowness::Slow)).into());
                self.counters.add("nodes found starved", (*is == Some(Slowness::Starved)).into());
            }
            Told::Damaged { place, .. } if self.rot.has_touched(node, place) => {}
            Told::Damaged { keyspace, place } => {
                let text = format!("node {node} finds {keyspace} damaged at {place}");
                return Err(Verdict::Unsafe(text));
            }
            Told::PeerRefused { peer, .. }
                if self.world.is_put_back(*peer) || self.is_struck(*peer) => {}
            Told::PeerRefused { peer, reason } => {
                return Err(Verdict::Unsafe(format!("node {node} refuses node {peer}: {reason}")));
            }
            Told::Distrusted { .. } => self.counters.add("rebuilds begun", 1),
            // Who had diverged has ended the run by saying so.
            Told::Rebuilt { .. } => self.counters.add("replicas rebuilt", 1),
            // A node that is given times from before its pauses sees others' clocks run away.
            Told::ClockRate { .. } if self.setup.node.planted.is(Mutant::NowBeforeBatch) => {}
            // Clocks keep the bound that leases here rest on.
            Told::ClockRate { .. }
            | Told::MessageDamaged { .. }
            | Told::Diverged { .. }
            | Told::NoMajority { .. }
            | Told::Trusted { .. }
            | Told::SumWrong { .. } => {
                let text = describe::told(node, event);
                return Err(Verdict::Unsafe(format!("node {node} {text}")));
            }
            Told::Leader { .. }
            | Told::Disk { .. }
            | Told::Space { .. }
            | Told::SlowListener { .. }
            | Told::MessagesLost
            | Told::Outrun { .. }
            | Told::CopyEnded { .. }
            | Told::Unspooled { .. }
            | Told::Unsplit { .. }
            | Told::WitnessFull { .. } => {}
        }
        Ok(())
    }

    fn reply(&mut self, node: NodeId, conn: ConnId, bytes: &[u8]) -> Result<(), Verdict> {
        if let Some(link) = self.deserted.iter_mut().find(|link| link.conn == conn) {
            let answers = link.answers(bytes).map_err(Verdict::Unsafe)?;
            if link.pending.is_empty() {
                self.deserted.retain(|link| link.conn != conn);
                let _ = self.world.request(node, Request::Closed { conn }); // Unless it is down.
            }
            return answers
                .iter()
                .try_for_each(|(asked, reply)| self.learn_late(asked, reply))
                .map_err(Verdict::Unsafe);
        }
        let Some(client) = self.holder(node, conn) else { return Ok(()) };
        let mut digest = Digest::default();
        digest.write(bytes);
        self.world.note(digest.finish());
        let link = self.clients[client].link.as_mut().expect("it holds the connection");
        let answers = link.answers(bytes).map_err(Verdict::Unsafe)?;
        let (idle, has_ended) = (link.pending.is_empty(), link.has_ended);
        for (pending, reply) in answers {
            let number = self.clients[client].number;
            self.world.record(Some(node), || What::Reply {
                client: number,
                number: pending.number,
                text: describe::reply(&reply),
            });
            self.learn(client, &pending, &reply).map_err(Verdict::Unsafe)?;
        }
        if idle && has_ended {
            self.counters.add("half-closed connections answered", 1);
            self.close(client);
        }
        if idle {
            self.clients[client].round += 1;
            self.probe_in(client, TICK);
        }
        Ok(())
    }

    fn count_expiry(&mut self, error: &str) {
        let refused = error.starts_with("CLUSTERDOWN");
        self.counters
            .add("deadlines that expired", u64::from(refused || error.starts_with("UNKNOWN")));
        self.counters
            .add("refused for stalled disks", u64::from(refused && error.contains("do not sync")));
    }

    /// Counts an error, unless there was no reason for it.
    fn refused(&mut self, client: usize, pending: &Pending, text: &str) -> Result<(), String> {
        let was_refused = std::mem::replace(&mut self.clients[client].was_refused, true);
        let kind = match refusal(text)? {
            Refusal::NoQuorum => "answered no quorum",
            Refusal::Later => "answered try again",
            Refusal::NoSpace => "answered no space",
            Refusal::NoMemory if self.setup.node.tables.memory > 0 && !only_reads(pending) => {
                "answered no memory"
            }
            Refusal::NoMemory => return Err(format!("to a read, or without a ceiling: {text}")),
            Refusal::Unblocked => "answered unblocked",
            Refusal::Unknown => "answered unknown",
            Refusal::Invalid if was_refused && text.starts_with("EXECABORT") => "answered invalid",
            Refusal::Invalid if is_valid(pending) && !text.contains("needs feature level") => {
                return Err(format!("a valid command is answered {text}"));
            }
            Refusal::Invalid => "answered invalid",
        };
        self.counters.add(kind, 1);
        self.count_expiry(text);
        Ok(())
    }

    /// What one reply means.
    fn learn(&mut self, client: usize, pending: &Pending, reply: &Reply) -> Result<(), String> {
        if let Reply::Error(text) = reply {
            self.refused(client, pending, text)?;
        }
        let mut count = |name| {
            self.counters.add(name, u64::from(!reply.is_error()));
            Ok(())
        };
        let it = &mut self.clients[client];
        let result = match &pending.meaning {
            Meaning::Nothing => return Ok(()),
            Meaning::Declare => return count("keyspaces declared"),
            Meaning::Move => return count("moves announced"),
            Meaning::Lead => return count("leaders chosen"),
            Meaning::Replace => return count("nodes replaced"),
            Meaning::Alter => return count("contracts altered"),
            Meaning::Cut => return count("splits and merges announced"),
            Meaning::Scan => {
                let whole = self.scan.step(reply)?;
                self.counters.add("whole scans", u64::from(whole));
                return Ok(());
            }
            Meaning::Archive => return self.archived(reply),
            Meaning::Order(order) => return self.order_answered(*order, reply),
            Meaning::Join => {
                self.invited(reply);
                return Ok(());
            }
            Meaning::Watch => {
                it.watched = if reply.is_error() { Watched::Spoilt } else { Watched::Watching };
                return Ok(());
            }
            Meaning::WatchedGet { key } => {
                let part = Part { key: key.clone(), command: Command::Get };
                let result = outcome(std::slice::from_ref(&part), reply)?;
                it.watched = guard(&it.watched, key, &result);
                result
            }
            Meaning::Operation { parts, .. } => outcome(parts, reply)?,
            Meaning::Exec { parts } => {
                let result = executed(parts, reply)?;
                let aborted = matches!(reply, Reply::Null | Reply::NullArray);
                self.counters.add("transactions aborted", u64::from(aborted));
                let held =
                    matches!((&parts[0].command, &result), (Command::Guard(_), Outcome::Ok(_)));
                self.counters.add("watched transactions executed", u64::from(held));
                result
            }
        };
        if let (Outcome::Ok(_), Meaning::Operation { parts, .. }) = (&result, &pending.meaning) {
            self.scan.written(parts);
        }
        if let Some(probe) = &mut it.probe {
            // A founder that is lost before the first level holds the cluster at none.
            let is_final = matches!(reply, Reply::Error(text) if text.contains("the cluster is at 0"))
                && self.world.ids().any(|id| self.world.is_gone(id));
            let is_full =
                matches!(reply, Reply::Error(text) if refusal(text) == Ok(Refusal::NoMemory));
            probe.refused |= !matches!(result, Outcome::Ok(_)) && !is_final && !is_full;
            probe.agenda.pop_if(|_| !probe.refused);
        }
        self.conclude(pending, result);
        Ok(())
    }

    /// A node is held to its word though nobody waits for it any more.
    fn learn_late(&mut self, pending: &Pending, reply: &Reply) -> Result<(), String> {
        match &pending.meaning {
            Meaning::Operation { parts, .. } => self.conclude(pending, outcome(parts, reply)?),
            Meaning::Exec { parts } => self.conclude(pending, executed(parts, reply)?),
            Meaning::Order(order) => self.order_answered(*order, reply)?,
            _ => {}
        }
        Ok(())
    }

    fn conclude(&mut self, pending: &Pending, result: Outcome<Vec<Answer>>) {
        match (pending.number, result) {
            (Some(number), Outcome::Unknown) => {
                self.seen.given_up.insert(number, self.world.now().0);
            }
            (Some(number), result) => {
                self.seen.history.returned(number, self.world.now().0, result);
            }
            (None, _) => {}
        }
    }
}

/// Whether a command is one on keys, which no state makes an error of. To drop a keyspace may be.
fn is_valid(pending: &Pending) -> bool {
    let drops = |parts: &[Part]| parts.iter().any(|part| part.command == Command::Drop);
    pending.number.is_some()
        && !matches!(&pending.meaning, Meaning::Operation { parts, .. } if drops(parts))
}

fn only_reads(pending: &Pending) -> bool {
    let Meaning::Operation { parts, .. } = &pending.meaning else { return false };
    parts.iter().all(|part| part.command == Command::Get)
}

fn guard(watched: &Watched, key: &Key, result: &Outcome<Vec<Answer>>) -> Watched {
    match (watched, result) {
        (Watched::Watching, Outcome::Ok(answers)) => match answers.first() {
            Some(Answer::Value(value)) => Watched::Seen(key.clone(), value.clone()),
            _ => Watched::Spoilt,
        },
        _ => Watched::Spoilt,
    }
}
