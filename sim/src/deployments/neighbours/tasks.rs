//! What the first member, the workers and the other users do.

use std::cell::Cell;
use std::fmt::Debug;
use std::future::{pending, poll_fn};
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use futures_util::future::try_join;
use hamok::clients::{AtMost, Rights};
use hamok::codecs::{Codec, DefaultCodec};
use hamok::{Jobs, Lock, Map, Queue, Service, Transaction};
use hamok_app::{AppNode, Job};

use super::rules::FAIR;
use super::scene::{Plan, Scene, Worker};

/// The time in which each call of another user must complete.
pub(super) const BOUND: Duration = Duration::from_secs(3);

pub(super) const CONCURRENCY: usize = 64;

/// The collections that must be empty in the end.
pub(super) const NAMES: [&str; 7] =
    ["served", "other", "unserved", "seat", "mail", "chores", "idle"];

/// A request has a unique number, and the way in which its function ends.
pub(super) const SERVED: Service<(u64, u8), String> = Service::new(Jobs::new("served"))
    .with_deadline(Duration::from_secs(8))
    .with_time_limit(Duration::from_secs(4))
    .with_concurrency(CONCURRENCY);
const OTHER: Service<(u64, u8), String> = Service::new(Jobs::new("other"));
pub(super) const UNSERVED: Service<u64, u64> =
    Service::new(Jobs::new("unserved")).with_deadline(Duration::from_secs(8));
const PAYMENTS: Jobs<u64> = Jobs::new("payments").with_max_attempts(1);
const LAST_SERVED: Map<(), u64> = Map::new("last served");
const SEAT: Lock<()> = Lock::new("seat");
pub(super) const TAKEN: Lock<()> = Lock::new("taken");
pub(super) const MAIL: Queue<u64> = Queue::new("mail");
const CHORES: Jobs<u64> = Jobs::new("chores");
pub(super) const IDLE: Jobs<u64> = Jobs::new("idle");

pub(super) const SUCCEEDS: u8 = 0;
pub(super) const FAILS: u8 = 1;
pub(super) const HANGS: u8 = 2;
pub(super) const SUCCEEDS_AS_ASKED: u8 = 3;

pub(super) fn rights(user: &str, plan: Plan) -> Rights {
    let quota = AtMost(plan.quota);
    Rights::user(user)
        .request(&SERVED, quota)
        .push(SERVED.jobs(), quota)
        .request(&OTHER, quota)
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

/// Never releases the lock for which the unruly user waits.
pub(super) async fn hold_lock(node: AppNode, scene: Rc<Scene>) {
    let guard = node.lock(&TAKEN, ()).await;
    scene.require(guard.is_ok(), FAIR, "the member has no lock");
    pending().await
}

/// Executes slow payments that fail. Each has one attempt, in a queue that no user touches.
pub(super) async fn pay(node: AppNode, scene: Rc<Scene>) {
    for _ in 0..2 {
        drop(node.retry(PAYMENTS.push(scene.next_number())).await);
    }

    let execute = async |job: Job<u64>| {
        scene.begin("payment", job.value);
        node.sleep(Duration::from_secs(6)).await;
        Err("the bank has not answered")
    };
    let worked = node.work_until(&PAYMENTS, node.sleep(Duration::from_secs(25)), execute).await;

    let failed = node.read(|view| view.jobs(&PAYMENTS).counts().failed);
    let text = format!("{failed} of 2 payments have failed, and their worker has {worked:?}");
    scene.require(worked.is_ok() && failed == 2, FAIR, text);
}

/// Removes the values and jobs that are meant to outlast their users.
pub(super) async fn clean_up(node: AppNode) {
    node.sleep(BOUND).await;
    drop(node.retry(MAIL.clear()).await);
    remove_jobs(&node, SERVED.jobs(), |(_, end)| end == SUCCEEDS_AS_ASKED).await;
    remove_jobs(&node, UNSERVED.jobs(), |_| true).await;
    drop(node.work_until(&CHORES, node.sleep(BOUND), async |_| Ok::<(), String>(())).await);
}

async fn remove_jobs<T>(node: &AppNode, jobs: &Jobs<T>, is_meant: fn(T) -> bool)
where
    DefaultCodec: Codec<T>,
{
    for job in node.read(|view| Vec::from_iter(view.jobs(jobs).iter())) {
        if job.value.is_ok_and(is_meant) {
            drop(node.retry(jobs.remove(job.id)).await);
        }
    }
}

/// Serves until the users have left, and then finishes its requests.
pub(super) async fn serve(node: AppNode, scene: Rc<Scene>) {
    let stop = || node.sleep(Duration::from_secs(75));
    let other = |job| execute(&node, &scene, OTHER, job);
    let execute = |job| execute(&node, &scene, SERVED, job);
    let served = node.serve_until(&SERVED, stop(), execute);

    let ended = try_join(served, node.serve_until(&OTHER, stop(), other)).await;
    scene.require(ended.is_ok(), FAIR, format_args!("the worker has ended with {ended:?}"));
}

async fn execute(
    node: &AppNode,
    scene: &Scene,
    service: Service<(u64, u8), String>,
    job: Job<(u64, u8)>,
) -> Result<String, String> {
    let (number, end) = job.value;
    scene.begin("request", number);

    node.sleep(Duration::from_millis(20)).await;
    let result = match end {
        HANGS => pending().await,
        FAILS => return Err("it fails".into()),
        _ => "x".repeat(scene.plan.result_bytes),
    };

    if scene.plan.worker == Worker::CompletesInTransaction {
        let mut finish = Transaction::new();
        finish.require(service.jobs().is_valid(job.receipt));
        finish.add(LAST_SERVED.set((), number));
        finish.add(service.complete(job.receipt, &result));
        drop(node.retry(finish.commit()).await.map_err(|failure| failure.to_string())?);
    }
    Ok(result)
}

/// Makes each kind of call that can wait, as a user who has done nothing wrong.
pub(super) async fn visit(node: AppNode, scene: Rc<Scene>) {
    let service = if scene.plan.shares_service() { SERVED } else { OTHER };
    while !scene.is_over.get() {
        let request = node.request(&service, (scene.next_number(), SUCCEEDS));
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
        scene.require(done.is_none() || has_job.get(), FAIR, "a worker has ended without a job");
        node.sleep(Duration::from_millis(500)).await;
    }
}

impl Scene {
    pub(super) async fn expect<T, E: Debug>(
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
            Some(Err(error)) => {
                self.require(false, FAIR, format_args!("{what} fails with {error:?}"))
            }
            None => self.require(false, FAIR, format_args!("{what} takes more than {BOUND:?}")),
        }
        None
    }
}
