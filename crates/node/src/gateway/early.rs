//! The first moments of a life. The catalog says who may log in, where keys live and what functions do, and a node that
//! starts has missed some of that. A newcomer knows nothing, so commands wait until it does. One that starts again
//! waits for news a second or so: without the catalog's majority its keyspaces are still to be served.
//! Whoever comes without a password meanwhile is judged anew by the news, however late those are.

use super::pump::Known;
use super::{Busy, Conn, What};
use crate::CATALOG_GROUP;
use crate::api::ConnId;
use crate::state::{Node, Timer};
use crate::user::{DEFAULT, Rights, User};
use data::{Group, Spec};
use protocol::Effects;
use stdx::Now;
use wire::resp::Args;

/// What a connection has had of an admission that may be wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Early {
    /// Nothing but what is harmless.
    Came,
    /// It may listen, track or wait by now, as far as these rights allow.
    Served(Vec<Rights>),
}

/// Whom a command logs in, if anybody.
fn user_of<'a>(spec: &Spec, args: &'a Args) -> Option<&'a [u8]> {
    match spec.name {
        "auth" if args.len() == 3 => Some(args.get(1)),
        "auth" => Some(DEFAULT.as_bytes()),
        "hello" => args.try_get((2..args.len()).find(|at| args.is(*at, "auth"))? + 1),
        _ => None,
    }
}

/// Whether a command only sets up its connection, or asks how the node is.
fn is_harmless(spec: &Spec, args: &Args) -> bool {
    let carries_none = || crate::quorum::addressed(args).is_none_or(|at| at >= args.len());
    let sets_up = ["setname", "setinfo", "getname", "id", "info", "reply", "no-evict", "no-touch"];
    spec.group == Group::Connection
        && (spec.name != "client" || sets_up.iter().any(|it| args.is(1, it)))
        || matches!(spec.name, "info" | "multi" | "discard")
        || spec.name == "atoll" && args.is(1, "with") && carries_none()
}

impl Node {
    /// Whether it has started again, and may have missed changes of the catalog.
    pub(super) fn is_uninformed(&self, now: Now) -> bool {
        self.awaits_news(now) && self.identity.life > 1
    }

    /// Whether its catalog has not yet come as far as to this node's joining.
    fn is_unlisted(&self) -> bool {
        self.catalog().register().next() <= self.identity.node.0
    }

    /// Whether `default` may have been changed in a way that this node has yet to hear of.
    fn may_misjudge(&self) -> bool {
        let is_behind = self.identity.life > 1 && self.census.behind.contains_key(&CATALOG_GROUP);
        self.config.clients.requirepass.is_none() && (is_behind || self.is_unlisted())
    }

    fn rights_of_default(&self) -> Vec<Rights> {
        let User { rights, selectors, .. } =
            self.catalog().user(DEFAULT).cloned().unwrap_or_else(|| User::almighty(true));
        [rights].into_iter().chain(selectors).collect()
    }

    /// A connection is judged by whether `default` has a password.
    pub(super) fn note_if_early(&mut self, id: ConnId) {
        if self.may_misjudge() {
            self.gateway.early.entry(id).or_insert(Early::Came);
        }
    }

    /// Gives a command back, unless it has to wait for the catalog.
    #[inline]
    pub(super) fn once_informed(
        &mut self,
        now: Now,
        id: ConnId,
        (spec, args): Known,
        out: &mut Effects<Node>,
    ) -> Option<Args> {
        let is_new = self.identity.life == 1 && self.is_unlisted();
        let has_asked = |conn: &Conn| conn.fresh && !conn.is_unconfirmed;
        let waits = is_new || self.is_uninformed(now) && !has_asked(self.conn(id));
        if !waits && self.gateway.early.is_empty() {
            return Some(args);
        }
        let knows_default = is_new && self.config.clients.requirepass.is_some();
        let logs_in =
            user_of(spec, &args).is_some_and(|it| !knows_default || it != DEFAULT.as_bytes());
        if is_harmless(spec, &args) && !logs_in {
            return Some(args);
        }
        if !waits {
            if self.gateway.early.get(&id) == Some(&Early::Came) {
                self.gateway.early.insert(id, Early::Served(self.rights_of_default()));
            }
            return Some(args);
        }
        if is_new {
            self.wait_for_catalog(now, id, vec![args]);
        } else {
            self.timers.no_later(Timer::News, self.quorums.wary_until);
            self.refresh(now, id, args, out);
        }
        None
    }

    /// There are news: who came early is let in, or not, by those. The last ones settle it.
    pub(crate) fn admit_anew(&mut self, out: &mut Effects<Node>) {
        let (early, is_open) = (core::mem::take(&mut self.gateway.early), self.lets_anybody_in());
        for (id, had) in &early {
            let is_wrong =
                matches!(had, Early::Served(by) if !is_open || *by != self.rights_of_default());
            let Some(conn) = self.gateway.conns.get_mut(id) else { continue };
            let was_in = core::mem::replace(&mut conn.authenticated, is_open);
            if was_in && is_wrong && !conn.closing {
                self.throw_out(*id, out);
            } else if was_in != is_open {
                self.gateway.ready.push_back(*id); // The machine is to hear who is a stranger.
            }
        }
        if self.may_misjudge() {
            self.gateway.early = early;
            self.gateway.early.retain(|id, _| self.gateway.conns.contains_key(id));
        }
    }

    /// No news has come in time. All who wait for the newest catalog are taken anew: who needs it asks again.
    pub(crate) fn go_on_uninformed(&mut self) {
        let asks = |it: &Busy| matches!(it.what, What::Refresh | What::Epoch { fresh: true, .. });
        let conns = self.gateway.conns.iter();
        let held = conns.filter(|(_, conn)| conn.busy.as_ref().is_some_and(asks));
        for id in held.map(|(id, _)| *id).collect::<Vec<_>>() {
            let Busy { commands, parts, deadline, .. } = self.release(id).expect("just seen");
            parts.into_iter().filter_map(|part| part.op).for_each(|it| _ = self.forget(it));
            self.conn(id).requeue(commands, Some(deadline));
            self.gateway.ready.push_back(id);
        }
    }
}
