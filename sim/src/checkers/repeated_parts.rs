//! Checks that a leader repeats entries and snapshot chunks only if they may have been lost.
//!
//! A part may have been lost once the follower has replied to a message that was sent with it or
//! after it. Until then the reply to the part itself can still arrive, and a copy is of no use. So
//! each part is sent at most once per round trip, with few exceptions.

use std::collections::VecDeque;

use hamok::NodeId;
use hamok::embedding::Identity;
use hamok::internal::LogPart;
use hamok::operating::{EntryId, Role, Term};

use super::rule::Rule;
use super::steps::envelopes;
use super::waste::Waste;
use crate::observation::{Cluster, Invariant, Step, Subject};
use crate::setup::FastMap;

/// Compares what leaders send with what they know about the messages that have arrived.
#[derive(Debug, Default)]
pub(super) struct RepeatedParts {
    contacts: Contacts,
    /// By leader and by process run of the follower. The next run needs some parts again.
    streams: FastMap<(NodeId, Identity), Streams>,
    waste: Waste,
}

/// Which messages have arrived, and who can know it.
#[derive(Debug, Default)]
struct Contacts {
    /// By receiver and sender.
    links: FastMap<(NodeId, NodeId), Contact>,
}

/// What a node has received from a peer.
#[derive(Debug, Default)]
struct Contact {
    /// The steps in which the node got a message, and the latest step of the peer that it had seen by
    /// then. Both increase.
    seen: Vec<(u64, u64)>,
    /// The latest step of the node to which the peer has replied.
    answered: u64,
}

/// What a leader sends to a follower in one term.
#[derive(Debug)]
struct Streams {
    term: Term,
    entries: Stream,
    chunks: Stream,
    /// The snapshot to which the chunks belong.
    snapshot: EntryId,
}

/// Numbered parts that are sent in order, except when some are repeated.
#[derive(Debug, Default)]
struct Stream {
    /// The number after the last sent part.
    next: u64,
    /// The parts without a reply to them or to a later message, in the order of their steps.
    unanswered: VecDeque<Sent>,
}

/// Parts in one message.
#[derive(Clone, Copy, Debug)]
struct Sent {
    first: u64,
    last: u64,
    step: u64,
}

impl Contacts {
    /// Records a received message. If its sender held it back, it may know everything until now.
    fn receive(&mut self, (node, now): (NodeId, u64), from: NodeId, origin: Option<u64>) {
        let sent = origin.unwrap_or(now);
        let seen_by_sender = origin.map_or(now, |sent| self.seen_by(from, node, sent));
        let Contact { seen, answered } = self.links.entry((node, from)).or_default();
        *answered = seen_by_sender.max(*answered);
        if seen.last().is_none_or(|(_, latest)| *latest < sent) {
            seen.push((now, sent));
        }
    }

    /// Returns the latest step of `peer` that `node` had seen in its step `at`.
    fn seen_by(&self, node: NodeId, peer: NodeId, at: u64) -> u64 {
        let Some(Contact { seen, .. }) = self.links.get(&(node, peer)) else { return 0 };
        // Most messages are recent.
        let is_before = |(step, _): &(u64, u64)| *step <= at;
        let recent = seen.iter().rev().take(8).find(|it| is_before(it));
        let found = recent.or_else(|| seen[..seen.partition_point(is_before)].last());
        found.map_or(0, |(_, latest)| *latest)
    }

    fn answered(&self, node: NodeId, peer: NodeId) -> u64 {
        self.links.get(&(node, peer)).map_or(0, |contact| contact.answered)
    }
}

impl Streams {
    fn new(term: Term) -> Self {
        let (entries, chunks) = (Stream::default(), Stream::default());
        Self { term, entries, chunks, snapshot: EntryId::ZERO }
    }

    /// Records a sent part. Returns an earlier message with it that makes it useless.
    fn send(&mut self, part: LogPart, step: u64, answered: u64) -> Option<Sent> {
        if let LogPart::Entries { previous, last } = part {
            let (first, last) = (previous.next().get(), last.get());
            if first > last {
                return None; // It only asks whether the follower has the entry before.
            }
            return self.entries.send(Sent { first, last, step }, answered);
        }
        let LogPart::SnapshotChunk { last, number } = part else { return None };
        if self.snapshot != last {
            (self.snapshot, self.chunks) = (last, Stream::default());
        }
        // It replaces the follower's log, also the entries after it.
        self.entries = Stream::default();
        self.chunks.send(Sent { first: number, last: number, step }, answered)
    }
}

impl Stream {
    fn send(&mut self, sent: Sent, answered: u64) -> Option<Sent> {
        while self.unanswered.front().is_some_and(|earlier| earlier.step <= answered) {
            self.unanswered.pop_front();
        }
        // Those after a part that was lost are repeated with it, since the follower needs them in
        // order.
        let goes_back = sent.first < self.next;
        let contains = |earlier: &&Sent| (earlier.first..=earlier.last).contains(&sent.first);
        let useless =
            if goes_back { self.unanswered.iter().rfind(contains).copied() } else { None };
        self.next = sent.last + 1;
        self.unanswered.push_back(sent);
        useless
    }
}

impl Rule for RepeatedParts {
    const INVARIANT: Invariant = Invariant::new(
        "TX",
        "a leader sends little again before a reply could show that it was lost",
    );
    const SUBJECTS: &[Subject] = &[Subject::MESSAGE, Subject::LEADER];

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let (node, term) = (step.node, step.after.term);
        for (envelope, sent) in step.received_with_origin() {
            self.contacts.receive((node, step.moment.step), envelope.from().peer.id, sent);
        }
        if step.after.role != Role::Leader {
            if step.before.role == Role::Leader {
                self.streams.retain(|(leader, _), _| *leader != node);
            }
            return Ok(());
        }
        for envelope in envelopes(step) {
            let (Some(part), Some(receiver)) = (envelope.log_part(), envelope.receiver()) else {
                continue;
            };
            let to = envelope.to();
            let streams =
                self.streams.entry((node, receiver)).or_insert_with(|| Streams::new(term));
            if streams.term != term {
                *streams = Streams::new(term);
            }
            let answered = self.contacts.answered(node, to);
            let repeated = streams.send(part, step.moment.step, answered);
            if let (true, Some(earlier)) = (self.waste.exceeds(repeated.is_some()), repeated) {
                return Err(format!(
                    "{envelope} repeats a part of step {}, but {to} has only replied to messages \
                     until step {answered}",
                    earlier.step
                ));
            }
        }
        Ok(())
    }

    fn on_crash(&mut self, _: &Cluster<'_>, node: NodeId) {
        self.streams.retain(|(leader, _), _| *leader != node);
    }
}

#[cfg(test)]
mod tests {
    use hamok::embedding::{Envelope, Output};

    use super::*;
    use crate::checkers::testing::{Recording, assert_violation};

    #[test]
    fn a_part_that_is_sent_twice_at_once_is_reported() {
        for kind in ["AppendEntries", "InstallSnapshot"] {
            let is_part = |envelope: &&Envelope| {
                let is_empty =
                    |part| matches!(part, LogPart::Entries { previous, last } if previous == last);
                envelope.kind() == kind && envelope.log_part().is_some_and(|part| !is_empty(part))
            };
            let recording = Recording::of_snapshots().with_change(|step| {
                let Some(sent) = step.envelopes().find(is_part).cloned() else { return false };
                step.outputs.push(Output::Send(sent));
                true
            });
            let mut strict = RepeatedParts { waste: Waste::none(), ..RepeatedParts::default() };
            assert_violation(recording.replay(&mut strict), "repeats a part of step");
        }
    }

    #[test]
    fn only_parts_without_a_reply_are_useless_again() {
        let mut stream = Stream::default();
        let mut send = |first, last, step, answered| {
            let useless = stream.send(Sent { first, last, step }, answered);
            useless.map(|earlier| earlier.step)
        };
        assert_eq!(send(1, 2, 10, 0), None);
        assert_eq!(send(3, 4, 11, 0), None);
        assert_eq!(send(1, 1, 12, 10), None, "2 may have been lost");
        assert_eq!(send(2, 4, 13, 10), None, "the next ones are repeated with it");
        assert_eq!(send(3, 3, 14, 12), Some(13));
    }
}
