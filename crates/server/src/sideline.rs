//! A thread for work that strangers can ask for. A signature in a handshake takes up to milliseconds: some hundred
//! clients that connect at once would keep the shard from its heartbeats.

use std::cell::OnceCell;
use std::io;
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;
use tokio::task::JoinSet;

/// The thread begins with the first task, and ends with this.
#[derive(Debug, Default)]
pub(crate) struct Sideline(OnceCell<(Handle, oneshot::Sender<()>)>);

impl Sideline {
    /// Runs a task there; it is ended if nobody waits for it any more. Its sockets stay with their runtime.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        task: impl Future<Output = io::Result<T>> + Send + 'static,
    ) -> io::Result<T> {
        let mut running = JoinSet::new();
        running.spawn_on(task, self.handle()?);
        running.join_next().await.expect("one was spawned")?
    }

    fn handle(&self) -> io::Result<&Handle> {
        if let Some((handle, _)) = self.0.get() {
            return Ok(handle);
        }
        let (end, ended) = oneshot::channel();
        let (told, started) = std::sync::mpsc::channel();
        // Built there: a runtime may not be dropped within another, as it would be if there were no thread.
        std::thread::Builder::new().name("handshakes".into()).spawn(move || {
            let runtime =
                Builder::new_current_thread().build().expect("without drivers it needs nothing");
            told.send(runtime.handle().clone()).expect("it is waited for");
            runtime.block_on(ended)
        })?;
        let handle = started.recv().map_err(io::Error::other)?;
        Ok(&self.0.get_or_init(|| (handle, end)).0)
    }
}

#[cfg(test)]
mod tests;
