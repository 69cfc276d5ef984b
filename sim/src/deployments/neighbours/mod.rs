//! Several users share a group with small limits, and one of them is unruly: it has a fault that never ends.
//!
//! The group has no other fault, so each delay, each repeated function and each cost is caused by that user.
//!
//! | file | content |
//! |---|---|
//! | `scene.rs` | what a seed draws, and what the tasks have seen |
//! | `group/` | the members and clients, and what they cost |
//! | `tasks.rs`, `unruly.rs` | the workers and the other users; the unruly user |
//! | `rules.rs`, `rest.rs` | the rules, and those that are judged when only waiting remains |
//! | `restarts.rs`, `outage.rs` | consumers that stop; calls beside a store that stays down |
//! | `errands.rs`, `errand_list.rs` | small programs of one user, each with a model of its results |
//! | `waits.rs`, `results.rs` | errands with lost connections: lone waiters and withdrawn requests; lost replies |
//! | `admission.rs`, `slow_readers.rs` | errands beside strangers, and on slow links |
//! | `scripted/` | tests without faults, in such a group |

mod admission;
mod errand_list;
mod errands;
mod group;
mod outage;
mod rest;
mod restarts;
mod results;
mod revocation;
mod rules;
mod scene;
#[cfg(test)]
mod scripted;
mod slow_readers;
mod tasks;
#[cfg(test)]
mod tests;
mod unruly;
mod waits;

use std::rc::Rc;
use std::time::Duration;

use hamok::clients::Rights;

pub(super) use self::errand_list::run_errands;
use self::group::{Group, Process, TICK};
use self::rest::Rest;
use self::rules::FAIR;
pub(super) use self::rules::RULES_OF_NEIGHBOURS;
pub(super) use self::scene::User;
use self::scene::{Conduct, Plan, Scene};
use super::world::World;
use crate::observation::Violation;
use crate::setup::Rng;

/// Draws a situation whose unruly user is of one of these kinds, and judges it.
pub(super) fn run(world: &mut World, rng: &mut Rng, users: &[User]) {
    let (_, violations) = play(Plan::draw(rng, users));
    for violation in violations {
        world.judge(Err(violation));
    }
}

/// Stops consumers, and lets a store stay down.
pub(super) fn run_ordinary_day(world: &mut World, rng: &mut Rng, users: &[User]) {
    let (_, mut violations) = restarts::play(Plan::draw(rng, users), rng);
    let acts = outage::Act::draw(rng);
    violations.extend(outage::play(Plan::draw(rng, users), &acts, rng.chance(300_000)));
    for violation in violations {
        world.judge(Err(violation));
    }
}

fn play(plan: Plan) -> (Rest, Vec<Violation>) {
    let mut group = Group::new(plan);
    let scene = Rc::new(Scene::new(plan, group.clock()));
    start_workers(&mut group, &scene);
    let others = ["ada", "bob"].map(|name| start_visitor(&mut group, &scene, name));
    let unruly = start_unruly(&mut group, &scene);

    group.run_for(Duration::from_secs(3));
    if plan.conduct == Conduct::IsRefused {
        group.refuse(unruly);
    }
    group.run_for(Duration::from_secs(11));
    scene.is_over.set(true);
    group.run_for(tasks::BOUND);
    scene.require(scene.completed.get() > 0, FAIR, "no call has completed");

    group.round = 2 * TICK;
    group.run_for(SETTLING_TIME);
    let rest = Rest::observe(&mut group, &scene, unruly);
    rest.judge(&scene);

    if plan.user != User::Member {
        for user in others.into_iter().chain([unruly]) {
            group.kill(user);
        }
        group.spawn(Process::HOST, tasks::clean_up);
        await_empty_state(&mut group, &scene);
    }
    (rest, scene.violations.take())
}

fn start_workers(group: &mut Group, scene: &Rc<Scene>) {
    group.spawn(Process::HOST, |node| tasks::hold_lock(node, Rc::clone(scene)));
    group.spawn(Process::HOST, |node| tasks::pay(node, Rc::clone(scene)));

    let worker = if scene.plan.serves_on_client {
        group.connect(Rights::trusted("worker"))
    } else {
        Process::HOST
    };
    group.spawn(worker, |node| tasks::serve(node, Rc::clone(scene)));
    group.run_for(Duration::from_millis(200));
}

fn start_visitor(group: &mut Group, scene: &Rc<Scene>, name: &str) -> Process {
    let process = match scene.plan.user {
        User::Member => Process::Member(1),
        User::Limited | User::Trusted => group.connect(tasks::rights(name, scene.plan)),
    };
    group.spawn(process, |node| tasks::visit(node, Rc::clone(scene)));
    process
}

fn start_unruly(group: &mut Group, scene: &Rc<Scene>) -> Process {
    let plan = scene.plan;
    let process = match plan.user {
        User::Member => Process::Member(2),
        User::Limited => group.connect(tasks::rights("eve", plan)),
        User::Trusted => group.connect(Rights::trusted("eve")),
    };
    for _ in 0..plan.tasks {
        group.spawn(process, |node| unruly::misbehave(node, Rc::clone(scene)));
    }

    // The calls of a limited user also wait for its rate.
    if plan.user != User::Limited && plan.conduct.only_waits() {
        group.spawn(process, |node| unruly::call_beside(node, Rc::clone(scene)));
    }
    process
}

/// The results of users that have left may be kept for ten minutes. Those that had no room follow them.
fn await_empty_state(group: &mut Group, scene: &Scene) {
    const LOOK: Duration = Duration::from_secs(10);

    let mut waited = Duration::ZERO;
    let mut left = None;
    while waited < 2 * KEPT_TIME {
        group.run_for(LOOK);
        waited += LOOK;

        left = group.node(Process::HOST).read(|node| {
            let load = node.status().load;
            scene.require(
                load.job_result_bytes <= scene.plan.state_limit / 5 + LARGEST_RESULT,
                FAIR,
                format_args!("the results take {} bytes", load.job_result_bytes),
            );

            // The other collections belong to the group, and to the member's own tasks.
            let mut used = node.collections().filter(|it| tasks::NAMES.contains(&it.name));
            used.find(|it| it.bytes > EMPTY_COLLECTION).map(|it| format!("{it:?}"))
        });
        if left.is_none() {
            break;
        }
    }
    scene.require(left.is_none(), FAIR, format_args!("the users have left {left:?}"));
}

/// A result has expired after this time.
const KEPT_TIME: Duration = Duration::from_secs(650);
/// By then, the last requests have reached their deadline and their time limit, and no call waits for a rate.
const SETTLING_TIME: Duration = Duration::from_secs(23);
/// The size of a collection without slots, with the text of its types.
const EMPTY_COLLECTION: u64 = 512 + 63;
/// The first result of a user may exceed the budget.
const LARGEST_RESULT: u64 = 8_500;
