//! The contents of the files with tokens or certificates, at one moment.

use std::collections::BTreeMap;
use std::fs;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use crate::limited;

/// Far more than all the authorities of a system.
pub(crate) const MAX_FILE_BYTES: usize = 32 << 20;

/// Reads each file once. Unlike the time of a file, its contents also show that a link has another target.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Files(BTreeMap<PathBuf, File>);

#[derive(Clone, PartialEq, Eq)]
struct File {
    contents: Result<Vec<u8>, String>,
    /// False for a pipe, whose second read would block or return nothing.
    is_regular: bool,
}

impl Files {
    /// Returns the contents of a file, or why it cannot be read.
    pub(crate) fn read(&mut self, path: &Path) -> Result<Vec<u8>, String> {
        let first_read = || File { contents: contents(path), is_regular: !is_special(path) };
        self.0.entry(path.to_owned()).or_insert_with(first_read).contents.clone()
    }

    pub(crate) fn can_change(&self) -> bool {
        self.0.values().any(|file| file.is_regular)
    }

    /// Returns the present contents of the same files. A pipe keeps its first contents.
    pub(crate) fn read_again(&self) -> Self {
        let mut present = self.clone();
        for (path, file) in present.0.iter_mut().filter(|(_, file)| file.is_regular) {
            file.contents = if is_special(path) {
                Err("it is no longer a regular file".into())
            } else {
                contents(path)
            };
        }
        present
    }
}

fn contents(path: &Path) -> Result<Vec<u8>, String> {
    let read = |file| limited::read_all(BufReader::new(file), MAX_FILE_BYTES);
    fs::File::open(path).and_then(read).map_err(|error| error.to_string())
}

fn is_special(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|metadata| !metadata.is_file())
}
