//! Handles the frames of clients, and converts their calls to requests.

use alloc::sync::Arc;
use core::time::Duration;

use super::Gateway;
use super::access::Access;
use super::connection::{FollowCall, Stage, Turn};
use super::inbox::WaitingCall;
use super::work::{DECODED_ITEM_BYTES, STEP_WORK};
use crate::clients::ids::{CallId, ConnectionId, PingId};
use crate::clients::limits::{MAX_HELLO_BYTES, MAX_PENDING_CALLS};
use crate::collections::count_cbor_items;
use crate::commands::{MAX_STEPS, Operation};
use crate::interface::{CommandId, ExpectedTypes, NotExecuted, Outcome, Request, RequestKind};
use crate::protocol::{Call, Goodbye, Items, Method, ToGateway};
use crate::types::{Bytes, Identity, Index, Name, Shape, Ticks};

/// What the gateway adds to the commands of a client.
struct Caller<'a> {
    /// The owner of what the commands create.
    owner: Identity,
    /// The only limited user that can use the session or the lease that a call opens.
    limited_user: Option<&'a Bytes>,
    lease_time: Ticks,
}

impl Gateway {
    pub(super) fn on_received(&mut self, id: ConnectionId, frame: Bytes) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        match &connection.access {
            Access::Limited(rights) => {
                connection.inbox.frames += 1;
                self.arrivals.push(id, frame, &mut self.users.get(&rights.user).last_arrival);
            }
            Access::Unauthenticated | Access::Trusted => self.receive(id, &frame),
        }
    }

    /// Decodes the frames of limited clients. It only exceeds the budget of a step if too many frames wait.
    pub(super) fn decode_frames(&mut self) {
        let end = self.work.total() + STEP_WORK;
        while (self.work.total() < end || self.arrivals.is_full())
            && let Some((id, frame)) = self.arrivals.pop()
        {
            let Some(connection) = self.connections.get_mut(&id) else { continue };
            connection.inbox.frames -= 1;
            self.receive(id, &frame);
        }
    }

    fn receive(&mut self, id: ConnectionId, frame: &[u8]) {
        if let Err(reason) = self.on_frame(id, frame) {
            self.close(id, reason);
        }
    }

    fn on_frame(&mut self, id: ConnectionId, frame: &[u8]) -> Result<(), Goodbye> {
        let Some(connection) = self.connections.get_mut(&id) else { return Ok(()) };
        if connection.stage >= Stage::Welcomed {
            connection.heard_at = self.now;
        } else if frame.len() > MAX_HELLO_BYTES {
            return Err(Goodbye::Malformed);
        }
        if connection.has_expired(self.now) {
            return Err(Goodbye::Expired);
        }

        if frame.len() > connection.max_frame_bytes() {
            return Err(Goodbye::Malformed);
        }
        let access = connection.access.clone();
        let takes_pieces = connection.stage >= Stage::Welcomed && connection.link.is_extended();
        self.count_messages(&access, frame.len() as u64 / MESSAGE_BYTES)?;
        let memory = self.pay_for_decoding(&access, frame)?;

        // An acknowledgement is free, since the gateway has asked for it.
        let mut has_ack = false;
        let mut items = Items::new(frame);
        while let Some(message) = self.next_message(id, &mut items)? {
            if takes_pieces && let ToGateway::Ack(pieces) = message {
                has_ack = true;
                self.on_ack(id, pieces)?;
            } else if takes_pieces && let ToGateway::Piece(bytes, is_last) = &message {
                self.on_piece(id, bytes, *is_last)?;
            } else {
                self.count_messages(&access, weight(&message))?;
                self.on_message(id, message)?;
            }
        }
        self.count_backlog(id, memory);
        self.count_messages(&access, u64::from(!has_ack))
    }

    /// Returns the next message of a frame, unless a reply has closed the connection.
    fn next_message(
        &self,
        id: ConnectionId,
        items: &mut Items<'_>,
    ) -> Result<Option<ToGateway>, Goodbye> {
        if !self.connections.contains_key(&id) {
            return Ok(None);
        }
        items.message().map_err(|_| Goodbye::Malformed)
    }

    fn on_ack(&mut self, id: ConnectionId, pieces: u64) -> Result<(), Goodbye> {
        let sender = &mut self.connections.get_mut(&id).expect("it has sent this").link.sender;
        sender.on_ack(self.now, pieces)?;
        if sender.has_waiting() {
            self.due.push_back(id);
        }
        Ok(())
    }

    fn on_piece(&mut self, id: ConnectionId, bytes: &[u8], is_last: bool) -> Result<(), Goodbye> {
        let connection = self.connections.get_mut(&id).expect("it has sent the piece");
        let access = connection.access.clone();
        let max_bytes = connection.max_frame_bytes();
        if !connection.link.receiver.owes_ack() {
            self.due.push_back(id);
        }

        let complete = connection.link.receiver.on_piece(bytes, is_last, max_bytes)?;
        self.count_messages(&access, 1)?;
        let Some(frame) = complete else { return Ok(()) };

        let memory = self.pay_for_decoding(&access, &frame)?;
        let mut items = Items::new(&frame);
        while let Some(message) = self.next_message(id, &mut items)? {
            self.count_messages(&access, weight(&message))?;
            self.on_message(id, message)?;
        }
        self.count_backlog(id, memory);
        Ok(())
    }

    /// Counts a frame before it is decoded. Returns its memory after that, since one byte can become a whole key.
    fn pay_for_decoding(&mut self, access: &Access, frame: &[u8]) -> Result<u64, Goodbye> {
        self.work.bytes += frame.len() as u64;
        let items = if access.limited().is_some() { count_cbor_items(frame) } else { 0 };
        self.count_messages(access, items / MESSAGE_ITEMS)?;

        self.work.bytes += DECODED_ITEM_BYTES * items;
        Ok(frame.len() as u64 + DECODED_ITEM_BYTES * items)
    }

    /// Counts messages against the rate of a limited user.
    fn count_messages(&mut self, access: &Access, messages: u64) -> Result<(), Goodbye> {
        let Some(rights) = access.limited() else { return Ok(()) };
        self.users.get(&rights.user).receive(self.now, messages).map_err(Goodbye::Denied)
    }

    fn on_message(&mut self, id: ConnectionId, message: ToGateway) -> Result<(), Goodbye> {
        let connection = self.connections.get_mut(&id).expect("it has sent the message");
        match (connection.stage, message) {
            (Stage::Anonymous, ToGateway::Hello { versions, token }) => {
                self.on_hello(id, &versions, token)?;
            }
            (Stage::Welcomed, ToGateway::Resume { index, follows, lease, takes_parts }) => {
                connection.stage = Stage::Confirming;
                connection.resumes_at = index;
                connection.reloads = follows;
                connection.lease = lease;
                connection.holdings.takes_parts = takes_parts == Some(true);
                match connection.access {
                    Access::Trusted => self.replace_lease(id, None, lease),
                    // The lease of a limited client is checked with its first update.
                    Access::Unauthenticated | Access::Limited(_) => {}
                }
                self.calls.synchronize(id, None);
            }
            // Long contents may delay the first update, and the lease must outlast them.
            (Stage::Confirming | Stage::Resuming | Stage::Open, ToGateway::Ping(number)) => {
                connection.ping = Some(PingId(number));
                self.calls.on_ping(id, connection);
            }
            (Stage::Confirming | Stage::Resuming | Stage::Open, ToGateway::Renew(token))
                if connection.link.is_extended() =>
            {
                self.on_renew(id, token)?;
            }
            (Stage::Open, ToGateway::Call(call)) => self.on_call(id, call)?,
            _ => return Err(Goodbye::Malformed),
        }
        Ok(())
    }

    fn on_call(&mut self, id: ConnectionId, call: Call) -> Result<(), Goodbye> {
        self.status.calls += 1;

        let connection = self.connections.get(&id).expect("it has sent the call");
        match connection.access.clone() {
            Access::Unauthenticated => Err(Goodbye::Unauthorized),
            Access::Limited(rights) => {
                self.add_to_backlog(id, &rights.user, call);
                Ok(())
            }
            Access::Trusted => self.enqueue_call(id, call, self.now),
        }
    }

    /// Lets a permitted call wait for its turn.
    pub(super) fn enqueue_call(
        &mut self,
        id: ConnectionId,
        mut call: Call,
        arrived_at: Duration,
    ) -> Result<(), Goodbye> {
        let call_id = CallId(call.id);
        if let Some(outcome) = refuse_if_long(&call) {
            self.reply(id, call_id, outcome);
            return Ok(());
        }

        let lease_time = self.lease_ticks();
        let connection = self.connections.get_mut(&id).expect("it has sent the call");

        // A correct client stays far below these limits, unless its calls time out before they have their turn.
        let waiting = (connection.inbox.len() + connection.follow_calls.len()) as u64;
        if waiting > 4 * MAX_PENDING_CALLS || connection.inbox.bytes > MAX_INBOX_BYTES {
            return Err(Goodbye::Overloaded);
        }

        if let Some(Method::Follow { follow, kind, is_wanted }) = call.method.0 {
            connection.follow_calls.push(FollowCall { id: call_id, follow, kind, is_wanted });
            self.wake(id, Turn::AtOnce);
            return Ok(());
        }

        if let Some(method) = &mut call.method.0 {
            connection.add_user(method, self.max_entry_bytes);
        }

        let caller = Caller {
            owner: Identity::of_client(connection.lease.unwrap_or(Index::ZERO)),
            limited_user: connection.access.limited().map(|rights| &rights.user),
            lease_time,
        };
        let Some(request) = request_of(call, &caller, &mut self.shapes) else {
            self.reply(id, call_id, Outcome::NotExecuted(NotExecuted::NotForClients));
            return Ok(());
        };

        let call = WaitingCall { id: call_id, request, arrived_at };
        self.calls.enqueue(id, connection, call);
        Ok(())
    }
}

/// Returns as how many messages this one counts against the rate of a user.
fn weight(message: &ToGateway) -> u64 {
    if matches!(message, ToGateway::Ping(_)) { PING_MESSAGES } else { 1 }
}

/// A handle creates no transaction that would block the group for long, but another client may.
fn refuse_if_long(call: &Call) -> Option<Outcome> {
    let Some(Method::Transaction(transaction)) = &call.method.0 else { return None };
    let count = transaction.steps();
    if count <= MAX_STEPS {
        return None;
    }
    Some(Outcome::NotExecuted(NotExecuted::TooManyItems { count, limit: MAX_STEPS }))
}

/// Returns the request for the node, or `None` if the call is not valid.
fn request_of(
    call: Call,
    caller: &Caller<'_>,
    last_shapes: &mut Arc<[(Name, Shape)]>,
) -> Option<Request> {
    let Call { session, timeout, shapes, method, .. } = call;
    let in_session = |operation| command_in_session(operation, session, caller.owner);

    let mut request = match method.0? {
        Method::Command(name, command) => in_session(Operation::Collection { name, command })?,
        Method::Transaction(transaction) => in_session(Operation::Transaction(transaction))?,
        Method::Submit(payload) => in_session(Operation::Submit(payload))?,
        Method::Process(command) => in_session(Operation::Process { process: None, command })?,
        Method::OpenSession => in_session(Operation::OpenSession)?,
        Method::CloseOwnSession => in_session(Operation::CloseClientSession)?,
        Method::Read(query) => Request::read(query),
        Method::RemoteRead(read) => Request::new(RequestKind::RemoteRead(read)),
        Method::Publish(publish) => Request::new(RequestKind::Publish(publish)),
        Method::OpenOwnSession => {
            Request::command(Operation::OpenClientSession(caller.limited_user.cloned()))
        }
        Method::OpenOwnLease => {
            let user = caller.limited_user.cloned();
            Request::command(Operation::OpenClientLease(caller.lease_time.get(), user))
        }
        Method::Follow { .. } => return None,
    };
    request.timeout = timeout;

    if !shapes.is_empty() {
        if **last_shapes != *shapes {
            *last_shapes = shapes.into_vec().into();
        }
        request.types = ExpectedTypes::Stated(Arc::clone(last_shapes));
    }
    Some(request)
}

/// Returns the request for a command, or `None` if the call names no session.
///
/// A command runs in the session of the client. In that of the member, a copy from a former connection could
/// overwrite a later write.
fn command_in_session(
    mut operation: Operation,
    session: Option<CommandId>,
    owner: Identity,
) -> Option<Request> {
    operation.set_owner(owner);
    let kind = RequestKind::Command { operation, id: Some(session?), bound: None };
    Some(Request::new(kind).while_busy())
}

const MAX_INBOX_BYTES: u64 = 64 << 20;

/// What counts as a further message against the rate of a user: this many bytes or items of CBOR, and a ping as several.
const MESSAGE_BYTES: u64 = 1 << 10;
const MESSAGE_ITEMS: u64 = 128;
const PING_MESSAGES: u64 = 20;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clients::gateway::GatewaySettings;
    use crate::config::{Bootstrap, Config};
    use crate::protocol::Lenient;
    use crate::types::{Incarnation, List, NodeId};

    #[test]
    fn a_connection_that_skips_its_admission_cannot_call() {
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        let tick = Duration::from_millis(50);
        let mut gateway = Gateway::new(GatewaySettings::default(), &config, tick);
        let id = ConnectionId(1);
        gateway.on_opened(1);
        gateway.connections.get_mut(&id).unwrap().stage = Stage::Open;

        let method = Lenient(Some(Method::OpenOwnSession));
        let call = Call { id: 1, session: None, timeout: None, shapes: List::new(), method };

        assert_eq!(gateway.on_message(id, ToGateway::Call(call)), Err(Goodbye::Unauthorized));
        assert!(!gateway.calls.has_work());
    }
}
