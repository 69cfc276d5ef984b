//! The situations, and how often they were reached.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// Defines [`Mark`] by a table of the situations and their names.
macro_rules! marks {
    ($($(#[$doc:meta])* $mark:ident: $name:literal,)*) => {
        /// A situation that a swarm should reach.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        #[non_exhaustive]
        pub enum Mark {
            $($(#[$doc])* $mark,)*
        }

        impl Mark {
            /// All situations.
            pub const ALL: [Self; [$($name),*].len()] = [$(Self::$mark),*];

            /// Returns a short description.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$mark => $name,)* }
            }
        }
    };
}

marks! {
    /// A voter refuses a candidate whose log is less up-to-date (Raft §5.4.1). Pre-votes do not
    /// count.
    VoteLogBehind: "vote refused: log behind",
    /// A voter refuses a second candidate in the same term.
    VoteAlreadyGiven: "vote refused: already given",
    /// A new leader has entries of earlier terms that it does not know to be committed (Raft
    /// §5.4.2).
    LeaderWithUncommittedEntries: "leader with uncommitted entries of earlier terms",
    /// A leader that is a voter steps down in its own term, since it has no contact to a quorum.
    LeaderWithoutQuorum: "leader stepped down without quorum",
    /// A leader is no longer a voter in the configuration that it has appended.
    LeaderRemovesItself: "leader removed itself",
    /// A follower removes uncommitted entries that conflict with the leader's.
    LogTruncated: "log truncated after a conflict",
    /// Such entries contained the configuration in use.
    ConfigurationReverted: "configuration reverted after a conflict",
    /// A leader continues a snapshot transfer that was interrupted.
    SnapshotResumed: "snapshot transfer resumed",
    /// A leader continues a snapshot transfer that another leader has started.
    SnapshotFromAnotherLeader: "snapshot transfer continued by another leader",
    /// A node crashes while it receives a snapshot.
    CrashDuringSnapshot: "crash during a snapshot transfer",
    /// A leader completes a joint configuration that another leader has started.
    JointByAnotherLeader: "joint configuration completed by another leader",
    /// A node that was removed from the group is a member again.
    RemovedMemberReturns: "removed member returned",
    /// A leader removes a member that does not respond.
    SilentMemberRemoved: "silent member removed",
    /// A leader gets a linearizable read while it transfers its leadership.
    ReadDuringTransfer: "read during a leadership transfer",
    /// A leadership transfer times out.
    TransferFailed: "leadership transfer failed",
    /// A command is committed twice, and the second copy is answered from its session.
    DuplicateAnswered: "repeated command answered from its session",
    /// A session ends because it was unused or there were too many.
    SessionExpired: "session expired",
    /// A node refuses a request because a queue is full.
    Busy: "request refused: queue full",
    /// A call to an external store is repeated.
    RemoteCallRepeated: "external call repeated",
    /// A process that holds or awaits a lock is cut off so long that other processes may hold its
    /// locks.
    LocksUncertain: "locks uncertain",
    /// The group releases a lock of a process that still runs and has not released it.
    OwnerEnded: "lock taken from a running process",
    /// A map entry expires.
    EntryExpired: "map entry expired",
    /// A lease ends.
    LeaseEnded: "lease ended",
    /// A crash loses writes that were not durable, so the log has another end than before.
    WritesLost: "end of the log lost in a crash",
    /// A node whose file was damaged joins the group as a new incarnation.
    DamagedNodeRejoins: "node with a damaged file joined again",
    /// A node learns that its disk was replaced by an older copy.
    OldCopyDetected: "old copy of a disk detected",
    /// The group refuses a command because its state exceeds the limit.
    RefusedByFullState: "command refused: state full",
    /// A collection with more than 4,096 entries changes while its snapshot is written.
    LargeSnapshotOverlapped: "large collection changed during a snapshot",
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
