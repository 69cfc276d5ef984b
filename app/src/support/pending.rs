//! Futures for programs without an executor.

use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll, Waker};
use std::{fmt, mem};

use futures_util::future::BoxFuture;

/// A future that a program checks once per frame, instead of awaiting it.
///
/// It runs only inside [`new`](Pending::new) and [`try_take`](Pending::try_take), so no code of the
/// application runs on another thread or inside a step of the node. To drop it drops the future. The function of an
/// [`update`](crate::AppNode::update) is an exception: any caller that updates the same key may run it.
///
/// It suits all futures of hamok, including guards and workers, but not those that need tokio's runtime.
///
/// ```
/// # fn example(node: hamok_app::AppNode) {
/// use hamok::Map;
/// use hamok_app::Pending;
///
/// const COINS: Map<u32, String> = Map::new("coins");
///
/// let mut pick = Pending::new(async move { node.retry(COINS.insert(7, "ada")).await });
/// // In each frame:
/// if let Some(Ok(None)) = pick.try_take() {
///     println!("the coin is mine");
/// }
/// # }
/// ```
#[must_use = "the future is dropped with it"]
// The mutex is never locked. It makes the type `Sync`, which game engines require of their state.
pub struct Pending<T>(Mutex<State<T>>);

enum State<T> {
    Running(BoxFuture<'static, T>),
    Complete(T),
    Taken,
}

impl<T> Pending<T> {
    /// Polls a future once, which submits its first call. Calls thus keep the order of their creation.
    pub fn new(future: impl Future<Output = T> + Send + 'static) -> Self {
        Self(Mutex::new(State::Running(Box::pin(future)).poll()))
    }

    /// Polls the future, and returns its output if it has completed. Later calls return `None`.
    pub fn try_take(&mut self) -> Option<T> {
        let state = self.0.get_mut().unwrap_or_else(PoisonError::into_inner);
        match mem::replace(state, State::Taken).poll() {
            State::Complete(output) => return Some(output),
            other @ (State::Running(_) | State::Taken) => *state = other,
        }
        None
    }
}

impl<T> State<T> {
    fn poll(self) -> Self {
        let Self::Running(mut future) = self else { return self };
        match future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(output) => Self::Complete(output),
            Poll::Pending => Self::Running(future),
        }
    }
}

impl<T> fmt::Debug for Pending<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pending").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use futures_util::{FutureExt, TryStreamExt};
    use hamok::embedding::{Bootstrap, Incarnation, Input, Output};
    use hamok::events::MapEvent;
    use hamok::{Config, Map, Node, NodeId};

    use super::*;
    use crate::{Runner, Settings};

    const COINS: Map<u32, String> = Map::new("coins");

    #[test]
    fn calls_are_submitted_at_their_creation_and_yield_their_results_once() {
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        let core = Node::new(config.clone()).expect("it is valid");
        let settings = Settings::new(config, Duration::from_millis(50));
        let (mut runner, node) =
            Runner::new(core, settings, Arc::new(|| Duration::ZERO), Waker::noop().clone());
        let mut changes = node.changes(&COINS);
        let [mut ada, mut bob] = ["ada", "bob"].map(|player| {
            let node = node.clone();
            Pending::new(async move { node.retry(COINS.insert(7, player)).await })
        });
        assert_eq!(changes.try_take(), None);
        for _ in 0..20 {
            let mut outputs = Vec::new();
            runner.tick();
            runner.step(&mut outputs);
            for output in outputs {
                if let Output::Persist(write) = output {
                    runner.push(Input::Persisted(write.id()));
                }
            }
        }
        assert_eq!((bob.try_take(), bob.try_take()), (Some(Ok(Some("ada".into()))), None));
        assert_eq!(ada.try_take(), Some(Ok(None)));
        assert!(matches!(changes.try_take(), Some(Ok(MapEvent::Insert { key: 7, .. }))));
        // Released programs use this method of `TryStreamExt`, so the streams must not hide it.
        assert_eq!(changes.try_next().now_or_never(), None);
    }

    #[test]
    fn the_output_of_the_first_poll_is_kept() {
        let mut pending = Pending::new(async { 7 });
        assert_eq!((pending.try_take(), pending.try_take()), (Some(7), None));
    }
}
