//! The tasks that TypeScript starts: calls, guards and workers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::time::Duration;

use futures_util::future::{Either, select};
use hamok::Fence;
use hamok_app::{AppNode, Job, LockGuard};

use crate::calls::{Running, call_of};
use crate::error::Error;
use crate::handles::{Data, Jobs, Lock, token};
use crate::list;
use crate::tasks::{Mail, Signal};
use crate::value::{Arguments, Value};

#[derive(Clone)]
pub(crate) struct Application {
    node: AppNode,
    mail: Mail,
    /// By the id of the task that owns the guard.
    guards: Rc<RefCell<BTreeMap<u64, Weak<LockGuard>>>>,
}

/// How long the release of a lock waits for the group.
const RELEASE_TIME: Duration = Duration::from_secs(5);

impl Application {
    pub(crate) fn new(node: AppNode, mail: Mail) -> Self {
        Self { node, mail, guards: Rc::default() }
    }

    pub(crate) fn task(&self, id: u64, kind: &str, from: &mut Arguments) -> Result<Running, Error> {
        let node = self.node.clone();
        Ok(match kind {
            "call" => {
                let timeout = from.optional(Arguments::ticks)?;
                call_of(from.list()?)?.run(node, timeout)
            }
            "ready" => Box::pin(async move { Ok(node.ready().await?.into()) }),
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
                Box::pin(self.clone().hold(id, lock, from.data()?, from.flag()))
            }
            "work" => self.work(id, Jobs::named(from.text()?)?),
            _ => return Err(Error::unknown(kind)),
        })
    }

    /// Returns the fence of the lock that this task holds.
    pub(crate) fn fence(&self, id: u64) -> Option<Fence> {
        self.guards.borrow().get(&id)?.upgrade()?.fence()
    }

    /// Takes a lock, reports that and its loss, and releases it at the signal.
    async fn hold(self, id: u64, lock: Lock, value: Data, waits: bool) -> Result<Value, Error> {
        let guard = if waits {
            Some(self.node.lock(&lock, value).await?)
        } else {
            self.node.try_lock(&lock, value).await?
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

    /// Passes jobs to TypeScript, one at a time, until the signal.
    fn work(&self, id: u64, jobs: Jobs) -> Running {
        let (Self { node, mail, .. }, stop) = (self.clone(), self.mail.expect(id, Signal::End));
        let execute = move |job: Job<Data>| {
            let ended = mail.expect(id, Signal::JobEnded);
            let Job { receipt, value, attempt, fence, .. } = job;
            let job = list!["job", receipt.job(), value, attempt, fence, token(&receipt)];
            mail.send(&list!["progress", id, job]);
            let attempt = Attempt { id, mail: mail.clone() };
            async move {
                let _attempt = attempt;
                if let Ok(Value::Text(reason)) = ended.await { Err(reason) } else { Ok(()) }
            }
        };
        Box::pin(async move { Ok(node.work_until(&jobs, stop, execute).await?.into()) })
    }
}

/// Reports the end of an attempt, also if another worker may have its job.
struct Attempt {
    id: u64,
    mail: Mail,
}

impl Drop for Attempt {
    fn drop(&mut self) {
        self.mail.send(&list!["progress", self.id, list!["over"]]);
    }
}
