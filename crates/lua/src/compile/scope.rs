//! Which variable a name means.

use super::Compiler;
use crate::code::{Capture, Named, Op, Proto};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;

/// As in Lua 5.1.
const LOCALS: usize = 200;
const UPVALUES: usize = 60;

/// A function being compiled.
#[derive(Debug, Default)]
pub(super) struct Function {
    pub(super) proto: Proto,
    /// Constants that are strings.
    pub(super) texts: BTreeMap<Vec<u8>, u32>,
    /// The variables in scope, in the order of their places.
    pub(super) locals: Vec<Rc<str>>,
    pub(super) upvalues: Vec<Rc<str>>,
    pub(super) loops: Vec<Loop>,
    /// The last place that something jumps to: operations before and behind it are not one.
    pub(super) target: usize,
}

/// A loop being compiled.
#[derive(Debug, Default)]
pub(super) struct Loop {
    /// How many variables there are around it.
    pub(super) locals: usize,
    pub(super) breaks: Vec<usize>,
}

impl Function {
    /// Notes what errors call an operand.
    pub(super) fn call(&mut self, at: usize, operand: u8, named: Named) {
        if let Some(named) = named {
            self.proto.names.insert((at as u32, operand), named);
        }
    }
}

/// Where a variable is.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Place {
    Local(u16),
    Upvalue(u16),
    Global,
}

impl Compiler<'_> {
    /// Makes a variable of what is on the stack.
    pub(super) fn declare(&mut self, name: Rc<str>) -> Result<(), String> {
        self.emit(Op::Declare(1));
        self.declared(name)
    }

    /// A variable whose value is in its place already.
    pub(super) fn declared(&mut self, name: Rc<str>) -> Result<(), String> {
        if self.function().locals.len() == LOCALS {
            return Err(self.wrong(&format!("function has more than {LOCALS} local variables")));
        }
        self.function().locals.push(name);
        Ok(())
    }

    /// Ends the scope of the variables from `from` on.
    pub(super) fn forget(&mut self, from: usize) {
        if self.function().locals.len() > from {
            self.function().locals.truncate(from);
            self.emit(Op::Forget(from as u16));
        }
    }

    pub(super) fn resolve(&mut self, name: &str) -> Result<Place, String> {
        self.resolve_in(self.functions.len() - 1, name)
    }

    fn resolve_in(&mut self, nth: usize, name: &str) -> Result<Place, String> {
        let known = self.functions[nth].locals.len() + self.functions[nth].upvalues.len();
        let is_dear = self.edition >= stdx::Edition::Eleventh;
        self.pay(known * (1 + name.len() / 64) / 16 + usize::from(is_dear) * (1 + known / 16), 0)?;
        let function = &self.functions[nth];
        if let Some(local) = function.locals.iter().rposition(|local| &**local == name) {
            return Ok(Place::Local(local as u16));
        }
        if let Some(upvalue) = function.upvalues.iter().position(|upvalue| &**upvalue == name) {
            return Ok(Place::Upvalue(upvalue as u16));
        }
        if nth == 0 {
            return Ok(Place::Global);
        }
        // One function lies in another at most as often as there are levels.
        let capture = match self.resolve_in(nth - 1, name)? {
            Place::Global => return Ok(Place::Global),
            Place::Local(local) => Capture::Local(local),
            Place::Upvalue(upvalue) => Capture::Upvalue(upvalue),
        };
        if self.functions[nth].upvalues.len() == UPVALUES {
            return Err(self.wrong(&format!("function has more than {UPVALUES} upvalues")));
        }
        self.pay(1 + name.len() / 16, name.len())?;
        let function = &mut self.functions[nth];
        function.upvalues.push(name.into());
        function.proto.captures.push(capture);
        Ok(Place::Upvalue(function.upvalues.len() as u16 - 1))
    }
}
