//! Checks when a lobby switches its format version.

use hamok::{Jobs, Service};

use super::actions::Action;
use super::evening::{Evening, Present};
use super::rules::VERSIONS;
use super::verdict::Conduct;
use crate::observation::Violation;
use crate::setup::Rng;

pub(super) const MOVES: Service<(), ()> = Service::new(Jobs::new("moves"));

/// The version of a new lobby, and the one that `ask` needs.
const FIRST: u8 = 4;
const NEEDED: u8 = 5;

impl Evening<'_> {
    /// A lobby has no later version than its calls need, and than its host allows.
    pub(super) fn check_version(&self, player: &Present) -> Result<(), Violation> {
        let version = player.status.configuration.version();
        let allowed =
            if self.game.has_asked && !self.keeps_version(player) { NEEDED } else { FIRST };
        if version > allowed {
            let text = format!("player {} has format version {version}", player.n);
            return Err(VERSIONS.violated(None, text));
        }
        Ok(())
    }

    /// Any player asks. The lobby switches if all players with a seat play.
    pub(super) fn ask_while_settled(&mut self, rng: Rng) {
        let Some(leader) = self.leader() else { return };
        let group = Vec::from_iter(self.group_of(&leader).iter().map(|player| player.n));
        let members = &leader.status.configuration;
        let is_complete = members.peers().chain(members.absent()).count() == group.len();

        // A recovered group has inherited the rule, unless its founder lacked that entry.
        let must_switch = is_complete && self.game.keeps_version.is_none() && !self.game.may_end;
        self.act(&[Action::Ask], &group, rng);
        let has_asked = group.iter().any(|n| self.players[*n].call().is_some());
        self.settle(Conduct::FollowAdvice);

        if must_switch && has_asked {
            self.world.note("the lobby must have switched its format version");
            let has_switched = self.find(leader.n).is_some_and(|it| it.status.version == NEEDED);
            self.world.require(has_switched, VERSIONS, "`ask` has not switched the format version");
        }
    }

    fn keeps_version(&self, player: &Present) -> bool {
        self.game.keeps_version.is_some_and(|group| player.status.group == Some(group))
    }
}
