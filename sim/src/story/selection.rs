//! Selects the lines that fit on one screen, and explain a failure best.

use std::cmp::Reverse;
use std::time::Duration;

use hamok::internal::{SortedMap, SortedSet};

use super::focus::{Focus, READ};
use super::line::{Kind, Suspicion};
use super::suspects::Lines;
use super::trail::{Mention, SECOND_RELEASE};

pub(super) struct Selection<'a> {
    lines: &'a Lines,
    pub(super) shown: SortedSet<usize>,
    /// The likely causes among them.
    pub(super) causes: SortedSet<usize>,
    /// The number of printed rows, which includes remarks.
    rows: usize,
}

impl<'a> Selection<'a> {
    pub(super) fn of(lines: &'a Lines, focus: &Focus) -> Self {
        let mut selection =
            Self { lines, shown: SortedSet::new(), causes: SortedSet::new(), rows: 0 };
        for &position in focus.last_lines.iter().take(LAST_LINES) {
            selection.show(lines.all[position].folded_into.unwrap_or(position));
        }
        selection.show_suspects(focus);
        selection.causes.retain(|cause| !focus.excludes(&lines.all[*cause], lines));

        // The search for a smaller run has left the faults that the failure needs.
        let faults = Vec::from_iter(selection.of_kind(Mention::Fault));
        if faults.len() <= FEW_FAULTS {
            for fault in faults {
                selection.show(fault);
            }
        }

        // An upgrade may be the cause, although no data leads to it.
        if let Some(upgrade) = lines.all.iter().position(|line| line.text == SECOND_RELEASE) {
            selection.show(upgrade);
        }

        selection.show_relevant(focus);
        selection
    }

    fn show_suspects(&mut self, focus: &Focus) {
        let lines = self.lines;
        let has_focus = focus.last_lines.iter().any(|last| !lines.all[*last].keys.is_empty());
        let mut suspects = Vec::new();
        for (position, line) in lines.all.iter().enumerate() {
            let Some(suspicion) = line.suspicion.filter(|_| line.folded_into.is_none()) else {
                continue;
            };
            let of_evidence =
                line.evidence.iter().map(|other| focus.relevance[*other].saturating_sub(1));
            let relevance = of_evidence.fold(focus.relevance[position], u32::max);
            // Any run has common patterns. They explain nothing if no data leads from them to the failure.
            if has_focus && relevance == 0 && suspicion.weight() < Suspicion::Rejected.weight() {
                continue;
            }

            let is_last = focus.last_lines.iter().take(3).any(|last| *last == position);
            let mut score = suspicion.weight() + relevance + 2 * u32::from(is_last);
            // It must not outrank a suspect that concerns the named key.
            if focus.excludes(line, lines) {
                score /= 2;
            }
            suspects.push((Reverse(score), Reverse(position), suspicion));
        }
        suspects.sort();

        let Some(&(Reverse(best), ..)) = suspects.first() else { return };
        let least = Suspicion::Unknown.weight() + u32::from(has_focus);
        let mut examples = SortedMap::<Suspicion, usize>::new();
        for (Reverse(score), Reverse(position), suspicion) in suspects {
            let count = examples.entry(suspicion).or_default();
            // A second example of a pattern is only useful if it is as likely as the best.
            let is_wanted =
                if *count == 0 { score + 4 >= best } else { *count < 2 && score == best };
            if is_wanted && self.rows < ROWS_FOR_SUSPECTS {
                *count += 1;
                self.show_case(position, score + 1 >= best && score >= least);
            }
        }
    }

    /// Shows a suspect with its evidence, its neighbours, and the fault that has led to it.
    fn show_case(&mut self, position: usize, is_cause: bool) {
        let lines = self.lines;
        let mut case = vec![position];
        case.extend(&lines.all[position].evidence);
        for &evidence in &lines.all[position].evidence {
            case.extend(&lines.all[evidence].evidence);
        }

        for &part in &case {
            self.show(part);
            if is_cause && lines.all[part].suspicion.is_some() && self.shown.contains(&part) {
                self.causes.insert(part);
            }
        }
        for &part in &case {
            self.show_background(part);
        }
        for neighbour in lines.before(position).take(2).chain(lines.after(position).take(1)) {
            self.show(neighbour);
        }
    }

    /// Shows the fault or the restart that explains a line.
    fn show_background(&mut self, position: usize) {
        let all = &self.lines.all;
        let line = &all[position];
        if line.kind == Kind::Gap || line.suspicion == Some(Suspicion::Rejected) {
            let starts = self.of_kind(Mention::Start).take_while(|start| *start < position);
            if let Some(start) = starts.filter(|start| all[*start].actor == line.actor).last() {
                self.show(start);
            }
        }
        if line.kind != Kind::Gap && !line.suspicion.is_some_and(Suspicion::follows_fault) {
            return;
        }

        let is_near = |fault: &usize| {
            all[*fault].at <= line.at + AFTER_CALL && line.at <= all[*fault].at + LONGEST_FAULT
        };
        // The evidence for a loss or a second attempt begins with the machine that had the fault.
        let victim = line.evidence.first().map_or(line, |first| &all[*first]);
        let nearest = self.of_kind(Mention::Fault).filter(is_near).min_by_key(|fault| {
            let fault = &all[*fault];
            let is_elsewhere = fault.actor != victim.actor && fault.actor != line.actor;
            (fault.at.abs_diff(line.at) * if is_elsewhere { 10 } else { 1 }, is_elsewhere)
        });
        if let Some(fault) = nearest {
            self.show(fault);
        }
    }

    /// Fills the screen with the last lines about the keys of the failure. A short story is shown completely.
    fn show_relevant(&mut self, focus: &Focus) {
        let lines = self.lines;
        let mut rest = Vec::from_iter((0..lines.all.len()).filter(|position| {
            let line = &lines.all[*position];
            line.folded_into.is_none()
                && !line.is_routine
                && line.kind != Kind::Mention(Mention::Round)
        }));
        let is_short = rest.len() <= SHORT_STORY;
        rest.retain(|position| !self.shown.contains(position));

        let score = |position: usize| match focus.relevance[position] {
            0 => 0,
            relevance => relevance + u32::from(lines.all[position].is_write()),
        };
        rest.sort_by_key(|position| Reverse((score(*position), *position)));
        let best = focus.relevance.iter().max().copied().unwrap_or(0);
        let limit = if self.causes.is_empty() { MOST_ROWS } else { self.rows + ROWS_BESIDE_CAUSES };

        for position in rest {
            let is_relevant = focus.relevance[position] >= best.saturating_sub(1).max(READ - 1)
                || self.causes.is_empty();
            if !is_short && (!is_relevant || self.rows >= limit) {
                break;
            }
            self.show(position);

            // What the task has done around a write shows why it has written.
            if lines.all[position].is_write() {
                for neighbour in lines.before(position).take(1).chain(lines.after(position).take(1))
                {
                    if !lines.all[neighbour].is_repetition {
                        self.show(neighbour);
                    }
                }
            }
        }
    }

    /// Shows a line if there is room.
    fn show(&mut self, position: usize) {
        if self.rows < MOST_ROWS && self.shown.insert(position) {
            self.rows += 1 + self.lines.all[position].remarks.len();
        }
    }

    fn of_kind(&self, kind: Mention) -> impl Iterator<Item = usize> + use<'a> {
        let all = &self.lines.all;
        (0..all.len()).filter(move |position| all[*position].kind == Kind::Mention(kind))
    }
}

const MOST_ROWS: usize = 32;
/// No further suspect is added once so many rows are used.
const ROWS_FOR_SUSPECTS: usize = 18;
const SHORT_STORY: usize = 26;
const ROWS_BESIDE_CAUSES: usize = 8;
/// Those of the task that has failed.
const LAST_LINES: usize = 4;
const FEW_FAULTS: usize = 4;

/// A fault can explain a call that began this long before it, and a line this long after it.
const AFTER_CALL: Duration = Duration::from_secs(5);
const LONGEST_FAULT: Duration = Duration::from_secs(60);
