//! Places that bound the calls of waiting callers.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};

use event_listener::Event;
use hamok::Config;

use crate::watch::locked;

/// What limits the calls of all waiting callers of a process.
pub(crate) struct Waits {
    /// For the reads that a gateway delays until their jobs end. They are pending calls for all that time.
    pub(crate) long_reads: Arc<Places>,
    /// For the other reads, which would otherwise all be due at once.
    pub(crate) short_reads: Arc<Places>,
    /// By queue: for the refused pushes that are being repeated.
    lines: Mutex<BTreeMap<String, Weak<Places>>>,
}

impl Waits {
    pub(crate) fn new(config: &Config) -> Self {
        let quarter = config.max_pending_requests / 4;
        Self {
            long_reads: Places::new(quarter.min(MAX_LONG_READS)),
            short_reads: Places::new(quarter.max(1)),
            lines: Mutex::default(),
        }
    }

    pub(crate) fn line_of(&self, queue: &str) -> Arc<Places> {
        let mut lines = locked(&self.lines);
        if let Some(line) = lines.get(queue).and_then(Weak::upgrade) {
            return line;
        }

        lines.retain(|_, line| line.strong_count() > 0);
        let line = Places::new(MAX_REPEATED_PUSHES);
        lines.insert(queue.to_owned(), Arc::downgrade(&line));
        line
    }
}

/// A number of places that tasks take, and wait for in their order.
#[derive(Debug)]
pub(crate) struct Places {
    free: Mutex<u64>,
    released: Event,
}

/// The place is free again when this is dropped.
pub(crate) struct Place(Arc<Places>);

impl Places {
    pub(crate) fn new(count: u64) -> Arc<Self> {
        Arc::new(Self { free: Mutex::new(count), released: Event::new() })
    }

    pub(crate) async fn take(self: Arc<Self>) -> Place {
        loop {
            let released = self.released.listen();
            if self.try_take() {
                drop(released);
                return Place(self);
            }
            released.await;
        }
    }

    fn try_take(&self) -> bool {
        let mut free = locked(&self.free);
        let has_place = *free > 0;
        *free -= u64::from(has_place);
        has_place
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        *locked(&self.0.free) += 1;
        self.0.released.notify_additional(1);
    }
}

/// A gateway delays no more reads for one connection.
const MAX_LONG_READS: u64 = 256;
const MAX_REPEATED_PUSHES: u64 = 16;
