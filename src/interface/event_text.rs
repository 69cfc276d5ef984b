//! Formats each event as one line.

use core::fmt;

use super::event::{Emission, Event, LostKeys, Role};
use crate::commands::RemoteRefusal;
use crate::types::{GroupVersion, Index, Life, NodeId, Peer, Term, WriteId};
use crate::wire::JoinRefusal;

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Follower => "follower",
            Self::PreCandidate => "pre-candidate",
            Self::Candidate => "candidate",
            Self::Leader => "leader",
        })
    }
}

impl fmt::Display for Emission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { emitter, event, payload, from, .. } = self;
        write!(f, "emitter {emitter:?}: {event} {payload} from {from}")
    }
}

/// Omits the keys, which may be private.
impl fmt::Display for LostKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { collection, keys, .. } = self;
        write!(f, "this process has lost its owned entries in {collection:?}: {}", keys.len())
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RoleChanged { term, role } => write!(f, "{role} in {term}"),
            Self::LeaderChanged { term, leader, .. } => fmt_leader(f, *term, *leader),
            Self::GroupFounded { group } => write!(f, "founded {group}"),
            Self::GroupJoined { group } => write!(f, "joined {group}"),
            Self::MembersChanged { configuration } => write!(f, "members {configuration}"),
            Self::Removed { index, rejoins } => fmt_removed(f, *index, *rejoins),
            Self::JoinRequested { identity, .. } => write!(f, "{identity} requests to join"),
            Self::PeerIntroduced { identity, .. } => write!(f, "received metadata of {identity}"),
            Self::JoinRefused { leader, reason } => fmt_join_refused(f, *leader, *reason),
            Self::SnapshotRefused { last } => write!(f, "snapshot {last} refused"),
            Self::SnapshotLoaded { last } => write!(f, "snapshot {last} loaded"),
            Self::Restored { index, collection } => write!(f, "{collection:?} restored at {index}"),
            Self::Difference(change) => write!(f, "difference: {change}"),
            Self::Message { index, payload } => write!(f, "message {index} {payload}"),
            Self::Emitted(emission) => write!(f, "{emission}"),
            Self::Closed { collection } => write!(f, "{collection:?} closed"),
            Self::Reopened { collection } => write!(f, "{collection:?} reopened"),
            Self::Unreported { index, collection } => fmt_unreported(f, collection, *index),
            Self::LocksUncertain => f.write_str("locks uncertain"),
            Self::LocksConfirmed => f.write_str("locks confirmed"),
            Self::OwnershipLost(lost) => write!(f, "{lost}"),
            Self::ReplayStarted => f.write_str("replay started"),
            Self::ReplayFinished => f.write_str("replay finished"),
            Self::Client(event) => write!(f, "{event}"),
            Self::Diagnostic(diagnostic) => write!(f, "{diagnostic}"),
            Self::Stopped => f.write_str("stopped"),
            Self::RemoteRefused { collection, operation, reason } => {
                fmt_refused(f, collection, *operation, *reason)
            }
            Self::StorageFailed { write } => fmt_failed(f, *write),
            Self::StorageLost { acknowledged } => fmt_lost(f, *acknowledged),
            Self::StorageOutdated { life } => fmt_outdated(f, *life),
            Self::Heartbeat { leader } => write!(f, "heartbeat from {leader}"),
            Self::PeerUnresponsive { peer } => write!(f, "{peer} does not respond"),
            Self::Committed { index } => write!(f, "committed {index}"),
            Self::Changed(change) => write!(f, "{change}"),
            Self::CommandUnreadable { index } => write!(f, "command {index} could not be decoded"),
            Self::VersionUnsupported { index, version } => fmt_unsupported(f, *index, *version),
        }
    }
}

fn fmt_removed(f: &mut fmt::Formatter<'_>, index: Index, rejoins: bool) -> fmt::Result {
    write!(f, "removed from the group at index {index}")?;
    if rejoins { f.write_str(" for not responding; joins again") } else { Ok(()) }
}

fn fmt_unreported(f: &mut fmt::Formatter<'_>, collection: &str, index: Index) -> fmt::Result {
    write!(f, "{collection:?} changed at {index} without events")
}

fn fmt_leader(f: &mut fmt::Formatter<'_>, term: Term, leader: Option<NodeId>) -> fmt::Result {
    match leader {
        Some(leader) => write!(f, "leader of {term} is {leader}"),
        None => write!(f, "no leader in {term}"),
    }
}

fn fmt_join_refused(f: &mut fmt::Formatter<'_>, by: Peer, reason: JoinRefusal) -> fmt::Result {
    write!(f, "request to join refused by {by}: {reason}")
}

fn fmt_refused(
    f: &mut fmt::Formatter<'_>,
    collection: &str,
    operation: Option<Index>,
    reason: RemoteRefusal,
) -> fmt::Result {
    match operation {
        Some(operation) => write!(f, "operation {operation} on")?,
        None => f.write_str("read of")?,
    }
    write!(f, " {collection:?} not allowed: {reason}")
}

fn fmt_lost(f: &mut fmt::Formatter<'_>, index: Index) -> fmt::Result {
    write!(f, "disk lost acknowledged entry {index}: restart as a new incarnation")
}

fn fmt_outdated(f: &mut fmt::Formatter<'_>, life: Life) -> fmt::Result {
    write!(f, "disk is older than life {life}: restart as a new incarnation")
}

fn fmt_unsupported(f: &mut fmt::Formatter<'_>, index: Index, version: GroupVersion) -> fmt::Result {
    write!(f, "{version} at index {index} is not supported: halted until upgraded")
}

fn fmt_failed(f: &mut fmt::Formatter<'_>, write: WriteId) -> fmt::Result {
    write!(f, "write {write} failed: out of service until restored")
}
