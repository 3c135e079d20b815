//! One script's machine: its stacks, its limits, and how functions call each other.

use crate::cache::Cache;
use crate::code::{ALL, Closure, Op, Want};
use crate::compile::compile;
use crate::heap::{Heap, Node};
use crate::library;
use crate::table::Table;
use crate::value::Value;
use alloc::rc::Rc;
use core::fmt;
use stdx::Edition;

/// How many functions may be under way, as in Lua 5.1.
const CALLS: usize = 20_000;
/// How many values they may hold together.
const VALUES: usize = 1_000_000;
/// How many of them may be called by a library: by `pcall`, `sort`, `gsub` or a metatable.
const NESTED: usize = 100;

/// What a script may use.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Operations, and for libraries the length of what they go through.
    pub steps: u64,
    /// Bytes of strings and tables at once.
    pub bytes: usize,
    /// What is counted. In the first, some work and compiled code are free and `next` sees the sign of a NaN, as
    /// scripts in older logs expect.
    pub edition: Edition,
}

/// Functions that the embedder adds.
pub trait Host {
    /// Calls the function of this number ([`Value::Host`]).
    fn call(&mut self, heap: &Heap, function: u8, args: &[Value]) -> Result<Vec<Value>, Fault>;
}

/// Why a function does not return.
#[derive(Clone, Debug)]
pub enum Fault {
    /// An error with this value.
    Thrown(Value),
    /// An error with this text, to which the place is added.
    Text(String),
    /// An argument (the first is 1) is not what the function takes.
    Argument(usize, String),
    /// The script has used up what it may: nothing in it can catch that.
    Spent(&'static str),
}

/// How a script failed.
#[derive(Clone, Debug)]
pub enum Failure {
    /// It is no script: what is wrong, and where.
    Syntax(String),
    /// An error that nothing caught, and the line where it came about.
    Error(Value, u32),
    /// It has used up what it may.
    Spent(&'static str, u32),
}

/// A function under way.
#[derive(Debug)]
pub(crate) struct Frame {
    pub(crate) closure: Rc<Closure>,
    pub(crate) pc: usize,
    /// Where its variables begin.
    pub(crate) locals: usize,
    pub(crate) varargs: Vec<Value>,
    pub(crate) want: Want,
}

/// A variable.
#[derive(Clone)]
pub(crate) enum Slot {
    /// Of one function alone.
    Own(Value),
    /// Used by functions that were made within its scope.
    Shared(Rc<Node<Value>>),
}

/// Runs scripts, whose globals it keeps.
pub struct Vm<'h> {
    pub(crate) heap: Heap,
    pub(crate) host: &'h mut dyn Host,
    cache: &'h Cache,
    pub(crate) globals: Table,
    /// The string library, which strings have as their methods.
    pub(crate) strings: Table,
    pub(crate) frame: Frame,
    pub(crate) callers: Vec<Frame>,
    pub(crate) operands: Vec<Value>,
    pub(crate) locals: Vec<Slot>,
    /// How many results the last operation left that leaves all.
    pub(crate) many: usize,
    pub(crate) steps: u64,
    pub(crate) edition: Edition,
    nested: usize,
    /// How many values are held as `...`.
    held: usize,
    chunk: String,
    /// The state of `math.random`.
    pub(crate) random: u64,
}

impl fmt::Debug for Vm<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Vm({:?}, {} steps left)", self.heap, self.steps)
    }
}

impl Drop for Vm<'_> {
    fn drop(&mut self) {
        self.heap.end();
    }
}

impl<'h> Vm<'h> {
    /// A machine with the libraries as its globals.
    pub fn new(host: &'h mut dyn Host, limits: Limits, cache: &'h Cache) -> Vm<'h> {
        let heap = Heap::new(limits.bytes);
        let (globals, strings) = cache.globals(&heap);
        let closure = Rc::new(Closure::new(&heap, Rc::default(), Vec::new()));
        let frame = Frame { closure, pc: 0, locals: 0, varargs: Vec::new(), want: 0 };
        let (callers, operands, locals) = (Vec::new(), Vec::new(), Vec::new());
        let (many, nested, held, chunk) = (0, 0, 0, String::new());
        let Limits { steps, edition, .. } = limits;
        Vm {
            heap,
            host,
            cache,
            globals,
            strings,
            frame,
            callers,
            operands,
            locals,
            many,
            steps,
            edition,
            nested,
            held,
            chunk,
            random: 0,
        }
    }

    /// Where values come from.
    pub fn heap(&self) -> &Heap {
        &self.heap
    }

    /// The table of globals.
    pub fn globals(&self) -> &Table {
        &self.globals
    }

    /// From now on `math.random` draws what follows from this seed: the same on every machine.
    pub fn seed(&mut self, seed: u64) {
        library::math::seed(self, seed.cast_signed());
    }

    /// How many steps are left.
    pub fn steps(&self) -> u64 {
        self.steps
    }

    /// Runs a script, which errors call `chunk`; its first result.
    pub fn run(&mut self, chunk: &str, source: &[u8]) -> Result<Value, Failure> {
        let kept = self.load_kept(source);
        self.run_code(kept, chunk, source)
    }

    /// The same, with code that was `kept` or else its own.
    pub(crate) fn run_code(
        &mut self,
        kept: Option<Value>,
        chunk: &str,
        source: &[u8],
    ) -> Result<Value, Failure> {
        self.chunk = chunk.into();
        let function =
            kept.map_or_else(|| self.load(chunk, source), Ok).map_err(|fault| match fault {
                Fault::Text(text) => Failure::Syntax(text),
                _ => Failure::Spent("the script is too long", 0),
            })?;
        self.run_function(&function, Vec::new())
    }

    /// Runs a function that a script has made; its first result.
    pub fn run_function(&mut self, function: &Value, args: Vec<Value>) -> Result<Value, Failure> {
        match self.call(function, args) {
            Ok(results) => Ok(results.into_iter().next().unwrap_or(Value::Nil)),
            Err(Fault::Spent(what)) => Err(Failure::Spent(what, self.line())),
            Err(Fault::Thrown(value)) => Err(Failure::Error(value, self.line())),
            Err(Fault::Text(text) | Fault::Argument(_, text)) => {
                Err(Failure::Error(self.heap.string(text), self.line()))
            }
        }
    }

    /// As [`Vm::load`] and at its price, through the cache; `None` leaves it to that, which says what is wrong. The
    /// code counts until the machine ends. Before the ninth edition a library's was freed before its function ran.
    fn load_kept(&mut self, source: &[u8]) -> Option<Value> {
        let steps = self.steps.checked_sub(source.len() as u64);
        let steps = steps.filter(|left| *left > 0 && self.edition >= Edition::Ninth)?;
        let code = self
            .cache
            .code(source, steps, self.edition)
            .filter(|code| self.heap.has_room(code.bytes))?;
        self.steps = steps - code.steps;
        self.heap.charge(code.bytes);
        Some(Value::Function(Rc::new(Closure::new(&self.heap, code.proto, Vec::new()))))
    }

    /// Makes a function of a script.
    pub(crate) fn load(&mut self, chunk: &str, source: &[u8]) -> Result<Value, Fault> {
        self.spend(source.len())?;
        let proto = match compile(&self.heap, chunk, source, &mut self.steps, self.edition) {
            Err(_) if self.edition.is_strict() && self.steps == 0 => return Err(self.exhausted()),
            proto => proto.map_err(Fault::Text)?,
        };
        Ok(Value::Function(Rc::new(Closure::new(&self.heap, proto, Vec::new()))))
    }

    // Calls.

    /// Where the innermost function written in Lua is.
    pub(crate) fn line(&self) -> u32 {
        line_of(&self.frame)
    }

    /// The place to name in an error: of the function under way, or so many calls further out.
    pub(crate) fn place(&self, outwards: usize) -> String {
        let frame = match outwards {
            0 => Some(&self.frame),
            _ => self.callers.len().checked_sub(outwards).and_then(|nth| self.callers.get(nth)),
        };
        // The outermost one is the machine itself, which has no code.
        let frame = frame.filter(|frame| !frame.closure.proto.code.is_empty());
        frame.map_or(String::new(), |frame| format!("{}:{}: ", self.chunk, line_of(frame)))
    }

    /// Calls a function for a library and waits for its results.
    pub(crate) fn call(&mut self, function: &Value, args: Vec<Value>) -> Result<Vec<Value>, Fault> {
        if self.nested == NESTED {
            return Err(Fault::Text("stack overflow".into()));
        }
        if !matches!(function, Value::Function(_) | Value::Native(..) | Value::Host(_))
            && self.meta(function, "__call").is_nil()
        {
            return Err(Fault::Text(format!("attempt to call a {} value", function.kind())));
        }
        self.toll(args.len() / 8, 0)?;
        self.nested += 1;
        let depth = self.callers.len();
        let count = args.len();
        self.operands.push(function.clone());
        self.operands.extend(args);
        let called = self.enter(count, ALL).and_then(|()| self.run_above(depth));
        self.nested -= 1;
        called?;
        Ok(self.operands.split_off(self.operands.len() - self.many))
    }

    /// As [`Vm::call`]; an error that can be caught is a value, and nothing is left of what it broke off.
    pub(crate) fn protected(
        &mut self,
        function: &Value,
        args: Vec<Value>,
    ) -> Result<Result<Vec<Value>, Value>, Fault> {
        let (callers, operands, locals) =
            (self.callers.len(), self.operands.len(), self.locals.len());
        let (nested, held) = (self.nested, self.held);
        let value = match self.call(function, args) {
            Ok(results) => return Ok(Ok(results)),
            Err(Fault::Thrown(value)) => value,
            Err(fault) => match self.unplaced(fault) {
                Fault::Thrown(value) => value,
                fault => return Err(fault),
            },
        };
        if let Value::String(text) = &value {
            self.read(text.len())?; // Whoever threw it has put it together.
        }
        if self.callers.len() > callers {
            self.callers.truncate(callers + 1);
            self.frame = self.callers.pop().expect("who called");
        }
        (self.nested, self.held) = (nested, held);
        self.operands.truncate(operands);
        self.locals.truncate(locals);
        Ok(Err(value))
    }

    /// The error of a library that no line of a script called.
    pub(crate) fn unplaced(&self, fault: Fault) -> Fault {
        match fault {
            Fault::Text(text) => Fault::Thrown(self.heap.string(text)),
            fault => fault,
        }
    }

    /// An error as a value, with the line that caused it.
    pub(crate) fn thrown(&self, fault: Fault) -> Fault {
        match fault {
            Fault::Text(text) => Fault::Thrown(self.heap.string(self.place(0) + &text)),
            fault => fault,
        }
    }

    /// Calls what lies below the last `count` operands. A function written in Lua is under way then; the results of
    /// any other are on the stack.
    pub(crate) fn enter(&mut self, count: usize, want: Want) -> Result<(), Fault> {
        let at = self.operands.len() - count - 1;
        match &self.operands[at] {
            Value::Function(closure) => {
                let closure = Rc::clone(closure);
                self.enter_closure(closure, count, want)
            }
            Value::Native(family, nth) => {
                let (name, run) = library::native(*family, *nth);
                let args = self.operands.split_off(at + 1);
                self.operands.pop();
                let results = run(self, args).map_err(|fault| self.bad_argument(name, fault))?;
                self.leave(results, want);
                Ok(())
            }
            Value::Host(nth) => {
                let nth = *nth;
                let args = self.operands.split_off(at + 1);
                self.operands.pop();
                self.spend(100)?;
                args.iter().try_for_each(|it| self.spell(it))?;
                let before = self.heap.live();
                let results = self.host.call(&self.heap, nth, &args)?;
                self.spend(self.heap.live().saturating_sub(before) / 16)?;
                self.leave(results, want);
                Ok(())
            }
            other => {
                let callable = self.meta(other, "__call");
                if !matches!(callable, Value::Function(_) | Value::Native(..) | Value::Host(_)) {
                    return Err(self.cannot("call", 0, other));
                }
                self.operands.insert(at, callable);
                self.enter(count + 1, want)
            }
        }
    }

    /// Of a method, the object is not counted.
    fn bad_argument(&self, name: &str, fault: Fault) -> Fault {
        let Fault::Argument(nth, text) = fault else { return fault };
        let method = self.named(0).is_some_and(|(kind, _)| *kind == "method");
        match nth.wrapping_sub(usize::from(method)) {
            0 => Fault::Text(format!("calling '{name}' on bad self ({text})")),
            nth => Fault::Text(format!("bad argument #{nth} to '{name}' ({text})")),
        }
    }

    fn enter_closure(
        &mut self,
        closure: Rc<Closure>,
        count: usize,
        want: Want,
    ) -> Result<(), Fault> {
        let values = self.operands.len() + self.locals.len() + self.held;
        if self.callers.len() == CALLS || values > VALUES {
            return Err(Fault::Text("stack overflow".into()));
        }
        let parameters = usize::from(closure.proto.parameters);
        self.toll(parameters / 8, 0)?;
        let from = self.operands.len() - count;
        let mut varargs = Vec::new();
        if count > parameters {
            let rest = self.operands.split_off(from + parameters);
            if closure.proto.varargs {
                self.held += rest.len();
                varargs = rest;
            }
        }
        let locals = self.locals.len();
        self.locals.extend(self.operands.drain(from..).map(Slot::Own));
        self.locals.resize_with(locals + parameters, || Slot::Own(Value::Nil));
        self.operands.pop();
        let frame = Frame { closure, pc: 0, locals, varargs, want };
        self.callers.push(core::mem::replace(&mut self.frame, frame));
        Ok(())
    }

    /// Ends the function under way; its results are the last `count` operands.
    pub(crate) fn return_last(&mut self, count: usize) {
        let caller = self.callers.pop().expect("somebody called");
        let frame = core::mem::replace(&mut self.frame, caller);
        self.locals.truncate(frame.locals);
        self.held -= frame.varargs.len();
        self.adjust(count, frame.want);
    }

    /// Puts results on the stack.
    pub(crate) fn leave(&mut self, results: Vec<Value>, want: Want) {
        let count = results.len();
        self.operands.extend(results);
        self.adjust(count, want);
    }

    fn adjust(&mut self, count: usize, want: Want) {
        self.steps = self.steps.saturating_sub(count as u64 / 8);
        if want == ALL {
            self.many = count;
            return;
        }
        if self.edition >= Edition::Eleventh {
            self.steps = self.steps.saturating_sub(u64::from(want) / 8);
        }
        let base = self.operands.len() - count;
        self.operands.resize(base + usize::from(want), Value::Nil);
    }
}

/// What is wrong with a text that is no script.
pub fn check(chunk: &str, source: &[u8], mut limits: Limits) -> Result<(), String> {
    let heap = Heap::new(limits.bytes);
    compile(&heap, chunk, source, &mut limits.steps, limits.edition).map(|_| ())
}

fn line_of(frame: &Frame) -> u32 {
    let at = frame.pc.saturating_sub(1);
    frame.closure.proto.lines.get(at).copied().unwrap_or(0)
}

impl Frame {
    /// The next operation.
    pub(crate) fn op(&self) -> Op {
        self.closure.proto.code[self.pc]
    }
}
