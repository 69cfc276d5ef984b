//! A lobby with two or four voters, of which exactly half go. Neither half is a majority then.

use std::time::Duration;

use hamok::operating::GroupId;

use super::actions::Action;
use super::evening::{Evening, Present};
use super::rules::{DEPARTURES, WAY_OUT};
use super::verdict::Conduct;
use super::watch::LOOK;
use crate::deployments::faults::Cut;
use crate::setup::Rng;

/// The voters, by their positions among the players.
struct Halves {
    going: Vec<usize>,
    staying: Vec<usize>,
}

impl Evening<'_> {
    pub(super) fn may_have_two_voters(&self) -> bool {
        let all = self.everyone();
        all.iter().any(|one| {
            all.iter().any(|other| one < other && self.can_dial_each_other(*one, *other))
        })
    }

    pub(super) fn halve(&mut self, mut rng: Rng) {
        let Some(halves) = self.draw_halves(&mut rng) else { return };
        let count = halves.going.len();
        match rng.below(4) {
            0 => {
                self.world.note(format_args!("{count} of {} voters crash, and return", 2 * count));
                self.crash_and_return(&halves, rng);
            }
            1 => {
                self.world
                    .note(format_args!("{count} of {} voters are cut off, and recover", 2 * count));
                self.recover_apart(&halves, rng);
            }
            2 if count == 1 => {
                self.world.note("one of two voters closes its window on a slow link");
                self.quit_slowly(&halves, rng);
            }
            _ => {
                self.world
                    .note(format_args!("{count} of {} voters leave over slow links", 2 * count));
                self.leave_slowly(&halves, rng);
            }
        }
    }

    /// Lets voters leave until two or four remain.
    fn draw_halves(&mut self, rng: &mut Rng) -> Option<Halves> {
        for _ in 0..self.players.len() {
            let leader = self.leader().filter(|_| !self.game.may_end)?;
            let mut voters = Vec::new();
            for player in self.group_of(&leader) {
                if leader.has_voter(player) {
                    voters.push(player.n);
                }
            }
            // The leader removes the seat of a voter that has ended.
            if voters.len() < 2 || voters.len() != leader.status.configuration.voters().count() {
                return None;
            }

            if let 2 | 4 = voters.len() {
                let mut going = Vec::new();
                while going.len() < voters.len() {
                    going.push(voters.swap_remove(rng.below(voters.len())));
                }
                return Some(Halves { going, staying: voters });
            }
            self.act(&[Action::Leave], &voters, rng.fork());
            self.settle(Conduct::FollowAdvice);
        }
        None
    }

    fn leave_slowly(&mut self, halves: &Halves, mut rng: Rng) {
        let group = self.find(halves.staying[0]).and_then(|player| player.status.group);
        self.game.departed.clear();

        // Calls may fail on such links, as during any other fault.
        self.has_stalled = true;
        self.calm_at = self.world.now() + SLOW_TIME;
        let usual = self.setup.deployment.link;
        for &n in &halves.going {
            let round_trip = Duration::from_millis(rng.magnitude(100, 800));
            self.note(n, format_args!("has a round trip of {round_trip:?}"));
            self.world.host(&self.players[n].resident.name).link.round_trip = round_trip;
        }

        for &n in &halves.going {
            self.act(
                &[Action::Leave, Action::Leave, Action::Quit, Action::QuitNow],
                &[n],
                rng.fork(),
            );
            self.pass(Duration::from_millis(rng.magnitude(1, 500)));
        }
        while self.world.now() < self.calm_at
            && halves.going.iter().any(|n| self.find(*n).is_some())
        {
            self.pass(LOOK);
        }
        self.world.set_links(|link| link.round_trip = usual.round_trip);
        self.calm_at = self.world.now();

        if !self.game.may_end && halves.going.iter().all(|n| self.game.departed.contains(n)) {
            self.world.note("half of the voters have left cleanly");
            self.require_majority(halves, group, "half of the voters have left cleanly");
        }
        self.settle(Conduct::FollowAdvice);
    }

    /// `quit_now` takes up to twice its usual two seconds if the other voter would lose its majority.
    fn quit_slowly(&mut self, halves: &Halves, mut rng: Rng) {
        let n = halves.going[0];
        let group = self.find(n).and_then(|player| player.status.group);
        let begun = self.world.now();
        self.has_stalled = true;
        self.calm_at = begun + SLOW_TIME;

        let round_trip = Duration::from_millis(rng.between(400, 750));
        self.world.host(&self.players[n].resident.name).link.round_trip = round_trip;
        self.act(&[Action::QuitNow], &[n], rng.fork());

        let mut has_lost_leader = false;
        while self.world.now() < self.calm_at
            && let Some(player) = self.find(n)
        {
            has_lost_leader |= player.status.leader.is_none();
            self.pass(LOOK);
        }
        let usual = self.setup.deployment.link;
        self.world.set_links(|link| link.round_trip = usual.round_trip);
        self.calm_at = self.world.now();

        let is_early = self.world.now() < begun + Duration::from_secs(3);

        // A player that finds no successor ends the lobby, which also counts as its departure.
        self.pass(ELECTION_TIME);
        let keeps_seat = !self.game.departed.contains(&n);
        let is_abandoned = keeps_seat && self.find(halves.staying[0]).is_some();
        if is_early && !has_lost_leader && is_abandoned {
            self.require_majority(halves, group, "one of two voters has quit with time to spare");
        }
        self.settle(Conduct::FollowAdvice);
    }

    fn require_majority(&mut self, halves: &Halves, group: Option<GroupId>, cause: &str) {
        self.pass(ELECTION_TIME);
        let continues = |evening: &Self| {
            let is_led = |player: &Present| {
                let is_its_leader =
                    |other: &&Present| Some(other.peer().id) == player.status.leader;
                player.status.group == group
                    && evening
                        .group_of(player)
                        .into_iter()
                        .find(is_its_leader)
                        .is_some_and(Present::leads)
            };
            halves.staying.iter().all(|n| evening.find(*n).is_some_and(is_led))
        };

        let deadline = self.world.now() + 2 * ELECTION_TIME;
        while !continues(self) && self.world.now() < deadline {
            self.pass(LOOK);
        }
        let text = format!("{cause}, and the others have no majority");
        self.world.require(continues(self), DEPARTURES, text);
    }

    fn crash_and_return(&mut self, halves: &Halves, mut rng: Rng) {
        for &n in &halves.going {
            self.act(&[Action::Kill, Action::PowerCut], &[n], rng.fork());
        }
        self.settle(Conduct::FollowAdvice);

        for &n in &halves.going {
            self.act(&[Action::Join], &[n], rng.fork());
            self.pass(Duration::from_millis(rng.magnitude(1, 3_000)));
        }
        self.settle(Conduct::FollowAdvice);
        self.require_reunion(halves);
    }

    /// Both halves may recover, so that neither is larger.
    fn recover_apart(&mut self, halves: &Halves, mut rng: Rng) {
        let time = Duration::from_millis(rng.between(10_000, 20_000));
        let (going, others): (Vec<_>, Vec<_>) = self
            .present
            .iter()
            .map(|it| (it.n, it.pid))
            .partition(|(n, _)| halves.going.contains(n));
        for (_, pid) in going {
            for (_, other) in &others {
                self.world.cut(pid, Cut::From(*other), time);
            }
        }
        self.has_stalled = true;
        self.calm_at = self.world.now() + time;

        let eager = if rng.chance(500_000) { self.everyone() } else { halves.going.clone() };
        while self.world.now() < self.calm_at {
            self.pass(Duration::from_secs(1));
            self.act(&[Action::Press], &eager, rng.fork());
        }
        self.settle(Conduct::FollowAdvice);
        self.require_reunion(halves);
    }

    /// The former voters can dial each other. So those that play are in one group.
    fn require_reunion(&mut self, halves: &Halves) {
        let mut groups = Vec::new();
        for n in halves.going.iter().chain(&halves.staying) {
            groups.extend(self.find(*n).map(|player| player.status.group));
        }
        let is_whole = groups.len() == halves.going.len() + halves.staying.len();
        groups.dedup();

        self.world.require(groups.len() <= 1, WAY_OUT, "the halves of a lobby stay apart");
        if is_whole {
            self.world.note("both halves play together again");
        }
    }
}

const SLOW_TIME: Duration = Duration::from_secs(12);
/// A leader without a majority has stepped down by then.
const ELECTION_TIME: Duration = Duration::from_secs(4);
