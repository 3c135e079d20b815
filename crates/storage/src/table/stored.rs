//! An entry on its way from the engine. To make the trees of a large collection takes longer than followers wait for a
//! leader, so that is done on the engine's thread, which knows no type of entry.

use core::any::Any;
use core::fmt;
use std::sync::Arc;
use wire::Wire;

/// What stands under a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stored {
    /// As it was written.
    Encoded(Vec<u8>),
    /// What a [`Build`] has made of that.
    Built(Built),
}

/// An entry but for its last touch: a whole one may hold what cannot leave a thread.
#[derive(Clone)]
pub struct Built(Arc<dyn Fn() -> Box<dyn Any> + Send + Sync>);

/// Chooses the entries that the engine decodes, and does so.
#[derive(Clone, Copy)]
pub struct Build(pub fn(Vec<u8>) -> Stored);

impl Build {
    /// All stay as they were written.
    pub const NOTHING: Build = Build(Stored::Encoded);
}

impl Stored {
    /// `finish` runs where the entry is used, and takes no time.
    pub fn built<E: 'static>(finish: impl Fn() -> E + Send + Sync + 'static) -> Stored {
        Stored::Built(Built(Arc::new(move || Box::new(finish()))))
    }

    /// The entry. Panics if one of another type was written.
    pub fn into_entry<E: Wire + 'static>(self) -> E {
        match self {
            Stored::Encoded(bytes) => {
                wire::decode_all(&bytes).expect("the engine checked that it is what was written")
            }
            Stored::Built(Built(finish)) => *finish().downcast().expect("built as asked"),
        }
    }
}

/// It equals only itself.
impl PartialEq for Built {
    fn eq(&self, other: &Built) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Built {}

impl fmt::Debug for Built {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}

/// All are alike, since none changes what is loaded; and an address would differ from run to run.
impl PartialEq for Build {
    fn eq(&self, _: &Build) -> bool {
        true
    }
}

impl Eq for Build {}

impl fmt::Debug for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Build")
    }
}
