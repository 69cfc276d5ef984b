//! What one survey shows to a player that has a group. `recovery.rs` draws the conclusions.

use std::time::Duration;

use hamok::NodeId;
use hamok::embedding::Peer;
use hamok::internal::SortedSet;
use hamok::operating::{Problem, ProblemKind, Status};

use super::joining::incompatible_seed;
use super::ranking;
use super::sides::{Side, sides};
use crate::address::{can_be_dialed, is_private};
use crate::machine::identity::card::Card;
use crate::machine::identity::diagnosis;
use crate::machine::identity::history::{History, LastEntry};
use crate::machine::identity::survey::Survey;

#[derive(Clone, Debug)]
pub(crate) struct Sighting {
    pub(super) own: Side,
    /// The other groups that have a leader. The highest rank is first.
    pub(super) rivals: Vec<Side>,
    /// Whether this player or another one of its group has a leader.
    pub(super) is_led: bool,
    pub(super) majority: Majority,
    pub(super) replies: usize,
    /// The players that would join a recovery: those of this group, and those without one.
    pub(super) survivors: SortedSet<NodeId>,
    /// The one that would found the next group.
    pub(super) first: Survivor,
    pub(super) has_data: bool,
    /// The end of the most recent log in this group. The longest one may end with entries that a later leader has replaced.
    pub(super) newest_entry: LastEntry,
    /// The match of this player.
    pub(super) history: History,
    /// Names the voters that can restore the majority. `None` if too many run again without their data.
    pub(super) missing: Option<String>,
    /// What delays the group if it has a majority.
    pub(super) delay: Option<Problem>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Majority {
    Replies,
    /// It needs a voter that [disputes](disputes_majority) it.
    Disputed,
    Missing,
}

#[derive(Clone, Debug)]
pub(super) struct Survivor {
    pub(super) id: NodeId,
    pub(super) name: String,
    pub(super) has_data: bool,
    pub(super) has_lost_majority: bool,
}

impl Sighting {
    pub(crate) fn new(
        me: &Card,
        status: &Status,
        survey: &Survey,
        election_timeout: Duration,
        history: History,
    ) -> Self {
        let mut rivals = sides(me, survey);
        let position = rivals.iter().position(|side| Some(side.group) == me.group());
        let mut own = rivals.remove(position.expect("the player has a group"));
        own.index = own.index.max(status.last.index.get());
        let first = first_survivor(me, &own, &rivals, survey);
        rivals.retain(|side| side.led_at.is_some());

        let is_led = status.leader.is_some() || diagnosis::has_leader(me, survey);
        let survivors = survey.cards().chain([me]).filter(|card| !card.is_foreign_to(me));
        let majority = majority(me, status, survey);
        let voters = &status.configuration;
        let may_return =
            voters.is_empty() || voters.is_quorum(|peer| !has_lost_data(peer, me, survey));

        Self {
            survivors: survivors.map(|card| card.id).collect(),
            own,
            rivals,
            is_led,
            majority,
            replies: survey.replies.len(),
            first,
            has_data: status.last.index.get() > 0,
            newest_entry: newest_entry(me, status, survey),
            history,
            missing: may_return
                .then(|| missing_voters(me, status, survey, majority == Majority::Disputed)),
            delay: slow_network(status, survey, election_timeout)
                .or_else(|| diagnosis::delay(me, status, survey)),
        }
    }
}

fn newest_entry(me: &Card, status: &Status, survey: &Survey) -> LastEntry {
    let group = survey.cards().filter(|card| card.group() == me.group());
    let ends = group.filter_map(|card| card.profile.log_end);
    ends.fold(ranking::last_entry_of(status), LastEntry::max)
}

fn majority(me: &Card, status: &Status, survey: &Survey) -> Majority {
    let voters = &status.configuration;
    let is_present = |peer| cards_of(peer, me, survey).next().is_some();
    let agrees = |peer| cards_of(peer, me, survey).any(|card| !disputes_majority(card, status));

    if voters.is_empty() || !voters.is_quorum(is_present) {
        Majority::Missing
    } else if voters.is_quorum(agrees) {
        Majority::Replies
    } else {
        Majority::Disputed
    }
}

/// Returns the player with the highest [ranked entry](ranking::ranked_entry).
///
/// A later group without a leader comes first if it ranks higher, or if its recovery may just have begun. No other group
/// counts: its data would take the match back.
fn first_survivor(me: &Card, own: &Side, others: &[Side], survey: &Survey) -> Survivor {
    let is_stranded = |side: &Side| {
        survey
            .cards()
            .any(|card| card.group() == Some(side.group) && card.profile.has_lost_majority)
    };
    let is_awaited = |side: &&Side| {
        side.led_at.is_none()
            && side.recoveries() > own.recoveries()
            && (side.outranks(own) || !is_stranded(side))
    };
    let side = others.iter().filter(is_awaited).max_by_key(|side| side.recoveries()).unwrap_or(own);

    let cards = survey.cards().chain([me]).filter(|card| card.group() == Some(side.group));
    let card =
        cards.max_by_key(|card| (card.profile.last_entry, card.id)).expect("a side has a player");
    Survivor {
        id: card.id,
        name: card.name(),
        has_data: card.profile.last_entry.is_some_and(|last| last.index > 0),
        has_lost_majority: card.profile.has_lost_majority,
    }
}

/// Returns the replies of a member. A voter that has recovered keeps its incarnation, but votes in the new group.
fn cards_of<'a>(peer: Peer, me: &'a Card, survey: &'a Survey) -> impl Iterator<Item = &'a Card> {
    let group = survey.cards().filter(|card| !card.is_foreign_to(me)).chain([me]);
    group.filter(move |card| card.is_of(peer))
}

/// Whether a player without a group has the seat or the place of a member. The same private address proves nothing.
fn has_lost_data(peer: Peer, me: &Card, survey: &Survey) -> bool {
    let address = me.address_of(peer.id).filter(|it| can_be_dialed(it) && !is_private(it));
    let replaces = |card: &Card| card.id == peer.id || Some(card.address.as_str()) == address;
    let is_replaced = survey.displaced.contains(&peer.id)
        || survey.cards().any(|card| !card.has_group && replaces(card));
    is_replaced && cards_of(peer, me, survey).next().is_none()
}

/// Names the voters that a player waits for. `is_outdated` if the others have a log with further ones.
fn missing_voters(me: &Card, status: &Status, survey: &Survey, is_outdated: bool) -> String {
    let voters = &status.configuration;
    let missing = if voters.is_empty() {
        survey.seeds.join(", ")
    } else if is_outdated {
        "voters that the other players need".into()
    } else {
        let is_missing = |peer: &Peer| {
            cards_of(*peer, me, survey).next().is_none() && !has_lost_data(*peer, me, survey)
        };
        diagnosis::addresses(me, voters.voters().filter(is_missing))
    };

    match incompatible_seed(me, survey) {
        Some(refusal) => format!("{missing}; {refusal}"),
        None => missing,
    }
}

/// Whether a player reports a lost majority, and has a longer log, which may name other voters.
///
/// Only a longer log counts, so that two players do not keep each other's reports alive.
fn disputes_majority(card: &Card, status: &Status) -> bool {
    let is_longer = |last: LastEntry| ranking::log_length(last) > status.last.index.get();
    card.profile.has_lost_majority && card.profile.last_entry.is_some_and(is_longer)
}

/// The core only reports a round trip at which elections fail.
fn slow_network(status: &Status, survey: &Survey, election_timeout: Duration) -> Option<Problem> {
    let own = |peer| (peer == status.identity.peer).then_some(Duration::ZERO);
    let round_trip = |peer: Peer| own(peer).or(survey.round_trips.get(&peer.id).copied());
    let voters = &status.configuration;
    let suffices = |limit: &Duration| {
        voters.is_quorum(|peer| round_trip(peer).is_some_and(|time| time <= *limit))
    };

    let time = voters.voters().filter_map(round_trip).filter(suffices).min()?;
    if time <= election_timeout / 2 {
        return None;
    }

    // Rounded, since a changed text is logged again.
    let text = format!(
        "a round trip to a majority of the players takes about {} ms, which exceeds half the \
             election timeout of {} ms; raise `election_timeout` on all players",
        time.as_millis().next_multiple_of(50),
        election_timeout.as_millis()
    );
    Some(Problem::new(ProblemKind::SlowNetwork, text))
}
