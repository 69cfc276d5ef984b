//! Which id a new server has, and when the seat of a member is free.
//!
//! The leader's core gives free seats to new voters. See [`hamok::Node::set_replaceable`].

use hamok::embedding::{Admission, Peer};
use hamok::internal::SortedSet;
use hamok::operating::Configuration;
use hamok::{Config, NodeId, Ticks};

use super::card::{Card, fingerprint};
use super::joining::group_to_join;
use super::survey::Survey;
use crate::address::{NO_ADDRESS, is_private};

/// Returns the id that a server without data uses in place of its random one.
///
/// The id of a member with a disk is avoided: that member may have moved, and return.
pub(crate) fn inherited_id(me: &Card, survey: &Survey, admission: &Admission) -> Option<NodeId> {
    // A program can only list ids that are predictable.
    let listed = matches!(admission, Admission::Only(_)).then(|| fingerprint(&me.address).into());
    let Ok(Some(member)) = group_to_join(me, survey) else { return listed };

    let group: Vec<&Card> = survey.cards().filter(|card| card.is_in_group_of(member)).collect();
    let has_ended = |id: NodeId| !me.profile.has_disk && lacks_disk(id, &group);

    // A player in another home may have the address of this one, and replies to no direct connection.
    let may_have_vacated = |id: NodeId| {
        let mut players = group.iter().filter(|card| card.is_in_lobby()).peekable();
        players.peek().is_none() && me.address != NO_ADDRESS
            || players
                .any(|card| has_same_view(me, card, survey) && card.profile.vacated.contains(&id))
    };
    let is_silent = |id: NodeId| {
        may_have_vacated(id)
            && !survey.cards().any(|card| card.id == id && !card.is_foreign_to(member))
    };
    let at_my_address =
        member.members.iter().find(|(id, address)| *address == me.address && is_silent(*id));
    let predecessor =
        at_my_address.map(|(id, _)| *id).filter(|id| listed.is_some() || has_ended(*id));

    predecessor.or(listed.filter(|id| !member.has_member(*id)))
}

/// Whether the address of this player means the same computer to another one. A private one does so only at home.
fn has_same_view(me: &Card, other: &Card, survey: &Survey) -> bool {
    let replies = survey.replies.iter().filter(|reply| reply.card.is_same_process(other));
    !is_private(&me.address)
        || replies.flat_map(|reply| &reply.at).any(|address| is_private(address))
}

/// Whether a member has no disk, according to the servers of its group. If none reports it, it is like them.
fn lacks_disk(id: NodeId, group: &[&Card]) -> bool {
    let profiles = || group.iter().map(|card| &card.profile);
    if profiles().any(|profile| profile.disks.contains(&(id, true))) {
        return false;
    }

    profiles().any(|profile| profile.disks.contains(&(id, false)))
        || profiles().all(|profile| !profile.has_disk)
}

/// Whether the member with this id has only missed a survey: its address has neither refused the connection, nor
/// does it lead to another server.
pub(crate) fn may_still_run(id: NodeId, me: &Card, survey: &Survey) -> bool {
    let Ok(Some(member)) = group_to_join(me, survey) else { return false };
    let Some(address) = member.address_of(id) else { return false };

    address != me.address && survey.is_silent_at(address)
}

/// Whether a voter has returned without its data. A later incarnation begins as a learner.
pub(crate) fn is_replaced(voter: Peer, members: &Configuration) -> bool {
    members.learners().any(|learner| learner.id == voter.id && learner != voter)
}

/// Determines how long the group keeps a free seat for which no server arrives.
#[derive(Debug)]
pub(crate) struct Vacancies {
    /// The members whose addresses have refused a connection.
    ended: SortedSet<Peer>,
    lock_timeout: Ticks,
}

/// Why the seat of a member is free when that member is silent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Vacancy {
    /// Its data ends with its process.
    NoDisk,
    /// It has a disk, but another member has its address.
    Displaced,
}

/// The time that a successor has, in lock timeouts. A minute by default.
const PATIENCE: u64 = 12;

impl Vacancies {
    pub(crate) fn new(config: &Config) -> Self {
        Self { ended: SortedSet::new(), lock_timeout: config.lock_timeout }
    }

    pub(crate) fn on_peer_ended(&mut self, id: NodeId, configuration: &Configuration) {
        self.ended.retain(|peer| configuration.contains(*peer));
        self.ended.extend(configuration.incarnations(id));
    }

    /// Returns the silence after which a replaceable member is removed.
    ///
    /// A rolling update that starts each server before it stops another one ends with a dead voter.
    /// Of an even number of voters, that one raises the majority, so it is removed soon. A learner
    /// delays nobody, and may be a page whose relay restarts.
    pub(crate) fn expiry(&self, peer: Peer, vacancy: Vacancy, members: &Configuration) -> Ticks {
        if vacancy == Vacancy::Displaced
            || !members.is_voter(peer)
            || members.voters().count() % 2 == 1
        {
            Ticks::new(self.lock_timeout.get().saturating_mul(PATIENCE))
        } else if self.ended.contains(&peer) {
            Ticks::ZERO
        } else {
            self.lock_timeout
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::{card, id, status_of, survey};

    #[test]
    fn a_new_server_takes_the_id_of_a_member_that_cannot_return() {
        for (me, results, expected) in [
            ("x address=a", "b group=1 members=abc", Some('a')),
            ("x address=a disk", "b group=1 members=ab", None),
            ("x address=a", "b group=1 members=ab disk", None),
            ("x address=a", "b group=1 members=ab disks=a", None),
            ("x address=a", "b group=1 members=ab disk diskless=a", Some('a')),
            ("x address=a", "b group=1 members=ab, a address=d group=1", None),
            ("x address=a", "b group=1 members=ab, a address=d group=2", Some('a')),
            ("x", "b group=1 members=bc", None),
        ] {
            let found = inherited_id(&card(me), &survey("b", results), &Admission::Open);
            assert_eq!(found, expected.map(id), "{me}: {results}");
        }
    }

    #[test]
    fn with_a_list_of_ids_the_address_determines_the_id() {
        let derived = NodeId::new(fingerprint("a"));
        for (results, expected) in
            [("", derived), ("b group=1 members=b", derived), ("b group=1 members=ab", id('a'))]
        {
            let me = card("x address=a disk");
            let found = inherited_id(&me, &survey("b", results), &Admission::Only(Vec::new()));
            assert_eq!(found, Some(expected), "{results}");
        }
    }

    #[test]
    fn a_member_may_still_run_while_its_address_is_silent() {
        for (me, result, expected) in [
            ("x", "a: unreachable", true),
            ("x", "a: closed", false),
            ("x", "a: d", false),
            ("x address=a", "a: unreachable", false),
        ] {
            let survey = survey("b", &format!("b group=1 members=ab, {result}"));
            assert_eq!(may_still_run(id('a'), &card(me), &survey), expected, "{me}: {result}");
        }
    }

    #[test]
    fn only_a_voter_without_a_disk_that_raises_the_majority_is_removed_soon() {
        for (voters, vacancy, ended, expected) in [
            (2, Vacancy::NoDisk, 'a', 0),
            (2, Vacancy::NoDisk, 'b', 10),
            (2, Vacancy::Displaced, 'a', 120),
            (3, Vacancy::NoDisk, 'a', 120),
        ] {
            let status = status_of(voters);
            let members = &status.configuration;
            let mut vacancies = Vacancies { ended: SortedSet::new(), lock_timeout: Ticks::new(10) };
            vacancies.on_peer_ended(id(ended), members);

            assert_eq!(vacancies.expiry(status.identity.peer, vacancy, members).get(), expected);
            let no_voter = Peer { id: id('x'), ..status.identity.peer };
            assert_eq!(vacancies.expiry(no_voter, vacancy, members).get(), 120);
        }
    }

    #[test]
    fn a_player_only_inherits_the_id_of_a_private_address_in_the_same_home() {
        let me = card("a address=192.168.1.2:7 lobby=0");
        let mut host = card("b group=1 led lobby=5 members=b diskless=c");
        host.members.push((id('c'), me.address.clone()));
        host.profile.vacated = vec![id('c')];

        for (address, expected) in [("192.168.1.3:7", Some(id('c'))), ("198.51.100.1:7", None)] {
            let mut survey = Survey::default();
            survey.record(address.into(), host.clone());
            assert_eq!(inherited_id(&me, &survey, &Admission::Open), expected, "{address}");
        }
    }
}
