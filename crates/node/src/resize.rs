//! Ranges that are split and merged by themselves, and what anybody should know before they split one.
//!
//! The catalog's leader asks each partition of a keyspace `PARTITION BY range` how large it is and how much it has to
//! do (`Operation::Survey`), one after the other, now and then; it splits what is too large or too busy in the
//! middle, and joins neighbours that are small together. A split is right wherever it is made, so nothing here needs
//! to be: a survey goes by a sample of the keys, and whoever leads next begins anew.

use crate::catalog::{CATALOG_GROUP, Change, Cut, Keyspace};
use crate::contract::PartitionBy;
use crate::gateway::{Op, Owner};
use crate::heat::{Heat, group_keys, middle};
use crate::message::GroupId;
use crate::proposal::{Operation, Outcome};
use crate::state::{Node, Timer};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use placement::{Slice, own};
use protocol::Effects;
use stdx::{Instant, Now};
use wire::resp::Reply;

/// A survey looks at so many keys: shares are right to three or four in a hundred.
pub(crate) const SAMPLE: usize = 1000;

/// When ranges are split and merged; 0: never for this reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sizes {
    /// Split with more bytes than this.
    pub split_bytes: u64,
    /// Split with more commands a second than this, if no single key takes half of them.
    pub split_rate: u64,
    /// Merge two neighbours that have fewer bytes than this together.
    pub merge_bytes: u64,
}

impl Sizes {
    /// Whether a partition of so many bytes is to be split.
    pub(crate) fn is_too_large(self, bytes: u64) -> bool {
        self.split_bytes > 0 && bytes > self.split_bytes
    }
}

/// What a replica knows of its partition.
pub(crate) struct Surveyed<'a> {
    pub(crate) name: &'a str,
    pub(crate) count: u64,
    pub(crate) bytes: u64,
    pub(crate) sample: Vec<stdx::Bytes>,
    pub(crate) heat: &'a Heat,
}

/// What a partition has answered.
#[derive(Clone, Debug, Default)]
struct Survey {
    bytes: u64,
    rate: u64,
    /// Where half of the keys are on either side, and half of the commands.
    middle: Option<String>,
    busy_middle: Option<String>,
    /// Its time would make the keys of a neighbour expire.
    has_leapt: bool,
}

/// What the catalog's leader knows of sizes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Surveys {
    known: BTreeMap<GroupId, Survey>,
    /// While a round lasts: who is to answer, to which request, and since when.
    asked: Option<(GroupId, u64, Instant)>,
    /// Of which the operator was told that they cannot be split.
    told: BTreeSet<GroupId>,
}

impl Survey {
    fn of(reply: &Reply) -> Option<Survey> {
        let Reply::Map(_) = reply else { return None };
        let row = |name| reply.field(name);
        let number = |name| match row(name) {
            Some(Reply::Int(number)) => number.unsigned_abs(),
            _ => 0,
        };
        let text = |name| match row(name) {
            Some(Reply::Bulk(text)) => Some(String::from_utf8_lossy(text).into_owned()),
            _ => None,
        };
        Some(Survey {
            bytes: number("bytes"),
            rate: number("reads") + number("writes"),
            middle: text("middle"),
            busy_middle: text("busy middle"),
            has_leapt: row("time").is_some(),
        })
    }
}

impl Node {
    /// How large a partition that is led or owned here is, and how much of it a slice would take.
    pub(crate) fn survey(
        &self,
        now: Now,
        id: GroupId,
        (keyspace, slice): (&str, Option<&Slice>),
    ) -> Outcome {
        let led = self.groups.get(&id).and_then(|group| {
            let (name, db) = (&group.info.keyspace.name, &group.machine.keys()?.db);
            let (count, bytes, sample) = (db.len() as u64, db.bytes(), db.sample(SAMPLE));
            Some(Surveyed { name, count, bytes, sample, heat: &group.heat })
        });
        let surveyed = led.or_else(|| self.survey_quorum(id, slice.is_some()));
        let Some(Surveyed { name, count, bytes, sample, heat }) = surveyed else {
            return Outcome::Done(vec![Reply::err("ERR no keyspace is served here")]);
        };
        let taken = slice.map_or(0, |slice| {
            sample.iter().filter(|key| slice.holds(own(keyspace, key))).count() as u64
        });
        let part = |whole: u64| {
            let part = u128::from(whole) * u128::from(taken) / sample.len().max(1) as u128;
            Reply::int(u64::try_from(part).expect("no more than all"))
        };
        let text = |middle: Option<String>| middle.map_or(Reply::Null, Reply::bulk);
        let places = |keys: &[stdx::Bytes]| text(middle(group_keys(keys, keyspace)));
        let (reads, writes) = heat.rates(now);
        // One key that takes half of the commands takes them wherever it is.
        let alone = heat.hot(now).first().is_some_and(|(_, share)| *share >= 50);
        let mut rows = vec![
            ("partition", Reply::bulk(name)),
            ("keys", Reply::int(count)),
            ("bytes", Reply::int(bytes)),
            ("reads", Reply::int(reads)),
            ("writes", Reply::int(writes)),
            ("middle", places(&sample)),
            ("busy middle", if alone { Reply::Null } else { places(heat.newest(now)) }),
        ];
        let leapt = self.groups.get(&id).filter(|it| it.machine.has_leapt(now));
        rows.extend(leapt.map(|it| ("time", text(it.machine.ahead_of(now)))));
        if slice.is_some() {
            rows.extend([
                ("keys that would go", part(count)),
                ("bytes that would go", part(bytes)),
            ]);
        }
        let rows = rows.into_iter().map(|(name, value)| (Reply::bulk(name), value));
        Outcome::Done(vec![Reply::Map(rows.collect())])
    }

    /// On the catalog's leader: begins a round of surveys, if there is anything to split or merge by itself.
    pub(crate) fn watch_sizes(&mut self, now: Now, out: &mut Effects<Node>) {
        let wanted = self.config.sizes != Sizes::default() && self.leads_catalog();
        self.timers.set(Timer::Sizes, wanted.then(|| now.mono + self.config.heartbeat * 20));
        let asked = self.gateway.surveys.asked;
        let is_recent = |(_, _, since)| now.mono.since(since) < self.config.request_timeout;
        if wanted && asked.is_some_and(is_recent) {
            return;
        }
        // A partition that does not answer is passed over.
        if let Some((group, number, _)) = asked {
            self.forget(number);
            self.gateway.surveys.known.remove(&group);
        }
        if wanted {
            self.survey_next(now, out);
        } else {
            self.gateway.surveys = Surveys::default();
        }
    }

    fn survey_next(&mut self, now: Now, out: &mut Effects<Node>) {
        let after = self.gateway.surveys.asked.take().map_or(0, |(group, ..)| group);
        let ranges = self.catalog().partitions().filter(|(it, _)| is_resized(it, self.level));
        let groups = ranges.map(|(it, partition)| (partition.group, it.name.clone()));
        let Some((group, keyspace)) = groups.filter(|(group, _)| *group > after).min() else {
            return; // The round is over.
        };
        // The answer may come before the number is known here: it is the next one given out.
        self.gateway.surveys.asked = Some((group, self.gateway.next + 1, now.mono));
        let operation = Operation::Survey { keyspace, slice: None };
        self.request(now, group, (Owner::Survey, false, operation), out);
    }

    /// A partition has answered.
    pub(crate) fn surveyed(
        &mut self,
        now: Now,
        number: u64,
        outcome: &Outcome,
        out: &mut Effects<Node>,
    ) {
        let Some((group, ..)) = self.gateway.surveys.asked.filter(|it| it.1 == number) else {
            return; // Of an earlier round.
        };
        if let Outcome::Done(replies) = outcome
            && let Some(survey) = replies.first().and_then(Survey::of)
        {
            self.gateway.surveys.known.insert(group, survey);
        }
        self.tell_unsplit(group, out);
        let cut = self.resized(group).map(|(name, cut)| Change::Cut { name, cut });
        // Such a request has no deadline, and a catalog that cannot commit would get one more each round.
        let is_cut = |op: &Op| op.owner == Owner::Nobody && op.group == CATALOG_GROUP;
        if let Some(cut) = cut.filter(|cut| self.foresee(now, cut.clone()).is_ok())
            && !self.gateway.ops.values().any(is_cut)
            && !self.is_stalled(now, CATALOG_GROUP)
            && !self.disks.is_any_short()
        {
            self.gateway.surveys.known.clear(); // They will be others.
            let change = Operation::Catalog(Box::new(cut));
            self.request(now, CATALOG_GROUP, (Owner::Nobody, true, change), out);
        }
        self.survey_next(now, out);
    }

    /// Says so if a partition is too large and its middle can be no bound: to wait does not mend that.
    fn tell_unsplit(&mut self, group: GroupId, out: &mut Effects<Node>) {
        let known = self.gateway.surveys.known.get(&group);
        let Some(it) = known.filter(|it| self.config.sizes.is_too_large(it.bytes)) else { return };
        let Some((keyspace, partition)) = self.catalog().served_by(group) else { return };
        let placement::Scheme::Range { bounds } = &keyspace.scheme else { return };
        let refusal = match &it.middle {
            Some(at) => keyspace.contract.clone().cut(bounds, at, true).err(),
            None => Some("no text lies between the halves of its keys".into()),
        };
        let partition = partition.name.clone();
        if let Some(reason) = refusal
            && self.gateway.surveys.told.insert(group)
        {
            Node::event(out, crate::Event::Unsplit { partition, reason });
        }
    }

    /// What should become of a partition, as far as is known.
    fn resized(&self, group: GroupId) -> Option<(String, Cut)> {
        let (sizes, known) = (self.config.sizes, &self.gateway.surveys.known);
        let it = known.get(&group)?;
        let (keyspace, _) = self.catalog().served_by(group)?;
        let split =
            |at: &Option<String>| Some((keyspace.name.clone(), Cut::Split { at: at.clone()? }));
        if sizes.is_too_large(it.bytes) {
            return split(&it.middle);
        }
        if sizes.split_rate > 0 && it.rate > sizes.split_rate {
            return split(&it.busy_middle);
        }
        let nth = keyspace.partitions.iter().position(|it| it.group == group)?;
        let before = known.get(&keyspace.partitions[nth.checked_sub(1)?].group)?;
        let idle = sizes.split_rate == 0 || (before.rate + it.rate) * 2 < sizes.split_rate;
        let placement::Scheme::Range { bounds } = &keyspace.scheme else { return None };
        let at = String::from_utf8(bounds.get(nth - 1)?.clone()).ok()?;
        let bytes = before.bytes + it.bytes;
        let is_timely = !before.has_leapt && !it.has_leapt;
        (idle && is_timely && bytes < sizes.merge_bytes && !sizes.is_too_large(bytes))
            .then(|| (keyspace.name.clone(), Cut::Merge { at }))
    }
}

/// Whether a keyspace was declared to be cut into ranges, and may be cut now.
fn is_resized(keyspace: &Keyspace, level: u16) -> bool {
    keyspace.active
        && keyspace.reshard.is_none()
        && level >= crate::level::to_cut(&keyspace.contract).0
        && keyspace.contract.partition_by == PartitionBy::Range
}
