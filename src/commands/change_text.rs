//! Shows a change as text. Keys and values in CBOR are decoded, and others appear as bytes.

use core::fmt;

use cbor4ii::core::Value as Cbor;
use cbor4ii::core::dec::Decode;
use cbor4ii::core::utils::SliceReader;

use super::answer::list;
use super::change::{Change, ChangeKind};
use super::emitter::EmitterChange;
use super::jobs::JobsChange;
use super::lease::LeaseChange;
use super::lock::LockChange;
use super::map::EntryChange;
use super::queue::QueueChange;
use super::schedule::ScheduleChange;
use crate::types::{Bytes, Shape};

/// How to show encoded data.
#[derive(Clone, Copy, PartialEq)]
enum Encoding {
    Cbor,
    Unknown,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:?} at {}: ", self.kind(), self.name, self.index)?;

        // Some fields of a record with parts have another codec.
        let is_record = matches!(self.kind, ChangeKind::Record(_));
        let is_cbor = |shape: &Shape| shape.is_cbor() && !(is_record && shape.has_parts());
        let is_cbor = self.shape.as_ref().is_some_and(is_cbor);
        if is_cbor { Encoding::Cbor } else { Encoding::Unknown }.change(f, &self.kind)
    }
}

impl fmt::Display for ChangeKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Encoding::Unknown.change(f, self)
    }
}

impl Encoding {
    fn change(self, f: &mut fmt::Formatter<'_>, change: &ChangeKind) -> fmt::Result {
        match change {
            ChangeKind::Map(change) => self.entry(f, change, self),
            ChangeKind::Record(change) => self.entry(f, change, Self::Unknown),
            ChangeKind::Expired(entry) => {
                write!(f, "{} expired, was {}", self.show(entry.key()), self.show(entry.value()))
            }
            ChangeKind::Queue(change) => self.queue(f, change),
            ChangeKind::Emitter(change) => self.subscription(f, change),
            ChangeKind::Lock(LockChange::Acquired { request, owner, value }) => {
                write!(f, "acquired by {owner} with {}, requested at {request}", self.show(value))
            }
            ChangeKind::Lock(LockChange::Released { request, owner, .. }) => {
                write!(f, "released by {owner}, requested at {request}")
            }
            ChangeKind::Jobs(change) => self.job(f, change),
            ChangeKind::Schedule(ScheduleChange::Executed { key }) => {
                write!(f, "executed {}", self.show(key))
            }
            ChangeKind::Schedule(ScheduleChange::Failed { key, failure }) => {
                write!(f, "{} failed: {failure}", self.show(key))
            }
            ChangeKind::Lease(LeaseChange::Opened { lease, value }) => {
                write!(f, "{lease} opened with {}", self.show(value))
            }
            ChangeKind::Lease(LeaseChange::Ended { lease, value }) => {
                write!(f, "{lease} ended, was {}", self.show(value))
            }
            ChangeKind::RemoteMap { operation, change } => {
                self.entry(f, change, self)?;
                write!(f, " by {operation}")
            }
            ChangeKind::RemoteFailed { operation, error } => {
                write!(f, "operation {operation} failed: {error}")
            }
            ChangeKind::Dropped(_) => f.write_str("dropped"),
        }
    }

    fn entry(self, f: &mut fmt::Formatter<'_>, change: &EntryChange, keys: Self) -> fmt::Result {
        match change {
            EntryChange::Insert(entry) => {
                write!(f, "insert {} = {}", keys.show(entry.key()), self.show(entry.value()))
            }
            EntryChange::Update { old, new } => {
                let (key, old) = (keys.show(new.key()), self.show(old.value()));
                write!(f, "update {key} = {}, was {old}", self.show(new.value()))
            }
            EntryChange::Remove(entry) => {
                write!(f, "remove {}, was {}", keys.show(entry.key()), self.show(entry.value()))
            }
            EntryChange::Clear => f.write_str("clear"),
        }
    }

    fn queue(self, f: &mut fmt::Formatter<'_>, change: &QueueChange) -> fmt::Result {
        match change {
            QueueChange::Add { value } => write!(f, "add {}", self.show(value)),
            QueueChange::Remove { value } => write!(f, "remove {}", self.show(value)),
            QueueChange::NotEmpty => f.write_str("not empty"),
            QueueChange::Empty => f.write_str("empty"),
            QueueChange::Clear => f.write_str("clear"),
        }
    }

    fn subscription(self, f: &mut fmt::Formatter<'_>, change: &EmitterChange) -> fmt::Result {
        match change {
            EmitterChange::Subscribed { event, subscriber, metadata } => {
                write!(f, "{event} subscribed by {subscriber} ({})", self.show(metadata))
            }
            EmitterChange::Unsubscribed { event, subscriber, metadata } => {
                write!(f, "{event} unsubscribed by {subscriber} ({})", self.show(metadata))
            }
            EmitterChange::MetadataUpdated { event, subscriber, old, new } => {
                write!(f, "{event} of {subscriber} is {}, was {}", self.show(new), self.show(old))
            }
        }
    }

    fn job(self, f: &mut fmt::Formatter<'_>, change: &JobsChange) -> fmt::Result {
        match change {
            JobsChange::Pushed { job, value } => write!(f, "{job} pushed: {}", self.show(value)),
            JobsChange::Claimed { claim, owner, jobs } => {
                write!(f, "{} claimed by {owner}, requested at {}", jobs.len(), claim.0)
            }
            JobsChange::Released { claim } => write!(f, "claim released, requested at {}", claim.0),
            JobsChange::Completed { job } => write!(f, "{job} completed"),
            JobsChange::Returned { job, failure } => write!(f, "{job} returned: {failure}"),
            JobsChange::Failed { job, failure, .. } => write!(f, "{job} failed: {failure}"),
            JobsChange::Retried { job } => write!(f, "{job} is tried again"),
            JobsChange::Removed { job } => write!(f, "{job} removed"),
        }
    }

    fn show(self, bytes: &[u8]) -> impl fmt::Display {
        fmt::from_fn(move |f| {
            if self == Self::Cbor
                && bytes.len() <= MOST_DECODED_BYTES
                && let Ok(item) = Cbor::decode(&mut SliceReader::new(bytes))
            {
                return write_cbor(f, &item);
            }
            write!(f, "{}", Bytes::from(bytes))
        })
    }
}

/// Of a larger value, a line shows only the first bytes.
const MOST_DECODED_BYTES: usize = 256;

/// Writes an item like Rust's `Debug`, without the names of types.
#[expect(clippy::wildcard_enum_match_arm, reason = "the enum is not exhaustive")]
pub(crate) fn write_cbor(f: &mut fmt::Formatter<'_>, item: &Cbor) -> fmt::Result {
    match item {
        Cbor::Null => f.write_str("None"),
        Cbor::Bool(flag) => write!(f, "{flag}"),
        Cbor::Integer(number) => write!(f, "{number}"),
        Cbor::Float(number) => write!(f, "{number:?}"),
        Cbor::Text(text) => write!(f, "{text:?}"),
        Cbor::Bytes(bytes) => write!(f, "{bytes:?}"),
        Cbor::Tag(_, content) => write_cbor(f, content),
        Cbor::Array(items) => list(f, "[]", items, write_cbor),
        Cbor::Map(entries) => list(f, "{}", entries, |f, (key, value)| {
            match key {
                Cbor::Text(field) => f.write_str(field)?,
                _ => write_cbor(f, key)?,
            }
            f.write_str(": ")?;
            write_cbor(f, value)
        }),
        _ => f.write_str("?"),
    }
}
