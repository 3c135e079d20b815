//! FUNCTION, and FCALL: libraries of functions are the catalog's, so that every node knows them, also after a restart.
//! FCALL becomes a script that has its library (`data::script`): groups know nothing of libraries.
//!
//! A node that has not heard yet of a new version calls the one before. A function that it does not know it asks for.

use super::What;
use super::pump::Known;
use crate::api::ConnId;
use crate::catalog::{CATALOG_GROUP, Change};
use crate::proposal::Operation;
use crate::state::Node;
use data::script::{Library, dump, restore};
use protocol::Effects;
use stdx::Now;
use wire::resp::{Args, Reply};

impl Node {
    fn library_of(&self, function: &[u8]) -> Option<(&Library, String)> {
        let is_it = |name: &&str| name.as_bytes().eq_ignore_ascii_case(function);
        let mut libraries = self.catalog().libraries().values();
        libraries.find_map(|it| Some((it, it.functions().find(is_it)?.to_owned())))
    }

    /// Whether a command calls a function that this node does not know.
    pub(super) fn lacks_function(&self, name: &str, args: &Args) -> bool {
        name.starts_with("fcall") && self.library_of(args.get(1)).is_none()
    }

    /// FCALL as a script with the text of its library; as it is, if there is none.
    pub(super) fn with_library(&self, (spec, args): Known) -> Known {
        let name = if spec.name == "fcall_ro" { "eval_ro" } else { "eval" };
        let script = self.library_of(args.get(1)).and_then(|(it, function)| it.call(&function));
        let Some(script) = script else { return (spec, args) };
        let words = [name.as_bytes(), &script].into_iter().chain(args.iter().skip(2));
        (data::lookup(name.as_bytes()).expect("it is in the table"), words.collect())
    }

    /// A function that is not known here: the newest catalog may know it.
    pub(super) fn find_function(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        if core::mem::take(&mut self.conn(id).fresh) {
            return Err(data::script::no_function());
        }
        self.refresh(now, id, args, out);
        Ok(())
    }

    /// FUNCTION and its subcommands.
    pub(super) fn function(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let change = |libraries, only, replace| Change::Libraries { libraries, only, replace };
        let loaded = |(name, library)| (name, Some(library));
        let (change, reply) = match args.len() {
            3.. if args.is(1, "load") => {
                let replace = args.len() > 3;
                if let Some(other) = (2..args.len() - 1).find(|i| !args.is(*i, "replace")) {
                    let option = String::from_utf8_lossy(args.get(other)).into_owned();
                    return Err(Reply::err(format!("ERR Unknown option given: {option}")));
                }
                let library = Library::load(args.get(args.len() - 1))?;
                let reply = Reply::bulk(&library.0);
                (change(vec![loaded(library)], false, replace), reply)
            }
            3 if args.is(1, "delete") => {
                let name = String::from_utf8_lossy(args.get(2)).into_owned();
                (change(vec![(name, None)], false, false), Reply::ok())
            }
            2 | 3 if args.is(1, "flush") => {
                if args.len() == 3 && !args.is(2, "sync") && !args.is(2, "async") {
                    return Err(Reply::err("ERR FUNCTION FLUSH only supports SYNC|ASYNC option"));
                }
                (change(Vec::new(), true, false), Reply::ok())
            }
            3 | 4 if args.is(1, "restore") => {
                let policy = |word| args.len() == 4 && args.is(3, word);
                if args.len() == 4 && !["flush", "append", "replace"].into_iter().any(policy) {
                    let text = "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.";
                    return Err(Reply::err(text));
                }
                let libraries = restore(args.get(2))?.into_iter().map(loaded).collect();
                (change(libraries, policy("flush"), policy("replace")), Reply::ok())
            }
            _ => {
                let reply = self.functions(&args)?;
                self.conn(id).reply(&reply);
                return Ok(());
            }
        };
        if let Some(early) = self.too_early(now, Some(crate::level::FUNCTIONS)) {
            return self.refresh_or(now, id, args, early, out);
        }
        self.change_catalog(now, id, (args, reply), change, out)
    }

    /// The subcommands that change nothing.
    fn functions(&self, args: &Args) -> Result<Reply, Reply> {
        let libraries = self.catalog().libraries();
        match args.len() {
            2.. if args.is(1, "list") => {
                let (mut pattern, mut with_code, mut at) = (None, false, 2);
                while at < args.len() {
                    if args.is(at, "withcode") && !with_code {
                        with_code = true;
                    } else if args.is(at, "libraryname") && pattern.is_none() {
                        at += 1;
                        let missing = "ERR library name argument was not given";
                        pattern = Some(args.try_get(at).ok_or_else(|| Reply::err(missing))?);
                    } else {
                        let what = String::from_utf8_lossy(args.get(at));
                        return Err(Reply::err(format!("ERR Unknown argument {what}")));
                    }
                    at += 1;
                }
                let fits = |name: &str| pattern.is_none_or(|it| data::glob(it, name.as_bytes()));
                let shown = libraries.iter().filter(|(name, _)| fits(name));
                Ok(Reply::Array(shown.map(|(name, it)| it.shown(name, with_code)).collect()))
            }
            2 if args.is(1, "dump") => Ok(Reply::bulk(dump(libraries.values()))),
            2 if args.is(1, "stats") => {
                let functions = libraries.values().flat_map(Library::functions).count();
                let map = |rows: Vec<(&str, Reply)>| {
                    Reply::Map(rows.into_iter().map(|(name, it)| (Reply::bulk(name), it)).collect())
                };
                let counts = map(vec![
                    ("libraries_count", Reply::int(libraries.len())),
                    ("functions_count", Reply::int(functions)),
                ]);
                // One runs within a step: nobody can ask meanwhile.
                let none = ("running_script", Reply::Null);
                Ok(map(vec![none, ("engines", map(vec![("LUA", counts)]))]))
            }
            2 if args.is(1, "kill") => {
                Err(Reply::err("NOTBUSY No scripts in execution right now."))
            }
            2 if args.is(1, "help") => Ok(super::lines(&HELP)),
            _ => Err(Reply::err(format!(
                "ERR unknown subcommand or wrong number of arguments for '{}'. Try FUNCTION HELP.",
                String::from_utf8_lossy(args.get(1))
            ))),
        }
    }

    /// Asks for a change of the catalog; answered once this node knows it. The others hear as soon as they hear of
    /// anything.
    pub(super) fn change_catalog(
        &mut self,
        now: Now,
        id: ConnId,
        (args, reply): (Args, Reply),
        change: Change,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        /// The catalog's snapshot is one chunk, and must fit a frame between nodes.
        const MOST: usize = 16 << 20;
        let mut then = self.catalog().clone();
        then.change(change.clone());
        if then.shared_bytes() > MOST.max(self.catalog().shared_bytes())
            || wire::encode(&change).len() > 2 * MOST
        {
            return Err(Reply::err(format!(
                "ERR users and libraries would have more than {MOST} bytes"
            )));
        }
        self.wait(now, id, What::Change { reply }, vec![args]);
        let operation = Operation::Catalog(Box::new(change));
        self.send_parts(now, id, true, vec![(CATALOG_GROUP, Vec::new(), operation)], out);
        Ok(())
    }
}

const HELP: [&str; 22] = [
    "FUNCTION <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "LOAD [REPLACE] <FUNCTION CODE>",
    "    Create a new library with the given library name and code.",
    "DELETE <LIBRARY NAME>",
    "    Delete the given library.",
    "LIST [LIBRARYNAME PATTERN] [WITHCODE]",
    "    Return general information on all the libraries.",
    "STATS",
    "    Return how many libraries and functions there are.",
    "KILL",
    "    Nothing can be killed: a function ends by itself.",
    "FLUSH [ASYNC|SYNC]",
    "    Delete all the libraries.",
    "DUMP",
    "    Return a serialized payload representing the current libraries, for FUNCTION RESTORE",
    "RESTORE <PAYLOAD> [FLUSH|APPEND|REPLACE]",
    "    Restore the libraries represented by the given payload (default APPEND):",
    "    * FLUSH: delete all existing libraries.",
    "    * APPEND: add them to the existing libraries. On collision, abort.",
    "    * REPLACE: on collision, replace the old libraries with the new ones.",
    "HELP",
    "    Prints this help.",
];
