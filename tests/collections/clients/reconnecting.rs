//! Where and when a client connects after it has lost its server.

use std::time::Duration;

use hamok::Lock;
use hamok::clients::{Client, ClientInput, ClientOutput, GatewayInput, GatewaySettings};

use super::World;

const SEAT: Lock<u8> = Lock::new("seat");

struct Attempt {
    /// The time since the loss of the connection.
    after: Duration,
    address: usize,
}

/// Returns the next attempts of a client, while all servers are silent.
fn attempts(world: &mut World, client: usize, count: usize) -> Vec<Attempt> {
    let client = &mut world.clients[client].client;
    let mut attempts = Vec::new();
    let mut lost_at = None;
    let mut now = world.now;

    while attempts.len() < count {
        let mut outputs = Vec::new();
        let next_step = client.step(now, None::<ClientInput>, &mut outputs);
        for output in outputs {
            if let ClientOutput::Close(_) = output {
                lost_at.get_or_insert(now);
            } else if let ClientOutput::Connect { address, .. } = output {
                attempts.push(Attempt { after: now - lost_at.unwrap(), address });
            }
        }
        now = next_step;
    }
    attempts
}

/// Returns when the next attempts of a client begin, from the loss of its connection on. Each fails at once.
fn refused_attempts(world: &mut World, client: usize, count: usize) -> Vec<Duration> {
    let client = &mut world.clients[client].client;
    let mut attempts = Vec::new();
    let mut now = world.now;
    let mut input = Some(ClientInput::Closed(1, "reset".into()));

    while attempts.len() < count {
        let mut outputs = Vec::new();
        let next_step = client.step(now, input.take(), &mut outputs);
        if let Some(&ClientOutput::Connect { connection, .. }) = outputs.last() {
            attempts.push(now - world.now);
            input = Some(ClientInput::Closed(connection, "refused".into()));
        } else {
            now = next_step;
        }
    }
    attempts
}

#[test]
fn a_client_hurries_past_silent_servers_only_while_its_lease_runs_out() {
    let mut world = World::new();
    let owner = world.client(1);
    let idle = world.client(1);
    world.call(owner, SEAT.acquire(1)).unwrap();

    let hurried = attempts(&mut world, owner, 20);
    assert!(hurried[8].after < Duration::from_secs(9));
    assert!(hurried[3].after - hurried[2].after > Duration::from_secs(3), "for a slower network");
    assert!(hurried[19].after - hurried[18].after > Duration::from_secs(8));
    assert!(attempts(&mut world, idle, 3)[2].after > Duration::from_secs(9));
}

#[test]
fn a_client_backs_off_once_the_ttl_of_its_lease_has_passed() {
    let mut world = World::new();
    let owner = world.client(1);
    world.call(owner, SEAT.acquire(1)).unwrap();

    let ttl = GatewaySettings::default().lease_time;
    let mut longest_within_ttl = Duration::ZERO;
    let mut longest_later = Duration::ZERO;
    for pair in refused_attempts(&mut world, owner, 100).windows(2) {
        let longest = if pair[0] < ttl { &mut longest_within_ttl } else { &mut longest_later };
        *longest = (pair[1] - pair[0]).max(*longest);
    }

    assert!((500..=1_000).contains(&longest_within_ttl.as_millis()), "{longest_within_ttl:?}");
    assert!((4_000..=5_000).contains(&longest_later.as_millis()), "{longest_later:?}");
}

#[test]
fn each_list_of_addresses_replaces_the_last_and_follows_the_configured_ones() {
    let texts = |list: &[&str]| Vec::from_iter(list.iter().map(ToString::to_string));
    let mut world = World::new();
    let client = world.client(1);
    world.held_updates.insert(world.link(client));
    world.clients[client].client = Client::with_addresses(texts(&["a:1", "b:1"]), 7);
    world.until(|world| world.view(client).status().ready);

    for advertised in [["c:1", "d:1", "e:1"], ["f:1", "b:1", "d:1"]] {
        world.members[1].gateway.accept(world.now, GatewayInput::Advertise(texts(&advertised)));
        world.settle();
    }
    assert_eq!(world.clients[client].addresses, ["a:1", "b:1", "f:1", "d:1"]);

    let mut order =
        Vec::from_iter(attempts(&mut world, client, 8).iter().map(|attempt| attempt.address));
    assert_eq!(order[..4], order[4..]);
    order[..2].sort_unstable();
    order[2..4].sort_unstable();
    assert_eq!(order[..4], [0, 1, 2, 3]);
}
