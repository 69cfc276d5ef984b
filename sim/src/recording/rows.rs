//! A recording as data.

use super::names::ShortNames;
use super::place::Place;
use super::story::Story;
use super::summary::Summary;
use super::topic::Topic;
use crate::setup::{Moment, SimTime};

/// What happened in a run, in order. [`Picture`](crate::reports::Picture) shows it.
#[derive(Clone, Debug, Default)]
pub struct Recording {
    pub(crate) rows: Vec<Row>,
    pub(crate) messages: Vec<Message>,
    pub(crate) periods: Vec<Period>,
    /// The row that violates an invariant.
    pub(crate) violation: Option<usize>,
    /// The names that have replaced long ones. It is empty in the world of nodes.
    pub(crate) names: ShortNames,
    /// Only the run of an [`Application`](crate::Application) has one.
    pub(crate) story: Option<Story>,
}

/// What happened at one place at one moment. Most rows are the step of a node.
#[derive(Clone, Debug)]
pub(crate) struct Row {
    pub(crate) moment: Moment,
    pub(crate) place: Place,
    pub(crate) lines: Vec<Line>,
    /// The state of the node after it, if it has changed.
    pub(crate) state: Option<Box<Summary>>,
}

/// A part of a row.
#[derive(Clone, Debug)]
pub(crate) enum Line {
    /// Sends this message.
    Sends(usize),
    /// Receives this message.
    Receives(usize),
    Note(Note),
}

/// Anything except a message.
#[derive(Clone, Debug)]
pub(crate) struct Note {
    pub(crate) topic: Topic,
    pub(crate) text: String,
    /// The log index that it concerns.
    pub(crate) entry: Option<u64>,
    /// See [`Message::keys`].
    pub(crate) keys: Vec<String>,
}

/// One copy of a message between nodes, or of a client's request or its reply.
#[derive(Clone, Debug)]
pub(crate) struct Message {
    pub(crate) from: Place,
    pub(crate) to: Place,
    pub(crate) topic: Topic,
    pub(crate) text: String,
    /// Identifies the request of a client.
    pub(crate) token: Option<u64>,
    /// The row that sent it. `None` if a fault delivers an old message again.
    pub(crate) sent: Option<usize>,
    /// The time when the network delivers it. `None` if the network loses it.
    pub(crate) arrives: Option<SimTime>,
    /// The row that received it.
    pub(crate) received: Option<usize>,
    /// The first and the last log index that it contains.
    pub(crate) entries: Option<(u64, u64)>,
    /// The last log index that it acknowledges.
    pub(crate) acknowledged: Option<u64>,
    /// The keys that it concerns, as `collection.key`, or as `collection` if it concerns all keys.
    pub(crate) keys: Vec<String>,
}

/// A time during which a node or client is not reachable.
#[derive(Clone, Debug)]
pub(crate) struct Period {
    pub(crate) place: Place,
    pub(crate) kind: PeriodKind,
    pub(crate) text: String,
    /// The row that begins it.
    pub(crate) begins: usize,
    /// The row that ends it. `None` if it lasts until the end of the run.
    pub(crate) ends: Option<usize>,
}

/// Why a node or client is not reachable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PeriodKind {
    Down,
    Paused,
    CutOff,
}

impl Note {
    pub(crate) fn new(topic: Topic, text: impl Into<String>) -> Self {
        Self { topic, text: text.into(), entry: None, keys: Vec::new() }
    }
}

impl Row {
    pub(crate) fn has(&self, topic: Topic) -> bool {
        self.lines.iter().any(|line| matches!(line, Line::Note(note) if note.topic == topic))
    }
}

impl Recording {
    /// Returns the part of the story that explains the failure of an application.
    pub(crate) fn summary(&self) -> Option<&str> {
        self.story.as_ref()?.summary.as_deref()
    }

    /// Returns whether a message is lost: it was not received, although the run was long enough.
    pub(crate) fn is_lost(&self, message: &Message) -> bool {
        let end = self.rows.last().map_or(SimTime::ZERO, |row| row.moment.at);
        message.received.is_none() && message.arrives.is_none_or(|at| at <= end)
    }

    /// Returns the notes from the row `first` on.
    pub(crate) fn notes(&self, first: usize) -> impl Iterator<Item = &Note> {
        self.rows[first..].iter().flat_map(|row| &row.lines).filter_map(|line| match line {
            Line::Note(note) => Some(note),
            Line::Sends(_) | Line::Receives(_) => None,
        })
    }
}

impl PeriodKind {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Down => "down",
            Self::Paused => "paused",
            Self::CutOff => "cut-off",
        }
    }
}
