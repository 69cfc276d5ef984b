//! Receives requests of the application.

use super::bulk::BulkCall;
use super::empty_calls::answer_if_empty;
use super::pending::{
    Pending, PendingAdmin, PendingCommand, PendingKind, PendingPublish, PendingRead,
    PendingRemoteRead, RequestKey,
};
use super::table::{PendingCalls, run_guarded};
use crate::commands::{Operation, PopBound, Statement};
use crate::interface::{
    CommandId, Diagnostic, Event, ExpectedTypes, NotExecuted, Outcome, Output, Patience, Request,
    RequestKind, WaitsFor,
};
use crate::replica::ReplicatedState;
use crate::types::{KnownShapes, RequestId};

impl PendingCalls {
    /// Stores a request until it is answered. A request that cannot be executed is answered
    /// immediately.
    pub(crate) fn on_request(
        &mut self,
        id: RequestId,
        request: Request,
        state: &ReplicatedState,
        now: u64,
        is_halted: bool,
    ) {
        if self.keys.get(&id).is_some() {
            let event = Event::Diagnostic(Diagnostic::RequestIdInUse { id });
            return self.outputs.push(Output::Event(event));
        }
        let timeout = request.timeout();
        let Request { kind: mut requested, types, patience, .. } = request;
        let deadline = now.saturating_add(timeout.map_or(self.limits.timeout, |it| it.get()));
        if let Some(reason) = self.refusal(&requested, is_halted)
            && !(reason == NotExecuted::Closed && self.is_of_client(Some(id)))
        {
            return self.reply(id, Outcome::NotExecuted(reason));
        }
        if let Some(answer) = answer_if_empty(&requested) {
            return self.reply(id, Outcome::Done { index: self.applied, answer });
        }

        let waiting = (deadline, patience);
        if let RequestKind::Subscription { emitter, change, id: command_id } = &*requested {
            let operation = self.on_subscription(id, emitter, change);
            *requested = RequestKind::Command { operation, id: *command_id, bound: None };
        }
        if let RequestKind::Command { operation, id: command_id, bound } = &mut *requested {
            operation.set_owner(self.me);
            let describe =
                |known: &mut _| state.statement(operation, types, known, bound.is_none());
            let Some(statement) = self.described(describe) else {
                return self.reply(id, Outcome::NotExecuted(NotExecuted::CodecPanicked));
            };
            return self.add_command(id, operation, *command_id, statement, *bound, waiting);
        }

        let Some(shape) = self.described(|known| types.only_shape(known)) else {
            return self.reply(id, Outcome::NotExecuted(NotExecuted::CodecPanicked));
        };
        let kind = match *requested {
            RequestKind::NodeRequest(request) => return self.on_node_request(id, request, state),
            RequestKind::Command { .. } | RequestKind::Subscription { .. } => {
                unreachable!("it was added as a command")
            }
            RequestKind::Read(query) => PendingKind::Read(PendingRead::new(query, shape, false)),
            RequestKind::Ready(query) => PendingKind::Read(PendingRead::new(query, None, true)),
            RequestKind::RemoteRead(read) => {
                let backoff = self.limits.remote_retry;
                PendingKind::RemoteRead(PendingRemoteRead::new(read, shape, backoff))
            }
            RequestKind::Publish(publish) => {
                PendingKind::Publish(PendingPublish::new(publish, shape, timeout.is_none()))
            }
            RequestKind::AdminRequest(request) => PendingKind::Admin(PendingAdmin::new(request)),
        };
        self.add(id, kind, deadline);
    }

    /// Runs a function that describes the types of a request. Returns `None` if a codec of the program panics.
    #[inline(always)]
    fn described<R>(&mut self, describe: impl FnOnce(&mut KnownShapes) -> R) -> Option<R> {
        run_guarded(self.codec_guard, || describe(&mut self.known_shapes))
    }

    /// Returns why this node does not execute a request, if it does not.
    fn refusal(&self, request: &RequestKind, is_halted: bool) -> Option<NotExecuted> {
        let needs_state =
            !matches!(request, RequestKind::AdminRequest(_) | RequestKind::NodeRequest(_));
        if is_halted && needs_state {
            return Some(NotExecuted::Halted);
        }
        self.closed_reason(request)
    }

    /// Takes an operation, and adds its command, or the first of several if it exceeds the limits.
    fn add_command(
        &mut self,
        id: RequestId,
        operation: &mut Operation,
        command_id: Option<CommandId>,
        statement: Statement,
        bound: Option<PopBound>,
        (deadline, patience): (u64, Patience),
    ) {
        let bytes = operation.size();
        let bulk = match self.limits.bulk.exceeded_by(operation) {
            None => None,
            Some((_, limit)) if command_id.is_none() && patience != Patience::UntilKnown => {
                let bulk;
                (*operation, bulk) = BulkCall::new(operation.take(), limit);
                Some(bulk)
            }
            Some((count, limit)) => {
                return self
                    .reply(id, Outcome::NotExecuted(NotExecuted::TooManyItems { count, limit }));
            }
        };
        let waits_for =
            if operation.is_remote() { WaitsFor::ExternalStore } else { WaitsFor::Group };
        let has_room = patience >= Patience::WhileBusy || self.has_room(id, waits_for, bytes);
        let Some(key) = self.admit(id, waits_for, bytes, has_room) else { return };
        if let Some(command) = command_id {
            self.wait_for_command(key, command);
        }
        let kind = PendingKind::Command(PendingCommand {
            bound,
            command_id,
            in_own_session: command_id.is_none(),
            bulk,
            ..PendingCommand::new(operation.take(), bytes, statement, patience)
        });
        self.insert(key, Pending { id: Some(id), deadline, retry: None, kind });
    }

    /// Adds a command of the node itself. It gets no reply, has no timeout, and takes no room from the program.
    pub(super) fn add_own_command(
        &mut self,
        mut operation: Operation,
        state: &ReplicatedState,
    ) -> RequestKey {
        let types = ExpectedTypes::OfHandle(None);
        let statement = state.statement(&mut operation, types, &mut self.known_shapes, true);
        let bytes = operation.size();
        let command = PendingCommand::new(operation, bytes, statement, Patience::UntilKnown);

        let key = self.new_key();
        let kind = PendingKind::Command(command);
        self.insert(key, Pending { id: None, deadline: u64::MAX, retry: None, kind });
        key
    }

    /// Adds a request that is not a command.
    fn add(&mut self, id: RequestId, kind: PendingKind, deadline: u64) {
        let is_full = matches!(kind, PendingKind::RemoteRead(_)) && self.has_too_many_calls();
        let (waits_for, bytes) = (kind.waits_for(), kind.bytes());
        let has_room = if let PendingKind::Publish(it) = &kind {
            self.has_room_for_event(self.unsent_events, &it.publish) || self.is_of_client(Some(id))
        } else {
            !is_full && self.has_room(id, waits_for, bytes)
        };
        let Some(key) = self.admit(id, waits_for, bytes, has_room) else { return };

        let pending = Pending { id: Some(id), deadline, retry: None, kind };
        if let Some(PendingPublish { publish, .. }) = pending.publish() {
            self.unsent_events.add(publish.content_size());
        }
        if let Some(admin) = pending.admin().filter(|admin| admin.request.is_membership_request()) {
            self.latest_membership_request = Some(admin.request.clone());
        }
        self.insert(key, pending);
    }

    /// A gateway limits its own requests. Those of the member can exceed their limits, and must not take that room.
    fn has_room(&self, id: RequestId, waits_for: WaitsFor, bytes: u64) -> bool {
        self.usages.of(waits_for).has_room(bytes) || self.is_of_client(Some(id))
    }

    /// Returns the key of a new request, or refuses it if too many others wait for the same party.
    #[inline(always)]
    fn admit(
        &mut self,
        id: RequestId,
        waits_for: WaitsFor,
        bytes: u64,
        has_room: bool,
    ) -> Option<RequestKey> {
        if !has_room {
            self.count_busy(waits_for);
            self.reply(id, Outcome::NotExecuted(NotExecuted::Busy));
            return None;
        }
        let key = self.new_key();
        self.usages.of_mut(waits_for).add(bytes);
        self.keys.insert(id, key);
        Some(key)
    }

    #[inline(always)]
    fn new_key(&mut self) -> RequestKey {
        let key = RequestKey(self.next_key);
        self.next_key += 1;
        self.due.push(key);
        key
    }
}
