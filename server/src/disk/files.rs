//! The calls with which the jobs reach their host.

use std::collections::VecDeque;
use std::io;
use std::mem;

use super::job::{Job, Outcome};
use super::operation::{File, Operation, Reply};
use crate::limits::Limits;

/// Provides jobs, performs operations, and receives outcomes.
pub(crate) trait Host {
    /// Adds the jobs that have arrived to `jobs`.
    async fn receive(&mut self, jobs: &mut VecDeque<Job>, wait: Wait);

    async fn perform(&mut self, operation: &Operation) -> io::Result<Reply>;

    fn report(&mut self, outcome: Outcome);

    /// Whether a write may begin before the end of its file.
    fn can_overwrite(&self) -> bool;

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
}

impl<H: Host> Files<H> {
    pub(super) async fn perform(&mut self, operation: Operation) -> io::Result<()> {
        self.host.perform(&operation).await.map(drop)
    }

    /// Performs an operation that only cleans up, so that its failure does no harm.
    pub(super) async fn attempt(&mut self, operation: Operation) {
        let _ = self.perform(operation).await;
    }

    pub(super) async fn read(
        &mut self,
        file: File,
        offset: u64,
        length: usize,
    ) -> io::Result<Vec<u8>> {
        match self.host.perform(&Operation::Read { file, offset, length }).await? {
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
        let operation = Operation::Write { file, offset, bytes: mem::take(buffer) };
        let result = self.host.perform(&operation).await;
        if let Operation::Write { bytes, .. } = operation {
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
        matches!(self.jobs.back(), Some(Job::Close(_)))
    }

    pub(super) fn warn(&mut self, text: String) {
        self.host.report(Outcome::Warning(text));
    }
}
