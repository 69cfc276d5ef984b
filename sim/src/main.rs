//! The command `hamok-sim`.

mod command;

use std::process::ExitCode;

/// Runs allocate many small values, which takes much longer with the allocator of the system.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    command::main()
}
