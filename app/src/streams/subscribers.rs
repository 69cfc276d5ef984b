//! Passes the events of a node to the streams that they concern.

use hamok::JobId;
use hamok::clients::{ClientEvent, Goodbye};
use hamok::events::{Change, Emission, Event};
use hamok::internal::Coverage;
use hamok::internal::{KeySpan, SortedSet};

use super::feed::{Capacity, Feed, Gap};
use super::topics::{Reader, Topics};

#[derive(Default)]
pub(crate) struct Subscribers {
    changes: Topics<Change>,
    emissions: Topics<Emission>,
    /// The key is the id of the job.
    job_ends: Topics<()>,
    /// They have no name.
    events: Topics<Event>,
    /// The events since the start. The node does not wait until the application has subscribed.
    pub(crate) first_events: Option<Reader<Event>>,
    capacity: Capacity,
    pub(crate) is_client: bool,
    /// Why the servers refuse this client, while they do.
    refusal: Option<Goodbye>,
    /// The collections that are closed on this member.
    closed: SortedSet<String>,
    /// Whether the node applies [the past](Event::ReplayStarted), which an earlier process may have handled.
    is_replaying: bool,
}

impl Subscribers {
    pub(crate) fn new(items: usize, bytes: u64) -> Self {
        let capacity = Capacity { items: items.max(1), bytes, takes_bursts: false };
        let mut all = Self { capacity, ..Self::default() };
        all.first_events = Some(all.events());
        all
    }

    pub(crate) fn changes(&mut self, name: &str, keys: KeySpan) -> Reader<Change> {
        let reader = self.changes.subscribe(name, keys, self.capacity_of_collection());
        self.report_obstacles(name, &reader);
        reader
    }

    pub(crate) fn emissions(&mut self, emitter: &str) -> Reader<Emission> {
        let capacity = self.capacity_of_collection();
        let reader = self.emissions.subscribe(emitter, KeySpan::default(), capacity);
        self.report_obstacles(emitter, &reader);
        reader
    }

    /// Returns a feed that gets an item or a gap whenever this job may have ended.
    pub(crate) fn job_ends(&mut self, queue: &str, job: JobId) -> Reader<()> {
        self.job_ends.subscribe(queue, KeySpan::of_prefix(&key_of(job)), self.capacity)
    }

    pub(crate) fn events(&mut self) -> Reader<Event> {
        match self.first_events.take() {
            Some(reader) => reader,
            None => self.events.subscribe("", KeySpan::default(), self.capacity),
        }
    }

    pub(crate) fn publish(&mut self, event: &Event) {
        if let Event::Changed(change) = event {
            return self.on_change(change);
        }
        if let Event::Emitted(emission) = event {
            let push = |feed: &Feed<Emission>| feed.push(emission.clone(), None);
            return self.emissions.for_each_of(emission.emitter(), push);
        }

        self.report_gaps(event);
        let is_replayed =
            self.is_replaying && matches!(event, Event::Message { .. } | Event::Difference(_));
        self.events.for_each_of("", |feed| {
            if !(is_replayed && feed.skips_replayed()) {
                feed.push(event.clone(), None);
            }
        });
    }

    pub(crate) fn on_coverage(&mut self, coverage: &Coverage) {
        let Some(subscribers) = self.changes.get(coverage.collection()) else { return };
        subscribers.for_each_overlapping(coverage.keys(), &mut |keys, subscriber| {
            if !coverage.interrupts(keys) {
                return;
            }

            let feed = &subscriber.feed;
            if coverage.has_ended() {
                return feed.notify(Gap::FollowEnded);
            }
            if coverage.includes(keys) {
                feed.withdraw(&Gap::FollowEnded);
            }
            feed.restore();
        });
    }

    /// Ends all feeds, and those of later subscribers.
    pub(crate) fn close(&mut self) {
        self.changes.close();
        self.emissions.close();
        self.job_ends.close();
        self.events.close();
    }

    fn on_change(&mut self, change: &Change) {
        let gets_it = self.audience();
        if let Some(subscribers) = self.changes.get(change.collection()) {
            subscribers.for_each_affected(change, &mut |_, subscriber| {
                if gets_it(&subscriber.feed) {
                    subscriber.feed.push(change.clone(), Some(change.index()));
                }
            });
        }

        let Some(waiting) = self.job_ends.get(change.collection()) else { return };
        if let Some(job) = change.ended_job() {
            waiting.for_each_containing(&key_of(job), &mut |_, it| it.feed.push((), None));
        } else if change.is_drop() {
            waiting.for_each(&mut |_, it| it.feed.push((), None));
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "most events concern no collection")]
    fn report_gaps(&mut self, event: &Event) {
        let gets_it = self.audience();
        match event {
            Event::ReplayStarted => self.is_replaying = true,
            Event::ReplayFinished => {
                self.is_replaying = false;
                self.changes.for_each(Feed::finish_replay);
                self.events.for_each(Feed::finish_replay);
            }
            // `Event::Restored` lacks the collections that were created and dropped meanwhile. A client reports
            // which keys are restored; see `on_coverage`.
            Event::SnapshotLoaded { .. } => {
                self.changes.for_each(|feed| {
                    if gets_it(feed) {
                        feed.restore();
                    }
                });
                self.job_ends.for_each(Feed::restore);
            }
            Event::Unreported { collection, .. } => {
                self.changes.for_each_of(collection, |feed| {
                    if gets_it(feed) {
                        feed.push_gap(Gap::Restored);
                    }
                });
            }
            Event::Closed { collection } => {
                self.closed.insert(collection.clone());
                self.changes.for_each_of(collection, |feed| feed.notify(Gap::Closed));
                self.emissions.for_each_of(collection, |feed| feed.push_gap(Gap::Closed));
                self.job_ends.for_each_of(collection, Feed::restore);
            }
            Event::Reopened { collection } => {
                self.closed.remove(collection);
                // A reader that has caught up since the closing lacks the later changes.
                self.changes.for_each_of(collection, |feed| {
                    feed.withdraw(&Gap::Closed);
                    feed.push_gap(Gap::Restored);
                });
            }
            Event::Stopped => {
                self.changes.close();
                self.emissions.close();
                self.job_ends.for_each(Feed::restore);
            }
            Event::Client(event) => self.on_client_event(event),
            _ => {}
        }
    }

    /// Returns a function that decides whether a feed gets what the node applies now.
    fn audience(&self) -> impl Fn(&Feed<Change>) -> bool + use<> {
        let is_replaying = self.is_replaying;
        move |feed| !(is_replaying && feed.skips_replayed())
    }

    fn on_client_event(&mut self, event: &ClientEvent) {
        if *event == ClientEvent::Reconnected {
            self.refusal = None;
            self.emissions.for_each(|feed| feed.notify(Gap::Reconnected));
        } else if let ClientEvent::FollowEnded { collection } = event {
            self.emissions.for_each_of(collection, |feed| feed.notify(Gap::FollowEnded));
        } else if let ClientEvent::Refused(reason) = event {
            self.refusal = Some(reason.clone());
            self.changes.for_each(|feed| feed.notify(Gap::Refused(reason.clone())));
            self.emissions.for_each(|feed| feed.notify(Gap::Refused(reason.clone())));
        }
    }

    fn capacity_of_collection(&self) -> Capacity {
        Capacity { takes_bursts: self.is_client, ..self.capacity }
    }

    /// Reports why a new feed gets no items for now.
    fn report_obstacles<T>(&self, name: &str, feed: &Feed<T>) {
        if let Some(reason) = &self.refusal {
            feed.notify(Gap::Refused(reason.clone()));
        }
        if self.closed.contains(name) {
            feed.notify(Gap::Closed);
        }
    }
}

fn key_of(job: JobId) -> [u8; 8] {
    job.number().to_be_bytes()
}
