//! Adds the story to a recording, as text and as rows of the picture.

use super::commits::Commits;
use super::focus::Focus;
use super::line::{CALL_WIDTH, Kind, Line, clipped, seconds};
use super::narrator::Narrator;
use super::selection::Selection;
use super::suspects::Lines;
use super::trail::{MOST_EVENTS, Mention, Trail};
use crate::recording::{self, Note, Place, Recording, Row, Story, Topic};
use crate::setup::{Moment, SimTime};

/// Adds the story of a run. `failure` is the message with which the application has failed.
pub(crate) fn add_story(
    recording: &mut Recording,
    trail: &Trail,
    commits: &Commits,
    failure: Option<&str>,
) {
    let mut narrator = Narrator::new(trail, commits);
    narrator.narrate();
    let lines = Lines::new(narrator.lines, trail);
    let focus = Focus::of(trail, commits, &lines, failure.unwrap_or_default());
    let selection = Selection::of(&lines, &focus);

    let table = |positions: &[usize], is_summary: bool| {
        let names = Vec::from_iter(positions.iter().map(|line| name_of(trail, &lines.all[*line])));
        let width = names.iter().map(|name| name.chars().count()).max().unwrap_or(0);
        let mut text = String::new();
        for (position, name) in positions.iter().zip(names) {
            let is_cause = failure.is_some() && selection.causes.contains(position);
            text +=
                &table_row(&lines.all[*position], &format!("{name:width$}"), is_cause, is_summary);
        }
        text
    };
    let is_unfolded =
        |line: &usize| lines.all[*line].folded_into.is_none() || selection.shown.contains(line);
    let unfolded = Vec::from_iter((0..lines.all.len()).filter(is_unfolded));
    let mut whole = table(&unfolded, false);
    if trail.reads.len().max(trail.notes.len()) >= MOST_EVENTS {
        whole += &format!("only the first {MOST_EVENTS} local reads and notes were recorded\n");
    }

    let shown = Vec::from_iter(selection.shown.iter().copied());
    let summary = failure.map(|_| heading(&lines, &selection, &unfolded) + &table(&shown, true));

    let is_selected = |line: &usize| failure.is_some() && selection.shown.contains(line);
    let rows = unfolded.iter().map(|line| picture_row(&lines.all[*line], is_selected(line)));
    recording.merge(rows.collect());
    recording.story = Some(Story { summary, whole, edits: narrator.edits });
}

/// States what the summary omits.
fn heading(lines: &Lines, selection: &Selection<'_>, unfolded: &[usize]) -> String {
    let omitted = |kinds: &[Kind]| {
        let hidden = unfolded.iter().filter(|line| !selection.shown.contains(line));
        hidden.filter(|line| kinds.contains(&lines.all[**line].kind)).count()
    };

    let mut text = format!("{} of {} lines", selection.shown.len(), unfolded.len());
    let calls = omitted(&[Kind::Command, Kind::Query, Kind::LocalRead]);
    let faults = omitted(&[Kind::Mention(Mention::Fault)]);
    if calls + faults == 0 {
        text += ", with all calls and faults";
    } else {
        text += &format!("; the transcript has the other calls ({calls}) and faults ({faults})");
    }
    if !selection.causes.is_empty() {
        text += "; * marks likely causes";
    }
    text + "\n"
}

fn name_of(trail: &Trail, line: &Line) -> String {
    match line.stamp.task.map(|task| trail.tasks[task.0].name.as_str()) {
        None | Some("main") => line.actor_name().to_owned(),
        Some(task) => format!("{} {}", line.actor_name(), clipped(task, TASK_WIDTH)),
    }
}

fn table_row(line: &Line, name: &str, is_cause: bool, is_summary: bool) -> String {
    let start = format!("{} {:>8}  {name}", if is_cause { '*' } else { ' ' }, seconds(line.at));
    let mut text = format!("{start}  {}", text_of(line));
    if is_summary && line.similar > 0 {
        text += &format!(" (and {} more such lines)", line.similar + 1);
    }
    text.push('\n');
    for remark in &line.remarks {
        text += &format!("{}  └ {remark}\n", " ".repeat(start.chars().count()));
    }
    text
}

fn text_of(line: &Line) -> String {
    let mut text = clipped(&line.text, CALL_WIDTH);
    if line.kind == Kind::Mention(Mention::Fault) {
        text.insert_str(0, "FAULT: ");
    }
    if !line.result.is_empty() {
        text += &format!(" → {}", line.result);
    }
    if let Some(last) = line.repeats.last() {
        text += &format!(" ({} times until {})", line.repeats.len() + 1, seconds(*last));
    }
    text
}

fn picture_row(line: &Line, is_selected: bool) -> Row {
    let mut keys = Vec::new();
    for key in &line.keys {
        let own = if key.is_prefix {
            String::new()
        } else {
            format!(".{}", clipped(&key.text, KEY_WIDTH))
        };
        keys.push(format!("{}{own}", key.collection));
    }

    let mut texts = vec![text_of(line)];
    if line.kind == Kind::Change {
        texts[0].insert_str(0, "the group: ");
    }
    texts.extend(line.remarks.iter().map(|remark| format!("└ {remark}")));

    let topic = if is_selected { Topic::Story } else { Topic::Application };
    let note = |text| recording::Line::Note(Note { topic, text, entry: None, keys: keys.clone() });
    Row {
        moment: Moment { at: SimTime::from_micros(line.at.as_micros() as u64), step: 0 },
        place: line.actor.as_ref().map_or(Place::Run, |actor| actor.lane),
        lines: texts.into_iter().map(note).collect(),
        state: None,
    }
}

const TASK_WIDTH: usize = 16;
const KEY_WIDTH: usize = 40;
