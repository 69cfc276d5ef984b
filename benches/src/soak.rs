//! Runs a group of three for days of simulated time, to find memory that is never released.
//!
//! The group executes a hundred operations per second and takes snapshots continuously. A node
//! restarts from its disk every hour, and leadership is transferred every ten minutes.

use hamok::operating::transfer_leadership;
use hamok::{Config, Map};

use crate::nodes::{Disk, Nodes, resident_bytes};
use crate::systems::Transport;

const VALUES: Map<u64, u64> = Map::new("values");
const NODES: u64 = 3;
const KEYS: u64 = 1_000;
const OPERATIONS_PER_TICK: u64 = 10;
const TICKS_PER_MINUTE: u64 = 600;
const MINUTES_PER_DAY: u64 = 24 * 60;

/// After each day, prints the memory of the process and the load of the node with the longest log.
pub(crate) fn run(days: u64) {
    let disk = || Disk::Kept(Box::default());
    let mut group = Nodes::found(NODES, Transport::Structs, limit, disk);
    group.failed = Some(0);
    println!("{:>4} {:>11} {:>9} {:>12}  fullest", "day", "done", "not done", "memory");
    for day in 1..=days {
        for minute in 0..MINUTES_PER_DAY {
            pass_a_minute(&mut group, day * MINUTES_PER_DAY + minute);
        }
        let (done, failed, memory) = (group.completed, group.failed, resident_bytes());
        let failed = failed.unwrap_or_default();
        println!("{day:>4} {done:>11} {failed:>9} {memory:>12}  {}", fullest(&group));
    }
}

fn pass_a_minute(group: &mut Nodes, minute: u64) {
    if minute.is_multiple_of(60) {
        let at = usize::try_from(minute / 60 % NODES).expect("there are few nodes");
        group.restart(at);
    }
    if minute % 10 == 5 {
        group.request(0, transfer_leadership(None).into_parts().expect("it is valid").0);
    }
    for tick in minute * TICKS_PER_MINUTE..(minute + 1) * TICKS_PER_MINUTE {
        for number in tick * OPERATIONS_PER_TICK..(tick + 1) * OPERATIONS_PER_TICK {
            let key = number % KEYS;
            let request = match number % 10 {
                0 => VALUES.remove(key).into_parts().map(|(request, _)| request),
                1 => VALUES.read(key).into_parts().map(|(request, _)| request),
                _ => VALUES.set(key, number).into_parts().map(|(request, _)| request),
            };
            let at = usize::try_from(number % NODES).expect("there are few nodes");
            group.request(at, request.expect("keys and values can be encoded"));
        }
        group.tick();
        group.settle();
    }
}

/// Returns the load of the node with the longest log.
fn fullest(group: &Nodes) -> String {
    let loads = group.nodes.iter().map(|node| node.status().load);
    let Some(load) = loads.max_by_key(|load| load.log_bytes) else { return String::new() };
    format!(
        "log {} entries {} bytes, snapshot {} bytes, {} sessions, {} pending",
        load.log_entries, load.log_bytes, load.snapshot_bytes, load.sessions, load.pending_requests
    )
}

fn limit(config: &mut Config) {
    config.max_log_bytes = 64 << 10;
    config.trailing_log_bytes = 8 << 10;
    config.sessions.max_sessions = 8;
    config.sessions.max_reply_bytes = 16 << 10;
}
