//! The numbers of connections, calls and pings. The public API and the frames have them as `u64`.

use crate::types::Sequential;

/// Identifies a connection. A client and a gateway each count their own, so no id occurs twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ConnectionId(pub(super) u64);

/// Identifies a call of one client. Later calls have higher ids.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CallId(pub(super) u64);

/// Identifies a ping of one client, and its pong. Later pings have higher ids.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PingId(pub(super) u64);

impl ConnectionId {
    pub(super) fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl CallId {
    pub(super) fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl PingId {
    pub(super) fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl Sequential for CallId {
    fn distance(self, first: Self) -> usize {
        self.0.distance(first.0)
    }
}
