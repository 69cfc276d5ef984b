//! Counts the instructions of single calls within a long run.
//!
//! Callgrind resets its counters at one function of this file, and writes a numbered profile at another.

use std::error::Error;
use std::fs;
use std::hint::{black_box, spin_loop};
use std::path::Path;
use std::process::{Command, Stdio};

/// The result of one [`count`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Count {
    pub(super) instructions: u64,
    /// The number at the end of the name of its file.
    pub(super) profile: usize,
}

/// Runs this program in callgrind, with its arguments and a further one. Returns its counts in their order.
#[expect(clippy::disallowed_methods, reason = "it starts a copy of this process")]
pub(super) fn run_copy(
    argument: &str,
    kept_in: Option<&str>,
) -> Result<Vec<Count>, Box<dyn Error>> {
    let temporary = std::env::temp_dir().join(format!("hamok-bench-{}", std::process::id()));
    let folder = kept_in.map_or(temporary.as_path(), Path::new);
    fs::create_dir(folder).map_err(|error| format!("cannot create {folder:?}: {error}"))?;

    let status = Command::new("valgrind")
        .args(["--quiet", "--tool=callgrind", "--instr-atstart=no"])
        .args(["--zero-before=*callgrind::begin_count*", "--dump-before=*callgrind::end_count*"])
        .arg(format!("--callgrind-out-file={}", folder.join("profile").display()))
        .arg(std::env::current_exe()?)
        .args(std::env::args().skip(1))
        .arg(argument)
        .status();
    let counts = read_counts(folder);
    if kept_in.is_none() {
        fs::remove_dir_all(folder)?;
    }

    let status =
        status.map_err(|error| format!("cannot count instructions: {error}; install valgrind"))?;
    if status.success() { counts } else { Err(format!("valgrind failed: {status}").into()) }
}

fn read_counts(folder: &Path) -> Result<Vec<Count>, Box<dyn Error>> {
    let mut counts = Vec::new();
    for profile in 1.. {
        let Ok(text) = fs::read_to_string(folder.join(format!("profile.{profile}"))) else { break };
        let total = text.lines().find_map(|line| line.strip_prefix("totals: "));
        let instructions = total.ok_or("a profile has no total")?.parse()?;
        if instructions == 0 {
            return Err("callgrind has counted nothing".into());
        }
        counts.push(Count { instructions, profile });
    }
    Ok(counts)
}

/// Lets the callgrind that runs this process begin to count.
#[expect(clippy::disallowed_methods, reason = "`vgdb` finds callgrind by the id of this process")]
pub(super) fn start() -> Result<(), Box<dyn Error>> {
    let mut vgdb = Command::new("vgdb")
        .arg(format!("--pid={}", std::process::id()))
        .args(["--max-invoke-ms=0", "instrumentation", "on"])
        .stderr(Stdio::null())
        .spawn()?;

    // Callgrind only looks for commands while its program computes.
    loop {
        match vgdb.try_wait()? {
            Some(status) if status.success() => return Ok(()),
            Some(status) => return Err(format!("vgdb failed: {status}").into()),
            None => spin_loop(),
        }
    }
}

/// Writes a profile of this function.
pub(super) fn count(run: &mut dyn FnMut()) {
    begin_count();
    run();
    end_count();
}

// Their bodies differ, so that the compiler does not merge them.
#[inline(never)]
fn begin_count() {
    black_box(0);
}

#[inline(never)]
fn end_count() {
    black_box(1);
}
