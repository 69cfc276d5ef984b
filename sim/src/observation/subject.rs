//! The kinds of steps, by which checkers select those that they need.
//!
//! The kinds follow from the inputs, outputs and statuses that the checkers themselves read. A node
//! does not report them, so it cannot hide a step from a checker.

use std::ops::{BitOr, BitOrAssign};

use hamok::embedding::{Envelope, Input, Output};
use hamok::events::{Diagnostic, Event};
use hamok::internal::DurabilityClaim;
use hamok::operating::{Counters, Role, Status};

use super::cluster::Step;

/// The steps that a checker needs. `a | b` selects the steps of both kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Subject(u16);

impl Subject {
    /// No steps.
    pub const NOTHING: Self = Self(0);
    /// All steps.
    pub const EVERYTHING: Self = Self(1);
    /// Steps that apply entries, or change the disk, the log, the term, the role or the commit index of a node.
    pub const LOG: Self = Self(1 << 1);
    /// Steps that apply an entry or load a snapshot.
    pub const COLLECTIONS: Self = Self(1 << 2);
    /// Steps that issue a write, or move the start or the end of the log.
    pub(crate) const WRITE: Self = Self(1 << 3);
    /// Steps in which the disk confirms a write.
    pub(crate) const CONFIRMATION: Self = Self(1 << 4);
    /// Steps that are the first to commit an entry, or change the commit index of a leader.
    pub(crate) const COMMIT: Self = Self(1 << 5);
    /// Steps of a node that leads before or after them.
    pub(crate) const LEADER: Self = Self(1 << 6);
    /// Steps that receive a message.
    pub(crate) const MESSAGE: Self = Self(1 << 7);
    /// Steps that acknowledge entries.
    pub(crate) const ACKNOWLEDGEMENT: Self = Self(1 << 8);
    /// Steps that send, receive or report a heartbeat.
    pub(crate) const HEARTBEAT: Self = Self(1 << 9);
    /// Steps with a request or a reply.
    pub(crate) const CALL: Self = Self(1 << 10);
    /// Steps with more than the routine work of a stable group: elections, administration, snapshots
    /// and errors. This file lists the routine events, messages and counters, so a new one is unusual.
    pub(crate) const UNUSUAL: Self = Self(1 << 11);

    /// Returns all kinds of a step. Earlier steps of any node have committed `committed` entries.
    pub(crate) fn of(step: &Step<'_>, committed: u64) -> Self {
        let mut kinds = Self::EVERYTHING | Self::of_statuses(step.before, step.after);
        kinds |= Self::COMMIT.when(step.after.committed.get() > committed);
        kinds |= Self::UNUSUAL.when(step.replaced.is_some());
        for input in step.inputs {
            kinds |= match input {
                Input::Tick(_) | Input::Remote(..) => Self::NOTHING,
                Input::Receive(envelope) => Self::MESSAGE | Self::of_message(envelope),
                Input::Persisted(id) => {
                    Self::CONFIRMATION | Self::UNUSUAL.when(id.life() != step.life)
                }
                Input::Request(_, it) => {
                    Self::CALL | Self::UNUSUAL.when(it.administration().is_some())
                }
                Input::PersistFailed(_) | Input::Resumed | Input::PeerEnded(_) | _ => Self::UNUSUAL,
            };
        }
        for output in step.outputs {
            kinds |= match output {
                Output::Persist(_) => Self::WRITE,
                Output::Send(envelope) => Self::of_message(envelope) | Self::of_claim(envelope),
                Output::Reply(_) => Self::CALL,
                Output::Event(event) => Self::of_event(event),
                Output::Remote(_) => Self::NOTHING,
            };
        }
        kinds | Self::LOG.when(kinds.overlaps(Self::COLLECTIONS | Self::WRITE | Self::CONFIRMATION))
    }

    /// Returns whether both have a kind in common.
    pub(crate) fn overlaps(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    fn when(self, holds: bool) -> Self {
        Self(self.0 * u16::from(holds))
    }

    fn of_statuses(before: &Status, after: &Status) -> Self {
        let office = |it: &Status| (it.term, it.role, it.fence, it.configuration_index);
        let group = |it: &Status| (it.leader, it.membership);
        let leads = (before.role == Role::Leader) | (after.role == Role::Leader);
        let commits = before.committed != after.committed;
        (Self::LOG | Self::UNUSUAL).when(office(before) != office(after))
            | Self::UNUSUAL.when(group(before) != group(after) || after.role == Role::PreCandidate)
            | Self::UNUSUAL.when(counts_unusual(&before.counters, &after.counters))
            | Self::LOG.when(commits | (before.durable != after.durable))
            | Self::LOG.when(before.compacted != after.compacted)
            | Self::WRITE.when((before.last != after.last) | (before.snapshot != after.snapshot))
            | Self::COLLECTIONS.when(before.applied != after.applied)
            | Self::COLLECTIONS.when(before.digest != after.digest)
            | Self::LEADER.when(leads)
            | Self::COMMIT.when(leads & commits)
    }

    fn of_message(envelope: &Envelope) -> Self {
        match envelope.kind() {
            "Heartbeat" => Self::HEARTBEAT,
            "HeartbeatReply" | "AppendEntries" | "AppendEntriesReply" | "Commit" | "Propose"
            | "ProposeReply" | "ReadIndex" | "ReadIndexReply" | "Publish" | "PublishReply"
            | "Notify" | "Stored" | "AwaitApplied" | "Applied" => Self::NOTHING,
            _ => Self::UNUSUAL,
        }
    }

    fn of_claim(envelope: &Envelope) -> Self {
        match envelope.durability_claim() {
            None => Self::NOTHING,
            Some(DurabilityClaim::Matched { .. }) => Self::ACKNOWLEDGEMENT,
            Some(_) => Self::UNUSUAL,
        }
    }

    fn of_event(event: &Event) -> Self {
        let applies =
            matches!(event, Event::Diagnostic(Diagnostic::Applied { .. }) | Event::Changed(_));
        let is_heartbeat = matches!(event, Event::Heartbeat { .. });
        let is_routine =
            matches!(event, Event::Committed { .. } | Event::Emitted(_) | Event::Message { .. });
        Self::COLLECTIONS.when(applies | matches!(event, Event::SnapshotLoaded { .. }))
            | Self::HEARTBEAT.when(is_heartbeat)
            | Self::UNUSUAL.when(!(applies | is_heartbeat | is_routine))
    }
}

/// Returns whether a counter has changed that does not count routine work.
fn counts_unusual(before: &Counters, after: &Counters) -> bool {
    let mut expected = *before;
    expected.envelopes_sent = after.envelopes_sent;
    expected.envelopes_received = after.envelopes_received;
    expected.entries_appended = after.entries_appended;
    expected.remote_calls_made = after.remote_calls_made;
    expected.events_published = after.events_published;
    expected.events_delivered = after.events_delivered;
    expected.events_acknowledged = after.events_acknowledged;
    expected.commits_as_follower = after.commits_as_follower;
    expected != *after
}

impl BitOr for Subject {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitOrAssign for Subject {
    fn bitor_assign(&mut self, other: Self) {
        self.0 |= other.0;
    }
}
