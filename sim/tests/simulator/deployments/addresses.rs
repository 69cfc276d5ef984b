//! Addresses that cannot work, and names with several addresses.

use hamok::operating::ProblemKind;
use hamok_sim::internal::deployments::{Cut, Spec, World};

use super::{MS, SECOND, newcomer};

#[test]
fn servers_cannot_advertise_the_same_address() {
    let world = &mut World::new(1);
    let (shared, seeds) = (world.address(), world.addresses::<3>());
    let first = world.start(Spec::new(&shared, &seeds).listen(&seeds[0]));
    for listen in &seeds[1..] {
        let error = world.try_start(Spec::new(&shared, &seeds).listen(listen)).expect_err("taken");
        assert!(error.to_string().contains(&format!("advertise the address {shared}")), "{error}");
    }
    assert!(world.refusal(first, ProblemKind::SameAddress).contains(&shared));
    assert_eq!(world.status(first).group, None);
}

#[test]
fn a_seed_needs_a_host_and_a_port() {
    let world = &mut World::new(1);
    for seed in ["127.0.0.1", "server1", "server1:", "::1", "[::1]", "", "server1:70000"] {
        let spec = newcomer(world, &[seed.into()]);
        let error = world.try_start(spec).expect_err(seed).to_string();
        assert!(error.contains(&format!("{seed:?}")) && error.contains(":7401"), "{error}");
    }
}

/// The first address of each name drops packets, and the second accepts connections and is silent.
#[test]
fn addresses_that_do_not_answer_are_passed_over() {
    let world = &mut World::new(1);
    let (seeds, [lost, mute]) = ([0, 1, 2].map(|n| format!("server{n}:7401")), world.addresses());
    let former = world.start(Spec::new(&lost, &[]));
    world.cut(former, Cut::Host, 1_000 * SECOND);
    world.host(&mute).is_mute = true;
    let specs = seeds.each_ref().map(|seed| {
        let target = world.address();
        world.names().set(seed, &[lost.clone(), mute.clone(), target.clone()]);
        Spec::new(seed, &seeds).listen(&target)
    });
    for node in world.group(specs) {
        world.write(node, 1);
        assert_eq!(world.members(node), 3);
    }
}

/// Without a checksum, the leader kept the wrong address for as long as the connection lasted.
#[test]
fn a_server_joins_although_a_bit_of_its_address_has_flipped_in_a_handshake() {
    // The address begins after the length, the header, the name of the cluster and the id.
    for byte in 24..44 {
        let world = &mut World::new(1);
        world.set_links(|link| link.round_trip = 20 * MS);
        let [first, second] = world.addresses();
        world.start_ready(Spec::new(&first, &[]));

        let joiner = world.start(Spec::new(&second, std::slice::from_ref(&first)));
        world.host(&first).damage.flips[0] = Some(8 * byte + 1);
        world.ready(joiner);
        assert_eq!(world.host(&first).damage.flips[0], None);
    }
}
