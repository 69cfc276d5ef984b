//! The table of pending requests, its indexes and its timers.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::bulk::BulkLimits;
use super::former_run::FormerRun;
use super::pending::{Pending, Proposals, RequestKey};
use super::subscribing::Subscribing;
use super::usage::{Usage, Usages};
use crate::config::Config;
use crate::delivery::{EventLoad, SendWindows};
use crate::interface::{
    AdminRequest, CommandId, Emission, Output, Problem, WaitsFor, move_outputs,
};
use crate::types::{
    Identity, Index, KnownShapes, List, Name, RecentMap, RemoteCallId, RequestId, Sequence,
    SessionId, SortedMap, SortedSet,
};

/// The requests that this node has received since its start and not completed yet.
#[derive(Debug)]
pub(crate) struct PendingCalls {
    pub(super) me: Identity,
    pub(super) limits: Limits,
    pub(super) pending: RecentMap<RequestKey, Pending>,
    /// The requests without a reply.
    pub(super) keys: RecentMap<RequestId, RequestKey>,
    pub(super) usages: Usages,
    /// The requests and bytes that a gateway has added to the limits.
    pub(super) reserved: Option<(u64, u64)>,
    /// The events that the gateway has not taken yet.
    pub(crate) for_clients: Vec<Emission>,
    pub(super) session: OwnSession,
    pub(super) order: Order,
    /// The requests that wait for a command in a session of the application to be applied.
    pub(super) by_command: RecentMap<(SessionId, Sequence), List<RequestKey>>,
    /// The requests that wait for the leader's reply to the message with that number.
    pub(super) by_message: RecentMap<u64, RequestKey>,
    /// The requests with a proposal that was appended at that index.
    pub(super) appended: RecentMap<(Index, RequestKey), ()>,
    /// The reads that wait for that index to be applied.
    pub(super) reads: RecentMap<(Index, RequestKey), ()>,
    /// The commands that wait for the remote operation with that index.
    pub(super) remote_operations: SortedSet<(Index, RequestKey)>,
    pub(super) remote_reads: RemoteReads,
    /// The events whose acknowledgement is outstanding.
    pub(super) send_windows: SendWindows<RequestKey>,
    /// The events whose subscribers are not looked up yet.
    pub(super) unsent_events: EventLoad,
    /// The number of published events that were answered, but are still sent to silent subscribers.
    pub(crate) offered_events: u64,
    pub(super) subscribing: Subscribing,
    pub(super) former_run: Option<Box<FormerRun>>,
    /// Runs what calls a codec of the application.
    pub(crate) codec_guard: Option<CodecGuard>,
    /// The collections that are closed on this node.
    pub(super) closed: Arc<SortedSet<Name>>,
    pub(super) is_stopped: bool,
    /// The latest request to join or leave the group. It replaces earlier ones.
    pub(super) latest_membership_request: Option<AdminRequest>,
    /// The requests to forward at the end of the step.
    pub(super) due: Vec<RequestKey>,
    /// Events to publish once this node is a member and knows the current subscriptions.
    pub(super) deferred_publishes: SortedSet<RequestKey>,
    pub(super) applied: Index,
    /// When the leader or the members last changed.
    pub(super) group_changed_at: u64,
    /// Whether calls wait until this node has applied a format version in which its group accepts them.
    pub(super) awaits_switch: bool,
    /// No request ends or is forwarded again before this time.
    next_timer: u64,
    pub(super) next_key: u64,
    next_message: u64,
    pub(super) outputs: Vec<Output>,
    /// Memory for encoding commands.
    pub(super) buffer: Vec<u8>,
    pub(super) known_shapes: KnownShapes,
    refused_busy: u64,
    pub(super) event_counters: EventCounters,
}

#[derive(Debug)]
pub(super) struct Limits {
    pub(super) requests: u64,
    pub(super) entry_bytes: u64,
    pub(super) timeout: u64,
    pub(super) retry: u64,
    pub(super) remote_retry: u64,
    pub(super) max_remote_retry: u64,
    pub(super) store_patience: u64,
    pub(super) shares_reads: bool,
    pub(super) bulk: BulkLimits,
    pub(super) newest_version: u8,
}

/// The session of this node, for the commands that the application sends without one.
#[derive(Debug)]
pub(super) enum OwnSession {
    Closed,
    Opening {
        proposals: Proposals,
        retry: Option<u64>,
    },
    Open {
        id: SessionId,
        next: Sequence,
        /// The requests whose commands were not applied yet, by sequence number.
        unanswered: RecentMap<Sequence, RequestKey>,
    },
}

/// The requests that wait for earlier commands in the session of this node.
#[derive(Debug, Default)]
pub(super) struct Order {
    /// The commands from this number on are held.
    pub(super) held_from: Option<Sequence>,
    /// Whether commands are held since the last session has expired. They are then forwarded in portions.
    pub(super) has_expired: bool,
    /// The commands that wait for a number. Only the first one can get it.
    pub(super) unnumbered: SortedSet<RequestKey>,
    /// The first command, if it was sent before the numbers just below it ended.
    pub(super) behind_gap: Option<RequestKey>,
    /// The reads whose index is applied.
    pub(super) reads: SortedSet<RequestKey>,
}

/// The reads of external stores, by what they wait for.
#[derive(Debug, Default)]
pub(super) struct RemoteReads {
    /// The reads that wait for the operations on a map up to an index.
    pub(super) by_operation: SortedMap<Name, SortedSet<(Index, RequestKey)>>,
    /// The reads whose store is called at the end of the step.
    pub(super) due: SortedSet<RequestKey>,
    /// The calls without a result, and their reads, which may have ended.
    pub(super) calls: SortedMap<RemoteCallId, Vec<CalledRead>>,
    pub(super) repeated: u64,
    pub(super) failing: Option<FailingRead>,
}

/// The last read that its store has failed for a long time.
#[derive(Debug)]
pub(super) struct FailingRead {
    pub(super) problem: Problem,
    /// The end of the report. It outlasts the pause before the next attempt.
    pub(super) until: u64,
}

/// A read for which the store was called.
#[derive(Debug)]
pub(super) struct CalledRead {
    pub(super) key: RequestKey,
    /// The positions of its keys in a call that it shares.
    pub(super) keys: core::ops::Range<usize>,
}

/// Counts the events that this node has published since its start.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct EventCounters {
    /// All published events, with and without acknowledgement.
    pub(crate) published: u64,
    /// Those that were delivered to the application of this node.
    pub(crate) delivered: u64,
    /// Acknowledgements of other nodes that have delivered an event.
    pub(crate) acknowledged: u64,
    /// Events that were not published, as too many were pending.
    pub(crate) refused: u64,
}

type CodecGuard = fn(&mut dyn FnMut());

impl PendingCalls {
    pub(crate) fn new(config: &Config, me: Identity) -> Self {
        Self {
            me,
            limits: Limits::new(config),
            pending: RecentMap::new(),
            keys: RecentMap::new(),
            usages: Usages::new(config),
            reserved: None,
            session: OwnSession::Closed,
            order: Order::default(),
            by_command: RecentMap::new(),
            by_message: RecentMap::new(),
            appended: RecentMap::new(),
            reads: RecentMap::new(),
            remote_operations: SortedSet::new(),
            remote_reads: RemoteReads::default(),
            send_windows: SendWindows::new(config),
            unsent_events: EventLoad::default(),
            offered_events: 0,
            subscribing: Subscribing::new(config),
            former_run: Some(Box::default()),
            codec_guard: None,
            closed: Arc::default(),
            is_stopped: false,
            latest_membership_request: None,
            due: Vec::new(),
            deferred_publishes: SortedSet::new(),
            for_clients: Vec::new(),
            applied: Index::ZERO,
            group_changed_at: 0,
            awaits_switch: true,
            next_timer: u64::MAX,
            next_key: RequestKey::SESSION.0 + 1,
            next_message: 1,
            outputs: Vec::new(),
            buffer: Vec::new(),
            known_shapes: KnownShapes::default(),
            refused_busy: 0,
            event_counters: EventCounters::default(),
        }
    }

    pub(crate) fn identity(&self) -> Identity {
        self.me
    }

    /// Moves the outputs to `outputs`.
    #[inline]
    pub(crate) fn take_outputs(&mut self, outputs: &mut Vec<Output>) {
        move_outputs(&mut self.outputs, outputs);
    }

    /// Returns a time before which no request ends and nothing is sent again; `u64::MAX` if there are
    /// no timers.
    #[inline]
    pub(crate) fn next_timer(&self) -> u64 {
        let has_timers =
            !self.pending.is_empty() || matches!(self.session, OwnSession::Opening { .. });
        let next = if has_timers { self.next_timer } else { u64::MAX };
        let next = next.min(self.send_windows.next_timer());
        if self.subscribing.is_active { next.min(self.subscribing.next_timer()) } else { next }
    }

    /// Returns the requests that end by now, and those to forward again.
    pub(super) fn take_due(&mut self, now: u64) -> (Vec<RequestKey>, Vec<RequestKey>) {
        let (mut ended, mut retried) = (Vec::new(), Vec::new());
        if now < self.next_timer {
            return (ended, retried);
        }
        let session = match &mut self.session {
            OwnSession::Opening { retry, .. } => Some((RequestKey::SESSION, u64::MAX, retry)),
            OwnSession::Closed | OwnSession::Open { .. } => None,
        };
        let requests = self.pending.iter_mut();
        let requests = requests.map(|(key, it)| (key, it.deadline, &mut it.retry));
        self.next_timer = u64::MAX;
        for (key, deadline, retry) in requests.chain(session) {
            if deadline <= now {
                ended.push(key);
                continue;
            }
            if retry.take_if(|retry| *retry <= now).is_some() {
                retried.push(key);
            }
            self.next_timer = self.next_timer.min(deadline).min(retry.unwrap_or(u64::MAX));
        }
        (ended, retried)
    }

    /// The number and the size of the pending requests that wait for the same party.
    pub(crate) fn usage(&self, waits_for: WaitsFor) -> Usage {
        self.usages.of(waits_for)
    }

    /// The number of requests that were refused because a queue was full.
    pub(crate) fn refused_busy(&self) -> u64 {
        self.refused_busy
    }

    pub(super) fn count_busy(&mut self, waits_for: WaitsFor) {
        self.refused_busy += 1;
        self.event_counters.refused += u64::from(waits_for == WaitsFor::Subscribers);
    }

    /// Runs a function that calls a codec and changes no state. Returns `None` if it has panicked.
    #[inline]
    pub(crate) fn guarded<R>(&self, run: impl FnOnce() -> R) -> Option<R> {
        run_guarded(self.codec_guard, run)
    }

    pub(crate) fn event_counters(&self) -> EventCounters {
        self.event_counters
    }

    /// Returns a number for a message to the leader.
    pub(crate) fn next_message(&mut self) -> u64 {
        let number = self.next_message;
        self.next_message += 1;
        number
    }

    /// Adds a request to the table. It ends at its deadline.
    #[inline(always)]
    pub(super) fn insert(&mut self, key: RequestKey, pending: Pending) {
        self.next_timer = self.next_timer.min(pending.deadline);
        self.pending.insert(key, pending);
    }

    pub(super) fn set_deadline(&mut self, key: RequestKey, deadline: u64) {
        if let Some(pending) = self.pending.get_mut(&key) {
            pending.deadline = deadline;
            self.next_timer = self.next_timer.min(deadline);
        }
    }

    /// Lets a request wait for a command in a session of the application.
    pub(super) fn wait_for_command(&mut self, key: RequestKey, command: CommandId) {
        let id = (command.session, command.sequence);
        match self.by_command.get_mut(&id) {
            Some(keys) => keys.push(key),
            None => self.by_command.insert(id, List::from([key])),
        }
    }

    /// No longer waits for a command of a request.
    #[inline(always)]
    pub(super) fn stop_waiting(
        &mut self,
        key: RequestKey,
        command: CommandId,
        in_own_session: bool,
    ) {
        if in_own_session {
            if let OwnSession::Open { unanswered, .. } = &mut self.session {
                unanswered.remove(&command.sequence);
                if unanswered.first_key().is_some_and(|first| first > command.sequence.next()) {
                    self.on_gap();
                }
            }
            return;
        }
        let id = (command.session, command.sequence);
        match self.by_command.get_mut(&id) {
            Some(keys) if **keys == [key] => drop(self.by_command.remove(&id)),
            Some(keys) => *keys = keys.iter().copied().filter(|other| *other != key).collect(),
            None => {}
        }
    }

    /// Forwards a request again after the retry interval.
    pub(super) fn retry_later(&mut self, key: RequestKey, now: u64) {
        self.set_retry(key, Some(now.saturating_add(self.limits.retry)));
    }

    /// Sets or clears the time at which a request is forwarded again.
    #[inline(always)]
    pub(super) fn set_retry(&mut self, key: RequestKey, at: Option<u64>) {
        let retry = match (self.pending.get_mut(&key), &mut self.session) {
            (Some(pending), _) => &mut pending.retry,
            (None, OwnSession::Opening { retry, .. }) if key == RequestKey::SESSION => retry,
            (None, _) => return,
        };
        *retry = at;
        self.next_timer = self.next_timer.min(at.unwrap_or(u64::MAX));
    }
}

impl Limits {
    fn new(config: &Config) -> Self {
        Self {
            requests: config.max_pending_requests,
            entry_bytes: config.max_entry_bytes,
            timeout: config.request_timeout.get(),
            retry: config.election_timeout.get(),
            store_patience: config.store_patience(),
            shares_reads: config.store_executes_batches,
            remote_retry: config.remote_retry.get(),
            max_remote_retry: config.max_remote_retry.get().max(config.remote_retry.get()),
            bulk: BulkLimits { keys: config.max_keys, values: config.max_values },
            newest_version: config.newest_version,
        }
    }
}

/// See [`PendingCalls::guarded`].
#[inline]
pub(super) fn run_guarded<R>(guard: Option<CodecGuard>, run: impl FnOnce() -> R) -> Option<R> {
    let Some(guard) = guard else { return Some(run()) };
    let (mut run, mut result) = (Some(run), None);
    guard(&mut || result = run.take().map(|run| run()));
    result
}
