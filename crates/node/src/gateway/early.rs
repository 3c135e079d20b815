//! The first moments of a life. The catalog says who may log in, where keys live and what functions do, and a node that
//! starts has missed some of that. A newcomer knows nothing, so commands wait until it does. One that starts again
//! waits for news a second or so: without the catalog's majority its keyspaces are still to be served.

use super::pump::Known;
use super::{Busy, What};
use crate::api::ConnId;
use crate::state::Node;
use crate::user::DEFAULT;
use data::{Group, Spec};
use protocol::Effects;
use stdx::{Instant, Now};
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

impl Node {
    /// Gives a command back, unless it has to wait for the catalog.
    #[inline]
    pub(super) fn once_informed(
        &mut self,
        now: Now,
        id: ConnId,
        (spec, args): Known,
        out: &mut Effects<Node>,
    ) -> Option<Args> {
        let is_first = self.identity.life == 1;
        let is_new = is_first && self.catalog().register().next() <= self.identity.node.0;
        if !is_new && (is_first || !self.awaits_news(now)) {
            return Some(args);
        }
        let logs_in = user_of(spec, &args).is_some_and(|it| !is_new || it != DEFAULT.as_bytes());
        let sets_up = spec.group == Group::Connection || spec.name == "atoll" && args.is(1, "with");
        let is_harmless = sets_up && !logs_in;
        if is_harmless || matches!(spec.name, "info" | "multi" | "discard") {
            return Some(args);
        }
        if is_new {
            self.wait_for_catalog(now, id, vec![args]);
        } else if self.conn(id).fresh {
            return Some(args);
        } else {
            let own = self.conn(id).limit.unwrap_or_else(|| self.deadline_of(id, now.mono));
            self.conn(id).limit = Some(own.min(self.quorums.wary_until));
            self.refresh(now, id, args, out);
        }
        None
    }

    /// A wait has run out. If it was for such news, its commands go by what is known, in the time that they have left.
    pub(super) fn go_on_uninformed(&mut self, id: ConnId, busy: Busy) -> Option<Busy> {
        if !matches!(busy.what, What::Refresh) || busy.deadline != self.quorums.wary_until {
            return Some(busy);
        }
        let deadline = self.deadline_of(id, busy.since);
        self.conn(id).requeue(busy.commands, Some(deadline));
        self.gateway.ready.push_back(id);
        None
    }

    fn deadline_of(&self, id: ConnId, begun: Instant) -> Instant {
        begun + self.gateway.conns[&id].timeout.unwrap_or(self.config.request_timeout)
    }
}
