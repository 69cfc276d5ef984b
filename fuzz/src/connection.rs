//! Any bytes for the decoders of the handshake, and of the frames after it.
//!
//! Two real machines form a group and write to it. The input replaces the bytes of one send, so all bytes before it
//! are genuine. Its first four bytes select that send:
//!
//! | byte | meaning |
//! |---|---|
//! | 0 | the place (bits 2 and 3), and whether lengths and checksums are corrected (4) |
//! | 1 | the number of earlier sends at that place |
//! | 2 | the position at which the bytes are split |
//! | 3 | whether the servers form a lobby (bit 0), and whether the run outlasts their timeouts (all other bits) |

use crate::machine::{VALUES, read, request_of};
use crate::servers::{Fault, Network, Place, Setup, Trap};

/// Runs the servers with the replaced bytes.
///
/// # Panics
/// If a machine panics or violates a rule of the target [`machine`](crate::machine).
pub fn run(input: &[u8]) {
    let Some((&[mode, skip, split, options], bytes)) = input.split_first_chunk() else { return };

    let mut network = network(options & 1 == 1);
    network.traps.push(Trap {
        place: Place::ALL[usize::from(mode >> 2 & 3)],
        skip: skip % MAX_SKIP,
        fault: Fault::Replace(bytes.to_vec()),
        repairs: mode & REPAIRS != 0,
        split: split.into(),
    });
    exchange(&mut network);

    if options | 1 == u8::MAX {
        for _ in 0..ROUNDS_OF_TIMEOUT {
            network.run_round();
        }
    }
    for host in &network.hosts {
        read(host.checked.machine());
    }
}

/// Returns inputs that replace a send by itself, with their names: the first and the longest send at each place.
#[must_use]
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let mut seeds = seeds_of("streams", network(false), 0);
    seeds.extend(seeds_of("trunks", network(true), 1));
    seeds
}

fn seeds_of(kind: &str, mut network: Network, options: u8) -> Vec<(String, Vec<u8>)> {
    exchange(&mut network);

    let mut seeds = Vec::new();
    for (place_bits, place) in (0..).zip(Place::ALL) {
        let at_place = network.sent.iter().filter(|(other, _)| *other == place);
        let sends: Vec<_> = (0..MAX_SKIP).zip(at_place.map(|(_, bytes)| bytes)).collect();
        let longest = sends.iter().max_by_key(|(_, bytes)| bytes.len());

        for (name, send) in [("first", sends.first()), ("longest", longest)] {
            let Some((skip, bytes)) = send else { continue };
            let header = [place_bits << 2 | REPAIRS, *skip, 0, options];
            let name = format!("{kind}-{place:?}-{name}").to_lowercase();
            seeds.push((name, [&header, &bytes[..]].concat()));
        }
    }
    seeds
}

fn network(is_lobby: bool) -> Network {
    Network::new(Setup { servers: 2, is_lobby, ..Setup::default() })
}

/// Forms the group. Each server then makes small writes, which share a bundle, and one that needs several pieces.
fn exchange(network: &mut Network) {
    network.form_group();
    for server in 0..network.hosts.len() {
        for length in [1, 2, 3] {
            network.request(server, request_of(VALUES.set(0, "x".repeat(length))));
        }
    }
    network.run_round();

    network.request(0, request_of(VALUES.set(1, "x".repeat(4200))));
    for _ in 0..3 {
        network.run_round();
    }
}

const REPAIRS: u8 = 1 << 4;
/// A run has about this many sends of messages.
const MAX_SKIP: u8 = 32;
/// A handshake, and a stream without progress, fail after five seconds.
const ROUNDS_OF_TIMEOUT: usize = 120;
