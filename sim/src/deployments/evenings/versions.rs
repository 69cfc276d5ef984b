//! Checks when a lobby switches its format version.

use hamok::{Call, JobTicket, Jobs, Service, Ticks};

use super::actions::Action;
use super::evening::{Evening, Present};
use super::rules::VERSIONS;
use super::verdict::Conduct;
use crate::observation::Violation;
use crate::setup::Rng;

const MOVES: Service<(), ()> = Service::new(Jobs::new("moves"));

/// The version of a new lobby.
const FIRST: u8 = 4;
const FOR_ASKS: u8 = 5;
/// A lobby takes the second one for a request if all players show in time that they support it.
const NEEDED_FOR_REQUESTS: u8 = 6;
const BEST_FOR_REQUESTS: u8 = 7;

impl Evening<'_> {
    /// Returns the call of this match that needs a later version.
    pub(super) fn question(&self) -> Call<JobTicket> {
        match self.wanted_version() {
            FOR_ASKS => MOVES.ask(()),
            _ => MOVES.request((), Ticks::new(100)),
        }
    }

    /// A lobby has no later version than its calls need, and than its host allows.
    pub(super) fn check_version(&self, player: &Present) -> Result<(), Violation> {
        let version = player.status.configuration.version();
        let allowed = if self.game.has_asked && !self.keeps_version(player) {
            self.wanted_version()
        } else {
            FIRST
        };
        if version > allowed {
            let text = format!("player {} has format version {version}", player.n);
            return Err(VERSIONS.violated(None, text));
        }
        Ok(())
    }

    /// Any player asks. The lobby switches if its leader plays or has played with all that have a seat.
    pub(super) fn ask_while_settled(&mut self, rng: Rng) {
        let Some(leader) = self.leader() else { return };
        let group = Vec::from_iter(self.group_of(&leader).iter().map(|player| player.n));
        let members = &leader.status.configuration;
        let met = &self.run_of(leader.n).met;
        let is_complete = members.peers().chain(members.absent()).all(|peer| met.contains(&peer));

        // A recovered group has inherited the rule, unless its founder lacked that entry.
        let must_switch = is_complete && self.game.keeps_version.is_none() && !self.game.may_end;
        let expected = match members.version() {
            NEEDED_FOR_REQUESTS => NEEDED_FOR_REQUESTS,
            _ => self.wanted_version(),
        };
        self.act(&[Action::Ask], &group, rng);
        let has_asked = group.iter().any(|n| self.players[*n].call().is_some());
        self.settle(Conduct::FollowAdvice);

        if must_switch && has_asked {
            self.world.note("the lobby must have switched its format version");
            let version = self.find(leader.n).map(|it| it.status.version);
            let text = format!("the format version is {version:?} after the call, not {expected}");
            self.world.require(version == Some(expected), VERSIONS, text);
        }
    }

    /// The players of the second match make requests, and the others ask.
    fn wanted_version(&self) -> u8 {
        if self.game.number == 1 { BEST_FOR_REQUESTS } else { FOR_ASKS }
    }

    fn keeps_version(&self, player: &Present) -> bool {
        self.game.keeps_version.is_some_and(|group| player.status.group == Some(group))
    }
}
