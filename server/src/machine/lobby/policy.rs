//! Who gets a vote and a seat, and who can take over.

use hamok::NodeId;
use hamok::internal::{LobbyPolicy, SortedSet};
use hamok::operating::{ChangeRefusal, Index};

use super::connectivity::Reach;
use super::phase::Phase;
use super::refusals;
use super::view::{Member, Role, View};

/// Returns the instructions for the node. Unless the player `decides`, the node admits and promotes nobody.
pub(super) fn policy(view: &View, phase: Phase, reach: Reach, decides: bool) -> LobbyPolicy {
    let mut policy = LobbyPolicy {
        index: Index::ZERO,
        promotable: Vec::new(),
        refusal: None,
        replaced: None,
        demoted: None,
    };
    if !decides {
        return policy;
    }

    let has_ended = phase.has_lobby_ended(view);
    policy.index = view.members_index;
    policy.refusal = refusal(view, has_ended);
    policy.replaced = view.voters().find(|voter| voter.is_replaced).map(|voter| voter.peer);

    // After the end, a voter that stops would make room for a learner that stops next.
    if has_ended {
        return policy;
    }

    // The reach is late to fall, so a connection that is missing for a moment moves no vote.
    if reach == Reach::Nobody
        && let Some(heir) = heir(view)
    {
        policy.promotable = vec![heir.peer];
        policy.demoted = Some(view.me);
        return policy;
    }

    // A leader that leaves needs the second voter.
    let is_leaving = matches!(phase, Phase::Leaving(_));
    if is_leaving || standby(view).is_none() {
        policy.promotable = promotable(view).iter().map(|learner| learner.peer).collect();
    }
    if !is_leaving && policy.promotable.is_empty() {
        policy.demoted = second_voter(view).map(|voter| voter.peer);
    }
    policy
}

/// Returns the learner that takes the place of this player, if that is the only voter and nobody has dialed it.
///
/// No learner could get a vote beside such a voter. A recovery leads to one if only guests have the data.
pub(super) fn heir(view: &View) -> Option<&Member> {
    let me = view.own_row().filter(|me| me.votes() && view.voters().count() == 1)?;
    let dialers = |player: &Member| view.others().filter(|it| it.has_dialed(player.peer)).count();
    if dialers(me) > 0 {
        return None;
    }

    let candidates = view.others().filter(|it| wants_vote(view, it) && me.has_dialed(it.peer));
    candidates.max_by_key(|candidate| dialers(candidate))
}

/// Returns the learner that waits, since it would be the second voter of a lobby that avoids two.
fn standby(view: &View) -> Option<&Member> {
    if !view.rules.avoids_two_voters || view.voters().count() != 1 {
        return None;
    }

    match promotable(view)[..] {
        [learner] => Some(learner),
        _ => None,
    }
}

/// Returns the voter that becomes a [standby], if this player is the only other one.
fn second_voter(view: &View) -> Option<&Member> {
    if !view.rules.avoids_two_voters || view.voters().count() != 2 {
        return None;
    }
    view.other_voters().find(|voter| !view.is_leaving(voter))
}

/// Whether `ready` need not wait for a promotion. `had_dial_time` if the voters have had the time to dial this player.
pub(super) fn gets_no_vote(view: &View, had_dial_time: bool) -> bool {
    let standby = standby(view);
    if !view.has_address || standby.is_some_and(|learner| learner.peer == view.me) {
        return true;
    }
    had_dial_time && (standby.is_some() || !view.own_row().is_some_and(|me| may_vote(view, me)))
}

/// Whether the connections of a learner allow its promotion.
fn may_vote(view: &View, learner: &Member) -> bool {
    view.voters().filter(|voter| voter.responds).all(|voter| are_connected(voter, learner))
}

/// See [`LobbyStatus::successors`](crate::LobbyStatus::successors).
pub(super) fn successors(view: &View) -> Vec<NodeId> {
    let votes = view.own_row().is_some_and(Member::votes);
    let standby = standby(view).filter(|_| votes);

    let mut successors = Vec::new();
    for voter in view.other_voters().chain(standby) {
        if view.others().all(|player| reaches(player, voter)) && !voter.is_missed_by_hidden_member {
            successors.push(voter.peer.id);
        }
    }
    successors
}

/// Returns the reply to a player without a seat, unless it is admitted.
fn refusal(view: &View, has_ended: bool) -> Option<ChangeRefusal> {
    let members = view.members.iter().map(|member| member.peer.id);
    let seats: SortedSet<NodeId> = members.chain(view.absent.iter().copied()).collect();

    if has_ended {
        Some(refusals::ENDED)
    } else if view.rules.is_closed {
        Some(refusals::CLOSED)
    } else if view.rules.max_players.is_some_and(|limit| seats.len() >= limit) {
        Some(refusals::FULL)
    } else {
        None
    }
}

/// Returns learners that may become voters together. It finds two of them whenever there are two.
pub(super) fn promotable(view: &View) -> Vec<&Member> {
    let mut candidates = Vec::from_iter(&view.members);
    candidates.retain(|learner| wants_vote(view, learner) && may_vote(view, learner));

    for first in 0..candidates.len() {
        let mut chosen: Vec<&Member> = Vec::new();
        for learner in &candidates[first..] {
            if chosen.iter().all(|other| are_connected(other, learner)) {
                chosen.push(learner);
            }
        }
        if chosen.len() > 1 {
            return chosen;
        }
    }

    candidates.truncate(1);
    candidates
}

fn wants_vote(view: &View, member: &Member) -> bool {
    member.role == (Role::Learner { wants_vote: true }) && !view.is_leaving(member)
}

fn reaches(player: &Member, voter: &Member) -> bool {
    player.peer.id == voter.peer.id || player.has_dialed(voter.peer)
}

fn are_connected(one: &Member, other: &Member) -> bool {
    one.has_dialed(other.peer) && other.has_dialed(one.peer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::lobby::phase::Step;
    use crate::machine::lobby::testing::{letters, view};
    use crate::machine::testing::id;

    #[test]
    fn a_learner_votes_if_it_and_all_responding_voters_have_dialed_each_other() {
        for (members, expected) in [
            ("a, b learner", "b"),
            ("a, b guest", ""),
            ("a, b learner leaving", ""),
            ("a dialed=, b learner", ""),
            ("a, b learner dialed=", ""),
            ("a, b dialed=a, c learner", ""),
            ("a, b dialed= silent, c learner", "c"),
            ("a, b learner, c learner", "bc"),
            ("a, b learner dialed=a, c learner", "b"),
        ] {
            let promotable = policy(&view(members), Phase::Playing, Reach::All, true).promotable;
            assert_eq!(letters(promotable.iter().map(|peer| peer.id)), expected, "{members}");
        }
    }

    #[test]
    fn nobody_is_promoted_after_the_end_or_by_a_player_that_does_not_decide() {
        let mut view = view("a, b learner");
        assert_eq!(policy(&view, Phase::Playing, Reach::All, false).promotable, []);
        view.rules.has_ended = true;
        assert_eq!(policy(&view, Phase::Playing, Reach::All, true).promotable, []);
    }

    #[test]
    fn a_lobby_that_avoids_two_voters_has_them_only_for_a_handover() {
        let leaving = Phase::Leaving(Step::Checking);
        for (members, phase, promotable, demoted) in [
            ("a, b learner", Phase::Playing, "", ""),
            ("a, b learner", leaving, "b", ""),
            ("a, b learner, c learner", Phase::Playing, "bc", ""),
            ("a, b learner dialed=a, c learner, d learner", Phase::Playing, "cd", ""),
            ("a, b, c guest", Phase::Playing, "", "b"),
            ("a, b, c learner", Phase::Playing, "c", ""),
            ("a, b, c", Phase::Playing, "", ""),
            ("a, b", leaving, "", ""),
            ("a, b leaving", Phase::Playing, "", ""),
        ] {
            let mut view = view(members);
            view.rules.avoids_two_voters = true;
            let policy = policy(&view, phase, Reach::All, true);
            assert_eq!(letters(policy.promotable.iter().map(|it| it.id)), promotable, "{members}");
            assert_eq!(letters(policy.demoted.map(|it| it.id)), demoted, "{members}");
        }
    }

    #[test]
    fn an_only_voter_that_nobody_has_dialed_passes_its_vote_to_the_learner_that_most_have() {
        for (members, reach, heir) in [
            ("a, b learner dialed=", Reach::Nobody, "b"),
            ("a, b learner dialed=", Reach::All, ""),
            ("a, b learner dialed=, c learner dialed=b", Reach::Nobody, "b"),
            ("a, b learner dialed=c, c learner dialed=", Reach::Nobody, "c"),
            ("a, b learner dialed=, c guest", Reach::Nobody, ""),
            ("a, b guest dialed=", Reach::Nobody, ""),
            ("a, b learner dialed= leaving", Reach::Nobody, ""),
            ("a, b learner dialed= silent", Reach::Nobody, ""),
            ("a, b learner dialed=, c dialed=b", Reach::Nobody, ""),
        ] {
            let view = view(members);
            let policy = policy(&view, Phase::Playing, reach, true);
            assert_eq!(letters(policy.promotable.iter().map(|it| it.id)), heir, "{members}");
            assert_eq!(policy.demoted, (!heir.is_empty()).then_some(view.me), "{members}");
        }
    }

    #[test]
    fn a_successor_is_a_voter_that_all_others_have_dialed() {
        for (members, expected) in [
            ("a, b, c", "bc"),
            ("a, b, c silent", "b"),
            ("a, b, c outgoing", "b"),
            ("a, b, c, d guest dialed=ab", "b"),
            ("a, b, c guest dialed= silent", "b"),
            ("a, b missed", ""),
        ] {
            assert_eq!(letters(successors(&view(members))), expected, "{members}");
        }
    }

    #[test]
    fn absent_players_count_as_seats_and_the_gravest_refusal_wins() {
        let mut view = view("a, b guest");
        view.rules.max_players = Some(3);
        assert_eq!(refusal(&view, false), None);

        view.absent.push(id('c'));
        assert_eq!(refusal(&view, false), Some(refusals::FULL));
        view.rules.is_closed = true;
        assert_eq!(refusal(&view, false), Some(refusals::CLOSED));
        assert_eq!(refusal(&view, true), Some(refusals::ENDED));
    }
}
