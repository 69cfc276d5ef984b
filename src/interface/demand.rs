//! What a request needs of a node, for adapters that queue and repeat requests.

use super::request::{Patience, Request, RequestKind};
use crate::commands::{CollectionCommand, JobsCommand, LockCommand, Operation};
use crate::types::Ticks;

/// What a request needs of a node. Returned by [`Request::demand`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Demand {
    /// Each party has separate limits for pending requests. `None` if the node replies at once.
    pub waits_for: Option<WaitsFor>,
    /// About the size that counts against those limits.
    pub bytes: u64,
    /// The [timeout](Request::with_timeout), unless it is the default.
    pub timeout: Option<Ticks>,
    /// Whether a retry needs a [session](Request::in_session).
    pub is_command: bool,
    /// Whether it requests a lock or claims jobs.
    pub acquires: bool,
    /// Whether it removes values from a queue, so that its result has their only copy.
    pub pops: bool,
    /// Whether the node accepts it above the limits, since it [waits for room](Request::while_busy).
    pub waits_while_busy: bool,
}

/// What a request waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitsFor {
    /// The leader and a majority. They answer commands, linearizable reads and changes of the group
    /// alike: either all of these requests complete, or none does.
    Group,
    /// An external store. Used by operations on remote maps, and by reads of them.
    ExternalStore,
    /// The subscribers of an event.
    Subscribers,
}

impl Request {
    /// Returns what the request needs of a node.
    #[must_use]
    pub fn demand(&self) -> Demand {
        use WaitsFor::{ExternalStore, Group, Subscribers};
        let (waits_for, bytes) = match &*self.kind {
            RequestKind::Command { operation, .. } => {
                (Some(if operation.is_remote() { ExternalStore } else { Group }), operation.size())
            }
            RequestKind::Subscription { emitter, change, .. } => {
                (Some(Group), emitter.len_u64() + change.size())
            }
            RequestKind::Read(query) | RequestKind::Ready(query) => (Some(Group), query.size()),
            RequestKind::AdminRequest(request) => (Some(Group), request.size()),
            RequestKind::RemoteRead(read) => (Some(ExternalStore), read.size()),
            RequestKind::Publish(it) => (
                Some(Subscribers),
                it.emitter.len_u64() + it.event.len_u64() + it.payload.len_u64(),
            ),
            RequestKind::NodeRequest(_) => (None, 0),
        };
        let (is_command, timeout) = (self.is_command(), self.timeout());
        let waits_while_busy = is_command && self.patience >= Patience::WhileBusy
            || matches!(&*self.kind, RequestKind::Publish(it) if it.waiting_bytes > 0);
        let acquires = matches!(
            &*self.kind,
            RequestKind::Command { operation: Operation::Collection { command, .. }, .. } if matches!(
                command,
                CollectionCommand::Lock { command: LockCommand::Acquire { .. }, .. }
                    | CollectionCommand::Jobs(JobsCommand::Claim { .. })
            )
        );
        let pops =
            matches!(&*self.kind, RequestKind::Command { operation, .. } if operation.pops());
        Demand { waits_for, bytes, timeout, is_command, acquires, pops, waits_while_busy }
    }
}
