//! Waits for the next value of a queue.
//!
//! The tasks that wait for the values of one `Queue` form a *wait queue*. One task of the backend pops for all of them, so a dropped wait drops no pop.
//! That task works in rounds. A round pops no more values than the process has seen in the queue, and the next round
//! sees the effects of those pops. So each value causes at most one pop.

use std::any::type_name;
use std::future::{pending, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::{iter, mem};

use futures_channel::oneshot;
use futures_util::FutureExt;
use futures_util::future::{Either, maybe_done, select};
use hamok::codecs::Codec;
use hamok::embedding::{Outcome, Reply, Request};
use hamok::internal::KeySpan;
use hamok::internal::describe::UntypedCall;
use hamok::results::Denial;
use hamok::{Collection, Failure, NotExecuted, Queue, Unknown, ViewError};

use super::state::{Key, Popped, WaitQueue, Waiter};
use crate::calls::inbox::Origin;
use crate::calls::interruption::is_interruption;
use crate::calls::pops::PopPermit;
use crate::calls::retry::Persistence::Retry;
use crate::calls::retry::delay;
use crate::polls::conditions::Condition;
use crate::shared::Shared;
use crate::streams::feed::Gap;
use crate::support::observation::{Activity, Observed, Progress};
use crate::support::panics::{contain, contained};
use crate::support::watch::{Watch, locked, unless, yield_now};

/// Programs filter their logs by it, so it does not follow the path of this file.
const LOG_TARGET: &str = "hamok_app::consumers";

/// Keeps a wait queue listed.
struct WaitQueueRef {
    shared: Arc<Shared>,
    key: Key,
    /// Only `None` while this is dropped.
    wait_queue: Option<Arc<Watch<WaitQueue>>>,
}

/// A place in a wait queue. If it is dropped with a value, it passes that on.
struct Wait {
    wait_queue: WaitQueueRef,
    number: u64,
    result: oneshot::Receiver<Result<Popped, Failure>>,
}

/// The task of a wait queue. It decodes no value, since a codec is code of the application.
struct Consumer {
    wait_queue: WaitQueueRef,
    queue: Queue<()>,
    pop: Request,
}

pub(crate) async fn next_value<T, C: Codec<T>>(
    shared: &Arc<Shared>,
    queue: Queue<T, C>,
) -> Result<T, Failure> {
    let value = take(shared, &queue, None, pending::<()>()).await?;
    Ok(value.expect("only its `stop` ends a wait without a result"))
}

pub(crate) async fn consume<T, C: Codec<T>, F, E: From<Failure>>(
    shared: &Arc<Shared>,
    queue: Queue<T, C>,
    stop: impl Future,
    mut handle: impl FnMut(T) -> F,
) -> Result<(), E>
where
    F: Future<Output = Result<(), E>>,
{
    let mut stop = pin!(maybe_done(stop.map(drop)));
    let mut handling = None;
    loop {
        match take(shared, &queue, Some(&mut handling), stop.as_mut()).await {
            Ok(Some(value)) => handle(value).await?,
            Ok(None) | Err(STOPPED) => return Ok(()),
            Err(failure) => return Err(failure.into()),
        }
    }
}

/// Waits for a value. After `stop`, it only returns one that is popped already, or whose pop is under way.
///
/// A handler passes the `handling` of its last value, which then becomes that of the next one.
async fn take<T, C: Codec<T>>(
    shared: &Arc<Shared>,
    queue: &Queue<T, C>,
    handling: Option<&mut Option<PopPermit>>,
    mut stop: impl Future + Unpin,
) -> Result<Option<T>, Failure> {
    shared.keep_alive();
    let observed = Observed::begin(|| Activity::Call(UntypedCall::of(&queue.pop())));
    observed.report(|| Progress::Idle);
    let (pop, ticket) = queue.pop().into_parts()?;
    let key = (queue.name().to_owned(), type_name::<(T, C)>());

    let (sender, result) = oneshot::channel();
    let is_ending = (&mut stop).now_or_never().is_some();
    let waiter = Waiter { sender: contained(sender), is_handler: handling.is_some(), is_ending };
    let wait_queue = WaitQueueRef::new(shared, key);
    let mut wait = Wait { number: wait_queue.add(waiter, pop), wait_queue, result };

    let mut unused = None;
    let handling = handling.unwrap_or(&mut unused);
    *handling = None;

    let result = wait.popped(stop).await.and_then(|popped| {
        let Some(popped) = popped else { return Ok(None) };
        *handling = popped.handling;
        observed.report(|| Progress::Replied(popped.reply.outcome().clone()));
        Ok(Some(ticket.redeem(popped.reply)?.expect("the pop has removed a value")))
    });
    result.inspect_err(|failure| observed.fail(failure))
}

impl Wait {
    async fn popped(&mut self, stop: impl Future) -> Result<Option<Popped>, Failure> {
        if let Ok(Some(result)) = self.result.try_recv() {
            return result.map(Some);
        }
        // A later stop finds this wait in its wait queue.
        if self.wait_queue.shared.holdings.process.get().is_stopped {
            yield_now().await;
            return Err(STOPPED);
        }

        if let Either::Left((result, _)) = select(&mut self.result, pin!(stop)).await {
            return result.unwrap_or(Err(STOPPED)).map(Some);
        }

        self.wait_queue.end_wait(self.number);
        (&mut self.result).await.ok().transpose()
    }
}

impl Waiter {
    /// Returns the value if the wait has ended.
    fn give(self, mut popped: Popped, shared: &Shared) -> Option<Popped> {
        popped.handling = self.is_handler.then(|| PopPermit::counted_in(&shared.queues.handlings));
        self.sender.send(Ok(popped)).err()?.ok()
    }
}

/// Fails all waits. For each pop that is under way, one of them gets `unknown`.
pub(crate) fn end_waits(shared: &Shared, not_executed: &Failure, unknown: &Failure) {
    let mut ended = Vec::new();
    let mut untaken = Vec::new();
    for ((queue, _), wait_queue) in locked(&shared.queues.wait_queues).iter() {
        let mut wait_queue = wait_queue.get();
        for (position, wait) in mem::take(&mut wait_queue.waits).into_values().enumerate() {
            let failure = if position < wait_queue.pops_under_way { unknown } else { not_executed };
            ended.push((wait.sender, failure.clone()));
        }

        let has_other_user = *unknown == Failure::Unknown(Unknown::UserChanged);
        if !wait_queue.spare.is_empty() && (has_other_user || *not_executed == STOPPED) {
            untaken.push((queue.clone(), wait_queue.spare.len()));
        }
        // The new user may have no right to these values.
        if has_other_user {
            wait_queue.spare.clear();
        }
    }

    for (wait, failure) in ended {
        drop(wait.send(Err(failure)));
    }
    for (queue, count) in untaken {
        report_untaken(&queue, count);
    }
}

fn report_untaken(queue: &str, count: usize) {
    contain(|| {
        tracing::warn!(
            target: LOG_TARGET,
            "no wait has taken {count} popped values of {queue:?}, so they may be lost; take values with \
             `consume`, and do not drop its future"
        );
    });
}

impl Consumer {
    async fn run(self) {
        let mut pauses = 0;
        while self.continues() {
            match self.round().await {
                Ok(()) => pauses = 0,
                // The backend has ended the waits that an interruption concerns.
                Err(failure) if failure == TOO_FAST || is_interruption(&failure) => {
                    self.wait_queue.shared.sleep(delay(pauses)).await;
                    pauses = pauses.saturating_add(1);
                }
                Err(failure) => self.wait_queue.fail(usize::MAX, &failure),
            }
        }
    }

    /// Returns whether the wait queue has a wait. Otherwise its next wait starts another task.
    fn continues(&self) -> bool {
        let mut wait_queue = self.wait_queue.watch().get();
        wait_queue.has_task = !wait_queue.waits.is_empty();
        wait_queue.has_task
    }

    async fn round(&self) -> Result<(), Failure> {
        let shared = &self.wait_queue.shared;
        let len = match self.local_len() {
            Some(0) => return self.await_change().await,
            Some(len) => len,
            // A client only follows an empty queue, since a backlog may exceed the limit of a follow.
            None => match shared.call(self.queue.read_len(), Retry).await? {
                0 => return self.follow().await,
                len => usize::try_from(len).unwrap_or(usize::MAX),
            },
        };

        let Some(permit) = shared.pop_permit() else {
            shared.holdings.process.wait_for(|process| process.closing == 0).await;
            return Ok(());
        };
        self.pop(len, permit).await
    }

    async fn follow(&self) -> Result<(), Failure> {
        match self.wait_queue.shared.call(self.queue.follow(), Retry).await {
            // The queue has filled meanwhile.
            Err(Failure::NotExecuted(NotExecuted::TooLarge { .. })) => Ok(()),
            result => result,
        }
    }

    /// Returns `None` on a client that does not follow the queue.
    fn local_len(&self) -> Option<usize> {
        self.wait_queue.shared.inspect(|node| {
            let view = node.queue(&self.queue);
            // A pop then gets the refusal of the group.
            if view.is_empty() && matches!(view.peek(), Err(ViewError::WrongKind { .. })) {
                return Some(1);
            }
            node.follows(&self.queue).then(|| view.len())
        })
    }

    /// Returns once the queue may have a value, or its last waiter has left.
    async fn await_change(&self) -> Result<(), Failure> {
        let shared = &self.wait_queue.shared;
        // The backend passes on no event while its tasks run, so none is missed since the length was read.
        let feed = locked(&shared.streams).changes(self.queue.name(), KeySpan::default());
        let changed = async {
            loop {
                match poll_fn(|context| feed.poll(context)).await {
                    // The backend ends the waits at each refusal, as it ends calls.
                    Some(Err(Gap::Refused(_))) => {}
                    Some(Err(Gap::Closed)) => {
                        return Err(Failure::NotExecuted(NotExecuted::Closed));
                    }
                    Some(_) => return Ok(()),
                    None => return Err(STOPPED),
                }
            }
        };

        let deserted =
            pin!(self.wait_queue.watch().wait_for(|wait_queue| wait_queue.waits.is_empty()));
        let result = unless(select(deserted, Condition::Excluded.polled(shared)), changed).await;
        result.unwrap_or_else(|| shared.exclusion().map_or(Ok(()), Err))
    }

    /// Pops up to `len` values. It keeps the permit until the waits have them.
    async fn pop(&self, len: usize, permit: PopPermit) -> Result<(), Failure> {
        let Self { wait_queue, queue, pop } = self;
        // The group keeps few results for a limited client. With more pops, a lost connection would lose values.
        let most = if wait_queue.shared.host.may_be_limited() { 1 } else { MAX_POPS };
        let count = {
            let mut wait_queue = wait_queue.watch().get();
            let wanting = wait_queue.waits.values().filter(|wait| !wait.is_ending);
            wait_queue.pops_under_way = wanting.take(len.min(most)).count();
            wait_queue.pops_under_way
        };
        let submit = |_| {
            let origin = Origin { permit: Some(permit.clone()), ..Origin::default() };
            wait_queue.shared.request_with(pop.clone(), Retry, origin)
        };
        let replies: Vec<_> = (0..count).map(submit).collect();

        let mut result = Ok(());
        for reply in replies {
            match reply.await.and_then(|reply| Popped::of(queue, reply)) {
                Ok(Some(popped)) => wait_queue.deliver(popped),
                // Another process was faster.
                Ok(None) => {}
                Err(failure @ Failure::Unknown(_)) if !is_interruption(&failure) => {
                    wait_queue.fail(1, &failure)
                }
                Err(failure) => result = Err(failure),
            }
            wait_queue.watch().get().pops_under_way -= 1;
        }
        wait_queue.dismiss_ending_waits();
        result
    }
}

impl Popped {
    fn of(queue: &Queue<()>, reply: Reply) -> Result<Option<Self>, Failure> {
        let (_, ticket) = queue.pop().into_parts()?;
        match (ticket.redeem(reply.clone()), reply.outcome()) {
            (Ok(Some(())) | Err(Failure::Value(_)), &Outcome::Done { index, .. }) => {
                Ok(Some(Self { index, reply, handling: None }))
            }
            (result, _) => result.map(|_| None),
        }
    }
}

// A waker may drop its task, and with it a wait. So results are sent while nothing is locked.
impl WaitQueueRef {
    fn new(shared: &Arc<Shared>, key: Key) -> Self {
        let wait_queue =
            Arc::clone(locked(&shared.queues.wait_queues).entry(key.clone()).or_default());
        Self { shared: Arc::clone(shared), key, wait_queue: Some(wait_queue) }
    }

    fn watch(&self) -> &Watch<WaitQueue> {
        self.wait_queue.as_ref().expect("it is not being dropped")
    }

    /// Adds a wait, and returns its number. If the wait queue has a spare value, the wait gets it at once.
    fn add(&self, waiter: Waiter, pop: Request) -> u64 {
        let mut wait_queue = self.watch().get();
        wait_queue.last_wait += 1;
        let number = wait_queue.last_wait;
        if let Some(popped) = wait_queue.spare.pop_front() {
            drop(wait_queue);
            let returned = waiter.give(popped, &self.shared);
            assert!(returned.is_none(), "the wait has only begun");
            return number;
        }

        wait_queue.waits.insert(number, waiter);
        let has_task = mem::replace(&mut wait_queue.has_task, true);
        drop(wait_queue);

        if !has_task {
            let wait_queue = Self::new(&self.shared, self.key.clone());
            let queue = Queue::named(self.key.0.clone()).expect("the name has the right length");
            self.shared.spawn(Consumer { wait_queue, queue, pop }.run());
        }
        number
    }

    /// Gives a value to the first wait, or keeps it for the next one.
    fn deliver(&self, mut popped: Popped) {
        loop {
            let mut wait_queue = self.watch().get();
            let Some((_, wait)) = wait_queue.waits.pop_first() else {
                let handling = popped.handling.take();
                let position = wait_queue.spare.partition_point(|other| other.index < popped.index);
                wait_queue.spare.insert(position, popped);
                drop(wait_queue);
                drop(handling);

                if self.shared.holdings.process.get().is_stopped {
                    report_untaken(&self.key.0, 1);
                }
                return;
            };
            drop(wait_queue);

            let Some(returned) = wait.give(popped, &self.shared) else { return };
            popped = returned;
        }
    }

    /// Ends a wait, or marks it as ending if it gets a pop that is under way.
    fn end_wait(&self, number: u64) {
        let mut wait_queue = self.watch().get();
        let pops = wait_queue.pops_under_way;
        if let Some((_, waiter)) =
            wait_queue.waits.iter_mut().take(pops).find(|(it, _)| **it == number)
        {
            waiter.is_ending = true;
            return;
        }

        let ended = wait_queue.waits.remove(&number);
        drop(wait_queue);
        drop(ended);
    }

    /// Ends the waits that have only stayed for the pops of the last round.
    fn dismiss_ending_waits(&self) {
        let mut wait_queue = self.watch().get();
        let idle = wait_queue.waits.iter().take(MAX_POPS);
        let numbers =
            Vec::from_iter(idle.filter(|(_, it)| it.is_ending).map(|(number, _)| *number));
        let ended =
            Vec::from_iter(numbers.iter().filter_map(|number| wait_queue.waits.remove(number)));
        drop(wait_queue);
        drop(ended);
    }

    /// Fails the first `count` waits.
    fn fail(&self, count: usize, failure: &Failure) {
        let mut wait_queue = self.watch().get();
        let waits: Vec<_> = iter::from_fn(|| wait_queue.waits.pop_first()).take(count).collect();
        drop(wait_queue);

        for (_, wait) in waits {
            drop(wait.sender.send(Err(failure.clone())));
        }
    }
}

impl Drop for WaitQueueRef {
    fn drop(&mut self) {
        // References are only created and dropped under this lock, so their count is exact.
        let mut wait_queues = locked(&self.shared.queues.wait_queues);
        self.wait_queue = None;

        let wait_queue = &wait_queues[&self.key];
        if Arc::strong_count(wait_queue) == 1 && wait_queue.get().spare.is_empty() {
            wait_queues.remove(&self.key);
        }
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        self.result.close();
        let sender = self.wait_queue.watch().get().waits.remove(&self.number);
        drop(sender);

        if let Ok(Some(Ok(popped))) = self.result.try_recv() {
            self.wait_queue.deliver(popped);
        }
        if self.wait_queue.watch().get().waits.is_empty() {
            self.wait_queue.watch().wake();
        }
    }
}

/// The most pops of a round. More would delay the other calls of the process.
const MAX_POPS: usize = 32;
const STOPPED: Failure = Failure::NotExecuted(NotExecuted::Stopped);
const TOO_FAST: Failure = Failure::NotExecuted(NotExecuted::Denied(Denial::TooFast));
