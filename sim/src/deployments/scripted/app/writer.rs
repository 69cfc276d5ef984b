//! The calls of the leader in the tests of `every_change.rs`.

use hamok::{Call, Failure};
use serde::{Deserialize, Serialize};

use super::bench::AppBench;
use crate::setup::Rng;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Value {
    pub(super) number: u64,
    pub(super) text: String,
}

/// What calls have changed.
pub(super) struct Caused {
    pub(super) changes: Vec<u64>,
    /// Whether the last call may have a gap in place of its events.
    pub(super) lacks_events: bool,
}

/// Makes calls on the leader.
pub(super) struct Writer<'a> {
    pub(super) bench: &'a mut AppBench,
    pub(super) rng: &'a mut Rng,
}

/// More than a command needs besides the text of its only value.
pub(super) const OVERHEAD: u64 = 200;

impl Caused {
    pub(super) fn of(changes: impl IntoIterator<Item = u64>) -> Self {
        Self { changes: changes.into_iter().collect(), lacks_events: false }
    }

    /// The values are added, and then removed.
    pub(super) fn twice(values: &[Value]) -> Self {
        Self::of(values.iter().chain(values).map(|value| value.number))
    }
}

impl Writer<'_> {
    pub(super) fn call<R: 'static>(&mut self, call: Call<R>) -> Result<R, Failure> {
        let node = self.bench.leader_node();
        let called = self.bench.start(async move { node.call(call).await });
        self.bench.wait(&called);
        called.output()
    }

    #[track_caller]
    pub(super) fn execute<R: 'static>(&mut self, call: Call<R>) -> R {
        self.call(call).expect("the call should succeed")
    }

    /// Divides values of equal size into parts that fit into a log entry.
    pub(super) fn parts<'a>(&self, values: &'a [Value]) -> std::slice::Chunks<'a, Value> {
        values.chunks((self.room() / (values[0].text.len() + 24)).max(1))
    }

    /// Returns how many keys fit into a log entry.
    pub(super) fn most_keys(&self) -> usize {
        self.room() / 16
    }

    fn room(&self) -> usize {
        (self.bench.settings().config.max_entry_bytes - OVERHEAD) as usize
    }
}
