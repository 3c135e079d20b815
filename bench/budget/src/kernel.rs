//! What the kernel does for a request: a real connection on loopback and a real file, without a second thread, so
//! that nobody is woken and nobody waits for a core.

use crate::meter::{Phase, during};
use std::fs::{File, OpenOptions};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::{FileExt, OpenOptionsExt};

/// What a socket takes without anybody reading it.
const PIECE: usize = 64 << 10;
const FILE: usize = 32 << 20;
const PAGE: usize = 4096;
const SECTOR: usize = 512;

pub(crate) struct Kernel {
    near: TcpStream,
    far: TcpStream,
    /// Written past the page cache, as a node's log is.
    file: File,
    at: usize,
    room: Vec<u8>,
}

impl Kernel {
    /// The file is in the folder that `DATA` names, else in /var/tmp.
    pub(crate) fn new() -> std::io::Result<Kernel> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let near = TcpStream::connect(listener.local_addr()?)?;
        near.set_nodelay(true)?;
        let folder = std::env::var("DATA").unwrap_or("/var/tmp".into());
        let path = format!("{folder}/atoll-budget-{}", std::process::id());
        std::fs::write(&path, vec![0; FILE])?;
        let file = OpenOptions::new().write(true).custom_flags(libc::O_DIRECT).open(&path)?;
        std::fs::remove_file(&path)?;
        file.sync_all()?;
        Ok(Kernel { near, far: listener.accept()?.0, file, at: 0, room: vec![1; FILE + PAGE] })
    }

    /// One end writes, the other reads.
    pub(crate) fn carry(&mut self, bytes: &[u8], writing: Phase, reading: Phase) {
        for piece in bytes.chunks(PIECE) {
            during(writing, || self.near.write_all(piece)).expect("loopback");
            let room = &mut self.room[..piece.len()];
            during(reading, || self.far.read_exact(room)).expect("loopback");
        }
    }

    /// Makes so many bytes durable.
    pub(crate) fn sync(&mut self, bytes: usize) {
        let len = bytes.next_multiple_of(SECTOR);
        let at = if self.at + len > FILE { 0 } else { self.at };
        let bytes = &self.room[self.room.as_ptr().align_offset(PAGE)..][..len];
        let write =
            || self.file.write_all_at(bytes, at as u64).and_then(|()| self.file.sync_data());
        during(Phase::Sync, write).expect("a good disk");
        self.at = at + len;
    }
}
