//! Limits for the instructions per write, so that no change makes hamok slower unnoticed.

use std::error::Error;

use crate::compare::instructions;
use crate::kinds::Kind;
use crate::systems::{System, Transport};
use crate::writes::Workload;

/// The instructions per write that are allowed for a transport and a number of outstanding writes.
///
/// Each is up to 5 % above the measured value, since compilers differ. Lower them after an improvement.
const LIMITS: [(Transport, u64, u64); 5] = [
    (Transport::Structs, 1, 26_100),
    (Transport::Structs, 16, 13_550),
    (Transport::Structs, 256, 13_100),
    (Transport::Wire, 1, 35_600),
    (Transport::Wire, 256, 14_800),
];

/// The same for a single call on other kinds of collections.
const OF_KINDS: [(Kind, u64); 4] =
    [(Kind::Queue, 27_000), (Kind::Record, 32_600), (Kind::Jobs, 52_500), (Kind::Lock, 50_000)];

/// Measures hamok, and returns an error if it exceeds a limit.
pub(crate) fn check() -> Result<(), Box<dyn Error>> {
    println!("{:>8} {:>6} {:>12} {:>7}", "", "window", "instructions", "limit");
    let mut is_exceeded = false;
    for (transport, window, limit) in LIMITS {
        let system = System::Hamok;
        let count = instructions(Workload { system, transport, window, size: 64, writes: 0 })?;
        println!("{transport:>8} {window:>6} {count:>12} {limit:>7}");
        is_exceeded |= count > limit;
    }
    for (kind, limit) in OF_KINDS {
        let count = kind.instructions(3)?;
        println!("{:>8} {:>6} {count:>12} {limit:>7}", kind.name(), 1);
        is_exceeded |= count > limit;
    }
    if is_exceeded { Err("a write takes more instructions than allowed".into()) } else { Ok(()) }
}
