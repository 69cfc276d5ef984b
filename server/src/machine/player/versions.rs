//! Which format version a lobby may have. It keeps a low one, so that players of earlier releases can join.

use hamok::{Config, Index, LobbyPolicy};

use super::mesh::Mesh;
use super::rules::Rules;
use crate::machine::identity::card::Card;
use crate::settings::Settings;

/// The settings of a player that raise the version without a call.
#[derive(Clone, Copy)]
pub(super) struct Versions {
    has_key: bool,
    serves_clients: bool,
}

/// The latest format version of release 0.1.2, the first one with lobbies.
const OPEN_VERSION: u8 = 4;
/// That of release 0.1.3, the first one with keys and trunks. Clients need this version for some calls.
const TRUNKS_VERSION: u8 = 5;

impl Versions {
    pub(super) fn new(settings: &Settings) -> Self {
        Self { has_key: settings.lobby_key.is_some(), serves_clients: settings.clients.is_some() }
    }

    /// Returns a policy that has the versions, and admits and promotes nobody.
    ///
    /// `decides` is true if this player leads, and has applied the latest rules.
    pub(super) fn policy(self, mesh: Mesh<'_>, rules: &Rules, decides: bool) -> LobbyPolicy {
        let mut conditions = mesh.network.own.survey.cards().filter_map(Card::condition);
        let has_clients =
            self.serves_clients || conditions.any(|condition| condition.clients.is_some());
        let switches_for_clients = has_clients && decides && !rules.keeps_version;
        let default_version =
            if self.has_key || switches_for_clients { TRUNKS_VERSION } else { OPEN_VERSION };

        // A leader of release 0.1.3 ignores the rule, but waits for a member that reports an earlier version. After
        // a restart, the rule may be in the part of the log that is not applied yet.
        let may_lack_rules =
            mesh.status.applied == Index::ZERO && mesh.status.configuration_index > Index::ZERO;

        LobbyPolicy {
            index: Index::ZERO,
            promotable: Vec::new(),
            refusal: None,
            replaced: None,
            default_version,
            max_version: if rules.keeps_version {
                default_version
            } else {
                of_seats(mesh, decides)
            },
            hides_later_versions: rules.keeps_version || may_lack_rules,
        }
    }
}

/// Returns the latest version that all players with a seat may support.
///
/// The core of the leader checks the members. Absent players report nothing, so the leader must have met them.
fn of_seats(mesh: Mesh<'_>, decides: bool) -> u8 {
    let members = &mesh.status.configuration;
    if members.peers().chain(members.absent()).any(|peer| mesh.is_old(peer.id)) {
        OPEN_VERSION
    } else if !decides || members.absent().next().is_none() {
        Config::LATEST_VERSION
    } else if members.absent().all(|peer| mesh.network.players.has_met(peer.id)) {
        TRUNKS_VERSION
    } else {
        OPEN_VERSION
    }
}
