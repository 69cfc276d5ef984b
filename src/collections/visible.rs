//! Which part of a collection a local read can use.

use core::iter::{Chain, Flatten};
use core::option::IntoIter;

use super::codec::ValueError;
use super::view_error::ViewError;
use crate::commands::{KeyRange, KeySpan, SpanSet};

/// What a client follows of a collection. `None` on a member.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Visible<'a> {
    pub(crate) followed: Option<&'a SpanSet<u64>>,
    pub(crate) lacks_details: bool,
    /// With the number that it has given to the view.
    pub(crate) observer: Option<(&'static ReadObserver, usize)>,
}

/// Receives what local reads access, for the reports of the simulator.
#[derive(Debug)]
pub struct ReadObserver {
    /// Receives the name of a collection, and returns a number for this view of it.
    pub open: fn(&str) -> usize,
    /// Receives that number, and a key or a prefix of keys.
    pub access: fn(usize, &[u8]),
}

impl Visible<'_> {
    /// Returns whether all keys with this prefix are followed.
    pub(crate) fn covers(self, prefix: &[u8]) -> bool {
        self.followed.is_none() || self.covers_span(&KeySpan::of_prefix(prefix))
    }

    pub(crate) fn covers_span(self, keys: &KeySpan) -> bool {
        let Some(all) = self.followed else { return true };
        !all.is_empty() && all.covers(keys)
    }

    pub(crate) fn covers_key(self, key: &[u8]) -> bool {
        self.followed.is_none_or(|all| all.covers_key(key))
    }

    pub(super) fn check(self, prefix: &[u8]) -> Result<(), ViewError> {
        self.access(prefix, self.covers(prefix))
    }

    pub(super) fn check_key(self, key: &[u8]) -> Result<(), ViewError> {
        self.access(key, self.covers_key(key))
    }

    pub(super) fn check_range(self, range: &KeyRange) -> Result<(), ViewError> {
        let is_covered = self.followed.is_none() || self.covers_span(&KeySpan::of_range(range, 0));
        self.access(range.common_prefix(), is_covered)
    }

    fn access(self, keys: &[u8], is_covered: bool) -> Result<(), ViewError> {
        if let Some((observer, view)) = self.observer {
            (observer.access)(view, keys);
        }
        if is_covered { Ok(()) } else { Err(ViewError::NotFollowed) }
    }

    pub(super) fn check_details(self) -> Result<(), ViewError> {
        if self.lacks_details { Err(ViewError::NotForClients) } else { Ok(()) }
    }

    /// Returns the items if the whole collection is followed, and otherwise one error.
    pub(super) fn all<T, I>(self, items: I) -> Checked<T, I>
    where
        I: Iterator<Item = Result<T, ValueError>>,
    {
        unless(self.check(&[]).is_err().then_some(ValueError::NotFollowed), items)
    }

    /// Like [`all`](Self::all), for items that are details.
    pub(super) fn all_details<T, I>(self, items: I) -> Checked<T, I>
    where
        I: Iterator<Item = Result<T, ValueError>>,
    {
        if self.lacks_details && self.covers(&[]) {
            return unless(Some(ValueError::NotForClients), items);
        }
        self.all(items)
    }
}

fn unless<T, I>(error: Option<ValueError>, items: I) -> Checked<T, I>
where
    I: Iterator<Item = Result<T, ValueError>>,
{
    let items = error.is_none().then_some(items);
    error.map(Err).into_iter().chain(items.into_iter().flatten())
}

type Checked<T, I> = Chain<IntoIter<Result<T, ValueError>>, Flatten<IntoIter<I>>>;
