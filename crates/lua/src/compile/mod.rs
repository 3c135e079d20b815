//! Text to operations in one pass, as Lua's own compiler does it: there is no tree whose depth a script could choose.

mod expression;
mod lex;
mod scope;
mod statement;

use crate::code::{Named, Op, Proto};
use crate::heap::{Heap, Weight};
use crate::value::Value;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use lex::{Lexer, Token, Wrong};
use scope::Function;
use stdx::Edition;

/// How deep blocks, functions and expressions may lie within each other.
const LEVELS: usize = 150;
/// About what is kept of a token, in bytes: operations, their lines, and what errors call their operands.
const TOKEN: usize = 64;

/// Compiles a script; an error says where it is. In a strict edition it pays from `steps`, and the code counts
/// in the heap.
pub(crate) fn compile(
    heap: &Heap,
    chunk: &str,
    source: &[u8],
    steps: &mut u64,
    edition: Edition,
) -> Result<Rc<Proto>, String> {
    let mut lexer = Lexer::new(source);
    let token = lexer.next().map_err(|wrong| place(chunk, 1, wrong, "<eof>"))?;
    let line = lexer.line;
    let (ahead, functions, level) = (None, Vec::new(), 0);
    let steps = edition.is_strict().then_some(steps);
    let mut compiler = Compiler {
        heap,
        steps,
        edition,
        chunk,
        lexer,
        token,
        now: line,
        line,
        ahead,
        functions,
        level,
    };
    compiler.open(true);
    if edition >= Edition::Eleventh {
        compiler.pay(crate::price::rounding(source), 0)?;
    }
    compiler.block()?;
    if compiler.token != Token::End {
        return Err(compiler.expected("<eof>"));
    }
    Ok(Rc::new(compiler.close()))
}

fn place(chunk: &str, line: u32, (what, near): Wrong, token: &str) -> String {
    let near = near.as_deref().unwrap_or(token);
    format!("{chunk}:{line}: {what} near '{near}'")
}

type Done = Result<(), String>;

struct Compiler<'a> {
    heap: &'a Heap,
    steps: Option<&'a mut u64>,
    edition: Edition,
    chunk: &'a str,
    lexer: Lexer<'a>,
    token: Token,
    /// Its line, and that of the token before it.
    now: u32,
    line: u32,
    /// The token after it, if it was looked at, and its line.
    ahead: Option<(Token, u32)>,
    /// The functions being compiled, the innermost last.
    functions: Vec<Function>,
    level: usize,
}

impl Compiler<'_> {
    fn function(&mut self) -> &mut Function {
        self.functions.last_mut().expect("one is being compiled")
    }

    /// Pays for work, and for bytes that the function keeps.
    fn pay(&mut self, steps: usize, bytes: usize) -> Done {
        let Some(left) = self.steps.as_deref_mut() else { return Ok(()) };
        *left = left.saturating_sub(steps as u64);
        if *left == 0 || !self.heap.has_room(bytes) {
            return Err(self.wrong("chunk needs too much memory or too many steps"));
        }
        let heap = self.heap;
        self.function().proto.weight.get_or_insert_with(|| Weight::new(heap, 0)).add(bytes);
        Ok(())
    }

    // Tokens.

    fn wrong(&self, what: &str) -> String {
        place(self.chunk, self.now, (what.into(), None), &shown(&self.token))
    }

    fn expected(&self, what: &str) -> String {
        self.wrong(&format!("'{what}' expected"))
    }

    fn read(&mut self) -> Result<Token, String> {
        let (chunk, lexer) = (self.chunk, &mut self.lexer);
        lexer.next().map_err(|wrong| place(chunk, lexer.line, wrong, "<eof>"))
    }

    fn advance(&mut self) -> Result<Token, String> {
        self.pay(0, TOKEN)?;
        self.line = self.now;
        let (next, line) = match self.ahead.take() {
            Some(ahead) => ahead,
            None => (self.read()?, self.lexer.line),
        };
        self.now = line;
        Ok(core::mem::replace(&mut self.token, next))
    }

    fn look_ahead(&mut self) -> Result<&Token, String> {
        if self.ahead.is_none() {
            self.ahead = Some((self.read()?, self.lexer.line));
        }
        Ok(&self.ahead.as_ref().expect("just read").0)
    }

    fn is(&self, word: &str) -> bool {
        matches!(&self.token, Token::Word(one) if *one == word)
    }

    fn take(&mut self, word: &str) -> Result<bool, String> {
        let there = self.is(word);
        if there {
            self.advance()?;
        }
        Ok(there)
    }

    fn expect(&mut self, word: &str) -> Done {
        if self.take(word)? { Ok(()) } else { Err(self.expected(word)) }
    }

    /// Takes what ends something that began with `opened` in `line`.
    fn expect_end(&mut self, word: &str, opened: &str, line: u32) -> Done {
        match self.take(word)? {
            true => Ok(()),
            false if line == self.now => Err(self.expected(word)),
            false => {
                Err(self.wrong(&format!("'{word}' expected (to close '{opened}' at line {line})")))
            }
        }
    }

    fn name(&mut self) -> Result<Rc<str>, String> {
        match &self.token {
            Token::Name(name) => {
                let name = Rc::clone(name);
                self.advance()?;
                Ok(name)
            }
            _ => Err(self.expected("<name>")),
        }
    }

    /// Goes one level down, if there is one.
    fn deeper<T>(
        &mut self,
        inside: impl FnOnce(&mut Self) -> Result<T, String>,
    ) -> Result<T, String> {
        if self.level == LEVELS {
            return Err(self.wrong("chunk has too many syntax levels"));
        }
        self.level += 1;
        let result = inside(self);
        self.level -= 1;
        result
    }

    // Operations.

    fn emit(&mut self, op: Op) -> usize {
        let line = self.line;
        let proto = &mut self.function().proto;
        proto.code.push(op);
        proto.lines.push(line);
        proto.code.len() - 1
    }

    /// An operation, and what its operand is called in errors.
    fn emit_named(&mut self, op: Op, operand: u8, named: Named) -> usize {
        let at = self.emit(op);
        self.function().call(at, operand, named);
        at
    }

    fn constant(&mut self, text: &[u8]) -> Result<u32, String> {
        if let Some(at) = self.function().texts.get(text) {
            return Ok(*at);
        }
        let value = self.heap.string(text);
        let at = self.add_constant(value)?;
        self.function().texts.insert(text.into(), at);
        Ok(at)
    }

    fn add_constant(&mut self, value: Value) -> Result<u32, String> {
        let constants = &mut self.function().proto.constants;
        constants.push(value);
        let at = constants.len() - 1;
        u32::try_from(at).map_err(|_| self.wrong("constant table overflow"))
    }

    /// A number that must fit into an operation.
    fn small(&self, number: usize, what: &str) -> Result<u16, String> {
        match u16::try_from(number) {
            Ok(number) if number < u16::MAX => Ok(number),
            _ => Err(self.wrong(&format!("too many {what}"))),
        }
    }

    fn here(&mut self) -> u32 {
        let function = self.function();
        let here = function.proto.code.len();
        function.target = here;
        here as u32
    }

    /// Makes a jump go on at the next operation.
    fn land(&mut self, jump: usize) {
        let here = self.here();
        let op = &mut self.function().proto.code[jump];
        match op {
            Op::Jump(to) | Op::JumpUnless(to) | Op::And(to) | Op::Or(to) => *to = here,
            Op::ForTest(_, to) | Op::ForCheck(_, _, to) => *to = here,
            _ => unreachable!("{op:?} does not jump"),
        }
    }

    fn open(&mut self, varargs: bool) {
        let proto = Proto { varargs, ..Proto::default() };
        let texts = BTreeMap::new();
        let function = Function { proto, texts, ..Function::default() };
        self.functions.push(function);
    }

    fn close(&mut self) -> Proto {
        self.emit(Op::Return(0, false));
        self.functions.pop().expect("it was opened").proto
    }
}

fn shown(token: &Token) -> String {
    match token {
        Token::End => "<eof>".into(),
        Token::Name(name) => name.to_string(),
        Token::Text(text) => String::from_utf8_lossy(text).into_owned(),
        Token::Number(number) => crate::number::show(*number),
        Token::Word(word) => (*word).into(),
    }
}
