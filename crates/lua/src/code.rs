//! What a script is compiled to: operations on a stack of operands, and variables beside it.

use crate::heap::{Heap, Node, Weight};
use crate::value::Value;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use core::fmt;

/// How many results a call is to leave; `ALL` leaves them all, counted.
pub(crate) type Want = u16;
pub(crate) const ALL: Want = Want::MAX;

/// One operation. What it takes from the stack, and what it puts there, is said as `taken -> put`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Op {
    /// `-> nil`
    Nil,
    /// `-> bool`
    Bool(bool),
    /// `-> constant`
    Const(u32),
    /// `a -> `
    Pop(u16),
    /// `-> variable`
    Local(u16),
    /// `a ->`: into a variable.
    SetLocal(u16),
    /// `a b c ->`: so many new variables.
    Declare(u16),
    /// Variables from this one on are no more.
    Forget(u16),
    /// `-> variable` of a function around this one.
    Upvalue(u16),
    /// `a ->`
    SetUpvalue(u16),
    /// `-> global`
    Global(u32),
    /// `a ->`
    SetGlobal(u32),
    /// `table key -> value`
    Index,
    /// `table -> value`
    Field(u32),
    /// `object -> function object`
    Method(u32),
    /// `value ->`, into the table and key that lie so many operands below it, and stay.
    Store(u16),
    /// `-> table`
    Table,
    /// `table key value -> table`
    Put,
    /// `table a b c -> table`, with all results of the last call if so said; behind so many places.
    Append(u16, bool, u32),
    /// `a b -> c`
    Arith(Arith),
    /// `a b c -> abc`
    Concat(u16),
    /// `a b -> bool`
    Equal(bool),
    /// `a b -> bool`: a < b.
    Less,
    /// `a b -> bool`: a <= b.
    LessEqual,
    /// `a b -> bool`: a > b.
    Greater,
    /// `a b -> bool`: a >= b.
    GreaterEqual,
    /// `a -> b`
    Negate,
    /// `a -> b`
    Not,
    /// `a -> b`
    Length,
    /// Goes on there.
    Jump(u32),
    /// `a ->`
    JumpUnless(u32),
    /// `a -> a` and goes there if it is false, else `a ->`.
    And(u32),
    /// `a -> a` and goes there if it is true, else `a ->`.
    Or(u32),
    /// `function a b c -> results`, with all results of the last call as further arguments if so said.
    Call(u16, bool, Want),
    /// `a b c ->`
    Return(u16, bool),
    /// `-> arguments`
    Varargs(Want),
    /// `-> function`
    Closure(u32),
    /// Makes numbers of `start limit step`, the variables from this one on.
    ForPrepare(u16),
    /// `-> index`, or goes there: the loop over numbers whose variables these are.
    ForTest(u16, u32),
    /// The next index, and goes there.
    ForStep(u16, u32),
    /// `-> results`: calls the iterator whose variables these are.
    ForCall(u16, Want),
    /// `a b c -> a b c`, or ` ->` and goes there if a is nil: there is nothing more.
    ForCheck(u16, Want, u32),
}

/// Arithmetic.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Arith {
    Add,
    Sub,
    Mul,
    Div,
    Mod,
    Pow,
}

/// How a script calls a value: `local 'x'`.
pub(crate) type Named = Option<(&'static str, Rc<str>)>;

/// A function without the variables around it.
#[derive(Debug, Default)]
pub(crate) struct Proto {
    pub(crate) code: Vec<Op>,
    pub(crate) lines: Vec<u32>,
    pub(crate) constants: Vec<Value>,
    pub(crate) functions: Vec<Rc<Proto>>,
    /// Which variables around it it uses.
    pub(crate) captures: Vec<Capture>,
    pub(crate) parameters: u16,
    pub(crate) varargs: bool,
    /// What errors call the operands of an operation, 0 being the last one.
    pub(crate) names: BTreeMap<(u32, u8), (&'static str, Rc<str>)>,
    /// What all this takes, about.
    pub(crate) weight: Option<Weight>,
}

/// A variable around a function.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Capture {
    /// Of the function right around it.
    Local(u16),
    /// Of one further out.
    Upvalue(u16),
}

/// A function.
pub struct Closure {
    pub(crate) id: u64,
    _weight: Weight,
    pub(crate) proto: Rc<Proto>,
    pub(crate) upvalues: Vec<Rc<Node<Value>>>,
}

impl Closure {
    pub(crate) fn new(heap: &Heap, proto: Rc<Proto>, upvalues: Vec<Rc<Node<Value>>>) -> Closure {
        let weight = Weight::new(heap, 64 + 8 * upvalues.len());
        Closure { id: heap.id(), proto, upvalues, _weight: weight }
    }
}

impl fmt::Debug for Closure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "function {}", self.id)
    }
}
