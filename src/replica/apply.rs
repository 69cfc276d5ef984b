//! Applies one command to the replicated state.

use alloc::vec::Vec;

use super::duplicates::CommandCheck;
use super::effects::{Applied, Effect};
use super::marks::Mark;
use super::session::StoredResult;
use super::sessions::OpenResult;
use super::state::ReplicatedState;
use crate::collections::emitter::state::{self as emitter, Transition};
use crate::collections::lease::state as lease;
use crate::collections::lock::state as lock;
use crate::collections::map::state as map;
use crate::collections::queue::state as queue;
use crate::collections::record::shapes::forget_removed;
use crate::collections::record::state as record;
use crate::collections::remote_map::state as remote_map;
use crate::commands::{
    Answer, AnswerData, Change, CollectionCommand, CollectionKind, Command, JobsCommand,
    LeaseCommand, LockCommand, MapCommand, Operation, PopBound, PrefixCommand, ProcessCommand,
    RecordCommand, Recorded, Refusal, RemoteCommand, RemoteOutcome,
};
use crate::interface::{CommandId, Outcome};
use crate::tables::{CollectionMut, CollectionRef, Edit};
use crate::types::{Configuration, Identity, Index, Name, Peer, SessionId, Shape};

/// Executes the command of one log entry.
pub(super) struct Executor<'a> {
    pub(super) state: &'a mut ReplicatedState,
    pub(super) index: Index,
    pub(super) applied: &'a mut Applied,
    /// The shapes that the command states.
    pub(super) shapes: &'a [(Name, Shape)],
    /// Whether they were compared with all collections, so that no part of a transaction does it again.
    pub(super) are_shapes_checked: bool,
    pub(super) session: Option<SessionId>,
}

impl ReplicatedState {
    /// Applies a committed command, and adds its result to an empty one.
    #[inline(always)]
    pub(crate) fn apply(&mut self, index: Index, command: &Command, applied: &mut Applied) {
        if self.sessions.may_expire(index) {
            applied.expired = self.sessions.expire(index);
        }
        match command {
            Command::OpenSession { owner } => {
                applied.effect =
                    Some(match self.sessions.open_for_node(index, *owner, &mut applied.expired) {
                        OpenResult::Opened(session) => Effect::Opened { owner: *owner, session },
                        OpenResult::Superseded => Effect::Superseded { owner: *owner },
                    });
            }
            &Command::Execute { session, sequence, answered_below, ref operation }
            | &Command::ExecuteWithShapes {
                session,
                sequence,
                answered_below,
                ref operation,
                ..
            }
            | &Command::ExecuteWithBound {
                session, sequence, answered_below, ref operation, ..
            }
            | &Command::ExecuteAsRecorded {
                session,
                sequence,
                answered_below,
                ref operation,
                ..
            } => {
                let id = CommandId { session, sequence, answered_below };
                let mut executor = Executor::new(self, index, applied, command.shapes());
                executor.session = Some(session);
                executor.execute_once(id, operation, command);
            }
            Command::CompleteRemote { name, operation, outcome } => {
                let mut executor = Executor::new(self, index, applied, &[]);
                applied.effect = Some(executor.complete_remote(name, *operation, outcome));
            }
            Command::EndOwners(owners) => applied.changes = self.end_owners(index, owners),
            Command::DefaultLimit(_) if self.has_chosen_limit() => {}
            Command::DefaultLimit(bytes) => self.set_limit(Some(*bytes)),
            Command::ReportStall { operation, error, stage } => {
                self.on_stall_reported(*operation, error, *stage)
            }
            &Command::AnnounceStore { member, executes_batches } => {
                self.on_store_announced(member, executes_batches);
            }
        }
    }

    /// Applies a change of the group's members, which removes the subscriptions of those that left.
    /// Those of absent members are kept until they return or are forgotten. Returns the changes.
    pub(crate) fn set_members(&mut self, index: Index, members: Configuration) -> Vec<Change> {
        let mut changes = Vec::new();
        let transitions = transitions(&self.members, &members);
        self.batch_members.retain(|member| members.contains(*member));
        self.members = members.into();
        self.sessions.set_rules(self.rules());
        if transitions.is_empty() {
            return changes;
        }
        let is_emitter = |kind| kind == CollectionKind::Emitter;
        let all = self.collections.iter().filter(|(_, kind, _)| is_emitter(*kind));
        let emitters: Vec<Name> = all.map(|(name, ..)| name.clone()).collect();
        for name in emitters {
            let edit = Edit { index, time: self.time, ended: &self.ended, changes: &mut changes };
            let edited = self.collections.edit(&name, CollectionKind::Emitter, edit, |emitter| {
                for (peer, transition) in &transitions {
                    emitter::on_transition(emitter, *peer, *transition);
                }
            });
            edited.expect("an emitter");
        }
        changes
    }
}

impl<'a> Executor<'a> {
    pub(super) fn new(
        state: &'a mut ReplicatedState,
        index: Index,
        applied: &'a mut Applied,
        shapes: &'a [(Name, Shape)],
    ) -> Self {
        Self { state, index, applied, shapes, are_shapes_checked: false, session: None }
    }

    /// Executes a session command, unless it was executed before.
    fn execute_once(&mut self, id: CommandId, operation: &Operation, command: &Command) {
        let rules = self.state.rules();
        let check = self.state.sessions.begin_command(self.index, id, rules);
        self.applied.effect = Some(match check {
            CommandCheck::Execute => {
                match command.bound().and_then(|bound| self.enforce_bound(id, operation, *bound)) {
                    Some(effect) => effect,
                    None => return self.execute(id, operation, command.recorded()),
                }
            }
            CommandCheck::Reply { outcome, duplicate } => {
                Effect::Executed { command: id, outcome, duplicate }
            }
            CommandCheck::Queued(operation) => {
                Effect::Queued { command: id, operation, duplicate: true }
            }
            CommandCheck::Skip => Effect::Skipped { command: id },
        });
    }

    /// Returns the effect of a command that would pop more than its bound, and so is not executed.
    #[inline(never)]
    fn enforce_bound(
        &mut self,
        id: CommandId,
        operation: &Operation,
        bound: PopBound,
    ) -> Option<Effect> {
        let bytes = self.state.popped_bytes(operation);
        let limit = u64::from(bound.limit);

        if bytes > limit {
            // Stored because a duplicate might otherwise run after the queue has changed.
            let result = StoredResult::TooLarge { bytes, limit };
            let outcome = result.outcome(self.index).expect("it is not queued");
            self.state.sessions.store_reply(id, self.index, result);
            return Some(Effect::Executed { command: id, outcome, duplicate: false });
        }

        // The client repeats the command under the same number, and the gateway then reserves more.
        (bytes > u64::from(bound.room)).then_some(Effect::Skipped { command: id })
    }

    /// Executes a session command and stores the reply.
    #[inline(always)]
    fn execute(&mut self, id: CommandId, operation: &Operation, recorded: Option<Recorded>) {
        let index = self.index;
        // `run_recorded` may create the collection of a command that it then leaves to the checks.
        let is_full = self.state.is_full();
        let mut result = if let Some(recorded) = recorded
            && !is_full
            && let Some(answer) = self.run_recorded(operation, recorded)
        {
            StoredResult::Answer(answer)
        } else {
            self.check_and_run(id, operation, recorded, is_full)
        };
        if let StoredResult::Answer(answer) = &mut result {
            answer.detach();
        }
        if self.applied.only_session.is_none_or(|session| session == id.session) {
            self.applied.effect = Some(match result.outcome(index) {
                Some(outcome) => Effect::Executed { command: id, outcome, duplicate: false },
                None => Effect::Queued { command: id, operation: index, duplicate: false },
            });
        }
        self.state.sessions.store_reply(id, index, result);
    }

    /// Completes an operation on a remote map, if it is the first of its queue.
    #[inline(never)]
    fn complete_remote(
        &mut self,
        name: &Name,
        operation: Index,
        outcome: &RemoteOutcome,
    ) -> Effect {
        let ignored = Effect::CompletionIgnored { operation };
        if self.state.queued.map_of(operation) != Some(name) {
            return ignored;
        }
        let lacks_events = self
            .state
            .collection(name.as_str())
            .is_some_and(|map| remote_map::lacks_events(map, operation, outcome));
        let completed = self.edit(name, CollectionKind::RemoteMap, |map| {
            remote_map::complete(map, operation, outcome)
        });
        let Some(command) = completed.expect("only remote maps queue operations") else {
            return ignored;
        };
        if lacks_events {
            self.state.marks.add(self.index, Mark::Replaced(name.clone()));
        }
        self.state.queued.remove(operation);
        self.state.stalls.remove(&operation);
        let answer = Answer(AnswerData::Remote(outcome.clone()));
        self.state.sessions.complete_queued(command, operation, answer.clone());
        Effect::Completed { operation, outcome: Outcome::Done { index: operation, answer } }
    }

    /// Refuses an operation that adds data. Any other one leaves no new, empty collection.
    #[cold]
    pub(super) fn run_while_full(&mut self, id: CommandId, operation: &Operation) -> StoredResult {
        if let Err(reason) = self.state.admit(self.index, operation) {
            return StoredResult::Refused(reason);
        }
        let missing = self.state.missing_collections(operation);
        let result = self.run(id, operation);
        for name in missing {
            if self.state.collection(name.as_str()).is_some_and(|created| created.len() == 0) {
                self.state.collections.drop_collection(&name);
            }
        }
        result
    }

    pub(super) fn run(&mut self, id: CommandId, operation: &Operation) -> StoredResult {
        let result = match operation {
            Operation::OpenSession => {
                let expired = &mut self.applied.expired;
                Ok(Answer(AnswerData::Session(self.state.sessions.open(self.index, None, expired))))
            }
            Operation::Submit(payload) => {
                self.applied.message = Some(payload.clone());
                Ok(Answer(AnswerData::Index(self.index)))
            }
            Operation::Collection { name, command: CollectionCommand::RemoteMap(command) } => {
                return self.run_remote(name, id, command).unwrap_or_else(StoredResult::Refused);
            }
            Operation::Collection { name, command } => self.run_command(name, command),
            Operation::Transaction(transaction) => self.run_transaction(transaction).map(Answer),
            Operation::Process { process, command } => process
                .map(|process| self.edit_process(process, *command))
                .ok_or(Refusal::NotAMember),
            Operation::OpenClientSession(user) => {
                let session = self.state.sessions.open_for_client(self.index, user.as_deref());
                Ok(Answer(AnswerData::Session(session)))
            }
            Operation::OpenClientLease(time, user) => self.open_client_lease(*time, user),
            Operation::CloseClientSession => {
                self.state.sessions.close_for_client(id.session);
                Ok(Answer(AnswerData::Nothing))
            }
            Operation::SetLimit(bytes) => {
                self.state.set_limit(*bytes);
                Ok(Answer(AnswerData::Nothing))
            }
        };
        result.map_or_else(StoredResult::Refused, StoredResult::Answer)
    }

    fn edit_process(&mut self, process: Identity, command: ProcessCommand) -> Answer {
        let changes = &mut self.applied.changes;
        Answer(match command {
            ProcessCommand::End => {
                *changes = self.state.end_owners(self.index, &[process.into()]);
                AnswerData::Nothing
            }
            ProcessCommand::RemoveEntries => {
                AnswerData::Flag(self.state.remove_map_entries(self.index, process.into(), changes))
            }
        })
    }

    fn run_command(&mut self, name: &Name, command: &CollectionCommand) -> Result<Answer, Refusal> {
        self.check_room_for_result(name, command)?;
        self.edit_collection(name, command)
    }

    pub(super) fn edit_collection(
        &mut self,
        name: &Name,
        command: &CollectionCommand,
    ) -> Result<Answer, Refusal> {
        self.check_owner(name, command)?;
        match command {
            CollectionCommand::Map(MapCommand::Renew(key)) => self.renew(name, key, None),
            CollectionCommand::ExpiringMap { expiry, command: MapCommand::Renew(key) } => {
                self.renew(name, key, Some(*expiry))
            }
            CollectionCommand::Map(command) => {
                self.edit(name, CollectionKind::Map, |map| map::apply(map, command, None))
            }
            CollectionCommand::ExpiringMap { expiry, command } => {
                let expiry = Some(*expiry);
                self.edit(name, CollectionKind::Map, |map| map::apply(map, command, expiry))
            }
            CollectionCommand::Lock { owner, command } => self.edit_lock(name, *owner, command),
            CollectionCommand::Jobs(JobsCommand::Claim { owner: None, .. }) => {
                Err(Refusal::NotAMember)
            }
            CollectionCommand::Jobs(command) => self.edit_jobs(name, command),
            CollectionCommand::Schedule(command) => self.edit_schedule(name, command),
            CollectionCommand::Lease(command) => self.edit_leases(name, command),
            CollectionCommand::Record(command) => self.edit_record(name, command),
            CollectionCommand::Queue(command) => {
                self.edit(name, CollectionKind::Queue, |queue| queue::apply(queue, command))
            }
            // The subscription of a node that has left would never be removed.
            CollectionCommand::Emitter { subscriber, .. }
                if !self.state.members.contains(*subscriber) =>
            {
                Err(Refusal::NotAMember)
            }
            CollectionCommand::Emitter { subscriber, change } => {
                self.edit(name, CollectionKind::Emitter, |emitter| {
                    emitter::apply(emitter, *subscriber, change)
                })
            }
            CollectionCommand::Create(contents) => self.create(name, contents),
            CollectionCommand::Import { contents, events } => {
                self.fill(name, contents)?;
                if !events {
                    self.applied.changes.clear();
                    self.state.marks.add(self.index, Mark::Replaced(name.clone()));
                }
                Ok(Answer(AnswerData::Nothing))
            }
            CollectionCommand::Drop(kind) => self.drop_collection(name, *kind),
            CollectionCommand::DropIfEmpty(kind) => self.drop_if_empty(name, *kind),
            CollectionCommand::Clear(kind) => self.clear(name, *kind),
            CollectionCommand::ForgetShape(kind) => self.forget_shape(name, *kind),
            CollectionCommand::Prefix(command) => self.edit_prefix(name, command),
            CollectionCommand::RemoteMap(_) => unreachable!("operations on remote maps are queued"),
        }
    }

    fn edit_record(&mut self, name: &Name, command: &RecordCommand) -> Result<Answer, Refusal> {
        let kind = CollectionKind::Record;
        let shape = self.shape_to_record(name, kind, command.written(), command.compared())?;
        let answer = self.edit_as(name, kind, shape, |it| record::apply(it, command))?;
        if command.written().is_empty() {
            // The changes above still have the shapes of the removed values.
            self.edit_as(name, kind, None, |it| forget_removed(it, command))?;
        }
        Ok(answer)
    }

    fn edit_prefix(&mut self, name: &Name, command: &PrefixCommand) -> Result<Answer, Refusal> {
        match command {
            PrefixCommand::BuildIndex => {
                self.applied.indexed = map::MAX_INDEXED;
                self.edit(name, CollectionKind::Map, map::build_index)
            }
            PrefixCommand::Delete { prefix, limit } => {
                self.check_index(name)?;
                self.edit(name, CollectionKind::Map, |it| map::delete_prefix(it, prefix, *limit))
            }
        }
    }

    /// Refuses anything but a map with a complete index. No part of a transaction removes an index.
    pub(super) fn check_index(&self, name: &Name) -> Result<(), Refusal> {
        match self.state.collection(name.as_str()) {
            Some(found) if found.kind() != CollectionKind::Map => {
                Err(Refusal::WrongKind { actual: found.kind() })
            }
            Some(map) if map.has_complete_index() => Ok(()),
            Some(_) | None => Err(Refusal::NoIndex),
        }
    }

    pub(super) fn edit_leases(
        &mut self,
        name: &Name,
        command: &LeaseCommand,
    ) -> Result<Answer, Refusal> {
        let len = self.state.collection(name.as_str()).map_or(0, CollectionRef::len);
        if matches!(command, LeaseCommand::Open { .. }) && len >= MAX_LEASES {
            return Err(Refusal::TooManyLeases);
        }
        self.edit(name, CollectionKind::Leases, |leases| lease::apply(leases, command))
    }

    fn edit_lock(
        &mut self,
        name: &Name,
        owner: Option<Identity>,
        command: &LockCommand,
    ) -> Result<Answer, Refusal> {
        let owner = owner.ok_or(Refusal::NotAMember)?;
        let found = self.state.collection(name.as_str());
        let found = found.filter(|found| found.kind() == CollectionKind::Lock);
        if let (Some(actual), LockCommand::Acquire { permits, .. }) =
            (found.and_then(lock::permits), command)
            && actual != *permits
        {
            return Err(Refusal::OtherPermits { actual });
        }
        let answer =
            self.edit(name, CollectionKind::Lock, |lock| lock::apply(lock, owner, command));
        self.state.remove_free_lock(name);
        answer
    }

    /// Changes a collection, which is created if it does not exist.
    #[inline(always)]
    pub(super) fn edit<R>(
        &mut self,
        name: &Name,
        kind: CollectionKind,
        execute: impl FnOnce(&mut CollectionMut<'_>) -> R,
    ) -> Result<R, Refusal> {
        let shape =
            if self.shapes.is_empty() { None } else { self.shape_to_record(name, kind, &[], &[])? };
        self.edit_as(name, kind, shape, execute)
    }

    /// Like `edit`, but compares no shape. It records a new one, if there is one.
    #[inline(always)]
    pub(super) fn edit_as<R>(
        &mut self,
        name: &Name,
        kind: CollectionKind,
        new_shape: Option<Shape>,
        execute: impl FnOnce(&mut CollectionMut<'_>) -> R,
    ) -> Result<R, Refusal> {
        let (index, time) = (self.index, self.state.time);
        let ended = &self.state.ended;
        let edit = Edit { index, time, ended, changes: &mut self.applied.changes };
        let edited = self.state.collections.edit(
            name,
            kind,
            edit,
            #[inline(always)]
            |collection| {
                if new_shape.is_some() {
                    collection.set_shape(new_shape);
                }
                execute(collection)
            },
        );
        edited.map_err(|actual| Refusal::WrongKind { actual })
    }

    #[inline(never)]
    fn run_remote(
        &mut self,
        name: &Name,
        id: CommandId,
        command: &RemoteCommand,
    ) -> Result<StoredResult, Refusal> {
        if matches!(command, RemoteCommand::GiveUp) {
            return Ok(StoredResult::Answer(Answer(AnswerData::Flag(self.state.give_up(name)?))));
        }

        if matches!(command, RemoteCommand::Adopt) {
            self.check_adoption(name)?;
        }

        let limits = self.state.remote_queue;
        self.edit(name, CollectionKind::RemoteMap, |map| {
            remote_map::enqueue(map, id, command, limits)
        })??;
        self.state.queued.insert(self.index, name.clone());
        Ok(StoredResult::Queued)
    }
}

/// Returns the nodes that left, were removed or returned between two configurations.
fn transitions(before: &Configuration, after: &Configuration) -> Vec<(Peer, Transition)> {
    let is_absent = |peer: Peer| after.absent_peer(peer).is_some();
    let members = before.peers().filter(|&peer| !after.contains(peer)).map(|peer| {
        (peer, if is_absent(peer) { Transition::BecameAbsent } else { Transition::Left })
    });
    let absent = before.absent().filter(|&peer| !is_absent(peer)).map(|peer| {
        (peer, if after.contains(peer) { Transition::Returned } else { Transition::Forgotten })
    });
    members.chain(absent).collect()
}

/// The most open leases of one collection. It is part of the meaning of a command, so changing it
/// requires a new format version.
const MAX_LEASES: u64 = 65_536;

#[cfg(test)]
impl ReplicatedState {
    /// Applies a command and returns its result.
    pub(crate) fn applied(&mut self, index: Index, command: Command) -> Applied {
        let mut applied = Applied::default();
        self.apply(index, &command, &mut applied);
        applied
    }
}
