//! How the cost of a write grows with the size of the group and of its state.

use std::collections::VecDeque;
use std::time::Duration;

use clap::ValueEnum;
use hamok::Map;
use hamok::embedding::{Sequence, SessionId, open_session};

use crate::nodes::{Disk, Nodes, processor_time, resident_bytes};
use crate::systems::Transport;

/// What grows.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Quantity {
    /// The members of the group.
    Members,
    /// The entries of one map.
    Entries,
    /// The maps that are written in turn.
    Collections,
    /// The sessions that are used in turn.
    Sessions,
}

type Value = [[u8; 32]; 2];

const VALUES: Map<u64, Value> = Map::new("values");
const KEYS: u64 = 1_000;
/// The writes that are measured at each size, and those that are outstanding at a time.
const WRITES: u64 = 100_000;
const WINDOW: u64 = 64;
/// The size of a key and its value.
const ENTRY_BYTES: u64 = 68;

impl Quantity {
    /// Prints the time per write at each size up to `most`.
    pub(crate) fn run(self, most: u64) {
        match self {
            Self::Members => {
                println!("{:>9} {:>9}", "members", "ns/write");
                for members in [1, 3, 5, 7].into_iter().filter(|members| *members <= most) {
                    let mut group = found(members);
                    report(members, group.write(WRITES, |write| (VALUES, write % KEYS)));
                }
            }
            Self::Entries => fill(most),
            Self::Collections => {
                println!("{:>11} {:>9}", "collections", "ns/write");
                for maps in powers(1, most) {
                    let name = |map: u64| Map::named(map.to_string()).expect("the name is short");
                    let names: Vec<Map<u64, Value>> = (0..maps).map(name).collect();
                    let map = |write: u64| {
                        let at = usize::try_from(write % maps).expect("they fit into memory");
                        (names[at].clone(), write % KEYS)
                    };
                    let mut group = found(1);
                    // The first write to a map records its types, and the second one compares them.
                    group.write(maps, map);
                    group.write(maps, map);
                    report(maps, group.write(WRITES, map));
                }
            }
            Self::Sessions => {
                println!("{:>9} {:>9}", "sessions", "ns/write");
                powers(1, most).for_each(|sessions| report(sessions, write_in_sessions(sessions)));
            }
        }
    }
}

/// Fills a map, with snapshots, and prints the costs at each power of ten.
fn fill(most: u64) {
    println!("{:>9} {:>9} {:>12} {:>14}", "entries", "ns/write", "bytes/entry", "disk/log");
    let mut group = found(1);
    let (mut entries, before) = (0, resident_bytes());
    for size in powers(1_000, most) {
        let missing = size - entries;
        let (log_before, files_before) = group.written_bytes(0);
        let time = group.write(missing, |write| (VALUES, entries + write));
        entries = size;
        let (log, files) = group.written_bytes(0);
        let (log, files) = (log - log_before, files - files_before);
        let time = time.as_nanos() / u128::from(missing);
        let memory = (resident_bytes() - before) / size;
        let percent = 100 * (log + files) / log;
        println!("{size:>9} {time:>9} {:>12} {percent:>12} %", memory.saturating_sub(ENTRY_BYTES));
    }
}

/// Writes in sessions of the application. Returns the time of all writes.
fn write_in_sessions(count: u64) -> Duration {
    let configure = |config: &mut hamok::Config| config.sessions.max_sessions = count + 1;
    let mut group = Nodes::found(1, Transport::Structs, configure, || Disk::Ignored);
    let mut sessions: VecDeque<(SessionId, Sequence)> = (0..count)
        .map(|_| {
            let (request, ticket) = open_session().into_parts().expect("it has no arguments");
            let session = ticket.redeem(group.execute(0, request)).expect("it was opened");
            (session, Sequence::new(1))
        })
        .collect();
    let start = processor_time();
    for write in 0..WRITES {
        let (session, sequence) = sessions.pop_front().expect("there are sessions");
        let request = request(&VALUES, write % KEYS).in_session(session, sequence, sequence);
        group.execute(0, request);
        sessions.push_back((session, Sequence::new(sequence.get() + 1)));
    }
    processor_time() - start
}

fn found(members: u64) -> Nodes {
    Nodes::found(members, Transport::Structs, |_| (), || Disk::Counted { log: 0, files: 0 })
}

fn report(size: u64, time: Duration) {
    println!("{size:>9} {:>9}", time.as_nanos() / u128::from(WRITES));
}

fn request(map: &Map<u64, Value>, key: u64) -> hamok::embedding::Request {
    let mut value = Value::default();
    value[0][..8].copy_from_slice(&key.to_le_bytes());
    map.set(key, value).into_parts().expect("the key and the value can be encoded").0
}

/// Returns the powers of ten from `first` to `last`.
fn powers(first: u64, last: u64) -> impl Iterator<Item = u64> {
    std::iter::successors(Some(first), |size| Some(size * 10)).take_while(move |size| *size <= last)
}

impl Nodes {
    /// Writes to the maps and keys that `place` returns. Returns the processor time.
    fn write(&mut self, count: u64, place: impl Fn(u64) -> (Map<u64, Value>, u64)) -> Duration {
        let (leader, first) = (self.leader(), self.completed);
        let start = processor_time();
        let mut requested = 0;
        while self.completed - first < count {
            while requested < count && requested - (self.completed - first) < WINDOW {
                let (map, key) = place(requested);
                self.request(leader, request(&map, key));
                requested += 1;
            }
            self.turn();
        }
        processor_time() - start
    }
}
