//! Passes each step to the checkers that need it.

use super::checker::Checker;
use super::cluster::{Cluster, Step};
use super::commits::newly_committed;
use super::subject::Subject;
use super::violation::Violation;
use crate::setup::FastMap;

/// Selects the checkers for each step.
#[derive(Debug)]
pub(crate) struct Selection {
    /// The subject of each checker.
    subjects: Vec<Subject>,
    /// For the kinds of a step, the positions of the checkers that need it.
    positions: FastMap<Subject, Vec<usize>>,
    /// The number of committed entries that the checkers have seen.
    committed: u64,
}

impl Selection {
    pub(crate) fn new(checkers: &[Box<dyn Checker>]) -> Self {
        let subjects = checkers.iter().map(|checker| checker.subject()).collect();
        Self { subjects, positions: FastMap::default(), committed: 0 }
    }

    /// Returns the kinds of the next step.
    pub(crate) fn classify(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Subject {
        let kinds = Subject::of(step, self.committed);
        self.committed += newly_committed(cluster, step, self.committed).count() as u64;
        kinds
    }

    /// Passes a step of these kinds to the checkers that need it, in order.
    pub(crate) fn check(
        &mut self,
        checkers: &mut [Box<dyn Checker>],
        cluster: &Cluster<'_>,
        step: &Step<'_>,
        kinds: Subject,
    ) -> Result<(), Violation> {
        let select =
            || (0..checkers.len()).filter(|it| self.subjects[*it].overlaps(kinds)).collect();
        let positions = self.positions.entry(kinds).or_insert_with(select);
        positions.iter().try_for_each(|position| checkers[*position].on_step(cluster, step))
    }

    pub(crate) fn on_group_lost(&mut self) {
        self.committed = 0;
    }
}
