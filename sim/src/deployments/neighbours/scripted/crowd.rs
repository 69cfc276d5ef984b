//! More waiters than places, of which some in the middle give up or expire. `lines.rs` has what they wait for.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use hamok::clients::Rights;
use hamok_app::AppNode;

use super::lines::{self, Crowd, HEAD_START, Line, Temper};
use super::repeats;
use crate::deployments::neighbours::group::{Group, Process};
use crate::deployments::neighbours::scene::{Plan, Scene, User};
use crate::deployments::neighbours::tasks::BOUND;
use crate::deployments::scripted::runner::tests;
use crate::observation::Violation;
use crate::setup::{Draws, Rng, Stream};

tests! {
    seeds: 2;
    patient_waiters_get_their_turn,
}

fn patient_waiters_get_their_turn(rng: &mut Rng) {
    for user in [User::Member, User::Trusted, User::Limited] {
        let (_, violations) = play(Plan::draw(rng, &[user]), rng);
        assert_eq!(violations, [], "{user:?}");
    }
}

/// Returns how many waiters of each line have ended without their turn.
fn play(plan: Plan, rng: &mut Rng) -> (Vec<(Line, u64)>, Vec<Violation>) {
    let mut group = Group::new(plan);
    let scene = Rc::new(Scene::new(plan, group.clock()));
    let user = match plan.user {
        User::Member => Process::Member(2),
        User::Limited => group.connect(lines::rights(plan)),
        User::Trusted => group.connect(Rights::trusted("eve")),
    };

    let mut quitters = Vec::new();
    for line in Line::ALL {
        let crowd = Crowd::new(&scene, line, *rng.pick(&[20, 20, 60]), *rng.pick(&[1, 3, 64]));
        let tempers = Vec::from_iter((0..crowd.size).map(|number| crowd.draw_temper(number, rng)));
        crowd.run(&mut group, user, &tempers, rng);
        quitters.push((line, crowd.has_quit.get()));
    }

    repeats::run(&mut group, user, &scene, rng);
    (quitters, scene.violations.take())
}

impl Crowd {
    fn new(scene: &Rc<Scene>, line: Line, size: u64, places: u32) -> Rc<Self> {
        Rc::new(Self {
            scene: Rc::clone(scene),
            line,
            size,
            places,
            received: RefCell::default(),
            waiting: Cell::new(0),
            has_quit: Cell::new(0),
            is_over: Cell::new(false),
        })
    }

    fn run(self: &Rc<Self>, group: &mut Group, user: Process, tempers: &[Temper], rng: &mut Rng) {
        group.spawn(Process::HOST, |node| lines::open_late(node, Rc::clone(self)));
        group.run_for(HEAD_START);
        for (number, &temper) in (0..).zip(tempers) {
            self.waiting.update(|count| count + u64::from(temper == Temper::Patient));
            group.spawn(user, |node| Rc::clone(self).wait(node, number, temper));
        }
        group.run_for(self.line.blocked_for());

        // The line may be long, but it must move. An asked job keeps its place although its caller has given up.
        let progress = || (self.waiting.get(), self.received.borrow().len());
        let mut before = None;
        while self.waiting.get() > 0 && before != Some(progress()) {
            before = Some(progress());
            group.run_until(BOUND, || before != Some(progress()));
        }
        let waiting = self.waiting.get();
        self.require(waiting == 0, &format!("{waiting} waiters have had no turn for {BOUND:?}"));

        group.run_for(Duration::from_secs(1));
        if self.line == Line::Values {
            // The process may take values for waiters that give up meanwhile, and must keep them.
            let temper = Temper::GivesUp(group.round * rng.between(1, 4) as u32);
            for _ in 0..3 {
                group.spawn(user, |node| Rc::clone(self).wait(node, self.size, temper));
            }
            group.run_for(Duration::from_secs(1));
            group.suspend(user, REFUSAL_TIME);
        }
        group.spawn(user, |node| lines::take_rest(node, Rc::clone(self)));
        group.run_until(5 * BOUND, || self.is_over.get());
        self.require(self.is_over.get(), "the rest of the line does not end");

        let host = group.node(Process::HOST).clone();
        let own = group.node(user).clone();
        group.run_until(BOUND, || lines::remains(&host, &own, self).is_none());
        if let Some(remains) = lines::remains(&host, &own, self) {
            self.require(false, &format!("the end has {remains}"));
        }
    }

    /// The first and the last waiters are patient.
    fn draw_temper(&self, number: u64, rng: &mut Rng) -> Temper {
        if !(2..self.size - 3).contains(&number) {
            return Temper::Patient;
        }

        // Some give up at the moment of their turn.
        let opens = self.line.blocked_for().as_millis() as u64;
        let early = Duration::from_millis(rng.between(opens / 4, opens / 2));
        let late = Duration::from_millis(opens.saturating_sub(50) + rng.magnitude(1, 400));
        *rng.pick(&[
            Temper::Patient,
            Temper::GivesUp(Duration::ZERO),
            Temper::GivesUp(early),
            Temper::GivesUp(late),
            Temper::Expires(early),
        ])
    }

    async fn wait(self: Rc<Self>, node: AppNode, number: u64, temper: Temper) {
        let turn = lines::await_turn(&node, &self, number, temper);
        let ending = match temper {
            Temper::Patient => Some(turn.await),
            Temper::Expires(_) if self.line.has_deadlines() => Some(turn.await),
            Temper::GivesUp(time) | Temper::Expires(time) => node.timeout(time, turn).await,
        };

        match ending {
            Some(Ok(true)) => {
                self.waiting.update(|count| count - u64::from(temper == Temper::Patient))
            }
            Some(Ok(false)) | None => self.has_quit.update(|count| count + 1),
            Some(Err(error)) => self.require(false, &format!("waiter {number} fails with {error}")),
        }
    }
}

/// A client reports a refusal to its calls after ten seconds.
const REFUSAL_TIME: Duration = Duration::from_secs(15);

#[test]
fn a_worker_may_take_long_for_the_jobs_of_callers_that_have_given_up() {
    let mut rng = Draws::new(0, &[]).rng(Stream::OperatorDrill, 0, 0);
    let plan = Plan { round: Duration::from_millis(25), ..Plan::draw(&mut rng, &[User::Trusted]) };
    let mut group = Group::new(plan);
    let scene = Rc::new(Scene::new(plan, group.clock()));
    let user = group.connect(Rights::trusted("eve"));

    let mut tempers = [Temper::GivesUp(Duration::from_secs(1)); 60];
    tempers[59] = Temper::Patient;
    let crowd = Crowd::new(&scene, Line::Asks, 60, 1);
    crowd.run(&mut group, user, &tempers, &mut rng);

    // Each job takes five rounds, so those before the last one have exceeded the bound.
    assert!(5 * plan.round * crowd.received.borrow().len() as u32 > BOUND);
    assert!(scene.violations.take().is_empty());
}

#[test]
fn waiters_of_each_kind_of_user_give_up_in_each_line() {
    for user in [User::Member, User::Trusted, User::Limited] {
        // The messages of members take no time here, so their plain calls end before any timer.
        let mut missing = Line::ALL.to_vec();
        missing.retain(|line| (user, *line) != (User::Member, Line::Calls));
        for seed in 0..10 {
            let mut rng = Draws::new(seed, &[]).rng(Stream::OperatorDrill, 0, 0);
            let (quitters, violations) = play(Plan::draw(&mut rng, &[user]), &mut rng);
            assert!(violations.is_empty(), "seed {seed}: {violations:?}");
            missing.retain(|line| quitters.contains(&(*line, 0)));
            if missing.is_empty() {
                break;
            }
        }
        assert_eq!(missing, [], "{user:?}");
    }
}
