//! Consumers that are stopped as the manual says, while their queue has a backlog.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use hamok::clients::{AtMost, Rights};
use hamok::{Failure, Map, Queue};
use hamok_app::AppNode;

use super::group::{Group, Process};
use super::rules::CONSUMED;
use super::scene::{Plan, Scene, User};
use crate::observation::Violation;
use crate::setup::Rng;

const BILLS: Queue<u64> = Queue::new("bills");
const BOOKED: Map<u64, ()> = Map::new("booked");

const BACKLOG: u64 = 400;
const PATIENCE: Duration = Duration::from_secs(5);

/// The consumers of one process.
struct Shift {
    /// How long each of them needs for a value, before it books it.
    delay: Duration,
    /// Whether they stop by themselves, and not with their process.
    stops_after: Option<Duration>,
    running: Cell<u64>,
    failures: RefCell<Vec<Failure>>,
}

/// Returns how many values were booked after a stop had begun.
pub(super) fn play(plan: Plan, rng: &mut Rng) -> (u64, Vec<Violation>) {
    let mut group = Group::new(plan);
    let scene = Scene::new(plan, group.clock());
    group.spawn(Process::HOST, async |node| {
        node.retry(BILLS.push_all(0..BACKLOG)).await.expect("the group has no fault");
    });

    let mut booked_late = 0;
    for round in 0..2 {
        let process = match plan.user {
            User::Member => Process::Member(1 + round),
            User::Trusted => group.connect(Rights::trusted("eve")),
            User::Limited => {
                let rights = Rights::user("eve").read(&BILLS).pop(&BILLS);
                group.connect(rights.write(&BOOKED, AtMost(BACKLOG)))
            }
        };
        let time = Duration::from_millis(rng.between(100, 900));
        let shift = Rc::new(Shift {
            delay: Duration::from_millis(*rng.pick(&[0, 30, 700])),
            stops_after: rng.chance(300_000).then_some(time),
            running: Cell::new(*rng.pick(&[1, 4, 12])),
            failures: RefCell::default(),
        });
        for _ in 0..shift.running.get() {
            group.spawn(process, |node| consume(node, Rc::clone(&shift)));
        }

        group.run_for(time);
        let before = count(&group).booked;
        shift.stop(&mut group, process);
        booked_late += count(&group).booked - before;
        shift.judge(&group, &scene);
    }
    (booked_late, scene.violations.take())
}

struct Count {
    waiting: u64,
    booked: u64,
}

fn count(group: &Group) -> Count {
    group.node(Process::HOST).read(|view| Count {
        waiting: view.queue(&BILLS).len() as u64,
        booked: view.map(&BOOKED).len() as u64,
    })
}

async fn consume(node: AppNode, shift: Rc<Shift>) {
    let book = async |bill| {
        node.sleep(shift.delay).await;
        node.retry(BOOKED.set(bill, ())).await.map(drop)
    };
    let result = match shift.stops_after {
        Some(time) => node.consume_until(&BILLS, node.sleep(time), book).await,
        None => node.consume(&BILLS, book).await,
    };
    shift.failures.borrow_mut().extend(result.err());
    shift.running.update(|running| running - 1);
}

impl Shift {
    fn stop(&self, group: &mut Group, process: Process) {
        if self.stops_after.is_some() {
            return group.run_until(PATIENCE, || self.running.get() == 0);
        }

        let is_wound_down = Rc::new(Cell::new(false));
        let flag = Rc::clone(&is_wound_down);
        group.spawn(process, async move |node| {
            let _wound_down = node.wind_down(PATIENCE).await;
            flag.set(true);
            std::future::pending::<()>().await;
        });
        group.run_until(3 * PATIENCE, || is_wound_down.get());
        group.stop(process);
        group.run_for(Duration::from_millis(200));
    }

    fn judge(&self, group: &Group, scene: &Scene) {
        let Count { waiting, booked } = count(group);
        let lost = BACKLOG - waiting - booked;
        scene.require(lost == 0, CONSUMED, format_args!("a clean stop has lost {lost} values"));

        let (running, failures) = (self.running.get(), self.failures.take());
        let text = format!("{running} consumers still run, and others failed with {failures:?}");
        scene.require(running == 0 && failures.is_empty(), CONSUMED, text);
    }
}
