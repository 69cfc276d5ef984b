//! Writes events to the log of the program.
//!
//! At the level `INFO`, there is a line when a node starts, and when the leader or the members
//! change. `WARN` shows what may need attention. Changes of collections are never logged.

use hamok::{Event, NodeId};
use hamok_app::panics::contain;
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
#[derive(Debug, Default)]
pub(crate) struct Report {
    /// The members in the last line about them.
    members: Vec<String>,
    /// The last warning.
    warning: String,
}

impl Report {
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
            }
            Event::PeerUnresponsive { peer } => {
                tracing::warn!(member = name(peer.id), "a member does not respond");
            }
            Event::Removed { .. }
            | Event::JoinRefused { .. }
            | Event::SnapshotRefused { .. }
            | Event::TransferFailed { .. }
            | Event::StorageFailed { .. }
            | Event::StorageLost { .. }
            | Event::StorageOutdated { .. }
            | Event::VersionUnsupported { .. }
            | Event::CommandUnreadable { .. }
            | Event::FieldOutsideStruct { .. }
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
            | Event::Applied { .. }
            | Event::Committed { .. }
            | Event::Heartbeat { .. } => {}
            _ => tracing::debug!("{event}"),
        }
    }
}
