//! The faults of an external store that last: limits, refused keys and outages.

use hamok::codecs::Bytes;
use hamok::internal::SortedMap;
use hamok::stores::{PlainError, RemoteAction, RemoteCall, RemoteOperation, StoreError};

/// How the store of a remote map [refuses a key](crate::Application::refuse_keys), for good.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeyFault {
    /// The store rejects each write of the key. The change fails with [`Failure::Store`](hamok::Failure::Store).
    Rejected,
    /// Each read of the key fails like an outage. A change of it fails after a few attempts.
    Unreadable,
    /// Each write of the key fails like an outage. It blocks the map until [`give_up`](hamok::RemoteMap::give_up).
    Unwritable,
}

/// What fails during an [outage of the store](crate::Script::begin_store_outage).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StoreOutage {
    /// All calls fail.
    Whole,
    /// Writes fail while reads work, as in a failover.
    Writes,
    /// Like `Writes`, but the failed writes still reach the store, within seconds after the outage.
    LateWrites,
}

#[derive(Debug, Default)]
pub(crate) struct StoreFaults {
    /// The most operations in a batch.
    pub(crate) batch_limit: Option<usize>,
    pub(crate) outage: Option<StoreOutage>,
    keys: SortedMap<String, SortedMap<Bytes, KeyFault>>,
}

impl KeyFault {
    pub(crate) const ALL: [Self; 3] = [Self::Rejected, Self::Unreadable, Self::Unwritable];
}

impl StoreOutage {
    pub(crate) const ALL: [Self; 3] = [Self::Whole, Self::Writes, Self::LateWrites];
}

impl StoreFaults {
    pub(crate) fn refuse(&mut self, map: &str, key: &[u8], fault: KeyFault) {
        self.keys.entry(map.to_owned()).or_default().insert(Bytes::copy_from(key), fault);
    }

    /// Returns the error of a read of these keys.
    pub(super) fn check_read(&self, map: &str, keys: &[Bytes]) -> Result<(), String> {
        if self.outage == Some(StoreOutage::Whole) {
            Err(OUTAGE.to_owned())
        } else if self.refuses(map, keys, KeyFault::Unreadable) {
            Err(BAD_KEY.to_owned())
        } else {
            Ok(())
        }
    }

    /// Returns the error of a write of these keys.
    pub(super) fn check_write(&self, map: &str, keys: &[Bytes]) -> Result<(), PlainError> {
        if self.outage.is_some() {
            Err(PlainError::Unavailable(OUTAGE.to_owned()))
        } else if self.refuses(map, keys, KeyFault::Unwritable) {
            Err(PlainError::Unavailable(BAD_KEY.to_owned()))
        } else if self.refuses(map, keys, KeyFault::Rejected) {
            Err(PlainError::Rejected(StoreError::new(BAD_KEY)))
        } else {
            Ok(())
        }
    }

    pub(super) fn refuses(&self, map: &str, keys: &[Bytes], fault: KeyFault) -> bool {
        let Some(refused) = self.keys.get(map) else { return false };
        keys.iter().any(|key| refused.get(key) == Some(&fault))
    }
}

pub(crate) const OUTAGE: &str = "the store is out of service";
pub(crate) const BAD_KEY: &str = "the key is not valid";
pub(super) const LARGE_BATCH: &str = "the transaction has too many items";

/// Returns the operations that a call passes to the store.
pub(super) fn operations_of(call: &RemoteCall) -> Vec<&RemoteOperation> {
    match call.action() {
        RemoteAction::Execute { operation, .. } => vec![operation],
        RemoteAction::ExecuteBatch { batch, .. } => {
            batch.operations().iter().map(|(_, operation)| operation).collect()
        }
        RemoteAction::Fail { .. } | RemoteAction::Read(_) | _ => Vec::new(),
    }
}
