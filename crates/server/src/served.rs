//! What the machine asks of a core, beyond its steps.

use node::{Output, Request, Status};
use protocol::Protocol;
use stdx::Now;

/// A core that this machine can serve: [`node::Node`], or a small one in tests.
pub(crate) trait Served: Protocol<Request = Request, Output = Output> + 'static {
    /// What `/readyz` and `/metrics` show.
    fn status(&self, now: Now) -> Status;

    /// A part of that.
    fn vitals(&self, now: Now) -> node::Vitals {
        self.status(now).vitals
    }

    /// Whether that says that it is ready; asked in every round until it is.
    fn is_ready(&self, now: Now) -> bool {
        self.status(now).ready
    }

    /// Whether nobody waits for its next turn, so that others may have the processor first.
    fn gives_way(&self) -> bool {
        false
    }

    /// Whether it is still handing over what it led when it heard [`Request::Resign`].
    fn is_resigning(&self) -> bool {
        false
    }
}

impl Served for node::Node {
    fn status(&self, now: Now) -> Status {
        node::Node::status(self, now)
    }

    fn vitals(&self, now: Now) -> node::Vitals {
        node::Node::vitals(self, now)
    }

    fn is_ready(&self, now: Now) -> bool {
        node::Node::is_ready(self, now)
    }

    fn gives_way(&self) -> bool {
        node::Node::gives_way(self)
    }

    fn is_resigning(&self) -> bool {
        node::Node::is_resigning(self)
    }
}
