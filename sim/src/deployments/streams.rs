//! Checks that a process receives each envelope at most once, and in order.

use hamok::NodeId;
use hamok::embedding::{Envelope, Identity};
use hamok::internal::{SortedMap, SortedSet};
use xxhash_rust::xxh3::xxh3_64;

use super::pid::Pid;

#[derive(Debug, Default)]
pub(super) struct Streams {
    /// The hashes of the envelopes for each receiver, in order.
    sent: SortedMap<(Identity, NodeId), Vec<u64>>,
    /// What each process has received of each sender.
    received: SortedMap<(Pid, Identity), Progress>,
    /// The envelopes since the network is known to lose none.
    watched: Option<Vec<Watched>>,
    /// The receivers for which a proxy has swallowed frames, with the senders that they had then.
    miscounted: SortedSet<(Pid, Identity)>,
    faults: Vec<Fault>,
}

/// An envelope that must not have arrived.
#[derive(Debug)]
struct Fault {
    receiver: Pid,
    envelope: Envelope,
    was_sent: bool,
}

#[derive(Debug)]
struct Watched {
    envelope: Envelope,
    has_arrived: bool,
}

/// Of equal envelopes, it assumes that the earliest possible one has arrived.
#[derive(Debug, Default)]
struct Progress {
    /// The position after the last envelope that must not overtake.
    next: usize,
    /// The later positions of envelopes that have overtaken.
    ahead: SortedSet<usize>,
}

impl Streams {
    pub(super) fn on_sent(&mut self, envelope: &Envelope) {
        let hash = xxh3_64(&envelope.encode());
        self.sent.entry((envelope.from(), envelope.to())).or_default().push(hash);

        if let Some(watched) = &mut self.watched {
            watched.push(Watched { envelope: envelope.clone(), has_arrived: false });
        }
    }

    pub(super) fn on_received(&mut self, pid: Pid, envelope: &Envelope) {
        let mut watched = self.watched.iter_mut().flatten();
        if let Some(sent) = watched.find(|sent| !sent.has_arrived && sent.envelope == *envelope) {
            sent.has_arrived = true;
        }

        let from = envelope.from();
        let hash = xxh3_64(&envelope.encode());
        let sent = self.sent.entry((from, envelope.to())).or_default();
        let progress = self.received.entry((pid, from)).or_default();
        if !progress.accept(sent, hash, envelope.may_overtake()) {
            let was_sent = sent.contains(&hash);
            self.faults.push(Fault { receiver: pid, envelope: envelope.clone(), was_sent });
        }
    }

    /// The node that a recovery starts has new streams, as one after a restart has.
    pub(super) fn on_node_started(&mut self, pid: Pid) {
        self.received.retain(|(receiver, _), _| *receiver != pid);
    }

    /// Both ends of a stream then count differently, and its next connection repeats messages.
    pub(super) fn on_swallowed(&mut self, receiver: Pid) {
        self.miscounted.extend(self.sent.keys().map(|(sender, _)| (receiver, *sender)));
    }

    /// Returns a fault since the last call that has no excuse. A member that exists twice mixes two streams.
    pub(super) fn take_fault(&mut self, forked: Option<NodeId>) -> Option<String> {
        for Fault { receiver, envelope, was_sent } in std::mem::take(&mut self.faults) {
            let from = envelope.from();
            let is_mixed = forked == Some(from.peer.id) || forked == Some(envelope.to());
            if was_sent && (is_mixed || self.miscounted.contains(&(receiver, from))) {
                continue;
            }

            let fault = if was_sent { "twice or out of order" } else { "but not sent" };
            let kind = envelope.kind();
            return Some(format!(
                "{kind} of {from} was received by process {} {fault}",
                receiver.0
            ));
        }
        None
    }

    /// Returns the number of envelopes that were sent to a node.
    #[cfg(test)]
    pub(super) fn sent_to(&self, id: NodeId) -> usize {
        self.sent.iter().filter(|((_, to), _)| *to == id).map(|(_, hashes)| hashes.len()).sum()
    }

    /// From now on, the network loses no envelope.
    pub(super) fn begin_watch(&mut self) {
        self.watched = Some(Vec::new());
    }

    /// Returns the number of envelopes since the watch began.
    pub(super) fn watched(&self) -> usize {
        self.watched.as_ref().map_or(0, Vec::len)
    }

    /// Returns which of the first envelopes to these nodes was lost, or has repeated the large value.
    pub(super) fn end_watch(&mut self, count: usize, running: &[NodeId]) -> Option<String> {
        let mut links_with_value = SortedSet::new();
        for Watched { envelope, has_arrived } in self.watched.take()?.into_iter().take(count) {
            if !running.contains(&envelope.to()) {
                continue;
            }

            if has_large_value(&envelope) {
                let is_first = links_with_value.insert((envelope.from(), envelope.to()));
                if !is_first {
                    return Some(format!("{envelope} was repeated"));
                }
            }
            if !has_arrived {
                return Some(format!("{envelope} was lost"));
            }
        }
        None
    }
}

impl Progress {
    /// Records the arrival of an envelope. Returns false if it cannot arrive now.
    fn accept(&mut self, sent: &[u64], hash: u64, may_overtake: bool) -> bool {
        let matches = |position: &usize| sent[*position] == hash && !self.ahead.contains(position);
        let Some(position) = (self.next..sent.len()).find(matches) else { return false };

        if may_overtake {
            self.ahead.insert(position);
        } else {
            self.next = position + 1;
            self.ahead = self.ahead.split_off(&position);
        }
        true
    }
}

/// Returns a value whose envelopes [`Streams::end_watch`] recognises.
pub(super) fn large_value() -> String {
    "y".repeat(LARGE_VALUE)
}

fn has_large_value(envelope: &Envelope) -> bool {
    envelope.kind() != "InstallSnapshot"
        && envelope.encode().iter().filter(|byte| **byte == b'y').count() >= LARGE_VALUE
}

const LARGE_VALUE: usize = 200_000;

#[cfg(test)]
mod tests {
    use super::*;

    /// Even numbers may overtake.
    fn accepts(received: &[u64]) -> bool {
        let mut progress = Progress::default();
        for hash in received {
            if !progress.accept(&[1, 2, 3, 2, 5], *hash, hash % 2 == 0) {
                return false;
            }
        }
        true
    }

    /// Returns the first message of a node that joins.
    fn any_envelope() -> Envelope {
        use hamok::embedding::{Bootstrap, Incarnation, Input, Output};
        use hamok::{Config, Node, Ticks};

        let bootstrap = Bootstrap::Join { contacts: vec![NodeId::new(2)], voter: true };
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), bootstrap);
        let mut node = Node::new(config).unwrap();
        let mut input = None;
        for _ in 0..100 {
            for output in node.step(input.take().unwrap_or(Input::Tick(Ticks::new(1)))) {
                if let Output::Send(envelope) = output {
                    return envelope;
                } else if let Output::Persist(write) = output {
                    input = Some(Input::Persisted(write.id()));
                }
            }
        }
        panic!("it does not ask to join");
    }

    #[test]
    fn only_the_next_node_of_a_process_may_receive_an_envelope_again() {
        let envelope = any_envelope();
        let mut streams = Streams::default();
        streams.on_sent(&envelope);
        for (started, is_fault) in [(0, false), (0, false), (1, true)] {
            streams.on_node_started(Pid(started));
            streams.on_received(Pid(0), &envelope);
            assert_eq!(streams.take_fault(None).is_some(), is_fault);
        }
    }

    #[test]
    fn envelopes_may_be_lost_or_overtake_but_not_repeat_or_fall_behind() {
        assert!(accepts(&[1, 5]) && accepts(&[2, 2, 1, 3]));
        for wrong in [&[1, 1][..], &[3, 1], &[5, 2], &[2, 2, 2], &[7]] {
            assert!(!accepts(wrong), "{wrong:?}");
        }
    }
}
