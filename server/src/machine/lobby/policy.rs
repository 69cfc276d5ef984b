//! Who gets a vote and a seat, and who can take over.

use std::collections::BTreeSet;

use hamok::{ChangeRefusal, Index, LobbyPolicy, NodeId, Peer};

use super::view::{Member, Role, View};
use super::{legacy, versions};

/// Returns the instructions for the node. Unless the player `decides`, the node admits and promotes nobody.
pub(super) fn policy(view: &View, decides: bool, has_ended: bool) -> LobbyPolicy {
    let mut policy = LobbyPolicy {
        index: Index::ZERO,
        promotable: Vec::new(),
        refusal: None,
        replaced: None,
        default_version: versions::default_version(view, decides),
        max_version: versions::max_version(view, decides),
        hides_later_versions: versions::hides_later_versions(view),
    };
    if !decides {
        return policy;
    }

    policy.index = view.members_index;
    policy.refusal = refusal(view, has_ended);
    policy.replaced = view.voters().find(|voter| voter.is_replaced).map(|voter| voter.peer);

    // After the end, a voter that stops would make room for a learner that stops next.
    if !has_ended {
        policy.promotable = promotable(view);
    }
    policy
}

/// Whether the connections of a learner allow its promotion.
pub(super) fn may_vote(view: &View, learner: &Member) -> bool {
    if learner.is_old || legacy::has_old_player(view) {
        return legacy::may_vote(view, learner);
    }
    view.voters().filter(|voter| voter.responds).all(|voter| are_connected(voter, learner))
}

/// See [`LobbyStatus::successors`](crate::LobbyStatus::successors).
pub(super) fn successors(view: &View) -> Vec<NodeId> {
    let mut successors = Vec::new();
    for voter in view.other_voters() {
        if view.others().all(|player| reaches(player, voter)) && !voter.is_missed_by_hidden_member {
            successors.push(voter.peer.id);
        }
    }
    successors
}

/// Returns the reply to a player without a seat, unless it is admitted.
fn refusal(view: &View, has_ended: bool) -> Option<ChangeRefusal> {
    let members = view.members.iter().map(|member| member.peer.id);
    let seats: BTreeSet<NodeId> = members.chain(view.absent.iter().map(|it| it.id)).collect();

    if has_ended {
        Some(legacy::ENDED)
    } else if view.rules.is_closed {
        Some(legacy::CLOSED)
    } else if view.rules.max_players.is_some_and(|limit| seats.len() >= limit) {
        Some(legacy::FULL)
    } else {
        None
    }
}

/// Returns learners that may become voters together.
fn promotable(view: &View) -> Vec<Peer> {
    let has_old_player = legacy::has_old_player(view);
    let mut chosen: Vec<&Member> = Vec::new();
    for learner in &view.members {
        let fits =
            |other: &&Member| has_old_player || other.is_old || are_connected(other, learner);
        if learner.role == (Role::Learner { wants_vote: true })
            && !view.is_leaving(learner)
            && may_vote(view, learner)
            && chosen.iter().all(fits)
        {
            chosen.push(learner);
        }
    }
    chosen.iter().map(|learner| learner.peer).collect()
}

fn reaches(player: &Member, voter: &Member) -> bool {
    if player.is_old || voter.is_old {
        return legacy::reaches_voter(player);
    }
    player.peer.id == voter.peer.id || player.has_dialed(voter.peer)
}

fn are_connected(one: &Member, other: &Member) -> bool {
    one.has_dialed(other.peer) && other.has_dialed(one.peer)
}

#[cfg(test)]
mod tests {
    use super::*;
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
            ("a dialed=, b learner old", "b"),
            ("a, b old, c learner dialed=", "c"),
            ("a dialed=, b old, c learner", ""),
        ] {
            let promotable = policy(&view(members), true, false).promotable;
            assert_eq!(letters(promotable.iter().map(|peer| peer.id)), expected, "{members}");
        }
    }

    #[test]
    fn nobody_is_promoted_after_the_end_or_by_a_player_that_does_not_decide() {
        for (decides, has_ended) in [(true, true), (false, false)] {
            assert_eq!(policy(&view("a, b learner"), decides, has_ended).promotable, []);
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
            ("a, b old, c guest", ""),
            ("a, b, c guest dialed= old", "b"),
        ] {
            assert_eq!(letters(successors(&view(members))), expected, "{members}");
        }
    }

    #[test]
    fn absent_players_count_as_seats_and_the_gravest_refusal_wins() {
        let mut view = view("a, b guest");
        view.rules.max_players = Some(3);
        assert_eq!(refusal(&view, false), None);

        view.absent.push(crate::machine::lobby::Absent {
            id: id('c'),
            is_old: false,
            was_met: true,
        });
        assert_eq!(refusal(&view, false), Some(legacy::FULL));
        view.rules.is_closed = true;
        assert_eq!(refusal(&view, false), Some(legacy::CLOSED));
        assert_eq!(refusal(&view, true), Some(legacy::ENDED));
    }
}
