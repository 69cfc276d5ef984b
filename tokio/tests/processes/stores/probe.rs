//! Single calls on a store, with the errors that it reports.

use std::sync::{Arc, Mutex};

use hamok_tokio::RemoteStore;
use hamok_tokio::hamok::RemoteMap;
use hamok_tokio::hamok::stores::{RemoteCall, RemoteOutcome, RemoteResult};

use super::group::Group;
use super::log::Log;
use super::servers::{Perform, blocking};

const TEXTS: RemoteMap<String, String> = RemoteMap::new("texts");
/// The passwords, keys and values of the tests contain this text.
const SECRET: &str = "hunter2";

/// The first change of a group, which can be repeated on any store.
pub(super) struct Probe(pub(super) RemoteCall);

/// Repeats that change on one store.
pub(super) struct StoreProbe {
    call: RemoteCall,
    perform: Perform,
}

impl Probe {
    pub(super) fn new() -> Self {
        let slot = Arc::new(Mutex::new(None));
        let shared = Arc::clone(&slot);
        let mut group = Group::new(move || {
            let slot = Arc::clone(&shared);
            Box::new(move |call| {
                *slot.lock().unwrap() = Some(call.clone());
                RemoteResult::Unanswered
            })
        });
        drop(group.request(0, TEXTS.set(SECRET, SECRET)));
        loop {
            group.run();
            if let Some(call) = slot.lock().unwrap().take() {
                return Self(call);
            }
        }
    }

    pub(super) fn on(&self, store: impl RemoteStore) -> StoreProbe {
        StoreProbe { call: self.0.clone(), perform: blocking(store) }
    }

    #[track_caller]
    pub(super) fn assert_succeeds(&self, store: impl RemoteStore) -> String {
        self.on(store).assert_succeeds()
    }

    #[track_caller]
    pub(super) fn assert_waits(&self, store: impl RemoteStore, cause: &str) -> String {
        self.on(store).assert_waits(cause)
    }
}

impl StoreProbe {
    /// Returns the log of the call.
    #[track_caller]
    pub(super) fn assert_succeeds(&mut self) -> String {
        let (result, log) = self.perform();
        assert!(
            matches!(result, RemoteResult::Completed(RemoteOutcome::Done(_))),
            "{result}: {log}"
        );
        log
    }

    /// Asserts that the change has no outcome, and that the store names the cause. Returns the log of the call.
    #[track_caller]
    pub(super) fn assert_waits(&mut self, cause: &str) -> String {
        let (result, log) = self.perform();
        assert!(
            !matches!(result, RemoteResult::Completed(_) | RemoteResult::Refused(_)),
            "{cause}: {result}"
        );
        assert!(log.contains(cause), "{cause}: {log}");
        log
    }

    /// Like `assert_succeeds`, after one call that may find a lost connection.
    #[track_caller]
    pub(super) fn assert_recovers(&mut self) {
        self.perform();
        self.assert_succeeds();
    }

    /// Like `assert_waits`, after one call that may find a lost connection.
    #[track_caller]
    pub(super) fn assert_ends_up_waiting(&mut self, cause: &str) {
        self.perform();
        self.assert_waits(cause);
    }

    /// Asserts that the log contains no secret.
    #[track_caller]
    pub(super) fn perform(&mut self) -> (RemoteResult, String) {
        let log = Log::of_this_thread();
        // With only one subscriber, `tracing` disables an event that another thread reaches first.
        let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new());
        let earlier = log.text().len();
        let result = (self.perform)(&self.call);

        let log = log.text().split_off(earlier);
        assert!(!log.contains(SECRET) && !log.contains(&hex::encode(SECRET)), "{log}");
        (result, log)
    }
}
