//! How long an entry of a collection exists.

use core::fmt;

use serde::{Deserialize, Serialize};

use super::digest::Digest;
use super::ids::{Identity, Index};
use super::ids::{Life, NodeId, Peer};

/// How long an entry of a collection exists, unless it is removed earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Lifetime {
    Unlimited,
    /// Until the committed time is later.
    Until(u64),
    /// Until its owner has ended.
    Owned(Owner),
}

/// What an entry can belong to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Owner {
    /// A process run of a member.
    Process(Identity),
    Lease(Lease),
}

/// A lease, which the application has [opened](crate::Leases::open).
///
/// It never changes, so it can be stored or sent to a client. A client could guess those of others: sign
/// it, or let the client authenticate itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lease {
    pub(crate) opened_at: Index,
    /// Depends on the process run that has opened it. So a group that is founded anew has other leases.
    pub(crate) mark: u64,
}

impl Lifetime {
    /// Returns the committed time after which the entry expires.
    pub(crate) fn deadline(self) -> Option<u64> {
        if let Self::Until(deadline) = self { Some(deadline) } else { None }
    }

    /// Returns the owner of the entry.
    pub(crate) fn owner(self) -> Option<Owner> {
        if let Self::Owned(owner) = self { Some(owner) } else { None }
    }

    /// Returns the process run that owns the entry.
    pub(crate) fn process(self) -> Option<Identity> {
        match self.owner()? {
            Owner::Process(process) => Some(process),
            Owner::Lease(lease) => lease.client(),
        }
    }

    #[inline(always)]
    pub(crate) fn add_to(self, digest: Digest) -> Digest {
        match self {
            Self::Unlimited => digest,
            Self::Until(deadline) => digest.number(deadline),
            Self::Owned(Owner::Process(process)) => digest.identity(process),
            Self::Owned(Owner::Lease(Lease { opened_at, mark })) => {
                digest.number(opened_at.get()).number(mark)
            }
        }
    }
}

impl From<Identity> for Owner {
    fn from(process: Identity) -> Self {
        process.lease().map_or(Self::Process(process), Self::Lease)
    }
}

impl Lease {
    /// Returns the lease that owns the entries, lock requests and claims of a client.
    pub(crate) fn of_client(opened_at: Index) -> Self {
        Self { opened_at, mark: CLIENT_MARK }
    }

    /// Returns the identity of the client that has this lease.
    pub(crate) fn client(self) -> Option<Identity> {
        (self.mark == CLIENT_MARK).then(|| Identity::of_client(self.opened_at))
    }
}

impl Identity {
    /// Returns the identity of the client whose lease was opened at this index.
    ///
    /// No member has life 0. The id is not the index, so that no program mistakes it for a member's.
    pub(crate) fn of_client(lease: Index) -> Self {
        let (id, incarnation) = (NodeId::new(CLIENT_MARK ^ lease.get()), lease.get().into());
        Self { peer: Peer { id, incarnation }, life: Life::new(0) }
    }

    /// Returns the lease of a client, and `None` for a member.
    pub(crate) fn lease(self) -> Option<Lease> {
        let opened_at = Index::try_from(self.peer.incarnation.get()).ok()?;
        (self == Self::of_client(opened_at)).then(|| Lease::of_client(opened_at))
    }
}

/// The mark of other leases is a digest. A client stays with its group, so its index is unique.
const CLIENT_MARK: u64 = u64::from_be_bytes(*b"\xffclients");

impl fmt::Display for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "lease {}", self.opened_at)
    }
}
