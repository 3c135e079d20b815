//! As many nodes as a cluster may have: what a newcomer is sent, and what the catalog's leader has to say. Three nodes
//! are real; the others say what followers must, and nothing else.

use super::nodes::newcomer;
use super::*;
use crate::{CATALOG_GROUP, Content, LEVEL};
use raft::Message;

/// What one answers that follows and has every entry.
fn answer(content: &Content) -> Option<Content> {
    let Content::Raft { group, from, to, message } = content else {
        let alive = Content::Applying { group: crate::level::word(LEVEL) };
        return (*content == alive).then_some(alive);
    };
    let message = match message {
        Message::Append { term, prev, entries, .. } => {
            Message::AppendAck { term: *term, matched: prev.index + entries.len() as u64 }
        }
        Message::Heartbeat { term, round, .. } => {
            Message::HeartbeatAck { term: *term, round: *round, priority: 0 }
        }
        Message::Confirm { term, round, .. } => Message::Confirmed { term: *term, round: *round },
        Message::Quiet { term, index } => Message::QuietAck { term: *term, index: *index },
        _ => return None,
    };
    Some(Content::Raft { group: *group, from: *to, to: *from, message })
}

impl Trio {
    /// Time passes, in which all but `silent` answer. How many packets the three have sent.
    fn among_many(&mut self, millis: usize, silent: Option<u64>) -> usize {
        let cluster = self.nodes[0].0.core().identity().cluster;
        let mut sent = 0;
        for _ in 0..millis {
            self.turn();
            sent += self.mail.len();
            let others = self.mail.iter().filter(|(_, to, _)| to.0 > 3 && Some(to.0) != silent);
            let answers = others.filter_map(|(from, to, packet)| {
                let (content, vouched) = (answer(&packet.content)?, stdx::Position(0));
                let disk = 1_000 + to.0;
                Some((*to, *from, Packet { cluster, disk, life: 1, vouched, content }))
            });
            let answers: Vec<_> = answers.collect();
            self.mail.extend(answers);
        }
        sent
    }

    fn catalog_rests(&self) -> bool {
        self.nodes.iter().all(|(host, _)| host.core().groups[&CATALOG_GROUP].raft.is_quiet())
    }
}

/// What grows with their number, and why the bound stands where it does: docs/nodes.md.
#[test]
#[expect(clippy::print_stdout, reason = "the figures are the result")]
fn as_many_nodes_as_there_may_be() {
    let mut trio = Trio::new();
    trio.turns(1_000);
    let (mut nodes, mut bytes) = (3, 0);
    let refused = loop {
        match trio.ask_to_join(0, newcomer(nodes + 1, 1_001 + nodes)) {
            Ok(invitation) => (nodes, bytes) = (nodes + 1, wire::encode(&invitation).len()),
            Err(refused) => break refused,
        }
    };
    assert!(nodes == 256 && refused.contains("no more than 256 nodes"), "{nodes}: {refused}");
    assert!(bytes < 16 << 10, "an invitation of {bytes} bytes");
    trio.among_many(5_000, None);
    assert_eq!(trio.electorate().1.len(), 253, "all but the founders learn");
    assert!(trio.catalog_rests());
    let idle = trio.among_many(1_000, None);
    // Whoever leads says nothing for good until all have acknowledged it.
    assert_eq!(trio.run(1, 1, &["KEYSPACE CREATE account"]), "+OK");
    trio.among_many(5_000, Some(nodes));
    assert!(!trio.catalog_rests());
    let awake = trio.among_many(1_000, Some(nodes));
    println!(
        "{nodes} nodes: an invitation of {bytes} bytes; {idle} packets a second, {awake} with one that is silent"
    );
    // Twenty a second to each, and a few of their own.
    assert!(idle.max(awake) < 22 * 256, "{idle} and {awake} packets a second");
}
