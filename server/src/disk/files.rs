//! The calls with which the jobs reach their host.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::mem;
use std::time::Duration;

use super::job::{Job, Outcome};
use super::operation::{File, Operation, Reply};
use crate::limits::Limits;

/// Provides jobs, performs operations, and receives outcomes.
pub(crate) trait Host {
    /// Adds the jobs that have arrived to `jobs`.
    async fn receive(&mut self, jobs: &mut VecDeque<Job>, wait: Wait);

    async fn perform(&mut self, operation: &Operation) -> io::Result<Reply>;

    fn report(&mut self, outcome: Outcome);

    fn limits(&self) -> Limits {
        Limits::DEFAULT
    }
}

/// Whether [`Host::receive`] waits while there is no job.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wait {
    ForJob,
    No,
}

/// A host, and the jobs that wait.
pub(super) struct Files<H> {
    pub(super) host: H,
    pub(super) jobs: VecDeque<Job>,
    /// Whether the job `Close` has begun.
    pub(super) has_begun_close: bool,
}

impl<H: Host> Files<H> {
    /// Performs an operation without which the job cannot continue.
    pub(super) async fn perform(&mut self, operation: Operation) -> io::Result<()> {
        self.retry_while_held(&operation, NECESSARY_WAIT).await.map(drop)
    }

    /// Performs an operation that a later job can repeat, so it waits only briefly for a held file.
    pub(super) async fn perform_optional(&mut self, operation: Operation) -> io::Result<()> {
        self.retry_while_held(&operation, OPTIONAL_WAIT).await.map(drop)
    }

    /// Performs an operation that only cleans up, so that its failure does no harm.
    pub(super) async fn attempt(&mut self, operation: Operation) {
        let _ = self.host.perform(&operation).await;
    }

    pub(super) async fn read(
        &mut self,
        file: File,
        offset: u64,
        length: usize,
    ) -> io::Result<Vec<u8>> {
        match self
            .retry_while_held(&Operation::Read { file, offset, length }, NECESSARY_WAIT)
            .await?
        {
            Reply::Bytes(bytes) => Ok(bytes),
            Reply::Done | Reply::Path(_) => Err(io::Error::other("the adapter returned no bytes")),
        }
    }

    /// Writes `buffer`, which remains unchanged.
    pub(super) async fn write(
        &mut self,
        file: File,
        offset: u64,
        buffer: &mut Vec<u8>,
    ) -> io::Result<()> {
        let operation = Operation::WriteAt { file, offset, bytes: mem::take(buffer) };
        let result = self.retry_while_held(&operation, NECESSARY_WAIT).await;
        if let Operation::WriteAt { bytes, .. } = operation {
            *buffer = bytes;
        }
        result.map(drop)
    }

    /// Shortens a file durably. Otherwise a power cut could leave a mix of its former end and later writes.
    pub(super) async fn truncate(&mut self, file: File, length: u64) -> io::Result<()> {
        self.perform(Operation::Truncate { file, length }).await?;
        self.perform(Operation::Sync(file)).await
    }

    /// Renames a file durably.
    pub(super) async fn rename(&mut self, from: File, to: File) -> io::Result<()> {
        self.perform(Operation::Rename { from, to }).await?;
        self.perform(Operation::SyncFolder).await
    }

    /// Whether the server has stopped.
    pub(super) async fn is_closing(&mut self) -> bool {
        self.host.receive(&mut self.jobs, Wait::No).await;
        self.has_begun_close || matches!(self.jobs.back(), Some(Job::Close(_)))
    }

    pub(super) fn warn(&mut self, text: String) {
        self.host.report(Outcome::Warning(text));
    }

    async fn retry_while_held(
        &mut self,
        operation: &Operation,
        limit: Duration,
    ) -> io::Result<Reply> {
        // After a failed sync, a second one may succeed although the bytes are lost.
        let can_repeat = !matches!(
            operation,
            Operation::Sync(_) | Operation::SyncFolder | Operation::SyncParents
        );

        let mut waited = Duration::ZERO;
        loop {
            let error = match self.host.perform(operation).await {
                Err(error) if can_repeat && is_held(&error) => error,
                result => return result,
            };
            if waited >= limit || (waited >= CLOSING_WAIT && self.is_closing().await) {
                return Err(error);
            }

            if waited == SILENT_WAIT {
                self.warn(format!(
                    "waiting for another program to close a file of the data folder: {error}"
                ));
            }
            self.attempt(Operation::Wait(RETRY_DELAY)).await;
            waited += RETRY_DELAY;
        }
    }
}

/// Whether an operation had no effect because another program, such as a virus scanner, holds the file open.
pub(super) fn is_held(error: &io::Error) -> bool {
    error.kind() == ErrorKind::ResourceBusy
}

/// The time between two attempts to use a held file. The following times are multiples of it.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// Writes wait meanwhile.
const OPTIONAL_WAIT: Duration = Duration::from_millis(100);
/// A longer wait causes a warning.
const SILENT_WAIT: Duration = Duration::from_secs(1);
/// A server that stops waits five seconds for its disk: for a last write, and for the move of its log.
const CLOSING_WAIT: Duration = Duration::from_secs(2);
/// After a minute, the server would stop with an error that does not name the cause.
const NECESSARY_WAIT: Duration = Duration::from_secs(30);
