//! What a press costs, and the matches that a folder keeps after it.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use hamok::operating::ProblemKind;
use hamok::{Lock, Map};
use hamok_server::address::NO_ADDRESS;
use hamok_server::{Handle, LobbyChanges, LobbyPhase, LobbyStatus, MatchId, RecoverError};
use hamok_sim::internal::deployments::Cut;

use super::players::{Lobby, guest, host};
use super::{MS, SECOND};

const ADA: usize = 0;
const BOB: usize = 1;
const CYD: usize = 2;

const TURN: Lock<u8> = Lock::new("turn");
const ONLINE: Map<u8, ()> = Map::new("online").owned();

impl Lobby {
    pub(super) fn screen(&self, n: usize) -> LobbyStatus {
        self.world.node(self.players[n]).lobby_status().expect("it is a player")
    }

    pub(super) fn moves(&self, n: usize) -> u64 {
        self.world.keys(self.players[n])
    }

    pub(super) fn play(&mut self, n: usize, keys: Range<u64>) {
        for key in keys {
            self.world.write(self.players[n], key);
        }
        self.world.run_for(SECOND);
    }

    pub(super) fn wait_for_screen(&mut self, n: usize, holds: impl Fn(&LobbyStatus) -> bool) {
        let pid = self.players[n];
        self.world.wait_until("the screen changes", |world| {
            world.node(pid).lobby_status().is_some_and(|screen| holds(&screen))
        });
    }

    pub(super) fn wait_for_phase(&mut self, n: usize, phase: LobbyPhase) {
        self.wait_for_screen(n, |screen| screen.phase == phase);
    }

    pub(super) fn continue_match(&mut self, n: usize, id: MatchId) -> Result<(), RecoverError> {
        self.world.call(self.players[n], async move |node| node.continue_match(id).await.map(drop))
    }

    /// Returns the changes of each kept match that the current one lacks.
    pub(super) fn kept(&self, n: usize) -> Vec<Option<u64>> {
        self.screen(n).kept_matches.iter().map(|kept| kept.changes.own).collect()
    }
}

pub(super) fn numbers(cost: Option<LobbyChanges>) -> Option<[Option<u64>; 2]> {
    cost.map(|cost| [cost.own, cost.other])
}

/// Ada has left at move 5, and the others at move 45. Ada has recovered on the next day, and Bob is told to join her.
pub(super) fn next_day(seed: u64) -> Lobby {
    let mut lobby = Lobby::new(seed, 3);
    lobby.play(ADA, 1..5);
    lobby.world.stop(lobby.players[ADA]);
    lobby.play(BOB, 5..45);
    lobby.world.stop(lobby.players[BOB]);
    lobby.world.stop(lobby.players[CYD]);

    lobby.restart(ADA);
    lobby.wait_for_phase(ADA, LobbyPhase::Stranded { can_recover: true });
    assert_eq!(numbers(lobby.screen(ADA).recovery_cost), Some([Some(0), None]));
    lobby.recover(&[ADA], 5);

    lobby.restart(BOB);
    lobby.wait_for_screen(BOB, |screen| screen.switch_cost.is_some());
    lobby
}

pub(super) fn begin_switch(lobby: &mut Lobby, n: usize) {
    let switch = async |node: Handle| drop(node.switch_group().await.expect("it can"));
    lobby.world.spawn(lobby.players[n], switch);
}

#[test]
fn the_player_with_the_later_save_sees_that_and_is_not_sent_to_the_earlier_one() {
    let mut lobby = next_day(1);
    lobby.play(ADA, 100..103);
    lobby.world.run_for(10 * SECOND);
    assert_eq!(numbers(lobby.screen(BOB).switch_cost), Some([Some(40), Some(3)]));
    assert_eq!(lobby.screen(BOB).phase, LobbyPhase::Stranded { can_recover: true });

    lobby.begin_recovery(BOB);
    lobby.wait_for_phase(ADA, LobbyPhase::Superseded);
    assert_eq!(numbers(lobby.screen(ADA).recovery_cost), Some([Some(3), Some(40)]));

    lobby.begin_recovery(ADA);
    lobby.expect_group(&[ADA, BOB], 45);
    assert_eq!(lobby.kept(ADA), [Some(3)]);
}

#[test]
fn a_player_that_has_joined_the_earlier_save_leads_all_back_to_the_later_one() {
    let mut lobby = next_day(2);
    begin_switch(&mut lobby, BOB);
    lobby.expect_group(&[ADA, BOB], 5);
    lobby.world.cut_power(lobby.players[BOB], MS);
    lobby.restart(BOB);
    lobby.expect_group(&[ADA, BOB], 5);
    assert_eq!(lobby.kept(BOB), [Some(40)]);

    let id = lobby.screen(BOB).kept_matches[0].id;
    assert_eq!(lobby.continue_match(BOB, id), Ok(()));
    lobby.restart(CYD);
    for n in [ADA, CYD] {
        lobby.wait_for_phase(n, LobbyPhase::Superseded);
        assert_eq!(lobby.screen(n).recovery_cost.and_then(|cost| cost.own), Some(0));
        lobby.begin_recovery(n);
    }
    lobby.expect_group(&[ADA, BOB, CYD], 45);

    assert_eq!(lobby.kept(BOB), [Some(0)], "the earlier save has taken its place");
    assert_eq!(lobby.continue_match(BOB, id), Err(RecoverError::NoSuchMatch));
}

#[test]
fn a_crash_at_any_moment_of_a_press_leaves_both_matches() {
    let press = || {
        let mut lobby = next_day(3);
        begin_switch(&mut lobby, BOB);
        lobby
    };
    let mut lobby = press();
    while lobby.kept(BOB).is_empty() {
        lobby.world.run_for(MS);
    }
    let copied_at = lobby.world.now();

    let mut found = BTreeSet::new();
    for moment in 0..60 {
        let mut lobby = press();
        let crash_at = copied_at - 40 * MS + moment * MS;
        lobby.world.run_for(crash_at - lobby.world.now());
        if moment % 2 == 0 {
            lobby.world.cut_power(lobby.players[BOB], MS);
        } else {
            lobby.kill(&[BOB]);
        }
        let group_of_ada = lobby.world.status(lobby.players[ADA]).group;
        lobby.kill(&[ADA]);

        lobby.restart(BOB);
        lobby.wait_for_screen(BOB, |screen| matches!(screen.phase, LobbyPhase::Stranded { .. }));
        let has_joined = lobby.world.status(lobby.players[BOB]).group == group_of_ada;
        found.insert((has_joined, lobby.kept(BOB).len()));

        if has_joined {
            let id = lobby.screen(BOB).kept_matches[0].id;
            assert_eq!(lobby.continue_match(BOB, id), Ok(()), "{moment}");
            lobby.expect_group(&[BOB], 45);
        } else {
            lobby.recover(&[BOB], 45);
        }
    }
    assert_eq!(Vec::from_iter(found), [(false, 0), (false, 1), (true, 1)]);
}

#[test]
fn a_press_fails_while_the_disk_has_no_space_for_both_matches() {
    let mut failures = 0;
    for free_bytes in (400..).step_by(400) {
        let mut lobby = next_day(4);
        lobby.world.run_for(SECOND);
        let former = lobby.world.status(lobby.players[BOB]);
        lobby.world.set_free_bytes(lobby.folders[BOB], Some(free_bytes));
        begin_switch(&mut lobby, BOB);
        lobby.wait_for_screen(BOB, |it| {
            it.recovery_failure.is_some() || !it.kept_matches.is_empty()
        });
        lobby.world.set_free_bytes(lobby.folders[BOB], None);
        if lobby.screen(BOB).recovery_failure.is_none() {
            break;
        }

        failures += 1;
        assert_eq!(lobby.screen(BOB).recovery_failure, Some(RecoverError::NoSpace));
        let status = lobby.world.status(lobby.players[BOB]);
        assert_eq!((status.group, status.last), (former.group, former.last));

        lobby.wait_for_screen(BOB, |screen| screen.switch_cost.is_some());
        begin_switch(&mut lobby, BOB);
        lobby.expect_group(&[ADA, BOB], 5);
        assert_eq!((lobby.kept(BOB), lobby.screen(BOB).recovery_failure), (vec![Some(40)], None));
    }
    assert!(failures >= 4, "some disks have space for one of the matches: {failures}");
}

#[test]
fn only_its_own_player_removes_a_kept_match() {
    let mut lobby = next_day(5);
    begin_switch(&mut lobby, BOB);
    lobby.expect_group(&[ADA, BOB], 5);
    assert_eq!(lobby.world.call(lobby.players[ADA], async |node| node.end().await), Ok(()));
    let bob = lobby.players[BOB];
    lobby.world.wait_until("Bob has stopped", |world| !world.has_node(bob));

    // The folder serves another lobby meanwhile.
    let spec = host(&lobby.addresses[BOB]).folder(lobby.folders[BOB]);
    lobby.players[BOB] = lobby.world.start_ready(spec);
    let kept = lobby.screen(BOB).kept_matches[0];
    assert!(!kept.is_of_this_lobby);
    assert_eq!(lobby.continue_match(BOB, kept.id), Err(RecoverError::OtherLobby));
    assert_eq!(lobby.world.call(lobby.players[BOB], async |node| node.leave().await), Ok(()));

    lobby.restart(BOB);
    assert_eq!(lobby.continue_match(BOB, kept.id), Ok(()));
    lobby.expect_group(&[BOB], 45);
    assert_eq!(lobby.kept(BOB), []);
}

#[test]
fn a_discarded_match_does_not_return_after_a_power_cut() {
    let mut lobby = next_day(6);
    begin_switch(&mut lobby, BOB);
    lobby.expect_group(&[ADA, BOB], 5);

    let id = lobby.screen(BOB).kept_matches[0].id;
    for _ in 0..2 {
        let discard = async move |node: Handle| node.discard_match(id).await;
        assert_eq!(lobby.world.call(lobby.players[BOB], discard), Ok(()));
        assert_eq!(lobby.kept(BOB), []);
    }

    lobby.world.cut_power(lobby.players[BOB], MS);
    lobby.restart(BOB);
    lobby.expect_group(&[ADA, BOB], 5);
    assert_eq!(lobby.kept(BOB), []);
}

/// Both players recover apart, and Bob makes these moves. Then he joins Ada.
pub(super) fn give_up_moves(lobby: &mut Lobby, keys: Range<u64>) {
    lobby.world.cut(lobby.players[BOB], Cut::Host, 40 * SECOND);
    lobby.recover(&[ADA], 1);
    lobby.recover(&[BOB], 1);
    lobby.play(BOB, keys);

    lobby.wait_for_screen(BOB, |screen| screen.switch_cost.is_some());
    begin_switch(lobby, BOB);
    lobby.expect_group(&[ADA, BOB], 1);
}

#[test]
fn a_folder_keeps_three_matches_and_one_without_changes_evicts_none() {
    let mut lobby = Lobby::new(7, 2);
    for keys in [10..11, 20..20, 30..33, 40..44] {
        give_up_moves(&mut lobby, keys);
    }
    assert_eq!(lobby.kept(BOB), [Some(4), Some(3), Some(1)], "the copy without changes went first");

    give_up_moves(&mut lobby, 50..50);
    assert_eq!(lobby.kept(BOB), [Some(4), Some(3), Some(1)]);

    let is_evicted = lobby.screen(BOB).kept_matches.into_iter().map(|kept| kept.is_evicted_next);
    assert_eq!(Vec::from_iter(is_evicted), [false, false, true]);
    give_up_moves(&mut lobby, 60..66);
    assert_eq!(lobby.kept(BOB), [Some(6), Some(4), Some(3)]);
}

#[test]
fn a_player_whose_new_group_has_crashed_returns_to_its_match_and_keeps_the_others() {
    let mut lobby = Lobby::new(12, 2);
    give_up_moves(&mut lobby, 10..12);
    let id = lobby.screen(BOB).kept_matches[0].id;
    lobby.world.cut(lobby.players[BOB], Cut::Host, 40 * SECOND);
    lobby.recover(&[ADA], 1);
    lobby.recover(&[BOB], 1);
    lobby.play(BOB, 20..23);

    lobby.wait_for_screen(BOB, |screen| screen.switch_cost.is_some());
    let switch = async |node: Handle| node.switch_group().await.map(drop);
    assert_eq!(lobby.world.call(lobby.players[BOB], switch), Ok(()));
    lobby.world.cut_power(lobby.players[ADA], 100 * SECOND);
    assert_eq!(lobby.continue_match(BOB, id), Err(RecoverError::StillJoining));

    lobby.wait_for_screen(BOB, |screen| screen.recovery_failure == Some(RecoverError::NotAdmitted));
    lobby.expect_group(&[BOB], 4);
    assert_eq!(lobby.kept(BOB), [Some(2)]);
}

#[test]
fn locks_owned_entries_and_the_entries_of_hamok_are_no_progress() {
    let mut lobby = Lobby::new(8, 2);
    lobby.world.cut(lobby.players[BOB], Cut::Host, 60 * SECOND);
    lobby.recover(&[ADA], 1);
    lobby.recover(&[BOB], 1);
    lobby.play(ADA, 1..3);
    lobby.world.call(lobby.players[BOB], async |node| {
        node.retry(ONLINE.set(1, ())).await.expect("it is a member");
        drop(node.lock(&TURN, 1).await.expect("it is free"));
        node.set_closed(true).await.expect("it is a member");
    });

    lobby.wait_for_screen(BOB, |screen| screen.switch_cost.is_some());
    assert_eq!(numbers(lobby.screen(BOB).switch_cost), Some([Some(0), Some(2)]));
}

#[test]
fn a_player_whose_sockets_fail_at_once_does_not_outrank_the_other_four() {
    for moment in 0..12 {
        let mut lobby = Lobby::new(9, 5);
        lobby.world.run_for(Duration::from_millis(moment * 500));
        lobby.world.switch_off_network(lobby.players[CYD], 40 * SECOND);
        lobby.play(ADA, 1..11);
        lobby.recover(&[CYD], 1);

        lobby.wait_for_phase(CYD, LobbyPhase::Superseded);
        assert_eq!(numbers(lobby.screen(CYD).recovery_cost), Some([Some(0), Some(10)]));
        lobby.wait_for_screen(ADA, |screen| screen.split.is_some());
        assert_eq!(lobby.screen(ADA).phase, LobbyPhase::Playing, "{moment}");
    }
}

#[test]
fn a_superseded_group_that_has_lost_its_majority_continues_its_own_match() {
    let mut lobby = Lobby::new(10, 5);
    for n in [3, 4] {
        for other in 0..3 {
            lobby.world.cut(lobby.players[n], Cut::From(lobby.players[other]), 40 * SECOND);
        }
    }
    lobby.recover(&[3, 4], 1);
    lobby.play(3, 1..4);
    lobby.wait_for_phase(3, LobbyPhase::Superseded);
    assert_eq!(lobby.continue_match(3, MatchId::CURRENT), Err(RecoverError::HasMajority));

    lobby.kill(&[4]);
    lobby.wait_for_screen(3, |screen| screen.own_founder.is_some());
    assert_eq!(lobby.screen(3).phase, LobbyPhase::Superseded);
    assert_eq!(lobby.continue_match(3, MatchId::CURRENT), Ok(()));

    lobby.play(3, 4..5);
    assert_eq!((lobby.moves(3), lobby.moves(ADA)), (5, 1));
}

#[test]
fn a_guest_that_follows_a_recovery_keeps_its_match_if_it_has_a_folder() {
    for has_folder in [true, false] {
        let mut lobby = Lobby::new(11, 2);
        let invitation = lobby.invitation_of(BOB);
        let mut spec = guest(NO_ADDRESS, &invitation)
            .listen(&lobby.world.address())
            .with(|settings| settings.follows_recovery = true);
        let folder = has_folder.then(|| lobby.world.folder());
        if let Some(folder) = folder {
            spec = spec.folder(folder);
        }
        lobby.players.push(lobby.world.start_ready(spec));
        lobby.world.run_for(5 * SECOND);

        lobby.kill(&[ADA]);
        lobby.world.report(lobby.players[BOB], ProblemKind::MajorityLost);
        lobby.begin_recovery(BOB);
        let (cyd, former) = (lobby.players[CYD], lobby.world.status(lobby.players[CYD]).group);
        lobby.world.wait_until("it follows", |world| world.status(cyd).group != former);
        if let Some(folder) = folder {
            lobby.world.set_disk_hung(folder, true);
            lobby.world.run_for(2 * SECOND);
            assert_eq!(lobby.screen(CYD).phase, LobbyPhase::Joining, "it has no copy yet");
            lobby.world.set_disk_hung(folder, false);
        }
        lobby.wait_for_phase(CYD, LobbyPhase::Playing);

        assert_eq!(lobby.screen(CYD).keeps_matches, has_folder);
        assert_eq!(lobby.kept(CYD).len(), usize::from(has_folder));
    }
}
