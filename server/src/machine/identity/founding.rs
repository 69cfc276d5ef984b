//! With which servers a server founds a group, if it finds none.
//!
//! Each server publishes its founders: itself, the servers at its seeds, and their founders. The core
//! may found a group once all of them publish the same list. So servers whose seeds only overlap still
//! found one group, and a server that no seed leads to joins later.

use hamok::NodeId;
use hamok::embedding::Peer;
use hamok::internal::SortedSet;
use hamok::operating::{Problem, ProblemKind, Status};

use super::card::Card;
use super::joining::is_established;
use super::survey::{Reason, Survey};

/// Returns the founders that this server publishes, or what is missing.
pub(crate) fn founders(
    me: &Card,
    survey: &Survey,
    max_servers: Option<usize>,
) -> Result<SortedSet<NodeId>, Problem> {
    require_all_seeds(me, survey)?;
    // One name may lead to new servers, and to old ones with a group.
    if let Some(problem) = survey.old_release() {
        return Err(problem);
    }
    if let Some(member) = survey.unreached(me).find(|card| card.has_group) {
        let text = format!(
            "waiting for {}, which has connected as a member of {}, but does not reply",
            member.address,
            member.group_name()
        );
        return Err(Problem::new(ProblemKind::Waiting, text));
    }

    let direct: Vec<&Card> = if max_servers.is_some() {
        survey.deployment(me).collect()
    } else {
        require_one_server_per_seed(me, survey)?;
        survey.at_seeds(me).collect()
    };

    let is_named = |id: &NodeId| {
        direct.iter().any(|card| card.id == *id || card.profile.founders.contains(id))
    };
    let others = survey.cards().filter(|card| !card.has_group).map(|card| card.id).filter(is_named);
    let founders: SortedSet<NodeId> = others.chain([me.id]).collect();

    let found = founders.len();
    let needed = max_servers.map_or(2, |most| most / 2 + 1);
    if found < needed {
        let text = format!(
            "waiting for more servers at {}: {found} found, and a new group needs {needed}",
            survey.seeds.join(", ")
        );
        return Err(Problem::new(ProblemKind::Waiting, text));
    }
    Ok(founders)
}

/// Whether this server has founded a group that can never begin, since the other founders are in another one.
///
/// That happens if it ended or was cut off before they got its first message. Its log then has only the first entry,
/// and no data. The other group must have begun, or else two founders could both give up their groups.
pub(crate) fn is_abandoned(me: &Card, status: &Status, survey: &Survey) -> bool {
    if status.last.index.get() != 1 || status.snapshot.index.get() != 0 {
        return false;
    }

    // Another deployment may have the same ids, but not the same incarnations.
    let founders = &status.configuration;
    let is_founder = |card: &Card| founders.peers().any(|peer| card.is_of(peer));

    survey.cards().filter(|card| card.is_foreign_to(me) && is_founder(card)).any(|card| {
        let remains =
            |peer: Peer| peer.id == me.id || peer.id != card.id && !card.has_member(peer.id);
        is_established(card, survey) && !founders.is_quorum(remains)
    })
}

/// Fails unless all founders have published this list.
pub(crate) fn require_agreement(
    founders: &SortedSet<NodeId>,
    survey: &Survey,
) -> Result<(), Problem> {
    let differs = |card: &&Card| founders.contains(&card.id) && card.profile.founders != *founders;
    let Some(card) = survey.cards().find(differs) else { return Ok(()) };

    let text = format!("waiting for {} to reach all servers that found the group", card.address);
    Err(Problem::new(ProblemKind::Waiting, text))
}

/// A silent seed may have the data of a group.
fn require_all_seeds(me: &Card, survey: &Survey) -> Result<(), Problem> {
    let explain = |seed: &str| {
        let reason = survey.failures.get(seed).map_or("no reply", |failure| &failure.text);
        format!("{seed} ({reason})")
    };
    let silent = survey.silent_seeds(me).map(explain).collect::<Vec<_>>().join(", ");
    if silent.is_empty() {
        return Ok(());
    }

    let is_foreign =
        |seed| survey.count_at(seed) == 0 && survey.reason(seed) == Some(Reason::OtherCluster);
    if survey.other_seeds(me).all(is_foreign) {
        let text = format!("all seeds refuse this server: {silent}; correct `seeds` or `cluster`");
        return Err(Problem::new(ProblemKind::WrongGroup, text));
    }

    let text = format!(
        "waiting for {silent}; a new group needs all seeds, and joining needs one that is a member"
    );
    Err(Problem::new(ProblemKind::Waiting, text))
}

fn require_one_server_per_seed(me: &Card, survey: &Survey) -> Result<(), Problem> {
    // A server whose only seed is its own address has a group as soon as it runs.
    let is_shared = |card: &Card| card.has_seeds_of(me) && card.is_running();
    let is_ambiguous = |seed: &&str| {
        survey.count_at(seed) > 1
            || survey.at_seeds(me).next().is_none()
            || survey.seeds.len() == 1 && survey.at(seed).any(is_shared)
    };

    let Some(seed) = survey.other_seeds(me).find(is_ambiguous) else { return Ok(()) };
    let text = format!(
        "there is no group yet, and the seed {seed} may lead to any number of servers; call \
         `max_servers` with the number of servers that can run at a time, including those of a \
         rolling update, or list the address of each server in `seeds`"
    );
    Err(Problem::new(ProblemKind::UnknownSize, text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::{assert_problems, card, id, status, survey};

    #[test]
    fn the_founders_are_the_servers_at_the_seeds_and_their_founders() {
        for (seeds, results, most, expected) in [
            ("abc", "b seeds=abc, c, d", None, "abc"),
            ("ab", "b founders=cd, c, d group=1, e", None, "abc"),
            ("ab", "b, c seeds=ab", None, "ab"),
            ("ab", "b, c seeds=ab", Some(3), "abc"),
            ("b", "b", None, "ab"),
            ("n", "n: b seeds=n starting", None, "ab"),
            ("n", "n: b", Some(3), "ab"),
            ("n", "n: b, n: c", Some(5), "abc"),
            ("ab", "b, visitor: d seeds=ab group=1, d: closed", None, "ab"),
            ("ab", "b, visitor: d group=1", None, "ab"),
        ] {
            let found = founders(&card(&format!("a seeds={seeds}")), &survey(seeds, results), most);
            assert_eq!(found, Ok(expected.chars().map(id).collect()), "{results}");
        }
    }

    #[test]
    fn a_server_that_cannot_found_a_group_names_the_reason() {
        for (seeds, results, most, expected) in [
            ("abc", "b: closed", None, "Waiting: waiting for b (closed), c (no reply);"),
            ("abc", "b: foreign, c", None, "Waiting: waiting for b (foreign);"),
            ("abc", "b: foreign, c: foreign", None, "WrongGroup: all seeds refuse"),
            ("ab", "b, visitor: d seeds=ab group=1", None, "Waiting: waiting for d, which"),
            ("n", "n: b", Some(4), "2 found, and a new group needs 3"),
            ("n", "n: own", Some(7), "1 found, and a new group needs 4"),
            ("n", "n: b, n: c, n: old", Some(5), "WrongVersion: cannot form a group with n"),
            ("n", "n: own", None, "UnknownSize"),
            ("n", "n: b seeds=n", None, "UnknownSize"),
            ("bn", "b, n: c, n: own", None, "UnknownSize … the seed n may"),
        ] {
            let found = founders(&card(&format!("a seeds={seeds}")), &survey(seeds, results), most);
            assert_problems(found.err(), expected, results);
        }
    }

    #[test]
    fn all_founders_must_publish_the_same_list() {
        for (results, expected) in
            [("b founders=ab, c founders=abc", ""), ("b founders=abc", "waiting for b to")]
        {
            let agreement = require_agreement(&[id('a'), id('b')].into(), &survey("", results));
            assert_problems(agreement.err(), expected, results);
        }
    }

    #[test]
    fn a_group_is_abandoned_if_it_has_one_entry_and_most_founders_are_in_another() {
        for (last, snapshot, results, expected) in [
            (1, 0, "b group=2 led members=bc", true),
            (1, 0, "b group=2 led members=c", true),
            (1, 0, "b group=2 members=bc", false),
            (2, 0, "b group=2 led members=bc", false),
            (1, 1, "b group=2 led members=bc", false),
            (1, 0, "b group=2 led members=ab", false),
            (1, 0, "b group=1 led members=abc", false),
            (1, 0, "b group=2 led members=bc data=99", false),
        ] {
            let mut status = status(None);
            status.last.index = hamok::operating::Index::new(last);
            status.snapshot.index = hamok::operating::Index::new(snapshot);
            let found = is_abandoned(&card("a group=1"), &status, &survey("", results));
            assert_eq!(found, expected, "{last}, {snapshot}, {results}");
        }
    }
}
