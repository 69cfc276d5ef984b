//! What the async functions of an application need of a node.

use core::future::Future;
use core::time::Duration;

use crate::collections::{Call, Failure};
use crate::node::Node;

/// A node that runs, with its network, its disk and a clock.
///
/// `hamok_tokio::Node` implements this trait for servers, and `hamok_sim::AppNode` for tests.
/// An async function that is generic over it runs on both:
///
/// ```
/// use hamok::{Failure, Map, RunningNode};
///
/// const SCORES: Map<String, i64> = Map::new("scores");
///
/// async fn add_point(node: &impl RunningNode, player: &str) -> Result<Option<i64>, Failure> {
///     node.retry(SCORES.add(player, 1)).await
/// }
/// ```
///
/// Both also dereference to `hamok_app::AppNode`, which has lock guards, workers and streams.
pub trait RunningNode: Clone + Send + Sync + 'static {
    /// Makes a call and returns its result.
    ///
    /// # Errors
    /// See [`Failure`]. [`Failure::NotExecuted`] and [`Failure::Refused`] mean that the call has no
    /// effect. After [`Failure::Unknown`], it may have run or may still run.
    fn call<R: Send>(&self, call: Call<R>) -> impl Future<Output = Result<R, Failure>> + Send;

    /// Makes a call, and repeats it until its outcome is known. It takes effect at most once.
    ///
    /// # Errors
    /// See [`Failure`]. [`Failure::Unknown`] is only returned if the node stops, or if the group no
    /// longer has the result.
    fn retry<R: Send>(&self, call: Call<R>) -> impl Future<Output = Result<R, Failure>> + Send;

    /// Reads the state that this node has applied, which may lag behind the group.
    fn read<R>(&self, read: impl FnOnce(&Node) -> R) -> R;

    /// Waits for this time on the clock of the node.
    fn sleep(&self, duration: Duration) -> impl Future<Output = ()> + Send;
}
