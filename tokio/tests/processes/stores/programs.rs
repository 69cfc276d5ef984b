//! Finds and starts the programs of servers.

use std::collections::BTreeSet;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::{env, fs};

use rustix::process::geteuid;

/// The id of the user and the group `nobody`.
const NOBODY: u32 = 65534;

/// Returns the path of a program. If it is missing, prints one line for all tests that need it.
pub(crate) fn find(program: &str, product: &str, package: &'static str) -> Option<PathBuf> {
    static REPORTED: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());

    let path = env::var_os("PATH").unwrap_or_default();
    // Debian installs servers outside the path of ordinary users.
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let debian = versions.map(|version| version.path().join("bin")).chain(["/usr/sbin".into()]);
    let mut files = debian.chain(env::split_paths(&path)).map(|folder| folder.join(program));
    let found = files.find(|file| file.is_file());
    if found.is_none() {
        assert!(
            env::var_os("HAMOK_REQUIRE_ALL").is_none(),
            "{program} is missing; install {package}"
        );
        if REPORTED.lock().expect("no thread panicked").insert(package) {
            // The test harness would capture `eprintln!`.
            let line = format!("skipped: tests with {product}; install {package}\n");
            std::io::stderr().write_all(line.as_bytes()).expect("standard error is open");
        }
    }
    found
}

/// Returns the command for a program that refuses to run as root, and lets it write to `folder`.
pub(crate) fn unprivileged(program: &Path, folder: &Path) -> Command {
    let mut command = Command::new(program);
    command.current_dir(folder);
    if geteuid().is_root() {
        std::os::unix::fs::chown(folder, Some(NOBODY), Some(NOBODY)).expect("root may do this");
        command.uid(NOBODY).gid(NOBODY);
    }
    command
}
