//! Explores all orders of failing links, moves of the game and presses, with real [players](Player) on abstract groups.
//!
//! A player whose link is down reaches nobody, and all others reach each other. After each move, the players survey until
//! nothing more happens. The rules only use what people see: the screens, and the moves of the game.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use hamok::embedding::Stored;
use hamok::operating::GroupId;

use super::log::LEARNER;
use super::search::fingerprint;
use crate::LobbyPhase;
use crate::machine::identity::card::Cut;
use crate::machine::identity::history::LastEntry;
use crate::machine::lobby::sides::Side;
use crate::machine::lobby::sighting::{Majority, Survivor};
use crate::machine::lobby::testing::{history, member, membership, peer, player};
use crate::machine::lobby::{Action, Event, Player, Press, Recovery, Role, Sighting, View};
use crate::machine::testing::status;

#[derive(Clone, Debug, Hash)]
struct World {
    seats: Vec<Seat>,
    groups: Vec<Group>,
    /// The moves so far.
    time: u64,
}

#[derive(Clone, Debug, Hash)]
struct Seat {
    player: Player,
    is_guest: bool,
    is_online: bool,
    group: usize,
    /// The times of the moves of the game that it has.
    data: Vec<u64>,
    has_pressed: bool,
    phase: LobbyPhase,
    shows_split: bool,
}

#[derive(Clone, Debug, Hash)]
struct Group {
    id: GroupId,
    voters: Vec<usize>,
    /// The number of voters at its start. A voter that joins another group never returns.
    size: usize,
    cuts: Vec<Cut>,
    /// Its ancestors, with the time of the recovery that has left each.
    ancestors: Vec<(usize, u64)>,
}

#[derive(Clone, Copy, Debug)]
enum Move {
    ToggleLink(usize),
    Play(usize),
    Press(usize, Press),
}

type Violation = &'static str;

/// The surveys after a move. A lock timeout passes between two of them.
const ROUNDS: u64 = 4;

impl World {
    /// `V` is a voter, `L` a learner with an address, and `G` a guest. The last two have `follows_recovery`.
    fn new(players: &str) -> Self {
        let seat = |letter| Seat {
            player: player(),
            is_guest: letter == 'G',
            is_online: true,
            group: 0,
            data: vec![0],
            has_pressed: false,
            phase: LobbyPhase::Playing,
            shows_split: false,
        };
        let voters = Vec::from_iter(players.match_indices('V').map(|(n, _)| n));
        let first = Group {
            id: GroupId::new(1),
            size: voters.len(),
            voters,
            cuts: Vec::new(),
            ancestors: Vec::new(),
        };

        let mut world =
            Self { seats: players.chars().map(seat).collect(), groups: vec![first], time: 0 };
        world.settle().expect("nothing has happened");
        world
    }

    /// People only press what their screens offer.
    fn moves(&self) -> Vec<Move> {
        let mut moves = Vec::new();
        for (n, seat) in self.seats.iter().enumerate() {
            let offers_recovery = matches!(
                seat.phase,
                LobbyPhase::Superseded | LobbyPhase::Stranded { can_recover: true }
            );
            for (is_possible, next) in [
                (!seat.is_guest, Move::ToggleLink(n)),
                (self.leader(n, seat.group) == Some(n), Move::Play(n)),
                (offers_recovery && !seat.has_pressed, Move::Press(n, Press::Recover)),
                (
                    seat.shows_split && seat.phase != LobbyPhase::Superseded,
                    Move::Press(n, Press::SwitchGroup),
                ),
            ] {
                moves.extend(is_possible.then_some(next));
            }
        }
        moves
    }

    fn make(&mut self, next: Move) -> Result<(), Violation> {
        self.time += 1;
        match next {
            Move::ToggleLink(n) => self.seats[n].is_online ^= true,
            Move::Play(n) => self.seats[n].data.push(self.time),
            Move::Press(n, press) => {
                self.seats[n].has_pressed = true;
                self.step(n, 0, Event::Pressed(Some(press)))?;
            }
        }
        self.settle()?;
        self.check_screens()
    }

    fn settle(&mut self) -> Result<(), Violation> {
        for round in 0..ROUNDS {
            for n in 0..self.seats.len() {
                if let Some(leader) = self.leader(n, self.seats[n].group) {
                    self.seats[n].data = self.seats[leader].data.clone();
                }
                self.step(n, round, Event::Surveyed(Box::new(self.sighting(n))))?;
            }
        }
        Ok(())
    }

    fn check_screens(&self) -> Result<(), Violation> {
        let is_led =
            |n: &usize| self.seats[*n].is_online && self.leader(*n, self.seats[*n].group).is_some();
        let led = Vec::from_iter((0..self.seats.len()).filter(is_led).map(|n| &self.seats[n]));
        let groups = BTreeSet::from_iter(led.iter().map(|seat| seat.group));
        let playing = BTreeSet::from_iter(
            led.iter().filter(|seat| seat.phase == LobbyPhase::Playing).map(|seat| seat.group),
        );

        if playing.len() != groups.len().min(1) {
            Err("not exactly one of the groups that reach each other plays")
        } else if led.iter().any(|seat| seat.shows_split != (groups.len() > 1)) {
            Err("a screen hides a split, or invents one")
        } else {
            Ok(())
        }
    }

    fn step(&mut self, n: usize, round: u64, event: Event) -> Result<(), Violation> {
        let view = self.view(n);
        let now = Duration::from_secs(6 * (self.time * ROUNDS + round));
        let seat = &mut self.seats[n];
        for action in seat.player.step(now, &view, &[event]) {
            if let Action::Diagnose(problem) = action {
                let mut status = status(view.leader.map(|_| 'a'));
                status.problem = problem;
                seat.phase = seat.player.phase_for_game(&status);
            } else if let Action::SetStatus { status, .. } = action {
                seat.shows_split = status.split.is_some();
            } else if let Action::RefusePress(_) = action {
                seat.has_pressed = false;
            } else if let Action::Recover(recovery) = action {
                return self.recover(n, recovery);
            }
        }
        Ok(())
    }

    fn recover(&mut self, n: usize, recovery: Recovery) -> Result<(), Violation> {
        let former = self.seats[n].clone();
        let group = match recovery {
            Recovery::Found { rank, cut, .. } => {
                let Group { mut cuts, mut ancestors, .. } = self.groups[former.group].clone();
                cuts.push(cut);
                ancestors.push((former.group, self.time));
                let id = rank.group_id(self.groups.len() as u64);
                self.groups.push(Group { id, voters: vec![n], size: 1, cuts, ancestors });
                self.groups.len() - 1
            }
            Recovery::Join(id) => {
                self.groups.iter().position(|group| group.id == id).expect("it has replied")
            }
            Recovery::Return { .. } => unreachable!("the data arrives at once"),
        };

        let is_later = |(ancestor, at): &(usize, u64)| {
            *ancestor == former.group && former.data.iter().all(|time| time < at)
        };
        let is_harmless = self.leader(n, former.group).is_none()
            && self.groups[group].ancestors.iter().any(is_later);
        if !former.has_pressed && !is_harmless {
            return Err("a player has discarded its match without a press");
        }

        self.groups[former.group].voters.retain(|voter| *voter != n);
        self.seats[n] = Seat { player: player(), group, has_pressed: false, ..former };
        if let Some(leader) = self.leader(n, group) {
            self.seats[n].data = self.seats[leader].data.clone();
        }
        Ok(())
    }

    /// Returns the players of a group that one player reaches.
    fn reached(&self, n: usize, group: usize) -> impl Iterator<Item = usize> + Clone {
        (0..self.seats.len()).filter(move |other| {
            let seat = &self.seats[*other];
            seat.group == group && (*other == n || seat.is_online && self.seats[n].is_online)
        })
    }

    fn leader(&self, n: usize, group: usize) -> Option<usize> {
        let voters = self.reached(n, group).filter(|it| self.groups[group].voters.contains(it));
        let has_majority = 2 * voters.clone().count() > self.groups[group].size;
        voters.max_by_key(|voter| self.index(*voter)).filter(|_| has_majority)
    }

    fn index(&self, n: usize) -> u64 {
        let Seat { group, data, .. } = &self.seats[n];
        self.groups[*group].cuts.len() as u64 * Stored::SKIPPED_ENTRIES + data.len() as u64
    }

    fn view(&self, n: usize) -> View {
        let group = self.seats[n].group;
        let mut view = View::new(peer(letter(n)));
        let role = if self.groups[group].voters.contains(&n) { Role::Voter } else { LEARNER };
        view.members.push(member(letter(n), role, ""));
        for other in (0..self.seats.len()).filter(|other| *other != n) {
            let id = peer(letter(other)).id;
            view.absent.push(id);
        }
        view.membership = membership(&view);
        view.has_address = !self.seats[n].is_guest;
        view.follows_recovery = true;
        view.leader = self.leader(n, group).map(|leader| peer(letter(leader)).id);
        view.is_ready = view.leader.is_some();
        view
    }

    fn sighting(&self, n: usize) -> Sighting {
        let side = |group: usize| Side {
            group: self.groups[group].id,
            players: self.reached(n, group).count(),
            index: self.reached(n, group).map(|other| self.index(other)).max().unwrap_or(0),
            cuts: self.groups[group].cuts.clone(),
            history: None,
            led_at: self.leader(n, group).map(|_| String::new()),
        };
        let group = self.seats[n].group;
        let mut rivals = Vec::from_iter((0..self.groups.len()).map(side));
        let replies = rivals.iter().map(|side| side.players).sum::<usize>() - 1;
        let own = rivals.remove(group);
        rivals.retain(|rival| rival.led_at.is_some());
        rivals.sort_by(|one, other| other.outranks(one).cmp(&one.outranks(other)));

        let first =
            self.reached(n, group).max_by_key(|it| (!self.seats[*it].is_guest, self.index(*it)));
        let is_led = own.led_at.is_some();
        let newest_entry = LastEntry { term: 1, index: own.index };
        Sighting {
            survivors: self.reached(n, group).map(|other| peer(letter(other)).id).collect(),
            own,
            rivals,
            is_led,
            majority: if is_led { Majority::Replies } else { Majority::Missing },
            replies,
            first: Survivor {
                has_lost_majority: true,
                id: peer(letter(first.unwrap())).id,
                name: String::new(),
                has_data: true,
            },
            has_data: true,
            newest_entry,
            history: history(self.groups[group].id, LastEntry { term: 1, index: self.index(n) }),
            missing: None,
            delay: None,
        }
    }
}

fn letter(n: usize) -> char {
    char::from(b'a' + n as u8)
}

/// Returns all worlds that this number of further moves leads to.
fn explore(mut first: World, beginning: &[Move], depth: usize) -> Vec<World> {
    for next in beginning {
        first.make(*next).unwrap();
    }

    let mut seen = BTreeSet::new();
    let mut worlds = Vec::new();
    let mut queue = VecDeque::from([(first, Vec::new())]);
    while let Some((world, path)) = queue.pop_front() {
        for next in world.moves().into_iter().filter(|_| path.len() < depth) {
            let moves = [path.as_slice(), &[next]].concat();
            let mut after = world.clone();
            after.make(next).unwrap_or_else(|violation| panic!("{violation}: {moves:?}"));
            if seen.insert(fingerprint(&after)) {
                queue.push_back((after, moves));
            }
        }
        worlds.push(world);
    }
    worlds
}

#[test]
fn a_host_a_friend_and_a_guest_lose_no_match_and_see_each_split() {
    let worlds = explore(World::new("VLG"), &[], 6);
    assert!(worlds.iter().any(|world| world.groups.len() == 3));
    assert!(
        worlds.iter().any(|world| world.time == 2 && world.seats[2].group == 1),
        "the guest follows"
    );
}

#[test]
fn three_voters_and_a_guest_lose_no_match_and_see_each_split() {
    // The voters are alike, so any one may be the first to fail.
    let worlds = explore(World::new("VVVG"), &[Move::ToggleLink(2)], 5);
    assert!(worlds.iter().any(|world| world.groups.len() == 4));
}
