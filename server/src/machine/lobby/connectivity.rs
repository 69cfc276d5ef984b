//! What follows from the connections of a player over time. A connection that is missing for a moment proves nothing.

use std::time::Duration;

use hamok::operating::Membership;

use super::view::{Role, View};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Connectivity {
    election_timeout: Duration,
    pub(super) reach: Reach,
    /// Whether another player has shown how well this one is reached.
    is_reach_observed: bool,
    /// When the observed reach was last not lower than `reach`.
    reached_at: Duration,
    /// The highest reach that was observed since then.
    best_since: Reach,
    /// When another member last responded.
    accompanied_at: Duration,
    /// Since when the player has been a learner that has caught up.
    caught_up_at: Duration,
}

/// How many of the other players can connect to a player.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Reach {
    Nobody,
    Some,
    All,
}

/// The election timeouts in which players that can connect to each other have done so.
const DIAL_TIME: u32 = 3;
/// The election timeouts without a response after which a player is alone.
const SILENCE_TIME: u32 = 2;

impl Connectivity {
    pub(super) fn new(election_timeout: Duration, now: Duration) -> Self {
        Self {
            election_timeout,
            reach: Reach::All,
            is_reach_observed: false,
            reached_at: now,
            best_since: Reach::Nobody,
            accompanied_at: now,
            caught_up_at: now,
        }
    }

    /// Returns whether all other members have left, or have been silent for a while. Call it in each step.
    pub(super) fn observe_company(&mut self, view: &View, now: Duration) -> bool {
        if view.others().next().is_some() {
            self.accompanied_at = now;
        }
        view.members.len() == 1 || now - self.accompanied_at >= self.election_timeout * SILENCE_TIME
    }

    /// Returns whether the voters have had the time to dial this learner. Call it in each review.
    pub(super) fn observe_dial_time(&mut self, view: &View, now: Duration) -> bool {
        if view.membership != Membership::Learner || !view.is_ready {
            self.caught_up_at = now;
        }
        now - self.caught_up_at >= self.election_timeout * DIAL_TIME
    }

    /// Updates the reach. It falls only as far as it has stayed for a while, and remains when the other players are gone.
    pub(super) fn observe_reach(&mut self, view: &View, now: Duration) {
        let observed = current_reach(view);
        self.is_reach_observed |= observed.is_some();
        let role = view.own_row().map(|member| member.role);

        self.reach = match observed {
            _ if !view.has_address => Reach::Nobody,
            Some(reach) if reach >= self.reach => reach,
            Some(reach) => {
                self.best_since = self.best_since.max(reach);
                if now - self.reached_at < self.election_timeout * DIAL_TIME {
                    return;
                }
                self.best_since
            }
            None if self.is_reach_observed => self.reach,
            None if matches!(role, None | Some(Role::Learner { wants_vote: true })) => {
                Reach::Nobody
            }
            None => Reach::All,
        };
        self.reached_at = now;
        self.best_since = Reach::Nobody;
    }
}

/// Returns how many of the others have dialed this player. `None` if no other one responds.
fn current_reach(view: &View) -> Option<Reach> {
    let mut players = 0;
    let mut dialers = 0;
    for other in view.others().filter(|other| other.peer.id != view.me.id) {
        players += 1;
        dialers += usize::from(other.has_dialed(view.me));
    }

    match dialers {
        _ if players == 0 => None,
        0 => Some(Reach::Nobody),
        _ if dialers < players => Some(Reach::Some),
        _ => Some(Reach::All),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::lobby::testing::view;
    use crate::machine::testing::ms;

    #[test]
    fn the_reach_rises_at_once_falls_after_three_seconds_and_outlasts_the_others() {
        let mut connectivity = Connectivity::new(ms(1_000), ms(0));
        for (now, members, expected) in [
            (0, "a, b, c", Reach::All),
            (2_999, "a, b dialed=c, c", Reach::All),
            (3_000, "a, b dialed=c, c", Reach::Some),
            (9_000, "a, b silent, c silent", Reach::Some),
            (12_000, "a, b dialed=, c dialed=", Reach::Nobody),
            (12_001, "a, b, c dialed= silent", Reach::All),
            (14_000, "a, b dialed=c, c", Reach::All),
            (15_001, "a, b dialed=c, c silent", Reach::Some),
            (18_001, "a, b dialed=c, c silent", Reach::Nobody),
        ] {
            connectivity.observe_reach(&view(members), ms(now));
            assert_eq!(connectivity.reach, expected, "{members} at {now}");
        }
    }

    #[test]
    fn a_player_is_alone_without_other_members_or_after_two_silent_seconds() {
        let mut connectivity = Connectivity::new(ms(1_000), ms(0));
        for (now, members, expected) in [
            (0, "a", true),
            (5_000, "a, b learner", false),
            (6_999, "a, b learner silent", false),
            (7_000, "a, b learner silent", true),
        ] {
            assert_eq!(connectivity.observe_company(&view(members), ms(now)), expected, "{now}");
        }
    }
}
