//! Runs the jobs of a data folder without an executor.

use std::collections::VecDeque;
use std::fmt;
use std::future::poll_fn;
use std::io;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use super::files::{Host, Wait};
use super::job::{DiskJob, Done, Job, Outcome};
use super::operation::{Operation, Reply};
use super::run::run;
use crate::limits::Limits;

/// Turns the jobs of one server into file operations. It performs no IO.
///
/// 1. [Submit](Self::submit) all jobs of a step, so that they share one sync.
/// 2. Perform the [next operation](Self::next_operation), and pass its [result](Self::complete).
/// 3. Pass each [`next_done`](Self::next_done) to the server, and continue with 2.
pub struct Folder {
    /// `None` once the folder is closed.
    task: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
    shared: Shared,
}

#[derive(Clone, Debug, Default)]
struct Shared(Arc<Mutex<Exchange>>);

/// What the task and its `Folder` pass to each other.
#[derive(Debug, Default)]
struct Exchange {
    jobs: VecDeque<Job>,
    operation: Option<Operation>,
    result: Option<io::Result<Reply>>,
    outcomes: VecDeque<Outcome>,
    limits: Option<Limits>,
}

impl Folder {
    /// Creates the state of a folder that is not open yet. `path` only appears in messages.
    ///
    /// For ordinary files, prefer `os::Disk` to a `Folder`.
    #[must_use]
    pub fn new(path: PathBuf) -> Self {
        let shared = Shared::default();
        Self { task: Some(Box::pin(run(path, shared.clone()))), shared }
    }

    /// Changes the sizes of its operations. Only for the simulator.
    #[doc(hidden)]
    pub fn set_limits(&mut self, limits: Limits) {
        self.shared.lock().limits = Some(limits);
    }

    /// Adds a job.
    pub fn submit(&mut self, job: DiskJob) {
        self.shared.lock().jobs.push_back(job.0);
    }

    /// Returns the operation to perform, or `None` if one is in progress or there is no work.
    pub fn next_operation(&mut self) -> Option<Operation> {
        self.poll();
        self.shared.lock().operation.take()
    }

    /// Accepts the result of the operation that is in progress.
    ///
    /// These kinds of errors are handled specially:
    ///
    /// | [`ErrorKind`](io::ErrorKind) | meaning |
    /// |---|---|
    /// | `NotFound` | The file does not exist. |
    /// | `PermissionDenied` | The file cannot be opened for writing. |
    /// | `ResourceBusy` | Another program holds the file. The operation had no effect, and all files remain open. |
    /// | `StorageFull`, `QuotaExceeded`, `OutOfMemory` | A later attempt may succeed. |
    /// | `WouldBlock` | Another process has the lock, or too many files are open. |
    pub fn complete(&mut self, result: io::Result<Reply>) {
        self.shared.lock().result = Some(result);
        self.poll();
    }

    /// Returns the next result for the server.
    pub fn next_done(&mut self) -> Option<Done> {
        self.shared.lock().outcomes.pop_front().map(Done)
    }

    fn poll(&mut self) {
        let mut context = Context::from_waker(Waker::noop());
        let Some(task) = &mut self.task else { return };
        if task.as_mut().poll(&mut context).is_ready() {
            self.task = None;
        }
    }
}

impl fmt::Debug for Folder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Folder").field("is_closed", &self.task.is_none()).finish_non_exhaustive()
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Exchange> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Host for Shared {
    async fn receive(&mut self, jobs: &mut VecDeque<Job>, wait: Wait) {
        poll_fn(|_| {
            jobs.append(&mut self.lock().jobs);
            if wait == Wait::ForJob && jobs.is_empty() { Poll::Pending } else { Poll::Ready(()) }
        })
        .await;
    }

    async fn perform(&mut self, operation: &Operation) -> io::Result<Reply> {
        self.lock().operation = Some(operation.clone());
        poll_fn(|_| self.lock().result.take().map_or(Poll::Pending, Poll::Ready)).await
    }

    fn report(&mut self, outcome: Outcome) {
        self.lock().outcomes.push_back(outcome);
    }

    fn limits(&self) -> Limits {
        self.lock().limits.unwrap_or(Limits::DEFAULT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::DiskError;
    use crate::disk::File;

    /// Opens a folder with empty files, in which one operation fails. Describes the outcome.
    fn open(failing: &Operation, kind: io::ErrorKind) -> String {
        let mut folder = Folder::new("data".into());
        folder.submit(DiskJob(Job::Open));
        while let Some(operation) = folder.next_operation() {
            let is_read = matches!(operation, Operation::Read { .. });
            let reply = if is_read { Reply::Bytes(Vec::new()) } else { Reply::Done };
            folder.complete(if operation == *failing { Err(kind.into()) } else { Ok(reply) });
        }

        match std::iter::from_fn(|| folder.next_done()).last().map(|done| done.0) {
            Some(Outcome::Opened { can_append: true, .. }) => "appends".into(),
            Some(Outcome::Opened { can_append: false, .. }) => "needs an image".into(),
            Some(Outcome::Failed(DiskError::InUse { .. })) => "in use".into(),
            Some(Outcome::Failed(DiskError::File { path, .. })) => {
                format!("fails at {}", path.file_name().unwrap_or_default().display())
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn each_error_while_a_folder_is_opened_has_its_outcome() {
        use io::ErrorKind::{NotFound, Other, PermissionDenied, WouldBlock};

        let read_id = Operation::Read { file: File::Id, offset: 0, length: 4096 };
        for (operation, kind, expected) in [
            (Operation::CreateFolder, Other, "fails at data"),
            (Operation::Lock, WouldBlock, "in use"),
            (Operation::Lock, Other, "fails at lock"),
            (read_id.clone(), NotFound, "appends"),
            (read_id, Other, "fails at id"),
            (Operation::Open(File::Log), NotFound, "needs an image"),
            (Operation::Open(File::Log), PermissionDenied, "needs an image"),
            (Operation::Open(File::Log), Other, "fails at log"),
            (Operation::Remove(File::NewLog), Other, "appends"),
        ] {
            assert_eq!(open(&operation, kind), expected, "{operation:?}: {kind:?}");
        }
    }
}
