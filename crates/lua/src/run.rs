//! The loop over operations.

use crate::code::{Capture, Closure, Op, Want};
use crate::library;
use crate::value::Value;
use crate::vm::{Fault, Slot, Vm};
use alloc::rc::Rc;

impl Vm<'_> {
    /// Runs until no more than `depth` callers wait.
    pub(crate) fn run_above(&mut self, depth: usize) -> Result<(), Fault> {
        while self.callers.len() > depth {
            if self.steps == 0 {
                return Err(self.exhausted());
            }
            self.steps -= 1;
            self.room(0)?;
            let op = self.frame.op();
            self.frame.pc += 1;
            self.step(op).map_err(|fault| self.thrown(fault))?;
        }
        Ok(())
    }

    pub(crate) fn pop(&mut self) -> Value {
        self.operands.pop().expect("an operand")
    }

    fn constant(&self, nth: u32) -> &Value {
        &self.frame.closure.proto.constants[nth as usize]
    }

    fn step(&mut self, op: Op) -> Result<(), Fault> {
        let value = match op {
            Op::Nil => Value::Nil,
            Op::Bool(value) => Value::Bool(value),
            Op::Const(nth) => self.constant(nth).clone(),
            Op::Local(at) => self.local(at),
            Op::Upvalue(at) => self.frame.closure.upvalues[usize::from(at)].inside.borrow().clone(),
            Op::Global(nth) => {
                let name = self.constant(nth).clone();
                match self.globals.get(&name) {
                    Value::Nil => self.index(&Value::Table(self.globals.clone()), &name)?,
                    found => found,
                }
            }
            Op::Table => Value::Table(self.heap.table()),
            Op::Field(nth) => {
                let (table, name) = (self.pop(), self.constant(nth).clone());
                self.index(&table, &name)?
            }
            Op::Index => {
                let (key, table) = (self.pop(), self.pop());
                self.index(&table, &key)?
            }
            Op::Arith(kind) => {
                let (second, first) = (self.pop(), self.pop());
                self.arith(kind, &first, &second)?
            }
            Op::Concat(count) => {
                let parts = self.operands.split_off(self.operands.len() - usize::from(count));
                self.concat(parts)?
            }
            Op::Equal(wanted) => {
                let (second, first) = (self.pop(), self.pop());
                Value::Bool(self.equal(&first, &second)? == wanted)
            }
            Op::Less | Op::LessEqual | Op::Greater | Op::GreaterEqual => {
                let (second, first) = (self.pop(), self.pop());
                Value::Bool(match op {
                    Op::Less => self.less(&first, &second)?,
                    Op::LessEqual => self.less_equal(&first, &second)?,
                    Op::Greater => self.less(&second, &first)?,
                    _ => self.less_equal(&second, &first)?,
                })
            }
            Op::Not => Value::Bool(!self.pop().is_true()),
            Op::Negate => {
                let value = self.pop();
                self.negate(&value)?
            }
            Op::Length => {
                let value = self.pop();
                self.length(&value)?
            }
            Op::Closure(nth) => self.closure(nth)?,
            op => return self.act(op),
        };
        self.operands.push(value);
        Ok(())
    }

    /// Operations that do something else than to put one value on the stack.
    fn act(&mut self, op: Op) -> Result<(), Fault> {
        match op {
            Op::Pop(count) => self.operands.truncate(self.operands.len() - usize::from(count)),
            Op::SetLocal(at) => {
                let value = self.pop();
                self.set_local(at, value);
            }
            Op::Declare(count) => {
                let from = self.operands.len() - usize::from(count);
                self.locals.extend(self.operands.drain(from..).map(Slot::Own));
            }
            Op::Forget(from) => self.locals.truncate(self.frame.locals + usize::from(from)),
            Op::SetUpvalue(at) => {
                let value = self.pop();
                let old = self.frame.closure.upvalues[usize::from(at)].inside.replace(value);
                drop(old);
            }
            Op::SetGlobal(nth) => {
                let (value, name) = (self.pop(), self.constant(nth).clone());
                self.set_index(&Value::Table(self.globals.clone()), &name, value)?;
            }
            Op::Jump(to) => self.frame.pc = to as usize,
            Op::JumpUnless(to) => {
                if !self.pop().is_true() {
                    self.frame.pc = to as usize;
                }
            }
            Op::And(to) | Op::Or(to) => {
                let decided =
                    self.operands.last().is_some_and(Value::is_true) == matches!(op, Op::Or(_));
                if decided {
                    self.frame.pc = to as usize;
                } else {
                    self.operands.pop();
                }
            }
            Op::Call(count, more, want) => {
                let count = self.count(count, more);
                self.enter(count, want)?;
            }
            Op::Return(count, more) => {
                let count = self.count(count, more);
                self.return_last(count);
            }
            Op::Varargs(want) => self.leave(self.frame.varargs.clone(), want),
            op => return self.place_in(op),
        }
        Ok(())
    }

    /// Operations on tables that lie on the stack.
    fn place_in(&mut self, op: Op) -> Result<(), Fault> {
        match op {
            Op::Method(nth) => {
                let (object, name) = (self.pop(), self.constant(nth).clone());
                let method = self.index(&object, &name)?;
                self.operands.extend([method, object]);
            }
            Op::Store(under) => {
                let value = self.pop();
                let key = self.operands.len() - 1 - usize::from(under);
                let (table, key) = (self.operands[key - 1].clone(), self.operands[key].clone());
                self.set_index(&table, &key, value)?;
            }
            Op::Put => {
                let (value, key) = (self.pop(), self.pop());
                let table = self.operands.last().cloned().expect("the table");
                self.set_index(&table, &key, value)?;
            }
            Op::Append(count, more, before) => {
                let count = self.count(count, more);
                let values = self.operands.split_off(self.operands.len() - count);
                let Some(Value::Table(table)) = self.operands.last() else {
                    unreachable!("the table")
                };
                let table = table.clone();
                if table.len() != before as usize {
                    self.toll(3 * count, 64 * count)?;
                } else if table.is_sparse() {
                    self.toll(count, 0)?;
                }
                table.fill(before as usize, values, self.edition);
            }
            op => return self.repeat(op),
        }
        Ok(())
    }

    /// How many operands are meant, all results of the last call included if so said.
    fn count(&self, count: u16, more: bool) -> usize {
        usize::from(count) + if more { self.many } else { 0 }
    }

    /// The operations of `for`.
    fn repeat(&mut self, op: Op) -> Result<(), Fault> {
        match op {
            Op::ForPrepare(at) => {
                for (i, what) in ["initial value", "limit", "step"].into_iter().enumerate() {
                    let place = at + i as u16;
                    let number = self.number(&self.local(place))?;
                    let number = number
                        .ok_or_else(|| Fault::Text(format!("'for' {what} must be a number")))?;
                    self.set_local(place, Value::Number(number));
                }
            }
            Op::ForTest(at, to) => {
                let [index, limit, step] =
                    [0, 1, 2].map(|i| self.local(at + i).to_number().expect("prepared"));
                let goes_on = if step > 0.0 { index <= limit } else { limit <= index };
                if goes_on {
                    self.operands.push(Value::Number(index));
                } else {
                    self.frame.pc = to as usize;
                }
            }
            Op::ForStep(at, to) => {
                let [index, step] =
                    [0, 2].map(|i| self.local(at + i).to_number().expect("prepared"));
                self.set_local(at, Value::Number(index + step));
                self.frame.pc = to as usize;
            }
            Op::ForCall(at, want) => self.iterate(at, want)?,
            Op::ForCheck(at, want, to) => {
                let first = self.operands.len() - usize::from(want);
                let control = self.operands[first].clone();
                if control.is_nil() {
                    self.operands.truncate(first);
                    self.frame.pc = to as usize;
                } else {
                    self.set_local(at + 2, control);
                }
            }
            op => unreachable!("{op:?} is done elsewhere"),
        }
        Ok(())
    }

    /// Asks an iterator for what comes next; `next` itself without a call.
    fn iterate(&mut self, at: u16, want: Want) -> Result<(), Fault> {
        let [function, state, control] = [0, 1, 2].map(|i| self.local(at + i));
        if let (Value::Native(family, nth), Value::Table(table)) = (&function, &state)
            && library::is_next(*family, *nth)
        {
            let (key, value) = self.next(table, &control)?.unwrap_or((Value::Nil, Value::Nil));
            self.leave(vec![key, value], want);
            return Ok(());
        }
        self.operands.extend([function, state, control]);
        self.enter(2, want)
    }

    fn closure(&mut self, nth: u32) -> Result<Value, Fault> {
        let proto = Rc::clone(&self.frame.closure.proto.functions[nth as usize]);
        self.toll(proto.captures.len() / 2, 0)?;
        let capture = |capture: &Capture| match capture {
            Capture::Upvalue(at) => Rc::clone(&self.frame.closure.upvalues[usize::from(*at)]),
            Capture::Local(at) => {
                let slot = &mut self.locals[self.frame.locals + usize::from(*at)];
                if let Slot::Own(value) = slot {
                    let value = core::mem::replace(value, Value::Nil);
                    *slot = Slot::Shared(self.heap.node(value));
                }
                let Slot::Shared(shared) = slot else { unreachable!("just made") };
                Rc::clone(shared)
            }
        };
        let upvalues = proto.captures.iter().map(capture).collect();
        Ok(Value::Function(Rc::new(Closure::new(&self.heap, proto, upvalues))))
    }

    fn local(&self, at: u16) -> Value {
        match &self.locals[self.frame.locals + usize::from(at)] {
            Slot::Own(value) => value.clone(),
            Slot::Shared(shared) => shared.inside.borrow().clone(),
        }
    }

    fn set_local(&mut self, at: u16, value: Value) {
        let at = self.frame.locals + usize::from(at);
        let old = match &mut self.locals[at] {
            Slot::Own(own) => core::mem::replace(own, value),
            Slot::Shared(shared) => shared.inside.replace(value),
        };
        drop(old);
    }
}
