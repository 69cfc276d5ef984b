//! Updates the metrics and the warnings of a node every second.

use std::path::PathBuf;
use std::time::Duration;

use futures_util::FutureExt;
use hamok::{Config, Membership, Status};
use hamok_server::Server;
use tokio::task::{JoinHandle, spawn_blocking};

use super::disk::Space;
use super::gauges;
use super::group::GroupStatus;
use super::warnings::{self, SLOW_WRITE, Warnings};

pub(crate) struct Monitor {
    /// The address of the node.
    address: String,
    /// The time of the next check, on the clock of the node.
    due: Duration,
    config: Config,
    election_timeout: Duration,
    folder: Option<PathBuf>,
    measurement: Option<JoinHandle<Option<Space>>>,
    slow_seconds: u16,
    leaderless_since: Option<Duration>,
    warnings: Warnings,
}

const INTERVAL: Duration = Duration::from_secs(1);
/// The election timeouts for which a node may have no leader, and a member may be missing, without a
/// warning. Elections and restarts take less.
const LEADER_GRACE: u32 = 8;
const MEMBER_GRACE: u32 = 40;

impl Monitor {
    pub(crate) fn new(
        address: String,
        node: &hamok_app::Settings,
        folder: Option<PathBuf>,
    ) -> Self {
        let ticks = u32::try_from(node.config.election_timeout.get()).unwrap_or(u32::MAX);
        Self {
            address,
            due: Duration::ZERO,
            config: node.config.clone(),
            election_timeout: node.tick.saturating_mul(ticks),
            folder,
            measurement: None,
            slow_seconds: 0,
            leaderless_since: None,
            warnings: Warnings::default(),
        }
    }

    /// Checks the node if that is due. Returns the time until the next check.
    pub(crate) fn poll(&mut self, server: &mut Server, now: Duration) -> Duration {
        if let Some(runner) = server.runner().filter(|_| self.due <= now) {
            let status = runner.node().status();
            self.check_node(&status);
            self.check_group(&status, &GroupStatus::new("", &status, &server.members()), now);
            self.check_disk(server.take_disk_wait());
            self.due = now + INTERVAL;
        }
        self.due.saturating_sub(now)
    }

    fn check_node(&mut self, status: &Status) {
        gauges::of_node(status);
        gauges::of_limits(status, &self.config);
        let limit = self.config.max_snapshot_bytes;
        self.warnings.log("state", warnings::large_state(status.load.state_bytes, limit));
    }

    fn check_group(&mut self, status: &Status, group: &GroupStatus, now: Duration) {
        gauges::of_group(group);
        let grace = |timeouts| self.election_timeout.saturating_mul(timeouts);
        let since = self.leaderless_since.take().unwrap_or(now);
        // The problem of any other node explains more.
        let is_member = matches!(status.membership, Membership::Voter | Membership::Learner);
        if is_member && status.leader.is_some() {
            self.warnings.reset("leader");
            let warning = warnings::empty_seats(group, grace(MEMBER_GRACE), &self.address);
            self.warnings.log("seats", warning);
        } else if is_member {
            self.leaderless_since = Some(since);
            let time = Some(now - since).filter(|time| *time >= grace(LEADER_GRACE));
            self.warnings
                .log("leader", time.map(|it| warnings::no_leader(group, it, &self.address)));
        }
    }

    fn check_disk(&mut self, wait: Duration) {
        let Some(folder) = self.folder.clone() else { return };
        let finished = self.measurement.take_if(|task| task.is_finished());
        let space = finished.and_then(|task| task.now_or_never()?.ok()?);
        self.measurement.get_or_insert_with(|| spawn_blocking(move || Space::of(&folder)));
        self.slow_seconds = self.slow_seconds << 1 | u16::from(wait > SLOW_WRITE);
        gauges::of_disk(space, wait);
        self.warnings.log("space", space.and_then(warnings::full_disk));
        self.warnings.log("speed", warnings::slow_disk(self.slow_seconds, &self.address));
    }
}

impl Drop for Monitor {
    /// The process may continue to export the last values.
    fn drop(&mut self) {
        gauges::of_leader(false, None);
    }
}
