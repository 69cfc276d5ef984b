//! The situations that [at least one seed](crate::Application::sometimes) must reach.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Mutex;

use crate::simulation::Report;

/// Whether any run has reached each of them.
#[derive(Default)]
pub(super) struct Situations(Mutex<BTreeMap<String, bool>>);

impl Situations {
    pub(super) fn add(&self, report: &Report) {
        let mut all = self.0.lock().expect("no holder panics");
        for (name, is_reached) in &report.situations {
            *all.entry(name.clone()).or_default() |= is_reached;
        }
    }

    pub(super) fn require_all(self, seeds: &Range<u64>) -> Result<(), String> {
        let mut missed = Vec::new();
        for (name, is_reached) in self.0.into_inner().expect("no holder panics") {
            if !is_reached {
                missed.push(format!("{name:?}"));
            }
        }

        if missed.is_empty() {
            return Ok(());
        }
        Err(format!(
            "the seeds {seeds:?} pass, but none has reached {}\nRun more seeds, raise the rate of a \
             fault, or write a script for that case.",
            missed.join(" or ")
        ))
    }
}
