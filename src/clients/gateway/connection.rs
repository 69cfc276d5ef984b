//! What a gateway stores about one client.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use super::access::Access;
use super::gaps::Gaps;
use super::holdings::Holdings;
use super::inbox::Inbox;
use super::link::Link;
use super::queue::Queue;
use super::recheck_time::Recheck;
use super::room::Room;
use super::search::Search;
use super::tokens::Token;
use crate::clients::ids::{CallId, PingId};
use crate::clients::limits::{MAX_FRAME_BYTES, MAX_HELLO_BYTES, ticks};
use crate::commands::CollectionKind;
use crate::interface::Follow;
use crate::protocol::ToClient;
use crate::types::{Bytes, Index, Name, SortedSet};

#[derive(Debug, Default)]
pub(super) struct Connection {
    /// Its number in the inputs and outputs of the gateway.
    pub(super) number: u64,
    /// Whether the adapter has reported its end. Another connection may then have its number.
    pub(super) has_ended: bool,
    pub(super) stage: Stage,
    /// When its last frame arrived, or else when it was opened.
    pub(super) heard_at: Duration,
    /// When the frame that is being written was sent.
    pub(super) writing_since: Option<Duration>,
    pub(super) turn: Turn,
    /// From when its user can pay for its next update.
    pub(super) paused_until: Option<Duration>,
    /// When the update that is being sent was sealed.
    pub(super) sealed_at: Duration,
    /// `None` until the program has accepted its token.
    pub(super) admission: Option<Admission>,
    /// The token from the client that waits for its check, or is being checked.
    pub(super) presented: Option<Token>,
    pub(super) access: Access,
    pub(super) gaps: Gaps,
    /// The index up to which the client had everything when it connected.
    pub(super) resumes_at: Index,
    /// The search for what it has missed, while it resumes.
    pub(super) search: Option<Box<Search>>,
    pub(super) follows: SortedSet<Follow>,
    /// The follows whose contents the next update has.
    pub(super) reloads: Vec<Follow>,
    /// The calls that begin or end a follow with the next update.
    pub(super) follow_calls: Vec<FollowCall>,
    pub(super) lease: Option<Index>,
    /// Whether it is limited, and a call opens its lease.
    pub(super) opens_lease: bool,
    pub(super) holdings: Holdings,
    /// The newest ping whose renewal has not begun.
    pub(super) ping: Option<PingId>,
    /// Whether it has a renewal, or waits for its turn to have one.
    pub(super) is_renewing: bool,
    pub(super) inbox: Inbox,
    /// How many of its reads wait for the end of a job.
    pub(super) awaited_jobs: usize,
    pub(super) room: Room,
    /// What its next pop reserves at least. At most the limit of a result. Each sweep halves it.
    pub(super) pop_estimate: u64,
    pub(super) queue: Queue,
    pub(super) link: Link,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    /// It waits for `Hello`.
    #[default]
    Anonymous,
    /// Its token waits for its turn.
    Greeted,
    Authenticating,
    /// It gets `Welcome` next.
    Admitted,
    /// It waits for `Resume`.
    Welcomed,
    /// It waits for the linearizable read.
    Confirming,
    /// It gets its first update next.
    Resuming,
    Open,
}

/// When a connection gets its next update, once the last one is written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Turn {
    #[default]
    Never,
    WithBatch,
    AtOnce,
}

/// The result of the check of a token.
#[derive(Debug)]
pub(super) struct Admission {
    pub(super) user: Bytes,
    pub(super) expires_at: Duration,
    pub(super) token: Token,
    pub(super) recheck: Recheck,
}

#[derive(Debug)]
pub(super) struct FollowCall {
    pub(super) id: CallId,
    pub(super) follow: Follow,
    pub(super) kind: CollectionKind,
    pub(super) is_wanted: bool,
}

impl Admission {
    pub(super) fn message(&self, now: Duration, tick: Duration) -> ToClient {
        let valid_for = ticks(self.expires_at.saturating_sub(now), tick);
        let expires = self.expires_at < Duration::MAX;
        ToClient::Admitted(self.user.clone(), expires.then_some(valid_for))
    }
}

impl Connection {
    /// Returns whether a part of its latest update is not sent yet.
    pub(super) fn is_sending(&self) -> bool {
        self.queue.is_sending() || self.link.sender.has_waiting()
    }

    pub(super) fn max_frame_bytes(&self) -> usize {
        match &self.access {
            Access::Unauthenticated => MAX_HELLO_BYTES,
            Access::Limited(rights) => rights.limits.max_frame_bytes(),
            Access::Trusted => MAX_FRAME_BYTES,
        }
    }

    pub(super) fn belongs_to(&self, user: &str) -> bool {
        self.admission.as_ref().is_some_and(|admission| *admission.user == *user.as_bytes())
    }

    pub(super) fn has_expired(&self, now: Duration) -> bool {
        self.admission.as_ref().is_some_and(|it| it.expires_at <= now || it.recheck.is_overdue(now))
    }

    /// Returns how many bytes may wait for it, if that is `most` for a trusted client.
    pub(super) fn max_waiting_bytes(&self, most: u64) -> u64 {
        match self.access.limited() {
            Some(rights) => most.min(rights.limits.waiting_bytes.into()),
            None => most,
        }
    }

    /// Returns the limit of one result, if `most` bytes may wait for a trusted client.
    pub(super) fn max_result_bytes(&self, most: u64) -> u64 {
        self.max_waiting_bytes(most).min(MAX_FRAME_BYTES as u64) / 2
    }

    pub(super) fn may_add_follow(&self, follow: &Follow) -> bool {
        self.access.may_add_follow(follow, self.follows.len())
    }

    /// Lets the next update have the contents of all its follows of a collection, each once.
    pub(super) fn reload(&mut self, name: &Name) {
        self.reloads.retain(|follow| follow.name != *name);

        let first = Follow::of_prefix(name.clone(), Bytes::default());
        let follows = self.follows.range(&first..).take_while(|follow| follow.name == *name);
        self.reloads.extend(follows.cloned());
    }
}
