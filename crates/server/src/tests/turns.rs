//! When the loop gets its turn.

use super::core::STANDING;
use super::{alone, connect, rest, stop, talk};
use std::io::Write;

/// Heartbeats leave in turns only. If every reader that is ready came first, thousands of clients would cost a leader
/// its office.
#[test]
fn a_turn_does_not_wait_for_all_clients_that_are_ready() {
    const CLIENTS: usize = 190;
    let (handle, _dir) = alone();
    let mut clients: Vec<_> = (0..CLIENTS).map(|_| connect(&handle)).collect();
    clients.iter_mut().for_each(|client| talk(client, b"PING\r\n", b"+PONG\r\n"));
    let mut first = connect(&handle);
    first.write_all(b"STAND\r\n").unwrap();
    STANDING.wait();
    clients.iter_mut().for_each(|client| client.write_all(b"PING\r\n").unwrap());
    STANDING.wait();
    clients.iter_mut().for_each(|client| talk(client, b"", b"+PONG\r\n"));
    talk(&mut first, b"MOST\r\nQUIT\r\n", b"+OK\r\n:");
    let said = String::from_utf8(rest(&mut first)).unwrap();
    let most: usize = said.lines().next().unwrap().parse().unwrap();
    assert!(most < CLIENTS / 2, "{most} of {CLIENTS} were read before a turn");
    stop(handle);
}
