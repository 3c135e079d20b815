//! Which commands of a pipeline travel together.

use super::pump::Known;
use super::route::{Route, named_by_pattern};
use crate::api::ConnId;
use crate::message::GroupId;
use crate::proposal::Item;
use crate::state::Node;
use data::{Group, Keys, Run, Spec};
use stdx::Now;
use wire::resp::Args;

/// At most this many commands travel as one batch.
pub(super) const BATCH_COMMANDS: usize = 1024;
/// Room is made at once for so many of them: those behind may go to another group.
const FORESEEN: usize = 32;
/// A batch takes no further command once it has this many bytes.
pub(super) const BATCH_BYTES: usize = 1 << 20;

/// Commands that travel together.
pub(super) struct Pipeline {
    /// As the client sent them.
    pub(super) commands: Vec<Args>,
    /// As their group gets them.
    pub(super) items: Vec<Item>,
    pub(super) write: bool,
    /// Their row, if all have the same.
    pub(super) only: Option<&'static Spec>,
}

/// How many of `next` in a row have the name and the length of `model`, name the same keyspace by their first key or
/// none as well, and fit a batch of `bytes`, which grows by theirs.
#[inline(never)] // In its caller it has no registers left.
fn like<'a>(model: &Args, next: impl Iterator<Item = &'a Args>, bytes: &mut usize) -> usize {
    // Byte by byte: names are too short to be worth a call of `memcmp`.
    let same = |a: &[u8], b: &[u8]| a.len() == b.len() && a.iter().zip(b).all(|(a, b)| a == b);
    let (len, name, key) = (model.len(), model.name(), model.get(1));
    let prefix = key.iter().position(|byte| *byte == b':').map(|colon| &key[..=colon]);
    let is_beside = |key: &[u8]| match prefix {
        Some(prefix) => key.get(..prefix.len()).is_some_and(|its| same(its, prefix)),
        None => !key.contains(&b':'),
    };
    let mut run = 0;
    for args in next {
        let is_like = args.len() == len && same(args.name(), name) && is_beside(args.get(1));
        if !is_like || *bytes >= BATCH_BYTES {
            break;
        }
        *bytes += args.bytes_len();
        run += 1;
    }
    run
}

impl Node {
    /// A command and those queued behind it that go to the same group.
    pub(super) fn gather(
        &mut self,
        now: Now,
        (id, group): (ConnId, GroupId),
        (spec, args): Known,
    ) -> Pipeline {
        // A request of etcd has a revision, and so an entry, of its own.
        let alone = self.is_singled_out(id) || spec.is_etcd() || self.names_unknown(spec, &args);
        let most = if alone { 1 } else { BATCH_COMMANDS };
        let most = 1 + self.gateway.conns[&id].unanswered().min(most - 1);
        let room = 1 + self.gateway.conns[&id].queue.len().min(FORESEEN);
        let (mut commands, mut items) = (Vec::with_capacity(room), Vec::with_capacity(room));
        let mut only = Some(spec);
        let (mut next, mut write, mut bytes) = (Some((spec, args)), false, 0);
        while let Some((spec, args)) = next.take() {
            let sent = self.for_group(group, spec, &args);
            write |= spec.is_write();
            only = only.filter(|only| core::ptr::eq(*only, spec));
            bytes += sent.bytes_len();
            items.push(Item::Command(sent));
            commands.push(args);
            if let [_, second] = &commands[..]
                && self.speaks_for_its_like(id, spec, second)
            {
                let queue = &mut self.conn(id).queue;
                let run = like(second, queue.iter().take(most - 2), &mut bytes);
                items.extend(queue.range(..run).cloned().map(Item::Command));
                if run == queue.len() {
                    // In one copy, and the connection keeps no memory for the next.
                    commands.append(&mut core::mem::take(queue).into());
                } else {
                    commands.extend(queue.drain(..run));
                }
            }
            if commands.len() < most && bytes < BATCH_BYTES {
                next = self.next_for(now, id, |_, to| to == group).map(|(_, next)| next);
            }
        }
        Pipeline { commands, items, write, only }
    }

    /// Whether KEYS or SCAN may be about a keyspace that this node has not heard of. It travels alone then: a group
    /// checks the patterns of reads, but not those of a batch that writes.
    pub(super) fn names_unknown(&self, spec: &Spec, args: &Args) -> bool {
        named_by_pattern(spec, args).is_some_and(|name| self.catalog().get(name).is_none())
    }

    /// Takes a connection's next command, with its group, if that `fits` and it may travel with those before it.
    pub(super) fn next_for(
        &mut self,
        now: Now,
        id: ConnId,
        fits: impl Fn(&Node, GroupId) -> bool,
    ) -> Option<(GroupId, Known)> {
        let conn = &self.gateway.conns[&id];
        let next = conn.queue.front()?;
        let spec = data::lookup(next.name())?;
        let data = matches!(spec.run, Run::Read(_) | Run::Write(_))
            && !spec.is_etcd()
            && !self.names_unknown(spec, next)
            && spec.level <= self.level
            && !data::may_wait(spec, next)
            && !self.gateway.pause.is_some_and(|pause| pause.holds(next, None));
        if !data || !data::arity_ok(spec, next) || conn.muted != super::Muted::No {
            return None;
        }
        let Route::One(group) = self.route_within_space(&conn.keyspace, spec, next) else {
            return None;
        };
        if !fits(self, group)
            || self.catalog().has_users() && !self.permits(id, spec, next)
            || self.lacks_function(spec.name, next)
        {
            return None; // Taken by itself, it is refused in its turn.
        }
        let conn = self.gateway.conns.get_mut(&id).expect("pumped");
        let next = conn.queue.pop_front().expect("looked at it");
        self.tell_monitors(now, id, spec, &next);
        Some((group, (spec, next)))
    }

    /// Whether a command that has joined a batch speaks for all that are [`like`] it.
    /// Most pipelines are such runs, and to look at each command takes longer than to execute it.
    fn speaks_for_its_like(&self, id: ConnId, spec: &Spec, args: &Args) -> bool {
        let one_key =
            matches!(spec.keys, [Keys { first: 1, last: 0, counted: false, behind: None, .. }]);
        let is_plain = one_key && matches!(spec.group, Group::String | Group::Hash);
        let catalog = self.catalog();
        if !is_plain
            || catalog.has_users()
            || !self.gateway.monitors.is_empty()
            || !self.quorums.unlisted.is_empty()
        {
            return false;
        }
        let named = data::keyspace_of(args.get(1)).and_then(|name| catalog.get(name));
        let home = named.or_else(|| catalog.get(&self.gateway.conns[&id].keyspace));
        home.is_some_and(|it| it.partitions.len() == 1 && it.reshard.is_none())
    }
}
