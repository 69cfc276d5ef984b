//! The limits of a server that ordinary loads do not reach.

/// Limits on memory, and on the size of operations. Only the simulator changes them, in order to reach them.
///
/// Any version may change this type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The most bytes that wait in order for a slow node. Further messages are dropped. A single larger
    /// message is sent by itself.
    pub in_order_bytes: usize,
    /// The same for the messages that may overtake.
    pub overtaking_bytes: usize,
    /// The largest window of a stream.
    pub window_bytes: usize,
    /// The most connections without a completed handshake. Beyond it, the oldest one is closed.
    pub visits: usize,
    /// The most addresses whose targets are kept.
    pub routes: usize,
    /// The size of the parts in which a log is read or replaced. Each delays the writes after it.
    pub part_bytes: usize,
    /// The most bytes at the end of a log that no successful sync has covered. A multiple of 4 KiB, and never
    /// more than the default.
    pub unsynced_bytes: usize,
    /// The most writes that share one sync. It bounds the time until the first one is confirmed.
    pub batch: usize,
}

impl Limits {
    /// The limits of every real server.
    pub const DEFAULT: Self = Self {
        in_order_bytes: 16 << 20,
        overtaking_bytes: 2 << 20,
        window_bytes: 4 << 20,
        visits: 128,
        routes: 1024,
        part_bytes: 1 << 20,
        unsynced_bytes: 4 << 20,
        batch: 1024,
    };
}
