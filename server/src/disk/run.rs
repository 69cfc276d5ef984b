//! Performs the jobs of a data folder in their order.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hamok::NodeId;
use hamok::embedding::Write;

use super::files::{Files, Host, Wait};
use super::job::{DiskError, Displacement, Ending, Job, Outcome};
use super::kept::Kept;
use super::log::{Log, lacks_space};
use super::operation::{File, Operation, Reply};

/// Performs jobs until `Close`. `path` is the folder, for messages.
pub(crate) async fn run(path: PathBuf, host: impl Host) {
    let files = Files { host, jobs: VecDeque::new(), has_begun_close: false };
    let mut worker = Worker {
        files,
        path,
        is_locked: false,
        log: Log::default(),
        kept: Kept::default(),
        has_former_log: false,
    };

    let ending = match worker.perform_jobs().await {
        Ok(ending) => ending,
        Err(error) => {
            worker.files.host.report(Outcome::Failed(error));
            worker.skip_jobs().await
        }
    };
    worker.close(ending).await;
}

struct Worker<H> {
    files: Files<H>,
    path: PathBuf,
    is_locked: bool,
    log: Log,
    kept: Kept,
    /// Whether the log was not replaced, so that it does not belong to the node that writes.
    has_former_log: bool,
}

impl<H: Host> Worker<H> {
    /// Returns the argument of `Close`. Between the jobs, the log is replaced in parts.
    async fn perform_jobs(&mut self) -> Result<Ending, DiskError> {
        loop {
            let wait = if self.log.is_being_replaced() { Wait::No } else { Wait::ForJob };
            self.files.host.receive(&mut self.files.jobs, wait).await;

            if let Some(job) = self.files.jobs.pop_front() {
                if let Job::Close(ending) = job {
                    return Ok(ending);
                }
                if let Some(outcome) = self.perform_job(job).await? {
                    self.files.host.report(outcome);
                }
            }

            let continued = self.log.continue_replacement(&mut self.files).await;
            continued.map_err(|error| self.error(File::Log, error))?;
        }
    }

    async fn perform_job(&mut self, job: Job) -> Result<Option<Outcome>, DiskError> {
        let outcome = match job {
            Job::Open => Ok(self.open().await?),
            Job::Reopen => Ok(self.reopen().await?),
            Job::StoreId(id) => {
                self.store_id(id).await.map_err(|error| self.error(File::Id, error))?;
                Ok(Outcome::Finished)
            }
            Job::SetAside(to) => self.move_log(to).await.map(|()| Outcome::Finished),
            Job::Write(_) if self.has_former_log => return Ok(None),
            Job::Write(write) => self.log.write(&mut self.files, write).await,
            Job::Replace(writes, displacement) => self.replace_log(writes, displacement).await,
            Job::ListKept => {
                self.kept.list(&mut self.files).await;
                Ok(Outcome::Finished)
            }
            Job::LoadKept(id) => Ok(Outcome::Loaded(id, self.kept.load(&mut self.files, id).await)),
            Job::DiscardKept(id) => {
                Ok(Outcome::Discarded { is_gone: self.kept.remove(&mut self.files, id).await })
            }
            Job::Close(_) => unreachable!("it ends the jobs"),
        };
        outcome.map(Some).map_err(|error| self.error(File::Log, error))
    }

    /// Ignores all jobs before `Close`, and returns its argument.
    async fn skip_jobs(&mut self) -> Ending {
        loop {
            match self.files.jobs.pop_front() {
                Some(Job::Close(ending)) => return ending,
                Some(_) => {}
                None => self.files.host.receive(&mut self.files.jobs, Wait::ForJob).await,
            }
        }
    }

    /// After a crash at any point, the folder has the former log, or the new log and the copy.
    async fn replace_log(
        &mut self,
        writes: Vec<Write>,
        Displacement { copy, evicted, removed }: Displacement,
    ) -> io::Result<Outcome> {
        let id = writes.last().expect("there is an image").id();
        let files = &mut self.files;
        self.has_former_log = true;

        let mut prepared = self.log.prepare_image(files, writes).await;
        if let (Ok(()), Some(label)) = (&prepared, copy) {
            prepared = self.kept.add(files, label, self.log.bytes(), evicted).await;
        }
        if prepared.as_ref().is_err_and(lacks_space) {
            self.log.abandon_replacement(files).await;
            return Ok(Outcome::NoSpace);
        }
        prepared?;

        self.log.complete_replacement(files).await?;
        self.has_former_log = false;
        for id in evicted.into_iter().chain(removed) {
            self.kept.remove(files, id).await;
        }
        Ok(Outcome::Persisted { id, bytes: self.log.bytes(), duration: None })
    }

    async fn open(&mut self) -> Result<Outcome, DiskError> {
        let created = self.files.host.perform(&Operation::CreateFolder).await;
        let created = created.map_err(|error| file_error(&self.path, error))?;

        match self.files.perform(Operation::Lock).await {
            Ok(()) => self.is_locked = true,
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                return Err(DiskError::InUse { path: self.path.clone() });
            }
            Err(error) => return Err(file_error(&self.path.join("lock"), error)),
        }
        if let Reply::Path(resolved) = created {
            self.path = resolved;
        }
        self.load().await
    }

    async fn reopen(&mut self) -> Result<Outcome, DiskError> {
        self.log.abandon_replacement(&mut self.files).await;
        self.files.attempt(Operation::Close(File::Log)).await;
        self.log = Log::default();
        self.has_former_log = false;
        self.load().await
    }

    async fn load(&mut self) -> Result<Outcome, DiskError> {
        let id = self.load_id().await.map_err(|error| self.error(File::Id, error))?;
        let log = self.log.load(&mut self.files).await;
        let log = log.map_err(|error| self.error(File::Log, error))?;
        let path = self.path.join(File::Log.name());
        let can_append = self.log.can_append();
        Ok(Outcome::Opened { path, id, log, can_append })
    }

    async fn load_id(&mut self) -> io::Result<Option<NodeId>> {
        let bytes = match self.files.read(File::Id, 0, MAX_ID_BYTES).await {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read?,
        };

        let id = String::from_utf8_lossy(&bytes).trim().parse().map(NodeId::new);
        // The file is written atomically, so this is damage. The log has the same id.
        if let Err(error) = &id {
            let path = self.path.join(File::Id.name());
            self.files.warn(format!("invalid node id in {}: {error}", path.display()));
        }
        Ok(id.ok())
    }

    async fn store_id(&mut self, id: NodeId) -> io::Result<()> {
        let files = &mut self.files;
        // The id comes last, so that the next start repeats this after an interruption.
        files.perform(Operation::SyncParents).await?;
        files.perform(Operation::Create(File::NewId)).await?;
        files.write(File::NewId, 0, &mut format!("{}\n", id.get()).into_bytes()).await?;
        files.perform(Operation::Sync(File::NewId)).await?;
        files.attempt(Operation::Close(File::NewId)).await;
        files.rename(File::NewId, File::Id).await
    }

    /// Renames the log, so that the next start creates a new node.
    async fn move_log(&mut self, to: File) -> io::Result<()> {
        self.log = Log::default();
        self.files.attempt(Operation::Close(File::Log)).await;
        self.files.rename(File::Log, to).await
    }

    async fn close(mut self, ending: Ending) {
        self.files.has_begun_close = true;
        self.log.abandon_replacement(&mut self.files).await;
        if ending == Ending::Left
            && self.is_locked
            && !self.has_former_log
            && let Err(error) = self.move_log(File::LeftLog).await
        {
            let path = self.path.join(File::Log.name());
            self.files.warn(format!(
                "the node has left its group, but its log cannot be moved: {}: {error}",
                path.display()
            ));
        }

        self.files.attempt(Operation::Unlock).await;
        self.files.host.report(Outcome::Closed);
    }

    fn error(&self, file: File, error: io::Error) -> DiskError {
        file_error(&self.path.join(file.name()), error)
    }
}

fn file_error(path: &Path, error: io::Error) -> DiskError {
    DiskError::File { path: path.to_owned(), error: Arc::new(error) }
}

/// An id has at most 20 digits, and may be surrounded by white space.
const MAX_ID_BYTES: usize = 4096;
