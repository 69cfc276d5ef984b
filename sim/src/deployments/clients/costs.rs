//! Bounds the work of a gateway: in each step, and for each user by its limits.

use hamok::clients::GatewayStatus;

/// The most work in one step, if no single call, update or change has more than 2 MiB.
pub(super) const STEP_WORK: u64 = 6 << 20;

/// Returns the work since the start of a gateway, in bytes. An entry counts 256 bytes.
pub(super) fn work(status: GatewayStatus) -> u64 {
    status.touched_bytes + 256 * status.touched_entries
}
