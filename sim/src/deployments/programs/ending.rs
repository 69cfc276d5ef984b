//! After the faults, an application runs on until its work has ended and its final checks hold.

use std::time::Duration;

use futures_util::FutureExt;
use hamok::internal::SortedSet;

use super::journal::Kind;
use super::machine::Machine;
use super::rollout::Rollout;
use super::stage::{Stage, TICK};
use crate::story::{Culprit, FINAL_CHECK};

impl Stage {
    pub(super) fn finish(&mut self, mut rollout: Rollout) {
        self.end_faults();
        let begun = self.now();
        let limit = self.description.time_limit;
        let deadline = begun.saturating_add(limit);

        let mut absent = SortedSet::from_iter(self.all());
        loop {
            self.run_for(TICK);
            rollout.advance(self);
            absent.retain(|machine| !self.is_up(*machine) && !self.is_removed(*machine));

            match self.open_work(&absent, &rollout) {
                Some(work) if self.now() >= deadline => {
                    self.context.journal.blame(Some(Culprit::OpenRounds));
                    self.time_out(&work);
                }
                None if self.now() - begun >= CALM_TIME.min(limit / 2) => break,
                Some(_) | None => {}
            }
        }

        if self.description.final_checks.is_empty() {
            return;
        }
        self.log(None, Kind::Phase, "the final check begins");
        while let Err(reason) = self.run_final_checks(deadline) {
            if self.now() >= deadline {
                self.context.journal.blame(Some(Culprit::FinalCheck));
                self.time_out(&reason);
            }
            self.run_for(CHECK_INTERVAL.min(deadline - self.now()));
        }
    }

    fn end_faults(&mut self) {
        self.heal();
        self.set_store_outage(None);
        self.context.faults_have_ended.set(true);
        self.log(None, Kind::Phase, "the faults have ended");

        let now = self.now();
        for slot in self.machines.values_mut() {
            if slot.running.is_none() && !slot.has_left {
                slot.starts_at = Some(now);
            }
        }
    }

    /// Returns what must end before the final check. The `absent` machines have not run since the faults.
    fn open_work(&self, absent: &SortedSet<Machine>, rollout: &Rollout) -> Option<String> {
        if let Some(machine) = absent.first() {
            return Some(format!("{machine} does not become ready"));
        }
        if let Some(machine) = rollout.next() {
            let reason = if self.may_end(machine) {
                ""
            } else {
                ", since the group would lose its data without disks"
            };
            return Some(format!("{machine} is not upgraded{reason}"));
        }

        for machine in self.all() {
            let Some(process) = self.process(machine) else { continue };
            for rounds in process.context.loops.all() {
                if let Some(number) = rounds.round.get() {
                    return Some(format!(
                        "a round does not end: round {number} of {machine}, at {}",
                        rounds.place
                    ));
                }
            }
        }
        None
    }

    fn run_final_checks(&mut self, deadline: Duration) -> Result<(), String> {
        let process = self.leader().and_then(|leader| self.process(leader));
        let process = process.ok_or("the final check cannot run without a leader")?;
        let machine = process.machine();
        let pid = self.machines[&machine].pid;

        let checks = self.description.final_checks.clone();
        let mut task = process.spawn(FINAL_CHECK, async move |process| {
            // Local reads then show all acknowledged changes.
            process.call(hamok::sync()).await?;
            for check in checks {
                check(process.clone()).await?;
            }
            Ok::<(), Box<dyn std::error::Error>>(())
        });

        // The last attempt may end, too, since its error is the best explanation.
        let end = deadline.saturating_add(LAST_ATTEMPT);
        while self.now() < end && self.machines[&machine].pid == pid {
            self.step(end);
            match (&mut task).now_or_never() {
                Some(Some(result)) => {
                    return result.map_err(|error| format!("{error} (final check)"));
                }
                Some(None) => break,
                None => {}
            }
        }
        Err("the final check does not return".to_owned())
    }
}

/// The least time between the faults and the final check, so that delayed calls and jobs take effect first.
const CALM_TIME: Duration = Duration::from_secs(10);
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
const LAST_ATTEMPT: Duration = Duration::from_secs(30);
