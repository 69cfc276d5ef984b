//! After a recovery, the emptied servers end up in the group of the recovered one.

use hamok::operating::ProblemKind;
use hamok_sim::internal::deployments::{FolderId, Pid, Spec, World};

use super::{MS, SECOND, three_with_disks};

const NAME: &str = "servers:7401";

/// Three machines behind one name. The first runs the recovered server, and the others have empty folders.
struct Recovered {
    world: World,
    addresses: [String; 3],
    folders: [FolderId; 3],
    first: Pid,
}

impl Recovered {
    fn new(seed: u64) -> Self {
        let mut world = World::new(seed);
        let (addresses, folders, nodes) = three_with_disks(&mut world);
        let lost = world.status(nodes[0]).group;
        world.run_for(SECOND);
        for node in nodes {
            world.kill(node);
        }

        world.names().set(NAME, &addresses);
        let folders = [folders[0], world.folder(), world.folder()];
        let first = world
            .start_ready(spec(&addresses[0], folders[0]).with(|settings| settings.recover = lost));
        Self { world, addresses, folders, first }
    }

    fn start(&mut self, n: usize) -> Pid {
        self.world.start(spec(&self.addresses[n], self.folders[n]))
    }

    /// Lets a server find the recovered one, which ends before it has admitted that server.
    fn begin_to_join(&mut self) -> Pid {
        self.world.set_links(|link| link.round_trip = 20 * MS);
        let node = self.start(1);
        self.world.kill(self.first);
        self.world.run_for(500 * MS);
        assert_eq!(self.world.status(node).group, None);
        node
    }

    fn assert_no_group(&mut self, nodes: &[Pid]) {
        self.world.run_for(12 * SECOND);
        for node in nodes {
            assert_eq!(self.world.status(*node).group, None);
        }
    }

    fn assert_joined(&mut self, nodes: &[Pid]) {
        for node in nodes {
            self.world.ready(*node);
            assert_eq!(self.world.status(*node).group, self.world.status(self.first).group);
            assert_eq!(self.world.keys(*node), 1);
        }
    }
}

fn spec(address: &str, folder: FolderId) -> Spec {
    Spec::new(address, &[NAME.into()]).max_servers(3).folder(folder)
}

#[test]
fn a_server_that_has_begun_to_join_founds_no_group() {
    // The server with the lowest id would found it, and ids are random.
    for seed in 0..4 {
        let mut group = Recovered::new(seed);
        let nodes = [group.begin_to_join(), group.start(2)];
        group.assert_no_group(&nodes);
        let text = group.world.report(nodes[0], ProblemKind::Waiting);
        assert!(text.contains("has begun to join"), "{text}");

        group.first = group.start(0);
        group.assert_joined(&nodes);
    }
}

#[test]
fn a_server_that_has_begun_to_join_founds_no_group_after_a_power_cut() {
    for seed in 0..4 {
        let mut group = Recovered::new(seed);
        let node = group.begin_to_join();
        group.world.cut_power(node, MS);
        let nodes = [group.start(1), group.start(2)];
        group.assert_no_group(&nodes);

        group.first = group.start(0);
        group.assert_joined(&nodes);
    }
}

#[test]
fn a_server_that_has_begun_to_join_founds_a_group_once_it_is_emptied() {
    let mut group = Recovered::new(1);
    let node = group.begin_to_join();
    group.world.kill(node);
    group.folders[1] = group.world.folder();
    for node in [group.start(1), group.start(2)] {
        group.world.ready(node);
        assert_eq!(group.world.keys(node), 0);
    }
}

#[test]
fn servers_that_start_one_at_a_time_wait_for_the_recovered_one() {
    let mut group = Recovered::new(1);
    for n in [1, 2] {
        group.world.kill(group.first);
        let node = group.start(n);
        group.assert_no_group(&[node]);

        group.first = group.start(0);
        group.assert_joined(&[node]);
    }
}

#[test]
fn an_outdated_name_does_not_lead_an_emptied_server_into_another_group() {
    let mut group = Recovered::new(1);
    let mut outdated = group.addresses.clone();
    outdated[0] = group.world.address();
    let stranger = group.world.start_ready(Spec::new(&outdated[0], &[]));
    group.world.names().set(NAME, &outdated);
    let node = group.start(1);
    group.assert_no_group(&[node]);

    group.world.names().set(NAME, &group.addresses);
    group.world.run_for(3 * SECOND);
    group.assert_joined(&[node]);
    assert_eq!(group.world.members(stranger), 1);
}

#[test]
fn a_server_without_seeds_is_joined_if_a_name_keeps_leading_to_it() {
    let world = &mut World::new(1);
    let addresses = world.addresses::<3>();
    world.names().set(NAME, &addresses);
    let first = world.start_ready(Spec::new(&addresses[0], &[]));
    let folder = world.folder();
    let second = world.start_ready(spec(&addresses[1], folder));
    assert_eq!(world.status(second).group, world.status(first).group);
}

#[test]
fn servers_that_rejoin_after_damage_found_no_empty_group() {
    for empty_folders in [0, 2] {
        let mut world = World::new(1);
        let (addresses, mut folders, nodes) = three_with_disks(&mut world);
        for (n, node) in nodes.into_iter().enumerate() {
            world.kill(node);
            if n < empty_folders {
                folders[n] = world.folder();
            } else {
                world.damage_log(folders[n]);
            }
        }

        // The second start finds no damaged log.
        for _ in 0..2 {
            let nodes = [0, 1, 2].map(|n| {
                let spec = Spec::new(&addresses[n], &addresses).folder(folders[n]);
                world.launch(spec.with(|settings| settings.rejoins_if_damaged = true))
            });
            world.run_for(12 * SECOND);
            assert!(world.is_logged("rejoins without its data"));
            let text = world.report(nodes[2], ProblemKind::Waiting);
            assert!(text.contains("or recover it"), "{text}");

            for node in nodes {
                assert_eq!(world.status(node).group, None);
                world.kill(node);
            }
        }
    }
}
