//! The order in which players found a recovered lobby.

use hamok::operating::{Membership, Status};

use super::connectivity::Reach;
use crate::machine::identity::history::LastEntry;

/// The bit in the index of a [ranked entry](ranked_entry) that stands for [`Reach::Some`].
const REACHED_BY_SOME: u64 = 1 << 63;

/// Returns the entry by which a player is ranked in a recovery.
///
/// The founder is the only voter, and a player gets a vote only if it can connect to the founder. So the reach
/// counts more than the log. No entry has term 0, so that term ranks below every log.
pub(crate) fn ranked_entry(status: &Status, reach: Reach) -> LastEntry {
    let last = last_entry_of(status);
    match reach {
        _ if last.index == 0 || status.membership == Membership::Removed => {
            LastEntry { term: 0, index: 0 }
        }
        Reach::Nobody => LastEntry { term: 0, index: last.index },
        Reach::Some => LastEntry { term: 0, index: last.index | REACHED_BY_SOME },
        Reach::All => last,
    }
}

/// Returns the length of the log in a [ranked entry](ranked_entry).
pub(super) fn log_length(ranked: LastEntry) -> u64 {
    ranked.index & !REACHED_BY_SOME
}

pub(crate) fn last_entry_of(status: &Status) -> LastEntry {
    LastEntry::from(status.last)
}
