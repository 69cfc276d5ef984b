//! Commands and changes of leases.

use serde::{Deserialize, Serialize};

use crate::types::Name;
use crate::types::{Bytes, Lease};

/// An operation on leases.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum LeaseCommand {
    /// Opens a lease that ends if it is not renewed for this number of ticks. The mark is 0 until a node
    /// executes the request.
    Open {
        value: Bytes,
        time: u64,
        mark: u64,
    },
    End(Lease),
}

/// A change of a lease.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) enum LeaseChange {
    Opened { lease: Lease, value: Bytes },
    Ended { lease: Lease, value: Bytes },
}

impl LeaseCommand {
    pub(super) fn size(&self) -> u64 {
        match self {
            Self::Open { value, .. } => value.len_u64(),
            Self::End(_) => 0,
        }
    }
}

/// The collection with the leases of all clients. No call can open or end one of them.
pub(crate) const CLIENT_LEASES: Name = Name::constant("\0clients");
