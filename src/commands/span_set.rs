//! Finds the spans that contain a key, among many: an AVL tree in which each node knows the last end below it.

use alloc::sync::Arc;
use core::cmp::Ordering;

use super::change::Change;
use super::span::KeySpan;
use crate::types::Bytes;

/// Pairs of a span and a value. Only for `hamok-app`.
///
/// A change takes O(log n), and so does a search for each pair that it finds. A clone takes O(1), and later changes
/// do not affect it.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq)]
pub struct SpanSet<T>(Option<Arc<Node<T>>>);

#[derive(Clone, Debug, PartialEq)]
struct Node<T> {
    span: KeySpan,
    value: T,
    /// The last end of its span and of all spans below it.
    last_end: End,
    height: u8,
    /// Ordered by the span, and then by the value.
    left: SpanSet<T>,
    right: SpanSet<T>,
}

/// The end of a span. `None` is after all keys.
type End = Option<Bytes>;

#[derive(Clone, Copy)]
enum Side {
    Left,
    Right,
}

impl<T> SpanSet<T> {
    pub(crate) const EMPTY: Self = Self(None);

    /// Returns whether it has no pair.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Visits all pairs.
    pub fn for_each(&self, visit: &mut dyn FnMut(&KeySpan, &T)) {
        let Some(node) = &self.0 else { return };
        node.left.for_each(visit);
        visit(&node.span, &node.value);
        node.right.for_each(visit);
    }

    /// Visits the pairs whose spans have the key of a change, or all pairs if it concerns a whole collection.
    pub fn for_each_affected(&self, change: &Change, visit: &mut dyn FnMut(&KeySpan, &T)) {
        match change.map_key() {
            Some(key) => self.for_each_containing(key, visit),
            None => self.for_each(visit),
        }
    }

    /// Visits the pairs whose spans have this key.
    pub fn for_each_containing(&self, key: &[u8], visit: &mut dyn FnMut(&KeySpan, &T)) {
        self.search(key, &|start| start <= key, visit);
    }

    /// Visits the pairs whose spans begin before the end of these keys, and end after their start.
    pub fn for_each_overlapping(&self, keys: &KeySpan, visit: &mut dyn FnMut(&KeySpan, &T)) {
        self.search(&keys.start, &|start| keys.ends_after(start), visit);
    }

    /// Returns whether one of its spans has this key.
    pub(crate) fn covers_key(&self, key: &[u8]) -> bool {
        self.reach(key).is_some()
    }

    /// Returns whether its spans have all these keys together.
    pub(crate) fn covers(&self, keys: &KeySpan) -> bool {
        let mut next: &[u8] = &keys.start;
        while keys.ends_after(next) {
            let Some(end) = self.reach(next) else { return false };
            let Some(end) = end else { return true };
            next = end;
        }
        true
    }

    /// Returns the last end of the spans that have this key.
    fn reach(&self, key: &[u8]) -> Option<&End> {
        let mut reach = None;
        let mut tree = self;
        while let Some(node) = &tree.0 {
            if *key < *node.span.start {
                tree = &node.left;
                continue;
            }

            let end = node.left.extend(&node.span.end);
            reach = Some(reach.map_or(end, |other| later(other, end)));
            tree = &node.right;
        }
        reach.filter(|end| is_after(end, key))
    }

    /// Visits the spans that end after `first` and begin early enough.
    fn search(
        &self,
        first: &[u8],
        is_early: &dyn Fn(&[u8]) -> bool,
        visit: &mut dyn FnMut(&KeySpan, &T),
    ) {
        let Some(node) = &self.0 else { return };
        if !is_after(&node.last_end, first) {
            return;
        }

        node.left.search(first, is_early, visit);
        if is_early(&node.span.start) {
            if node.span.ends_after(first) {
                visit(&node.span, &node.value);
            }
            node.right.search(first, is_early, visit);
        }
    }

    /// Returns the last of its own ends and this one.
    fn extend<'a>(&'a self, end: &'a End) -> &'a End {
        self.0.as_ref().map_or(end, |node| later(&node.last_end, end))
    }

    fn height(&self) -> u8 {
        self.0.as_ref().map_or(0, |node| node.height)
    }
}

impl<T: Clone + Ord> SpanSet<T> {
    /// Adds a pair. Returns whether it is new.
    pub fn insert(&mut self, span: KeySpan, value: T) -> bool {
        if self.is_empty() {
            let (left, right) = Default::default();
            let last_end = span.end.clone();
            self.0 = Some(Arc::new(Node { span, value, last_end, height: 1, left, right }));
            return true;
        }

        let node = self.root();
        let Some(side) = node.side_of(&span, &value) else { return false };
        let is_new = node.child(side).insert(span, value);
        self.balance();
        is_new
    }

    /// Removes a pair. Returns whether it existed.
    pub fn remove(&mut self, span: &KeySpan, value: &T) -> bool {
        if self.is_empty() {
            return false;
        }

        let node = self.root();
        let mut existed = true;
        if let Some(side) = node.side_of(span, value) {
            existed = node.child(side).remove(span, value);
        } else if node.right.is_empty() {
            *self = core::mem::take(&mut node.left);
            return true;
        } else {
            let next = node.right.pop_first();
            node.span = next.span;
            node.value = next.value;
        }
        self.balance();
        existed
    }

    fn pop_first(&mut self) -> Node<T> {
        if self.root().left.is_empty() {
            let mut first = Arc::unwrap_or_clone(self.0.take().expect("it has a root"));
            *self = core::mem::take(&mut first.right);
            return first;
        }

        let first = self.root().left.pop_first();
        self.balance();
        first
    }

    /// Restores the invariants of the root, after the height of a child has changed by at most one.
    fn balance(&mut self) {
        let node = self.root();
        let (left, right) = (node.left.height(), node.right.height());
        if left.abs_diff(right) <= 1 {
            return node.summarize();
        }

        let high = if left > right { Side::Left } else { Side::Right };
        let child = node.child(high).root();
        if child.child(high.opposite()).height() > child.child(high).height() {
            node.child(high).lift(high.opposite());
        }
        self.lift(high);
    }

    /// Rotates the tree, so that a child becomes its root.
    fn lift(&mut self, side: Side) {
        let mut child = core::mem::take(self.root().child(side));
        *self.root().child(side) = core::mem::take(child.root().child(side.opposite()));
        self.root().summarize();

        *child.root().child(side.opposite()) = core::mem::take(self);
        child.root().summarize();
        *self = child;
    }

    fn root(&mut self) -> &mut Node<T> {
        Arc::make_mut(self.0.as_mut().expect("the tree is not empty"))
    }
}

impl<T> Default for SpanSet<T> {
    fn default() -> Self {
        Self::EMPTY
    }
}

impl<T: Ord> Node<T> {
    /// Returns `None` for its own pair.
    fn side_of(&self, span: &KeySpan, value: &T) -> Option<Side> {
        match (span, value).cmp(&(&self.span, &self.value)) {
            Ordering::Less => Some(Side::Left),
            Ordering::Equal => None,
            Ordering::Greater => Some(Side::Right),
        }
    }

    fn child(&mut self, side: Side) -> &mut SpanSet<T> {
        match side {
            Side::Left => &mut self.left,
            Side::Right => &mut self.right,
        }
    }

    fn summarize(&mut self) {
        self.height = 1 + self.left.height().max(self.right.height());
        self.last_end = self.left.extend(self.right.extend(&self.span.end)).clone();
    }
}

impl Side {
    fn opposite(self) -> Self {
        match self {
            Self::Left => Self::Right,
            Self::Right => Self::Left,
        }
    }
}

fn is_after(end: &End, key: &[u8]) -> bool {
    end.as_ref().is_none_or(|end| *key < **end)
}

fn later<'a>(one: &'a End, other: &'a End) -> &'a End {
    match other {
        Some(key) if is_after(one, key) => one,
        Some(_) | None => other,
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    const KEYS: u8 = 24;

    /// Some are empty, and some have no end.
    fn span() -> impl Strategy<Value = KeySpan> {
        (0..KEYS, 0..5_u8).prop_map(|(start, len)| KeySpan {
            start: [start][..].into(),
            end: (start + len < KEYS).then(|| [start + len][..].into()),
        })
    }

    fn assert_balanced(tree: &SpanSet<u8>) {
        let Some(node) = &tree.0 else { return };
        let (left, right) = (node.left.height(), node.right.height());
        assert!(left.abs_diff(right) <= 1 && node.height == 1 + left.max(right));
        assert_balanced(&node.left);
        assert_balanced(&node.right);
    }

    fn assert_agrees(tree: &SpanSet<u8>, pairs: &BTreeSet<(KeySpan, u8)>, keys: &KeySpan) {
        assert_balanced(tree);

        let mut found = Vec::new();
        tree.for_each_containing(&keys.start, &mut |span, value| {
            found.push((span.clone(), *value))
        });
        assert!(found.iter().eq(pairs.iter().filter(|(span, _)| span.contains(&keys.start))));
        assert_eq!(tree.covers_key(&keys.start), !found.is_empty());

        let overlaps = |(span, _): &&(KeySpan, u8)| span.intersection(keys).is_some();
        found.clear();
        tree.for_each_overlapping(keys, &mut |span, value| found.push((span.clone(), *value)));
        assert!(found.iter().filter(overlaps).eq(pairs.iter().filter(overlaps)));

        let is_missing = |key: &[u8]| !pairs.iter().any(|(span, _)| span.contains(key));
        let has_gap = (0..=KEYS).any(|key| keys.contains(&[key]) && is_missing(&[key]));
        assert_eq!(tree.covers(keys), !has_gap);
    }

    proptest! {
        #[test]
        fn a_set_and_its_clones_agree_with_a_list(
            steps in prop::collection::vec((0..3_usize, span(), 0..2_u8, span()), 0..60),
        ) {
            let (mut tree, mut pairs) = (SpanSet::default(), BTreeSet::new());
            for (kind, span, value, keys) in steps {
                let (former_tree, former_pairs) = (tree.clone(), pairs.clone());
                let mut pair = (span, value);
                if kind > 0 {
                    assert_eq!(tree.insert(pair.0.clone(), value), pairs.insert(pair));
                } else {
                    pair = pairs.range(pair.clone()..).next().cloned().unwrap_or(pair);
                    assert_eq!(tree.remove(&pair.0, &pair.1), pairs.remove(&pair));
                }

                assert_agrees(&tree, &pairs, &keys);
                assert_agrees(&former_tree, &former_pairs, &keys);
            }
        }
    }
}
