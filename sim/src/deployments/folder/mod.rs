//! A data folder on its own disk. It performs the operations of a real [`disk::Folder`] in
//! simulated time.
//!
//! `file_system.rs` has its files. `directory.rs` is what a power cut leaves of their names, and `contents.rs` of their
//! bytes. `usage.rs` counts the work of a folder.

pub(super) mod contents;
pub(super) mod directory;
mod file_system;
#[cfg(test)]
mod tests;
mod usage;

use std::io::{self, ErrorKind};
use std::time::Duration;

use hamok_server::disk::{self, DiskJob, Done, File, Operation, Reply};
use hamok_server::internal::Limits;

use self::contents::Contents;
use self::file_system::FileSystem;
use self::usage::Usage;
use crate::setup::{Draws, Rng, Stream};
use crate::world::sectors::Order;

/// A folder, and the part of a process that uses it.
#[derive(Debug)]
pub(crate) struct Folder {
    pub(crate) refusal: Option<Refusal>,
    pub(crate) usage: Usage,
    pub(crate) limits: Limits,
    files: FileSystem,
    process: Option<disk::Folder>,
    /// The operation in progress. It takes effect when it completes.
    operation: Option<Operation>,
    /// The time at which the operation completes, or at which new jobs begin.
    due: Option<Duration>,
    is_hung: bool,
    is_copy: bool,
    /// Whether the last operation was a sync that has failed.
    has_failed_sync: bool,
    slowness: Duration,
    timing: Timing,
    rng: Rng,
}

/// Operations that fail without an effect.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Refusal {
    pub(crate) applies: fn(&Operation) -> bool,
    pub(crate) error: ErrorKind,
}

/// The longest times that operations take.
#[derive(Clone, Debug)]
pub(crate) struct Timing {
    pub(crate) operation: Duration,
    pub(crate) sync: Duration,
}

impl Folder {
    /// Returns a folder that does not exist yet.
    pub(crate) fn new(seed: u64, timing: Timing) -> Self {
        Self {
            refusal: None,
            usage: Usage::default(),
            limits: Limits::DEFAULT,
            files: FileSystem::default(),
            process: None,
            operation: None,
            due: None,
            is_hung: false,
            is_copy: false,
            has_failed_sync: false,
            slowness: Duration::ZERO,
            timing,
            rng: Draws::new(seed, &[]).rng(Stream::DiskLatency, 0, 0),
        }
    }

    /// Adds a job. The first one after a process has ended belongs to a new process.
    pub(crate) fn submit(&mut self, now: Duration, job: DiskJob) {
        self.process.get_or_insert_with(|| disk::Folder::new(PATH.into())).submit(job);
        self.due.get_or_insert(now);
    }

    /// Returns when [`advance`](Self::advance) has work to do.
    pub(crate) fn next_time(&self) -> Option<Duration> {
        self.due.filter(|_| !self.is_hung)
    }

    /// Performs the operations that complete until `now`.
    pub(crate) fn advance(&mut self, now: Duration) -> Vec<Done> {
        let mut done = Vec::new();
        while self.next_time().is_some_and(|due| due <= now) {
            let completed = self.operation.take();
            let result = completed.as_ref().map(|operation| self.perform(operation));

            let process = self.process.as_mut().expect("it has jobs");
            process.set_limits(self.limits);
            if let Some(result) = result {
                process.complete(result);
            }
            self.operation = process.next_operation();
            while let Some(job) = process.next_done() {
                done.push(job);
            }

            self.due = self.duration().map(|duration| now + duration);
            if completed == Some(Operation::Unlock) {
                self.process = None;
            }
        }
        done
    }

    /// Ends the process. The page cache survives, with any part of the operation in progress.
    pub(crate) fn kill(&mut self) {
        if let Some(mut operation) = self.operation.take()
            && self.rng.chance(500_000)
        {
            if let Operation::WriteAt { bytes, .. } = &mut operation {
                bytes.truncate(self.rng.between(0, bytes.len() as u64) as usize);
            }
            // No process receives the result.
            let _ = self.files.perform(&operation);
        }

        self.files.unlock();
        self.process = None;
        self.due = None;
    }

    /// Ends the process, and loses any part of what is not durable.
    pub(crate) fn power_cut(&mut self) {
        self.kill();
        self.files.power_cut(&mut self.rng);
    }

    /// Writes the unsynced end of the log, except for one sector in its middle. A power cut must follow.
    pub(crate) fn leave_gap(&mut self) {
        if let Some(log) = self.files.contents_mut(File::Log) {
            log.leave_gap();
        }
    }

    /// Writes the unsynced end of the log, except for an early sector. A power cut must follow. Returns false if the end is
    /// too short, or if the log has no marks, so that it need not survive that.
    pub(crate) fn lose_early_sector(&mut self) -> bool {
        let Some(log) = self.files.contents_mut(File::Log) else { return false };
        log.order_of_log() == Order::Any && log.lose_early_sector(&mut self.rng)
    }

    /// Returns the logs that a power cut could have left at earlier times.
    pub(crate) fn past_power_cuts(&self) -> impl Iterator<Item = Vec<u8>> {
        self.files.contents(File::Log).into_iter().flat_map(Contents::past_power_cuts)
    }

    /// Returns a copy whose log has zeroed sectors with synced appends behind them, if the log is long enough.
    pub(crate) fn copy_with_zeroed_sectors(&self, rng: &mut Rng) -> Option<Self> {
        let bytes = self.files.contents(File::Log)?.with_zeroed_sectors(rng)?;
        let mut copy = self.copy(rng.raw());
        *copy.files.contents_mut(File::Log)? = Contents::durable(bytes);
        Some(copy)
    }

    /// Returns a durable copy of the files, which no process uses.
    pub(crate) fn copy(&self, seed: u64) -> Self {
        Self { files: self.files.copy(), is_copy: true, ..Self::new(seed, self.timing.clone()) }
    }

    /// Returns whether it began as a [copy](Self::copy).
    pub(crate) fn is_copy(&self) -> bool {
        self.is_copy
    }

    /// Flips a bit of the log. Returns false if there is none.
    pub(crate) fn damage(&mut self) -> bool {
        let Some(log) = self.files.contents_mut(File::Log) else { return false };
        log.flip_bit(&mut self.rng)
    }

    /// Ends the process, and removes the folder.
    pub(crate) fn wipe(&mut self) {
        self.kill();
        self.files = FileSystem::default();
    }

    /// Ends the process, and removes the log. The id remains.
    pub(crate) fn remove_log(&mut self) {
        self.kill();
        self.files.remove_durably(File::Log);
    }

    pub(crate) fn bytes(&self, file: File) -> Option<&[u8]> {
        self.files.bytes(file)
    }

    /// Returns the number of bytes at the end of the log that no sync has covered.
    pub(crate) fn unsynced_bytes(&self) -> usize {
        self.files.contents(File::Log).map_or(0, Contents::unsynced_bytes)
    }

    /// Replaces or removes a file while no process uses the folder.
    #[cfg(test)]
    pub(crate) fn replace(&mut self, file: File, bytes: Option<Vec<u8>>) {
        assert!(!self.is_in_use(), "a process uses the folder");
        self.files.remove_durably(file);
        if let Some(bytes) = bytes {
            self.files.add_durably(file, bytes);
        }
    }

    /// Returns whether a process has begun to use the folder, and has not unlocked it.
    pub(crate) fn is_in_use(&self) -> bool {
        self.process.is_some()
    }

    /// Limits the bytes that files can take in addition to their present ones.
    pub(crate) fn set_free_bytes(&mut self, free: Option<u64>) {
        self.files.faults.free_bytes = free;
    }

    /// Sets whether no operation completes.
    pub(crate) fn set_hung(&mut self, now: Duration, is_hung: bool) {
        self.is_hung = is_hung;
        self.due = self.due.map(|due| due.max(now));
    }

    /// Sets the time that each sync takes in addition.
    pub(crate) fn set_slowness(&mut self, time: Duration) {
        self.slowness = time;
    }

    pub(crate) fn set_out_of_descriptors(&mut self, is_out: bool) {
        self.files.faults.is_out_of_descriptors = is_out;
    }

    /// Sets the file that another program reads, which blocks each change of its name.
    pub(crate) fn set_held(&mut self, file: Option<File>) {
        self.files.faults.held = file;
    }

    /// Sets whether the next sync of the log fails.
    pub(crate) fn set_failing_sync(&mut self, fails: bool) {
        self.files.faults.fails_sync = fails;
    }

    /// Returns what a start would read, or `None` if there is no log.
    #[cfg(test)]
    pub(crate) fn stored(
        &self,
    ) -> Option<Result<hamok::embedding::Stored, hamok::embedding::RestoreError>> {
        self.files.bytes(File::Log).map(hamok::embedding::Stored::decode)
    }

    /// Performs an operation at once.
    pub(crate) fn perform(&mut self, operation: &Operation) -> io::Result<Reply> {
        if let Some(refusal) = self.refusal
            && (refusal.applies)(operation)
        {
            return Err(refusal.error.into());
        }
        self.usage.record(operation, self.bytes(File::Log).map_or(0, <[u8]>::len));

        // After an error of its disk, a file system may refuse further changes.
        let is_refused = self.has_failed_sync
            && matches!(operation, Operation::Truncate { .. })
            && self.rng.chance(500_000);
        let result = if is_refused {
            Err(ErrorKind::ReadOnlyFilesystem.into())
        } else {
            self.files.perform(operation)
        };

        self.has_failed_sync = matches!(operation, Operation::Sync(_)) && result.is_err();
        result
    }

    /// Draws the duration of the operation in progress.
    fn duration(&mut self) -> Option<Duration> {
        let operation = self.operation.as_ref()?;
        if let Operation::Wait(duration) = operation {
            return Some(*duration);
        }

        let syncs = matches!(
            operation,
            Operation::Sync(_) | Operation::SyncFolder | Operation::SyncParents
        );
        let longest = if syncs { self.timing.sync } else { self.timing.operation };
        let time = Duration::from_nanos(self.rng.between(0, longest.as_nanos() as u64));
        Some(if syncs { time + self.slowness } else { time })
    }
}

impl Default for Timing {
    fn default() -> Self {
        Self { operation: Duration::ZERO, sync: Duration::from_millis(2) }
    }
}

/// Paths appear in messages, and so in the trace hash. Windows adds no `\` to a path that ends with a separator.
const PATH: &str = "data/";
