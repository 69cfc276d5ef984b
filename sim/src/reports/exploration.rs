//! The result of an exploration.

use serde_json::{Value, json};

use super::lines::{Colour, Lines, Seconds};
use super::result::{Format, Style};
use super::{human, json};
use crate::exploration::{Exploration, ExplorationReport, ExplorationVerdict};

/// The result of an exploration.
#[derive(Clone, Copy, Debug)]
pub struct ExplorationResult<'a> {
    /// What was explored.
    pub exploration: &'a Exploration,
    /// The result.
    pub report: &'a ExplorationReport,
    /// The duration in microseconds of real time.
    pub wall: u64,
}

impl ExplorationResult<'_> {
    /// Returns the result as lines of text.
    #[must_use]
    pub fn render(&self, style: Style) -> String {
        match style.format {
            Format::Human => self.human(style.colour),
            Format::Json => format!("{}\n", self.json()),
        }
    }

    fn human(&self, colour: bool) -> String {
        let Self { exploration, report, wall } = self;
        let ExplorationReport { verdict, states, transitions, node_steps, depth } = report;
        let mut lines = Lines::new(colour);
        match verdict {
            ExplorationVerdict::Complete => {
                lines.add_coloured(Colour::Green, "COMPLETE", "no violation within the bounds");
            }
            ExplorationVerdict::Incomplete => {
                let text = "no violation so far; the search was stopped";
                lines.add_coloured(Colour::Yellow, "INCOMPLETE", text);
            }
            ExplorationVerdict::Violated { violation, path } => {
                human::add_violation(&mut lines, violation);
                for (number, step) in (1..).zip(path) {
                    lines.add(&format!("event {number}"), &step.event);
                    step.effects.iter().for_each(|effect| lines.add("", format!("  {effect}")));
                }
            }
        }
        lines.add("bounds", exploration.bounds);
        lines.add("explored", format_args!("{states} states, up to {depth} events"));
        let work = format!("{transitions} transitions, {node_steps} steps of nodes");
        lines.add("", format_args!("{work}, in {}", Seconds(*wall)));
        lines.add("repeat", exploration.command_line());
        lines.finish()
    }

    fn json(&self) -> Value {
        let Self { exploration, report, wall } = self;
        let ExplorationReport { verdict, states, transitions, node_steps, depth } = report;
        let (verdict, violation, path) = match verdict {
            ExplorationVerdict::Complete => ("complete", Value::Null, Value::Null),
            ExplorationVerdict::Incomplete => ("incomplete", Value::Null, Value::Null),
            ExplorationVerdict::Violated { violation, path } => {
                ("violated", json::violation(violation), json!(path))
            }
        };
        json!({
            "verdict": verdict,
            "violation": violation,
            "path": path,
            "bounds": exploration.bounds,
            "states": states,
            "transitions": transitions,
            "node_steps": node_steps,
            "depth": depth,
            "wall_micros": wall,
            "reproduce": exploration.command_line(),
        })
    }
}
