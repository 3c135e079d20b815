//! SCRIPT, and scripts by the digests of their texts. A node keeps those that its own clients sent it: one that it
//! does not know is answered with NOSCRIPT, upon which clients send the text. A group is always sent the text.

use super::pump::Known;
use crate::message::GroupId;
use crate::state::Node;
use alloc::collections::{BTreeMap, BTreeSet};
use data::script::Reach;
use data::{Group, Spec};
use stdx::Bytes;
use wire::resp::{Args, Reply};

/// Scripts have at most so many bytes together; the one that was used longest ago is forgotten first.
const KEPT: usize = 16 << 20;
/// What one takes beside its text.
const EACH: usize = 256;

/// The scripts that a node knows.
#[derive(Clone, Debug, Default)]
pub(crate) struct Scripts {
    /// By digest: when it was last used, and its text.
    texts: BTreeMap<String, (u64, Bytes)>,
    used: BTreeMap<u64, String>,
    /// Those that are known to compile: each client of a fleet loads the same.
    checked: BTreeSet<String>,
    bytes: usize,
    uses: u64,
}

impl Scripts {
    pub(super) fn len(&self) -> usize {
        self.texts.len()
    }

    fn keep(&mut self, text: &[u8]) -> String {
        let digest = data::script::digest(text);
        if self.find(digest.as_bytes()).is_none() && EACH + text.len() <= KEPT {
            self.uses += 1;
            self.bytes += EACH + text.len();
            self.texts.insert(digest.clone(), (self.uses, Bytes::from(text)));
            self.used.insert(self.uses, digest.clone());
            while self.bytes > KEPT {
                let (_, oldest) = self.used.pop_first().expect("they have bytes");
                let (_, text) = self.texts.remove(&oldest).expect("both or neither");
                self.checked.remove(&oldest);
                self.bytes -= EACH + text.len();
            }
        }
        digest
    }

    /// The same, if it compiles.
    fn load(&mut self, text: &[u8]) -> Result<String, Reply> {
        if !self.checked.contains(&data::script::digest(text)) {
            data::script::check(text)?;
        }
        let digest = self.keep(text);
        self.checked.extend(self.texts.contains_key(&digest).then(|| digest.clone()));
        Ok(digest)
    }

    /// The text of this digest, which is used now.
    pub(super) fn find(&mut self, digest: &[u8]) -> Option<Bytes> {
        let digest = core::str::from_utf8(digest).ok()?.to_ascii_lowercase();
        let (last, text) = self.texts.get_mut(&digest)?;
        self.uses += 1;
        self.used.remove(last);
        *last = self.uses;
        self.used.insert(self.uses, digest);
        Some(Bytes::clone(text))
    }
}

impl Node {
    /// A script that is named by its digest, with its text instead; the text of any other is kept.
    pub(super) fn with_text(&mut self, (spec, args): Known) -> Known {
        let name = match spec.name {
            "evalsha" => "eval",
            "evalsha_ro" => "eval_ro",
            "fcall" | "fcall_ro" => return self.with_library((spec, args)),
            "eval" | "eval_ro" => {
                self.gateway.scripts.keep(args.get(1));
                return (spec, args);
            }
            _ => return (spec, args),
        };
        let Some(text) = self.gateway.scripts.find(args.get(1)) else { return (spec, args) };
        let words = [name.as_bytes(), &text].into_iter().chain(args.iter().skip(2));
        (data::lookup(name.as_bytes()).expect("it is in the table"), words.collect())
    }

    /// A command as a group is sent it: a script has its text, and of one that touches keys which it does not name,
    /// the name says which. The connection keeps what the client said: rights go by that, also when it is sent anew.
    pub(super) fn for_group(&mut self, group: GroupId, spec: &'static Spec, args: &Args) -> Args {
        if spec.group != Group::Scripting && !spec.name.starts_with("sort") {
            return args.clone();
        }
        let (_, args) = self.with_text((spec, args.clone()));
        let home = self.catalog().served_by(group);
        let alone = home.is_none_or(|(keyspace, _)| keyspace.partitions.len() == 1);
        let name = home.map(|(keyspace, _)| keyspace.name.as_str());
        let is_own = || data::command_keys(&args).any(|key| data::keyspace_of(key) == name);
        let reach = match alone {
            false if self.level >= crate::level::OWN_TAGS && is_own() => Reach::TaggedOwn,
            false => Reach::Tagged,
            true if group == self.catalog().default_group() => Reach::Free,
            true => Reach::Near,
        };
        reach.bound(&args).unwrap_or(args)
    }

    /// SCRIPT and its subcommands.
    pub(super) fn script(&mut self, args: &Args) -> Reply {
        let sub = String::from_utf8_lossy(args.get(1)).to_lowercase();
        match (sub.as_str(), args.len()) {
            ("load", 3) => {
                self.gateway.scripts.load(args.get(2)).map_or_else(|error| error, Reply::bulk)
            }
            ("exists", 3..) => {
                let known =
                    |digest| Reply::int(u8::from(self.gateway.scripts.find(digest).is_some()));
                Reply::Array(args.iter().skip(2).map(known).collect())
            }
            ("flush", 3) if !args.is(2, "sync") && !args.is(2, "async") => {
                Reply::err("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
            }
            ("flush", 2 | 3) => {
                self.gateway.scripts = Scripts::default();
                Reply::ok()
            }
            // One runs within a step, and ends after a number of them: nothing is heard meanwhile.
            ("kill", 2) => Reply::err("NOTBUSY No scripts in execution right now."),
            ("load" | "exists" | "flush" | "kill", _) => {
                Reply::err(format!("ERR wrong number of arguments for 'script|{sub}' command"))
            }
            _ => Reply::err(format!("ERR unknown subcommand '{sub}'. Try SCRIPT HELP.")),
        }
    }
}
