//! The name of the running test, and the command that runs it again.

use std::path::Path;
use std::{env, thread};

use crate::reports::shell_word;

/// How the running test was started.
pub(super) struct Invocation {
    /// Empty outside a test.
    pub(super) test: String,
    pub(super) command: String,
}

impl Invocation {
    /// Must be called on the thread of the test, which has its name.
    #[expect(clippy::disallowed_methods, reason = "only reports depend on the result")]
    pub(super) fn current() -> Self {
        let thread = thread::current();
        let test = thread.name().filter(|name| *name != "main").unwrap_or_default();
        let arguments = Vec::from_iter(env::args_os().map(|word| word.display().to_string()));
        let package = env::var("CARGO_PKG_NAME").ok();
        Self { test: test.to_owned(), command: command(test, package.as_deref(), &arguments) }
    }
}

/// `arguments` begins with the path of the program.
fn command(test: &str, package: Option<&str>, arguments: &[String]) -> String {
    let program = Path::new(arguments.first().map_or("", String::as_str));
    let profile = profile_of_test(program);
    let is_doc_test = program.file_stem().is_some_and(|name| name == "rust_out");
    if test.is_empty() && profile.is_none() && !is_doc_test {
        return Vec::from_iter(arguments.iter().map(shell_word)).join(" ");
    }

    let mut words = vec!["cargo", "test"];
    if is_doc_test {
        words.push("--doc");
    }
    if let Some(package) = package {
        words.extend(["-p", package]);
    }
    // The profile decides whether debug assertions and overflows panic.
    match profile {
        None | Some("debug") => {}
        Some("release") => words.push("--release"),
        Some(profile) => words.extend(["--profile", profile]),
    }

    if !test.is_empty() {
        words.extend([test, "--", "--exact"]);
        if arguments.iter().any(|word| word == "--ignored" || word == "--include-ignored") {
            words.push("--include-ignored");
        }
    }
    words.join(" ")
}

/// Cargo builds tests in `PROFILE/build/PACKAGE/HASH/out`. Returns `None` for a program in another folder.
fn profile_of_test(program: &Path) -> Option<&str> {
    let folder = |level| program.ancestors().nth(level)?.file_name()?.to_str();
    if folder(1)? != "out" || folder(4)? != "build" {
        return None;
    }
    folder(5)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_runs_the_same_test_in_the_same_profile() {
        for (test, started, expected) in [
            ("a::b", "target/debug/build/shop/1/out/x-1", "cargo test -p shop a::b -- --exact"),
            ("", "target/fast/build/shop/1/out/x-1", "cargo test -p shop --profile fast"),
            ("", "rustdoctest1/rust_out", "cargo test --doc -p shop"),
            ("", "target/debug/soak a*", "target/debug/soak 'a*'"),
            (
                "b",
                "target/release/build/shop/1/out/x-1 --ignored",
                "cargo test -p shop --release b -- --exact --include-ignored",
            ),
        ] {
            let arguments = Vec::from_iter(started.split(' ').map(str::to_owned));
            assert_eq!(command(test, Some("shop"), &arguments), expected);
        }
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the test is about this program")]
    fn cargo_has_built_this_test_where_the_command_expects_it() {
        let program = env::args_os().next().unwrap();
        assert!(profile_of_test(Path::new(&program)).is_some(), "{}", program.display());
    }
}
