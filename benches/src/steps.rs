//! The longest single step with a large state: normally, while snapshots are written, while one is
//! sent and installed, after a restart, and when all entries expire.
//!
//! It includes the allocator, but not the encoding of outputs. Every run has the same steps, so each
//! step counts with its shortest time in three runs. That leaves out most pauses of the machine.

use std::time::Duration;

use hamok::{Config, Map, Ticks};

use crate::nodes::{Disk, Nodes};
use crate::recovery::{add_second, has_caught_up};
use crate::systems::Transport;

type Value = [[u8; 32]; 2];

const VALUES: Map<u64, Value> = Map::new("first half");
const MORE: Map<u64, Value> = Map::new("second half");
/// The entries of one bulk call.
const BULK: usize = 50;
const LIFETIME: Ticks = Ticks::new(1000);

/// Prints the durations of the steps in each situation.
pub(crate) fn run(entries: u64) {
    println!("{:<34} {:>8} {:>9} {:>9} {:>9}", "", "steps", "median", "99.99 %", "longest");
    let mut situations = measure(entries);
    for _ in 0..2 {
        for ((_, steps), (_, again)) in situations.iter_mut().zip(measure(entries)) {
            assert_eq!(steps.len(), again.len(), "the runs differ");
            steps.iter_mut().zip(again).for_each(|(step, again)| *step = again.min(*step));
        }
    }
    situations.into_iter().for_each(|(what, steps)| print(&what, steps));
}

/// Returns the situations, and the durations of their steps.
fn measure(entries: u64) -> Vec<(String, Vec<Duration>)> {
    let mut situations = Vec::new();
    let mut report = |group: &mut Nodes, what: &str, at: usize| {
        let steps = &mut group.steps.as_mut().expect("the steps are measured")[at];
        situations.push((what.to_owned(), std::mem::take(steps)));
    };
    let mut group = filled(entries, u64::MAX, [VALUES, MORE]);
    report(&mut group, "filling, no snapshot", 0);
    set_singly(&mut group, entries / 20);
    report(&mut group, "single sets, no snapshot", 0);
    drop(group);

    let mut group = filled(entries, 8 << 20, [VALUES, MORE]);
    report(&mut group, "filling, snapshots on the way", 0);
    let before = group.nodes[0].status().counters.snapshots_taken;
    set_singly(&mut group, entries);
    let taken = group.nodes[0].status().counters.snapshots_taken - before;
    report(&mut group, &format!("single sets, {taken} snapshots written"), 0);

    add_second(&mut group);
    group.tick_until(|group| !group.nodes[1].map(&MORE).is_empty());
    report(&mut group, "sending a snapshot", 0);
    report(&mut group, "installing a snapshot", 1);
    group.tick_until(has_caught_up);
    report(&mut group, "applying the log after it", 1);
    drop(group);

    let mut group = filled(entries, 8 << 20, [VALUES, MORE]);
    report(&mut group, "filling, snapshots on the way", 0);
    group.execute(0, VALUES.clear().into_parts().expect("it has no arguments").0);
    group.tick_until(|group| group.nodes[0].idle_ticks() > Ticks::ZERO);
    report(&mut group, "clearing half, and after", 0);
    let digest = group.nodes[0].status().digest;
    group.restart(0);
    group.tick_until(|group| group.nodes[0].status().digest == digest);
    report(&mut group, "restoring a snapshot", 0);
    drop(group);

    let expiring = [VALUES, MORE].map(|half| half.expires_after(LIFETIME));
    let mut group = filled(entries, u64::MAX, expiring);
    report(&mut group, "filling with entries that expire", 0);
    group.tick_until(|group| group.nodes[0].map(&MORE).is_empty());
    report(&mut group, "all expire in the same tick", 0);
    situations
}

/// Founds a group of one node with so many entries, and measures all steps.
fn filled(entries: u64, max_log_bytes: u64, halves: [Map<u64, Value>; 2]) -> Nodes {
    let configure = |config: &mut Config| {
        config.max_log_bytes = max_log_bytes;
        config.max_log_entries = u64::MAX;
    };
    let disk = || Disk::Kept(Box::default());
    let mut group = Nodes::found(1, Transport::Structs, configure, disk);
    group.measure_steps();
    for first in (0..entries).step_by(BULK) {
        let half = &halves[usize::from(first >= entries / 2)];
        let entries = (first..first + BULK as u64).map(|key| (scatter(key), value(key)));
        group.execute(0, half.set_all(entries).into_parts().expect("they can be encoded").0);
    }
    group
}

fn set_singly(group: &mut Nodes, count: u64) {
    for key in 0..count {
        let half = if key % 2 == 0 { &VALUES } else { &MORE };
        let call = half.set(scatter(key), value(key + 1));
        group.execute(0, call.into_parts().expect("they can be encoded").0);
    }
}

fn print(what: &str, mut steps: Vec<Duration>) {
    steps.sort_unstable();
    let count = steps.len();
    let [median, most, longest] =
        [5_000, 9_999, 10_000].map(|share| micros(steps[(count - 1) * share / 10_000]));
    println!("{what:<34} {count:>8} {median:>9} {most:>9} {longest:>9}");
}

/// Returns keys in a scattered order.
fn scatter(key: u64) -> u64 {
    key.wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

fn value(key: u64) -> Value {
    let mut value = Value::default();
    value[0][..8].copy_from_slice(&key.to_le_bytes());
    value
}

fn micros(duration: Duration) -> String {
    format!("{:.1} µs", duration.as_secs_f64() * 1e6)
}
