//! Passes the events of a node to the streams that they concern.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::sync::Arc;

use hamok::clients::{ClientEvent, Coverage, Goodbye};
use hamok::{Change, Emission, Event, KeySpan};

use crate::feed::{Capacity, Feed, Gap};

#[derive(Default)]
pub(crate) struct Subscribers {
    changes: Topics<Change>,
    emissions: Topics<Emission>,
    events: Vec<Subscriber<Event>>,
    /// The events since the start. The node does not wait until the application has subscribed.
    pub(crate) first_events: Option<Arc<Feed<Event>>>,
    capacity: Capacity,
    pub(crate) is_client: bool,
    /// Why the servers refuse this client, while they do.
    refusal: Option<Goodbye>,
    is_closed: bool,
}

/// By the name of the collection.
type Topics<T> = BTreeMap<String, Vec<Subscriber<T>>>;
pub(crate) type Filter<T> = Box<dyn Fn(&T) -> bool + Send + Sync>;

struct Subscriber<T> {
    feed: Arc<Feed<T>>,
    filter: Option<Filter<T>>,
    /// The keys whose changes it gets.
    keys: KeySpan,
}

impl Subscribers {
    pub(crate) fn new(items: usize, bytes: u64) -> Self {
        let capacity = Capacity { items: items.max(1), bytes, takes_bursts: false };
        let mut all = Self { capacity, ..Self::default() };
        all.first_events = Some(all.events());
        all
    }

    pub(crate) fn changes(
        &mut self,
        name: &str,
        keys: KeySpan,
        filter: Option<Filter<Change>>,
    ) -> Arc<Feed<Change>> {
        let feed = self.feed_of_collection();
        let subscriber = Subscriber { feed: Arc::clone(&feed), filter, keys };
        self.changes.entry(name.to_owned()).or_default().push(subscriber);
        feed
    }

    pub(crate) fn emissions(&mut self, emitter: &str) -> Arc<Feed<Emission>> {
        let feed = self.feed_of_collection();
        self.emissions.entry(emitter.to_owned()).or_default().push(Subscriber::of_all(&feed));
        feed
    }

    pub(crate) fn events(&mut self) -> Arc<Feed<Event>> {
        if let Some(feed) = self.first_events.take() {
            return feed;
        }

        let feed = self.feed(self.capacity);
        self.events.push(Subscriber::of_all(&feed));
        feed
    }

    pub(crate) fn publish(&mut self, event: &Event) {
        if let Event::Changed(change) = event {
            return push(self.changes.get_mut(change.collection()), change);
        }
        if let Event::Emitted(emission) = event {
            return push(self.emissions.get_mut(emission.emitter()), emission);
        }

        // A client also reports which keys are restored; see `on_coverage`.
        if let Event::Restored { collection, .. } = event
            && !self.is_client
        {
            for Subscriber { feed, .. } in self.changes.get(collection).into_iter().flatten() {
                feed.restore();
            }
        }
        if let Event::Client(event) = event {
            self.on_client_event(event);
        }
        push(Some(&mut self.events), event);
    }

    pub(crate) fn on_coverage(&self, coverage: &Coverage) {
        for Subscriber { feed, keys, .. } in
            self.changes.get(coverage.collection()).into_iter().flatten()
        {
            if !coverage.interrupts(keys) {
                continue;
            }

            if coverage.has_ended() {
                feed.notify(Gap::FollowEnded);
                continue;
            }
            if coverage.includes(keys) {
                feed.withdraw(&Gap::FollowEnded);
            }
            feed.restore();
        }
    }

    /// Ends all feeds, and those of later subscribers.
    pub(crate) fn close(&mut self) {
        self.is_closed = true;
        close(self.changes.values().flatten());
        close(self.emissions.values().flatten());
        close(&self.events);
    }

    fn on_client_event(&mut self, event: &ClientEvent) {
        if *event == ClientEvent::Reconnected {
            self.refusal = None;
            notify(self.emissions.values().flatten(), &Gap::Reconnected);
        } else if let ClientEvent::FollowEnded { collection } = event {
            notify(self.emissions.get(collection).into_iter().flatten(), &Gap::FollowEnded);
        } else if let ClientEvent::Refused(reason) = event {
            self.refusal = Some(reason.clone());
            let gap = Gap::Refused(reason.clone());
            notify(self.changes.values().flatten(), &gap);
            notify(self.emissions.values().flatten(), &gap);
        }
    }

    fn feed_of_collection<T>(&mut self) -> Arc<Feed<T>> {
        let feed = self.feed(Capacity { takes_bursts: self.is_client, ..self.capacity });
        if let Some(reason) = &self.refusal {
            feed.notify(Gap::Refused(reason.clone()));
        }
        feed
    }

    fn feed<T>(&mut self, capacity: Capacity) -> Arc<Feed<T>> {
        self.changes.retain(|_, topic| !active(topic).is_empty());
        self.emissions.retain(|_, topic| !active(topic).is_empty());

        let feed = Arc::new(Feed::new(capacity));
        if self.is_closed {
            feed.close();
        }
        feed
    }
}

impl<T> Subscriber<T> {
    fn of_all(feed: &Arc<Feed<T>>) -> Self {
        Self { feed: Arc::clone(feed), filter: None, keys: KeySpan::default() }
    }
}

fn push<T: Clone + Hash>(topic: Option<&mut Vec<Subscriber<T>>>, item: &T) {
    for Subscriber { feed, filter, .. } in topic.into_iter().flat_map(active) {
        if filter.as_ref().is_none_or(|selects| selects(item)) {
            feed.push(item.clone());
        }
    }
}

fn notify<'a, T: 'a>(subscribers: impl IntoIterator<Item = &'a Subscriber<T>>, gap: &Gap) {
    for subscriber in subscribers {
        subscriber.feed.notify(gap.clone());
    }
}

fn close<'a, T: 'a>(subscribers: impl IntoIterator<Item = &'a Subscriber<T>>) {
    for subscriber in subscribers {
        subscriber.feed.close();
    }
}

/// Removes the subscribers whose streams no longer exist.
fn active<T>(topic: &mut Vec<Subscriber<T>>) -> &[Subscriber<T>] {
    topic.retain(|subscriber| Arc::strong_count(&subscriber.feed) > 1);
    topic
}
