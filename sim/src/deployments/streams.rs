//! Checks that a process receives each envelope at most once, and in order.

use std::collections::{BTreeMap, BTreeSet};

use hamok::{Envelope, Identity, NodeId};
use xxhash_rust::xxh3::xxh3_64;

#[derive(Debug, Default)]
pub(super) struct Streams {
    /// The hashes of the envelopes for each receiver, in order.
    sent: BTreeMap<(Identity, NodeId), Vec<u64>>,
    /// What each process has received of each sender.
    received: BTreeMap<(usize, Identity), Progress>,
    /// The envelopes since the network is known to lose none, and whether each has arrived.
    pub(super) watched: Option<Vec<(Envelope, bool)>>,
    pub(super) error: Option<String>,
}

/// Of equal envelopes, it assumes that the earliest possible one has arrived.
#[derive(Debug, Default)]
struct Progress {
    /// The position after the last envelope that must not overtake.
    next: usize,
    /// The later positions of envelopes that have overtaken.
    ahead: BTreeSet<usize>,
}

impl Streams {
    pub(super) fn on_sent(&mut self, envelope: &Envelope) {
        let hash = xxh3_64(&envelope.encode());
        self.sent.entry((envelope.from(), envelope.to())).or_default().push(hash);
        self.watched.iter_mut().for_each(|it| it.push((envelope.clone(), false)));
    }

    pub(super) fn on_received(&mut self, pid: usize, envelope: &Envelope) {
        let (from, hash) = (envelope.from(), xxh3_64(&envelope.encode()));
        let mut watched = self.watched.iter_mut().flatten();
        watched.find(|it| !it.1 && it.0 == *envelope).into_iter().for_each(|it| it.1 = true);
        let sent = self.sent.entry((from, envelope.to())).or_default();
        let progress = self.received.entry((pid, from)).or_default();
        if !progress.accepts(sent, hash, envelope.may_overtake()) {
            let fault = if sent.contains(&hash) { "twice or out of order" } else { "but not sent" };
            let kind = envelope.kind();
            self.error = Some(format!("{kind} of {from} was received by process {pid} {fault}"));
        }
    }

    /// Returns which of the first envelopes to these nodes was lost, or has repeated a value of many `y`.
    pub(super) fn end_watch(&mut self, count: usize, running: &[NodeId]) -> Option<String> {
        let (watched, mut links) = (self.watched.take()?, BTreeSet::new());
        let mut all = watched.iter().take(count).filter(|it| running.contains(&it.0.to()));
        all.find_map(|(it, has_arrived)| {
            let is_large = it.kind() != "InstallSnapshot"
                && it.encode().iter().filter(|it| **it == b'y').count() >= 200_000;
            let is_repeated = is_large && !links.insert((it.from(), it.to()));
            (is_repeated || !has_arrived)
                .then(|| format!("{it} was {}", if is_repeated { "repeated" } else { "lost" }))
        })
    }
}

impl Progress {
    fn accepts(&mut self, sent: &[u64], hash: u64, may_overtake: bool) -> bool {
        let matches = |it: &usize| sent[*it] == hash && !self.ahead.contains(it);
        let Some(position) = (self.next..sent.len()).find(matches) else { return false };
        if may_overtake {
            self.ahead.insert(position);
        } else {
            (self.next, self.ahead) = (position + 1, self.ahead.split_off(&position));
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Even numbers may overtake.
    fn accepts(received: &[u64]) -> bool {
        let mut progress = Progress::default();
        received.iter().all(|it| progress.accepts(&[1, 2, 3, 2, 5], *it, it % 2 == 0))
    }

    #[test]
    fn envelopes_may_be_lost_or_overtake_but_not_repeat_or_fall_behind() {
        assert!(accepts(&[1, 5]) && accepts(&[2, 2, 1, 3]));
        for wrong in [&[1, 1][..], &[3, 1], &[5, 2], &[2, 2, 2], &[7]] {
            assert!(!accepts(wrong), "{wrong:?}");
        }
    }
}
