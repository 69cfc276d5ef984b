//! The profile `evenings`: players in homes, who come and go over several matches with the same folders.
//!
//! A match has a few *rounds*. In each, the players act and suffer faults. They then follow the advice in their
//! status until the lobby is *settled*: each player plays or has stopped.
//!
//! | file | content |
//! |---|---|
//! | `evening.rs`, `reach.rs` | the players, and who can reach whom |
//! | `starts.rs`, `calls.rs`, `actions.rs` | what players do, and the checks of the results |
//! | `advice.rs` | when the advice of a status is true, and how a player follows it |
//! | `rules.rs`, `watch.rs`, `verdict.rs` | the rules: those that always hold, and those of a settled lobby |
//! | `splits.rs` | presses during long outages, and when a player may lose its data |
//! | `days.rs`, `saves.rs` | a match that continues on the next day, and which matches a folder must keep |
//! | `halves.rs` | exactly half of the voters leave or recover |

mod actions;
mod advice;
mod calls;
mod days;
mod evening;
mod halves;
mod reach;
mod rules;
mod saves;
mod splits;
mod starts;
mod verdict;
mod watch;

use std::time::Duration;

use self::actions::{ALL, Action, CRASHES, PERSONAL};
use self::evening::{Evening, Match, Present, Rules, Start};
pub(super) use self::rules::RULES_OF_EVENINGS;
use self::rules::{DEPARTURES, SILENCE_TIME, SUCCESSORS, VOTES, WAY_OUT};
use self::verdict::Conduct;
use self::watch::LOOK;
use super::world::World;
use crate::setup::servers::ServerSetup;
use crate::setup::{Rng, Stream};

pub(super) fn run(world: &mut World, mut rng: Rng, setup: ServerSetup) {
    let mut evening = Evening::new(world, rng.fork(), setup);
    let matches = *rng.pick(&[2, 2, 2, 3]);
    for number in 0..matches {
        let choices = rng.fork();
        if evening.world.happens(Stream::OperatorDrill, 0, format_args!("Match")) {
            evening.play(number, choices);
        }
    }

    if evening.may_have_two_voters()
        && evening.world.happens(Stream::OperatorDrill, 1, format_args!("Halves"))
    {
        evening.host(matches, rng.fork());
        evening.gather(rng.fork());
        let choices = rng.fork();
        if rng.chance(300_000) { evening.lose_busy_leader(choices) } else { evening.halve(choices) }
    }
}

impl Evening<'_> {
    fn play(&mut self, number: usize, mut rng: Rng) {
        self.host(number, rng.fork());
        self.gather(rng.fork());

        for _ in 0..rng.between(1, 3) {
            let choices = rng.fork();
            match rng.below(14) {
                0 => self.hand_over(choices),
                1 => self.disturb_guests(choices),
                2 => self.series(&[CRASHES, &[Action::Leave]], choices),
                3 => self
                    .series(&[&[Action::Close, Action::Limit], CRASHES, &[Action::Join]], choices),
                4 => self.ask(choices),
                5 | 6 => self.split(choices),
                7 | 8 => self.next_day(choices),
                _ => self.series(&vec![ALL; 1 + rng.below(7)], choices),
            }
            self.settle(Conduct::FollowAdvice);

            if rng.chance(300_000) {
                self.await_silent_owners();
            }
        }
        self.part(rng.fork());
    }

    fn host(&mut self, number: usize, mut rng: Rng) {
        self.game = Match { number, ..Match::default() };
        for player in &mut self.players {
            player.invitation = None;
            player.seat = None;
            player.saves.give_up_current();
        }

        // Any player can host that another one can dial.
        let drawn = rng.below(self.players.len());
        let is_dialed = self.everyone().iter().any(|n| *n != drawn && self.can_dial(*n, drawn));
        let host = if is_dialed { drawn } else { 0 };
        let max_players = rng.chance(200_000).then(|| 2 + rng.below(self.players.len() - 1));
        self.game.may_be_full = max_players.is_some();
        rng.skip(1); // Without this, the seeds in tests would give other runs.
        let avoids_two_voters = rng.chance(400_000);
        let start = Start { max_players, avoids_two_voters, ..Start::default() };
        self.launch(host, start);
        self.note(host, format_args!("hosts match {number} for {max_players:?} players"));

        self.settle(Conduct::RelyOn(WAY_OUT));
        self.game.rules =
            self.game.rules.map(|rules| Rules { max_players, avoids_two_voters, ..rules });
        if avoids_two_voters {
            self.note(host, "avoids two voters");
        }
    }

    /// A player in the group of the leader pushes a job with a result.
    fn ask(&mut self, rng: Rng) {
        let Some(leader) = self.leader() else { return };
        let group = Vec::from_iter(self.group_of(&leader).iter().map(|player| player.n));
        self.act(&[Action::Ask], &group, rng);
        self.settle(Conduct::FollowAdvice);
    }

    /// Most players join. In some matches, further things happen before they have.
    fn gather(&mut self, mut rng: Rng) {
        let is_hasty = rng.chance(250_000);
        let choices = rng.fork();
        for n in self.everyone() {
            if rng.chance(900_000) {
                self.act(&[Action::Join], &[n], rng.fork());
                self.pass(Duration::from_millis(rng.magnitude(1, 1_000)));
            }
        }

        if is_hasty {
            self.series(&[ALL; 3], choices);
        }
        self.settle(Conduct::FollowAdvice);
    }

    /// Performs one action of each list, with short or long gaps.
    fn series(&mut self, lists: &[&[Action]], mut rng: Rng) {
        for actions in lists {
            self.act(actions, &self.everyone(), rng.fork());
            self.pass(Duration::from_millis(rng.magnitude(20, 3_000)));
        }
    }

    /// A voter whose status names a successor leaves. All others continue without doing anything.
    fn hand_over(&mut self, rng: Rng) {
        let mut able = Vec::new();
        for player in &self.present {
            let lobby = self.world.node(player.pid).lobby_status().expect("it is a player");
            if player.has_voter(player) && !lobby.successors.is_empty() {
                able.push(player.n);
            }
        }

        if !able.is_empty() {
            self.world.note("a voter with a successor leaves");
            self.act(&[Action::Leave], &able, rng);
            self.settle(Conduct::RelyOn(SUCCESSORS));
        }
    }

    /// All players without a vote go or fail at once. That causes no election, unless voters need them as relays.
    fn disturb_guests(&mut self, mut rng: Rng) {
        let Some(leader) = self.leader() else { return };
        let mut guests = Vec::new();
        for player in self.group_of(&leader) {
            if !leader.has_voter(player) {
                guests.push(player.n);
            } else if !player.leads() && !self.can_dial_each_other(player.n, leader.n) {
                return;
            }
        }

        for n in guests {
            self.note(n, "has no vote, and is disturbed");
            self.act(PERSONAL, &[n], rng.fork());
        }
        self.pass(Duration::from_secs(3));

        // If the last guest that dials the only voter goes, that voter passes its vote on.
        let remains = self.find(leader.n).is_some_and(|player| {
            player.since == leader.since || leader.is_only_voter() && !player.remains_voter()
        });
        self.world.require(remains, VOTES, "players without a vote have cost the leader its role");
    }

    /// Gives the rule about silent players the time to be violated.
    fn await_silent_owners(&mut self) {
        let end = self.world.now() + SILENCE_TIME + LOOK;
        while self.world.now() < end
            && self.leader().is_some_and(|leader| !self.silent_owners(&leader).is_empty())
        {
            self.pass(LOOK);
        }
    }

    /// Ends a match in one of the ways that players have. The remaining ones are killed.
    fn part(&mut self, mut rng: Rng) {
        match rng.below(5) {
            0 => self.end_for_all(rng.fork()),
            1 => self.leave_in_turn(rng.fork()),
            2 => self.go_at_once(&[Action::Leave, Action::QuitNow, Action::QuitNow], rng.fork()),
            _ => self.go_at_once(&[Action::Leave, Action::Quit, Action::Kill], rng.fork()),
        }

        for player in &self.present {
            self.world.kill(player.pid);
        }
        self.look();
    }

    fn go_at_once(&mut self, ways: &[Action], mut rng: Rng) {
        for n in self.everyone() {
            self.act(ways, &[n], rng.fork());
            self.pass(Duration::from_millis(rng.magnitude(1, 500)));
        }
        self.settle(Conduct::FollowAdvice);
    }

    fn end_for_all(&mut self, rng: Rng) {
        let Some(leader) = self.leader().filter(|_| !self.game.may_end) else { return };
        let group = Vec::from_iter(self.group_of(&leader).iter().map(|player| player.n));
        self.act(&[Action::End], &group, rng);
        self.settle(Conduct::RelyOn(DEPARTURES));

        let is_ignored = self.game.may_end && !self.group_of(&leader).is_empty();
        self.world.require(!is_ignored, DEPARTURES, "the lobby continues after `end`");
    }

    /// The leader is the last one, and ends the lobby by leaving.
    fn leave_in_turn(&mut self, mut rng: Rng) {
        let Some(leader) = self.leader() else { return };
        for n in self.everyone().into_iter().filter(|n| *n != leader.n) {
            self.act(&[Action::Leave], &[n], rng.fork());
        }
        self.settle(Conduct::FollowAdvice);

        self.act(&[Action::Leave], &[leader.n], rng);
        self.settle(Conduct::FollowAdvice);
    }

    fn leader(&self) -> Option<Present> {
        self.present.iter().find(|player| player.leads()).cloned()
    }
}
