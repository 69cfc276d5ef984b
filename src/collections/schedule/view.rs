//! Local reads of a schedule.

use core::fmt;
use core::marker::PhantomData;

use crate::collections::call::Types;
use crate::collections::codec::{Codec, DefaultCodec, ValueError};
use crate::collections::encode_as::{EncodeAs, to_find};
use crate::collections::results::{decode_key, within};
use crate::collections::shapes::{check_view, types_of_keys};
use crate::collections::view_error::ViewError;
use crate::collections::visible::Visible;
use crate::commands::CollectionKind;
use crate::tables::CollectionRef;

/// Local reads of a schedule: what one node has applied. It may lag behind the group.
///
/// A schedule that does not exist, or whose name belongs to a collection of another kind, reads as
/// empty.
pub struct ScheduleView<'a, K, C = DefaultCodec> {
    schedule: Option<CollectionRef<'a>>,
    visible: Visible<'a>,
    types: Types<K, K, C>,
}

impl<'a, K, C> ScheduleView<'a, K, C> {
    pub(crate) fn new(found: Option<CollectionRef<'a>>) -> Self {
        let schedule = found.filter(|found| found.kind() == CollectionKind::Schedule);
        Self { schedule, visible: Visible::default(), types: PhantomData }
    }

    pub(crate) fn within(self, visible: Visible<'a>) -> Self {
        Self { visible, ..self }
    }

    /// Returns the number of transactions that were neither executed nor cancelled. O(1).
    #[must_use]
    pub fn len(&self) -> usize {
        let len = self.schedule.map_or(0, CollectionRef::len);
        usize::try_from(len).expect("entries in memory are counted by a usize")
    }

    /// Returns whether there are no transactions. O(1).
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl<'a, K, C: Codec<K>> ScheduleView<'a, K, C> {
    /// Returns whether there is a transaction for `key`. O(1).
    ///
    /// # Errors
    /// If the key cannot be encoded, or the schedule has another type of keys.
    pub fn contains_key(&self, key: impl EncodeAs<K, C>) -> Result<bool, ViewError> {
        check_view(self.schedule, types_of_keys::<K, C>())?;
        let key = to_find::<K, C>(key)?;
        Ok(self.schedule.is_some_and(|schedule| schedule.entry(&key).is_some()))
    }

    /// Iterates over the keys, in the order in which they were first scheduled.
    pub fn keys(&self) -> impl Iterator<Item = Result<K, ValueError>> + use<'a, K, C> {
        let entries = self.schedule.into_iter().flat_map(CollectionRef::entries);
        let within = within(self.schedule);
        let checked = check_view(self.schedule, types_of_keys::<K, C>());
        self.visible.all_details(entries.map(move |entry| {
            checked.clone()?;
            decode_key::<K, C>(entry.key()).map_err(within)
        }))
    }
}

impl<K, C> Clone for ScheduleView<'_, K, C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<K, C> Copy for ScheduleView<'_, K, C> {}

impl<K, C> fmt::Debug for ScheduleView<'_, K, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScheduleView").field("len", &self.len()).finish()
    }
}
