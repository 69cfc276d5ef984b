//! Which group a server without one joins.

use hamok::{Problem, ProblemKind};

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
    survey.cards().any(|card| card.is_in_group_of(member) && card.reports(has_proof))
}

/// Returns a problem if `member` may have reused an address that an outdated name still contains: it has neither
/// seeds nor other members, and the right group may be at the silent targets of that name.
pub(crate) fn doubt(me: &Card, member: &Card, survey: &Survey) -> Option<Problem> {
    let is_alone = member.members.iter().all(|(id, _)| *id == member.id);
    if !is_alone || !member.reports(|profile| profile.seeds.is_empty()) {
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
    let theirs = &member.profile.as_ref()?.seeds;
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
