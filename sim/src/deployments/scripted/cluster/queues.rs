//! The events of a queue, and a consumer that only acts on them.

use std::collections::VecDeque;

use hamok::events::QueueEvent;
use hamok::{Collection, NodeId, Queue};

use super::stage::Stage;
use crate::deployments::expectation::{Checked, same};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 8;
    queues_emit_the_promised_events,
}

const QUEUE: Queue<u8> = Queue::new("queue");

fn queues_emit_the_promised_events(rng: &mut Rng) -> Checked {
    let mut stage = Stage::new(rng.fork())?;
    check_events(&mut stage)?;
    stage.disturb()?;
    check_consumer(&mut stage)
}

fn check_events(stage: &mut Stage) -> Checked {
    let mut values = VecDeque::new();
    for _ in 0..15 {
        let was_empty = values.is_empty();
        let mut expected = change(stage, &mut values)?;
        if was_empty != values.is_empty() {
            expected.push(if was_empty { QueueEvent::NotEmpty } else { QueueEvent::Empty });
        }

        for id in stage.members() {
            same("the events of a queue", &take_events(stage, id)?, &expected)?;
        }
    }

    stage.call(QUEUE.push(0))?;
    stage.call(QUEUE.drop_collection())?;
    let id = stage.any_member();
    same("the last event of a queue", take_events(stage, id)?.pop(), Some(QueueEvent::Dropped))
}

/// Makes one call, and returns the events of its values.
fn change(stage: &mut Stage, values: &mut VecDeque<u8>) -> Checked<Vec<QueueEvent<u8>>> {
    let count = stage.small(4);
    match stage.rng.below(5) {
        0 | 1 => {
            let pushed = Vec::from_iter((0..count).map(|_| stage.small(3)));
            stage.call(QUEUE.push_all(&pushed))?;
            values.extend(&pushed);
            Ok(pushed.into_iter().map(|value| QueueEvent::Add { value }).collect())
        }
        2 | 3 => {
            let popped = Vec::from_iter(values.drain(..values.len().min(count.into())));
            same("the popped values", &stage.call(QUEUE.pop_many(count.into()))?, &popped)?;
            Ok(popped.into_iter().map(|value| QueueEvent::Remove { value }).collect())
        }
        _ => {
            let events = if values.is_empty() { Vec::new() } else { vec![QueueEvent::Clear] };
            stage.call(QUEUE.clear())?;
            values.clear();
            Ok(events)
        }
    }
}

/// As the manual says, it pops until the queue is empty after each `NotEmpty`.
fn check_consumer(stage: &mut Stage) -> Checked {
    let consumer = stage.any_member();
    let mut pushed = 0;
    let mut received = Vec::new();
    for _ in 0..6 {
        for _ in 0..stage.rng.between(1, 2) {
            let end = pushed + 1 + stage.small(3);
            stage.call(QUEUE.push_all(pushed..end))?;
            pushed = end;
        }

        if take_events(stage, consumer)?.contains(&QueueEvent::NotEmpty) {
            while let Some(value) = stage.cluster.call_on(consumer, QUEUE.pop())? {
                received.push(value);
            }
        }
    }
    same("the values of a consumer that acts on events", received, Vec::from_iter(0..pushed))
}

fn take_events(stage: &mut Stage, id: NodeId) -> Checked<Vec<QueueEvent<u8>>> {
    let mut events = Vec::new();
    for change in stage.take_changes(id) {
        events.extend(QUEUE.event(&change).transpose()?);
    }
    Ok(events)
}
