//! A cluster in memory, whose calls go to random nodes.

use hamok::events::{Change, Event};
use hamok::stores::MemoryStore;
use hamok::{Call, Cluster, Config, Failure, Node, NodeId, Ticks};

use crate::deployments::expectation::Checked;
use crate::setup::Rng;

pub(super) struct Stage {
    pub(super) cluster: Cluster,
    pub(super) rng: Rng,
    configure: fn(&mut Config),
}

impl Stage {
    pub(super) fn new(rng: Rng) -> Checked<Self> {
        Self::with_config(rng, |_| {})
    }

    pub(super) fn with_config(mut rng: Rng, configure: fn(&mut Config)) -> Checked<Self> {
        let mut cluster = Cluster::with_config(*rng.pick(&[1, 1, 2, 3]), configure)?;
        cluster.set_plain_store(MemoryStore::default());
        Ok(Self { cluster, rng, configure })
    }

    pub(super) fn members(&self) -> Vec<NodeId> {
        self.cluster.nodes().map(|node| node.status().identity.peer.id).collect()
    }

    pub(super) fn any_member(&mut self) -> NodeId {
        let members = self.members();
        *self.rng.pick(&members)
    }

    pub(super) fn any_node(&mut self) -> &Node {
        let id = self.any_member();
        self.cluster.node(id)
    }

    pub(super) fn call<R>(&mut self, call: Call<R>) -> Result<R, Failure> {
        let id = self.any_member();
        self.cluster.call_on(id, call)
    }

    pub(super) fn small(&mut self, end: u8) -> u8 {
        self.rng.below(end.into()) as u8
    }

    /// Returns the changes that a node has emitted since the last call of this method.
    pub(super) fn take_changes(&mut self, id: NodeId) -> Vec<Change> {
        let mut changes = Vec::new();
        for event in self.cluster.take_events(id) {
            if let Event::Changed(change) = event {
                changes.push(change);
            }
        }
        changes
    }

    /// May restart, add or remove a node. A node that starts repeats changes, so this discards all events.
    pub(super) fn disturb(&mut self) -> Checked {
        let id = self.any_member();
        let size = self.members().len();
        match self.rng.below(6) {
            0 => self.cluster.restart(id),
            1 => {
                self.cluster.call_on(id, hamok::operating::take_snapshot())?;
                self.cluster.advance(Ticks::new(2));
                self.cluster.restart(id);
            }
            2 if size < 3 => _ = self.cluster.add_with_config(self.configure)?,
            3 if size > 1 => self.cluster.remove(id)?,
            _ => {}
        }

        for id in self.members() {
            self.cluster.call_on(id, hamok::sync())?;
            self.cluster.take_events(id);
        }
        Ok(())
    }
}
