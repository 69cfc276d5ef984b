//! The rules of an evening, and the times that the manual states.

use std::time::Duration;

use crate::deployments::checks::GUARDS;
use crate::observation::Invariant;

pub(super) const WAY_OUT: Invariant =
    Invariant::new("LV", "players that follow their status play again, or stop for a true reason");
pub(super) const VOTES: Invariant =
    Invariant::new("VT", "a player gets a vote exactly if it and the voters can dial each other");
pub(super) const SUCCESSORS: Invariant =
    Invariant::new("SU", "the status names exactly the players that can take over");
pub(super) const ADMISSION: Invariant =
    Invariant::new("LS", "a full or closed lobby admits exactly the players that have a seat");
pub(super) const DEPARTURES: Invariant =
    Invariant::new("DP", "players leave, quit and end in time, and a refusal loses nothing");
pub(super) const SILENCE: Invariant =
    Invariant::new("SL", "the entries and locks of a silent player end in time");
pub(super) const FOLDERS: Invariant =
    Invariant::new("NM", "a folder serves the next match exactly if it is free, or is replaced");
pub(super) const INVITATIONS: Invariant =
    Invariant::new("IV", "an invitation has all addresses of the players, and no other one");
pub(super) const DATA: Invariant = Invariant::new(
    "KD",
    "without a press, a player gives up its data only for a recovery that came after all of it",
);
pub(super) const SAVES: Invariant = Invariant::new(
    "KM",
    "a press leads back to each match that a folder has had, and its cost is shown",
);
pub(super) const RANKS: Invariant =
    Invariant::new("RK", "a recovery by less than half of the seats supersedes no running match");

pub(crate) const RULES_OF_EVENINGS: [Invariant; 12] = [
    WAY_OUT,
    VOTES,
    SUCCESSORS,
    ADMISSION,
    DEPARTURES,
    SILENCE,
    FOLDERS,
    INVITATIONS,
    DATA,
    SAVES,
    RANKS,
    GUARDS,
];

/// A lock timeout and two election timeouts.
pub(super) const SILENCE_TIME: Duration = Duration::from_secs(8);
/// A request timeout and two election timeouts on a slow clock, and the time to close the folder.
pub(super) const QUIT_TIME: Duration = Duration::from_secs(8);
/// The same with two election timeouts in place of the request timeout.
pub(super) const QUIT_NOW_TIME: Duration = Duration::from_secs(5);
