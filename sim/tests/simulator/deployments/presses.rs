//! Presses that overlap, wait or race with other calls, and the ranks of the groups that they found.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use hamok::Map;
use hamok::operating::ProblemKind;
use hamok_server::address::NO_ADDRESS;
use hamok_server::{Handle, LobbyPhase, MatchId, RecoverError};
use hamok_sim::internal::deployments::{Cut, World};

use super::kept_matches::{begin_switch, give_up_moves, next_day, numbers};
use super::players::{Lobby, guest, host};
use super::{MS, SECOND};

const ADA: usize = 0;
const BOB: usize = 1;
const CYD: usize = 2;

const KEYS: Map<u8, ()> = Map::new("later");

#[test]
fn the_result_of_two_overlapping_presses_names_the_one_that_took_effect() {
    let mut lobby = Lobby::new(1, 2);
    give_up_moves(&mut lobby, 10..12);
    give_up_moves(&mut lobby, 20..27);
    let kept = lobby.screen(BOB).kept_matches;
    let results = Rc::new(RefCell::new(Vec::new()));
    lobby.world.set_disk_hung(lobby.folders[BOB], true);
    for kept in kept {
        let results = Rc::clone(&results);
        lobby.world.spawn(lobby.players[BOB], async move |node| {
            let result = node.continue_match(kept.id).await.map(drop);
            results.borrow_mut().push((kept.changes.own.expect("known") + 1, result));
        });
        lobby.world.run_for(100 * MS);
    }
    lobby.world.set_disk_hung(lobby.folders[BOB], false);
    lobby.world.run_for(10 * SECOND);
    assert_eq!(*results.borrow(), [(3, Err(RecoverError::OtherPress)), (8, Ok(()))]);
    assert_eq!(lobby.moves(BOB), 8);
}

#[test]
fn an_earlier_kept_match_does_not_supersede_the_other_of_two_players() {
    let mut lobby = Lobby::new(2, 2);
    give_up_moves(&mut lobby, 10..11);
    lobby.play(ADA, 100..140);
    let id = lobby.screen(BOB).kept_matches[0].id;
    assert_eq!(lobby.continue_match(BOB, id), Ok(()));
    lobby.world.run_for(30 * SECOND);
    let screen = lobby.screen(ADA);
    assert_ne!(screen.phase, LobbyPhase::Superseded, "{:?}", screen.recovery_cost);
}

#[test]
fn a_player_that_looks_at_its_kept_matches_does_not_supersede_the_other_four() {
    let mut lobby = Lobby::new(3, 5);
    lobby.world.switch_off_network(lobby.players[CYD], 40 * SECOND);
    lobby.recover(&[CYD], 1);
    lobby.play(CYD, 500..501);
    lobby.wait_for_phase(CYD, LobbyPhase::Superseded);
    lobby.begin_recovery(CYD);
    lobby.expect_group(&[0, 1, 2, 3, 4], 1);
    lobby.play(ADA, 1..40);

    for press in 1..=4 {
        let id = lobby.screen(CYD).kept_matches[0].id;
        assert_eq!(lobby.continue_match(CYD, id), Ok(()));
        lobby.world.run_for(10 * SECOND);
        lobby.play(ADA, 100 * press..100 * press + 20);
        lobby.world.run_for(10 * SECOND);
        let screen = lobby.screen(ADA);
        let (split, cost) = (screen.split, screen.recovery_cost);
        assert_eq!(screen.phase, LobbyPhase::Playing, "press {press}: {split:?}, {cost:?}");
    }
}

#[test]
fn a_cost_is_not_zero_after_an_acknowledged_move() {
    let mut lobby = Lobby::new(4, 2);
    lobby.world.cut(lobby.players[BOB], Cut::Host, 40 * SECOND);
    lobby.recover(&[ADA], 1);
    lobby.recover(&[BOB], 1);
    lobby.wait_for_screen(BOB, |screen| screen.switch_cost.is_some());
    lobby.world.write(lobby.players[BOB], 7);
    assert_ne!(lobby.screen(BOB).switch_cost.and_then(|cost| cost.own), Some(0));
}

#[test]
fn a_waiting_press_with_the_cost_zero_gives_up_no_moves() {
    let mut lobby = Lobby::new(5, 5);
    lobby.play(ADA, 1..5);
    lobby.world.stop(lobby.players[ADA]);
    lobby.world.run_for(5 * SECOND);
    lobby.play(BOB, 5..45);
    lobby.kill(&[1, 2, 3, 4]);

    lobby.restart(ADA);
    lobby.recover(&[ADA], 5);
    let spec =
        guest(&lobby.world.address(), &lobby.invitation_of(ADA)).folder(lobby.world.folder());
    let dan = lobby.world.start_ready(spec);
    lobby.play(ADA, 100..150);
    for pid in [lobby.players[ADA], dan] {
        lobby.world.cut(pid, Cut::Host, 60 * SECOND);
    }

    for n in [BOB, CYD] {
        lobby.restart(n);
    }
    for n in [BOB, CYD] {
        lobby.wait_for_phase(n, LobbyPhase::Stranded { can_recover: true });
    }
    let id_of_bob = lobby.world.status(lobby.players[BOB]).identity.peer.id;
    let n = if lobby.screen(BOB).founder == Some(id_of_bob) { CYD } else { BOB };
    assert_eq!(numbers(lobby.screen(n).recovery_cost), Some([Some(0), Some(0)]));

    let result = Rc::new(RefCell::new(None));
    let slot = Rc::clone(&result);
    let press = async move |node: Handle| {
        let result = node.recover().await.map(drop);
        slot.replace(Some(result));
    };
    lobby.world.spawn(lobby.players[n], press);
    lobby.world.run_for(100 * SECOND);
    assert_eq!(result.take(), Some(Err(RecoverError::CostChanged)));
    assert_eq!(numbers(lobby.screen(n).recovery_cost), Some([Some(40), Some(50)]));
}

#[test]
fn a_copy_without_changes_is_evicted_before_one_with_changes_in_the_next_lobby() {
    let mut lobby = Lobby::new(6, 2);
    give_up_moves(&mut lobby, 10..50);
    give_up_moves(&mut lobby, 0..0);
    assert_eq!(lobby.kept(BOB), [Some(0), Some(40)]);
    let valuable = lobby.screen(BOB).kept_matches[1].id;

    assert_eq!(lobby.world.call(lobby.players[ADA], async |node| node.end().await), Ok(()));
    lobby.world.run_for(10 * SECOND);
    lobby.players[ADA] =
        lobby.world.start_ready(host(&lobby.addresses[ADA]).folder(lobby.folders[ADA]));
    lobby.invitation = lobby.invitation_of(ADA);
    lobby.restart(BOB);
    lobby.world.write(lobby.players[ADA], 0);
    lobby.expect_group(&[ADA, BOB], 1);

    give_up_moves(&mut lobby, 60..61);
    give_up_moves(&mut lobby, 70..71);
    let kept = lobby.screen(BOB).kept_matches;
    assert!(kept.iter().any(|kept| kept.id == valuable), "{kept:?}");
}

#[test]
fn the_others_can_join_the_kept_match_of_a_guest_without_an_address() {
    let mut lobby = Lobby::new(7, 2);
    let (listen, folder) = (lobby.world.address(), lobby.world.folder());
    let invitation = lobby.invitation_of(BOB);
    let spec = || guest(NO_ADDRESS, &invitation).listen(&listen).folder(folder);
    lobby.players.push(lobby.world.start_ready(spec()));
    lobby.world.run_for(5 * SECOND);
    lobby.world.stop(lobby.players[ADA]);
    lobby.world.report(lobby.players[BOB], ProblemKind::MajorityLost);
    lobby.begin_recovery(BOB);
    lobby.wait_for_phase(CYD, LobbyPhase::Superseded);
    lobby.begin_recovery(CYD);
    lobby.wait_for_screen(CYD, |it| !it.kept_matches.is_empty());
    lobby.world.run_for(5 * SECOND);

    let id = lobby.screen(CYD).kept_matches[0].id;
    assert_eq!(lobby.continue_match(CYD, id), Ok(()));
    lobby.world.run_for(30 * SECOND);
    lobby.play(CYD, 1..4);
    assert!(lobby.screen(BOB).switch_cost.is_some(), "{:?}", lobby.screen(BOB));
    begin_switch(&mut lobby, BOB);
    lobby.world.run_for(30 * SECOND);
    assert_eq!(lobby.moves(BOB), 4, "{:?}", lobby.screen(BOB));
}

#[test]
fn a_founder_sees_that_a_guest_is_ahead_which_follows_it_and_keeps_its_match() {
    let mut lobby = Lobby::new(13, 3);
    let spec = guest(NO_ADDRESS, &lobby.invitation_of(BOB))
        .listen(&lobby.world.address())
        .folder(lobby.world.folder())
        .with(|settings| settings.follows_recovery = true);
    lobby.players.push(lobby.world.start_ready(spec));
    lobby.world.run_for(5 * SECOND);

    lobby.world.stop(lobby.players[BOB]);
    lobby.play(ADA, 1..8);
    lobby.kill(&[ADA, CYD]);
    lobby.restart(BOB);
    lobby.wait_for_screen(BOB, |it| numbers(it.recovery_cost) == Some([Some(0), Some(7)]));

    lobby.begin_recovery(BOB);
    lobby.wait_for_screen(3, |screen| {
        screen.phase == LobbyPhase::Playing && !screen.kept_matches.is_empty()
    });
    assert_eq!((lobby.moves(3), lobby.kept(3)), (1, vec![Some(7)]));
}

/// Ada is the only voter, and plays on alone. Her changes reach the guest at about the time at which it sees Bob's group.
#[test]
fn a_player_that_has_decided_to_follow_accepts_no_more_changes() {
    let mut outcomes = BTreeSet::new();
    for moment in 0..60 {
        let mut world = World::new(14);
        let [of_ada, of_bob, of_guest] = world.addresses();
        let ada = world.start_ready(host(&of_ada).with(|it| it.avoids_two_voters = true));
        let invitation = world.node(ada).invitation().expect("it is a lobby");
        let bob = world.start_ready(guest(&of_bob, &invitation));
        let spec = guest(NO_ADDRESS, &invitation).listen(&of_guest).steps_per_second(4);
        let cyd = world.start_ready(spec.with(|settings| settings.follows_recovery = true));
        world.run_for(5 * SECOND);

        let former = world.node(cyd).clone();
        world.cut(ada, Cut::From(bob), 60 * SECOND);
        world.pause(ada, 12 * SECOND + moment * 250 * MS);
        world.spawn(ada, async |node| drop(node.retry(KEYS.set(1, ())).await));
        world.report(bob, ProblemKind::MajorityLost);
        world.spawn(bob, async |node| drop(node.recover().await));
        world.run_for(20 * SECOND);

        let has_change = former.read(|view| !view.map(&KEYS).is_empty());
        outcomes.insert((former.is_replaced(), has_change));
    }
    assert_eq!(Vec::from_iter(outcomes), [(false, true), (true, false)]);
}

#[test]
fn a_leader_whose_sockets_fail_at_once_does_not_outrank_the_other_four() {
    let mut lobby = Lobby::new(8, 5);
    let n = lobby.world.leader(&lobby.players).expect("it has one");
    let other = (n + 1) % 5;
    lobby.world.switch_off_network(lobby.players[n], 40 * SECOND);
    lobby.play(other, 1..11);
    lobby.recover(&[n], 1);
    lobby.wait_for_screen(other, |screen| screen.split.is_some());
    assert_eq!(lobby.screen(other).phase, LobbyPhase::Playing);
}

#[test]
fn a_continuation_that_races_with_an_end_or_a_leave_loses_no_match() {
    for moment in 0..24 {
        let mut lobby = next_day(9);
        begin_switch(&mut lobby, BOB);
        lobby.expect_group(&[ADA, BOB], 5);
        let id = lobby.screen(BOB).kept_matches[0].id;
        if moment % 2 == 0 {
            lobby.world.spawn(lobby.players[ADA], async |node| drop(node.end().await));
        } else {
            lobby.world.spawn(lobby.players[BOB], async |node| drop(node.leave().await));
        }
        lobby.world.run_for(moment / 2 * 40 * MS);
        if lobby.world.has_node(lobby.players[BOB]) {
            lobby
                .world
                .spawn(lobby.players[BOB], async move |it| drop(it.continue_match(id).await));
        }
        lobby.world.run_for(20 * SECOND);
        if !lobby.world.has_node(lobby.players[BOB]) {
            lobby.restart(BOB);
            assert_eq!(lobby.continue_match(BOB, id), Ok(()), "{moment}");
            lobby.world.run_for(5 * SECOND);
        }
        assert_eq!(lobby.moves(BOB), 45, "{moment}");
    }
}

#[test]
fn a_press_on_a_disk_without_any_space_stops_the_player_and_loses_nothing() {
    let mut lobby = next_day(10);
    lobby.world.run_for(SECOND);
    lobby.world.set_free_bytes(lobby.folders[BOB], Some(0));
    begin_switch(&mut lobby, BOB);
    lobby.world.run_for(20 * SECOND);
    assert!(lobby.world.is_logged("no space for both matches"));
    assert!(!lobby.world.has_node(lobby.players[BOB]));

    lobby.world.set_free_bytes(lobby.folders[BOB], None);
    lobby.kill(&[ADA]);
    lobby.restart(BOB);
    lobby.recover(&[BOB], 45);
}

#[test]
fn two_survivors_of_a_superseded_group_continue_their_match() {
    let mut lobby = Lobby::new(11, 9);
    for n in 5..9 {
        for other in 0..5 {
            lobby.world.cut(lobby.players[n], Cut::From(lobby.players[other]), 60 * SECOND);
        }
    }
    lobby.recover(&[5, 6, 7, 8], 1);
    lobby.play(5, 1..4);
    lobby.wait_for_phase(5, LobbyPhase::Superseded);
    lobby.kill(&[7, 8]);
    for n in [5, 6] {
        lobby.wait_for_screen(n, |screen| screen.own_founder.is_some());
    }
    for n in [5, 6] {
        lobby
            .world
            .spawn(lobby.players[n], async |it| drop(it.continue_match(MatchId::CURRENT).await));
    }
    lobby.world.run_for(40 * SECOND);
    let group = |n: usize| lobby.world.status(lobby.players[n]).group;
    assert_eq!((group(5), lobby.moves(6)), (group(6), 4));
}

#[test]
fn a_player_undoes_its_press_after_the_others_have_closed_their_windows() {
    let mut lobby = next_day(12);
    begin_switch(&mut lobby, BOB);
    lobby.expect_group(&[ADA, BOB], 5);
    lobby.world.stop(lobby.players[BOB]);
    lobby.world.stop(lobby.players[ADA]);
    lobby.restart(BOB);
    let kept = lobby.screen(BOB).kept_matches;
    assert_eq!(lobby.continue_match(BOB, kept[0].id), Ok(()));
    lobby.expect_group(&[BOB], 45);
    lobby.restart(ADA);
    lobby.wait_for_phase(ADA, LobbyPhase::Superseded);
}
