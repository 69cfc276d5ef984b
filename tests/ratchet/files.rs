//! Finds the files that the ratchets read.

use std::fs;
use std::path::{Path, PathBuf};

/// Folders with generated files, and with the programs and data of releases.
const SKIPPED: &[&str] = &["corpus", "dist", "node_modules", "released", "target"];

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
