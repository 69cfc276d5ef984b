//! When a call switches the format version of a lobby.

use super::*;

#[test]
fn the_call_of_any_player_switches_to_its_version_and_runs_once() {
    for player in 0..3 {
        let mut party = Party::new(&["open", "open", GUEST]);
        party.run_for(5);
        assert_eq!(version(&party, player), 4);

        assert_eq!(party.call(player, ask), Ok(()));
        party.run_for(5);
        assert_eq!([0, 1, 2].map(|player| version(&party, player)), [5; 3]);
        assert_eq!(party.node(0).read(|node| node.jobs(MOVES.jobs()).iter().count()), 1);

        let old = party.start(GUEST, accept_only_version_4);
        assert_eq!(party.refusal(old).kind(), ProblemKind::WrongVersion);
    }
}

#[test]
fn a_request_switches_to_version_7_if_all_players_support_it_and_otherwise_to_6() {
    let request =
        async |node: Handle| node.retry(MOVES.request(1, Ticks::new(100))).await.map(drop);

    for (supported, expected) in [([7, 7, 7], 7), ([6, 7, 7], 6), ([7, 6, 7], 6), ([7, 7, 6], 6)] {
        for caller in [0, 1] {
            let mut party = Party::default();
            for (home, newest) in ["open", GUEST, GUEST].into_iter().zip(supported) {
                party.start(home, |settings| {
                    settings.configure(move |config| config.newest_version = newest);
                });
            }
            party.run_for(5);

            assert_eq!(party.call(caller, request), Ok(()));
            party.run_for(3);
            assert_eq!(version(&party, 2), expected, "{supported:?}, {caller}");
        }
    }
}

#[test]
fn a_call_fails_while_a_player_lacks_its_version_and_causes_no_later_switch() {
    let mut party = Party::new(&["open", GUEST]);
    let old = party.start(GUEST, accept_only_version_4);
    assert_eq!(party.ready(old), Ok(()));
    party.run_for(5);

    let begun = party.now();
    assert_eq!(party.call_all(&[0, 1, 1, 1, old], ask), [const { Err(TOO_OLD) }; 5]);
    assert!(party.now() - begun < Duration::from_millis(2_200));

    party.run_for(1);
    assert_eq!(party.call(old, leave), Ok(()));
    party.run_for(5);
    assert_eq!(version(&party, 0), 4);
    assert_eq!(party.call(1, ask), Ok(()));
}

#[test]
fn a_player_that_lacks_the_version_and_joins_during_a_call_either_plays_or_is_refused() {
    let mut versions = BTreeSet::new();
    for steps in 0..30 {
        let mut party = Party::new(&["open", GUEST]);
        let old = party.add(GUEST, accept_only_version_4);
        let asks_at = party.now() + Duration::from_millis(25 * steps);
        party.wait(|party| party.now() >= asks_at);

        let result = party.call(1, ask);
        party.run_for(3);
        if result.is_ok() {
            assert_eq!(party.refusal(old).kind(), ProblemKind::WrongVersion);
        } else {
            assert_eq!((result, party.call(old, appear)), (Err(TOO_OLD), Ok(())));
        }

        versions.insert(version(&party, 0));
        if versions.len() == 2 {
            return;
        }
    }
    panic!("the lobby always ends with {versions:?}");
}

#[test]
fn a_missing_player_prevents_the_switch_until_it_is_absent_and_the_leader_has_met_it() {
    let removes_silent_players = |settings: &mut Settings| {
        settings.configure(|config| config.remove_after = Some(Ticks::new(120)));
    };

    for is_leader_new in [false, true] {
        let mut party = Party::default();
        party.start("open", removes_silent_players);
        party.start(GUEST, |_| {});
        assert_eq!(party.ready(1), Ok(()));
        party.crash(1);
        party.run_for(2);
        assert_eq!(party.call(0, ask), Err(TOO_OLD));
        party.wait(|party| party.node(0).status().configuration.absent().count() == 1);

        if is_leader_new {
            let successor = party.start("open", |_| {});
            party.wait(|party| party.votes(successor));
            assert_eq!(party.call(0, hand_over), Ok(()));
            assert_eq!(party.call(0, ask), Err(TOO_OLD));

            let remove = change_members([MemberChange::Remove(party.id(1))]);
            let node = party.node(0);
            let mut removal = Pending::new(async move { node.call(remove).await });
            party.wait(|_| removal.try_take() == Some(Ok(())));
        }
        assert_eq!(party.call(0, ask), Ok(()));
    }
}

#[test]
fn a_lobby_keeps_its_version_under_another_leader_if_its_host_says_so() {
    let mut party = Party::default();
    party.start("open", |settings| settings.keeps_format_version = true);
    let successor = party.start("open", |settings| settings.clients = Some(Default::default()));
    let guest = party.start(GUEST, |_| {});
    party.run_for(5);
    assert_eq!(party.call(0, ask), Err(TOO_OLD));
    assert_eq!(party.call(0, leave), Ok(()));
    party.run_for(5);

    let begun = party.now();
    assert_eq!(party.call_all(&[successor, guest], ask), [const { Err(TOO_OLD) }; 2]);
    assert!(party.now() - begun < Duration::from_millis(100));
    assert_eq!(version(&party, successor), 4);
}

#[test]
fn a_guest_keeps_the_version_under_a_leader_that_ignores_the_rule() {
    let mut party = Party::default();
    party.start("open", |settings| settings.keeps_format_version = true);

    // With a key, it switches regardless of the rule, as release 0.1.3 does for clients.
    let leader = party.start("open", |settings| settings.lobby_key = Some(LobbyKey([7; 32])));
    let guest = party.start(GUEST, |_| {});
    party.run_for(5);
    assert_eq!(party.call(0, leave), Ok(()));
    party.run_for(5);
    assert_eq!(version(&party, leader), 4);

    assert_eq!(party.call(guest, leave), Ok(()));
    party.wait(|party| version(party, leader) == 5);
}
