//! A lone waiter whose request ends without an event gets its turn or an error, also after a time without any waiter.
//! And a request that its caller has given up before it was sent never runs.

use std::cell::Cell;
use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;
use hamok::clients::{AtMost, Rights};
use hamok::{Collection, Jobs, Lock, Service};

use super::errands::Errand;
use super::group::{Group, Process, Tuning};
use super::scene::User;
use crate::deployments::expectation::{Checked, same};

const DOOR: Lock<()> = Lock::new("door");
const TASKS: Jobs<u8> = Jobs::new("tasks");
const INBOX: hamok::Queue<u8> = hamok::Queue::new("inbox");
const DESK: Service<u8, ()> = Service::new(Jobs::new("desk"));

/// What happens to a request while it waits.
#[derive(Clone, Copy, Debug)]
enum Mishap {
    Nothing,
    /// Another process removes it.
    Removal,
    /// Its collection is closed on its node, which then emits no event for it.
    Closing,
}

impl Mishap {
    /// A wait only fails if something has happened to its request.
    fn explains(self, result: Result<(), hamok::Failure>) -> Checked {
        match self {
            Self::Nothing => Ok(result?),
            Self::Removal | Self::Closing => Ok(()),
        }
    }
}

pub(super) fn run(mut errand: Errand) -> Checked {
    let mut group = errand.group(Tuning::default());
    let user = errand.process(&mut group, Rights::user("eve"));
    let mishaps: &[Mishap] = match errand.user {
        User::Member => &[Mishap::Nothing, Mishap::Removal, Mishap::Closing],
        User::Trusted | User::Limited => &[Mishap::Nothing, Mishap::Removal],
    };

    let waits = [wait_for_lock, wait_for_job];
    let wait = *errand.rng.pick(&waits);
    for _ in 0..3 {
        let mishap = *errand.rng.pick(mishaps);
        wait(&mut group, user, mishap, errand.time(300, 1_500))?;
        group.run_for(errand.time(0, 4_000));
    }
    Ok(())
}

fn wait_for_lock(group: &mut Group, user: Process, mishap: Mishap, time: Duration) -> Checked {
    let guard = group.perform(Process::HOST, async |node| Ok(node.lock(&DOOR, ()).await?))?;
    let waiter = group.begin(user, async |node| node.lock(&DOOR, ()).await.map(drop));
    group.run_for(time);

    match mishap {
        Mishap::Nothing => {}
        Mishap::Removal => {
            let request = group.node(user).read(|view| view.lock(&DOOR).own_requests().next());
            group
                .retry(Process::HOST, DOOR.release(request.ok_or("the waiter has no request")?))?;
        }
        Mishap::Closing => group.retry(user, DOOR.close())?,
    }

    group.perform(Process::HOST, async |_| Ok(guard.release().await?))?;
    let result = group.finish(&format!("the wait for a lock after {mishap:?}"), waiter)?;
    mishap.explains(result)?;
    reopen(group, user, mishap, &DOOR)
}

fn wait_for_job(group: &mut Group, user: Process, mishap: Mishap, time: Duration) -> Checked {
    group.retry(Process::HOST, TASKS.drop_collection())?;
    let worker = group.begin(user, async |node| {
        let has_job = Cell::new(false);
        let stop = poll_fn(|_| if has_job.get() { Poll::Ready(()) } else { Poll::Pending });
        let execute = async |_| {
            has_job.set(true);
            Ok::<(), String>(())
        };
        node.work_until(&TASKS, stop, execute).await
    });
    group.run_for(time);

    match mishap {
        Mishap::Nothing => {}
        Mishap::Removal => {
            let claim = group.node(user).read(|view| view.jobs(&TASKS).own_claims().next());
            group.retry(Process::HOST, TASKS.release(claim.ok_or("the worker has no claim")?))?;
        }
        Mishap::Closing => group.retry(user, TASKS.close())?,
    }

    group.retry(Process::HOST, TASKS.push(0))?;
    let result = group.finish(&format!("the wait for a job after {mishap:?}"), worker)?;
    mishap.explains(result)?;
    reopen(group, user, mishap, &TASKS)
}

fn reopen(
    group: &mut Group,
    user: Process,
    mishap: Mishap,
    collection: &impl Collection,
) -> Checked {
    match mishap {
        Mishap::Closing => group.retry(user, collection.reopen()),
        Mishap::Nothing | Mishap::Removal => Ok(()),
    }
}

/// A task drops its waits for values at any moment, also after a value has arrived. Its later waits get all values.
pub(super) fn run_dropped(mut errand: Errand) -> Checked {
    let mut group = errand.group(Tuning::default());
    let user = errand.process(&mut group, Rights::user("eve").read(&INBOX).pop(&INBOX));
    let values = Vec::from_iter(0..errand.rng.between(1, 6) as u8);
    group.retry(Process::HOST, INBOX.push_all(values.clone()))?;

    let pauses = Vec::from_iter(values.iter().map(|_| errand.time(0, 300)));
    let mut taken = group.perform(user, async |node| {
        let mut taken = Vec::new();
        for pause in pauses {
            // Unlike a timeout, a `select!` need not poll the wait once more before it drops it.
            let mut wait = Box::pin(node.next_value(&INBOX));
            match wait.as_mut().now_or_never() {
                Some(value) => taken.push(value?),
                None => node.sleep(pause).await,
            }
        }

        while let Some(value) = node.timeout(Duration::from_secs(2), node.next_value(&INBOX)).await
        {
            taken.push(value?);
        }
        Ok(taken)
    })?;
    taken.sort_unstable();
    same("the values after dropped waits", taken, values)
}

/// While a client has no connection, some of its callers give up. Only the requests of the others reach the worker.
pub(super) fn run_withdrawals(mut errand: Errand) -> Checked {
    let mut group = errand.group(Tuning::default());
    let user = errand.process(&mut group, Rights::user("eve").request(&DESK, AtMost(100)));
    let worker = group.begin(Process::HOST, async |node| {
        let served = std::cell::RefCell::new(Vec::new());
        let execute = async |job: hamok_app::Job<u8>| {
            served.borrow_mut().push(job.value);
            Ok::<(), String>(())
        };
        let ending = node.serve_until(&DESK, node.sleep(Duration::from_secs(12)), execute).await;
        ending.map(|()| served.take())
    });
    group.perform(user, async |node| Ok(node.request(&DESK, 0).await?))?;

    let mut patient = vec![0];
    let mut patiences = Vec::new();
    for number in 1..=errand.rng.between(1, 12) as u8 {
        let is_patient = errand.rng.chance(300_000);
        patient.extend(is_patient.then_some(number));
        patiences.push((number, if is_patient { Duration::MAX } else { errand.time(1, 1_500) }));
    }

    let callers = group.begin(user, async |node| {
        node.sleep(Duration::from_millis(200)).await;
        let calls = patiences
            .into_iter()
            .map(|(number, time)| node.timeout(time, node.request(&DESK, number)));
        join_all(calls).await
    });
    group.suspend(user, Duration::from_secs(3));

    let answered = group.finish("a request", callers)?.into_iter().flatten().flatten().count();
    same("the answered requests", answered, patient.len() - 1)?;
    let mut served = group.finish("the worker", worker)??;
    served.sort_unstable();
    same("the requests that have run", served, patient)
}
