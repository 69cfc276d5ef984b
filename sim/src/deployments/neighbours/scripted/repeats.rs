//! Bursts of updates, of which many change nothing: they keep the value, or repeat a write or a removal of their batch.

use std::cell::Cell;
use std::fmt::Debug;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::join_all;
use hamok::events::MapEvent;
use hamok::{Failure, Map, Record};
use hamok_app::AppNode;
use serde::{Deserialize, Serialize};

use crate::deployments::neighbours::group::{Group, Process};
use crate::deployments::neighbours::rules::KEPT;
use crate::deployments::neighbours::scene::{Scene, User};
use crate::deployments::neighbours::tasks::BOUND;
use crate::setup::Rng;

pub(super) const SWITCHES: Map<u8, Lamp> = Map::new("switches");
const LAMP: Record<Lamp> = Record::new("lamp");

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Lamp {
    is_on: bool,
    is_red: bool,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Keep,
    Set(Lamp),
    Remove,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Target {
    Map,
    Record,
}

pub(super) fn run(group: &mut Group, user: Process, scene: &Rc<Scene>, rng: &mut Rng) {
    let last_event = Rc::new(Cell::new(None));
    group.spawn(Process::HOST, |node| follow(node, Rc::clone(scene), Rc::clone(&last_event)));
    group.run_for(Duration::from_millis(100));

    // A limited client cannot write a record.
    let targets: &[Target] = if scene.plan.user == User::Limited {
        &[Target::Map]
    } else {
        &[Target::Map, Target::Record]
    };
    for &target in targets {
        let mut expected = None;
        for _ in 0..BURSTS {
            let steps = draw_steps(rng);
            let mut seen = Vec::new();
            for step in &steps {
                seen.push(Ok(Ok(step.apply(&mut expected))));
            }

            let results = Rc::new(Cell::new(None));
            let is_done = Rc::new(Cell::new(false));
            let slot = Rc::clone(&results);
            let done = Rc::clone(&is_done);
            let burst = steps.clone();
            group.spawn(user, async move |node| {
                slot.set(Some(
                    join_all(burst.iter().map(|step| update(&node, target, *step))).await,
                ));
                done.set(true);
            });
            group.run_until(BOUND, || is_done.get());

            let require = |what: &str, found: &dyn Debug, is_right: bool| {
                scene.require(
                    is_right,
                    KEPT,
                    format_args!("after {steps:?} on a {target:?}, {what} {found:?}"),
                );
            };
            let results = results.take();
            require("the functions have seen", &results, results.as_ref() == Some(&seen));

            // The stream's task runs in the next round.
            group.run_for(group.round);
            let stored = group.node(Process::HOST).read(|view| match target {
                Target::Map => view.map(&SWITCHES).get(0).ok().flatten(),
                Target::Record => view.record(&LAMP).instance().ok(),
            });
            require("the group has", &stored, stored == expected);
            require(
                "a stream has",
                &last_event.get(),
                target == Target::Record || last_event.get() == expected,
            );
        }
    }
}

fn draw_steps(rng: &mut Rng) -> Vec<Step> {
    let mut steps = Vec::new();
    for _ in 0..rng.between(2, 6) {
        let lamp = Lamp { is_on: rng.chance(500_000), is_red: rng.chance(500_000) };
        let again = steps.last().copied().unwrap_or(Step::Keep);
        steps.push(*rng.pick(&[Step::Keep, Step::Set(lamp), Step::Set(lamp), Step::Remove, again]));
    }
    steps
}

impl Step {
    /// Returns the value before it.
    fn apply(self, value: &mut Option<Lamp>) -> Option<Lamp> {
        match self {
            Self::Keep => *value,
            Self::Set(lamp) => value.replace(lamp),
            Self::Remove => value.take(),
        }
    }
}

async fn update(
    node: &AppNode,
    target: Target,
    step: Step,
) -> Result<Result<Option<Lamp>, ()>, Failure> {
    let function = move |value: &mut Option<Lamp>| Ok(step.apply(value));
    match target {
        Target::Map => node.update(&SWITCHES, 0, function).await,
        Target::Record => node.update(&LAMP, (), function).await,
    }
}

/// This group has no fault, so its stream has no gap. Each event begins with the value that the last one has left.
async fn follow(node: AppNode, scene: Rc<Scene>, value: Rc<Cell<Option<Lamp>>>) {
    let mut changes = node.changes(&SWITCHES);
    while let Some(change) = changes.next().await {
        let (old, new) = match change {
            Ok(MapEvent::Insert { value, .. }) => (None, Some(value)),
            Ok(MapEvent::Update { old, new, .. }) => (Some(old), Some(new)),
            Ok(MapEvent::Remove { value, .. }) => (Some(value), None),
            Ok(_) | Err(_) => {
                return scene.require(false, KEPT, format_args!("a stream has {change:?}"));
            }
        };
        let last = value.replace(new);
        scene.require(last == old, KEPT, format_args!("a stream has {change:?} after {last:?}"));
    }
}

const BURSTS: usize = 5;
