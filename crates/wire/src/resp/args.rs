//! One command as a client sent it.

use crate::{Reader, Wire, WireError};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Range;
use stdx::Bytes;

/// One command as a client sent it: the name and its arguments. What a [`super::Parser`] or `decode` yields is
/// never empty. It names places in bytes that it shares: with its copies (a command is held by its connection, by
/// the request that carries it and by each message of it), and with what came with it, be it the other commands of
/// a read or the log entry it was decoded from. Whoever keeps one for long keeps [`Args::alone`].
#[derive(Clone, Default)]
pub struct Args {
    shared: Bytes,
    places: Places,
}

/// How many places stand side by side: `SET key value EX seconds` is no longer.
const IN_PLACE: usize = 5;

/// Where each argument begins, and how long it is.
#[derive(Clone, Debug, Default)]
struct Places {
    len: u32,
    /// Those that are not used are empty.
    first: [(u32, u32); IN_PLACE],
    rest: Option<Rc<Vec<(u32, u32)>>>,
}

impl Places {
    /// The `len` that `next` gives. Written out, not in a loop, so that they stay in registers: stored singly and
    /// moved together, they would make the processor wait for its own stores.
    #[inline]
    fn of<E>(len: u32, mut next: impl FnMut() -> Result<(u32, u32), E>) -> Result<Places, E> {
        let mut nth = |i| if i < len { next() } else { Ok((0, 0)) };
        let first = [nth(0)?, nth(1)?, nth(2)?, nth(3)?, nth(4)?];
        let rest = match len as usize > IN_PLACE {
            true => Some(Rc::new((short(IN_PLACE)..len).map(nth).collect::<Result<_, _>>()?)),
            false => None,
        };
        Ok(Places { len, first, rest })
    }

    fn push(&mut self, place: (u32, u32)) {
        match self.first.get_mut(self.len as usize) {
            Some(free) => *free = place,
            None => Rc::make_mut(self.rest.get_or_insert_default()).push(place),
        }
        self.len += 1;
    }

    #[inline]
    fn get(&self, i: usize) -> Option<Range<usize>> {
        if i >= self.len as usize {
            return None;
        }
        let (from, len) = match i.checked_sub(IN_PLACE) {
            None => self.first[i],
            Some(i) => *self.rest.as_ref()?.get(i)?,
        };
        Some(from as usize..from as usize + len as usize)
    }
}

fn short(bytes: usize) -> u32 {
    u32::try_from(bytes).expect("a command, and what came with it, is shorter than 4 GiB")
}

/// Commands that are being built, their bytes side by side.
#[derive(Clone, Debug, Default)]
pub(crate) struct Words {
    bytes: Vec<u8>,
    /// Where the command that is being built begins, and its last argument.
    command: usize,
    word: usize,
    places: Places,
}

impl Words {
    /// Makes room for as many bytes.
    pub(crate) fn reserve(&mut self, bytes: usize) {
        self.bytes.reserve(bytes);
    }

    /// Appends to the argument being built; [`Words::finish`] ends it.
    pub(crate) fn extend(&mut self, part: &[u8]) {
        self.bytes.extend_from_slice(part);
    }

    /// Ends the argument being built.
    pub(crate) fn finish(&mut self) {
        self.places.push((short(self.word), short(self.bytes.len() - self.word)));
        self.word = self.bytes.len();
    }

    /// How many bytes the command being built has so far.
    pub(crate) fn bytes_len(&self) -> usize {
        self.bytes.len() - self.command
    }

    /// How much memory is set aside.
    pub(crate) fn capacity(&self) -> usize {
        let rest = self.places.rest.as_ref().map_or(0, |rest| rest.capacity());
        self.bytes.capacity() + rest * size_of::<(u32, u32)>()
    }

    /// Ends the command being built. It has no bytes before [`Words::share`].
    pub(crate) fn end(&mut self) -> Args {
        self.command = self.bytes.len();
        Args { shared: Bytes::default(), places: core::mem::take(&mut self.places) }
    }

    /// Gives the commands that were ended since the last call their bytes, which they share, and keeps those of
    /// the one being built.
    pub(crate) fn share(&mut self, ended: &mut [Args]) {
        if ended.is_empty() {
            return;
        }
        assert!(self.command <= self.word, "a command ends where an argument does");
        let rest = self.bytes.split_off(self.command);
        let shared = Bytes::from(core::mem::replace(&mut self.bytes, rest));
        ended.iter_mut().for_each(|args| args.shared = Bytes::clone(&shared));
        let gone = short(self.command);
        let begun = self.places.len as usize;
        self.places.first.iter_mut().take(begun).for_each(|(from, _)| *from -= gone);
        if let Some(rest) = &mut self.places.rest {
            Rc::make_mut(rest).iter_mut().for_each(|(from, _)| *from -= gone);
        }
        self.word -= self.command;
        self.command = 0;
    }
}

impl Args {
    /// The command of `count` arguments that stand in `shared` where `next` says, if it knows them all.
    #[inline]
    pub(super) fn within(
        shared: &Bytes,
        count: usize,
        mut next: impl FnMut() -> Option<Range<usize>>,
    ) -> Option<Args> {
        let next = || next().map(|place| (short(place.start), short(place.len()))).ok_or(());
        Some(Args { places: Places::of(short(count), next).ok()?, shared: Bytes::clone(shared) })
    }

    /// Appends one argument, for commands made by hand: each call copies the command. Panics past 4 GiB.
    pub fn push(&mut self, arg: &[u8]) {
        *self = self.iter().chain([arg]).collect();
    }

    /// How many bytes stay in memory as long as the command does.
    pub fn keeps(&self) -> usize {
        self.shared.len()
    }

    /// The command with bytes of its own, if it keeps many that are not.
    #[must_use]
    pub fn alone(self) -> Args {
        if self.keeps() > 2 * self.bytes_len() { self.iter().collect() } else { self }
    }

    /// How many arguments there are, the name included.
    pub fn len(&self) -> usize {
        self.places.len as usize
    }

    /// Whether there is not even a name.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// How many bytes the arguments take together.
    #[inline]
    pub fn bytes_len(&self) -> usize {
        let sum = |places: &[(u32, u32)]| places.iter().map(|(_, len)| *len as usize).sum();
        let first: usize = sum(&self.places.first);
        first + self.places.rest.as_ref().map_or(0, |rest| sum(rest))
    }

    /// Argument `i`, 0 being the name. Panics if there is none.
    #[inline]
    pub fn get(&self, i: usize) -> &[u8] {
        self.try_get(i).expect("no such argument")
    }

    /// Argument `i`, if there is one.
    #[inline]
    pub fn try_get(&self, i: usize) -> Option<&[u8]> {
        Some(&self.shared[self.places.get(i)?])
    }

    /// The command's name as it was sent; empty if there is none.
    #[inline]
    pub fn name(&self) -> &[u8] {
        self.try_get(0).unwrap_or_default()
    }

    /// Whether argument `i` exists and is `word`, whatever the case of its letters.
    pub fn is(&self, i: usize, word: &str) -> bool {
        self.try_get(i).is_some_and(|arg| arg.eq_ignore_ascii_case(word.as_bytes()))
    }

    /// All arguments in order, the name first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator {
        (0..self.len()).map(|i| self.get(i))
    }

    /// The command as a client sends it: an array of bulk strings.
    pub fn encode_resp(&self, out: &mut Vec<u8>) {
        super::encode::header(b'*', self.len(), out);
        for arg in self.iter() {
            super::encode::bulk(arg, out);
        }
    }
}

impl PartialEq for Args {
    fn eq(&self, other: &Args) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for Args {}

impl<A: AsRef<[u8]>> FromIterator<A> for Args {
    fn from_iter<I: IntoIterator<Item = A>>(args: I) -> Args {
        let mut words = Words::default();
        for arg in args {
            words.extend(arg.as_ref());
            words.finish();
        }
        let mut args = words.end();
        words.share(core::slice::from_mut(&mut args));
        args
    }
}

impl fmt::Debug for Args {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, arg) in self.iter().enumerate() {
            let space = if i == 0 { "" } else { " " };
            write!(f, "{space}\"{}\"", arg.escape_ascii())?;
        }
        Ok(())
    }
}

/// The count, then each argument with its length. Without kind and version bytes of its own: the command that
/// carries it has them.
impl Wire for Args {
    fn encode(&self, out: &mut Vec<u8>) {
        out.reserve(self.bytes_len() + 2 * self.len() + 2);
        self.len().encode(out);
        for arg in self.iter() {
            arg.len().encode(out);
            out.extend_from_slice(arg);
        }
    }

    #[inline]
    fn decode(from: &mut Reader<'_>) -> Result<Args, WireError> {
        let count = from.count()?;
        if count == 0 {
            return Err(WireError::Invalid("empty command"));
        }
        // Places count from the start of what is shared: the whole input, or a copy of the command.
        let (whole, start) = (from.whole(), from.clone());
        let end = whole.map_or(start.remaining(), |whole| whole.len());
        let too_long = WireError::Invalid("command of 4 GiB");
        // A reader of its own stays in registers. Whether the places fit is seen at the last.
        let mut rest = from.clone();
        let places = Places::of(u32::try_from(count).or(Err(too_long))?, || {
            let len = rest.bytes()?.len();
            Ok::<_, WireError>(((end - rest.remaining() - len) as u32, len as u32))
        })?;
        u32::try_from(end - rest.remaining()).or(Err(too_long))?;
        *from = rest;
        let shared = whole.map_or_else(|| Bytes::from(start.until(from)), Bytes::clone);
        Ok(Args { shared, places })
    }
}
