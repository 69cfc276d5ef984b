//! Queues: their operations, their sequential model, what clients send, and what nodes report.

use std::collections::VecDeque;
use std::fmt;

use hamok::events::QueueEvent;
use hamok::{Node, Queue};
use serde::{Deserialize, Serialize};

use super::access::{Access, Action, Returns};
use super::call::{AnyTicket, ClientCall, typed};
use super::generator::{Drawn, Generator};
use super::result::CallResult;
use super::state::{Change, Report, State};
use super::text::{list, text};

/// An operation on one queue of text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the fields are the arguments of the method")]
pub enum QueueOperation {
    /// Appends a value.
    Push { value: String },
    /// Appends values atomically.
    PushAll { values: Vec<String> },
    /// Removes and returns the front value.
    Pop,
    /// Removes and returns values from the front atomically.
    PopMany { count: u64 },
    /// Removes all values and returns their number.
    Clear,
    /// Returns the front value.
    ReadFront,
    /// Returns the number of values.
    ReadLen,
}

impl QueueOperation {
    pub(super) fn access(&self) -> Access<'_> {
        let write = |name, returns| Access::new(name, Action::Write, returns);
        match self {
            Self::Push { value } => write("push", Returns::Nothing).writing(vec![("", value)]),
            Self::PushAll { values } => write("push_all", Returns::Nothing)
                .writing(values.iter().map(|value| ("", value.as_str())).collect()),
            Self::Pop => write("pop", Returns::Value),
            Self::PopMany { .. } => write("pop_many", Returns::Values),
            Self::Clear => write("clear", Returns::Count),
            Self::ReadFront => Access::new("read_front", Action::Read, Returns::Value),
            Self::ReadLen => Access::new("read_len", Action::Read, Returns::Count),
        }
    }

    /// Executes it on the sequential model. Reports each change, in order.
    pub(super) fn apply<'a>(
        &'a self,
        values: &mut VecDeque<&'a str>,
        mut on_change: impl FnMut(Change<&'a str>),
    ) -> CallResult {
        let len = values.len() as u64;
        let mut pop = || values.pop_front().inspect(|&value| on_change(Change::Pop { value }));
        match self {
            Self::Push { .. } | Self::PushAll { .. } => {
                for (_, value) in self.access().written {
                    values.push_back(value);
                    on_change(Change::Push { value });
                }
                CallResult::Nothing
            }
            Self::Pop => CallResult::Value(pop().map(str::to_owned)),
            Self::PopMany { count } => {
                CallResult::Values((0..*count).map_while(|_| pop()).map(str::to_owned).collect())
            }
            Self::Clear if len > 0 => {
                values.clear();
                on_change(Change::Clear);
                CallResult::Count(len)
            }
            Self::Clear | Self::ReadLen => CallResult::Count(len),
            Self::ReadFront => CallResult::Value(values.front().map(|&it| it.to_owned())),
        }
    }

    pub(super) fn values_mut(&mut self) -> Vec<&mut String> {
        match self {
            Self::Push { value } => vec![value],
            Self::PushAll { values } => values.iter_mut().collect(),
            Self::Pop | Self::PopMany { .. } | Self::Clear | Self::ReadFront | Self::ReadLen => {
                Vec::new()
            }
        }
    }
}

impl fmt::Display for QueueOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Push { value } => write!(f, "push({})", text(value)),
            Self::PushAll { values } => write!(f, "push_all({})", list(values)),
            Self::Pop => f.write_str("pop()"),
            Self::PopMany { count } => write!(f, "pop_many({count})"),
            Self::Clear => f.write_str("clear()"),
            Self::ReadFront => f.write_str("read_front()"),
            Self::ReadLen => f.write_str("read_len()"),
        }
    }
}

/// A queue of text.
pub(super) type TextQueue = Queue<String>;

/// The names of the queues. Each queue is one partition of the search and must stay small.
pub(super) const NAMES: [&str; 3] = ["queue1", "queue2", "queue3"];

/// Draws an operation on a queue.
pub(super) fn draw(generator: &mut Generator<'_>, reads: bool) -> Drawn<QueueOperation> {
    let name = *generator.rng.pick(&NAMES);
    let operation = if reads { generator.queue_read() } else { generator.queue_write() };
    let call = call(&TextQueue::new(name), &operation);
    Drawn { name, operation, call }
}

fn call(queue: &TextQueue, operation: &QueueOperation) -> ClientCall {
    use AnyTicket::{Count, Nothing, Value, Values};
    match operation {
        QueueOperation::Push { value } => typed(queue.push(value), Nothing),
        QueueOperation::PushAll { values } => typed(queue.push_all(values), Nothing),
        QueueOperation::Pop => typed(queue.pop(), Value),
        QueueOperation::PopMany { count } => typed(queue.pop_many(*count), Values),
        QueueOperation::Clear => typed(queue.clear(), Count),
        QueueOperation::ReadFront => typed(queue.read_front(), Value),
        QueueOperation::ReadLen => typed(queue.read_len(), Count),
    }
}

impl Generator<'_> {
    fn queue_write(&mut self) -> QueueOperation {
        match self.rng.between(0, 99) {
            0..38 => QueueOperation::Push { value: self.value(0) },
            38..50 => {
                let values = (0..self.rng.between(1, 3)).map(|part| self.value(part)).collect();
                QueueOperation::PushAll { values }
            }
            50..84 => QueueOperation::Pop,
            84..96 => QueueOperation::PopMany { count: self.rng.between(1, 4) },
            _ => QueueOperation::Clear,
        }
    }

    fn queue_read(&mut self) -> QueueOperation {
        if self.rng.chance(500_000) { QueueOperation::ReadFront } else { QueueOperation::ReadLen }
    }
}

/// Reads a reported change. Returns `None` if it is not a change to a queue of text.
pub(super) fn report(change: &hamok::events::Change) -> Option<Report> {
    let queue = TextQueue::named(change.collection().to_owned()).ok()?;
    let change = match queue.event(change)?.ok()? {
        QueueEvent::Add { value } => Change::Push { value },
        QueueEvent::Remove { value } => Change::Pop { value },
        QueueEvent::Clear => Change::Clear,
        QueueEvent::NotEmpty => return Some(Report::IsEmpty(false)),
        QueueEvent::Empty => return Some(Report::IsEmpty(true)),
        QueueEvent::Dropped | _ => return None,
    };
    Some(Report::Change(change))
}

/// Returns the contents of a queue on one node.
pub(super) fn contents(node: &Node, name: &'static str) -> State<String> {
    State::Queue(node.queue(&TextQueue::new(name)).iter().filter_map(Result::ok).collect())
}
