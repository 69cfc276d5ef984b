//! Follows the data back from a failure: to the calls that wrote what the failed task has read, then to what the
//! tasks of those calls had read, and so on.

use hamok::internal::describe::Key;
use hamok::internal::{SortedMap, SortedSet};

use super::commits::Commits;
use super::line::{Kind, Line, Suspicion, overlap};
use super::suspects::{Lines, NEAR};
use super::trail::Trail;

pub(super) struct Focus {
    /// The positions of the last lines of the tasks that have failed, the last one first.
    pub(super) last_lines: Vec<usize>,
    /// How close each line is to the failure, up to [`EXACT`]. 0 if no data leads from it to the failure.
    pub(super) relevance: Vec<u32>,
    /// The keys that the message of the failure names.
    named: SortedSet<Key>,
}

/// The relevance of keys, by their collection.
#[derive(Default)]
struct Keys<'a>(SortedMap<&'a str, SortedMap<&'a Key, u32>>);

impl Focus {
    pub(super) fn of(trail: &Trail, commits: &Commits, lines: &Lines, message: &str) -> Self {
        let relevance = vec![0; lines.all.len()];
        let mut focus = Self { last_lines: Vec::new(), relevance, named: SortedSet::new() };
        let mut keys = Keys::default();
        for task in trail.failed_tasks() {
            let last = lines.all.iter().rposition(|line| line.stamp.task == Some(task));
            let own =
                last.into_iter().flat_map(|last| [last].into_iter().chain(lines.before(last)));
            for (age, position) in own.enumerate() {
                focus.last_lines.push(position);
                focus.relevance[position] = READ;
                for key in &lines.all[position].keys {
                    let is_exact = age < NEAR && !key.is_prefix;
                    keys.raise(key, if is_exact { EXACT } else { READ });
                }
            }
        }
        focus.last_lines.sort_by(|a, b| b.cmp(a));

        // A check often reads a whole collection. Its message may name the entry that is wrong.
        let words = named_words(message);
        let has_read = !keys.0.is_empty();
        let mut named = SortedSet::new();
        for key in lines.all.iter().flat_map(|line| &line.keys) {
            if is_named(key, &words) && (!has_read || keys.relevance(key) >= READ) {
                named.insert(key);
            }
        }
        for key in focus.without_coincidences(named, &words, commits, lines) {
            keys.raise(key, EXACT);
            focus.named.insert(key.clone());
        }

        for _ in 0..EXACT / STEP {
            focus.follow(lines, &mut keys);
        }
        focus
    }

    /// Returns whether a mark on a line would be a guess. A wrong mark is worse than none.
    pub(super) fn excludes(&self, line: &Line, lines: &Lines) -> bool {
        self.is_ambiguous() || self.writes_other_key(line) || replaces_unread_value(line, lines)
    }

    /// Returns whether the message names two keys of one collection. One of them is often a count or a value, so
    /// whatever leads to them may have nothing to do with the failure.
    fn is_ambiguous(&self) -> bool {
        let collections = SortedSet::from_iter(self.named.iter().map(|key| &key.collection));
        collections.len() < self.named.len()
    }

    /// Returns whether a line writes to the collection of a named key, but not to that key.
    fn writes_other_key(&self, line: &Line) -> bool {
        let is_beside =
            |named: &Key| line.changed.iter().any(|it| it.collection == named.collection);
        let is_written = |named: &Key| line.changed.iter().any(|it| it.overlaps(named));
        self.named.iter().any(is_beside) && !self.named.iter().any(is_written)
    }

    /// A number in the message may equal a key of a map, and by chance a value of a queue or the id of a job.
    ///
    /// A check that has read a queue, and then continued with a map, has probably found nothing wrong in that queue,
    /// unless its message names it.
    fn without_coincidences<'a>(
        &self,
        mut named: SortedSet<&'a Key>,
        words: &SortedSet<&str>,
        commits: &Commits,
        lines: &Lines,
    ) -> SortedSet<&'a Key> {
        let is_candidate = |used: &&Key| named.iter().any(|key| key.collection == used.collection);
        let last =
            self.last_lines.iter().flat_map(|last| &lines.all[*last].keys).find(is_candidate);

        let queues = commits.queues();
        let is_queue = |key: &Key| queues.contains(key.collection.as_str());
        if last.is_some_and(|key| !is_queue(key)) {
            named.retain(|key| !is_queue(key) || has_all_words(&key.collection, words));
        }
        named
    }

    /// Goes one step back, from the keys to the pieces of work that have written them.
    fn follow<'a>(&mut self, lines: &'a Lines, keys: &mut Keys<'a>) {
        for (position, line) in lines.all.iter().enumerate().rev() {
            let own = line.keys.iter().chain(&line.changed).chain(&line.skipped);
            let relevance = own.map(|key| keys.relevance(key)).max().unwrap_or(0);
            if !is_source(line) {
                self.raise(position, relevance.min(1).max(relevance.saturating_sub(STEP)));
                continue;
            }

            self.raise(position, relevance);
            if relevance <= STEP {
                continue;
            }
            let work =
                lines.before(position).take(2 * NEAR).chain(lines.after(position).take(NEAR));
            for other in work.chain([position]) {
                self.raise(other, relevance - 1);
                for key in lines.all[other].keys.iter().chain(&lines.all[other].changed) {
                    keys.raise(key, relevance - STEP);
                }
            }
        }
    }

    fn raise(&mut self, position: usize, relevance: u32) {
        self.relevance[position] = self.relevance[position].max(relevance);
    }
}

impl<'a> Keys<'a> {
    /// Any key of a relevant collection has at least 1.
    fn relevance(&self, key: &Key) -> u32 {
        let Some(known) = self.0.get(key.collection.as_str()) else { return 0 };
        let overlapping = known.iter().filter(|(other, _)| other.overlaps(key));
        overlapping.map(|(_, relevance)| *relevance).max().unwrap_or(1)
    }

    fn raise(&mut self, key: &'a Key, relevance: u32) {
        let known = self.0.entry(&key.collection).or_default().entry(key).or_default();
        *known = relevance.max(*known);
    }
}

/// Returns whether a line is only suspected of replacing a value, which nobody reads afterwards.
fn replaces_unread_value(line: &Line, lines: &Lines) -> bool {
    let is_later_read = |other: &Line| {
        other.is_read() && other.index >= line.index && overlap(&other.keys, &line.changed)
    };
    line.suspicion == Some(Suspicion::Overwrites) && !lines.all.iter().any(is_later_read)
}

/// Returns whether a line decides, or tries to decide, what others read of its keys.
fn is_source(line: &Line) -> bool {
    matches!(line.kind, Kind::Command | Kind::Change | Kind::Attempt | Kind::Locked(_))
        || line.nature.publishes
}

/// Returns the words of a message, without its place in the code, the numbers of machines, and what tasks wait for.
fn named_words(message: &str) -> SortedSet<&str> {
    let mut named = SortedSet::new();
    let mut previous = "";
    for part in message.lines().next().unwrap_or_default().split_whitespace() {
        if !part.contains(".rs:") && !matches!(previous, "(server" | "(client") {
            named.extend(words(part));
        }
        previous = part;
    }
    named
}

fn is_named(key: &Key, named: &SortedSet<&str>) -> bool {
    !key.is_prefix && has_all_words(&key.text, named)
}

fn has_all_words(text: &str, named: &SortedSet<&str>) -> bool {
    let mut own = words(text).peekable();
    own.peek().is_some() && own.all(|word| named.contains(word))
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| !character.is_alphanumeric()).filter(|word| !word.is_empty())
}

/// The relevance of a key that the failed task has used last, or that its message names.
const EXACT: u32 = 6;
/// That of anything else that it has used.
pub(super) const READ: u32 = 4;
/// What each step back takes away.
const STEP: u32 = 2;
