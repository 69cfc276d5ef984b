//! Checks that all queues, buffers and messages stay within their configured limits.
//!
//! Two limits on bytes have an exception: a single command that exceeds them is accepted when
//! nothing else is pending. Otherwise it could never be sent. An entry counts 64 bytes more than
//! its command. The limits on pending requests do not apply to commands that wait for room, which
//! their caller limits.
//!
//! The limit on sessions is part of the group's first entry. A forged message can change it, so
//! hostile runs do not check it.

use std::borrow::Cow;
use std::collections::BTreeMap;

use hamok::{Config, Load, MAX_ENVELOPE_BYTES, NodeId, Output, RequestId};

use super::steps::{replies, requests, stays_leader};
use crate::observation::{Checker, Cluster, Invariant, Step, Violation};

/// Compares the load in a node's status with its configuration, and measures its messages.
#[derive(Debug, Default)]
pub(super) struct ResourceLimits {
    hostile: bool,
    /// The pending commands that wait for room, with their sizes.
    exempt: BTreeMap<(NodeId, RequestId), u64>,
}

impl ResourceLimits {
    /// Returns the checker for a run with forged messages.
    pub(super) fn for_hostile_run() -> Self {
        Self { hostile: true, ..Self::default() }
    }

    /// Returns the configuration of a node, with room for the commands that are exempt from its limits.
    fn limits<'a>(&mut self, config: &'a Config, step: &Step<'_>) -> Cow<'a, Config> {
        let demands = requests(step).map(|(id, request)| (id, request.demand()));
        let exempt = demands.filter(|(_, demand)| demand.waits_while_busy);
        self.exempt.extend(exempt.map(|(id, demand)| ((step.node, id), demand.bytes)));
        let mut config = Cow::Borrowed(config);
        if !self.exempt.is_empty() {
            replies(step).for_each(|reply| _ = self.exempt.remove(&(step.node, reply.id())));
            for (_, bytes) in self.exempt.iter().filter(|((node, _), _)| *node == step.node) {
                config.to_mut().max_pending_requests += 1;
                // The node adds its identity to some commands.
                config.to_mut().max_pending_bytes += bytes + 64;
            }
        }
        config
    }
}

impl Checker for ResourceLimits {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn on_start(&mut self, _: &Cluster<'_>, started: NodeId) -> Result<(), Violation> {
        self.exempt.retain(|(node, _), _| *node != started);
        Ok(())
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        let config = &*self.limits(&cluster.node(step.node).config, step);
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
        let text = format!("{what}: {value}, the limit is {limit}");
        Err(INVARIANT.violated(Some(step.node), text))
    }
}

/// A name, its value and its limit.
type Excess = (&'static str, u64, u64);

fn within(what: &'static str, value: u64, limit: u64) -> Result<(), Excess> {
    if value > limit { Err((what, value, limit)) } else { Ok(()) }
}

fn growth_within(what: &'static str, old: u64, new: u64, limit: u64) -> Result<(), Excess> {
    if new > limit && old > 0 && new > old { Err((what, new, limit)) } else { Ok(()) }
}

/// Checks the limits without exceptions.
fn check_limits(config: &Config, load: &Load) -> Result<(), Excess> {
    within("pending requests", load.pending_requests, config.max_pending_requests)?;
    within("pending remote requests", load.pending_remote_requests, config.max_pending_requests)?;
    within("pending events", load.pending_events + load.offered_events, config.max_pending_events)?;
    within("pending reads", load.pending_reads, config.max_pending_reads)?;
    within("messages in flight", load.inflight_messages, config.max_inflight_messages)?;
    within(
        "bytes of an incoming snapshot",
        load.incoming_snapshot_bytes,
        config.max_snapshot_bytes,
    )?;
    within("bytes of the log", load.log_bytes, max_log_bytes(config, load))?;
    within("external calls", load.remote_calls, max_calls(config))?;
    within(
        "unacknowledged events",
        load.unacknowledged_events,
        config.max_pending_events * MAX_MEMBERS,
    )?;
    within("early events", load.buffered_events, config.max_inflight_messages * MAX_MEMBERS)?;
    within(
        "bytes of early events",
        load.buffered_event_bytes,
        config.max_inflight_bytes.saturating_mul(MAX_MEMBERS),
    )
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
    growth_within(
        "pending bytes",
        before.pending_bytes,
        after.pending_bytes,
        config.max_pending_bytes,
    )?;
    growth_within(
        "pending remote bytes",
        before.pending_remote_bytes,
        after.pending_remote_bytes,
        config.max_pending_bytes,
    )?;
    growth_within(
        "bytes of pending events",
        before.pending_event_bytes,
        after.pending_event_bytes,
        config.max_pending_event_bytes,
    )?;
    growth_within(
        "uncommitted bytes",
        before.uncommitted_bytes,
        after.uncommitted_bytes,
        config.max_uncommitted_bytes,
    )?;
    // The load is the sum over all followers. One of them may get a single entry or snapshot
    // part of any size while others get several messages.
    growth_within(
        "bytes in flight",
        before.inflight_bytes,
        after.inflight_bytes,
        config.max_inflight_bytes.max(max_part_bytes(config)),
    )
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
        let limit = match envelope.kind() {
            "AppendEntries" => entries.saturating_add(HEADER).min(MAX_ENVELOPE_BYTES),
            "InstallSnapshot" => {
                max_part_bytes(config).saturating_add(HEADER).min(MAX_ENVELOPE_BYTES)
            }
            "Propose" => config.max_entry_bytes.saturating_add(HEADER).min(MAX_ENVELOPE_BYTES),
            _ => return None,
        };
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
const INVARIANT: Invariant =
    Invariant::new("BM", "queues, buffers and messages stay within their configured limits");

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_accepts, assert_reports};

    /// The expected text and a change that causes it.
    type Change = (&'static str, fn(&mut RecordedStep));
    /// The same, with the load before the step as an argument.
    type ChangeFrom = (&'static str, fn(&mut RecordedStep, u64));

    /// Returns a correct recording in which one step of a leader is changed.
    fn changed(change: impl Fn(&mut RecordedStep)) -> Recording {
        Recording::correct().with_change(|step| {
            let found = step.commits_as_leader();
            if found {
                change(step);
            }
            found
        })
    }

    #[test]
    fn a_correct_group_is_accepted() {
        assert_accepts(ResourceLimits::default());
    }

    #[test]
    fn each_value_above_its_limit_is_reported() {
        let changes: [Change; 12] = [
            ("pending requests: 9, the limit is 8", |step| {
                step.node_state().config.max_pending_requests = 8;
                step.after.load.pending_requests = 9;
            }),
            ("pending remote requests: 9, the limit is 8", |step| {
                step.node_state().config.max_pending_requests = 8;
                step.after.load.pending_remote_requests = 9;
            }),
            ("pending events: 9, the limit is 8", |step| {
                step.node_state().config.max_pending_events = 8;
                (step.after.load.pending_events, step.after.load.offered_events) = (4, 5);
            }),
            ("pending reads: 9, the limit is 8", |step| {
                step.node_state().config.max_pending_reads = 8;
                step.after.load.pending_reads = 9;
            }),
            ("messages in flight: 9, the limit is 8", |step| {
                step.node_state().config.max_inflight_messages = 8;
                step.after.load.inflight_messages = 9;
            }),
            ("sessions: 9, the limit is 8", |step| {
                step.node_state().config.sessions.max_sessions = 8;
                step.after.load.sessions = 9;
            }),
            ("bytes of an incoming snapshot: 9, the limit is 8", |step| {
                step.node_state().config.max_snapshot_bytes = 8;
                step.after.load.incoming_snapshot_bytes = 9;
            }),
            ("bytes of the log: 99999999", |step| step.after.load.log_bytes = 99_999_999),
            ("external calls: 20, the limit is 19", |step| {
                step.node_state().config.max_pending_requests = 8;
                step.node_state().config.max_remote_calls = 3;
                step.after.load.remote_calls = 20;
            }),
            ("unacknowledged events: 127, the limit is 126", |step| {
                step.node_state().config.max_pending_events = 2;
                step.after.load.unacknowledged_events = 127;
            }),
            ("early events: 64, the limit is 63", |step| {
                step.node_state().config.max_inflight_messages = 1;
                step.after.load.buffered_events = 64;
            }),
            ("bytes of early events: 64, the limit is 63", |step| {
                step.node_state().config.max_inflight_bytes = 1;
                step.after.load.buffered_event_bytes = 64;
            }),
        ];
        for (words, change) in changes {
            assert_reports(ResourceLimits::default(), &changed(change), words);
        }
    }

    /// In hostile seed 1078 a forged first entry raised the limit of 18 sessions to 24.
    #[test]
    fn hostile_runs_only_ignore_the_limit_on_sessions() {
        let sessions = changed(|step| {
            step.node_state().config.sessions.max_sessions = 8;
            step.after.load.sessions = 9;
        });
        assert_eq!(sessions.replay(&mut ResourceLimits::for_hostile_run()), Ok(()));
        let pending = changed(|step| {
            step.node_state().config.max_pending_requests = 8;
            step.after.load.pending_requests = 9;
        });
        assert_reports(
            ResourceLimits::for_hostile_run(),
            &pending,
            "pending requests: 9, the limit is 8",
        );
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
            ("bytes of pending events: 101, the limit is 100", |step, before| {
                step.node_state().config.max_pending_event_bytes = 100;
                step.before.load.pending_event_bytes = before;
                (step.after.load.pending_events, step.after.load.pending_event_bytes) = (2, 101);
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
            assert_reports(ResourceLimits::default(), &changed(|step| change(step, 50)), words);
            let alone = changed(|step| change(step, 0));
            let mut steps = alone.steps().filter(|step| step.commits_as_leader());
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
            recording.steps().find(|step| step.commits_as_leader()).expect("a leader commits");
        let cluster = Cluster { nodes: &first.nodes };
        assert_eq!(ResourceLimits::default().on_step(&cluster, &first.as_step()), Ok(()));
    }

    #[test]
    fn a_too_long_message_is_reported() {
        let recording = Recording::correct().with_change(|step| {
            let found = step.envelopes().any(|envelope| envelope.encode().len() > 400);
            if found {
                let config = &mut step.node_state().config;
                (config.max_entry_bytes, config.max_message_bytes) = (1, 1);
            }
            found
        });
        assert_reports(ResourceLimits::default(), &recording, "bytes of a message");
    }
}
