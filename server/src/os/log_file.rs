//! The file of a bare node, on the files of the operating system.

use std::path::Path;

use hamok::{Config, Node};

use super::files::Handles;
use crate::error::Error;
use crate::log_file::LogFile;

impl LogFile {
    /// Creates the folder if necessary, locks it, and restores the node from it. Without a log, it creates a new node.
    ///
    /// So the node bootstraps again after its folder was lost. Never pass [`Bootstrap::Found`](hamok::embedding::Bootstrap::Found) at a
    /// restart, and pass a new [incarnation](super::incarnation) at each start.
    ///
    /// ```
    /// use hamok::embedding::{Bootstrap, Input, Output};
    /// use hamok::{Config, NodeId, Ticks};
    /// use hamok_server::os::{self, LogFile};
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// let bootstrap = Bootstrap::Discover { peers: [1, 2, 3].map(NodeId::new).to_vec() };
    /// let config = Config::latest(NodeId::new(1), os::incarnation()?, bootstrap);
    /// let (mut log, mut node) = LogFile::open(&folder, config)?;
    ///
    /// let mut inputs = Vec::new();
    /// for output in node.step(Input::Tick(Ticks::ZERO)) {
    ///     if let Output::Persist(write) = output {
    ///         inputs.push(log.persist(write)?); // for the next step
    ///     }
    /// }
    /// # assert_eq!(inputs.len(), 1);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// No error changes the log.
    ///
    /// | error | cause | what to do |
    /// |---|---|---|
    /// | [`Error::Disk`] | Another process uses the folder, or the disk fails. | End that process, or repair the disk. |
    /// | [`Error::Damaged`] | The log is damaged, or is an old copy. | [Move the folder aside](hamok::manual::bare_core#a-damaged-or-lost-file). |
    /// | [`Error::Restore`] | The log belongs to another node or a later release, or `config` is not valid. | Correct the program. |
    /// | [`Error::Config`] | There is no log, and `config` is not valid. | Correct the program. |
    pub fn open(folder: impl AsRef<Path>, config: Config) -> Result<(Self, Node), Error> {
        let mut handles = Handles::new(folder.as_ref().to_owned());
        Self::open_with(folder.as_ref(), config, Box::new(move |it| handles.perform(it)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::io::{self, ErrorKind};
    use std::sync::{Arc, Mutex};
    use std::time::Duration;
    use std::{fs, mem};

    use hamok::embedding::{Bootstrap, Input, Output, RequestId, RestoreError, Write};
    use hamok::{Map, NodeId, Ticks};
    use tempfile::tempdir;

    use super::*;
    use crate::disk::{DiskError, File, Operation, Reply};

    const TEXTS: Map<u64, String> = Map::new("texts");

    fn config(id: u64) -> Config {
        let incarnation = crate::os::incarnation().unwrap();
        let mut config = Config::latest(NodeId::new(id), incarnation, Bootstrap::Found);
        config.max_log_bytes = 4_096;
        config.trailing_log_bytes = 0;
        config
    }

    /// Passes an input, and continues until the node has no work.
    fn pass(log: &mut LogFile, node: &mut Node, input: Input) -> Result<(), Error> {
        let mut inputs = VecDeque::from([input]);
        while !inputs.is_empty() || node.idle_ticks() == Ticks::ZERO {
            for output in node.step(inputs.pop_front().unwrap_or(Input::Tick(Ticks::ZERO))) {
                if let Output::Persist(write) = output {
                    inputs.push_back(log.persist(write)?);
                }
            }
        }
        Ok(())
    }

    fn set(log: &mut LogFile, node: &mut Node, key: u64, value: &str) -> Result<(), Error> {
        let (request, _) = TEXTS.set(key, value).into_parts().unwrap();
        pass(log, node, Input::Request(RequestId::new(key), request))
    }

    fn restart(folder: &Path) -> (LogFile, Node) {
        let (mut log, mut node) = LogFile::open(folder, config(1)).unwrap();
        pass(&mut log, &mut node, Input::Tick(Ticks::new(1))).unwrap();
        (log, node)
    }

    fn first_write(node: &mut Node) -> Write {
        let first = node.step(Input::Tick(Ticks::ZERO)).remove(0);
        let Output::Persist(write) = first else { panic!("{first}") };
        write
    }

    /// Chooses the operations that fail.
    type Fault = Arc<Mutex<fn(&Operation) -> Option<ErrorKind>>>;

    /// Opens a folder in which no time passes. Also returns its fault, and the sum of its waits.
    fn faulty(folder: &Path) -> (LogFile, Node, Fault, Arc<Mutex<Duration>>) {
        let fault: Fault = Arc::new(Mutex::new(|_| None));
        let waited = Arc::new(Mutex::new(Duration::ZERO));
        let (chosen, sum) = (fault.clone(), waited.clone());
        let mut handles = Handles::new(folder.to_owned());
        let perform = move |operation: &Operation| {
            if let Operation::Wait(time) = operation {
                *sum.lock().unwrap() += *time;
                return Ok(Reply::Done);
            }
            match chosen.lock().unwrap()(operation) {
                Some(kind) => Err(io::Error::from(kind)),
                None => handles.perform(operation),
            }
        };
        let (log, node) = LogFile::open_with(folder, config(1), Box::new(perform)).unwrap();
        (log, node, fault, waited)
    }

    fn kind_of(error: Error) -> ErrorKind {
        let Error::Disk(DiskError::File { error, .. }) = error else { panic!("{error}") };
        error.kind()
    }

    #[test]
    fn a_node_keeps_its_data_and_a_short_file_through_compactions_and_restarts() {
        let root = tempdir().unwrap();
        let folder = root.path().join("new/folder");
        for round in 0..3 {
            let (mut log, mut node) = restart(&folder);
            assert_eq!(node.status().identity.life.number(), round + 1);
            let last = round.checked_sub(1).map(|before| format!("{before:100}"));
            assert_eq!(node.map(&TEXTS).get(0).unwrap(), last);

            for _ in 0..100 {
                set(&mut log, &mut node, 0, &format!("{round:100}")).unwrap();
            }
            assert_eq!(log.take_warnings(), [""; 0]);
        }
        assert!(fs::metadata(folder.join("log")).unwrap().len() < 10_000);
        assert!(!folder.join("log.new").exists());
    }

    #[test]
    fn a_folder_is_locked_until_its_file_is_dropped() {
        let root = tempdir().unwrap();
        let first = restart(root.path());
        for _ in 0..2 {
            let second = LogFile::open(root.path(), config(1));
            assert!(matches!(second, Err(Error::Disk(DiskError::InUse { .. }))), "{second:?}");
        }
        drop(first);
        restart(root.path());
    }

    #[test]
    fn a_refused_start_changes_no_file() {
        let root = tempdir().unwrap();
        drop(restart(root.path()));
        let files = || ["id", "log"].map(|name| fs::read(root.path().join(name)).unwrap());

        let before = files();
        let error = LogFile::open(root.path(), config(2)).unwrap_err();
        assert!(matches!(error, Error::Restore { error: RestoreError::WrongNode { .. }, .. }));
        assert_eq!(files(), before);

        let [id, mut damaged] = before;
        damaged[40] ^= 1;
        fs::write(root.path().join("log"), &damaged).unwrap();
        let error = LogFile::open(root.path(), config(1)).unwrap_err();
        assert!(matches!(error, Error::Damaged { .. }), "{error}");
        assert_eq!(files(), [id, damaged]);
    }

    #[test]
    fn a_log_with_a_second_name_is_replaced_and_not_changed() {
        let root = tempdir().unwrap();
        drop(restart(root.path()));
        let backup = root.path().join("backup");
        fs::hard_link(root.path().join("log"), &backup).unwrap();
        let before = fs::read(&backup).unwrap();

        let (mut log, mut node) = restart(root.path());
        set(&mut log, &mut node, 1, "later").unwrap();
        assert_eq!(fs::read(&backup).unwrap(), before);
    }

    #[test]
    fn no_write_is_confirmed_after_a_failed_sync() {
        let root = tempdir().unwrap();
        let (mut log, mut node, fault, _) = faulty(root.path());
        set(&mut log, &mut node, 1, "kept").unwrap();

        *fault.lock().unwrap() = |it| matches!(it, Operation::Sync(_)).then_some(ErrorKind::Other);
        assert_eq!(kind_of(set(&mut log, &mut node, 2, "lost").unwrap_err()), ErrorKind::Other);
        *fault.lock().unwrap() = |_| None;
        assert_eq!(kind_of(set(&mut log, &mut node, 3, "lost").unwrap_err()), ErrorKind::Other);

        drop(log);
        let (_, node) = restart(root.path());
        assert_eq!(node.map(&TEXTS).get(1).unwrap().as_deref(), Some("kept"));
    }

    #[test]
    fn a_repeated_write_and_that_of_another_node_are_errors() {
        let root = tempdir().unwrap();
        let (mut log, mut node) = LogFile::open(root.path(), config(1)).unwrap();
        let write = first_write(&mut node);
        log.persist(write.clone()).unwrap();
        assert_eq!(kind_of(log.persist(write.clone()).unwrap_err()), ErrorKind::InvalidInput);

        drop(log);
        let (mut log, _) = LogFile::open(root.path(), config(1)).unwrap();
        let error = log.persist(write).unwrap_err();
        assert!(error.to_string().contains("expected write 1"), "{error}");
    }

    #[test]
    fn a_write_waits_five_seconds_for_a_file_descriptor_and_then_fails_with_the_cause() {
        let root = tempdir().unwrap();
        let (mut log, mut node, fault, waited) = faulty(root.path());
        *fault.lock().unwrap() =
            |it| matches!(it, Operation::Create(_)).then_some(ErrorKind::WouldBlock);

        assert_eq!(
            kind_of(log.persist(first_write(&mut node)).unwrap_err()),
            ErrorKind::WouldBlock
        );
        assert_eq!(mem::take(&mut *waited.lock().unwrap()).as_secs(), 5);
        assert!(log.take_warnings()[0].contains("ulimit -n"));
    }

    #[test]
    fn a_log_that_cannot_be_shortened_continues_and_keeps_few_warnings() {
        let root = tempdir().unwrap();
        let (mut log, mut node, fault, _) = faulty(root.path());
        set(&mut log, &mut node, 0, "first").unwrap();

        *fault.lock().unwrap() =
            |it| (*it == Operation::Create(File::NewLog)).then_some(ErrorKind::StorageFull);
        for _ in 0..60 {
            set(&mut log, &mut node, 0, &"x".repeat(5_000)).unwrap();
        }
        let warnings = log.take_warnings();
        assert_eq!(warnings.len(), 16);
        assert!(warnings[0].contains("cannot shorten the log"), "{warnings:?}");
        assert_eq!(log.take_warnings(), [""; 0]);
    }
}
