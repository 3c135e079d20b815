//! SORT: the elements of a value, in the order of their own bytes or of what other keys hold, and what GET finds there.

use super::repeats::Room;
use super::{integer, key, rows, syntax};
use crate::entry::{Entry, wrong_type};
use crate::number;
use crate::script::{Named, Reach};
use crate::spec::{Group, Keys, Run};
use crate::value::{Collection, Hash, Kind, List, Value};
use crate::work::Work;
use core::cmp::Ordering;
use stdx::Edition;
use wire::resp::{Args, Reply};

rows! { Group::Generic, level 1;
    "sort", -2, "write denyoom", &[key("RO access", 1, 0, 1), STORED], "1.0.0",
        "O(N+M*log(M)) where N is the number of elements and M that of returned ones",
        "Sort the elements in a list, set or sorted set.",
        Run::Write(|db, args| store(db, args, Reach::Free));
    "sort_ro", -2, "readonly movablekeys", &[key("RO access", 1, 0, 1)], "7.0.0",
        "O(N+M*log(M)) where N is the number of elements and M that of returned ones",
        "Sort the elements in a list, set or sorted set. Read-only variant of SORT.",
        Run::Read(|db, args| read(db, args, Reach::Free));
    "sort_near", -2, "write denyoom", &[key("RO access", 1, 0, 1), STORED], "0.2.0",
        "As SORT.", "As SORT; BY and GET name no keys but those that begin like the sorted one.",
        Run::Write(|db, args| store(db, args, Reach::Near));
    "sort_near_ro", -2, "readonly", &[key("RO access", 1, 0, 1)], "0.2.0",
        "As SORT.", "As SORT_RO; BY and GET name no keys but those that begin like the sorted one.",
        Run::Read(|db, args| read(db, args, Reach::Near));
    "sort_tag", -2, "write denyoom", &[key("RO access", 1, 0, 1), STORED], "0.2.0",
        "As SORT.", "As SORT; BY and GET name no keys but those with the {tag} of the sorted one.",
        Run::Write(|db, args| store(db, args, Reach::Tagged));
    "sort_tag_ro", -2, "readonly", &[key("RO access", 1, 0, 1)], "0.2.0",
        "As SORT.", "As SORT_RO; BY and GET name no keys but those with the {tag} of the sorted one.",
        Run::Read(|db, args| read(db, args, Reach::Tagged));
}

pub(super) mod own {
    use super::{Group, Reach, Run, STORED, key, read, rows, store};

    rows! { Group::Generic, level 16;
        "sort_tag_own", -2, "write denyoom", &[key("RO access", 1, 0, 1), STORED], "0.2.0",
            "As SORT.", "As SORT_TAG; a whole key is no tag.",
            Run::Write(|db, args| store(db, args, Reach::TaggedOwn));
        "sort_tag_own_ro", -2, "readonly", &[key("RO access", 1, 0, 1)], "0.2.0",
            "As SORT.", "As SORT_TAG_RO; a whole key is no tag.",
            Run::Read(|db, args| read(db, args, Reach::TaggedOwn));
    }
}

/// The key behind the word STORE.
const STORED: Keys = Keys { behind: Some("store"), ..key("OW update", 2, 0, 1) };

/// What follows the key.
#[derive(Default)]
struct Order<'a> {
    alpha: bool,
    descending: bool,
    /// BY: what weighs an element; one without `*` leaves them as they come.
    by: Option<&'a [u8]>,
    limit: Option<(i64, i64)>,
    /// GET: what is answered for each element, instead of the element.
    gets: Vec<&'a [u8]>,
    store: Option<&'a [u8]>,
}

impl Order<'_> {
    fn parse(args: &Args, stores: bool) -> Result<Order<'_>, Reply> {
        let (mut order, mut i) = (Order::default(), 2);
        while i < args.len() {
            let left = args.len() - i - 1;
            match () {
                () if args.is(i, "asc") => order.descending = false,
                () if args.is(i, "desc") => order.descending = true,
                () if args.is(i, "alpha") => order.alpha = true,
                () if args.is(i, "limit") && left >= 2 => {
                    order.limit = Some((integer(args, i + 1)?, integer(args, i + 2)?));
                    i += 2;
                }
                () if args.is(i, "store") && stores && left >= 1 => {
                    i += 1;
                    order.store = Some(args.get(i));
                }
                () if args.is(i, "by") && left >= 1 => {
                    i += 1;
                    order.by = Some(args.get(i));
                }
                () if args.is(i, "get") && left >= 1 => {
                    i += 1;
                    order.gets.push(args.get(i));
                }
                () => return Err(syntax()),
            }
            i += 1;
        }
        Ok(order)
    }
}

/// The state while it is sorted.
struct Sorter<'a> {
    args: &'a Args,
    named: Named<'a>,
    max_value: usize,
    edition: Edition,
    work: &'a Work,
    /// Whether entries may have to be loaded first, which nobody has done for keys that elements name.
    misses: bool,
    get: &'a dyn Fn(&[u8]) -> Option<&'a Entry>,
    is_foreign: &'a dyn Fn(&str) -> bool,
}

impl<'a> Sorter<'a> {
    /// What a pattern finds for an element: the string in the key that it names, or in a field of it.
    fn find(&self, pattern: &[u8], element: &[u8]) -> Result<Option<&'a [u8]>, Reply> {
        self.work.element(pattern);
        self.work.bytes(element.len());
        self.work.check()?;
        let Some(star) = pattern.iter().position(|byte| *byte == b'*') else { return Ok(None) };
        let rest = &pattern[star + 1..];
        // `->` at the very end is a part of the key.
        let arrow = rest.windows(2).position(|two| two == b"->").filter(|at| at + 2 < rest.len());
        let (behind, field) = match arrow {
            Some(at) => (&rest[..at], Some(&rest[at + 2..])),
            None => (rest, None),
        };
        let key = [&pattern[..star], element, behind].concat();
        if self.misses || !self.named.covers(&key, self.is_foreign) {
            let (key, name) = (String::from_utf8_lossy(&key), String::from_utf8_lossy(pattern));
            return Err(self.work.hinder(Reply::err(format!(
                "CROSSSLOT SORT by {name} looks at '{key}', which may be in another place: give it the same beginning \
                 up to ':' or the same {{tag}} as the sorted key; with TABLE disk there is no way"
            ))));
        }
        Ok((self.get)(&key).and_then(|entry| match (&entry.value, field) {
            (Value::String(bytes), None) => Some(&bytes[..]),
            (Value::Collection(one), Some(field)) => Hash::of(one)?.get(field),
            _ => None,
        }))
    }

    /// What is sorted, if it is there.
    fn collection(&self) -> Result<Option<&'a Collection>, Reply> {
        /// Each takes some hundred bytes meanwhile, however short it is.
        const MOST: usize = 1 << 23;
        let Some(Entry { value, .. }) = (self.get)(self.args.get(1)) else { return Ok(None) };
        let Value::Collection(collection) = value else { return Err(wrong_type()) };
        if value.len() > MOST && self.edition >= Edition::Seventh {
            self.work.withhold();
            return Err(Reply::err(format!("ERR SORT takes no more than {MOST} elements")));
        }
        let (Collection::List(_) | Collection::Set(_) | Collection::SortedSet(_)) = **collection
        else {
            return Err(wrong_type());
        };
        self.work.passed(value.len(), b"");
        Ok(Some(collection))
    }

    /// Its elements in their order, up to the last that is asked for.
    fn elements(&self, order: &mut Order<'_>, until: usize) -> Result<Vec<&'a [u8]>, Reply> {
        let as_they_come = order.by.is_some_and(|by| !by.contains(&b'*'));
        let most = if as_they_come { until } else { usize::MAX };
        let backwards = as_they_come && order.descending;
        let member = |(member, _)| member;
        let mut elements = match self.collection()? {
            Some(Collection::List(list)) if backwards && self.edition >= Edition::Twelfth => {
                list.iter_back(list.len()).take(most).collect()
            }
            Some(Collection::List(list)) => list.iter(0).take(most).collect(),
            Some(Collection::SortedSet(set)) if backwards => {
                set.iter_back(set.len()).take(most).map(member).collect()
            }
            Some(Collection::SortedSet(set)) => set.iter(0).take(most).map(member).collect(),
            Some(Collection::Set(set)) => {
                if as_they_come {
                    // As Redis does where it is stored or a script asks: a set has no order of its own.
                    (order.alpha, order.by) = (true, None);
                }
                set.iter().collect()
            }
            _ => Vec::new(),
        };
        if !as_they_come || order.by.is_none() {
            self.sort(order, &mut elements)?;
        }
        Ok(elements)
    }

    /// Puts the elements in order.
    fn sort(&self, order: &Order<'_>, elements: &mut Vec<&'a [u8]>) -> Result<(), Reply> {
        let number = |text: Option<&[u8]>| {
            text.map_or(Some(0.0), number::lenient)
                .ok_or_else(|| Reply::err("ERR One or more scores can't be converted into double"))
        };
        let mut all = Vec::with_capacity(elements.len());
        for element in elements.iter().copied() {
            let by = order.by.map_or(Ok(Some(element)), |by| self.find(by, element))?;
            self.work.element(by.unwrap_or_default());
            self.work.check()?;
            all.push((if order.alpha { 0.0 } else { number(by)? }, by, element));
        }
        all.sort_by(|one, other| match (order.alpha, order.by) {
            (true, Some(_)) => one.1.cmp(&other.1),
            // Equal numbers are ordered by their text, as Redis does to be the same everywhere.
            _ => one.0.partial_cmp(&other.0).unwrap_or(Ordering::Equal).then(one.2.cmp(other.2)),
        });
        if order.descending {
            all.reverse();
        }
        *elements = all.into_iter().map(|(_, _, element)| element).collect();
        Ok(())
    }

    /// All that is answered or stored.
    fn run(&self, mut order: Order<'_>) -> Result<Vec<Reply>, Reply> {
        let (skipped, most) = order.limit.unwrap_or((0, -1));
        let skipped = usize::try_from(skipped).unwrap_or(0);
        let most = usize::try_from(most).unwrap_or(usize::MAX);
        let elements = self.elements(&mut order, skipped.saturating_add(most))?;
        let (mut all, mut room) = (Vec::new(), Room::for_copies(self.max_value));
        for element in elements.into_iter().skip(skipped).take(most) {
            if order.gets.is_empty() {
                all.push(Reply::bulk(element));
            }
            for pattern in &order.gets {
                let found = match *pattern {
                    b"#" => Some(element),
                    pattern => self.find(pattern, element)?,
                };
                room.take(self.work, [found.map_or(0, <[u8]>::len)].into_iter())?;
                all.push(found.map_or(Reply::Null, Reply::bulk));
            }
        }
        Ok(all)
    }
}

fn read(db: &crate::View<'_>, args: &Args, reach: Reach) -> Result<Reply, Reply> {
    let sorter = Sorter {
        args,
        named: Named::new(reach, [args.get(1)]),
        max_value: db.max_value(),
        edition: db.edition(),
        work: db.work(),
        misses: db.misses(),
        get: &|key| db.get(key),
        is_foreign: &|name| db.is_foreign(name),
    };
    Ok(Reply::Array(sorter.run(Order::parse(args, false)?)?))
}

fn store(db: &mut crate::Writer<'_>, args: &Args, reach: Reach) -> Result<Reply, Reply> {
    let order = Order::parse(args, true)?;
    let store = order.store;
    let seen = &*db;
    let sorter = Sorter {
        args,
        named: Named::new(reach, [args.get(1)]),
        max_value: seen.max_value(),
        edition: seen.view().edition(),
        work: seen.work(),
        misses: seen.misses(),
        get: &|key| seen.get(key),
        is_foreign: &|name| seen.is_foreign(name),
    };
    let sorted = sorter.run(order)?;
    let Some(store) = store else { return Ok(Reply::Array(sorted)) };
    let mut list = List::default();
    for element in &sorted {
        let Reply::Bulk(bytes) = element else {
            list.insert(list.len(), b""); // GET found nothing.
            continue;
        };
        list.insert(list.len(), bytes);
    }
    db.remove(store);
    if !sorted.is_empty() {
        db.store(store, list.into_value(), None);
    }
    Ok(Reply::int(sorted.len()))
}
