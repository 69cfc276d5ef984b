//! The handle of a simulated node, and the futures that it returns.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use hamok::{
    Call, Failure, Node, NodeId, NotExecuted, Reply, Request, RunningNode, Sequence, Unknown,
    open_session, ready,
};

/// A simulated node, as the async functions of an application use it. See
/// [`Servers`](super::Servers).
#[derive(Clone)]
pub struct SimulatedNode {
    id: NodeId,
    process: Arc<Mutex<Process>>,
}

/// What the functions of one process run share with the simulator.
#[derive(Default)]
struct Process {
    /// The node, while the functions run.
    node: Option<Node>,
    last_token: u64,
    /// What the functions have begun since they were last interrupted.
    actions: Vec<(u64, Action)>,
    waits: BTreeMap<u64, Wait>,
}

/// Something that ends later.
#[derive(Debug)]
pub(super) enum Action {
    Request(Request),
    Sleep(Duration),
    /// Nothing waits for it.
    Note(String),
}

/// A future that waits for an action.
#[derive(Default)]
struct Wait {
    ended: Option<Ended>,
    waker: Option<Waker>,
}

/// The end of an action, with the reply to a request unless it was lost.
struct Ended(Option<Reply>);

impl SimulatedNode {
    /// Returns a handle for a process run. Its tokens begin after `last_token`.
    pub(super) fn new(id: NodeId, last_token: u64) -> Self {
        let process = Process { last_token, ..Process::default() };
        Self { id, process: Arc::new(Mutex::new(process)) }
    }

    /// Returns the id of the node.
    #[must_use]
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// Adds a line to what the [picture](crate::reports::Picture) shows of the node.
    pub fn note(&self, text: impl Into<String>) {
        self.process().actions.push((0, Action::Note(text.into())));
    }

    /// Waits until the node is a member of the group and has its data.
    pub(super) async fn ready(&self) {
        while self.call(ready()).await.is_err() {
            self.sleep(RETRY_DELAY).await;
        }
    }

    /// Lends the node to the functions, or takes it back.
    pub(super) fn exchange(&self, node: Option<Node>) -> Option<Node> {
        std::mem::replace(&mut self.process().node, node)
    }

    pub(super) fn take_actions(&self) -> Vec<(u64, Action)> {
        std::mem::take(&mut self.process().actions)
    }

    /// Ends an action, and wakes the future that waits for it.
    pub(super) fn end(&self, token: u64, reply: Option<Reply>) {
        let mut process = self.process();
        let Some(wait) = process.waits.get_mut(&token) else { return };
        wait.ended = Some(Ended(reply));
        let waker = wait.waker.take();
        drop(process);
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    fn begin(&self, action: Action) -> Running {
        let mut process = self.process();
        process.last_token += 1;
        let token = process.last_token;
        process.actions.push((token, action));
        process.waits.insert(token, Wait::default());
        Running { node: self.clone(), token }
    }

    fn process(&self) -> MutexGuard<'_, Process> {
        self.process.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RunningNode for SimulatedNode {
    async fn call<R: Send>(&self, call: Call<R>) -> Result<R, Failure> {
        let (request, ticket) = call.into_parts()?;
        match self.begin(Action::Request(request)).await {
            Some(reply) => ticket.redeem(reply),
            None => Err(Failure::Unknown(Unknown::TimedOut)),
        }
    }

    async fn retry<R: Send>(&self, call: Call<R>) -> Result<R, Failure> {
        // With a session for each call, its only sequence number is never discarded.
        let session = loop {
            match self.call(open_session()).await {
                Err(failure) if is_temporary(&failure) => self.sleep(RETRY_DELAY).await,
                result => break result?,
            }
        };
        let call = call.in_session(session, Sequence::new(1), Sequence::new(1));
        let mut may_have_run = false;
        loop {
            let result = self.call(call.clone()).await;
            match &result {
                Err(failure) if is_temporary(failure) => {
                    may_have_run |= matches!(failure, Failure::Unknown(_));
                }
                Err(Failure::NotExecuted(_)) if may_have_run => {
                    return Err(Failure::Unknown(Unknown::TimedOut));
                }
                Ok(_) | Err(_) => return result,
            }
            self.sleep(RETRY_DELAY).await;
        }
    }

    fn read<R>(&self, read: impl FnOnce(&Node) -> R) -> R {
        let node = self.exchange(None).expect("a function of this node runs, and no other read");
        let result = read(&node);
        self.exchange(Some(node));
        result
    }

    async fn sleep(&self, duration: Duration) {
        self.begin(Action::Sleep(duration)).await;
    }
}

/// Returns whether another attempt may succeed.
fn is_temporary(failure: &Failure) -> bool {
    matches!(
        failure,
        Failure::Unknown(Unknown::TimedOut)
            | Failure::NotExecuted(
                NotExecuted::NoGroup
                    | NotExecuted::NoLeader
                    | NotExecuted::TimedOut
                    | NotExecuted::Busy
                    | NotExecuted::StoreUnavailable
                    | NotExecuted::DiskStalled
            )
    )
}

/// Waits for the end of an action.
struct Running {
    node: SimulatedNode,
    token: u64,
}

impl Future for Running {
    type Output = Option<Reply>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let mut process = self.node.process();
        let wait = process.waits.get_mut(&self.token).expect("it exists as long as the future");
        if let Some(Ended(reply)) = wait.ended.take() {
            return Poll::Ready(reply);
        }
        wait.waker = Some(context.waker().clone());
        Poll::Pending
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.node.process().waits.remove(&self.token);
    }
}

impl fmt::Debug for SimulatedNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SimulatedNode").field(&self.id).finish()
    }
}

/// The time before another attempt.
const RETRY_DELAY: Duration = Duration::from_millis(100);
