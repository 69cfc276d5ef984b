//! Whether a lobby has lost its majority or has split, and how a player continues. `sides.rs` has the rule.

use std::time::Duration;

use hamok::NodeId;
use hamok::internal::SortedSet;
use hamok::operating::{GroupId, Membership, Problem, ProblemKind, Status};

use super::connectivity::Reach;
use super::io::{Action, Press, Recovery};
use super::phase::Phase;
use super::sides::{Rank, Side};
use super::sighting::{Majority, Sighting, Survivor};
use super::view::View;
use crate::lobby::{LobbyPhase, LobbySplit, LobbyStatus, MatchId, RecoverError};
use crate::machine::identity::card::Cut;
use crate::machine::identity::history::History;

/// Follows the surveys of a player.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Observer {
    lock_timeout: Duration,
    /// When this server last had a leader, or a majority replied. While it joins: when it last found its group.
    had_majority_at: Duration,
    /// Since when its majority has been disputed.
    disputed_since: Option<Duration>,
    /// Set if it was the first survivor in the survey before.
    lead: Option<Lead>,
    /// When another survivor was last the first one.
    preceded_at: Option<Duration>,
    /// Whether the node has had a leader since its start.
    had_leader: bool,
    /// Whether it has chosen its own match, whose group only lacks a majority because this player is muted.
    stays: bool,
    /// The groups that it only joins after a press: they have refused it, or were seen to lack its changes.
    pub(super) needs_press: SortedSet<GroupId>,
    /// The call of the program that waits for a survey.
    pub(super) press: Option<Press>,
    /// What the status showed when that call was made.
    offer: Option<Offer>,
    /// The group for which the player gives up its former data, until the new data has arrived.
    pub(super) joins: Option<GroupId>,
    /// Whether the player has returned to a lobby that was recovered without it. Its node then sends nothing,
    /// so that a majority of such players does not revive the former group.
    pub(super) is_muted: bool,
    /// What the player can do if the last survey has found a lost majority or a split.
    pub(super) stranded: LobbyPhase,
    pub(super) founder: Option<NodeId>,
    pub(super) own_founder: Option<NodeId>,
    pub(super) split: Option<LobbySplit>,
    /// The groups that `recover` and `switch_group` would join.
    pub(super) successor: Option<GroupId>,
    pub(super) first_rival: Option<GroupId>,
}

/// Whose match the cost of a press has been shown for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Offer {
    Group(GroupId),
    /// That of a survivor of the player's own group.
    Founder,
}

/// Since when a survivor has been the first one, with this number of replies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Lead {
    since: Duration,
    replies: usize,
}

/// What a press does after a survey. `None` if it waits for the next one.
type Verdict = Option<Result<Recovery, RecoverError>>;

/// What follows from a survey.
struct Assessment {
    problem: Option<Problem>,
    /// That of `continue_match` if the player has made that call, and otherwise that of `recover`.
    of_recover: Verdict,
    /// The group that the player may join without a press.
    continued_by: Option<GroupId>,
}

const CANNOT_RECOVER: LobbyPhase = LobbyPhase::Stranded { can_recover: false };

impl Observer {
    pub(super) fn new(lock_timeout: Duration, now: Duration) -> Self {
        Self {
            lock_timeout,
            had_majority_at: now,
            disputed_since: None,
            lead: None,
            preceded_at: None,
            had_leader: false,
            stays: false,
            needs_press: SortedSet::new(),
            press: None,
            offer: None,
            joins: None,
            is_muted: false,
            stranded: CANNOT_RECOVER,
            founder: None,
            own_founder: None,
            split: None,
            successor: None,
            first_rival: None,
        }
    }

    /// Replaces the call that waits.
    pub(super) fn on_press(&mut self, press: Option<Press>) {
        self.press = press;
        self.offer = match press {
            Some(Press::Recover) => {
                self.successor.map(Offer::Group).or(self.founder.map(|_| Offer::Founder))
            }
            Some(Press::SwitchGroup) => self.first_rival.map(Offer::Group),
            Some(Press::Continue(_)) | None => None,
        };
    }

    /// Call it in each step.
    pub(super) fn on_view(&mut self, view: &View, now: Duration) {
        // The entry that admits a player follows all earlier data.
        self.joins.take_if(|_| view.own_row().is_some());

        if view.leader.is_some() {
            self.had_leader = true;
            self.had_majority_at = now;
            self.disputed_since = None;
            self.is_muted = false;
            self.founder = None;
            self.own_founder = None;
        }
    }

    /// Handles a survey of a player that [joins](Self::joins). Its group may have crashed, or have joined the former one.
    pub(super) fn on_sought(
        &mut self,
        is_led: bool,
        phase: Phase,
        now: Duration,
        actions: &mut Vec<Action>,
    ) {
        let is_refused = phase.is_sent_on() || phase.final_refusal().is_some();
        if is_led && !is_refused {
            self.had_majority_at = now;
        } else if self.joins.is_some() && now - self.had_majority_at >= self.lock_timeout {
            actions.push(Action::Recover(Recovery::Return {
                reason: RecoverError::NotAdmitted,
                needs_press: self.joins.filter(|_| is_refused),
            }));
        }
        actions.extend(self.press.take().map(|_| Action::RefusePress(RecoverError::NoData)));
    }

    /// Handles a survey of any other player that has a group.
    pub(super) fn on_survey(
        &mut self,
        view: &View,
        reach: Reach,
        seen: &Sighting,
        now: Duration,
        actions: &mut Vec<Action>,
    ) {
        let Assessment { problem, of_recover, continued_by } = self.assess(view, reach, seen, now);
        actions.push(Action::Diagnose(problem));

        // The former group may still need a voter.
        let follows = view.follows_recovery && view.membership != Membership::Voter;
        let verdict = match self.press {
            Some(Press::SwitchGroup) => {
                let join = seen.rivals.first().map(|rival| Recovery::Join(rival.group));
                Some(
                    join.ok_or(RecoverError::NoOtherGroup).and_then(|it| self.as_offered(it, seen)),
                )
            }
            Some(Press::Continue(_)) => of_recover,
            _ if follows && continued_by.is_some() => continued_by.map(Recovery::Join).map(Ok),
            Some(Press::Recover) => of_recover.map(|result| self.as_offered(result?, seen)),
            None => None,
        };
        if let Some(result) = verdict {
            self.press = None;
            actions.push(result.map_or_else(Action::RefusePress, Action::Recover));
        }
    }

    /// Refuses to give up changes for a group that has appeared after the press, since the player has not seen that cost.
    fn as_offered(&self, recovery: Recovery, seen: &Sighting) -> Result<Recovery, RecoverError> {
        let Recovery::Join(group) = recovery else { return Ok(recovery) };
        let side = seen.rivals.iter().find(|side| side.group == group).expect("it has replied");

        let is_offered = self.offer.is_none_or(|offer| offer == Offer::Group(group));
        let is_continued = side.continues(&seen.own, seen.history.current.last_change);
        let lost = History::compare(Some(&seen.history), side.history.as_ref()).own;
        if is_offered || is_continued || lost.is_none_or(|lost| lost == 0) {
            return Ok(recovery);
        }
        Err(RecoverError::CostChanged)
    }

    fn assess(&mut self, view: &View, reach: Reach, seen: &Sighting, now: Duration) -> Assessment {
        let Sighting { own, rivals, .. } = seen;
        let higher = rivals.first().filter(|rival| rival.outranks(own));
        let continuation = self.continuation(seen);
        // The first survivor counts on the vote of this player, so it would never found a group.
        let is_counted_on = seen.majority == Majority::Replies
            && seen.first.id != view.me.id
            && !seen.first.has_lost_majority;
        self.stays |= is_counted_on && self.chooses_own_match();
        self.is_muted =
            higher.or(continuation).is_some() && !seen.is_led && !self.had_leader && !self.stays;
        self.split = rivals
            .first()
            .map(|rival| LobbySplit { players: own.players, other_players: rival.players });
        self.founder = None;
        self.own_founder = None;
        self.successor = higher.map(|rival| rival.group);
        self.first_rival = rivals.first().map(|rival| rival.group);

        let is_outdated = self.has_lasting_dispute(seen.majority == Majority::Disputed, now);
        if seen.is_led || seen.majority != Majority::Missing && !is_outdated && !self.is_muted {
            self.had_majority_at = now;
            self.lead = None;
            self.stranded = if higher.is_some() { LobbyPhase::Superseded } else { CANNOT_RECOVER };

            let problem = rivals.first().map(|rival| second_group(own, rival));
            let join = higher
                .filter(|_| !self.chooses_own_match())
                .map(|rival| Recovery::Join(rival.group));
            let of_recover = Some(join.ok_or(RecoverError::HasMajority));
            return Assessment {
                problem: problem.or_else(|| seen.delay.clone()),
                of_recover,
                continued_by: None,
            };
        }

        self.assess_without_majority(view, reach, seen, continuation, now)
    }

    fn assess_without_majority(
        &mut self,
        view: &View,
        reach: Reach,
        seen: &Sighting,
        continuation: Option<&Side>,
        now: Duration,
    ) -> Assessment {
        let Sighting { own, rivals, history, .. } = seen;
        let higher = rivals.first().filter(|rival| rival.outranks(own));

        // A lower rank counts only if this player loses nothing, or has returned from a crash to a smaller side. A
        // player that is ahead of that side has the later save, so its screen must not send it back.
        let has_taken_over = |rival: &&Side| {
            !self.had_leader
                && rival.recoveries() > own.recoveries()
                && rival.players >= own.players
                && !rival.is_behind(Some(history))
        };
        let successor = higher.or(continuation).or(rivals.iter().find(has_taken_over));
        self.successor = successor.map(|side| side.group);

        // The founder may lack changes of this player. Only a press may evict a kept match for those.
        let evicts = |side: &&Side| {
            view.is_shelf_full
                && History::compare(Some(history), side.history.as_ref()).own != Some(0)
        };
        let continued_by = continuation.filter(|side| !evicts(side)).map(|side| side.group);

        let founder = founder(view, reach, seen);
        let problem = if let Some(successor) = successor {
            self.stranded = LobbyPhase::Superseded;
            self.split =
                Some(LobbySplit { players: own.players, other_players: successor.players });
            self.own_founder = founder.ok().map(|survivor| survivor.id);
            continued_elsewhere(successor)
        } else {
            self.stranded = LobbyPhase::Stranded { can_recover: founder.is_ok() };
            self.founder = founder.ok().map(|survivor| survivor.id);
            self.no_majority(seen.missing.as_deref(), founder, now)
        };

        let joined = if self.chooses_own_match() { chosen_continuation(seen) } else { successor };
        let of_recover = match joined {
            Some(side) => Some(Ok(Recovery::Join(side.group))),
            None => self.verdict_of_survivor(view, reach, seen, now),
        };
        Assessment { problem: Some(problem), of_recover, continued_by }
    }

    fn chooses_own_match(&self) -> bool {
        matches!(self.press, Some(Press::Continue(_)))
    }

    /// Returns the group that this player may follow.
    fn continuation<'a>(&mut self, seen: &'a Sighting) -> Option<&'a Side> {
        let continues = |rival: &Side| rival.continues(&seen.own, seen.history.current.last_change);

        // The log of a group without a cut soon grows past these changes.
        let lacking = seen.rivals.iter().filter(|rival| !rival.stores_cut() && !continues(rival));
        self.needs_press.extend(lacking.map(|rival| rival.group));

        seen.rivals
            .iter()
            .find(|rival| continues(rival) && !self.needs_press.contains(&rival.group))
    }

    /// A short dispute proves nothing: the other voter may not have noticed yet that the majority is back.
    fn has_lasting_dispute(&mut self, is_disputed: bool, now: Duration) -> bool {
        if !is_disputed {
            self.disputed_since = None;
            return false;
        }

        now - *self.disputed_since.get_or_insert(now) >= self.lock_timeout
    }

    fn verdict_of_survivor(
        &mut self,
        view: &View,
        reach: Reach,
        seen: &Sighting,
        now: Duration,
    ) -> Verdict {
        if seen.first.id != view.me.id {
            self.lead = None;
            self.preceded_at = Some(now);
            return None;
        }

        let was_first = self.lead.is_some();
        self.lead.take_if(|lead| lead.replies != seen.replies);
        let since = self.lead.get_or_insert(Lead { since: now, replies: seen.replies }).since;

        // One survey may miss a survivor, which closes its connections when it recovers. A player that may
        // depend on a relay misses all of them, until each has connected again.
        let needs_no_relay = reach == Reach::All && view.membership == Membership::Voter;
        // A founder without an address is silent until it has connected again.
        let awaits_founder = self.preceded_at.is_some_and(|at| now - at < self.lock_timeout);
        let is_certain =
            was_first && !awaits_founder && (needs_no_relay || now - since >= self.lock_timeout);

        if !seen.has_data {
            Some(Err(RecoverError::NoData))
        } else if !is_certain {
            None
        } else if is_unreachable(view, reach, seen) {
            Some(Err(RecoverError::Unreachable))
        } else {
            let rank = rank_of_recovery(view, seen, self.chooses_own_match());
            // Another survivor may have a later entry. Its changes are lost, but they precede the recovery.
            let cut = Cut { group: seen.own.group, end: seen.newest_entry };
            Some(Ok(Recovery::Found { rank, cut, is_chosen: self.chooses_own_match() }))
        }
    }

    /// `missing` names the voters that can restore the majority. It is `None` if too many run again without their data.
    fn no_majority(
        &self,
        missing: Option<&str>,
        founder: Result<&Survivor, &str>,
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
                founder.name
            ),
            (None, Err(obstacle)) => format!(
                "the lobby has lost its majority, since voters have returned without their data; this \
                 player cannot take over, since {obstacle}; {way_out}"
            ),
            (Some(missing), Ok(founder)) => format!(
                "the lobby has lost its majority: no reply from {missing}; if it has ended, {way_out}; \
                 otherwise wait for them, or call `recover` on each remaining player to continue with \
                 the data of {}",
                founder.name
            ),
            (Some(missing), Err(obstacle)) => format!(
                "the lobby is out of reach or has ended: no reply from {missing}; this player cannot \
                 take over, since {obstacle}; wait for them, or {way_out}"
            ),
        };
        Problem::new(ProblemKind::MajorityLost, text)
    }
}

/// Refuses a press for the reasons that need no survey.
pub(crate) fn check_press(
    press: Press,
    status: &Status,
    lobby: &LobbyStatus,
) -> Result<(), RecoverError> {
    let needs_no_leader = match press {
        Press::Continue(id) if id != MatchId::CURRENT => {
            let kept = lobby.kept_matches.iter().find(|kept| kept.id == id);
            let kept = kept.ok_or(RecoverError::NoSuchMatch)?;
            return if kept.is_of_this_lobby { Ok(()) } else { Err(RecoverError::OtherLobby) };
        }
        Press::Continue(_) => true,
        Press::Recover => lobby.phase != LobbyPhase::Superseded,
        Press::SwitchGroup => false,
    };

    if status.group.is_none() {
        Err(RecoverError::NoData)
    } else if needs_no_leader && status.leader.is_some() {
        Err(RecoverError::HasMajority)
    } else {
        Ok(())
    }
}

/// Returns the rank of the group that this player founds with its data.
fn rank_of_recovery(view: &View, seen: &Sighting, is_chosen: bool) -> Rank {
    let seats = view.players();
    let survivors = seats.iter().filter(|seat| seen.survivors.contains(&seat.id)).count();
    let parent = seen.own.rank();

    // The parent may still run elsewhere, so only its seats can put a plain recovery above it.
    let passable = seen.rivals.iter().filter(|rival| is_chosen || rival.rank().next() < parent);
    parent.of_child(survivors, seats.len()).passing(Some(&seen.history), passable)
}

/// Returns the group that another survivor has founded with `continue_match`.
fn chosen_continuation(seen: &Sighting) -> Option<&Side> {
    seen.rivals.iter().find(|rival| {
        rival.history.as_ref().is_some_and(|history| history.is_chosen)
            && rival.continues(&seen.own, seen.history.current.last_change)
    })
}

/// Returns the player that a recovery would choose, or why there is none.
fn founder<'a>(
    view: &View,
    reach: Reach,
    seen: &'a Sighting,
) -> Result<&'a Survivor, &'static str> {
    if !seen.has_data && !seen.first.has_data {
        Err("no remaining player has received the data")
    } else if is_unreachable(view, reach, seen) {
        Err("no other can connect to it")
    } else {
        Ok(&seen.first)
    }
}

/// Whether no other player could join a group that this one founds.
fn is_unreachable(view: &View, reach: Reach, seen: &Sighting) -> bool {
    reach == Reach::Nobody && view.membership != Membership::Voter && seen.replies == 0
}

fn continued_elsewhere(successor: &Side) -> Problem {
    let text = format!(
        "the lobby has continued without this player, as a new group at {}; call `recover` to join it \
         in place of this player's match",
        successor.led_at.as_deref().unwrap_or_default()
    );
    Problem::new(ProblemKind::MajorityLost, text)
}

fn second_group(own: &Side, rival: &Side) -> Problem {
    let advice = if rival.outranks(own) {
        "call `recover` to join it in place of this player's match, or play on"
    } else {
        "its players can join this group; call `switch_group` to join theirs instead"
    };
    let text = format!(
        "the lobby has split: {} continues it as a separate group, since one side has recovered while the \
         two could not reach each other; {advice}",
        rival.led_at.as_deref().unwrap_or_default()
    );
    Problem::new(ProblemKind::SecondGroup, text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::identity::card::Card;
    use crate::machine::identity::history::LastEntry;
    use crate::machine::identity::survey::Survey;
    use crate::machine::lobby::last_entry_of;
    use crate::machine::lobby::testing::{history, view};
    use crate::machine::testing::{assert_problems, card, id, ms, status, survey};

    const ME: &str = "a group=1 members=abc lobby=5";
    const HAS_MAJORITY: Verdict = Some(Err(RecoverError::HasMajority));

    fn observer() -> Observer {
        Observer::new(ms(6_000), ms(1_000))
    }

    impl Observer {
        fn see(
            &mut self,
            me: &Card,
            status: &Status,
            survey: &Survey,
            now: Duration,
        ) -> Assessment {
            let view = View { leader: status.leader, ..view("a, b, c") };
            let seen = Sighting::new(
                me,
                status,
                survey,
                ms(1_000),
                history(GroupId::new(1), last_entry_of(status)),
            );
            self.assess(&view, Reach::All, &seen, now)
        }
    }

    #[test]
    fn the_survivor_with_the_most_recent_log_recovers_after_two_surveys() {
        for (results, founds, problem) in [
            ("", true, "MajorityLost … from b, c; … data of a"),
            ("d group=1 lobby=4, e lobby=9", true, "data of a"),
            ("d group=1 lobby=7, e group=1 lobby=6", false, "data of d"),
            ("b group=2 lobby=1000000000005", false, "data of b"),
            ("b group=2 lobby=9", true, "data of a"),
        ] {
            let mut observer = observer();
            let survey = survey("", results);

            let first = observer.see(&card(ME), &status(None), &survey, ms(6_999));
            assert_eq!(first.of_recover, None, "{results}");
            assert_problems(first.problem, "Waiting … no reply from b, c", results);

            let second = observer.see(&card(ME), &status(None), &survey, ms(7_000));
            assert_eq!(
                matches!(second.of_recover, Some(Ok(Recovery::Found { .. }))),
                founds,
                "{results}"
            );
            assert_problems(second.problem, problem, results);
        }
    }

    /// With the index 600, a guest could discard the entries from 41 on, which term 3 writes after the recovery.
    #[test]
    fn a_cut_ends_with_the_most_recent_log_of_a_survivor_and_not_with_the_longest() {
        let mut status = status(None);
        status.last.term = hamok::operating::Term::new(3);
        status.last.index = hamok::operating::Index::new(40);

        for (results, term, index) in [
            ("d group=1 lobby=600 last_term=2", 3, 40),
            ("d group=1 lobby=41 last_term=3", 3, 41),
            ("d group=1 lobby=30 last_term=4", 4, 30),
            ("d group=0 lobby=50 last_term=4", 3, 40),
        ] {
            let mut observer = observer();
            let mut see =
                |time| observer.see(&card(ME), &status, &survey("", results), ms(time)).of_recover;
            assert_eq!(see(7_000), None);

            let Some(Ok(Recovery::Found { cut, .. })) = see(8_000) else { panic!("{results}") };
            assert_eq!(cut.end, LastEntry { term, index }, "{results}");
        }
    }

    #[test]
    fn a_player_joins_a_recovered_lobby_unless_its_own_group_continues_with_a_higher_rank() {
        let join = Some(Ok(Recovery::Join(GroupId::new(2))));
        for (had_leader, results, verdict, is_muted, problem) in [
            (false, "b group=1", HAS_MAJORITY, false, "a majority of the voters replies"),
            (false, "d group=1 led", HAS_MAJORITY, false, "waiting for the leader"),
            (false, "b group=1, c group=2 led", join, true, "a new group at c"),
            (true, "c group=2 led", join, false, "a new group at c"),
            (true, "b group=1, c group=2 led", join, false, "SecondGroup … `recover`"),
            (
                false,
                "b group=1 led, c group=0 led",
                HAS_MAJORITY,
                false,
                "SecondGroup … `switch_group`",
            ),
        ] {
            let mut observer = observer();
            if had_leader {
                observer.on_view(&view("a, b, c"), ms(1_000));
            }

            let found = observer.see(&card(ME), &status(None), &survey("", results), ms(1_000));
            assert_eq!(found.of_recover, verdict, "{results}");
            assert_eq!(observer.is_muted, is_muted, "{results}");
            assert_problems(found.problem, problem, results);
        }
    }

    #[test]
    fn a_player_adopts_the_lasting_report_of_a_needed_voter_with_a_longer_log() {
        let mut status = status(None);
        status.last.index = hamok::operating::Index::new(5);
        for (results, expected) in [
            ("b group=1 lost lobby=6", "MajorityLost … that the other players need"),
            ("b group=1 lost lobby=5", "a majority of the voters replies"),
            ("b group=1 lobby=6", "a majority of the voters replies"),
            ("b group=1 lost lobby=6, c group=1", "a majority of the voters replies"),
        ] {
            let mut observer = observer();
            let survey = survey("", results);
            for time in [1_000, 6_999] {
                let early = observer.see(&card(ME), &status, &survey, ms(time));
                assert_eq!(early.of_recover, HAS_MAJORITY, "{results}");
            }

            let late = observer.see(&card(ME), &status, &survey, ms(13_000));
            assert_problems(late.problem, expected, results);
        }
    }

    #[test]
    fn a_group_of_an_earlier_release_is_not_followed_just_because_its_log_grows() {
        let mut status = status(None);
        status.last.index = hamok::operating::Index::new(110);
        let follows = |observer: &mut Observer, length| {
            let rival = format!(
                "c group=2 led lobby={}",
                hamok::embedding::Stored::SKIPPED_ENTRIES + length
            );
            observer.see(&card(ME), &status, &survey("", &rival), ms(1_000)).continued_by.is_some()
        };
        assert!(follows(&mut observer(), 110));

        let mut observer = observer();
        assert!(!follows(&mut observer, 12) && !follows(&mut observer, 200));
    }

    #[test]
    fn a_survivor_does_not_take_the_place_of_a_founder_that_is_silent_for_a_moment() {
        let mut observer = observer();
        let mut founds = |results, time| {
            observer
                .see(&card(ME), &status(None), &survey("", results), ms(time))
                .of_recover
                .is_some()
        };
        assert!(!founds("d group=1 lobby=7", 9_000));
        assert_eq!([10_000, 11_000, 15_000].map(|time| founds("", time)), [false, false, true]);
    }

    #[test]
    fn a_muted_player_that_chooses_its_match_votes_again_if_the_first_survivor_counts_on_it() {
        let rival =
            format!("c group=2 led lobby={}", hamok::embedding::Stored::SKIPPED_ENTRIES + 9);
        for (first, stays) in [("b group=1 lobby=7", true), ("b group=1 lost lobby=5", false)] {
            let mut observer = observer();
            let survey = survey("", &format!("{first}, {rival}"));
            observer.see(&card(ME), &status(None), &survey, ms(1_000));
            assert!(observer.is_muted);

            observer.on_press(Some(Press::Continue(MatchId::CURRENT)));
            let found = observer.see(&card(ME), &status(None), &survey, ms(2_000));
            assert_eq!((!observer.is_muted, found.of_recover == HAS_MAJORITY), (stays, stays));
        }
    }

    #[test]
    fn a_recovery_needs_data_and_no_leader() {
        assert_eq!(
            check_press(Press::Recover, &status(Some('b')), &LobbyStatus::default()),
            Err(RecoverError::HasMajority)
        );
        let mut status = status(None);
        assert_eq!(check_press(Press::Recover, &status, &LobbyStatus::default()), Ok(()));

        status.last.index = hamok::operating::Index::ZERO;
        let found = observer().see(&card(ME), &status, &survey("", ""), ms(1_000));
        assert_eq!(found.of_recover, Some(Err(RecoverError::NoData)));

        status.group = None;
        assert_eq!(
            check_press(Press::Recover, &status, &LobbyStatus::default()),
            Err(RecoverError::NoData)
        );
    }

    #[test]
    fn a_recovery_is_only_advised_if_a_survivor_has_data() {
        let mut status = status(None);
        status.last.index = hamok::operating::Index::ZERO;
        for (results, expected) in [
            ("", "no remaining player has received the data"),
            ("d group=1 lobby=0", "no remaining player has received the data"),
            ("d group=1 lobby=3", "call `recover` … data of d"),
        ] {
            let me = card("a group=1 members=abc lobby=0");
            let found = observer().see(&me, &status, &survey("", results), ms(9_000));
            assert_problems(found.problem, expected, results);
        }
    }

    #[test]
    fn nobody_is_told_to_wait_for_voters_that_have_returned_without_their_data() {
        let mut status = status(None);
        status.last.index = hamok::operating::Index::new(5);
        for (results, expected) in [
            ("b data=99, x address=c", "without their data; call `recover` … data of a"),
            ("b data=99", "no reply from c; … wait for them"),
        ] {
            let found = observer().see(&card(ME), &status, &survey("", results), ms(9_000));
            assert_problems(found.problem, expected, results);
        }
    }

    #[test]
    fn a_network_is_slow_if_the_nearest_majority_needs_over_half_an_election_timeout() {
        for (nearest, expected) in [(500, ""), (501, "SlowNetwork … about 550 ms … of 1000 ms")]
        {
            let mut survey = survey("", "");
            survey.round_trips = [(id('b'), ms(900)), (id('c'), ms(nearest))].into();
            let found = observer().see(&card(ME), &status(Some('b')), &survey, ms(1_000));
            assert_problems(found.problem, expected, "");
        }
    }
}
