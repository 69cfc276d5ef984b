//! Several users share a group with small limits, and one of them is unruly. The others must not notice.
//!
//! The group (`group.rs`) has no faults, so each delay is caused by a user. `scene.rs` has what a seed draws, and `tasks.rs` what the users do.

mod group;
mod scene;
mod tasks;

use std::rc::Rc;
use std::time::Duration;

use hamok::clients::Rights;

use self::group::{Group, TICK};
use self::scene::{Plan, Scene};
use crate::setup::Rng;

/// Draws a situation, and returns the first violation in it.
pub(super) fn run(rng: &mut Rng) -> Result<(), String> {
    let plan = Plan::draw(rng);
    play(plan).map_err(|text| format!("{text}, with {plan:?}"))
}

fn play(plan: Plan) -> Result<(), String> {
    let mut group = Group::new(plan.round, |config| {
        config.max_pending_requests = plan.max_pending_requests;
        config.state_limit = Some(plan.state_limit);
    });
    let scene = Rc::new(Scene::new(plan, group.clock()));

    group.tasks.spawn(tasks::host(group.member.clone(), Rc::clone(&scene)));
    if plan.serves_on_client {
        let serve = |node| tasks::serve(node, Rc::clone(&scene));
        group.connect(Rights::trusted("worker"), |node, all| all.spawn(serve(node)));
    } else {
        group.tasks.spawn(tasks::serve(group.member.clone(), Rc::clone(&scene)));
    }

    let mut users = Vec::new();
    for name in ["ada", "bob"] {
        let visit = |node| tasks::visit(node, Rc::clone(&scene));
        users.push(group.connect(tasks::rights(name, plan), |node, all| all.spawn(visit(node))));
    }
    let rights = if plan.is_trusted { Rights::trusted("eve") } else { tasks::rights("eve", plan) };
    users.push(group.connect(rights, |node, all| tasks::misbehave(&node, &scene, all)));

    group.run_for(Duration::from_secs(14));
    scene.is_over.set(true);
    group.run_for(tasks::BOUND);
    for user in users {
        group.kill(user);
    }

    scene.require(scene.completed.get() > 0, "no call has completed");
    await_empty_state(&mut group, &scene);
    scene.violation.take().map_or(Ok(()), Err)
}

/// The results of users that have left may be kept for ten minutes. Those that had no room follow them.
fn await_empty_state(group: &mut Group, scene: &Scene) {
    group.round = 2 * TICK;
    let mut left = None;
    for _ in 0..130 {
        group.run_for(Duration::from_secs(10));
        left = group.member.read(|node| {
            let load = node.status().load;
            scene.require(
                load.job_result_bytes <= scene.plan.state_limit / 5 + LARGEST_RESULT,
                format_args!("the results take {} bytes", load.job_result_bytes),
            );

            // The other collections belong to the group, and to the member's own tasks.
            let mut used = node.collections().filter(|it| tasks::NAMES.contains(&it.name));
            used.find(|it| it.bytes > EMPTY_COLLECTION).map(|it| format!("{it:?}"))
        });
        if left.is_none() {
            return;
        }
    }
    scene.require(false, format_args!("the users have left {left:?}"));
}

/// The size of a collection without slots, with the text of its types.
const EMPTY_COLLECTION: u64 = 512 + 63;
/// The first result of a user may exceed the budget.
const LARGEST_RESULT: u64 = 8_500;

#[cfg(test)]
mod tests {
    use super::scene::Conduct;
    use super::*;

    #[test]
    fn no_conduct_of_a_user_delays_the_others() {
        for (number, conduct) in Conduct::ALL.into_iter().enumerate() {
            let plan = Plan {
                conduct,
                is_trusted: number % 2 == 1 && conduct != Conduct::Hangs,
                tasks: if conduct == Conduct::Hangs { 80 } else { 40 },
                quota: 100,
                max_pending_requests: 16,
                state_limit: 256 << 10,
                result_bytes: 8_000,
                serves_on_client: false,
                round: Duration::from_millis(25),
            };
            assert_eq!(play(plan), Ok(()), "{plan:?}");
        }
    }
}
