//! Players who host, join, leave and recover.

use hamok::operating::ProblemKind;
use hamok::{Failure, Lock, Map, Unknown};
use hamok_server::{Command, Error, Input, Invitation, Pending, RecoverError};
use hamok_sim::internal::deployments::Cut;

use super::players::{Lobby, guest, host};
use super::{MS, SECOND};

const TURN: Lock<u8> = Lock::new("turn");
const ONLINE: Map<u8, ()> = Map::new("online").owned();

#[test]
fn players_with_different_invitations_join_after_the_host_and_a_majority_have_left() {
    let mut lobby = Lobby::new(1, 5);
    let old = lobby.invitation_of(3);
    for n in 0..3 {
        lobby.world.spawn(lobby.players[n], async |node| node.leave().await.expect("it leaves"));
    }
    lobby.expect_group(&[3, 4], 1);
    let newcomer = guest(&lobby.world.address(), &old);
    lobby.players.push(lobby.world.start(newcomer));
    lobby.expect_group(&[3, 4, 5], 1);
}

#[test]
fn a_host_without_its_data_founds_no_second_group_under_the_same_name() {
    let mut lobby = Lobby::new(2, 3);
    lobby.kill(&[0]);
    let other = lobby.world.start_ready(host(&lobby.addresses[0]));
    assert_ne!(lobby.world.node(other).invitation(), Some(lobby.invitation.clone()));
    let stranger = guest(&lobby.world.address(), &lobby.invitation);
    let stranger = lobby.world.start(stranger);
    assert!(lobby.world.refusal(stranger, ProblemKind::WrongGroup).contains("ask for a new one"));
    lobby.world.kill(stranger);
    lobby.world.kill(other);

    // Its invitation leads only to itself, and the others cannot reach it at first.
    lobby.folders[0] = lobby.world.folder();
    lobby.world.cut(other, Cut::Host, 20 * SECOND);
    lobby.restart(0);
    lobby.world.run_for(19 * SECOND);
    assert_eq!(lobby.world.status(lobby.players[0]).group, None);
    let result = lobby.world.call(lobby.players[0], async |node| node.recover().await.err());
    assert_eq!(result, Some(RecoverError::NoData));
    lobby.expect_group(&[0, 1, 2], 1);
}

#[test]
fn a_folder_is_refused_by_a_host_and_in_another_lobby() {
    let mut lobby = Lobby::new(3, 1);
    lobby.kill(&[0]);
    let (address, folder) = (lobby.addresses[0].clone(), lobby.folders[0]);
    let other: Invitation = "hamok:10.0.0.99:7401/5f0c83a1d4e6b792".parse().expect("it is valid");
    for spec in [host(&address), guest(&address, &other)] {
        let result = lobby.world.try_start(spec.folder(folder));
        assert!(matches!(result, Err(Error::OtherLobby { .. })), "{result:?}");
    }
    lobby.restart(0);
    lobby.expect_group(&[0], 1);

    // A player who has never reached a lobby has no data.
    let (address, folder) = (lobby.world.address(), lobby.world.folder());
    let mistaken = lobby.world.start(guest(&address, &other).folder(folder));
    lobby.world.run_for(SECOND);
    lobby.world.stop(mistaken);
    lobby.world.start_ready(guest(&address, &lobby.invitation).folder(folder));
}

#[test]
fn two_players_whose_cable_is_cut_report_it_and_do_not_both_continue() {
    let mut lobby = Lobby::new(4, 2);
    let (ada, bob, world) = (lobby.players[0], lobby.players[1], &mut lobby.world);
    let group = world.status(ada).group;
    let result = world.call(bob, async |node| node.recover().await.err());
    assert_eq!(result, Some(RecoverError::HasMajority));
    world.cut(ada, Cut::From(bob), 40 * SECOND);
    world.run_for(6 * SECOND);
    assert_ne!(world.status(ada).problem.map(|it| it.kind()), Some(ProblemKind::MajorityLost));
    world.run_for(6 * SECOND);
    // A call that is dropped has no effect.
    drop(Pending::new({
        let node = world.node(ada).clone();
        async move { node.recover().await }
    }));
    for (player, other) in [(ada, 1), (bob, 0)] {
        let problem = world.status(player).problem.expect("a lock timeout has passed");
        assert_eq!(problem.kind(), ProblemKind::MajorityLost);
        assert!(problem.to_string().contains(&format!("no reply from {}", lobby.addresses[other])));
    }
    lobby.expect_group(&[0, 1], 1);
    assert_eq!(lobby.world.status(ada).group, group);
}

#[test]
fn one_of_two_players_continues_alone_with_one_call() {
    let mut lobby = Lobby::new(5, 2);
    let (ada, bob) = (lobby.players[0], lobby.players[1]);
    lobby.world.call(ada, async |node| {
        node.retry(ONLINE.set(0, ())).await.expect("it is a member");
        node.retry(TURN.acquire(0)).await.expect("it is a member");
    });
    lobby.world.run_for(SECOND);
    lobby.kill(&[0]);
    let former = lobby.world.node(bob).clone();
    let mut pending = Pending::new({
        let node = former.clone();
        async move { (node.retry(ONLINE.set(1, ())).await, node.sleep(20 * SECOND).await) }
    });
    lobby.recover(&[1], 1);

    // The former node has ended, but its timers run. What the killed player owned ends.
    assert_eq!(pending.try_take(), None);
    lobby.world.run_for(21 * SECOND);
    assert_eq!(pending.try_take(), Some((Err(Failure::Unknown(Unknown::Stopped)), ())));
    assert!(
        former.is_replaced() && lobby.world.node(bob).read(|view| view.map(&ONLINE).is_empty())
    );
    lobby.world.call(bob, async |node| drop(node.lock(&TURN, 1).await.expect("it is free")));

    // The new group is durable. The killed player returns with the data of the former one.
    lobby.world.write(bob, 1);
    lobby.world.cut_power(bob, SECOND);
    lobby.restart(1);
    lobby.restart(0);
    let text = lobby.world.report(lobby.players[0], ProblemKind::MajorityLost);
    assert!(text.contains("has continued without this player"), "{text}");
    assert_eq!(lobby.world.status(lobby.players[1]).problem, None);
    lobby.begin_recovery(0);
    lobby.expect_group(&[0, 1], 2);
}

/// Returns a lobby of seven. Of the survivors 4, 5 and 6, only `newest` has key 1, and it has restarted.
fn with_three_survivors(seed: u64, newest: usize) -> Lobby {
    let mut lobby = Lobby::new(seed, 7);
    for n in (4..7).filter(|n| *n != newest) {
        lobby.world.cut(lobby.players[n], Cut::Host, 2 * SECOND);
    }
    lobby.world.write(lobby.players[newest], 1);
    lobby.world.run_for(200 * MS);
    // The system of a killed process would still deliver the entry.
    for n in [0, 1, 2, 3, newest] {
        lobby.world.cut_power(lobby.players[n], if n == newest { MS } else { 500 * SECOND });
    }
    lobby.restart(newest);
    lobby
}

#[test]
fn survivors_who_recover_at_once_form_one_group_with_the_most_recent_log() {
    for newest in 4..7 {
        with_three_survivors(newest as u64, newest).recover(&[4, 5, 6], 2);
    }
}

#[test]
fn survivors_keep_their_data_until_the_one_with_the_most_recent_log_recovers_or_ends() {
    let mut lobby = with_three_survivors(8, 4);
    let group = lobby.world.status(lobby.players[5]).group;
    let newcomer = guest(&lobby.world.address(), &lobby.invitation_of(5));
    lobby.players.push(lobby.world.start(newcomer));
    lobby.world.refusal(lobby.players[7], ProblemKind::MajorityLost);
    for n in [5, 6] {
        let text = lobby.world.report(lobby.players[n], ProblemKind::MajorityLost);
        assert!(text.ends_with(&format!("the data of {}", lobby.addresses[4])), "{text}");
        lobby.begin_recovery(n);
    }
    // Each restart makes it miss at most one survey.
    for _ in 0..3 {
        lobby.kill(&[4]);
        lobby.world.run_for(2_500 * MS);
        lobby.restart(4);
        lobby.world.run_for(5 * SECOND);
    }
    assert!([5, 6].iter().all(|n| lobby.world.status(lobby.players[*n]).group == group));
    lobby.kill(&[4]);
    lobby.expect_group(&[5, 6, 7], 1);
}

#[test]
fn survivors_who_have_recovered_separately_both_report_it() {
    let mut lobby = Lobby::new(9, 2);
    lobby.world.cut(lobby.players[0], Cut::Host, 45 * SECOND);
    (0..2).for_each(|n| lobby.recover(&[n], 1));
    for player in lobby.players.clone() {
        assert!(lobby.world.report(player, ProblemKind::SecondGroup).contains("has split"));
    }
}

#[test]
fn a_long_round_trip_is_reported_and_does_not_extend_a_lock() {
    let mut lobby = Lobby::new(10, 3);
    let (ada, bob, world) = (lobby.players[0], lobby.players[1], &mut lobby.world);
    world.set_links(|link| link.round_trip = 400 * MS);
    world.run_for(15 * SECOND);
    assert!(!world.is_logged("SlowNetwork"));
    world.set_links(|link| link.round_trip = 650 * MS);
    assert!(world.report(bob, ProblemKind::SlowNetwork).contains("raise `election_timeout`"));

    let guard = world.call(bob, async |node| node.lock(&TURN, 1).await.expect("it is free"));
    world.cut(bob, Cut::Host, 20 * SECOND);
    assert!(guard.fence().is_some());
    world.call(ada, async |node| drop(node.lock(&TURN, 0).await.expect("it is passed on")));
    assert_eq!(guard.fence(), None);

    world.set_links(|link| link.round_trip = 100 * MS);
    lobby.expect_group(&[0, 1, 2], 1);
}

#[test]
fn all_players_but_one_leave_together() {
    for stays in 0..5 {
        let Lobby { mut world, mut players, .. } = Lobby::new(stays as u64, 5);
        let (last, begun) = (players.remove(stays), world.now());
        for player in &players {
            world.spawn(*player, async |node| node.leave().await.expect("it has a majority"));
        }
        world.wait_until("all have left", |it| !players.iter().any(|pid| it.has_node(*pid)));
        world.write(last, 1);
        assert_eq!(world.members(last), 1);
        assert!(world.now() - begun < 5 * SECOND, "{stays}: {:?}", world.now() - begun);
    }
}

#[test]
fn a_player_continues_after_one_is_killed_and_another_leaves_at_once() {
    for (killed, leaving, last) in [(2, 1, 0), (1, 0, 2), (0, 1, 2)] {
        let mut lobby = Lobby::new(9, 3);
        lobby.kill(&[killed]);
        let result = lobby.world.call(lobby.players[leaving], async |node| node.leave().await);
        assert_eq!(result, Ok(()));

        lobby.world.write(lobby.players[last], 1);
        lobby.expect_group(&[last], 2);
    }
}

#[test]
fn a_folder_serves_the_next_match_after_an_end_after_the_last_leave_or_on_request() {
    let Lobby { mut world, addresses, folders, players, .. } = Lobby::new(12, 3);
    let next = |n: usize| host(&addresses[n]).folder(folders[n]);
    world.kill(players[2]);
    assert_eq!(world.call(players[1], async |node| node.end().await), Ok(()));
    world.wait_until("the host has stopped", |world| !world.has_node(players[0]));

    for n in [0, 1, 0] {
        let alone = world.start_ready(next(n));
        assert_eq!(world.keys(alone), 0);
        assert_eq!(world.call(alone, async |node| node.leave().await), Ok(()));
    }

    assert!(matches!(world.try_start(next(2)), Err(Error::OtherLobby { .. })));
    world.start_ready(next(2).with(|settings| settings.replaces_other_lobby = true));
}

#[test]
fn replaced_data_does_not_return_after_a_power_cut() {
    let Lobby { mut world, addresses, folders, players, .. } = Lobby::new(12, 3);
    world.kill(players[2]);
    let address = world.address();
    let other_host = world.start_ready(host(&address));
    let invitation = world.node(other_host).invitation().expect("it is a lobby");

    let spec = guest(&addresses[2], &invitation).folder(folders[2]);
    let player = world.launch(spec.with(|settings| settings.replaces_other_lobby = true));
    while !world.has_node(player) {
        assert!(world.now() < 60 * SECOND, "the player does not start");
        world.run_for(MS / 100);
    }
    world.cut_power(player, SECOND);
    world.run_for(SECOND);

    let alone = world.start_ready(host(&addresses[2]).folder(folders[2]));
    assert_eq!(world.keys(alone), 0);
}

#[test]
fn a_failed_start_keeps_the_data_that_it_would_replace() {
    let mut lobby = Lobby::new(12, 3);
    let before = lobby.world.status(lobby.players[2]).identity.peer;
    lobby.kill(&[2]);
    let address = lobby.world.address();
    let other_host = lobby.world.start_ready(host(&address));
    let invitation = lobby.world.node(other_host).invitation().expect("it is a lobby");
    let ticket = lobby.world.node(other_host).ticket();

    let spec = guest(&lobby.addresses[2], &invitation)
        .folder(lobby.folders[2])
        .with(|settings| settings.replaces_other_lobby = true)
        .with(|settings| settings.ticket = ticket)
        .configure(|config| config.max_message_bytes = 0);
    assert!(matches!(lobby.world.try_start(spec), Err(Error::Config(_))));

    lobby.restart(2);
    lobby.expect_group(&[0, 1, 2], 1);
    assert_eq!(lobby.world.status(lobby.players[2]).identity.peer, before);
}

#[test]
fn a_ticket_brings_a_new_folder_into_a_closed_lobby() {
    let mut lobby = Lobby::new(13, 3);
    let ticket = lobby.world.node(lobby.players[2]).ticket();
    assert_eq!(
        lobby.world.call(lobby.players[0], async |node| node.set_closed(true).await),
        Ok(())
    );
    lobby.kill(&[2]);
    lobby.folders[2] = lobby.world.folder();
    lobby.restart(2);
    lobby.world.refusal(lobby.players[2], ProblemKind::LobbyClosed);
    lobby.kill(&[2]);

    let spec = guest(&lobby.addresses[2], &lobby.invitation).folder(lobby.folders[2]);
    lobby.players[2] = lobby.world.start_ready(spec.with(|settings| settings.ticket = ticket));
    lobby.kill(&[2]);
    lobby.restart(2);
    lobby.expect_group(&[0, 1, 2], 1);
}

#[test]
fn a_majority_that_returns_after_a_recovery_does_not_revive_its_group() {
    let mut lobby = Lobby::new(10, 3);
    lobby.kill(&[1, 2]);
    lobby.recover(&[0], 1);
    lobby.world.write(lobby.players[0], 1);
    lobby.restart(1);
    lobby.restart(2);
    lobby.world.run_for(10 * SECOND);
    for n in [1, 2] {
        lobby.world.report(lobby.players[n], ProblemKind::MajorityLost);
        lobby.begin_recovery(n);
    }
    lobby.expect_group(&[0, 1, 2], 2);
}

#[test]
fn a_recovery_that_was_cancelled_too_late_is_returned_by_the_next_call() {
    let mut lobby = Lobby::new(11, 2);
    lobby.world.cut(lobby.players[1], Cut::Host, 100 * SECOND);
    lobby.kill(&[1]);
    lobby.world.report(lobby.players[0], ProblemKind::MajorityLost);
    let former = lobby.world.node(lobby.players[0]).clone();
    let (clone, other) = (former.clone(), former.clone());
    let call = Pending::new(async move { clone.recover().await });
    let mut stopped = Pending::new(async move { other.stopped().await });
    lobby.world.wait_until("the node is replaced", |_| former.is_replaced());
    assert!(stopped.try_take().is_none(), "a `select!` on both would drop the new node");
    drop(call);
    lobby.expect_group(&[0], 1);
    assert!(matches!(stopped.try_take(), Some(Ok(()))));
    let node = Pending::new(async move { former.recover().await }).try_take();
    assert!(node.expect("it is complete").expect("it has recovered").status().ready);
}

/// The contract with the adapter forbids bytes for a connection that has ended.
#[test]
fn a_player_that_stops_sends_nothing_on_a_trunk_that_ends_in_the_same_step() {
    let mut lobby = Lobby::new(14, 2);
    let last = lobby.players[1];
    lobby.world.pause(last, 500 * MS);
    lobby.kill(&[0]);
    lobby.world.pass(last, Input::Command(Command::Stop));
    lobby.world.wait_until("it has stopped", |world| !world.has_node(last));
}

#[test]
fn a_power_cut_while_a_player_changes_its_group_leaves_the_old_match_or_the_new_one() {
    let mut found = std::collections::BTreeSet::new();
    for moment in 0..24 {
        let mut lobby = Lobby::new(u64::from(moment), 2);
        lobby.kill(&[0]);
        lobby.recover(&[1], 1);
        lobby.world.write(lobby.players[1], 1);
        lobby.restart(0);
        let player = lobby.players[0];
        lobby.world.report(player, ProblemKind::MajorityLost);
        let old = lobby.world.status(player);
        let new = lobby.world.status(lobby.players[1]);

        lobby.begin_recovery(0);
        lobby
            .world
            .wait_until("it has begun to join", |world| world.status(player).group != old.group);
        lobby.world.run_for(moment * 50 * MS);
        lobby.world.cut_power(player, MS);
        lobby.kill(&[1]);
        lobby.restart(0);

        let stored = lobby.world.status(lobby.players[0]);
        let expected = if stored.group == old.group { &old } else { &new };
        assert!(
            stored.group == expected.group && stored.last.index >= expected.last.index,
            "{moment}"
        );
        found.insert(stored.group == old.group);
    }
    assert_eq!(found.len(), 2, "some cuts precede the new data, and some follow it");
}

#[test]
fn a_damaged_log_does_not_keep_a_host_from_replacing_its_match() {
    let Lobby { mut world, addresses, folders, players, .. } = Lobby::new(1, 1);
    world.kill(players[0]);
    world.damage_log(folders[0]);

    let spec = || host(&addresses[0]).folder(folders[0]);
    assert!(matches!(world.try_start(spec()), Err(Error::Damaged { .. })));
    let next = world.start_ready(spec().with(|it| it.replaces_other_lobby = true));
    assert_eq!(world.keys(next), 0);
}
