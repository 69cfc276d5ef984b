//! The part of an update that runs in the task of its caller: it waits in the line, and runs functions when they are due.

use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use futures_util::future::{Either, select};
use hamok::codecs::EncodeAs;
use hamok::internal::describe::UntypedCall;
use hamok::internal::update_parts::line::BATCH_TIME;
use hamok::internal::update_parts::{Batch, Subject};
use hamok::{Failure, NotExecuted, Transaction, Unknown, Updatable};

use super::committer::Committer;
use super::lines::{Ending, Function, Line, Proposal, Run};
use crate::node::AppNode;
use crate::shared::Shared;
use crate::support::observation::{Activity, Observed, Progress};
use crate::support::panics::shielded;
use crate::support::tasks::Runtime;
use crate::support::watch::{locked, yield_now};

/// A function with its types.
struct Typed<U, F, R, E> {
    /// The mutex only makes it `Sync`.
    function: Mutex<F>,
    /// An error is a panic of the function or of a codec.
    result: Mutex<Option<thread::Result<Updated<R, E>>>>,
    handle: PhantomData<fn() -> U>,
}

type Updated<R, E> = Result<Result<R, E>, Failure>;

/// # Change a value by your own rules
impl AppNode {
    /// Changes an entry of a map, or a record, with a function. Returns the result of that function.
    ///
    /// The function gets the current value, or `None` if there is none. It can change, create or remove it. If it returns
    /// `Ok`, the group stores the value, but only if no other call has changed it meanwhile. Otherwise the function **runs
    /// again, so it must have no side effects**. On a member, such a discarded run may get a value that was already outdated when
    /// the call began. So return an error for an unexpected `None`, and do not panic. The key of a [record](Updatable) is `()`.
    ///
    /// ```
    /// # async fn example(node: hamok_app::AppNode) -> Result<(), hamok::Failure> {
    /// use hamok::Map;
    ///
    /// const BIDS: Map<String, u64> = Map::new("highest bids");
    ///
    /// let bid = 120;
    /// let outcome = node.update(&BIDS, "vase", move |highest| match *highest {
    ///     Some(other) if other >= bid => Err(other),
    ///     _ => Ok(highest.replace(bid)),
    /// });
    /// if let Err(other) = outcome.await? {
    ///     println!("somebody has bid {other}");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Results
    /// - Each result is linearizable, also an error of the function. After an error, nothing is stored, emitted or renewed.
    /// - A change takes effect at most once. Like [`retry`](AppNode::retry), the call waits for the group without a limit of time,
    ///   unless it [stalls](#stalls).
    /// - An entry that the function changes gets the deadline or the owner of the handle, as with [`set`](hamok::Map::set). A plain handle
    ///   changes neither, and [`in_window`](hamok::Map::in_window) only gives a deadline to a new entry.
    /// - An entry that it leaves unchanged is not written, emits no event, and keeps its owner. A handle with a deadline must state whether it
    ///   [renews](hamok::Map::renews_unchanged) such an entry.
    /// - An update has its place in the [order of calls](hamok::manual::guarantees#order-of-calls) from its first poll on.
    /// - If the future is dropped before its change is sent, the update has no effect. Later it may still take effect. A commit that
    ///   waits for a connection is only withdrawn once all futures of its batch are dropped.
    ///
    /// # Many callers
    /// The process applies its waiting functions for one key in turn, and commits them together if their handles are equal. Such
    /// a *batch* emits one event. Each function decodes and encodes the whole value, and each commit contains it twice. The
    /// [limit of the state](hamok::operating::set_state_limit) applies to a commit as a whole, so it may admit an update that it would refuse alone.
    ///
    /// The functions of a batch run while one of its futures is polled, and never on the thread of the node. So a slow function
    /// delays that task, and the later updates of its key. A batch takes no further function after 250 ms.
    ///
    /// # Many processes
    /// A member or a trusted client tries three times, and then waits for its *turn*. While any process waits, all others take turns,
    /// too, with one batch each. So none starves, whatever its backlog, and with a round trip of up to about 2 s.
    ///
    /// - A turn lasts for at most 3 s, from the moment at which the process sees it until it sends its commit. A client must also read the value in that time.
    ///   If the value changes during a turn, the process also requests the lock of release 0.1.5, and then has another 3 s.
    /// - The others wait meanwhile: for one or two round trips of a member, and two or three of a client.
    /// - A silent process delays the others once, by an election timeout plus the time that its last batch has run. A client
    ///   uses the default election timeout. That time grows up to 3 s for a process that has just lost its place in the queue, or
    ///   has waited for more than four election timeouts.
    ///
    /// Turns do not help against plain writes, against the updates of limited clients, or if the function takes longer than a turn.
    /// A limited client gets no turn. An update that keeps losing for one of these reasons pauses for up to 3.2 s between its
    /// attempts. After two seconds, the process logs a warning, and its [status](AppNode::status) has the
    /// problem [`UpdateConflicts`](hamok::operating::ProblemKind::UpdateConflicts).
    /// [`Counters::update_conflicts`](hamok::operating::Counters::update_conflicts) counts all conflicts.
    ///
    /// # Stalls
    /// An update fails with [`UpdateStalled`](NotExecuted::UpdateStalled) once it has kept losing for a request timeout. So does one that has
    /// held up other calls for that long, for example because its future is not polled. The [handle](hamok::Map::with_timeout) can set another
    /// timeout. Neither the wait for a turn nor that for a commit counts, and the time begins again when an earlier update of the key ends.
    ///
    /// # Errors
    /// Like [`retry`](AppNode::retry). [`Failure::Unknown`] ends the whole batch. These failures have no effect:
    ///
    /// | failure | cause |
    /// |---|---|
    /// | [`Failure::View`] | The stored value cannot be decoded. |
    /// | [`Failure::Encode`] | The new value cannot be encoded, or its type could not read it. |
    /// | [`UnclearRenewal`](hamok::EncodeError::UnclearRenewal) | The handle sets a deadline, and lacks `renews_unchanged`. |
    /// | [`TooLarge`](NotExecuted::TooLarge) | The new value takes more than about half of a command, so it could not be updated again. |
    /// | [`Busy`](NotExecuted::Busy) | 16,384 updates wait for this key, or 65,536 in the process. |
    ///
    /// # Panics
    /// If the function panics. That panic continues in the task of this future, and the other updates are not affected.
    #[doc(alias = "compute", alias = "modify", alias = "fetch_update")]
    pub fn update<'a, U: Updatable, R: Send + 'static, E: Send + 'static, K, X>(
        &'a self,
        collection: &U,
        key: K,
        function: X,
    ) -> impl Future<Output = Result<Result<R, E>, Failure>> + use<'a, U, R, E, K, X>
    where
        K: EncodeAs<U::Key, U::Codec>,
        X: Fn(&mut Option<U::Value>) -> Result<R, E> + Send + 'static,
    {
        self.update_with(collection, key, move |value, _| function(value))
    }

    /// Like [`update`](AppNode::update), but the function can add calls and conditions, which are committed with its change.
    ///
    /// Each run of the function gets an empty [`Transaction`]. Only add to it, since the update commits it. If the function
    /// returns an error, none of its calls is made. Their results are not available, so they cannot include a `pop`. Later calls only wait for the
    /// updated key, and not for the keys of these calls.
    ///
    /// ```
    /// # async fn example(node: hamok_app::AppNode) -> Result<(), hamok::Failure> {
    /// use hamok::{Jobs, Map};
    ///
    /// const STOCK: Map<String, u64> = Map::new("stock");
    /// const PARCELS: Jobs<String> = Jobs::new("parcels");
    ///
    /// let sold = node.update_with(&STOCK, "tea", |stock, also| {
    ///     *stock = Some(stock.unwrap_or(0).checked_sub(1).ok_or("sold out")?);
    ///     also.add(PARCELS.push("tea for Ada"));
    ///     Ok::<(), &str>(())
    /// });
    /// println!("{:?}", sold.await?);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// An update with the result of a worker's job [waits for room](hamok::Service#results). Later updates of its key may overtake it.
    ///
    /// # Errors
    /// Like `update`. [`Failure::Condition`] if a condition does not hold. [`UpdatedKey`](hamok::EncodeError::UpdatedKey) if a call
    /// may write the updated key. A call that the group refuses only fails its own update.
    ///
    /// # Panics
    /// Like `update`.
    pub fn update_with<'a, U: Updatable, R: Send + 'static, E: Send + 'static, K, X>(
        &'a self,
        collection: &U,
        key: K,
        function: X,
    ) -> impl Future<Output = Result<Result<R, E>, Failure>> + use<'a, U, R, E, K, X>
    where
        K: EncodeAs<U::Key, U::Codec>,
        X: Fn(&mut Option<U::Value>, &mut Transaction) -> Result<R, E> + Send + 'static,
    {
        let subject = collection.subject(key);
        let typed = Arc::new(Typed {
            function: Mutex::new(function),
            result: Mutex::new(None),
            handle: PhantomData::<fn() -> U>,
        });

        async move {
            let shared = self.shared();
            let subject = Arc::new(subject?);
            let begun = shared.host.now();
            let observed = Observed::begin(|| Activity::Call(UntypedCall::of_update(&subject)));
            shared.keep_alive();

            let result = match end_of(shared, &subject, typed.clone()).await {
                Ending::Confirmed(outcome) => {
                    let result = locked(&typed.result).take().expect("the function has run");
                    let is_stored = matches!(result, Ok(Ok(Ok(_))));
                    observed.report(|| {
                        if is_stored { Progress::Replied(outcome) } else { Progress::Declined }
                    });
                    result.unwrap_or_else(|panic| resume_unwind(panic))
                }
                Ending::Failed(failure) | Ending::NoRoom(failure, _) => Err(failure),
            };

            if let Err(failure) = &result {
                observed.fail(failure);
            }
            shared.host.on_call(result.as_ref().err(), shared.host.now().saturating_sub(begun));
            result
        }
    }
}

/// While the result of a job waits for room, its update is outside the line. So it delays no other user.
async fn end_of(
    shared: &Arc<Shared>,
    subject: &Arc<Subject>,
    function: Arc<dyn Function>,
) -> Ending {
    let send = || wait_in_line(shared, subject, &function);
    let ending = send().await;

    if let Ending::NoRoom(_, result) = ending
        && let Some(attempt) = shared.jobs.answering(result.receipt)
    {
        let lacks_room = |ending: &Ending| matches!(ending, Ending::NoRoom(..));
        return Box::pin(attempt.send_with_room(shared, result, send, lacks_room)).await;
    }
    ending
}

async fn wait_in_line(
    shared: &Arc<Shared>,
    subject: &Arc<Subject>,
    function: &Arc<dyn Function>,
) -> Ending {
    let mut place = match shared.updates.join(subject, Arc::downgrade(function)) {
        Ok(place) => place,
        Err(reason) => return refused(reason).await,
    };
    if place.is_first {
        let committer = {
            let shared = Arc::clone(shared);
            let line = Arc::clone(&place.line);
            let subject = Arc::clone(subject);
            async move { Committer::new(shared, line, subject).run().await }
        };
        shared.spawn(committer);
    }

    loop {
        let is_due = shielded(place.line.is_due.listen());
        if let Ok(Some(ending)) = place.ending.try_recv() {
            return ending;
        }

        let run = place.line.queue.get().run.take();
        if let Some(run) = run {
            run_functions(shared, &place.line, run);
        }
        if let Either::Left((ending, _)) = select(&mut place.ending, is_due).await {
            return ending.unwrap_or(Ending::Failed(Failure::Unknown(Unknown::Stopped)));
        }
    }
}

async fn refused(reason: NotExecuted) -> Ending {
    yield_now().await;
    Ending::Failed(Failure::NotExecuted(reason))
}

fn run_functions(shared: &Shared, line: &Line, Run { batch, most_updates, done }: Run) {
    let mut functions = Vec::new();
    for (number, update) in
        line.queue.get().first_with(batch.subject(), &shared.updates.order).take(most_updates)
    {
        functions.extend(update.function.upgrade().map(|function| (*number, function)));
    }

    if shared.host.runtime().is_some_and(Runtime::repeats_updates) {
        propose(shared, batch.clone(), &functions);
    }
    // The committer no longer waits if the line has ended.
    drop(done.send(propose(shared, batch, &functions)));
}

fn propose(shared: &Shared, mut batch: Batch, functions: &[(u64, Arc<dyn Function>)]) -> Proposal {
    let end = shared.host.now() + Duration::from_millis(BATCH_TIME);
    let mut numbers = Vec::new();
    for (number, function) in functions {
        if !function.apply(&mut batch) {
            break;
        }
        numbers.push(*number);
        if shared.host.now() >= end {
            break;
        }
    }
    Proposal { batch, numbers }
}

impl<U: Updatable, F, R: Send, E: Send> Function for Typed<U, F, R, E>
where
    F: Fn(&mut Option<U::Value>, &mut Transaction) -> Result<R, E> + Send,
{
    fn apply(&self, batch: &mut Batch) -> bool {
        let function = locked(&self.function);
        let result = catch_unwind(AssertUnwindSafe(|| batch.apply::<U, R, E>(&*function)));

        let result = result.transpose();
        let is_added = result.is_some();
        *locked(&self.result) = result;
        is_added
    }
}
