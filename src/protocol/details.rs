//! The parts of a collection that its contents and changes do not describe. Only trusted clients get them.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::collections::jobs::details::{self as jobs, JobDetail};
use crate::collections::lease::state::lease_of;
use crate::collections::lock::state::request_of;
use crate::commands::{CollectionKind, JobClaim, JobId};
use crate::tables::CollectionRef;
use crate::types::{Bytes, Identity, Index, KeyValue, Lease, Lifetime, Peer, Shape};

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Detail {
    Begin,
    Continued,
    Emptied(CollectionKind),
    Job(JobId, Option<Box<JobDetail>>),
    Claim(JobClaim, Option<Identity>, Vec<JobId>),
    Request(Index, Option<Identity>),
    Scheduled { key: Bytes, exists: bool, shape: Option<Shape> },
    LeaseEnded(Lease),
    Subscription(Bytes, Peer, Bytes),
    Progress(Index, u64),
    Expires(Bytes, u64),
    Owned(Bytes, Option<Identity>),
}

impl Detail {
    /// Describes the current slot of a key, if it has a detail.
    pub(crate) fn of_key(collection: CollectionRef<'_>, key: &[u8]) -> Option<Self> {
        Self::of_slot(collection, collection.entry(key)?, collection.lifetime(key))
    }

    /// Describes a slot that was written with this lifetime, or else removed.
    pub(crate) fn of_slot(
        collection: CollectionRef<'_>,
        entry: &KeyValue,
        lifetime: Option<Lifetime>,
    ) -> Option<Self> {
        let key = entry.key();
        let process = lifetime.and_then(Lifetime::process);

        match collection.kind() {
            CollectionKind::Map => match lifetime? {
                Lifetime::Unlimited => None,
                Lifetime::Until(deadline) => Some(Self::Expires(key.into(), deadline)),
                Lifetime::Owned(_) => Some(Self::Owned(key.into(), process)),
            },
            CollectionKind::Jobs => {
                if let Some((claim, jobs)) = jobs::claim_in(entry) {
                    return Some(Self::Claim(claim, process, jobs));
                }
                let id = jobs::job_id_in(entry)?;
                let job =
                    lifetime.and_then(|lifetime| jobs::job_in(entry, lifetime, collection.shape()));
                Some(Self::Job(id, job.map(Box::new)))
            }
            CollectionKind::Lock => Some(Self::Request(request_of(key)?, process)),
            CollectionKind::Schedule => {
                let shape = collection.shape().cloned();
                Some(Self::Scheduled { key: key.into(), exists: lifetime.is_some(), shape })
            }
            // An ended lease has a deadline, until the group has removed what it owned.
            CollectionKind::Leases => lifetime?.deadline().and(lease_of(key)).map(Self::LeaseEnded),
            CollectionKind::Queue
            | CollectionKind::Record
            | CollectionKind::Emitter
            | CollectionKind::RemoteMap => None,
        }
    }

    pub(crate) fn of_progress(remote_map: CollectionRef<'_>) -> Self {
        Self::Progress(remote_map.progress().executed, remote_map.len())
    }
}
