//! The numbers and conversions on which a client and a gateway agree.

use core::time::Duration;

use crate::types::Ticks;

/// The largest frame that either side must accept.
pub const MAX_FRAME_BYTES: usize = 64 << 20;

/// The largest frame that a gateway accepts before it has sent one.
pub const MAX_HELLO_BYTES: usize = 12 << 10;

/// The most addresses that a client learns. A group has fewer members.
pub(super) const MAX_ADDRESSES: usize = 64;

/// A frame gets no further message once it has this size.
pub(super) const FRAME_BYTES: usize = 64 << 10;

/// The longest prefix that a limited client can follow. The bounds of a range count, too.
pub(super) const MAX_PREFIX_BYTES: usize = 512;
/// The most commands that a client may have pending, and also the most other calls.
pub(super) const MAX_PENDING_CALLS: u64 = 1024;

/// The same for the commands of a limited client.
pub(super) const USER_WINDOW: u64 = 16;
/// A client pings this many times in the time of a lease.
pub(super) const PINGS: u32 = 5;

/// Returns the largest frame that a gateway accepts, at least, if it admits calls with keys and values of this size.
pub(super) fn frame_bytes_for(call_bytes: u64) -> usize {
    let bytes = call_bytes.saturating_mul(4).saturating_add(FRAME_BYTES as u64);
    // Adapters recognize a trusted client by the full size.
    usize::try_from(bytes).unwrap_or(usize::MAX).min(MAX_FRAME_BYTES - 1)
}

/// Converts ticks of the length `tick`. The result can be added to any realistic time.
pub(super) fn duration(ticks: Ticks, tick: Duration) -> Duration {
    let nanos = u128::from(ticks.get()).saturating_mul(tick.as_nanos());
    Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
}

/// Returns the number of whole ticks in a time.
pub(super) fn ticks(time: Duration, tick: Duration) -> Ticks {
    Ticks::new(u64::try_from(time.as_nanos() / tick.as_nanos().max(1)).unwrap_or(u64::MAX))
}
