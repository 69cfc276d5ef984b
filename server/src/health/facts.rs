//! What the rules of this folder read, and what they return.

use std::time::Duration;

use hamok::{Problem, ProblemKind, Status};

use crate::network::Context;
use crate::settings::Settings;

/// The state of a running server at one moment.
pub(crate) struct Facts {
    /// With the problem that the last survey has found.
    pub(super) status: Status,
    pub(super) now: Duration,
    pub(super) address: String,
    pub(super) max_snapshot_bytes: u64,
    /// The number of servers that the seeds lead to.
    pub(super) expected_servers: usize,
    pub(super) is_lobby: bool,
    serves_operators: bool,
    pub(super) election_timeout: Duration,
}

/// One occurrence of a problem.
pub(super) struct Case {
    pub(super) problem: Problem,
    /// Distinguishes the cases of one kind.
    pub(super) subject: String,
    /// For how long it is known to have lasted.
    pub(super) age: Duration,
}

impl Facts {
    pub(crate) fn new(
        status: Status,
        context: &Context,
        settings: &Settings,
        node: &hamok_app::Settings,
    ) -> Self {
        let ticks = u32::try_from(node.config.election_timeout.get()).unwrap_or(u32::MAX);
        // `max_servers` includes the additional server of a rolling update.
        let behind_names = settings.max_servers.map(|most| most.saturating_sub(1));
        Self {
            status,
            now: context.io.now,
            address: context.address.clone(),
            max_snapshot_bytes: node.config.max_snapshot_bytes,
            expected_servers: behind_names.unwrap_or(0).max(settings.seeds.len()),
            is_lobby: settings.lobby.is_some(),
            serves_operators: settings.serves_operators && settings.lobby.is_none(),
            election_timeout: node.tick.saturating_mul(ticks),
        }
    }

    /// Returns the first text if the command `hamok` can administer this server, and else the second one.
    pub(super) fn advice(&self, with_command: &str, without: &str) -> String {
        if self.serves_operators { with_command } else { without }.replace("ADDRESS", &self.address)
    }
}

impl Case {
    pub(super) fn new(kind: ProblemKind, text: String) -> Self {
        let problem = Problem::new(kind, text);
        Self { problem, subject: String::new(), age: Duration::ZERO }
    }

    pub(super) fn about(self, subject: impl Into<String>) -> Self {
        Self { subject: subject.into(), ..self }
    }
}
