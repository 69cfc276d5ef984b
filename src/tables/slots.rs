//! Iterates over the slots of any collection.
//!
//! A view compiles its iterators again for each type. Nested `flat_map` and `chain` take longer to compile.

use core::ops::Range;

use super::contents::{Contents, Slot};
use super::keyed_slots::Iter;

/// Slots, ordered by position. The default has none.
#[derive(Default)]
pub(crate) struct Slots<'a>(Option<Source<'a>>);

enum Source<'a> {
    Keyed(Iter<'a>),
    Queue(&'a Contents, Range<u64>),
}

impl<'a> Slots<'a> {
    pub(super) fn of(contents: &'a Contents) -> Self {
        Self(Some(match contents {
            Contents::Keyed(slots) => Source::Keyed(slots.iter()),
            Contents::Queue { .. } => Source::Queue(contents, contents.queue_positions()),
        }))
    }
}

impl Iterator for Slots<'_> {
    type Item = Slot;

    fn next(&mut self) -> Option<Slot> {
        match self.0.as_mut()? {
            Source::Keyed(slots) => slots.next().map(Slot::from),
            Source::Queue(contents, positions) => contents.at_position(positions.next()?),
        }
    }
}

impl DoubleEndedIterator for Slots<'_> {
    fn next_back(&mut self) -> Option<Slot> {
        match self.0.as_mut()? {
            Source::Keyed(slots) => slots.next_back().map(Slot::from),
            Source::Queue(contents, positions) => contents.at_position(positions.next_back()?),
        }
    }
}
