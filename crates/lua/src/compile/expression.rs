//! Expressions.

use super::lex::Token;
use super::scope::Place;
use super::{Compiler, Done};
use crate::code::{ALL, Arith, Named, Op, Want};
use crate::value::Value;
use alloc::rc::Rc;

/// An expression whose last operation is still open, since it depends on what becomes of it: whether it is read,
/// assigned to, or called.
#[derive(Clone, Debug)]
pub(super) enum Exp {
    /// On the stack.
    Done(Named),
    /// A variable: where, and its name.
    Variable(Place, Rc<str>),
    /// A table on the stack, and a name in it; and what the table is called.
    Field(Rc<str>, Named),
    /// A table and a key on the stack; and what the table is called.
    Index(Named),
    /// A call or `...`: the operation there leaves one result, and may leave more.
    Many(usize),
}

/// How strongly an operator binds to its left and to its right.
fn binds(word: &str) -> Option<(u8, u8)> {
    Some(match word {
        "or" => (1, 1),
        "and" => (2, 2),
        "<" | ">" | "<=" | ">=" | "~=" | "==" => (3, 3),
        ".." => (5, 4),
        "+" | "-" => (6, 6),
        "*" | "/" | "%" => (7, 7),
        "^" => (10, 9),
        _ => return None,
    })
}

const UNARY: u8 = 8;

impl Compiler<'_> {
    /// An expression, its value on the stack.
    pub(super) fn value(&mut self) -> Result<Named, String> {
        let exp = self.expression(0)?;
        self.push(exp)
    }

    /// Brings the value of an expression onto the stack; answers what errors call it.
    pub(super) fn push(&mut self, exp: Exp) -> Result<Named, String> {
        Ok(match exp {
            Exp::Done(named) => named,
            Exp::Many(_) => None,
            Exp::Variable(Place::Local(at), name) => {
                self.emit(Op::Local(at));
                Some(("local", name))
            }
            Exp::Variable(Place::Upvalue(at), name) => {
                self.emit(Op::Upvalue(at));
                Some(("upvalue", name))
            }
            Exp::Variable(Place::Global, name) => {
                let constant = self.constant(name.as_bytes())?;
                self.emit(Op::Global(constant));
                Some(("global", name))
            }
            Exp::Field(name, of) => {
                let constant = self.constant(name.as_bytes())?;
                self.emit_named(Op::Field(constant), 0, of);
                Some(("field", name))
            }
            Exp::Index(of) => {
                self.emit_named(Op::Index, 0, of);
                Some(("field", "?".into()))
            }
        })
    }

    /// Expressions with commas between; all on the stack. Answers how many, and the last one if it may be more.
    pub(super) fn values(&mut self) -> Result<(usize, Option<usize>), String> {
        let mut count = 1;
        loop {
            let exp = self.expression(0)?;
            let many = if let Exp::Many(at) = exp { Some(at) } else { None };
            self.push(exp)?;
            if !self.take(",")? {
                return Ok((count, many));
            }
            count += 1;
        }
    }

    /// Makes a call or `...` leave so many results.
    pub(super) fn want(&mut self, at: usize, wanted: Want) {
        match &mut self.function().proto.code[at] {
            Op::Call(_, _, want) | Op::Varargs(want) => *want = wanted,
            op => unreachable!("{op:?} leaves one result"),
        }
    }

    /// As [`Compiler::values`], where as many as there are are taken: how many are sure, and whether there may be
    /// more.
    pub(super) fn all_values(&mut self) -> Result<(u16, bool), String> {
        let (count, many) = self.values()?;
        if let Some(at) = many {
            self.want(at, ALL);
        }
        Ok((self.small(count - usize::from(many.is_some()), "values")?, many.is_some()))
    }

    /// An expression of operators that bind more strongly than `limit`.
    pub(super) fn expression(&mut self, limit: u8) -> Result<Exp, String> {
        self.deeper(|this| {
            let mut left = this.operand()?;
            while let Token::Word(word) = this.token
                && let Some((binds_left, binds_right)) = binds(word)
                && binds_left > limit
            {
                let first = this.push(left)?;
                this.advance()?;
                this.binary(word, first, binds_right)?;
                left = Exp::Done(None);
            }
            Ok(left)
        })
    }

    fn operand(&mut self) -> Result<Exp, String> {
        let op = match &self.token {
            Token::Word("not") => Op::Not,
            Token::Word("-") => Op::Negate,
            Token::Word("#") => Op::Length,
            _ => return self.simple(),
        };
        self.advance()?;
        let exp = self.expression(UNARY)?;
        let named = self.push(exp)?;
        self.emit_named(op, 0, named);
        Ok(Exp::Done(None))
    }

    /// The right side of an operator, and the operator.
    fn binary(&mut self, word: &'static str, first: Named, limit: u8) -> Done {
        let line = self.line;
        let jump = match word {
            "and" => Some(self.emit(Op::And(0))),
            "or" => Some(self.emit(Op::Or(0))),
            _ => None,
        };
        let exp = self.expression(limit)?;
        let second = self.push(exp)?;
        if let Some(jump) = jump {
            self.land(jump);
            return Ok(());
        }
        let function = self.function();
        if word == ".."
            && function.target != function.proto.code.len()
            && let Some(Op::Concat(count)) = function.proto.code.last_mut()
            && *count < 200
        {
            *count += 1; // `a .. b .. c` is one copy.
            let (operand, at) = (*count as u8 - 1, function.proto.code.len() - 1);
            function.call(at, operand, first);
            return Ok(());
        }
        let op = match word {
            ".." => Op::Concat(2),
            "==" => Op::Equal(true),
            "~=" => Op::Equal(false),
            "<" => Op::Less,
            "<=" => Op::LessEqual,
            ">" => Op::Greater,
            ">=" => Op::GreaterEqual,
            "+" => Op::Arith(Arith::Add),
            "-" => Op::Arith(Arith::Sub),
            "*" => Op::Arith(Arith::Mul),
            "/" => Op::Arith(Arith::Div),
            "%" => Op::Arith(Arith::Mod),
            "^" => Op::Arith(Arith::Pow),
            _ => unreachable!("{word} is no operator"),
        };
        let at = self.emit(op);
        let function = self.function();
        function.proto.lines[at] = line;
        function.call(at, 1, first);
        function.call(at, 0, second);
        Ok(())
    }

    fn simple(&mut self) -> Result<Exp, String> {
        let varargs = self.function().proto.varargs;
        let op = match &self.token {
            Token::Number(number) => {
                let value = Value::Number(*number);
                Op::Const(self.add_constant(value)?)
            }
            Token::Text(text) => {
                let text = text.clone();
                Op::Const(self.constant(&text)?)
            }
            Token::Word("nil") => Op::Nil,
            Token::Word("true") => Op::Bool(true),
            Token::Word("false") => Op::Bool(false),
            Token::Word("...") if !varargs => {
                return Err(self.wrong("cannot use '...' outside a vararg function"));
            }
            Token::Word("...") => Op::Varargs(1),
            Token::Word("{") => return self.table(),
            Token::Word("function") => {
                self.advance()?;
                self.body(false, self.line)?;
                return Ok(Exp::Done(None));
            }
            _ => return self.suffixed(),
        };
        self.advance()?;
        let at = self.emit(op);
        Ok(if let Op::Varargs(_) = op { Exp::Many(at) } else { Exp::Done(None) })
    }

    /// A name or an expression in parentheses, with what follows it: fields, indexes, calls.
    pub(super) fn suffixed(&mut self) -> Result<Exp, String> {
        let mut exp = match &self.token {
            Token::Name(name) => {
                let name = Rc::clone(name);
                self.advance()?;
                Exp::Variable(self.resolve(&name)?, name)
            }
            Token::Word("(") => {
                let line = self.now;
                self.advance()?;
                let named = self.value()?;
                self.expect_end(")", "(", line)?;
                Exp::Done(named) // One value, whatever is within.
            }
            _ => return Err(self.wrong("unexpected symbol")),
        };
        loop {
            match &self.token {
                Token::Word(".") => {
                    self.advance()?;
                    let of = self.push(exp)?;
                    exp = Exp::Field(self.name()?, of);
                }
                Token::Word("[") => {
                    let of = self.push(exp)?;
                    self.advance()?;
                    self.value()?;
                    self.expect("]")?;
                    exp = Exp::Index(of);
                }
                Token::Word(":") => {
                    self.advance()?;
                    let of = self.push(exp)?;
                    let name = self.name()?;
                    let constant = self.constant(name.as_bytes())?;
                    self.emit_named(Op::Method(constant), 0, of);
                    exp = self.arguments(1, Some(("method", name)))?;
                }
                Token::Word("(" | "{") | Token::Text(_) => {
                    let named = self.push(exp)?;
                    exp = self.arguments(0, named)?;
                }
                _ => return Ok(exp),
            }
        }
    }

    /// The arguments of a call, `before` of which are there already, and the call.
    fn arguments(&mut self, before: u16, named: Named) -> Result<Exp, String> {
        let line = self.line;
        let (count, more) = match &self.token {
            Token::Word("{") => {
                self.table()?;
                (1, false)
            }
            Token::Text(text) => {
                let text = text.clone();
                let constant = self.constant(&text)?;
                self.emit(Op::Const(constant));
                self.advance()?;
                (1, false)
            }
            Token::Word("(") => {
                if line != self.now {
                    return Err(self.wrong("ambiguous syntax (function call x new statement)"));
                }
                self.advance()?;
                let given = if self.is(")") { (0, false) } else { self.all_values()? };
                self.expect_end(")", "(", line)?;
                given
            }
            _ => return Err(self.wrong("function arguments expected")),
        };
        let at = self.emit_named(Op::Call(before + count, more, 1), 0, named);
        self.function().proto.lines[at] = line;
        Ok(Exp::Many(at))
    }

    fn table(&mut self) -> Result<Exp, String> {
        /// So many values wait on the stack before they are put into the table.
        const TOGETHER: u16 = 50;
        let line = self.now;
        self.advance()?;
        self.emit(Op::Table);
        let (mut waiting, mut placed, mut more) = (0, 0, None);
        while !self.is("}") {
            more = None; // What may be more values is one, unless it is the last.
            if waiting == TOGETHER {
                self.flush(&mut waiting, &mut placed, false);
            }
            let named =
                matches!(self.token, Token::Name(_)) && *self.look_ahead()? == Token::Word("=");
            if named || self.is("[") {
                self.flush(&mut waiting, &mut placed, false);
                if named {
                    let name = self.name()?;
                    let constant = self.constant(name.as_bytes())?;
                    self.emit(Op::Const(constant));
                } else {
                    self.advance()?;
                    self.value()?;
                    self.expect("]")?;
                }
                self.expect("=")?;
                self.value()?;
                self.emit(Op::Put);
            } else {
                let exp = self.expression(0)?;
                more = if let Exp::Many(at) = exp { Some(at) } else { None };
                self.push(exp)?;
                waiting += 1;
            }
            if !self.take(",")? && !self.take(";")? {
                break;
            }
        }
        if let Some(at) = more {
            self.want(at, ALL);
            waiting -= 1;
        }
        self.flush(&mut waiting, &mut placed, more.is_some());
        self.expect_end("}", "{", line)?;
        Ok(Exp::Done(None))
    }

    fn flush(&mut self, waiting: &mut u16, placed: &mut u32, more: bool) {
        if *waiting > 0 || more {
            self.emit(Op::Append(*waiting, more, *placed));
            *placed += u32::from(core::mem::take(waiting));
        }
    }
}
