//! Small limits for the queues, windows, tables and disk operations of servers. Few runs reach the real ones.
//!
//! They delay and drop messages, so they count as a fault.

use hamok_server::internal::Limits;

use super::world::World;
use crate::setup::Rng;

/// Passes limits to all servers and folders.
pub(super) fn apply(limits: Limits, world: &mut World) {
    for process in &mut world.processes {
        if let Some(server) = &mut process.server {
            server.set_limits(limits);
        }
    }
    for folder in &mut world.folders {
        folder.limits = limits;
    }
}

/// Makes about half of the limits small, since one small limit can hide another.
pub(super) fn draw(rng: &mut Rng) -> Limits {
    let real = Limits::DEFAULT;
    let mut between = |least, most, real| {
        if rng.chance(500_000) { rng.magnitude(least, most) as usize } else { real }
    };

    Limits {
        in_order_bytes: between(200, 100_000, real.in_order_bytes),
        overtaking_bytes: between(100, 2_000, real.overtaking_bytes),
        window_bytes: between(500, 40_000, real.window_bytes),
        visits: between(3, 16, real.visits),
        routes: between(2, 6, real.routes),
        part_bytes: between(1_000, 50_000, real.part_bytes),
        unsynced_bytes: between(2_000, 30_000, real.unsynced_bytes).next_multiple_of(4_096),
        batch: between(1, 4, real.batch),
    }
}
