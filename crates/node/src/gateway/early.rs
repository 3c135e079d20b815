//! The first moments of a life. The catalog says who may log in, where keys live and what functions do, and a node that
//! starts has missed some of that. A newcomer knows nothing, so commands wait until it does. One that starts again
//! waits for news a second or so: without the catalog's majority its keyspaces are still to be served.

use super::pump::Known;
use super::{Busy, What};
use crate::api::ConnId;
use crate::state::{Node, Timer};
use crate::user::DEFAULT;
use data::{Group, Spec};
use protocol::Effects;
use stdx::Now;
use wire::resp::Args;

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
    spec.group == Group::Connection
        || matches!(spec.name, "info" | "multi" | "discard")
        || spec.name == "atoll" && args.is(1, "with") && carries_none()
}

impl Node {
    /// Whether it has started again, and may have missed changes of the catalog.
    pub(super) fn is_uninformed(&self, now: Now) -> bool {
        self.awaits_news(now) && self.identity.life > 1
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
        let is_new =
            self.identity.life == 1 && self.catalog().register().next() <= self.identity.node.0;
        if !is_new && (!self.is_uninformed(now) || self.conn(id).fresh) {
            return Some(args);
        }
        let logs_in = user_of(spec, &args).is_some_and(|it| !is_new || it != DEFAULT.as_bytes());
        if is_harmless(spec, &args) && !logs_in {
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

    /// Who was let in without a password, or not, before the news came is so by what is known now.
    pub(super) fn admit_anew(&mut self, now: Now, id: ConnId) {
        if !self.is_uninformed(now) || self.conn(id).fresh {
            let is_open = self.lets_anybody_in();
            let conn = self.conn(id);
            (conn.authenticated, conn.came_early) = (is_open, false);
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
