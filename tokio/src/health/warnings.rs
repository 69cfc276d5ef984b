//! The warnings about lasting conditions. Each is logged when it begins, and then every minute.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::disk::Space;
use super::group::{GroupStatus, MemberState};

/// When each topic was last logged.
#[derive(Debug, Default)]
pub(super) struct Warnings(BTreeMap<&'static str, Instant>);

const REPETITION: Duration = Duration::from_secs(60);
pub(super) const SLOW_WRITE: Duration = Duration::from_millis(250);

impl Warnings {
    /// Logs a warning if it is due, and returns whether it was.
    pub(super) fn log(&mut self, topic: &'static str, warning: Option<String>) -> bool {
        let is_due = self.0.get(topic).is_none_or(|last| last.elapsed() >= REPETITION);
        let Some(warning) = warning.filter(|_| is_due) else { return false };
        tracing::warn!("{warning}");
        self.0.insert(topic, Instant::now());
        true
    }

    /// Lets the next warning of a topic appear at once.
    pub(super) fn reset(&mut self, topic: &str) {
        self.0.remove(topic);
    }
}

pub(super) fn no_leader(group: &GroupStatus, time: Duration, address: &str) -> String {
    let all = group.voters().count();
    let present = group.voters().filter(|it| it.state != MemberState::Missing).count();
    let needed = present as i64 - group.may_fail;
    let advice = match missing(group, Duration::ZERO).filter(|_| group.may_fail < 0) {
        Some(missing) => format!(
            "missing: {missing}; start them, or if their data is lost for good, stop all servers \
             and use `hamok recover` or `hamok restore`"
        ),
        None => "check their logs, their disks and the network".into(),
    };
    format!(
        "no leader for {} s: {present} of {all} voters answer, and {needed} are needed; {advice}; \
         see `hamok status {address}`",
        time.as_secs()
    )
}

pub(super) fn empty_seats(group: &GroupStatus, grace: Duration, address: &str) -> Option<String> {
    Some(format!(
        "no server has the seat of {}, and {} more voters may fail; start it, or remove it with \
         `hamok members {address} remove MEMBER`",
        missing(group, grace)?,
        group.may_fail.max(0)
    ))
}

fn missing(group: &GroupStatus, at_least: Duration) -> Option<String> {
    let names = group.members.iter().filter_map(|member| {
        let time = member.missing_for.filter(|time| *time >= at_least)?;
        Some(format!("{} (for {} s)", member.name(), time.as_secs()))
    });
    names.reduce(|all, name| format!("{all}, {name}"))
}

/// The size is only known at snapshots, and can double from one to the next.
pub(super) fn large_state(bytes: u64, limit: u64) -> Option<String> {
    (bytes > limit / 2).then(|| {
        format!(
            "the state approaches its limit: it has {bytes} bytes, and above {limit} a server cannot \
             catch up; raise `max_snapshot_bytes` on all servers, or remove data"
        )
    })
}

pub(super) fn full_disk(space: Space) -> Option<String> {
    let (free, needed) = (space.free >> 20, space.needed().div_ceil(1 << 20));
    (space.free < space.needed()).then(|| {
        format!(
            "the disk is nearly full: {free} MiB are free, and {needed} MiB should be; free or add \
             space, since the node stops when a write fails"
        )
    })
}

/// Each bit of `history` is set for a second with a slow write. The lowest is the latest.
pub(super) fn slow_disk(history: u16, address: &str) -> Option<String> {
    let slow = history.count_ones();
    (slow >= u16::BITS / 2).then(|| {
        format!(
            "the disk is slow: a write took over {SLOW_WRITE:?} in {slow} of the last 16 seconds; \
             check the disk, and if this server leads, use `hamok transfer {address}`"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_disk_is_reported_every_minute_and_single_slow_writes_never() {
        let (mut warnings, mut history, mut lines) = (Warnings::default(), 0, Vec::new());
        for second in 0..400 {
            history = history << 1 | u16::from(second % 40 == 0 || (100..250).contains(&second));
            if warnings.log("disk", slow_disk(history, "a:1")) {
                lines.push(second);
            }
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!(lines, [107, 167, 227]);
    }

    #[test]
    fn a_disk_needs_space_for_a_longer_and_a_new_log() {
        let warning = |free: u64, total: u64, log: u64| {
            full_disk(Space { free: free << 20, total: total << 20, log: log << 20 })
        };
        assert_eq!(warning(90, 100, 8), None);
        assert_eq!(warning(5000, 1_000_000, 8), None);
        assert!(warning(5000, 10_000, 3000).is_some_and(|it| it.contains("7000 MiB should be")));
        assert!(warning(5, 100, 0).is_some());
    }
}
