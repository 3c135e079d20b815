//! Lua's patterns, by backtracking. Each character compared is a step of the script's, since some patterns take
//! longer than anybody waits.

use crate::vm::{Fault, Vm};

/// How many parts a pattern may capture.
const CAPTURES: usize = 32;
/// How deep matching may recur: once for each part that may be longer or shorter.
const DEPTH: usize = 200;

/// What a pattern captured.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Capture {
    /// `(` without its `)` so far.
    Open(usize),
    Part(usize, usize),
    /// `()`: a place in the subject.
    Place(usize),
}

pub(super) struct Matcher<'a, 'v, 'h> {
    pub(super) vm: &'v mut Vm<'h>,
    pub(super) subject: &'a [u8],
    pub(super) pattern: &'a [u8],
    pub(super) captures: Vec<Capture>,
    depth: usize,
}

type Match = Result<Option<usize>, Fault>;

fn fail<T>(text: &str) -> Result<T, Fault> {
    Err(Fault::Text(text.into()))
}

impl<'a, 'v, 'h> Matcher<'a, 'v, 'h> {
    pub(super) fn new(
        vm: &'v mut Vm<'h>,
        subject: &'a [u8],
        pattern: &'a [u8],
    ) -> Matcher<'a, 'v, 'h> {
        Matcher { vm, subject, pattern, captures: Vec::new(), depth: 0 }
    }

    /// Where the match that begins at `at` ends, of the pattern from `from` on.
    pub(super) fn matches(&mut self, at: usize, from: usize) -> Match {
        if self.depth == DEPTH {
            return fail("pattern too complex");
        }
        self.depth += 1;
        let end = self.items(at, from);
        self.depth -= 1;
        end
    }

    /// Goes on from item to item as long as there is no choice.
    fn items(&mut self, mut at: usize, mut from: usize) -> Match {
        loop {
            self.vm.spend(1)?;
            let Some(first) = self.pattern.get(from) else { return Ok(Some(at)) };
            match (first, self.pattern.get(from + 1)) {
                (b'(', Some(b')')) => return self.capture(Capture::Place(at), at, from + 2),
                (b'(', _) => return self.capture(Capture::Open(at), at, from + 1),
                (b')', _) => return self.close(at, from + 1),
                (b'%', Some(b'b')) => match self.balanced(at, from + 2)? {
                    Some(end) => (at, from) = (end, from + 4),
                    None => return Ok(None),
                },
                (b'%', Some(b'f')) => {
                    let set = from + 2;
                    if self.pattern.get(set) != Some(&b'[') {
                        return fail("missing '[' after '%f' in pattern");
                    }
                    let end = self.end_of_class(set)?;
                    self.vm.spend((end - set) / 8)?;
                    let before = at.checked_sub(1).map_or(0, |before| self.subject[before]);
                    let here = self.subject.get(at).copied().unwrap_or(0);
                    if self.in_set(before, set, end - 1) || !self.in_set(here, set, end - 1) {
                        return Ok(None);
                    }
                    from = end;
                }
                (b'%', Some(digit)) if digit.is_ascii_digit() => match self.again(at, *digit)? {
                    Some(end) => (at, from) = (end, from + 2),
                    None => return Ok(None),
                },
                (b'$', None) => return Ok((at == self.subject.len()).then_some(at)),
                _ => {
                    let end = self.end_of_class(from)?;
                    let here = self.fits(at, from, end)?;
                    match self.pattern.get(end) {
                        Some(b'?') => {
                            if here && let Some(found) = self.matches(at + 1, end + 1)? {
                                return Ok(Some(found));
                            }
                            from = end + 1;
                        }
                        Some(b'*') => return self.longest(at, from, end),
                        Some(b'+') if here => return self.longest(at + 1, from, end),
                        Some(b'-') => return self.shortest(at, from, end),
                        Some(b'+') => return Ok(None),
                        _ if here => (at, from) = (at + 1, end),
                        _ => return Ok(None),
                    }
                }
            }
        }
    }

    /// Where the class that begins at `from` ends.
    fn end_of_class(&mut self, from: usize) -> Result<usize, Fault> {
        match self.pattern[from] {
            b'%' if from + 1 == self.pattern.len() => fail("malformed pattern (ends with '%')"),
            b'%' => Ok(from + 2),
            b'[' => {
                let mut at = from + 1 + usize::from(self.pattern.get(from + 1) == Some(&b'^'));
                let first = at;
                loop {
                    match self.pattern.get(at) {
                        None => {
                            self.vm.read(at - from)?;
                            return fail("malformed pattern (missing ']')");
                        }
                        Some(b']') if at > first => return Ok(at + 1),
                        Some(b'%') => at += 2,
                        Some(_) => at += 1,
                    }
                }
            }
            _ => Ok(from + 1),
        }
    }

    /// Whether the byte at `at` is of the class between `from` and `end`.
    fn fits(&mut self, at: usize, from: usize, end: usize) -> Result<bool, Fault> {
        self.vm.spend((end - from) / 8)?;
        let Some(byte) = self.subject.get(at).copied() else { return Ok(false) };
        Ok(match self.pattern[from] {
            b'.' => true,
            b'%' => is_of(byte, self.pattern[from + 1]),
            b'[' => self.in_set(byte, from, end - 1),
            literal => literal == byte,
        })
    }

    /// Whether a byte is in the set whose `[` and `]` are there.
    fn in_set(&self, byte: u8, from: usize, end: usize) -> bool {
        let excludes = self.pattern.get(from + 1) == Some(&b'^');
        let mut at = from + 1 + usize::from(excludes);
        while at < end {
            let (one, next) = (self.pattern[at], self.pattern.get(at + 1).copied().unwrap_or(0));
            if one == b'%' {
                if is_of(byte, next) {
                    return !excludes;
                }
                at += 2;
            } else if next == b'-' && at + 2 < end {
                if (one..=self.pattern[at + 2]).contains(&byte) {
                    return !excludes;
                }
                at += 3;
            } else {
                if one == byte {
                    return !excludes;
                }
                at += 1;
            }
        }
        excludes
    }

    fn longest(&mut self, at: usize, from: usize, end: usize) -> Match {
        let mut count = 0;
        while self.fits(at + count, from, end)? {
            count += 1;
        }
        self.vm.spend(count)?;
        loop {
            if let Some(found) = self.matches(at + count, end + 1)? {
                return Ok(Some(found));
            }
            if count == 0 {
                return Ok(None);
            }
            count -= 1;
        }
    }

    fn shortest(&mut self, mut at: usize, from: usize, end: usize) -> Match {
        loop {
            if let Some(found) = self.matches(at, end + 1)? {
                return Ok(Some(found));
            }
            if !self.fits(at, from, end)? {
                return Ok(None);
            }
            at += 1;
        }
    }

    fn capture(&mut self, capture: Capture, at: usize, from: usize) -> Match {
        if self.captures.len() == CAPTURES {
            return fail("too many captures");
        }
        let count = self.captures.len();
        self.captures.push(capture);
        let found = self.matches(at, from)?;
        if found.is_none() {
            self.captures.truncate(count);
        }
        Ok(found)
    }

    fn close(&mut self, at: usize, from: usize) -> Match {
        let open = self.captures.iter().rposition(|capture| matches!(capture, Capture::Open(_)));
        let Some(open) = open else { return fail("invalid pattern capture") };
        let Capture::Open(start) = self.captures[open] else { unreachable!("just found") };
        self.captures[open] = Capture::Part(start, at);
        let found = self.matches(at, from)?;
        if found.is_none() {
            self.captures[open] = Capture::Open(start);
        }
        Ok(found)
    }

    fn balanced(&mut self, at: usize, from: usize) -> Match {
        let (Some(open), Some(close)) = (self.pattern.get(from), self.pattern.get(from + 1)) else {
            return fail("unbalanced pattern");
        };
        if self.subject.get(at) != Some(open) {
            return Ok(None);
        }
        let mut depth = 1;
        for (i, byte) in self.subject.iter().enumerate().skip(at + 1) {
            self.vm.spend(1)?;
            if byte == close {
                depth -= 1;
                if depth == 0 {
                    return Ok(Some(i + 1));
                }
            } else if byte == open {
                depth += 1;
            }
        }
        Ok(None)
    }

    /// What was captured before, once more.
    fn again(&mut self, at: usize, digit: u8) -> Match {
        let nth = usize::from(digit).checked_sub(usize::from(b'1'));
        let Some(Capture::Part(start, end)) = nth.and_then(|nth| self.captures.get(nth)).copied()
        else {
            return fail("invalid capture index");
        };
        self.vm.spend(end - start)?;
        let there = self.subject[at..].starts_with(&self.subject[start..end]);
        Ok(there.then(|| at + end - start))
    }
}

/// Whether a byte is of the class `%class`, in C's own locale.
fn is_of(byte: u8, class: u8) -> bool {
    let is = match class.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => matches!(byte, b' ' | b'\t'..=b'\r'),
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return class == byte,
    };
    is != class.is_ascii_uppercase()
}
