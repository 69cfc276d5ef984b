//! Each line in which the calls of a process can wait: how it opens, what a waiter does, and what may remain.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use futures_util::future::join_all;
use hamok::clients::{AtMost, Rights};
use hamok::{Failure, Jobs, Lock, Map, Queue, Service, Ticks};
use hamok_app::{AppNode, Job, RequestError};

use super::repeats::SWITCHES;
use crate::deployments::neighbours::rules::TURNS;
use crate::deployments::neighbours::scene::{Plan, Scene};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Line {
    Lock,
    Claims,
    Requests,
    Asks,
    Values,
    Updates,
    /// The calls of a process that exceed its limit.
    Calls,
}

/// The waiters of one line.
pub(super) struct Crowd {
    pub(super) scene: Rc<Scene>,
    pub(super) line: Line,
    pub(super) size: u64,
    /// The number of permits, or of requests that run at once.
    pub(super) places: u32,
    /// What the waiters have got, such as their values.
    pub(super) received: RefCell<Vec<u64>>,
    /// The patient waiters that have not had their turn.
    pub(super) waiting: Cell<u64>,
    pub(super) has_quit: Cell<u64>,
    pub(super) is_over: Cell<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Temper {
    Patient,
    /// It drops its future after this time.
    GivesUp(Duration),
    /// Its call has this deadline, if such a call can have one. Otherwise it gives up.
    Expires(Duration),
}

/// The line of a crowd is blocked for this time.
const OPENS_AT: Duration = Duration::from_secs(2);
/// The first member blocks the line before the waiters come.
pub(super) const HEAD_START: Duration = Duration::from_millis(200);

const TASKS: Jobs<u64> = Jobs::new("tasks");
const DESK: Service<u64, String> =
    Service::new(Jobs::new("desk")).with_deadline(Duration::from_secs(300));
const REPORTS: Service<u64, String> = Service::new(Jobs::new("reports"));
const INBOX: Queue<u64> = Queue::new("inbox");
const GUESTS: Map<u8, Vec<u64>> = Map::new("guests");
const VISITS: Map<u64, ()> = Map::new("visits");

impl Crowd {
    pub(super) fn require(&self, holds: bool, text: &str) {
        let Self { line, size, places, .. } = self;
        self.scene.require(
            holds,
            TURNS,
            format_args!("of {size} waiters for {places} × {line:?}, {text}"),
        );
    }
}

impl Line {
    pub(super) const ALL: [Self; 7] = [
        Self::Lock,
        Self::Claims,
        Self::Requests,
        Self::Asks,
        Self::Values,
        Self::Updates,
        Self::Calls,
    ];

    /// Updates and calls only wait for each other.
    pub(super) fn blocked_for(self) -> Duration {
        if matches!(self, Self::Updates | Self::Calls) {
            Duration::from_millis(40)
        } else {
            OPENS_AT
        }
    }

    pub(super) fn has_deadlines(self) -> bool {
        matches!(self, Self::Requests | Self::Calls)
    }
}

/// Only a request waits for its quota.
pub(super) fn rights(plan: Plan) -> Rights {
    let enough = AtMost(100);
    Rights::user("eve")
        .lock(&door(1), enough)
        .lock(&door(3), enough)
        .work(&TASKS, enough)
        .request(&DESK, AtMost(plan.quota))
        .push(REPORTS.jobs(), enough)
        .read(&INBOX)
        .pop(&INBOX)
        .read(&GUESTS)
        .write(&GUESTS, enough)
        .write(&VISITS, enough)
        .read(&SWITCHES)
        .write(&SWITCHES, enough)
}

fn door(permits: u32) -> Lock<()> {
    if permits == 1 { Lock::new("door") } else { Lock::new("gate").with_permits(3) }
}

/// Runs on the first member.
pub(super) async fn open_late(node: AppNode, crowd: Rc<Crowd>) {
    let opening = node.sleep(HEAD_START + crowd.line.blocked_for());
    let result = match crowd.line {
        Line::Lock => {
            let door = door(crowd.places);
            let guards = join_all((0..crowd.places.min(3)).map(|_| node.lock(&door, ())));
            let (guards, ()) = futures_util::future::join(guards, opening).await;
            guards.into_iter().try_for_each(|guard| guard.map(drop))
        }
        Line::Claims => {
            opening.await;
            let pushes = join_all((0..=crowd.size).map(|job| node.retry(TASKS.push(job)))).await;
            pushes.into_iter().try_for_each(|pushed| pushed.map(drop))
        }
        Line::Requests | Line::Asks => {
            opening.await;
            serve(&node, &crowd).await
        }
        Line::Values => {
            opening.await;
            node.retry(INBOX.push_all(values_of(&crowd))).await
        }
        Line::Updates | Line::Calls => Ok(()),
    };
    crowd.require(result.is_ok(), &format!("the first member fails with {result:?}"));
}

/// Each value occurs twice.
fn values_of(crowd: &Crowd) -> Vec<u64> {
    Vec::from_iter((0..crowd.size).map(|number| number / 2))
}

async fn serve(node: &AppNode, crowd: &Crowd) -> Result<(), Failure> {
    // The result of an asked job is kept although its caller has given up, so large ones would fill their budget.
    let (service, bytes) = if crowd.line == Line::Requests {
        (DESK, crowd.scene.plan.result_bytes)
    } else {
        (REPORTS, 10)
    };
    let end = async {
        while !crowd.is_over.get() {
            node.sleep(Duration::from_millis(100)).await;
        }
    };
    let execute = async |job: Job<u64>| {
        crowd.received.borrow_mut().push(job.value);
        node.sleep(Duration::from_millis(20)).await;
        Ok::<_, String>("x".repeat(bytes))
    };
    node.serve_until(&service.with_concurrency(crowd.places as usize), end, execute).await
}

/// Returns false if the waiter has reached its deadline.
pub(super) async fn await_turn(
    node: &AppNode,
    crowd: &Crowd,
    number: u64,
    temper: Temper,
) -> Result<bool, String> {
    let text = |error: &dyn std::fmt::Debug| format!("{error:?}");
    let receive = |item| crowd.received.borrow_mut().push(item);
    match (crowd.line, temper) {
        (Line::Lock, _) => {
            let _guard = node.lock(&door(crowd.places), ()).await.map_err(|it| text(&it))?;
            node.sleep(Duration::from_millis(10)).await;
        }
        (Line::Claims, _) => {
            let has_job = Cell::new(false);
            let stop = poll_fn(|_| if has_job.get() { Poll::Ready(()) } else { Poll::Pending });
            let execute = async |job: Job<u64>| {
                has_job.set(true);
                receive(job.value);
                Ok::<(), String>(())
            };
            node.work_until(&TASKS, stop, execute).await.map_err(|it| text(&it))?;
        }
        (Line::Requests, Temper::Expires(deadline)) => {
            return match node.request(&DESK.with_deadline(deadline), number + EXPIRED).await {
                // Its push may still wait for the rate at its deadline.
                Err(RequestError::Expired | RequestError::Interrupted(_)) => Ok(false),
                other => Err(text(&other)),
            };
        }
        (Line::Requests, _) => _ = node.request(&DESK, number).await.map_err(|it| text(&it))?,
        (Line::Asks, _) => _ = node.ask(&REPORTS, number).await.map_err(|it| text(&it))?,
        (Line::Values, _) => receive(node.next_value(&INBOX).await.map_err(|it| text(&it))?),
        (Line::Updates, _) => {
            let add = move |guests: &mut Option<Vec<u64>>| {
                guests.get_or_insert_default().push(number);
                Ok::<(), String>(())
            };
            node.update(&GUESTS, 0, add).await.map_err(|it| text(&it))??;
            receive(number);
        }
        (Line::Calls, Temper::Expires(_)) => {
            return Ok(node.call(VISITS.set(number, ()).with_timeout(Ticks::new(1))).await.is_ok());
        }
        (Line::Calls, _) => {
            node.retry(VISITS.set(number, ())).await.map_err(|it| text(&it))?;
            receive(number);
        }
    }
    Ok(true)
}

/// Takes the values whose waiters have given up, and waits for the jobs that outlast their callers.
pub(super) async fn take_rest(node: AppNode, crowd: Rc<Crowd>) {
    if crowd.line == Line::Values {
        while let Some(Ok(value)) =
            node.timeout(Duration::from_secs(1), node.next_value(&INBOX)).await
        {
            crowd.received.borrow_mut().push(value);
        }
    } else if crowd.line == Line::Asks {
        drop(node.ask(&REPORTS, crowd.size).await);
    }
    crowd.is_over.set(true);
}

/// Describes what should not exist once all waiters have ended. `host` is the first member, and `own` their process.
pub(super) fn remains(host: &AppNode, own: &AppNode, crowd: &Crowd) -> Option<String> {
    let mut received = crowd.received.borrow().clone();
    received.sort_unstable();
    let load = host.status().load;

    let (is_clean, text) = host.read(|view| match crowd.line {
        Line::Lock => {
            let door = view.lock(&door(crowd.places));
            let requests = door.holders().count() + door.waiting();
            (requests == 0, format!("{requests} requests for the lock"))
        }
        // There is one job more than waiters, so a claim that has remained has a job.
        Line::Claims => {
            let counts = view.jobs(&TASKS).counts();
            let is_complete = received.len() + counts.ready > crowd.size as usize;
            (
                counts.total() == counts.ready && is_complete,
                format!("{counts:?} after the jobs {received:?}"),
            )
        }
        Line::Requests => {
            let jobs = view.jobs(DESK.jobs()).counts().total();
            let is_once =
                received.is_sorted_by(|one, next| one < next) && received.last() < Some(&EXPIRED);
            let bytes = load.job_result_bytes;
            (
                jobs == 0 && bytes == 0 && is_once,
                format!("{jobs} jobs and {bytes} bytes of results after {received:?}"),
            )
        }
        Line::Asks => {
            let jobs = view.jobs(REPORTS.jobs()).counts().total();
            (jobs == 0, format!("{jobs} jobs"))
        }
        Line::Values => (received == values_of(crowd), format!("only the values {received:?}")),
        Line::Updates => {
            let guests = view.map(&GUESTS).get(0).ok().flatten().unwrap_or_default();
            let is_in_order = guests.is_sorted_by(|one, next| one < next);
            let is_complete = received.iter().all(|number| guests.contains(number));
            (is_in_order && is_complete, format!("{guests:?} after the updates {received:?}"))
        }
        Line::Calls => {
            let lost =
                received.iter().find(|number| view.map(&VISITS).contains_key(**number) != Ok(true));
            (lost.is_none(), format!("no entry for {lost:?}"))
        }
    });

    let pending = own.status().load.pending_requests;
    if pending > 0 {
        return Some(format!("{pending} pending requests"));
    }
    (!is_clean).then_some(text)
}

/// Marks a request whose deadline comes before any worker.
const EXPIRED: u64 = 1_000;
