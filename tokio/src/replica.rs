//! The core node and its subscribers, which the driver and the handles share.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hamok::{Change, Emission, Event};

use crate::clock::Deadline;
use crate::feed::Feed;

/// The core node and its subscribers behind one lock. So a reader of the state knows exactly which
/// changes it contains.
#[derive(Debug)]
pub(crate) struct Shared(Mutex<Replica>);

#[derive(Debug)]
pub(crate) struct Replica {
    pub(crate) node: hamok::Node,
    /// The time until which this process can use its locks.
    pub(crate) locks_until: Deadline,
    pub(crate) subscribers: Subscribers,
}

#[derive(Debug, Default)]
pub(crate) struct Subscribers {
    changes: Topics<Change>,
    emissions: Topics<Emission>,
    events: Vec<Arc<Feed<Event>>>,
    is_closed: bool,
}

/// The feeds by the name of their collection.
type Topics<T> = BTreeMap<String, Vec<Arc<Feed<T>>>>;

impl Replica {
    /// Returns the node for a read. It reports no lock that has expired since its last step.
    pub(crate) fn view(&mut self) -> &hamok::Node {
        if self.locks_until.has_passed() && self.node.locks_confirmed_for() > hamok::Ticks::ZERO {
            self.node.suspend_locks();
        }
        &self.node
    }
}

impl Shared {
    pub(crate) fn new(node: hamok::Node) -> Arc<Self> {
        let (locks_until, subscribers) = (Deadline::now(), Subscribers::default());
        Arc::new(Self(Mutex::new(Replica { node, locks_until, subscribers })))
    }

    /// Locks the node for a short time.
    ///
    /// If the node panicked, its state can still be read.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Replica> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Subscribers {
    pub(crate) fn changes(&mut self, collection: &str) -> Arc<Feed<Change>> {
        self.add(|subscribers| subscribers.changes.entry(collection.to_owned()).or_default())
    }

    pub(crate) fn emissions(&mut self, emitter: &str) -> Arc<Feed<Emission>> {
        self.add(|subscribers| subscribers.emissions.entry(emitter.to_owned()).or_default())
    }

    pub(crate) fn events(&mut self) -> Arc<Feed<Event>> {
        self.add(|subscribers| &mut subscribers.events)
    }

    /// Passes an event to the feeds that it concerns.
    pub(crate) fn publish(&mut self, event: &Event) {
        if let Event::Changed(change) = event {
            for feed in active(self.changes.get_mut(change.collection())) {
                feed.push(change.clone());
            }
            return;
        }
        if let Event::Emitted(emission) = event {
            for feed in active(self.emissions.get_mut(emission.emitter())) {
                feed.push(emission.clone());
            }
            return;
        }
        if let Event::Restored { collection, .. } = event {
            active(self.changes.get_mut(collection)).for_each(Feed::restore);
        }
        for feed in active(Some(&mut self.events)) {
            feed.push(event.clone());
        }
    }

    /// Ends all feeds, and those of later subscribers.
    pub(crate) fn close(&mut self) {
        self.is_closed = true;
        self.changes.values().flatten().for_each(|feed| feed.close());
        self.emissions.values().flatten().for_each(|feed| feed.close());
        self.events.iter().for_each(|feed| feed.close());
    }

    fn add<T>(&mut self, list: impl FnOnce(&mut Self) -> &mut Vec<Arc<Feed<T>>>) -> Arc<Feed<T>> {
        self.remove_unused();
        let feed = Arc::new(Feed::new());
        if self.is_closed {
            feed.close();
        }
        list(self).push(Arc::clone(&feed));
        feed
    }

    /// Removes the feeds whose subscribers no longer exist.
    fn remove_unused(&mut self) {
        self.changes.retain(|_, feeds| active(Some(feeds)).next().is_some());
        self.emissions.retain(|_, feeds| active(Some(feeds)).next().is_some());
    }
}

/// Returns the feeds whose subscribers still exist, and removes the others.
fn active<T>(feeds: Option<&mut Vec<Arc<Feed<T>>>>) -> impl Iterator<Item = &Feed<T>> {
    feeds.into_iter().flat_map(|feeds| {
        feeds.retain(|feed| Arc::strong_count(feed) > 1);
        feeds.iter().map(|feed| &**feed)
    })
}
