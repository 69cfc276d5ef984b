//! Checks that queues are first in, first out, and that each value leaves once.

use std::collections::VecDeque;

use hamok::Queue;
use hamok::events::{Change, QueueEvent};
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::{CollectionKind, Index};

use super::rule::CollectionRule;

/// The code of the rule. It identifies a push by its value, and needs an event for each change. So it only applies to
/// runs with a history: an application may push a value twice, close a queue, or import one without events.
pub(crate) const QUEUE_ORDER: &str = "QO";

/// The contents of each queue, by the changes that the first node to apply each entry reported.
#[derive(Debug, Default)]
pub(crate) struct QueueOrder {
    /// `None` for a queue that does not contain text.
    queues: SortedMap<String, Option<Contents>>,
}

#[derive(Debug, Default)]
struct Contents {
    values: VecDeque<String>,
    removed: SortedSet<String>,
    /// Whether `NotEmpty` was reported, and `Empty` not since.
    is_announced: bool,
    /// The log entry of the last event.
    index: Index,
}

impl CollectionRule for QueueOrder {
    fn code(&self) -> &'static str {
        QUEUE_ORDER
    }

    fn name(&self) -> &'static str {
        "queues are first in, first out, and each value leaves once"
    }

    fn on_change(&mut self, change: &Change, is_first: bool) -> Result<(), String> {
        if !is_first || change.kind() != CollectionKind::Queue {
            return Ok(());
        }
        let name = change.collection();
        let queue = Queue::<String>::named(name.to_owned());
        let event = queue.ok().and_then(|queue| queue.event(change)?.ok());
        let contents =
            self.queues.entry(name.to_owned()).or_insert_with(|| Some(Contents::default()));
        contents.take_if(|_| event.is_none());
        let (Some(contents), Some(event)) = (contents, event) else { return Ok(()) };
        contents.apply(change.index(), event).map_err(|text| format!("{change}: {text}"))
    }

    fn reset(&mut self) {
        *self = Self::default();
    }
}

impl Contents {
    fn apply(&mut self, index: Index, event: QueueEvent<String>) -> Result<(), String> {
        let is_next_entry = std::mem::replace(&mut self.index, index) != index;
        if is_next_entry && self.is_announced == self.values.is_empty() {
            let missing = if self.is_announced { "Empty" } else { "NotEmpty" };
            return Err(format!("the last change of the queue has emitted no `{missing}`"));
        }

        match event {
            QueueEvent::Add { value } => {
                if self.removed.contains(&value) || self.values.contains(&value) {
                    return Err("the same call pushed this value before".to_owned());
                }
                self.values.push_back(value);
            }
            QueueEvent::Remove { value } => {
                if self.values.front() != Some(&value) {
                    return Err(format!("the front value is {:?}", self.values.front()));
                }
                self.values.pop_front();
                self.removed.insert(value);
            }
            QueueEvent::Clear => self.removed.extend(std::mem::take(&mut self.values)),
            QueueEvent::Dropped => *self = Self::default(),
            QueueEvent::NotEmpty if self.values.is_empty() => {
                return Err("the queue is empty".to_owned());
            }
            QueueEvent::Empty if !self.values.is_empty() => {
                return Err(format!("the queue contains {} values", self.values.len()));
            }
            QueueEvent::NotEmpty if self.is_announced => {
                return Err("no event has reported that it was empty".to_owned());
            }
            QueueEvent::NotEmpty | QueueEvent::Empty => self.is_announced = !self.values.is_empty(),
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apply_all(events: &[QueueEvent<String>]) -> Result<(), String> {
        let mut contents = Contents::default();
        events.iter().try_for_each(|event| contents.apply(Index::ZERO, event.clone()))
    }

    #[test]
    fn an_entry_that_fills_or_empties_the_queue_must_report_that() {
        let add = QueueEvent::Add { value: "a".to_owned() };
        let cases = [
            (vec![add.clone()], Some("`NotEmpty`")),
            (vec![add.clone(), QueueEvent::NotEmpty], None),
            (vec![add, QueueEvent::NotEmpty, QueueEvent::Clear], Some("`Empty`")),
        ];
        for (events, missing) in cases {
            let mut contents = Contents::default();
            for event in events {
                assert_eq!(contents.apply(Index::new(1), event), Ok(()));
            }

            let next = contents.apply(Index::new(2), QueueEvent::Add { value: "b".to_owned() });
            assert_eq!(
                next.err().is_some_and(|text| missing.is_some_and(|it| text.ends_with(it))),
                missing.is_some()
            );
        }
    }

    #[test]
    fn values_leave_in_order_and_once() {
        use QueueEvent::{Clear, Empty, NotEmpty};

        let add = |value: &str| QueueEvent::Add { value: value.to_owned() };
        let remove = |value: &str| QueueEvent::Remove { value: value.to_owned() };
        let valid =
            [add("a"), add("b"), NotEmpty, remove("a"), add("c"), remove("b"), remove("c"), Empty];
        assert_eq!(apply_all(&valid), Ok(()));
        assert_eq!(apply_all(&[add("a"), add("b"), Clear, Empty, add("c"), remove("c")]), Ok(()));
        let invalid = [
            vec![add("a"), add("b"), remove("b")],
            vec![add("a"), remove("a"), remove("a")],
            vec![add("a"), remove("a"), add("a")],
            vec![add("a"), add("a")],
            vec![add("a"), Clear, remove("a")],
            vec![remove("a")],
            vec![add("a"), Empty],
            vec![NotEmpty],
        ];
        for events in invalid {
            assert!(apply_all(&events).is_err(), "{events:?}");
        }
    }
}
