//! The jobs that a server has given to its disk, and how long it waits for them.

use std::io::ErrorKind;
use std::mem;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use hamok::embedding::{Write, WriteId};

use crate::disk::{DiskError, DiskJob, Job};
use crate::error::Error;
use crate::machine::context::Context;
use crate::machine::io::{Level, Output};
use crate::machine::lobby::{Exchange, Shelf};

#[derive(Debug, Default)]
pub(crate) struct Storage {
    pub(crate) has_disk: bool,
    /// The log, once the folder is open.
    pub(crate) path: PathBuf,
    /// The number of jobs without a result, not counting writes.
    open_jobs: u32,
    /// When to warn that the last of those jobs has no result. `None` after the warning.
    job_is_late_at: Option<Duration>,
    /// `None` if all writes are durable.
    unconfirmed: Option<Unconfirmed>,
    /// Whether it was logged that the disk is late with its next confirmation.
    has_warned: bool,
    /// The longest wait that has ended since it was last taken.
    longest_wait: Duration,
    /// Set while the log must keep the data of the former node.
    held: Option<Held>,
    /// Whether the replacement of that data has neither succeeded nor failed yet.
    pub(crate) is_replacing: bool,
    /// The kept matches of a player. `None` if it keeps none.
    pub(crate) shelf: Option<Shelf>,
}

#[derive(Debug)]
struct Held {
    /// The writes of the present node, from its last image on.
    writes: Vec<Write>,
    exchange: Exchange,
}

/// The writes that the disk has not confirmed.
#[derive(Clone, Copy, Debug)]
struct Unconfirmed {
    last: WriteId,
    /// The time since which the disk has confirmed none.
    since: Duration,
}

/// A write that takes longer causes a warning, and the server does not count as ready.
const SLOW_WRITE_TIME: Duration = Duration::from_secs(5);
/// Another job that takes longer causes a warning. It may read the whole log.
const SLOW_JOB_TIME: Duration = Duration::from_secs(10);
/// A disk that confirms no write for this time is considered to have failed.
const MAX_WRITE_TIME: Duration = Duration::from_secs(60);

impl Storage {
    pub(crate) fn new(has_disk: bool) -> Self {
        Self { has_disk, ..Self::default() }
    }

    /// Requests a job other than a write, if there is a disk.
    pub(crate) fn submit(&mut self, context: &mut Context, job: Job) {
        if self.has_disk {
            self.open_jobs += 1;
            self.job_is_late_at = Some(context.now + SLOW_JOB_TIME);
            context.outputs.push(Output::Disk(DiskJob(job)));
        }
        debug_assert_eq!(self.is_busy(), self.has_disk, "the server waits for each job of a disk");
    }

    /// Leaves the log unchanged until the next node [persists](Self::persist) a write.
    pub(crate) fn keep_log(&mut self, exchange: Exchange) {
        self.held = self.has_disk.then(|| Held { writes: Vec::new(), exchange });
    }

    /// Drops the writes of the present node, and reads the log again.
    pub(crate) fn reopen(&mut self, context: &mut Context) {
        self.held = None;
        self.is_replacing = false;
        self.unconfirmed = None;
        self.submit(context, Job::Reopen);
    }

    pub(crate) fn holds_writes(&self) -> bool {
        self.held.is_some()
    }

    /// Keeps a write in memory. It counts as durable, as without a disk: its node has no vote yet, and after a crash
    /// that incarnation never returns.
    pub(crate) fn hold(&mut self, write: Write) {
        let held = &mut self.held.as_mut().expect("the log is kept").writes;
        if write.starts_file() {
            held.clear();
        }
        held.push(write);
    }

    /// Requests a write, and those that are held. Returns its id if it needs no confirmation from the disk.
    pub(crate) fn persist(&mut self, context: &mut Context, write: Write) -> Option<WriteId> {
        if !self.has_disk {
            return Some(write.id());
        }

        let since = self.unconfirmed.map_or(context.now, |earlier| earlier.since);
        self.unconfirmed = Some(Unconfirmed { last: write.id(), since });
        let job = if self.holds_writes() {
            self.hold(write);
            let Held { writes, exchange } = self.held.take().expect("it holds this write");
            let displacement = self.shelf.as_ref().map(|shelf| shelf.plan(&exchange));
            self.is_replacing = true;
            Job::Replace(writes, displacement.unwrap_or_default())
        } else {
            Job::Write(write)
        };
        context.outputs.push(Output::Disk(DiskJob(job)));
        None
    }

    /// A job other than a write has completed.
    pub(crate) fn on_finished(&mut self) {
        self.open_jobs = self.open_jobs.saturating_sub(1);
    }

    pub(crate) fn on_persisted(&mut self, id: WriteId, now: Duration) {
        self.longest_wait = self.longest_wait.max(self.wait(now));
        self.has_warned = false;
        self.is_replacing = false;

        let Some(unconfirmed) = &mut self.unconfirmed else { return };
        if unconfirmed.last == id {
            self.unconfirmed = None;
        } else {
            // The disk makes progress, so the later writes get the full time.
            unconfirmed.since = now;
        }
    }

    /// A disk that has failed ignores some jobs, but not the last one.
    pub(crate) fn on_closed(&mut self) {
        self.open_jobs = 0;
        self.unconfirmed = None;
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.has_open_jobs() || self.unconfirmed.is_some()
    }

    /// Whether the result of a job other than a write is outstanding.
    pub(crate) fn has_open_jobs(&self) -> bool {
        self.open_jobs > 0
    }

    pub(crate) fn is_hung(&self, now: Duration) -> bool {
        self.wait(now) >= SLOW_WRITE_TIME
    }

    /// Logs one warning for each confirmation that is late.
    pub(crate) fn warn_if_hung(&mut self, context: &mut Context) {
        let Some(Unconfirmed { since, .. }) = self.unconfirmed else { return };

        if context.is_due(since + SLOW_WRITE_TIME) && !self.has_warned {
            self.has_warned = true;
            let path = self.path.display();
            context.log(Level::Warn, format!("the disk does not respond; check it path={path}"));
        }
    }

    /// Logs one warning if a job of the start is late.
    pub(crate) fn warn_if_start_waits(&mut self, context: &mut Context) {
        if self.has_open_jobs() && self.job_is_late_at.take_if(|at| context.is_due(*at)).is_some() {
            let text = format!(
                "the start has waited {SLOW_JOB_TIME:?} for the disk; unless the log is large, check the disk, \
                 and that the adapter answers each `Output::Disk`"
            );
            context.log(Level::Warn, text);
        }
    }

    /// Returns whether the disk has failed to respond.
    pub(crate) fn has_timed_out(&self, context: &mut Context) -> bool {
        let Some(Unconfirmed { since, .. }) = self.unconfirmed else { return false };
        context.is_due(since + MAX_WRITE_TIME)
    }

    pub(crate) fn timeout_error(&self) -> Error {
        let error = Arc::new(ErrorKind::TimedOut.into());
        Error::Disk(DiskError::File { path: self.path.clone(), error })
    }

    /// Returns the longest wait for a write since the last call, including one that has not ended.
    pub(crate) fn take_longest_wait(&mut self, now: Duration) -> Duration {
        mem::take(&mut self.longest_wait).max(self.wait(now))
    }

    fn wait(&self, now: Duration) -> Duration {
        self.unconfirmed.map_or(Duration::ZERO, |unconfirmed| now - unconfirmed.since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::{ms, write_ids};

    #[test]
    fn a_silent_disk_causes_one_warning_and_later_a_timeout() {
        let context = &mut Context::new([0; 32]);
        let [first, last] = write_ids();
        let mut storage = Storage::new(true);
        storage.unconfirmed = Some(Unconfirmed { last, since: ms(1_000) });

        for (wait, is_hung, has_failed) in [
            (4_999, false, false),
            (5_000, true, false),
            (59_999, true, false),
            (60_000, true, true),
        ] {
            context.now = ms(1_000 + wait);
            storage.warn_if_hung(context);
            assert_eq!(context.outputs.len(), usize::from(is_hung));
            assert_eq!(storage.is_hung(context.now), is_hung);
            assert_eq!(storage.has_timed_out(context), has_failed);
            assert_eq!(storage.take_longest_wait(context.now), ms(wait));
        }

        for (write, now, longest, is_busy) in
            [(first, 62_000, 61_000, true), (last, 62_007, 7, false)]
        {
            storage.on_persisted(write, ms(now));
            assert_eq!(storage.take_longest_wait(ms(now)), ms(longest));
            assert_eq!(storage.is_busy(), is_busy);
        }
    }
}
