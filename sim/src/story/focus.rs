//! Guesses what a failure concerns, from the words of its message and the last lines of its task.

use std::collections::{BTreeMap, BTreeSet};

use hamok::describe::Key;

use super::line::Line;
use super::suspects::Lines;
use super::trail::{FINAL_CHECK, TaskId, Trail};

pub(super) struct Focus {
    /// The positions of the last lines of the task that has failed, the last one first.
    pub(super) last_lines: Vec<usize>,
    /// How much each line concerns the failure. 0 if it does not.
    pub(super) relevance: Vec<u32>,
}

impl Focus {
    pub(super) fn of(trail: &Trail, lines: &Lines, message: &str) -> Self {
        // What all tasks wait for does not concern the failure.
        let message = message.split("\nafter a wait of").next().unwrap_or(message);
        let task = failed_task(trail, message);
        let last = lines.all.iter().rposition(|line| task.is_some() && line.stamp.task == task);
        let mut last_lines = Vec::from_iter(last);
        last_lines.extend(last.into_iter().flat_map(|last| lines.before(last)));

        let mut collections = BTreeSet::new();
        let mut recent = BTreeMap::new();
        let with_keys =
            last_lines.iter().map(|line| &lines.all[*line].keys).filter(|keys| !keys.is_empty());
        for (age, keys) in (0..).zip(with_keys) {
            for key in keys {
                collections.insert(key.collection.as_str());
                if !key.is_prefix && keys.len() <= FEW_KEYS {
                    recent.entry(key).or_insert(NAMED_KEY.saturating_sub(age));
                }
            }
        }

        let named = named_words(message);
        let is_only_hint = task.is_some() && collections.is_empty();
        let of_key = |key: &Key| {
            let is_used =
                collections.contains(key.collection.as_str()) || is_named(&key.collection, &named);
            let is_named = !key.is_prefix && is_named(&key.text, &named);
            // Many collections have the key 1. If the failed task has used none, there is no better hint.
            let is_meant = is_used || is_only_hint || key.text.len() > 1;
            let of_name = if is_meant { NAMED_KEY } else { 1 };
            USED_COLLECTION * u32::from(is_used)
                + of_name * u32::from(is_named)
                + recent.get(key).unwrap_or(&0)
        };
        let of_line = |line: &Line| {
            let of_keys = line.keys.iter().chain(&line.changed).map(of_key).max().unwrap_or(0);
            let mut own = words(&line.text).chain(words(&line.result));
            let has_value = own.any(|word| named.contains(word) && is_distinctive(word));
            of_keys + line.skipped.as_ref().map_or(0, of_key) + u32::from(has_value)
        };
        Self { relevance: lines.all.iter().map(of_line).collect(), last_lines }
    }
}

fn failed_task(trail: &Trail, message: &str) -> Option<TaskId> {
    if message.contains(FINAL_CHECK) {
        return trail.tasks.iter().rposition(|task| task.name == FINAL_CHECK).map(TaskId);
    }
    trail
        .last_polled
        .filter(|task| message.contains(&format!("task {:?}", trail.tasks[task.0].name)))
}

/// Returns the words of a message, without its place in the code and the numbers of machines.
fn named_words(message: &str) -> BTreeSet<&str> {
    let mut named = BTreeSet::new();
    let mut previous = "";
    for part in message.split_whitespace() {
        if !part.contains(".rs:") && !matches!(previous, "(server" | "(client") {
            named.extend(words(part));
        }
        previous = part;
    }
    named
}

fn is_named(text: &str, named: &BTreeSet<&str>) -> bool {
    words(text).next().is_some() && words(text).all(|word| named.contains(word))
}

/// Small numbers and plain words occur in many lines by chance.
fn is_distinctive(word: &str) -> bool {
    word.len() > 1 && word.contains(|character: char| character.is_ascii_digit())
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| !character.is_alphanumeric()).filter(|word| !word.is_empty())
}

/// The relevance of a key that the message names, or that the failed task has used last.
pub(super) const NAMED_KEY: u32 = 3;
/// That of a collection that the message names, or that the failed task has used.
const USED_COLLECTION: u32 = 2;
/// A call with more keys than this does not indicate one of them.
const FEW_KEYS: usize = 4;
