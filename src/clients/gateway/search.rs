//! Searches the history for the changes that a client has missed, a part in each step.

use alloc::vec::Vec;

use super::access::Access;
use super::work::{HISTORY_ITEM_BYTES, STEP_WORK, Work};
use crate::commands::KeySpan;
use crate::interface::Follow;
use crate::node::Serving;
use crate::types::{Index, Name, SortedSet};

/// Positions count from the first item after `start`. They stay valid while the history reaches back that far.
#[derive(Debug)]
pub(super) struct Search {
    start: Index,
    /// Sorted, and joined where they overlap. So a binary search finds the follow of a key.
    follows: Vec<Keys>,
    /// The position of the next item.
    next: usize,
    /// The positions of the missed items.
    pub(super) found: Vec<usize>,
    /// The size of their messages.
    bytes: u64,
    max_bytes: u64,
    /// Whether it waits among the long searches.
    pub(super) is_listed: bool,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Keys {
    name: Name,
    span: KeySpan,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Incomplete,
    /// It has reached the latest item.
    Complete,
    /// The history lacks some changes, or they are too large.
    Failed,
}

impl Search {
    pub(super) fn new(start: Index, follows: &SortedSet<Follow>, max_bytes: u64) -> Self {
        let follows = joined(follows);
        Self { start, follows, next: 0, found: Vec::new(), bytes: 0, max_bytes, is_listed: false }
    }

    /// Returns the number of items that it has not read.
    pub(super) fn remaining(&self, node: &Serving<'_>) -> u64 {
        match node.history.after(self.start) {
            Some(items) if !self.follows.is_empty() => (items.len() - self.next) as u64,
            _ => 0,
        }
    }

    /// Returns whether the rest exceeds the budget of a step.
    pub(super) fn is_long(&self, node: &Serving<'_>) -> bool {
        self.bytes <= self.max_bytes && self.remaining(node) * HISTORY_ITEM_BYTES > STEP_WORK
    }

    pub(super) fn advance(
        &mut self,
        access: &Access,
        node: &Serving<'_>,
        work: &mut Work,
    ) -> Progress {
        if self.follows.is_empty() {
            return Progress::Complete;
        }
        let Some(items) = node.history.after(self.start) else { return Progress::Failed };

        let end = work.bytes + STEP_WORK;
        for item in items.skip(self.next) {
            if self.bytes > self.max_bytes {
                break;
            }
            if work.bytes >= end {
                return Progress::Incomplete;
            }

            // The kind of replaced contents is checked later.
            if self.is_followed(&item.name, node.history.key(item))
                && (item.replaces_contents() || access.sees(&item.name, item.kind()))
            {
                self.found.push(self.next);
                self.bytes += item.message_bytes();
            }
            self.next += 1;
            work.bytes += HISTORY_ITEM_BYTES;
        }
        if self.bytes > self.max_bytes { Progress::Failed } else { Progress::Complete }
    }

    /// A change without a key concerns all follows of its collection.
    fn is_followed(&self, name: &Name, key: Option<&[u8]>) -> bool {
        let Some(key) = key else {
            return self.follows.binary_search_by(|follow| follow.name.cmp(name)).is_ok();
        };
        let end = self
            .follows
            .partition_point(|follow| (&follow.name, &*follow.span.start) <= (name, key));
        self.follows[..end]
            .last()
            .is_some_and(|follow| follow.name == *name && follow.span.contains(key))
    }
}

fn joined(follows: &SortedSet<Follow>) -> Vec<Keys> {
    let mut sorted = Vec::new();
    for follow in follows.iter() {
        sorted.push(Keys { name: follow.name.clone(), span: follow.keys() });
    }
    sorted.sort_unstable();

    let mut joined: Vec<Keys> = Vec::new();
    for next in sorted {
        match joined.last_mut() {
            Some(last) if last.name == next.name && last.span.contains(&next.span.start) => {
                if last.span.end.as_ref().is_some_and(|end| next.span.ends_after(end)) {
                    last.span.end = next.span.end;
                }
            }
            Some(_) | None => joined.push(next),
        }
    }
    joined
}
