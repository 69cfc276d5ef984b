//! Shows commands as the methods that have created them, and their results.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::catalog::{Catalog, Description, Edit, Printer};
use crate::commands::{
    Answer, AnswerData, CollectionCommand, CollectionKind, ConditionKind, Contents, Expiry, JobId,
    JobTicket, JobsCommand, LeaseCommand, LockCommand, MapCommand, NamedCondition, PrefixCommand,
    QueueCommand, RecordCommand, RemoteAnswer, RemoteCommand, RemoteOperation, RemoteOutcome,
    ScheduleCommand, SubscriptionChange, TransactionCommand,
};
use crate::types::{Bytes, KeyValue, Lease, List, Owner};

impl Catalog {
    pub(super) fn command(
        &self,
        name: &str,
        command: &CollectionCommand,
        answer: Option<&AnswerData>,
    ) -> Description {
        let mut printer = self.printer(name);
        let method = printer.command(command);

        let result = match (command, answer) {
            (CollectionCommand::Jobs(JobsCommand::Push { .. }), Some(AnswerData::Count(job))) => {
                printer.job(JobId(*job))
            }
            (
                CollectionCommand::Jobs(JobsCommand::Ask { .. } | JobsCommand::Request { .. }),
                Some(AnswerData::Keys(tickets)),
            ) => {
                let ticket = tickets.first().and_then(|ticket| JobTicket::from_bytes(ticket));
                ticket.map(|ticket| printer.job(ticket.job)).unwrap_or_default()
            }
            (CollectionCommand::Lease(_), Some(AnswerData::Values(values))) => {
                let lease = values.first().and_then(|lease| postcard::from_bytes(lease).ok());
                printer.concerns(lease.as_ref().map(Lease::to_string).unwrap_or_default())
            }
            (_, answer) => printer.answer(answer, command.steps() == 1),
        };
        if matches!(answer, None | Some(AnswerData::Flag(false))) {
            printer.edits.clear();
        }
        printer.finish(format!("{name}.{method}"), result)
    }

    pub(super) fn transaction(
        &self,
        transaction: &TransactionCommand,
        answer: Option<&AnswerData>,
    ) -> Description {
        let mut whole = Description::default();
        let mut parts = Vec::new();
        for (position, required) in (0..).zip(&transaction.conditions) {
            let part = self.condition(required);
            if answer == Some(&AnswerData::ConditionFailed(position)) {
                whole.result = format!("{} does not hold", part.text);
            }
            parts.push(format!("require {}", part.text));
            whole.nature.checked.extend_from_slice(&part.keys);
            whole.keys.extend(part.keys);
        }

        let answers = if let Some(AnswerData::Results(all)) = answer { &all[..] } else { &[] };
        let mut results = Vec::new();
        for (position, (name, command)) in transaction.commands.iter().enumerate() {
            let answer = answers.get(position).and_then(|answer| AnswerData::decode(answer));
            let part = self.command(name.as_str(), command, answer.as_ref());
            parts.push(part.text);
            results.push(if part.result.is_empty() { "()".into() } else { part.result });
            whole.keys.extend(part.keys);
            whole.nature.checked.extend(part.nature.checked);
            whole.nature.accumulates |= part.nature.accumulates;
            whole.nature.is_owned |= part.nature.is_owned;
        }

        if !answers.is_empty() {
            whole.result = results.join("; ");
        }
        whole.text = format!("transaction {{{}}}", parts.join("; "));
        whole
    }

    fn condition(&self, required: &NamedCondition) -> Description {
        let name = required.name.as_str();
        let mut printer = self.printer(name);
        printer.has_text_keys = required.kind == CollectionKind::Record;

        let method = match &required.condition {
            ConditionKind::Contains(entry) | ConditionKind::ContainsEither { entry, .. } => {
                format!("has({})", printer.entry(entry))
            }
            ConditionKind::Lacks(key) => format!("lacks({})", printer.key(key)),
            ConditionKind::HasKey(key) => format!("has_key({})", printer.key(key)),
            ConditionKind::Within { key, limits } | ConditionKind::WithinCbor { key, limits } => {
                format!("is_within({}, {})", printer.key(key), range(*limits))
            }
            ConditionKind::Held(request) => format!("is_held_by(request {request})"),
            ConditionKind::Claimed(receipt) => format!("is_valid({})", printer.job(receipt.job)),
            ConditionKind::Exists(true) => "exists()".into(),
            ConditionKind::Exists(false) => "is_missing()".into(),
            ConditionKind::HasContents => "has_contents()".into(),
        };
        printer.finish(format!("{name}.{method}"), String::new())
    }
}

impl Printer<'_> {
    /// Shows a result. That of a call on a single item has no brackets.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the others contain no keys or values")]
    pub(super) fn answer(&mut self, answer: Option<&AnswerData>, is_single: bool) -> String {
        match answer.unwrap_or(&AnswerData::Nothing) {
            AnswerData::Nothing => String::new(),
            AnswerData::Entries(entries) if is_single => {
                entries.first().map_or("None".into(), |entry| self.value_of(entry))
            }
            AnswerData::Entries(entries) => self.entries(entries),
            AnswerData::Keys(keys) if is_single => (!keys.is_empty()).to_string(),
            AnswerData::Keys(keys) => self.list(keys, Self::key),
            AnswerData::Values(values) if is_single => {
                values.first().map_or("None".into(), |value| self.item(value))
            }
            AnswerData::Values(values) => self.list(values, Self::item),
            AnswerData::Index(index) => format!("request {index}"),
            AnswerData::Remote(RemoteOutcome::Done(RemoteAnswer::Values(values))) => {
                let mut shown = Vec::new();
                for value in values {
                    shown.push(value.as_ref().map_or("None".into(), |value| self.value(value)));
                }
                shown.join(", ")
            }
            AnswerData::Delivered { received, unanswered } => {
                format!("received by {}, unanswered by {}", received.len(), unanswered.len())
            }
            other => Answer(other.clone()).to_string(),
        }
    }

    /// Shows a method that has a second form for several keys.
    pub(super) fn with_keys(&mut self, method: &str, keys: &[Bytes]) -> String {
        match keys {
            [key] => format!("{method}({})", self.key(key)),
            _ => format!("{method}_all({})", self.list(keys, Self::key)),
        }
    }

    pub(super) fn job(&mut self, job: JobId) -> String {
        self.concerns(job.to_string())
    }

    pub(super) fn subscription(&mut self, change: &SubscriptionChange) -> String {
        self.has_text_keys = true;
        self.nature.subscribes = true;
        match change {
            SubscriptionChange::Subscribe { event, .. } => {
                format!("subscribe({})", self.key(event))
            }
            SubscriptionChange::Unsubscribe { event } => {
                format!("unsubscribe({})", self.key(event))
            }
            SubscriptionChange::UpdateMetadata { event, new, expected } => {
                format!("update_metadata({}, {new}, {expected})", self.key(event))
            }
            SubscriptionChange::Clear => "clear()".into(),
        }
    }

    fn command(&mut self, command: &CollectionCommand) -> String {
        use CollectionCommand as C;
        self.is_conditional = matches!(command, C::Queue(QueueCommand::Pop(_)) | C::Create(_));
        self.nature.accumulates = matches!(
            command,
            C::Queue(QueueCommand::Push(_) | QueueCommand::Pop(_))
                | C::Jobs(JobsCommand::Push { .. } | JobsCommand::PushAs { .. })
                | C::Lease(LeaseCommand::Open { .. })
        );

        match command {
            C::Map(command) => self.map(command),
            C::ExpiringMap { expiry, command } => {
                self.nature.is_owned =
                    matches!(expiry, Expiry::WithOwner(_)) && lease_of(*expiry).is_none();
                option_of(*expiry) + &self.map(command)
            }
            C::Prefix(PrefixCommand::BuildIndex) => "build_index()".into(),
            C::Prefix(PrefixCommand::Delete { prefix, limit }) => {
                format!("prefix({}).delete_up_to({limit})", self.prefix(prefix))
            }
            C::Queue(QueueCommand::Push(values)) => match &values[..] {
                [value] => format!("push({})", self.item(value)),
                _ => format!("push_all({})", self.list(values, Self::item)),
            },
            C::Queue(QueueCommand::Pop(1)) => "pop()".into(),
            C::Queue(QueueCommand::Pop(count)) => format!("pop_many({count})"),
            C::Queue(QueueCommand::Clear) | C::Clear(_) => "clear()".into(),
            C::ForgetShape(_) => "forget_codec()".into(),
            C::Record(command) => self.record(command),
            C::Emitter { change, .. } => self.subscription(change),
            C::RemoteMap(RemoteCommand::Run { operation, .. }) => self.remote(operation),
            C::RemoteMap(RemoteCommand::Adopt) => "adopt()".into(),
            C::RemoteMap(RemoteCommand::GiveUp) => "give_up()".into(),
            C::Create(contents) => format!("create({})", self.contents(contents)),
            C::Import { contents, .. } => format!("import({})", self.contents(contents)),
            C::Drop(_) => "drop_collection()".into(),
            C::DropIfEmpty(_) => "drop_if_empty()".into(),
            C::Lock { command: LockCommand::Acquire { value, waits, .. }, .. } => {
                format!("{}({})", if *waits { "acquire" } else { "try_acquire" }, self.value(value))
            }
            C::Lock { command: LockCommand::Release { request }, .. } => {
                format!("release(request {request})")
            }
            C::Jobs(command) => self.jobs(command),
            C::Schedule(command) => self.schedule(command),
            C::Lease(LeaseCommand::Open { value, time, .. }) => {
                format!("open({}, {time} ticks)", self.value(value))
            }
            C::Lease(LeaseCommand::End(lease)) => {
                format!("end({})", self.concerns(lease.to_string()))
            }
        }
    }

    fn map(&mut self, command: &MapCommand) -> String {
        self.is_conditional = matches!(
            command,
            MapCommand::Insert(_)
                | MapCommand::UpdateIf { .. }
                | MapCommand::UpdateIfVersion { .. }
                | MapCommand::RemoveIf(_)
        );

        match command {
            MapCommand::Set(entries) => self.with_entries("set", entries),
            MapCommand::Insert(entries) => self.with_entries("insert", entries),
            MapCommand::UpdateIf { entry, expected } => {
                format!("update_if({}, {})", self.entry(entry), self.value(expected))
            }
            MapCommand::UpdateIfVersion { entry, .. } => {
                format!("update_if_by({})", self.entry(entry))
            }
            MapCommand::Remove(keys) => self.with_keys("remove", keys),
            MapCommand::RemoveIf(entry) => format!("remove_if({})", self.entry(entry)),
            MapCommand::Delete(keys) => self.with_keys("delete", keys),
            MapCommand::Clear => "clear()".into(),
            MapCommand::Renew(key) => format!("renew({})", self.key(key)),
            MapCommand::Add { key, number, limits }
            | MapCommand::AddCbor { key, number, limits } => {
                self.nature.accumulates = true;
                self.is_conditional = *limits != (i64::MIN, i64::MAX);
                if self.is_conditional {
                    format!("add_within({}, {number}, {})", self.key(key), range(*limits))
                } else {
                    format!("add({}, {number})", self.key(key))
                }
            }
        }
    }

    fn record(&mut self, command: &RecordCommand) -> String {
        self.has_text_keys = true;
        self.is_conditional =
            matches!(command, RecordCommand::Insert(_) | RecordCommand::UpdateIf { .. });

        match command {
            RecordCommand::Set(field) => format!("set({})", self.entry(field)),
            RecordCommand::Insert(fields) => match &fields[..] {
                [field] => format!("insert({})", self.entry(field)),
                _ => format!("insert_instance({})", self.entries(fields)),
            },
            RecordCommand::UpdateIf { fields, expected } => match (&fields[..], &expected[..]) {
                ([field], [expected]) if field.key() == expected.key() => {
                    format!("update_if({}, {})", self.entry(field), self.value_of(expected))
                }
                _ => {
                    let expected = self.entries(expected);
                    format!("update_instance_if({}, {expected})", self.entries(fields))
                }
            },
            RecordCommand::Delete { field } => format!("delete({})", self.key(field)),
            RecordCommand::Clear => "clear()".into(),
        }
    }

    /// A remote map has the methods of a map.
    fn remote(&mut self, operation: &RemoteOperation) -> String {
        let entries = |pairs: &[(Bytes, Bytes)]| -> List<KeyValue> {
            pairs.iter().map(|(key, value)| KeyValue::new(key, value)).collect()
        };
        self.map(&match operation.clone() {
            RemoteOperation::Set(pairs) => MapCommand::Set(entries(&pairs)),
            RemoteOperation::Insert(pairs) => MapCommand::Insert(entries(&pairs)),
            RemoteOperation::UpdateIf { key, value, expected } => {
                MapCommand::UpdateIf { entry: KeyValue::new(&key, &value), expected }
            }
            RemoteOperation::Remove(keys) => MapCommand::Remove(keys.into()),
            RemoteOperation::RemoveIf { key, expected } => {
                MapCommand::RemoveIf(KeyValue::new(&key, &expected))
            }
            RemoteOperation::Delete(keys) => MapCommand::Delete(keys.into()),
            RemoteOperation::Clear => MapCommand::Clear,
            RemoteOperation::Adopt => return "adopt()".into(),
        })
    }

    fn jobs(&mut self, command: &JobsCommand) -> String {
        match command {
            JobsCommand::Push { value, .. } | JobsCommand::PushAs { value, .. } => {
                format!("push({})", self.item(value))
            }
            JobsCommand::Ask { value, .. } => format!("ask({})", self.item(value)),
            JobsCommand::Request { value, deadline, .. } => {
                format!("request({}, {deadline} ticks)", self.item(value))
            }
            JobsCommand::Forget { ticket, .. } => format!("forget({})", self.job(ticket.job)),
            JobsCommand::Answer { receipt, result } => {
                format!("complete({}, {})", self.job(receipt.job), self.result(result))
            }
            JobsCommand::Claim { limit, ticks, waits, .. } => {
                let limit = (*limit).max(1);
                format!("{}({limit}, {ticks} ticks)", if *waits { "claim" } else { "try_claim" })
            }
            JobsCommand::Release(claim) => format!("release(request {})", claim.0),
            JobsCommand::Complete(receipt) => format!("complete({})", self.job(receipt.job)),
            JobsCommand::Retry { receipt, delay, reason } => {
                format!("retry({}, {delay} ticks, {reason:?})", self.job(receipt.job))
            }
            JobsCommand::Decline { receipt, reason } => {
                format!("decline({}, {reason:?})", self.job(receipt.job))
            }
            JobsCommand::Extend { receipt, ticks } => {
                format!("extend({}, {ticks} ticks)", self.job(receipt.job))
            }
            JobsCommand::Remove(job) => format!("remove({})", self.job(*job)),
            JobsCommand::RetryFailed(job) => format!("retry_failed({})", self.job(*job)),
        }
    }

    fn schedule(&mut self, command: &ScheduleCommand) -> String {
        match command {
            ScheduleCommand::Cancel(key) => format!("cancel({})", self.item(key)),
            ScheduleCommand::Set { key, expiry, period, transaction } => {
                let key = self.item(key);
                let transaction = TransactionCommand::decode(transaction).unwrap_or_default();
                let Description { text, keys, .. } = self.catalog.transaction(&transaction, None);
                self.keys.extend(keys);

                match (expiry, lease_of(*expiry)) {
                    _ if *period > 0 => format!("every({key}, {period} ticks, {text})"),
                    (Expiry::After(ticks), _) => format!("after({key}, {ticks} ticks, {text})"),
                    (_, Some(lease)) => format!("when_lease_ends({key}, {lease}, {text})"),
                    (_, None) => format!("when_process_ends({key}, {text})"),
                }
            }
        }
    }

    fn contents(&mut self, contents: &Contents) -> String {
        self.has_text_keys = contents.kind() == CollectionKind::Record;
        self.edits.push(Edit::Clear);
        let entries = match contents {
            Contents::Map(entries) | Contents::Record(entries) => entries.clone(),
            Contents::ExpiringMap(all) => all.iter().map(|(entry, _)| entry.clone()).collect(),
            Contents::Queue(values) => {
                for value in values {
                    self.edits.push(Edit::Push(self.value(value)));
                }
                return self.list(values, Self::item);
            }
        };

        for entry in &entries {
            self.edits.push(Edit::Set(self.key_text(entry.key()), self.value_of(entry)));
        }
        self.entries(&entries)
    }

    fn with_entries(&mut self, method: &str, entries: &[KeyValue]) -> String {
        if let [entry] = entries {
            return format!("{method}({})", self.entry(entry));
        }

        for entry in entries {
            self.key(entry.key());
        }
        format!("{method}_all({})", self.entries(entries))
    }
}

/// Shows the option of a handle that sets this expiry.
fn option_of(expiry: Expiry) -> String {
    match (expiry, lease_of(expiry)) {
        (Expiry::Never, _) => String::new(),
        (Expiry::Unchanged, _) => "keeps_expiry().".into(),
        (Expiry::After(ticks), _) => format!("expires_after({ticks} ticks)."),
        (Expiry::WithOwner(_), Some(lease)) => format!("owned_by({lease})."),
        (Expiry::WithOwner(_), None) => "owned().".into(),
    }
}

/// Returns the lease that the application has named. That of a client stands for its process.
fn lease_of(expiry: Expiry) -> Option<Lease> {
    let Expiry::WithOwner(Some(Owner::Lease(lease))) = expiry else { return None };
    lease.client().is_none().then_some(lease)
}

fn range(limits: (i64, i64)) -> String {
    match limits {
        (least, i64::MAX) => format!("{least}.."),
        (i64::MIN, most) => format!("..={most}"),
        (least, most) => format!("{least}..={most}"),
    }
}
