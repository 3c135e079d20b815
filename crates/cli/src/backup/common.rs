//! `_CLUSTER`: users and functions, which belong to no keyspace. Written as a manifest is, but for its owner alone if
//! it has the hashes of passwords.
//!
//! A restore only adds. A user or a library that the cluster has stays as it is; one that was deleted comes back.

use super::manifest::{FORMAT, seal, unseal};
use super::parts::Part;
use crate::client::{Client, Fields, text};
use crate::whole::{sync_folder, write_secret, write_whole};
use crate::{Failure, out};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;
use wire::resp::Reply;

/// No keyspace can have this name.
pub(crate) const NAME: &str = "_CLUSTER";

/// What all keyspaces of a cluster have in common.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Common {
    format: u32,
    /// The rules of each, as ACL LIST says them.
    users: BTreeMap<String, String>,
    /// The code of each, in base 64.
    libraries: BTreeMap<String, String>,
    /// Those that the cluster had at that run, and that are beside it.
    #[serde(default)]
    keyspaces: Vec<String>,
    /// Those that the last run could not back up: they are older, or not there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    failed: Vec<String>,
}

impl Common {
    /// From the lines of ACL LIST, and name and code of each library.
    pub(crate) fn new<'a>(
        lines: impl Iterator<Item = String>,
        libraries: impl IntoIterator<Item = (String, &'a [u8])>,
    ) -> Result<Common, Failure> {
        let user = |line: String| match line.splitn(3, ' ').collect::<Vec<_>>()[..] {
            ["user", name, rules] => Ok((name.to_owned(), rules.to_owned())),
            _ => Err("a line of ACL LIST is not `user NAME RULES`"),
        };
        let users = lines.map(user).collect::<Result<_, _>>()?;
        let libraries =
            libraries.into_iter().map(|(name, code)| (name, BASE64_STANDARD.encode(code)));
        Ok(Common {
            format: FORMAT,
            users,
            libraries: libraries.collect(),
            keyspaces: Vec::new(),
            failed: Vec::new(),
        })
    }

    /// As this node knows it.
    pub(crate) fn of(client: &mut Client) -> Result<Common, Failure> {
        let mut list = |words: &[&str]| match client.ask(words)? {
            Reply::Array(all) => Ok(all),
            _ => Err(format!("{}: expected an array", words.join(" "))),
        };
        let users = list(&["ACL", "LIST"])?;
        let shown: Vec<Fields> =
            list(&["FUNCTION", "LIST", "WITHCODE"])?.into_iter().map(Fields::of).collect();
        let libraries =
            shown.iter().map(|it| Ok((it.text("library_name")?, it.blob("library_code")?)));
        Common::new(users.iter().map(text), libraries.collect::<Result<Vec<_>, Failure>>()?)
    }

    /// Whether it only names keyspaces.
    pub(crate) fn is_bare(&self) -> bool {
        self.users.is_empty() && self.libraries.is_empty()
    }

    pub(super) fn beside(self, keyspaces: Vec<String>) -> Common {
        Common { keyspaces, ..self }
    }

    /// After a salvage, which has tried to write these keyspaces and says of each whether it did. `there` are those
    /// that the folder has now.
    pub(crate) fn salvaged(mut self, there: &[&str], tried: &[(&str, bool)]) -> Common {
        self.keyspaces.extend(there.iter().map(ToString::to_string));
        self.failed.retain(|name| !tried.contains(&(name, true)));
        let absent = tried.iter().filter(|(name, _)| !there.contains(name));
        self.failed.extend(absent.map(|(name, _)| name.to_string()));
        for names in [&mut self.keyspaces, &mut self.failed] {
            names.sort();
            names.dedup();
        }
        self
    }

    /// With the users and functions of `other`.
    pub(crate) fn with(self, other: Common) -> Common {
        Common { users: other.users, libraries: other.libraries, ..self }
    }

    /// Also in that of an earlier run, which is all that a bad one leaves.
    pub(super) fn note_failed(dir: &Path, failed: Vec<String>) -> Result<(), Failure> {
        let other = Common::read(dir).ok().flatten().filter(|it| it.failed != failed);
        other.map_or(Ok(()), |it| Common { failed, ..it }.save(dir))
    }

    /// Who reads a folder need not have seen its last run end.
    pub(crate) fn tell_failed(&self) {
        for name in &self.failed {
            out::line(format_args!(
                "WARNING: keyspace {name} is older or missing: the run failed for it"
            ));
        }
    }

    /// Whether this keyspace was no more at the last run. Older releases do not say.
    pub(crate) fn has_left_out(&self, keyspace: &str) -> bool {
        !self.keyspaces.is_empty() && self.keyspaces.iter().all(|it| it != keyspace)
    }

    /// Fails if a keyspace that was backed up is not among `all` that the folder has.
    pub(crate) fn misses_none(&self, all: &[Vec<Part>]) -> Result<(), Failure> {
        let mut lost = self.keyspaces.clone();
        lost.retain(|name| all.iter().all(|parts| parts[0].1.whose() != name));
        if lost.is_empty() {
            return Ok(());
        }
        Err(format!("keyspaces that were backed up are not in the folder: {}", lost.join(", ")))
    }

    fn save(&self, dir: &Path) -> Result<(), Failure> {
        let write = if self.is_bare() { write_whole } else { write_secret };
        write(&dir.join(NAME), seal(self)?.as_bytes())?;
        sync_folder(dir)
    }

    pub(crate) fn write(&self, dir: &Path) -> Result<(), Failure> {
        self.save(dir)?;
        self.describe(dir);
        Ok(())
    }

    /// None in the backup of a single keyspace, or of an older release.
    pub(crate) fn read(dir: &Path) -> Result<Option<Common>, Failure> {
        let path = dir.join(NAME);
        match std::fs::read_to_string(&path) {
            Ok(text) => unseal(&path.display().to_string(), &text).map(Some),
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(e) => Err(format!("{}: {e}", path.display())),
        }
    }

    pub(crate) fn describe(&self, dir: &Path) {
        let (path, users, libraries) = (dir.join(NAME), self.users.len(), self.libraries.len());
        out::line(format_args!("{}: {users} users, {libraries} libraries", path.display()));
    }

    /// Adds what the cluster lacks. One that fails does not keep the others out.
    pub(crate) fn restore(&self, client: &mut Client) -> Result<(), Failure> {
        let there = Common::of(client)?;
        let mut missing = add("library", (&self.libraries, &there.libraries), |_, code| {
            let code = BASE64_STANDARD.decode(code).map_err(|e| format!("{NAME}: {e}"))?;
            client.fields(&[b"FUNCTION", b"LOAD", &code]).map(|_| ())
        });
        missing.extend(add("user", (&self.users, &there.users), |name, rules| {
            add_user(client, name, rules)
        }));
        if (self.is_open(), there.is_open()) == (Some(false), Some(true)) {
            out::line(format_args!("THIS CLUSTER ASKS FOR NO PASSWORD; that of the backup did"));
        }
        if missing.is_empty() { Ok(()) } else { Err(missing.join("\n")) }
    }

    /// Whether clients need not log in. A salvage may not know.
    fn is_open(&self) -> Option<bool> {
        self.users.get("default").map(|rules| rules.starts_with("on nopass"))
    }
}

/// Makes those of `all` that are not `there`; answers which have failed.
fn add(
    kind: &str,
    (all, there): (&BTreeMap<String, String>, &BTreeMap<String, String>),
    mut make: impl FnMut(&str, &str) -> Result<(), Failure>,
) -> Vec<Failure> {
    let mut missing = Vec::new();
    for (name, value) in all.iter().filter(|(name, value)| there.get(*name) != Some(value)) {
        if there.contains_key(name) {
            out::line(format_args!("{kind} {name}: KEPT AS IT IS HERE; {NAME} has it otherwise"));
        } else if let Err(why) = make(name, value) {
            missing.push(format!("{kind} {name} is not restored: {why}"));
        } else {
            out::line(format_args!("{kind} {name} is restored"));
        }
    }
    missing
}

fn add_user(client: &mut Client, name: &str, rules: &str) -> Result<(), Failure> {
    if rules.contains(char::REPLACEMENT_CHARACTER) {
        return Err("a pattern of it is not UTF-8, and would match other names".into());
    }
    // Each selector as one word: a pattern in it may end with a bracket.
    let mut parts = rules.split(" (");
    let own = parts.next().unwrap_or_default().split(' ');
    let selectors: Vec<String> = parts.map(|rest| format!("({rest}")).collect();
    let words = ["ACL", "SETUSER", name, "reset"].into_iter().chain(own);
    client.ask(&words.chain(selectors.iter().map(String::as_str)).collect::<Vec<_>>()).map(|_| ())
}
