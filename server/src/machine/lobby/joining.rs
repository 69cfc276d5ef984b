//! Which group a player without one joins, and what it reports until then.

use hamok::{Problem, ProblemKind};

use crate::machine::identity::card::Card;
use crate::machine::identity::survey::{Reason, Survey};

/// Returns a member of the group that a player without one joins. It never founds one.
///
/// It waits for a leader, since a group without one may be replaced by a recovery.
pub(crate) fn group_to_join<'a>(me: &Card, survey: &'a Survey) -> Result<&'a Card, Problem> {
    let led = survey.cards().filter(|card| has_leader(card));
    led.max_by_key(|card| card.members.len()).ok_or_else(|| nothing_to_join(me, survey))
}

fn nothing_to_join(me: &Card, survey: &Survey) -> Problem {
    if survey.cards().any(|card| card.reports(|profile| profile.has_lost_majority)) {
        let text =
            "the lobby has lost its majority; this player joins once the others call `recover`";
        return Problem::new(ProblemKind::MajorityLost, text);
    }
    if survey.cards().any(|card| card.has_group) {
        return Problem::new(ProblemKind::Waiting, "waiting for the lobby to elect a leader");
    }

    let seeds: Vec<&str> = survey.other_seeds(me).collect();
    let is_foreign = |seed: &&str| survey.reason(seed) == Some(Reason::OtherCluster);
    if !seeds.is_empty() && seeds.iter().all(is_foreign) {
        let text = "only other lobbies run at the addresses of the invitation; ask for a new one";
        return Problem::new(ProblemKind::WrongGroup, text);
    }

    if let Some(refusal) = incompatible_seed(me, survey) {
        let advice =
            "ask for a new invitation, and use the same version and encryption as the host";
        // A private address may lead to the machine of a stranger, and a silent one to the lobby.
        if seeds.iter().all(|seed| survey.reason(seed).is_some_and(Reason::is_refusal)) {
            return Problem::new(ProblemKind::Incompatible, format!("{refusal}; {advice}"));
        }
        let text = format!(
            "waiting for the other addresses of the invitation: {refusal}; if this lasts, {advice}"
        );
        return Problem::new(ProblemKind::Waiting, text);
    }

    let text = format!(
        "waiting for a player of the lobby at {}; check that the host's port is forwarded, or ask for \
         a new invitation; if it has ended, host a new one",
        survey.seeds.join(", ")
    );
    Problem::new(ProblemKind::Waiting, text)
}

/// Describes the first address of the invitation that does not accept the key, the certificate or the protocol.
pub(super) fn incompatible_seed(me: &Card, survey: &Survey) -> Option<String> {
    let seed =
        survey.other_seeds(me).find(|seed| survey.reason(seed) == Some(Reason::Incompatible))?;
    Some(format!("cannot connect to {seed} ({})", survey.failures[seed].text))
}

pub(super) fn has_leader(card: &Card) -> bool {
    card.has_group && card.reports(|profile| profile.has_leader)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::{assert_problems, card, id, survey};

    #[test]
    fn a_new_player_joins_the_largest_group_with_a_leader() {
        let two = survey("", "b group=1 led members=bd, c group=2 led members=c");
        assert_eq!(group_to_join(&card("a"), &two).map(|member| member.id), Ok(id('b')));

        for (seeds, results, expected) in [
            ("bc", "b group=1 lost", "MajorityLost"),
            ("bc", "b group=1", "to elect a leader"),
            ("bc", "b: foreign, c: foreign", "WrongGroup"),
            ("bc", "b: foreign", "a player of the lobby at b, c;"),
            ("a", "", "a player of the lobby at a;"),
        ] {
            assert_problems(
                group_to_join(&card("a"), &survey(seeds, results)).err(),
                expected,
                results,
            );
        }
    }
}
