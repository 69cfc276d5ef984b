//! Calls that are retried until their outcome is known.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hamok::{Call, Failure, NotExecuted, Refusal, Sequence, SessionId, Unknown, open_session};
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep};

use crate::network::Backoff;
use crate::node::Node;

/// The session in which a node retries calls. It is opened by the first of them.
#[derive(Debug, Default)]
pub(crate) struct Retries {
    session: Mutex<Option<Opening>>,
}

/// The result of an attempt to open a session, or `None` until it is known. Concurrent calls share
/// the attempt, since a group drops other sessions if there are too many.
type Opening = watch::Receiver<Option<Result<Arc<Session>, Failure>>>;

#[derive(Debug)]
struct Session {
    id: SessionId,
    numbers: Mutex<Numbers>,
}

/// The sequence numbers of a session.
#[derive(Debug)]
struct Numbers {
    last: u64,
    /// The numbers of calls whose results are still needed.
    pending: BTreeSet<u64>,
    /// The time of the last attempt.
    last_used: Instant,
    /// Whether the group has dropped the session, or does not accept its next number.
    is_unusable: bool,
}

/// The number of a call. Its result is no longer needed when this value is dropped.
struct Ticket {
    session: Arc<Session>,
    number: u64,
}

/// What to do after an attempt.
enum Next<R> {
    Return(Result<R, Failure>),
    Retry,
    /// The session cannot be used, and the call had no effect.
    ChangeSession,
}

const MAX_DELAY: Duration = Duration::from_secs(1);
/// A session is not used again after this time, because the group may have dropped it.
const MAX_IDLE: Duration = Duration::from_secs(10);

/// Runs a future to its end, even if the caller does not wait for it. The result is then dropped.
pub(crate) async fn completed<T: Send + 'static>(
    future: impl Future<Output = Result<T, Failure>> + Send + 'static,
) -> Result<T, Failure> {
    let (result, received) = oneshot::channel();
    tokio::spawn(async move { drop(result.send(future.await)) });
    received.await.unwrap_or(Err(Failure::Unknown(Unknown::Stopped)))
}

impl Retries {
    /// Makes a call until its outcome is known. See [`Node::retry`].
    pub(crate) async fn run<R>(&self, node: &Node, call: &Call<R>) -> Result<R, Failure> {
        let mut backoff = Backoff::new(MAX_DELAY);
        loop {
            let ticket = Ticket::new(self.session(node, &mut backoff).await?);
            let mut may_have_run = false;
            loop {
                match next(node, node.call(ticket.place(call)).await, &mut may_have_run) {
                    Next::Return(result) => {
                        // The call may have run before the group dropped the session. So it must
                        // not be repeated in another one.
                        if let Err(Failure::Unknown(Unknown::SessionExpired)) = result {
                            ticket.session.numbers().is_unusable = true;
                        }
                        return result;
                    }
                    Next::Retry => sleep(backoff.next()).await,
                    Next::ChangeSession => break,
                }
            }
            ticket.session.numbers().is_unusable = true;
        }
    }

    async fn session(&self, node: &Node, backoff: &mut Backoff) -> Result<Arc<Session>, Failure> {
        loop {
            let mut opening = self.opening(node);
            let opened =
                opening.wait_for(Option::is_some).await.ok().and_then(|opened| opened.clone());
            let opened = opened.unwrap_or(Err(Failure::NotExecuted(NotExecuted::TimedOut)));
            // An open session that is not used expires, so this may be repeated.
            match next(node, opened, &mut false) {
                Next::Return(result) => return result,
                Next::Retry | Next::ChangeSession => sleep(backoff.next()).await,
            }
        }
    }

    /// Returns the current session, or begins to open one.
    fn opening(&self, node: &Node) -> Opening {
        let mut current = self.session.lock().unwrap_or_else(PoisonError::into_inner);
        let is_usable = |opening: &&Opening| match &*opening.borrow() {
            Some(Ok(session)) => session.is_usable(),
            Some(Err(_)) => false,
            // Otherwise its task was cancelled, together with the runtime of the caller.
            None => opening.has_changed().is_ok(),
        };
        if let Some(opening) = current.as_ref().filter(is_usable) {
            return opening.clone();
        }
        let (result, opening) = watch::channel(None);
        let node = node.clone();
        // In a task, since others wait for it even if the future of this call is dropped.
        tokio::spawn(async move {
            let session = node.call(open_session()).await.map(Session::new);
            result.send_replace(Some(session.map(Arc::new)));
        });
        current.insert(opening).clone()
    }
}

impl Session {
    fn new(id: SessionId) -> Self {
        let (pending, last_used) = (BTreeSet::new(), Instant::now());
        let numbers = Numbers { last: 0, pending, last_used, is_unusable: false };
        Self { id, numbers: Mutex::new(numbers) }
    }

    fn is_usable(&self) -> bool {
        let numbers = self.numbers();
        !numbers.is_unusable && numbers.last_used.elapsed() < MAX_IDLE
    }

    fn numbers(&self) -> MutexGuard<'_, Numbers> {
        self.numbers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Ticket {
    fn new(session: Arc<Session>) -> Self {
        let mut numbers = session.numbers();
        numbers.last += 1;
        let number = numbers.last;
        numbers.pending.insert(number);
        drop(numbers);
        Self { session, number }
    }

    /// Returns the next attempt of the call.
    fn place<R>(&self, call: &Call<R>) -> Call<R> {
        let mut numbers = self.session.numbers();
        numbers.last_used = Instant::now();
        let lowest = numbers.pending.first().copied().unwrap_or(self.number);
        drop(numbers);
        let [number, lowest] = [self.number, lowest].map(Sequence::new);
        call.clone().in_session(self.session.id, number, lowest)
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.session.numbers().pending.remove(&self.number);
    }
}

/// Decides how to continue after an attempt. `may_have_run` is whether the call may have taken
/// effect in an attempt so far.
fn next<R>(node: &Node, result: Result<R, Failure>, may_have_run: &mut bool) -> Next<R> {
    match result {
        Err(Failure::Unknown(Unknown::TimedOut)) => {
            *may_have_run = true;
            Next::Retry
        }
        Err(Failure::NotExecuted(
            NotExecuted::NoGroup
            | NotExecuted::NoLeader
            | NotExecuted::TimedOut
            | NotExecuted::Busy
            | NotExecuted::DiskStalled
            | NotExecuted::StoreUnavailable,
        )) if !node.is_removed() => Next::Retry,
        // Later attempts will not be executed, but an earlier one may have been.
        Err(Failure::NotExecuted(_)) if *may_have_run => {
            Next::Return(Err(Failure::Unknown(Unknown::TimedOut)))
        }
        // Too many later calls have completed. The number was never in the window.
        Err(Failure::Refused(Refusal::OutsideWindow { .. })) => Next::ChangeSession,
        result => Next::Return(result),
    }
}
