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

/// More than one round writes, and more than sockets take: nobody is forgotten, though nothing else wakes the loop.
#[test]
fn shared_bytes_arrive_whole_and_in_order_with_replies() {
    let (handle, _dir) = alone();
    let mut clients: Vec<_> = (0..12).map(|_| connect(&handle)).collect();
    let lines = b"PING\r\nSHARED 6000000\r\nSHARED 7\r\nSHARED 300000\r\nQUIT\r\n";
    clients.iter_mut().for_each(|client| client.write_all(lines).unwrap());
    let shared = |len: u32| (0..len).map(|at| (at % 251) as u8).chain(*b"+OK\r\n");
    let all = [6_000_000, 7, 300_000].into_iter().flat_map(shared);
    let expected: Vec<u8> = b"+PONG\r\n".iter().copied().chain(all).chain(*b"+OK\r\n").collect();
    clients.iter_mut().rev().for_each(|client| assert!(rest(client) == expected));
    stop(handle);
}
