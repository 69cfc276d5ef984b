//! The parts of a plan that only runs of the simulator's own clients use.

use hamok::embedding::{Admission, Bootstrap, Priority};
use hamok::{Config, NodeId, Ticks};
use serde::{Deserialize, Serialize};

use super::random::Rng;

/// Further settings, faults and tasks of a run with [`Clients`](crate::workloads::Clients). The default has none.
///
/// Other workloads run without them, since an application relies on its own settings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Options {
    /// Tasks mix all calls with deadlines and owners, and a model predicts each result and event. They
    /// replace the other tasks with deadlines and owners. [`Plan::leases`](crate::searches::Plan::leases) and
    /// [`Plan::jobs`](crate::searches::Plan::jobs) limit them to those calls.
    pub model: bool,
    /// Tasks make bulk calls and rare calls on collections that no other task uses.
    pub scripts: bool,
    /// [`Config::max_keys`].
    pub max_keys: u64,
    /// [`Config::max_values`].
    pub max_values: u64,
    /// [`Config::min_voters`], unless it is the default.
    pub min_voters: Option<u64>,
    /// The queues of remote maps are short, and their calls are repeated late.
    pub short_remote_queues: bool,
    /// The only node that [`Admission::Only`] does not list.
    pub stranger: Option<NodeId>,
    /// The administrator admits each node: [`Admission::Manual`].
    pub manual_admission: bool,
    /// A node that joins as a learner.
    pub learner: Option<NodeId>,
    /// The nodes with even ids have a low priority.
    pub low_priorities: bool,
    /// Each start of a node has other metadata.
    pub metadata: bool,
    /// The administrator also removes learners and absent members, and all voters but one.
    pub any_removal: bool,
    /// Upgrades are undone while the group still has the old versions.
    pub rollbacks: bool,
    /// The rate of [`Fault::ClockJump`](crate::Fault::ClockJump) in a run with locks.
    pub clock_jumps: u32,
    /// The run ends with one ordinary fault, during which the group must serve reads and writes.
    pub ordinary_fault: bool,
    /// A slow disk takes longer than a request timeout.
    pub hanging_disks: bool,
    /// The administrator reacts to silent members, with removals and transfers.
    pub reactions: bool,
    /// Tasks make calls without waiting for the replies, and check their order.
    pub order: bool,
    /// [`Config::state_limit`] in a run with the model, whose tasks then also change the limit.
    pub state_limit: Option<u64>,
    /// Backups are taken and restored.
    pub backups: bool,
    /// All envelopes are also packed into [bundles](hamok::embedding::Bundle).
    pub bundles: bool,
    /// Nodes get [reports of backlogs](hamok::Node::report_backlog), also wrong ones.
    pub backlogs: bool,
    /// The external store also returns outdated reads, long errors, and results of the wrong kind.
    pub odd_store: bool,
    /// The external store executes [batches](hamok::stores::RemoteBatch).
    pub batches: bool,
    /// A node whose store executes no batches: node 1 in all of its starts, and any other in every second one.
    pub older_store: Option<NodeId>,
    /// A task uses a remote map in a [plain store](hamok::stores::PlainStore).
    pub plain_store: bool,
    /// That task also uses a store with a row. Both stores [refuse some of its keys](crate::KeyFault).
    pub refused_keys: bool,
    /// The external store fails all batches with more operations, also after the faults.
    pub batch_limit: Option<u8>,
    /// [`Fault::RemoteDown`](crate::Fault::RemoteDown) also causes [outages](crate::StoreOutage).
    pub store_outages: bool,
    /// Nodes have [`Config::follower_commit`], but switch it off now and then.
    pub follower_commit: bool,
    /// The nodes that join later are learners, so that a group of three keeps its short path.
    pub later_learners: bool,
}

impl Options {
    /// Draws the options of a run. `spare` is a node that joins later.
    pub(super) fn drawn(spare: Option<NodeId>, rng: &mut Rng) -> Self {
        let (tasks, admission) = (rng.between(0, 19), rng.between(0, 9));
        let scripts = tasks >= 17;
        // Calls of the other tasks have at most four items.
        let [max_keys, max_values] =
            [(); 2].map(|()| if scripts { *rng.pick(&[0, 4, 5, 7]) } else { 0 });
        Self {
            model: tasks < 6,
            scripts,
            max_keys,
            max_values,
            min_voters: *rng.pick(&[None, None, Some(2), Some(4), Some(5)]),
            short_remote_queues: rng.chance(150_000),
            stranger: spare.filter(|_| admission == 0),
            manual_admission: admission == 1,
            learner: spare.filter(|_| rng.chance(400_000)),
            low_priorities: rng.chance(120_000),
            metadata: admission >= 8,
            any_removal: rng.chance(400_000),
            rollbacks: rng.chance(500_000),
            clock_jumps: *rng.pick(&[0, 20_000]),
            ordinary_fault: rng.chance(300_000),
            hanging_disks: rng.chance(120_000),
            reactions: rng.chance(400_000),
            order: rng.chance(400_000),
            state_limit: (tasks < 3).then(|| rng.magnitude(2_000, 20_000)),
            backups: rng.chance(if tasks < 6 { 800_000 } else { 300_000 }),
            bundles: rng.chance(100_000),
            backlogs: rng.chance(200_000),
            odd_store: rng.chance(500_000),
            batches: rng.chance(800_000),
            older_store: rng.chance(300_000).then(|| NodeId::new(rng.between(1, 2))),
            plain_store: rng.chance(400_000),
            refused_keys: rng.chance(750_000),
            batch_limit: *rng.pick(&[None, None, None, Some(1), Some(2), Some(3)]),
            store_outages: rng.chance(500_000),
            follower_commit: rng.chance(800_000),
            later_learners: rng.chance(500_000),
        }
    }

    /// Returns whether the store of a node executes batches in its `start`-th start.
    pub(crate) fn has_batches(&self, id: NodeId, start: u64) -> bool {
        let is_older = self.older_store == Some(id) && (id.get() == 1 || start.is_multiple_of(2));
        self.batches && !is_older
    }

    /// Changes the configuration of a node for its `start`-th start.
    pub(super) fn apply_to(
        &self,
        config: &mut Config,
        start: u64,
        nodes: impl Iterator<Item = NodeId>,
    ) {
        (config.max_keys, config.max_values) = (self.max_keys, self.max_values);
        config.state_limit = self.state_limit;
        config.follower_commit = self.follower_commit;
        config.store_executes_batches = self.has_batches(config.id, start);
        config.min_voters = self.min_voters.unwrap_or(config.min_voters);
        if self.short_remote_queues {
            (config.remote_queue.operations, config.remote_queue.bytes) = (3, 2_000);
            config.remote_retry = Ticks::new(5);
        }
        if let Some(stranger) = self.stranger {
            config.admission = Admission::Only(nodes.filter(|id| *id != stranger).collect());
        } else if self.manual_admission {
            config.admission = Admission::Manual;
        }
        if let Bootstrap::Join { voter, .. } = &mut config.bootstrap {
            *voter = self.learner != Some(config.id);
        }
        if self.low_priorities && config.id.get().is_multiple_of(2) {
            config.priority = Priority::Low;
        }
        if self.metadata {
            config.metadata = format!("{}:{start}", config.id).into_bytes().into();
        }
    }
}
