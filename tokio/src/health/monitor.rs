//! Updates the metrics and the warnings of a node every second.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use hamok::{Config, Membership, Status};
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, sleep};

use super::disk::Space;
use super::gauges;
use super::group::GroupStatus;
use super::warnings::{self, SLOW_WRITE, Warnings};
use crate::host::Host;

struct Monitor {
    host: Arc<Host>,
    config: Config,
    election_timeout: Duration,
    folder: Option<PathBuf>,
    measurement: Option<JoinHandle<Option<Space>>>,
    slow_seconds: u16,
    leaderless_since: Option<Instant>,
    warnings: Warnings,
}

const INTERVAL: Duration = Duration::from_secs(1);
/// The election timeouts for which a node may have no leader, and a member may be missing, without a
/// warning. Elections and restarts take less.
const LEADER_GRACE: u32 = 8;
const MEMBER_GRACE: u32 = 40;

/// Starts a task that ends with the node.
pub(crate) fn start(host: &Arc<Host>, config: &Config, tick: Duration, folder: Option<PathBuf>) {
    let ticks = u32::try_from(config.election_timeout.get()).unwrap_or(u32::MAX);
    let mut monitor = Monitor {
        host: Arc::clone(host),
        config: config.clone(),
        election_timeout: tick.saturating_mul(ticks),
        folder,
        measurement: None,
        slow_seconds: 0,
        leaderless_since: None,
        warnings: Warnings::default(),
    };
    host.context.spawn(async move {
        loop {
            let status = monitor.host.shared.lock().node.status();
            monitor.check_node(&status);
            monitor.check_group(&status);
            monitor.check_disk();
            sleep(INTERVAL).await;
        }
    });
}

impl Monitor {
    fn check_node(&mut self, status: &Status) {
        gauges::of_node(status);
        gauges::of_limits(status, &self.config);
        let limit = self.config.max_snapshot_bytes;
        self.warnings.log("state", warnings::large_state(status.load.state_bytes, limit));
    }

    fn check_group(&mut self, status: &Status) {
        let context = &self.host.context;
        let cards = context.own().surveyed.clone();
        let group = GroupStatus::new(context, status, &cards);
        gauges::of_group(&group);
        let grace = |timeouts| self.election_timeout.saturating_mul(timeouts);
        let since = self.leaderless_since.take().unwrap_or_else(Instant::now);
        // The problem of any other node explains more.
        let is_member = matches!(status.membership, Membership::Voter | Membership::Learner);
        if is_member && status.leader.is_some() {
            self.warnings.reset("leader");
            let warning = warnings::empty_seats(&group, grace(MEMBER_GRACE), &context.address);
            self.warnings.log("seats", warning);
        } else if is_member {
            self.leaderless_since = Some(since);
            let time = Some(since.elapsed()).filter(|time| *time >= grace(LEADER_GRACE));
            self.warnings
                .log("leader", time.map(|it| warnings::no_leader(&group, it, &context.address)));
        }
    }

    fn check_disk(&mut self) {
        let Some(folder) = self.folder.clone() else { return };
        let finished = self.measurement.take_if(|task| task.is_finished());
        let space = finished.and_then(|task| task.now_or_never()?.ok()?);
        self.measurement.get_or_insert_with(|| spawn_blocking(move || Space::of(&folder)));
        let context = &self.host.context;
        let wait = context.disk_wait().take_longest();
        self.slow_seconds = self.slow_seconds << 1 | u16::from(wait > SLOW_WRITE);
        gauges::of_disk(space, wait);
        self.warnings.log("space", space.and_then(warnings::full_disk));
        self.warnings.log("speed", warnings::slow_disk(self.slow_seconds, &context.address));
    }
}

impl Drop for Monitor {
    /// The process may continue to export the last values.
    fn drop(&mut self) {
        gauges::of_leader(false, None);
    }
}
