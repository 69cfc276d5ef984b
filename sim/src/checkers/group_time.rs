//! Checks that the log counts each tick once: never twice, and not less while a leader stays.

use hamok::{EntryContent, NodeId, Role};

use super::steps::{appended, earliest_tick, stays_leader};
use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation};
use crate::setup::FastMap;

/// For each node, the earliest and the latest of its ticks up to which its log contains the time.
#[derive(Debug, Default)]
pub(super) struct GroupTime(FastMap<NodeId, (u64, u64)>);

impl Checker for GroupTime {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn on_start(&mut self, _: &Cluster<'_>, node: NodeId) -> Result<(), Violation> {
        self.0.insert(node, (0, 1));
        Ok(())
    }

    fn subject(&self) -> Subject {
        Subject::WRITE
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        if step.before.last == step.after.last && step.before.snapshot == step.after.snapshot {
            return Ok(());
        }
        let (node, earliest) = (cluster.node(step.node), earliest_tick(cluster, step));
        let (counted, now) = (self.0.entry(step.node).or_default(), node.ticks);
        let (before, after) = (&step.before.counters, &step.after.counters);
        if after.snapshots_installed > before.snapshots_installed {
            *counted = (now, now + 1);
        } else if after.entries_truncated > before.entries_truncated {
            counted.1 = now + 1;
        }
        let follows =
            step.before.role != Role::Leader && before.elections_won == after.elections_won;
        for entry in appended(cluster, step).filter(|it| it.is_none_or(|it| it.command().is_none()))
        {
            match entry.map(hamok::Entry::content) {
                Some(Some(EntryContent::Time(_))) if follows => *counted = (now, now + 1),
                Some(Some(EntryContent::Time(ticks))) if stays_leader(step) => {
                    let longest = 4 * node.config.election_timeout.get();
                    let passed = [earliest.saturating_sub(counted.1), now - counted.0];
                    let [least, most] = passed.map(|ticks| ticks.min(longest));
                    if !(least..=most).contains(&ticks.get()) {
                        let text = format!("it has appended {ticks}, and not {least} to {most}");
                        return Err(INVARIANT.violated(Some(step.node), text));
                    }
                    *counted = (earliest.max(counted.0 + ticks.get()), counted.1.max(now));
                }
                Some(None) => {}
                Some(Some(_)) | None => counted.1 = now + 1,
            }
        }
        Ok(())
    }
}

const INVARIANT: Invariant = Invariant::new("GT", "the time of the group counts each tick once");
