//! Writes events to the log of the program.
//!
//! At the level `INFO`, there is a line when a node starts, and when the leader, the members or the version of the group
//! change. `WARN` shows what may need attention. Changes of collections are never logged.

use std::mem;

use hamok::NodeId;
use hamok::events::{Diagnostic, Event};
use hamok::operating::Configuration;
use hamok_app::internal::panics::contain;
use hamok_server::{Level, Server};

/// Writes a line of the server to the log, with the name of its problem if it has one.
pub(crate) fn log(level: Level, text: &dyn std::fmt::Display, problem: Option<&str>) {
    contain(|| match level {
        Level::Debug => tracing::debug!(problem, "{text}"),
        Level::Info => tracing::info!(problem, "{text}"),
        Level::Warn => tracing::warn!(problem, "{text}"),
        Level::Error => tracing::error!(problem, "{text}"),
    });
}

/// Writes events to the log, without repetitions.
#[derive(Debug)]
pub(crate) struct Report {
    /// The members in the last line about them.
    members: Vec<String>,
    /// The format version and the schema version of the group, if the node has one.
    versions: Option<(u8, u32)>,
    /// Whether the node has started with the data of an earlier run.
    has_restarted: bool,
    /// The last warning.
    warning: String,
}

impl Report {
    pub(crate) fn new(server: &Server) -> Self {
        let status = server.runner().map(|runner| runner.node().status());
        let has_restarted = status.as_ref().is_some_and(|status| status.identity.life.number() > 1);
        let versions = status.and_then(|status| versions_of(&status.configuration));
        Self { members: Vec::new(), versions, has_restarted, warning: String::new() }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "most events only help to debug")]
    pub(crate) fn on_event(&mut self, event: &Event, server: &Server) {
        let name = |id: NodeId| server.address_of(id).map_or_else(|| id.to_string(), Into::into);
        match event {
            Event::LeaderChanged { leader: Some(leader), term, .. } => {
                tracing::info!(leader = name(*leader), %term, "new leader");
            }
            Event::LeaderChanged { leader: None, term, .. } => tracing::info!(%term, "no leader"),
            Event::GroupFounded { group } => tracing::info!(%group, "founded a group"),
            Event::GroupJoined { group } => tracing::info!(%group, "joined a group"),
            Event::MembersChanged { configuration } => {
                let members: Vec<String> =
                    configuration.peers().map(|peer| name(peer.id)).collect();
                if members != self.members {
                    tracing::info!(members = members.join(" "), "members changed");
                    self.members = members;
                }
                self.on_versions(configuration);
            }
            Event::PeerUnresponsive { peer } => {
                tracing::warn!(member = name(peer.id), "a member does not respond");
            }
            Event::Removed { .. }
            | Event::JoinRefused { .. }
            | Event::SnapshotRefused { .. }
            | Event::Diagnostic(Diagnostic::TransferFailed { .. })
            | Event::StorageFailed { .. }
            | Event::StorageLost { .. }
            | Event::StorageOutdated { .. }
            | Event::VersionUnsupported { .. }
            | Event::CommandUnreadable { .. }
            | Event::RemoteRefused { .. } => {
                let warning = event.to_string();
                // Most of them are repeated until an administrator reacts.
                if warning != self.warning {
                    tracing::warn!("{warning}");
                    self.warning = warning;
                }
            }
            Event::Changed(_)
            | Event::Difference(_)
            | Event::Emitted(_)
            | Event::Message { .. }
            | Event::Diagnostic(Diagnostic::Applied { .. })
            | Event::Committed { .. }
            | Event::Heartbeat { .. } => {}
            _ => tracing::debug!("{event}"),
        }
    }

    fn on_versions(&mut self, configuration: &Configuration) {
        let former = mem::replace(&mut self.versions, versions_of(configuration));
        let (Some(former), Some(present)) = (former, self.versions) else { return };

        // A new group begins with the first format version.
        let is_founded = former.0 == 1 && !self.has_restarted;
        if present > former && !is_founded {
            let (format_version, schema_version) = present;
            tracing::info!(format_version, schema_version, "the group has switched its version");
        }
    }
}

fn versions_of(configuration: &Configuration) -> Option<(u8, u32)> {
    configuration.peers().next()?;
    Some((configuration.version(), configuration.schema_version()))
}
