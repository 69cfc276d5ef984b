//! What a test prints while it runs.

use std::io::{self, Write};

/// The test harness would hide `eprint!` if the test passes, and lose it if the test is interrupted.
pub(super) fn print(text: &str) {
    _ = io::stderr().write_all(format!("\n{text}").as_bytes());
}
