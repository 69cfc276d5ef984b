//! The transcript of a script: its commands, each followed by its output.

use std::collections::BTreeSet;
use std::fmt::{Display, Write};

use hamok::embedding::Output;
use hamok::events::{Diagnostic, Event};
use hamok::{Config, NodeId};

/// The text, and the kinds of output that it shows.
pub(crate) struct Transcript {
    text: String,
    shown: BTreeSet<String>,
}

impl Transcript {
    pub(crate) fn new() -> Self {
        let shown = ["events", "replies"].map(String::from).into();
        Self { text: String::new(), shown }
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Replaces the selection of shown output, and returns the previous one. The table in
    /// `script.rs` lists the possible values.
    pub(crate) fn show_only(&mut self, selected: BTreeSet<String>) -> BTreeSet<String> {
        std::mem::replace(&mut self.shown, selected)
    }

    pub(crate) fn command(&mut self, line: &str) {
        writeln!(self.text, "{line}").expect("writing to a string succeeds");
    }

    /// Adds a line of output. It shows the latest format version as `L`, so that a new version changes
    /// only the transcripts that its rules affect.
    pub(crate) fn note(&mut self, note: impl Display) {
        let mut note = note.to_string();
        for prefix in ["} v", ", version ", "format version "] {
            let latest = format!("{prefix}{}", Config::LATEST_VERSION);
            note = note.replace(&latest, &format!("{prefix}L"));
        }
        writeln!(self.text, "    {note}").expect("writing to a string succeeds");
    }

    pub(crate) fn output(&mut self, node: NodeId, output: &Output) {
        let shown = |what: &str| self.shown.contains(what);
        match output {
            Output::Send(envelope) if shown("sends") || shown(envelope.kind()) => {
                self.note(envelope);
            }
            Output::Event(event) if shown("events") || shown(topic(event)) => {
                self.note(format!("{node}: {event}"));
            }
            Output::Reply(_) if shown("replies") => self.note(format!("{node}: {output}")),
            Output::Persist(_) if shown("persists") => self.note(format!("{node}: {output}")),
            Output::Remote(_) if shown("calls") => self.note(format!("{node}: {output}")),
            Output::Send(_)
            | Output::Event(_)
            | Output::Reply(_)
            | Output::Persist(_)
            | Output::Remote(_) => {}
        }
    }
}

/// The topic by which scripts select an event.
fn topic(event: &Event) -> &'static str {
    match event {
        Event::RoleChanged { .. }
        | Event::LeaderChanged { .. }
        | Event::Diagnostic(Diagnostic::VoteRefused { .. }) => "elections",
        Event::GroupFounded { .. }
        | Event::GroupJoined { .. }
        | Event::Diagnostic(Diagnostic::GroupExists { .. })
        | Event::MembersChanged { .. }
        | Event::Removed { .. }
        | Event::JoinRequested { .. }
        | Event::PeerIntroduced { .. }
        | Event::JoinRefused { .. } => "members",
        Event::Diagnostic(Diagnostic::TransferStarted { .. })
        | Event::Diagnostic(Diagnostic::TransferFailed { .. }) => "transfers",
        Event::Diagnostic(Diagnostic::SnapshotTaken { .. })
        | Event::Diagnostic(Diagnostic::SnapshotSent { .. })
        | Event::Diagnostic(Diagnostic::SnapshotInstalled { .. })
        | Event::SnapshotRefused { .. }
        | Event::SnapshotLoaded { .. }
        | Event::Restored { .. } => "snapshots",
        Event::StorageFailed { .. }
        | Event::StorageLost { .. }
        | Event::StorageOutdated { .. }
        | Event::Diagnostic(Diagnostic::ConfirmationIgnored) => "storage",
        Event::Changed(_)
        | Event::Diagnostic(Diagnostic::SessionExpired { .. })
        | Event::CommandUnreadable { .. }
        | Event::VersionUnsupported { .. } => "changes",
        Event::RemoteRefused { .. } | Event::Diagnostic(Diagnostic::RemoteResultIgnored { .. }) => {
            "results"
        }
        Event::Emitted(_) => "emissions",
        Event::Diagnostic(Diagnostic::AppendRefused { .. })
        | Event::Diagnostic(Diagnostic::LogTruncated { .. }) => "logs",
        Event::Diagnostic(Diagnostic::EnvelopeDropped { .. }) => "drops",
        Event::Diagnostic(Diagnostic::PeerStarted { .. })
        | Event::Heartbeat { .. }
        | Event::PeerUnresponsive { .. } => "contacts",
        Event::LocksUncertain | Event::LocksConfirmed => "locks",
        Event::Committed { .. }
        | Event::Diagnostic(Diagnostic::Applied { .. })
        | Event::Diagnostic(Diagnostic::RequestIdInUse { .. })
        | _ => "others",
    }
}
