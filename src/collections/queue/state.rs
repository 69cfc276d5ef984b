//! The replicated state of a queue: values in the order in which they were pushed.

use crate::commands::{Answer, AnswerData, ChangeKind, QueueChange, QueueCommand, QueueQuery};
use crate::tables::{CollectionMut, CollectionRef, Slot};
use crate::types::{Bytes, List};

/// Reads a queue. One that does not exist reads as empty.
pub(crate) fn query(queue: Option<CollectionRef<'_>>, query: QueueQuery) -> Answer {
    Answer(match query {
        QueueQuery::Front => {
            let front = queue.and_then(CollectionRef::first);
            AnswerData::Values(front.into_iter().map(|slot| slot.value).collect())
        }
        QueueQuery::Len => AnswerData::Count(queue.map_or(0, CollectionRef::len)),
    })
}

/// Executes a command.
pub(crate) fn apply(queue: &mut CollectionMut<'_>, command: &QueueCommand) -> Answer {
    edit(queue, |queue| {
        Answer(match command {
            QueueCommand::Push(values) => {
                push(queue, values);
                AnswerData::Nothing
            }
            QueueCommand::Pop(count) => AnswerData::Values(pop(queue, *count)),
            QueueCommand::Clear => AnswerData::Count(clear(queue)),
        })
    })
}

/// Replaces all values.
pub(crate) fn replace(queue: &mut CollectionMut<'_>, values: &[Bytes]) {
    edit(queue, clear);
    edit(queue, |queue| push(queue, values));
}

/// Changes a queue, and reports at the end whether it became empty or non-empty.
fn edit<R>(queue: &mut CollectionMut<'_>, execute: impl FnOnce(&mut CollectionMut<'_>) -> R) -> R {
    let before = queue.as_ref().len();
    let result = execute(queue);
    let after = queue.as_ref().len();
    if before == 0 && after > 0 {
        report(queue, QueueChange::NotEmpty);
    } else if before > 0 && after == 0 {
        report(queue, QueueChange::Empty);
    }
    result
}

/// Returns the change that removes the value in a slot.
pub(crate) fn removal(slot: &Slot) -> ChangeKind {
    ChangeKind::Queue(QueueChange::Remove { value: Bytes::copy_from(&slot.value) })
}

/// Returns the change that adds the value in a slot.
pub(crate) fn writing(slot: &Slot) -> ChangeKind {
    ChangeKind::Queue(QueueChange::Add { value: Bytes::copy_from(&slot.value) })
}

fn push(queue: &mut CollectionMut<'_>, values: &[Bytes]) {
    for value in values {
        queue.push(value.clone());
        report(queue, QueueChange::Add { value: value.clone() });
    }
}

/// Removes the first `count` values, or fewer if there are not as many or [`MAX_POPPED`] is lower.
fn pop(queue: &mut CollectionMut<'_>, count: u64) -> List<Bytes> {
    let count = count.min(MAX_POPPED);
    let mut popped = List::new();
    while (popped.len() as u64) < count
        && let Some(slot) = queue.pop()
    {
        report(queue, QueueChange::Remove { value: slot.value.clone() });
        popped.push(slot.value);
    }
    popped
}

/// Removes all values. Returns how many there were. Clearing an empty queue is not a change.
fn clear(queue: &mut CollectionMut<'_>) -> u64 {
    let removed = queue.clear();
    if removed > 0 {
        report(queue, QueueChange::Clear);
    }
    removed
}

fn report(queue: &mut CollectionMut<'_>, change: QueueChange) {
    queue.report(ChangeKind::Queue(change));
}

/// The maximum number of values that one command removes, which bounds the work of a step. It is
/// part of the meaning of a command, so changing it requires a new format version.
pub(crate) const MAX_POPPED: u64 = 1024;

#[cfg(test)]
mod tests {
    use alloc::collections::VecDeque;
    use alloc::string::{String, ToString};
    use alloc::vec;
    use alloc::vec::Vec;

    use super::*;
    use crate::commands::CollectionKind;
    use crate::tables::Collections;
    use crate::tables::testing::{Draws, edited};

    fn values(values: &[&str]) -> List<Bytes> {
        values.iter().map(|value| value.as_bytes().into()).collect()
    }

    /// Executes a command on the queue "q". Returns the answer and the changes.
    fn run(queues: &mut Collections, index: u64, command: QueueCommand) -> (String, String) {
        let (answer, changes) =
            edited(queues, ("q", CollectionKind::Queue), index, |queue| apply(queue, &command));
        (answer.to_string(), changes)
    }

    fn contents(queues: &Collections) -> Vec<Bytes> {
        let slots = queues.get("q").into_iter().flat_map(CollectionRef::slots);
        slots.map(|slot| slot.value.clone()).collect()
    }

    #[test]
    fn each_operation_returns_its_result_and_its_changes() {
        use QueueCommand::{Clear, Pop, Push};

        // Command, answer, changes, and contents afterwards. The n-th command is entry n.
        #[rustfmt::skip]
        let script = [
            (Pop(1), "[]", "", values(&[])),
            (Clear, "0", "", values(&[])),
            (Push(values(&[])), "nothing", "", values(&[])),
            (Push(values(&["a", "", "a"])), "nothing", r#"add "a"; add ""; add "a"; not empty"#, values(&["a", "", "a"])),
            (Push(values(&["b"])), "nothing", r#"add "b""#, values(&["a", "", "a", "b"])),
            (Pop(0), "[]", "", values(&["a", "", "a", "b"])),
            (Pop(1), r#"["a"]"#, r#"remove "a""#, values(&["", "a", "b"])),
            (Pop(2), r#"["", "a"]"#, r#"remove ""; remove "a""#, values(&["b"])),
            (Pop(u64::MAX), r#"["b"]"#, r#"remove "b"; empty"#, values(&[])),
            (Pop(1), "[]", "", values(&[])),
            (Push(values(&["c"])), "nothing", r#"add "c"; not empty"#, values(&["c"])),
            (Clear, "1", "clear; empty", values(&[])),
        ];
        let mut queues = Collections::new(0);
        for (index, (command, answer, changes, expected)) in (1..).zip(script) {
            let shown = alloc::format!("{index}: {command:?}");
            let (was_answered, was_changed) = run(&mut queues, index, command);
            assert_eq!((&*was_answered, &*was_changed), (answer, changes), "{shown}");
            assert_eq!(*contents(&queues), *expected, "{shown}");
        }
    }

    #[test]
    fn a_value_does_not_keep_a_large_command_in_memory() {
        let mut queues = Collections::new(0);
        let command = Bytes::from(vec![1; 5000]);
        run(&mut queues, 1, QueueCommand::Push([command.slice(1..3)].into()));
        let value = contents(&queues).remove(0);
        assert_eq!(value.memory().len(), 2);
    }

    #[test]
    fn one_command_removes_a_bounded_number_of_values() {
        let mut queues = Collections::new(0);
        let many: Vec<Bytes> = (0..1500_u32).map(|value| value.to_le_bytes()[..].into()).collect();
        run(&mut queues, 1, QueueCommand::Push(many.clone().into()));
        run(&mut queues, 2, QueueCommand::Pop(u64::MAX));
        assert_eq!(contents(&queues), many[1024..]);
    }

    #[test]
    fn queries_return_the_first_value_and_the_length() {
        let mut queues = Collections::new(0);
        let shown = |queues: &Collections, query| super::query(queues.get("q"), query).to_string();
        assert_eq!(shown(&queues, QueueQuery::Front), "[]");
        assert_eq!(shown(&queues, QueueQuery::Len), "0");
        run(&mut queues, 1, QueueCommand::Push(values(&["", "b"])));
        assert_eq!(shown(&queues, QueueQuery::Front), r#"[""]"#);
        assert_eq!(shown(&queues, QueueQuery::Len), "2");
    }

    #[test]
    fn positions_are_not_reused() {
        let digest = |commands: &[QueueCommand]| {
            let mut queues = Collections::new(0);
            for (index, command) in (1..).zip(commands) {
                run(&mut queues, index, command.clone());
            }
            queues.digest()
        };
        let push = || QueueCommand::Push(values(&["a"]));
        let again = digest(&[push(), QueueCommand::Pop(1), push()]);
        assert_ne!(again, digest(&[push(), push(), QueueCommand::Pop(1)]), "another version");
        assert_ne!(again, digest(&[push(), QueueCommand::Push(vec![].into()), push()]));
    }

    #[test]
    fn random_operations_match_a_plain_queue() {
        let mut draws = Draws::new(5);
        let mut queues = Collections::new(0);
        let mut plain: VecDeque<Bytes> = VecDeque::new();
        for index in 1..3000 {
            let command = match draws.below(20) {
                0 => {
                    plain.clear();
                    QueueCommand::Clear
                }
                1..12 => {
                    let value: Bytes = draws.below(9).to_string().as_bytes().into();
                    plain.push_back(value.clone());
                    QueueCommand::Push(vec![value].into())
                }
                _ => {
                    let count = draws.below(4);
                    (0..count).for_each(|_| drop(plain.pop_front()));
                    QueueCommand::Pop(count)
                }
            };
            run(&mut queues, index, command);
            assert_eq!(contents(&queues), Vec::from(plain.clone()), "after {index}");
            if draws.below(4) == 0 {
                queues.free_discarded(&mut draws.below(6));
                queues.check();
            }
        }
    }
}
