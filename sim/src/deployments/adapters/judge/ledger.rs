//! What the observers of all nodes share.

use std::collections::BTreeMap;
use std::time::Duration;

use hamok::NodeId;
use hamok::embedding::{Identity, Incarnation};
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::{GroupId, Index};
use hamok_server::Invitation;

use crate::deployments::calls::Calls;

pub(crate) struct Ledger {
    pub(crate) calls: Calls,
    /// The group, once it has formed. No call is made before that.
    pub(crate) group: Option<GroupId>,
    /// The latest one of a ready player, if the group is a lobby.
    pub(crate) invitation: Option<Invitation>,
    pub(crate) is_in_memory: bool,
    pub(crate) load: Load,
    /// The messages from one node to another since this was cleared.
    pub(crate) traffic: SortedMap<(NodeId, NodeId), Traffic>,
    /// The last write to a socket that has not continued with the rest of a short one.
    pub(crate) dropped_rest: Option<String>,
    pub(crate) checked: BTreeMap<&'static str, u64>,

    /// The past of each machine, by its number.
    pub(super) machines: SortedMap<u64, Past>,
    /// When each small envelope was first sent, by its hash.
    pub(super) sent_at: SortedMap<u64, Duration>,
    /// The keys whose writes were acknowledged, in that order.
    pub(super) acknowledged: Vec<Acknowledged>,
    /// The holders of the lock, by the index of their fence.
    pub(super) grants: SortedMap<Index, Grant>,
    last_number: u64,
}

/// What the nodes are asked to do, apart from their usual calls.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    /// The sizes of the values that give the state its size, and fill the buffers of sockets.
    pub(crate) smallest_value: u64,
    pub(crate) largest_value: u64,
    /// Whether the leader should write an entry with a TTL, and wait for its end.
    pub(crate) wants_expiry: bool,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Traffic {
    pub(crate) sent: u64,
    pub(crate) arrived: u64,
}

#[derive(Default)]
pub(super) struct Past {
    pub(super) incarnations: SortedSet<Incarnation>,
    pub(super) promise: Option<Promise>,
}

/// What a node must still have after any crash.
#[derive(Clone, Copy)]
pub(super) struct Promise {
    pub(super) identity: Identity,
    /// The last entry that it has confirmed, and that no leader can replace.
    pub(super) index: Index,
}

#[derive(Clone, Copy)]
pub(super) struct Acknowledged {
    pub(super) key: u64,
    pub(super) machine: u64,
    pub(super) at: Duration,
}

/// The first time at which a node has reported that it holds the lock.
#[derive(Clone, Copy)]
pub(super) struct Grant {
    pub(super) machine: u64,
    pub(super) at: Duration,
}

/// What the summary of a test counts.
#[derive(Clone, Copy)]
pub(crate) enum Subject {
    Sync,
    Restart,
    Compaction,
    Holder,
    Expiry,
    LargeValue,
}

impl Ledger {
    pub(crate) fn new(calls: Calls, load: Load, is_in_memory: bool) -> Self {
        let mut subjects =
            vec![Subject::Restart, Subject::Holder, Subject::Expiry, Subject::LargeValue];
        if !is_in_memory {
            subjects.extend([Subject::Sync, Subject::Compaction]);
        }

        Self {
            calls,
            group: None,
            invitation: None,
            is_in_memory,
            load,
            traffic: SortedMap::new(),
            dropped_rest: None,
            checked: subjects.into_iter().map(|subject| (subject.name(), 0)).collect(),
            machines: SortedMap::new(),
            sent_at: SortedMap::new(),
            acknowledged: Vec::new(),
            grants: SortedMap::new(),
            last_number: 0,
        }
    }

    /// The node of a machine may start without its data.
    pub(crate) fn excuse(&mut self, machine: u64) {
        self.machines.entry(machine).or_default().promise = None;
    }

    pub(crate) fn count(&mut self, subject: Subject) {
        *self.checked.entry(subject.name()).or_default() += 1;
    }

    /// Returns a number that the run has not used.
    pub(super) fn number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }
}

impl Subject {
    const fn name(self) -> &'static str {
        match self {
            Self::Sync => "confirmed write",
            Self::Restart => "restart",
            Self::Compaction => "compaction",
            Self::Holder => "lock holder",
            Self::Expiry => "TTL",
            Self::LargeValue => "large value",
        }
    }
}
