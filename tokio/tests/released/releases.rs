//! The previous release, whose servers and clients form groups with this version.

use std::env;
use std::io::{Write, stderr};
use std::process::Command;

use crate::contents::Result;
use crate::in_time;

/// The latest format version of the previous release.
pub(crate) const FORMAT: u8 = 8;

const SERVER: &str = "HAMOK_RELEASED_SERVER";

/// Runs a test that starts the released program. If that program is not built, this prints the reason instead.
pub(crate) async fn with_release(test: impl Future<Output = Result>) -> Result {
    if env::var_os(SERVER).is_some() {
        return in_time(test).await;
    }
    assert!(env::var_os("HAMOK_REQUIRE_ALL").is_none(), "{SERVER} is not set");

    // The test harness would hide the output of `eprintln!`.
    _ = writeln!(stderr(), "skipped: needs {SERVER}; see tests/released/README.md");
    Ok(())
}

/// Returns the command for `server.rs`, as built with the previous release.
pub(crate) fn released_program() -> Command {
    Command::new(env::var_os(SERVER).expect("`with_release` has checked it"))
}
