//! The feeds of one kind of stream, by the name of their collection and by their keys.

use std::cmp::Ordering;
use std::mem;
use std::ops::Deref;
use std::sync::{Arc, Mutex};

use hamok::internal::{KeySpan, SortedMap, SpanSet};

use super::feed::{Capacity, Feed};
use crate::support::watch::locked;

pub(crate) struct Topics<T> {
    by_name: SortedMap<String, SpanSet<Subscriber<T>>>,
    /// Where the readers leave their subscriptions. They cannot lock the topics, because the waker of a feed runs
    /// under that lock, and may drop its task.
    dropped: Dropped<T>,
    last_number: u64,
    is_closed: bool,
}

/// The end of a feed that a stream has. The subscription ends when it is dropped.
#[derive(Debug)]
pub(crate) struct Reader<T> {
    subscription: Subscription<T>,
    dropped: Dropped<T>,
}

type Dropped<T> = Arc<Mutex<Vec<Subscription<T>>>>;

#[derive(Debug)]
struct Subscription<T> {
    name: String,
    keys: KeySpan,
    subscriber: Subscriber<T>,
}

/// It is ordered by its number.
#[derive(Debug)]
pub(crate) struct Subscriber<T> {
    number: u64,
    pub(crate) feed: Arc<Feed<T>>,
}

impl<T> Topics<T> {
    pub(crate) fn subscribe(&mut self, name: &str, keys: KeySpan, capacity: Capacity) -> Reader<T> {
        self.remove_dropped();

        self.last_number += 1;
        let feed = Arc::new(Feed::new(capacity));
        if self.is_closed {
            feed.close();
        }
        let subscriber = Subscriber { number: self.last_number, feed };
        self.by_name.entry(name.to_owned()).or_default().insert(keys.clone(), subscriber.clone());

        let subscription = Subscription { name: name.to_owned(), keys, subscriber };
        Reader { subscription, dropped: Arc::clone(&self.dropped) }
    }

    /// Returns the subscribers of a collection, if it has any.
    pub(crate) fn get(&mut self, name: &str) -> Option<&SpanSet<Subscriber<T>>> {
        if self.by_name.is_empty() {
            return None;
        }

        self.remove_dropped();
        self.by_name.get(name)
    }

    /// Visits the feeds of a collection.
    pub(crate) fn for_each_of(&mut self, name: &str, visit: impl Fn(&Feed<T>)) {
        if let Some(subscribers) = self.get(name) {
            subscribers.for_each(&mut |_, subscriber| visit(&subscriber.feed));
        }
    }

    pub(crate) fn for_each(&self, visit: impl Fn(&Feed<T>)) {
        for subscribers in self.by_name.values() {
            subscribers.for_each(&mut |_, subscriber| visit(&subscriber.feed));
        }
    }

    /// Ends all feeds, and those of later subscribers.
    pub(crate) fn close(&mut self) {
        self.is_closed = true;
        self.for_each(Feed::close);
    }

    fn remove_dropped(&mut self) {
        let dropped = mem::take(&mut *locked(&self.dropped));
        for Subscription { name, keys, subscriber } in dropped {
            let subscribers = self.by_name.get_mut(&name).expect("each reader is listed");
            subscribers.remove(&keys, &subscriber);
            if subscribers.is_empty() {
                self.by_name.remove(&name);
            }
        }
    }
}

impl<T> Default for Topics<T> {
    fn default() -> Self {
        Self {
            by_name: SortedMap::new(),
            dropped: Arc::default(),
            last_number: 0,
            is_closed: false,
        }
    }
}

impl<T> Deref for Reader<T> {
    type Target = Feed<T>;

    fn deref(&self) -> &Feed<T> {
        &self.subscription.subscriber.feed
    }
}

impl<T> Drop for Reader<T> {
    fn drop(&mut self) {
        self.clear();

        let Subscription { name, keys, subscriber } = &mut self.subscription;
        let (name, keys, subscriber) = (mem::take(name), mem::take(keys), subscriber.clone());
        locked(&self.dropped).push(Subscription { name, keys, subscriber });
    }
}

impl<T> Clone for Subscriber<T> {
    fn clone(&self) -> Self {
        Self { number: self.number, feed: Arc::clone(&self.feed) }
    }
}

impl<T> Ord for Subscriber<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.number.cmp(&other.number)
    }
}

impl<T> PartialOrd for Subscriber<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> PartialEq for Subscriber<T> {
    fn eq(&self, other: &Self) -> bool {
        self.number == other.number
    }
}

impl<T> Eq for Subscriber<T> {}
