//! Whose scripts run: what they may call, and what they have done.

use super::{Access, Reach, run_for};
use crate::spec::{Group, Spec, lookup};
use crate::view::{View, Writer};
use crate::{Context, Db, Unready};
use core::fmt;
use wire::resp::{Args, Reply};

/// So many refusals are kept: a script may try again and again.
const DENIALS: usize = 16;
/// What scripts publish waits until they have ended: no more bytes than this.
const PUBLISHED: usize = 32 << 20;

/// Says whether a command may be called.
pub type Permit<'a> = &'a dyn Fn(&'static Spec, &Args) -> Result<(), Denial>;

/// Says whether a command may add to the state.
pub type Adds<'a> = &'a dyn Fn(&Spec, &Args) -> bool;

/// What such a command is answered at the ceiling of memory, in Redis' words.
pub const OUT_OF_MEMORY: &str = "OOM command not allowed when used memory > 'maxmemory'.";

/// A call that was not allowed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Denial {
    /// `command`, `key` or `channel`.
    pub reason: String,
    /// Which one.
    pub object: String,
}

/// What is left for a rehearsal. Once it is spent, what was rehearsed last is not what would really happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// Steps of scripts.
    pub steps: u64,
    /// Bytes of effects.
    pub bytes: usize,
}

impl Budget {
    /// Whether there is none left of one or the other.
    pub fn is_spent(self) -> bool {
        self.steps == 0 || self.bytes == 0
    }
}

/// Executes commands, scripts among them, for one user.
pub struct Caller<'a> {
    pub(super) permit: Permit<'a>,
    /// If memory is full: a script that makes such a call is taken back, and answers [`OUT_OF_MEMORY`].
    pub refuses: Option<Adds<'a>>,
    /// `None` if this is no rehearsal.
    pub budget: Option<Budget>,
    /// The commands that publish and, in a rehearsal, those that may write, each with its seed. Executed in this order
    /// on the same state, they leave what the scripts have left.
    pub effects: Vec<(u64, Args)>,
    /// The first calls that were refused.
    pub denials: Vec<Denial>,
    published: usize,
}

/// How much a [`Caller`] had noted at some moment.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Noted {
    effects: usize,
    published: usize,
}

impl fmt::Debug for Caller<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Caller({} effects, {:?})", self.effects.len(), self.budget)
    }
}

/// Whether a command is PUBLISH or SPUBLISH.
pub fn publishes(args: &Args) -> bool {
    args.is(0, "publish") || args.is(0, "spublish")
}

/// About what a command takes, in memory or in the log.
fn weight(args: &Args) -> usize {
    size_of::<Args>() + 8 * args.len() + args.bytes_len()
}

/// Of a command that has the text of a script: its row, and which keys it may touch.
fn script(args: &Args) -> Option<(&'static Spec, Reach)> {
    let spec = lookup(args.name()).filter(|spec| spec.group == Group::Scripting)?;
    let reach = match spec.name.trim_end_matches("_ro") {
        "eval" => Reach::Free,
        "eval_near" => Reach::Near,
        "eval_tag" => Reach::Tagged,
        "eval_tag_own" => Reach::TaggedOwn,
        _ => return None,
    };
    crate::arity_ok(spec, args).then_some((spec, reach))
}

/// Whether a command has the text of a script.
pub fn is_script(args: &Args) -> bool {
    matches!(args.name(), [b'e' | b'E', ..]) && script(args).is_some()
}

impl<'a> Caller<'a> {
    /// One who has called nothing yet.
    pub fn new(permit: Permit<'a>, budget: Option<Budget>) -> Caller<'a> {
        let (effects, denials) = (Vec::new(), Vec::new());
        Caller { permit, refuses: None, budget, effects, denials, published: 0 }
    }

    /// As [`crate::execute`].
    pub fn execute(&mut self, db: &mut Db, cx: Context, args: &Args) -> Reply {
        let done = match script(args) {
            Some((spec, reach)) if spec.is_write() => {
                run_for(Some(self), Access::Write(&mut Writer::new(db, cx)), args, reach)
            }
            Some((_, reach)) => run_for(Some(self), Access::Read(&View::new(db, cx)), args, reach),
            None => {
                self.note(cx.seed, args);
                Ok(crate::execute(db, cx, args))
            }
        };
        done.unwrap_or_else(|error| error)
    }

    /// As [`crate::read`].
    pub fn read(&mut self, db: &Db, cx: Context, args: &Args) -> Result<Reply, Unready> {
        let Some((_, reach)) = script(args).filter(|(spec, _)| spec.is_read()) else {
            return crate::read(db, cx, args);
        };
        let view = View::new(db, cx);
        let reply = run_for(Some(self), Access::Read(&view), args, reach);
        view.ready(reply.unwrap_or_else(|error| error))
    }

    /// Takes from the budget, if there is one.
    pub fn spend(&mut self, steps: u64, bytes: usize) {
        if let Some(budget) = &mut self.budget {
            budget.steps = budget.steps.saturating_sub(steps);
            budget.bytes = budget.bytes.saturating_sub(bytes);
        }
    }

    /// A command is executed. One that fails counts as well: it may have removed keys that were due.
    pub(super) fn note(&mut self, seed: u64, args: &Args) {
        if self.budget.is_some() && lookup(args.name()).is_some_and(Spec::is_write) {
            self.spend(0, weight(args));
            self.effects.push((seed, args.clone()));
        }
    }

    pub(super) fn noted(&self) -> Noted {
        Noted { effects: self.effects.len(), published: self.published }
    }

    pub(super) fn forget_since(&mut self, noted: Noted) {
        self.effects.truncate(noted.effects);
        self.published = noted.published;
    }

    /// PUBLISH from a script. It has reached nobody when the script hears of it: it leaves once it is committed.
    pub(super) fn publish(&mut self, args: &Args) -> Result<Reply, String> {
        self.published += weight(args);
        if self.published > PUBLISHED {
            return Err(format!("ERR scripts publish no more than {PUBLISHED} bytes at once"));
        }
        self.spend(0, weight(args));
        self.effects.push((0, args.clone()));
        Ok(Reply::Int(0))
    }

    /// Whether a script may call this; if not, why, in the words of Redis 7.0.
    pub(super) fn admit(&mut self, spec: &'static Spec, args: &Args) -> Result<(), String> {
        let Err(denial) = (self.permit)(spec, args) else { return Ok(()) };
        let what = match &*denial.reason {
            "command" => "run this command or subcommand",
            "channel" => "publish to the channel mentioned in the command",
            _ => "access at least one of the keys mentioned in the command arguments",
        };
        if self.denials.len() < DENIALS {
            self.denials.push(denial);
        }
        Err(format!("ERR The user executing the script can't {what}"))
    }
}
