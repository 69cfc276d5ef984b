//! Short names for the nodes of whole servers, whose ids and incarnations are random numbers.

use hamok::NodeId;
use hamok::embedding::Peer;
use hamok::internal::SortedMap;

use super::place::Place;

/// Numbers nodes from 1 on, and keeps the first digits of incarnations.
#[derive(Clone, Debug, Default)]
pub(crate) struct ShortNames {
    pub(super) nodes: SortedMap<NodeId, NodeId>,
    /// The replacement of each long word.
    words: SortedMap<String, String>,
}

impl ShortNames {
    /// The server of an application already has a number.
    pub(crate) fn add(&mut self, peer: Peer, number: Option<NodeId>) {
        let next = number.unwrap_or(NodeId::new(self.nodes.len() as u64 + 1));
        let short = *self.nodes.entry(peer.id).or_insert(next);
        self.words.insert(peer.id.to_string(), short.to_string());
        self.add_number(peer.id.get().to_string(), short.to_string());

        let incarnation = peer.incarnation.to_string();
        let digits = incarnation.chars().take(KEPT_DIGITS).collect();
        self.add_number(incarnation, digits);
    }

    pub(crate) fn add_client(&mut self, number: usize, id: NodeId) {
        self.words.insert(id.to_string(), Place::GatewayClient(number).to_string());
    }

    /// Replaces the names in a text.
    pub(crate) fn apply(&self, text: &str) -> String {
        let is_separator = |character: char| !character.is_ascii_alphanumeric();
        let mut short = String::new();
        for part in text.split_inclusive(is_separator) {
            let word = part.trim_end_matches(is_separator);
            short.push_str(self.words.get(word).map_or(word, String::as_str));
            short.push_str(&part[word.len()..]);
        }
        short
    }

    fn add_number(&mut self, long: String, short: String) {
        // A short number could also be an index or a count.
        if long.len() > 2 * KEPT_DIGITS {
            self.words.insert(long, short);
        }
    }

    pub(super) fn place(&self, place: Place) -> Place {
        let short = |id| self.nodes.get(&id).copied().unwrap_or(id);
        match place {
            Place::Node(id) => Place::Node(short(id)),
            Place::Application(id) => Place::Application(short(id)),
            Place::Client(_) | Place::GatewayClient(_) | Place::Run => place,
        }
    }
}

const KEPT_DIGITS: usize = 4;
