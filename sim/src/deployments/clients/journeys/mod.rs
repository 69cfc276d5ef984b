//! Journeys: the application of one client, for minutes, on a slow link and through one kind of trouble.
//!
//! In a run with many faults, nearly every disconnection has an excuse. A journey has only the faults that it stages.
//! So each disconnection, each lost lease and each report needs its cause, and all waiting work has a deadline. The
//! group has one node, which makes minutes cheap. A journey panics if it fails.
//!
//! | file | content |
//! |---|---|
//! | `member.rs`, `stage.rs`, `script.rs` | the node and its gateway; the network and the rules; the steps of journeys |
//! | `transfers.rs`, `outages.rs` | slow links, and servers that fail |
//! | `losses.rs`, `tokens.rs` | what the application learns |

mod losses;
mod member;
mod outages;
mod script;
mod stage;
mod tokens;
mod transfers;

use super::rules::{INFORMED, SLOW_LINKS};
use crate::observation::{Invariant, Violation};
use crate::setup::Rng;
use crate::world::catch_panic;

type Journey = fn(&mut Rng);

/// Makes one journey for each of the two rules.
pub(super) fn make_some(rng: &mut Rng) -> [Result<(), Violation>; 2] {
    let mut make = |rule: Invariant, journeys: &[Journey]| {
        let journey = rng.pick(journeys);
        catch_panic(|| journey(&mut rng.fork())).map_err(|text| rule.violated(None, text))
    };
    [make(SLOW_LINKS, OF_LINKS), make(INFORMED, OF_REPORTS)]
}

const OF_LINKS: &[Journey] = &[
    transfers::large_values,
    transfers::large_values,
    transfers::many_changes,
    transfers::too_many_changes,
    transfers::many_follows,
    transfers::large_job,
    transfers::isolated_server,
    transfers::late_job,
    outages::slow_checks,
    outages::frozen_server,
    outages::long_outage,
    outages::backlog,
    outages::replaced_servers,
];

const OF_REPORTS: &[Journey] = &[
    losses::connection,
    losses::lease,
    losses::rights,
    losses::refusals,
    tokens::unavailable_checks,
    tokens::renewals,
    tokens::late_renewal,
    tokens::revocation,
    tokens::other_user,
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::{Draws, Stream};

    #[test]
    fn each_journey_passes() {
        let mut rng = Draws::new(1, &[]).rng(Stream::Plan, 0, 0);
        for journey in [OF_LINKS, OF_REPORTS].concat().repeat(4) {
            journey(&mut rng);
        }
    }
}
