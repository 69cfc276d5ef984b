//! The data folder of a bare node. It runs the jobs of a server's folder on the thread of its caller.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, mem};

use hamok::embedding::{Input, Life, Write};
use hamok::{Config, Node};

use crate::disk::{DiskError, DiskJob, Ending, Folder, Job, Operation, Outcome, Reply};
use crate::error::Error;

/// The file of a bare [`Node`]: it locks a folder, restores the node, and performs its writes.
///
/// It is the code with which a server keeps its data, so it handles syncs, renames, torn writes and failed syncs in the same
/// way. It needs no thread, and each call blocks until the disk has finished. To drop it unlocks the folder.
///
/// The folder has the files of a server: `log`, `id` and `lock`, and at times [others](crate::disk::File). To open the folder
/// of a server, pass the number in its file `id` as the `NodeId`.
///
/// It does not notice that its files are deleted while they are open. The node then has
/// [a lost file](hamok::manual::bare_core#a-damaged-or-lost-file) at its next start.
///
/// [The bare core](hamok::manual::bare_core) shows it in an adapter.
pub struct LogFile {
    folder: Folder,
    perform: Perform,
    /// The log, for messages.
    path: PathBuf,
    /// The life of the node, and the number of its writes so far.
    life: Option<Life>,
    writes: u64,
    /// After a failure, no write may be confirmed: a second sync can succeed although the bytes are lost.
    failure: Option<DiskError>,
    warnings: Vec<String>,
}

type Perform = Box<dyn FnMut(&Operation) -> io::Result<Reply> + Send>;

impl LogFile {
    /// Opens a folder whose operations `perform` carries out. Only for `os` and the simulator.
    #[doc(hidden)]
    pub fn open_with(
        folder: &Path,
        config: Config,
        perform: Perform,
    ) -> Result<(Self, Node), Error> {
        let mut file = Self {
            folder: Folder::new(folder.to_owned()),
            perform,
            path: folder.to_owned(),
            life: None,
            writes: 0,
            failure: None,
            warnings: Vec::new(),
        };
        let Outcome::Opened { path, id, log, can_append } = file.run(Job::Open)? else {
            unreachable!("each job has its own outcome")
        };
        file.path = path;

        let own_id = config.id;
        let restart = if can_append { Node::resume } else { Node::restore };
        let node = match log {
            Some(stored) => {
                let restored = stored.and_then(|stored| restart(config, *stored));
                restored.map_err(|error| Error::of_log(file.path.clone(), error))?
            }
            None => Node::new(config).map_err(Error::Config)?,
        };

        // This job also makes the path of a new folder durable.
        if id != Some(own_id) {
            file.run(Job::StoreId(own_id))?;
        }
        file.life = Some(node.status().identity.life);
        Ok((file, node))
    }

    /// Performs the write of an [`Output::Persist`](hamok::embedding::Output::Persist). Returns its confirmation for the next step.
    ///
    /// A call takes about one sync. While the log is being shortened, it also writes about 1 MiB of the new file. Only an
    /// image that cannot wait, such as a snapshot from the leader, is written in one call.
    ///
    /// # Errors
    /// [`Error::Disk`] if the disk fails, or if `write` is not the next one of the node. No acknowledged change is lost, and
    /// all later calls fail, too. End the process, or pass [`Input::PersistFailed`] to the node. Drop both, and open the folder
    /// again when the disk works.
    pub fn persist(&mut self, write: Write) -> Result<Input, Error> {
        let id = write.id();
        self.writes += 1;
        if self.failure.is_none() && (Some(id.life()) != self.life || id.number() != self.writes) {
            let text = format!(
                "expected write {} of the node that was opened with this file, but got {id}; pass each \
                 `Output::Persist` once, and in order",
                self.writes
            );
            self.fail(io::Error::new(ErrorKind::InvalidInput, text));
        }

        let outcome = self.run(Job::Write(write))?;
        assert!(
            matches!(outcome, Outcome::Persisted { id: durable, .. } if durable == id),
            "each job has its own outcome"
        );
        Ok(Input::Persisted(id))
    }

    /// Returns the lines for your log since the last call, such as that a full disk keeps the file from being shortened.
    ///
    /// It keeps only the latest 16.
    pub fn take_warnings(&mut self) -> Vec<String> {
        mem::take(&mut self.warnings)
    }

    /// Performs operations until a job has its outcome. What remains of a replacement continues with the next job.
    fn run(&mut self, job: Job) -> Result<Outcome, Error> {
        if let Some(failure) = &self.failure {
            return Err(Error::Disk(failure.clone()));
        }
        self.folder.submit(DiskJob(job));

        let mut waited = Duration::ZERO;
        loop {
            while let Some(done) = self.folder.next_done() {
                match done.0 {
                    Outcome::Debug(_) => {}
                    Outcome::Warning(text) => self.warn(text),
                    Outcome::Failed(error) => {
                        self.failure = Some(error.clone());
                        return Err(Error::Disk(error));
                    }
                    outcome @ (Outcome::Opened { .. }
                    | Outcome::Finished
                    | Outcome::Persisted { .. }
                    | Outcome::Closed) => return Ok(outcome),
                    Outcome::Kept(_)
                    | Outcome::Loaded(..)
                    | Outcome::Discarded { .. }
                    | Outcome::NoSpace => {
                        unreachable!("only a lobby keeps matches")
                    }
                }
            }

            // Without an operation, the folder has just reported the outcome.
            let Some(operation) = self.folder.next_operation() else { continue };
            if let Operation::Wait(time) = operation {
                waited += time;
            }
            // A server waits for a file descriptor until it stops. Here, the blocked caller may be the only one that could
            // close a file. So this closes the folder, which then fails the job with the cause.
            if waited > MAX_WAIT && self.failure.is_none() {
                self.fail(ErrorKind::TimedOut.into());
                self.folder.submit(DiskJob(Job::Close(Ending::Stopped)));
            }

            let result = (self.perform)(&operation);
            self.folder.complete(result);
        }
    }

    /// Lets all later jobs fail.
    fn fail(&mut self, error: io::Error) {
        self.failure = Some(DiskError::File { path: self.path.clone(), error: Arc::new(error) });
    }

    fn warn(&mut self, text: String) {
        if self.warnings.len() == MAX_WARNINGS {
            self.warnings.remove(0);
        }
        self.warnings.push(text);
    }
}

impl Drop for LogFile {
    fn drop(&mut self) {
        self.folder.submit(DiskJob(Job::Close(Ending::Stopped)));
        while let Some(operation) = self.folder.next_operation() {
            let result = (self.perform)(&operation);
            self.folder.complete(result);
        }
    }
}

impl fmt::Debug for LogFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogFile").field("path", &self.path).finish_non_exhaustive()
    }
}

/// The longest time for which one call waits for a held file or for a file descriptor.
const MAX_WAIT: Duration = Duration::from_secs(5);
const MAX_WARNINGS: usize = 16;
