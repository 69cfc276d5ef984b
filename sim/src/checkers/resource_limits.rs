//! Checks that all queues, buffers and messages stay within their configured limits.
//!
//! Two limits on bytes have an exception: a single command that exceeds them is accepted when
//! nothing else is pending. Otherwise it could never be sent. An entry counts 64 bytes more than
//! its command. The limits on pending requests do not apply to commands that wait for room, which
//! their caller limits.
//!
//! A crash may come before an image has replaced the file. The next process then restores entries that the last one
//! had dropped. Its log may exceed the limit by what it has restored, until a snapshot has brought it below the limit.
//!
//! The limit on sessions is part of the group's first entry. A forged message can change it, so
//! hostile runs do not check it.

use std::borrow::Cow;

use hamok::clients::Gateway;
use hamok::embedding::{Demand, MAX_ENVELOPE_BYTES, Output, RequestId};
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::Load;
use hamok::{Config, NodeId};
use hamok_app::Settings;

use super::rule::Rule;
use super::steps::{replies, requests, stays_leader};
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Compares the load in a node's status with its configuration, and measures its messages.
#[derive(Debug, Default)]
pub(super) struct ResourceLimits {
    hostile: bool,
    /// The size of each pending request that a gateway has made.
    of_clients: SortedMap<NodeId, SortedMap<RequestId, u64>>,
    with_waiting_events: SortedSet<NodeId>,
    logs: SortedMap<NodeId, LogSize>,
}

/// The bytes of a node's log.
#[derive(Debug)]
struct LogSize {
    after_last_step: u64,
    /// What the node has restored, while that may exceed the limit. Otherwise 0.
    restored: u64,
}

impl ResourceLimits {
    /// Returns the checker for a run with forged messages.
    pub(super) fn for_hostile_run() -> Self {
        Self { hostile: true, ..Self::default() }
    }
}

impl Rule for ResourceLimits {
    const INVARIANT: Invariant =
        Invariant::new("BM", "queues, buffers and messages stay within their configured limits");
    const SUBJECTS: &[Subject] = &[Subject::EVERYTHING];

    fn on_start(&mut self, _: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        self.of_clients.remove(&node);
        Ok(())
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let mut config = with_room_for_waiting(&cluster.node(step.node).config, step);
        self.add_room_for_clients(&mut config, step);
        self.add_room_for_waiting_events(&mut config, step);
        self.add_room_for_restored_log(&mut config, step);
        let config = &*config;
        let before = &step.before.load;
        let excess = check_limits(config, &step.after.load)
            .err()
            .or_else(|| too_many_sessions(config, &step.after.load).filter(|_| !self.hostile))
            .or_else(|| {
                // Exceptions only lower the load.
                check_growth(config, before, &step.after.load).err()?;
                check_growth(config, before, &without_exceptions(cluster, step)).err()
            })
            .or_else(|| too_long_message(config, step.outputs));
        let Some((what, value, limit)) = excess else { return Ok(()) };
        Err(format!("{what}: {value}, the limit is {limit}"))
    }
}

impl ResourceLimits {
    /// Adds the requests of a gateway to the limits. The gateway limits them itself.
    fn add_room_for_clients(&mut self, config: &mut Cow<'_, Config>, step: &Step<'_>) {
        for (id, request) in requests(step).filter(|(id, _)| Gateway::owns(*id)) {
            self.of_clients.entry(step.node).or_default().insert(id, request.demand().bytes);
        }
        let Some(pending) = self.of_clients.get_mut(&step.node) else { return };

        let config = config.to_mut();
        config.max_pending_requests += pending.len() as u64;
        config.max_pending_bytes = config.max_pending_bytes.saturating_add(pending.values().sum());
        for reply in replies(step) {
            pending.remove(&reply.id());
        }
    }

    /// A server lets events wait in its node, within `waiting_bytes`.
    fn add_room_for_waiting_events(&mut self, config: &mut Cow<'_, Config>, step: &Step<'_>) {
        let waits = |demand: Demand| demand.waits_while_busy && !demand.is_command;
        if requests(step).any(|(_, request)| waits(request.demand())) {
            self.with_waiting_events.insert(step.node);
        }
        if self.with_waiting_events.contains(&step.node) {
            config.to_mut().max_pending_events = Settings::WAITING_BYTES / 512;
            config.to_mut().max_pending_event_bytes = Settings::WAITING_BYTES;
        }
    }

    fn add_room_for_restored_log(&mut self, config: &mut Cow<'_, Config>, step: &Step<'_>) {
        let before = step.before.load.log_bytes;
        let after = step.after.load.log_bytes;
        let first = LogSize { after_last_step: before, restored: 0 };
        let log = self.logs.entry(step.node).or_insert(first);

        // Only a restart changes the log between two steps.
        if before > log.after_last_step {
            log.restored = before;
        }
        log.after_last_step = after;

        if after < before && after <= max_log_bytes(config, &step.after.load) {
            log.restored = 0;
        }
        if log.restored > 0 {
            let config = config.to_mut();
            config.trailing_log_bytes = config.trailing_log_bytes.saturating_add(log.restored);
        }
    }
}

/// Returns the limits for a step. Only commands that wait for room may exceed those on pending requests.
fn with_room_for_waiting<'a>(config: &'a Config, step: &Step<'_>) -> Cow<'a, Config> {
    let (mut config, load) = (Cow::Borrowed(config), &step.before.load);
    let before = load.pending_requests.max(load.pending_remote_requests);
    if before > config.max_pending_requests {
        config.to_mut().max_pending_requests = before;
    }
    for _ in requests(step).filter(|(_, request)| request.demand().waits_while_busy) {
        config.to_mut().max_pending_requests += 1;
        config.to_mut().max_pending_bytes = u64::MAX;
    }
    config
}

/// Each other member has its own room for events, and so have those that wait until the node has caught up.
fn for_all_subscribers(limit: u64) -> u64 {
    limit.saturating_mul(MAX_MEMBERS)
}

/// A name, its value and its limit.
type Excess = (&'static str, u64, u64);

fn within(what: &'static str, value: u64, limit: u64) -> Result<(), Excess> {
    if value > limit { Err((what, value, limit)) } else { Ok(()) }
}

/// Checks the limits without exceptions.
fn check_limits(config: &Config, load: &Load) -> Result<(), Excess> {
    within("pending requests", load.pending_requests, config.max_pending_requests)?;
    within("pending remote requests", load.pending_remote_requests, config.max_pending_requests)?;
    let events = load.pending_events + load.offered_events;
    within("pending events", events, for_all_subscribers(config.max_pending_events))?;
    within("pending reads", load.pending_reads, config.max_pending_reads)?;
    within("messages in flight", load.inflight_messages, config.max_inflight_messages)?;
    let (incoming, of_all) =
        (load.incoming_snapshot_bytes, |it: u64| it.saturating_mul(MAX_MEMBERS));
    within("bytes of an incoming snapshot", incoming, config.max_snapshot_bytes)?;
    within("bytes of the log", load.log_bytes, max_log_bytes(config, load))?;
    within("external calls", load.remote_calls, max_calls(config))?;
    within("unacknowledged events", load.unacknowledged_events, of_all(config.max_pending_events))?;
    within("early events", load.buffered_events, of_all(config.max_inflight_messages))?;
    within("bytes of early events", load.buffered_event_bytes, of_all(config.max_inflight_bytes))
}

/// Returns the number of sessions if it is above the limit.
fn too_many_sessions(config: &Config, load: &Load) -> Option<Excess> {
    let limit = config.sessions.max_sessions;
    (load.sessions > limit).then_some(("sessions", load.sessions, limit))
}

/// Returns the maximum number of external calls: one for each pending read, as many whose requests
/// have ended, and those for operations.
fn max_calls(config: &Config) -> u64 {
    config.max_pending_requests.saturating_mul(2).saturating_add(config.max_remote_calls)
}

/// Returns the maximum size of a log: three times the size that triggers a snapshot, plus the
/// trailing log, the uncommitted entries and one message.
fn max_log_bytes(config: &Config, load: &Load) -> u64 {
    let message = config.max_message_bytes.max(config.max_entry_bytes + ENTRY_OVERHEAD);
    let parts = [config.trailing_log_bytes, config.max_uncommitted_bytes, message, OTHER_ENTRIES];
    let limit = config.max_log_bytes.max(load.snapshot_bytes);
    parts.into_iter().fold(limit.saturating_mul(3), u64::saturating_add)
}

/// Returns the load after the step without the exceptions: a single command or message, a
/// configuration, and the uncommitted entries of a new leader.
fn without_exceptions(cluster: &Cluster<'_>, step: &Step<'_>) -> Load {
    let mut load = step.after.load;
    if step.before.configuration_index != step.after.configuration_index {
        load.uncommitted_bytes = 0;
    }
    // A command that starts a deadline cannot be appended without the time entry before it.
    let is_single = match (
        step.after.last.index.since(step.after.committed),
        cluster.node(step.node).issued.entries(),
    ) {
        (2, [.., time, _]) => time.id().index > step.before.last.index && time.command().is_none(),
        (uncommitted, _) => uncommitted <= 1,
    };
    if !stays_leader(step) || is_single {
        load.uncommitted_bytes = 0;
    }
    let single = |count: u64, bytes: u64| if count <= 1 { 0 } else { bytes };
    load.pending_bytes = single(load.pending_requests, load.pending_bytes);
    load.pending_remote_bytes = single(load.pending_remote_requests, load.pending_remote_bytes);
    let events = load.pending_events + load.offered_events;
    load.pending_event_bytes = single(events, load.pending_event_bytes);
    load.inflight_bytes = single(load.inflight_messages, load.inflight_bytes);
    load
}

/// Checks that no value grew above its limit although something was pending before.
fn check_growth(config: &Config, before: &Load, after: &Load) -> Result<(), Excess> {
    let check = |what, bytes: fn(&Load) -> u64, limit| {
        let (old, new) = (bytes(before), bytes(after));
        if old > 0 && new > old { within(what, new, limit) } else { Ok(()) }
    };
    check("pending bytes", |it| it.pending_bytes, config.max_pending_bytes)?;
    check("pending remote bytes", |it| it.pending_remote_bytes, config.max_pending_bytes)?;
    let event_bytes = for_all_subscribers(config.max_pending_event_bytes);
    check("bytes of pending events", |it| it.pending_event_bytes, event_bytes)?;
    check("uncommitted bytes", |it| it.uncommitted_bytes, config.max_uncommitted_bytes)?;
    // The load is the sum over all followers. One of them may get a single entry or snapshot
    // part of any size while others get several messages.
    let limit = config.max_inflight_bytes.max(max_part_bytes(config));
    check("bytes in flight", |it| it.inflight_bytes, limit)
}

/// Returns the maximum size of an entry or of a snapshot part, which ends with the item that fills
/// it.
fn max_part_bytes(config: &Config) -> u64 {
    config.max_entry_bytes.max(PART_BYTES).saturating_add(PART_BYTES)
}

/// Returns a message that is too long. Only messages with commands can be. Encoding all of them
/// would take longer than all other checks.
fn too_long_message(config: &Config, outputs: &[Output]) -> Option<Excess> {
    let entries = config.max_message_bytes.max(config.max_entry_bytes + ENTRY_OVERHEAD);
    outputs.iter().find_map(|output| {
        let Output::Send(envelope) = output else { return None };
        let content = match envelope.kind() {
            "AppendEntries" => entries,
            "InstallSnapshot" => max_part_bytes(config),
            "Propose" => config.max_entry_bytes,
            _ => return None,
        };
        let limit = content.saturating_add(HEADER).min(MAX_ENVELOPE_BYTES);
        let bytes = envelope.encode().len() as u64;
        (bytes > limit).then_some(("bytes of a message", bytes, limit))
    })
}

/// The maximum number of members.
const MAX_MEMBERS: u64 = 63;
/// The size of an entry without its command.
const ENTRY_OVERHEAD: u64 = 64;
/// The size of entries without a command: those that open a term, and configurations.
const OTHER_ENTRIES: u64 = 16 << 10;
/// The size at which a snapshot part is full.
const PART_BYTES: u64 = 32 << 10;
/// The maximum size of a message without its entries or command.
const HEADER: u64 = 256;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_reports, assert_violation};

    /// The expected text and a change that causes it, with the load before the step as an argument.
    type ChangeFrom = (&'static str, fn(&mut RecordedStep, u64));

    /// A step that appends a configuration, as the first commit does, is exempt from a limit.
    fn is_ordinary_commit(step: &RecordedStep) -> bool {
        step.commits_as_leader()
            && step.before.configuration_index == step.after.configuration_index
    }

    /// Returns a correct recording in which one step of a leader is changed.
    fn changed(change: impl Fn(&mut RecordedStep)) -> Recording {
        let mut recording = Recording::correct();
        change(recording.find_step(is_ordinary_commit));
        recording
    }

    /// Returns a recording in which the limits and the load of one step are changed.
    fn with_load(change: fn(&mut Config, &mut Load)) -> Recording {
        changed(|step| {
            change(
                &mut step.nodes.get_mut(&step.node).expect("it runs").config,
                &mut step.after.load,
            )
        })
    }

    #[test]
    fn each_value_above_its_limit_is_reported() {
        let check = |words, change| assert_reports::<ResourceLimits>(&with_load(change), words);
        check("pending requests: 9, the limit is 8", |config, load| {
            (config.max_pending_requests, load.pending_requests) = (8, 9);
        });
        check("pending remote requests: 9, the limit is 8", |config, load| {
            (config.max_pending_requests, load.pending_remote_requests) = (8, 9);
        });
        check("pending events: 127, the limit is 126", |config, load| {
            (config.max_pending_events, load.pending_events, load.offered_events) = (2, 63, 64);
        });
        check("pending reads: 9, the limit is 8", |config, load| {
            (config.max_pending_reads, load.pending_reads) = (8, 9);
        });
        check("messages in flight: 9, the limit is 8", |config, load| {
            (config.max_inflight_messages, load.inflight_messages) = (8, 9);
        });
        check("sessions: 9, the limit is 8", |config, load| {
            (config.sessions.max_sessions, load.sessions) = (8, 9);
        });
        check("bytes of an incoming snapshot: 9, the limit is 8", |config, load| {
            (config.max_snapshot_bytes, load.incoming_snapshot_bytes) = (8, 9);
        });
        check("bytes of the log: 99999999", |_, load| load.log_bytes = 99_999_999);
        check("external calls: 20, the limit is 19", |config, load| {
            (config.max_pending_requests, config.max_remote_calls, load.remote_calls) = (8, 3, 20);
        });
        check("unacknowledged events: 127, the limit is 126", |config, load| {
            (config.max_pending_events, load.unacknowledged_events) = (2, 127);
        });
        check("early events: 64, the limit is 63", |config, load| {
            (config.max_inflight_messages, load.buffered_events) = (1, 64);
        });
        check("bytes of early events: 64, the limit is 63", |config, load| {
            (config.max_inflight_bytes, load.buffered_event_bytes) = (1, 64);
        });
    }

    /// Checks steps of one node. Each has the size of the log before and after it, in a unit that exceeds the limit.
    fn check_log(sizes: &[(u64, u64)]) -> Result<(), String> {
        const UNIT: u64 = 1 << 30;

        let mut recorded = Recording::correct().find_step(is_ordinary_commit).clone();
        let mut checker = ResourceLimits::default();
        for (before, after) in sizes {
            recorded.before.load.log_bytes = before * UNIT;
            recorded.after.load.log_bytes = after * UNIT;
            checker.on_step(&Cluster { nodes: &recorded.nodes }, &recorded.as_step())?;
        }
        Ok(())
    }

    #[test]
    fn a_restored_log_may_exceed_the_limit_until_a_snapshot_has_shortened_it() {
        let usual = (0, 0);
        let restart = (2, 2);
        assert_eq!(check_log(&[usual, restart, (2, 1), (1, 0)]), Ok(()));

        let grows_without_restart = [usual, (0, 2)];
        let grows_after_restart = [usual, restart, (2, 3)];
        let grows_after_snapshot = [usual, restart, (2, 0), (0, 1)];
        for sizes in [&grows_without_restart[..], &grows_after_restart, &grows_after_snapshot] {
            assert!(check_log(sizes).is_err_and(|text| text.contains("bytes of the log")));
        }
    }

    /// In hostile seed 1078 a forged first entry raised the limit of 18 sessions to 24.
    #[test]
    fn hostile_runs_only_ignore_the_limit_on_sessions() {
        let check = |change| with_load(change).replay(&mut ResourceLimits::for_hostile_run());
        let sessions = check(|it, load| (it.sessions.max_sessions, load.sessions) = (8, 9));
        assert_eq!(sessions, Ok(()));
        let pending = check(|it, load| (it.max_pending_requests, load.pending_requests) = (8, 9));
        assert_violation(pending, "pending requests: 9, the limit is 8");
    }

    #[test]
    fn bytes_that_grow_above_their_limit_are_reported_unless_there_were_none() {
        let changes: [ChangeFrom; 5] = [
            ("pending bytes: 101, the limit is 100", |step, before| {
                step.node_state().config.max_pending_bytes = 100;
                step.before.load.pending_bytes = before;
                (step.after.load.pending_requests, step.after.load.pending_bytes) = (2, 101);
            }),
            ("pending remote bytes: 101, the limit is 100", |step, before| {
                step.node_state().config.max_pending_bytes = 100;
                step.before.load.pending_remote_bytes = before;
                step.after.load.pending_remote_requests = 2;
                step.after.load.pending_remote_bytes = 101;
            }),
            ("bytes of pending events: 127, the limit is 126", |step, before| {
                step.node_state().config.max_pending_event_bytes = 2;
                step.before.load.pending_event_bytes = before;
                (step.after.load.pending_events, step.after.load.pending_event_bytes) = (2, 127);
            }),
            ("uncommitted bytes: 101, the limit is 100", |step, before| {
                step.node_state().config.max_uncommitted_bytes = 100;
                step.after.last.index = step.after.committed.plus(2);
                step.before.load.uncommitted_bytes = before;
                step.after.load.uncommitted_bytes = 101;
            }),
            ("bytes in flight: 65537, the limit is 65536", |step, before| {
                let config = &mut step.node_state().config;
                (config.max_inflight_bytes, config.max_entry_bytes) = (100, 36);
                step.before.load.inflight_bytes = before;
                step.after.load.inflight_bytes = 65_537;
                step.after.load.inflight_messages = 2;
            }),
        ];
        for (words, change) in changes {
            assert_reports::<ResourceLimits>(&changed(|step| change(step, 50)), words);
            let alone = changed(|step| change(step, 0));
            let mut steps = alone.steps().filter(|step| is_ordinary_commit(step));
            let first = steps.next().expect("a leader commits");
            let (config, before) = (&first.nodes[&first.node].config, &first.before.load);
            assert_eq!(check_growth(config, before, &first.after.load), Ok(()));
        }
    }

    #[test]
    fn a_single_command_or_message_may_exceed_its_limit() {
        let recording = changed(|step| {
            step.node_state().config.max_uncommitted_bytes = 100;
            step.node_state().config.max_inflight_bytes = 100;
            step.node_state().config.max_pending_bytes = 100;
            (step.before.load.uncommitted_bytes, step.before.load.inflight_bytes) = (50, 50);
            (step.after.load.uncommitted_bytes, step.after.load.inflight_bytes) = (101, 101);
            step.after.load.inflight_messages = 1;
            // In the same step, another request was answered.
            (step.before.load.pending_bytes, step.after.load.pending_bytes) = (50, 101);
            step.after.load.pending_requests = 1;
            step.after.last.index = step.after.committed.next();
        });
        let first =
            recording.steps().find(|step| is_ordinary_commit(step)).expect("a leader commits");
        let cluster = Cluster { nodes: &first.nodes };
        assert_eq!(ResourceLimits::default().on_step(&cluster, &first.as_step()), Ok(()));
    }

    #[test]
    fn a_too_long_message_is_reported() {
        let mut recording = Recording::correct();
        let step = recording
            .find_step(|step| step.envelopes().any(|envelope| envelope.encode().len() > 400));
        let config = &mut step.node_state().config;
        (config.max_entry_bytes, config.max_message_bytes) = (1, 1);
        assert_reports::<ResourceLimits>(&recording, "bytes of a message");
    }
}
