//! What a press would cost: how the match of a player differs from the one that it would get.

use hamok::NodeId;
use hamok::operating::GroupId;

use super::sides::history_of_group;
use crate::lobby::LobbyChanges;
use crate::machine::identity::card::Card;
use crate::machine::identity::history::History;
use crate::machine::identity::survey::Survey;

/// Whose data a player has after a press.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Source {
    /// It joins this group.
    Group(GroupId),
    /// It joins the group that this other survivor founds.
    Founder(NodeId),
    /// It founds a group.
    Own,
}

/// Compares the match of a player with the replies to its last survey.
pub(crate) fn cost(own: Option<&History>, source: Source, survey: &Survey) -> LobbyChanges {
    match source {
        Source::Group(group) => History::compare(own, history_of_group(group, survey)),
        Source::Founder(id) => {
            let founder = survey.cards().find(|card| card.id == id);
            History::compare(own, founder.and_then(Card::history))
        }
        Source::Own => LobbyChanges { own: Some(0), other: greatest_lead(own, survey) },
    }
}

/// Returns the most changes that any player holds beyond this match. Without a reply, nothing is known.
fn greatest_lead(own: Option<&History>, survey: &Survey) -> Option<u64> {
    let mut greatest = None;
    let mut is_complete = true;
    for card in survey.cards().filter(|card| card.has_group) {
        let lead = History::compare(own, card.history()).other;
        greatest = greatest.max(lead);
        is_complete &= lead.is_some();
    }
    greatest.filter(|lead| *lead > 0 || is_complete)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::survey;

    /// Returns by how many changes a founder at move 5 reads that these players are ahead. `None` stands for a reply without a history.
    fn lead_of(moves: &[Option<u64>]) -> Option<u64> {
        let replies = ["b group=1", "c group=1"][..moves.len()].join(", ");
        let mut survey = survey("", &replies);
        for (reply, moves) in survey.replies.iter_mut().zip(moves) {
            let history = moves.map(|moves| Box::new(History::of(&[(1, moves)])));
            reply.card.profile.history = history;
        }

        let cost = cost(Some(&History::of(&[(1, 5)])), Source::Own, &survey);
        assert_eq!(cost.own, Some(0));
        cost.other
    }

    #[test]
    fn a_founder_sees_the_greatest_lead_of_the_players_that_respond() {
        assert_eq!(lead_of(&[Some(4), Some(5)]), Some(0));
        assert_eq!(lead_of(&[Some(45), Some(6)]), Some(40));
        assert_eq!(lead_of(&[None, Some(6)]), Some(1));
    }

    #[test]
    fn a_founder_is_not_told_that_nobody_is_ahead_unless_that_is_known() {
        assert_eq!(lead_of(&[]), None);
        assert_eq!(lead_of(&[None, Some(5)]), None);
    }
}
