//! Where a node keeps its state: in a folder, or only in memory.

mod folder;
mod log;

use std::io;
use std::iter;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Once};
use std::thread;
use std::time::Duration;

use hamok::{Write, WriteId};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout};

pub(crate) use self::folder::{Folder, Opened};
use self::log::Log;
use crate::driver::Message;
use crate::error::StopError;

/// Performs the writes of a node.
#[derive(Debug)]
pub(crate) enum Storage {
    /// Nothing is stored.
    Memory,
    /// A thread performs the writes.
    Disk {
        writes: mpsc::UnboundedSender<Write>,
        path: PathBuf,
        ended: oneshot::Receiver<Folder>,
        /// The last write, and the time since which the disk has confirmed none. `None` if all
        /// writes are durable.
        unconfirmed: Option<(WriteId, Instant)>,
        /// Logs once that the disk is late with its next confirmation.
        warning: Once,
    },
}

/// The most writes that share one sync. It bounds the time until the first one is confirmed.
const MAX_BATCH: usize = 1024;
/// A node that stops does not wait longer for a disk that does not respond.
const MAX_CLOSE_TIME: Duration = Duration::from_secs(5);
/// A write that takes longer causes a warning.
const SLOW_WRITE_TIME: Duration = Duration::from_secs(5);
/// A disk that confirms no write for this time is considered to have failed.
const MAX_WRITE_TIME: Duration = Duration::from_secs(60);

impl Storage {
    /// Starts a thread that performs the writes, and reports to `driver` what is durable.
    pub(crate) fn start(folder: Folder, driver: mpsc::Sender<Message>) -> Self {
        // The core limits the size of unconfirmed writes.
        let (writes, queue) = mpsc::unbounded_channel();
        let (end, ended) = oneshot::channel();
        let node = driver.clone();
        let mut log = Log::new(folder.path(), move || node.is_closed());
        let path = log.path().to_owned();
        // The runtime would wait for one of its threads, even if the disk does not respond.
        thread::spawn(move || {
            if let Err(error) = write_all(&mut log, queue, &driver) {
                let path = log.path().to_owned();
                // If the driver has ended, nobody waits for the write.
                let _ = driver.blocking_send(Message::StorageFailed { path, error });
            }
            // If the driver has stopped waiting, this unlocks the folder.
            let _ = end.send(folder);
        });
        Self::Disk { writes, path, ended, unconfirmed: None, warning: Once::new() }
    }

    /// Requests a write. Returns its id if it needs no confirmation from the disk.
    pub(crate) fn persist(&mut self, write: Write) -> Option<WriteId> {
        match self {
            Self::Memory => Some(write.id()),
            Self::Disk { writes, unconfirmed, .. } => {
                let since = unconfirmed.map_or_else(Instant::now, |(_, since)| since);
                *unconfirmed = Some((write.id(), since));
                // If the thread has failed, its message is on the way to the driver.
                let _ = writes.send(write);
                None
            }
        }
    }

    /// Restarts the time that the disk has for its next confirmation: it has confirmed a write, or
    /// the process was paused.
    pub(crate) fn restart_timeout(&mut self, confirmed: Option<WriteId>) {
        if let Self::Disk { unconfirmed, warning, .. } = self {
            *warning = Once::new();
            let waiting = unconfirmed.filter(|(last, _)| Some(*last) != confirmed);
            *unconfirmed = waiting.map(|(last, _)| (last, Instant::now()));
        }
    }

    /// Returns an error if the disk does not respond. Logs a warning long before that.
    pub(crate) fn timeout_error(&self) -> Option<StopError> {
        let Self::Disk { path, unconfirmed: Some((_, since)), warning, .. } = self else {
            return None;
        };
        if since.elapsed() > SLOW_WRITE_TIME {
            let path = path.display();
            warning.call_once(|| tracing::warn!(%path, "the disk does not respond; check it"));
        }
        (since.elapsed() > MAX_WRITE_TIME).then(|| StopError::Storage {
            path: path.clone(),
            error: Arc::new(io::ErrorKind::TimedOut.into()),
        })
    }

    /// Waits until all requested writes are durable, and unlocks the folder. With `has_left`, moves
    /// the log aside, since the node does not belong to its group any longer.
    ///
    /// # Errors
    /// If the disk does not respond. The folder remains locked until it does.
    pub(crate) async fn close(self, has_left: bool) -> Result<(), StopError> {
        let Self::Disk { writes, path, ended, .. } = self else { return Ok(()) };
        drop(writes);
        let folder = match timeout(MAX_CLOSE_TIME, ended).await {
            Ok(Ok(folder)) => folder,
            Ok(Err(_)) => return Err(StopError::Panicked),
            Err(late) => return Err(StopError::Storage { path, error: Arc::new(late.into()) }),
        };
        if has_left && let Err(error) = folder.move_log("left") {
            tracing::warn!("the node has left its group, but its log cannot be moved: {error}");
        }
        Ok(())
    }
}

/// Performs writes in order until the driver ends. All that are waiting share one sync. Between them,
/// the file is replaced in parts.
fn write_all(
    log: &mut Log,
    mut queue: mpsc::UnboundedReceiver<Write>,
    driver: &mpsc::Sender<Message>,
) -> io::Result<()> {
    while !(queue.is_closed() && queue.is_empty()) {
        let mut batch = Vec::new();
        if log.is_being_replaced() {
            batch.extend(iter::from_fn(|| queue.try_recv().ok()).take(MAX_BATCH));
        } else {
            queue.blocking_recv_many(&mut batch, MAX_BATCH);
        }
        if let Some(last) = log.write(batch)? {
            // If the driver has ended, the remaining writes still become durable.
            let _ = driver.blocking_send(Message::Persisted(last));
        }
        log.continue_replacement()?;
    }
    log.abandon_replacement()
}

/// Makes the entries of a folder durable: new, renamed and removed files.
fn sync_folder(folder: &Path) -> io::Result<()> {
    if cfg!(unix) { std::fs::File::open(folder)?.sync_all() } else { Ok(()) }
}
