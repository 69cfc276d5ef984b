//! Executes the commands of a transaction together, at once or when it is due.

use alloc::vec::Vec;

use super::apply::Executor;
use super::effects::Applied;
use super::state::ReplicatedState;
use crate::collections::holds;
use crate::commands::{
    Answer, AnswerData, Change, ChangeKind, CollectionCommand, CollectionKind, Expiry,
    LeaseCommand, NamedCondition, Refusal, ScheduleChange, ScheduleCommand, ScheduleFailure,
    ScheduledTransaction, TransactionCommand,
};
use crate::tables::CollectionRef;
use crate::types::{Index, KeyValue, List, Name, Owner, Shape, SortedMap, SortedSet};

impl ReplicatedState {
    /// Executes a transaction that was removed from a schedule because `deadline` has passed, or its
    /// owner has ended. Returns the number of its steps.
    pub(super) fn run_scheduled(
        &mut self,
        index: Index,
        schedule: &Name,
        due: Option<KeyValue>,
        deadline: u64,
        changes: &mut Vec<Change>,
    ) -> u64 {
        let Some(due) = due else { return 1 };
        if self.delays(&due) {
            // Its owner has ended, and must not wait with it. So it gets a deadline instead.
            self.edit(index, schedule, changes, |it| it.write(due, Expiry::After(0)));
            return 1;
        }
        let ScheduledTransaction { period, shapes, transaction } =
            ScheduledTransaction::decode(due.value()).expect("schedules contain transactions");
        let key = due.to_bytes().0;
        let shape = self.shape(schedule).cloned();
        if period > 0 {
            // Before the execution, so that the transaction can cancel itself. If the group was too slow,
            // it continues from now.
            let next = deadline.saturating_add(period).checked_sub(self.time).unwrap_or(period);
            self.edit(index, schedule, changes, |it| it.write(due, Expiry::After(next)));
        }
        let mut applied = Applied { changes: core::mem::take(changes), ..Applied::default() };
        let mut executor = Executor::new(self, index, &mut applied, &shapes);
        let change = match executor.run_transaction(&transaction) {
            Ok(AnswerData::ConditionFailed(position)) => {
                let failure = ScheduleFailure::Condition { position };
                ScheduleChange::Failed { key, failure }
            }
            Ok(_) => ScheduleChange::Executed { key },
            Err(reason) => {
                let failure = ScheduleFailure::Refused(reason);
                ScheduleChange::Failed { key, failure }
            }
        };
        *changes = applied.changes;
        let (name, kind) = (schedule.clone(), ChangeKind::Schedule(change));
        changes.push(Change { index, name, kind, shape });
        transaction.steps().saturating_add(1)
    }
}

impl Executor<'_> {
    pub(super) fn edit_schedule(
        &mut self,
        name: &Name,
        command: &ScheduleCommand,
    ) -> Result<Answer, Refusal> {
        let flag = |flag| Answer(AnswerData::Flag(flag));
        let (key, expiry, period, transaction) = match command {
            ScheduleCommand::Cancel(key) => {
                return self.edit(name, CollectionKind::Schedule, |schedule| {
                    flag(schedule.remove(key).is_some())
                });
            }
            ScheduleCommand::Set { key, expiry, period, transaction } => {
                (key, *expiry, *period, TransactionCommand::decode(transaction))
            }
        };
        self.check_schedule(name, 1, command)?;
        if !self.are_shapes_checked {
            let fields = transaction.as_ref().map(TransactionCommand::fields);
            self.check_shapes(&fields.unwrap_or_default())?;
        }
        let transaction = transaction.ok_or(Refusal::NotTransactional)?;
        let scheduled =
            ScheduledTransaction { period, shapes: self.shapes_of(&transaction), transaction };
        let entry = KeyValue::new(key, &scheduled.encode());
        let keeps_rhythm = self.state.rules().keeps_rhythm;
        self.edit(name, CollectionKind::Schedule, |schedule| {
            let regular = schedule.as_ref().entry(key).filter(|_| period > 0);
            if regular == Some(&entry) {
                return flag(true);
            }
            let replaced = regular.and_then(|it| ScheduledTransaction::decode(it.value()));
            let continues = keeps_rhythm && replaced.is_some_and(|it| it.period == period);
            let expiry = if continues { Expiry::Unchanged } else { expiry };
            flag(schedule.write(entry, expiry).is_some())
        })
    }

    /// Returns the stated shapes that a scheduled transaction needs: all if it schedules others in turn.
    fn shapes_of(&self, transaction: &TransactionCommand) -> Vec<(Name, Shape)> {
        let used: SortedSet<&Name> = transaction.collections().map(|(name, _)| name).collect();
        let is_needed = |(name, _): &&(Name, Shape)| transaction.schedules() || used.contains(name);
        self.shapes.iter().filter(is_needed).cloned().collect()
    }

    /// Returns why a command on a schedule would be refused. `added` is the number of transactions that
    /// the log entry adds until then.
    fn check_schedule(
        &self,
        name: &Name,
        added: u64,
        command: &ScheduleCommand,
    ) -> Result<(), Refusal> {
        let ScheduleCommand::Set { key, expiry, transaction, .. } = command else { return Ok(()) };
        let has_end = matches!(expiry, Expiry::After(_) | Expiry::WithOwner(Some(_)));
        if !has_end || TransactionCommand::decode(transaction).is_none() {
            return Err(Refusal::NotTransactional);
        }
        let schedule = self.state.collection(name.as_str());
        let len = schedule.map_or(0, CollectionRef::len);
        let is_replaced = schedule.is_some_and(|schedule| schedule.entry(key).is_some());
        if !is_replaced && len + added > MAX_SCHEDULED {
            return Err(Refusal::ScheduleFull);
        }
        Ok(())
    }

    /// Executes all commands if all conditions hold.
    ///
    /// # Errors
    /// If any of the commands would be refused. Nothing has changed then.
    pub(super) fn run_transaction(
        &mut self,
        transaction: &TransactionCommand,
    ) -> Result<AnswerData, Refusal> {
        self.check_transaction(transaction)?;
        self.are_shapes_checked = true;
        let fails = |condition: &NamedCondition| {
            !holds(self.state.collection(condition.name.as_str()), &condition.condition)
        };
        if let Some(position) = transaction.conditions.iter().position(fails) {
            return Ok(AnswerData::ConditionFailed(position as u64));
        }
        self.check_room_for_results(transaction)?;

        let mut results = List::new();
        for (name, command) in &transaction.commands {
            let result = self.edit_collection(name, command);
            results.push(result.expect("a refusal was ruled out before").0.encode());
        }
        Ok(AnswerData::Results(results))
    }

    /// Returns why any of the commands would be refused.
    fn check_transaction(&self, transaction: &TransactionCommand) -> Result<(), Refusal> {
        let mut kinds = SortedMap::<_, _>::new();
        for (name, kind) in transaction.collections() {
            let kind = kind.ok_or(Refusal::NotTransactional)?;
            let found = self.state.collection(name.as_str()).map_or(kind, CollectionRef::kind);
            // An earlier command of the transaction may create it.
            let actual = *kinds.entry(name).or_insert_with(|| found);
            if actual != kind {
                return Err(Refusal::WrongKind { actual });
            }
        }
        let (mut scheduled, mut ended) = (0, Vec::new());
        for (name, command) in &transaction.commands {
            self.check_owner(name, command)?;
            if command.owner().is_some_and(|owner| ended.contains(&owner)) {
                return Err(Refusal::LeaseEnded);
            }
            if let CollectionCommand::Lease(LeaseCommand::End(lease)) = command {
                ended.push(Owner::Lease(*lease));
            }
            if let CollectionCommand::Prefix(_) = command {
                self.check_index(name)?;
            }
            if let CollectionCommand::Schedule(command) = command {
                scheduled += 1;
                self.check_schedule(name, scheduled, command)?;
            }
        }
        if self.shapes.is_empty() { Ok(()) } else { self.check_shapes(&transaction.fields()) }
    }
}

/// The most transactions of one schedule. It is part of the meaning of a command, so changing it
/// requires a new format version.
const MAX_SCHEDULED: u64 = 65_536;
