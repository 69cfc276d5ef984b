//! The handle and the events of a replicated lock.

use serde::{Deserialize, Serialize};

use crate::collections::call::{Call, Decode, Failure, Types};
use crate::collections::codec::{Codec, DefaultCodec, EncodeError, ValueError};
use crate::collections::collection::{Collection, Handle};
use crate::collections::encode_as::{EncodeAs, encode};
use crate::collections::handle_basics::handle_basics;
use crate::collections::results::{flag, index};
use crate::collections::shapes::{check_data, types_of_value};
use crate::commands::{
    Answer, AnswerData, Change, ChangeKind, CollectionCommand, LockChange, LockCommand,
};
use crate::types::{Identity, Index};

/// A lock that one process of the group holds at a time, or [several](Lock::with_permits).
///
/// Each request for the lock has a value, such as an address, which all nodes can read while the
/// request holds the lock. So a lock also serves as an election.
///
/// - [`acquire`](Lock::acquire) adds a request to a queue, and returns at once. The first request of
///   the queue holds the lock.
/// - [`LockView::fence`](crate::views::LockView::fence) returns whether a request of this process holds the
///   lock. Check it **before each action** that needs the lock, since the process may have lost it.
/// - [`release`](Lock::release) removes the request. It must also be called for a request that still
///   waits and is no longer needed.
///
/// # When a process stops
///
/// The group detects a process that does not respond, and removes its requests after
/// [`Config::lock_timeout`](crate::Config::lock_timeout). After a restart from the same storage, it
/// removes those of the former run within an election timeout. So two processes must never use one
/// storage at the same time.
///
/// A process that is cut off loses its locks without a message. Therefore its node no longer reports
/// a lock as held once the group may have given it to another process, and emits
/// [`Event::LocksUncertain`](crate::events::Event::LocksUncertain). For this, the ticks of the members may be
/// up to 30 % too fast or too slow.
///
/// A process that was paused may act before it notices how much time has passed. Only a
/// [`Fence`](crate::Fence) protects against this: send it with every access to a resource that can
/// check it.
///
/// ```
/// use hamok::{Cluster, Lock, Ticks};
///
/// const LEADER: Lock<String> = Lock::new("leader of match 17");
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = Cluster::new(3)?;
/// let first = cluster.call_on(1, LEADER.acquire("10.0.0.1"))?;
/// let second = cluster.call_on(2, LEADER.acquire("10.0.0.2"))?;
/// assert!(cluster.node(1).lock(&LEADER).fence(first).is_some());
/// assert!(cluster.node(2).lock(&LEADER).fence(second).is_none());
///
/// cluster.crash(1);
/// cluster.advance(Ticks::new(200));
/// assert!(cluster.node(2).lock(&LEADER).fence(second).is_some());
/// let holder = cluster.node(3).lock(&LEADER).holder()?;
/// assert_eq!(holder.map(|holder| holder.value).as_deref(), Some("10.0.0.2"));
/// # Ok(())
/// # }
/// ```
pub struct Lock<T, C = DefaultCodec> {
    handle: Handle,
    pub(crate) permits: u32,
    types: Types<T, T, C>,
}

/// A request for a lock: a place in its queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LockRequest(pub(crate) Index);

/// A change of the holder of a lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum LockEvent<T> {
    /// A request was granted.
    Acquired {
        /// The request.
        request: LockRequest,
        /// The process run that made the request.
        owner: Identity,
        /// The value of the request.
        value: T,
    },
    /// The holder has released the lock, or its process run has ended.
    Released {
        /// The request.
        request: LockRequest,
        /// The process run that made the request.
        owner: Identity,
        /// The value of the request.
        value: T,
    },
}

impl LockRequest {
    /// Returns the request that the log entry with this index has made.
    #[must_use]
    pub fn at(index: Index) -> Self {
        Self(index)
    }

    /// Returns the index of the log entry that has made the request.
    #[must_use]
    pub fn index(self) -> Index {
        self.0
    }
}

handle_basics!(Lock<T, C>, "lock", permits: 1);

impl<T, C> Lock<T, C> {
    /// Returns a handle of a lock that up to `permits` requests hold at the same time: a semaphore.
    ///
    /// All handles of this lock must have the same number. Otherwise, calls are refused with
    /// [`Refusal::OtherPermits`](crate::Refusal::OtherPermits). Fences cannot protect a resource that
    /// several processes use at the same time. The calls are O(p) for *p* permits.
    ///
    /// ```
    /// use hamok::{Cluster, Lock};
    ///
    /// const CONNECTIONS: Lock<()> = Lock::new("connections").with_permits(2);
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let mut cluster = Cluster::new(3)?;
    /// assert!(cluster.call_on(1, CONNECTIONS.try_acquire(()))?.is_some());
    /// assert!(cluster.call_on(2, CONNECTIONS.try_acquire(()))?.is_some());
    /// assert!(cluster.call_on(3, CONNECTIONS.try_acquire(()))?.is_none());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Panics
    /// If the number is 0. For a constant, this is a compile-time error.
    #[must_use]
    pub const fn with_permits(mut self, permits: u32) -> Self {
        assert!(permits > 0, "a lock has at least one permit");
        self.permits = permits;
        self
    }

    /// Removes a request of this process, whether it holds the lock or waits. Returns whether it
    /// existed.
    ///
    /// Stop using the lock before this call: another process may get it before the reply arrives.
    ///
    /// Emits [`LockEvent::Released`] if it held the lock, and [`LockEvent::Acquired`] if another
    /// request waits. O(1).
    pub fn release(&self, request: LockRequest) -> Call<bool> {
        self.command(Ok(LockCommand::Release { request: request.0 }), flag)
    }

    fn command<R>(&self, command: Result<LockCommand, EncodeError>, decode: Decode<R>) -> Call<R> {
        let command = command.map(|command| CollectionCommand::Lock { owner: None, command });
        self.handle.call(command, decode)
    }
}

impl<T, C: Codec<T>> Lock<T, C> {
    /// Requests the lock. The request belongs to the process that executes this call, and waits
    /// until all earlier ones are released.
    ///
    /// Emits [`LockEvent::Acquired`] when it holds the lock. O(1).
    pub fn acquire(&self, value: impl EncodeAs<T, C>) -> Call<LockRequest> {
        self.command(self.request(value, true), request).with_types(types_of_value::<T, C>())
    }

    /// Requests the lock if it is free, or has a permit left. Returns `None` otherwise.
    ///
    /// Emits [`LockEvent::Acquired`] if it succeeds. O(1).
    pub fn try_acquire(&self, value: impl EncodeAs<T, C>) -> Call<Option<LockRequest>> {
        self.command(self.request(value, false), |answer| {
            if answer.0 == AnswerData::Nothing { Ok(None) } else { request(answer).map(Some) }
        })
        .with_types(types_of_value::<T, C>())
    }

    fn request(&self, value: impl EncodeAs<T, C>, waits: bool) -> Result<LockCommand, EncodeError> {
        let permits = self.permits;
        encode::<T, C>(value).map(|value| LockCommand::Acquire { value, waits, permits })
    }

    /// Decodes a change. Returns `None` if it belongs to another collection.
    ///
    /// # Errors
    /// If the value cannot be decoded.
    pub fn event(&self, change: &Change) -> Option<Result<LockEvent<T>, ValueError>> {
        let ChangeKind::Lock(what) = change.kind_in(self.name())? else { return None };
        let checked = check_data(self.name(), change.shape.as_ref(), types_of_value::<T, C>());
        Some(
            checked
                .and_then(|()| event::<T, C>(what))
                .map_err(|error| error.in_collection(self.name())),
        )
    }
}

fn request(answer: Answer) -> Result<LockRequest, Failure> {
    index(answer).map(LockRequest)
}

fn event<T, C: Codec<T>>(change: &LockChange) -> Result<LockEvent<T>, ValueError> {
    Ok(match change {
        LockChange::Acquired { request, owner, value } => {
            let (request, owner) = (LockRequest(*request), *owner);
            LockEvent::Acquired { request, owner, value: C::decode(value)? }
        }
        LockChange::Released { request, owner, value } => {
            let (request, owner) = (LockRequest(*request), *owner);
            LockEvent::Released { request, owner, value: C::decode(value)? }
        }
    })
}
