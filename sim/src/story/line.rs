//! A line of the story.

use std::time::Duration;

use hamok::internal::describe::{Key, Nature};
use hamok::operating::Index;

use super::trail::{Actor, Mention, Stamp};

#[derive(Debug)]
pub(super) struct Line {
    pub(super) kind: Kind,
    /// For a call, its start.
    pub(super) stamp: Stamp,
    /// A call with a result is shown at the moment of its effect.
    pub(super) at: Duration,
    pub(super) actor: Option<Actor>,
    pub(super) text: String,
    pub(super) result: String,
    /// What the simulator has seen, but the application has not.
    pub(super) remarks: Vec<String>,
    pub(super) keys: Vec<Key>,
    /// The keys that it has changed.
    pub(super) changed: Vec<Key>,
    /// Those of them that have got a new value.
    pub(super) assigned: Vec<Key>,
    pub(super) nature: Nature,
    /// The collection that the program usually changes next, but not here.
    pub(super) skipped: Option<Key>,
    /// The log entry of its effect, or the last one that it has read.
    pub(super) index: Option<Index>,
    pub(super) suspicion: Option<Suspicion>,
    /// The positions of the lines that explain the suspicion.
    pub(super) evidence: Vec<usize>,
    /// The position of an equal line that is shown in its place.
    pub(super) folded_into: Option<usize>,
    /// The times of the lines that are folded into it.
    pub(super) repeats: Vec<Duration>,
    /// Whether its task has had a line before that differs at most in its values.
    pub(super) is_repetition: bool,
    /// Whether it is neither the first nor the last of such lines. Only the transcript needs it then.
    pub(super) is_routine: bool,
    /// For the first of such lines, the number of the routine ones.
    pub(super) similar: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Mention(Mention),
    Command,
    /// A call that does not enter the log.
    Query,
    LocalRead,
    /// A change that no call of the application has made.
    Change,
    /// A task gets a guard. The group ends its request in this log entry.
    Locked(Option<Index>),
    Unlocked,
    /// A task still waits for a lock at the end of the run.
    Blocked,
    Attempt,
    /// A stream begins, or reports a gap.
    Gap,
    Item,
    /// The end of its process interrupts a task between two calls.
    Killed,
    Other,
}

/// A pattern that often causes a bug. Correct programs have most of them, too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Suspicion {
    Warning,
    /// It replaces the value of another piece of work, without a read.
    Overwrites,
    NotExecuted,
    Unknown,
    Interrupted,
    FailedJob,
    SecondAttempt,
    StaleRead,
    Missed,
    HalfDone,
    LostEntry,
    LostLock,
    /// It reads what another release of the application has written.
    OtherRelease,
    /// An error that a retry does not cure, such as a missing right.
    Rejected,
    /// A job has used up its attempts.
    GivenUp,
    Repeated,
    /// It loses a write that has depended on the stored value, or acts on an outdated read.
    Interleaved,
    WithoutLock,
    Deadlock,
}

/// The most characters of a call, and of a result.
pub(super) const CALL_WIDTH: usize = 200;
pub(super) const RESULT_WIDTH: usize = 100;

impl Line {
    pub(super) fn new(kind: Kind, stamp: Stamp, actor: Option<Actor>, text: String) -> Self {
        Self {
            kind,
            stamp,
            at: stamp.at,
            actor,
            text,
            result: String::new(),
            remarks: Vec::new(),
            keys: Vec::new(),
            changed: Vec::new(),
            assigned: Vec::new(),
            nature: Nature::default(),
            skipped: None,
            index: None,
            suspicion: None,
            evidence: Vec::new(),
            folded_into: None,
            repeats: Vec::new(),
            is_repetition: false,
            is_routine: false,
            similar: 0,
        }
    }

    pub(super) fn suspect(&mut self, suspicion: Suspicion) {
        self.suspicion = self.suspicion.max(Some(suspicion));
    }

    pub(super) fn actor_name(&self) -> &str {
        match &self.actor {
            Some(actor) => &actor.name,
            None if self.kind == Kind::Change => "the group",
            None => "",
        }
    }

    pub(super) fn is_read(&self) -> bool {
        matches!(self.kind, Kind::Query | Kind::LocalRead) && self.index.is_some()
    }

    pub(super) fn is_write(&self) -> bool {
        !self.changed.is_empty()
    }
}

impl Suspicion {
    /// Returns whether the pattern usually needs a fault.
    pub(super) fn follows_fault(self) -> bool {
        (Self::NotExecuted..=Self::LostLock).contains(&self)
    }

    /// Returns a higher number if correct programs have the pattern less often.
    pub(super) fn weight(self) -> u32 {
        match self {
            Self::Warning => 1,
            Self::Overwrites | Self::NotExecuted | Self::Interrupted | Self::OtherRelease => 3,
            Self::Unknown
            | Self::LostEntry
            | Self::FailedJob
            | Self::SecondAttempt
            | Self::StaleRead => 4,
            Self::Missed | Self::HalfDone | Self::LostLock => 5,
            Self::Rejected | Self::GivenUp | Self::Repeated | Self::Interleaved => 7,
            Self::WithoutLock | Self::Deadlock => 8,
        }
    }
}

pub(super) fn overlap(keys: &[Key], others: &[Key]) -> bool {
    keys.iter().any(|key| others.iter().any(|other| key.overlaps(other)))
}

pub(super) fn seconds(time: Duration) -> String {
    format!("{}.{:03}", time.as_secs(), time.subsec_millis())
}

/// Shortens a text to one line with this number of characters.
pub(super) fn clipped(text: &str, width: usize) -> String {
    match text.char_indices().nth(width) {
        Some((end, _)) => text[..end].replace('\n', " ") + "…",
        None => text.replace('\n', " "),
    }
}
