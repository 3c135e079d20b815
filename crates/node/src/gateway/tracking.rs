//! CLIENT TRACKING: a client that keeps what it has read hears when that is no longer so.
//!
//! **The promise.** A client that was told nothing since it read a key keeps a value that was the newest when this
//! node last applied a write of the key's group: it hears of a write, through whichever node that came, when the
//! replica here applies it. How far that is behind the write's acknowledgement is what replication takes, a heartbeat
//! usually. Where this node cannot know, it says so at once: a key that it holds no replica of, or one that has yet
//! to catch up with a start, a snapshot or a rebuild, is declared stale right behind the reply; all keys are, in one
//! word, when a leader of theirs is lost, when a group's state is replaced, or when keyspaces change; and when its
//! leaders do not hear this node (`echo`).
//!
//! A key is noted before it is asked for, so that no write falls between the answer and the note. One that is written
//! while the answer is on its way is declared stale once more behind it ([`Node::confirm`]): else a client would keep
//! what it was told to forget before it had it. With BCAST, which hears by prefixes, keys are noted only for that.
//!
//! With NOLOOP a client keeps what it writes as well. So those keys are noted like the ones that it reads, and a write
//! is signed ([`Node::sign`]): it may be applied here after its client has the answer, when nothing else tells whose it
//! was.

use super::Gateway;
use crate::api::ConnId;
use crate::group::Asker;
use crate::message::GroupId;
use crate::state::Node;
use alloc::collections::{BTreeMap, BTreeSet};
use data::{Event, Group};
use stdx::{Bytes, Mutant};
use wire::resp::{Args, Reply, Version};

mod commands;
mod echo;

/// Where clients of RESP2 listen for what others have redirected to them.
const CHANNEL: &str = "__redis__:invalidate";
/// The noted keys have so many bytes together at most: one that does not exist is counted nowhere else.
const TRACKED_BYTES: usize = 64 << 20;

/// Of which keys a client hears.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Mode {
    /// All that it reads.
    #[default]
    All,
    /// Those behind CLIENT CACHING YES.
    OptIn,
    /// All but those behind CLIENT CACHING NO.
    OptOut,
    /// All that begin in a certain way, whether it reads them or not.
    Broadcast,
}

/// What a client has asked for.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tracking {
    mode: Mode,
    /// It does not hear of what it writes itself.
    noloop: bool,
    /// Who hears in its place.
    redirect: Option<ConnId>,
    /// That one was gone when there was something to hear.
    broken: bool,
    /// CLIENT CACHING was said, for what comes next.
    caching: bool,
    /// What it may keep of the request under way.
    asked: Vec<Read>,
    /// What is noted for it.
    keys: BTreeSet<Read>,
}

/// A key that was asked for, and in which group.
type Read = (GroupId, Bytes);

/// Who hears of what.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tracked {
    /// See [`Node::falls_behind`].
    is_behind: bool,
    unanswered: echo::Unanswered,
    readers: BTreeMap<Read, BTreeSet<ConnId>>,
    /// Of these keys. Their readers share one copy.
    bytes: usize,
    /// Those for whom something may be noted.
    clients: BTreeSet<ConnId>,
    /// Keys that a client keeps no more, and among whose readers it may still be. What counts is [`Tracking::keys`].
    pub(crate) stale: Vec<(ConnId, BTreeSet<Read>)>,
    /// Who hears of all keys that begin like this.
    prefixes: BTreeMap<Bytes, BTreeSet<ConnId>>,
    /// Who has made which requests, of clients with NOLOOP, until they are applied here.
    authors: BTreeMap<(GroupId, u64), ConnId>,
    /// The catalog's epoch by which the groups of keys were found.
    epoch: u64,
}

/// The keys of a command for a group.
pub(super) fn keys_in(
    group: GroupId,
    args: &Args,
) -> impl Iterator<Item = (GroupId, &Args, &[u8])> {
    data::command_keys(args).map(move |key| (group, args, key))
}

/// Whether a client may keep what a command answers. What a script has read nobody knows.
fn reads(args: &Args) -> bool {
    data::lookup(args.name()).is_some_and(|spec| spec.is_read() || spec.group == Group::Scripting)
}

impl Tracked {
    /// A request was given up. If it is applied after all, that is news to its author too.
    pub(super) fn unsign(&mut self, group: GroupId, number: u64) {
        self.authors.remove(&(group, number));
    }

    /// Whether a client hears of a key by a prefix.
    fn broadcasts(&self, id: ConnId, key: &[u8]) -> bool {
        self.prefixes.iter().any(|(prefix, to)| key.starts_with(prefix) && to.contains(&id))
    }

    /// Adds a reader of a key, and answers the copy that is counted.
    fn note(&mut self, read: Read, id: ConnId) -> Read {
        let entry = self.readers.entry(read);
        let read = entry.key().clone();
        let readers = entry.or_default();
        if readers.is_empty() {
            self.bytes += read.1.len();
        }
        readers.insert(id);
        read
    }

    fn remove(&mut self, read: &Read) -> Option<(Read, BTreeSet<ConnId>)> {
        let removed = self.readers.remove_entry(read)?;
        self.bytes -= read.1.len();
        Some(removed)
    }

    /// These were all that a client kept.
    fn forget_later(&mut self, id: ConnId, keys: BTreeSet<Read>) {
        self.clients.remove(&id);
        if !keys.is_empty() {
            self.stale.push((id, keys));
        }
    }

    fn forget(&mut self, id: ConnId, keys: impl IntoIterator<Item = Read>) {
        for key in keys {
            if let Some(readers) = self.readers.get_mut(&key) {
                readers.remove(&id);
                if readers.is_empty() {
                    self.remove(&key);
                }
            }
        }
    }
}

impl Tracking {
    /// What is under way is asked anew, and what was said of it holds again.
    pub(super) fn again(&mut self) {
        self.caching |= self.mode == Mode::OptIn && !self.asked.is_empty();
    }

    /// What CLIENT CACHING was said for is over, whatever it was.
    pub(super) fn over(&mut self) {
        self.caching = false;
    }
}

impl Gateway {
    /// What a client keeps of these keys is not to be relied on; of any key, if none is named.
    fn invalidate(&mut self, id: ConnId, keys: &[Bytes]) {
        let tracking = self.conns.get(&id).and_then(|conn| conn.tracking.as_ref());
        let Some(redirect) = tracking.map(|tracking| tracking.redirect) else { return };
        let to = redirect.unwrap_or(id);
        let Some(conn) = self.conns.get(&to) else { return self.lose_redirect(id, to) };
        let what = match keys {
            [] => Reply::Null,
            _ => Reply::Array(keys.iter().cloned().map(Reply::Bulk).collect()),
        };
        if redirect.is_some() && conn.is_confined() {
            self.notify(to, |conn| {
                conn.push(&[Reply::bulk("message"), Reply::bulk(CHANNEL), what]);
            });
        } else if conn.version == Version::Resp3 {
            self.notify(to, |conn| conn.push(&[Reply::bulk("invalidate"), what]));
        }
    }

    /// Who was to hear in a client's place is gone.
    fn lose_redirect(&mut self, id: ConnId, ConnId(gone): ConnId) {
        let Some(conn) = self.conns.get_mut(&id) else { return };
        conn.tracking.iter_mut().for_each(|tracking| tracking.broken = true);
        if conn.version == Version::Resp3 {
            let items = [Reply::bulk("tracking-redir-broken"), Reply::int(gone.cast_signed())];
            self.notify(id, |conn| conn.push(&items));
        }
    }

    /// A key is another now, unless to its `author`.
    fn changed(&mut self, read: &Read, author: Option<ConnId>) {
        let Some((noted, mut readers)) = self.tracked.remove(read) else { return };
        if let Some(author) = author.filter(|author| readers.remove(author)) {
            self.tracked.note(noted, author);
        }
        for id in readers {
            let tracking = self.conns.get_mut(&id).and_then(|conn| conn.tracking.as_mut());
            let Some(tracking) = tracking else { continue };
            if tracking.keys.remove(read) && tracking.mode != Mode::Broadcast {
                self.invalidate(id, core::slice::from_ref(&read.1));
            }
        }
    }

    /// Tells of keys by their prefixes: those of one prefix together.
    fn broadcast(&mut self, keys: &BTreeMap<&Bytes, Option<ConnId>>) {
        let prefixes = core::mem::take(&mut self.tracked.prefixes);
        for (prefix, clients) in &prefixes {
            let of_prefix = keys.iter().filter(|(key, _)| key.starts_with(prefix));
            let of_prefix: Vec<_> = of_prefix.collect();
            for id in clients {
                let others = of_prefix.iter().filter(|(_, author)| **author != Some(*id));
                let others: Vec<Bytes> = others.map(|(key, _)| (**key).clone()).collect();
                if !others.is_empty() {
                    self.invalidate(*id, &others);
                }
            }
        }
        self.tracked.prefixes = prefixes;
    }

    /// Takes some that are stale from among the readers.
    pub(crate) fn sweep_readers(&mut self, count: usize) {
        for _ in 0..count {
            let Some(&mut (id, ref mut keys)) = self.tracked.stale.last_mut() else { return };
            let Some(read) = keys.pop_first() else {
                self.tracked.stale.pop();
                continue;
            };
            let tracking = self.conns.get(&id).and_then(|conn| conn.tracking.as_ref());
            if tracking.is_none_or(|it| !it.keys.contains(&read)) {
                self.tracked.forget(id, [read]);
            }
        }
    }

    /// A client keeps nothing any more, or is gone.
    pub(super) fn untrack(&mut self, id: ConnId) {
        let tracking = self.conns.get_mut(&id).and_then(|conn| conn.tracking.take());
        let Some(tracking) = tracking else { return };
        self.tracked.forget_later(id, tracking.keys);
        self.tracked.authors.retain(|_, author| *author != id);
        self.tracked.prefixes.retain(|_, clients| {
            clients.remove(&id);
            !clients.is_empty()
        });
    }
}

impl Node {
    /// A client is about to ask for keys: they are noted, if it may keep what it will hear.
    pub(super) fn track<'a>(
        &mut self,
        id: ConnId,
        keys: impl Iterator<Item = (GroupId, &'a Args, &'a [u8])>,
    ) {
        let Gateway { conns, tracked, .. } = &mut self.gateway;
        let Some(tracking) = conns.get_mut(&id).and_then(|conn| conn.tracking.as_mut()) else {
            return;
        };
        tracking.asked.clear();
        let caching = core::mem::take(&mut tracking.caching);
        let keeps = match tracking.mode {
            Mode::All | Mode::Broadcast => true,
            Mode::OptIn => caching,
            Mode::OptOut => !caching,
        };
        if !keeps {
            return;
        }
        let (noloop, by_prefix) = (tracking.noloop, tracking.mode == Mode::Broadcast);
        let kept = keys.filter(|(_, args, _)| noloop || reads(args));
        let kept = kept.filter(|(.., key)| !by_prefix || tracked.broadcasts(id, key));
        tracking.asked = kept.map(|(group, _, key)| (group, Bytes::from(key))).collect();
        // Only what a replica here will hear of.
        let is_behind = tracked.is_behind;
        let follows = |id: &GroupId| {
            !is_behind
                && !self.census.behind.contains_key(id)
                && self.groups.get(id).is_some_and(|group| group.keeps_up())
        };
        for read in tracking.asked.iter().filter(|(group, _)| follows(group)) {
            tracking.keys.insert(tracked.note(read.clone(), id));
        }
        tracked.clients.insert(id);
        let noted = tracking.asked.len();
        self.gateway.sweep_readers(2 * noted); // Else clients that come and go would outrun the sweep.
        self.limit_tracked();
    }

    /// Whether the next command is to be noted, or not, other than those behind it.
    pub(super) fn is_singled_out(&self, id: ConnId) -> bool {
        self.gateway.conns[&id].tracking.as_ref().is_some_and(|tracking| tracking.caching)
    }

    /// No more keys are noted than may be: the first ones are declared stale.
    pub(super) fn limit_tracked(&mut self) {
        let most = usize::try_from(self.setting("tracking-table-max-keys")).unwrap_or(0);
        let is_full =
            |it: &Tracked| it.bytes > TRACKED_BYTES || most > 0 && it.readers.len() > most;
        while is_full(&self.gateway.tracked) {
            let (first, _) =
                self.gateway.tracked.readers.first_key_value().expect("there are many");
            let first = first.clone();
            self.gateway.changed(&first, None);
        }
    }

    /// A client has its answer: what was written meanwhile, or is not heard of here, it must not keep.
    pub(super) fn confirm(&mut self, id: ConnId) {
        let Gateway { conns, tracked, .. } = &mut self.gateway;
        let Some(tracking) = conns.get_mut(&id).and_then(|conn| conn.tracking.as_mut()) else {
            return;
        };
        let mut asked = core::mem::take(&mut tracking.asked);
        asked.retain(|read| !tracking.keys.contains(read));
        if tracking.mode == Mode::Broadcast {
            tracked.forget(id, core::mem::take(&mut tracking.keys));
        }
        if asked.is_empty() || self.config.planted.is(Mutant::ConfirmNothing) {
            return;
        }
        let stale: Vec<Bytes> = asked.into_iter().map(|(_, key)| key).collect();
        self.gateway.invalidate(id, &stale);
    }

    /// A client is about to write: if it is not to hear of that, it is remembered who it was.
    pub(super) fn sign(&mut self, id: ConnId, group: GroupId, number: u64) {
        let tracking = self.gateway.conns.get(&id).and_then(|conn| conn.tracking.as_ref());
        let applies = || self.groups.get(&group).is_some_and(|group| !group.info.is_witness());
        if tracking.is_some_and(|tracking| tracking.noloop) && applies() {
            self.gateway.tracked.authors.insert((group, number), id);
        }
    }

    /// Whose request is applied, if it was signed.
    pub(crate) fn author(&mut self, group: GroupId, asker: Asker) -> Option<ConnId> {
        let own = asker.node == self.identity.node && asker.life == self.identity.life;
        own.then(|| self.gateway.tracked.authors.remove(&(group, asker.number))).flatten()
    }

    /// Whether anybody here wants to hear of a group's changes.
    pub(crate) fn is_tracked(&self, group: GroupId) -> bool {
        let tracked = &self.gateway.tracked;
        let first = tracked.readers.range((group, Bytes::default())..).next();
        !tracked.prefixes.is_empty() || first.is_some_and(|((of, _), _)| *of == group)
    }

    /// The same, of any group.
    pub(crate) fn tracks_any(&self) -> bool {
        !self.gateway.tracked.prefixes.is_empty() || !self.gateway.tracked.readers.is_empty()
    }

    /// Keys of a group were changed by one entry of its log.
    pub(crate) fn changed(&mut self, group: GroupId, author: Option<ConnId>, events: &[Event]) {
        let mut keys = BTreeMap::new();
        for event in events {
            if event.name == data::FLUSHED {
                self.lose_track(Some(group));
                continue;
            }
            // What has expired was nobody's doing.
            let author = author.filter(|_| event.name != "expired");
            self.gateway.changed(&(group, event.key.clone()), author);
            keys.insert(&event.key, author);
        }
        self.gateway.broadcast(&keys);
    }

    /// Nobody here knows any more what becomes of a group's keys; of all groups, if none is named.
    pub(crate) fn lose_track(&mut self, group: Option<GroupId>) {
        if self.config.planted.is(Mutant::TrackTheLost) {
            return;
        }
        let lost = |of: GroupId| group.is_none_or(|group| group == of);
        let Gateway { conns, tracked, .. } = &mut self.gateway;
        tracked.authors.retain(|(of, _), _| !lost(*of));
        let mut all: BTreeSet<ConnId> = tracked.prefixes.values().flatten().copied().collect();
        let first = (group.unwrap_or(0), Bytes::default());
        // By the keys or by the clients, whichever are fewer: a million of one, or a thousand groups times the other.
        let readers = tracked.readers.range(&first..).take_while(|((of, _), _)| lost(*of));
        let mut readers = readers.flat_map(|(_, readers)| readers);
        let few: BTreeSet<ConnId> = readers.by_ref().take(tracked.clients.len()).copied().collect();
        let suspects = if readers.next().is_none() { &few } else { &tracked.clients };
        let keeps = |it: &Tracking| it.keys.range(&first..).next().is_some_and(|(of, _)| lost(*of));
        let tracking = |id| conns.get(id).and_then(|conn| conn.tracking.as_ref());
        all.extend(suspects.iter().filter(|id| tracking(id).is_some_and(keeps)));
        for id in all {
            let Gateway { conns, tracked, .. } = &mut self.gateway;
            let tracking = conns.get_mut(&id).and_then(|conn| conn.tracking.as_mut());
            let tracking = tracking.expect("who is gone hears of nothing");
            tracked.forget_later(id, core::mem::take(&mut tracking.keys));
            self.gateway.invalidate(id, &[]);
        }
    }

    /// Whether a disk here hangs or is full, or the node is not heard. Its replicas hear their leaders, but not
    /// of what is written.
    pub(crate) fn falls_behind(&mut self, does: bool) {
        if !core::mem::replace(&mut self.gateway.tracked.is_behind, does) && does {
            self.lose_track(None);
        }
    }

    /// Keys live where they did in the epoch `before`.
    pub(crate) fn keys_stay(&mut self, before: u64) {
        if self.gateway.tracked.epoch == before {
            self.gateway.tracked.epoch = self.catalog().epoch;
        }
    }

    /// The catalog has changed: a key may live elsewhere now.
    pub(crate) fn follow_keys(&mut self) {
        let epoch = self.catalog().epoch;
        if core::mem::replace(&mut self.gateway.tracked.epoch, epoch) != epoch {
            self.lose_track(None);
        }
    }
}
