//! Frees the disk space of a replaced log in small steps.
//!
//! With the mount option `discard`, a disk that frees a whole log at once may delay all syncs for 50 ms or more.
//!
//! The steps destroy the content. So they need proof that nothing can read it:
//!
//! - The rename is durable. Otherwise a power cut could restore the old name.
//! - The file has no other name.
//! - It was not opened since its creation, for example by a backup.
//!
//! Any other file is only closed, and the system frees it after its last reader. So is the first large log since the start,
//! and any log while the user has no instance of inotify left. A server takes up to three instances to detect readers,
//! and they do not report a descriptor with `O_PATH`.

use std::mem::{self, MaybeUninit};
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::Duration;
use std::{fs, io, thread};

use rustix::fs::{FallocateFlags, fallocate, inotify};
use rustix::io::Errno;

use super::reserve::{LARGE_LOG_BYTES, is_suitable};

#[derive(Debug, Default)]
pub(super) struct Disposal {
    log: Option<Openings>,
    new_log: Option<Openings>,
    /// From the rename until the folder is synced.
    replaced: Option<OldLog>,
    /// Passes the size of each step to the thread that has the old log. If this is dropped, it closes the file.
    steps: Option<Sender<u64>>,
    /// The bytes since the last step.
    appended: u64,
}

/// Records whether any process opens a file.
#[derive(Debug)]
struct Openings(OwnedFd);

#[derive(Debug)]
struct OldLog {
    file: fs::File,
    openings: Openings,
}

/// Steps end at multiples of this, so that they free whole blocks.
const UNIT_BYTES: u64 = 128 << 10;
/// The old log shrinks faster than the new one grows, so the disk needs no further space.
const FREED_PER_APPENDED: u64 = 3;
/// Without appends, a log is freed in this many steps.
const IDLE_STEPS: u64 = 60;
const IDLE_INTERVAL: Duration = Duration::from_secs(1);

impl Disposal {
    /// The new log was created at `path`. It is only watched if `log` is large, since each user has few watches.
    pub(super) fn on_created(&mut self, path: &Path, log: Option<&fs::File>) {
        // The new log may need the space.
        self.steps = None;

        self.new_log = None;
        if let Some(log) = log
            && log.metadata().is_ok_and(|metadata| metadata.len() >= LARGE_LOG_BYTES)
            && is_suitable(log)
        {
            self.new_log = Openings::watch(path).ok();
        }
    }

    /// The new log has become the log. Takes the replaced one if it is watched.
    pub(super) fn on_replaced(&mut self, replaced: &mut Option<fs::File>) {
        if let Some(openings) = mem::replace(&mut self.log, self.new_log.take())
            && let Some(file) = replaced.take()
        {
            self.replaced = Some(OldLog { file, openings });
        }
    }

    pub(super) fn watches_log(&self) -> bool {
        self.log.is_some()
    }

    pub(super) fn on_folder_synced(&mut self) {
        let Some(old) = self.replaced.take() else { return };
        let (sender, steps) = mpsc::channel();
        self.steps = Some(sender);

        // After any error, the file is closed at once.
        drop(thread::Builder::new().name("hamok-disk".into()).spawn(move || old.free(&steps)));
    }

    pub(super) fn on_appended(&mut self, bytes: usize) {
        let Some(steps) = &self.steps else { return };
        self.appended += bytes as u64;
        if self.appended < UNIT_BYTES {
            return;
        }

        let has_ended = steps.send(FREED_PER_APPENDED * mem::take(&mut self.appended)).is_err();
        if has_ended {
            self.steps = None;
        }
    }
}

impl Openings {
    fn watch(path: &Path) -> io::Result<Self> {
        let events = inotify::init(inotify::CreateFlags::CLOEXEC | inotify::CreateFlags::NONBLOCK)?;
        inotify::add_watch(&events, path, inotify::WatchFlags::OPEN)?;
        Ok(Self(events))
    }

    /// Returns false only once for each opening. An error counts as one, and so does the end of the watch.
    fn are_absent(&self) -> bool {
        let mut buffer = [MaybeUninit::uninit(); 64];
        matches!(inotify::Reader::new(&self.0, &mut buffer).next(), Err(Errno::AGAIN))
    }
}

impl OldLog {
    /// Frees the file from its start on, and closes it.
    ///
    /// The system reports an opening only at its end, which a virus scanner can delay. Such a reader then finds a
    /// damaged log. If the steps shortened the file, it would find a valid one without the latest writes.
    fn free(self, steps: &Receiver<u64>) -> io::Result<()> {
        let length = self.file.metadata()?.len();
        let mut freed = 0;
        loop {
            let step = match steps.recv_timeout(IDLE_INTERVAL) {
                Ok(bytes) => bytes,
                Err(RecvTimeoutError::Timeout) => length / IDLE_STEPS,
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
            };
            let step = step.next_multiple_of(UNIT_BYTES);

            // In this order, since a program can open another name and then remove it.
            let is_unused = self.file.metadata()?.nlink() == 0 && self.openings.are_absent();
            if !is_unused || freed + step >= length {
                return Ok(());
            }

            let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
            fallocate(&self.file, flags, freed, step)?;
            freed += step;
        }
    }
}
