//! The limit of the state, which keeps a bug of an application from filling the memory of all members.
//!
//! An entry is checked once: after the lookup of duplicates, and before any effect. So the state can exceed
//! its limit by what one entry adds, and no transaction is refused halfway.

use alloc::vec::Vec;

use super::snapshot_items::StateLimit;
use super::state::ReplicatedState;
use crate::collections::jobs::results::Budget;
use crate::commands::{
    CollectionCommand, ConditionKind, JobReceipt, JobsCommand, LeaseCommand, MapCommand, Operation,
    PrefixCommand, QueueCommand, RecordCommand, Refusal, ScheduleCommand, ScheduledTransaction,
    SubscriptionChange, TransactionCommand,
};
use crate::interface::{Diagnostic, Event};
use crate::types::{Index, KeyValue, Name};

/// Up to which size of the state a command is executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Allowance {
    Limit,
    /// A tenth more than the limit.
    Reserve,
    Any,
}

impl ReplicatedState {
    /// Returns the size of all collections, with the results of jobs.
    pub(crate) fn data_bytes(&self) -> u64 {
        self.collections.bytes()
    }

    /// Returns the size that the limit counts.
    pub(crate) fn limited_bytes(&self) -> u64 {
        self.data_bytes() - self.result_budget().map_or(0, |budget| budget.used)
    }

    /// Returns the room for the results of jobs, unless they count as part of the state.
    pub(crate) fn result_budget(&self) -> Option<Budget<'_>> {
        let rules = self.rules();
        let budget = Budget {
            limit: self.limit().map_or(u64::MAX, |limit| limit / PARTS_PER_RESULT_BUDGET),
            used: self.collections.job_queues().result_bytes,
            all_queues: rules.has_one_share.then_some(&self.collections),
        };
        rules.has_result_budget.then_some(budget)
    }

    /// Records a refusal that may cause an attempt at a job to fail.
    pub(super) fn on_refused(&mut self, index: Index) {
        if let Some(limit) = &mut self.limit {
            limit.last_refusal = index;
        }
    }

    pub(crate) fn limit(&self) -> Option<u64> {
        self.limit?.bytes
    }

    /// Returns whether a limit was ever set or removed.
    pub(crate) fn has_chosen_limit(&self) -> bool {
        self.limit.is_some()
    }

    pub(super) fn set_limit(&mut self, bytes: Option<u64>) {
        let last_refusal = self.limit.map_or(Index::ZERO, |it| it.last_refusal);
        self.limit = Some(StateLimit { bytes, last_refusal });
    }

    #[inline(always)]
    pub(super) fn is_full(&self) -> bool {
        self.exceeds(Allowance::Limit)
    }

    /// Returns the event for the entry that was applied last, if the state is full.
    pub(crate) fn report_if_full(&self, index: Index) -> Option<Event> {
        let StateLimit { bytes, last_refusal } = self.limit.filter(|_| self.is_full())?;
        let refused = last_refusal == index;
        Some(Event::Diagnostic(Diagnostic::StateFull {
            bytes: self.limited_bytes(),
            limit: bytes?,
            refused,
        }))
    }

    /// Checks an operation while the state is full.
    pub(super) fn admit(&mut self, index: Index, operation: &Operation) -> Result<(), Refusal> {
        let allowance = match operation {
            Operation::Collection { name, command } => self.allowance(name, command),
            Operation::Transaction(it) if belongs_to_job(it) => {
                self.allowance_of_all(it).max(Allowance::Reserve)
            }
            Operation::Transaction(it) => self.allowance_of_all(it),
            Operation::OpenSession
            | Operation::Submit(_)
            | Operation::Process { .. }
            | Operation::SetLimit(_)
            | Operation::OpenClientSession(_)
            | Operation::CloseClientSession
            | Operation::OpenClientLease(..) => Allowance::Any,
        };
        let Some(limit) = self.limit().filter(|_| self.exceeds(allowance)) else { return Ok(()) };
        self.on_refused(index);
        Err(Refusal::StateFull { limit })
    }

    /// Returns the collections that an operation may create. Even a removal creates an empty one.
    pub(super) fn missing_collections(&self, operation: &Operation) -> Vec<Name> {
        let names = match operation {
            Operation::Collection { name, .. } => Vec::from([name]),
            Operation::Transaction(it) => it.commands.iter().map(|(name, _)| name).collect(),
            Operation::OpenSession
            | Operation::Submit(_)
            | Operation::Process { .. }
            | Operation::SetLimit(_)
            | Operation::OpenClientSession(_)
            | Operation::CloseClientSession
            | Operation::OpenClientLease(..) => Vec::new(),
        };
        names.into_iter().filter(|it| self.collection(it.as_str()).is_none()).cloned().collect()
    }

    /// Returns whether a call was refused since the claim of an attempt. That may be why it has failed.
    pub(super) fn has_refused_since(&self, receipt: JobReceipt) -> bool {
        self.limit.is_some_and(|it| it.last_refusal > receipt.claim().index())
    }

    /// Returns whether a due transaction of a schedule must wait until there is room.
    pub(super) fn delays(&self, due: &KeyValue) -> bool {
        let adds_data =
            |it: ScheduledTransaction| self.allowance_of_all(&it.transaction) <= Allowance::Reserve;
        self.exceeds(Allowance::Reserve)
            && ScheduledTransaction::decode(due.value()).is_some_and(adds_data)
    }

    /// Returns the schedule whose next transaction is the first that need not wait, with its deadline.
    pub(super) fn next_schedule(&self) -> Option<&(u64, Name)> {
        let mut schedules = self.collections.deadlines().of_schedules().take(MAX_WAITING_SCHEDULES);
        if !self.exceeds(Allowance::Reserve) {
            return schedules.next();
        }
        schedules.find(|(_, name)| {
            let schedule = self.collection(name.as_str()).expect("it is listed");
            schedule.expired(self.time).next().is_none_or(|due| !self.delays(due))
        })
    }

    #[inline(always)]
    fn exceeds(&self, allowance: Allowance) -> bool {
        self.limit().is_some_and(|limit| match allowance {
            // Most states are far below their limit, and the first comparison is cheaper.
            Allowance::Limit => self.data_bytes() > limit && self.limited_bytes() > limit,
            Allowance::Reserve => self.limited_bytes() > limit.saturating_add(limit / 10),
            Allowance::Any => false,
        })
    }

    fn allowance_of_all(&self, transaction: &TransactionCommand) -> Allowance {
        let each = transaction.commands.iter().map(|(name, command)| self.allowance(name, command));
        each.min().unwrap_or(Allowance::Any)
    }

    /// What a program repeats at each start may use the reserve, so that it can start while the state is full.
    fn allowance(&self, name: &Name, command: &CollectionCommand) -> Allowance {
        use Allowance::{Any, Limit, Reserve};
        use CollectionCommand as Command;

        let found = self.collection(name.as_str());
        let if_new = |allowance| if found.is_some() { Any } else { allowance };
        match command {
            Command::Map(command) | Command::ExpiringMap { command, .. } => match command {
                MapCommand::Set(_)
                | MapCommand::Insert(_)
                | MapCommand::UpdateIf { .. }
                | MapCommand::UpdateIfVersion { .. }
                | MapCommand::Add { .. }
                | MapCommand::AddCbor { .. } => Limit,
                MapCommand::Remove(_)
                | MapCommand::RemoveIf(_)
                | MapCommand::Delete(_)
                | MapCommand::Clear
                | MapCommand::Renew(_) => Any,
            },
            Command::Schedule(ScheduleCommand::Set { key, .. }) => {
                if found.is_some_and(|it| it.entry(key).is_some()) { Reserve } else { Limit }
            }
            Command::Create(_) | Command::Prefix(PrefixCommand::BuildIndex) => if_new(Limit),
            Command::RemoteMap(_) => if_new(Reserve),
            Command::Jobs(JobsCommand::Answer { .. }) if self.result_budget().is_none() => Reserve,
            Command::Queue(QueueCommand::Push(_))
            | Command::Record(
                RecordCommand::Set(_) | RecordCommand::Insert(_) | RecordCommand::UpdateIf { .. },
            )
            | Command::Jobs(
                JobsCommand::Push { .. }
                | JobsCommand::PushAs { .. }
                | JobsCommand::Ask { .. }
                | JobsCommand::Request { .. },
            )
            | Command::Lease(LeaseCommand::Open { .. })
            | Command::Import { .. } => Limit,
            Command::Emitter { change, .. } => match change {
                SubscriptionChange::Subscribe { .. } => Reserve,
                SubscriptionChange::UpdateMetadata { .. } => Limit,
                SubscriptionChange::Unsubscribe { .. } | SubscriptionChange::Clear => Any,
            },
            Command::Queue(QueueCommand::Pop(_) | QueueCommand::Clear)
            | Command::Record(RecordCommand::Delete { .. } | RecordCommand::Clear)
            | Command::Schedule(ScheduleCommand::Cancel(_))
            | Command::Lease(LeaseCommand::End(_))
            | Command::Prefix(PrefixCommand::Delete { .. })
            | Command::Jobs(_)
            | Command::Lock { .. }
            | Command::Drop(_)
            | Command::DropIfEmpty(_)
            | Command::ForgetShape(_)
            | Command::Clear(_) => Any,
        }
    }
}

/// Returns whether a transaction completes a job, or depends on an attempt at one.
fn belongs_to_job(transaction: &TransactionCommand) -> bool {
    let completes = |it: &_| {
        matches!(
            it,
            (_, CollectionCommand::Jobs(JobsCommand::Complete(_) | JobsCommand::Answer { .. }))
        )
    };
    transaction.commands.iter().any(completes)
        || transaction.conditions.iter().any(|it| matches!(it.condition, ConditionKind::Claimed(_)))
}

/// The most waiting schedules that another one can overtake. Changing it requires a new format version.
const MAX_WAITING_SCHEDULES: usize = 64;

/// With a fifth for results and a tenth in reserve, the default limit still fits into `max_snapshot_bytes`. Changing it
/// requires a new format version.
const PARTS_PER_RESULT_BUDGET: u64 = 5;
