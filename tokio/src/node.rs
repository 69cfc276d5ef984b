//! The handle of a running node.

use std::ops::Deref;
use std::pin::pin;
use std::time::Duration;

use hamok::operating::MemberRole;
use hamok::{Call, Failure, NodeId, RunningNode};
use hamok_app::AppNode;
use hamok_app::internal::panics::shielded;
use hamok_server::{Handle, Quit};
use tokio::sync::watch;

use crate::admin::Admin;
use crate::builder::Builder;
use crate::driver::Ending;
use crate::error::StopError;

/// A running member of a cluster.
///
/// ```no_run
/// use hamok_tokio::Map;
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Serialize, Deserialize)]
/// struct Player {
///     level: u32,
/// }
///
/// const ONLINE: Map<String, Player> = Map::new("online");
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let node = hamok_tokio::Node::builder("127.0.0.1:7401")
///     .seeds(["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"])
///     .data_dir("/var/lib/lobby")
///     .start()
///     .await?;
/// node.ready().await?;
///
/// let player = Player { level: 7 };
/// node.call(ONLINE.insert("ada", &player)).await?;
/// let ada = node.read(|view| view.map(&ONLINE).get("ada"))?;
/// let mut changes = node.changes(&ONLINE);
/// # drop((ada, changes));
/// # Ok(())
/// # }
/// ```
///
/// Cloning is cheap, and all clones are handles of the same node. It stops when
/// [`shutdown`](Node::shutdown) is called or the last handle is dropped.
/// That drop waits up to three seconds, until the address and the folder are free.
///
/// It dereferences to [`AppNode`], which has the methods that members and clients share: [`ready`](AppNode::ready),
/// [`call`](AppNode::call), [`retry`](AppNode::retry), [`read`](AppNode::read), [`update`](AppNode::update),
/// [`changes`](AppNode::changes), [`lock`](AppNode::lock), [`work`](AppNode::work) and more.
#[derive(Clone, Debug)]
pub struct Node {
    pub(crate) app: Handle,
    pub(crate) admin: Admin,
    pub(crate) ending: watch::Receiver<Ending>,
}

/// A member of the group. Returned by [`Node::members`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Member {
    /// The id of the node.
    pub id: NodeId,
    /// The address at which the other members reach it. `None` if this node does
    /// not know it yet, or if the member is a [guest](Node::guest).
    pub address: Option<String>,
    /// Whether it votes in elections.
    pub role: MemberRole,
    /// Whether it is the leader, as far as this node knows.
    pub is_leader: bool,
}

impl RunningNode for Node {
    async fn call<R: Send>(&self, call: Call<R>) -> Result<R, Failure> {
        self.app.call(call).await
    }

    async fn retry<R: Send>(&self, call: Call<R>) -> Result<R, Failure> {
        self.app.retry(call).await
    }

    fn read<R>(&self, read: impl FnOnce(&hamok::Node) -> R) -> R {
        self.app.read(read)
    }

    async fn sleep(&self, duration: Duration) {
        self.app.sleep(duration).await;
    }
}

impl Deref for Node {
    type Target = AppNode;

    fn deref(&self) -> &AppNode {
        &self.app
    }
}

/// # Start
impl Node {
    /// Configures a node. `address` is where the other nodes reach it, such as `10.0.0.1:7401` or
    /// `lobby-1.example.com:7401`.
    ///
    /// A player of a [lobby](hamok::manual::lobbies) may pass `0.0.0.0:7401`, or `[::]:7401` to add IPv6.
    /// Invitations then contain the addresses that the machine has at the start.
    pub fn builder(address: impl Into<String>) -> Builder {
        Builder::new(address.into())
    }
}

/// # Observe and administer the group
impl Node {
    /// Returns the members of the group, ordered by id.
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        let status = self.status();
        let members = status.configuration.members().map(|(peer, member)| Member {
            id: peer.id,
            address: self.app.address_of(peer.id),
            role: member.role,
            is_leader: status.leader == Some(peer.id),
        });
        members.collect()
    }

    /// Returns the handle for backups and [administration](crate::admin).
    #[must_use]
    pub fn admin(&self) -> &Admin {
        &self.admin
    }

    /// Closes the connections that the [clients](hamok::manual::rights#expiry-and-revocation) of a user have to
    /// this member. They then present their tokens again, so let the check refuse those first.
    #[cfg(feature = "clients")]
    pub fn disconnect_user(&self, user: &str) {
        let input = hamok::clients::GatewayInput::Disconnect(user.into());
        self.admin.driver.push(hamok_server::Input::Client(input));
    }
}

/// # Stop
impl Node {
    /// Waits until the node has stopped, or a [recovery](Node::recover) has replaced it.
    ///
    /// # Errors
    /// If it stopped because of a failure, such as a full disk. The process should then exit, so
    /// that its supervisor starts it again.
    pub async fn stopped(&self) -> Result<(), StopError> {
        // Unless another node continues, the same result follows once the address is free.
        if self.app.stopped().await.is_ok() && self.app.is_replaced() && !self.app.has_stopped() {
            return Ok(());
        }
        let mut ending = self.ending.clone();
        let ending = shielded(pin!(ending.wait_for(Option::is_some))).await;
        // The sender is only dropped early if the runtime shuts down.
        ending.map_or(Ok(()), |ending| ending.clone().unwrap_or(Ok(())))
    }

    /// Stops the node. It remains a member and can be started again. Without a disk, it remains one
    /// until another server takes its [seat](crate::identity).
    ///
    /// The process first [winds down](AppNode::wind_down): its guards become invalid, running jobs get
    /// [time to end](Builder::shutdown_timeout), and its locks and owned entries are released. A leader
    /// then transfers its leadership, so that the group continues without an election timeout. Pops that are
    /// under way get their values while the group responds. Other pending calls fail.
    ///
    /// Await it before `main` returns. [`LockGuard::lost`](crate::LockGuard::lost) returns when the shutdown begins.
    /// If a recovery has replaced this node, this stops the next one, unless [`recover`](Node::recover) has returned it.
    ///
    /// # Errors
    /// If the node had already stopped because of a failure, or the disk does not respond for five
    /// seconds.
    pub async fn shutdown(&self) -> Result<(), StopError> {
        // The same result follows once the address is free.
        let _ = self.app.shutdown().await;
        self.stopped().await
    }

    /// Removes the node from the group and stops it. The process first winds down, as in
    /// [`shutdown`](Node::shutdown).
    ///
    /// If it is started again, it joins as a new member through its [seeds](Builder::seeds). Its
    /// former log is kept as `log.left`.
    ///
    /// In a [lobby](hamok::manual::lobbies#leaving-and-ending), silent voters do not prevent the removal, and the
    /// last player ends the lobby. [`hamok_server::Handle::leave`] has the exact rules.
    ///
    /// # Errors
    /// If the node could not be removed, for example because the remaining voters have no
    /// majority. It then continues to run, and may call this method again. If it had wound down,
    /// its workers continue, but its locks and owned entries are gone.
    pub async fn leave(&self) -> Result<(), Failure> {
        self.app.leave().await?;
        // A failure no longer matters to the group.
        let _ = self.stopped().await;
        Ok(())
    }

    /// Tries to [leave](Node::leave) for one request timeout, and stops the node in any case. It waits at most a
    /// second for jobs and guards. A player that has never reached its lobby stops at once.
    ///
    /// # Errors
    /// As for [`shutdown`](Node::shutdown).
    pub async fn quit(&self) -> Result<Quit, StopError> {
        let result = self.app.quit().await;
        self.stopped().await?;
        result.map_err(StopError::of)
    }
}
