//! The handle of a simulated node.

use std::fmt;
use std::ops::Deref;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hamok::operating::Status;
use hamok::views::NodeView;
use hamok::{Call, Failure, Node, NodeId, RunningNode};
use hamok_app::{AppNode, Host, Runtime};

/// The handle with which a [`Program`](super::Program) uses its node.
#[derive(Clone)]
pub(crate) struct SimulatedNode {
    pub(super) id: NodeId,
    pub(super) app: AppNode,
    pub(super) host: Arc<SimulatedHost>,
}

#[derive(Default)]
pub(super) struct SimulatedHost(Mutex<Lent>);

/// What a process shares with the simulator.
#[derive(Default)]
pub(super) struct Lent {
    /// The node, while the process runs.
    pub(super) node: Option<Node>,
    /// The last state of the node, once the process has ended. Destructors read it.
    pub(super) last: Option<NodeView>,
    pub(super) now: Duration,
    pub(super) confirmed_for: Duration,
    pub(super) blocked_until: Duration,
}

impl SimulatedNode {
    /// Returns the id of the node.
    #[must_use]
    pub(crate) fn id(&self) -> NodeId {
        self.id
    }

    /// Simulates a computation that blocks all threads of the application. The node continues.
    pub(crate) async fn block(&self, time: Duration) {
        self.host.lent().blocked_until = self.host.now().saturating_add(time);
        self.app.sleep(time).await;
    }
}

impl SimulatedHost {
    pub(super) fn lent(&self) -> MutexGuard<'_, Lent> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn with_node<R>(&self, read: impl FnOnce(&Node) -> R) -> R {
        let lent = self.lent();
        let node = lent.node.as_ref().or(lent.last.as_deref());
        read(node.expect("only the function of this node uses it"))
    }
}

impl Host for SimulatedHost {
    fn now(&self) -> Duration {
        self.lent().now
    }

    fn inspect(&self, read: &mut dyn FnMut(&Node)) {
        self.with_node(read);
    }

    fn view(&self) -> NodeView {
        let view = self.with_node(Node::view);
        if self.confirmed_for().is_zero() { view.without_locks() } else { view }
    }

    fn status(&self) -> Status {
        self.with_node(Node::status)
    }

    fn confirmed_for(&self) -> Duration {
        self.lent().confirmed_for
    }

    fn runtime(&self) -> Option<&dyn Runtime> {
        Some(self)
    }
}

/// The default runtime would make the run depend on more than its seed.
impl Runtime for SimulatedHost {
    fn spawn(&self, _: &str, _: Pin<Box<dyn Future<Output = ()> + Send>>) {
        panic!("the program on bare nodes spawns no task");
    }

    fn random(&self, _: u64) -> u64 {
        panic!("the program on bare nodes draws its own numbers");
    }
}

impl Deref for SimulatedNode {
    type Target = AppNode;

    fn deref(&self) -> &AppNode {
        &self.app
    }
}

impl RunningNode for SimulatedNode {
    async fn call<R: Send>(&self, call: Call<R>) -> Result<R, Failure> {
        self.app.call(call).await
    }

    async fn retry<R: Send>(&self, call: Call<R>) -> Result<R, Failure> {
        self.app.retry(call).await
    }

    fn read<R>(&self, read: impl FnOnce(&Node) -> R) -> R {
        self.app.read(read)
    }

    async fn sleep(&self, duration: Duration) {
        self.app.sleep(duration).await;
    }
}

impl fmt::Debug for SimulatedNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SimulatedNode").field(&self.id).finish()
    }
}
