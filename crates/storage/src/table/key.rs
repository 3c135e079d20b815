//! A key as a table keeps it.

use core::ops::Deref;

/// So many bytes need no memory of their own.
const SHORT: usize = 22;

/// Bytes, if they are few in place: what is compared at every lookup stands beside what is looked up.
#[derive(Clone, Debug)]
pub(super) enum Key {
    /// So many of the bytes.
    Short(u8, [u8; SHORT]),
    /// More than fit.
    Long(Box<[u8]>),
}

impl Key {
    /// Whether it is `other`. Most keys are two words that overlap, and a call of `memcmp` costs several times that.
    #[inline]
    pub(super) fn is(&self, other: &[u8]) -> bool {
        fn ends<const N: usize>(a: &[u8], b: &[u8]) -> bool {
            a.first_chunk::<N>() == b.first_chunk() && a.last_chunk::<N>() == b.last_chunk()
        }
        match self.len() {
            len if len != other.len() => false,
            8..=16 => ends::<8>(self, other),
            17..=32 => ends::<16>(self, other),
            _ => **self == *other,
        }
    }
}

impl From<&[u8]> for Key {
    fn from(key: &[u8]) -> Key {
        let mut short = [0; SHORT];
        match short.get_mut(..key.len()) {
            Some(place) => {
                place.copy_from_slice(key);
                Key::Short(key.len() as u8, short)
            }
            None => Key::Long(Box::from(key)),
        }
    }
}

impl Deref for Key {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Key::Short(len, bytes) => &bytes[..usize::from(*len)],
            Key::Long(bytes) => bytes,
        }
    }
}

#[cfg(test)]
mod tests;
