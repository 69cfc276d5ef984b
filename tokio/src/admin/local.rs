//! Administration through a node of this process.

use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;

use hamok::backup::Image;
use hamok::{Call, Failure, MemberChange, NodeId, change_members, sync, transfer_leadership};
use hamok_app::Caller;
use serde::{Deserialize, Serialize};

use super::archive::Origin;
use super::backup::{Backup, Source};
use super::error::Rejection;
use crate::health::group::{GroupStatus, MemberState};
use crate::inbox::Inbox;

/// Administers a group through one of its nodes. Returned by [`Node::admin`](crate::Node::admin).
///
/// It does not keep the node running. Its methods fail with the reason as a [`Rejection`].
#[derive(Clone, Debug)]
pub struct Admin {
    pub(crate) caller: Caller,
    pub(crate) driver: Arc<Inbox>,
}

// It runs no code of the application.
impl UnwindSafe for Admin {}
impl RefUnwindSafe for Admin {}

/// A change of one member.
// Append-only: the position of a variant is its code on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum MemberAction {
    /// Removes a member, unless it answers.
    RemoveDead,
    /// Removes a member, even if it answers.
    RemoveAlive,
    /// Makes a learner a voter, once it has caught up.
    Promote,
    /// Makes a voter a learner.
    Demote,
}

impl Admin {
    /// Asks all members for their state. Needs no leader, and takes three seconds if a member hangs.
    pub async fn status(&self) -> Result<GroupStatus, Rejection> {
        let status = self.driver.survey().await;
        status.ok_or_else(|| Rejection::Unavailable("the node has stopped".into()))
    }

    /// Returns all collections at one committed index, with everything that was acknowledged before the
    /// call. The group continues meanwhile.
    pub async fn backup(&self) -> Result<Backup, Rejection> {
        Ok(Backup { origin: Origin::Group, source: Source::Image(self.image(false).await?) })
    }

    /// Returns what this node has applied. That needs no majority, but may lack acknowledged changes.
    pub async fn local_backup(&self) -> Result<Backup, Rejection> {
        Ok(Backup { origin: Origin::Server, source: Source::Image(self.image(true).await?) })
    }

    /// Removes, promotes or demotes a member. [`GroupStatus::may_fail_with`] shows the effect in advance.
    pub async fn change_member(&self, id: NodeId, action: MemberAction) -> Result<(), Rejection> {
        let status = self.status().await?;
        let states = status.members.iter().filter(|it| it.id == id).map(|it| it.state);
        let is_alive = states.map(|it| it != MemberState::Missing).max();
        let change = match (action, is_alive.ok_or(Rejection::NoSuchMember(id))?) {
            (MemberAction::RemoveDead, true) => return Err(Rejection::MemberIsAlive(id)),
            (MemberAction::RemoveDead | MemberAction::RemoveAlive, _) => MemberChange::Remove(id),
            (MemberAction::Promote, _) => MemberChange::Promote(id),
            (MemberAction::Demote, _) => MemberChange::Demote(id),
        };
        self.repeat(|| change_members([change.clone()])).await
    }

    /// Transfers leadership to a voter, or to the most up-to-date one.
    pub async fn transfer(&self, to: Option<NodeId>) -> Result<(), Rejection> {
        self.repeat(|| transfer_leadership(to)).await
    }

    pub(super) async fn image(&self, is_local: bool) -> Result<Box<Image>, Rejection> {
        if !is_local {
            self.repeat(sync).await?;
        }
        self.caller.inspect(hamok::Node::image).map(Box::new).ok_or(Rejection::NoData)
    }

    /// Repeats a call that an election may interrupt. An unknown outcome remains unknown.
    async fn repeat(&self, call: impl Fn() -> Call<()>) -> Result<(), Rejection> {
        let mut result = self.caller.call(call()).await;
        for _ in 1..ATTEMPTS {
            let Err(before) = &result else { break };
            let next = self.caller.call(call()).await;
            if next.is_ok() || !matches!(before, Failure::Unknown(_)) {
                result = next;
            }
        }
        Ok(result?)
    }
}

const ATTEMPTS: u32 = 3;
