//! Local reads of the subscriptions of an emitter.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use super::handle::{named, text};
use super::state::{self, Subscription};
use crate::collections::call::Types;
use crate::collections::codec::{Codec, DefaultCodec, ValueError};
use crate::collections::results::{decode_named, within};
use crate::collections::shapes::{check_view, types_of_value};
use crate::collections::visible::Visible;
use crate::commands::CollectionKind;
use crate::tables::{CollectionRef, Slot};
use crate::types::{Configuration, NodeId};

/// Local reads of the subscriptions of an emitter: what one node has applied. It may lag behind the
/// group.
///
/// An emitter that does not exist reads as empty, and so does a name that belongs to a collection
/// of another kind. The costs are for an emitter of *n* subscriptions in a group of *m* members.
pub struct EmitterView<'a, E, M = (), C = DefaultCodec> {
    emitter: Option<CollectionRef<'a>>,
    members: &'a Configuration,
    visible: Visible<'a>,
    types: Types<E, M, C>,
}

impl<'a, E, M, C> EmitterView<'a, E, M, C> {
    pub(crate) fn new(found: Option<CollectionRef<'a>>, members: &'a Configuration) -> Self {
        let emitter = found.filter(|found| found.kind() == CollectionKind::Emitter);
        Self { emitter, members, visible: Visible::default(), types: PhantomData }
    }

    pub(crate) fn within(self, visible: Visible<'a>) -> Self {
        Self { visible, ..self }
    }

    /// Returns the number of subscriptions, to all events together. O(1), plus the subscriptions of
    /// [absent](Configuration::absent) members, which do not count.
    #[must_use]
    pub fn len(&self) -> usize {
        let len = self.emitter.map_or(0, |emitter| state::len(emitter, self.members));
        usize::try_from(len).expect("subscriptions in memory are counted by a usize")
    }

    /// Returns whether there are no subscriptions. The costs are those of [`len`](Self::len).
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the subscribers of an event, ordered by id. This node would send the event to them.
    /// O(m log n).
    #[must_use]
    pub fn subscribers(&self, event: &str) -> Vec<NodeId> {
        state::subscribers(self.emitter, self.members, &named(event)).map(|peer| peer.id).collect()
    }

    fn slots(&self) -> impl DoubleEndedIterator<Item = Slot> + use<'a, E, M, C> {
        let members = self.members;
        let slots = self.emitter.map(CollectionRef::slots).unwrap_or_default();
        slots.filter(move |slot| state::is_active(slot, members))
    }
}

impl<'a, E, M, C: Codec<M>> EmitterView<'a, E, M, C> {
    /// Iterates over the subscriptions: event name, subscriber and metadata. They are in the order
    /// in which they were made, which is the same on all nodes. O(n).
    pub fn subscriptions(
        &self,
    ) -> impl DoubleEndedIterator<Item = Result<(String, NodeId, M), ValueError>> + use<'a, E, M, C>
    {
        let checked = check_view(self.emitter, types_of_value::<M, C>());
        let decoded = self.slots().map(move |slot| {
            checked.clone()?;
            let Subscription { event, subscriber } =
                Subscription::from_slot(&slot).ok_or(ValueError::Malformed)?;
            Ok((text(&event)?, subscriber.id, decode_named::<M, C>(&event, &slot.value)?))
        });
        let within = within(self.emitter);
        self.visible.all_details(decoded.map(move |result| result.map_err(within)))
    }
}

impl<E, M, C> Clone for EmitterView<'_, E, M, C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<E, M, C> Copy for EmitterView<'_, E, M, C> {}

impl<E, M, C> fmt::Debug for EmitterView<'_, E, M, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subscriptions = self.slots().filter_map(|slot| {
            let Subscription { event, subscriber } = Subscription::from_slot(&slot)?;
            Some(((event, subscriber), slot.value))
        });
        f.debug_map().entries(subscriptions).finish()
    }
}
