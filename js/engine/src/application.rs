//! The tasks that TypeScript starts: calls, guards and workers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::time::Duration;

use futures_util::future::{Either, select};
use hamok::operating::Membership;
use hamok::results::JobReceipt;
use hamok::{Failure, Fence, NotExecuted};
use hamok_app::{AppNode, Job, LockGuard};

use crate::calls::{Running, call_of};
use crate::error::Error;
use crate::handles::{Data, Jobs, Lock, token};
use crate::list;
use crate::tasks::{Mail, Signal};
use crate::value::{Arguments, Value};

#[derive(Clone)]
pub(crate) struct Application {
    pub(crate) node: AppNode,
    mail: Mail,
    /// By the id of the task that owns the guard.
    guards: Rc<RefCell<BTreeMap<u64, Weak<LockGuard>>>>,
    /// By the id of the task that executes the job.
    attempts: Attempts,
}

type Attempts = Rc<RefCell<BTreeMap<u64, (JobReceipt, Fence)>>>;

/// The time between two checks whether a node is a member again.
const MEMBER_INTERVAL: Duration = Duration::from_millis(100);
/// How long the release of a lock waits for the group.
const RELEASE_TIME: Duration = Duration::from_secs(5);

impl Application {
    pub(crate) fn new(node: AppNode, mail: Mail) -> Self {
        Self { node, mail, guards: Rc::default(), attempts: Rc::default() }
    }

    pub(crate) fn task(&self, id: u64, kind: &str, from: &mut Arguments) -> Result<Running, Error> {
        let node = self.node.clone();
        Ok(match kind {
            "call" => {
                let timeout = from.optional(Arguments::ticks)?;
                call_of(from.list()?)?.run(node, timeout)
            }
            "ready" => Box::pin(async move { Ok(node.ready().await?.into()) }),
            "sleep" => {
                let time = Duration::from_millis(from.number()?);
                Box::pin(async move {
                    node.sleep(time).await;
                    Ok(Value::Nothing)
                })
            }
            "rejoined" => Box::pin(rejoined(node)),
            "windDown" => {
                let patience = Duration::from_millis(from.number()?);
                Box::pin(async move {
                    // To drop it would let the workers continue.
                    std::mem::forget(node.wind_down(patience).await);
                    Ok(Value::Nothing)
                })
            }
            "lock" => {
                let lock = Lock::named(from.text()?)?.with_permits(from.small()?);
                let (value, waits) = (from.data()?, from.flag());
                let limit = from.optional(Arguments::number)?.map(Duration::from_millis);
                Box::pin(self.clone().hold(id, lock, value, waits, limit))
            }
            "work" => self.work(id, Jobs::named(from.text()?)?),
            _ => return Err(Error::unknown(kind)),
        })
    }

    /// Returns the fence of the lock or the job that this task holds.
    pub(crate) fn fence(&self, id: u64) -> Option<Fence> {
        if let Some((receipt, fence)) = self.attempts.borrow().get(&id) {
            return self.node.has_job(*receipt).then_some(*fence);
        }
        self.guards.borrow().get(&id)?.upgrade()?.fence()
    }

    /// Takes a lock, reports that and its loss, and releases it at the signal. `limit` applies if it does
    /// not wait for other holders.
    async fn hold(
        self,
        id: u64,
        lock: Lock,
        value: Data,
        waits: bool,
        limit: Option<Duration>,
    ) -> Result<Value, Error> {
        let guard = match limit {
            _ if waits => Some(self.node.lock(&lock, value).await?),
            None => self.node.try_lock(&lock, value).await?,
            // A request that arrives later is released.
            Some(limit) => (self.node.timeout(limit, self.node.try_lock(&lock, value)).await)
                .unwrap_or(Err(Failure::NotExecuted(NotExecuted::TimedOut)))?,
        };
        let Some(guard) = guard.map(Rc::new) else { return Ok(Value::Nothing) };
        self.guards.borrow_mut().retain(|_, guard| guard.strong_count() > 0);
        self.guards.borrow_mut().insert(id, Rc::downgrade(&guard));
        let release = self.mail.expect(id, Signal::End);
        self.mail.send(&list!["progress", id, list!["held", guard.request().index()]]);
        if let Either::Left(((), release)) = select(pin!(guard.lost()), release).await {
            self.mail.send(&list!["progress", id, list!["lost"]]);
            drop(release.await);
        }
        let guard = Rc::into_inner(guard).expect("the table has a weak reference");
        // The release continues in the background.
        self.node.timeout(RELEASE_TIME, guard.release()).await.transpose()?;
        Ok(Value::Nothing)
    }

    /// Passes the next job to TypeScript, unless the signal comes first. Returns when the group has the
    /// result of the attempt.
    fn work(&self, id: u64, jobs: Jobs) -> Running {
        let (Self { node, mail, attempts, .. }, stop) =
            (self.clone(), self.mail.expect(id, Signal::End));
        let execute = move |job: Job<Data>| {
            mail.signal(id, Signal::End, Value::Nothing);
            let ended = mail.expect(id, Signal::JobEnded);
            let Job { receipt, value, attempt, fence, pusher, is_asked, .. } = job;
            let token = token(&receipt);
            let job = list!["job", receipt.job(), value, attempt, fence, token, pusher, is_asked];
            mail.send(&list!["progress", id, job]);
            attempts.borrow_mut().insert(id, (receipt, fence));
            let attempt =
                Attempt { id, mail: mail.clone(), all: Rc::clone(&attempts), is_lost: true };
            async move {
                let mut attempt = attempt;
                let result = ended.await;
                attempt.is_lost = false;
                drop(attempt);
                match result {
                    Ok(Value::Flag(true)) => Ok(()),
                    Ok(Value::Text(reason)) => Err(reason),
                    _ => Err("the worker has ended".to_owned()),
                }
            }
        };
        Box::pin(async move { Ok(node.work_until(&jobs, stop, execute).await?.into()) })
    }
}

/// Waits until the node is a member and has the data of its group. Unlike `ready`, it never fails.
async fn rejoined(node: AppNode) -> Result<Value, Error> {
    loop {
        node.sleep(MEMBER_INTERVAL).await;
        let is_member = matches!(node.status().membership, Membership::Voter | Membership::Learner);
        if is_member && node.call(hamok::embedding::ready()).await.is_ok() {
            return Ok(Value::Nothing);
        }
    }
}

/// Reports the end of an attempt, also if another worker may have its job.
struct Attempt {
    id: u64,
    mail: Mail,
    all: Attempts,
    is_lost: bool,
}

impl Drop for Attempt {
    fn drop(&mut self) {
        self.all.borrow_mut().remove(&self.id);
        self.mail.send(&list!["progress", self.id, list!["over", self.is_lost]]);
    }
}
