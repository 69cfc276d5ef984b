//! Who has pushed a job, and how the pusher finds its result.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use super::change::{Change, ChangeKind};
use super::jobs::{JobId, JobsChange};
use crate::types::Index;

/// Who has pushed a job. The servers record it, so a client cannot forge it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Pusher {
    /// It was not recorded, for example because the job is older than format version 5. It may be a limited client.
    #[default]
    Unknown,
    /// A member, a schedule, or a trusted client.
    Trusted {
        /// The name in the rights of a client.
        user: Option<String>,
    },
    /// A client with [limited rights](crate::manual::rights).
    Limited {
        /// The name in its rights.
        user: String,
    },
}

/// Identifies a job whose pusher awaits a result. Unlike a [`JobId`], it is never used again in a queue of this name.
///
/// Store it to read the result after a restart. It is no secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct JobTicket {
    pub(crate) job: JobId,
    pub(crate) asked_at: Index,
}

/// What a job records about its push.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Origin {
    pub(crate) pusher: Pusher,
    /// The index of the push, if the pusher awaits a result.
    pub(crate) asked_at: Option<Index>,
}

impl Pusher {
    /// Returns the user of a client.
    #[must_use]
    pub fn user(&self) -> Option<&str> {
        match self {
            Self::Unknown => None,
            Self::Trusted { user } => user.as_deref(),
            Self::Limited { user } => Some(user),
        }
    }

    pub(crate) fn size(&self) -> u64 {
        self.user().map_or(0, str::len) as u64
    }
}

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
        change.ended_job() == Some(self.job) || matches!(change.kind, ChangeKind::Dropped(_))
    }
}

impl Change {
    /// Returns the job that gets no further attempt after this change.
    pub(crate) fn ended_job(&self) -> Option<JobId> {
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

#[cfg(test)]
mod tests {
    use alloc::boxed::Box;

    use super::*;
    use crate::commands::{
        CollectionCommand, JobClaim, JobOptions, JobReceipt, JobsCommand, Operation,
    };
    use crate::types::{Bytes, Name};

    #[test]
    fn the_commands_keep_their_bytes_and_need_version_5() {
        let value = || Bytes::copy_from(b"v");
        let options =
            || Box::new(JobOptions { delay: 1, priority: 2, max_attempts: 3, ordering_key: None });
        let limited = Box::new(Pusher::Limited { user: "u".into() });
        let trusted = Box::new(Pusher::Trusted { user: Some("u".into()) });
        let receipt = JobReceipt { claim: JobClaim(Index::new(9)), job: JobId(7) };

        let all: [(JobsCommand, &[u8]); 3] = [
            (
                JobsCommand::PushAs { value: value(), options: options(), pusher: limited },
                b"\x08\x01v\x01\x02\x03\x00\x02\x01u",
            ),
            (
                JobsCommand::Ask { value: value(), options: options(), pusher: Some(trusted) },
                b"\x09\x01v\x01\x02\x03\x00\x01\x01\x01\x01u",
            ),
            (JobsCommand::Answer { receipt, result: value() }, b"\x0a\x09\x07\x01v"),
        ];
        for (command, bytes) in all {
            assert_eq!(postcard::to_allocvec(&command).expect("it is small"), bytes);
            let command = CollectionCommand::Jobs(command);
            assert_eq!(Operation::Collection { name: Name::default(), command }.first_version(), 5);
        }
    }
}
