//! A consistency model's object is a tiny executable specification.

use crate::Values;
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

/// A key or a value of a history. Not [`stdx::Bytes`], which stays on its thread: a history is recorded by many.
pub type Bytes = Arc<[u8]>;

/// What an operation touches.
pub type Key = Bytes;

/// What an object does, one operation at a time.
pub trait Model {
    /// What can be asked of it.
    type Op: Clone + Eq + Debug;
    /// What it answers.
    type Result: Clone + Eq + Debug;
    /// What it remembers.
    type State: Clone + Eq + Hash;

    /// Before the first operation.
    fn initial(&self) -> Self::State;

    /// The state after `op` answered `result` in `state`; `None` if it cannot have answered so. Without a
    /// result (the outcome is unknown) every answer will do.
    fn step(
        &self,
        state: &Self::State,
        op: &Self::Op,
        result: Option<&Self::Result>,
    ) -> Option<Self::State>;

    /// Whether `op` changes no state ever.
    fn is_read(&self, op: &Self::Op) -> bool;

    /// Whether `op`, if it is answered, comes before what its process calls after it, although that may not wait for
    /// the answer. Of calls at the same time the history has the order. Only judged among those with a common key.
    fn is_pipelined(&self, op: &Self::Op) -> bool {
        let _ = op;
        false
    }

    /// The keys `op` touches; operations without a common key, also by way of others, are judged apart. No
    /// key at all stands for one object.
    fn keys(&self, op: &Self::Op) -> Vec<Key> {
        let _ = op;
        Vec::new()
    }

    /// Whether `writer` only overwrites, and the answer `result` of `op` is the same whether or not `writer`
    /// ever happened, as long as nobody answers with what it wrote. If no remaining operation can tell, a
    /// shrinker may leave `writer` out. An operation that cannot tell even of itself is a blind write, and must
    /// not be able to tell of any other.
    fn cannot_tell(&self, writer: &Self::Op, op: &Self::Op, result: Option<&Self::Result>) -> bool {
        let _ = (writer, op, result);
        false
    }

    /// What `op` shows and writes, if the model can say so of all operations; without a `result` it shows nothing.
    /// With [`Model::held`] it saves the search from most dead ends.
    fn values(&self, op: &Self::Op, result: Option<&Self::Result>) -> Option<Values> {
        let _ = (op, result);
        None
    }

    /// The values held in a state, as [`Values`] names them.
    fn held(&self, state: &Self::State) -> Vec<u64> {
        let _ = state;
        Vec::new()
    }
}
