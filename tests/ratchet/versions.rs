//! Tests, benchmarks, fuzz targets and documents use the latest format version.
//!
//! `Config::new` selects format version 1. Code that needs an older version calls `Config::latest`, and
//! then names the version.

use std::fs;
use std::path::{Path, PathBuf};

/// A file that calls `Config::new` for a reason.
struct Exception {
    path: &'static str,
    calls: usize,
}

const EXCEPTIONS: &[Exception] = &[
    // It tests the constructor.
    Exception { path: "src/config.rs", calls: 1 },
    // It looks for the constructor in the manual.
    Exception { path: "tests/ratchet/front.rs", calls: 3 },
    // They only need default settings or the id of a write, and run no group.
    Exception { path: "app/src/hosting/client_runner.rs", calls: 1 },
    Exception { path: "js/engine/src/questions.rs", calls: 1 },
    Exception { path: "sim/src/coverage/usage.rs", calls: 2 },
    Exception { path: "sim/src/setup/knobs.rs", calls: 1 },
    // The plan of a run decides whether it begins with the latest version, or upgrades to it.
    Exception { path: "sim/src/setup/plan.rs", calls: 1 },
];

/// Folders with generated files, and with the programs and data of releases.
const SKIPPED: &[&str] = &["corpus", "dist", "node_modules", "released", "target"];

#[test]
fn no_harness_and_no_document_falls_behind_the_latest_format_version() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut files = Vec::new();
    collect(root, &mut files);
    for expected in ["README.md", "benches/src/nodes.rs", "fuzz/src/step/mod.rs"] {
        assert!(files.contains(&root.join(expected)), "{expected} was not found");
    }

    let mut behind = Vec::new();
    for file in files.iter().filter(|file| !file.ends_with(file!())) {
        let path = file.strip_prefix(root).expect("it lies below the root");
        let text = fs::read_to_string(file).expect("the file can be read");
        let exception = EXCEPTIONS.iter().find(|exception| path == Path::new(exception.path));
        let lines = lines_with_version_1(&text);
        if lines.len() > exception.map_or(0, |exception| exception.calls) {
            behind.push(format!("{}, lines {lines:?}", path.display()));
        }
    }
    assert!(behind.is_empty(), "replace `Config::new` by `Config::latest`:\n{}", behind.join("\n"));
}

#[test]
fn calls_and_advice_are_found_but_no_warning() {
    let text = "let config = hamok::Config::new(
        /// let config = Config::new(id, incarnation, bootstrap);
        Create it with [`Config::new`].

        let config = TlsConfig::new(files);
        Set `Config::newest_version`.

        Use `Config::latest`, because
        `Config::new` selects an old format.

        let both = [Config::latest(a, b, c), Config::new(a, b, c)];";
    assert_eq!(lines_with_version_1(text), [1, 2, 3, 11]);
}

/// The lines that call `Config::new`, or mention it in a paragraph that lacks `Config::latest`.
fn lines_with_version_1(text: &str) -> Vec<usize> {
    let is_in_name = |character: char| character.is_alphanumeric() || character == '_';
    let mut lines = Vec::new();
    for (position, name) in text.match_indices("Config::new") {
        let before = &text[..position];
        let after = &text[position + name.len()..];
        if before.ends_with(is_in_name) || after.starts_with(is_in_name) {
            continue;
        }

        let start = before.rfind("\n\n").unwrap_or(0);
        let end = text[position..].find("\n\n").map_or(text.len(), |end| position + end);
        if after.starts_with('(') || !text[start..end].contains("Config::latest") {
            lines.push(before.matches('\n').count() + 1);
        }
    }
    lines
}

/// Adds the sources in Rust and the documents below a folder.
pub(crate) fn collect(folder: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("the folder can be listed") {
        let entry = entry.expect("the folder can be listed");
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') || SKIPPED.contains(&name.as_str()) {
            continue;
        }

        if entry.file_type().expect("the entry exists").is_dir() {
            collect(&entry.path(), files);
        } else if name.ends_with(".rs") || name.ends_with(".md") {
            files.push(entry.path());
        }
    }
}
