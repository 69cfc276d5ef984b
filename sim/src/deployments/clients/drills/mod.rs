//! Drills: staged situations in which each limit, timeout and right is checked exactly, from both sides.
//!
//! A run with faults seldom reaches a limit, and cannot predict the exact outcome there. So each run also makes a few
//! drills, beside its deployment. The seed draws their limits, sizes, rights and calls. A drill panics if it fails.
//!
//! | file | content |
//! |---|---|
//! | `bench.rs`, `peer.rs` | a gateway on one node, without latency, and connections whose frames a drill writes |
//! | `admission.rs`, `rates.rs`, `sizes.rs`, `loads.rs`, `results.rs`, `updates.rs`, `resuming.rs` | the drills of that gateway |
//! | `costly.rs`, `pacing.rs` | the work and the memory that users can cause there |
//! | `guest.rs`, `rights.rs`, `quotas.rs`, `mirrors.rs` | real clients of that gateway |
//! | `mock.rs`, `connecting.rs`, `outcomes.rs`, `runner.rs` | a real client whose gateway the drill plays |

mod admission;
mod bench;
mod connecting;
mod costly;
mod guest;
mod loads;
mod mirrors;
mod mock;
mod outcomes;
mod pacing;
mod peer;
mod quotas;
mod rates;
mod results;
mod resuming;
mod rights;
mod runner;
mod sizes;
mod updates;

use crate::setup::Rng;
use crate::world::catch_panic;

type Drill = fn(&mut Rng);

/// Makes about a tenth of the drills.
pub(super) fn make_some(rng: &mut Rng) -> Result<(), String> {
    for drill in DRILLS {
        if rng.chance(100_000) {
            catch_panic(|| drill(&mut rng.fork()))?;
        }
    }
    Ok(())
}

/// The drills with many random choices are listed several times.
const DRILLS: &[Drill] = &[
    admission::most_clients,
    admission::most_anonymous,
    admission::greetings,
    admission::terms,
    admission::ends_of_rights,
    admission::reused_numbers,
    admission::unavailable_members,
    connecting::bad_gateways,
    connecting::outages,
    connecting::many_calls,
    connecting::sessions,
    connecting::certainty,
    connecting::long_attempts,
    costly::some_calls,
    costly::some_calls,
    costly::some_calls,
    costly::some_calls,
    costly::turns,
    loads::pending_calls,
    loads::pending_bytes,
    loads::waiting_calls,
    loads::abandoned_calls,
    loads::pings,
    mirrors::random_changes,
    mirrors::events,
    mirrors::reused_names,
    outcomes::random_calls,
    outcomes::random_calls,
    outcomes::random_calls,
    pacing::backlogs,
    pacing::written_bytes,
    pacing::full_backlogs,
    pacing::holdings,
    pacing::shares,
    pacing::overdue_results,
    pacing::overdue_contents,
    quotas::entries,
    quotas::overlaps,
    quotas::holdings,
    quotas::expiries,
    quotas::types,
    quotas::shapes,
    rates::calls,
    rates::items,
    rates::bytes,
    rates::debts,
    rates::openings,
    rates::messages,
    results::limits,
    results::pools,
    results::reservations,
    results::budget_of_reads,
    resuming::missed_changes,
    resuming::follows,
    resuming::leases,
    rights::all_calls,
    rights::all_calls,
    rights::all_calls,
    runner::streams,
    runner::ends,
    runner::guards,
    sizes::calls,
    sizes::frames,
    sizes::follows,
    sizes::contents,
    sizes::windows,
    sizes::invalid_calls,
    sizes::old_groups,
    updates::batches,
    updates::many_followers,
    updates::slow_links,
    updates::silence,
    updates::slow_readers,
    updates::slow_acknowledgements,
    updates::waiting_bytes,
    updates::total_waiting_bytes,
    updates::frames,
    updates::searches,
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::{Draws, Stream};

    #[test]
    fn each_drill_passes() {
        let mut rng = Draws::new(1, &[]).rng(Stream::Plan, 0, 0);
        for drill in DRILLS.repeat(4) {
            drill(&mut rng);
        }
    }
}
