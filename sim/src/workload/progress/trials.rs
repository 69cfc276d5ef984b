//! One trial for each kind of collection, call and event. Other checkers judge the results.

use hamok::Cbor;
use hamok::embedding::{Reply, Request};
use hamok::{
    Call, Collection, Emitter, Failure, Jobs, Leases, Lock, Map, Node, NodeId, Queue, Record,
    RemoteMap, Schedule, Ticks, Transaction,
};
use serde::{Deserialize, Serialize};

use crate::setup::parts_of;

pub(super) const TRIALS: [fn(&Trial) -> Vec<Step>; 11] =
    [map, queue, record, remote_map, emitter, expiry, schedule, lock, jobs, lease, node_calls];

/// The index of [`jobs`] in [`TRIALS`].
pub(super) const TRIAL_OF_JOBS: usize = 8;

/// Who takes part in a trial. The caller may also be its partner.
#[derive(Clone)]
pub(super) struct Trial {
    /// The name of a new collection.
    pub(super) name: String,
    pub(super) caller: NodeId,
    pub(super) partner: NodeId,
    pub(super) members: Vec<NodeId>,
}

pub(super) enum Step {
    /// A call that must succeed.
    Call { node: NodeId, request: Box<Request>, continuation: Continuation },
    /// Each receiver must report this number of events in the whole trial. The last one may wait for a deadline.
    Events { receivers: Vec<NodeId>, count: u64, delay: Ticks },
}

/// Returns the steps that follow a call and depend on its result.
pub(super) type Continuation =
    Box<dyn FnOnce(Reply, &Node) -> Result<Vec<Step>, Failure> + Send + Sync>;

fn call<R: 'static>(node: NodeId, call: Call<R>) -> Step {
    call_then(node, call, |_, _| Vec::new())
}

fn call_then<R: 'static>(
    node: NodeId,
    call: Call<R>,
    next: impl FnOnce(R, &Node) -> Vec<Step> + Send + Sync + 'static,
) -> Step {
    let (request, ticket) = parts_of(call);
    let continuation = move |reply, node: &Node| Ok(next(ticket.redeem(reply)?, node));
    Step::Call { node, request: Box::new(request), continuation: Box::new(continuation) }
}

impl Trial {
    /// All members report the changes of this many entries.
    fn changes(&self, count: u64) -> Step {
        Step::Events { receivers: self.members.clone(), count, delay: Ticks::ZERO }
    }

    /// The same, after a [`DEADLINE`]. It begins with the leader's next tick, and ends with a further one.
    fn changes_after_deadline(&self, count: u64) -> Step {
        let delay = Ticks::new(DEADLINE.get() + 2);
        Step::Events { receivers: self.members.clone(), count, delay }
    }
}

fn map(trial: &Trial) -> Vec<Step> {
    let map = Map::<u8, u8>::named(trial.name.clone()).expect(SHORT);
    let mut transaction = Transaction::new();
    transaction.require(map.lacks(2));
    transaction.add(map.set(2, 2));

    vec![
        call(trial.caller, map.set(1, 1)),
        call(trial.partner, map.read(1)),
        trial.changes(1),
        call(trial.caller, transaction.commit()),
        trial.changes(2),
        call(trial.caller, map.drop_collection()),
    ]
}

fn queue(trial: &Trial) -> Vec<Step> {
    let queue = Queue::<u8>::named(trial.name.clone()).expect(SHORT);
    vec![
        call(trial.caller, queue.push(1)),
        call(trial.partner, queue.read_front()),
        call(trial.partner, queue.pop()),
        trial.changes(2),
    ]
}

fn record(trial: &Trial) -> Vec<Step> {
    #[derive(Serialize, Deserialize)]
    struct Score {
        points: u8,
    }

    let record = Record::<Score, Cbor>::named(trial.name.clone()).expect(SHORT);
    vec![
        call(trial.caller, record.insert_instance(&Score { points: 1 })),
        call(trial.partner, record.read_instance()),
        trial.changes(1),
    ]
}

fn remote_map(trial: &Trial) -> Vec<Step> {
    let map = RemoteMap::<u8, u8, Cbor>::named(trial.name.clone()).expect(SHORT);
    vec![
        call(trial.caller, map.set(1, 1)),
        call(trial.partner, map.read(1)),
        call(trial.partner, map.get(1)),
        trial.changes(1),
    ]
}

fn emitter(trial: &Trial) -> Vec<Step> {
    let emitter = Emitter::<u8, (), Cbor>::named(trial.name.clone()).expect(SHORT);
    // The subscription is the first event.
    let received =
        |count| Step::Events { receivers: vec![trial.partner], count, delay: Ticks::ZERO };

    vec![
        call(trial.partner, emitter.subscribe("news", ())),
        call(trial.caller, emitter.has_subscribers("news")),
        call(trial.caller, emitter.publish("news", 1)),
        received(2),
        call(trial.caller, emitter.notify("news", 2)),
        received(3),
        call(trial.partner, emitter.unsubscribe("news")),
    ]
}

fn expiry(trial: &Trial) -> Vec<Step> {
    let map = Map::<u8, u8>::named(trial.name.clone()).expect(SHORT);
    vec![call(trial.caller, map.expires_after(DEADLINE).set(1, 1)), trial.changes_after_deadline(2)]
}

fn schedule(trial: &Trial) -> Vec<Step> {
    let schedule = Schedule::<u8, Cbor>::named(trial.name.clone()).expect(SHORT);
    let map = Map::<u8, u8>::named(format!("map of {}", trial.name)).expect(SHORT);
    let mut later = Transaction::new();
    later.add(map.set(1, 1));

    vec![call(trial.caller, schedule.after(1, DEADLINE, later)), trial.changes_after_deadline(1)]
}

/// The partner waits for the lock, and gets it when the caller releases it.
fn lock(trial: &Trial) -> Vec<Step> {
    let lock = Lock::<u8, Cbor>::named(trial.name.clone()).expect(SHORT);
    let trial = trial.clone();

    vec![call_then(trial.caller, lock.acquire(1), move |first, _| {
        vec![call_then(trial.partner, lock.acquire(2), move |second, _| {
            vec![
                call(trial.caller, lock.release(first)),
                trial.changes(2),
                call(trial.partner, lock.release(second)),
            ]
        })]
    })]
}

/// The partner waits for a job, gets the caller's, and completes it.
fn jobs(trial: &Trial) -> Vec<Step> {
    let jobs = Jobs::<u8>::named(trial.name.clone()).expect(SHORT);
    let trial = trial.clone();

    vec![call_then(trial.partner, jobs.claim(1, LONG), move |claim, _| {
        let push = call(trial.caller, jobs.push(1));
        let work = call_then(trial.partner, hamok::sync(), move |(), node| {
            let mut steps = Vec::new();
            for job in node.jobs(&jobs).claimed(claim) {
                steps.push(call(trial.partner, jobs.complete(job.receipt)));
            }
            steps.push(trial.changes(2));
            steps
        });
        vec![push, work]
    })]
}

fn lease(trial: &Trial) -> Vec<Step> {
    let leases = Leases::<u8, Cbor>::named(trial.name.clone()).expect(SHORT);
    let trial = trial.clone();

    vec![call_then(trial.caller, leases.open(1, LONG), move |lease, _| {
        vec![
            call(trial.partner, leases.renew(lease)),
            call(trial.caller, leases.end(lease)),
            trial.changes(2),
        ]
    })]
}

fn node_calls(trial: &Trial) -> Vec<Step> {
    vec![
        call(trial.caller, hamok::embedding::ready()),
        call(trial.caller, hamok::embedding::submit(vec![1])),
        call(trial.caller, hamok::embedding::open_session()),
    ]
}

const SHORT: &str = "the name is short";
const DEADLINE: Ticks = Ticks::new(2);
/// A trial does not take so long.
const LONG: Ticks = Ticks::new(200);
