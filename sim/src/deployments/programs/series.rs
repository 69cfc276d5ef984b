//! The faults of a measurement. They occur one at a time, so that each can be measured.

use std::ops::Range;
use std::time::Duration;

use hamok::operating::Term;

use super::chaos::Chaos;
use super::machine::Machine;
use super::stage::{Stage, TICK};
use crate::simulation::Remark;

#[derive(Default)]
pub(super) struct Series {
    /// The time of each fault, in microseconds.
    pub(super) faults: Vec<Range<u64>>,
    /// The faults and the elections.
    pub(super) remarks: Vec<Remark>,
    /// The last leader that was seen.
    leader: Option<(Machine, Term)>,
}

impl Series {
    pub(super) fn run(&mut self, stage: &mut Stage, chaos: &mut Chaos<'_>, end: Duration) {
        stage.run_for(HEALTHY_START.min((end - stage.now()) / 4));
        while stage.now() < end {
            stage.run_for(TICK);
            self.look_for_election(stage);
            let leader = leadership(stage);
            stage.latest_faults = Some(Vec::new());
            if !chaos.strike_once(stage, FAULT_TIME) {
                continue;
            }

            let begun = stage.now().as_micros() as u64;
            self.faults.push(begun..begun + FAULT_TIME.as_micros() as u64);
            self.describe_fault(stage, leader.map(|(machine, _)| machine));
            self.watch_elections(stage);
        }
    }

    fn describe_fault(&mut self, stage: &mut Stage, leader: Option<Machine>) {
        let faults = stage.latest_faults.take().unwrap_or_default();
        let Some((machine, effect)) = faults.first() else { return };

        let is_of_all = faults.len() > 1;
        let mut text = if is_of_all {
            format!("every server {effect}")
        } else if leader == Some(*machine) {
            format!("{machine}, the leader, {effect}")
        } else {
            format!("{machine} {effect}")
        };
        if stage.running(*machine).is_none() {
            text += &format!(", and stays down for {FAULT_TIME:.1?}");
        }

        let server = (!is_of_all).then_some(machine.number());
        self.remarks.push(Remark { at: stage.now(), server, text, is_fault: true });
    }

    /// Lets the fault pass, and the same time after it.
    fn watch_elections(&mut self, stage: &mut Stage) {
        let end = stage.now() + 2 * FAULT_TIME;
        let mut looked_at = stage.now();
        while stage.now() < end {
            stage.step(end);
            if stage.now() < looked_at + LOOK {
                continue;
            }

            looked_at = stage.now();
            self.look_for_election(stage);
        }
    }

    /// The story begins with the first fault.
    fn look_for_election(&mut self, stage: &Stage) {
        let is_new =
            |(_, term): &(Machine, Term)| self.leader.is_none_or(|(_, known)| known < *term);
        let Some((machine, term)) = leadership(stage).filter(is_new) else { return };

        self.leader = Some((machine, term));
        if !self.faults.is_empty() {
            let text = format!("{machine} is elected as the leader");
            let server = Some(machine.number());
            self.remarks.push(Remark { at: stage.now(), server, text, is_fault: false });
        }
    }
}

fn leadership(stage: &Stage) -> Option<(Machine, Term)> {
    let leader = stage.leader()?;
    Some((leader, stage.status(leader)?.term))
}

pub(super) const FAULT_TIME: Duration = Duration::from_secs(10);
const HEALTHY_START: Duration = Duration::from_secs(2);
/// Shorter than a sync and a round trip, so an election is seen before the first write of its leader.
const LOOK: Duration = Duration::from_millis(1);
