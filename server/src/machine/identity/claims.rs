//! Two processes that claim one seat or one address.

use std::fmt::Display;

use hamok::operating::{Problem, ProblemKind};

use super::card::Card;
use super::survey::Survey;

/// Returns the conflict with a process that has precedence over this one, or that runs as well.
pub(crate) fn conflict(me: &Card, survey: &Survey) -> Option<Problem> {
    let wins = |other: &Card| competes(me, other) && (other.is_running() || rank(other) > rank(me));
    let Some(winner) = survey.replies.iter().find(|reply| wins(&reply.card)) else {
        // A member may reach a process that this one does not.
        let rival = survey.cards().find_map(Card::rival)?;
        return Some(copied(me, rival));
    };

    let other = &winner.card;
    let is_same_member = has_seat_of(other, me) && me.has_group;
    if is_same_member || other.address != me.address {
        return Some(copied(me, other));
    }
    Some(same_address(me, format_args!("the server that replies at {}", winner.at.first()?)))
}

/// Whether another process claims the seat or the address of this one.
pub(crate) fn competes(me: &Card, other: &Card) -> bool {
    // Players in different homes may have the same address. Tunnels tell them apart.
    let has_address = other.address == me.address && !(me.is_in_lobby() && other.is_in_lobby());
    !other.is_same_process(me) && (has_seat_of(other, me) || has_address)
}

pub(crate) fn has_seat_of(other: &Card, me: &Card) -> bool {
    other.id == me.id && !other.is_foreign_to(me)
}

pub(super) fn same_address(me: &Card, other: impl Display) -> Problem {
    let text = format!(
        "this server and {other} both advertise the address {}; pass to `Node::builder` an address \
         that leads only to this server, and to `listen` the local one",
        me.address
    );
    Problem::new(ProblemKind::SameAddress, text)
}

fn copied(me: &Card, other: impl Display) -> Problem {
    if me.is_in_lobby() {
        let text = format!(
            "{other} also plays in this seat, with the same ticket or a copy of the data folder; \
             close one of the two games, or join without the ticket and with an empty folder"
        );
        return Problem::new(ProblemKind::CopiedData, text);
    }

    let text = format!(
        "{other} also runs as member {}, so one of the two data folders is a copy; start the \
         server that has the copy with an empty folder",
        me.id
    );
    Problem::new(ProblemKind::CopiedData, text)
}

/// Of two competing processes, the one with the higher rank continues.
fn rank(card: &Card) -> Rank {
    let profile = &card.profile;
    Rank {
        is_running: profile.is_running,
        starts: profile.starts,
        is_at_stored_address: profile.is_at_stored_address,
        process: profile.process,
    }
}

/// Ranks are compared in the order of the fields.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_running: bool,
    starts: u32,
    is_at_stored_address: bool,
    process: u64,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::{assert_problems, card, survey};

    #[test]
    fn a_process_yields_to_a_competitor_that_runs_or_has_a_higher_rank() {
        let copied = "CopiedData: process 0 at";
        let shared = "SameAddress: this server and the server that replies at n both";
        for (me, results, expected) in [
            ("a", "b", ""),
            ("a", "a", ""),
            ("a starts=5", "a process=9 address=b", copied),
            ("a", "a process=9 address=b starting", ""),
            ("a starting", "a process=9 address=b starting", copied),
            ("a starting", "a process=0 address=b starting", ""),
            ("a starting unmoved", "a process=9 address=b starting", ""),
            ("a starting unmoved", "a process=0 address=b starting starts=1", copied),
            ("a group=1", "n: a process=9 group=1", copied),
            ("a", "n: a process=9", shared),
            ("a group=1", "n: b address=a", shared),
            ("a group=1", "a process=9 address=b group=2", ""),
            ("a lobby=0", "b rival=x", "CopiedData: x also plays … the same ticket"),
            ("a", "b rival=x", "CopiedData: x also runs"),
        ] {
            assert_problems(conflict(&card(me), &survey("", results)), expected, results);
        }
    }
}
