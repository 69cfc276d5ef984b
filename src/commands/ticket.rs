//! How the pusher of a job finds its result.

use super::change::{Change, ChangeKind};
use super::jobs::{JobId, JobTicket, JobsChange};

impl JobTicket {
    /// Returns the id of the job.
    #[must_use]
    pub fn job(self) -> JobId {
        self.job
    }

    /// Returns the form that clients in other languages use.
    #[must_use]
    pub fn to_bytes(self) -> [u8; 16] {
        (u128::from(self.job.0) << 64 | u128::from(self.asked_at.get())).to_be_bytes()
    }

    /// Reads the result of [`to_bytes`](Self::to_bytes). Returns `None` for other bytes.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (job, index) = bytes.split_first_chunk()?;
        let asked_at = u64::from_be_bytes(index.try_into().ok()?).try_into().ok()?;
        Some(Self { job: JobId(u64::from_be_bytes(*job)), asked_at })
    }

    /// Returns whether a change of its queue may have ended the job. Only for `hamok-app`.
    #[doc(hidden)]
    #[must_use]
    pub fn may_end_with(self, change: &Change) -> bool {
        change.ended_job() == Some(self.job) || change.is_drop()
    }
}

impl Change {
    /// Returns the job that gets no further attempt after this change. Only for `hamok-app`.
    #[doc(hidden)]
    pub fn ended_job(&self) -> Option<JobId> {
        let ChangeKind::Jobs(
            JobsChange::Completed { job }
            | JobsChange::Failed { job, .. }
            | JobsChange::Removed { job },
        ) = self.kind
        else {
            return None;
        };
        Some(job)
    }
}
