//! The situations, and how often they were reached.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// A situation that a swarm should reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Mark {
    /// A voter refuses a candidate whose log is less up-to-date (Raft §5.4.1). Pre-votes do not
    /// count.
    VoteLogBehind,
    /// A voter refuses a second candidate in the same term.
    VoteAlreadyGiven,
    /// A new leader has entries of earlier terms that it does not know to be committed (Raft
    /// §5.4.2).
    LeaderWithUncommittedEntries,
    /// A leader that is a voter steps down in its own term, since it has no contact to a quorum.
    LeaderWithoutQuorum,
    /// A leader is no longer a voter in the configuration that it has appended.
    LeaderRemovesItself,
    /// A follower removes uncommitted entries that conflict with the leader's.
    LogTruncated,
    /// Such entries contained the configuration in use.
    ConfigurationReverted,
    /// A leader continues a snapshot transfer that was interrupted.
    SnapshotResumed,
    /// A leader continues a snapshot transfer that another leader has started.
    SnapshotFromAnotherLeader,
    /// A node crashes while it receives a snapshot.
    CrashDuringSnapshot,
    /// A leader completes a joint configuration that another leader has started.
    JointByAnotherLeader,
    /// A node that was removed from the group is a member again.
    RemovedMemberReturns,
    /// A leader removes a member that does not respond.
    SilentMemberRemoved,
    /// A leader gets a linearizable read while it transfers its leadership.
    ReadDuringTransfer,
    /// A leadership transfer times out.
    TransferFailed,
    /// A command is committed twice, and the second copy is answered from its session.
    DuplicateAnswered,
    /// A session ends because it was unused or there were too many.
    SessionExpired,
    /// A node refuses a request because a queue is full.
    Busy,
    /// A call to an external store is repeated.
    RemoteCallRepeated,
    /// A process that holds or awaits a lock is cut off so long that other processes may hold its
    /// locks.
    LocksUncertain,
    /// The group releases a lock of a process that still runs and has not released it.
    OwnerEnded,
    /// A map entry expires.
    EntryExpired,
    /// A lease ends.
    LeaseEnded,
    /// A crash loses writes that were not durable, so the log has another end than before.
    WritesLost,
    /// A node whose file was damaged joins the group as a new incarnation.
    DamagedNodeRejoins,
    /// A node learns that its disk was replaced by an older copy.
    OldCopyDetected,
    /// The group refuses a command because its state exceeds the limit.
    RefusedByFullState,
    /// A collection with more than 4,096 entries changes while its snapshot is written.
    LargeSnapshotOverlapped,
}

/// How often each situation was reached. Situations that were not reached are missing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Coverage(BTreeMap<Mark, Reached>);

/// How often a situation was reached.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Reached {
    /// The number of runs that reached it.
    pub seeds: u64,
    /// How often it was reached in all of them.
    pub times: u64,
}

impl Mark {
    /// All situations.
    pub const ALL: [Self; 28] = [
        Self::VoteLogBehind,
        Self::VoteAlreadyGiven,
        Self::LeaderWithUncommittedEntries,
        Self::LeaderWithoutQuorum,
        Self::LeaderRemovesItself,
        Self::LogTruncated,
        Self::ConfigurationReverted,
        Self::SnapshotResumed,
        Self::SnapshotFromAnotherLeader,
        Self::CrashDuringSnapshot,
        Self::JointByAnotherLeader,
        Self::RemovedMemberReturns,
        Self::SilentMemberRemoved,
        Self::ReadDuringTransfer,
        Self::TransferFailed,
        Self::DuplicateAnswered,
        Self::SessionExpired,
        Self::Busy,
        Self::RemoteCallRepeated,
        Self::LocksUncertain,
        Self::OwnerEnded,
        Self::EntryExpired,
        Self::LeaseEnded,
        Self::WritesLost,
        Self::DamagedNodeRejoins,
        Self::OldCopyDetected,
        Self::RefusedByFullState,
        Self::LargeSnapshotOverlapped,
    ];

    /// Returns a short description.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::VoteLogBehind => "vote refused: log behind",
            Self::VoteAlreadyGiven => "vote refused: already given",
            Self::LeaderWithUncommittedEntries => {
                "leader with uncommitted entries of earlier terms"
            }
            Self::LeaderWithoutQuorum => "leader stepped down without quorum",
            Self::LeaderRemovesItself => "leader removed itself",
            Self::LogTruncated => "log truncated after a conflict",
            Self::ConfigurationReverted => "configuration reverted after a conflict",
            Self::SnapshotResumed => "snapshot transfer resumed",
            Self::SnapshotFromAnotherLeader => "snapshot transfer continued by another leader",
            Self::CrashDuringSnapshot => "crash during a snapshot transfer",
            Self::JointByAnotherLeader => "joint configuration completed by another leader",
            Self::RemovedMemberReturns => "removed member returned",
            Self::SilentMemberRemoved => "silent member removed",
            Self::ReadDuringTransfer => "read during a leadership transfer",
            Self::TransferFailed => "leadership transfer failed",
            Self::DuplicateAnswered => "repeated command answered from its session",
            Self::SessionExpired => "session expired",
            Self::Busy => "request refused: queue full",
            Self::RefusedByFullState => "command refused: state full",
            Self::LargeSnapshotOverlapped => "large collection changed during a snapshot",
            Self::RemoteCallRepeated => "external call repeated",
            Self::LocksUncertain => "locks uncertain",
            Self::OwnerEnded => "lock taken from a running process",
            Self::EntryExpired => "map entry expired",
            Self::LeaseEnded => "lease ended",
            Self::WritesLost => "end of the log lost in a crash",
            Self::DamagedNodeRejoins => "node with a damaged file joined again",
            Self::OldCopyDetected => "old copy of a disk detected",
        }
    }
}

impl Coverage {
    /// Returns how often a situation was reached.
    #[must_use]
    pub fn reached(&self, mark: Mark) -> Reached {
        self.0.get(&mark).copied().unwrap_or_default()
    }

    /// Returns the situations that were never reached.
    pub fn missing(&self) -> impl Iterator<Item = Mark> + '_ {
        Mark::ALL.into_iter().filter(|mark| !self.0.contains_key(mark))
    }

    /// Counts a situation in a single run.
    pub(crate) fn count(&mut self, mark: Mark, times: u64) {
        if times > 0 {
            let reached = self.0.entry(mark).or_default();
            (reached.seeds, reached.times) = (1, reached.times + times);
        }
    }

    /// Adds the counts of other runs.
    pub(crate) fn add(&mut self, other: &Self) {
        for (&mark, other) in &other.0 {
            let reached = self.0.entry(mark).or_default();
            reached.seeds += other.seeds;
            reached.times += other.times;
        }
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_and_occurrences_are_counted() {
        let mut one = Coverage::default();
        one.count(Mark::Busy, 2);
        one.count(Mark::Busy, 3);
        one.count(Mark::LogTruncated, 0);
        let mut all = one.clone();
        all.add(&one);
        assert_eq!(all.reached(Mark::Busy), Reached { seeds: 2, times: 10 });
        assert_eq!(all.missing().count(), Mark::ALL.len() - 1);
    }
}
