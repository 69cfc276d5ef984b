//! Connections, lookups and the time, as the state machines of the network use them.
//!
//! Inputs are only stored here. Each step then polls all state machines. Each takes what has arrived for
//! it, and names its deadlines with [`Io::is_due`]. So no timer is ever set or cancelled. A state machine
//! closes a connection by dropping its [`Socket`].

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::{Buf, BufMut, BytesMut};
use hamok::MAX_ENVELOPE_BYTES;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use crate::machine::io::{Access, Cause, Connection, Level, Lookup, Output};
use crate::machine::trace::Trace;

/// What the state machines have received, and what they emit.
pub(crate) struct Io {
    /// The time for which this process has run. It does not include pauses, since a process that was
    /// paused must not conclude that another one has ended.
    pub(crate) now: Duration,
    /// The time that the adapter has passed to this step. It includes pauses.
    pub(crate) clock: Duration,
    /// The earliest deadline that was named in this step.
    alarm: Duration,
    /// The time from the last step until the next one. `None` before the first step.
    wait: Option<Duration>,
    pub(crate) outputs: Vec<Output>,
    /// Whether the outputs include [traces](Trace).
    pub(crate) is_traced: bool,
    random: ChaCha8Rng,
    last_id: u64,
    sockets: BTreeMap<Connection, State>,
    lookups: BTreeMap<Lookup, (Weak<()>, Option<Targets>)>,
    /// The memory for the bytes of outputs.
    buffer: BytesMut,
}

/// A connection. It is closed at the end of the step in which its last clone is dropped.
#[derive(Clone, Debug)]
pub(crate) struct Socket {
    id: Connection,
    _owner: Arc<()>,
}

/// A lookup. Its result is ignored once this is dropped.
#[derive(Debug)]
pub(crate) struct Query {
    id: Lookup,
    _owner: Arc<()>,
}

type Targets = Result<Vec<String>, Cause>;

#[derive(Default)]
struct State {
    owner: Weak<()>,
    /// `None` until the connection is open.
    access: Option<Access>,
    /// The bytes that were received and not used yet.
    input: BytesMut,
    unsent: usize,
    /// When the system last took bytes, or had none to take.
    sent_at: Duration,
    has_envelopes: bool,
    /// Set once the adapter does not have the connection.
    failure: Option<Cause>,
}

/// A connection fails if the other side accepts no bytes for twice this time.
pub(super) const MAX_STALL: Duration = Duration::from_secs(5);
/// A connection is closed if it delivers nothing for this time. It exceeds the time after which the
/// sender closes an unused one.
pub(super) const MAX_SILENCE: Duration = Duration::from_secs(180);
/// The most bytes of a frame of the handshake. Strangers cannot make a server reserve more memory.
const MAX_HANDSHAKE_BYTES: usize = 64 << 10;
/// The memory of an empty buffer that is kept for the next frames.
const KEPT_BYTES: usize = 256 << 10;
/// The longest time between two steps while there is a connection, and the longest delay of a step that
/// counts. So a pause of any length counts as at most twice this time.
pub(crate) const SLICE: Duration = Duration::from_millis(100);

impl Io {
    pub(crate) fn new(random: [u8; 32]) -> Self {
        Self {
            now: Duration::ZERO,
            clock: Duration::ZERO,
            alarm: Duration::MAX,
            wait: None,
            outputs: Vec::new(),
            is_traced: false,
            random: ChaCha8Rng::from_seed(random),
            last_id: 0,
            sockets: BTreeMap::new(),
            lookups: BTreeMap::new(),
            buffer: BytesMut::new(),
        }
    }

    /// Begins a step at this time of the adapter. A time before that of the last step counts as that time.
    pub(crate) fn begin_step(&mut self, clock: Duration) {
        if let Some(wait) = self.wait {
            self.now += clock.saturating_sub(self.clock).min(wait.saturating_add(SLICE));
        }
        self.clock = self.clock.max(clock);
        self.alarm = Duration::MAX;
        self.wait.get_or_insert_default();
    }

    /// Closes the connections that were dropped or have failed. Returns the time until the next step,
    /// which is at most `limit`.
    pub(crate) fn end_step(&mut self, limit: Duration) -> Duration {
        self.lookups.retain(|_, (owner, _)| owner.strong_count() > 0);
        self.sockets.retain(|id, state| {
            let is_owned = state.owner.strong_count() > 0;
            let is_stalled = state.unsent > 0 && self.now - state.sent_at > 2 * MAX_STALL;
            let is_flooded = !state.has_envelopes && state.input.len() > 4 + MAX_HANDSHAKE_BYTES;
            if state.failure.is_none() && (!is_owned || is_stalled || is_flooded) {
                state.failure = Some(timed_out());
                self.outputs.push(Output::Close(*id));
            }
            is_owned
        });
        let is_idle = self.sockets.is_empty() && self.lookups.is_empty();
        let wait = self.alarm.saturating_sub(self.now).min(limit);
        let wait = if is_idle { wait } else { wait.min(SLICE) };
        self.wait = Some(wait);
        wait
    }

    /// Returns whether a deadline has passed. Otherwise there is a step when it does.
    pub(crate) fn is_due(&mut self, deadline: Duration) -> bool {
        if deadline > self.now {
            self.alarm = self.alarm.min(deadline);
        }
        deadline <= self.now
    }

    /// Requests another step at once, because a state machine that was already polled may have work.
    pub(crate) fn step_again(&mut self) {
        self.alarm = Duration::ZERO;
    }

    pub(crate) fn random(&mut self) -> u64 {
        self.random.next_u64()
    }

    pub(crate) fn log(&mut self, level: Level, text: String) {
        self.outputs.push(Output::Notice(level, text));
    }

    pub(crate) fn trace(&mut self, trace: impl FnOnce() -> Trace) {
        if self.is_traced {
            self.outputs.push(Output::Trace(Box::new(trace())));
        }
    }

    pub(super) fn resolve(&mut self, address: &str, is_for_seed: bool) -> Query {
        let (id, owner) = (Lookup(self.next_id() | u64::from(is_for_seed)), Arc::new(()));
        self.lookups.insert(id, (Arc::downgrade(&owner), None));
        self.outputs.push(Output::Resolve(id, address.to_owned()));
        Query { id, _owner: owner }
    }

    pub(crate) fn on_resolved(&mut self, id: Lookup, targets: Targets) {
        self.lookups.entry(id).and_modify(|(_, result)| *result = Some(targets));
    }

    pub(super) fn take_targets(&mut self, query: &Query) -> Option<Targets> {
        self.lookups.get_mut(&query.id)?.1.take()
    }

    pub(super) fn connect(&mut self, address: &str, target: &str) -> Socket {
        let connection = Connection(self.next_id());
        let (address, target) = (address.to_owned(), target.to_owned());
        self.outputs.push(Output::Connect { connection, address, target });
        self.adopt(connection)
    }

    pub(super) fn adopt(&mut self, id: Connection) -> Socket {
        let owner = Arc::new(());
        self.sockets.insert(id, State { owner: Arc::downgrade(&owner), ..State::default() });
        Socket { id, _owner: owner }
    }

    /// Leaves a connection to the adapter.
    pub(super) fn release(&mut self, socket: &Socket) -> Connection {
        self.state(socket).failure = Some(timed_out());
        socket.id
    }

    pub(crate) fn on_opened(&mut self, id: Connection, access: Access) {
        self.sockets.entry(id).and_modify(|state| state.access = Some(access));
    }

    pub(crate) fn on_received(&mut self, id: Connection, bytes: &[u8]) {
        if let Some(state) = self.sockets.get_mut(&id).filter(|state| state.failure.is_none()) {
            state.input.extend_from_slice(bytes);
        }
    }

    pub(crate) fn on_sent(&mut self, id: Connection, count: usize) {
        if let Some(state) = self.sockets.get_mut(&id).filter(|_| count > 0) {
            (state.unsent, state.sent_at) = (state.unsent.saturating_sub(count), self.now);
        }
    }

    pub(crate) fn on_closed(&mut self, id: Connection, cause: Cause) {
        self.sockets.entry(id).and_modify(|state| _ = state.failure.get_or_insert(cause));
    }

    /// Returns the access of the other side, once the connection is open.
    pub(super) fn access(&mut self, socket: &Socket) -> Option<Access> {
        self.state(socket).access
    }

    /// Fails if the connection has ended. Its input may still contain frames.
    pub(super) fn check(&mut self, socket: &Socket) -> Result<(), Cause> {
        self.state(socket).failure.clone().map_or(Ok(()), Err)
    }

    pub(super) fn input(&mut self, socket: &Socket) -> &mut BytesMut {
        &mut self.state(socket).input
    }

    pub(super) fn unsent(&self, socket: &Socket) -> usize {
        self.sockets.get(&socket.id).map_or(0, |state| state.unsent)
    }

    /// Allows frames that are large enough for envelopes.
    pub(super) fn allow_envelopes(&mut self, socket: &Socket) {
        self.state(socket).has_envelopes = true;
    }

    /// Returns the next frame that consists of a length of four bytes, and as many bytes.
    pub(super) fn take_frame(&mut self, socket: &Socket) -> Result<Option<BytesMut>, TooLong> {
        let State { input, has_envelopes, .. } = self.state(socket);
        let Some(length) = input.first_chunk().copied().map(u32::from_be_bytes) else {
            release_memory(input);
            return Ok(None);
        };
        let limit = if *has_envelopes { MAX_ENVELOPE_BYTES } else { MAX_HANDSHAKE_BYTES as u64 };
        if u64::from(length) > limit {
            return Err(TooLong);
        }
        Ok((input.len() - 4 >= length as usize).then(|| {
            input.advance(4);
            input.split_to(length as usize)
        }))
    }

    /// Sends the bytes that `write` appends.
    pub(super) fn send(&mut self, socket: &Socket, write: impl FnOnce(&mut BytesMut)) {
        write(&mut self.buffer);
        let (bytes, now) = (self.buffer.split().freeze(), self.now);
        if bytes.len() > KEPT_BYTES {
            self.buffer = BytesMut::new();
        }
        let state = self.state(socket);
        if state.failure.is_none() && !bytes.is_empty() {
            if state.unsent == 0 {
                state.sent_at = now;
            }
            state.unsent += bytes.len();
            self.outputs.push(Output::Send(socket.id, bytes));
        }
    }

    fn state(&mut self, socket: &Socket) -> &mut State {
        self.sockets.get_mut(&socket.id).expect("a connection remains while it is owned")
    }

    /// Returns an even number, since accepted connections have the odd ones.
    fn next_id(&mut self) -> u64 {
        self.last_id += 2;
        self.last_id
    }
}

/// The length of a frame exceeds the limit.
#[derive(Debug)]
pub(super) struct TooLong;

/// Appends a frame for [`Io::take_frame`].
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

    #[test]
    fn frames_arrive_in_parts_and_only_those_of_a_handshake_are_small() {
        let sizes = [MAX_HANDSHAKE_BYTES, KEPT_BYTES].into_iter().flat_map(|it| it - 5..it + 2);
        for (size, has_envelopes) in sizes.flat_map(|size| [(size, false), (size, true)]) {
            let (mut io, mut bytes) = (Io::new([0; 32]), BytesMut::new());
            let socket = io.adopt(Connection(1));
            io.state(&socket).has_envelopes = has_envelopes;
            write_frame(&vec![7; size], &mut bytes);
            let is_allowed = has_envelopes || size <= MAX_HANDSHAKE_BYTES;
            for _ in 0..2 {
                io.on_received(Connection(1), &bytes[..size + 3]);
                assert_eq!(io.take_frame(&socket).ok(), is_allowed.then_some(None), "{size}");
                io.on_received(Connection(1), &[7]);
                io.end_step(SLICE);
                assert_eq!(io.check(&socket).is_ok(), is_allowed, "{size}");
                let frame = io.take_frame(&socket).ok().flatten();
                assert!(frame.as_deref() == is_allowed.then_some(&bytes[4..]), "{size}");
            }
        }
    }
}
