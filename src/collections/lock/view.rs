//! Local reads of a lock.

use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use super::handle::LockRequest;
use super::state::{Holder, holders, key, permits, request_of};
use crate::collections::call::Types;
use crate::collections::codec::{Codec, DefaultCodec, ValueError};
use crate::collections::local_process::LocalProcess;
use crate::collections::results::within;
use crate::collections::shapes::{check_data, types_of_value};
use crate::collections::view_error::ViewError;
use crate::collections::visible::Visible;
use crate::commands::CollectionKind;
use crate::tables::CollectionRef;
use crate::types::{Fence, Identity, Lifetime};

/// Local reads of a lock: what one node has applied. It may lag behind the group, except for
/// [`fence`](LockView::fence).
///
/// A lock that does not exist reads as free. If the name belongs to a collection of another kind,
/// [`holder`](LockView::holder) returns [`ViewError::WrongKind`]; the other methods read it as free.
pub struct LockView<'a, T, C = DefaultCodec> {
    lock: Option<CollectionRef<'a>>,
    wrong_kind: Option<CollectionKind>,
    process: LocalProcess,
    visible: Visible<'a>,
    types: Types<T, T, C>,
}

/// The holder of a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LockHolder<T> {
    /// The request that holds the lock.
    pub request: LockRequest,
    /// The process run that made the request.
    pub owner: Identity,
    /// The value of the request.
    pub value: T,
}

impl<'a, T, C> LockView<'a, T, C> {
    pub(crate) fn new(found: Option<CollectionRef<'a>>, process: LocalProcess) -> Self {
        let is_lock = |found: &CollectionRef<'_>| found.kind() == CollectionKind::Lock;
        let wrong_kind = found.filter(|found| !is_lock(found)).map(CollectionRef::kind);
        Self {
            lock: found.filter(is_lock),
            wrong_kind,
            process,
            visible: Visible::default(),
            types: PhantomData,
        }
    }

    pub(crate) fn within(self, visible: Visible<'a>) -> Self {
        Self { visible, ..self }
    }

    /// Returns the fence of the lock if this process holds it by this request, and no other process
    /// can hold it. O(1).
    ///
    /// Call this before each action that needs the lock, after passing the ticks that have passed.
    /// Later holders have later fences.
    #[must_use]
    pub fn fence(&self, request: LockRequest) -> Option<Fence> {
        let LocalProcess { identity, group, is_confirmed } = self.process;
        let held = self.holding().find(|held| held.request == request.0);
        let held = held.filter(|held| held.owner == identity && is_confirmed)?;
        Some(Fence::new(group?, held.granted_at, 0))
    }

    /// Returns the requests of this process, in order. O(n) for *n* requests.
    ///
    /// If the outcome of an [`acquire`](crate::Lock::acquire) is unknown, release those that the process
    /// does not use.
    pub fn own_requests(&self) -> impl Iterator<Item = LockRequest> + use<'a, T, C> {
        let owner = Lifetime::Owned(self.process.identity.into());
        let requests = self.lock.into_iter().flat_map(CollectionRef::entries_with_lifetimes);
        let own = requests.filter(move |(_, lifetime)| *lifetime == owner);
        own.filter_map(|(entry, _)| request_of(entry.key()).map(LockRequest))
    }

    /// Returns whether a request holds the lock or waits. O(1).
    #[must_use]
    pub fn contains(&self, request: LockRequest) -> bool {
        self.lock.is_some_and(|lock| lock.lifetime(&key(request.0)).is_some())
    }

    /// Returns the number of requests that wait. O(1).
    #[must_use]
    pub fn waiting(&self) -> usize {
        let requests = self.lock.map_or(0, CollectionRef::len);
        let permits = self.lock.and_then(permits).unwrap_or(0);
        usize::try_from(requests.saturating_sub(permits.into())).expect("requests are in memory")
    }

    fn holding(&self) -> impl Iterator<Item = Holder> + use<'a, T, C> {
        self.lock.into_iter().flat_map(holders)
    }
}

impl<'a, T, C: Codec<T>> LockView<'a, T, C> {
    /// Returns the holder, or `None` if the lock is free. If it has several, returns the first one. O(1).
    ///
    /// # Errors
    /// If the value cannot be decoded, or the name belongs to a collection of another kind.
    pub fn holder(&self) -> Result<Option<LockHolder<T>>, ViewError> {
        match self.wrong_kind {
            Some(actual) => Err(ViewError::WrongKind { actual }),
            None => Ok(self.holders().next().transpose()?),
        }
    }

    /// Iterates over the holders, from the earliest to the latest request. There can be several if the
    /// lock has [permits](crate::Lock::with_permits).
    pub fn holders(
        &self,
    ) -> impl Iterator<Item = Result<LockHolder<T>, ValueError>> + use<'a, T, C> {
        let (lock, within) = (self.lock, within(self.lock));
        self.visible.all(self.holding().map(move |Holder { request, owner, value, .. }| {
            lock.map_or(Ok(()), |lock| {
                check_data(lock.name(), lock.shape(), types_of_value::<T, C>())
            })?;
            let value = C::decode(&value).map_err(within)?;
            Ok(LockHolder { request: LockRequest(request), owner, value })
        }))
    }
}

impl<T, C> Clone for LockView<'_, T, C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T, C> Copy for LockView<'_, T, C> {}

impl<T, C> fmt::Debug for LockView<'_, T, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let holders: Vec<Holder> = self.holding().collect();
        f.debug_struct("LockView")
            .field("holders", &holders)
            .field("waiting", &self.waiting())
            .finish()
    }
}
