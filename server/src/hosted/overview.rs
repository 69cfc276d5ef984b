//! What a server shares with its handles.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Waker;
use std::time::Duration;

use event_listener::Event;
use futures_channel::oneshot;
use hamok::{Failure, NodeId, NodeView, Problem, ProblemKind, Status};
use hamok_app::{AppNode, Platform};

use crate::error::Error;
use crate::lobby::RecoverError;

/// The platform of the node: that of the adapter, with the problems that the server has found.
pub(crate) struct Overview {
    platform: Arc<dyn Platform>,
    state: Mutex<State>,
    pub(crate) waker: Waker,
    /// Notified when [`State::ending`] is set.
    pub(crate) ended: Event,
}

#[derive(Default)]
pub(crate) struct State {
    /// What the last survey has found.
    problem: Option<Problem>,
    /// The addresses of this server and the members.
    pub(crate) addresses: BTreeMap<NodeId, String>,
    /// What a handle asks of the server.
    pub(crate) request: Option<Stop>,
    /// The calls of `recover` that wait for a decision.
    pub(crate) recoveries: Vec<Recovering>,
    /// Whether a recovery has ended the node, and the server continues with another one.
    pub(crate) is_replaced: bool,
    /// That node, once it runs, until a call of `recover` takes it.
    pub(crate) successor: Option<(AppNode, Arc<Overview>)>,
    pub(crate) ending: Option<Result<(), Error>>,
}

/// A call of `recover`.
pub(crate) type Recovering = oneshot::Sender<Result<Arc<Replaced>, RecoverError>>;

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

impl Overview {
    pub(crate) fn new(platform: Arc<dyn Platform>, waker: Waker) -> Self {
        Self { platform, state: Mutex::default(), waker, ended: Event::new() }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_problem(&self, problem: Option<Problem>) {
        self.state().problem = problem;
    }

    /// Forgets a problem that is over once the node has had a leader.
    pub(crate) fn on_leader(&self) {
        self.state().problem.take_if(|problem| ends_with_leader(problem));
    }

    /// Adds the problem that the last survey has found to the status of the node.
    pub(crate) fn complete(&self, status: &mut Status) {
        let lasts = |it: &Problem| {
            status.leader.is_none()
                || !ends_with_leader(it)
                || !status.ready && it.kind() == ProblemKind::Waiting
        };
        let found = self.state().problem.clone().filter(lasts);
        status.problem = most_useful(status.problem.take(), found);
    }

    /// Stores how the server has ended, unless that is known.
    pub(crate) fn end(&self, result: Result<(), Error>) {
        self.state().ending.get_or_insert(result);
        self.state().recoveries.clear();
        self.ended.notify(usize::MAX);
    }

    /// Records that a recovery replaces the node. Returns the overview for the next node.
    pub(crate) fn replace(&self) -> Self {
        self.state().is_replaced = true;
        Self::new(Arc::clone(&self.platform), self.waker.clone())
    }

    /// Offers the node that has replaced this one to the calls of `recover`.
    pub(crate) fn pass_on(self: Arc<Self>, successor: (AppNode, Arc<Self>)) {
        self.state().successor = Some(successor);
        let calls = std::mem::take(&mut self.state().recoveries);
        let replaced = Arc::new(Replaced(self));
        calls.into_iter().for_each(|call| drop(call.send(Ok(Arc::clone(&replaced)))));
    }
}

impl Platform for Overview {
    fn now(&self) -> Duration {
        self.platform.now()
    }

    fn task(&self) -> Option<u64> {
        self.platform.task()
    }

    fn complete_status(&self, status: &mut Status) {
        self.complete(status);
        self.platform.complete_status(status);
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

/// Whether a problem that a survey has found is over once the node has a leader.
fn ends_with_leader(problem: &Problem) -> bool {
    use ProblemKind::{CopiedData, SameAddress, SecondGroup, SlowNetwork};
    !matches!(problem.kind(), CopiedData | SameAddress | SecondGroup | SlowNetwork)
}

/// Chooses between the problem of the core node and the one that a survey has found.
fn most_useful(core: Option<Problem>, found: Option<Problem>) -> Option<Problem> {
    // The survey detects a missing majority, too. It names addresses, and the commands of a server.
    let core = core.filter(|it| it.kind() != ProblemKind::Waiting);
    // The survey has the cause of what the core observes on the network, unless it only waits.
    let rank = |problem: &Problem| {
        let kind = problem.kind();
        (
            matches!(kind, ProblemKind::Removed | ProblemKind::SnapshotTooLarge),
            kind != ProblemKind::Waiting,
        )
    };
    // Of equal ones, this returns the last.
    core.into_iter().chain(found).max_by_key(rank)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_core_does_not_hide_a_better_diagnosis_of_the_survey() {
        use ProblemKind::*;
        for (core, found, expected) in [
            (Waiting, None, None),
            (Waiting, Some(Waiting), Some("survey")),
            (Waiting, Some(MajorityLost), Some("survey")),
            (SecondGroup, Some(SecondGroup), Some("survey")),
            (SlowNetwork, Some(CopiedData), Some("survey")),
            (SlowNetwork, Some(Waiting), Some("core")),
            (MessageTooLarge, None, Some("core")),
            (Removed, Some(SecondGroup), Some("core")),
        ] {
            let found = found.map(|kind| Problem::new(kind, "survey"));
            let chosen = most_useful(Some(Problem::new(core, "core")), found);
            assert_eq!(chosen.map(|it| it.to_string()).as_deref(), expected, "{core:?}");
        }
    }
}
