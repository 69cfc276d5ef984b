//! Which group a server without one joins.

use hamok::operating::{Problem, ProblemKind};

use super::card::{Card, Profile, fingerprint};
use super::survey::Survey;

/// Returns a member of the group to join, or `None` if no server has a group.
pub(crate) fn group_to_join<'a>(
    me: &'a Card,
    survey: &'a Survey,
) -> Result<Option<&'a Card>, Problem> {
    let members: Vec<&Card> = survey.deployment(me).filter(|card| card.has_group).collect();
    let Some(&first) = members.first() else { return Ok(None) };

    if let Some(other) = members.iter().find(|other| other.is_foreign_to(first)) {
        let text = format!(
            "the seeds lead to different groups: {} belongs to {}, and {} to {}; this server joins \
             neither until `seeds` lists only one of them, or each has its own `cluster` name",
            first.address,
            first.group_name(),
            other.address,
            other.group_name(),
        );
        return Err(Problem::new(ProblemKind::WrongGroup, text));
    }

    // One member without an objection confirms the group.
    let Some(kind) = objection(me, first, survey) else { return Ok(Some(first)) };
    if members.iter().any(|member| objection(me, member, survey).is_none()) {
        return Ok(Some(first));
    }

    let text = format!(
        "not joining {} at {}: it lists other seeds than this server, so another deployment may \
         have reused that address; start the other seeds or correct `seeds`, and list only \
         members of that group to join it",
        first.group_name(),
        first.address,
    );
    Err(Problem::new(kind, text))
}

/// Whether the group of `member` is known to have stored its first entry. Before that, a crash of its founder
/// ends the group, and the same servers must be able to found another one.
pub(crate) fn is_established(member: &Card, survey: &Survey) -> bool {
    let has_proof = |profile: &Profile| {
        profile.has_leader
            || profile.has_lost_majority
            || profile.progress.is_some_and(|progress| progress.index > 0)
    };
    survey.cards().any(|card| card.is_in_group_of(member) && has_proof(&card.profile))
}

/// Returns a problem if `member` may have reused an address that an outdated name still contains: it has neither
/// seeds nor other members, and the right group may be at the silent targets of that name.
pub(crate) fn doubt(me: &Card, member: &Card, survey: &Survey) -> Option<Problem> {
    let is_alone = member.members.iter().all(|(id, _)| *id == member.id);
    if !is_alone || !member.profile.seeds.is_empty() {
        return None;
    }

    let name = survey.other_seeds(me).find(|seed| {
        *seed != member.address
            && survey.at(seed).any(|card| card.is_same_process(member))
            && survey.targets.get(*seed).is_some_and(|targets| survey.count_at(seed) < *targets)
    })?;
    let text = format!(
        "waiting for the other servers at {name}: {} runs alone and lists no seeds, so another \
         deployment may have reused that address",
        member.address
    );
    Some(Problem::new(ProblemKind::Waiting, text))
}

/// Returns the kind of problem if the seeds of a member contradict those of this server.
///
/// One common address proves nothing, since it may have been reused. A second one confirms the group.
fn objection(me: &Card, member: &Card, survey: &Survey) -> Option<ProblemKind> {
    let theirs = &member.profile.seeds;
    let lists = |address: &str| theirs.contains(&fingerprint(address));
    let is_known = |address: &str| {
        lists(address)
            || member.members.iter().any(|(_, known)| known == address)
            || survey.at(address).any(|card| card.is_in_group_of(member))
    };

    let (leading, further): (Vec<&str>, Vec<&str>) = survey
        .other_seeds(me)
        .partition(|seed| survey.at(seed).any(|card| card.is_same_process(member)));
    if theirs.is_empty() || is_known(&me.address) || further.iter().any(|seed| is_known(seed)) {
        return None;
    }

    let lists_itself = lists(&member.address) || leading.iter().any(|seed| lists(seed));
    if lists_itself && theirs.len() == 1 {
        // It has founded its group alone, which is right unless a silent seed has another one.
        return survey.silent_seeds(me).next().map(|_| ProblemKind::Waiting);
    }

    let names_others = further.iter().any(|seed| !survey.own.contains(*seed));
    let is_disjoint = !lists_itself && survey.seeds.len() > leading.len();
    (names_others || is_disjoint).then_some(ProblemKind::WrongGroup)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::{assert_problems, card, survey};

    #[test]
    fn a_group_is_joined_unless_its_seeds_contradict_those_of_the_server() {
        let me = card("a");
        assert_eq!(group_to_join(&me, &survey("ab", "b, c group=1")), Ok(None));

        let wrong = "WrongGroup: not joining";
        for (seeds, results, expected) in [
            ("bc", "b group=1, c group=2", "WrongGroup: the seeds lead to different"),
            ("bc", "b group=1", ""),
            ("bc", "b group=1 seeds=bx members=b", wrong),
            ("bc", "b group=1 seeds=ax", ""),
            ("bc", "b group=1 seeds=cx", ""),
            ("bc", "b group=1 seeds=bx members=c", ""),
            ("bc", "b group=1 seeds=bx, c group=1 seeds=bx", ""),
            ("bc", "b group=1 seeds=bx, c: own", ""),
            ("bc", "b group=1 seeds=b", "Waiting: not joining"),
            ("bc", "b group=1 seeds=b, c", ""),
            ("nc", "n: b group=1 seeds=n", "Waiting: not joining"),
            ("b", "b group=1 seeds=x", ""),
            ("ab", "b group=1 seeds=x", wrong),
            ("ab", "b group=1 seeds=bx", ""),
            ("an", "n: b group=1 seeds=x, n: c group=1", ""),
        ] {
            let survey = survey(seeds, results);
            let found = group_to_join(&me, &survey);
            if let Ok(member) = found {
                assert_eq!(member, survey.cards().next(), "{results}");
            }
            assert_problems(found.err(), expected, results);
        }
    }

    #[test]
    fn a_group_is_established_once_a_member_reports_a_leader_a_loss_or_an_entry() {
        for (results, expected) in [
            ("c group=1 led", true),
            ("c group=1 lost", true),
            ("c group=1 index=1", true),
            ("c group=1 index=0", false),
            ("c group=2 led", false),
        ] {
            assert_eq!(
                is_established(&card("b group=1"), &survey("", results)),
                expected,
                "{results}"
            );
        }
    }

    #[test]
    fn a_lone_server_without_seeds_is_doubtful_while_its_name_has_silent_targets() {
        for (member, at, targets, expected) in [
            ("b members=b", "n", 2, "the other servers at n: b runs alone"),
            ("b members=b", "n", 1, ""),
            ("b members=b", "x", 2, ""),
            ("b members=b address=n", "n", 2, ""),
            ("b members=bc", "n", 2, ""),
            ("b members=b seeds=n", "n", 2, ""),
        ] {
            let mut survey = survey("n", &format!("{at}: {member}"));
            survey.targets.insert("n".into(), targets);
            assert_problems(doubt(&card("a"), &card(member), &survey), expected, member);
        }
    }
}
