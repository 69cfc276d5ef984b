//! Single calls on a store, with the errors that it reports.

use std::sync::{Arc, Mutex};

use hamok_tokio::RemoteStore;
use hamok_tokio::hamok::{RemoteCall, RemoteMap, RemoteOutcome, RemoteResult};

use super::group::Group;
use super::log::Log;
use super::servers::blocking;

const TEXTS: RemoteMap<String, String> = RemoteMap::new("texts");
/// The passwords, keys and values of the tests contain this text.
const SECRET: &str = "hunter2";

/// The first change of a group, which can be repeated on any store.
pub(super) struct Probe(pub(super) RemoteCall);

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

    #[track_caller]
    pub(super) fn assert_succeeds(&self, store: impl RemoteStore) {
        let (result, log) = self.perform(store);
        assert!(
            matches!(result, RemoteResult::Completed(RemoteOutcome::Done(_))),
            "{result}: {log}"
        );
    }

    /// Asserts that the change has no outcome, and that the store names the cause without a secret.
    #[track_caller]
    pub(super) fn assert_waits(&self, store: impl RemoteStore, cause: &str) {
        let (result, log) = self.perform(store);
        assert!(
            !matches!(result, RemoteResult::Completed(_) | RemoteResult::Refused(_)),
            "{cause}: {result}"
        );
        assert!(log.contains(cause), "{cause}: {log}");
        assert!(!log.contains(SECRET) && !log.contains(&hex::encode(SECRET)), "{log}");
    }

    fn perform(&self, store: impl RemoteStore) -> (RemoteResult, String) {
        let log = Log::of_this_thread();
        // With only one subscriber, `tracing` disables an event that another thread reaches first.
        let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new());
        let earlier = log.text().len();
        let result = blocking(store)(&self.0);
        (result, log.text().split_off(earlier))
    }
}
