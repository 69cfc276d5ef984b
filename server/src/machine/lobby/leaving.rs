//! When a player may leave.
//!
//! Only a member can release its entries, so a player must find out beforehand whether it can leave. The last voter
//! cannot while players without a vote remain. If there are such players, each voter first announces that it leaves,
//! and relies only on voters that have not announced it earlier. So one voter always stays.

use hamok::{AdminRefusal, ChangeRefusal, Membership};

use super::legacy;
use super::phase::{Exit, Phase};
use super::view::{Member, Role, View};

pub(super) fn must_announce(view: &View) -> bool {
    view.own_row().is_some_and(Member::votes) && view.has_learners()
}

/// Returns how this player can leave now, or why the leader would refuse it.
pub(super) fn way_out(view: &View, phase: Phase, is_alone: bool) -> Result<Exit, AdminRefusal> {
    let remains_voter = view.own_row().is_some_and(|member| member.role == Role::Voter);
    if view.membership != Membership::Voter || !remains_voter {
        return Ok(Exit::Removal);
    }

    let is_only_voter =
        view.voters().count() == 1 && view.leader == Some(view.me.id) && view.are_members_committed;
    if is_only_voter && (is_alone || phase.exit() == Some(Exit::Last)) {
        return Ok(Exit::Last);
    }

    // Without learners, no voter needs to stay. One that has wound down saves nothing by staying.
    let gives_way = phase.exit().is_none() && view.has_learners();
    let stays = |voter: &Member| !gives_way || !view.rules.leaves_before(voter.peer.id, view.me.id);
    if !view.other_voters().any(stays) {
        return Err(AdminRefusal::Change(ChangeRefusal::NoVoterLeft));
    }

    if legacy::lacks_majority_without_me(view) {
        return Err(AdminRefusal::NoResponsiveMajority);
    }
    Ok(Exit::Removal)
}

/// Whether this player admits and promotes nobody, since a new learner could keep it from leaving.
///
/// Without learners, all other voters may be leaving unannounced. A learner that exists may become its successor.
pub(super) fn keeps_members(view: &View, phase: Phase) -> bool {
    match phase.exit() {
        Some(Exit::Last) => true,
        Some(Exit::Removal) => !view.has_learners(),
        None => false,
    }
}
