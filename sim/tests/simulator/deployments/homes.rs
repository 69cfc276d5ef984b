//! Players behind home routers.

use std::time::Duration;

use hamok::Lock;
use hamok::operating::transfer_leadership;
use hamok_server::Settings;
use hamok_sim::internal::deployments::Advertised::{
    ClosedPort, Nothing, Private, PrivateAndForwarded,
};
use hamok_sim::internal::deployments::{Advertised, Cut, Pid, Router, Spec, World};

use super::{MS, SECOND};

/// Starts a host with a forwarded port in home 0, and further players in these homes.
pub(super) fn lobby(seed: u64, guests: &[(usize, Advertised)]) -> (World, Vec<Pid>) {
    let mut world = World::new(seed);
    world.set_links(|link| link.round_trip = 40 * MS);
    let router = Router { hairpins: false, refuses: seed.is_multiple_of(2) };
    let homes = [(); 4].map(|()| world.home(router));

    let host = Spec::at_home(&world.resident(homes[0], PrivateAndForwarded));
    let mut players = vec![world.start_ready(host.with(Settings::host))];
    let invitation = world.node(players[0]).invitation().expect("it is a lobby");
    for &(home, advertised) in guests {
        let spec = Spec::at_home(&world.resident(homes[home], advertised));
        players.push(world.start_ready(spec.with(|settings| settings.join(invitation.clone()))));
    }

    world.run_for(2 * SECOND);
    assert_eq!(world.members(players[0]), players.len());
    (world, players)
}

fn assert_all_play(world: &mut World, players: &[Pid], limit: Duration) {
    let begun = world.now();
    for player in players {
        world.write(*player, 1);
    }
    assert!(world.now() - begun < limit, "it took {:?}", world.now() - begun);
}

#[test]
fn guests_that_reach_only_the_host_play_again_after_its_stall() {
    for seed in 0..6 {
        let (mut world, players) = lobby(seed, &[(1, Advertised::Forwarded); 2]);
        assert_eq!(world.voters(players[0]), 2, "the guests cannot dial each other");

        world.cut(players[0], Cut::Host, 3 * SECOND);
        world.run_for(3 * SECOND);
        assert_all_play(&mut world, &players, 6 * SECOND);
    }
}

#[test]
fn a_remote_guest_plays_while_a_friend_in_the_home_of_the_host_leads() {
    let (mut world, players) = lobby(1, &[(0, Private), (1, Nothing)]);
    let friend = world.status(players[1]).identity.peer.id;
    let call = transfer_leadership(Some(friend));
    world.call(players[0], async |node| node.call(call).await).expect("the friend has a vote");

    assert_all_play(&mut world, &players, SECOND);
    assert_eq!(world.leader(&players), Some(1));
    let status = world.node(players[0]).lobby_status().expect("it is a lobby");
    assert_eq!(status.successors, [], "the guest cannot dial the friend");
}

#[test]
fn guests_with_the_private_address_of_the_host_play_and_cost_no_majority() {
    for seed in 0..2 {
        let (mut world, players) = lobby(seed, &[(1, Private), (2, Private), (3, ClosedPort)]);
        assert_all_play(&mut world, &players, SECOND);

        for guest in &players[1..] {
            world.cut_power(*guest, 60 * SECOND);
        }
        world.run_for(3 * SECOND);
        assert_all_play(&mut world, &players[..1], 100 * MS);
    }
}

#[test]
fn a_newcomer_finds_the_host_in_its_home_although_another_newcomer_has_that_private_address() {
    let mut world = World::new(1);
    let homes = [(); 2].map(|()| world.home(Router { hairpins: false, refuses: false }));
    let ada = world.resident(homes[0], Private);
    let bob = world.resident(homes[0], Advertised::Forwarded);
    let cyd = world.resident(homes[1], Advertised::ForwardedAndPrivate);
    assert_eq!(cyd.addresses[1], ada.addresses[0]);

    let folder = world.folder();
    let host = world.start_ready(Spec::at_home(&ada).folder(folder).with(Settings::host));
    let first = world.node(host).invitation().expect("it is a lobby");
    let guest = world.start_ready(Spec::at_home(&bob).with(|it| it.join(first)));
    let invitation = world.node(guest).invitation().expect("it is a lobby");
    world.stop(guest);
    world.stop(host);

    let join = |resident| Spec::at_home(resident).with(|it| it.join(invitation.clone()));
    let newcomers = [world.start(join(&bob)), world.start(join(&cyd))];
    world.run_for(10 * SECOND);
    world.start(join(&ada).folder(folder));
    assert_all_play(&mut world, &newcomers, 15 * SECOND);
}

#[test]
fn a_guest_continues_when_its_address_changes() {
    let (mut world, players) = lobby(1, &[(1, Nothing)]);
    world.change_address(players[1]);
    world.write(players[0], 0);
    world.run_for(500 * MS);
    assert_eq!(world.keys(players[1]), 0, "its connection is silent");

    assert_all_play(&mut world, &players, 2 * SECOND);
    assert_eq!(world.members(players[0]), 2);
}

/// The private address of the guest leads the host to itself.
#[test]
fn a_host_dials_a_missing_guest_with_pauses() {
    let mut world = World::new(1);
    let [host, guest] = [Advertised::Forwarded, Private].map(|advertised| {
        let home = world.home(Router::default());
        world.resident(home, advertised)
    });
    let first = world.start_ready(Spec::at_home(&host).with(Settings::host));
    let invitation = world.node(first).invitation().expect("it is a lobby");
    let second =
        world.start_ready(Spec::at_home(&guest).with(|settings| settings.join(invitation)));
    world.kill(second);
    world.run_for(3 * SECOND);

    let before = world.host(&host.name).sent;
    world.run_for(5 * SECOND);
    let sent = world.host(&host.name).sent - before;
    assert!(sent < 20_000, "{sent} bytes of handshakes");
}

#[test]
fn the_last_player_leaves_although_a_guest_arrives_while_it_winds_down() {
    const TURN: Lock<()> = Lock::new("turn");
    let (mut world, players) = lobby(1, &[]);
    let _guard =
        world.call(players[0], async |node| node.lock(&TURN, ()).await.expect("it is free"));
    let invitation = world.node(players[0]).invitation().expect("it is a lobby");
    world.spawn(players[0], async |node| node.leave().await.expect("it is alone"));
    world.run_for(500 * MS);

    let home = world.home(Router::default());
    let guest = Spec::at_home(&world.resident(home, Nothing));
    world.start(guest.with(|settings| settings.join(invitation)));
    assert!(world.has_node(players[0]), "it waits for its guard");
    world.wait_until("the host has left", |world| !world.has_node(players[0]));
}
