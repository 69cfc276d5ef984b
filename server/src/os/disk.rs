//! The thread of a data folder.

use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Waker};
use std::thread::{self, Thread};
use std::time::Instant;

use super::files::Handles;
use crate::disk::{DiskJob, Done, Ending, Host, Job, Operation, Outcome, Reply, Wait, run};

/// A thread that performs the jobs of one server in its data folder.
///
/// If this is dropped, the thread finishes the jobs that it has, unlocks the folder, and ends.
/// Nothing waits for it, since a disk may hang.
#[derive(Debug)]
pub struct Disk {
    queue: Arc<Mutex<VecDeque<Job>>>,
    thread: Thread,
}

impl Disk {
    /// Starts the thread. It calls `on_done` with each result for the server.
    ///
    /// # Errors
    /// If no thread can be started. Errors of the folder are passed to `on_done`.
    pub fn start(folder: PathBuf, on_done: impl FnMut(Done) + Send + 'static) -> io::Result<Self> {
        let queue = Arc::default();
        let handles = Handles::new(folder.clone());
        let host = Blocking { queue: Arc::clone(&queue), handles, on_done, begun: Instant::now() };

        let thread = thread::Builder::new().name("hamok-disk".into()).spawn(move || {
            let polled = pin!(run(folder, host)).poll(&mut Context::from_waker(Waker::noop()));
            assert!(polled.is_ready(), "the calls of this host block");
        })?;
        Ok(Self { queue, thread: thread.thread().clone() })
    }

    /// Adds a job. It never waits for the disk: the node limits the size of its unconfirmed writes.
    pub fn submit(&self, job: DiskJob) {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner).push_back(job.0);
        // This is only a system call if the thread sleeps.
        self.thread.unpark();
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.submit(DiskJob(Job::Close(Ending::Stopped)));
    }
}

struct Blocking<F> {
    queue: Arc<Mutex<VecDeque<Job>>>,
    handles: Handles,
    on_done: F,
    /// The time at which the current job began.
    begun: Instant,
}

impl<F: FnMut(Done)> Host for Blocking<F> {
    async fn receive(&mut self, jobs: &mut VecDeque<Job>, wait: Wait) {
        loop {
            jobs.append(&mut self.queue.lock().unwrap_or_else(PoisonError::into_inner));
            if wait == Wait::No || !jobs.is_empty() {
                break;
            }
            thread::park();
        }
        self.begun = Instant::now();
    }

    async fn perform(&mut self, operation: &Operation) -> io::Result<Reply> {
        self.handles.perform(operation)
    }

    fn report(&mut self, mut outcome: Outcome) {
        if let Outcome::Persisted { duration, .. } = &mut outcome {
            *duration = Some(self.begun.elapsed());
        }
        (self.on_done)(Done(outcome));
    }
}
