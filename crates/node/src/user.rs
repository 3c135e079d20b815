//! Users and what each may do: Redis' access control lists, part of the catalog, so that all nodes know the same.

use core::fmt;
use data::{Spec, glob};
use sha2::{Digest, Sha256};
use stdx::{Bytes, Edition};
use wire::resp::Args;
use wire::{Reader, Wire, WireError, wire_struct};

mod rules;

pub(crate) use rules::rules;

/// The user of who has not said another name. It is there even if the catalog does not know it.
pub(crate) const DEFAULT: &str = "default";
/// At most so many users, and so many rules of each.
pub(crate) const MAX_USERS: usize = 1024;
const MAX_RULES: usize = 1024;

/// A user as the catalog has it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct User {
    /// Whether it may log in.
    pub enabled: bool,
    /// Whether any password will do.
    pub open: bool,
    /// SHA-256 of each password, in hexadecimal digits.
    pub passwords: Vec<String>,
    /// What it may do.
    pub rights: Rights,
    /// What it may do as well: a command must be allowed as a whole by its rights, or by one of these.
    pub selectors: Vec<Rights>,
}

/// Commands, and with which keys and channels they may be run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rights {
    /// `+` or `-`, then a command, one with its subcommand (`client|kill`), or a category (`@read`); the last one that
    /// speaks of a command counts. Without any, nothing may be run.
    pub commands: Vec<String>,
    /// Which keys.
    pub keys: Vec<KeyPattern>,
    /// Which channels, as patterns.
    pub channels: Vec<Bytes>,
}

/// Some keys, and what may be done to them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyPattern {
    /// Whether they may be read.
    pub read: bool,
    /// Whether they may be written.
    pub write: bool,
    /// Their names.
    pub pattern: Bytes,
}

wire_struct!(KeyPattern { read, write, pattern });

/// Selectors stand among the commands, in brackets. Who has never heard of them finds no command there, and refuses
/// what only a selector allows.
impl Wire for User {
    fn encode(&self, out: &mut Vec<u8>) {
        let User { enabled, open, passwords, rights, selectors } = self;
        (*enabled, *open).encode(out);
        passwords.encode(out);
        let selectors = selectors.iter().map(Rights::bracketed);
        rights.commands.iter().cloned().chain(selectors).collect::<Vec<_>>().encode(out);
        rights.keys.encode(out);
        rights.channels.encode(out);
    }

    fn decode(from: &mut Reader<'_>) -> Result<User, WireError> {
        let (enabled, open) = Wire::decode(from)?;
        let passwords = Wire::decode(from)?;
        let all: Vec<String> = Wire::decode(from)?;
        let (selectors, commands) = all.into_iter().partition(|rule| rule.starts_with('('));
        let selectors: Vec<String> = selectors;
        let selectors = selectors.iter().map(|text| Rights::unbracketed(text)).collect();
        let rights = Rights { commands, keys: Wire::decode(from)?, channels: Wire::decode(from)? };
        Ok(User { enabled, open, passwords, rights, selectors })
    }
}

/// Why a command is not run, and the argument that is to blame. Of what several selectors say, the greatest comes
/// closest to what was asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Denied {
    Command,
    Key(usize),
    Channel(usize),
    /// BY or GET of SORT: it could read any key.
    Option(usize),
}

impl Denied {
    /// What ACL LOG says was refused of a command.
    pub(crate) fn object(self, spec: &Spec, args: &Args) -> String {
        match self {
            Denied::Command => data::full_name(spec, args),
            Denied::Option(at) => String::from_utf8_lossy(args.get(at)).to_uppercase(),
            Denied::Key(at) | Denied::Channel(at) => String::from_utf8_lossy(args.get(at)).into(),
        }
    }
}

impl fmt::Display for Denied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Denied::Command => "command",
            Denied::Key(_) | Denied::Option(_) => "key",
            Denied::Channel(_) => "channel",
        })
    }
}

/// What the catalog keeps of a password.
pub(crate) fn hashed(password: &[u8]) -> String {
    Sha256::digest(password).iter().map(|byte| format!("{byte:02x}")).collect()
}

impl User {
    /// Who may do everything; with any password if `open`.
    pub(crate) fn almighty(open: bool) -> User {
        let all = KeyPattern { read: true, write: true, pattern: b"*"[..].into() };
        let (commands, channels) = (vec!["+@all".into()], vec![b"*"[..].into()]);
        let rights = Rights { commands, keys: vec![all], channels };
        User { enabled: true, open, passwords: Vec::new(), rights, selectors: Vec::new() }
    }

    /// Its rights, and its selectors.
    fn all_rights(&self) -> impl Iterator<Item = &Rights> {
        [&self.rights].into_iter().chain(&self.selectors)
    }

    /// A pattern to listen to is allowed if it is one of those of the rules, letter by letter.
    pub(crate) fn may_hear(&self, channel: &[u8], is_pattern: bool) -> bool {
        self.all_rights().any(|rights| rights.may_hear(channel, is_pattern))
    }

    /// Whether it may do all that a script could whose calls nobody checks.
    pub(crate) fn may_script(&self) -> bool {
        self.all_rights().any(Rights::may_script)
    }

    /// Whether it may run a command, which has enough arguments.
    pub(crate) fn check(
        &self,
        spec: &'static Spec,
        args: &Args,
        edition: Edition,
    ) -> Result<(), Denied> {
        let mut closest = Denied::Command;
        for rights in self.all_rights() {
            match rights.check(spec, args, edition) {
                Ok(()) => return Ok(()),
                Err(denied) => closest = closest.max(denied),
            }
        }
        Err(closest)
    }
}

impl Rights {
    /// Whether it may run a command of the table.
    fn may_run(&self, spec: &Spec, sub: &[u8], edition: Edition) -> bool {
        let speaks = |rule: &&String| {
            let what = &rule[1..];
            match what.strip_prefix('@') {
                Some("all") => true,
                Some(category) => data::categories_of(spec, sub, edition).contains(&category),
                None => match what.split_once('|') {
                    Some((name, only)) => {
                        name == spec.public_name() && sub.eq_ignore_ascii_case(only.as_bytes())
                    }
                    None => what == spec.name || what == spec.public_name(),
                },
            }
        };
        spec.has("no_auth")
            || self.commands.iter().rev().find(speaks).is_some_and(|rule| rule.starts_with('+'))
    }

    fn may_script(&self) -> bool {
        let mut called = data::table().filter(|it| !it.is_gateway() && !it.has("noscript"));
        self.may_touch_all() && called.all(|spec| self.may_run(spec, b"", Edition::NEWEST))
    }

    fn may_touch_all(&self) -> bool {
        self.keys.iter().any(|one| one.read && one.write && *one.pattern == *b"*")
    }

    /// Of ATOLL, some subcommands read or write keys that they do not name.
    fn may_reach(&self, args: &Args) -> bool {
        let is_beaten = args.is(1, "beaten");
        let is_verdict = args.is(1, "rebuild") || args.is(1, "trust");
        if args.is(1, "restore") || is_verdict || is_beaten && args.is(3, "replay") {
            return self.may_touch_all();
        }
        !(is_beaten || args.is(1, "backup")) || self.may_read_all()
    }

    fn may_read_all(&self) -> bool {
        self.keys.iter().any(|one| one.read && *one.pattern == *b"*")
    }

    fn may_touch(&self, key: &[u8], flags: &str) -> bool {
        let does = |words: &[&str]| flags.split(' ').any(|flag| words.contains(&flag));
        let (reads, writes) = (does(&["access"]), does(&["insert", "delete", "update"]));
        let allows = |one: &&KeyPattern| (one.read || !reads) && (one.write || !writes);
        self.keys.iter().filter(allows).any(|one| glob(&one.pattern, key))
    }

    fn may_hear(&self, channel: &[u8], is_pattern: bool) -> bool {
        let same = |one: &Bytes| if is_pattern { **one == *channel } else { glob(one, channel) };
        self.channels.iter().any(|one| **one == *b"*" || same(one))
    }

    fn check(&self, spec: &'static Spec, args: &Args, edition: Edition) -> Result<(), Denied> {
        if !self.may_run(spec, args.try_get(1).unwrap_or_default(), edition) {
            return Err(Denied::Command);
        }
        for (index, flags) in data::flagged_keys(spec, args) {
            if !self.may_touch(args.get(index), flags) {
                return Err(Denied::Key(index));
            }
        }
        if spec.name == "atoll" && !self.may_reach(args) {
            return Err(Denied::Key(1));
        }
        let reaches_all = |one: &KeyPattern| {
            matches!(&*one.pattern, b"*" | b"etcd:*") && one.read && (one.write || spec.is_read())
        };
        if spec.is_etcd() && args.len() > 1 && !self.keys.iter().any(reaches_all) {
            return Err(Denied::Key(1));
        }
        if matches!(spec.public_name(), "sort" | "sort_ro") && !self.may_read_all() {
            // BY and GET name keys by what they find.
            let strays = |i: &usize| match args.try_get(i + 1) {
                Some(pattern) if args.is(*i, "by") => pattern.contains(&b'*'),
                Some(pattern) if args.is(*i, "get") => pattern != b"#",
                _ => false,
            };
            if let Some(at) = (2..args.len()).find(strays) {
                return Err(Denied::Option(at));
            }
        }
        let channels = match spec.name {
            "publish" | "spublish" => 1..2,
            "subscribe" | "psubscribe" | "ssubscribe" => 1..args.len(),
            _ => 0..0,
        };
        let denied = |index: &usize| !self.may_hear(args.get(*index), spec.name == "psubscribe");
        channels.clone().find(denied).map_or(Ok(()), |at| Err(Denied::Channel(at)))
    }
}
