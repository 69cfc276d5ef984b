//! What the rules of this folder read, and what they return.

use std::time::Duration;

use hamok::operating::{Problem, ProblemKind, Status};
use hamok::{Config, Node};

use crate::machine::network::Network;
use crate::settings::Settings;

/// The state of a running server at one moment.
pub(crate) struct Facts {
    /// With the problem that the last survey has found.
    pub(super) status: Status,
    pub(crate) queues: Queues,
    pub(super) now: Duration,
    /// The time of the adapter, which includes pauses.
    pub(super) clock: Duration,
    pub(super) address: String,
    pub(super) max_snapshot_bytes: u64,
    /// The number of servers that the seeds lead to.
    pub(super) expected_servers: usize,
    pub(super) is_lobby: bool,
    serves_operators: bool,
    pub(super) election_timeout: Duration,
}

/// The job queues that the problems name.
#[derive(Default)]
pub(crate) struct Queues {
    pub(super) without_room: Option<String>,
    pub(super) of_expired_request: Option<String>,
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
        network: &Network,
        settings: &Settings,
        config: &Config,
    ) -> Self {
        let ticks = u32::try_from(config.election_timeout.get()).unwrap_or(u32::MAX);
        // `max_servers` includes the additional server of a rolling update.
        let behind_names = settings.max_servers.map(|most| most.saturating_sub(1));
        Self {
            status,
            queues: Queues::default(),
            now: network.context.now,
            clock: network.context.clock,
            address: network.address.clone(),
            max_snapshot_bytes: config.max_snapshot_bytes,
            expected_servers: behind_names.unwrap_or(0).max(settings.seeds.len()),
            is_lobby: settings.lobby.is_some(),
            serves_operators: settings.serves_operators && settings.lobby.is_none(),
            election_timeout: settings.tick.saturating_mul(ticks),
        }
    }

    /// Returns the first text if the command `hamok` can administer this server, and else the second one.
    pub(super) fn advice(&self, with_command: &str, without: &str) -> String {
        let text = if self.serves_operators { with_command } else { without };
        text.replace("ADDRESS", &self.address)
    }
}

impl Queues {
    pub(crate) fn of(node: &Node) -> Self {
        Self {
            without_room: node.queue_without_room().map(str::to_owned),
            of_expired_request: node.queue_of_expired_request().map(str::to_owned),
        }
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

#[cfg(test)]
mod tests {
    use hamok::operating::take_snapshot;
    use hamok::{Cluster, Queue, Ticks};

    use super::*;
    use crate::machine::health::state;

    /// Returns whether a server that accepts snapshots of this size reports `state_too_large`.
    fn is_too_large(cluster: &Cluster, max_snapshot_bytes: u64) -> bool {
        let facts = Facts {
            status: cluster.node(1).status(),
            queues: Queues::default(),
            now: Duration::ZERO,
            clock: Duration::ZERO,
            address: String::new(),
            max_snapshot_bytes,
            expected_servers: 1,
            is_lobby: false,
            serves_operators: false,
            election_timeout: Duration::ZERO,
        };
        state::cases(&facts, &[])
            .iter()
            .any(|case| case.problem.kind() == ProblemKind::StateTooLarge)
    }

    #[test]
    fn a_state_is_too_large_exactly_if_its_snapshot_is() -> Result<(), Box<dyn std::error::Error>> {
        const VALUES: Queue<Vec<u8>> = Queue::new("values");

        for (count, bytes) in [(3, 10_001), (301, 1), (77, 333)] {
            let mut cluster = Cluster::with_config(1, |config| config.trailing_log_bytes = 0)?;
            for _ in 0..2 {
                cluster.call(VALUES.push_all(vec![vec![0; bytes]; count]))?;
                assert!(is_too_large(&cluster, (count * bytes) as u64), "before its snapshot");
                cluster.call(take_snapshot())?;
                cluster.advance(Ticks::new(1));
                let size = cluster.node(1).stored().snapshot().ok_or("no snapshot")?.bytes();
                assert!(is_too_large(&cluster, size - 1) && !is_too_large(&cluster, size));
                cluster.call(VALUES.clear())?;
                cluster.call(take_snapshot())?;
                cluster.advance(Ticks::new(1));
                assert!(!is_too_large(&cluster, size / 2), "after its data is removed");
            }
        }
        Ok(())
    }
}
