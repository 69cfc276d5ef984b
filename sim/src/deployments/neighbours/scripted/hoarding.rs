//! A limited user leaves results in many services, and never reads them. Another user then makes a request to each.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::join_all;
use hamok::clients::{AtMost, Rights};
use hamok::{Jobs, Service};
use hamok_app::{AppNode, Job};

use crate::deployments::neighbours::group::{Group, Process};
use crate::deployments::neighbours::rules::FAIR;
use crate::deployments::neighbours::scene::{Plan, Scene, User};
use crate::deployments::neighbours::tasks::BOUND;
use crate::deployments::scripted::runner::tests;
use crate::observation::Violation;
use crate::setup::{Draws, Rng, Stream};

tests! {
    seeds: 10;
    unread_results_leave_room_for_another_user,
}

/// What the user leaves in one service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Leaves {
    Answers,
    ResultsOfAsks,
    /// The service has no worker.
    ExpiredRequests,
}

/// The value of a job is the size of its result.
type Sizes = Service<usize, String>;

const NAMES: [&str; 8] = ["a", "b", "c", "d", "e", "f", "g", "h"];
const STATE_LIMIT: u64 = 128 << 10;
const CALLS_PER_SERVICE: u64 = 60;
const DEADLINE: Duration = Duration::from_secs(8);
/// A result is checked by its size, but stored with the name of its user.
const SLOT_OVERHEAD: u64 = 512;

fn unread_results_leave_room_for_another_user(rng: &mut Rng) {
    let plan = Plan { state_limit: STATE_LIMIT, ..Plan::draw(rng, &[User::Limited]) };

    // Most services get the same treatment, since expired requests alone need many services to fill the budget.
    let usual = *rng.pick(&Leaves::ALL);
    let mut ways = vec![Leaves::Answers];
    for _ in 0..rng.between(1, NAMES.len() as u64 - 1) {
        ways.push(if rng.chance(800_000) { usual } else { *rng.pick(&Leaves::ALL) });
    }
    assert_eq!(run(plan, &ways).1, []);
}

/// Returns the size of the results that the user has left.
fn run(plan: Plan, ways: &[Leaves]) -> (u64, Vec<Violation>) {
    let mut group = Group::new(plan);
    let scene = Rc::new(Scene::new(plan, group.clock()));
    let services = Vec::from_iter(NAMES.into_iter().zip(ways.iter().copied()));
    let mut served = Vec::new();
    for &(name, way) in &services {
        if way != Leaves::ExpiredRequests {
            served.push(service(name));
            group.spawn(Process::HOST, |node| serve(node, service(name)));
        }
    }

    let eve = group.connect(rights("eve"));
    let has_ended = Rc::new(Cell::new(false));
    let ends = Rc::clone(&has_ended);
    group.spawn(eve, move |node| async move {
        let each =
            services.iter().map(|&(name, way)| hoard(&node, service(name), way, plan.result_bytes));
        join_all(each).await;
        ends.set(true);
    });
    group.run_until(20 * BOUND, || has_ended.get());
    scene.require(has_ended.get(), FAIR, "the calls of the unruly user do not end");
    group.run_for(DEADLINE + BOUND);

    let bytes = group.node(Process::HOST).status().load.job_result_bytes;
    let text = format!("one user has taken {bytes} bytes of the budget by leaving {ways:?}");
    scene.require(bytes <= STATE_LIMIT / 5 * 4 / 5 + SLOT_OVERHEAD, FAIR, text);

    let ada = group.connect(rights("ada"));
    let count = served.len() as u64;
    group.spawn(ada, |node| visit(node, Rc::clone(&scene), served));
    group.run_until(BOUND * NAMES.len() as u32, || scene.completed.get() == count);
    scene.require(scene.completed.get() == count, FAIR, "another user gets no result");
    (bytes, scene.violations.take())
}

fn service(name: &'static str) -> Sizes {
    Service::new(Jobs::new(name)).with_deadline(DEADLINE)
}

fn rights(user: &str) -> Rights {
    let quota = AtMost(2 * CALLS_PER_SERVICE);
    let mut rights = Rights::user(user);
    for service in NAMES.map(service) {
        rights = rights.request(&service, quota).push(service.jobs(), quota);
    }
    rights
}

async fn serve(node: AppNode, service: Sizes) {
    let execute = async |job: Job<usize>| Ok::<_, String>("x".repeat(job.value));
    drop(node.serve(&service, execute).await);
}

async fn hoard(node: &AppNode, service: Sizes, way: Leaves, bytes: usize) {
    for _ in 0..CALLS_PER_SERVICE {
        let call = match way {
            Leaves::Answers | Leaves::ExpiredRequests => {
                service.request(bytes, node.ticks(DEADLINE))
            }
            Leaves::ResultsOfAsks => service.ask(bytes),
        };
        drop(node.call(call).await);
    }
}

async fn visit(node: AppNode, scene: Rc<Scene>, services: Vec<Sizes>) {
    for service in services {
        scene.expect(&node, "a request beside unread results", node.request(&service, 10)).await;
    }
}

impl Leaves {
    const ALL: [Self; 3] = [Self::Answers, Self::ResultsOfAsks, Self::ExpiredRequests];
}

#[test]
fn each_way_fills_much_of_the_budget_and_leaves_room_for_another_user() {
    let mut rng = Draws::new(0, &[]).rng(Stream::OperatorDrill, 0, 0);
    let drawn = Plan::draw(&mut rng, &[User::Limited]);
    let plan = Plan { state_limit: STATE_LIMIT, result_bytes: 1_000, ..drawn };

    for way in Leaves::ALL {
        let mut ways = [way; NAMES.len()];
        ways[0] = Leaves::Answers;
        let (bytes, violations) = run(plan, &ways);
        assert_eq!(violations, [], "{way:?}");
        assert!(bytes > STATE_LIMIT / 5 / 3, "{way:?} take {bytes} bytes");
    }
}
