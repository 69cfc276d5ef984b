//! Bounded queues between the node and its subscribers.

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::sync::{Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};

use hamok::clients::Goodbye;

use crate::watch::locked;

/// The items for one subscriber. The node never waits for it: if the queue is full, the subscriber
/// loses its items and receives a [`Gap`] instead.
#[derive(Debug)]
pub(crate) struct Feed<T>(Mutex<Queue<T>>);

/// Items that a subscriber did not receive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Gap {
    /// The queue was full.
    Lagged {
        items: u64,
    },
    /// A snapshot replaced the collection.
    Restored,
    Reconnected,
    FollowEnded,
    Refused(Goodbye),
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Capacity {
    pub(crate) items: usize,
    /// A larger item is alone in the queue.
    pub(crate) bytes: u64,
    /// Whether only the bytes count once the subscriber has begun to read. A client gets at once what a member
    /// gets over the whole time of an outage.
    pub(crate) takes_bursts: bool,
}

#[derive(Debug)]
struct Queue<T> {
    /// Each with the sum of the sizes of all items before it.
    items: VecDeque<(T, u64)>,
    /// The sum of the sizes of all items so far.
    pushed: u64,
    capacity: Capacity,
    /// Stands for discarded items, so it precedes everything else.
    gap: Option<Gap>,
    /// The gaps that discard nothing. No two are equal.
    notices: VecDeque<Notice>,
    wants_reconnects: bool,
    is_read: bool,
    is_closed: bool,
    reader: Option<Waker>,
}

#[derive(Debug)]
struct Notice {
    gap: Gap,
    items_before: usize,
}

impl<T> Feed<T> {
    pub(crate) fn new(capacity: Capacity) -> Self {
        Self(Mutex::new(Queue {
            items: VecDeque::new(),
            pushed: 0,
            capacity,
            gap: None,
            notices: VecDeque::new(),
            wants_reconnects: false,
            is_read: false,
            is_closed: false,
            reader: None,
        }))
    }

    pub(crate) fn push(&self, item: T)
    where
        T: Hash,
    {
        let mut queue = self.lock();
        let mut end = Size(queue.pushed);
        item.hash(&mut end);

        if queue.overflows(end.0) {
            let before = if let Some(Gap::Lagged { items }) = queue.gap { items } else { 0 };
            queue.gap = Some(Gap::Lagged { items: before + queue.items.len() as u64 });
            queue.discard_items();
        }

        let start = std::mem::replace(&mut queue.pushed, end.0);
        queue.items.push_back((item, start));
        wake(queue);
    }

    pub(crate) fn report_reconnects(&self) {
        self.lock().wants_reconnects = true;
    }

    /// Adds a gap after the waiting items. It replaces an equal one that still waits.
    pub(crate) fn notify(&self, gap: Gap) {
        let mut queue = self.lock();
        if gap == Gap::Reconnected && !queue.wants_reconnects {
            return;
        }

        queue.notices.retain(|notice| notice.gap != gap);
        let items_before = queue.items.len();
        queue.notices.push_back(Notice { gap, items_before });
        wake(queue);
    }

    /// Replaces the waiting items by [`Gap::Restored`].
    pub(crate) fn restore(&self) {
        let mut queue = self.lock();
        queue.discard_items();
        queue.gap = Some(Gap::Restored);
        wake(queue);
    }

    /// Removes a gap of [`notify`](Self::notify) that still waits.
    pub(crate) fn withdraw(&self, gap: &Gap) {
        self.lock().notices.retain(|notice| notice.gap != *gap);
    }

    /// Discards everything that a read of the state replaces.
    pub(crate) fn clear(&self) {
        let mut queue = self.lock();
        queue.discard_items();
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
        queue.is_read = true;
        if let Some(gap) = queue.gap.take() {
            return Poll::Ready(Some(Err(gap)));
        }
        if queue.notices.front().is_some_and(|notice| notice.items_before == 0) {
            return Poll::Ready(queue.notices.pop_front().map(|notice| Err(notice.gap)));
        }

        if let Some((item, _)) = queue.items.pop_front() {
            for notice in &mut queue.notices {
                notice.items_before -= 1;
            }
            return Poll::Ready(Some(Ok(item)));
        }
        if queue.is_closed {
            return Poll::Ready(None);
        }

        let usual = queue.capacity.items;
        queue.items.shrink_to(usual);
        queue.reader = Some(context.waker().clone());
        Poll::Pending
    }

    fn lock(&self) -> MutexGuard<'_, Queue<T>> {
        locked(&self.0)
    }
}

impl<T> Queue<T> {
    /// Returns whether a further item is too much. `end` is the sum of the sizes of all items, including that one.
    fn overflows(&self, end: u64) -> bool {
        let Some((_, start)) = self.items.front() else { return false };
        let bytes = end - start;
        if self.items.len() < self.capacity.items {
            return bytes > self.capacity.bytes;
        }

        let may_grow = self.capacity.takes_bursts && self.is_read;
        !may_grow || bytes + self.items.len() as u64 * ITEM_BYTES > self.capacity.bytes
    }

    fn discard_items(&mut self) {
        self.items.clear();
        for notice in &mut self.notices {
            notice.items_before = 0;
        }
    }
}

/// The memory of an item without its keys and values.
const ITEM_BYTES: u64 = 128;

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
        for (bytes, full) in [(1000, 8), (40, 5), (0, 1)] {
            let feed = Feed::new(Capacity { items: 8, bytes, takes_bursts: false });
            for item in 0..2 * full + 1 {
                feed.push(item);
            }
            assert_eq!(poll(&feed), Poll::Ready(Some(Err(Gap::Lagged { items: 2 * full }))));
            assert_eq!(poll(&feed), Poll::Ready(Some(Ok(2 * full))));
            assert_eq!(poll(&feed), Poll::Pending);
        }
    }

    #[test]
    fn the_bytes_limit_a_burst_and_a_notice_outlasts_it() {
        let feed = Feed::new(Capacity { items: 2, bytes: 10 * ITEM_BYTES, takes_bursts: true });
        assert_eq!(poll(&feed), Poll::Pending);
        for item in 0..11 {
            feed.notify(Gap::FollowEnded);
            feed.push(item);
        }

        for expected in [Err(Gap::Lagged { items: 10 }), Err(Gap::FollowEnded), Ok(10)] {
            assert_eq!(poll(&feed), Poll::Ready(Some(expected)));
        }
    }

    #[test]
    fn a_closed_feed_ends_after_its_last_item() {
        let feed = Feed::new(Capacity { items: 8, bytes: 1000, takes_bursts: false });
        feed.push(1);
        feed.restore();
        feed.push(2);
        feed.close();
        assert_eq!(poll(&feed), Poll::Ready(Some(Err(Gap::Restored))));
        assert_eq!(poll(&feed), Poll::Ready(Some(Ok(2))));
        assert_eq!(poll(&feed), Poll::Ready(None));
    }
}
