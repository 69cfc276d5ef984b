//! Lobbies: groups that one player founds under a random name, and that others join with an invitation.
//!
//! `machine/lobby/` has the rules for joining, votes, seats, leaving, the end and recoveries.
//!
//! This folder has the public types: `invitation.rs` with its `addresses.rs`, `ticket.rs`, `status.rs` with its
//! `matches.rs`, and `error.rs`.

pub(crate) mod addresses;
mod error;
mod invitation;
mod matches;
mod status;
mod ticket;

use hamok::embedding::{Incarnation, Stored};
use hamok::{Config, Ticks};

pub use self::error::{LobbyError, RecoverError};
pub use self::invitation::{Invitation, InvitationError, LobbyKey};
pub use self::matches::{KeptMatch, LobbyChanges, MatchId};
pub use self::status::{LobbyPhase, LobbyPlayer, LobbyRefusal, LobbySplit, LobbyStatus, Quit};
pub use self::ticket::{Ticket, TicketError};

/// The lobby of a server.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lobby {
    /// A host draws it when its server is created.
    pub(crate) name: u64,
    /// Whether the server founds the lobby. After a recovery, a host is a player like any other.
    pub(crate) is_new: bool,
}

/// The bits of an incarnation that are taken from the name of its lobby. The log does not store that name,
/// and a folder of another lobby would bring its group into this one.
const MARK: u64 = !0 << 40;

impl Lobby {
    /// Sets the timeouts for players.
    ///
    /// The timeouts do not adapt to the network. A node that stretched its ticks would hold a lock that the
    /// leader has passed on.
    pub(crate) fn set_timeouts(config: &mut Config) {
        config.election_timeout = Ticks::new(20);
        config.request_timeout = Ticks::new(100);
        config.lock_timeout = Ticks::new(120);
    }

    /// Returns the incarnation for new data.
    pub(crate) fn mark(self, random: u64) -> Incarnation {
        Incarnation::new(self.name & MARK | random & !MARK)
    }

    /// Whether the data was created in this lobby.
    pub(crate) fn owns(self, stored: &Stored) -> bool {
        let is_marked = |incarnation: Incarnation| (incarnation.get() ^ self.name) & MARK == 0;
        !self.is_new && stored.peer().is_some_and(|peer| is_marked(peer.incarnation))
    }

    pub(crate) fn invitation(self, addresses: Vec<String>, key: Option<LobbyKey>) -> Invitation {
        Invitation { lobby: self.name, addresses, key }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lobby_owns_the_data_whose_incarnation_begins_like_its_name() {
        let lobby = Lobby { name: 0x1234_5678_9abc_def0, is_new: false };
        let incarnation = lobby.mark(0xfedc_ba11_2233_4455);
        assert_eq!(incarnation.get(), 0x1234_5611_2233_4455);

        let config = Config::latest(1.into(), incarnation, hamok::embedding::Bootstrap::Found);
        let mut node = hamok::Node::new(config).expect("it is valid");
        let _ = node.step(hamok::embedding::Input::Tick(Ticks::new(1)));
        let stored = node.stored();
        assert!(lobby.owns(&stored));
        assert!(!Lobby { is_new: true, ..lobby }.owns(&stored));
        assert!(!Lobby { name: 0x1234_5778_9abc_def0, ..lobby }.owns(&stored));
    }

    #[test]
    fn errors_explain_themselves() {
        for (text, expected) in [
            (InvitationError::NoInvitation.to_string(), "starts with `hamok:`"),
            (InvitationError::InvalidAddress { position: 2 }.to_string(), "address 3 of"),
            (RecoverError::NoLobby.to_string(), "use `hamok recover`"),
            (RecoverError::HasMajority.to_string(), "needs no recovery"),
        ] {
            assert!(text.contains(expected), "{text}");
        }
    }
}
