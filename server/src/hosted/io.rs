//! What passes between a [`Server`](crate::Server) and its adapter, and what that is for the machine.

use bytes::Bytes;
use hamok::clients::{GatewayInput, GatewayOutput};
use hamok::events::Event;
use hamok::operating::Problem;
use hamok::stores::{RemoteCall, RemoteCallId, RemoteResult};

use super::handle::Handle;
use crate::disk::{DiskJob, Done};
use crate::error::Error;
use crate::machine::io::{Access, Cause, Command, Connection, Level, Lookup};
use crate::machine::members::MemberReport;
use crate::machine::{self, Trace};

/// What has happened outside of a server. Inputs for connections that it has closed are ignored.
#[derive(Debug)]
#[non_exhaustive]
pub enum Input {
    /// The result of [`Output::Resolve`]: the targets in the order in which to try them.
    Resolved(Lookup, Result<Vec<String>, Cause>),
    /// Another process has opened a connection. The text names its origin in log lines. The server closes
    /// the connection unless it is [`Opened`](Input::Opened) soon.
    Accepted(Connection, String),
    /// A connection that was accepted or [requested](Output::Connect) can carry bytes. With TLS, this
    /// follows its handshake.
    Opened(Connection, Access),
    /// The next bytes of a connection. Pass at most 256 KiB for each connection and step.
    Received(Connection, Bytes),
    /// The system has taken this number of further bytes from [`Output::Send`]. It can wait for the next
    /// step, unless the connection was full before.
    Sent(Connection, usize),
    /// A connection has ended, or could not be opened. The adapter forgets it.
    Closed(Connection, Cause),
    /// The result of [`Output::Disk`].
    Disk(Done),
    /// The result of [`Output::Remote`].
    Remote(RemoteCallId, RemoteResult),
    /// The machine may have slept for a time that the clock does not include. Pass it before other inputs.
    Slept,
    /// A request of the program.
    Command(Command),
    /// An input for the gateway of a server that [serves clients](crate::Settings::clients).
    Client(GatewayInput),
    /// The digest of the tokens of clients, which the members compare. Only for `hamok serve`.
    #[doc(hidden)]
    TokenDigest(u32),
}

/// What the adapter must do for a server, or may show. Ignore the variants that a later version adds.
#[derive(Debug)]
#[non_exhaustive]
pub enum Output {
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
    /// An operator has connected, and has sent this request. The server forgets the connection, so the
    /// adapter serves or closes it.
    Operator(Connection, Bytes),
    /// Pass this job to `os::Disk`, or to a [`Folder`](crate::disk::Folder).
    Disk(DiskJob),
    /// Perform a call on the external store, and pass [`Input::Remote`].
    Remote(RemoteCall),
    /// An event of the node. The streams of the application have received it.
    Event(Event),
    /// A line for the log.
    Notice(Level, String),
    /// A line for the log about a [problem](crate::health). It is repeated about once a minute, or more often.
    Problem(Level, Problem),
    /// A message was dropped, because its receiver is slow. The node repeats what is needed.
    MessageDropped,
    /// The result of [`Command::Survey`].
    Surveyed(Vec<MemberReport>),
    /// The node runs. The server stops when the application has dropped all clones of the handle. After a
    /// [recovery](Handle::recover), it is emitted again with the new node.
    Started(Handle),
    /// The server has closed its connections and its folder, or could not start. Stop listening.
    Stopped(Result<(), Error>),
    /// An output of the gateway of a server that [serves clients](crate::Settings::clients).
    Client(GatewayOutput),
    /// What the node has done. Only for the simulator.
    #[doc(hidden)]
    Trace(Box<Trace>),
}

impl From<Input> for machine::Input {
    fn from(input: Input) -> Self {
        match input {
            Input::Resolved(lookup, targets) => Self::Resolved(lookup, targets),
            Input::Accepted(connection, origin) => Self::Accepted(connection, origin),
            Input::Opened(connection, access) => Self::Opened(connection, access),
            Input::Received(connection, bytes) => Self::Received(connection, bytes),
            Input::Sent(connection, count) => Self::Sent(connection, count),
            Input::Closed(connection, cause) => Self::Closed(connection, cause),
            Input::Disk(done) => Self::Disk(done),
            Input::Remote(id, result) => Self::Remote(id, result),
            Input::Slept => Self::Slept,
            Input::Command(command) => Self::Command(command),
            Input::Client(input) => Self::Client(input),
            Input::TokenDigest(digest) => Self::TokenDigest(digest),
        }
    }
}

/// Returns an output of the machine as the adapter gets it, unless it only concerns the application layer.
pub(super) fn for_adapter(output: machine::Output) -> Option<Output> {
    let output = match output {
        machine::Output::Resolve(lookup, address) => Output::Resolve(lookup, address),
        machine::Output::Connect { connection, address, target } => {
            Output::Connect { connection, address, target }
        }
        machine::Output::Send(connection, bytes) => Output::Send(connection, bytes),
        machine::Output::Close(connection) => Output::Close(connection),
        machine::Output::Operator(connection, request) => Output::Operator(connection, request),
        machine::Output::Disk(job) => Output::Disk(job),
        machine::Output::Remote(call) => Output::Remote(call),
        machine::Output::Client(output) => Output::Client(output),
        machine::Output::Event(event) => Output::Event(event),
        machine::Output::Notice(level, text) => Output::Notice(level, text),
        machine::Output::Problem(level, problem) => Output::Problem(level, problem),
        machine::Output::MessageDropped => Output::MessageDropped,
        machine::Output::Surveyed(members) => Output::Surveyed(members),
        machine::Output::Stopped(result) => Output::Stopped(result),
        machine::Output::Trace(trace) => Output::Trace(trace),
        machine::Output::Started
        | machine::Output::Reply(_)
        | machine::Output::Rejected(..)
        | machine::Output::LobbyReply(..)
        | machine::Output::Recovering
        | machine::Output::RecoveryRefused(_)
        | machine::Output::Stopping => return None,
    };
    Some(output)
}
