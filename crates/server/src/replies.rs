//! What waits to be written to one client: bytes of its own, and between them long ones that others wait for too.

use crate::conn::Outbox;
use crate::socket::Writing;
use std::collections::VecDeque;
use std::io;
use stdx::Bytes;

#[derive(Debug, Default)]
pub(crate) struct Replies {
    first: Outbox,
    /// Each time shared bytes, then some of its own.
    later: VecDeque<(Bytes, Vec<u8>)>,
    /// How many of the first shared ones the socket has taken.
    taken: usize,
    /// How many bytes of `later` wait.
    waiting: usize,
}

impl Replies {
    /// How many bytes wait.
    pub(crate) fn len(&self) -> usize {
        self.first.len() + self.waiting
    }

    pub(crate) fn push(&mut self, bytes: Vec<u8>) {
        let Some((_, own)) = self.later.back_mut() else { return self.first.push(bytes) };
        self.waiting += bytes.len();
        own.extend_from_slice(&bytes);
    }

    pub(crate) fn share(&mut self, bytes: Bytes) {
        self.waiting += bytes.len();
        self.later.push_back((bytes, Vec::new()));
    }

    pub(crate) fn clear(&mut self) {
        *self = Replies::default();
    }

    /// Writes until the socket takes less than it is offered.
    pub(crate) fn flush(&mut self, socket: &Writing) -> io::Result<()> {
        while self.first.flush(socket)?
            && let Some((shared, _)) = self.later.front()
        {
            let taken = socket.offer(&shared[self.taken..])?;
            (self.taken, self.waiting) = (self.taken + taken, self.waiting - taken);
            let Some((_, own)) = self.later.pop_front_if(|it| it.0.len() == self.taken) else {
                break;
            };
            (self.taken, self.waiting) = (0, self.waiting - own.len());
            self.first.push(own);
        }
        Ok(())
    }
}
