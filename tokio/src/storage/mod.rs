//! Where a node keeps its state: in a folder, or only in memory.

mod folder;
mod log;

use std::io;
use std::iter;
use std::path::PathBuf;
use std::sync::mpsc::RecvTimeoutError::Timeout;
use std::sync::{Arc, Once, mpsc as blocking};
use std::thread;
use std::time::Duration;

use hamok::{Write, WriteId};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

pub(crate) use self::folder::{Folder, Opened, sync_parents};
use self::log::Log;
pub(crate) use self::log::sync_folder;
use crate::error::StopError;
use crate::message::Message;

/// Performs the writes of a node.
#[derive(Debug)]
pub(crate) enum Storage {
    /// Nothing is stored.
    Memory,
    /// A thread performs the writes.
    Disk {
        writes: mpsc::UnboundedSender<Queued>,
        path: PathBuf,
        ended: blocking::Receiver<Folder>,
        /// The last write, and the time since which the disk has confirmed none. `None` if all
        /// writes are durable.
        unconfirmed: Option<(WriteId, Instant)>,
        /// Logs once that the disk is late with its next confirmation.
        warning: Once,
        /// Whether a wait for the disk has timed out since its last confirmation.
        is_hung: bool,
    },
}

/// A write, and what is dropped after it.
type Queued = (Write, Option<blocking::Sender<()>>);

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
        let (end, ended) = blocking::channel();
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
        Self::Disk { writes, path, ended, unconfirmed: None, warning: Once::new(), is_hung: false }
    }

    /// Requests a write. Returns its id if it needs no confirmation from the disk.
    ///
    /// With `blocks`, it waits for the disk. So the paused time of a test does not pass meanwhile.
    pub(crate) fn persist(&mut self, write: Write, blocks: bool) -> Option<WriteId> {
        match self {
            Self::Memory => Some(write.id()),
            Self::Disk { writes, unconfirmed, is_hung, .. } => {
                let since = unconfirmed.map_or_else(Instant::now, |(_, since)| since);
                *unconfirmed = Some((write.id(), since));
                let (done, written) = (blocks && !*is_hung).then(blocking::channel).unzip();
                // If the thread has failed, its message is on the way to the driver.
                let _ = writes.send((write, done));
                *is_hung |=
                    written.is_some_and(|it| it.recv_timeout(SLOW_WRITE_TIME) == Err(Timeout));
                None
            }
        }
    }

    /// Restarts the time that the disk has for its next confirmation: it has confirmed a write, or
    /// the process was paused.
    pub(crate) fn restart_timeout(&mut self, confirmed: Option<WriteId>) {
        if let Self::Disk { unconfirmed, warning, is_hung, .. } = self {
            *is_hung &= confirmed.is_none();
            *warning = Once::new();
            let waiting = unconfirmed.filter(|(last, _)| Some(*last) != confirmed);
            *unconfirmed = waiting.map(|(last, _)| (last, Instant::now()));
        }
    }

    /// Returns the time since which the disk has confirmed none of the pending writes.
    pub(crate) fn waits_since(&self) -> Option<Instant> {
        let Self::Disk { unconfirmed, .. } = self else { return None };
        unconfirmed.map(|(_, since)| since)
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
        // In real time, even if a test has paused the time of the runtime.
        let folder = match spawn_blocking(move || ended.recv_timeout(MAX_CLOSE_TIME)).await {
            Ok(Ok(folder)) => folder,
            Ok(Err(Timeout)) => {
                return Err(StopError::Storage {
                    path,
                    error: Arc::new(io::ErrorKind::TimedOut.into()),
                });
            }
            Ok(Err(_)) | Err(_) => return Err(StopError::Panicked),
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
    mut queue: mpsc::UnboundedReceiver<Queued>,
    driver: &mpsc::Sender<Message>,
) -> io::Result<()> {
    let mut batch = Vec::new();
    while !(queue.is_closed() && queue.is_empty()) {
        if log.is_being_replaced() {
            batch.extend(iter::from_fn(|| queue.try_recv().ok()).take(MAX_BATCH));
        } else {
            queue.blocking_recv_many(&mut batch, MAX_BATCH);
        }
        let _done: Vec<_> = batch.iter_mut().filter_map(|(_, done)| done.take()).collect();
        if let Some(last) = log.write(batch.drain(..).map(|(write, _)| write))? {
            // If the driver has ended, the remaining writes still become durable.
            let _ = driver.blocking_send(Message::Persisted(last));
        }
        log.continue_replacement()?;
    }
    log.abandon_replacement()
}
