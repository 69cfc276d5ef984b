//! Administration through a node of this process.

use std::cmp::Reverse;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;

use hamok::backup::Image;
use hamok::operating::{
    CollectionKind, CollectionStatus, Index, MemberChange, change_members, transfer_leadership,
};
use hamok::{Call, Failure, NodeId, sync};
use hamok_app::Caller;
use serde::{Deserialize, Serialize};

use super::archive::Origin;
use super::backup::{Backup, Source};
use super::error::Rejection;
use crate::health::group::{CollectionSize, GroupStatus, MemberState};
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
        let status = self.driver.survey().await.ok_or_else(stopped)?;
        Ok(GroupStatus { largest: self.largest(5), ..status })
    }

    /// Returns the sizes of all collections, as this node has applied them. The largest is first.
    pub async fn collections(&self) -> Result<Vec<CollectionSize>, Rejection> {
        self.caller.status().group.ok_or(Rejection::NoData)?;
        Ok(self.largest(usize::MAX))
    }

    /// Removes the contents of a map, a queue, a record, a job queue or a schedule. Returns the number of
    /// removed items. See [`hamok::operating::clear_collection`].
    pub async fn clear_collection(&self, name: &str) -> Result<u64, Rejection> {
        let kind = self.kind_of(name).await?;
        let call = hamok::operating::clear_collection(name, kind).ok().flatten();
        let refusal =
            || Rejection::Refused(format!("this {kind} can only be dropped, not cleared"));
        // A repetition would also remove what was added meanwhile.
        Ok(self.caller.call(call.ok_or_else(refusal)?).await?)
    }

    /// Removes a collection with its contents and its types. See [`hamok::operating::drop_collection`].
    pub async fn drop_collection(&self, name: &str) -> Result<(), Rejection> {
        let call = hamok::operating::drop_collection(name, self.kind_of(name).await?);
        self.caller.call(call.expect("a collection has this name")).await?;
        Ok(())
    }

    /// Sets the [limit of the state](hamok::operating::set_state_limit), or removes it with `None`.
    ///
    /// It refuses a limit above the [highest one](crate::admin::StateSize::highest_limit).
    pub async fn set_state_limit(&self, bytes: Option<u64>) -> Result<(), Rejection> {
        let highest = self.status().await?.state.map_or(u64::MAX, |it| it.highest_limit);
        if bytes.is_some_and(|bytes| bytes > highest) {
            return Err(Rejection::LimitTooHigh { highest });
        }
        self.repeat(|| hamok::operating::set_state_limit(bytes)).await
    }

    /// Makes this node take a snapshot, and returns its index once it is complete. The node then shortens its
    /// log. The other members take their own snapshots.
    pub async fn snapshot(&self) -> Result<Index, Rejection> {
        self.caller.status().group.ok_or(Rejection::NoData)?;
        let applied = self.caller.call(hamok::operating::take_snapshot()).await?;
        loop {
            match self.caller.status().snapshot.index {
                index if index >= applied => return Ok(index),
                _ => self.driver.next_step().await.ok_or_else(stopped)?,
            }
        }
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

    /// Sets the digest of the tokens of clients, which the members compare. Only for `hamok serve`.
    #[doc(hidden)]
    pub fn set_token_digest(&self, digest: u32) {
        self.driver.push(hamok_server::Input::TokenDigest(digest));
    }

    pub(super) async fn image(&self, is_local: bool) -> Result<Box<Image>, Rejection> {
        if !is_local {
            self.repeat(sync).await?;
        }
        self.caller.inspect(hamok::Node::image).map(Box::new).ok_or(Rejection::NoData)
    }

    fn largest(&self, count: usize) -> Vec<CollectionSize> {
        self.caller.inspect(|node| {
            let mut all: Vec<CollectionStatus<'_>> = node.collections().collect();
            all.sort_by_key(|it| Reverse(it.bytes));
            let size = |it: &CollectionStatus<'_>| CollectionSize {
                name: it.name.to_owned(),
                kind: it.kind.to_string(),
                items: it.len,
                bytes: it.bytes,
            };
            all.iter().take(count).map(size).collect()
        })
    }

    async fn kind_of(&self, name: &str) -> Result<CollectionKind, Rejection> {
        self.repeat(sync).await?;
        let kind =
            self.caller.inspect(|node| Some(node.collections().find(|it| it.name == name)?.kind));
        kind.ok_or_else(|| Rejection::NoSuchCollection(name.to_owned()))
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

fn stopped() -> Rejection {
    Rejection::Unavailable("the node has stopped".into())
}

const ATTEMPTS: u32 = 3;
