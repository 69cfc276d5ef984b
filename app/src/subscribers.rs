//! Passes the events of a node to the streams that they concern.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::sync::Arc;

use hamok::{Change, Emission, Event};

use crate::feed::Feed;

#[derive(Default)]
pub(crate) struct Subscribers {
    changes: Topics<Change>,
    emissions: Topics<Emission>,
    events: Topic<Event>,
    /// The events since the start. The node does not wait until the application has subscribed.
    pub(crate) first_events: Option<Arc<Feed<Event>>>,
    /// The most items of a feed, and their most bytes.
    capacity: (usize, u64),
    is_closed: bool,
}

/// By the name of the collection.
type Topics<T> = BTreeMap<String, Topic<T>>;
type Topic<T> = Vec<(Arc<Feed<T>>, Option<Filter<T>>)>;
pub(crate) type Filter<T> = Box<dyn Fn(&T) -> bool + Send + Sync>;

impl Subscribers {
    pub(crate) fn new(items: usize, bytes: u64) -> Self {
        let mut all = Self { capacity: (items.max(1), bytes), ..Self::default() };
        all.first_events = Some(all.events());
        all
    }

    pub(crate) fn changes(
        &mut self,
        name: &str,
        filter: Option<Filter<Change>>,
    ) -> Arc<Feed<Change>> {
        self.add(filter, |all| all.changes.entry(name.to_owned()).or_default())
    }

    pub(crate) fn emissions(&mut self, emitter: &str) -> Arc<Feed<Emission>> {
        self.add(None, |all| all.emissions.entry(emitter.to_owned()).or_default())
    }

    pub(crate) fn events(&mut self) -> Arc<Feed<Event>> {
        self.first_events.take().unwrap_or_else(|| self.add(None, |all| &mut all.events))
    }

    pub(crate) fn publish(&mut self, event: &Event) {
        if let Event::Changed(change) = event {
            return push(self.changes.get_mut(change.collection()), change);
        }
        if let Event::Emitted(emission) = event {
            return push(self.emissions.get_mut(emission.emitter()), emission);
        }
        if let Event::Restored { collection, .. } = event {
            self.changes.get(collection).into_iter().flatten().for_each(|(feed, _)| feed.restore());
        }
        push(Some(&mut self.events), event);
    }

    /// Ends all feeds, and those of later subscribers.
    pub(crate) fn close(&mut self) {
        self.is_closed = true;
        self.changes.values().flatten().for_each(|(feed, _)| feed.close());
        self.emissions.values().flatten().for_each(|(feed, _)| feed.close());
        self.events.iter().for_each(|(feed, _)| feed.close());
    }

    fn add<T>(
        &mut self,
        filter: Option<Filter<T>>,
        topic: impl FnOnce(&mut Self) -> &mut Topic<T>,
    ) -> Arc<Feed<T>> {
        self.changes.retain(|_, topic| !active(topic).is_empty());
        self.emissions.retain(|_, topic| !active(topic).is_empty());
        let feed = Arc::new(Feed::new(self.capacity));
        if self.is_closed {
            feed.close();
        }
        topic(self).push((Arc::clone(&feed), filter));
        feed
    }
}

fn push<T: Clone + Hash>(topic: Option<&mut Topic<T>>, item: &T) {
    for (feed, filter) in topic.into_iter().flat_map(active) {
        if filter.as_ref().is_none_or(|selects| selects(item)) {
            feed.push(item.clone());
        }
    }
}

/// Removes the feeds whose subscribers no longer exist.
fn active<T>(topic: &mut Topic<T>) -> &Topic<T> {
    topic.retain(|(feed, _)| Arc::strong_count(feed) > 1);
    topic
}
