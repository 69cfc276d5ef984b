//! The handle of a running node.

use std::fmt::Display;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use hamok::{
    Call, Codec, Collection, Emitter, EncodeAs, Failure, Fence, Jobs, Lock, LockRequest,
    MemberRole, Membership, NodeId, NotExecuted, Role, RunningNode, Status, Ticks, Unknown, leave,
    ready, transfer_leadership,
};
use tokio::sync::{oneshot, watch};
use tokio::time::{sleep, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::builder::Builder;
use crate::calls::Retries;
use crate::changes::{Changes, EmittedEvents, Events, Observe};
use crate::clock::Deadline;
use crate::driver::{Ending, Message};
use crate::error::StopError;
use crate::locks::{self, LockGuard};
use crate::measure;
use crate::network::Context;
use crate::problems::obstacle;
use crate::replica::Shared;
use crate::workers::{self, Job};

/// A running member of a cluster.
///
/// ```no_run
/// use hamok_tokio::Map;
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Serialize, Deserialize)]
/// struct Player {
///     level: u32,
/// }
///
/// const ONLINE: Map<String, Player> = Map::new("online");
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let node = hamok_tokio::Node::builder("127.0.0.1:7401")
///     .seeds(["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"])
///     .data_dir("/var/lib/lobby")
///     .start()
///     .await?;
/// node.ready().await?;
///
/// let player = Player { level: 7 };
/// node.call(ONLINE.insert("ada", &player)).await?;
/// let ada = node.read(|view| view.map(&ONLINE).get("ada"))?;
/// let mut changes = node.changes(&ONLINE);
/// # drop((ada, changes));
/// # Ok(())
/// # }
/// ```
///
/// Cloning is cheap, and all clones are handles of the same node. It stops when
/// [`shutdown`](Node::shutdown) is called or the last handle is dropped.
#[derive(Clone, Debug)]
pub struct Node(Arc<Handle>);

#[derive(Debug)]
struct Handle {
    shared: Arc<Shared>,
    context: Arc<Context>,
    tick: Duration,
    ending: watch::Receiver<Ending>,
    retries: Retries,
    stop: CancellationToken,
    _stop_on_drop: DropGuard,
}

/// A member of the group. Returned by [`Node::members`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Member {
    /// The id of the node.
    pub id: NodeId,
    /// The address at which the other members reach it. `None` if this node does
    /// not know it yet.
    pub address: Option<String>,
    /// Whether it votes in elections.
    pub role: MemberRole,
    /// Whether it is the leader, as far as this node knows.
    pub is_leader: bool,
}

impl RunningNode for Node {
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
        sleep(duration).await;
    }
}

/// The time before [`Node::ready`] asks again.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// The time after which it looks for a problem.
const PROBLEM_INTERVAL: Duration = Duration::from_millis(250);

impl Node {
    /// Configures a node. `address` is where the other nodes reach it, such as `10.0.0.1:7401` or
    /// `lobby-1.example.com:7401`.
    pub fn builder(address: impl Into<String>) -> Builder {
        Builder::new(address.into())
    }

    pub(crate) fn new(
        shared: Arc<Shared>,
        context: Arc<Context>,
        tick: Duration,
        stop: CancellationToken,
        ending: watch::Receiver<Ending>,
    ) -> Self {
        let _stop_on_drop = stop.clone().drop_guard();
        let retries = Retries::default();
        Self(Arc::new(Handle { shared, context, tick, ending, retries, stop, _stop_on_drop }))
    }

    /// Waits until the node is a member of the group, has its data, and votes.
    ///
    /// Local reads then see at least everything that was committed when this method was called.
    /// Another node may then restart.
    ///
    /// # Errors
    /// If the node has stopped or was removed from the group. [`Failure::Problem`] if waiting cannot
    /// help, for example because a majority has lost its data; the node then keeps running. While
    /// waiting can help, [`Status::problem`] contains what the node waits for.
    pub async fn ready(&self) -> Result<(), Failure> {
        let mut ready = pin!(self.become_ready());
        loop {
            if let Ok(result) = timeout(PROBLEM_INTERVAL, &mut ready).await {
                return result;
            }
            if let Some(problem) = obstacle(self.status()) {
                return Err(Failure::Problem(Box::new(problem)));
            }
        }
    }

    async fn become_ready(&self) -> Result<(), Failure> {
        loop {
            match self.call(ready()).await {
                Err(Failure::NotExecuted(
                    NotExecuted::NoGroup
                    | NotExecuted::NoLeader
                    | NotExecuted::TimedOut
                    | NotExecuted::Busy
                    | NotExecuted::DiskStalled,
                )) if !self.is_removed() => sleep(RETRY_DELAY).await,
                // A node that has lost its data does not vote until the group has replaced it.
                Ok(()) if self.will_vote() => sleep(RETRY_DELAY).await,
                result => return result,
            }
        }
    }

    /// Makes a call and returns its result.
    ///
    /// If the future is dropped, the call may still take effect, but never more than once.
    ///
    /// # Errors
    /// See [`Failure`]. [`Failure::NotExecuted`] means that the call has not run and never will.
    /// After [`Failure::Unknown`], it may have run or may still run; [`retry`](Node::retry) avoids
    /// that.
    pub async fn call<R>(&self, call: Call<R>) -> Result<R, Failure> {
        let begun = Instant::now();
        let result = self.call_unmeasured(call).await;
        measure::call(&result, begun.elapsed());
        result
    }

    async fn call_unmeasured<R>(&self, call: Call<R>) -> Result<R, Failure> {
        let (request, ticket) = call.into_parts()?;
        let (reply_to, reply) = oneshot::channel();
        if self.0.context.driver.send(Message::Request(request, reply_to)).await.is_err() {
            return Err(Failure::NotExecuted(NotExecuted::Stopped));
        }
        match reply.await {
            Ok(Ok(reply)) => match ticket.redeem(reply) {
                Err(Failure::NotExecuted(NotExecuted::NoLeader | NotExecuted::TimedOut))
                    if self.is_removed() =>
                {
                    Err(Failure::NotExecuted(NotExecuted::Removed))
                }
                result => result,
            },
            Ok(Err(reason)) => Err(Failure::NotExecuted(reason)),
            Err(_) => Err(Failure::Unknown(Unknown::Stopped)),
        }
    }

    /// Makes a call, and repeats it until its outcome is known. It takes effect at most once.
    ///
    /// There is no limit of time; use `tokio::time::timeout` to set one. If the future is dropped,
    /// the call may still take effect, but never more than once.
    ///
    /// The attempts belong to a [session](hamok::open_session) of this node. Only events that are
    /// published with an [`Emitter`] are not part of it, and may be delivered more than once.
    ///
    /// # Errors
    /// See [`Failure`]. [`Failure::Unknown`] is only returned if the node stops, or if the group no
    /// longer has the result or the session.
    pub async fn retry<R>(&self, call: Call<R>) -> Result<R, Failure> {
        self.0.retries.run(self, &call).await
    }

    /// Reads the state that this node has applied, which may lag behind the group.
    ///
    /// For a linearizable read, make a call such as [`Map::read`](hamok::Map::read), or make the
    /// call [`sync`](hamok::sync) first.
    ///
    /// The node waits while `read` runs, so it must be short. It must not use this handle.
    ///
    /// ```
    /// # fn example(node: hamok_tokio::Node) -> Result<(), hamok_tokio::ViewError> {
    /// use hamok_tokio::{Map, Queue};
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
        read(self.0.shared.lock().view())
    }

    /// Requests a lock, and waits until this process holds it.
    ///
    /// `value` is visible to all nodes while the lock is held. If the future is dropped, the request
    /// is withdrawn.
    ///
    /// ```
    /// # async fn example(node: hamok_tokio::Node) -> Result<(), hamok_tokio::Failure> {
    /// use hamok_tokio::Lock;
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
    /// If the node is not a member or has stopped, or if the name belongs to another collection.
    pub fn lock<T, C: Codec<T>>(
        &self,
        lock: &Lock<T, C>,
        value: impl EncodeAs<T, C>,
    ) -> impl Future<Output = Result<LockGuard, Failure>> + '_ {
        let untyped = Lock::named(lock.name().to_owned()).expect("the name has the right length");
        locks::lock(self, untyped, lock.acquire(value))
    }

    /// Executes jobs, one after the other, until the node stops. For more at the same time, call this
    /// method several times.
    ///
    /// If `execute` returns an error, the job is tried again, at first after a second and later less
    /// often, until [no attempt is left](Jobs::with_max_attempts). If the process ends, another worker
    /// gets the job. If the future is dropped, the job returns to the queue and the attempt does not
    /// count.
    ///
    /// If the process cannot reach the group for too long, another worker may already have the job, and
    /// the future that `execute` returned is dropped.
    ///
    /// ```
    /// # async fn example(node: hamok_tokio::Node) -> Result<(), hamok_tokio::Failure> {
    /// use hamok_tokio::Jobs;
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
    /// # Errors
    /// If the node is not a member, or if the name belongs to another collection.
    // Not an `async fn`, whose future would borrow `jobs`: `&CONSTANT` is a temporary, which `select!` drops.
    pub fn work<'a, T: 'a, C: Codec<T> + 'a, F, E: Display + 'a>(
        &'a self,
        jobs: &Jobs<T, C>,
        execute: impl FnMut(Job<T>) -> F + 'a,
    ) -> impl Future<Output = Result<(), Failure>> + 'a
    where
        F: Future<Output = Result<(), E>> + 'a,
    {
        workers::work(self, jobs.clone(), execute)
    }

    /// Returns the changes of a collection from now on.
    ///
    /// Call it after [`ready`](Node::ready): a node that restarts applies its latest entries again,
    /// and reports their changes again.
    pub fn changes<C: Observe>(&self, collection: &C) -> Changes<C> {
        let feed = self.0.shared.lock().subscribers.changes(collection.name());
        Changes::new(collection.clone(), feed, Arc::clone(&self.0.shared))
    }

    /// Returns the events that this node receives from an emitter from now on.
    ///
    /// The node receives those to which it subscribes with [`Emitter::subscribe`].
    pub fn emitted<E, M, C: Codec<E>>(
        &self,
        emitter: &Emitter<E, M, C>,
    ) -> EmittedEvents<Emitter<E, M, C>> {
        let feed = self.0.shared.lock().subscribers.emissions(hamok::Collection::name(emitter));
        EmittedEvents::new(emitter.clone(), feed)
    }

    /// Returns what happens in the group from now on, such as a new leader. Changes of collections
    /// and emitted events have streams of their own.
    #[must_use]
    pub fn events(&self) -> Events {
        Events::new(self.0.shared.lock().subscribers.events())
    }

    /// Returns the fence of a lock if this process holds it by this request, and until when it is
    /// valid without further messages. Unlike a view of the core node, this counts the time that has
    /// passed since its last step.
    pub(crate) fn fence(&self, lock: &Lock<()>, request: LockRequest) -> Option<(Fence, Deadline)> {
        let replica = self.0.shared.lock();
        let until = replica.locks_until;
        let fence = replica.node.lock(lock).fence(request)?;
        (!until.has_passed()).then_some((fence, until))
    }

    /// Waits until the group may have given what this process owns to others.
    pub(crate) async fn ownership_lost(&self) {
        loop {
            let until = self.0.shared.lock().locks_until;
            if until.has_passed() {
                return;
            }
            until.passed().await;
        }
    }

    /// Whether the group is about to make the node a voter.
    fn will_vote(&self) -> bool {
        let Status { configuration, identity, .. } = self.status();
        configuration.member(identity.peer).is_some_and(|member| {
            matches!(member.role, MemberRole::Incoming | MemberRole::Learner { promote: true, .. })
        })
    }

    /// Whether the node was removed from the group. Its calls then fail, and its data no longer
    /// changes.
    pub(crate) fn is_removed(&self) -> bool {
        self.status().membership == Membership::Removed
    }

    /// Returns the time that this number of ticks takes.
    pub(crate) fn duration(&self, ticks: Ticks) -> Duration {
        self.0.tick.saturating_mul(u32::try_from(ticks.get()).unwrap_or(u32::MAX))
    }

    /// Returns the number of ticks that take this time, for calls such as
    /// [`Schedule::after`](hamok::Schedule::after).
    #[must_use]
    pub fn ticks(&self, time: Duration) -> Ticks {
        let ticks = time.as_nanos() / self.0.tick.as_nanos();
        Ticks::new(u64::try_from(ticks).unwrap_or(u64::MAX))
    }

    /// Returns the node's role, progress, load and counters, and its [problem](Status::problem).
    #[must_use]
    pub fn status(&self) -> Status {
        let status = self.0.shared.lock().node.status();
        self.0.context.with_problem(status)
    }

    /// Returns the members of the group, ordered by id.
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        let status = self.status();
        let addresses = self.0.context.addresses();
        let members = status.configuration.members().map(|(peer, member)| Member {
            id: peer.id,
            address: if peer.id == status.identity.peer.id {
                Some(self.0.context.address.clone())
            } else {
                addresses.get(peer.id).map(ToOwned::to_owned)
            },
            role: member.role,
            is_leader: status.leader == Some(peer.id),
        });
        members.collect()
    }

    /// Waits until the node has stopped.
    ///
    /// # Errors
    /// If it stopped because of a failure, such as a full disk. The process should then exit, so
    /// that its supervisor starts it again.
    pub async fn stopped(&self) -> Result<(), StopError> {
        let mut ending = self.0.ending.clone();
        let ending = ending.wait_for(Option::is_some).await;
        // The sender is only dropped early if the runtime shuts down.
        ending.map_or(Ok(()), |ending| ending.clone().unwrap_or(Ok(())))
    }

    /// Stops the node. It remains a member and can be started again. Without a disk, it remains one
    /// until another server takes its [seat](crate::identity).
    ///
    /// A leader first transfers its leadership, so that the group continues without an election
    /// timeout. Pending calls fail.
    ///
    /// # Errors
    /// If the node had already stopped because of a failure, or the disk does not respond for five
    /// seconds.
    pub async fn shutdown(&self) -> Result<(), StopError> {
        if self.status().role == Role::Leader {
            // Without another voter that has caught up, the group needs an election later.
            let _ = self.call(transfer_leadership(None)).await;
        }
        self.0.stop.cancel();
        self.stopped().await
    }

    /// Removes the node from the group and stops it.
    ///
    /// If it is started again, it joins as a new member through its [seeds](Builder::seeds). Its
    /// former log is kept as `log.left`.
    ///
    /// # Errors
    /// If the node could not be removed, for example because the remaining voters have no
    /// majority. It then continues to run, and may call this method again.
    pub async fn leave(&self) -> Result<(), Failure> {
        self.call(leave()).await?;
        self.0.context.has_left.store(true, Ordering::Relaxed);
        self.0.stop.cancel();
        // A failure no longer matters to the group.
        let _ = self.stopped().await;
        Ok(())
    }
}
