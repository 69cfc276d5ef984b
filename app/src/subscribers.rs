//! Passes the events of a node to the streams that they concern.

use std::collections::BTreeMap;
use std::sync::Arc;

use hamok::{Change, Emission, Event};

use crate::feed::Feed;

#[derive(Debug, Default)]
pub(crate) struct Subscribers {
    changes: Topics<Change>,
    emissions: Topics<Emission>,
    events: Vec<Arc<Feed<Event>>>,
    capacity: usize,
    is_closed: bool,
}

/// The feeds by the name of their collection.
type Topics<T> = BTreeMap<String, Vec<Arc<Feed<T>>>>;

impl Subscribers {
    pub(crate) fn new(capacity: usize) -> Self {
        Self { capacity: capacity.max(1), ..Self::default() }
    }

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
        let feed = Arc::new(Feed::new(self.capacity));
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
