//! What operations do to values, metatables included.

use crate::code::Arith;
use crate::table::Table;
use crate::value::Value;
use crate::vm::{Fault, Vm};
use alloc::rc::Rc;

/// How many metatables may refer one operation to the next.
const LOOPS: usize = 100;

impl Vm<'_> {
    /// What the metatable of a value has for an event; nil if nothing.
    pub(crate) fn meta(&self, value: &Value, event: &str) -> Value {
        match value {
            Value::Table(table) => table.meta().map_or(Value::Nil, |meta| meta.field(event)),
            Value::String(_) if event == "__index" => Value::Table(self.strings.clone()),
            _ => Value::Nil,
        }
    }

    /// How the script calls an operand of the operation under way, 0 being the last one.
    pub(crate) fn named(&self, operand: u8) -> Option<&(&'static str, Rc<str>)> {
        let pc = self.frame.pc.checked_sub(1)?;
        self.frame.closure.proto.names.get(&(pc as u32, operand))
    }

    /// Says that something cannot be done to a value.
    pub(crate) fn cannot(&self, verb: &str, operand: u8, value: &Value) -> Fault {
        let kind = value.kind();
        Fault::Text(match self.named(operand) {
            Some((what, name)) => format!("attempt to {verb} {what} '{name}' (a {kind} value)"),
            None => format!("attempt to {verb} a {kind} value"),
        })
    }

    fn first(&mut self, function: &Value, args: Vec<Value>) -> Result<Value, Fault> {
        Ok(self.call(function, args)?.into_iter().next().unwrap_or(Value::Nil))
    }

    /// Pays for looking at a string, which may be long.
    fn look_at(&mut self, value: &Value) {
        if let Value::String(text) = value {
            self.steps = self.steps.saturating_sub(text.len() as u64 / 64);
        }
    }

    /// Pays for looking a key up once more. The first time is how methods are found, and was paid with the operation.
    fn refer(&mut self, nth: usize, key: &Value) -> Result<(), Fault> {
        let len = if let Value::String(text) = key { text.len() } else { 0 };
        if nth == 0 { Ok(()) } else { self.surcharge(1 + len / 64).and_then(|()| self.toll(2, 0)) }
    }

    /// `value[key]`
    pub(crate) fn index(&mut self, value: &Value, key: &Value) -> Result<Value, Fault> {
        self.look_at(key);
        let mut value = value.clone();
        for nth in 0..LOOPS {
            if let Value::Table(table) = &value {
                let found = table.get(key);
                if !found.is_nil() || table.meta().is_none() {
                    return Ok(found);
                }
            }
            let next = self.meta(&value, "__index");
            match next {
                Value::Nil if matches!(value, Value::Table(_)) => return Ok(Value::Nil),
                Value::Nil => return Err(self.cannot("index", 0, &value)),
                Value::Function(_) | Value::Native(..) => {
                    return self.first(&next, vec![value, key.clone()]);
                }
                next => value = next,
            }
            self.refer(nth, key)?;
        }
        Err(Fault::Text("loop in gettable".into()))
    }

    /// `value[key] = new`
    pub(crate) fn set_index(
        &mut self,
        value: &Value,
        key: &Value,
        new: Value,
    ) -> Result<(), Fault> {
        self.look_at(key);
        let mut value = value.clone();
        for nth in 0..LOOPS {
            let next = match &value {
                Value::Table(table) => {
                    let next = match table.meta() {
                        Some(meta) if table.get(key).is_nil() => meta.field("__newindex"),
                        _ => Value::Nil,
                    };
                    if next.is_nil() {
                        return self.assign(table, key, new);
                    }
                    next
                }
                _ => return Err(self.cannot("index", 0, &value)),
            };
            match next {
                Value::Function(_) | Value::Native(..) => {
                    self.call(&next, vec![value, key.clone(), new])?;
                    return Ok(());
                }
                next => value = next,
            }
            self.refer(nth, key)?;
        }
        Err(Fault::Text("loop in settable".into()))
    }

    /// Puts a value into a table, whatever its metatable says.
    pub(crate) fn assign(&self, table: &Table, key: &Value, new: Value) -> Result<(), Fault> {
        match key {
            _ if table.is_frozen() => Err(Fault::Text("Attempt to modify a readonly table".into())),
            Value::Nil => Err(Fault::Text("table index is nil".into())),
            Value::Number(number) if number.is_nan() => {
                Err(Fault::Text("table index is NaN".into()))
            }
            _ => {
                table.set(key, new);
                Ok(())
            }
        }
    }

    pub(crate) fn arith(
        &mut self,
        kind: Arith,
        first: &Value,
        second: &Value,
    ) -> Result<Value, Fault> {
        if let (Some(a), Some(b)) = (self.number(first)?, self.number(second)?) {
            return Ok(Value::Number(match kind {
                Arith::Add => a + b,
                Arith::Sub => a - b,
                Arith::Mul => a * b,
                Arith::Div => a / b,
                Arith::Mod => a - libm::floor(a / b) * b,
                Arith::Pow => libm::pow(a, b),
            }));
        }
        let event = match kind {
            Arith::Add => "__add",
            Arith::Sub => "__sub",
            Arith::Mul => "__mul",
            Arith::Div => "__div",
            Arith::Mod => "__mod",
            Arith::Pow => "__pow",
        };
        if let Some(function) = self.either(event, first, second) {
            return self.first(&function, vec![first.clone(), second.clone()]);
        }
        let verb = "perform arithmetic on";
        Err(match first.to_number() {
            None => self.cannot(verb, 1, first),
            Some(_) => self.cannot(verb, 0, second),
        })
    }

    fn either(&self, event: &str, first: &Value, second: &Value) -> Option<Value> {
        [first, second]
            .into_iter()
            .map(|value| self.meta(value, event))
            .find(|found| !found.is_nil())
    }

    pub(crate) fn negate(&mut self, value: &Value) -> Result<Value, Fault> {
        if let Some(number) = self.number(value)? {
            return Ok(Value::Number(-number));
        }
        match self.meta(value, "__unm") {
            Value::Nil => Err(self.cannot("perform arithmetic on", 0, value)),
            function => self.first(&function, vec![value.clone(), value.clone()]),
        }
    }

    pub(crate) fn length(&mut self, value: &Value) -> Result<Value, Fault> {
        match value {
            Value::String(text) => Ok(Value::Number(text.len() as f64)),
            Value::Table(table) => Ok(Value::Number(table.len() as f64)),
            _ => Err(self.cannot("get length of", 0, value)),
        }
    }

    /// Joins from the right, as metatables may notice.
    pub(crate) fn concat(&mut self, mut parts: Vec<Value>) -> Result<Value, Fault> {
        let plain = |value: &Value| matches!(value, Value::String(_) | Value::Number(_));
        let count = parts.len();
        while parts.len() > 1 {
            let run = parts.iter().rev().take_while(|part| plain(part)).count();
            if run > 1 {
                let joined = self.join(&parts.split_off(parts.len() - run))?;
                parts.push(joined);
                continue;
            }
            let (second, first) = (parts.pop().expect("two"), parts.pop().expect("two"));
            let Some(function) = self.either("__concat", &first, &second) else {
                let (wrong, at) =
                    if plain(&first) { (second, parts.len() + 1) } else { (first, parts.len()) };
                return Err(self.cannot("concatenate", (count - 1 - at) as u8, &wrong));
            };
            let joined = self.first(&function, vec![first, second])?;
            parts.push(joined);
        }
        Ok(parts.pop().expect("one is left"))
    }

    fn join(&mut self, parts: &[Value]) -> Result<Value, Fault> {
        parts.iter().try_for_each(|part| self.spell(part))?;
        let parts: Vec<_> = parts.iter().filter_map(Value::to_bytes).collect();
        let length = parts.iter().map(|part| part.len()).sum();
        self.room(length)?;
        self.string(parts.concat())
    }

    pub(crate) fn equal(&mut self, first: &Value, second: &Value) -> Result<bool, Fault> {
        self.look_at(first);
        if first.same(second) {
            return Ok(true);
        }
        match (first, second) {
            (Value::Table(_), Value::Table(_)) => match self.common("__eq", first, second) {
                Some(function) => {
                    Ok(self.first(&function, vec![first.clone(), second.clone()])?.is_true())
                }
                None => Ok(false),
            },
            _ => Ok(false),
        }
    }

    /// What both metatables have for an event, if it is the same.
    fn common(&self, event: &str, first: &Value, second: &Value) -> Option<Value> {
        let (one, other) = (self.meta(first, event), self.meta(second, event));
        (!one.is_nil() && one.same(&other)).then_some(one)
    }

    pub(crate) fn less(&mut self, first: &Value, second: &Value) -> Result<bool, Fault> {
        self.look_at(first);
        match (first, second) {
            (Value::Number(a), Value::Number(b)) => Ok(a < b),
            (Value::String(a), Value::String(b)) => Ok(a < b),
            _ => match self.common("__lt", first, second) {
                Some(function) => {
                    Ok(self.first(&function, vec![first.clone(), second.clone()])?.is_true())
                }
                None => Err(incomparable(first, second)),
            },
        }
    }

    pub(crate) fn less_equal(&mut self, first: &Value, second: &Value) -> Result<bool, Fault> {
        self.look_at(first);
        match (first, second) {
            (Value::Number(a), Value::Number(b)) => Ok(a <= b),
            (Value::String(a), Value::String(b)) => Ok(a <= b),
            _ => {
                if let Some(function) = self.common("__le", first, second) {
                    return Ok(self
                        .first(&function, vec![first.clone(), second.clone()])?
                        .is_true());
                }
                match self.common("__lt", first, second) {
                    Some(function) => {
                        Ok(!self.first(&function, vec![second.clone(), first.clone()])?.is_true())
                    }
                    None => Err(incomparable(first, second)),
                }
            }
        }
    }
}

fn incomparable(first: &Value, second: &Value) -> Fault {
    let (one, other) = (first.kind(), second.kind());
    Fault::Text(match one == other {
        true => format!("attempt to compare two {one} values"),
        false => format!("attempt to compare {one} with {other}"),
    })
}
