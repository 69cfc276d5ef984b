//! The messages in flight between nodes, and the links that are cut.

use std::collections::BTreeSet;

use hamok::NodeId;
use hamok::embedding::Envelope;

#[derive(Default)]
pub(crate) struct Network {
    in_flight: Vec<Vec<u8>>,
    /// Held back until the script releases them.
    held: Vec<Vec<u8>>,
    cuts: BTreeSet<(NodeId, NodeId)>,
}

/// The messages that a command applies to; `None` matches all.
#[derive(Default)]
pub(crate) struct Selection {
    pub(crate) from: Option<NodeId>,
    pub(crate) to: Option<NodeId>,
    pub(crate) kind: Option<String>,
    pub(crate) first_only: bool,
}

impl Network {
    pub(crate) fn send(&mut self, envelope: &Envelope) {
        if !self.cuts.contains(&(envelope.from().peer.id, envelope.to())) {
            self.in_flight.push(envelope.encode());
        }
    }

    /// Removes the selected messages from the network and returns them in the order sent.
    pub(crate) fn take(&mut self, selection: &Selection) -> Vec<Envelope> {
        let mut taken = Vec::new();
        self.in_flight.retain(|bytes| {
            let envelope = decode(bytes);
            let open = !selection.first_only || taken.is_empty();
            let selected = open && selection.matches(&envelope);
            if selected {
                taken.push(envelope);
            }
            !selected
        });
        taken
    }

    /// Holds back the selected messages, and returns their number.
    pub(crate) fn delay(&mut self, selection: &Selection) -> usize {
        let count = self.duplicate(selection);
        self.take(selection);
        count
    }

    /// Holds back a copy of each selected message, and returns their number.
    pub(crate) fn duplicate(&mut self, selection: &Selection) -> usize {
        let before = self.held.len();
        let selected = self.in_flight.iter().filter(|bytes| selection.matches(&decode(bytes)));
        let count = if selection.first_only { 1 } else { usize::MAX };
        self.held.extend(selected.take(count).cloned());
        self.held.len() - before
    }

    /// Puts the held messages in flight, and returns their number.
    pub(crate) fn release(&mut self) -> usize {
        let count = self.held.len();
        self.in_flight.append(&mut self.held);
        count
    }

    /// Cuts a link in one direction. Messages in flight on it are lost.
    pub(crate) fn cut(&mut self, from: NodeId, to: NodeId) {
        self.cuts.insert((from, to));
        self.take(&Selection { from: Some(from), to: Some(to), ..Selection::default() });
    }

    pub(crate) fn heal(&mut self) {
        self.cuts.clear();
    }
}

impl Selection {
    fn matches(&self, envelope: &Envelope) -> bool {
        self.from.is_none_or(|from| envelope.from().peer.id == from)
            && self.to.is_none_or(|to| envelope.to() == to)
            && self.kind.as_deref().is_none_or(|kind| envelope.kind() == kind)
    }
}

fn decode(bytes: &[u8]) -> Envelope {
    Envelope::decode(bytes).expect("the network does not corrupt messages")
}
