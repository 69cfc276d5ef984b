//! Explores all orders of the moves of a [`World`].
//!
//! These searches take seconds. After a change of the rules, also try a crash among `VVG` and `VVV`, which have 18,000
//! and 102,000 states, and four players in a build with `--release`.

use std::collections::{BTreeSet, VecDeque};
use std::hash::{Hash, Hasher};

use hamok::Failure;
use hamok::operating::Membership;

use super::log::LEARNER;
use super::model::{Bounds, Game, Move, Violation, World};
use crate::hosted::testing::{GUEST, Party};
use crate::machine::lobby::Role;
use crate::machine::lobby::io::Request;

/// What a complete search has seen.
struct Findings {
    states: usize,
    /// The worlds in which nothing more must happen.
    rests: Vec<World>,
}

/// A sequence of moves that violates a rule. None is shorter.
#[derive(Debug)]
#[expect(dead_code, reason = "a failed test prints it")]
struct Race {
    violation: Violation,
    moves: Vec<Move>,
}

fn explore(bounds: Bounds) -> Result<Findings, Race> {
    explore_from(World::new(bounds))
}

fn explore_from(first: World) -> Result<Findings, Race> {
    let mut seen = BTreeSet::from([fingerprint(&first)]);
    let mut queue = VecDeque::from([(first, Vec::new())]);
    let mut rests = Vec::new();

    while let Some((world, path)) = queue.pop_front() {
        // Returns whether the move changes anything.
        let mut visit = |next: Move| {
            let moves = || [path.as_slice(), &[next]].concat();
            let mut after = world.clone();
            after.make(next).map_err(|violation| Race { violation, moves: moves() })?;

            let has_changed = after != world;
            if has_changed && seen.insert(fingerprint(&after)) {
                queue.push_back((after, moves()));
            }
            Ok(has_changed)
        };

        for choice in world.choices() {
            visit(choice)?;
        }
        let mut is_busy = false;
        for duty in world.duties() {
            is_busy |= visit(duty)?;
        }

        if is_busy {
            continue;
        } else if world.needs_time() {
            visit(Move::Wait)?;
        } else {
            world.check_rest().map_err(|violation| Race { violation, moves: path })?;
            rests.push(world);
        }
    }
    Ok(Findings { states: seen.len(), rests })
}

#[expect(clippy::disallowed_types, reason = "the hashes only live for one search")]
pub(super) fn fingerprint(world: &impl Hash) -> u64 {
    let mut hasher = std::hash::DefaultHasher::new();
    world.hash(&mut hasher);
    hasher.finish()
}

/// Returns how many states a search has, which must find no race.
#[track_caller]
fn states(bounds: Bounds) -> usize {
    explore(bounds).unwrap_or_else(|race| panic!("{bounds:?}: {race:?}")).states
}

fn lobby(players: &'static str) -> Bounds {
    Bounds { players, ..Bounds::default() }
}

/// Returns real players like those of [`Bounds::players`].
fn party(players: &str) -> Party {
    let home = |letter| if letter == 'V' { "open" } else { GUEST };
    Party::new(&Vec::from_iter(players.chars().map(home)))
}

#[test]
fn no_player_that_joins_keeps_another_one_from_leaving() {
    for players in ["Vg", "VVg", "VvG"] {
        assert!(states(lobby(players)) > 50, "{players}");
    }
}

#[test]
fn no_slow_player_keeps_another_one_from_leaving() {
    assert!(states(Bounds { delays: 1, ..lobby("VVG") }) > 1_000);
}

/// Only a removal among five voters can demote a silent one, and still leave two that respond.
#[test]
fn voters_that_are_demoted_for_their_silence_cost_nobody_its_entries() {
    let world = World::without(Bounds { delays: 1, ..lobby("VVVVV") }, &[3, 4]);
    let Findings { rests, .. } = explore_from(world).unwrap();
    assert!(rests.iter().any(|world| world.log.roles[3] == Some(LEARNER)));
}

#[test]
fn the_last_player_beside_a_silent_one_admits_nobody_while_it_winds_down() {
    let world = World::without(lobby("VGg"), &[1]);
    let Findings { rests, .. } = explore_from(world).unwrap();
    assert!(rests.iter().any(|world| world.seats[0].game == Game::Succeeded));
}

#[test]
fn two_players_leave_quit_end_and_crash_in_any_order() {
    for players in ["VV", "VG"] {
        let bounds = Bounds { quits: 1, ends: 1, transfers: 1, crashes: 1, ..lobby(players) };
        assert!(states(bounds) > 500, "{players}");
    }
}

#[test]
fn a_player_that_quits_now_hands_over_or_ends_the_lobby() {
    assert!(states(Bounds { quits_now: 1, ..lobby("VVG") }) > 1_000);
}

#[test]
fn a_lobby_that_avoids_two_voters_returns_to_one_and_still_hands_over() {
    for players in ["VvG", "VVv"] {
        assert!(states(Bounds { avoids_two_voters: true, ..lobby(players) }) > 500, "{players}");
    }
}

#[test]
fn the_log_removes_a_member_as_real_nodes_do() {
    for (players, crashed, leaving) in [
        ("VG", None, 0),
        ("VVG", None, 0),
        ("VVG", Some(2), 1),
        ("VVV", Some(2), 1),
        ("VVVV", Some(3), 0),
    ] {
        let mut party = party(players);
        let mut world = World::new(Bounds { crashes: 1, ..lobby(players) });
        if let Some(crashed) = crashed {
            party.crash(crashed);
            world.make(Move::Crash(crashed)).unwrap();
            world.make(Move::Detect(crashed)).unwrap();
        }

        let real = party.request_removal(leaving);
        assert_eq!(real, world.log.execute(leaving, Request::Leave).map_err(Failure::from));

        party.run_for(1);
        let members = party.node(1 - leaving).status().configuration;
        for (n, role) in world.log.roles.iter().enumerate() {
            let peer = party.node(n).status().identity.peer;
            let real = if members.is_voter(peer) { Role::Voter } else { LEARNER };
            assert_eq!(members.contains(peer).then_some(real), *role, "player {n} of {players}");
        }
    }
}

#[test]
fn the_search_contains_what_real_players_do() {
    let rests = explore(lobby("VVG")).unwrap().rests;
    for leaving in [&[0, 1][..], &[1, 2], &[2, 1, 0]] {
        let mut party = party("VVG");
        let results = party.leave_at_once(leaving);

        let mut games = [Game::Idle; 3];
        for (n, result) in leaving.iter().zip(results) {
            games[*n] = if result.is_ok() { Game::Succeeded } else { Game::Failed };
        }
        let is_same = |world: &World, n: usize| {
            let votes = party.node(n).status().membership == Membership::Voter;
            world.seats[n].game == games[n]
                && (!world.log.runs(n) || votes == (world.log.roles[n] == Some(Role::Voter)))
        };
        assert!(rests.iter().any(|world| (0..3).all(|n| is_same(world, n))), "{games:?}");
    }
}
