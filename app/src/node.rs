//! The handle with which an application uses its node.

use std::fmt::Display;
use std::future::pending;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::Either;
use hamok::codecs::{Codec, EncodeAs};
use hamok::embedding::{Reply, Request};
use hamok::internal::describe::UntypedCall;
use hamok::operating::Status;
use hamok::results::LockRequest;
use hamok::{
    Call, Collection, Emitter, EncodeError, Failure, Jobs, Lock, Map, MapRange, Queue, RunningNode,
    Ticks,
};

use crate::calls::inbox::Origin;
use crate::calls::retry::Persistence;
use crate::jobs::room::lack_of_room;
use crate::jobs::storing::send_result;
use crate::jobs::workers::{self, Job};
use crate::lifecycle::ready;
use crate::lifecycle::shutdown::{self, Ending, WoundDown};
use crate::locks::{LockGuard, Wanted};
use crate::queues::consumers;
use crate::shared::{InUse, Shared};
use crate::streams::changes::{Changes, EmittedEvents, Events, Observe};
use crate::support::observation::{self, Activity, Observed, Progress};
use crate::support::tasks::{Runtime, Task, Threads};
use crate::support::watch::{locked, unless};

/// A running node, as an application uses it.
///
/// `hamok_tokio::Node` and `hamok_sim::Process` dereference to it. So this function runs on both,
/// as `send_mails(&node)`:
///
/// ```
/// use hamok::{Failure, Jobs, Map};
/// use hamok_app::AppNode;
///
/// const MAILS: Jobs<String> = Jobs::new("mails");
/// const SENT: Map<String, ()> = Map::new("sent");
///
/// async fn send_mails(node: &AppNode) -> Result<(), Failure> {
///     node.work(&MAILS, async |job| node.retry(SENT.set(&job.value, ())).await.map(drop)).await
/// }
/// ```
///
/// Cloning is cheap. The futures run on any executor.
#[derive(Clone, Debug)]
pub struct AppNode(Arc<InUse>);

impl RunningNode for AppNode {
    async fn call<R: Send>(&self, call: Call<R>) -> Result<R, Failure> {
        Self::call(self, call).await
    }

    async fn retry<R: Send>(&self, call: Call<R>) -> Result<R, Failure> {
        Self::retry(self, call).await
    }

    fn read<R>(&self, read: impl FnOnce(&hamok::Node) -> R) -> R {
        Self::read(self, read)
    }

    async fn sleep(&self, duration: Duration) {
        Self::sleep(self, duration).await;
    }
}

/// # Change and read data
impl AppNode {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self(Arc::new(InUse(shared)))
    }

    /// Returns whether the process has a guard or executes a job. Only for the simulator, which aims faults at it.
    #[doc(hidden)]
    #[must_use]
    pub fn is_holder(&self) -> bool {
        self.shared().holdings.all().iter().any(|holding| {
            let state = holding.state.get();
            state.is_taken && !state.is_over
        })
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.0.0
    }

    /// Waits until the node is a member of the group, has its data, and votes.
    ///
    /// Local reads then see at least everything that was committed when this method was called.
    /// Another node may then restart.
    ///
    /// # Errors
    /// If the node has stopped or was removed from the group. [`Failure::Problem`] if waiting cannot
    /// help, for example because a majority has lost its data; the node then keeps running. While
    /// waiting can help, [`Status::problem`](hamok::operating::Status::problem) contains what the node waits for.
    pub async fn ready(&self) -> Result<(), Failure> {
        let observed = Observed::begin(|| Activity::Ready);
        ready::ready(self.shared()).await.inspect_err(|failure| observed.fail(failure))
    }

    /// Makes a call and returns its result.
    ///
    /// If the node has too many pending calls, the call waits for its turn. The default timeout does
    /// not pass while the calls before it succeed. One from [`Call::with_timeout`] does. If
    /// [too many bytes](crate::Settings::waiting_bytes) wait already, the call fails with `Busy`.
    ///
    /// Calls take effect in the [order](hamok::manual::guarantees#order-of-calls) in which their futures are
    /// first polled. If the future is dropped, the call may still take effect, but never more than once.
    ///
    /// # Errors
    /// See [`Failure`]. [`Failure::NotExecuted`] means that the call has not run and never will.
    /// After [`Failure::Unknown`], it may have run or may still run; [`retry`](AppNode::retry) avoids
    /// that.
    pub async fn call<R>(&self, call: Call<R>) -> Result<R, Failure> {
        self.measured(call, Persistence::Once, Origin::default()).await
    }

    /// Makes a call, and repeats it until its outcome is known. It takes effect at most once.
    ///
    /// There is no limit of time; use [`timeout`](AppNode::timeout) to set one. If the future is dropped,
    /// the call may still take effect, but never more than once.
    ///
    /// The call keeps its place in the [order](hamok::manual::guarantees#order-of-calls) of this node's calls.
    /// An event that is published with an [`Emitter`] may be delivered more than once.
    ///
    /// It does not split a bulk call that has [too many items](hamok::NotExecuted::TooManyItems) for one command.
    /// On a member, [`call`](AppNode::call) does.
    ///
    /// # Errors
    /// See [`Failure`]. [`Failure::Unknown`] is only returned if the node stops, halts or is removed, or if
    /// the group no longer has the result or the session. A call that the group has refused, for example
    /// because its [state is full](hamok::Refusal::StateFull), is not repeated. Nor is one that finds
    /// [too many bytes](crate::Settings::waiting_bytes) of other calls waiting. Only the result of a worker's job
    /// [waits for room](hamok::Service#results).
    ///
    /// On a client, it also fails with `ClientRefused` or `UserChanged`, as `Unknown` if a copy may have run. So do
    /// [`ready`](AppNode::ready), locks and workers. See [`ClientEvent`](hamok::clients::ClientEvent).
    pub async fn retry<R>(&self, call: Call<R>) -> Result<R, Failure> {
        self.measured(call, Persistence::Retry, Origin::default()).await
    }

    /// Like [`call`](AppNode::call), but returns the whole reply, with its log index. Only for the simulator.
    #[doc(hidden)]
    pub async fn call_raw(&self, request: Request) -> Result<Reply, Failure> {
        self.shared().request(request, Persistence::Once).await
    }

    /// Like [`retry`](AppNode::retry), but returns the whole reply. Only for the simulator.
    #[doc(hidden)]
    pub async fn retry_raw(&self, request: Request) -> Result<Reply, Failure> {
        self.shared().request(request, Persistence::Retry).await
    }

    /// Submits the call at once. As an `async fn`, it would keep further copies of the call in its future.
    pub(crate) fn measured<R>(
        &self,
        call: Call<R>,
        persistence: Persistence,
        origin: Origin,
    ) -> impl Future<Output = Result<R, Failure>> + use<R> {
        let shared = Arc::clone(self.shared());
        let begun = shared.host.now();
        shared.keep_alive();

        let observed = Observed::begin(|| Activity::Call(UntypedCall::of(&call)));
        let result = call.stored_result();
        let submitted = call.into_parts().map(|(request, ticket)| {
            let reply = match result {
                None => Either::Left(shared.request_with(request, persistence, origin)),
                Some(result) => {
                    Either::Right(send_result(Arc::clone(&shared), result, request, persistence))
                }
            };
            (reply, ticket)
        });

        async move {
            let result = match submitted {
                Ok((reply, ticket)) => reply.await.and_then(|reply| {
                    observed.report(|| Progress::Replied(reply.outcome().clone()));
                    ticket.redeem(reply)
                }),
                Err(error) => Err(error.into()),
            };
            if let Err(failure) = &result {
                observed.fail(failure);
            }

            shared.host.on_call(result.as_ref().err(), shared.host.now().saturating_sub(begun));
            result
        }
    }

    /// Reads the state that this node has applied, which may lag behind the group.
    ///
    /// For a linearizable read, make a call such as [`Map::read`](hamok::Map::read), or make the
    /// call [`sync`](hamok::sync) first.
    ///
    /// `read` sees the state of one moment, with every call that has completed on this node before. It
    /// may take long and may use this handle, since the node continues. Values that are replaced
    /// meanwhile remain in [memory](hamok::views::NodeView#memory) until it returns.
    ///
    /// ```
    /// # fn example(node: hamok_app::AppNode) -> Result<(), hamok::ViewError> {
    /// use hamok::{Map, Queue};
    ///
    /// const SCORES: Map<String, u64> = Map::new("scores");
    /// const JOBS: Queue<String> = Queue::new("jobs");
    ///
    /// let alice = node.read(|view| view.map(&SCORES).get("alice"))?;
    /// let (players, jobs) = node.read(|view| (view.map(&SCORES).len(), view.queue(&JOBS).len()));
    /// # Ok(())
    /// # }
    /// ```
    pub fn read<R>(&self, read: impl FnOnce(&hamok::Node) -> R) -> R {
        observation::read(&self.shared().view(), read)
    }

    /// Returns the state of a player, if all calls whose changes it contains have their results. Only for `hamok-tokio`.
    #[doc(hidden)]
    #[must_use]
    pub fn settled_view(&self) -> Option<hamok::views::NodeView> {
        self.shared().settled_view()
    }

    /// Waits until a queue has a value, and pops it. Cancel-safe.
    ///
    /// The waits of a process get values in the order in which they began. Waiting writes nothing to the log, and a
    /// value costs at most one pop in each process that waits.
    ///
    /// If the future is dropped while its pop is under way, the value goes to the next wait of this process whose handle
    /// has the same name and types. It is never pushed back, so **it is lost if no such wait follows**, or if the user
    /// of a client changes first. A wait returns such a value even after the node has stopped. The manual lists
    /// [all losses](hamok::manual::queues#when-a-value-is-lost).
    ///
    /// A [shutdown](AppNode::wind_down) delivers the pops that are under way, but the node may stop before the caller has
    /// handled its value. [`consume`](AppNode::consume) prevents that. The other waits fail once the node has stopped.
    ///
    /// A client [follows](Collection::follow) the queue once it finds it empty, until you call `unfollow`. A limited
    /// client therefore needs the rights to `read` and to `pop`.
    ///
    /// ```
    /// # async fn example(node: hamok_app::AppNode) -> Result<(), hamok::Failure> {
    /// use hamok::Queue;
    ///
    /// const CHORES: Queue<String> = Queue::new("chores");
    ///
    /// println!("{}", node.next_value(&CHORES).await?);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Like [`retry`](AppNode::retry). After [`Failure::Unknown`], one value may be lost. A value that cannot be decoded
    /// fails one wait, with its bytes in [`ValueError::Removed`](hamok::ValueError::Removed).
    #[doc(alias = "recv", alias = "blpop")]
    pub fn next_value<'a, T, C: Codec<T>>(
        &'a self,
        queue: &Queue<T, C>,
    ) -> impl Future<Output = Result<T, Failure>> + use<'a, T, C> {
        consumers::next_value(self.shared(), queue.clone())
    }

    /// Pops the values of a queue and handles them, one after the other, until the node stops. For more at the same time, call this
    /// method several times.
    ///
    /// It waits like [`next_value`](AppNode::next_value). A [shutdown](AppNode::wind_down) begins no further pop, delivers those
    /// that are under way, and waits for `handle`, by default for five seconds. So `handle` can still make calls, except those that
    /// take a lock or pop.
    ///
    /// **If the future is dropped, the value that it handles is lost.** Use [`consume_until`](AppNode::consume_until) to stop.
    ///
    /// ```
    /// # async fn example(node: hamok_app::AppNode) -> Result<(), hamok::Failure> {
    /// use hamok::{Map, Queue};
    ///
    /// const BILLS: Queue<u64> = Queue::new("bills");
    /// const BOOKED: Map<u64, ()> = Map::new("booked");
    ///
    /// node.consume(&BILLS, async |bill| node.retry(BOOKED.set(bill, ())).await.map(drop)).await
    /// # }
    /// ```
    ///
    /// # Errors
    /// The first error of `handle`, or a failure of `next_value`. The value is not pushed back.
    pub fn consume<'a, T, C: Codec<T>, F, E: From<Failure>, X>(
        &'a self,
        queue: &Queue<T, C>,
        handle: X,
    ) -> impl Future<Output = Result<(), E>> + use<'a, T, C, F, E, X>
    where
        X: FnMut(T) -> F,
        F: Future<Output = Result<(), E>>,
    {
        self.consume_until(queue, pending::<()>(), handle)
    }

    /// Like [`consume`](AppNode::consume), but also returns after `stop` has completed.
    ///
    /// It first handles the values that are popped already, and awaits its pop if one is under way. Without a majority, that pop
    /// waits, like [`retry`](AppNode::retry).
    ///
    /// # Errors
    /// Like `consume`.
    pub fn consume_until<'a, T, C: Codec<T>, F, E: From<Failure>, S, X>(
        &'a self,
        queue: &Queue<T, C>,
        stop: S,
        handle: X,
    ) -> impl Future<Output = Result<(), E>> + use<'a, T, C, F, E, S, X>
    where
        S: Future,
        X: FnMut(T) -> F,
        F: Future<Output = Result<(), E>>,
    {
        consumers::consume(self.shared(), queue.clone(), stop, handle)
    }
}

/// # Locks and jobs
impl AppNode {
    /// Requests a lock, and waits until this process holds it.
    ///
    /// `value` is visible to all nodes while the lock is held. If the future is dropped, the request
    /// is withdrawn.
    ///
    /// A task that already holds the lock waits forever. After three seconds, a warning names both
    /// places in the code.
    ///
    /// ```
    /// # async fn example(node: hamok_app::AppNode) -> Result<(), hamok::Failure> {
    /// use hamok::Lock;
    ///
    /// const NIGHTLY: Lock<String> = Lock::new("nightly report");
    ///
    /// let lock = node.lock(&NIGHTLY, "server 1").await?;
    /// for page in 0..100 {
    ///     let Some(fence) = lock.fence() else { break }; // another server may have the lock
    ///     println!("write page {page}, if the storage has not seen a fence after {fence}");
    /// }
    /// lock.release().await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the node is not a member or stops, or if the name belongs to another collection.
    #[track_caller]
    pub fn lock<T, C: Codec<T>, V>(
        &self,
        lock: &Lock<T, C>,
        value: V,
    ) -> impl Future<Output = Result<LockGuard, Failure>> + use<'_, T, C, V>
    where
        V: EncodeAs<T, C>,
    {
        let index = |request: LockRequest| Some(request.index());
        let guard = Wanted::new(lock.name()).acquire(&self.0, lock.acquire(value), index);
        async { Ok(guard.await?.expect("`acquire` always makes a request")) }
    }

    /// Takes a lock if it is free, and returns `None` otherwise. It waits for the group, but not for
    /// another holder.
    ///
    /// # Errors
    /// Like [`lock`](AppNode::lock).
    #[track_caller]
    pub fn try_lock<T, C: Codec<T>, V>(
        &self,
        lock: &Lock<T, C>,
        value: V,
    ) -> impl Future<Output = Result<Option<LockGuard>, Failure>> + use<'_, T, C, V>
    where
        V: EncodeAs<T, C>,
    {
        let index = |request: Option<LockRequest>| request.map(LockRequest::index);
        Wanted::new(lock.name()).acquire(&self.0, lock.try_acquire(value), index)
    }

    /// Executes jobs, one after the other, until the node stops. For more at the same time, call this
    /// method several times.
    ///
    /// If `execute` fails or panics, the job is tried again, at first after a second and later less
    /// often, until [no attempt is left](Jobs::with_max_attempts). If the process ends, another worker
    /// gets the job. If the future is dropped, the job returns to the queue and the attempt does not
    /// count.
    ///
    /// If the process cannot reach the group for too long, another worker may already have the job, and
    /// the future that `execute` returned is dropped.
    ///
    /// When the node shuts down, no new job begins. The shutdown waits for a running job, by default for five seconds
    /// (`shutdown_timeout` of the server). If the job is still running then, it returns to the queue at its timeout.
    ///
    /// A job costs one commit, since a worker claims its next job together with the completion of the last one. A worker
    /// that is stopping claims nothing. A client with limited rights waits for each completion before it claims, so its
    /// jobs cost two commits.
    ///
    /// A job may compute without awaiting, since the node extends its attempt; `stuck_after` of the server sets a limit.
    /// But the job then delays the other tasks of its thread. On tokio, use `spawn_blocking` for more than a few
    /// milliseconds. Such a computation continues if the future is dropped, possibly beside the next attempt. So stop its
    /// worker with [`work_until`](AppNode::work_until), and protect resources with the [fence](Job::fence).
    ///
    /// ```
    /// # async fn example(node: hamok_app::AppNode) -> Result<(), hamok::Failure> {
    /// use hamok::Jobs;
    ///
    /// const MAILS: Jobs<String> = Jobs::new("mails");
    ///
    /// async fn send(address: &str) -> std::io::Result<()> {
    ///     println!("to {address}");
    ///     Ok(())
    /// }
    ///
    /// node.retry(MAILS.push("ada@example.com")).await?;
    /// node.work(&MAILS, async |job| send(&job.value).await).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// Workers can share state. Let an ordinary closure return an `async move` block, which takes references or clones:
    ///
    /// ```
    /// # async fn example(node: hamok_app::AppNode) -> Result<(), hamok::Failure> {
    /// use std::sync::Mutex;
    ///
    /// use futures_util::future::try_join_all;
    /// use hamok::Jobs;
    ///
    /// const MAILS: Jobs<String> = Jobs::new("mails");
    ///
    /// let sent = &Mutex::new(Vec::new());
    /// let workers = (0..4).map(|worker| {
    ///     node.work(&MAILS, move |job| async move {
    ///         sent.lock().unwrap().push((worker, job.value));
    ///         Ok::<(), String>(())
    ///     })
    /// });
    /// try_join_all(workers).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the node is not a member, or if the name belongs to another collection.
    pub fn work<'a, T, C: Codec<T>, F, E: Display, X>(
        &'a self,
        jobs: &Jobs<T, C>,
        execute: X,
    ) -> impl Future<Output = Result<(), Failure>> + use<'a, T, C, F, E, X>
    where
        X: FnMut(Job<T>) -> F,
        F: Future<Output = Result<(), E>>,
    {
        self.work_until(jobs, pending::<()>(), execute)
    }

    /// Executes jobs like [`work`](AppNode::work). When `stop` completes, it finishes the current job
    /// and returns.
    ///
    /// `stop` is only polled between jobs. If the worker has already claimed its next job, it gives that job back, and
    /// the attempt does not count. It waits up to two seconds for that.
    ///
    /// # Errors
    /// Like `work`.
    pub fn work_until<'a, T, C: Codec<T>, F, E: Display, S, X>(
        &'a self,
        jobs: &Jobs<T, C>,
        stop: S,
        execute: X,
    ) -> impl Future<Output = Result<(), Failure>> + use<'a, T, C, F, E, S, X>
    where
        S: Future,
        X: FnMut(Job<T>) -> F,
        F: Future<Output = Result<(), E>>,
    {
        workers::work(self.shared(), jobs.clone(), None, stop, execute, workers::log_undecodable())
    }

    /// Returns whether a [worker](AppNode::work) of this process still has this attempt at a job.
    ///
    /// Check it after code that may have blocked the thread: the future of a lost job is only dropped
    /// when it yields.
    #[must_use]
    pub fn has_job(&self, receipt: hamok::results::JobReceipt) -> bool {
        workers::has_job(self.shared(), receipt)
    }
}

/// # Follow changes and events
impl AppNode {
    /// Returns the changes of a collection from now on.
    ///
    /// A node that restarts or joins first [replays](hamok::events::Event::ReplayStarted) earlier changes. The stream skips those,
    /// and returns one [`Missed::Restored`](crate::Missed::Restored) in their place, if there are any.
    pub fn changes<C: Observe>(&self, collection: &C) -> Changes<C> {
        Changes::new(collection.clone(), Arc::clone(self.shared()))
    }

    /// Like [`changes`](AppNode::changes), for a range of keys or for [one key](Map::only).
    ///
    /// # Errors
    /// If a bound or the key cannot be encoded.
    pub fn changes_in<K, V, C: Codec<K> + Codec<V>>(
        &self,
        range: &MapRange<K, V, C>,
    ) -> Result<Changes<Map<K, V, C>>, EncodeError> {
        Ok(Changes::of_keys(range.map().clone(), range.span()?, Arc::clone(self.shared())))
    }

    /// Returns the changes of a collection after a log index that the program has [stored](Changes::index), on
    /// this member or on another one.
    ///
    /// The member must [keep a history](hamok::Node::keep_history). If that does not reach back far enough, the
    /// first item is [`Missed::Forgotten`](crate::Missed::Forgotten). Then continue with
    /// [`catch_up`](Changes::catch_up). A client has no history.
    ///
    /// The history is not stored: after a restart, it begins at the member's snapshot. A server that serves no
    /// clients needs `Builder::history_bytes` to have one. The stream also gets what the node replays.
    pub fn changes_after<C: Observe>(
        &self,
        collection: &C,
        index: hamok::operating::Index,
    ) -> Changes<C> {
        self.changes(collection).after(index)
    }

    /// Returns the events that this node receives from an emitter from now on.
    ///
    /// The node receives those to which it subscribes with [`Emitter::subscribe`].
    pub fn emitted<E, M, C: Codec<E>>(
        &self,
        emitter: &Emitter<E, M, C>,
    ) -> EmittedEvents<Emitter<E, M, C>> {
        let feed = locked(&self.shared().streams).emissions(emitter.name());
        EmittedEvents::new(emitter.clone(), feed)
    }

    /// Returns what happens in the group from now on, such as a new leader. Changes of collections
    /// and emitted events have separate streams.
    ///
    /// A call right after the start of the node also gets the events since that start. Like [`changes`](AppNode::changes), it skips
    /// the messages of the replay.
    #[must_use]
    pub fn events(&self) -> Events {
        Events::new(locked(&self.shared().streams).events())
    }

    /// Returns the node's role, progress, load and counters, and its [problem](Status::problem).
    #[must_use]
    pub fn status(&self) -> Status {
        let mut status = self.shared().host.status();
        status.problem = status.problem.or_else(|| lack_of_room(self.shared()));
        locked(&self.shared().updates.warnings).add_to(&mut status);
        status
    }
}

/// # Tasks, time and random numbers
///
/// Use these in place of your runtime, so that the simulator can run your code, too.
impl AppNode {
    /// Starts a task, which gets a clone of this handle. Reports of the simulator show its name.
    ///
    /// The task runs on the tokio runtime that has started the node, or in the simulator. Without either, it gets
    /// a thread. It is dropped when the node stops. Until then, its handle keeps the node running.
    ///
    /// ```
    /// # fn example(node: &hamok_app::AppNode) {
    /// use std::time::Duration;
    ///
    /// node.spawn("report", async |node| {
    ///     loop {
    ///         node.sleep(Duration::from_millis(node.random(4_000..6_000))).await;
    ///         println!("running for {:?}", node.uptime());
    ///     }
    /// });
    /// # }
    /// ```
    pub fn spawn<F>(&self, name: &str, task: impl FnOnce(Self) -> F) -> Task<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let (result, run) = Task::of(task(self.clone()));
        let shared = Arc::clone(self.shared());
        let until_stopped = async move {
            unless(shared.holdings.process.wait_for(|process| process.is_stopped), run).await;
        };
        self.runtime().spawn(name, Box::pin(until_stopped));
        result
    }

    /// Returns a random number. In the simulator, it only depends on the seed. Do not use it for secrets.
    ///
    /// # Panics
    /// If the range is empty.
    #[must_use]
    #[track_caller]
    pub fn random(&self, range: Range<u64>) -> u64 {
        assert!(!range.is_empty(), "there is no number in {range:?}");
        range.start + self.runtime().random(range.end - range.start)
    }

    fn runtime(&self) -> &dyn Runtime {
        self.shared().host.runtime().unwrap_or(&Threads)
    }

    /// Returns the time since this node has started, on the clock that `sleep` and `timeout` use.
    ///
    /// Use it to measure durations. It begins at zero in each process, so do not store it or compare it with
    /// that of another node. For a deadline that all nodes share, use a [`Schedule`](hamok::Schedule).
    #[doc(alias = "now")]
    #[must_use]
    pub fn uptime(&self) -> Duration {
        self.shared().host.now().saturating_sub(self.shared().started)
    }

    /// Returns the date and time of this machine. Use it for timestamps that people read, in place of `SystemTime::now`.
    ///
    /// Machines disagree about the date, and it can jump in both directions. The [simulator](hamok::manual::testing#the-date)
    /// does both. So measure durations with [`uptime`](AppNode::uptime), order changes with a counter or a
    /// [fence](hamok::Fence), and let the group [end entries](hamok::Map::expires_after). hamok itself never reads the date.
    ///
    /// ```
    /// # async fn example(node: hamok_app::AppNode) -> Result<(), hamok::Failure> {
    /// use std::time::SystemTime;
    ///
    /// use hamok::Map;
    ///
    /// const LAST_SEEN: Map<String, SystemTime> = Map::new("last seen");
    ///
    /// node.retry(LAST_SEEN.set("ada", node.system_time())).await?;
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias = "date", alias = "now", alias = "timestamp")]
    #[expect(clippy::disallowed_types, reason = "only the application uses it")]
    #[must_use]
    pub fn system_time(&self) -> std::time::SystemTime {
        self.runtime().system_time()
    }

    /// Waits for this time on the clock of the node.
    pub async fn sleep(&self, time: Duration) {
        let _observed = Observed::begin(|| Activity::Sleep(time));
        self.shared().sleep(time).await;
    }

    /// Runs a future for at most this time on the clock of the node. Returns `None` if it was dropped.
    pub async fn timeout<T>(&self, time: Duration, future: impl Future<Output = T>) -> Option<T> {
        self.shared().timeout(time, future).await
    }

    /// Returns the number of ticks that take this time, for calls such as
    /// [`Schedule::after`](hamok::Schedule::after).
    #[must_use]
    pub fn ticks(&self, time: Duration) -> Ticks {
        self.shared().settings.ticks(time)
    }

    /// Reports that the application is not stuck. It only matters if the node has a limit, `stuck_after`.
    ///
    /// | the process gives up | if, for that time, |
    /// |---|---|
    /// | a job, as a failed attempt | its worker is not polled, for example because the job computes |
    /// | a lock | [`fence`](LockGuard::fence) is not called, and no task that can run awaits [`lost`](LockGuard::lost) |
    /// | its owned entries | none of this happens, nor a call, a read or `keep_alive` |
    ///
    /// A job that awaits something forever is not detected; limit it with [`timeout`](AppNode::timeout).
    /// An application that continues later can take jobs and locks again, and must write its entries again.
    pub fn keep_alive(&self) {
        self.shared().keep_alive();
    }

    /// Gives up what this process holds, before its node stops. `shutdown` and `leave` of `hamok-tokio`
    /// call this.
    ///
    /// 1. Guards and fences become invalid. The process takes no new jobs or locks, and begins no pop.
    /// 2. It waits up to `patience` for running jobs, and until other tasks drop their guards. A job that
    ///    returns an error meanwhile returns to its queue, and its attempt does not count. It also waits for the pops
    ///    that are under way, until they have made no progress for `patience`, or for two seconds if that is longer. It then
    ///    waits up to `patience` until [`consume`](AppNode::consume) has handled their values.
    /// 3. The group releases the locks, the owned entries and the subscriptions at once. A job that still runs and a guard
    ///    that another task still has are left to their timeout. [Leases](hamok::Leases) stay open.
    ///
    /// **Guards of the calling task are released after half a second**, even if they still exist. A guard
    /// belongs to the task that has last called `lock`, `fence` or `lost`; outside tokio, to that thread.
    /// So call `fence` after you move a guard to another task.
    ///
    /// A later call that pops waits, and other calls overtake it. It fails with `Stopped` when the node stops, and
    /// continues if the returned value is dropped first. In a task with a job or a guard, it fails at once.
    ///
    /// Step 3 waits up to two seconds for the group, and is not undone if the returned value is dropped. The process then gets
    /// [`OwnershipLost`](hamok::events::Event::OwnershipLost) for its entries, unless it has kept a lock or a job. Locks and claims without a guard or
    /// a worker are left to their timeout. A job that calls this method waits for itself, until `patience` has passed.
    pub async fn wind_down(&self, patience: Duration) -> WoundDown {
        shutdown::wind_down(self.shared(), patience, Ending::Stop).await
    }

    /// Like [`wind_down`](AppNode::wind_down), but keeps the subscriptions. Only for `hamok-server`.
    #[doc(hidden)]
    pub async fn wind_down_to_leave(&self, patience: Duration) -> WoundDown {
        shutdown::wind_down(self.shared(), patience, Ending::Removal).await
    }
}
