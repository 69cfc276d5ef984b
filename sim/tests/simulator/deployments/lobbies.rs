//! Groups of players.

use hamok::ProblemKind;
use hamok_sim::deployments::{Cut, Pid, Spec, World};

use super::{MS, SECOND, newcomer};

/// Starts a lobby in which each player has the invitation of the one before.
fn lobby(world: &mut World, players: usize) -> Vec<Pid> {
    world.set_links(|link| link.round_trip = 60 * MS);
    let host = newcomer(world, &[]).with(|it| it.host()).steps_per_second(60);
    let mut all = vec![world.start_ready(host)];
    for before in 0..players - 1 {
        let invitation = world.node(all[before]).invitation().expect("it is in a lobby");
        let guest = newcomer(world, &[]).with(|it| it.join(invitation)).steps_per_second(60);
        all.push(world.start_ready(guest));
    }
    world.write(all[players - 1], 0);
    world.run_for(SECOND);
    all
}

#[test]
fn two_players_without_a_connection_report_it_and_neither_continues_alone() {
    let world = &mut World::new(1);
    let players = lobby(world, 2);
    let group = world.status(players[0]).group;
    world.cut(players[0], Cut::Host, 30 * SECOND);
    players.iter().for_each(|it| _ = world.report(*it, ProblemKind::MajorityLost));
    world.run_for(30 * SECOND);
    for player in players {
        world.write(player, 1);
        assert_eq!(world.status(player).group, group);
    }
}

#[test]
fn one_call_continues_alone_after_the_other_player_was_killed() {
    let world = &mut World::new(1);
    let players = lobby(world, 2);
    world.kill(players[0]);
    assert!(world.report(players[1], ProblemKind::MajorityLost).contains("`recover`"));
    world.call(players[1], async |node| node.recover().await).expect("it has data");
    world.write(players[1], 1);
    assert_eq!((world.keys(players[1]), world.members(players[1])), (2, 1));
}

#[test]
fn a_host_that_returns_without_data_founds_no_second_group() {
    let world = &mut World::new(1);
    let players = lobby(world, 3);
    let invitation = world.node(players[0]).invitation().expect("it is in a lobby");
    let address = invitation.addresses()[0].clone();
    world.kill(players[0]);
    world.cut(players[0], Cut::Host, 10 * SECOND);
    let returned = world.start_ready(Spec::new(&address, &[]).with(|it| it.join(invitation)));
    assert_eq!(
        (world.status(returned).group, world.keys(returned)),
        (world.status(players[1]).group, 1)
    );
}

#[test]
fn all_players_but_one_leave_together() {
    for stays in 0..5 {
        let world = &mut World::new(stays as u64);
        let mut players = lobby(world, 5);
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
