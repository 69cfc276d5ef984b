//! What a server shares with its handles.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::Waker;
use std::time::Duration;

use event_listener::Event;
use futures_channel::oneshot;
use hamok::internal::SortedMap;
use hamok::operating::Status;
use hamok::views::NodeView;
use hamok::{Failure, NodeId};
use hamok_app::{AppNode, Platform, Runtime};

use crate::error::Error;
use crate::lobby::{LobbyError, LobbyPhase, LobbyStatus, RecoverError};
use crate::machine::io::{Command, LobbyCall};
use crate::machine::lobby::Press;
use crate::machine::survey_problem::SurveyProblem;

/// The platform of the node: that of the adapter, with the problems that the server has found.
pub(crate) struct Overview {
    platform: Arc<dyn Platform>,
    state: Mutex<State>,
    pub(crate) waker: Waker,
    pub(crate) stopping: Arc<Stopping>,
}

/// How the server stops. Its nodes share this, since a recovery may replace the node during a call that stops it.
#[derive(Default)]
pub(crate) struct Stopping {
    /// What a handle asks of the server.
    pub(crate) request: OnceLock<Stop>,
    result: Mutex<Option<Result<(), Error>>>,
    /// Notified when the result or a [`State::ending`] is set.
    pub(crate) ended: Event,
}

#[derive(Default)]
pub(crate) struct State {
    /// What the last survey has found.
    pub(crate) problem: SurveyProblem,
    /// The addresses of this server and the members.
    pub(crate) addresses: SortedMap<NodeId, String>,
    /// The addresses for an invitation.
    pub(crate) addresses_of_lobby: Vec<String>,
    pub(crate) lobby: LobbyStatus,
    pub(crate) gets_no_vote: bool,
    /// Set once a player was removed at its own request.
    pub(crate) hides_problem: bool,
    /// Whether the server has left its group, or its lobby has ended.
    pub(crate) has_left: bool,
    /// The calls on the lobby that the server has not taken yet.
    pub(crate) lobby_calls: Vec<(LobbyCall, LobbyCaller)>,
    /// The deadlines that calls of `quit` and `quit_now` have set since the last step.
    pub(crate) quits: Vec<Command>,
    /// The calls of `recover` and `switch_group` that wait for a decision. The last one counts.
    pub(crate) recoveries: Vec<(Press, oneshot::Sender<Recovered>)>,
    /// Whether a recovery has ended the node, and the server continues with another one.
    pub(crate) is_replaced: bool,
    /// That node, once it runs, until a call of `recover` takes it.
    pub(crate) successor: Option<Successor>,
    /// Whether such a call has taken it. The handles of this node then no longer stop the server.
    pub(crate) is_successor_taken: bool,
    pub(crate) ending: Option<Result<(), Error>>,
}

pub(crate) type LobbyCaller = oneshot::Sender<Result<(), LobbyError>>;

/// The node with which a server continues after a recovery.
#[derive(Clone)]
pub(crate) struct Successor {
    pub(crate) app: AppNode,
    pub(crate) overview: Arc<Overview>,
}

/// What a call of `recover` waits for.
pub(crate) type Recovered = Result<Arc<Replaced>, RecoverError>;

/// Ends the handles of a replaced node when it is dropped. So `stopped` never returns before `recover`.
pub(crate) struct Replaced(Arc<Overview>);

impl Drop for Replaced {
    fn drop(&mut self) {
        self.0.end(Ok(()));
    }
}

/// Why a server stops without a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    Requested,
    Left,
}

impl Stopping {
    /// Stores a request, unless there is an earlier one.
    pub(crate) fn ask(&self, reason: Stop) {
        self.request.get_or_init(|| reason);
    }

    /// Stores how the server has ended, unless that is known.
    pub(crate) fn end(&self, result: Result<(), Error>) {
        self.result.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(result);
        self.ended.notify(usize::MAX);
    }

    pub(crate) fn result(&self) -> Option<Result<(), Error>> {
        self.result.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Overview {
    pub(crate) fn new(platform: Arc<dyn Platform>, waker: Waker) -> Self {
        Self { platform, state: Mutex::default(), waker, stopping: Arc::default() }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Stores how the node has ended, unless that is known.
    pub(crate) fn end(&self, result: Result<(), Error>) {
        self.state().ending.get_or_insert(result);
        self.state().recoveries.clear();
        self.state().lobby_calls.clear();
        self.stopping.ended.notify(usize::MAX);
    }

    /// Records that a recovery replaces the node. Returns the overview for the next node.
    pub(crate) fn replace(&self) -> Self {
        self.state().is_replaced = true;
        self.state().lobby.phase = LobbyPhase::Replaced;
        // Another thread may have made them during this step.
        let late_calls = std::mem::take(&mut self.state().lobby_calls);
        drop(late_calls);

        let next = Self::new(Arc::clone(&self.platform), self.waker.clone());
        Self { stopping: Arc::clone(&self.stopping), ..next }
    }

    /// Offers the node that has replaced this one to the calls of `recover`.
    pub(crate) fn pass_on(self: Arc<Self>, successor: Successor) {
        self.state().successor = Some(successor);

        let calls = std::mem::take(&mut self.state().recoveries);
        let replaced = Arc::new(Replaced(self));
        for (_, call) in calls {
            // The caller may have stopped waiting.
            drop(call.send(Ok(Arc::clone(&replaced))));
        }
    }
}

impl Platform for Overview {
    fn now(&self) -> Duration {
        self.platform.now()
    }

    fn task(&self) -> Option<u64> {
        self.platform.task()
    }

    fn runtime(&self) -> Option<&dyn Runtime> {
        self.platform.runtime()
    }

    fn complete_status(&self, status: &mut Status) {
        let state = self.state();
        state.problem.complete(status);
        if state.hides_problem {
            status.problem = None;
        }
        drop(state);

        self.platform.complete_status(status);
    }

    fn gets_no_vote(&self) -> bool {
        self.state().gets_no_vote
    }

    fn await_readers(&self, view: &NodeView) {
        self.platform.await_readers(view);
    }

    fn on_call(&self, failure: Option<&Failure>, duration: Duration) {
        self.platform.on_call(failure, duration);
    }

    fn on_unused(&self) {
        if !self.state().is_replaced {
            self.platform.on_unused();
        }
    }
}
