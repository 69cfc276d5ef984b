//! Subscriptions to events: commands, queries and changes.

use serde::{Deserialize, Serialize};

use crate::types::{Bytes, Peer};

/// A command that changes the subscriptions of one node to an emitter.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum SubscriptionChange {
    Subscribe { event: Bytes, metadata: Bytes },
    Unsubscribe { event: Bytes },
    UpdateMetadata { event: Bytes, new: Bytes, expected: Bytes },
    Clear,
}

/// A read of an emitter's subscriptions.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum EmitterQuery {
    HasSubscribers(Bytes),
}

/// A change to an emitter's subscriptions.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) enum EmitterChange {
    Subscribed { event: Bytes, subscriber: Peer, metadata: Bytes },
    Unsubscribed { event: Bytes, subscriber: Peer, metadata: Bytes },
    MetadataUpdated { event: Bytes, subscriber: Peer, old: Bytes, new: Bytes },
}

impl SubscriptionChange {
    /// Returns the size of its event names and metadata in bytes.
    pub(crate) fn size(&self) -> u64 {
        match self {
            Self::Subscribe { event, metadata } => event.len_u64() + metadata.len_u64(),
            Self::Unsubscribe { event } => event.len_u64(),
            Self::UpdateMetadata { event, new, expected } => {
                event.len_u64() + new.len_u64() + expected.len_u64()
            }
            Self::Clear => 0,
        }
    }
}
