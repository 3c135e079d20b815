//! Lua 5.1 for replicated state machines: a script gives the same result, at the same cost, on every machine.
//!
//! The language is that of the reference manual (<https://www.lua.org/manual/5.1>), with the libraries that Redis
//! adds. The reference implementation is not used, since what it answers depends on the machine: keys that are tables
//! are ordered by address, `a % b` is contracted on some processors and `a ^ b` is up to the C library, and numbers
//! that no integer holds become whatever the processor makes of them (docs/decisions/2026-12-17-scripts.md).
//!
//! | file | what |
//! | --- | --- |
//! | `value`, `number` | [`Value`]; numbers as text |
//! | `table` | [`Table`], whose order is that of its keys |
//! | `heap` | [`Heap`]: bytes in use, and what becomes of cycles |
//! | `compile/` | text to operations, in one pass |
//! | `code` | the operations |
//! | `vm`, `run`, `operate` | [`Vm`]: calls; the loop over operations; what each does to values |
//! | `cache` | [`Cache`]: the libraries and compiled code, from one script to the next |
//! | `price` | what all that costs |
//! | `library/` | the libraries: base, string, table, math, bit, cjson, cmsgpack, struct |
//!
//! Left out: coroutines, and what reaches files, the system, the debugger or the collector.
//!
//! Invariants
//! - Nothing observable depends on an address, a hash, a clock, the C library, the processor or earlier scripts.
//! - A script ends: each operation takes steps, and so does each loop of a library, by its length ([`Limits`]).
//! - No script exhausts the stack: functions written in Lua call each other without recursion here, and all that does
//!   recur is counted.
#![forbid(unsafe_code)]
extern crate alloc;

mod cache;
mod code;
mod compile;
mod heap;
mod library;
mod number;
mod operate;
mod price;
mod run;
mod table;
#[cfg(test)]
mod tests;
mod value;
mod vm;

pub use cache::Cache;
pub use heap::Heap;
pub use number::general;
pub use price::spelling;
pub use table::Table;
pub use value::{Str, Value};
pub use vm::{Failure, Fault, Host, Limits, Vm, check};
