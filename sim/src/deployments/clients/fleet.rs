//! The state of all clients of a world.

use hamok::codecs::Bytes;
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::Index;
use hamok::views::NodeView;

use super::actor::Book;
use super::gateways::GatewayModel;
use super::links::Links;
use super::process::ClientProcess;
use crate::deployments::fleet_plan::FleetPlan;
use crate::deployments::pid::Pid;
use crate::setup::Rng;

/// All clients of a world.
pub(super) struct Fleet {
    pub(super) plan: FleetPlan,
    pub(super) rng: Rng,
    /// The servers to which the configured names of the clients lead.
    pub(super) addresses: Vec<String>,
    /// Whether the group has begun to execute the commands of clients.
    pub(super) is_served: bool,
    pub(super) clients: Vec<ClientProcess>,
    pub(super) links: Links,
    pub(super) gateways: SortedMap<Pid, GatewayModel>,
    pub(super) book: Book,
    /// The state of the group at each index at which a server has ended a step.
    pub(super) views: SortedMap<Index, NodeView>,
    /// The leases that are open in the last of those.
    pub(super) leases: SortedSet<u64>,
    /// The last frame of a client that is not forged.
    pub(super) overheard: Bytes,
    /// How many frames the forger has altered.
    pub(super) forgeries: u64,
}

impl Fleet {
    pub(super) fn new(plan: FleetPlan, rng: Rng) -> Self {
        Self {
            plan,
            rng,
            addresses: Vec::new(),
            is_served: false,
            clients: Vec::new(),
            links: Links::default(),
            gateways: SortedMap::new(),
            book: Book::default(),
            views: SortedMap::new(),
            leases: SortedSet::new(),
            overheard: Bytes::default(),
            forgeries: 0,
        }
    }
}
