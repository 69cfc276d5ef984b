//! Whether a lobby has lost its majority, and who recovers it. Both follow from the surveys of a member.

use std::time::Duration;

use hamok::{Membership, NodeId, Peer, Problem, ProblemKind, Status};

use super::connectivity::Reach;
use super::joining::{has_leader, incompatible_seed};
use super::legacy;
use crate::address::{can_be_dialed, is_private};
use crate::lobby::{LobbyPhase, RecoverError};
use crate::machine::identity::card::{Card, LastEntry};
use crate::machine::identity::diagnosis;
use crate::machine::identity::survey::Survey;

/// Follows the surveys of a member of a lobby.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Observer {
    election_timeout: Duration,
    lock_timeout: Duration,
    /// When this server last had a leader, or a majority replied.
    pub(crate) had_majority_at: Duration,
    /// Since when its majority has depended on a voter that [disputes](disputes_majority) it.
    disputed_since: Option<Duration>,
    /// Set if it had the highest rank in the survey before.
    lead: Option<Lead>,
    pub(super) reach: Reach,
    /// Whether the node has had a leader since its start.
    had_leader: bool,
    /// Whether the player has returned to a lobby that was recovered without it. Its node then sends nothing,
    /// so that a majority of such players does not revive the former group.
    pub(crate) is_superseded: bool,
    /// What the player can do without a majority, according to the last survey that has found none.
    pub(super) stranded: LobbyPhase,
}

/// Since when a survivor has had the highest rank, with this number of replies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Lead {
    since: Duration,
    replies: usize,
}

/// How a survivor continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recovery {
    /// It founds a new group with its data.
    Found,
    /// It discards its data, and joins the group that another one has founded.
    Join,
}

/// What a call of `recover` does after a survey.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// It waits for the next survey.
    Undecided,
    Recover(Recovery),
    Refuse(RecoverError),
}

/// What follows from a survey for a player that has a group.
pub(crate) struct Assessment {
    pub(crate) problem: Option<Problem>,
    pub(crate) verdict: Verdict,
}

/// The survivor with the highest rank founds the new group. Ranks are compared in the order of the fields.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    has_group: bool,
    last_entry: Option<LastEntry>,
    id: NodeId,
}

impl Observer {
    pub(super) fn new(election_timeout: Duration, lock_timeout: Duration, now: Duration) -> Self {
        Self {
            election_timeout,
            lock_timeout,
            had_majority_at: now,
            disputed_since: None,
            lead: None,
            reach: Reach::All,
            had_leader: false,
            is_superseded: false,
            stranded: LobbyPhase::Stranded { can_recover: false },
        }
    }

    pub(crate) fn on_leader(&mut self) {
        self.had_leader = true;
        self.disputed_since = None;
        self.is_superseded = false;
    }

    /// Returns the problem of a server that has a group, and how it would recover.
    pub(super) fn on_survey(
        &mut self,
        me: &Card,
        status: &Status,
        survey: &Survey,
        now: Duration,
    ) -> Assessment {
        let is_present = |peer| cards_of(peer, me, survey).next().is_some();
        let voters = &status.configuration;

        let successor = survey.cards().find(|card| card.is_foreign_to(me) && has_leader(card));
        let is_led = status.leader.is_some() || diagnosis::has_leader(me, survey);
        self.is_superseded = successor.is_some() && !is_led && !self.had_leader;

        let has_majority =
            !self.is_superseded && !voters.is_empty() && voters.is_quorum(is_present);
        let agrees = |peer| cards_of(peer, me, survey).any(|card| !disputes_majority(card, status));
        let is_outdated = self.has_lasting_dispute(has_majority && !voters.is_quorum(agrees), now);
        if is_led || has_majority && !is_outdated {
            self.had_majority_at = now;
            self.lead = None;
            let problem = successor.map(second_group).or_else(|| self.slow_network(status, survey));
            let problem = problem.or_else(|| diagnosis::delay(me, status, survey));
            if successor.is_some_and(|successor| is_left_behind(me, successor, status, survey)) {
                self.stranded = LobbyPhase::Superseded;
                return Assessment { problem, verdict: Verdict::Recover(Recovery::Join) };
            }

            self.stranded = LobbyPhase::Stranded { can_recover: false };
            return Assessment { problem, verdict: Verdict::Refuse(RecoverError::HasMajority) };
        }

        if let Some(address) = successor.map(Card::name) {
            let text = format!(
                "the lobby has continued without this player, as a new group at {address}; call \
                 `recover` to discard this player's data and join it"
            );
            self.stranded = LobbyPhase::Superseded;
            let problem = Some(Problem::new(ProblemKind::MajorityLost, text));
            return Assessment { problem, verdict: Verdict::Recover(Recovery::Join) };
        }

        // A recovered log outranks the one that it was made from, also before its group has a leader.
        let first =
            survey.cards().filter(|card| rank(card) > rank(me)).max_by_key(|card| rank(card));
        let verdict = if first.is_none() {
            self.verdict_of_first(status, survey, now)
        } else {
            self.lead = None;
            Verdict::Undecided
        };

        let founder = self.founder(me, first, status, survey);
        self.stranded = LobbyPhase::Stranded { can_recover: founder.is_ok() };
        let may_return =
            voters.is_empty() || voters.is_quorum(|peer| !has_lost_data(peer, me, survey));
        let missing = may_return.then(|| missing_voters(me, status, survey, is_outdated));
        Assessment { problem: Some(self.no_majority(missing, founder, now)), verdict }
    }

    /// Returns the player that a recovery would choose, or why there is none. `first` outranks this one.
    fn founder<'a>(
        &self,
        me: &'a Card,
        first: Option<&'a Card>,
        status: &Status,
        survey: &Survey,
    ) -> Result<&'a Card, &'static str> {
        let has_data = |card: &Card| rank(card).last_entry.is_some_and(|last| last.index > 0);
        if status.last.index.get() == 0 && !first.is_some_and(has_data) {
            Err("no remaining player has received the data")
        } else if self.is_stranded(status, survey) {
            Err("no other can connect to it")
        } else {
            Ok(first.unwrap_or(me))
        }
    }

    /// A short dispute proves nothing: the other voter may not have noticed yet that the majority is back.
    fn has_lasting_dispute(&mut self, is_disputed: bool, now: Duration) -> bool {
        if !is_disputed {
            self.disputed_since = None;
            return false;
        }

        now - *self.disputed_since.get_or_insert(now) >= self.lock_timeout
    }

    /// Returns the verdict of a survivor that has found none with a higher rank.
    fn verdict_of_first(&mut self, status: &Status, survey: &Survey, now: Duration) -> Verdict {
        let replies = survey.replies.len();
        let was_first = self.lead.is_some();
        self.lead.take_if(|lead| lead.replies != replies);
        let since = self.lead.get_or_insert(Lead { since: now, replies }).since;

        // One survey may miss a survivor, which closes its connections when it recovers. A player that may
        // depend on a relay misses all of them, until each has connected again.
        let needs_no_relay = self.reach == Reach::All && status.membership == Membership::Voter;
        let is_certain = was_first && (needs_no_relay || now - since >= self.lock_timeout);

        if status.last.index.get() == 0 {
            Verdict::Refuse(RecoverError::NoData)
        } else if !is_certain {
            Verdict::Undecided
        } else if self.is_stranded(status, survey) {
            Verdict::Refuse(RecoverError::Unreachable)
        } else {
            Verdict::Recover(Recovery::Found)
        }
    }

    /// Whether no other player could join a group that this one founds.
    fn is_stranded(&self, status: &Status, survey: &Survey) -> bool {
        self.reach == Reach::Nobody
            && status.membership != Membership::Voter
            && survey.replies.is_empty()
    }

    /// `missing` names the voters that can restore the majority. It is `None` if too many run again without their data.
    fn no_majority(
        &self,
        missing: Option<String>,
        founder: Result<&Card, &str>,
        now: Duration,
    ) -> Problem {
        if now - self.had_majority_at < self.lock_timeout {
            let text = match missing {
                Some(missing) => {
                    format!("waiting for a majority of the players: no reply from {missing}")
                }
                None => {
                    "checking whether the lobby has lost its majority, since voters have returned \
                    without their data"
                        .to_owned()
                }
            };
            return Problem::new(ProblemKind::Waiting, text);
        }

        let way_out = "call `quit`, and start the next match with `replaces_other_lobby`";
        let text = match (missing, founder) {
            (None, Ok(founder)) => format!(
                "the lobby has lost its majority, since voters have returned without their data; call \
                 `recover` on each remaining player to continue with the data of {}",
                founder.name()
            ),
            (None, Err(obstacle)) => format!(
                "the lobby has lost its majority, since voters have returned without their data; this \
                 player cannot take over, since {obstacle}; {way_out}"
            ),
            (Some(missing), Ok(founder)) => format!(
                "the lobby has lost its majority: no reply from {missing}; if it has ended, {way_out}; \
                 otherwise wait for them, or call `recover` on each remaining player to continue with \
                 the data of {}",
                founder.name()
            ),
            (Some(missing), Err(obstacle)) => format!(
                "the lobby is out of reach or has ended: no reply from {missing}; this player cannot \
                 take over, since {obstacle}; wait for them, or {way_out}"
            ),
        };
        Problem::new(ProblemKind::MajorityLost, text)
    }

    /// The core only reports a round trip at which elections fail.
    fn slow_network(&self, status: &Status, survey: &Survey) -> Option<Problem> {
        let own = |peer| (peer == status.identity.peer).then_some(Duration::ZERO);
        let round_trip = |peer: Peer| own(peer).or(survey.round_trips.get(&peer.id).copied());
        let voters = &status.configuration;
        let suffices = |limit: &Duration| {
            voters.is_quorum(|peer| round_trip(peer).is_some_and(|time| time <= *limit))
        };

        let time = voters.voters().filter_map(round_trip).filter(suffices).min()?;
        if time <= self.election_timeout / 2 {
            return None;
        }

        // Rounded, since a changed text is logged again.
        let text = format!(
            "a round trip to a majority of the players takes about {} ms, which exceeds half the \
             election timeout of {} ms; raise `election_timeout` on all players",
            time.as_millis().next_multiple_of(50),
            self.election_timeout.as_millis()
        );
        Some(Problem::new(ProblemKind::SlowNetwork, text))
    }
}

/// Refuses a recovery for the reasons that need no survey.
pub(crate) fn check_recovery(status: &Status, phase: LobbyPhase) -> Result<(), RecoverError> {
    if status.group.is_none() {
        Err(RecoverError::NoData)
    } else if status.leader.is_some() && phase != LobbyPhase::Superseded {
        Err(RecoverError::HasMajority)
    } else {
        Ok(())
    }
}

/// Whether a member has continued the lobby without its only voter, and nobody has stayed with that voter.
fn is_left_behind(me: &Card, successor: &Card, status: &Status, survey: &Survey) -> bool {
    status.configuration.voters().eq([status.identity.peer])
        && me.has_member(successor.id)
        && !successor.has_member(me.id)
        && !survey.cards().any(|card| card.is_in_group_of(me))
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

fn rank(card: &Card) -> Rank {
    let last_entry = card.profile.as_ref().and_then(|profile| profile.last_entry);
    Rank { has_group: card.has_group, last_entry, id: card.id }
}

/// Whether a player reports a lost majority, and has a longer log, which may name other voters.
///
/// Only a longer log counts, so that two players do not keep each other's reports alive.
fn disputes_majority(card: &Card, status: &Status) -> bool {
    let is_longer = |last: LastEntry| legacy::log_length(last) > status.last.index.get();
    card.reports(|profile| profile.has_lost_majority && profile.last_entry.is_some_and(is_longer))
}

fn second_group(other: &Card) -> Problem {
    let text = format!(
        "the lobby has split: {} continues it as a separate group, which was recovered while the two \
         could not reach each other; to unite them, start the players of one group without their data",
        other.name()
    );
    Problem::new(ProblemKind::SecondGroup, text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::{assert_problems, card, id, ms, status, survey};

    const ME: &str = "a group=1 members=abc lobby=5";
    const HAS_MAJORITY: Verdict = Verdict::Refuse(RecoverError::HasMajority);

    fn observer() -> Observer {
        Observer::new(ms(1_000), ms(6_000), ms(1_000))
    }

    #[test]
    fn the_survivor_with_the_most_recent_log_recovers_after_two_surveys() {
        let found = Verdict::Recover(Recovery::Found);
        for (results, verdict, problem) in [
            ("", found, "MajorityLost … from b, c; … data of a"),
            ("d group=1 lobby=4, e lobby=9", found, "data of a"),
            ("d group=1 lobby=7, e group=1 lobby=6", Verdict::Undecided, "data of d"),
            ("b group=2 lobby=5", Verdict::Undecided, "data of b"),
        ] {
            let mut observer = observer();
            let survey = survey("", results);

            let first = observer.on_survey(&card(ME), &status(None), &survey, ms(6_999));
            assert_eq!(first.verdict, Verdict::Undecided, "{results}");
            assert_problems(first.problem, "Waiting … no reply from b, c", results);

            let second = observer.on_survey(&card(ME), &status(None), &survey, ms(7_000));
            assert_eq!(second.verdict, verdict, "{results}");
            assert_problems(second.problem, problem, results);
        }
    }

    #[test]
    fn a_player_joins_a_recovered_lobby_unless_its_own_group_continues() {
        let join = Verdict::Recover(Recovery::Join);
        for (had_leader, results, verdict, is_superseded, problem) in [
            (false, "b group=1", HAS_MAJORITY, false, "a majority of the voters replies"),
            (false, "d group=1 led", HAS_MAJORITY, false, "waiting for the leader"),
            (false, "b group=1, c group=2 led", join, true, "a new group at c"),
            (true, "c group=2 led", join, false, "a new group at c"),
            (true, "b group=1, c group=2 led", HAS_MAJORITY, false, "SecondGroup"),
            (false, "b group=1 led, c group=2 led", HAS_MAJORITY, false, "SecondGroup"),
        ] {
            let mut observer = observer();
            if had_leader {
                observer.on_leader();
            }

            let found =
                observer.on_survey(&card(ME), &status(None), &survey("", results), ms(1_000));
            assert_eq!(found.verdict, verdict, "{results}");
            assert_eq!(observer.is_superseded, is_superseded, "{results}");
            assert_problems(found.problem, problem, results);
        }
    }

    #[test]
    fn a_player_adopts_the_lasting_report_of_a_needed_voter_with_a_longer_log() {
        let mut status = status(None);
        status.last.index = hamok::Index::new(5);
        for (results, expected) in [
            ("b group=1 lost lobby=6", "MajorityLost … that the other players need"),
            ("b group=1 lost lobby=5", "a majority of the voters replies"),
            ("b group=1 lobby=6", "a majority of the voters replies"),
            ("b group=1 lost lobby=6, c group=1", "a majority of the voters replies"),
        ] {
            let mut observer = observer();
            let survey = survey("", results);
            for time in [1_000, 6_999] {
                let early = observer.on_survey(&card(ME), &status, &survey, ms(time));
                assert_eq!(early.verdict, HAS_MAJORITY, "{results}");
            }

            let late = observer.on_survey(&card(ME), &status, &survey, ms(13_000));
            assert_problems(late.problem, expected, results);
        }
    }

    #[test]
    fn a_recovery_needs_data_and_no_leader() {
        assert_eq!(
            check_recovery(&status(Some('b')), LobbyPhase::Playing),
            Err(RecoverError::HasMajority)
        );
        let mut status = status(None);
        assert_eq!(check_recovery(&status, LobbyPhase::Playing), Ok(()));

        status.last.index = hamok::Index::ZERO;
        let found = observer().on_survey(&card(ME), &status, &survey("", ""), ms(1_000));
        assert_eq!(found.verdict, Verdict::Refuse(RecoverError::NoData));

        status.group = None;
        assert_eq!(check_recovery(&status, LobbyPhase::Playing), Err(RecoverError::NoData));
    }

    #[test]
    fn a_recovery_is_only_advised_if_a_survivor_has_data() {
        let mut status = status(None);
        status.last.index = hamok::Index::ZERO;
        for (results, expected) in [
            ("", "no remaining player has received the data"),
            ("d group=1 lobby=0", "no remaining player has received the data"),
            ("d group=1 lobby=3", "call `recover` … data of d"),
        ] {
            let me = card("a group=1 members=abc lobby=0");
            let found = observer().on_survey(&me, &status, &survey("", results), ms(9_000));
            assert_problems(found.problem, expected, results);
        }
    }

    #[test]
    fn nobody_is_told_to_wait_for_voters_that_have_returned_without_their_data() {
        let mut status = status(None);
        status.last.index = hamok::Index::new(5);
        for (results, expected) in [
            ("b data=99, x address=c", "without their data; call `recover` … data of a"),
            ("b data=99", "no reply from c; … wait for them"),
        ] {
            let found = observer().on_survey(&card(ME), &status, &survey("", results), ms(9_000));
            assert_problems(found.problem, expected, results);
        }
    }

    #[test]
    fn a_network_is_slow_if_the_nearest_majority_needs_over_half_an_election_timeout() {
        for (nearest, expected) in [(500, ""), (501, "SlowNetwork … about 550 ms … of 1000 ms")]
        {
            let mut survey = survey("", "");
            survey.round_trips = [(id('b'), ms(900)), (id('c'), ms(nearest))].into();
            let found = observer().on_survey(&card(ME), &status(Some('b')), &survey, ms(1_000));
            assert_problems(found.problem, expected, "");
        }
    }
}
