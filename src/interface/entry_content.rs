//! What a log entry does, for simulators and other tools.

use alloc::vec::Vec;

use crate::commands::Command;
use crate::log::{Entry, Payload};
use crate::types::{Identity, Lease, Owner, Sequence, SessionId, Ticks};

/// What a log entry does. Returned by [`Entry::content`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum EntryContent {
    /// It advances the [time of the group](crate::operating::Status::time).
    Time(Ticks),
    /// It contains a call, which may be a duplicate. See [`Request::in_session`](crate::embedding::Request::in_session).
    Call {
        /// The session of the application, or that of the node.
        session: SessionId,
        /// The number of the call.
        sequence: Sequence,
        /// The results of lower numbers are discarded.
        answered_below: Sequence,
    },
    /// It ends processes and leases that were silent for too long.
    End {
        /// The process runs.
        processes: Vec<Identity>,
        /// The leases.
        leases: Vec<Lease>,
    },
}

impl Payload {
    /// Returns whether the log contains the leader's time up to this entry; see `raft/clock.rs`.
    #[inline(always)]
    pub(crate) fn restarts_clock(&self) -> bool {
        match self {
            Self::Time(_) => true,
            Self::Command(bytes) => Command::shares_time(bytes),
            Self::Noop | Self::Founding(_) | Self::Members(_) => false,
        }
    }
}

impl Entry {
    /// Returns whether the log contains the leader's time up to this entry. Only for the simulator.
    #[doc(hidden)]
    #[must_use]
    pub fn restarts_clock(&self) -> bool {
        self.payload.restarts_clock()
    }

    /// Decodes the entry. Returns `None` for other contents, such as a [configuration](Entry::configuration).
    #[must_use]
    pub fn content(&self) -> Option<EntryContent> {
        let bytes = match &self.payload {
            Payload::Time(ticks) => return Some(EntryContent::Time(Ticks::new(*ticks))),
            Payload::Command(bytes) => bytes,
            Payload::Noop | Payload::Founding(_) | Payload::Members(_) => return None,
        };
        match Command::decode(bytes, u8::MAX).ok()? {
            Command::Execute { session, sequence, answered_below, .. }
            | Command::ExecuteWithBound { session, sequence, answered_below, .. }
            | Command::ExecuteAsRecorded { session, sequence, answered_below, .. }
            | Command::ExecuteWithShapes { session, sequence, answered_below, .. } => {
                Some(EntryContent::Call { session, sequence, answered_below })
            }
            Command::EndOwners(owners) => {
                let (mut processes, mut leases) = (Vec::new(), Vec::new());
                for owner in owners {
                    match owner {
                        Owner::Process(process) => processes.push(process),
                        Owner::Lease(lease) => leases.push(lease),
                    }
                }
                Some(EntryContent::End { processes, leases })
            }
            Command::OpenSession { .. }
            | Command::CompleteRemote { .. }
            | Command::AnnounceStore { .. }
            | Command::ReportStall { .. }
            | Command::DefaultLimit(_) => None,
        }
    }
}
