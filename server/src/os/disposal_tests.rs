//! When the space of a replaced log is freed.

use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::time::Duration;
use std::{fs, thread};

use tempfile::{TempDir, tempdir};

use super::files::Handles;
use super::reserve::{LARGE_LOG_BYTES, is_suitable};
use crate::disk::{File, Operation};

const LOG_BYTES: usize = 8 << 20;
const RENAME: Operation = Operation::Rename { from: File::NewLog, to: File::Log };

/// Its log has replaced a large one.
struct Folder {
    handles: Handles,
    path: PathBuf,
    /// Otherwise each replaced log is closed at once.
    has_steps: bool,
    _root: TempDir,
}

impl Folder {
    fn new() -> Self {
        let root = tempdir().unwrap();
        let path = root.path().canonicalize().unwrap();
        let has_steps = is_suitable(&fs::File::open(&path).unwrap());
        let mut folder = Self { handles: Handles::new(path.clone()), path, has_steps, _root: root };

        folder.replace();
        folder.perform(&Operation::Truncate { file: File::Log, length: LARGE_LOG_BYTES });
        folder.replace();
        folder.wait_until_closed();

        folder.write(LOG_BYTES);
        folder.perform(&Operation::Sync(File::Log));
        // As during each replacement.
        folder.perform(&Operation::Read { file: File::Log, offset: 0, length: 10 });
        folder
    }

    fn perform(&mut self, operation: &Operation) {
        self.handles.perform(operation).unwrap();
    }

    fn write(&mut self, bytes: usize) {
        self.perform(&Operation::WriteAt { file: File::Log, offset: 0, bytes: vec![7; bytes] });
    }

    fn replace(&mut self) {
        for operation in [Operation::Create(File::NewLog), RENAME, Operation::SyncFolder] {
            self.perform(&operation);
        }
    }

    /// Returns the disk space of the replaced log in KiB, for each handle that this process has of it.
    fn replaced_kib(&self) -> Vec<u64> {
        let deleted = self.path.join("log (deleted)");
        let mut sizes = Vec::new();
        for entry in fs::read_dir("/proc/self/fd").unwrap().flatten() {
            if fs::read_link(entry.path()).is_ok_and(|target| target == deleted)
                && let Ok(metadata) = fs::metadata(entry.path())
            {
                sizes.push(metadata.blocks() / 2);
            }
        }
        sizes
    }

    #[track_caller]
    fn wait_until(&self, holds: impl Fn(&[u64]) -> bool) {
        for _ in 0..1000 {
            if holds(&self.replaced_kib()) {
                return;
            }
            thread::sleep(Duration::from_millis(5));
        }
        panic!("the replaced log has {:?} KiB", self.replaced_kib());
    }

    #[track_caller]
    fn wait_until_closed(&self) {
        self.wait_until(<[u64]>::is_empty);
    }

    #[track_caller]
    fn wait_for_step(&self, holds: impl Fn(u64) -> bool) {
        if self.has_steps {
            self.wait_until(|sizes| matches!(sizes, &[kib] if holds(kib)));
        } else {
            self.wait_until_closed();
        }
    }
}

#[test]
fn a_replaced_log_shrinks_with_the_time_and_faster_than_the_new_one_grows() {
    let mut folder = Folder::new();
    folder.replace();
    folder.wait_for_step(|kib| (6000..8000).contains(&kib));

    folder.write(1 << 20);
    folder.wait_for_step(|kib| (2000..5000).contains(&kib));

    folder.write(2 << 20);
    folder.wait_until_closed();
}

#[test]
fn a_replaced_log_is_whole_until_the_rename_is_durable() {
    let mut folder = Folder::new();
    folder.perform(&Operation::Create(File::NewLog));
    folder.perform(&RENAME);
    folder.write(1 << 20);

    thread::sleep(Duration::from_millis(300));
    folder.wait_for_step(|kib| kib >= 8192);
}

#[test]
fn a_reader_gets_the_whole_log_after_it_was_replaced() {
    let mut folder = Folder::new();
    let mut reader = fs::File::open(folder.path.join("log")).unwrap();
    folder.replace();
    folder.write(1 << 20);
    folder.write(LOG_BYTES);
    folder.wait_until(|handles| handles.len() == 1);

    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes).unwrap();
    assert!(bytes == vec![7; LOG_BYTES]);
}

#[test]
fn a_link_keeps_the_whole_log_after_it_was_replaced() {
    let mut folder = Folder::new();
    let link = folder.path.join("backup");
    fs::hard_link(folder.path.join("log"), &link).unwrap();
    folder.replace();
    folder.write(1 << 20);
    folder.write(LOG_BYTES);
    folder.wait_until_closed();

    assert!(fs::read(link).unwrap() == vec![7; LOG_BYTES]);
}

#[test]
fn the_next_replacement_and_a_stop_free_the_rest() {
    for operation in [Operation::Create(File::NewLog), Operation::Unlock] {
        let mut folder = Folder::new();
        folder.replace();
        folder.perform(&operation);
        folder.wait_until_closed();
    }
}
