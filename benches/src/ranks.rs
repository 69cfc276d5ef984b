//! The reads, the writes and the memory of a leaderboard.

use std::hint::black_box;

use hamok::{Call, Config, Descending, Map, Transaction};

use crate::nodes::{Disk, Nodes, processor_time, resident_bytes};
use crate::systems::Transport;

type Key = (Descending<u64>, String);

const RANKING: Map<Key, ()> = Map::new("ranking");
/// The calls that are measured of each kind, and the entries that one call writes.
const CALLS: u64 = 10_000;
const BATCH: u64 = 1_000;

/// Prints the memory per entry, and the processor time of single calls on one node.
pub(crate) fn run(entries: u64) {
    let configure = |config: &mut Config| {
        // A snapshot frees memory, which the index would then use without showing in the measurement.
        (config.max_log_entries, config.max_log_bytes) = (1 << 32, 1 << 32);
    };
    let group = &mut Nodes::found(1, Transport::Structs, configure, || Disk::Ignored);
    let empty = resident_bytes();
    for first in (0..entries).step_by(BATCH as usize) {
        call(group, RANKING.set_all((first..entries.min(first + BATCH)).map(|it| (key(it), ()))));
    }
    group.settle();
    let filled = resident_bytes();
    while call(group, RANKING.build_index()) {}
    let [map, index] = [filled - empty, resident_bytes().saturating_sub(filled)];
    println!(
        "bytes per entry: {} for the map and the log, {} for the index",
        map / entries,
        index / entries
    );

    println!("{:<24} {:>9} {:>9}", "ns per call", "median", "99 %");
    let board = RANKING.range(..);
    let view = group.nodes[0].map(&RANKING);
    let local = || view.range(&board).expect("the index is complete");
    measure("local top ten", entries, |_| black_box(Vec::from_iter(local().iter().take(10))));
    measure("local rank", entries, |key| assert!(matches!(local().rank(key), Ok(Some(_)))));
    measure("local around", entries, |key| local().around(key, 5).expect("it decodes"));
    measure("linearizable top ten", entries, |_| call(group, board.read(10)));
    measure("linearizable rank", entries, |key| {
        call(group, board.read_rank(key)).expect("it exists")
    });
    measure("linearizable around", entries, |key| call(group, board.read_around(key, 5)));
    measure("move an entry", entries, |(score, player)| {
        let mut change = Transaction::new();
        change.add(RANKING.delete((score, player.clone())));
        change.add(RANKING.set((Descending(scattered(score.0) % 1_000_000), player), ()));
        call(group, change.commit())
    });
}

/// Calls `action` with the keys of random players.
fn measure<R>(name: &str, entries: u64, mut action: impl FnMut(Key) -> R) {
    // Each kind of call has other players, so that it does not find them in the processor's caches.
    let seed = name.bytes().fold(0, |seed, byte| scattered(seed ^ u64::from(byte)));
    let mut times = Vec::from_iter((0..CALLS).map(|call| {
        let key = key(scattered(seed ^ call) % entries);
        let start = processor_time();
        black_box(action(key));
        (processor_time() - start).as_nanos()
    }));
    times.sort_unstable();
    println!("{name:<24} {:>9} {:>9}", times[times.len() / 2], times[times.len() * 99 / 100]);
}

fn call<R>(group: &mut Nodes, call: Call<R>) -> R {
    let (request, ticket) = call.into_parts().expect("the keys can be encoded");
    ticket.redeem(group.execute(0, request)).expect("the call succeeds")
}

/// Returns a random score and a name of 14 bytes.
fn key(player: u64) -> Key {
    (Descending(scattered(player) % 1_000_000), format!("player{player:08}"))
}

fn scattered(number: u64) -> u64 {
    let mixed = number.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed ^ (mixed >> 32)).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 8
}
