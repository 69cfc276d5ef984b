//! Runs the async functions of an application on the simulated nodes.
//!
//! Time passes only in the simulator, and there is one thread. So a run only depends on its seed.
//!
//! `processes.rs` runs a function beside each node, and `node.rs` is the handle that the function gets.

mod node;
mod processes;

use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use hamok::{Event, NodeId, Reply};

pub use self::node::SimulatedNode;
pub(super) use self::processes::{Processes, Program};
use super::api::Workload;
use super::context::Context;
use crate::observation::Violation;

/// The servers of an application: an async function runs on each node.
///
/// **Deprecated:** use [`Application`](crate::Application). It has the settings of real servers, a final check, and
/// stricter rules for panics and crashes. Existing tests keep working, and cause no compiler warning.
///
/// The function starts when its node is a member of the group. If the node crashes, the function is dropped.
/// It starts again after the restart. It only runs while its node does, and its clock drifts with
/// that of the node.
///
/// The function must not use other clocks, threads or sockets. It sends no requests after the
/// faults have ended and the group has recovered.
///
/// A destructor that runs at a crash or after the run reads the last state of its node. A function that is polled
/// 100,000 times while no time passes fails the run.
///
/// A panic ends the run with a violation. But as on a real server, one in a [job](crate::AppNode::work)
/// only fails its attempt.
///
/// ```
/// use std::time::Duration;
///
/// use hamok::{Map, RunningNode};
/// use hamok_sim::workloads::Servers;
///
/// const STARTS: Map<u64, i64> = Map::new("starts");
///
/// /// Counts the starts of a server. This function also runs on `hamok_tokio::Node`.
/// async fn count_start(node: &impl RunningNode, server: u64) -> Option<i64> {
///     loop {
///         match node.retry(STARTS.add(server, 1)).await {
///             Ok(count) => return count,
///             Err(_) => node.sleep(Duration::from_secs(1)).await,
///         }
///     }
/// }
///
/// hamok_sim::check(0..4, || {
///     Servers::new(async |node| assert!(count_start(&node, node.id().get()).await > Some(0)))
/// });
/// ```
pub struct Servers(Processes<Function>);

struct Function(Box<dyn Fn(SimulatedNode) -> LocalBoxFuture<'static, ()>>);

impl Program for Function {
    type Task = LocalBoxFuture<'static, ()>;

    fn start(&self, node: SimulatedNode) -> Self::Task {
        (self.0)(node)
    }
}

impl Servers {
    /// Returns servers that run this function.
    #[must_use]
    pub fn new(run: impl AsyncFn(SimulatedNode) + 'static) -> Self {
        let run = Rc::new(run);
        Self(Processes::new(Function(Box::new(move |node| {
            let run = Rc::clone(&run);
            Box::pin(async move {
                // A node that was removed may be added again.
                while node.ready().await.is_err() {
                    node.sleep(Duration::from_millis(100)).await;
                }
                run(node).await;
            })
        }))))
    }
}

impl Workload for Servers {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.0.on_start(context);
    }

    fn on_reply(&mut self, context: &mut Context<'_>, client: u64, token: u64, reply: Reply) {
        self.0.on_reply(context, client, token, reply);
    }

    fn on_timer(&mut self, context: &mut Context<'_>, client: u64, token: u64) {
        self.0.on_timer(context, client, token);
    }

    fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        self.0.on_event(context, node, event);
    }

    fn on_end(&mut self, context: &mut Context<'_>) -> Result<(), Violation> {
        self.0.on_end(context)
    }

    fn is_idle(&self) -> bool {
        self.0.is_idle()
    }
}

impl fmt::Debug for Servers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Servers").finish_non_exhaustive()
    }
}
