//! What the member, the worker and the users do.

use std::cell::Cell;
use std::fmt::Debug;
use std::future::{pending, poll_fn};
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use futures_util::future::join;
use hamok::clients::{AtMost, Rights};
use hamok::{Jobs, Lock, Queue, Service};
use hamok_app::{AppNode, Job, RequestError};

use super::scene::{Conduct, Plan, Scene};
use crate::deployments::process::Tasks;

/// The time in which each call of another user must complete.
pub(super) const BOUND: Duration = Duration::from_secs(3);

/// The collections that must be empty in the end.
pub(super) const NAMES: [&str; 6] = ["served", "unserved", "seat", "mail", "chores", "idle"];

/// A request has a unique number, and the way in which its function ends.
const SERVED: Service<(u64, u8), String> = Service::new(Jobs::new("served"))
    .with_deadline(Duration::from_secs(8))
    .with_time_limit(Duration::from_secs(4));
const UNSERVED: Service<u64, u64> =
    Service::new(Jobs::new("unserved")).with_deadline(Duration::from_secs(8));
const SEAT: Lock<()> = Lock::new("seat");
const TAKEN: Lock<()> = Lock::new("taken");
const MAIL: Queue<u64> = Queue::new("mail");
const CHORES: Jobs<u64> = Jobs::new("chores");
const IDLE: Jobs<u64> = Jobs::new("idle");

const SUCCEEDS: u8 = 0;
const FAILS: u8 = 1;
const HANGS: u8 = 2;

pub(super) fn rights(user: &str, plan: Plan) -> Rights {
    let quota = AtMost(plan.quota);
    Rights::user(user)
        .request(&SERVED, quota)
        .push(SERVED.jobs(), quota)
        .request(&UNSERVED, quota)
        .push(UNSERVED.jobs(), quota)
        .lock(&SEAT, quota)
        .lock(&TAKEN, quota)
        .push(&MAIL, quota)
        .pop(&MAIL)
        .push(&CHORES, quota)
        .work(&CHORES, quota)
        .work(&IDLE, quota)
}

/// Holds the lock for which the unruly user waits. In the end, it does the jobs that are meant to outlast their users.
pub(super) async fn host(node: AppNode, scene: Rc<Scene>) {
    let guard = node.lock(&TAKEN, ()).await;
    scene.require(guard.is_ok(), "the member has no lock");
    while !scene.is_over.get() {
        node.sleep(Duration::from_secs(1)).await;
    }

    node.sleep(2 * BOUND).await;
    drop(node.retry(MAIL.clear()).await);
    let is_empty = async {
        while node.read(|view| view.jobs(UNSERVED.jobs()).counts().total()) > 0 {
            node.sleep(BOUND).await;
        }
    };
    let unserved = node.work_until(UNSERVED.jobs(), is_empty, async |job| {
        node.retry(UNSERVED.jobs().remove(job.receipt.job())).await.map(drop)
    });
    let chores = node.work_until(&CHORES, node.sleep(BOUND), async |_| Ok::<(), String>(()));
    drop(guard);
    drop(join(unserved, chores).await);
}

/// Serves until the users have left, and then finishes its requests.
pub(super) async fn serve(node: AppNode, scene: Rc<Scene>) {
    let execute = async |job: Job<(u64, u8)>| {
        let (number, end) = job.value;
        let is_first = scene.begun.borrow_mut().insert(number);
        scene.require(is_first, format_args!("request {number} runs again without a fault"));

        node.sleep(Duration::from_millis(20)).await;
        if end == HANGS {
            pending::<()>().await;
        }
        if end == FAILS { Err("it fails") } else { Ok("x".repeat(scene.plan.result_bytes)) }
    };

    let served = node.serve_until(&SERVED, node.sleep(Duration::from_secs(60)), execute).await;
    scene.require(served.is_ok(), format_args!("the worker has ended with {served:?}"));
}

/// Makes each kind of call that can wait, as a user who has done nothing wrong.
pub(super) async fn visit(node: AppNode, scene: Rc<Scene>) {
    while !scene.is_over.get() {
        let request = node.request(&SERVED, (scene.next_number(), SUCCEEDS));
        scene.expect(&node, "a request", request).await;
        scene.expect(&node, "a lock", node.lock(&SEAT, ())).await;

        scene.expect(&node, "a push", node.retry(MAIL.push(1))).await;
        scene.expect(&node, "a pop", node.retry(MAIL.pop())).await;

        scene.expect(&node, "a job", node.retry(CHORES.push(1))).await;
        let has_job = Cell::new(false);
        let stop = poll_fn(|_| if has_job.get() { Poll::Ready(()) } else { Poll::Pending });
        let work = node.work_until(&CHORES, stop, async |_| {
            has_job.set(true);
            Ok::<(), String>(())
        });
        let done = scene.expect(&node, "a claim", work).await;
        scene.require(done.is_none() || has_job.get(), "a worker has ended without a job");
        node.sleep(Duration::from_millis(500)).await;
    }
}

pub(super) fn misbehave(node: &AppNode, scene: &Rc<Scene>, tasks: &mut Tasks) {
    for _ in 0..scene.plan.tasks {
        let node = node.clone();
        let scene = Rc::clone(scene);
        tasks.spawn(async move {
            while !scene.is_over.get() {
                misbehave_once(&node, &scene).await;
                node.sleep(Duration::from_secs(5)).await;
            }
        });
    }

    // The calls of a limited user also wait for its rate.
    if scene.plan.is_trusted && scene.plan.conduct.only_waits() {
        let node = node.clone();
        let scene = Rc::clone(scene);
        tasks.spawn(async move {
            node.sleep(BOUND).await;
            while !scene.is_over.get() {
                let request = node.request(&SERVED, (scene.next_number(), SUCCEEDS));
                scene.expect(&node, "a request beside waiting calls", request).await;
                scene.expect(&node, "a pop beside waiting calls", node.retry(MAIL.pop())).await;
                node.sleep(Duration::from_millis(500)).await;
            }
        });
    }
}

async fn misbehave_once(node: &AppNode, scene: &Scene) {
    let number = scene.next_number();
    match scene.plan.conduct {
        Conduct::FloodsRequests => request(node, scene, SUCCEEDS).await,
        Conduct::Fails => request(node, scene, FAILS).await,
        Conduct::Hangs => request(node, scene, HANGS).await,
        Conduct::FloodsPops => drop(node.call(MAIL.pop()).await),
        Conduct::NeverReadsRequests => {
            let deadline = node.ticks(Duration::from_secs(8));
            drop(node.call(SERVED.request((number, SUCCEEDS), deadline)).await);
        }
        Conduct::NeverReadsAsks => drop(node.call(SERVED.ask((number, SUCCEEDS))).await),
        Conduct::AwaitsRequests => drop(node.request(&UNSERVED, number).await),
        Conduct::AwaitsAsks => drop(node.ask(&UNSERVED, number).await),
        Conduct::AwaitsLocks => drop(node.lock(&TAKEN, ()).await),
        Conduct::AwaitsJobs => drop(node.work(&IDLE, async |_| Ok::<(), String>(())).await),
    }
}

/// Even the unruly user gets true outcomes.
async fn request(node: &AppNode, scene: &Scene, end: u8) {
    let number = scene.next_number();
    let outcome = node.request(&SERVED, (number, end)).await;

    let is_true = match &outcome {
        Ok(_) => end == SUCCEEDS,
        Err(RequestError::Failed) => end == FAILS,
        Err(RequestError::Unknown) => end == HANGS,
        Err(RequestError::Expired) => !scene.begun.borrow().contains(&number),
        // Its push may still wait for the rate at its deadline.
        Err(RequestError::Interrupted(_)) => !scene.plan.is_trusted,
        Err(_) => false,
    };
    let outcome = outcome.map(|result| result.len());
    scene.require(is_true, format_args!("request {number} has ended with {outcome:?}"));
}

impl Scene {
    fn next_number(&self) -> u64 {
        self.last_number.set(self.last_number.get() + 1);
        self.last_number.get()
    }

    async fn expect<T, E: Debug>(
        &self,
        node: &AppNode,
        what: &str,
        call: impl Future<Output = Result<T, E>>,
    ) -> Option<T> {
        match node.timeout(BOUND, call).await {
            Some(Ok(result)) => {
                self.completed.set(self.completed.get() + 1);
                return Some(result);
            }
            Some(Err(error)) => self.require(false, format_args!("{what} fails with {error:?}")),
            None => self.require(false, format_args!("{what} takes more than {BOUND:?}")),
        }
        None
    }
}
