//! Players that return or are removed, silent addresses, busy machines and large lobbies.

use std::sync::mpsc;
use std::thread;

use super::*;
use crate::machine::lifecycle::Phase;

#[test]
fn a_guest_that_has_not_followed_a_recovery_is_no_second_group() {
    let mut party = Party::new(&["open", "open", GUEST]);
    let [host, friend, guest] = [0, 1, 2];
    party.crash(friend);
    party.wait(|party| matches!(phase(party, host), LobbyPhase::Stranded { .. }));

    // The guest connects to the friend while that has no group.
    party.restart(friend, |_| {});
    party.run_for(2);
    assert_eq!(party.call(host, recover), Ok(()));
    party.wait(|party| phase(party, friend) == LobbyPhase::Playing);

    party.run_for(15);
    assert_eq!(phase(&party, guest), LobbyPhase::Superseded);
    assert_eq!([host, friend].map(|player| party.node(player).status().problem), [None, None]);
}

#[test]
fn the_host_is_not_told_to_wait_for_a_friend_that_is_back_without_its_data() {
    let at_home = |settings: &mut Settings| settings.address = "192.168.1.1:7".into();
    for has_ticket in [true, false] {
        let mut party = Party::new(&["open"]);
        let friend = party.start("open", at_home);
        party.wait(|party| party.votes(friend));
        let former_id = party.id(friend);

        party.restart(friend, |settings| {
            at_home(settings);
            settings.ticket.take_if(|_| !has_ticket);
        });
        assert_eq!(party.id(friend) == former_id, has_ticket);

        for (seconds, kind) in [(5, ProblemKind::Waiting), (5, ProblemKind::MajorityLost)] {
            party.run_for(seconds);
            let problem = party.node(0).status().problem.expect("it has no majority");
            assert_eq!(problem.kind(), kind);
            assert!(problem.to_string().contains("returned without their data"), "{problem}");
        }
    }
}

#[test]
fn a_start_waits_for_no_silent_address_and_still_finds_a_rival() {
    let with_silent_address = |settings: &mut Settings| settings.seeds.push("bob.9".into());
    let mut party = Party::new(&["open"]);
    let begun = party.now();
    let guest = party.start(GUEST, with_silent_address);
    assert_eq!(party.ready(guest), Ok(()));
    assert!(party.now() - begun < Duration::from_secs(1));

    let ticket = party.node(guest).ticket();
    let copy = party.add(GUEST, |settings| {
        with_silent_address(settings);
        settings.ticket = ticket;
    });
    party.run_for(1);
    assert!(matches!(party.server(copy).machine.phase, Phase::Stopped));
    assert!(party.server(copy).runner().is_none());
}

#[test]
fn the_timeout_of_a_removed_player_counts_from_its_last_reply() {
    for silence in [0, 4] {
        let mut party = Party::new(&["open", GUEST]);
        assert_eq!(party.call(1, appear), Ok(()));
        party.run_for(7);
        if silence > 0 {
            party.crash(1);
            party.run_for(silence);
        }

        let id = party.id(1);
        let remove = |node: Handle| async move {
            node.call(change_members([MemberChange::Remove(id)])).await
        };
        assert_eq!(party.call(0, remove), Ok(()));
        party.run_for(5 - silence);
        assert!(is_online(&party, 0, 1), "after {silence} s");
        party.run_for(3);
        assert!(!is_online(&party, 0, 1), "after {silence} s");
    }
}

#[test]
fn an_only_voter_that_nobody_reaches_passes_its_vote_to_the_returned_host() {
    for home in [GUEST, "bob"] {
        let mut party = Party::new(&["open", home, GUEST]);
        party.crash(0);
        party.run_for(8);
        party.restart(0, |_| {});
        party.run_for(2);
        assert_eq!(party.call_all(&[1, 2], recover), [Ok(()); 2]);
        assert!(!party.votes(0), "a player with data founds the group");

        party.wait(|party| party.node(1).status().leader == Some(party.id(0)));
        party.run_for(1);
        assert_eq!([0, 1, 2].map(|player| party.votes(player)), [true, false, false]);
        assert_eq!(party.call_all(&[1, 2], leave), [Ok(()), Ok(())]);
        assert_eq!(party.call(0, appear), Ok(()));
    }
}

#[test]
fn a_host_that_leaves_gives_no_vote_to_a_friend_that_has_just_crashed() {
    let mut party = Party::default();
    party.start("open", |settings| settings.avoids_two_voters = true);
    let friend = party.start("open", |_| {});
    party.wait(|party| lobby(party, 0).successors == [party.id(friend)]);
    party.run_for(1);

    party.crash(friend);
    assert_eq!(party.call(0, leave), Ok(()));
}

#[test]
fn a_voter_that_the_others_need_hands_over_in_quit_now_also_on_a_slow_link() {
    for (quits, avoids_two_voters) in [(0, false), (0, true), (1, false)] {
        for (round_trip, limit) in [(100, 1_500), (400, 4_000)] {
            let mut party = Party::default();
            party.start("open", |settings| settings.avoids_two_voters = avoids_two_voters);
            let [friend, guest] = ["open", GUEST].map(|home| party.start(home, |_| {}));
            party.wait(|party| lobby(party, 0).successors == [party.id(friend)]);
            assert_eq!(party.call_all(&[0, friend, guest], appear), [Ok(()), Ok(()), Ok(())]);
            party.latency = Duration::from_millis(round_trip / 2);
            party.run_for(2);

            let begun = party.now();
            let result = party.call(quits, quit_now);
            let time = party.now() - begun;
            let case = format!("{quits}, {avoids_two_voters}, {round_trip} ms: {time:?}");
            assert_eq!(result, Quit::Left, "{case}");
            assert!(time <= Duration::from_millis(limit), "{case}");

            party.run_for(3);
            assert_eq!(party.call(guest, appear), Ok(()), "{case}");
            assert!(!is_online(&party, guest, quits), "{case}");
        }
    }
}

#[test]
fn quit_now_waits_no_longer_for_a_voter_that_has_crashed() {
    for [quits, crashes] in [[0, 1], [1, 0]] {
        let mut party = Party::new(&["open", "open"]);
        party.crash(crashes);

        let begun = party.now();
        assert_eq!(party.call(quits, quit_now), Quit::Stopped);
        assert!(party.now() - begun < Duration::from_millis(2_100));
    }
}

#[test]
fn a_removed_player_quits_at_once() {
    let mut party = Party::new(&["open", GUEST]);
    assert_eq!(party.call(1, appear), Ok(()));
    let id = party.id(1);
    let remove =
        |node: Handle| async move { node.call(change_members([MemberChange::Remove(id)])).await };
    assert_eq!(party.call(0, remove), Ok(()));
    party.wait(|party| matches!(phase(party, 1), LobbyPhase::Refused(_)));

    let begun = party.now();
    assert_eq!(party.call(1, quit_now), Quit::Left);
    assert!(party.now() - begun < Duration::from_secs(1));
}

#[test]
fn an_only_voter_that_wakes_after_a_recovery_can_join_the_others() {
    let mut party = Party::default();
    party.start("open", |settings| settings.avoids_two_voters = true);
    let friend = party.start("open", |_| {});
    party.wait(|party| lobby(party, 0).successors == [party.id(friend)]);
    assert_eq!(party.call(friend, appear), Ok(()));

    party.without(0, |party| {
        party.wait(|party| phase(party, friend) == LobbyPhase::Stranded { can_recover: true });
        assert_eq!(party.call(friend, recover), Ok(()));
    });
    party.run_for(12);
    assert_eq!(
        [0, friend].map(|n| phase(&party, n)),
        [LobbyPhase::Superseded, LobbyPhase::Playing]
    );
    assert!(party.call(friend, recover).is_err());

    assert_eq!(party.call(0, recover), Ok(()));
    assert_eq!(party.call(0, appear), Ok(()));
    party.run_for(6);
    assert!(is_online(&party, friend, 0));
    assert_eq!([0, friend].map(|player| party.node(player).status().problem), [None, None]);
}

#[test]
fn the_idle_upload_for_a_guest_hardly_grows_with_the_lobby() {
    let upload_per_guest = |guests: usize| {
        let mut party = Party::new(&["open"]);
        for _ in 0..guests {
            party.add(GUEST, |_| {});
        }
        party.wait(|party| party.node(0).status().configuration.learners().count() == guests);
        party.run_for(7);

        let before = party.sent_bytes(0);
        party.run_for(6);
        (party.sent_bytes(0) - before) / guests
    };

    // The growth is linear, so this keeps 32 players below one and a half times the upload with 4.
    let [few, many] = [3, 15].map(upload_per_guest);
    assert!(5 * many <= 6 * few, "{few} and {many} bytes");
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the result must not depend on the scheduler")]
fn a_frame_does_not_wait_for_the_thread_of_the_node() {
    const TURN: Lock<u8> = Lock::new("turn");

    let mut party = Party::new(&["open", GUEST]);
    let key = party.id(1).get();
    let guard = party.call(1, |node| async move { node.lock(&TURN, 0).await.expect("it is free") });
    assert!(!is_online(&party, 1, 1));
    assert_eq!(party.call(1, appear), Ok(()));

    let node = party.node(1);
    let frame = || {
        let (is_online, fence) = node.read(|view| {
            let lock = view.lock(&TURN);
            let fence = lock.own_requests().next().and_then(|request| lock.fence(request));
            (view.map(&ONLINE).contains_key(key) == Ok(true), fence)
        });
        [node.status().ready, is_online, fence.is_some(), guard.fence().is_some()]
    };
    let draw_during_a_step = |party: &Party| {
        thread::scope(|scope| {
            let _step = party.server(1).runner().expect("it runs").node();
            let (sender, receiver) = mpsc::channel();
            scope.spawn(move || sender.send(frame()));
            receiver.recv_timeout(Duration::from_secs(10))
        })
    };
    assert_eq!(draw_during_a_step(&party), Ok([true; 4]));

    party.pause(6);
    assert_eq!(draw_during_a_step(&party), Ok([true, true, false, false]));
}

#[test]
fn a_joining_player_says_that_nobody_replies() {
    let mut party = Party::new(&["open"]);
    party.set_offline(&[0]);
    let guest = party.start(GUEST, |_| {});
    party.run_for(1);
    assert!(lobby(&party, guest).has_no_reply && !lobby(&party, 0).has_no_reply);
    assert_eq!(phase(&party, guest), LobbyPhase::Joining);

    party.set_offline(&[]);
    assert_eq!(party.ready(guest), Ok(()));
    assert!(!lobby(&party, guest).has_no_reply);
}
