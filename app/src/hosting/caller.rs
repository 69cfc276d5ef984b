//! Calls of the program that runs the node.

use std::fmt;
use std::sync::Arc;

use hamok::operating::Status;
use hamok::{Call, Failure, Node};

use crate::calls::retry::Persistence;
use crate::node::AppNode;
use crate::shared::Shared;

/// Makes calls that are not those of the application. Returned by [`Backend::caller`](crate::Backend::caller).
///
/// It does not keep the node running, and its calls are no [sign of life](crate::AppNode::keep_alive).
#[derive(Clone)]
pub struct Caller(pub(crate) Arc<Shared>);

impl Caller {
    /// Makes a call once, and returns its result.
    ///
    /// # Errors
    /// As for [`AppNode::call`](crate::AppNode::call).
    pub async fn call<R>(&self, call: Call<R>) -> Result<R, Failure> {
        self.0.call(call, Persistence::Once).await
    }

    /// Calls `read` with the node, which makes no step meanwhile.
    pub fn inspect<R>(&self, read: impl Fn(&Node) -> R) -> R {
        self.0.inspect(read)
    }

    /// Returns the same as [`AppNode::status`](crate::AppNode::status).
    #[must_use]
    pub fn status(&self) -> Status {
        self.0.host.status()
    }
}

impl From<&AppNode> for Caller {
    fn from(node: &AppNode) -> Self {
        Self(Arc::clone(node.shared()))
    }
}

impl fmt::Debug for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caller").finish_non_exhaustive()
    }
}
