//! How much room the disk has, and when the node hears of it.

use crate::journal::Keeper;
use crate::served::Served;
use crate::shard::Shard;
use node::Request;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use stdx::Duration;

/// Far less is written meanwhile than the reserve.
const INTERVAL: Duration = Duration::from_millis(100);

/// For as long as the node runs.
pub(crate) async fn run<P: Served>(
    shard: Rc<Shard<P>>,
    log: Keeper,
    folder: Arc<Path>,
    reserve: u64,
) {
    loop {
        if let Some(space) = log.ration(Arc::clone(&folder), reserve).await {
            shard.ask(Request::Space(space)).await;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Bytes that are free for `folder`, or about to be. A file system that does not say has room without end. It may
/// block, as on NFS.
pub(crate) fn free(folder: &Path) -> u64 {
    // This first: a slice that is freed in between had better count twice than make the node refuse.
    let coming = crate::disk::BACKLOG.bytes();
    let told = rustix::fs::statvfs(folder).ok().filter(|it| it.f_blocks > 0);
    told.map_or(u64::MAX, |it| it.f_bavail.saturating_mul(it.f_frsize).saturating_add(coming))
}
