//! Bounded queues between the node and its subscribers.

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::sync::{Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};

use hamok::clients::Goodbye;
use hamok::operating::Index;

use crate::support::panics::{Contained, contained};
use crate::support::watch::locked;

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
    /// The collection has changed in unknown ways.
    Restored,
    Closed,
    Reconnected,
    FollowEnded,
    Refused(Goodbye),
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Capacity {
    pub(crate) items: usize,
    pub(crate) bytes: u64,
    /// Whether only the bytes count once the subscriber has begun to read. A client gets at once what a member
    /// gets over the whole time of an outage.
    pub(crate) takes_bursts: bool,
}

#[derive(Debug)]
struct Queue<T> {
    items: VecDeque<Waiting<T>>,
    /// All items so far.
    pushed: Total,
    /// The log index of the last item, if it has one.
    last_index: Option<Index>,
    /// The items before the last log entry.
    before_entry: Total,
    /// The memory of the largest log entry since the queue was empty.
    largest_entry: u64,
    capacity: Capacity,
    /// Stands for discarded items, so it precedes everything else.
    gap: Option<Gap>,
    /// The gaps that discard nothing. No two are equal.
    notices: VecDeque<Notice>,
    wants_reconnects: bool,
    wants_replay: bool,
    has_skipped: bool,
    is_read: bool,
    is_closed: bool,
    reader: Option<Contained<Waker>>,
}

#[derive(Debug)]
struct Waiting<T> {
    item: Result<T, Gap>,
    /// All items before it, and all log entries including its own.
    before: Total,
}

#[derive(Clone, Copy, Debug, Default)]
struct Total {
    items: u64,
    /// An item without a log index counts as an entry.
    entries: u64,
    bytes: u64,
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
            pushed: Total::default(),
            last_index: None,
            before_entry: Total::default(),
            largest_entry: 0,
            capacity,
            gap: None,
            notices: VecDeque::new(),
            wants_reconnects: false,
            wants_replay: false,
            has_skipped: false,
            is_read: false,
            is_closed: false,
            reader: None,
        }))
    }

    /// Adds an item. Those with the same log index come at once, so they do not make a reader lag.
    pub(crate) fn push(&self, item: T, index: Option<Index>)
    where
        T: Hash,
    {
        let mut size = Size(0);
        item.hash(&mut size);

        let mut queue = self.lock();
        queue.push(Ok(item), size.0, index);
        wake(queue);
    }

    /// Adds a gap that waits and is discarded like an item.
    pub(crate) fn push_gap(&self, gap: Gap) {
        let mut queue = self.lock();
        queue.push(Err(gap), 0, None);
        wake(queue);
    }

    pub(crate) fn report_reconnects(&self) {
        self.lock().wants_reconnects = true;
    }

    /// Lets the subscriber also get what a node applies in its replay.
    pub(crate) fn include_replay(&self) {
        self.lock().wants_replay = true;
    }

    /// Returns whether the subscriber skips an item of the replay, and records that.
    pub(crate) fn skips_replayed(&self) -> bool {
        let mut queue = self.lock();
        queue.has_skipped = !queue.wants_replay;
        queue.has_skipped
    }

    /// Adds one gap for all that was skipped. A reader that caught up after an earlier gap would miss the rest of the replay.
    pub(crate) fn finish_replay(&self) {
        let has_skipped = std::mem::take(&mut self.lock().has_skipped);
        if has_skipped {
            self.push_gap(Gap::Restored);
        }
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

    /// Whether the feed is closed, and its subscriber has received everything.
    pub(crate) fn has_ended(&self) -> bool {
        let queue = self.lock();
        queue.is_closed && queue.gap.is_none() && queue.notices.is_empty() && queue.items.is_empty()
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

        if let Some(Waiting { item, .. }) = queue.items.pop_front() {
            for notice in &mut queue.notices {
                notice.items_before -= 1;
            }
            return Poll::Ready(Some(item));
        }
        if queue.is_closed {
            return Poll::Ready(None);
        }

        let usual = queue.capacity.items;
        queue.items.shrink_to(usual);
        queue.reader = Some(contained(context.waker().clone()));
        Poll::Pending
    }

    fn lock(&self) -> MutexGuard<'_, Queue<T>> {
        locked(&self.0)
    }
}

impl<T> Queue<T> {
    fn push(&mut self, item: Result<T, Gap>, bytes: u64, index: Option<Index>) {
        if self.items.is_empty() {
            self.largest_entry = 0;
        }
        if index.is_none() || index != self.last_index {
            self.pushed.entries += 1;
            self.last_index = index;
            self.before_entry = self.pushed;
        }

        let before = self.pushed;
        self.pushed.items += 1;
        self.pushed.bytes += bytes;
        self.largest_entry = self.largest_entry.max(self.pushed.since(self.before_entry).memory());

        while self.overflows() {
            self.lag();
        }
        self.items.push_back(Waiting { item, before });
    }

    /// Returns whether the waiting items are too much, together with the one that is being pushed.
    fn overflows(&self) -> bool {
        let Some(first) = self.items.front() else { return false };
        let all = self.pushed.since(first.before);
        let Capacity { bytes, takes_bursts, .. } = self.capacity;
        let items = self.capacity.items as u64;

        // The first item belongs to the last log entry.
        if all.entries == 0 {
            return false;
        }
        if !self.is_read {
            return all.items > items || all.bytes > bytes;
        }

        let size = if all.items > items { all.memory() } else { all.bytes };
        size > bytes.saturating_add(self.largest_entry) || (all.entries >= items && !takes_bursts)
    }

    /// Discards items, and counts them. A stream that was never read loses as many as if they had come one by one.
    fn lag(&mut self) {
        let mut lost = self.items.len();
        if !self.is_read && lost > self.capacity.items {
            lost -= lost % self.capacity.items;
        }

        let before = if let Some(Gap::Lagged { items }) = self.gap { items } else { 0 };
        self.gap = Some(Gap::Lagged { items: before + lost as u64 });
        self.discard_first(lost);
    }

    fn discard_items(&mut self) {
        self.discard_first(self.items.len());
    }

    fn discard_first(&mut self, count: usize) {
        self.items.drain(..count);
        for notice in &mut self.notices {
            notice.items_before = notice.items_before.saturating_sub(count);
        }
    }
}

impl Total {
    fn since(self, earlier: Self) -> Self {
        Self {
            items: self.items - earlier.items,
            entries: self.entries - earlier.entries,
            bytes: self.bytes - earlier.bytes,
        }
    }

    fn memory(self) -> u64 {
        self.bytes + self.items * ITEM_BYTES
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
                feed.push(item, None);
            }
            assert_eq!(poll(&feed), Poll::Ready(Some(Err(Gap::Lagged { items: 2 * full }))));
            assert_eq!(poll(&feed), Poll::Ready(Some(Ok(2 * full))));
            assert_eq!(poll(&feed), Poll::Pending);
        }
    }

    #[test]
    fn the_bytes_limit_a_burst_and_a_notice_outlasts_it() {
        let feed =
            Feed::new(Capacity { items: 2, bytes: 10 * ITEM_BYTES - 48, takes_bursts: true });
        assert_eq!(poll(&feed), Poll::Pending);
        for item in 0..11 {
            feed.notify(Gap::FollowEnded);
            feed.push(item, None);
        }

        for expected in [Err(Gap::Lagged { items: 10 }), Err(Gap::FollowEnded), Ok(10)] {
            assert_eq!(poll(&feed), Poll::Ready(Some(expected)));
        }
    }

    #[test]
    fn a_reader_lags_only_behind_many_log_entries_or_two_large_ones() {
        let cases: [(&[u64], bool); 4] =
            [(&[1, 100, 1], false), (&[1, 1, 1, 1], true), (&[100, 100], true), (&[100], false)];
        for (entries, lags) in cases {
            let feed = Feed::new(Capacity { items: 3, bytes: 500, takes_bursts: false });
            assert_eq!(poll(&feed), Poll::Pending);
            for (index, &items) in (1..).zip(entries) {
                for item in 0..items {
                    feed.push(item, Some(Index::new(index)));
                }
            }
            assert_eq!(matches!(poll(&feed), Poll::Ready(Some(Err(_)))), lags, "{entries:?}");
        }
    }

    #[test]
    fn a_closed_feed_ends_after_its_last_item() {
        let feed = Feed::new(Capacity { items: 8, bytes: 1000, takes_bursts: false });
        feed.push(1, None);
        feed.restore();
        feed.push(2, None);
        feed.close();
        assert_eq!(poll(&feed), Poll::Ready(Some(Err(Gap::Restored))));
        assert_eq!(poll(&feed), Poll::Ready(Some(Ok(2))));
        assert_eq!(poll(&feed), Poll::Ready(None));
    }
}
