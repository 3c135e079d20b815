//! What clears a cluster away, however this process ends: a shell that waits for the end of a pipe. A handler of
//! signals would miss `kill -9` and a panic, and leave nodes that run, mounts and some 600 MB.

use crate::Failure;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// Each line names the processes that run. One that is dying may still make a file: hence the second try.
const SCRIPT: &str = r#"
trap '' INT TERM HUP
pids=
while read -r line; do pids=$line; done
[ -z "$pids" ] || kill -9 $pids
umount -l "$1"/node-?
rm -rf "$1" || { sleep 1; rm -rf "$1"; }
"#;

/// Of a temporary folder, with what is mounted at `node-N` in it, and of the processes that it is told of.
pub(crate) struct Warden {
    dir: PathBuf,
    shell: Child,
}

impl Warden {
    pub(crate) fn start() -> Result<Warden, Failure> {
        let made = tempfile::Builder::new().prefix("atoll-bench-").tempdir();
        let dir = made.map_err(|error| format!("cannot make a temporary folder: {error}"))?;
        let shell = Command::new("sh")
            .args(["-c", SCRIPT, "atoll-warden"])
            .arg(dir.path())
            .process_group(0) // What is sent to all of ours spares it.
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .map_err(|error| format!("cannot start sh: {error}"))?;
        Ok(Warden { dir: dir.keep(), shell })
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    /// These run, and no others: the number of one that has ended may become another's.
    pub(crate) fn watch<'a>(&mut self, running: impl Iterator<Item = &'a Child>) {
        let line: String = running.map(|it| format!("{} ", it.id())).chain(["\n".into()]).collect();
        // It fails if somebody has ended the shell, and so has taken its task.
        let _ = self.shell.stdin.as_mut().map(|pipe| pipe.write_all(line.as_bytes()));
    }
}

impl Drop for Warden {
    fn drop(&mut self) {
        let _ = self.shell.wait(); // Closes the pipe first.
    }
}
