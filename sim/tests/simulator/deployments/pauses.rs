//! Processes that step at a fixed rate, rarely, or not at all for a while.

use hamok::Lock;
use hamok::operating::ProblemKind;
use hamok_sim::internal::deployments::{Cut, Pid, Spec, World};

use super::{MS, SECOND, as_lobby, newcomer};

const TURN: Lock<()> = Lock::new("turn");

fn host_and_guest(world: &mut World, change: fn(Spec) -> Spec) -> (Pid, Pid) {
    let seeds = [world.address()];
    let host = world.start_ready(change(Spec::new(&seeds[0], &[])));
    let guest = newcomer(world, &seeds).with(|it| it.is_voter = false);
    (host, world.start_ready(guest))
}

#[test]
fn an_only_voter_that_pauses_keeps_the_locks_of_its_guests() {
    for pause in [600 * MS, 3 * SECOND, 20 * SECOND] {
        let world = &mut World::new(1);
        let (host, guest) = host_and_guest(world, |spec| spec);
        let guard = world.call(guest, async |node| node.lock(&TURN, ()).await).expect("granted");
        let fence = guard.fence().expect("it is held");
        world.pause(host, pause);
        world.run_for(pause + 2 * SECOND);
        assert_eq!(guard.fence(), Some(fence), "{pause:?}");
    }
}

#[test]
fn the_time_of_an_only_voter_passes_at_one_step_per_second() {
    let world = &mut World::new(1);
    let (host, guest) = host_and_guest(world, |spec| spec.steps_per_second(1));
    let _guard = world.call(guest, async |node| node.lock(&TURN, ()).await).expect("granted");
    world.cut(guest, Cut::Host, 100 * SECOND);
    let begun = world.now();
    world.call(host, async |node| node.lock(&TURN, ()).await).expect("granted");
    assert!(world.now() - begun < 15 * SECOND, "{:?}", world.now() - begun);
}

#[test]
fn a_guard_expires_between_two_steps() {
    let world = &mut World::new(1);
    let (host, guest) = host_and_guest(world, |spec| spec);
    let guard = world.call(guest, async |node| node.lock(&TURN, ()).await).expect("granted");
    world.pause(guest, 20 * SECOND);
    world.call(host, async |node| node.lock(&TURN, ()).await).expect("granted");
    assert_eq!(guard.fence(), None);
}

#[test]
fn players_write_without_elections_at_any_frame_rate_and_300_ms() {
    for rates in [[30; 4], [144; 4], [30, 60, 75, 144]] {
        let world = &mut World::new(1);
        world.set_links(|link| (link.round_trip, link.jitter) = (300 * MS, 10 * MS));
        let all = world.addresses::<4>();
        let player = |n: usize| Spec::new(&all[n], &all[..1]).steps_per_second(rates[n]);
        let players = world.group((0..4).map(|n| player(n).configure(as_lobby)));
        let (term, begun) = (world.status(players[0]).term, world.now());
        (0..60).for_each(|key| world.write(players[key % 4], key as u64));
        assert!(world.now() - begun < 60 * 750 * MS, "{rates:?}: {:?}", world.now() - begun);
        assert_eq!(world.status(players[0]).term, term);
    }
}

#[test]
fn a_round_trip_that_is_too_long_for_elections_is_reported() {
    let world = &mut World::new(1);
    let seeds = world.addresses::<3>();
    let nodes = world.group(seeds.iter().map(|seed| Spec::new(seed, &seeds)));
    world.set_links(|link| link.round_trip = 1_200 * MS);
    assert!(world.report(nodes[0], ProblemKind::SlowNetwork).contains("`election_timeout`"));
}
