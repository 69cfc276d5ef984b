//! What explains the outcome of a call.

use hamok::embedding::{Demand, Input, Outcome, Reply, Request, RequestId, WaitsFor};
use hamok::events::Event;
use hamok::internal::SortedSet;
use hamok::operating::{Index, Membership, Role};
use hamok::{Config, NotExecuted, Refusal, Unknown};

use super::queues::Queues;
use super::remote_queues::RemoteQueues;
use super::sessions::{Fate, Sessions, has_id, id_of};
use crate::checkers::committed_members::CommittedMembers;
use crate::checkers::steps::{envelopes, events, requests};
use crate::observation::Step;
use crate::setup::FastMap;

/// What has happened in one process run.
#[derive(Debug, Default)]
pub(crate) struct Process {
    pub(crate) pending: FastMap<RequestId, Asked>,
    pub(crate) calls: u64,
    pub(crate) commands: u64,
    /// Its number of commands when it was first ready. Commands can succeed before it has caught up.
    caught_up_at: Option<u64>,
    /// Whether it has no former run, or a later command was executed, which follows those that end the subscriptions of that run.
    pub(super) has_ended_former_run: bool,
    /// The last step in which it has led or proposed.
    proposed: u64,
    /// The last tick in which it has requested a read index.
    read: u64,
    /// The number of its last durable write, and the tick of that confirmation.
    confirmed: (u64, u64),
    /// Whether a write has failed. All later confirmations are void.
    has_failed_write: bool,
    /// The end of the last snapshot that it has loaded.
    loaded: Index,
    closed: SortedSet<String>,
    is_stopped: bool,
}

#[derive(Debug)]
pub(crate) struct Asked {
    pub(crate) request: Request,
    pub(crate) demand: Demand,
    /// The earliest and the latest tick of its timeout.
    pub(crate) deadline: (u64, u64),
    /// The step of the call, and what was committed and applied then.
    pub(crate) called: (u64, Index, Index),
    /// The number of commands of its process up to this call.
    pub(crate) number: u64,
    /// The number of calls of its process before this one.
    pub(crate) position: u64,
    pub(crate) refused_busy: u64,
}

/// A step that replies to a call.
pub(crate) struct Replied<'a> {
    pub(crate) id: RequestId,
    pub(crate) asked: &'a Asked,
    pub(crate) step: &'a Step<'a>,
    pub(crate) config: &'a Config,
    /// The earliest and the latest tick of the step.
    pub(crate) ticks: (u64, u64),
    /// The highest commit index of any node.
    pub(crate) committed: Index,
    pub(crate) process: &'a Process,
    pub(crate) sessions: &'a Sessions,
    pub(crate) members: &'a CommittedMembers,
    pub(crate) queues: &'a Queues,
    pub(crate) remote_queues: &'a RemoteQueues,
}

impl Process {
    /// Records the causes in a step.
    pub(crate) fn update(&mut self, step: &Step<'_>, now: u64) {
        if step.before.role == Role::Leader || step.after.role == Role::Leader {
            self.proposed = step.moment.step;
        }
        self.has_ended_former_run |= step.life.number() == 1;
        if step.before.ready {
            self.caught_up_at.get_or_insert(self.commands);
        }
        for envelope in envelopes(step).take_while(|_| !self.pending.is_empty()) {
            match envelope.kind() {
                "Propose" => self.proposed = step.moment.step,
                "ReadIndex" => self.read = now,
                _ => {}
            }
        }
        for event in events(step) {
            self.is_stopped |= matches!(event, Event::Stopped);
            self.has_failed_write |= matches!(event, Event::StorageFailed { .. });
            if let Event::Closed { collection } = event {
                self.closed.insert(format!("{collection:?}"));
            } else if let Event::SnapshotLoaded { last } = event {
                self.loaded = last.index;
            }
        }
    }

    pub(crate) fn on_reply(&mut self, reply: &Reply) {
        let command = self.pending.get(&reply.id()).filter(|asked| asked.demand.is_command);
        if let (Some(command), Outcome::Done { .. }) = (command, reply.outcome())
            && !self.has_ended_former_run
        {
            // A command in another session has no place in that order.
            self.has_ended_former_run = self.caught_up_at.is_some_and(|at| command.number > at)
                && id_of(&command.request).is_none();
        }
    }

    /// Records the progress of the disk, after the replies of a step.
    pub(crate) fn update_disk(&mut self, step: &Step<'_>, now: impl Fn() -> u64) {
        for input in step.inputs {
            if let Input::Persisted(write) = input
                && !self.has_failed_write
                && write.life() == step.life
                && write.number() > self.confirmed.0
            {
                self.confirmed = (write.number(), now());
            }
        }
    }
}

impl Replied<'_> {
    /// Returns whether the run explains the outcome.
    pub(crate) fn is_explained(&self, outcome: &Outcome) -> bool {
        match outcome {
            Outcome::Done { index, .. } => self.ran_at(*index, Fate::Executed),
            Outcome::Refused { index, reason } => self.is_refused(*index, *reason),
            Outcome::NotExecuted(reason) => self.is_not_executed(*reason),
            Outcome::Unknown(reason) => self.is_unknown(*reason),
            Outcome::Partial { index, reason, .. } => {
                let is_busy = **reason == Outcome::NotExecuted(NotExecuted::Busy);
                self.ran_at(*index, Fate::Executed)
                    && (self.is_explained(reason) || is_busy && self.has_large_results())
            }
        }
    }

    fn is_not_executed(&self, reason: NotExecuted) -> bool {
        let (Step { before, after, .. }, config) = (self.step, self.config);
        let leaders = [before.leader, after.leader];
        match reason {
            NotExecuted::NoGroup => self.is_due() && before.group.is_none(),
            NotExecuted::NoLeader => {
                self.is_due() && leaders.contains(&None) && after.group.is_some()
            }
            NotExecuted::TimedOut => {
                self.is_due() && leaders != [None; 2] && !self.is_neglected_read()
            }
            NotExecuted::Busy => self.was_busy(),
            NotExecuted::Halted => (before.halted || after.halted) && !self.is_administration(),
            NotExecuted::Declined(_) => self.is_administration(),
            NotExecuted::Closed => self.is_closed(),
            NotExecuted::Stopped => self.process.is_stopped,
            NotExecuted::Cancelled => self.is_cancelled(),
            NotExecuted::TooManyItems { count, limit } => {
                let has_limit = [config.max_keys, config.max_values, 1024].contains(&limit);
                count > limit && has_limit && self.is_immediate()
            }
            NotExecuted::StoreUnavailable => {
                self.is_due()
                    && self.waits_for(WaitsFor::ExternalStore)
                    && !self.asked.demand.is_command
            }
            NotExecuted::TooLarge { bytes, limit } => {
                bytes > limit && limit == config.max_entry_bytes
            }
            NotExecuted::DiskStalled => {
                self.ticks.1 >= self.process.confirmed.1 + config.request_timeout.get()
                    && before.load.unconfirmed_writes > 0
                    && before.committed < self.committed
            }
            NotExecuted::GroupTooOld { version, needed } => {
                version < needed && (before.version..=after.version).contains(&version)
            }
            // No simulated node has a cause for these.
            NotExecuted::Removed | NotExecuted::CodecPanicked | _ => false,
        }
    }

    fn is_unknown(&self, reason: Unknown) -> bool {
        let (Step { before, after, .. }, request) = (self.step, &self.asked.request);
        let is_remote = self.waits_for(WaitsFor::ExternalStore) || self.is_adoption();
        let is_sent = self.asked.demand.is_command
            && (is_remote || self.process.proposed >= self.asked.called.0)
            || self.is_administration();
        let mut applied = self.sessions.between(before.applied, after.applied);
        let has = |fate, command: Option<(_, Fate)>| {
            command.is_some_and(|it| it.1 == fate && has_id(request, it.0))
        };
        let has_loaded = self.process.loaded > before.applied;
        match reason {
            // Checker AD has the reasons of an administrator.
            Unknown::TimedOut if self.is_administration() => true,
            Unknown::TimedOut => {
                is_sent && self.is_due() && (is_remote || !self.has_missed_result())
            }
            Unknown::SessionExpired => applied.any(|entry| {
                let is_own = entry.expired.iter().any(|it| it.1 == Some(after.identity));
                has(Fate::NoSession, entry.command)
                    || is_own && has_loaded && id_of(request).is_none()
            }),
            Unknown::ResultUnavailable => {
                let forgets = self.config.sessions.max_reply_bytes < LARGEST_RESULTS;
                is_remote && (has_loaded || self.splits_calls())
                    || has_loaded && (forgets || id_of(request).is_some())
                    || applied.any(|it| {
                        has(Fate::Outdated, it.command)
                            || forgets && has(Fate::Duplicate, it.command)
                    })
            }
            Unknown::Closed => is_sent && self.is_closed(),
            Unknown::Stopped => is_sent && self.process.is_stopped,
            Unknown::Cancelled => is_sent && self.is_cancelled(),
            Unknown::ClientRefused | Unknown::UserChanged | _ => false,
        }
    }

    fn is_refused(&self, index: Index, reason: Refusal) -> bool {
        let entry = self.sessions.at(index);
        let (mut fate, me) = (Fate::Executed, self.step.after.identity.peer);
        let is_true = match reason {
            Refusal::OutsideWindow { window } => {
                fate = Fate::OutsideWindow;
                window == self.config.sessions.window.min(1 << 16)
            }
            Refusal::NotAMember => {
                self.members.at(index).is_none_or(|it| !it.contains(me))
                    || id_of(&self.asked.request).is_some()
            }
            Refusal::StateFull { limit } => entry.is_none_or(|it| it.exceeds == Some(limit)),
            Refusal::RemoteQueueFull { operations } => {
                self.remote_queues.is_full(index, operations, self.config.remote_queue)
            }
            // They depend on the contents of collections, which only the workload has.
            Refusal::WrongKind { .. }
            | Refusal::OperationsQueued { .. }
            | Refusal::LockHeld
            | Refusal::OtherPermits { .. }
            | Refusal::ScheduleFull
            | Refusal::ResultsFull { .. }
            | Refusal::OtherShape
            | Refusal::OtherKeys
            | Refusal::ProcessEnded
            | Refusal::LeaseEnded
            | Refusal::TooManyLeases
            | Refusal::LeasesOpen
            | Refusal::NoIndex => true,
            Refusal::NotTransactional | _ => false,
        };
        let has_changes = self.asked.demand.is_command && entry.is_some_and(|it| it.has_changes);
        is_true && !has_changes && self.ran_at(index, fate)
    }

    /// Returns whether the entry at `index` is this command, or is recent enough for this read.
    fn ran_at(&self, index: Index, fate: Fate) -> bool {
        let (Asked { request, demand, called, .. }, after) = (self.asked, self.step.after);
        // A call without items is answered at once.
        if self.is_immediate() || !demand.is_command && !self.is_read() {
            return true;
        }
        let is_own = self.sessions.at(index).filter(|_| demand.is_command).map(|entry| {
            let is_of_node = entry.owner == Some(after.identity) && index > called.1;
            entry.command.is_some_and(|it| it.1 == fate && (is_of_node || has_id(request, it.0)))
        });
        index <= after.applied && is_own.unwrap_or(index >= called.1 || demand.is_command)
    }

    /// Returns whether the node has applied the command while the call was waiting.
    fn has_missed_result(&self) -> bool {
        let (id, first) =
            (id_of(&self.asked.request), self.asked.called.2.max(self.process.loaded));
        let mut commands =
            self.sessions.between(first, self.step.before.applied).flat_map(|it| it.command);
        commands.any(|it| Some(it.0) == id)
    }

    /// Returns whether a member had nothing to wait for, but has not repeated its read.
    fn is_neglected_read(&self) -> bool {
        let before = self.step.before;
        // A read also waits for the commands that end former subscriptions, which the load omits.
        self.is_read()
            && self.process.has_ended_former_run
            && self.ticks.0 > self.process.read + self.config.election_timeout.get() + 1
            && before.applied >= self.committed.max(before.configuration_index)
            && matches!(before.membership, Membership::Voter | Membership::Learner)
            && before.leader.is_some_and(|leader| leader != self.step.node)
            && before.load.pending_requests + before.load.pending_remote_requests == 1
    }

    pub(super) fn is_due(&self) -> bool {
        self.ticks.1 >= self.asked.deadline.0
    }

    pub(super) fn is_immediate(&self) -> bool {
        self.asked.called.0 == self.step.moment.step
    }

    pub(super) fn waits_for(&self, party: WaitsFor) -> bool {
        self.asked.demand.waits_for == Some(party)
    }

    /// An adoption waits for the store, although it counts among the calls that wait for the group.
    fn is_adoption(&self) -> bool {
        format!("{:?}", self.asked.request).contains("RemoteMap(Adopt)")
    }

    fn is_administration(&self) -> bool {
        self.asked.request.administration().is_some()
    }

    fn is_read(&self) -> bool {
        self.waits_for(WaitsFor::Group)
            && !self.asked.demand.is_command
            && !self.is_administration()
    }

    fn is_closed(&self) -> bool {
        self.process.closed.iter().any(|name| self.concerns(name))
    }

    fn concerns(&self, collection: &str) -> bool {
        format!("{} {0:?}", self.asked.request).contains(collection)
    }

    fn is_cancelled(&self) -> bool {
        requests(self.step).any(|(_, it)| it.cancelled() == Some(self.id))
    }
}

/// The results of one session are smaller than this.
const LARGEST_RESULTS: u64 = 64 << 10;
