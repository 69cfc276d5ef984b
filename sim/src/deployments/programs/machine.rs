//! The names of an application's machines.

use std::fmt;

/// A machine of an [`Application`](crate::Application). It runs one process at a time.
///
/// Servers and clients are each numbered from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Machine {
    /// A member of the group. In a lobby, server 0 is the host.
    Server(usize),
    /// A [client](crate::Application::clients).
    Client(usize),
}

impl Machine {
    /// Returns its number among the servers, or among the clients.
    #[must_use]
    pub const fn number(self) -> usize {
        match self {
            Self::Server(number) | Self::Client(number) => number,
        }
    }

    pub(super) const fn is_server(self) -> bool {
        matches!(self, Self::Server(_))
    }

    /// Identifies it in random decisions.
    pub(super) const fn key(self) -> u64 {
        match self {
            Self::Server(number) => 2 * number as u64,
            Self::Client(number) => 2 * number as u64 + 1,
        }
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server(number) => write!(f, "server {number}"),
            Self::Client(number) => write!(f, "client {number}"),
        }
    }
}
