//! Lobbies with several groups.

use super::*;
use LobbyPhase::{Playing, Stranded, Superseded};

pub(super) const SCORE: Map<(), i64> = Map::new("score");

/// Returns a lobby with the score 10, whose players have `follows_recovery`.
pub(super) fn party(homes: &[&'static str], avoids_two_voters: bool) -> Party {
    let mut party = Party::default();
    for home in homes {
        let player = party.start(home, |settings| {
            settings.follows_recovery = true;
            settings.avoids_two_voters = avoids_two_voters;
        });
        assert_eq!(party.ready(player), Ok(()));
    }
    play(&mut party, 0, 10);
    party.run_for(6);
    party
}

fn play(party: &mut Party, player: usize, points: i64) {
    party.call(player, move |node| async move { node.retry(SCORE.add((), points)).await }).unwrap();
}

fn screen(party: &Party, player: usize) -> (LobbyPhase, i64) {
    let score = party.node(player).read(|view| view.map(&SCORE).get(())).unwrap();
    (phase(party, player), score.unwrap_or(0))
}

fn sizes(party: &Party, player: usize) -> Option<(usize, usize)> {
    lobby(party, player).split.map(|split| (split.players, split.other_players))
}

pub(super) fn recover_when_offered(party: &mut Party, player: usize) {
    party.wait(|party| phase(party, player) == Stranded { can_recover: true });
    assert_eq!(party.call(player, recover), Ok(()));
}

async fn switch_group(node: Handle) -> Result<(), RecoverError> {
    node.switch_group().await.map(drop)
}

/// The host has slept, and the others have recovered and reached 110.
pub(super) fn after_sleep_of_host(homes: &[&'static str]) -> Party {
    let mut party = party(homes, true);
    party.without(0, |party| {
        recover_when_offered(party, 1);
        play(party, 1, 100);
        party.wait(|party| (1..homes.len()).all(|player| screen(party, player) == (Playing, 110)));
    });
    party.wait(|party| phase(party, 0) == Superseded && sizes(party, 1).is_some());
    party
}

/// The third voter has recovered alone, while the others have reached 110.
fn after_lone_recovery(homes: &[&'static str]) -> Party {
    let mut party = party(homes, false);
    party.set_offline(&[2]);
    recover_when_offered(&mut party, 2);
    play(&mut party, 0, 100);
    party.set_offline(&[]);
    party.run_for(15);
    party
}

#[test]
fn guests_keep_the_match_while_they_reach_only_the_former_host() {
    let mut party = after_sleep_of_host(&["open", "open", GUEST, GUEST]);
    party.set_offline(&[1]);
    party.run_for(15);
    assert!(matches!(screen(&party, 2), (Stranded { .. }, 110)));
    assert_eq!(sizes(&party, 2), Some((2, 1)));

    party.set_offline(&[]);
    party.run_for(15);
    assert_eq!(
        [0, 1, 3].map(|n| screen(&party, n)),
        [(Superseded, 10), (Playing, 110), (Playing, 110)]
    );
}

#[test]
fn a_guest_with_later_changes_does_not_follow_a_lone_recovery() {
    let mut party = after_lone_recovery(&["open", "open", "open", GUEST]);
    party.set_offline(&[0]);
    party.run_for(15);
    assert!(matches!(screen(&party, 3), (Stranded { .. }, 110)));
    assert!(sizes(&party, 3).is_some());
}

/// A founder that the others can dial comes before one with more data, so a person has accepted this loss.
#[test]
fn a_guest_follows_the_recovery_of_a_founder_that_knew_of_its_longer_log() {
    let mut party = party(&["open", "open", GUEST], true);
    party.set_offline(&[1]);
    play(&mut party, 0, 100);
    party.wait(|party| screen(party, 2) == (Playing, 110));

    party.set_offline(&[0]);
    party.run_for(15);
    assert_eq!(lobby(&party, 2).founder, Some(party.id(1)));

    recover_when_offered(&mut party, 1);
    party.wait(|party| screen(party, 2) == (Playing, 10));
}

#[test]
fn a_guest_follows_the_recovery_of_a_founder_that_has_missed_an_election() {
    let mut party = party(&["open", "open", "open", GUEST], false);
    party.set_offline(&[2]);
    let next = Some(party.id(1));
    party.call(0, move |node| async move { node.call(transfer_leadership(next)).await }).unwrap();
    play(&mut party, 1, 100);
    party.wait(|party| screen(party, 3) == (Playing, 110));

    party.set_offline(&[0, 1]);
    party.run_for(15);
    recover_when_offered(&mut party, 2);
    party.wait(|party| screen(party, 3) == (Playing, 10));
}

#[test]
fn a_guest_does_not_follow_a_founder_that_had_missed_its_changes_and_could_not_reach_it() {
    let mut party = party(&["open", "open", GUEST], true);
    party.set_offline(&[1]);
    play(&mut party, 0, 100);
    recover_when_offered(&mut party, 1);

    party.set_offline(&[0]);
    party.run_for(30);
    assert!(matches!(screen(&party, 2), (Stranded { .. } | Superseded, 110)));
    assert!(sizes(&party, 2).is_some());
}

#[test]
fn a_former_host_stays_superseded_and_sends_a_newcomer_on() {
    let mut party = after_sleep_of_host(&["open", "open"]);
    for _ in 0..100 {
        party.run_for(1);
        assert_eq!(phase(&party, 0), Superseded);
    }
    assert_eq!(party.node(0).invitation().unwrap().addresses(), ["open.0"]);

    let newcomer = party.start(GUEST, |_| {});
    party.wait(|party| screen(party, newcomer) == (Playing, 110));
    assert_eq!(party.call(0, recover), Ok(()));
    party.wait(|party| [0, newcomer].iter().all(|n| screen(party, *n) == (Playing, 110)));
    party.wait(|party| sizes(party, 1).is_none());
    assert_eq!(party.call(1, switch_group), Err(RecoverError::NoOtherGroup));
}

#[test]
fn a_lone_recovery_is_superseded_and_a_person_on_either_side_can_move() {
    let mut party = after_lone_recovery(&["open", "open", "open", GUEST]);
    assert_eq!([0, 2].map(|n| screen(&party, n)), [(Playing, 110), (Superseded, 10)]);
    assert_eq!([0, 2, 3].map(|n| sizes(&party, n)), [Some((3, 1)), Some((1, 3)), Some((3, 1))]);
    assert_eq!(party.call(3, recover), Err(RecoverError::HasMajority));

    assert_eq!(party.call(3, switch_group), Ok(()));
    play(&mut party, 3, 1);
    party.wait(|party| screen(party, 3) == (Superseded, 11));

    assert_eq!(party.call_all(&[2, 3], recover), [Ok(()); 2]);
    party.wait(|party| (0..4).all(|n| screen(party, n) == (Playing, 110)));
}

#[test]
fn of_three_groups_all_but_one_are_superseded() {
    let mut party = party(&["open"; 3], false);
    party.set_offline(&[0, 1, 2]);
    for player in 0..3 {
        recover_when_offered(&mut party, player);
        play(&mut party, player, player as i64);
    }
    party.set_offline(&[]);
    party.run_for(15);

    let (losers, winners): (Vec<usize>, Vec<usize>) =
        (0..3).partition(|n| phase(&party, *n) == Superseded);
    assert_eq!(party.call_all(&losers, recover), [Ok(()); 2]);
    party.wait(|party| (0..3).all(|n| screen(party, n) == (Playing, 10 + winners[0] as i64)));
}

#[test]
fn two_players_that_join_each_other_at_once_do_not_lose_both_copies() {
    let mut party = after_sleep_of_host(&["open", "open"]);
    party.latency = Duration::from_millis(100);
    assert_eq!(party.call_all(&[0, 1], switch_group), [Ok(()); 2]);
    assert_eq!([0, 1].map(|n| screen(&party, n)), [(LobbyPhase::Joining, 0); 2]);

    // The first one returns to its data, and the other one may then get what it has asked for.
    party.run_for(25);
    let screens = [0, 1].map(|n| screen(&party, n));
    let outcomes = [[(Playing, 10); 2], [(Playing, 110); 2], [(Superseded, 10), (Playing, 110)]];
    assert!(outcomes.contains(&screens), "{screens:?}");
}

#[test]
fn a_player_returns_to_its_data_if_the_other_group_crashes_before_it_has_joined() {
    let mut party = after_sleep_of_host(&["open", "open"]);
    assert_eq!(party.call(0, recover), Ok(()));
    let joining = party.node(0);
    party.crash(1);

    party.wait(|_| joining.is_replaced());
    assert_eq!(phase(&party, 0), LobbyPhase::Replaced, "the next node has not started");
    assert_eq!(party.call(0, recover), Ok(()));
    party.wait(|party| screen(party, 0) == (Playing, 10));
}

#[test]
fn the_status_names_the_survivor_whose_press_is_awaited() {
    let mut party = party(&["open", "open", GUEST, GUEST], false);
    party.crash(0);
    party.run_for(12);
    assert_eq!([1, 2, 3].map(|n| lobby(&party, n).founder), [Some(party.id(1)); 3]);

    assert_eq!(party.call(1, recover), Ok(()));
    party.wait(|party| (1..4).all(|n| screen(party, n) == (Playing, 10)));
    assert_eq!(lobby(&party, 2).founder, None);
}

/// The third voter has recovered alone at 10, and is still offline. The others have reached 110, and lost their host.
fn after_unseen_recovery() -> Party {
    let mut party = party(&["open", "open", "open", GUEST, GUEST], false);
    party.set_offline(&[2]);
    recover_when_offered(&mut party, 2);
    play(&mut party, 0, 100);
    party.run_for(1);
    party.crash(0);
    party.run_for(15);
    assert_eq!([1, 3].map(|n| screen(&party, n)), [(Stranded { can_recover: true }, 110); 2]);
    party
}

#[test]
fn survivors_can_recover_their_match_beside_a_lone_recovery_of_lower_rank() {
    let mut party = after_unseen_recovery();
    party.set_offline(&[]);
    party.run_for(15);
    let before = [1, 2, 3, 4].map(|n| screen(&party, n));

    assert_eq!(party.call(1, recover), Ok(()));
    party.run_for(15);
    assert_eq!(screen(&party, 1), (Playing, 110), "before the press: {before:?}");
}

#[test]
fn a_press_that_waits_for_the_founder_does_not_join_an_older_match() {
    let mut party = after_unseen_recovery();
    assert_eq!(lobby(&party, 3).founder, Some(party.id(1)));
    let mut press = Pending::new(recover(party.node(3)));
    assert_eq!(press.try_take(), None);
    party.run_for(3);

    party.set_offline(&[]);
    party.run_for(20);
    assert_eq!(screen(&party, 3).1, 110);
}

#[test]
fn a_survivor_does_not_wait_for_the_press_of_an_outranked_group() {
    let mut party = after_lone_recovery(&["open", "open", "open", GUEST]);
    assert_eq!(party.call(3, switch_group), Ok(()));
    party.wait(|party| screen(party, 3) == (Superseded, 10));
    party.crash(0);
    party.crash(2);
    party.run_for(20);
    let before = (lobby(&party, 1), party.id(3));

    let mut press = Pending::new(recover(party.node(1)));
    assert_eq!(press.try_take(), None);
    party.run_for(30);
    let result = press.try_take();
    assert_eq!(party.call(3, recover), Ok(()));
    party.run_for(20);
    assert_eq!((result, screen(&party, 1).1), (Some(Ok(())), 110), "{before:?}");
}

/// The friend has recovered, and has closed or filled its group. The host has reached 110 with player 2.
fn with_player_without_seat(is_full: bool) -> Party {
    let mut party = party(&["open", "open"], true);
    party.set_offline(&[1]);
    recover_when_offered(&mut party, 1);
    play(&mut party, 1, 0);
    if is_full {
        party.call(1, async |node| node.set_max_players(Some(2)).await).unwrap();
    } else {
        party.call(1, close);
    }
    let newcomer = party.start(GUEST, |_| {});
    assert_eq!(party.ready(newcomer), Ok(()));
    play(&mut party, newcomer, 100);
    party.set_offline(&[]);
    party.wait(|party| screen(party, newcomer) == (Superseded, 110));
    party
}

#[test]
fn a_player_returns_to_its_data_if_the_other_group_is_closed_or_full() {
    let ends = [false, true].map(|is_full| {
        let mut party = with_player_without_seat(is_full);
        assert_eq!(party.call(2, recover), Ok(()));
        party.run_for(39);
        screen(&party, 2)
    });
    assert_eq!(ends, [(Superseded, 110); 2]);
}

#[test]
fn a_player_that_quits_before_the_new_data_has_arrived_keeps_its_saved_match() {
    let mut party = with_player_without_seat(false);
    assert_eq!(party.call(2, recover), Ok(()));
    party.wait(|party| matches!(phase(party, 2), LobbyPhase::Refused(_)));
    // `Left` means that the server sets the log aside.
    assert_eq!(party.call(2, quit), Quit::Stopped);
}

#[test]
fn a_player_joins_the_chosen_group_although_that_still_lists_the_leader_of_its_own() {
    let mut party = after_lone_recovery(&["open"; 5]);
    assert_eq!(party.call(3, switch_group), Ok(()));
    party.wait(|party| party.votes(3));
    party.run_for(10);

    assert_eq!(party.call(3, recover), Ok(()));
    party.run_for(15);
    assert_eq!(screen(&party, 3), (Playing, 110));
}
