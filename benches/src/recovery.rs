//! How long a new member takes to get a large state: from the log, and from a snapshot.

use std::time::Duration;

use hamok::embedding::Bootstrap;
use hamok::{Map, NodeId, Ticks};

use crate::nodes::{Disk, Nodes, config, per_second, processor_time};
use crate::systems::Transport;

const VALUES: Map<u64, [[u8; 32]; 2]> = Map::new("values");

/// Prints the processor time of both nodes until a new member has the whole state.
pub(crate) fn run(entries: u64) {
    for (source, log_bytes) in [("log", u64::MAX), ("snapshot", 8 << 20)] {
        let mut group = filled(entries, log_bytes);
        let time = join(&mut group);
        let speed = per_second(entries, time);
        println!("{entries} entries from the {source}: {:.2} s, {speed} per s", time.as_secs_f64());
    }
}

/// Founds a group of one node, whose map has so many entries.
fn filled(entries: u64, max_log_bytes: u64) -> Nodes {
    let configure = |config: &mut hamok::Config| {
        config.max_log_bytes = max_log_bytes;
        config.max_log_entries = u64::MAX;
    };
    let mut group = Nodes::found(1, Transport::Structs, configure, || Disk::Ignored);
    for first in (0..entries).step_by(100) {
        let entries = (first..entries.min(first + 100)).map(|key| (key, [[0; 32]; 2]));
        let (request, _) = VALUES.set_all(entries).into_parts().expect("they can be encoded");
        group.request(0, request);
        group.turn();
    }
    group.tick_until(|group| group.nodes[0].status().load.pending_requests == 0);
    group
}

/// Lets a node join, and waits until it has the same state. Returns the processor time.
fn join(group: &mut Nodes) -> Duration {
    let start = processor_time();
    add_second(group);
    group.tick_until(has_caught_up);
    processor_time() - start
}

pub(crate) fn add_second(group: &mut Nodes) {
    let contacts = vec![NodeId::new(1)];
    group.add(config(NodeId::new(2), Bootstrap::Join { contacts, voter: true }), Disk::Ignored);
}

pub(crate) fn has_caught_up(group: &Nodes) -> bool {
    let [first, second] = &group.nodes[..] else { return false };
    second.idle_ticks() > Ticks::ZERO && first.status().digest == second.status().digest
}
