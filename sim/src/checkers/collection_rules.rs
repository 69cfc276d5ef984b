//! Checks the rules of single kinds of collections.

use hamok::events::Event;
use hamok::operating::Index;
use hamok::stores::{RemoteCall, RemoteResult};

use super::steps::{events, stops};
use crate::collections::{self, CollectionRule};
use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation};

/// Passes the reports of all nodes to a rule.
struct RuleChecker {
    rule: Box<dyn CollectionRule>,
    /// The last log entry that any node has applied.
    applied: Index,
}

/// Returns one checker for each rule.
pub(super) fn checkers() -> impl Iterator<Item = Box<dyn Checker>> {
    let checker = |rule| Box::new(RuleChecker { rule, applied: Index::ZERO }) as Box<dyn Checker>;
    collections::rules().into_iter().map(checker)
}

impl Checker for RuleChecker {
    fn invariant(&self) -> Invariant {
        Invariant::new(self.rule.code(), self.rule.name())
    }

    fn on_group_lost(&mut self) {
        self.rule.reset();
        self.applied = Index::ZERO;
    }

    fn on_call(&mut self, call: &RemoteCall, result: &RemoteResult) -> Result<(), Violation> {
        self.rule.on_call(call, result).map_err(|text| self.invariant().violated(None, text))
    }

    fn subject(&self) -> Subject {
        Subject::COLLECTIONS
    }

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        // A node that stops does not report all changes.
        let is_complete = !stops(step);
        for event in events(step) {
            let Event::Changed(change) = event else { continue };
            let is_first = is_complete && change.index() > self.applied;
            self.rule
                .on_change(change, is_first)
                .map_err(|text| self.invariant().violated(Some(step.node), text))?;
        }
        if is_complete {
            self.applied = self.applied.max(step.after.applied);
        }
        Ok(())
    }
}
