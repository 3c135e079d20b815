//! AUTH, and ACL: who may do what. The users are the catalog's; the log of what was denied is this node's own.

use super::Conn;
use crate::api::ConnId;
use crate::catalog::CATALOG_GROUP;
use crate::catalog::Change;
use crate::level::CALLERS;
use crate::message::GroupId;
use crate::proposal::{Item, Operation, Outcome};
use crate::state::Node;
use crate::user::{DEFAULT, Denied, Rights, User, hashed};
use alloc::borrow::Cow;
use alloc::collections::BTreeSet;
use alloc::collections::VecDeque;
use data::{Group, Spec};
use protocol::Effects;
use stdx::{Instant, Now};
use wire::resp::{Args, Reply};

/// No more refusals are remembered, whatever `acllog-max-len` says.
const MAX_DENIED: usize = 4096;

/// What somebody was not allowed, and how often.
#[derive(Clone, Debug)]
pub(crate) struct Refused {
    count: u64,
    reason: String,
    context: &'static str,
    object: String,
    user: String,
    client: String,
    at: Instant,
}

fn wrong_pass() -> Reply {
    Reply::err("WRONGPASS invalid username-password pair or user is disabled.")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Else two names would be taken for one.
fn is_text(name: &[u8]) -> Result<(), Reply> {
    let wrong = |_| Reply::err("ERR Usernames must be UTF-8: ACL USERS shows those that there are");
    core::str::from_utf8(name).map(drop).map_err(wrong)
}

impl Node {
    /// A user as it is now. Who is no other is `default`, which may do everything unless the catalog knows better.
    fn user(&self, name: &str) -> Option<Cow<'_, User>> {
        let open = self.config.clients.requirepass.is_none();
        let known = self.catalog().user(name).map(Cow::Borrowed);
        known.or_else(|| (name == DEFAULT).then(|| Cow::Owned(User::almighty(open))))
    }

    /// Whether clients need not say who they are.
    pub(crate) fn lets_anybody_in(&self) -> bool {
        self.user(DEFAULT).is_some_and(|user| user.enabled && user.open)
            && self.config.clients.requirepass.is_none()
    }

    /// AUTH [user] password.
    pub(crate) fn auth(&mut self, now: Now, id: ConnId, args: &Args) -> Result<Reply, Reply> {
        let (user, password) = match args.len() {
            2 => (DEFAULT.as_bytes(), args.get(1)),
            3 => (args.get(1), args.get(2)),
            _ => return Err(Reply::err("ERR syntax error")),
        };
        if args.len() == 2 && self.lets_anybody_in() {
            return Err(Reply::err(
                "ERR AUTH <password> called without any password configured for the default user. \
                 Are you sure your configuration is correct?",
            ));
        }
        self.authenticate(now, id, user, password)?;
        Ok(Reply::ok())
    }

    /// The connection is this user's from now on, if the password is.
    pub(crate) fn authenticate(
        &mut self,
        now: Now,
        id: ConnId,
        name: &[u8],
        password: &[u8],
    ) -> Result<(), Reply> {
        let name = text(name);
        let hash = hashed(password);
        // Hashes are compared, so that the time tells nothing of the password.
        let own = self.config.clients.requirepass.as_ref().filter(|_| name == DEFAULT);
        let is_guarded = own.is_some(); // Its rules may be of a time when there was none.
        let own = own.is_some_and(|expected| hashed(expected.as_bytes()) == hash);
        let knows = |user: Cow<'_, User>| {
            user.enabled && (user.open && !is_guarded || own || user.passwords.contains(&hash))
        };
        if !self.user(&name).is_some_and(knows) {
            self.deny(now, id, ("auth", "AUTH".into()), name);
            return Err(wrong_pass());
        }
        if name == DEFAULT && self.lets_anybody_in() {
            self.note_if_early(id); // Any password would have done.
        } else {
            self.gateway.early.remove(&id);
        }
        let conn = self.conn(id);
        (conn.authenticated, conn.user) = (true, name);
        Ok(())
    }

    /// Whether [`Node::permit`] would let a command pass.
    pub(crate) fn permits(&self, id: ConnId, spec: &'static Spec, args: &Args) -> bool {
        let user = self.catalog().user(&self.gateway.conns[&id].user);
        user.is_none_or(|user| self.allows(user, spec, args).is_ok())
    }

    /// Whether the connection's user may run a command.
    pub(crate) fn permit(
        &mut self,
        now: Now,
        id: ConnId,
        spec: &'static Spec,
        args: &Args,
    ) -> Result<(), Reply> {
        let name = &self.gateway.conns[&id].user;
        let Some(user) = self.catalog().user(name) else { return Ok(()) };
        let Err(denied) = self.allows(user, spec, args) else { return Ok(()) };
        let name = name.clone();
        let object = denied.object(spec, args);
        let error = match denied {
            Denied::Command => {
                format!("NOPERM this user has no permissions to run the '{object}' command")
            }
            Denied::Option(_) => {
                format!("ERR {object} option of SORT denied due to insufficient ACL permissions.")
            }
            Denied::Key(_) | Denied::Channel(_) => format!(
                "NOPERM this user has no permissions to access one of the {denied}s used as arguments"
            ),
        };
        self.deny(now, id, (&denied.to_string(), object), name);
        Err(Reply::err(error))
    }

    /// As [`User::check`]. Older nodes do not check what a script calls: among them it must all be allowed.
    fn allows(&self, user: &User, spec: &'static Spec, args: &Args) -> Result<(), Denied> {
        let unchecked = self.level < CALLERS && spec.group == Group::Scripting;
        if unchecked && !spec.is_gateway() && !user.may_script() {
            return Err(Denied::Command);
        }
        user.check(spec, args, stdx::Edition::NEWEST)
    }

    /// A connection's request to a group, which says whose scripts it has if it has any.
    pub(super) fn with_caller(
        &self,
        id: ConnId,
        group: GroupId,
        mut asked: Operation,
    ) -> Operation {
        if let Operation::Batch(items) = &mut asked
            && items.iter().flat_map(Item::commands).any(data::script::is_script)
            && !matches!(items[0], Item::Caller(_))
            && self.level >= CALLERS
            && !self.quorums.holds(group)
        {
            let user = self.catalog().user(&self.gateway.conns[&id].user);
            let rights = |user: &User| Box::new(User { passwords: Vec::new(), ..user.clone() });
            items.insert(0, Item::Caller(user.map(rights)));
        }
        asked
    }

    /// A group has answered such a request: takes what its scripts were refused off the replies, into the log.
    pub(super) fn take_denials(&mut self, now: Now, id: ConnId, outcome: &mut Outcome) {
        if let Outcome::Done(replies) = outcome
            && !replies.is_empty()
            && let Reply::Pairs(denials) = replies.remove(0)
            && let Some(user) = self.gateway.conns.get(&id).map(caller)
        {
            for denial in denials {
                if let (Reply::Bulk(reason), Reply::Bulk(object)) = denial {
                    self.deny(now, id, (&text(&reason), text(&object)), user.clone());
                }
            }
        }
    }

    /// Notes a refusal; the same once more only counts.
    fn deny(&mut self, now: Now, id: ConnId, (reason, object): (&str, String), user: String) {
        /// So much of a name is kept: anybody may say one.
        const KEPT: usize = 256;
        let [object, user] = [object, user].map(|name| name.chars().take(KEPT).collect::<String>());
        let conn = &self.gateway.conns[&id];
        let client = conn.line(id, now).trim_end().to_owned();
        let context = match conn.busy {
            Some(_) => "lua", // Whatever else it asks for was allowed before it was sent.
            None if conn.multi.is_some() || conn.last == "exec" => "multi",
            None => "toplevel",
        };
        let most = usize::try_from(self.setting("acllog-max-len")).unwrap_or(0).min(MAX_DENIED);
        let log = &mut self.gateway.denied;
        let same = |old: &Refused| {
            (&*old.reason, old.context, &old.object, &old.user) == (reason, context, &object, &user)
        };
        let known = log.iter().position(same).and_then(|at| log.remove(at));
        let count = known.map_or(0, |old| old.count) + 1;
        log.push_front(Refused {
            count,
            reason: reason.into(),
            context,
            object,
            user,
            client,
            at: now.mono,
        });
        log.truncate(most);
    }

    /// Whose user is gone, goes; a new `default` asks for passwords anew only of who comes.
    pub(crate) fn follow_users(&mut self, out: &mut Effects<Node>) {
        // Nor does anybody go on listening to what has been taken from its user.
        let gone = |conn: &Conn| match self.catalog().user(&conn.user) {
            None => conn.user != DEFAULT,
            Some(user) => conn.hears().any(|(name, is_pattern)| !user.may_hear(name, is_pattern)),
        };
        let orphans: Vec<ConnId> = self
            .gateway
            .conns
            .iter()
            .filter(|(_, conn)| !conn.closing && gone(conn))
            .map(|(id, _)| *id)
            .collect();
        orphans.into_iter().for_each(|id| self.throw_out(id, out));
    }

    pub(super) fn throw_out(&mut self, id: ConnId, out: &mut Effects<Node>) {
        self.conn(id).closing = true;
        self.gateway.ready.push_back(id);
        // It is closed when its request is answered, which for one that waits may be never.
        self.gateway.unlisten(id);
        self.ended(id, out);
    }

    /// Sees to it that a snapshot of the catalog has the users as they are. A node that starts knows no more until a
    /// majority is there, and lets clients in all the same.
    pub(crate) fn save_users(&mut self, out: &mut Effects<Node>) {
        if self.groups[&CATALOG_GROUP].raft.mark().index < self.gateway.users_changed {
            self.snapshot_now(CATALOG_GROUP, out);
        }
    }

    /// ACL and its subcommands.
    pub(crate) fn acl(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let sub = text(args.get(1)).to_lowercase();
        let reply = match (sub.as_str(), args.len()) {
            ("setuser", 3..) => return self.set_user(now, id, args, out),
            ("deluser", 3..) => return self.delete_users(now, id, args, out),
            ("whoami", 2) => Reply::bulk(&self.conn(id).user),
            ("users", 2) => Reply::Array(self.users().map(|(name, _)| Reply::bulk(name)).collect()),
            ("list", 2) => {
                let lines = self.users().map(|(name, user)| Reply::bulk(user.line(name)));
                Reply::Array(lines.collect())
            }
            ("getuser", 3) => {
                self.user(&text(args.get(2))).map_or(Reply::Null, |user| shown(&user))
            }
            ("cat", 2) => Reply::Array(data::CATEGORIES.iter().map(Reply::bulk).collect()),
            ("cat", 3) => category(&text(args.get(2)))?,
            ("dryrun", 4..) => self.dry_run(&args)?,
            ("log", 2) => self.denied(now, 10),
            ("log", 3) if args.is(2, "reset") => {
                self.gateway.denied.clear();
                Reply::ok()
            }
            ("log", 3) => {
                let count = text(args.get(2)).parse::<usize>();
                self.denied(
                    now,
                    count.map_err(|_| Reply::err("ERR value is not an integer or out of range"))?,
                )
            }
            ("load" | "save", 2) => Reply::err(
                "ERR This Redis instance is not configured to use an ACL file: users are part of the cluster's catalog",
            ),
            ("genpass", 2 | 3) => self.new_password(args.try_get(2))?,
            _ => Reply::err(format!(
                "ERR unknown subcommand or wrong number of arguments for '{}'. Try ACL HELP.",
                text(args.get(1))
            )),
        };
        self.conn(id).reply(&reply);
        Ok(())
    }

    /// All users, `default` among them.
    fn users(&self) -> impl Iterator<Item = (&str, Cow<'_, User>)> {
        let implied = self.catalog().user(DEFAULT).is_none();
        let implied = implied.then(|| (DEFAULT, self.user(DEFAULT).expect("always there")));
        implied
            .into_iter()
            .chain(self.catalog().users().map(|(name, user)| (name, Cow::Borrowed(user))))
    }

    fn set_user(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let Some(args) = self.when_fresh(now, id, (args, Some(crate::level::USERS)), out)? else {
            return Ok(());
        };
        let name = text(args.get(2));
        if name.is_empty() || name.contains(|c: char| c.is_whitespace() || c == '\0') {
            return Err(Reply::err("ERR Usernames can't contain spaces or null characters"));
        }
        is_text(args.get(2))?;
        let mut user = self.user(&name).map(Cow::into_owned).unwrap_or_default();
        let rules = crate::user::rules(args.iter().skip(3));
        for rule in rules.map_err(|why| Reply::err(format!("ERR {why}")))? {
            user.apply(&rule).map_err(|why| {
                Reply::err(format!("ERR Error in ACL SETUSER modifier '{}': {why}", text(&rule)))
            })?;
        }
        let before = self.catalog().user(&name).cloned().map(Box::new);
        let change = match self.level >= crate::level::AMEND {
            true => Change::Amend { name, before, user: Box::new(user) },
            false => Change::Users { users: vec![(name, Some(user))] },
        };
        self.change_catalog(now, id, (args, Reply::ok()), change, out)
    }

    fn delete_users(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let names: BTreeSet<String> = args.iter().skip(2).map(text).collect();
        args.iter().skip(2).try_for_each(is_text)?;
        if names.contains(DEFAULT) {
            return Err(Reply::err("ERR The 'default' user cannot be removed"));
        }
        let Some(args) = self.when_fresh(now, id, (args, None), out)? else { return Ok(()) };
        let there = names.iter().filter(|name| self.catalog().user(name).is_some()).count();
        // One that is not there may be on its way.
        if there == 0 && self.level < crate::level::ORDERS {
            self.conn(id).reply(&Reply::Int(0));
            return Ok(());
        }
        let users = names.into_iter().map(|name| (name, None)).collect();
        self.change_catalog(now, id, (args, Reply::int(there)), Change::Users { users }, out)
    }

    fn dry_run(&self, args: &Args) -> Result<Reply, Reply> {
        let name = text(args.get(2));
        let missing = || Reply::err(format!("ERR User '{name}' not found"));
        let user = self.user(&name).ok_or_else(missing)?;
        let command: Args = args.iter().skip(3).collect();
        let what = text(command.name());
        let unknown = || Reply::err(format!("ERR Command '{what}' not found"));
        let spec = data::lookup(command.name()).ok_or_else(unknown)?;
        if !data::arity_ok(spec, &command) {
            return Err(data::misused(spec, &command));
        }
        Ok(match self.allows(&user, spec, &command) {
            Ok(()) => Reply::ok(),
            Err(Denied::Command) => Reply::bulk(format!(
                "This user has no permissions to run the '{}' command",
                data::full_name(spec, &command)
            )),
            Err(denied @ (Denied::Key(at) | Denied::Channel(at) | Denied::Option(at))) => {
                let what = text(command.get(at));
                Reply::bulk(format!("This user has no permissions to access the '{what}' {denied}"))
            }
        })
    }

    /// ACL GENPASS: so many bits, as hexadecimal digits. Each hash of the secret and a number that is used once gives
    /// 256 of them, and tells nothing of any other.
    fn new_password(&mut self, bits: Option<&[u8]>) -> Result<Reply, Reply> {
        let bits = bits.map_or(Some(256), data::integer);
        let bits = bits.ok_or_else(|| Reply::err("ERR value is not an integer or out of range"))?;
        let Some(bits) = usize::try_from(bits).ok().filter(|bits| (1..=4096).contains(bits)) else {
            return Err(Reply::err(
                "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up \
                 to 4096",
            ));
        };
        let digits = bits.div_ceil(4);
        let mut password = String::new();
        while password.len() < digits {
            self.gateway.passwords += 1;
            let number = self.gateway.passwords.to_le_bytes();
            password += &hashed(&[&self.config.clients.secret[..], &number].concat());
        }
        password.truncate(digits);
        Ok(Reply::bulk(password))
    }

    /// ACL LOG, the newest first.
    fn denied(&self, now: Now, count: usize) -> Reply {
        let log: &VecDeque<Refused> = &self.gateway.denied;
        let one = |it: &Refused| {
            let age = now.mono.since(it.at).as_millis() as f64 / 1e3;
            map(vec![
                ("count", Reply::int(it.count)),
                ("reason", Reply::bulk(&it.reason)),
                ("context", Reply::bulk(it.context)),
                ("object", Reply::bulk(&it.object)),
                ("username", Reply::bulk(&it.user)),
                ("age-seconds", Reply::Double(format!("{age:.3}"))),
                ("client-info", Reply::bulk(&it.client)),
            ])
        };
        Reply::Array(log.iter().take(count).map(one).collect())
    }
}

/// Whose scripts a connection waits for. AUTH within a transaction counts for them before it does for the connection.
fn caller(conn: &Conn) -> String {
    if let Some(super::What::Exec { deferred, .. }) = conn.busy.as_ref().map(|busy| &busy.what)
        && let Some((_, auth)) = deferred.iter().rfind(|(_, args)| args.is(0, "auth"))
    {
        return if auth.len() > 2 { text(auth.get(1)) } else { DEFAULT.into() };
    }
    conn.user.clone()
}

/// ACL GETUSER.
fn shown(user: &User) -> Reply {
    let mut flags = vec![Reply::bulk(if user.enabled { "on" } else { "off" })];
    flags.extend(user.open.then(|| Reply::bulk("nopass")));
    let selectors = user.selectors.iter().map(|it| map(rights(it).into()));
    let mut rows = vec![
        ("flags", Reply::Set(flags)),
        ("passwords", Reply::Array(user.passwords.iter().map(Reply::bulk).collect())),
    ];
    rows.extend(rights(&user.rights));
    rows.push(("selectors", Reply::Array(selectors.collect())));
    map(rows)
}

fn rights(rights: &Rights) -> [(&'static str, Reply); 3] {
    [
        ("commands", Reply::bulk(rights.commands_text())),
        ("keys", Reply::bulk(rights.keys_text())),
        ("channels", Reply::bulk(rights.channels_text())),
    ]
}

fn map(rows: Vec<(&str, Reply)>) -> Reply {
    Reply::Map(rows.into_iter().map(|(name, value)| (Reply::bulk(name), value)).collect())
}

/// The commands of a category.
fn category(asked: &str) -> Result<Reply, Reply> {
    let name = &*asked.to_lowercase();
    if !data::CATEGORIES.contains(&name) {
        return Err(Reply::err(format!("ERR Unknown category '{asked}'")));
    }
    Ok(data::introspect(&["command", "list", "filterby", "aclcat", name].into_iter().collect()))
}
