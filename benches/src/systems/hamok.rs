//! hamok with its default configuration, except for a larger window and more pending requests.

use hamok::Map;
use hamok::codecs::Bytes;

use super::{Group, NODES, Transport};
use crate::nodes::{Disk, Nodes};

const VALUES: Map<u64, Bytes> = Map::new("values");

/// Three nodes.
pub(crate) struct HamokGroup {
    group: Nodes,
    leader: usize,
}

impl HamokGroup {
    pub(crate) fn new(transport: Transport) -> Self {
        let group = Nodes::found(NODES, transport, |_| (), || Disk::Ignored);
        let leader = group.leader();
        Self { group, leader }
    }
}

impl Group for HamokGroup {
    fn write(&mut self, key: u64, value: &[u8]) {
        let call = VALUES.set(key, Bytes::copy_from(value));
        let (request, _) = call.into_parts().expect("the key and the value can be encoded");
        self.group.request(self.leader, request);
    }

    fn turn(&mut self) {
        self.group.turn();
    }

    fn completed(&self) -> u64 {
        self.group.completed
    }

    fn state(&self, at: usize, _: u64, key: u64) -> (bool, Option<Vec<u8>>) {
        let nodes = &self.group.nodes;
        let value = nodes[at].map(&VALUES).get(key).expect("the value can be decoded");
        let is_equal = nodes[at].status().digest == nodes[self.leader].status().digest;
        (is_equal, value.map(|value| value.to_vec()))
    }
}
