//! What `atoll backup` and `atoll restore` do, a step at a time, so that a script can put a failure between two.

use crate::tests::backup::{Taken, blob, count, fields, pieces, reply};
use crate::tests::leaders::Cluster;
use alloc::collections::{BTreeMap, VecDeque};
use wire::resp::{Args, Reply};

/// The folder of a backup.
#[derive(Default)]
pub(super) struct Folder {
    keyspace: String,
    taken: Taken,
    /// What is left to restore.
    pieces: VecDeque<Args>,
}

impl Cluster {
    /// In RESP3, which names what it answers.
    fn said(&mut self, n: usize, line: &str) -> Result<BTreeMap<String, Reply>, String> {
        self.run(n, "HELLO 3");
        self.run(n, line);
        let said = reply(&self.last);
        self.run(n, "HELLO 2");
        match said {
            Reply::Error(text) => Err(text.to_string()),
            said => fields(said),
        }
    }
}

impl Folder {
    /// Begins a backup through node `n`.
    pub(super) fn begin(
        &mut self,
        cluster: &mut Cluster,
        n: usize,
        keyspace: &str,
    ) -> Result<String, String> {
        let said = cluster.said(n, &format!("ATOLL BACKUP BEGIN {keyspace}"))?;
        *self =
            Folder { keyspace: keyspace.into(), taken: Taken::begun(&said), ..Folder::default() };
        Ok(format!("begun, {} keys", count(&said, "keys")))
    }

    /// Fetches the rest of it.
    pub(super) fn finish(&mut self, cluster: &mut Cluster, n: usize) -> Result<String, String> {
        for seq in 1.. {
            let said = cluster.said(n, &format!("ATOLL BACKUP CHUNK {seq}"))?;
            self.taken.chunks.push(blob(&said));
            if count(&said, "last") == 1 {
                break;
            }
        }
        cluster.run(n, "ATOLL BACKUP END");
        let state = self.taken.at(self.taken.index)?;
        let keys = state.keys();
        self.pieces = pieces(state, &self.keyspace, 1).into();
        Ok(format!("whole, {keys} keys"))
    }

    /// Gives node `n` up to so many pieces of it.
    pub(super) fn restore(
        &mut self,
        cluster: &mut Cluster,
        n: usize,
        most: usize,
    ) -> Result<String, String> {
        for piece in self.pieces.drain(..most.min(self.pieces.len())) {
            cluster.call(n, &piece);
            if let Reply::Error(text) = reply(&cluster.last) {
                return Err(text.to_string());
            }
        }
        Ok(format!("{} pieces left", self.pieces.len()))
    }
}
