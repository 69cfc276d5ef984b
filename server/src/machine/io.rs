//! What passes between a [`Machine`](super::Machine) and its adapter.

use std::{fmt, io};

use bytes::Bytes;
use hamok::clients::{GatewayInput, GatewayOutput};
use hamok::embedding::{Reply, Request, RequestId};
use hamok::events::Event;
use hamok::operating::Problem;
use hamok::stores::{RemoteCall, RemoteCallId, RemoteResult};

use super::measurements::{Certificate, DiskSpace};
use super::members::MemberReport;
use super::trace::Trace;
use crate::disk::{DiskJob, Done};
use crate::error::Error;
use crate::lobby::{LobbyError, MatchId, RecoverError};

/// What has happened outside of a machine. Inputs for connections that it has closed are ignored.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Input {
    /// Only time has passed.
    Wakeup,
    /// A request for the node, from [`Call::into_parts`](hamok::Call::into_parts). Its id must be below 2⁶³, and
    /// differ from those of pending requests. The result is a [`Reply`](Output::Reply), or
    /// [`Rejected`](Output::Rejected).
    Request(RequestId, Request),
    /// The result of [`Output::Resolve`]: the targets in the order in which to try them.
    Resolved(Lookup, Result<Vec<String>, Cause>),
    /// Another process has opened a connection. The text names its origin in log lines. The machine closes
    /// the connection unless it is [`Opened`](Input::Opened) soon.
    Accepted(Connection, String),
    /// A connection that was accepted or [requested](Output::Connect) can carry bytes.
    Opened(Connection, Access),
    /// The next bytes of a connection. Pass at most 256 KiB for each connection and step.
    Received(Connection, Bytes),
    /// The system has taken this number of further bytes from [`Output::Send`].
    Sent(Connection, usize),
    /// A connection has ended, or could not be opened. The adapter forgets it.
    Closed(Connection, Cause),
    /// The result of [`Output::Disk`].
    Disk(Done),
    /// The result of [`Output::Remote`].
    Remote(RemoteCallId, RemoteResult),
    /// An input for the gateway of a server that [serves clients](crate::Settings::clients).
    Client(GatewayInput),
    /// The computer may have slept for a time that the clock does not include. Pass it before other inputs.
    Slept,
    /// The space for the data folder. Pass it about once a second, so that a full disk is reported.
    DiskSpace(DiskSpace),
    /// The certificates of the transport, so that their expiry is reported. Pass them after each renewal.
    Certificates(Vec<Certificate>),
    /// Surveys the members, or stops the server.
    Command(Command),
    /// Stops a server whose request [`leave`](hamok::operating::leave) has succeeded. The server first hands over its
    /// leadership and sends its last messages, for at most a second. It then renames its log to `log.left`, so
    /// that its next start is that of a new member. Any other server keeps its log, and stops with [`Error::NotLeft`].
    StopAfterLeaving,
    /// Continues a [lobby](hamok::manual::lobbies#after-a-lost-majority) that has lost its majority, with the
    /// risks that [`Handle::recover`](crate::Handle::recover) names. The result is
    /// [`Recovering`](Output::Recovering) or [`RecoveryRefused`](Output::RecoveryRefused).
    Recover,
    /// Withdraws [`Recover`](Input::Recover), [`SwitchGroup`](Input::SwitchGroup) or
    /// [`ContinueMatch`](Input::ContinueMatch), unless it has had its result.
    CancelRecovery,
    /// An input that reaches the node without a connection. Only for the relay of the npm package.
    #[doc(hidden)]
    Node(hamok::embedding::Input),
    /// A call on the lobby. The result is a [`LobbyReply`](Output::LobbyReply) with this id, after at most a
    /// [request timeout](hamok::Config::request_timeout). Like a request, it gets none if its node ends.
    Lobby(RequestId, LobbyCall),
    /// The digest of the tokens of clients, which the members compare. Only for `hamok serve`.
    #[doc(hidden)]
    TokenDigest(u32),
    /// Joins the other group of a split lobby, as [`Handle::switch_group`](crate::Handle::switch_group) does. It has the
    /// results of [`Recover`](Input::Recover).
    SwitchGroup,
    /// Continues a match as a new group, as [`Handle::continue_match`](crate::Handle::continue_match) does. It has the
    /// results of [`Recover`](Input::Recover).
    ContinueMatch(MatchId),
}

/// What a player asks of its [lobby](hamok::manual::lobbies).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum LobbyCall {
    /// Waits until this player can leave. Make this call before you release what the process owns.
    PrepareLeave,
    /// Leaves the lobby, or ends it as its last player. If that succeeds, the server stops by itself.
    Leave,
    /// Ends the lobby for all players. Their servers stop by themselves.
    End,
    /// Sets or removes the limit of the seats.
    SetMaxPlayers(Option<usize>),
    /// Closes the lobby to new players, or opens it.
    SetClosed(bool),
    /// Removes a kept match from the data folder.
    DiscardMatch(MatchId),
}

/// What the adapter must do for a machine, or may show. Ignore the variants that a later version adds.
#[derive(Debug)]
#[non_exhaustive]
pub enum Output {
    /// The node runs, and accepts requests.
    Started,
    /// The reply to a [request](Input::Request). The ticket of the call decodes it.
    Reply(Reply),
    /// A [request](Input::Request) has not reached the node, and has no effect.
    Rejected(RequestId, Rejection),
    /// An event of the node.
    Event(Event),
    /// Look up an address, and pass [`Input::Resolved`]. A transport without names returns the address.
    Resolve(Lookup, String),
    /// Open an ordered stream of bytes, and pass [`Input::Opened`] or [`Input::Closed`].
    Connect {
        /// The id of the new connection.
        connection: Connection,
        /// The address that was looked up. A certificate must be valid for it.
        address: String,
        /// The result of the lookup to which to connect.
        target: String,
    },
    /// Write these bytes after the earlier ones, and pass [`Input::Sent`].
    Send(Connection, Bytes),
    /// Write what the system takes without waiting. Then close the connection, or stop opening it.
    Close(Connection),
    /// An operator has connected, and has sent this request. The adapter serves or closes the connection.
    Operator(Connection, Bytes),
    /// Pass this job to `os::Disk`, or to a [`Folder`](crate::disk::Folder).
    Disk(DiskJob),
    /// Perform a call on the external store, and pass [`Input::Remote`].
    Remote(RemoteCall),
    /// An output of the gateway of a server that [serves clients](crate::Settings::clients).
    Client(GatewayOutput),
    /// A line for the log.
    Notice(Level, String),
    /// A line for the log about a [problem](crate::health). It is repeated about once a minute, or more often.
    Problem(Level, Problem),
    /// A message was dropped, because its receiver is slow. The node repeats what is needed.
    MessageDropped,
    /// The result of [`Command::Survey`].
    Surveyed(Vec<MemberReport>),
    /// [`Input::Recover`] has ended the node. Its pending requests get no reply, and their outcome is unknown.
    /// [`Started`](Output::Started) announces the next node.
    Recovering,
    /// [`Input::Recover`] has changed nothing.
    RecoveryRefused(RecoverError),
    /// The server has begun to stop. Pending requests get no reply, and their outcome is unknown. Continue to
    /// pass the results of the disk.
    Stopping,
    /// The server has closed its connections and its folder, or could not start. Stop listening.
    Stopped(Result<(), Error>),
    /// What happens inside the machine. Only for the simulator.
    #[doc(hidden)]
    Trace(Box<Trace>),
    /// The result of [`Input::Lobby`].
    LobbyReply(RequestId, Result<(), LobbyError>),
}

/// Why a [request](Input::Request) has not reached the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Rejection {
    /// The node has not [started](Output::Started) yet, has ended, or ends in the same step.
    NotRunning,
    /// The ids from 2⁶³ on belong to the gateway for clients.
    ReservedId,
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotRunning => "the node does not run; make requests after `Output::Started`, and stop after their replies",
            Self::ReservedId => "the id of the request is reserved for clients; use ids below 2^63",
        })
    }
}

impl std::error::Error for Rejection {}

/// A request of the program that runs a server. The application uses its [`Handle`](crate::Handle) instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Command {
    /// Asks all members for their state. A running server replies with one [`Surveyed`](crate::Output::Surveyed) each.
    Survey,
    /// Stops the server at once. Its locks remain until their timeout, unlike after [`Handle::shutdown`](crate::Handle::shutdown).
    Stop,
    /// Stops the server after a [request timeout](hamok::Config::request_timeout), unless it has left by then.
    /// A player that has not reached its lobby stops at once.
    StopAfterTimeout,
    /// Does the same after two [election timeouts](hamok::Config::election_timeout). A player that tries to leave in
    /// that time ends its lobby if no other player can get a vote. It takes up to twice as long while the others
    /// need its vote. A player without a majority stops at once.
    StopSoon,
}

/// Identifies a connection of one server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Connection(pub(crate) u64);

impl Connection {
    /// Returns the id for an accepted connection. The adapter counts those, and never reuses a number.
    #[must_use]
    pub const fn accepted(number: u64) -> Self {
        Self(number << 1 | 1)
    }

    /// Returns the connection whose [number](Connection::get) this is.
    #[must_use]
    pub const fn new(number: u64) -> Self {
        Self(number)
    }

    /// Returns a number that no other connection of the server has. It is odd for accepted ones.
    #[must_use]
    pub const fn get(self) -> u64 {
        self.0
    }
}

/// Identifies the lookup of an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lookup(pub(crate) u64);

impl Lookup {
    /// Returns the lookup whose [number](Lookup::get) this is.
    #[must_use]
    pub const fn new(number: u64) -> Self {
        Self(number)
    }

    /// Returns a number that no other lookup of the server has.
    #[must_use]
    pub const fn get(self) -> u64 {
        self.0
    }

    /// Returns whether it searches for the servers at a seed. An adapter may use a registry for that.
    #[must_use]
    pub const fn is_for_seed(self) -> bool {
        self.0 & 1 == 1
    }
}

/// What the transport has found out about the other side of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Access {
    /// It may be a member. This is the access on a transport that authenticates nobody.
    Member,
    /// It has the certificate of an operator, so it must not act as a member.
    Operator,
}

/// Why a connection or a lookup has failed, with a text for the log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// The host replies that no process listens at the target. The process has certainly ended.
    Refused(String),
    /// The sides do not accept each other, for example because of their certificates.
    Incompatible(String),
    /// Any other failure, and the regular end of a connection.
    Unreachable(String),
}

impl From<io::Error> for Cause {
    fn from(error: io::Error) -> Self {
        let is_refused = error.kind() == io::ErrorKind::ConnectionRefused;
        if is_refused {
            Self::Refused(error.to_string())
        } else {
            Self::Unreachable(error.to_string())
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Refused(text) | Self::Incompatible(text) | Self::Unreachable(text)) = self;
        f.write_str(text)
    }
}

/// How important a line for the log is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// It only helps to find a fault.
    Debug,
    /// A healthy group causes it, too.
    Info,
    /// It may need attention.
    Warn,
    /// It needs attention.
    Error,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_show_the_origin_of_a_connection_and_the_purpose_of_a_lookup() {
        assert_eq!([0, 1, 6].map(|number| Connection::accepted(number).get()), [1, 3, 13]);
        assert_eq!([6, 7].map(|number| Lookup::new(number).is_for_seed()), [false, true]);
        assert_eq!(Lookup::new(6).get(), 6);
    }

    #[test]
    fn only_a_refused_connection_proves_that_a_process_has_ended() {
        let cause = |kind| Cause::from(io::Error::new(kind, "text"));
        assert_eq!(cause(io::ErrorKind::ConnectionRefused), Cause::Refused("text".into()));
        assert_eq!(cause(io::ErrorKind::ConnectionReset), Cause::Unreachable("text".into()));
        assert_eq!(cause(io::ErrorKind::TimedOut).to_string(), "text");
    }

    #[test]
    fn a_rejection_names_its_remedy() {
        assert!(Rejection::NotRunning.to_string().ends_with("and stop after their replies"));
        assert!(Rejection::ReservedId.to_string().ends_with("use ids below 2^63"));
    }
}
