//! Ordered values: the sequential model of queues.

use std::collections::VecDeque;
use std::fmt;

use super::text::write_list;

/// The values of a queue, from front to back.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Items<T>(pub(super) VecDeque<T>);

/// A change at the back or the front of a queue, or the removal of all values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueueChange<T> {
    Add { value: T },
    Remove { value: T },
    Clear,
}

impl<T: PartialEq> Items<T> {
    /// Applies a reported change. Returns false if the values contradict it.
    pub(super) fn apply_change(&mut self, change: QueueChange<T>) -> bool {
        match change {
            QueueChange::Add { value } => {
                self.0.push_back(value);
                true
            }
            QueueChange::Remove { value } => self.0.pop_front() == Some(value),
            QueueChange::Clear => !std::mem::take(&mut self.0).is_empty(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<'a> Items<&'a str> {
    pub(super) fn iter(&self) -> impl Iterator<Item = &'a str> {
        self.0.iter().copied()
    }
}

impl QueueChange<String> {
    pub(super) fn borrowed(&self) -> QueueChange<&str> {
        match self {
            Self::Add { value } => QueueChange::Add { value },
            Self::Remove { value } => QueueChange::Remove { value },
            Self::Clear => QueueChange::Clear,
        }
    }
}

impl<T> Default for Items<T> {
    fn default() -> Self {
        Self(VecDeque::new())
    }
}

impl<T> FromIterator<T> for Items<T> {
    fn from_iter<I: IntoIterator<Item = T>>(values: I) -> Self {
        Self(values.into_iter().collect())
    }
}

impl<T: fmt::Debug> fmt::Display for QueueChange<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Add { value } => write!(f, "add {value:?}"),
            Self::Remove { value } => write!(f, "remove {value:?}"),
            Self::Clear => f.write_str("clear"),
        }
    }
}

impl<T: AsRef<str>> fmt::Display for Items<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_list(f, &self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_contradictory_change_is_rejected() {
        let full = || {
            let mut items = Items::default();
            assert!(items.apply_change(QueueChange::Add { value: "1" }));
            assert!(items.apply_change(QueueChange::Add { value: "2" }));
            items
        };
        assert!(full().apply_change(QueueChange::Remove { value: "1" }));
        assert!(!full().apply_change(QueueChange::Remove { value: "2" }));
        assert!(!Items::<&str>::default().apply_change(QueueChange::Remove { value: "1" }));
        assert!(!Items::<&str>::default().apply_change(QueueChange::Clear));
    }
}
