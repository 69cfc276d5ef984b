//! Admits clients, and handles their frames.

use alloc::boxed::Box;
use alloc::sync::Arc;
use core::time::Duration;

use super::connection::{Connection, FollowCall, Stage, Turn};
use super::inbox::WaitingCall;
use super::users::Users;
use super::{Gateway, GatewayOutput};
use crate::clients::limits::{MAX_HELLO_BYTES, MAX_PENDING_CALLS};
use crate::clients::rights::Rights;
use crate::commands::{CLIENTS_FROM_VERSION, MAX_STEPS, Operation};
use crate::interface::{Denial, ExpectedTypes, NotExecuted, Outcome, Request, RequestKind};
use crate::node::Serving;
use crate::protocol::{Call, Goodbye, Items, Method, ToGateway, VERSION};
use crate::types::{Bytes, Identity, Index, Name, Shape};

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

    /// `node` is given for the frame of a limited client.
    pub(super) fn receive(&mut self, id: u64, frame: &[u8], node: Option<&Serving<'_>>) {
        if let Err(reason) = self.on_frame(id, frame, node) {
            self.close(id, reason);
        }
    }

    fn on_frame(
        &mut self,
        id: u64,
        frame: &[u8],
        node: Option<&Serving<'_>>,
    ) -> Result<(), Goodbye> {
        let Some(connection) = self.connections.get_mut(&id) else { return Ok(()) };
        let (now, rights) = (self.now, connection.rights.clone());
        if connection.stage >= Stage::Welcomed {
            connection.heard_at = now;
        } else if frame.len() > MAX_HELLO_BYTES {
            return Err(Goodbye::Malformed);
        }
        if connection.user.as_ref().is_some_and(|(_, end)| *end <= now) {
            return Err(Goodbye::Expired);
        }
        if rights.as_ref().is_some_and(|it| frame.len() > it.max_frame_bytes()) {
            return Err(Goodbye::Malformed);
        }
        let count = |users: &mut Users, messages| {
            let counted =
                rights.iter().try_for_each(|it| users.get(&it.user).receive(now, messages));
            counted.map_err(Goodbye::Denied)
        };
        count(&mut self.users, 1 + frame.len() as u64 / MESSAGE_BYTES)?;
        let mut items = Items::new(frame);
        while self.connections.contains_key(&id)
            && let Some(message) = items.message().map_err(|_| Goodbye::Malformed)?
        {
            count(
                &mut self.users,
                if matches!(message, ToGateway::Ping(_)) { PING_MESSAGES } else { 1 },
            )?;
            self.on_message(id, message, node)?;
        }
        Ok(())
    }

    fn on_message(
        &mut self,
        id: u64,
        message: ToGateway,
        node: Option<&Serving<'_>>,
    ) -> Result<(), Goodbye> {
        let Some(connection) = self.connections.get_mut(&id) else { return Ok(()) };
        match (connection.stage, message) {
            (Stage::Anonymous, ToGateway::Hello { versions, token }) => {
                if !versions.contains(&VERSION) {
                    return Err(Goodbye::Incompatible);
                }
                connection.stage = Stage::Authenticating;
                self.tokens.0.push_back((id, token));
            }
            (Stage::Welcomed, ToGateway::Resume { index, follows, lease }) => {
                (connection.stage, connection.resumes_at) = (Stage::Confirming, index);
                (connection.reloads, connection.lease) = (follows, lease);
                // That of a limited client is checked with its first update.
                self.replace_lease(id, None, lease.filter(|_| node.is_none()));
                self.requests.synchronize(id, None);
            }
            // Long contents may delay the first update, and the lease must outlast them.
            (Stage::Confirming | Stage::Resuming | Stage::Open, ToGateway::Ping(number)) => {
                connection.ping = Some(number);
                self.requests.on_ping(id, connection);
            }
            (Stage::Open, ToGateway::Call(call)) => return self.on_call(id, call, node),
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

    pub(super) fn on_authenticated(&mut self, id: u64, rights: Option<Rights>) {
        self.tokens.1 = self.tokens.1.saturating_sub(1);
        match self.admit(id, rights) {
            Ok(()) => self.wake(id, Turn::AtOnce),
            Err(reason) => self.close(id, reason),
        }
    }

    fn admit(&mut self, id: u64, rights: Option<Rights>) -> Result<(), Goodbye> {
        let Some(connection) =
            self.connections.get_mut(&id).filter(|it| it.stage == Stage::Authenticating)
        else {
            return Ok(());
        };
        self.status.unauthorized += u64::from(rights.is_none());
        let rights = rights.ok_or(Goodbye::Unauthorized)?;
        // The check may have begun before the program has revoked the token.
        let mut revoked = self.revoked.iter().filter(|(_, at)| connection.heard_at <= *at);
        if revoked.any(|(user, _)| *rights.user == *user.as_bytes()) {
            return Err(Goodbye::Expired);
        }
        let user = (rights.user.clone(), self.now.saturating_add(rights.validity));
        if let Some(limits) = rights.limits {
            if self.users.connections
                >= self.settings.max_clients - self.settings.max_clients / TRUSTED_PART
            {
                return Err(Goodbye::Denied(Denial::TooMany));
            }
            self.users.admit(self.now, &rights.user, limits).map_err(Goodbye::Denied)?;
            connection.rights = Some(rights.into());
        }
        (connection.stage, connection.user) = (Stage::Admitted, Some(user));
        self.anonymous.remove(&(connection.heard_at, id));
        Ok(())
    }

    fn on_call(
        &mut self,
        id: u64,
        mut call: Call,
        node: Option<&Serving<'_>>,
    ) -> Result<(), Goodbye> {
        self.status.calls += 1;
        let refused = node.and_then(|node| self.screen(self.now, id, &mut call, node));
        if let Some(outcome) = refused.or_else(|| refuse_if_long(&call)) {
            self.reply(id, call.id, outcome);
            return Ok(());
        }
        let lease_time = self.lease_ticks().get();
        let connection = self.connections.get_mut(&id).expect("it has sent the call");
        // A correct client stays far below these limits, unless its calls time out before they have their turn.
        let inbox = &connection.inbox;
        if (inbox.len() + connection.follow_calls.len()) as u64 > 4 * MAX_PENDING_CALLS
            || inbox.bytes > MAX_INBOX_BYTES
        {
            return Err(Goodbye::Overloaded);
        }
        if let Some(Method::Follow { follow, kind, is_wanted }) = call.method.0 {
            connection.follow_calls.push(FollowCall { id: call.id, follow, kind, is_wanted });
            self.wake(id, Turn::AtOnce);
            return Ok(());
        }
        let (number, has_session) = (call.id, call.session.is_some());
        let client = Identity::of_client(connection.lease.unwrap_or(Index::ZERO));
        let user = connection.rights.as_ref().map(|it| &it.user);
        match request_of(call, (client, user), lease_time, &mut self.shapes) {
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
                let call = WaitingCall { id: number, request, arrived_at: self.now };
                self.requests.enqueue(id, connection, call);
            }
            None => self.reply(id, number, Outcome::NotExecuted(NotExecuted::NotForClients)),
        }
        Ok(())
    }
}

/// A handle creates no transaction that would block the group for long, but another client may.
fn refuse_if_long(call: &Call) -> Option<Outcome> {
    let Some(Method::Transaction(transaction)) = &call.method.0 else { return None };
    let (count, limit) = (transaction.steps(), MAX_STEPS);
    (count > limit).then_some(Outcome::NotExecuted(NotExecuted::TooManyItems { count, limit }))
}

/// Returns the request for the node, or `None` if the call is not valid.
///
/// A command runs in the session of the client. In that of the member, a copy from a former connection could
/// overwrite a later write.
fn request_of(
    call: Call,
    (client, user): (Identity, Option<&Bytes>),
    lease_time: u64,
    last_shapes: &mut Arc<[(Name, Shape)]>,
) -> Option<Request> {
    let Call { session, timeout, shapes, method, .. } = call;
    let command = |mut operation: Operation| {
        operation.set_owner(client);
        Some(
            Request::new(RequestKind::Command { operation, id: Some(session?), bound: None })
                .while_busy(),
        )
    };
    let mut request = match method.0? {
        Method::Command(name, it) => command(Operation::Collection { name, command: it })?,
        Method::Transaction(transaction) => command(Operation::Transaction(transaction))?,
        Method::Submit(payload) => command(Operation::Submit(payload))?,
        Method::Process(it) => command(Operation::Process { process: None, command: it })?,
        Method::OpenSession => command(Operation::OpenSession)?,
        Method::CloseOwnSession => command(Operation::CloseClientSession)?,
        Method::Read(query) => Request::read(query),
        Method::RemoteRead(read) => Request::new(RequestKind::RemoteRead(read)),
        Method::Publish(publish) => Request::new(RequestKind::Publish(publish)),
        Method::OpenOwnSession => Request::command(Operation::OpenClientSession(user.cloned())),
        Method::OpenOwnLease => {
            Request::command(Operation::OpenClientLease(lease_time, user.cloned()))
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

const MAX_ANONYMOUS: usize = 4096;

/// The most tokens that the program checks at a time.
const MAX_CHECKS: usize = 64;

const MAX_INBOX_BYTES: u64 = 64 << 20;
/// One of this many connections is reserved for trusted clients.
const TRUSTED_PART: usize = 8;
/// What counts as a further message against the rate of a user: this many bytes, and a ping as several.
const MESSAGE_BYTES: u64 = 1 << 10;
const PING_MESSAGES: u64 = 20;
