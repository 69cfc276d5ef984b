//! Which group a player without one joins, and what it reports until then.

use hamok::NodeId;
use hamok::internal::SortedSet;
use hamok::operating::{GroupId, Problem, ProblemKind};

use super::sides::{Side, has_leader, sides};
use crate::address::NO_ADDRESS;
use crate::machine::identity::card::Card;
use crate::machine::identity::survey::{Reason, Survey};

/// Returns a member of the group that a player without one joins. It never founds one.
///
/// It waits for a leader, since a group without one may be replaced by a recovery.
/// Unless it has chosen a group, it takes the one with the highest rank.
pub(crate) fn group_to_join<'a>(
    me: &Card,
    survey: &'a Survey,
    chosen: Option<GroupId>,
) -> Result<&'a Card, Problem> {
    let is_led = |side: &Side| side.led_at.is_some();
    let group = chosen.or(sides(me, survey).into_iter().find(is_led).map(|side| side.group));

    let led = survey.cards().filter(|card| has_leader(card) && card.group() == group);
    led.max_by_key(|card| card.members.len()).ok_or_else(|| nothing_to_join(me, survey))
}

/// Whether a player that starts can ignore the addresses that are still `silent`, since the lobby has replied.
///
/// The member that has replied checks the seat of the player, and reports a [rival](Card::rival). The player waits
/// only for the addresses at which it could detect a further conflict.
pub(crate) fn may_ignore(me: &Card, survey: &Survey, silent: &SortedSet<&str>) -> bool {
    let is_led = |card: &&Card| has_leader(card) && !card.is_foreign_to(me);
    let Some(member) = survey.cards().find(is_led) else { return false };

    // The player may inherit the seat of a member with its address. That depends on all replies.
    let has_my_address = |(id, address): &(NodeId, String)| *id != me.id && *address == me.address;
    if me.address != NO_ADDRESS && member.members.iter().any(has_my_address) {
        return false;
    }

    // A copy of the player may be joining, too.
    let is_listed = |address: &String| member.members.iter().any(|(_, listed)| listed == address);
    let is_applicant = |address: &String| silent.contains(address.as_str()) && !is_listed(address);
    if member.profile.contacts.iter().any(is_applicant) {
        return false;
    }

    // If the player has a seat, a copy may run there, and only one of the members may reach it.
    let is_awaited = |(id, address): &(NodeId, String)| {
        silent.contains(address.as_str()) && !survey.cards().any(|card| card.id == *id)
    };
    !member.has_member(me.id) || !member.members.iter().any(is_awaited)
}

fn nothing_to_join(me: &Card, survey: &Survey) -> Problem {
    if survey.cards().any(|card| card.profile.has_lost_majority) {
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
        "waiting for a player of the lobby at {}; check that the host can be reached, for example \
         that its port is forwarded, or ask for a new invitation; if it has ended, host a new one",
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::{assert_problems, card, id, survey};

    #[test]
    fn a_start_ignores_a_silent_address_unless_it_could_reveal_a_conflict() {
        for (me, results, expected) in [
            ("a", "b group=1 led members=bc", true),
            ("a", "b group=1 led members=bc contacts=c", true),
            ("a", "b group=1 members=bc", false),
            ("a group=2", "b group=1 led members=bc", false),
            ("a", "b group=1 led members=b contacts=c", false),
            ("a address=b", "b group=1 led members=bc", false),
            ("a", "b group=1 led members=ab", true),
            ("a", "b group=1 led members=abc", false),
            ("a", "b group=1 led members=abc, n: c group=1", true),
            ("c address=x", "b group=1 led members=bc", false),
        ] {
            let survey = survey("bc", results);
            let silent = SortedSet::from(["c"]);
            assert_eq!(may_ignore(&card(me), &survey, &silent), expected, "{me}: {results}");
        }
    }

    #[test]
    fn a_new_player_joins_the_highest_or_the_chosen_group_with_a_leader() {
        let two = survey("", "b group=1 led members=bd, c group=2 led members=c");
        let joined = |chosen| group_to_join(&card("a"), &two, chosen).map(|member| member.id);
        assert_eq!([None, Some(GroupId::new(1))].map(joined), [Ok(id('c')), Ok(id('b'))]);

        for (seeds, results, expected) in [
            ("bc", "b group=1 lost", "MajorityLost"),
            ("bc", "b group=1", "to elect a leader"),
            ("bc", "b: foreign, c: foreign", "WrongGroup"),
            ("bc", "b: foreign", "a player of the lobby at b, c;"),
            ("a", "", "a player of the lobby at a;"),
        ] {
            assert_problems(
                group_to_join(&card("a"), &survey(seeds, results), None).err(),
                expected,
                results,
            );
        }
    }
}
