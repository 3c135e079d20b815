//! The upper bound of a client: a server that does nothing. It counts the GETs of a read by their `*`, and answers each
//! with the same 256 bytes, one write for all. While it has a client it never sleeps: to wake it would cost the client time.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::fd::AsRawFd;

/// More are never asked at once.
const MOST: usize = 1024;

pub(crate) fn serve(port: u16) {
    let listener = TcpListener::bind(("127.0.0.1", port)).unwrap();
    let reply = [&b"$256\r\n"[..], &[b'x'; 256], b"\r\n"].concat();
    let (replies, mut bytes) = (reply.repeat(MOST), vec![0; 16 << 10]);
    let mut clients: Vec<Option<TcpStream>> = vec![None];
    let epoll = unsafe { libc::epoll_create1(0) };
    let watch = |socket: i32, place: usize| {
        let mut event = libc::epoll_event { events: libc::EPOLLIN as u32, u64: place as u64 };
        unsafe { libc::epoll_ctl(epoll, libc::EPOLL_CTL_ADD, socket, &mut event) };
    };
    watch(listener.as_raw_fd(), 0);
    let mut events = [libc::epoll_event { events: 0, u64: 0 }; 256];
    loop {
        let patience = if clients.iter().rev().any(Option::is_some) { 0 } else { -1 };
        let ready = unsafe { libc::epoll_wait(epoll, events.as_mut_ptr(), 256, patience) };
        for place in events[..ready.max(0) as usize].iter().map(|event| event.u64 as usize) {
            let Some(client) = &mut clients[place] else {
                let (client, _) = listener.accept().unwrap();
                client.set_nodelay(true).unwrap();
                watch(client.as_raw_fd(), clients.len());
                clients.push(Some(client));
                continue;
            };
            let read = client.read(&mut bytes).unwrap_or(0);
            let asked = &bytes[..read];
            let count = asked.iter().filter(|byte| **byte == b'*').count();
            // redis-benchmark asks for two settings first.
            let is_config = asked.starts_with(b"*3\r\n$6\r\nCONFIG");
            let answer = if is_config { b"*0\r\n*0\r\n" } else { &replies[..count * reply.len()] };
            if read == 0 || client.write_all(answer).is_err() {
                clients[place] = None;
            }
        }
    }
}
