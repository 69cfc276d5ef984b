//! Packets that are lost, refused, damaged or slow.

use std::time::Duration;

use hamok::{Config, Map, Ticks};
use hamok_sim::internal::deployments::{Cut, Pid, Spec, World};

use super::{MS, SECOND, as_lobby, newcomer};

const VALUES: Map<u64, String> = Map::new("values");

fn group<const N: usize>(world: &mut World, configure: fn(&mut Config)) -> ([String; N], Vec<Pid>) {
    let seeds = world.addresses();
    let spec = |seed: &String| Spec::new(seed, &seeds).configure(configure);
    let nodes = world.group(seeds.iter().map(spec));
    (seeds, nodes)
}

/// Starts an only voter and a learner. Their link decides nothing but the time that data takes.
fn pair(world: &mut World) -> ([String; 2], [Pid; 2]) {
    let all = world.addresses::<2>();
    let spec = |n: usize| Spec::new(&all[n], &all[..1]).with(|it| it.is_voter = n == 0);
    let nodes = world.group([0, 1].map(|n| spec(n).configure(patient)));
    (all, [nodes[0], nodes[1]])
}

fn patient(config: &mut Config) {
    config.request_timeout = Ticks::new(1_000);
}

/// Returns the time until `to` has what `from` has applied. Calls `watch` in between.
fn catch_up(world: &mut World, [from, to]: [Pid; 2], mut watch: impl FnMut(&World)) -> Duration {
    let (begun, applied) = (world.now(), world.status(from).applied);
    while world.status(to).applied < applied {
        assert!(world.now() - begun < 60 * SECOND, "it does not catch up");
        world.run_for(5 * MS);
        watch(world);
    }
    world.now() - begun
}

/// TCP alone would be silent for 5 s more.
#[test]
fn all_nodes_write_soon_after_an_outage() {
    let cuts = [Cut::All, Cut::Host, Cut::Incoming, Cut::Outgoing, Cut::AllRejected];
    for cut in cuts {
        // Half of the outages hit the leader, and half of the groups have clients.
        let times = [0, 1, 2, 3].map(|run| {
            let world = &mut World::new(run as u64);
            let (_, nodes) = group::<3>(world, |_| {});
            if run < 2 {
                nodes.iter().for_each(|node| start_client(world, *node));
            }
            let hit = nodes[(world.leader(&nodes).expect("it has written") + run) % 3];
            let time = 7_500 * MS + run as u32 * 170 * MS;
            world.cut(hit, cut, time);
            world.run_for(time);
            assert_eq!(world.status(hit).leader, None, "{cut:?} has no effect");
            let healed = world.now();
            nodes.iter().for_each(|node| world.write(*node, 1));
            world.now() - healed
        });
        assert!(times.iter().all(|it| *it < 2 * SECOND), "{cut:?}: {times:?}");
    }
}

fn start_client(world: &mut World, node: Pid) {
    world.spawn(node, async |node| {
        loop {
            let _ = node.call(VALUES.set(0, "x".repeat(100))).await;
            node.sleep(100 * MS).await;
        }
    });
}

#[test]
fn large_values_arrive_although_packets_are_lost() {
    let world = &mut World::new(1);
    let (_, nodes) = group::<3>(world, patient);
    world.set_links(|link| (link.round_trip, link.loss) = (20 * MS, 50_000));
    nodes.into_iter().for_each(|node| world.write_bytes(node, 0, 300_000));
}

#[test]
fn a_large_value_crosses_slow_links_once_and_causes_no_election() {
    const BYTES: usize = 900_000;
    let world = &mut World::new(1);
    let (seeds, nodes) = group::<3>(world, patient);
    // A value needs longer than the longest election timeout.
    world.set_links(|link| link.bytes_per_second = Some(350_000));
    let follower = nodes[(world.leader(&nodes).expect("it has written") + 1) % 3];
    let term = world.status(follower).term;
    world.write_bytes(follower, 0, BYTES);
    // These wait behind all copies.
    nodes.iter().for_each(|node| world.write(*node, 1));
    assert_eq!(world.status(follower).term, term);
    // To the leader, and from there to two followers.
    assert_eq!(seeds.iter().map(|seed| world.host(seed).sent).sum::<usize>() / BYTES, 3);
}

#[test]
fn heartbeats_wait_briefly_and_the_link_is_used_fully() {
    for (speed, round_trip) in [(100_000, 2), (1_000_000, 2), (1_000_000, 100), (3_000_000, 100)] {
        let world = &mut World::new(1);
        world.set_links(|link| link.round_trip = round_trip * MS);
        let (_, nodes) = pair(world);
        world.set_links(|link| link.bytes_per_second = Some(speed));
        (0..speed / 100_000).for_each(|_| world.write_bytes(nodes[0], 0, 500_000));
        let mut last = (0, world.now());
        let time = catch_up(world, nodes, |world| {
            let received = world.status(nodes[1]).counters.envelopes_received;
            last = if received == last.0 { last } else { (received, world.now()) };
            assert!(world.now() - last.1 < 400 * MS, "{speed}: a heartbeat is late");
        });
        assert!(time < 6 * SECOND, "{speed}, {round_trip} ms: {time:?}");
    }
}

/// The world checks that nothing arrives twice.
#[test]
fn a_stream_continues_on_the_next_connection_without_loss_or_repetition() {
    let world = &mut World::new(1);
    // No connection lasts for one large message.
    world.host("10.0.0.1:7401").connections_last = Some(30_000);
    let (_, nodes) = pair(world);
    for bytes in [100_000, 4_096, 4_097].into_iter().chain(1..500) {
        world.write_bytes(nodes[0], 0, bytes);
    }
    assert!(catch_up(world, nodes, |_| {}) > 600 * MS, "no connection was replaced");
    let sent = world.status(nodes[0]).counters.envelopes_sent;
    assert!(world.status(nodes[1]).counters.envelopes_received + 5 >= sent);
}

/// In some of these runs, the first acknowledgement of a stream is lost, and the receiver ends the stream
/// while the sender sleeps. The world checks that nothing arrives twice.
#[test]
fn a_stream_that_its_receiver_has_ended_does_not_start_again() {
    for start in (1_000..2_500).step_by(50) {
        let world = &mut World::new(1);
        world.set_links(|link| link.round_trip = 200 * MS);
        let [host, guest] = world.addresses();
        let first = world.start_ready(Spec::new(&host, &[]));
        let second = world.launch(Spec::new(&guest, &[host]));
        world.run_for(start * MS);
        world.cut(first, Cut::AllRejected, 3 * SECOND);
        world.run_for(2 * SECOND);
        world.sleep(first, 8 * SECOND);
        world.ready(second);
    }
}

#[test]
fn a_link_that_is_so_slow_that_it_seems_silent_delivers() {
    let world = &mut World::new(1);
    let (_, nodes) = pair(world);
    world.set_links(|link| link.bytes_per_second = Some(5_000));
    world.write_bytes(nodes[0], 0, 10_000);
    let time = catch_up(world, nodes, |_| {});
    assert!(time < 12 * SECOND, "{time:?}");
}

#[test]
fn a_receiver_that_pauses_loses_nothing() {
    let world = &mut World::new(1);
    let (_, nodes) = pair(world);
    world.pause(nodes[1], 4 * SECOND);
    (0..5).for_each(|key| world.write_bytes(nodes[0], key, 50_000));
    catch_up(world, nodes, |_| {});
    let sent = world.status(nodes[0]).counters.envelopes_sent;
    assert!(world.status(nodes[1]).counters.envelopes_received + 1 >= sent);
}

#[test]
fn a_link_is_back_within_seconds_after_a_flipped_bit() {
    for has_load in [false, true] {
        let world = &mut World::new(1);
        // Each write needs both nodes.
        let (seeds, nodes) = group::<2>(world, |_| {});
        if has_load {
            start_client(world, nodes[0]);
        }
        // The length, and what follows it.
        for bit in (0..32).chain([32, 50, 100]) {
            world.host(&seeds[1]).damage.flips[1] = Some(bit);
            let begun = world.now();
            nodes.iter().for_each(|node| world.write(*node, 1));
            assert_eq!(world.host(&seeds[1]).damage.flips[1], None);
            assert!(world.now() - begun < 7 * SECOND, "{bit}: {:?}", world.now() - begun);
        }
    }
}

#[test]
fn a_link_is_replaced_if_a_proxy_swallows_whole_frames() {
    for bytes in [1, 5_000, 16 << 10, 40_000] {
        let world = &mut World::new(1);
        let (all, nodes) = pair(world);
        world.write_bytes(nodes[0], 0, 300_000);
        world.host(&all[1]).damage.swallows = bytes;
        world.write_bytes(nodes[0], 1, 300_000);
        let time = catch_up(world, nodes, |_| {});
        assert!(world.host(&all[1]).damage.swallows == 0 && time < 8 * SECOND, "{bytes}: {time:?}");
    }
}

#[test]
fn a_server_whose_data_does_not_arrive_reports_it() {
    let world = &mut World::new(1);
    let [host, guest] = world.addresses();
    let first = world.start_ready(Spec::new(&host, &[]));
    world.write_bytes(first, 0, 900_000);
    world.host(&host).link.bytes_per_second = Some(20_000);
    let second = world.start(Spec::new(&guest, &[host]));
    world.run_for(15 * SECOND);
    assert!(world.status(second).leader.is_some() && !world.status(second).ready);
    world.report(second, hamok::operating::ProblemKind::Waiting);
}

#[test]
fn a_late_joiner_receives_the_state_about_once() {
    const STATE: usize = 1_000_000;
    for (round_trip, loss, speed) in [(200, 50_000, None), (40, 0, Some(125_000))] {
        for max_log_entries in [20, 1 << 16] {
            let configure = move |config: &mut Config| {
                as_lobby(config);
                (config.max_log_entries, config.trailing_log_bytes) = (max_log_entries, 0);
            };
            let world = &mut World::new(1);
            let seeds = [world.address()];
            let host = Spec::new(&seeds[0], &[]).steps_per_second(60).configure(configure);
            let host = world.start_ready(host);
            (0..100).for_each(|key| world.write_bytes(host, key + 1, STATE / 100));
            start_client(world, host);
            world.set_links(|link| {
                (link.round_trip, link.loss, link.bytes_per_second) =
                    (round_trip * MS, loss, speed);
            });
            let guest = newcomer(world, &seeds).steps_per_second(60).configure(configure);
            world.start_ready(guest);
            let sent = world.host(&seeds[0]).sent;
            assert!((STATE..3 * STATE).contains(&sent), "{round_trip}, {max_log_entries}: {sent}");
        }
    }
}
