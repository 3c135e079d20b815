//! The rules of ACL SETUSER, and a user in their words.

use super::{KeyPattern, MAX_RULES, Rights, User, hashed};
use stdx::Bytes;

const HASH: &str = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters";
const UNKNOWN: &str = "Unknown command or category name in ACL";
const TOO_MANY: &str = "too many rules";
/// Commands of Redis that rules written for it may name.
const NOT_SERVED: &str = "bgrewriteaof bgsave debug failover lolwut module move pfdebug pfselftest psync replconf \
                          replicaof restore-asking save shutdown slaveof swapdb sync waitaof";
const ALL_KEYS: &str = "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have \
                        any effect. Try 'resetkeys' to start with an empty list of patterns";
const ALL_CHANNELS: &str = "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not \
                            have any effect. Try 'resetchannels' to start with an empty list of channels";

/// The rules of ACL SETUSER: a selector in brackets may come in several arguments.
pub(crate) fn rules<'a>(args: impl Iterator<Item = &'a [u8]>) -> Result<Vec<Vec<u8>>, String> {
    let (mut rules, mut open) = (Vec::new(), None::<Vec<u8>>);
    for arg in args {
        let mut rule = open.take().unwrap_or_default();
        rule.extend((!rule.is_empty()).then_some(b' '));
        rule.extend(arg);
        if rule.starts_with(b"(") && !arg.ends_with(b")") {
            open = Some(rule);
        } else {
            rules.push(rule);
        }
    }
    let Some(open) = open else { return Ok(rules) };
    let open = String::from_utf8_lossy(&open).into_owned();
    Err(format!("Unmatched parenthesis in acl selector starting at '{open}'."))
}

impl User {
    /// Applies one rule; Redis' words for what is wrong with it.
    pub(crate) fn apply(&mut self, rule: &[u8]) -> Result<(), &'static str> {
        let text = core::str::from_utf8(rule).unwrap_or_default();
        match text.to_ascii_lowercase().as_str() {
            "on" => self.enabled = true,
            "off" => self.enabled = false,
            "nopass" => (self.open, self.passwords) = (true, Vec::new()),
            "resetpass" => (self.open, self.passwords) = (false, Vec::new()),
            "reset" => *self = User::default(),
            "sanitize-payload" | "skip-sanitize-payload" => {} // There is no RESTORE to sanitize.
            "clearselectors" => self.selectors.clear(),
            _ => match rule {
                [b'>', rest @ ..] => self.password(hashed(rest), true),
                [b'<', rest @ ..] => self.password(hashed(rest), false),
                [b'#', rest @ ..] => self.password(digest(rest)?, true),
                [b'!', rest @ ..] => self.password(digest(rest)?, false),
                [b'(', .., b')'] => {
                    let mut selector = Rights::default();
                    let words = text.get(1..text.len().saturating_sub(1)).ok_or("Syntax error")?;
                    for word in words.split_ascii_whitespace() {
                        selector.apply(word.as_bytes())?;
                        if selector.rules() > MAX_RULES {
                            return Err(TOO_MANY); // At once: each rule looks at all before it.
                        }
                    }
                    self.selectors.push(selector);
                }
                _ => self.rights.apply(rule)?,
            },
        }
        let selectors = self.selectors.iter().map(|selector| selector.rules() + 1).sum();
        let rules = [self.passwords.len(), self.rights.rules(), selectors];
        if rules.iter().any(|count| *count > MAX_RULES) { Err(TOO_MANY) } else { Ok(()) }
    }

    fn password(&mut self, hash: String, there: bool) {
        self.passwords.retain(|known| *known != hash);
        if there {
            self.open = false;
            self.passwords.push(hash);
        }
    }

    /// A line of ACL LIST: what SETUSER would need to make the user anew.
    pub fn line(&self, name: &str) -> String {
        let mut words = vec!["user".into(), name.into()];
        words.push(if self.enabled { "on" } else { "off" }.into());
        words.extend(self.open.then(|| "nopass".into()));
        words.extend(self.passwords.iter().map(|hash| format!("#{hash}")));
        words.push(self.rights.line());
        words.extend(self.selectors.iter().map(|selector| format!("({})", selector.line())));
        words.join(" ")
    }
}

impl Rights {
    /// Applies one rule that says what may be done.
    fn apply(&mut self, rule: &[u8]) -> Result<(), &'static str> {
        let text = core::str::from_utf8(rule).unwrap_or_default().to_ascii_lowercase();
        match text.as_str() {
            "allkeys" | "~*" => self.keys = User::almighty(false).rights.keys,
            "resetkeys" => self.keys.clear(),
            "allchannels" | "&*" => self.channels = vec![b"*"[..].into()],
            "resetchannels" => self.channels.clear(),
            "allcommands" => self.command("+@all")?,
            "nocommands" => self.command("-@all")?,
            _ => self.mark(rule, &text)?,
        }
        Ok(())
    }

    /// A rule that begins with a mark.
    fn mark(&mut self, rule: &[u8], text: &str) -> Result<(), &'static str> {
        match rule {
            [b'+' | b'-', ..] => self.command(text),
            [b'~', rest @ ..] => self.key((true, true), rest),
            [b'%', ..] => {
                let marks = text.split('~').next().unwrap_or_default();
                let both = match marks {
                    "%r" => (true, false),
                    "%w" => (false, true),
                    "%rw" | "%wr" => (true, true),
                    _ => return Err("Syntax error"),
                };
                // Redis takes `%RW` without a pattern: it is that of no key.
                self.key(both, rule.get(marks.len() + 1..).unwrap_or_default())
            }
            [b'&', ..] if self.channels.iter().any(|one| **one == *b"*") => Err(ALL_CHANNELS),
            [b'&', rest @ ..] => {
                let channel = name(rest)?;
                if !self.channels.contains(&channel) {
                    self.channels.push(channel);
                }
                Ok(())
            }
            _ => Err("Syntax error"),
        }
    }

    fn rules(&self) -> usize {
        self.commands.len() + self.keys.len() + self.channels.len()
    }

    fn key(&mut self, (read, write): (bool, bool), pattern: &[u8]) -> Result<(), &'static str> {
        if self.keys.iter().any(|one| one.read && one.write && *one.pattern == *b"*") {
            return Err(ALL_KEYS);
        }
        let pattern = name(pattern)?;
        match self.keys.iter_mut().find(|one| one.pattern == pattern) {
            Some(one) => (one.read, one.write) = (one.read || read, one.write || write),
            None => self.keys.push(KeyPattern { read, write, pattern }),
        }
        Ok(())
    }

    /// `+get`, `-client|kill`, `+@read`.
    fn command(&mut self, rule: &str) -> Result<(), &'static str> {
        let what = rule.get(1..).ok_or(UNKNOWN)?; // Bytes that are no text come as none.
        if what == "@all" {
            self.commands = vec![rule.into()];
            return Ok(());
        }
        let known = match what.strip_prefix('@') {
            Some(category) => data::CATEGORIES.contains(&category),
            None => is_command(what)?,
        };
        if !known {
            return Err(UNKNOWN);
        }
        // What spoke of it before, and of its subcommands, counts no more.
        let about = |old: &str| old == what || old.split('|').next() == Some(what);
        self.commands.retain(|old| !about(&old[1..]));
        let (name, sub) = what.split_once('|').unwrap_or((what, ""));
        let spec = data::lookup(name.as_bytes());
        // Of a command with subcommands some may be allowed and others not, whatever holds for its bare name.
        let says_more = |spec: &data::Spec| {
            let differs = |by| self.may_run(spec, sub.as_bytes(), by) != rule.starts_with('+');
            sub.is_empty() && !spec.subs.is_empty() || stdx::Edition::ALL.into_iter().any(differs)
        };
        if spec.is_none_or(says_more) {
            self.commands.push(rule.into());
        }
        Ok(())
    }

    /// Its commands, as one text.
    pub(crate) fn commands_text(&self) -> String {
        let first = self.commands.first().filter(|rule| rule.ends_with("@all"));
        let base = first.is_none().then_some("-@all");
        base.into_iter()
            .chain(self.commands.iter().map(String::as_str))
            .collect::<Vec<_>>()
            .join(" ")
    }

    pub(crate) fn keys_text(&self) -> String {
        let one = |key: &KeyPattern| {
            let mark = match (key.read, key.write) {
                (true, false) => "%R~",
                (false, true) => "%W~",
                _ => "~",
            };
            format!("{mark}{}", String::from_utf8_lossy(&key.pattern))
        };
        self.keys.iter().map(one).collect::<Vec<_>>().join(" ")
    }

    pub(crate) fn channels_text(&self) -> String {
        let one = |channel: &Bytes| format!("&{}", String::from_utf8_lossy(channel));
        self.channels.iter().map(one).collect::<Vec<_>>().join(" ")
    }

    /// What SETUSER would need to make them anew.
    fn line(&self) -> String {
        let channels = self.channels_text();
        let reset = if channels == "&*" { "" } else { "resetchannels" };
        let mut words = vec![self.keys_text(), reset.into(), channels, self.commands_text()];
        words.retain(|word| !word.is_empty());
        words.join(" ")
    }

    /// A selector as the catalog writes it: each rule as it is here, since replicas must not differ.
    pub(super) fn bracketed(&self) -> String {
        let mut words = vec![self.keys_text(), self.channels_text()];
        words.extend(self.commands.iter().cloned());
        words.retain(|word| !word.is_empty());
        format!("({})", words.join(" "))
    }

    /// What [`Rights::bracketed`] has written.
    pub(super) fn unbracketed(text: &str) -> Rights {
        let mut rights = Rights::default();
        let words = text.strip_prefix('(').and_then(|text| text.strip_suffix(')'));
        for word in words.unwrap_or_default().split_ascii_whitespace() {
            match word.as_bytes() {
                [b'+' | b'-', ..] => rights.commands.push(word.into()),
                [b'&', channel @ ..] => rights.channels.push(channel.into()),
                _ => {
                    let (marks, pattern) = word.split_once('~').unwrap_or_default();
                    let (read, write) = (marks != "%W", marks != "%R");
                    rights.keys.push(KeyPattern {
                        read,
                        write,
                        pattern: pattern.as_bytes().into(),
                    });
                }
            }
        }
        rights
    }
}

/// A pattern as Redis allows it: without blanks and zeros.
fn name(pattern: &[u8]) -> Result<Bytes, &'static str> {
    let bad = pattern.iter().any(|byte| byte.is_ascii_whitespace() || *byte == 0);
    if bad { Err("Syntax error") } else { Ok(pattern.into()) }
}

fn digest(text: &[u8]) -> Result<String, &'static str> {
    let good =
        text.len() == 64 && text.iter().all(|b| b.is_ascii_digit() || (b'a'..=b'f').contains(b));
    if good { Ok(String::from_utf8_lossy(text).into_owned()) } else { Err(HASH) }
}

/// Whether this is a command, one with a subcommand (`client|kill`), or with a first argument (`select|0`).
fn is_command(what: &str) -> Result<bool, &'static str> {
    if NOT_SERVED.split(' ').any(|name| name == what) {
        return Ok(true);
    }
    let Some((name, sub)) = what.split_once('|') else {
        return Ok(data::lookup(what.as_bytes()).is_some());
    };
    let Some(spec) = data::lookup(name.as_bytes()) else { return Ok(false) };
    let container = !spec.subs.is_empty();
    match sub.split_once('|') {
        Some(_) if container => Err("Allowing first-arg of a subcommand is not supported"),
        Some(_) => Ok(false),
        None if container => Ok(data::subcommand(spec, sub.as_bytes()).is_some()),
        // With a blank, its line in ACL LIST would be that of other rules, which a restore would grant.
        None => Ok(!self::name(sub.as_bytes())?.is_empty()),
    }
}
