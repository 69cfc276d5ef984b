//! What the seeds of a test have done together. A pass means little if they have done nothing.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::reports::{counted, labelled, outcomes};
use crate::simulation::{Report, Work};

#[derive(Default)]
pub(super) struct Summary {
    seeds: u64,
    faults: u64,
    /// Those that have reached a node.
    requests: u64,
    /// Only an application has it.
    work: Option<Work>,
    /// Whether any run has reached each [stated](crate::Application::sometimes) situation.
    situations: BTreeMap<String, bool>,
}

impl Summary {
    pub(super) fn add(&mut self, report: &Report) {
        let counts = &report.counts;
        self.seeds += 1;
        self.faults += counts.faults.values().chain(counts.server_faults.values()).sum::<u64>();
        self.requests += counts.requests;

        if let Some(work) = &report.work {
            let sum = self.work.get_or_insert_default();
            sum.rounds += work.rounds;
            sum.calls += &work.calls;
            sum.efforts += &work.efforts;
        }
        for (name, is_reached) in &report.situations {
            *self.situations.entry(name.clone()).or_default() |= is_reached;
        }
    }

    /// Describes the passed runs of a test.
    pub(super) fn text(&self, test: &str) -> String {
        let name = if test.is_empty() { String::new() } else { format!("{test}: ") };
        let runs = format!(
            "{name}{}, {}",
            counted(self.seeds, "seed"),
            counted(self.faults, "random fault")
        );
        let Some(work) = &self.work else {
            return labelled(&[(
                "passed",
                format!("{runs}, {}", counted(self.requests, "request")),
            )]);
        };

        let mut lines = vec![
            ("passed", format!("{runs}, {}", counted(work.rounds, "round"))),
            ("calls", outcomes(&work.calls)),
        ];
        if work.calls.total.done == 0 {
            lines.push(("warning", "no useful work: no call has succeeded".to_owned()));
        }
        for text in work.efforts.futile() {
            lines.push(("warning", text));
        }
        labelled(&lines)
    }

    pub(super) fn require_situations(&self, seeds: &Range<u64>) -> Result<(), String> {
        let mut missed = Vec::new();
        for (name, is_reached) in &self.situations {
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
