//! GEOSEARCH and its older forms: who is within a circle or a box.

use super::plane::{Place, Shape};
use super::{degrees, meters, place, sorted, syntax, unit};
use crate::commands::integer;
use crate::number;
use crate::value::SortedSet;
use crate::view::{View, Writer};
use crate::work::Work;
use wire::resp::{Args, Reply};

/// How a query is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// GEORADIUS key longitude latitude radius unit
    Radius,
    /// GEORADIUSBYMEMBER key member radius unit
    Member,
    /// GEOSEARCH key
    Search,
    /// GEOSEARCHSTORE destination key
    SearchStore,
}

impl Form {
    fn is_search(self) -> bool {
        matches!(self, Form::Search | Form::SearchStore)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Order {
    Nearest,
    Farthest,
}

/// What is asked for.
#[derive(Debug, Default)]
struct Query<'a> {
    /// FROMMEMBER or FROMLONLAT was said.
    from: bool,
    /// It is not known if there is no such set, and not needed.
    middle: Option<Place>,
    shape: Option<Shape>,
    unit: f64,
    order: Option<Order>,
    /// 0 for all.
    count: usize,
    any: bool,
    distances: bool,
    hashes: bool,
    places: bool,
    store: Option<&'a [u8]>,
    /// What is stored is the distance.
    stores_distance: bool,
}

/// A member that was found.
struct Found<'a> {
    member: &'a [u8],
    score: f64,
    distance: f64,
}

fn long(args: &Args, i: usize, what: &str) -> Result<f64, Reply> {
    let number = args.try_get(i).and_then(number::float);
    number.ok_or_else(|| Reply::err(format!("ERR need numeric {what}")))
}

impl<'a> Query<'a> {
    /// RADIUS unit, from argument `i` on.
    fn circle(&mut self, args: &Args, i: usize) -> Result<(), Reply> {
        let radius = long(args, i, "radius")?;
        if radius < 0.0 {
            return Err(Reply::err("ERR radius cannot be negative"));
        }
        self.unit = unit(args, i + 1)?;
        self.shape = Some(Shape::Circle { radius: radius * self.unit });
        Ok(())
    }

    /// WIDTH HEIGHT unit, from argument `i` on.
    fn rectangle(&mut self, args: &Args, i: usize) -> Result<(), Reply> {
        let (width, height) = (long(args, i, "width")?, long(args, i + 1, "height")?);
        if width < 0.0 || height < 0.0 {
            return Err(Reply::err("ERR height or width cannot be negative"));
        }
        self.unit = unit(args, i + 2)?;
        self.shape = Some(Shape::Box { width: width * self.unit, height: height * self.unit });
        Ok(())
    }

    fn around(&mut self, set: Option<&SortedSet>, member: &[u8]) -> Result<(), Reply> {
        self.from = true;
        let Some(set) = set else { return Ok(()) };
        let score = set.score(member);
        let score =
            score.ok_or_else(|| Reply::err("ERR could not decode requested zset member"))?;
        self.middle = Some(Place::of(score));
        Ok(())
    }

    fn parse(set: Option<&SortedSet>, args: &'a Args, form: Form) -> Result<Query<'a>, Reply> {
        let mut query = Query::default();
        let mut i = match form {
            Form::Search => 2,
            Form::SearchStore => {
                query.store = Some(args.get(1));
                3
            }
            Form::Radius => {
                query.middle = Some(place(args, 2)?);
                query.circle(args, 4)?;
                6
            }
            Form::Member => {
                query.around(set, args.get(2))?;
                if set.is_some() {
                    query.circle(args, 3)?;
                }
                5
            }
        };
        while i < args.len() {
            i += query.option(set, args, i, form)?;
        }
        query.check(args, form)?;
        Ok(query)
    }

    /// The option at argument `i`; how many arguments it has, its name included.
    fn option(
        &mut self,
        set: Option<&SortedSet>,
        args: &'a Args,
        i: usize,
        form: Form,
    ) -> Result<usize, Reply> {
        let (left, search) = (args.len() - i - 1, form.is_search());
        let stores = !search && !args.name().to_ascii_lowercase().ends_with(b"_ro");
        match () {
            () if args.is(i, "withdist") => self.distances = true,
            () if args.is(i, "withhash") => self.hashes = true,
            () if args.is(i, "withcoord") => self.places = true,
            () if args.is(i, "any") => self.any = true,
            () if args.is(i, "asc") => self.order = Some(Order::Nearest),
            () if args.is(i, "desc") => self.order = Some(Order::Farthest),
            () if args.is(i, "count") && left >= 1 => {
                let count = usize::try_from(integer(args, i + 1)?).ok().filter(|count| *count > 0);
                self.count = count.ok_or_else(|| Reply::err("ERR COUNT must be > 0"))?;
                return Ok(2);
            }
            () if stores && left >= 1 && (args.is(i, "store") || args.is(i, "storedist")) => {
                self.store = Some(args.get(i + 1));
                self.stores_distance = args.is(i, "storedist");
                return Ok(2);
            }
            () if search && args.is(i, "frommember") && left >= 1 && !self.from => {
                self.around(set, args.get(i + 1))?;
                return Ok(2);
            }
            () if search && args.is(i, "fromlonlat") && left >= 2 && !self.from => {
                self.middle = Some(place(args, i + 1)?);
                self.from = true;
                return Ok(3);
            }
            () if search && args.is(i, "byradius") && left >= 2 && self.shape.is_none() => {
                self.circle(args, i + 1)?;
                return Ok(3);
            }
            () if search && args.is(i, "bybox") && left >= 3 && self.shape.is_none() => {
                self.rectangle(args, i + 1)?;
                return Ok(4);
            }
            () if form == Form::SearchStore && args.is(i, "storedist") => {
                self.stores_distance = true;
            }
            () => return Err(syntax()),
        }
        Ok(1)
    }

    fn check(&self, args: &Args, form: Form) -> Result<(), Reply> {
        let name = String::from_utf8_lossy(args.name());
        let wrong = |text: String| Err(Reply::err(format!("ERR {text}")));
        if self.store.is_some() && (self.distances || self.hashes || self.places) {
            let what =
                if form.is_search() { "GEOSEARCHSTORE" } else { "STORE option in GEORADIUS" };
            let others = "is not compatible with WITHDIST, WITHHASH and WITHCOORD options";
            return wrong(format!("{what} {others}"));
        }
        if form.is_search() && !self.from {
            return wrong(format!(
                "exactly one of FROMMEMBER or FROMLONLAT can be specified for {name}"
            ));
        }
        if form.is_search() && self.shape.is_none() {
            return wrong(format!("exactly one of BYRADIUS and BYBOX can be specified for {name}"));
        }
        if self.any && self.count == 0 {
            return wrong("the ANY argument requires COUNT argument".into());
        }
        Ok(())
    }

    fn run<'s>(&self, set: &'s SortedSet, work: &Work) -> Vec<Found<'s>> {
        let (Some(middle), Some(shape)) = (self.middle, self.shape) else { return Vec::new() };
        let enough = if self.any { self.count } else { usize::MAX };
        let within = shape.cells(middle).into_iter().flat_map(|cell| {
            let scores = cell.scores();
            let inside = move |(_, score): &(&[u8], f64)| *score < scores.end as f64;
            set.iter(set.bound(cell.scores().start as f64, false)).take_while(inside)
        });
        let found = within.filter_map(|(member, score)| {
            work.elements(1);
            let distance = shape.reach(middle, Place::of(score))?;
            Some(Found { member, score, distance })
        });
        let mut found: Vec<_> = found.take(enough).collect();
        // So many of them are the nearest, unless any will do.
        let usual = (self.count > 0 && !self.any).then_some(Order::Nearest);
        match self.order.or(usual) {
            None => {}
            Some(Order::Nearest) => found.sort_by(|a, b| a.distance.total_cmp(&b.distance)),
            Some(Order::Farthest) => found.sort_by(|a, b| b.distance.total_cmp(&a.distance)),
        }
        found.truncate(if self.count > 0 { self.count } else { usize::MAX });
        found
    }

    fn show(&self, one: &Found<'_>) -> Reply {
        let member = Reply::bulk(one.member);
        if !(self.distances || self.hashes || self.places) {
            return member;
        }
        let mut all = vec![member];
        all.extend(self.distances.then(|| meters(one.distance / self.unit)));
        all.extend(self.hashes.then_some(Reply::Int(one.score as i64)));
        all.extend(self.places.then(|| degrees(Place::of(one.score))));
        Reply::Array(all)
    }

    fn replies(&self, set: Option<&SortedSet>, work: &Work) -> Reply {
        let found = set.map_or(Vec::new(), |set| self.run(set, work));
        Reply::Array(found.iter().map(|one| self.show(one)).collect())
    }
}

pub(super) fn answer(db: &View<'_>, args: &Args, form: Form) -> Result<Reply, Reply> {
    let set = db.collection(args.get(1))?;
    Ok(Query::parse(set, args, form)?.replies(set, db.work()))
}

/// The forms that may store what they find.
pub(super) fn store(db: &mut Writer<'_>, args: &Args, form: Form) -> Result<Reply, Reply> {
    let source = if form == Form::SearchStore { 2 } else { 1 };
    let set = db.collection(args.get(source))?;
    let query = Query::parse(set, args, form)?;
    let Some(key) = query.store else { return Ok(query.replies(set, db.work())) };
    let mut result = SortedSet::default();
    for one in set.map_or(Vec::new(), |set| query.run(set, db.work())) {
        let distance = one.distance / query.unit;
        result.set(one.member, if query.stores_distance { distance } else { one.score });
    }
    Ok(sorted::store(db, key, result))
}
