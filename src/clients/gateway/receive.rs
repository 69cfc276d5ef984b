//! Admits clients, and handles their frames.

use alloc::boxed::Box;
use core::time::Duration;

use super::connection::{Connection, FollowCall, Stage, Turn};
use super::{Gateway, GatewayOutput};
use crate::clients::limits::{MAX_HELLO_BYTES, MAX_PENDING_CALLS};
use crate::commands::{CLIENTS_FROM_VERSION, Operation};
use crate::interface::{ExpectedTypes, NotExecuted, Outcome, Request, RequestKind};
use crate::protocol::{Call, Goodbye, Items, Method, ToGateway, VERSION};
use crate::types::{Identity, Index};

impl Gateway {
    pub(super) fn on_opened(&mut self, now: Duration, id: u64) {
        self.remove(id);
        self.connections
            .insert(id, Box::new(Connection { heard_at: now, ..Connection::default() }));
        self.anonymous.insert((now, id));
        // If new connections had to wait instead, a few idle sockets would keep everybody out.
        let is_full = self.connections.len() > self.settings.max_clients;
        if let Some(&(_, oldest)) =
            self.anonymous.first().filter(|_| is_full || self.anonymous.len() > MAX_ANONYMOUS)
        {
            self.close(oldest, Goodbye::Overloaded);
        }
    }

    pub(super) fn receive(&mut self, now: Duration, id: u64, frame: &[u8]) -> Result<(), Goodbye> {
        let Some(connection) = self.connections.get_mut(&id) else { return Ok(()) };
        if connection.stage >= Stage::Welcomed {
            connection.heard_at = now;
        } else if frame.len() > MAX_HELLO_BYTES {
            return Err(Goodbye::Malformed);
        }
        let mut items = Items::new(frame);
        while let Some(message) = items.message().map_err(|_| Goodbye::Malformed)? {
            self.on_message(id, message)?;
        }
        Ok(())
    }

    fn on_message(&mut self, id: u64, message: ToGateway) -> Result<(), Goodbye> {
        let Some(connection) = self.connections.get_mut(&id) else { return Ok(()) };
        match (connection.stage, message) {
            (Stage::Anonymous, ToGateway::Hello { versions, token }) => {
                if !versions.contains(&VERSION) {
                    return Err(Goodbye::Incompatible);
                }
                connection.stage = Stage::Authenticating;
                self.anonymous.remove(&(connection.heard_at, id));
                self.tokens.0.push_back((id, token));
            }
            (Stage::Welcomed, ToGateway::Resume { index, follows, lease }) => {
                (connection.stage, connection.resumes_at) = (Stage::Confirming, index);
                (connection.reloads, connection.lease) = (follows, lease);
                self.replace_lease(id, None, lease);
                self.requests.synchronize(id, None);
            }
            // Long contents may delay the first update, and the lease must outlast them.
            (Stage::Confirming | Stage::Resuming | Stage::Open, ToGateway::Ping(number)) => {
                connection.ping = Some(number);
                self.requests.on_ping(id, connection);
            }
            (Stage::Open, ToGateway::Call(call)) => return self.on_call(id, call),
            _ => return Err(Goodbye::Malformed),
        }
        Ok(())
    }

    pub(super) fn check_tokens(&mut self) {
        while self.tokens.1 < MAX_CHECKS
            && let Some((id, token)) = self.tokens.0.pop_front()
        {
            if self.connections.contains_key(&id) {
                self.tokens.1 += 1;
                self.outputs.push(GatewayOutput::Authenticate(id, token));
            }
        }
    }

    pub(super) fn on_authenticated(&mut self, id: u64, is_admitted: bool) {
        self.tokens.1 = self.tokens.1.saturating_sub(1);
        let Some(connection) =
            self.connections.get_mut(&id).filter(|it| it.stage == Stage::Authenticating)
        else {
            return;
        };
        if is_admitted {
            connection.stage = Stage::Admitted;
            self.wake(id, Turn::AtOnce);
        } else {
            self.status.unauthorized += 1;
            self.close(id, Goodbye::Unauthorized);
        }
    }

    fn on_call(&mut self, id: u64, call: Call) -> Result<(), Goodbye> {
        self.status.calls += 1;
        let lease_time = self.lease_ticks().get();
        let connection = self.connections.get_mut(&id).expect("it has sent the call");
        // A correct client stays far below these limits, unless its calls time out before they have their turn.
        let (inbox, bytes) = &mut connection.inbox;
        if (inbox.len() + connection.follow_calls.len()) as u64 > 4 * MAX_PENDING_CALLS
            || *bytes > MAX_INBOX_BYTES
        {
            return Err(Goodbye::Overloaded);
        }
        if let Some(Method::Follow { follow, kind, is_wanted }) = call.method.0 {
            connection.follow_calls.push(FollowCall { id: call.id, follow, kind, is_wanted });
            self.wake(id, Turn::AtOnce);
            return Ok(());
        }
        let (number, has_session) = (call.id, call.session.is_some());
        match request_of(
            call,
            Identity::of_client(connection.lease.unwrap_or(Index::ZERO)),
            lease_time,
        ) {
            // In a session of the program, it would reach members that know no owners of this kind. The opening
            // of the client's own session is left to the node, which waits if the version may follow soon.
            Some(_) if has_session && self.version < CLIENTS_FROM_VERSION => {
                let (version, needed) = (self.version, CLIENTS_FROM_VERSION);
                self.reply(
                    id,
                    number,
                    Outcome::NotExecuted(NotExecuted::GroupTooOld { version, needed }),
                );
            }
            Some(request) => {
                *bytes += request.demand().bytes;
                inbox.push_back((number, request));
                if inbox.len() == 1 {
                    self.requests.take_turn(id);
                }
            }
            None => self.reply(id, number, Outcome::NotExecuted(NotExecuted::NotForClients)),
        }
        Ok(())
    }
}

/// Returns the request for the node, or `None` if the call is not valid.
///
/// A command runs in the session of the client. In that of the member, a copy from a former connection could
/// overwrite a later write.
fn request_of(call: Call, client: Identity, lease_time: u64) -> Option<Request> {
    let Call { session, timeout, shapes, method, .. } = call;
    let command = |mut operation: Operation| {
        operation.set_owner(client);
        Some(Request::new(RequestKind::Command { operation, id: Some(session?) }).while_busy())
    };
    let mut request = match method.0? {
        Method::Command(name, it) => command(Operation::Collection { name, command: it })?,
        Method::Transaction(transaction) => command(Operation::Transaction(transaction))?,
        Method::Submit(payload) => command(Operation::Submit(payload))?,
        Method::Process(it) => command(Operation::Process { process: None, command: it })?,
        Method::OpenSession => command(Operation::OpenSession)?,
        Method::Read(query) => Request::read(query),
        Method::RemoteRead(read) => Request::new(RequestKind::RemoteRead(read)),
        Method::Publish(publish) => Request::new(RequestKind::Publish(publish)),
        Method::OpenOwnSession => Request::command(Operation::OpenClientSession),
        Method::OpenOwnLease => Request::command(Operation::OpenClientLease(lease_time)),
        Method::Follow { .. } => return None,
    };
    request.timeout = timeout;
    if !shapes.is_empty() {
        request.types = ExpectedTypes::Stated(shapes.into_boxed_slice());
    }
    Some(request)
}

const MAX_ANONYMOUS: usize = 4096;

/// The most tokens that the program checks at a time.
const MAX_CHECKS: usize = 64;

const MAX_INBOX_BYTES: u64 = 64 << 20;
