//! The servers of a deployment that should be members, and are not.

use std::time::Duration;

use hamok::operating::{Membership, ProblemKind};

use super::facts::{Case, Facts};
use crate::machine::identity::card::Card;
use crate::machine::network::Network;

/// The fewest members of which one may fail.
const REDUNDANT: usize = 3;
/// How long surveys must find a server outside of the group. Servers that leave or join take less.
const GRACE: Duration = Duration::from_secs(4);

pub(super) fn cases(facts: &Facts, network: &Network) -> Vec<Case> {
    let status = &facts.status;
    let is_member = matches!(status.membership, Membership::Voter | Membership::Learner);
    // Players come and go. A server that lags may have former members.
    if facts.is_lobby || !is_member || !status.ready || status.leader.is_none() {
        return Vec::new();
    }

    let me = network.card();
    let survey = &network.own.survey;
    let is_outside = |card: &&Card| {
        // The pages of a relay have no seeds.
        let is_deployed = survey.at_seeds(&me).any(|seed| seed == *card)
            || !card.profile.seeds.is_empty()
                && (card.is_in_group_of(&me) || card.is_deployed_with(&me));
        is_deployed
            && network.own.outsiders.get(&card.address).is_some_and(|age| *age >= GRACE)
            && !status.configuration.peers().any(|peer| card.is_of(peer))
    };
    let mut cases: Vec<Case> = survey.cards().filter(is_outside).map(outsider).collect();

    let members = status.configuration.peers().count();
    let expected = facts.expected_servers;
    let silent: Vec<&str> = survey.silent_seeds(&me).collect();
    let has_names = expected > survey.seeds.len();
    if members < expected.min(REDUNDANT) && (has_names || !silent.is_empty()) {
        let names = if has_names { String::new() } else { format!(" at {}", silent.join(", ")) };
        let text = format!(
            "only {members} of {expected} servers are members, so none may fail; start the \
             servers{names}, or correct the seeds"
        );
        cases.push(Case::new(ProblemKind::TooFewServers, text));
    }
    cases
}

fn outsider(card: &Card) -> Case {
    let address = &card.address;
    let reported = card.condition().and_then(|condition| condition.findings.first());
    let case = if card.has_group {
        let text = format!(
            "the server at {address} still runs, but was removed from the group; stop it, or start it \
             with an empty data folder to add it again"
        );
        Case::new(ProblemKind::RemovedServer, text)
    } else {
        let reason = reported
            .map_or("check its log".into(), |finding| format!("it reports: {}", finding.text));
        let text = format!("the server at {address} runs, but has not joined the group; {reason}");
        Case::new(ProblemKind::ServerNotJoined, text)
    };
    case.about(address)
}
