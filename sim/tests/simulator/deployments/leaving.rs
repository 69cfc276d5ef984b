//! The members of a lobby change while a player winds down, or after the lobby has ended.

use hamok::Lock;
use hamok_app::LockGuard;
use hamok_sim::internal::deployments::Advertised::{Forwarded, Nothing, Private};
use hamok_sim::internal::deployments::{Cut, Pid, Router, Spec, World};

use super::homes::lobby;
use super::{MS, SECOND};

/// Lets a player call `leave`, which waits for the returned guard. The run fails if `must_succeed` and the call fails.
fn wind_down(world: &mut World, player: Pid, lock: &'static str, must_succeed: bool) -> LockGuard {
    let lock = Lock::<()>::new(lock);
    let guard = world.call(player, async move |node| node.lock(&lock, ()).await);
    world.spawn(player, async move |node| {
        let result = node.leave().await;
        assert!(result.is_ok() || !must_succeed, "{result:?}");
    });

    world.run_for(300 * MS);
    guard.expect("the lock is free")
}

fn await_exit(world: &mut World, player: Pid, guard: LockGuard) {
    assert!(world.has_node(player), "it waits for its guard");
    drop(guard);
    world.wait_until("the player has left", |world| !world.has_node(player));
}

#[test]
fn a_new_player_does_not_keep_a_leader_that_has_wound_down_from_leaving() {
    let (mut world, players) = lobby(1, &[(0, Private)]);
    let (host, friend) = (players[0], players[1]);
    assert_eq!(world.voters(host), 2);
    let invitation = world.node(host).invitation().expect("it is a lobby");
    let of_host = wind_down(&mut world, host, "first", true);
    let of_friend = wind_down(&mut world, friend, "second", true);

    // Nobody can dial this guest, so it could not succeed the host.
    let home = world.home(Router::default());
    let guest = Spec::at_home(&world.resident(home, Nothing));
    world.start(guest.with(|settings| settings.join(invitation)));
    world.run_for(SECOND);

    await_exit(&mut world, friend, of_friend);
    await_exit(&mut world, host, of_host);
    world.finish();
}

#[test]
fn a_leader_that_has_wound_down_lets_a_demoted_voter_return() {
    let (mut world, players) = lobby(1, &[(0, Private); 2]);
    let [host, friend, silent] = players[..] else { unreachable!() };
    let guard = wind_down(&mut world, host, "first", true);

    world.cut(silent, Cut::Host, 2_500 * MS);
    world.call(friend, async |node| node.leave().await).expect("the silent voter is demoted");
    assert_eq!((world.voters(host), world.members(host)), (1, 2));
    world.wait_until("the voter has returned", |world| world.voters(host) == 2);

    await_exit(&mut world, host, guard);
    world.write(silent, 1);
    world.finish();
}

#[test]
fn a_player_that_has_wound_down_does_not_give_way_to_an_earlier_leaver() {
    // With a learner, the voters announce that they leave.
    let (mut world, players) = lobby(1, &[(0, Private), (0, Private), (1, Nothing)]);
    let [host, earlier, silent, _] = players[..] else { unreachable!() };
    assert_eq!(world.voters(host), 3);
    let _guard = wind_down(&mut world, earlier, "first", false);
    let guard = wind_down(&mut world, host, "second", true);

    world.kill(silent);
    world.run_for(1_500 * MS);
    let begun = world.now();
    await_exit(&mut world, host, guard);

    assert!(world.has_node(earlier) && world.now() - begun < 3 * SECOND);
    world.finish();
}

#[test]
fn a_lobby_that_has_ended_promotes_nobody() {
    // The guests cannot dial each other. So only the voter prevents the promotion of the other one.
    let (mut world, players) = lobby(1, &[(1, Forwarded); 2]);
    let [host, voter, learner] = players[..] else { unreachable!() };
    let peer = world.status(learner).identity.peer;

    world.spawn(host, async |node| node.end().await.expect("it has a majority"));
    world.wait_until("the lobby has ended", |world| {
        world.node(host).lobby_status().is_some_and(|status| status.has_ended)
    });
    world.kill(voter);
    assert!(world.has_node(host) && world.has_node(learner));

    world.wait_until("the host has stopped", |world| {
        assert!(!world.has_node(host) || !world.status(host).configuration.is_voter(peer));
        !world.has_node(host)
    });
    world.finish();
}
