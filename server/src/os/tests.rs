//! The jobs of a data folder on real files. The simulator tests kills and power cuts.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::mpsc;
use std::{fs, iter};

use hamok::embedding::{Bootstrap, Incarnation, Input, Output, RequestId, Stored, Write};
use hamok::operating::Index;
use hamok::{Config, Map, Node, NodeId, Ticks};
use tempfile::{TempDir, tempdir};

use super::files::Handles;
use super::{Disk, folder_name};
use crate::disk::{DiskError, DiskJob, Ending, File, Folder, Job, Operation, Outcome};

const TEXTS: Map<u64, String> = Map::new("texts");

/// A folder whose operations the test performs.
struct Manual {
    folder: Folder,
    handles: Handles,
    root: TempDir,
}

impl Manual {
    fn open() -> Self {
        let root = tempdir().expect("a folder");
        let path = root.path().to_owned();
        let mut manual =
            Self { folder: Folder::new(path.clone()), handles: Handles::new(path), root };
        manual.perform([Job::Open], |_| None);
        manual
    }

    /// Performs jobs and all their operations, except those for which `fault` returns an error.
    fn perform(
        &mut self,
        jobs: impl IntoIterator<Item = Job>,
        mut fault: impl FnMut(&Operation) -> Option<io::Error>,
    ) -> Vec<Outcome> {
        for job in jobs {
            self.folder.submit(DiskJob(job));
        }
        while let Some(operation) = self.folder.next_operation() {
            let result = fault(&operation).map_or_else(|| self.handles.perform(&operation), Err);
            self.folder.complete(result);
        }
        iter::from_fn(|| self.folder.next_done()).map(|done| done.0).collect()
    }

    /// Performs operations until a job has an outcome. The replacement of the log remains unfinished.
    fn perform_until_outcome(&mut self, job: Job) {
        self.folder.submit(DiskJob(job));
        while iter::from_fn(|| self.folder.next_done())
            .all(|done| matches!(done.0, Outcome::Debug(_)))
        {
            let operation = self.folder.next_operation().expect("the job has an outcome");
            self.folder.complete(self.handles.perform(&operation));
        }
    }

    fn has(&self, file: File) -> bool {
        self.root.path().join(file.name()).exists()
    }
}

/// Returns the writes of a node that sets `count` values of `bytes` bytes. Its log holds 12 of them.
fn writes(count: u64, bytes: usize) -> Vec<Write> {
    writes_within(count, bytes, 12 * bytes as u64)
}

fn writes_within(count: u64, bytes: usize, max_log_bytes: u64) -> Vec<Write> {
    let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
    config.max_log_bytes = max_log_bytes;
    let mut node = Node::new(config).expect("it is valid");
    let text = "x".repeat(bytes);
    let requests = (1..=count).map(|number| {
        let (request, _) = TEXTS.set(number % 10, &text).into_parts().expect("a string is valid");
        Input::Request(RequestId::new(number), request)
    });
    let mut writes = Vec::new();
    for input in iter::once(Input::Tick(Ticks::new(1))).chain(requests) {
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            for output in node.step(input) {
                if let Output::Persist(write) = output {
                    inputs.push(Input::Persisted(write.id()));
                    writes.push(write);
                }
            }
        }
    }
    writes
}

fn stored_in(folder: &Path) -> Stored {
    Stored::decode(&fs::read(folder.join("log")).expect("it exists")).expect("it is valid")
}

fn applied(writes: &[Write]) -> Stored {
    let mut stored = Stored::new();
    for write in writes {
        stored.apply(write).expect("they are in order");
    }
    stored
}

/// Performs jobs on a thread, drops it, and returns the outcomes once it has ended.
fn on_thread(folder: &Path, jobs: impl IntoIterator<Item = Job>) -> Vec<Outcome> {
    let (disk, outcomes) = start(folder);
    for job in jobs {
        disk.submit(DiskJob(job));
    }
    drop(disk);
    outcomes.iter().collect()
}

fn start(folder: &Path) -> (Disk, mpsc::Receiver<Outcome>) {
    let (sender, outcomes) = mpsc::channel();
    let disk = Disk::start(folder.to_owned(), move |done| drop(sender.send(done.0)));
    (disk.expect("a thread"), outcomes)
}

#[test]
fn waiting_writes_share_one_write_and_one_sync() {
    let mut folder = Manual::open();
    let mut writes = writes(5, 1000).into_iter().map(Job::Write);
    folder.perform(writes.next(), |_| None);
    let mut operations = Vec::new();
    let outcomes = folder.perform(writes, |operation| {
        operations.push(operation.clone());
        None
    });
    assert!(matches!(operations[..], [Operation::WriteAt { .. }, Operation::Sync(File::Log)]));
    assert!(matches!(outcomes[..], [Outcome::Persisted { .. }]), "{outcomes:?}");
}

#[test]
fn a_sync_covers_at_most_1024_writes_and_none_is_lost() {
    let mut folder = Manual::open();
    let writes = writes_within(2_051, 1, 1 << 30);
    let mut count = 0;
    for (batch, syncs) in [(&writes[..1_024], 1), (&writes[1_024..2_049], 2)] {
        let outcomes = folder.perform(batch.iter().cloned().map(Job::Write), |_| None);
        let persisted =
            outcomes.iter().filter(|outcome| matches!(outcome, Outcome::Persisted { .. }));
        assert_eq!(persisted.count(), syncs);
        count += batch.len();
        assert!(stored_in(folder.root.path()) == applied(&writes[..count]));
    }
}

#[test]
fn a_large_append_is_synced_in_parts_that_end_at_sector_boundaries() {
    let mut folder = Manual::open();
    let writes = writes_within(30, 300_000, 1 << 30);
    let mut jobs = writes.iter().cloned().map(Job::Write);
    folder.perform(jobs.next(), |_| None);

    let mut offsets = Vec::new();
    let mut unsynced = 0;
    folder.perform(jobs, |operation| {
        if let Operation::WriteAt { offset, bytes, .. } = operation {
            offsets.push(*offset);
            unsynced += bytes.len();
            assert!(unsynced <= 4 << 20);
        } else if *operation == Operation::Sync(File::Log) {
            unsynced = 0;
        }
        None
    });

    assert_eq!(offsets[1..], [4 << 20, 8 << 20]);
    assert_eq!(unsynced, 0);
    assert!(stored_in(folder.root.path()) == applied(&writes));
}

#[test]
fn a_start_writes_the_end_of_its_log_again() {
    let writes = writes_within(25, 300_000, 1 << 30);
    let (last, earlier) = writes.split_last().expect("there are writes");
    let valid: Vec<u8> = earlier.iter().cloned().flat_map(Write::into_frames).flatten().collect();
    assert_eq!(valid.len() >> 20, 6);

    let root = tempdir().expect("a folder");
    let path = root.path().to_owned();
    fs::write(path.join("log"), [&valid[..], &[1, 2, 3]].concat()).expect("it is written");
    let folder = Folder::new(path.clone());
    let mut next_offset = 2 << 20;

    let mut manual = Manual { folder, handles: Handles::new(path), root };
    manual.perform([Job::Open, Job::Write(last.clone())], |operation| {
        if let Operation::WriteAt { offset, bytes, .. } = operation {
            assert_eq!(*offset, next_offset);
            next_offset += bytes.len() as u64;
        }
        None
    });
    assert!(stored_in(manual.root.path()) == applied(&writes));
}

#[test]
fn a_log_is_complete_at_all_times_while_it_is_replaced_in_parts() {
    let mut folder = Manual::open();
    let writes = writes(40, 300_000);
    let mut expected = Stored::new();
    let mut parts = 0;
    for write in &writes {
        expected.apply(write).expect("they are in order");
        folder.perform_until_outcome(Job::Write(write.clone()));
        assert_eq!(stored_in(folder.root.path()).last(), expected.last());
        parts += usize::from(folder.has(File::NewLog));
    }
    let images = writes.iter().filter(|write| write.to_append().is_some()).count();
    assert!(images > 1 && parts > 2 * images, "{images} images in {parts} parts");
    folder.perform([Job::Close(Ending::Stopped)], |_| None);
    let whole = stored_in(folder.root.path());
    assert!(whole.start().index > Index::ZERO, "it has a snapshot");

    let outcomes = on_thread(folder.root.path(), [Job::Open]);
    let is_whole =
        matches!(&outcomes[0], Outcome::Opened { log: Some(Ok(log)), .. } if **log == whole);
    assert!(is_whole, "the pieces of the log have another result");
}

#[test]
fn a_server_that_stops_leaves_no_incomplete_log() {
    let mut folder = Manual::open();
    let mut writes = writes(20, 300_000).into_iter();
    folder.perform_until_outcome(Job::Write(writes.next().expect("the first image")));
    while !folder.has(File::NewLog) {
        folder.perform_until_outcome(Job::Write(writes.next().expect("one is an image")));
    }
    folder.perform([Job::Close(Ending::Stopped)], |_| None);
    assert!(!folder.has(File::NewLog));
    assert_eq!(stored_in(folder.root.path()).start().index, Index::ZERO, "it is the old log");
}

#[test]
fn an_append_takes_the_space_of_an_incomplete_log() {
    let mut folder = Manual::open();
    let writes = writes(20, 1000);
    let mut jobs = writes.iter().cloned().map(Job::Write);
    folder.perform(jobs.next(), |_| None);
    let new = folder.root.path().join("log.new");
    let outcomes = folder.perform(jobs, |operation| {
        let is_full = matches!(operation, Operation::WriteAt { .. }) && new.exists();
        is_full.then(|| ErrorKind::StorageFull.into())
    });
    assert!(matches!(outcomes[..], [Outcome::Warning(_), Outcome::Persisted { .. }]));
    assert_eq!(stored_in(folder.root.path()).last(), applied(&writes).last());
}

#[test]
#[cfg(unix)]
fn a_necessary_file_is_awaited_until_the_server_stops() {
    let image = || Job::Write(writes(0, 1000).remove(0));
    let run = |jobs| {
        let mut errors = [24, 24, 23].map(io::Error::from_raw_os_error).into_iter();
        Manual::open().perform(jobs, |operation| {
            matches!(operation, Operation::Create(_)).then(|| errors.next())?
        })
    };
    let outcomes = run(vec![image()]);
    assert!(matches!(outcomes[..], [Outcome::Warning(_), _, Outcome::Persisted { .. }]));
    let outcomes = run(vec![image(), Job::Close(Ending::Stopped)]);
    assert!(matches!(outcomes[..], [Outcome::Failed(_), Outcome::Closed]), "{outcomes:?}");
}

#[test]
fn a_dropped_thread_finishes_its_writes_and_unlocks_the_folder() {
    let root = tempdir().expect("a folder");
    let writes = writes(5, 1000);
    let folder = root.path().join("not/yet");
    let jobs = writes.iter().cloned().map(Job::Write);
    on_thread(&folder, [Job::Open, Job::StoreId(NodeId::new(7))].into_iter().chain(jobs));
    let outcomes = on_thread(&folder, [Job::Open, Job::Close(Ending::Left)]);
    let [Outcome::Opened { id, log: Some(Ok(stored)), can_append: true, .. }, Outcome::Closed] =
        &outcomes[..]
    else {
        panic!("{outcomes:?}")
    };
    assert_eq!((*id, &**stored), (Some(NodeId::new(7)), &applied(&writes)));
    assert!(folder.join("log.left").exists() && !folder.join("log").exists());
}

#[test]
fn a_folder_that_is_in_use_is_not_changed() {
    let root = tempdir().expect("a folder");
    let (first, opened) = start(root.path());
    first.submit(DiskJob(Job::Open));
    opened.recv().expect("it is open");
    let files = ["log", "log.new"].map(|name| root.path().join(name));
    for file in &files {
        fs::write(file, "").expect("it is written");
    }
    let outcomes = on_thread(
        root.path(),
        [Job::Open, Job::SetAside(File::DamagedLog), Job::Close(Ending::Left)],
    );
    assert!(matches!(outcomes[..], [Outcome::Failed(DiskError::InUse { .. }), Outcome::Closed]));
    assert!(files.iter().all(|file| file.exists()));
}

#[test]
fn opening_reports_an_invalid_id_and_only_removes_an_incomplete_log() {
    let root = tempdir().expect("a folder");
    let torn =
        [writes(0, 1000).remove(0).into_frames().flatten().collect::<Vec<u8>>(), vec![1, 2, 3]]
            .concat();
    for (name, bytes) in [("id", &[b'7', 0xff][..]), ("log", &torn), ("log.new", &torn)] {
        fs::write(root.path().join(name), bytes).expect("it is written");
    }
    let outcomes = on_thread(root.path(), [Job::Open]);
    let [Outcome::Warning(text), Outcome::Opened { id: None, log: Some(Ok(_)), .. }, _] =
        &outcomes[..]
    else {
        panic!("{outcomes:?}")
    };
    assert!(text.contains("invalid node id"), "{text}");
    assert_eq!(fs::read(root.path().join("log")).expect("it exists"), torn);
    assert!(!root.path().join("log.new").exists());
}

#[test]
fn only_the_first_4096_bytes_of_an_id_are_read() {
    for (bytes, expected) in [(4_096, Some(NodeId::new(7))), (4_097, None)] {
        let root = tempdir().expect("a folder");
        fs::write(root.path().join("id"), format!("{:>bytes$}", 7)).expect("it is written");
        let outcomes = on_thread(root.path(), [Job::Open]);
        let [.., Outcome::Opened { id, .. }, _] = &outcomes[..] else { panic!("{outcomes:?}") };
        assert_eq!(
            (*id, matches!(outcomes[0], Outcome::Warning(_))),
            (expected, expected.is_none())
        );
    }
}

#[test]
#[cfg(unix)]
fn a_link_that_changes_later_does_not_redirect_the_writes() {
    let root = tempdir().expect("a folder");
    let [link, first, second] = ["current", "first", "second"].map(|name| root.path().join(name));
    let point_to = |target| {
        fs::create_dir(target).expect("the name is free");
        std::os::unix::fs::symlink(target, &link).expect("the name is free");
    };
    point_to(&first);
    let (disk, outcomes) = start(&link);
    disk.submit(DiskJob(Job::Open));
    outcomes.recv().expect("it is open");
    fs::remove_file(&link).expect("it exists");
    point_to(&second);
    disk.submit(DiskJob(Job::Write(writes(0, 1000).remove(0))));
    drop(disk);
    while outcomes.recv().is_ok() {}
    assert!(first.join("log").exists() && !second.join("log").exists());
}

#[test]
#[cfg(target_os = "linux")]
fn a_replaced_log_of_any_size_is_closed() -> io::Result<()> {
    let folder = tempdir()?;
    let path = folder.path().canonicalize()?;
    let mut handles = Handles::new(path.clone());
    for size in [1, 5 << 20, 2] {
        handles.perform(&Operation::Create(File::NewLog))?;
        handles.perform(&Operation::Rename { from: File::NewLog, to: File::Log })?;
        handles.perform(&Operation::WriteAt {
            file: File::Log,
            offset: 0,
            bytes: vec![7; size],
        })?;
        assert!(fs::read(path.join("log"))? == vec![7; size]);
    }
    for _ in 0..1000 {
        let open =
            fs::read_dir("/proc/self/fd")?.flatten().flat_map(|entry| fs::read_link(entry.path()));
        if open.filter(|target| target.starts_with(&path)).count() == 1 {
            return Ok(());
        }
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
    Err(ErrorKind::TimedOut.into())
}

#[test]
fn a_server_that_leaves_waits_two_seconds_for_a_reader_of_its_log() {
    for (refusals, is_moved) in [(100, true), (101, false)] {
        let mut folder = Manual::open();
        folder.perform(writes(0, 1000).into_iter().map(Job::Write), |_| None);

        let mut errors = iter::repeat_n(ErrorKind::ResourceBusy, refusals);
        let outcomes = folder.perform([Job::Close(Ending::Left)], |operation| {
            if let Operation::Wait(_) = operation {
                // This skips the wait.
                return Some(ErrorKind::Interrupted.into());
            }
            matches!(operation, Operation::Rename { .. })
                .then(|| errors.next())?
                .map(io::Error::from)
        });

        assert!(matches!(&outcomes[0], Outcome::Warning(text) if text.contains("another program")));
        assert_eq!(folder.has(File::LeftLog), is_moved);
    }
}

#[test]
fn a_failed_sync_is_never_repeated() {
    let mut error = Some(ErrorKind::ResourceBusy.into());
    let outcomes = Manual::open()
        .perform(writes(0, 1000).into_iter().map(Job::Write), |operation| {
            error.take_if(|_| matches!(operation, Operation::Sync(_)))
        });
    assert!(matches!(outcomes[..], [Outcome::Failed(_)]), "{outcomes:?}");
}

#[test]
fn a_log_with_another_link_is_not_continued() -> io::Result<()> {
    let root = tempdir()?;
    fs::write(
        root.path().join("log"),
        writes(0, 1000).remove(0).into_frames().flatten().collect::<Vec<u8>>(),
    )?;
    fs::hard_link(root.path().join("log"), root.path().join("backup"))?;

    let outcomes = on_thread(root.path(), [Job::Open]);
    assert!(matches!(outcomes[0], Outcome::Opened { can_append: false, .. }), "{outcomes:?}");
    Ok(())
}

#[test]
fn a_rename_replaces_a_read_only_file_with_a_long_path() -> io::Result<()> {
    let root = tempdir()?;
    let folder = root.path().join("a".repeat(150)).join("b".repeat(150));
    let [old, new] = ["log", "log.new"].map(|name| folder.join(name));
    fs::create_dir_all(&folder)?;
    fs::write(&old, "old")?;
    fs::write(&new, "new")?;
    let mut permissions = old.metadata()?.permissions();
    permissions.set_readonly(true);
    fs::set_permissions(&old, permissions)?;

    super::rename(&new, &old)?;
    assert_eq!(fs::read_to_string(old)?, "new");
    Ok(())
}

#[test]
fn an_address_names_a_folder_and_only_windows_changes_it() {
    let root = tempdir().expect("a folder");
    for address in ["127.0.0.1:7401", "[::1]:7401"] {
        assert_eq!(folder_name(address) != address, cfg!(windows));
        let outcomes = on_thread(&root.path().join(folder_name(address)), [Job::Open]);
        assert!(matches!(outcomes[0], Outcome::Opened { .. }), "{outcomes:?}");

        let outcomes = on_thread(&root.path().join(address), [Job::Open]);
        assert_eq!(format!("{outcomes:?}").contains("allows no colon"), cfg!(windows));
    }
}

#[test]
#[cfg(windows)]
fn a_start_waits_for_a_program_that_shares_nothing() -> io::Result<()> {
    use std::os::windows::fs::OpenOptionsExt;

    let root = tempdir()?;
    let image = Job::Write(writes(0, 1000).remove(0));
    on_thread(root.path(), [Job::Open, Job::StoreId(NodeId::new(7)), image]);

    for name in ["lock", "id", "log"] {
        let reader = fs::File::options().read(true).share_mode(0).open(root.path().join(name))?;
        let (disk, outcomes) = start(root.path());
        disk.submit(DiskJob(Job::Open));
        assert!(matches!(outcomes.recv(), Ok(Outcome::Warning(_))), "{name}");

        drop(reader);
        assert!(matches!(outcomes.recv(), Ok(Outcome::Opened { can_append: true, .. })), "{name}");
        drop(disk);
        while outcomes.recv().is_ok() {}
    }
    Ok(())
}
