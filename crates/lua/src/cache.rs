//! What one script leaves to the next: the libraries, which are frozen, and compiled code. Without it, a short script
//! spends most of its time on the former and a long one on the latter.
//!
//! Invariant: no script can tell what is kept. Both live in heaps of their own and never change; each script is charged
//! what it would have cost to make them, in steps, bytes and ids. Replicas may therefore keep different things.

use crate::code::Proto;
use crate::compile::compile;
use crate::heap::Heap;
use crate::library;
use crate::table::Table;
use crate::value::Value;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use core::cell::{OnceCell, RefCell};
use core::fmt;
use stdx::Edition;

/// Bytes of texts and their code as a script is charged them, up to twice as many in fact; the oldest go first.
pub(crate) const KEPT: usize = 16 << 20;
/// A longer text is compiled each time: its code might be half of all that is kept. **To change this or [`HARDEST`]
/// takes a new edition**, since code that is not kept may be freed sooner.
pub(crate) const LONGEST: usize = 128 << 10;
/// So is one that takes so many steps to compile. It is begun twice, and paid for once.
const HARDEST: u64 = 1 << 20;
/// What an entry takes beside its text and its code.
const EACH: usize = 512;

/// Libraries and compiled code, for any number of [`Vm`](crate::Vm)s. Its clones are the same cache.
#[derive(Clone, Default)]
pub struct Cache(Rc<Shared>);

#[derive(Default)]
struct Shared {
    libraries: OnceCell<Libraries>,
    compiled: RefCell<Compiled>,
}

struct Libraries {
    heap: Heap,
    globals: Table,
    strings: Table,
}

impl Drop for Libraries {
    fn drop(&mut self) {
        self.heap.end(); // `_G` is a cycle.
    }
}

#[derive(Default)]
struct Compiled {
    /// Whose prices these have.
    edition: Edition,
    by_text: BTreeMap<Rc<[u8]>, Code>,
    by_age: VecDeque<Rc<[u8]>>,
    bytes: usize,
}

/// A compiled script, and what it costs.
#[derive(Clone)]
pub(crate) struct Code {
    pub(crate) proto: Rc<Proto>,
    pub(crate) steps: u64,
    pub(crate) bytes: usize,
}

impl Cache {
    /// Bytes of the texts and the code that are kept, about.
    pub fn bytes(&self) -> usize {
        self.0.compiled.borrow().bytes
    }

    /// The globals of a script that has an empty `heap`, and the string library.
    pub(crate) fn globals(&self, heap: &Heap) -> (Table, Table) {
        let libraries = self.0.libraries.get_or_init(|| {
            let heap = Heap::new(usize::MAX);
            let (globals, strings) = library::globals(&heap);
            Libraries { heap, globals, strings }
        });
        let globals = libraries.globals.copy_into(heap);
        globals.set_field("_G", Value::Table(globals.clone()));
        heap.catch_up_with(&libraries.heap);
        (globals, libraries.strings.clone())
    }

    /// The code of a text, unless that is too long or too hard, no script, or takes `steps` or more to compile.
    pub(crate) fn code(&self, text: &[u8], steps: u64, edition: Edition) -> Option<Code> {
        let mut compiled = self.0.compiled.borrow_mut();
        if compiled.edition != edition {
            *compiled = Compiled { edition, ..Compiled::default() };
        }
        if let Some(code) = compiled.by_text.get(text) {
            return (code.steps < steps).then(|| code.clone());
        }
        if text.len() > LONGEST {
            return None;
        }
        let steps = steps.min(HARDEST);
        let (heap, mut left) = (Heap::new(usize::MAX), steps);
        let proto = compile(&heap, "", text, &mut left, edition).ok()?;
        let code = Code { proto, steps: steps - left, bytes: heap.live() };
        compiled.keep(text.into(), code.clone());
        Some(code)
    }
}

impl Compiled {
    fn keep(&mut self, text: Rc<[u8]>, code: Code) {
        self.bytes += EACH + text.len() + code.bytes;
        self.by_age.push_back(Rc::clone(&text));
        self.by_text.insert(text, code);
        while self.bytes > KEPT {
            let text = self.by_age.pop_front().expect("they have bytes");
            let code = self.by_text.remove(&text).expect("in both or neither");
            self.bytes -= EACH + text.len() + code.bytes;
        }
    }
}

impl fmt::Debug for Cache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Cache")
    }
}
