//! Why a group does not work for a server, and what to do about it.

use hamok::embedding::Peer;
use hamok::operating::{Configuration, Problem, ProblemKind, Status};

use super::card::Card;
use super::claims::same_address;
use super::survey::Survey;

/// Returns the problem of a server that has a group.
pub(crate) fn of_member(
    me: &Card,
    status: &Status,
    survey: &Survey,
    claimants: &[Card],
) -> Option<Problem> {
    let second_group = second_group(me, survey);
    if status.leader.is_some() || has_leader(me, survey) {
        return second_group.or_else(|| delay(me, status, survey));
    }

    let voters = &status.configuration;
    let copies = claimants.iter().filter(|other| other.id == me.id).count();
    let is_alone = !voters.voters().any(|peer| peer.id != me.id && is_present(peer, survey));
    let has_data = |peer| peer == status.identity.peer || !is_lost(peer, me, voters, survey);

    if !voters.is_empty() {
        // Others take a lost majority as proof that the group outlasts a crash, and then found no other one.
        if status.durable.get() == 0 {
            let text = "waiting for the disk to store the group; if this lasts, check the disk";
            return second_group.or_else(|| Some(Problem::new(ProblemKind::Waiting, text)));
        }

        if is_alone && copies * 2 >= voters.voters().count() {
            let cause = "the other servers were started from copies of this server's data";
            return Some(majority_lost(cause, me));
        }
        if !voters.is_quorum(has_data) {
            return Some(majority_lost("a majority of the voters has lost its data", me));
        }
    }

    second_group.or_else(|| Some(no_leader(me, voters, survey)))
}

/// Returns a problem if a server has too few others to work with, and has found one whose release is too old.
pub(crate) fn of_old_release(me: &Card, status: &Status, survey: &Survey) -> Option<Problem> {
    let has_enough_others = if me.has_group {
        let replies = |peer| peer == status.identity.peer || is_present(peer, survey);
        has_leader(me, survey) || status.configuration.is_quorum(replies)
    } else {
        survey.cards().any(|card| card.has_group)
    };
    if has_enough_others { None } else { survey.old_release() }
}

/// Returns what a member waits for, if its group has a majority.
pub(crate) fn delay(me: &Card, status: &Status, survey: &Survey) -> Option<Problem> {
    if status.leader.is_some() {
        return (!status.ready).then(|| not_caught_up(me, status));
    }
    if has_leader(me, survey) {
        return Some(not_contacted(me, me));
    }

    let text = "waiting for a leader; a majority of the voters replies";
    Some(Problem::new(ProblemKind::Waiting, text))
}

/// Lists members by their addresses, as far as those are known.
pub(crate) fn addresses(me: &Card, peers: impl Iterator<Item = Peer>) -> String {
    peers.map(|peer| me.name_of(peer.id)).collect::<Vec<_>>().join(", ")
}

/// Returns why the group of `member` has not admitted this server.
pub(crate) fn of_applicant(me: &Card, member: &Card, survey: &Survey) -> Problem {
    let is_survivor = |card: &&Card| card.is_in_group_of(member) && card.profile.has_lost_majority;
    match survey.cards().find(is_survivor) {
        Some(survivor) if !has_leader(member, survey) => {
            majority_lost("a majority of the voters has lost its data", survivor)
        }
        Some(_) | None => not_contacted(me, member),
    }
}

/// Returns the problem of the first of several servers with one address. The later ones were refused.
pub(crate) fn of_founder(me: &Card, survey: &Survey, claimants: &[Card]) -> Option<Problem> {
    let is_shared = claimants.iter().any(|other| other.address == me.address);
    let is_reached = survey.own.contains(&me.address) && survey.seeds.contains(&me.address);
    (is_shared && !is_reached).then(|| same_address(me, "another one"))
}

/// Returns why a restored or recovered server must not start its new group: the deployment has another one.
///
/// Of two such servers, at least one detects the other, since each listens before it asks.
pub(crate) fn of_restored(me: &Card, survey: &Survey) -> Option<Problem> {
    let other = survey.deployment(me).find(|card| card.is_foreign_to(me))?;
    let text = format!(
        "this folder was restored or recovered as the new {}, but {} belongs to {}; keep the data \
         of one group, move the other folders aside, and start their servers with empty data folders",
        me.group_name(),
        other.address,
        other.group_name(),
    );
    Some(Problem::new(ProblemKind::SecondGroup, text))
}

pub(crate) fn has_leader(member: &Card, survey: &Survey) -> bool {
    survey.cards().any(|card| card.is_in_group_of(member) && card.profile.has_leader)
}

fn is_present(peer: Peer, survey: &Survey) -> bool {
    survey.cards().any(|card| card.is_of(peer))
}

/// Whether a server without the data of a voter has succeeded it. Silence alone proves nothing.
fn is_lost(peer: Peer, me: &Card, voters: &Configuration, survey: &Survey) -> bool {
    if is_present(peer, survey) {
        return false;
    }

    let is_new = |card: &Card| {
        let is_voter = voters.old_voters().any(|voter| voter.id == card.id && voter != peer);
        !card.is_foreign_to(me) && !is_voter
    };
    let Some(address) = me.address_of(peer.id) else {
        // The group has stopped before it stored the address of this founder, which was one of the seeds.
        let all_reply = survey.seeds.len() >= voters.voters().count()
            && survey.silent_seeds(me).next().is_none();
        return all_reply && survey.at_seeds(me).any(is_new);
    };

    let mut successors = survey.at(address).chain((address == me.address).then_some(me));
    if successors.any(is_new) {
        return true;
    }

    let has_no_disk = me.profile.disks.contains(&(peer.id, false));
    has_no_disk && !survey.is_silent_at(address) && survey.cards().any(|card| !card.has_group)
}

fn second_group(me: &Card, survey: &Survey) -> Option<Problem> {
    let mut others = survey.deployment(me).chain(survey.unreached(me));
    let other = others.find(|card| card.is_foreign_to(me))?;

    let is_seed = survey.at_seeds(me).any(|card| card == other);
    let text = format!(
        "this server belongs to {}, but the {} at {} belongs to {}, a different group with other \
         data; to unite them, back up one group, stop its servers and start them with empty data folders, \
         which discards its data; to keep both, correct `seeds`",
        me.group_name(),
        if is_seed { "seed" } else { "server" },
        other.address,
        other.group_name(),
    );
    Some(Problem::new(ProblemKind::SecondGroup, text))
}

fn majority_lost(cause: &str, survivor: &Card) -> Problem {
    let group = survivor.group_name();
    let way_out = recovery(survivor);
    let text = format!("{group} has no majority and cannot elect a leader: {cause}; {way_out}");
    Problem::new(ProblemKind::MajorityLost, text)
}

fn no_leader(me: &Card, voters: &Configuration, survey: &Survey) -> Problem {
    let is_silent = |peer: &Peer| peer.id != me.id && !is_present(*peer, survey);
    let silent = addresses(me, voters.voters().filter(is_silent));

    let text = if voters.is_empty() {
        "waiting for the first data of the group; if all servers report this, start them again \
         with empty data folders"
            .to_owned()
    } else if silent.is_empty() {
        "waiting for a leader; all voters reply, so check their logs and disks".to_owned()
    } else {
        format!(
            "waiting for a majority of the voters: no reply from {silent}; start them, or if their \
             data is lost, {}",
            recovery(me)
        )
    };
    Problem::new(ProblemKind::Waiting, text)
}

fn not_caught_up(me: &Card, status: &Status) -> Problem {
    let leader = status.leader.filter(|id| me.has_member(*id)).map(|id| me.name_of(id));
    let text = format!(
        "waiting for the data of {} from its leader{}; if this lasts, check the network between the \
         two servers, and their disks",
        me.group_name(),
        leader.map_or_else(String::new, |address| format!(" at {address}")),
    );
    Problem::new(ProblemKind::Waiting, text)
}

fn not_contacted(me: &Card, member: &Card) -> Problem {
    if me.is_in_lobby() {
        let text =
            "waiting for the leader of the lobby; if this lasts, check the network to the host";
        return Problem::new(ProblemKind::Waiting, text);
    }

    let text = format!(
        "waiting for the leader of {}; that group needs a majority of its voters, and must admit \
         this server and reach it at {}",
        member.group_name(),
        me.address
    );
    Problem::new(ProblemKind::Waiting, text)
}

/// Returns how to continue with the data of one server.
fn recovery(survivor: &Card) -> String {
    let address = &survivor.address;
    match survivor.group().filter(|_| survivor.profile.has_disk) {
        Some(group) => format!(
            "stop all servers and run `hamok recover` once with all surviving folders, or restart \
             one server that has data, such as {address}, with `recover(GroupId::new({:#018x}))`; \
             then start the others with empty data folders, each once the server before it is a ready voter",
            group.get()
        ),
        None => format!(
            "export the data on {address} or save it with `hamok backup --local`, stop all servers, \
             and start them again"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::{assert_problems, card, status, survey};

    const MEMBER: &str = "a group=1 members=abc seeds=abc";
    const LOST: &str = "MajorityLost … has lost its data";
    const WAITING: &str = "Waiting: waiting for a majority";

    #[test]
    fn a_member_without_a_leader_names_the_cause() {
        let diskless = "a group=1 members=abc diskless=bc";
        for (me, results, expected) in [
            (MEMBER, "", "no reply from b, c; … export the data on a"),
            ("a group=1 members=abc disk", "b group=1", "from c; … (0x0000000000000001)"),
            (MEMBER, "b group=1, c group=1", "all voters reply"),
            (MEMBER, "b group=1 led", "waiting for the leader of … reach it at a"),
            (MEMBER, "b: x, c: y", LOST),
            (MEMBER, "b data=99, c data=99", LOST),
            (MEMBER, "b: x", WAITING),
            (MEMBER, "b: x, c: y, c address=d group=1", WAITING),
            (MEMBER, "b: c data=99, c: y", WAITING),
            (MEMBER, "b: x group=2 led, c: y group=2", "SecondGroup … the seed at x"),
            (MEMBER, "b, visitor: x group=2 seeds=abc", "SecondGroup … the server at x"),
            ("a address=b data=99 group=1 members=abc", "c: y", WAITING),
            (MEMBER, "b: closed, c: closed, x", WAITING),
            (diskless, "b: closed, c: closed, x", LOST),
            (diskless, "b: closed, c: closed", WAITING),
            (diskless, "b: closed, c: unreachable, x", WAITING),
        ] {
            let found = of_member(&card(me), &status(None), &survey("abc", results), &[]);
            assert_problems(found, expected, results);
        }
    }

    #[test]
    fn founders_without_stored_addresses_are_lost_once_all_seeds_reply_without_their_data() {
        for (seeds, results, expected) in [
            ("abc", "b: x", WAITING),
            ("ab", "b: x", WAITING),
            ("abc", "b: x, c group=1", WAITING),
            ("abc", "b: x, c: y", LOST),
        ] {
            let found = of_member(&card("a group=1"), &status(None), &survey(seeds, results), &[]);
            assert_problems(found, expected, results);
        }
    }

    #[test]
    fn an_old_release_is_a_problem_only_without_enough_other_servers() {
        let old = "WrongVersion: cannot form a group with c: old";
        for (me, results, expected) in [
            (MEMBER, "b: closed, c: old", old),
            (MEMBER, "b: closed, c: foreign", ""),
            (MEMBER, "b group=1, c: old", ""),
            (MEMBER, "x group=1 led, c: old", ""),
            ("a", "b, c: old", old),
            ("a", "b group=1, c: old", ""),
        ] {
            let found = of_old_release(&card(me), &status(None), &survey("abc", results));
            assert_problems(found, expected, results);
        }
    }

    #[test]
    fn a_group_that_is_not_stored_has_lost_no_majority() {
        let mut status = status(None);
        for (durable, expected) in [(0, "Waiting: waiting for the disk"), (1, "MajorityLost")] {
            status.durable = hamok::operating::Index::new(durable);
            for claimants in [vec![], vec![card("a"), card("a")]] {
                let survey = survey("abc", "b data=99, c data=99");
                let found = of_member(&card(MEMBER), &status, &survey, &claimants);
                assert_problems(found, expected, "");
            }
        }
    }

    #[test]
    fn a_majority_of_copies_is_reported_while_no_other_voter_replies() {
        for (claimants, results, expected) in [
            (["a", "a"], "", "MajorityLost … from copies"),
            (["a", "x"], "", WAITING),
            (["a", "a"], "b group=1", WAITING),
        ] {
            let found =
                of_member(&card(MEMBER), &status(None), &survey("", results), &claimants.map(card));
            assert_problems(found, expected, results);
        }
    }

    #[test]
    fn a_member_with_a_leader_waits_only_for_its_data() {
        let mut status = status(Some('b'));
        for (is_ready, expected) in [(true, ""), (false, "from its leader at b;")] {
            status.ready = is_ready;
            assert_problems(of_member(&card(MEMBER), &status, &survey("", ""), &[]), expected, "");
        }
    }

    #[test]
    fn an_applicant_reports_a_lost_majority_only_of_a_group_without_a_leader() {
        for (results, expected) in [
            ("c group=1 lost", LOST),
            ("c group=2 lost", "Waiting"),
            ("c group=1", "Waiting"),
            ("c group=1 lost, d group=1 led", "Waiting"),
        ] {
            let found = of_applicant(&card("a"), &card("b group=1"), &survey("", results));
            assert_problems([found], expected, results);
        }
    }

    #[test]
    fn a_founder_reports_a_shared_address_unless_that_seed_leads_to_it() {
        for (claimant, seeds, results, expected) in [
            ("b", "", "", ""),
            ("b address=a", "a", "a: own", ""),
            ("b address=a", "a", "", "SameAddress"),
            ("b address=a", "", "a: own", "SameAddress"),
        ] {
            let found = of_founder(&card("a"), &survey(seeds, results), &[card(claimant)]);
            assert_problems(found, expected, results);
        }
    }

    #[test]
    fn a_restored_folder_is_refused_beside_another_group_of_its_deployment() {
        for (results, expected) in
            [("b, c group=1, x group=2", ""), ("b group=2", "SecondGroup … but b belongs")]
        {
            assert_problems(of_restored(&card(MEMBER), &survey("abc", results)), expected, results);
        }
    }
}
