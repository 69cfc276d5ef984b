//! What an event is about.

use hamok::events::{Diagnostic, Event};
use hamok::operating::Role;

/// What an event is about. The picture has a filter for each topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    /// The lines of an application that its report shows.
    Story,
    /// Its other lines.
    Application,
    Calls,
    Changes,
    Leaders,
    Elections,
    Replication,
    Heartbeats,
    Reads,
    Snapshots,
    Members,
    Discovery,
    PublishedEvents,
    ExternalStore,
    Disk,
    Notices,
    Phases,
    Faults,
    Violation,
}

impl Topic {
    /// In the order of their declaration, since the page refers to them by position.
    pub(crate) const NAMES: [(Self, &str); 19] = [
        (Self::Story, "story of the report"),
        (Self::Application, "rest of the story"),
        (Self::Calls, "calls of clients"),
        (Self::Changes, "changes of data"),
        (Self::Leaders, "new leaders"),
        (Self::Elections, "elections"),
        (Self::Replication, "replication"),
        (Self::Heartbeats, "heartbeats"),
        (Self::Reads, "reads"),
        (Self::Snapshots, "snapshots"),
        (Self::Members, "members"),
        (Self::Discovery, "discovery"),
        (Self::PublishedEvents, "published events"),
        (Self::ExternalStore, "external store"),
        (Self::Disk, "disks"),
        (Self::Notices, "notices of servers"),
        (Self::Phases, "phases of the run"),
        (Self::Faults, "faults"),
        (Self::Violation, "violation"),
    ];

    /// Returns the topic of a message, given its [kind](hamok::embedding::Envelope::kind).
    pub(crate) fn of_message(kind: &str) -> Self {
        match kind {
            "PreVote" | "PreVoteGranted" | "PreVoteRefused" | "RequestVote"
            | "RequestVoteReply" | "TimeoutNow" | "TermPassed" => Self::Elections,
            "AppendEntries" | "AppendEntriesReply" | "Commit" | "Propose" | "ProposeReply"
            | "Stored" | "EntriesLost" => Self::Replication,
            "Heartbeat" | "HeartbeatReply" => Self::Heartbeats,
            "ReadIndex" | "ReadIndexReply" => Self::Reads,
            "InstallSnapshot" | "InstallSnapshotReply" => Self::Snapshots,
            "Hello" | "HelloReply" => Self::Discovery,
            "Publish" | "PublishReply" | "Notify" | "AwaitApplied" | "Applied" => {
                Self::PublishedEvents
            }
            _ => Self::Members,
        }
    }

    /// Returns the topic of an event, or `None` if the state of the node shows it better.
    #[expect(clippy::wildcard_enum_match_arm, reason = "most events are about the members")]
    pub(crate) fn of_event(event: &Event) -> Option<Self> {
        Some(match event {
            Event::Diagnostic(Diagnostic::Applied { .. })
            | Event::Diagnostic(Diagnostic::StateFull { .. })
            | Event::Committed { .. }
            | Event::Heartbeat { .. } => {
                return None;
            }
            Event::RoleChanged { role: Role::Leader, .. } => Self::Leaders,
            Event::RoleChanged { .. }
            | Event::LeaderChanged { .. }
            | Event::Diagnostic(Diagnostic::VoteRefused { .. })
            | Event::Diagnostic(Diagnostic::TransferStarted { .. })
            | Event::Diagnostic(Diagnostic::TransferFailed { .. }) => Self::Elections,
            Event::Diagnostic(Diagnostic::AppendRefused { .. })
            | Event::Diagnostic(Diagnostic::LogTruncated { .. })
            | Event::Diagnostic(Diagnostic::EnvelopeDropped { .. }) => Self::Replication,
            Event::Diagnostic(Diagnostic::SnapshotTaken { .. })
            | Event::Diagnostic(Diagnostic::SnapshotSent { .. })
            | Event::Diagnostic(Diagnostic::SnapshotInstalled { .. })
            | Event::SnapshotRefused { .. }
            | Event::SnapshotLoaded { .. } => Self::Snapshots,
            Event::Changed(_)
            | Event::Difference(_)
            | Event::Restored { .. }
            | Event::Unreported { .. }
            | Event::Message { .. } => Self::Changes,
            Event::Emitted(_) => Self::PublishedEvents,
            Event::RemoteRefused { .. }
            | Event::Diagnostic(Diagnostic::RemoteResultIgnored { .. }) => Self::ExternalStore,
            Event::StorageFailed { .. }
            | Event::StorageLost { .. }
            | Event::StorageOutdated { .. }
            | Event::Diagnostic(Diagnostic::ConfirmationIgnored) => Self::Disk,
            Event::Diagnostic(Diagnostic::SessionExpired { .. })
            | Event::CommandUnreadable { .. }
            | Event::VersionUnsupported { .. }
            | Event::Diagnostic(Diagnostic::RequestIdInUse { .. }) => Self::Calls,
            _ => Self::Members,
        })
    }
}
