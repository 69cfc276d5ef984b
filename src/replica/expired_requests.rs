//! Counts the requests that expire, for the log and the metrics of a server.

use crate::types::Name;

/// Requests that no worker has got before their deadline. They are not part of the replicated state.
#[derive(Debug, Default)]
pub(crate) struct ExpiredRequests {
    pub(crate) count: u64,
    pub(crate) last_queue: Option<Name>,
}

impl ExpiredRequests {
    pub(super) fn add(&mut self, count: u64, queue: &Name) {
        if count > 0 {
            self.count += count;
            self.last_queue = Some(queue.clone());
        }
    }
}
