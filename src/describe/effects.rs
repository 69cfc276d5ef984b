//! Decides whether a call that has succeeded has also had its effect.
//!
//! No match in this file has a wildcard for a request or a command, so a new one must get a decision here.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::calls::UntypedCall;
use super::job_outcome::JobOutcome;
use crate::commands::{
    Answer, AnswerData, CollectionCommand, ConditionKind, JobsCommand, LeaseCommand, LockCommand,
    MapCommand, NamedCondition, Operation, PrefixCommand, Query, QueueCommand, RecordCommand,
    RemoteAnswer, RemoteCommand, RemoteOperation, RemoteOutcome, ScheduleCommand,
    SubscriptionChange, TransactionCommand,
};
use crate::interface::RequestKind;
use crate::types::Bytes;

/// What a call with a result has achieved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Each such call has its effect, or it only reads.
    Certain,
    /// Such a call may change nothing.
    Conditional {
        /// The call without its arguments, such as `stock.update_if`.
        call: String,
        /// Why this call has changed nothing.
        obstacle: Option<String>,
    },
    /// It has read that a job has ended with a result, or why it has none.
    Outcome(Result<(), &'static str>),
}

/// A method whose calls may change nothing.
struct Attempt {
    method: &'static str,
    has_effect: bool,
    /// What prevents an effect.
    obstacle: &'static str,
}

impl UntypedCall {
    /// Returns what this answer means for the caller.
    #[must_use]
    pub fn effect(&self, answer: &Answer) -> Effect {
        let Some(request) = &self.request else { return Effect::Certain };
        let answer = &answer.0;
        let attempt = match &*request.kind {
            // A read confirms a batch that changes nothing.
            _ if self.is_update() => Some(Attempt {
                method: "update",
                has_effect: matches!(answer, AnswerData::Results(_)),
                obstacle: "its function leaves the value as it is",
            }),
            RequestKind::Command { operation, .. } => match operation {
                Operation::Collection { command, .. } => of_command(command, answer),
                Operation::Transaction(transaction) => return of_transaction(transaction, answer),
                Operation::OpenSession
                | Operation::Submit(_)
                | Operation::Process { .. }
                | Operation::SetLimit(_)
                | Operation::OpenClientSession(_)
                | Operation::OpenClientLease(..)
                | Operation::CloseClientSession => None,
            },
            RequestKind::Read(query) => match query {
                Query::JobResult { .. } => return JobOutcome::of(answer).effect(),
                Query::Lease { .. } => needs_item("renew", answer, "the lease has ended"),
                Query::Nothing
                | Query::JobRoom { .. }
                | Query::Usable { .. }
                | Query::Map { .. }
                | Query::Record { .. }
                | Query::Queue { .. }
                | Query::Emitter { .. } => None,
            },
            RequestKind::Subscription { change, .. } => of_subscription(change, answer),
            RequestKind::Publish(publish) => {
                let method = if publish.answered { "publish" } else { "notify" };
                needs_item(method, answer, "nobody has received the event")
            }
            RequestKind::Ready(_)
            | RequestKind::RemoteRead(_)
            | RequestKind::NodeRequest(_)
            | RequestKind::AdminRequest(_) => None,
        };

        let Some(Attempt { method, has_effect, obstacle }) = attempt else {
            return Effect::Certain;
        };
        let call = format!("{}.{method}", self.collection().unwrap_or_default());
        Effect::Conditional { call, obstacle: (!has_effect).then(|| obstacle.into()) }
    }
}

impl JobOutcome<'_> {
    fn effect(&self) -> Effect {
        match self {
            Self::Pending => Effect::Certain,
            Self::Result(_) => Effect::Outcome(Ok(())),
            Self::NoResult(reason) => Effect::Outcome(Err(reason)),
        }
    }
}

fn of_transaction(transaction: &TransactionCommand, answer: &AnswerData) -> Effect {
    let mut obstacle = None;
    if let AnswerData::ConditionFailed(position) = answer {
        let failed = usize::try_from(*position).ok().and_then(|it| transaction.conditions.get(it));
        obstacle = failed.map(|condition| format!("{} does not hold", name_of(condition)));
    } else if let AnswerData::Results(results) = answer {
        obstacle = obstacle_of_all_parts(transaction, results);
    }

    let mut names = Vec::new();
    for (name, _) in &transaction.commands {
        if !names.contains(&name.as_str()) {
            names.push(name.as_str());
        }
    }
    let mut conditions = Vec::from_iter(transaction.conditions.iter().map(name_of));
    conditions.sort();
    conditions.dedup();

    let mut call = String::from("the transaction");
    if !names.is_empty() {
        call += &format!(" on {}", names.join(", "));
    }
    if !conditions.is_empty() {
        call += &format!(" that requires {}", conditions.join(", "));
    }
    Effect::Conditional { call, obstacle }
}

/// Returns the obstacle of the last part, unless any part has had an effect.
fn obstacle_of_all_parts(transaction: &TransactionCommand, results: &[Bytes]) -> Option<String> {
    let mut obstacle = None;
    for ((_, command), result) in transaction.commands.iter().zip(results) {
        let attempt = of_command(command, &AnswerData::decode(result)?)?;
        if attempt.has_effect {
            return None;
        }
        obstacle = Some(attempt.obstacle.into());
    }
    obstacle
}

fn name_of(required: &NamedCondition) -> String {
    let method = match required.condition {
        ConditionKind::Contains(_) | ConditionKind::ContainsEither { .. } => "has",
        ConditionKind::Lacks(_) => "lacks",
        ConditionKind::HasKey(_) => "has_key",
        ConditionKind::Within { .. } | ConditionKind::WithinCbor { .. } => "is_within",
        ConditionKind::Held(_) => "is_held_by",
        ConditionKind::Claimed(_) => "is_valid",
        ConditionKind::Exists(true) => "exists",
        ConditionKind::Exists(false) => "is_missing",
        ConditionKind::HasContents => "has_contents",
    };
    format!("{}.{method}", required.name.as_str())
}

/// Returns `None` if the command always has its effect, or ensures a state, as `create` and `clear` do.
fn of_command(command: &CollectionCommand, answer: &AnswerData) -> Option<Attempt> {
    use CollectionCommand as C;
    match command {
        C::Map(command) | C::ExpiringMap { command, .. } => of_map(command, answer),
        C::Record(command) => of_record(command, answer),
        C::RemoteMap(RemoteCommand::Run { operation, .. }) => of_remote_map(operation, answer),
        C::Jobs(command) => of_jobs(command, answer),
        C::Emitter { change, .. } => of_subscription(change, answer),
        C::Queue(QueueCommand::Pop(_)) => needs_item("pop", answer, "the queue is empty"),
        C::Lock { command: LockCommand::Acquire { waits: false, .. }, .. } => {
            needs_item("try_acquire", answer, "the lock is held")
        }
        C::Lock { command: LockCommand::Release { .. }, .. } => {
            needs_item("release", answer, "the request has ended")
        }
        C::Schedule(ScheduleCommand::Cancel(_)) => needs_item("cancel", answer, NO_KEY),
        C::Lease(LeaseCommand::End(_)) => needs_item("end", answer, "the lease has ended"),
        C::Queue(QueueCommand::Push(_) | QueueCommand::Clear)
        | C::RemoteMap(RemoteCommand::Adopt | RemoteCommand::GiveUp)
        | C::Lock { command: LockCommand::Acquire { waits: true, .. }, .. }
        | C::Schedule(ScheduleCommand::Set { .. })
        | C::Lease(LeaseCommand::Open { .. })
        | C::Prefix(PrefixCommand::BuildIndex | PrefixCommand::Delete { .. })
        | C::Create(_)
        | C::Import { .. }
        | C::Clear(_)
        | C::ForgetShape(_)
        | C::Drop(_)
        | C::DropIfEmpty(_) => None,
    }
}

fn of_map(command: &MapCommand, answer: &AnswerData) -> Option<Attempt> {
    match command {
        MapCommand::Set(_) | MapCommand::Clear => None,
        MapCommand::Insert(entries) => insertion(entries.len(), answer),
        MapCommand::UpdateIf { .. } => needs_item("update_if", answer, OTHER_VALUE),
        MapCommand::UpdateIfVersion { .. } => needs_item("update_if_by", answer, OTHER_VALUE),
        MapCommand::RemoveIf(_) => needs_item("remove_if", answer, OTHER_VALUE),
        MapCommand::Remove(_) => needs_item("remove", answer, NO_KEY),
        MapCommand::Delete(_) => needs_item("delete", answer, NO_KEY),
        MapCommand::Renew(_) => needs_item("renew", answer, NO_KEY),
        MapCommand::Add { .. } | MapCommand::AddCbor { .. } => {
            needs_item("add", answer, "the sum is outside its limits")
        }
    }
}

fn of_record(command: &RecordCommand, answer: &AnswerData) -> Option<Attempt> {
    match command {
        RecordCommand::Set(_) | RecordCommand::Clear => None,
        RecordCommand::Insert(fields) => insertion(fields.len(), answer),
        RecordCommand::UpdateIf { .. } => needs_item("update_if", answer, OTHER_VALUE),
        RecordCommand::Delete { .. } => needs_item("delete", answer, NO_KEY),
    }
}

fn of_remote_map(operation: &RemoteOperation, answer: &AnswerData) -> Option<Attempt> {
    match operation {
        RemoteOperation::Set(_) | RemoteOperation::Clear | RemoteOperation::Adopt => None,
        RemoteOperation::Insert(entries) => insertion(entries.len(), answer),
        RemoteOperation::UpdateIf { .. } => needs_item("update_if", answer, OTHER_VALUE),
        RemoteOperation::RemoveIf { .. } => needs_item("remove_if", answer, OTHER_VALUE),
        RemoteOperation::Remove(_) | RemoteOperation::Delete(_) => {
            needs_item("remove", answer, NO_KEY)
        }
    }
}

fn of_jobs(command: &JobsCommand, answer: &AnswerData) -> Option<Attempt> {
    const ENDED: &str = "the attempt has ended";
    match command {
        JobsCommand::Push { .. }
        | JobsCommand::PushAs { .. }
        | JobsCommand::Ask { .. }
        | JobsCommand::Request { .. }
        | JobsCommand::Forget { .. }
        | JobsCommand::Claim { waits: true, .. } => None,
        JobsCommand::Claim { waits: false, .. } => {
            needs_item("try_claim", answer, "no job is ready")
        }
        JobsCommand::Release(_) => needs_item("release", answer, "the claim has ended"),
        JobsCommand::Complete(_) | JobsCommand::Answer { .. } => {
            needs_item("complete", answer, ENDED)
        }
        JobsCommand::Retry { .. } => needs_item("retry", answer, ENDED),
        JobsCommand::Decline { .. } => needs_item("decline", answer, ENDED),
        JobsCommand::Extend { .. } => needs_item("extend", answer, ENDED),
        JobsCommand::Remove(_) => needs_item("remove", answer, "the job does not exist"),
        JobsCommand::RetryFailed(_) => needs_item("retry_failed", answer, "the job has not failed"),
    }
}

fn of_subscription(change: &SubscriptionChange, answer: &AnswerData) -> Option<Attempt> {
    match change {
        SubscriptionChange::UpdateMetadata { .. } => {
            needs_item("update_metadata", answer, OTHER_VALUE)
        }
        SubscriptionChange::Subscribe { .. }
        | SubscriptionChange::Unsubscribe { .. }
        | SubscriptionChange::Clear => None,
    }
}

/// Judges a call whose answer contains what it has changed.
fn needs_item(
    method: &'static str,
    answer: &AnswerData,
    obstacle: &'static str,
) -> Option<Attempt> {
    Some(Attempt { method, has_effect: items_in(answer)? > 0, obstacle })
}

/// Judges a call whose answer contains the entries that it has not inserted.
fn insertion(entries: usize, answer: &AnswerData) -> Option<Attempt> {
    let has_effect = items_in(answer)? < entries || entries == 0;
    Some(Attempt { method: "insert", has_effect, obstacle: "the key has a value" })
}

/// Returns how many items a call has found. `true` counts as one. Returns `None` if the answer does not show that.
#[expect(clippy::wildcard_enum_match_arm, reason = "no conditional call has another answer")]
fn items_in(answer: &AnswerData) -> Option<usize> {
    Some(match answer {
        AnswerData::Nothing => 0,
        AnswerData::Index(_) => 1,
        AnswerData::Flag(flag) => usize::from(*flag),
        AnswerData::Count(count) => usize::try_from(*count).ok()?,
        AnswerData::Entries(entries) => entries.len(),
        AnswerData::Keys(items) | AnswerData::Values(items) => items.len(),
        AnswerData::Delivered { received, .. } => received.len(),
        AnswerData::Remote(RemoteOutcome::Done(RemoteAnswer::Values(values))) => {
            values.iter().flatten().count()
        }
        AnswerData::Remote(RemoteOutcome::Done(RemoteAnswer::Flags(flags))) => {
            flags.iter().filter(|flag| **flag).count()
        }
        _ => return None,
    })
}

const NO_KEY: &str = "the key has no value";
const OTHER_VALUE: &str = "the value is not the expected one";
