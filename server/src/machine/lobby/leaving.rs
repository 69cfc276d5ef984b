//! When a player may leave.
//!
//! Only a member can release its entries, so a player must know beforehand that it can leave. The last voter cannot
//! while learners remain. One rule orders all players that leave at once:
//!
//! 1. A player that has or may get a vote *announces* in the log that it leaves.
//! 2. From then on, the leader gives it no vote. Once all voters of a lobby without learners have announced that, it
//!    admits nobody. The player waits for the change that the leader may have begun earlier.
//! 3. The player decides. If there are learners, it needs a voter that has not announced earlier. Otherwise it waits.
//!
//! So of all voters, only the one that announces last can remain with learners, and it has released nothing then. If it
//! sees no learner, none follows. `tests/search.rs` checks that for all orders.

use hamok::operating::{AdminRefusal, ChangeRefusal, Membership};

use super::phase::{Exit, Phase};
use super::policy;
use super::view::{Member, Role, View};

/// Whether the others could rely on the vote of this player.
pub(super) fn must_announce(view: &View) -> bool {
    view.has_address || view.own_row().is_some_and(Member::votes)
}

/// Whether the leader admits nobody, since no voter would stay with a new player.
pub(super) fn keeps_members(view: &View, phase: Phase) -> bool {
    let stays = |voter: &Member| voter.responds && !view.is_leaving(voter);
    // The last player may have learners that are silent.
    phase.exit() == Some(Exit::Last) || !view.has_learners() && !view.voters().any(stays)
}

/// Whether another player that stays has a vote, or may get one.
pub(super) fn may_find_successor(view: &View) -> bool {
    let stays = |voter: &Member| voter.peer != view.me && !view.is_leaving(voter);
    view.voters().any(stays) || !policy::promotable(view).is_empty() || policy::heir(view).is_some()
}

/// Whether the lobby has a leader, and would lose its majority if this player stopped now.
pub(super) fn is_needed(view: &View) -> bool {
    // The others may lack the change that has removed their leader, and then wait for its handover.
    if view.leader == Some(view.me.id) && view.own_row().is_none() {
        return true;
    }

    let stays =
        |voter: &&Member| voter.peer != view.me && voter.responds && !view.is_leaving(voter);
    view.leader.is_some()
        && view.own_row().is_some_and(Member::votes)
        && 2 * view.voters().filter(stays).count() <= view.voters().count()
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

    // A player decides once. After it has wound down, it saves nothing by staying.
    let gives_way = phase.exit().is_none() && view.has_learners();
    let stays = |voter: &Member| !gives_way || !view.rules.leaves_before(voter.peer.id, view.me.id);
    if !view.other_voters().any(stays) {
        return Err(AdminRefusal::Change(ChangeRefusal::NoVoterLeft));
    }
    Ok(Exit::Removal)
}
