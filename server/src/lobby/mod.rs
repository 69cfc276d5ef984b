//! Lobbies: groups that one player founds under a random name, and that others join with an invitation.
//!
//! `machine/lobby.rs` decides which group a player joins, and who recovers a lobby.

mod error;
mod invitation;

use hamok::{Config, Incarnation, Stored, Ticks};

pub use self::error::RecoverError;
pub use self::invitation::{Invitation, InvitationError};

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

    pub(crate) fn invitation(self, address: &str) -> Invitation {
        Invitation { lobby: self.name, addresses: vec![address.to_owned()] }
    }
}
