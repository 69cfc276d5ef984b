//! Bounded queues between the node and its subscribers.

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::sync::{Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};

use crate::watch::locked;

/// The items for one subscriber. The node never waits for it: if the queue is full, the subscriber
/// loses its items and receives a [`Gap`] instead.
#[derive(Debug)]
pub(crate) struct Feed<T>(Mutex<Queue<T>>);

/// Items that a subscriber did not receive. It precedes the items that are still in the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Gap {
    /// The queue was full.
    Lagged { items: u64 },
    /// A snapshot replaced the collection.
    Restored,
}

#[derive(Debug)]
struct Queue<T> {
    /// Each with the sum of the sizes of all items before it.
    items: VecDeque<(T, u64)>,
    /// The sum of the sizes of all items so far.
    pushed: u64,
    /// The most items, and their most bytes. A larger item is alone in the queue.
    capacity: (usize, u64),
    gap: Option<Gap>,
    is_closed: bool,
    reader: Option<Waker>,
}

impl<T> Feed<T> {
    pub(crate) fn new(capacity: (usize, u64)) -> Self {
        let (items, gap, reader) = (VecDeque::new(), None, None);
        Self(Mutex::new(Queue { items, pushed: 0, capacity, gap, is_closed: false, reader }))
    }

    pub(crate) fn push(&self, item: T)
    where
        T: Hash,
    {
        let mut queue = self.lock();
        let mut end = Size(queue.pushed);
        item.hash(&mut end);
        let (most_items, most_bytes) = queue.capacity;
        let is_too_large = queue.items.front().is_some_and(|(_, start)| end.0 - start > most_bytes);
        if queue.items.len() == most_items || is_too_large {
            let before = match queue.gap {
                Some(Gap::Lagged { items }) => items,
                Some(Gap::Restored) | None => 0,
            };
            queue.gap = Some(Gap::Lagged { items: before + queue.items.len() as u64 });
            queue.items.clear();
        }
        let start = std::mem::replace(&mut queue.pushed, end.0);
        queue.items.push_back((item, start));
        wake(queue);
    }

    /// Replaces the waiting items by [`Gap::Restored`].
    pub(crate) fn restore(&self) {
        let mut queue = self.lock();
        queue.items.clear();
        queue.gap = Some(Gap::Restored);
        wake(queue);
    }

    /// Discards everything that waits for the subscriber.
    pub(crate) fn clear(&self) {
        let mut queue = self.lock();
        queue.items.clear();
        queue.gap = None;
    }

    /// Ends the feed. The subscriber still receives the waiting items.
    pub(crate) fn close(&self) {
        let mut queue = self.lock();
        queue.is_closed = true;
        wake(queue);
    }

    pub(crate) fn poll(&self, context: &Context<'_>) -> Poll<Option<Result<T, Gap>>> {
        let mut queue = self.lock();
        if let Some(gap) = queue.gap.take() {
            return Poll::Ready(Some(Err(gap)));
        }
        if let Some((item, _)) = queue.items.pop_front() {
            return Poll::Ready(Some(Ok(item)));
        }
        if queue.is_closed {
            return Poll::Ready(None);
        }
        queue.reader = Some(context.waker().clone());
        Poll::Pending
    }

    fn lock(&self) -> MutexGuard<'_, Queue<T>> {
        locked(&self.0)
    }
}

/// Counts the bytes of a value instead of hashing them. It does not read them.
struct Size(u64);

impl Hasher for Size {
    fn write(&mut self, bytes: &[u8]) {
        self.0 += bytes.len() as u64;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

/// Wakes the subscriber after the queue is unlocked.
fn wake<T>(mut queue: MutexGuard<'_, Queue<T>>) {
    let reader = queue.reader.take();
    drop(queue);
    if let Some(reader) = reader {
        reader.wake();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn poll(feed: &Feed<u64>) -> Poll<Option<Result<u64, Gap>>> {
        feed.poll(&Context::from_waker(Waker::noop()))
    }

    #[test]
    fn a_slow_subscriber_receives_the_number_of_lost_items_and_then_the_latest() {
        for (capacity, full) in [((8, 1000), 8), ((8, 40), 5), ((8, 0), 1)] {
            let feed = Feed::new(capacity);
            for item in 0..2 * full + 1 {
                feed.push(item);
            }
            assert_eq!(poll(&feed), Poll::Ready(Some(Err(Gap::Lagged { items: 2 * full }))));
            assert_eq!(poll(&feed), Poll::Ready(Some(Ok(2 * full))));
            assert_eq!(poll(&feed), Poll::Pending);
        }
    }

    #[test]
    fn a_closed_feed_ends_after_its_last_item() {
        let feed = Feed::new((8, 1000));
        feed.push(1);
        feed.restore();
        feed.push(2);
        feed.close();
        assert_eq!(poll(&feed), Poll::Ready(Some(Err(Gap::Restored))));
        assert_eq!(poll(&feed), Poll::Ready(Some(Ok(2))));
        assert_eq!(poll(&feed), Poll::Ready(None));
    }
}
