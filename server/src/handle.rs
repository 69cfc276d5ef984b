//! The application's handle of a running server.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use hamok::{Failure, NodeId, Role, Status, leave, sync, transfer_leadership};
use hamok_app::AppNode;

use crate::error::Error;
use crate::overview::{Overview, Stop};

/// A running server, as its application uses it. It dereferences to [`AppNode`].
///
/// Cloning is cheap. The server stops when the last clone and the last guard are dropped. The futures
/// complete only while the server makes steps, so the thread that makes them must not block on one.
#[derive(Clone)]
pub struct Handle {
    pub(crate) app: AppNode,
    pub(crate) overview: Arc<Overview>,
    pub(crate) shutdown_timeout: Duration,
}

impl Handle {
    /// Returns the address of this server or of a member, if it is known.
    #[must_use]
    pub fn address_of(&self, id: NodeId) -> Option<String> {
        self.overview.state().addresses.get(&id).cloned()
    }

    /// Waits until the server has stopped.
    ///
    /// # Errors
    /// If it stopped because of a failure, such as a full disk.
    pub async fn stopped(&self) -> Result<(), Error> {
        loop {
            let ended = self.overview.ended.listen();
            if let Some(result) = self.overview.state().ending.clone() {
                return result;
            }
            ended.await;
        }
    }

    /// Stops the server. It remains a member, and can be started again.
    ///
    /// The process first [winds down](AppNode::wind_down). A leader then transfers its leadership, so that
    /// the group continues without an election timeout. Pending calls fail.
    ///
    /// # Errors
    /// If the server had already stopped because of a failure, or the disk does not respond for five seconds.
    pub async fn shutdown(&self) -> Result<(), Error> {
        let _wound_down = self.wind_down(self.shutdown_timeout).await;
        if self.status().role == Role::Leader {
            // Without another voter that has caught up, the group needs an election later.
            let _ = self.call(transfer_leadership(None)).await;
        }
        self.stop(Stop::Requested).await
    }

    /// Removes the server from the group and stops it. The process first [winds down](AppNode::wind_down).
    ///
    /// # Errors
    /// If it could not be removed, for example because the remaining voters have no majority. It then
    /// continues to run.
    pub async fn leave(&self) -> Result<(), Failure> {
        // Only a member can release something, so that comes first, unless the node cannot leave.
        let Status { configuration, identity, .. } = self.status();
        let has_successor = configuration.voters().any(|voter| voter != identity.peer);
        let _wound_down = if has_successor && self.call(sync()).await.is_ok() {
            Some(self.wind_down(self.shutdown_timeout).await)
        } else {
            None
        };
        self.call(leave()).await?;
        // A failure no longer matters to the group.
        let _ = self.stop(Stop::Left).await;
        Ok(())
    }

    async fn stop(&self, reason: Stop) -> Result<(), Error> {
        self.overview.state().request.get_or_insert(reason);
        self.overview.waker.wake_by_ref();
        self.stopped().await
    }
}

impl Deref for Handle {
    type Target = AppNode;

    fn deref(&self) -> &AppNode {
        &self.app
    }
}

impl fmt::Debug for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handle").field("app", &self.app).finish_non_exhaustive()
    }
}
