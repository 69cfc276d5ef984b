//! Local reads of a replicated queue.

use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use crate::collections::call::Types;
use crate::collections::codec::{Codec, DefaultCodec, ValueError};
use crate::collections::export::Export;
use crate::collections::results::within;
use crate::collections::shapes::{check_view, types_of_value};
use crate::collections::view_error::ViewError;
use crate::collections::visible::Visible;
use crate::commands::{CollectionKind, Contents};
use crate::tables::{CollectionRef, Slot};

/// Local reads of a queue: what one node has applied. It may lag behind the group.
///
/// A queue that does not exist reads as empty. If the name belongs to a collection of another kind,
/// [`peek`](QueueView::peek) and [`export`](QueueView::export) return [`ViewError::WrongKind`]; the
/// other methods read it as empty. The costs are for a queue of *n* values.
pub struct QueueView<'a, T, C = DefaultCodec> {
    queue: Option<CollectionRef<'a>>,
    wrong_kind: Option<CollectionKind>,
    visible: Visible<'a>,
    types: Types<T, T, C>,
}

impl<'a, T, C> QueueView<'a, T, C> {
    pub(crate) fn new(found: Option<CollectionRef<'a>>) -> Self {
        let is_queue = |found: &CollectionRef<'_>| found.kind() == CollectionKind::Queue;
        let wrong_kind = found.filter(|found| !is_queue(found)).map(CollectionRef::kind);
        Self {
            queue: found.filter(is_queue),
            wrong_kind,
            visible: Visible::default(),
            types: PhantomData,
        }
    }

    pub(crate) fn within(self, visible: Visible<'a>) -> Self {
        Self { visible, ..self }
    }

    /// Returns the number of values. O(1).
    #[must_use]
    pub fn len(&self) -> usize {
        let len = self.queue.map_or(0, CollectionRef::len);
        usize::try_from(len).expect("values in memory are counted by a usize")
    }

    /// Returns whether there are no values. O(1).
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns a copy of the queue for [`import`](crate::Queue::import). O(n).
    ///
    /// # Errors
    /// If the name belongs to a collection of another kind.
    pub fn export(&self) -> Result<Export, ViewError> {
        self.visible.check(&[])?;
        if let Some(actual) = self.wrong_kind {
            return Err(ViewError::WrongKind { actual });
        }
        let values: Vec<_> = self.slots().map(|slot| slot.value.clone()).collect();
        Ok(Export::new(Contents::Queue(values), self.queue.and_then(CollectionRef::shape)))
    }

    fn slots(&self) -> impl DoubleEndedIterator<Item = Slot> + use<'a, T, C> {
        self.queue.map(CollectionRef::slots).unwrap_or_default()
    }
}

impl<'a, T, C: Codec<T>> QueueView<'a, T, C> {
    /// Returns the first value without removing it. O(log n).
    ///
    /// # Errors
    /// If the value cannot be decoded, or the name belongs to a collection of another kind.
    pub fn peek(&self) -> Result<Option<T>, ViewError> {
        match self.wrong_kind {
            Some(actual) => Err(ViewError::WrongKind { actual }),
            None => Ok(self.iter().next().transpose()?),
        }
    }

    /// Iterates over the values, from the first to the last. O(n).
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = Result<T, ValueError>> + use<'a, T, C> {
        let checked = check_view(self.queue, types_of_value::<T, C>());
        let within = within(self.queue);
        let decode =
            move |slot: Slot| checked.clone().and_then(|()| C::decode(&slot.value).map_err(within));
        self.visible.all(self.slots().map(decode))
    }
}

impl<T, C> Clone for QueueView<'_, T, C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T, C> Copy for QueueView<'_, T, C> {}

impl<T, C> fmt::Debug for QueueView<'_, T, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.slots().map(|slot| slot.value)).finish()
    }
}
