//! Why a call on a lobby has failed.

use std::fmt;

use hamok::Failure;

/// Why a lobby was not changed or ended.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LobbyError {
    /// The server was started without `host` or `join`.
    NoLobby,
    /// The call has failed, for example because the lobby has no majority.
    ///
    /// The lobby stores its limit, its closing, its end and the settings of its host in a
    /// [reserved map](hamok::manual::guarantees#limits). So these calls fail like any write while the state is at its limit.
    Failed(Failure),
}

impl fmt::Display for LobbyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoLobby => {
                f.write_str("the server is in no lobby; start it with `host` or `join`")
            }
            Self::Failed(failure) => failure.fmt(f),
        }
    }
}

impl std::error::Error for LobbyError {}

/// Why a lobby was not recovered. Returned by [`Handle::recover`](crate::Handle::recover).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RecoverError {
    /// The server was started without `host` or `join`.
    NoLobby,
    /// The lobby has a leader, or a majority of its voters replies.
    ///
    /// One voter may reply and still be unable to help: its log is longer than the caller's, and contains further voters
    /// that are missing. Once that voter has reported `MajorityLost` for a lock timeout, its reply no longer counts.
    HasMajority,
    /// The server has no data of the lobby. It joins by itself once another player has recovered it.
    NoData,
    /// The server has stopped, or an earlier recovery has ended this handle.
    Stopped,
    /// The player has no vote, reaches no other player, and cannot be reached by them. Wait for the host, or quit.
    Unreachable,
    /// [`switch_group`](crate::Handle::switch_group) has found no other group with a leader.
    NoOtherGroup,
}

impl fmt::Display for RecoverError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoLobby => "only a lobby can be recovered while it runs; use `hamok recover`",
            Self::HasMajority => "the lobby has a majority, so it needs no recovery",
            Self::NoData => {
                "this player has no data, and joins once another has recovered the lobby"
            }
            Self::Stopped => "the node has stopped",
            Self::NoOtherGroup => "no other group of this lobby responds",
            Self::Unreachable => {
                "no player can connect to this one; wait for the host, or call `quit`"
            }
        })
    }
}

impl std::error::Error for RecoverError {}
