//! Receives requests of the application.

use alloc::boxed::Box;

use super::empty_calls::answer_if_empty;
use super::pending::{
    Pending, PendingAdmin, PendingCommand, PendingKind, PendingPublish, PendingRead,
    PendingRemoteRead, RequestKey,
};
use super::table::Requests;
use crate::commands::{CollectionCommand, Operation};
use crate::interface::{
    CommandId, Event, ExpectedTypes, NotExecuted, Outcome, Output, OutsideField, Request,
    RequestKind,
};
use crate::replica::ReplicatedState;
use crate::types::RequestId;

impl Requests {
    /// Stores a request until it is answered. A request that cannot be executed is answered
    /// immediately.
    pub(crate) fn on_request(
        &mut self,
        (id, request): (RequestId, Request),
        store: &ReplicatedState,
        now: u64,
        is_halted: bool,
    ) {
        if self.keys.contains_key(&id) {
            return self.outputs.push(Output::Event(Event::RequestIdInUse { id }));
        }
        let Request { kind: requested, timeout, types } = request;
        if let Some(reason) = self.refusal(&requested, is_halted) {
            return self.reply(id, Outcome::NotExecuted(reason));
        }
        if let Some(answer) = answer_if_empty(&requested) {
            return self.reply(id, Outcome::Done { index: self.applied, answer });
        }
        let kind = match requested {
            RequestKind::NodeRequest(request) => return self.on_node_request(id, request, store),
            RequestKind::Command { mut operation, id: command_id } => {
                operation.set_owner(self.me);
                if let ExpectedTypes::OfCollections(types) = &types {
                    self.report_outside_fields(&types.outside);
                }
                let Some(shapes) = self.guarded(|| store.compare_types(&mut operation, types))
                else {
                    return self.reply(id, Outcome::NotExecuted(NotExecuted::CodecPanicked));
                };
                match self.command(operation, command_id) {
                    Ok(command) => PendingKind::Command(PendingCommand { shapes, ..command }),
                    Err(reason) => return self.reply(id, Outcome::NotExecuted(reason)),
                }
            }
            RequestKind::Subscription { emitter, change, id: command_id } => {
                let subscriber = self.me.peer;
                let command = CollectionCommand::Emitter { subscriber, change };
                let operation = Operation::Collection { name: emitter, command };
                PendingKind::Command(PendingCommand::new(operation, command_id))
            }
            RequestKind::Read(query) => {
                let types = if let ExpectedTypes::OfHandle(types) = types { types } else { None };
                PendingKind::Read(PendingRead { types, ..PendingRead::new(query, false) })
            }
            RequestKind::Ready(query) => PendingKind::Read(PendingRead::new(query, true)),
            RequestKind::RemoteRead(read) => {
                PendingKind::RemoteRead(PendingRemoteRead::new(read, self.limits.remote_retry))
            }
            RequestKind::Publish(publish) => PendingKind::Publish(PendingPublish::new(publish)),
            RequestKind::AdminRequest(request) => PendingKind::Admin(PendingAdmin::new(request)),
        };
        let timeout = timeout.map_or(self.limits.timeout, |timeout| timeout.get());
        self.add(id, kind, now.saturating_add(timeout));
    }

    fn report_outside_fields(&mut self, written: &[OutsideField]) {
        for outside in written.iter().filter(|outside| self.outside_fields.insert(**outside)) {
            let OutsideField { type_name, field, fields } = *outside;
            self.outputs.push(Output::Event(Event::FieldOutsideStruct {
                type_name,
                field,
                fields,
            }));
        }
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

    /// Creates a command, or the first of several if the operation exceeds the limits of one.
    fn command(
        &self,
        operation: Operation,
        command_id: Option<CommandId>,
    ) -> Result<PendingCommand, NotExecuted> {
        match self.limits.bulk.exceeded_by(&operation) {
            None => Ok(PendingCommand::new(operation, command_id)),
            Some((_, limit)) if command_id.is_none() => Ok(PendingCommand::bulk(operation, limit)),
            Some((count, limit)) => Err(NotExecuted::TooManyItems { count, limit }),
        }
    }

    /// Adds a request to the table, unless too many others wait for the same party.
    fn add(&mut self, id: RequestId, kind: PendingKind, deadline: u64) {
        let (bytes, waits_for) = (kind.bytes(), kind.waits_for());
        let is_full = !self.usages.of(waits_for).has_room(bytes)
            || (matches!(kind, PendingKind::RemoteRead(_)) && self.has_too_many_calls());
        if is_full {
            self.count_busy(waits_for);
            return self.reply(id, Outcome::NotExecuted(NotExecuted::Busy));
        }
        let key = RequestKey(self.next_key);
        self.next_key += 1;
        let pending = Box::new(Pending { id: Some(id), deadline, retry: None, kind });
        if let Some(admin) = pending.admin().filter(|admin| admin.request.is_membership_request()) {
            self.latest_membership_request = Some(admin.request.clone());
        }
        if let Some(command) = pending.command_id() {
            self.wait_for_command(key, command);
        }
        self.usages.of_mut(waits_for).add(bytes);
        self.keys.insert(id, key);
        self.insert(key, pending);
        self.due.push(key);
    }
}
