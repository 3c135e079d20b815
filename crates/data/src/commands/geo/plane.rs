//! Places on Earth as scores: longitude and latitude are halved in turns, 26 times each, and which half it was is a
//! bit (a geohash). What lies in one cell of that grid has scores in one range.
//!
//! Redis' `geohash.c` and `geohash_helper.c` are the specification, to the bit: stored scores are compared with theirs.
//! Sines come from `libm`, so that every replica stores the same distances.

use core::f64::consts::PI;
use core::ops::Range;
use libm::{asin, cos, fabs, sin, sqrt};

/// Redis' radius of the Earth, in meters.
const EARTH: f64 = 6_372_797.560_856;
/// Half of the widest circle of Mercator's projection, in meters.
const MERCATOR: f64 = 20_037_726.37;
/// What projection of Mercator shows.
const LATITUDES: (f64, f64) = (-85.051_128_78, 85.051_128_78);
const LONGITUDES: (f64, f64) = (-180.0, 180.0);
/// How often each side is halved for a score.
const FINEST: u32 = 26;

/// Somewhere on Earth, in degrees.
#[derive(Clone, Copy, Debug)]
pub(super) struct Place {
    pub(super) longitude: f64,
    pub(super) latitude: f64,
}

/// What is searched, around a place: all in meters.
#[derive(Clone, Copy, Debug)]
pub(super) enum Shape {
    Circle { radius: f64 },
    Box { width: f64, height: f64 },
}

/// One cell of the grid that halving both sides `steps` times makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cell {
    x: u32,
    y: u32,
    steps: u32,
}

fn radians(degrees: f64) -> f64 {
    degrees * (PI / 180.0)
}

fn degrees(radians: f64) -> f64 {
    radians / (PI / 180.0)
}

/// Puts a zero before each bit.
fn spread(side: u32) -> u64 {
    (0..32).fold(0, |bits, at| bits | u64::from(side >> at & 1) << (2 * at))
}

/// Takes every other bit.
fn gather(bits: u64) -> u32 {
    (0..32).fold(0, |side, at| side | ((bits >> (2 * at) & 1) as u32) << at)
}

impl Place {
    /// A place that a score can say.
    pub(super) fn new(longitude: f64, latitude: f64) -> Option<Place> {
        let within = |of: (f64, f64), one: f64| (of.0..=of.1).contains(&one);
        (within(LONGITUDES, longitude) && within(LATITUDES, latitude))
            .then_some(Place { longitude, latitude })
    }

    /// The middle of the cell that a score names.
    pub(super) fn of(score: f64) -> Place {
        let bits = score as u64;
        let (x, y) = Cell { x: gather(bits >> 1), y: gather(bits), steps: FINEST }.sides();
        let middle = |side: Range<f64>, of: (f64, f64)| {
            f64::midpoint(side.start, side.end).clamp(of.0, of.1)
        };
        Place { longitude: middle(x, LONGITUDES), latitude: middle(y, LATITUDES) }
    }

    pub(super) fn score(self) -> f64 {
        self.cell(FINEST, LATITUDES).scores().start as f64
    }

    fn cell(self, steps: u32, latitudes: (f64, f64)) -> Cell {
        let part = |of: (f64, f64), one: f64| {
            ((one - of.0) / (of.1 - of.0) * (1_u64 << steps) as f64) as u32
        };
        Cell { x: part(LONGITUDES, self.longitude), y: part(latitudes, self.latitude), steps }
    }

    /// The text that geohash.org shows on a map: there, latitudes reach the poles.
    pub(super) fn text(self) -> String {
        const LETTERS: &[u8; 32] = b"0123456789bcdefghjkmnpqrstuvwxyz";
        let bits = self.cell(FINEST, (-90.0, 90.0)).scores().start;
        // 52 bits are ten letters and a part of one, which Redis says is 0.
        let letter = |at: u32| if at == 10 { 0 } else { bits >> (52 - (at + 1) * 5) & 31 };
        (0..11).map(|at| char::from(LETTERS[letter(at) as usize])).collect()
    }

    /// Meters to another place, on a sphere (haversine).
    pub(super) fn distance(self, other: Place) -> f64 {
        let v = sin((radians(other.longitude) - radians(self.longitude)) / 2.0);
        if v == 0.0 {
            return self.climb(other.latitude);
        }
        let (here, there) = (radians(self.latitude), radians(other.latitude));
        let u = sin((there - here) / 2.0);
        // At the antipode it may be rounded to more than 1.
        2.0 * EARTH * asin(sqrt(u * u + cos(here) * cos(there) * v * v).min(1.0))
    }

    /// Meters to another latitude.
    fn climb(self, latitude: f64) -> f64 {
        EARTH * fabs(radians(latitude) - radians(self.latitude))
    }
}

impl Shape {
    /// How far a place is from the middle, if it is within the shape.
    pub(super) fn reach(self, middle: Place, place: Place) -> Option<f64> {
        let distance = middle.distance(place);
        let within = match self {
            Shape::Circle { radius } => distance <= radius,
            Shape::Box { width, height } => {
                let beside = Place { longitude: middle.longitude, latitude: place.latitude };
                middle.climb(place.latitude) <= height / 2.0
                    && place.distance(beside) <= width / 2.0
            }
        };
        within.then_some(distance)
    }

    /// The cells that cover the shape, each once: the one of the middle first, then its neighbours.
    pub(super) fn cells(self, middle: Place) -> Vec<Cell> {
        let (wide, high, far) = match self {
            Shape::Circle { radius } => (radius, radius, radius),
            Shape::Box { width, height } => {
                let (wide, high) = (width / 2.0, height / 2.0);
                (wide, high, sqrt(wide * wide + high * high))
            }
        };
        let up = degrees(high / EARTH);
        // The side that is nearer to a pole is the one that spans more degrees.
        let narrow =
            if middle.latitude < 0.0 { middle.latitude - up } else { middle.latitude + up };
        let aside = degrees(wide / EARTH / cos(radians(narrow)));
        let (west, east) = (middle.longitude - aside, middle.longitude + aside);
        let (south, north) = (middle.latitude - up, middle.latitude + up);
        let mut steps = steps_for(far, middle.latitude);
        let mut own = middle.cell(steps, LATITUDES);
        let falls_short = own.beside(0, 1).sides().1.end < north
            || own.beside(0, -1).sides().1.start > south
            || own.beside(1, 0).sides().0.end < east
            || own.beside(-1, 0).sides().0.start > west;
        if steps > 1 && falls_short {
            steps -= 1;
            own = middle.cell(steps, LATITUDES);
        }
        let (x, y) = own.sides();
        // A side that the shape does not reach has no neighbours that matter.
        let idle = |dx: i32, dy: i32| {
            steps >= 2
                && ((dy < 0 && y.start < south)
                    || (dy > 0 && y.end > north)
                    || (dx < 0 && x.start < west)
                    || (dx > 0 && x.end > east))
        };
        let mut cells = vec![own];
        for (dx, dy) in [(0, 1), (0, -1), (1, 0), (-1, 0), (1, 1), (-1, 1), (1, -1), (-1, -1)] {
            let cell = own.beside(dx, dy);
            // Where there are few cells, a neighbour on two sides is the same.
            if !idle(dx, dy) && !cells.contains(&cell) {
                cells.push(cell);
            }
        }
        cells
    }
}

/// How often to halve, so that a cell and its neighbours hold all within so many meters.
fn steps_for(meters: f64, latitude: f64) -> u32 {
    if meters == 0.0 {
        return FINEST;
    }
    let (mut meters, mut steps) = (meters, 1_i32);
    while meters < MERCATOR {
        meters *= 2.0;
        steps += 1;
    }
    steps -= 2 + i32::from(fabs(latitude) > 66.0) + i32::from(fabs(latitude) > 80.0);
    steps.clamp(1, FINEST.cast_signed()).cast_unsigned()
}

impl Cell {
    /// A neighbour; the grid goes around the Earth. What lies on its last edge (180 degrees) is one cell beyond, and
    /// has neighbours there.
    fn beside(self, dx: i32, dy: i32) -> Cell {
        let mask = u32::MAX >> (32 - self.steps);
        let moved = |at: u32, by: i32| if by == 0 { at } else { at.wrapping_add_signed(by) & mask };
        Cell { x: moved(self.x, dx), y: moved(self.y, dy), ..self }
    }

    /// Its longitudes and latitudes.
    fn sides(self) -> (Range<f64>, Range<f64>) {
        let side = |of: (f64, f64), at: u32| {
            let edge = |at: f64| of.0 + at / (1_u64 << self.steps) as f64 * (of.1 - of.0);
            edge(at.into())..edge(f64::from(at) + 1.0)
        };
        (side(LONGITUDES, self.x), side(LATITUDES, self.y))
    }

    /// The scores of all that lies in it.
    pub(super) fn scores(self) -> Range<u64> {
        let (bits, rest) = (spread(self.y) | spread(self.x) << 1, 2 * (FINEST - self.steps));
        bits << rest..(bits + 1) << rest
    }
}
