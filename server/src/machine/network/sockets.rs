//! Connections and lookups, as the state machines of the network use them.
//!
//! Inputs are only stored here. Each step then polls all state machines, and each takes what has arrived for
//! it. A state machine closes a connection by dropping its [`Socket`].
//!
//! A socket may be a [tunnel](super::trunks). Its trunk then takes the place of the adapter.

use std::mem;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::{Buf, BufMut, BytesMut};
use hamok::embedding::MAX_ENVELOPE_BYTES;
use hamok::internal::SortedMap;

use crate::address::NO_ADDRESS;
use crate::machine::context::Context;
use crate::machine::io::{Access, Cause, Connection, Level, Lookup, Output};

/// The connections and the lookups of one endpoint.
#[derive(Default)]
pub(crate) struct Sockets {
    last_id: u64,
    connections: SortedMap<Connection, SocketState>,
    lookups: SortedMap<Lookup, QueryState>,
    /// The tunnels that have no trunk yet.
    pub(super) wanted_tunnels: Vec<WantedTunnel>,
}

pub(super) struct WantedTunnel {
    pub(super) socket: Socket,
    pub(super) process: u64,
}

/// What carries the bytes of a socket.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Carrier {
    #[default]
    Adapter,
    Trunk,
    /// A trunk to a third player.
    Relay,
}

/// A connection. It is closed at the end of the step in which its last clone is dropped.
#[derive(Clone, Debug)]
pub(crate) struct Socket {
    pub(super) id: Connection,
    owner: Arc<()>,
}

/// A lookup. Its result is ignored once this is dropped.
#[derive(Debug)]
pub(crate) struct Query {
    id: Lookup,
    _owner: Arc<()>,
}

/// What a lookup searches for. [`Lookup::is_for_seed`] reads it from the lowest bit of the id.
#[derive(Clone, Copy)]
pub(super) enum Sought {
    Server = 0,
    Seed = 1,
}

type Targets = Result<Vec<String>, Cause>;

#[derive(Default)]
struct SocketState {
    owner: Weak<()>,
    carrier: Carrier,
    /// `None` until the connection is open.
    access: Option<Access>,
    /// The bytes that were received and not used yet.
    input: BytesMut,
    /// The memory for the bytes of outputs. It is used again once the adapter has dropped them.
    output: BytesMut,
    /// The number of bytes that the adapter has, and the system has not taken.
    unsent: usize,
    /// When the system last took bytes, or had none to take.
    sent_at: Duration,
    has_envelopes: bool,
    /// Set once the adapter does not have the connection.
    failure: Option<Cause>,
}

struct QueryState {
    owner: Weak<()>,
    /// The result, from its arrival until it is taken.
    targets: Option<Targets>,
}

/// The length of a frame exceeds the limit.
#[derive(Debug)]
pub(super) struct TooLong;

/// A connection fails if the other side accepts no bytes for twice this time.
pub(super) const MAX_STALL: Duration = Duration::from_secs(5);
/// A connection is closed if it delivers nothing for this time. It exceeds the time after which the
/// sender closes an unused one.
pub(super) const MAX_SILENCE: Duration = Duration::from_secs(180);
/// The most bytes of a frame of the handshake. Strangers cannot make a server reserve more memory.
const MAX_HANDSHAKE_BYTES: usize = 64 << 10;
/// The memory of an empty buffer that is kept for the next frames.
const KEPT_BYTES: usize = 256 << 10;
/// The size of the length with which each frame begins.
pub(super) const LENGTH_BYTES: usize = 4;
/// The end of the address of a tunnel. The number of its process precedes it.
const TUNNEL_SUFFIX: &str = ".tunnel.invalid:0";

impl Sockets {
    /// Closes the connections that were dropped or have failed, and forgets the lookups that were dropped.
    pub(super) fn end_step(&mut self, context: &mut Context) {
        self.lookups.retain(|_, query| query.owner.strong_count() > 0);
        self.wanted_tunnels.clear();

        for (id, state) in self.connections.iter_mut() {
            let is_owned = state.is_owned();
            let is_stalled = state.unsent > 0 && context.now - state.sent_at > 2 * MAX_STALL;
            let is_flooded =
                !state.has_envelopes && state.input.len() > LENGTH_BYTES + MAX_HANDSHAKE_BYTES;
            if state.failure.is_none() && (!is_owned || is_stalled || is_flooded) {
                state.failure = Some(timed_out());
                if state.carrier == Carrier::Adapter {
                    context.outputs.push(Output::Close(*id));
                }
            }
        }
        self.connections.retain(|_, state| state.is_owned());

        debug_assert!(self.lookups.values().all(|query| query.owner.upgrade().is_some()));
        debug_assert!(self.connections.values().all(|state| state.owner.upgrade().is_some()));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.connections.is_empty() && self.lookups.is_empty()
    }

    pub(super) fn resolve(
        &mut self,
        context: &mut Context,
        address: &str,
        sought: Sought,
    ) -> Query {
        let id = Lookup(self.next_id() + sought as u64);
        let owner = Arc::new(());
        debug_assert!(!self.lookups.contains_key(&id), "each lookup has its own number");
        self.lookups.insert(id, QueryState { owner: Arc::downgrade(&owner), targets: None });

        if address == NO_ADDRESS {
            self.on_resolved(id, Err(Cause::Unreachable("it has no address".into())));
        } else if tunnel_end(address).is_some() {
            self.on_resolved(id, Ok(vec![address.to_owned()]));
        } else {
            context.outputs.push(Output::Resolve(id, address.to_owned()));
        }
        Query { id, _owner: owner }
    }

    pub(super) fn on_resolved(&mut self, id: Lookup, targets: Targets) {
        if let Some(query) = self.lookups.get_mut(&id) {
            query.targets = Some(targets);
        }
    }

    pub(super) fn take_targets(&mut self, query: &Query) -> Option<Targets> {
        self.lookups.get_mut(&query.id)?.targets.take()
    }

    pub(super) fn connect(&mut self, context: &mut Context, address: &str, target: &str) -> Socket {
        if let Some(process) = tunnel_end(address) {
            let socket = self.new_tunnel();
            self.wanted_tunnels.push(WantedTunnel { socket: socket.clone(), process });
            return socket;
        }

        let connection = self.next_connection();
        debug_assert!(connection.0.is_multiple_of(2), "accepted connections have the odd numbers");
        context.outputs.push(Output::Connect {
            connection,
            address: address.to_owned(),
            target: target.to_owned(),
        });
        self.adopt(connection)
    }

    /// Returns a socket whose bytes a trunk carries. It is open at once, since that trunk is.
    pub(super) fn new_tunnel(&mut self) -> Socket {
        let connection = self.next_connection();
        let socket = self.adopt(connection);

        let state = self.state(&socket);
        state.carrier = Carrier::Trunk;
        state.access = Some(Access::Member);
        socket
    }

    pub(super) fn set_relayed(&mut self, tunnel: &Socket) {
        self.state(tunnel).carrier = Carrier::Relay;
    }

    /// Whether this player has opened the socket through a third one.
    pub(super) fn is_relayed(&mut self, socket: &Socket) -> bool {
        self.state(socket).carrier == Carrier::Relay
    }

    /// Removes the bytes that were sent into a tunnel.
    pub(super) fn take_output(&mut self, tunnel: &Socket) -> BytesMut {
        mem::take(&mut self.state(tunnel).output)
    }

    /// Returns a connection that the adapter has accepted. If its number is in use, closes that number instead,
    /// since the bytes of two connections would mix.
    pub(super) fn accept(&mut self, context: &mut Context, id: Connection) -> Option<Socket> {
        let Some(state) = self.connections.get_mut(&id) else { return Some(self.adopt(id)) };

        state.failure.get_or_insert(Cause::Unreachable("its number was used again".into()));
        let text = format!("closed a connection, since the adapter has reused its number {}", id.0);
        context.log(Level::Warn, text);
        context.outputs.push(Output::Close(id));
        None
    }

    pub(super) fn adopt(&mut self, id: Connection) -> Socket {
        let owner = Arc::new(());
        let state = SocketState { owner: Arc::downgrade(&owner), ..SocketState::default() };
        self.connections.insert(id, state);
        Socket { id, owner }
    }

    /// Leaves a connection to the adapter. Returns `None` for a tunnel.
    pub(super) fn release(&mut self, socket: &Socket) -> Option<Connection> {
        let state = self.state(socket);
        state.failure = Some(timed_out());
        (state.carrier == Carrier::Adapter).then_some(socket.id)
    }

    pub(super) fn on_opened(&mut self, id: Connection, access: Access) {
        if let Some(state) = self.connections.get_mut(&id) {
            state.access = Some(access);
        }
    }

    pub(super) fn on_received(&mut self, id: Connection, bytes: &[u8]) {
        if let Some(state) = self.connections.get_mut(&id)
            && state.failure.is_none()
        {
            state.input.extend_from_slice(bytes);
        }
    }

    pub(super) fn on_sent(&mut self, id: Connection, count: usize, now: Duration) {
        if let Some(state) = self.connections.get_mut(&id)
            && count > 0
        {
            state.unsent = state.unsent.saturating_sub(count);
            state.sent_at = now;
        }
    }

    pub(super) fn on_closed(&mut self, id: Connection, cause: Cause) {
        if let Some(state) = self.connections.get_mut(&id) {
            state.failure.get_or_insert(cause);
        }
    }

    /// Returns the access of the other side, once the connection is open.
    pub(super) fn access(&mut self, socket: &Socket) -> Option<Access> {
        self.state(socket).access
    }

    /// Fails if the connection has ended. Its input may still contain frames.
    pub(super) fn check(&mut self, socket: &Socket) -> Result<(), Cause> {
        match &self.state(socket).failure {
            Some(cause) => Err(cause.clone()),
            None => Ok(()),
        }
    }

    pub(super) fn input(&mut self, socket: &Socket) -> &mut BytesMut {
        &mut self.state(socket).input
    }

    /// Allows frames that are large enough for envelopes.
    pub(super) fn allow_envelopes(&mut self, socket: &Socket) {
        self.state(socket).has_envelopes = true;
    }

    /// Returns the next frame that consists of a length of four bytes, and as many bytes.
    pub(super) fn take_frame(&mut self, socket: &Socket) -> Result<Option<BytesMut>, TooLong> {
        let SocketState { input, has_envelopes, .. } = self.state(socket);
        let Some(length) = input.first_chunk().copied().map(u32::from_be_bytes) else {
            release_memory(input);
            return Ok(None);
        };

        let limit = if *has_envelopes { MAX_ENVELOPE_BYTES } else { MAX_HANDSHAKE_BYTES as u64 };
        if u64::from(length) > limit {
            return Err(TooLong);
        }
        if input.len() - LENGTH_BYTES < length as usize {
            return Ok(None);
        }

        input.advance(LENGTH_BYTES);
        Ok(Some(input.split_to(length as usize)))
    }

    /// Sends the bytes that `write` appends.
    pub(super) fn send(
        &mut self,
        context: &mut Context,
        socket: &Socket,
        write: impl FnOnce(&mut BytesMut),
    ) {
        let state = self.state(socket);
        write(&mut state.output);
        if state.carrier != Carrier::Adapter {
            return;
        }

        let bytes = state.output.split().freeze();
        if bytes.len() > KEPT_BYTES {
            state.output = BytesMut::new();
        }

        if state.failure.is_some() || bytes.is_empty() {
            return;
        }
        if state.unsent == 0 {
            state.sent_at = context.now;
        }
        state.unsent += bytes.len();
        debug_assert!(state.unsent >= bytes.len(), "the system has not taken the new bytes");
        context.outputs.push(Output::Send(socket.id, bytes));
    }

    fn state(&mut self, socket: &Socket) -> &mut SocketState {
        self.connections.get_mut(&socket.id).expect("a connection remains while it is owned")
    }

    fn next_connection(&mut self) -> Connection {
        // An adapter may have given an even number to an accepted connection.
        let mut connection = Connection(self.next_id());
        while self.connections.contains_key(&connection) {
            connection = Connection(self.next_id());
        }
        connection
    }

    /// Returns an even number, since accepted connections have the odd ones.
    fn next_id(&mut self) -> u64 {
        self.last_id += 2;
        self.last_id
    }
}

impl Socket {
    /// Whether another clone exists.
    pub(super) fn is_shared(&self) -> bool {
        Arc::strong_count(&self.owner) > 1
    }
}

impl SocketState {
    fn is_owned(&self) -> bool {
        self.owner.strong_count() > 0
    }
}

/// Returns the address at which [`Sockets::connect`] opens a tunnel to a process.
pub(super) fn tunnel_to(process: u64) -> String {
    format!("{process:016x}{TUNNEL_SUFFIX}")
}

/// Returns the process to which the address of a tunnel leads.
fn tunnel_end(address: &str) -> Option<u64> {
    u64::from_str_radix(address.strip_suffix(TUNNEL_SUFFIX)?, 16).ok()
}

/// Appends a frame for [`Sockets::take_frame`].
pub(super) fn write_frame(content: &[u8], output: &mut BytesMut) {
    output.put_u32(u32::try_from(content.len()).unwrap_or(u32::MAX));
    output.put_slice(content);
}

/// Frees the memory that a burst took, once the buffer is empty.
pub(super) fn release_memory(buffer: &mut BytesMut) {
    if buffer.is_empty() && buffer.try_reclaim(KEPT_BYTES + 1) {
        *buffer = BytesMut::new();
    }
}

pub(super) fn timed_out() -> Cause {
    Cause::Unreachable("timed out".into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::ms;

    #[test]
    fn frames_arrive_in_parts_and_only_those_of_a_handshake_are_small() {
        for limit in [MAX_HANDSHAKE_BYTES, KEPT_BYTES] {
            for size in limit - 5..limit + 2 {
                receive_two_frames(size, false);
                receive_two_frames(size, true);
            }
        }
    }

    fn receive_two_frames(size: usize, has_envelopes: bool) {
        let mut sockets = Sockets::default();
        let socket = sockets.adopt(Connection(1));
        sockets.state(&socket).has_envelopes = has_envelopes;
        let mut bytes = BytesMut::new();
        write_frame(&vec![7; size], &mut bytes);
        let is_allowed = has_envelopes || size <= MAX_HANDSHAKE_BYTES;

        for _ in 0..2 {
            sockets.on_received(Connection(1), &bytes[..size + 3]);
            assert_eq!(sockets.take_frame(&socket).ok(), is_allowed.then_some(None), "{size}");

            sockets.on_received(Connection(1), &[7]);
            sockets.end_step(&mut Context::new([0; 32]));
            assert_eq!(sockets.check(&socket).is_ok(), is_allowed, "{size}");
            let frame = sockets.take_frame(&socket).ok().flatten();
            assert!(frame.as_deref() == is_allowed.then_some(&bytes[4..]), "{size}");
        }
    }

    #[test]
    fn a_connection_fails_if_the_system_takes_none_of_its_bytes_for_ten_seconds() {
        for (taken, now, is_open) in [
            (0, 11_000, true),
            (0, 11_001, false),
            (9, 13_000, true),
            (9, 13_001, false),
            (10, 99_000, true),
        ] {
            let context = &mut Context::new([0; 32]);
            let mut sockets = Sockets::default();
            let socket = sockets.adopt(Connection(1));
            for now in [1_000, 2_000] {
                context.now = ms(now);
                sockets.send(context, &socket, |output| output.resize(5, 0));
            }
            sockets.on_sent(Connection(1), taken, ms(3_000));
            assert_eq!(sockets.state(&socket).unsent, 10 - taken);

            context.now = ms(now);
            sockets.end_step(context);
            assert_eq!(sockets.check(&socket).is_ok(), is_open, "{taken} at {now}");

            context.outputs.clear();
            sockets.send(context, &socket, |_| {});
            sockets.send(context, &socket, |output| output.resize(5, 0));
            assert_eq!(context.outputs.len(), usize::from(is_open));
        }
    }

    #[test]
    fn a_lookup_and_a_connection_remain_until_they_are_dropped() {
        let context = &mut Context::new([0; 32]);
        let mut sockets = Sockets::default();
        for (sought, is_for_seed) in [(Sought::Seed, true), (Sought::Server, false)] {
            let query = sockets.resolve(context, "a", sought);
            sockets.end_step(context);
            assert_eq!(query.id.is_for_seed(), is_for_seed);
            assert!(!sockets.is_empty());
        }

        let socket = sockets.connect(context, "a", "a");
        sockets.end_step(context);
        assert!(!sockets.is_empty());

        drop(socket);
        sockets.end_step(context);
        assert!(sockets.is_empty());
        assert!(matches!(context.outputs[..], [.., Output::Connect { .. }, Output::Close(_)]));
    }

    #[test]
    fn only_a_large_empty_buffer_is_freed() {
        for (capacity, length, kept) in
            [(262_144, 0, 262_144), (262_145, 0, 0), (300_000, 1, 300_000)]
        {
            let mut buffer = BytesMut::with_capacity(capacity);
            buffer.resize(length, 0);
            release_memory(&mut buffer);
            assert_eq!(buffer.capacity(), kept);
        }
    }
}
