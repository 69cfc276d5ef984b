//! For games whose players form a [lobby](hamok::manual::lobbies), without a server.
//!
//! | to | use |
//! |---|---|
//! | host a lobby | [`Builder::host_encrypted`](crate::Builder::host_encrypted), [`Node::invitation`](crate::Node::invitation) |
//! | join it | [`Node::guest`](crate::Node::guest) or [`Builder::join`](crate::Builder::join), with an [`Invitation`] |
//! | make calls from a game loop, without `async` | [`LobbyLoop`] |
//! | choose the screen, and list the players | [`Node::lobby_status`](crate::Node::lobby_status), [`LobbyPhase`] |
//! | continue after the majority is lost | [`Node::recover`](crate::Node::recover), [`LobbySplit`] |
//! | show what a press costs, and undo it | [`LobbyChanges`], [`KeptMatch`], [`Node::continue_match`](crate::Node::continue_match) |
//! | return to a seat without a data folder | [`LobbyTicket`], which signatures call `Ticket` |
//! | close the window, and keep the match | [`Node::shutdown`](crate::Node::shutdown) |
//! | give up the match, and close the window | [`Node::quit_now`](crate::Node::quit_now) |

pub use hamok_server::{
    Invitation, InvitationError, KeptMatch, LobbyChanges, LobbyError, LobbyKey, LobbyPhase,
    LobbyPlayer, LobbyRefusal, LobbySplit, LobbyStatus, MatchId, Quit, RecoverError, TicketError,
};
// `hamok::embedding::Ticket` is another type, and a program may import all names of both crates.
pub use hamok_server::Ticket as LobbyTicket;

pub use crate::lobby_loop::{LobbyFrame, LobbyLoop};
