//! The components of a node that can be stepped.

use alloc::boxed::Box;

use super::history::History;
use super::losses::Losses;
use crate::calls::PendingCalls;
use crate::commands::Calls;
use crate::config::Config;
use crate::delivery::ReceiveWindows;
use crate::raft::Raft;
use crate::remote::{RemoteExecutor, StoreAnnouncer};
use crate::replica::{Applied, StateMachine};
use crate::types::EntryId;

#[derive(Debug)]
pub(super) struct Engine {
    pub(super) raft: Raft,
    pub(super) pending: PendingCalls,
    pub(super) machine: StateMachine,
    /// The result of the last applied entry.
    pub(super) applied: Applied,
    pub(super) execution: RemoteExecutor,
    pub(super) announcer: StoreAnnouncer,
    pub(super) calls: Calls,
    pub(super) receive_windows: ReceiveWindows,
    /// Whether the application was last informed that it can use its locks.
    pub(super) locks_confirmed: bool,
    pub(super) losses: Losses,
    pub(super) replay: Option<Replay>,
    pub(super) history: Option<Box<History>>,
    /// Whether the changes that go into the history are also emitted as events.
    pub(super) emits_changes: bool,
    /// See [`Node::send_before_applying`](crate::Node::send_before_applying).
    pub(super) sends_first: bool,
    pub(super) verbose: bool,
    pub(super) now: u64,
    /// Ticks that were received but not processed yet.
    pub(super) remaining_ticks: u64,
}

/// A node begins with the past of its group: the log that it has stored, and the entries before it became a member.
#[derive(Clone, Copy, Debug)]
pub(super) struct Replay {
    /// The last entry that it had stored.
    pub(super) last: EntryId,
    pub(super) has_joined: bool,
    pub(super) is_reported: bool,
}

impl Engine {
    pub(super) fn new(config: &Config, raft: Raft) -> Self {
        let mut machine = StateMachine::new(config);
        machine.replayed_until = raft.last().index;

        Self {
            pending: PendingCalls::new(config, raft.identity()),
            machine,
            applied: Applied::default(),
            execution: RemoteExecutor::new(config),
            announcer: StoreAnnouncer::new(config),
            calls: Calls::default(),
            receive_windows: ReceiveWindows::new(config),
            replay: Some(Replay { last: raft.last(), has_joined: false, is_reported: false }),
            raft,
            losses: Losses::default(),
            locks_confirmed: false,
            history: None,
            emits_changes: true,
            sends_first: false,
            verbose: config.verbose,
            now: 0,
            remaining_ticks: 0,
        }
    }
}
