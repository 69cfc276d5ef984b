//! Whole servers in simulated time: with service names, copied folders, reused addresses and bad networks.

mod addresses;
mod audit;
mod copies;
mod evenings;
mod founding;
mod homes;
mod kept_matches;
mod leaving;
mod links;
mod lobbies;
mod pauses;
mod players;
mod presses;
mod problems;
mod recovery;
mod seats;
mod seeds;
mod streams;

use std::time::Duration;

use hamok::{Config, Ticks};
use hamok_sim::internal::deployments::{FolderId, Pid, Spec, World};

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// Starts a [group](World::group) of three servers with disks.
fn three_with_disks(world: &mut World) -> ([String; 3], [FolderId; 3], Vec<Pid>) {
    let (seeds, folders) = (world.addresses(), [(); 3].map(|()| world.folder()));
    let nodes = world.group((0..3).map(|n| Spec::new(&seeds[n], &seeds).folder(folders[n])));
    (seeds, folders, nodes)
}

/// Describes a server at a new address.
fn newcomer(world: &mut World, seeds: &[String]) -> Spec {
    Spec::new(&world.address(), seeds)
}

/// Sets the timeouts of a lobby.
fn as_lobby(config: &mut Config) {
    (config.election_timeout, config.lock_timeout) = (Ticks::new(20), Ticks::new(120));
}
