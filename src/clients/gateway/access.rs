//! What the client of a connection may do.
//!
//! Each permission is a `match` that lists all variants of [`Access`]. The default permits nothing, so a connection
//! that skips its admission by mistake gets no data.

use alloc::sync::Arc;

use super::work::Work;
use crate::clients::limits::MAX_PREFIX_BYTES;
use crate::clients::rights::LimitedRights;
use crate::commands::CollectionKind;
use crate::interface::Follow;
use crate::node::Serving;
use crate::types::{Identity, Index, Name};

#[derive(Clone, Debug, Default)]
pub(super) enum Access {
    /// The program has not accepted its token.
    #[default]
    Unauthenticated,
    Limited(Arc<LimitedRights>),
    Trusted,
}

/// Trusted and limited clients have separate turns and budgets, so that limited ones cannot delay the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tier {
    Trusted,
    Limited,
}

impl Access {
    /// Returns whether the client gets a change that is routed to it. The name in a right may belong to another kind.
    pub(super) fn sees(&self, name: &Name, kind: CollectionKind) -> bool {
        match self {
            Self::Unauthenticated => false,
            Self::Limited(rights) => rights.reads_some(name, kind),
            Self::Trusted => true,
        }
    }

    /// Returns whether the client may read all keys of a follow.
    pub(super) fn may_read(&self, follow: &Follow) -> bool {
        match self {
            Self::Unauthenticated => false,
            Self::Limited(rights) => rights.readable(&follow.name, &follow.prefix).next().is_some(),
            Self::Trusted => true,
        }
    }

    /// Returns whether the limits permit this follow in addition to `existing` ones.
    pub(super) fn may_add_follow(&self, follow: &Follow, existing: usize) -> bool {
        match self {
            Self::Unauthenticated => false,
            Self::Limited(rights) => {
                (existing as u64) < u64::from(rights.limits.follows)
                    && follow.size() <= MAX_PREFIX_BYTES as u64
            }
            Self::Trusted => true,
        }
    }

    /// Returns whether the client can continue with the lease that it has named.
    pub(super) fn keeps_lease(&self, lease: Index, node: &Serving<'_>, work: &mut Work) -> bool {
        match self {
            Self::Unauthenticated => false,
            Self::Limited(rights) => {
                let mut check = rights.check(node, None);
                let is_kept = node.state.is_lease_of(lease, &rights.user)
                    && check.permits_holdings(Identity::of_client(lease));
                work.entries += check.entries;
                is_kept
            }
            Self::Trusted => true,
        }
    }

    /// Returns the rights of a limited client, to count its work. `None` does not mean that the client is trusted.
    pub(super) fn limited(&self) -> Option<&LimitedRights> {
        match self {
            Self::Limited(rights) => Some(rights),
            Self::Unauthenticated | Self::Trusted => None,
        }
    }

    /// Returns the budgets that the connection uses. A tier permits nothing.
    pub(super) fn tier(&self) -> Tier {
        match self {
            Self::Limited(_) => Tier::Limited,
            // An unauthenticated connection has no calls, so it takes nothing from these budgets.
            Self::Unauthenticated | Self::Trusted => Tier::Trusted,
        }
    }
}

impl Tier {
    /// In the order in which they are served.
    pub(super) const ALL: [Self; 2] = [Self::Trusted, Self::Limited];
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Bytes;

    #[test]
    fn the_default_permits_no_data() {
        let follow = Follow::of_prefix(Name::new("map").unwrap(), Bytes::copy_from(&[]));

        for (access, is_permitted) in [(Access::default(), false), (Access::Trusted, true)] {
            assert_eq!(access.sees(&follow.name, CollectionKind::Map), is_permitted);
            assert_eq!(access.may_read(&follow), is_permitted);
            assert_eq!(access.may_add_follow(&follow, 0), is_permitted);
        }
    }
}
