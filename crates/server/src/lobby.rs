//! Connections of strangers: a bounded number, and yet nobody is locked out by those who say nothing.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};

/// A listener and its guests. When it is full, the oldest of the machine that has the most makes room.
pub(crate) struct Lobby<T> {
    listener: TcpListener,
    seats: usize,
    /// The oldest first.
    guests: Vec<(IpAddr, AbortHandle)>,
    visits: JoinSet<T>,
}

impl<T: 'static> Lobby<T> {
    pub(crate) fn new(listener: TcpListener, seats: usize) -> Lobby<T> {
        Lobby { listener, seats, guests: Vec::new(), visits: JoinSet::new() }
    }

    /// Begins a `visit` for each who connects, until one is over: what has come of it.
    pub(crate) async fn next<F>(&mut self, visit: impl Fn(TcpStream, SocketAddr) -> F) -> T
    where
        F: Future<Output = T> + 'static,
    {
        loop {
            tokio::select! {
                biased;
                Some(over) = self.visits.join_next() => if let Ok(outcome) = over {
                    return outcome;
                },
                // Who was sent away has a descriptor until its task has ended.
                (stream, from) = crate::client::next(&self.listener), if self.visits.len() <= self.seats => {
                    self.make_room();
                    self.guests.push((from.ip(), self.visits.spawn_local(visit(stream, from))));
                }
            }
        }
    }

    fn make_room(&mut self) {
        self.guests.retain(|(_, visit)| !visit.is_finished());
        if self.guests.len() < self.seats {
            return;
        }
        let mut held: BTreeMap<IpAddr, usize> = BTreeMap::new();
        self.guests.iter().for_each(|(machine, _)| *held.entry(*machine).or_default() += 1);
        let oldest = (0..self.guests.len()).rev().max_by_key(|at| held[&self.guests[*at].0]);
        let (machine, visit) = self.guests.remove(oldest.expect("there are seats"));
        tracing::debug!(%machine, "too many connections of strangers: closing one");
        visit.abort();
    }
}

#[cfg(test)]
mod tests;
