//! Who has pushed a job.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::types::Index;

/// Who has pushed a job. The servers record it, so a client cannot forge it.
///
/// Each worker sees the pusher, also a limited one. Events never contain it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Pusher {
    /// It was not recorded, so it may be a limited client. The job is older than format version 5, or the name of its
    /// user did not fit into a command near `max_entry_bytes`.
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

#[cfg(test)]
mod tests {
    use alloc::boxed::Box;

    use super::*;
    use crate::commands::{JobClaim, JobId, JobOptions, JobReceipt, JobTicket, JobsCommand};
    use crate::types::Bytes;

    #[test]
    fn the_commands_keep_their_bytes() {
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
            assert_eq!(postcard::to_vec(&command).expect("it is small"), bytes);
        }
    }

    #[test]
    fn the_commands_of_requests_keep_their_bytes() {
        let options =
            Box::new(JobOptions { delay: 1, priority: 2, max_attempts: 3, ordering_key: None });
        let value = Bytes::copy_from(b"v");
        let ticket = JobTicket { job: JobId(7), asked_at: Index::new(9) };

        let all: [(JobsCommand, &[u8]); 2] = [
            (
                JobsCommand::Request { value, options, deadline: 4, pusher: None },
                b"\x0b\x01v\x01\x02\x03\x00\x04\x00",
            ),
            (JobsCommand::Forget { ticket, pusher: None }, b"\x0c\x07\x09\x00"),
        ];
        for (command, bytes) in all {
            assert_eq!(postcard::to_vec(&command).expect("it is small"), bytes);
        }
    }
}
