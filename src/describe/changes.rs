//! Shows changes, published events, and what a local read has seen.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::catalog::{Catalog, Description, Edit, Printer};
use crate::commands::{
    Change, ChangeKind, CollectionKind, EmitterChange, EntryChange, JobsChange, LeaseChange,
    LockChange, QueueChange, ScheduleChange,
};
use crate::interface::Emission;
use crate::node::Node;
use crate::tables::CollectionRef;
use crate::types::{Bytes, KeyValue, Shape};

/// The part of a collection that a local read has used.
#[derive(Clone, Debug, PartialEq)]
pub struct LocalRead {
    name: String,
    prefix: Bytes,
    is_followed: bool,
    kind: Option<CollectionKind>,
    /// The first entries with the prefix.
    entries: Vec<KeyValue>,
}

impl LocalRead {
    /// Reads the entry with a key, or the first entries with a prefix.
    #[must_use]
    pub fn of(node: &Node, name: &str, prefix: &[u8]) -> Self {
        let (found, visible) = node.untyped(name);
        let kind = found.map(CollectionRef::kind);

        let mut entries = Vec::new();
        if let Some(found) = found {
            if kind == Some(CollectionKind::Map) {
                entries.extend(found.entry(prefix).cloned());
            }
            if entries.is_empty() {
                let slots = found.slots().filter(|slot| slot.key.starts_with(prefix));
                for slot in slots.take(MOST_ENTRIES) {
                    entries.push(KeyValue::new(&slot.key, &slot.value));
                }
            }
        }
        let is_followed = visible.covers(prefix)
            || (!prefix.is_empty() && (visible.covers_key(prefix) || !entries.is_empty()));
        Self { name: name.into(), prefix: prefix.into(), is_followed, kind, entries }
    }
}

impl Catalog {
    /// Adds the types that the collection of a change has, and returns them.
    pub fn add_change<'a>(&mut self, change: &'a Change) -> Option<&'a Shape> {
        // The shape of an emitter is that of its metadata.
        let shape = change.shape.as_ref().filter(|_| change.kind() != CollectionKind::Emitter);
        shape.inspect(|shape| self.add_shape(change.collection(), shape))
    }

    /// Describes a change.
    #[must_use]
    pub fn change(&self, change: &Change) -> Description {
        let mut printer = self.printer(change.collection());
        printer.has_text_keys =
            matches!(change.kind, ChangeKind::Record(_) | ChangeKind::Emitter(_));
        let text = printer.change(&change.kind);
        printer.finish(text, String::new())
    }

    /// Describes a published event.
    #[must_use]
    pub fn emission(&self, emission: &Emission) -> Description {
        let mut printer = self.printer(emission.emitter());
        printer.has_text_keys = true;
        let event = printer.key(&emission.event);
        let text = format!("{}({event}, {})", emission.emitter(), printer.item(&emission.payload));
        printer.finish(text, String::new())
    }

    /// Describes a local read.
    #[must_use]
    pub fn local_read(&self, read: &LocalRead) -> Description {
        let LocalRead { name, prefix, entries, .. } = read;
        let mut printer = self.printer(name);
        printer.has_text_keys = read.kind == Some(CollectionKind::Record);
        let text = if prefix.is_empty() {
            name.clone()
        } else {
            format!("{name}[{}]", printer.prefix(prefix))
        };

        let mut result = match read.kind {
            _ if !read.is_followed => "not followed".into(),
            _ if printer.keys.iter().any(|key| !key.is_prefix) => {
                entries.first().map_or("None".into(), |entry| printer.value_of(entry))
            }
            None | Some(CollectionKind::Map | CollectionKind::Record) => printer.entries(entries),
            Some(CollectionKind::Queue) => {
                let values: Vec<Bytes> = entries.iter().map(KeyValue::value_bytes).collect();
                printer.list(&values, |printer, value| printer.value(value))
            }
            Some(_) => format!("{} items", entries.len()),
        };
        if entries.len() == MOST_ENTRIES {
            result += " …";
        }
        printer.finish(text, result)
    }
}

impl Printer<'_> {
    fn change(&mut self, change: &ChangeKind) -> String {
        let name = self.name;
        match change {
            ChangeKind::Map(change)
            | ChangeKind::Record(change)
            | ChangeKind::RemoteMap { change, .. } => self.entry_change(change),
            ChangeKind::Expired(entry) => self.removal(entry, "expires"),
            ChangeKind::Queue(QueueChange::Add { value }) => {
                self.edits.push(Edit::Push(self.value(value)));
                format!("{name}: {} is added", self.item(value))
            }
            ChangeKind::Queue(QueueChange::Remove { value }) => {
                self.edits.push(Edit::Pop);
                format!("{name}: {} is removed", self.item(value))
            }
            ChangeKind::Queue(QueueChange::Clear) | ChangeKind::Dropped(_) => {
                self.entry_change(&EntryChange::Clear)
            }
            ChangeKind::Queue(QueueChange::Empty | QueueChange::NotEmpty)
            | ChangeKind::RemoteFailed { .. } => format!("{name}: {change}"),
            ChangeKind::Emitter(change) => format!("{name}: {}", self.emitter_change(change)),
            ChangeKind::Jobs(change) => format!("{name}: {}", self.jobs_change(change)),
            ChangeKind::Lock(LockChange::Acquired { request, value, .. }) => {
                self.edits.push(Edit::Set(format!("request {request}"), self.value(value)));
                format!("{name} is granted to request {request}")
            }
            ChangeKind::Lock(LockChange::Released { request, .. }) => {
                self.edits.push(Edit::Remove(format!("request {request}")));
                format!("{name} is no longer held by request {request}")
            }
            ChangeKind::Schedule(ScheduleChange::Executed { key }) => {
                format!("{name}[{}] is executed", self.item(key))
            }
            ChangeKind::Schedule(ScheduleChange::Failed { key, failure }) => {
                format!("{name}[{}] fails: {failure}", self.item(key))
            }
            ChangeKind::Lease(LeaseChange::Opened { lease, value }) => {
                self.edits.push(Edit::Set(lease.to_string(), self.value(value)));
                format!("{name}: {} opens", self.concerns(lease.to_string()))
            }
            ChangeKind::Lease(LeaseChange::Ended { lease, value }) => {
                self.edits.push(Edit::Remove(lease.to_string()));
                format!(
                    "{name}: {} of {} ends",
                    self.concerns(lease.to_string()),
                    self.value(value)
                )
            }
        }
    }

    fn entry_change(&mut self, change: &EntryChange) -> String {
        match change {
            EntryChange::Insert(entry) | EntryChange::Update { new: entry, .. } => {
                let key = self.key(entry.key());
                let value = self.value_of(entry);
                let text = format!("{}[{key}] = {value}", self.name);
                self.edits.push(Edit::Set(key, value));
                text
            }
            EntryChange::Remove(entry) => self.removal(entry, "is removed"),
            EntryChange::Clear => {
                self.edits.push(Edit::Clear);
                format!("{} is cleared", self.name)
            }
        }
    }

    fn removal(&mut self, entry: &KeyValue, verb: &str) -> String {
        let key = self.key(entry.key());
        let text = format!("{}[{key}] {verb}, was {}", self.name, self.value_of(entry));
        self.edits.push(Edit::Remove(key));
        text
    }

    fn emitter_change(&mut self, change: &EmitterChange) -> String {
        match change {
            EmitterChange::Subscribed { event, .. } => {
                format!("a subscription to {} begins", self.key(event))
            }
            EmitterChange::Unsubscribed { event, .. } => {
                format!("a subscription to {} ends", self.key(event))
            }
            EmitterChange::MetadataUpdated { event, .. } => {
                format!("a subscription to {} changes", self.key(event))
            }
        }
    }

    fn jobs_change(&mut self, change: &JobsChange) -> String {
        let edit = match change {
            JobsChange::Pushed { job, value } => {
                self.edits.push(Edit::Set(job.to_string(), self.value(value)));
                return format!("{} = {}", self.job(*job), self.item(value));
            }
            JobsChange::Claimed { claim, jobs, .. } => {
                let state = format!("claimed by request {}", claim.0);
                let mut shown = Vec::new();
                for job in jobs {
                    self.edits.push(Edit::Mark(job.to_string(), state.clone()));
                    shown.push(self.job(*job));
                }
                return format!("{} {state}", shown.join(", "));
            }
            JobsChange::Released { .. } => return ChangeKind::Jobs(change.clone()).to_string(),
            JobsChange::Completed { job } | JobsChange::Removed { job } => {
                Edit::Remove(self.job(*job))
            }
            JobsChange::Returned { job, .. } | JobsChange::Retried { job } => {
                Edit::Mark(self.job(*job), "returned".into())
            }
            JobsChange::Failed { job, .. } => {
                self.nature.gives_up = true;
                Edit::Mark(self.job(*job), "failed".into())
            }
        };
        self.edits.push(edit);
        ChangeKind::Jobs(change.clone()).to_string()
    }
}

const MOST_ENTRIES: usize = 24;
