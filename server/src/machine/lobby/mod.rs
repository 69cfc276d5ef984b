//! A player of a lobby, as one state machine. [The manual](hamok::manual::lobbies) states the rules.
//!
//! A [`Player`] reads a [`View`], takes [`Event`]s and returns [`Action`]s. It has no node and no network, so tests
//! can clone and compare it. `../player_driver.rs` connects it to a server.
//!
//! | file | content |
//! |---|---|
//! | `player.rs`, `phase.rs` | the step, and what the player is doing |
//! | `view.rs`, `io.rs` | what it reads, and its events and actions |
//! | `calls.rs` | leaving, ending, limiting and closing, as sequences of requests |
//! | `leaving.rs` | when a player may leave |
//! | `policy.rs`, `refusals.rs` | who gets a vote and a seat, and who can take over; the codes of refusals |
//! | `connectivity.rs` | what follows from the connections of this player over time |
//! | `rules.rs` | what the lobby stores about itself |
//! | `joining.rs`, `sighting.rs` | what a survey shows to a player without a group, and to one with a group |
//! | `sides.rs`, `ranking.rs`, `recovery.rs` | which of two groups counts; who recovers, and who joins whom |
//! | `counter.rs`, `costs.rs` | the changes in the log of this player; what a press would cost |
//! | `shelf.rs` | which displaced matches a folder keeps |
//! | `routine.rs` | which players a regular survey need not ask |

mod calls;
mod connectivity;
mod costs;
mod counter;
mod io;
mod joining;
mod leaving;
mod phase;
mod player;
mod policy;
mod ranking;
mod recovery;
mod refusals;
mod routine;
mod rules;
mod shelf;
mod sides;
mod sighting;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod view;

pub(crate) use self::costs::cost;
pub(crate) use self::counter::Counter;
pub(crate) use self::io::{Action, CallFailure, Event, Press, Recovery, RequestNumber};
pub(crate) use self::joining::{group_to_join, may_ignore};
pub(crate) use self::player::{Player, Timeouts};
pub(crate) use self::ranking::{last_entry_of, ranked_entry};
pub(crate) use self::recovery::check_press;
pub(crate) use self::routine::lasting_replies;
pub(crate) use self::rules::Rules;
pub(crate) use self::shelf::{Exchange, Shelf};
pub(crate) use self::sides::{history_of_group, rank_of_kept};
pub(crate) use self::sighting::Sighting;
pub(crate) use self::view::{Member, Role, View};
