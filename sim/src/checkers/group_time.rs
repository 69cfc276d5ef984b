//! Checks that the log counts each tick once: never twice, and not less while a leader stays. Of the ticks
//! without a leader, an entry contains at most four election timeouts.

use hamok::NodeId;
use hamok::internal::EntryContent;
use hamok::operating::Role;

use super::rule::Rule;
use super::steps::{appended, earliest_tick, stays_leader};
use crate::observation::{Cluster, Invariant, Step, Subject};
use crate::setup::FastMap;

#[derive(Debug, Default)]
pub(super) struct GroupTime(FastMap<NodeId, Count>);

/// What a node may have counted, in its own ticks.
#[derive(Debug, Default)]
struct Count {
    /// The earliest and the latest tick up to which its log contains the time.
    until: (u64, u64),
    /// The end of the last step in which it did not stay the leader.
    leads_since: u64,
    /// When it has lost its leader, at the latest, unless it has one.
    leaderless_since: Option<u64>,
    /// The ticks after `until` in which it certainly had no leader for more than an election timeout.
    outage: u64,
}

impl Rule for GroupTime {
    const INVARIANT: Invariant =
        Invariant::new("GT", "the time of the group counts each tick once");
    const SUBJECTS: &[Subject] = &[Subject::WRITE, Subject::UNUSUAL];

    fn on_start(&mut self, _: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        self.0.insert(node, Count { until: (0, 1), leaderless_since: Some(0), ..Count::default() });
        Ok(())
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let (node, earliest) = (cluster.node(step.node), earliest_tick(cluster, step));
        let (count, now) = (self.0.entry(step.node).or_default(), node.ticks);
        let timeout = node.config.election_timeout.get();
        count.observe_leader(step, (earliest, now), timeout);
        if step.before.last == step.after.last && step.before.snapshot == step.after.snapshot {
            return Ok(());
        }
        let (before, after) = (&step.before.counters, &step.after.counters);
        if after.snapshots_installed > before.snapshots_installed {
            (count.until, count.outage) = ((now, now + 1), 0);
        } else if after.entries_truncated > before.entries_truncated {
            count.until.1 = now + 1;
        }
        let follows =
            step.before.role != Role::Leader && before.elections_won == after.elections_won;
        // A command on jobs stands for an entry without ticks. Rule TE checks that no deadline passes early.
        let has_time = |entry: &hamok::internal::Entry| {
            entry.command().is_none() || !stays_leader(step) && entry.restarts_clock()
        };
        for entry in appended(cluster, step).filter(|it| it.is_none_or(has_time)) {
            match entry.map(hamok::internal::Entry::content) {
                Some(Some(EntryContent::Time(_) | EntryContent::Call { .. })) if follows => {
                    (count.until, count.outage) = ((now, now + 1), 0);
                }
                Some(Some(EntryContent::Time(ticks))) if stays_leader(step) => {
                    let [least, most] = count.bounds((earliest, now), 4 * timeout);
                    if !(least..=most).contains(&ticks.get()) {
                        return Err(format!("it has appended {ticks}, and not {least} to {most}"));
                    }
                    count.until =
                        (earliest.max(count.until.0 + ticks.get()), count.until.1.max(now));
                    count.outage = 0;
                }
                Some(None) => {}
                Some(Some(_)) | None => count.until.1 = now + 1,
            }
        }
        Ok(())
    }
}

impl Count {
    fn observe_leader(&mut self, step: &Step<'_>, (earliest, now): (u64, u64), timeout: u64) {
        if !stays_leader(step) {
            self.leads_since = now;
        }
        if step.after.leader.is_none() {
            self.leaderless_since.get_or_insert(now);
        } else if let Some(since) = self.leaderless_since.take()
            && earliest > since + timeout
        {
            self.outage += earliest.saturating_sub(since.max(self.until.1));
        }
    }

    /// Returns the fewest and the most ticks that an entry of a leader may contain.
    fn bounds(&self, (earliest, now): (u64, u64), other: u64) -> [u64; 2] {
        let passed = [earliest.saturating_sub(self.until.1), now - self.until.0];
        let led = earliest.saturating_sub(self.until.1.max(self.leads_since));
        let least = other.max(led);
        let in_contact = passed[1].saturating_sub(self.outage);
        [passed[0].min(least), passed[1].min(other + in_contact)]
    }
}
