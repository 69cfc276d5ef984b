//! What the regular survey of a player may omit.

use hamok::operating::{Membership, Severity, Status};

use crate::machine::identity::card::Card;
use crate::machine::identity::survey::Survey;

/// Returns the replies that a player with a leader need not ask for again. Only a learner has any: those of the
/// healthy learners.
///
/// The host relays between guests, so questions among all of them would take most of its upload. A learner decides
/// nothing from these replies, and its trunks show who is gone. A player that recovers gets another
/// process number.
pub(crate) fn lasting_replies(status: &Status, survey: &Survey) -> Vec<Card> {
    let mut replies = Vec::new();
    if status.membership != Membership::Learner {
        return replies;
    }

    for card in survey.cards().filter(|card| is_healthy(card)) {
        let is_learner = status.configuration.learners().any(|learner| card.is_of(learner));
        if is_learner && card.group() == status.group {
            let mut card = card.clone();
            // Its index would be outdated.
            card.profile.progress = None;
            replies.push(card);
        }
    }
    replies
}

fn is_healthy(card: &Card) -> bool {
    let mut findings = card.condition().into_iter().flat_map(|condition| &condition.findings);
    let profile = &card.profile;
    let is_ready = profile.has_leader && profile.progress.is_none_or(|progress| progress.is_ready);
    is_ready && card.rival().is_none() && findings.all(|it| it.severity == Severity::Notice)
}
