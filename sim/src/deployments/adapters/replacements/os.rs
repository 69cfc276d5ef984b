//! Replaces `hamok_server::os`, whose documentation applies.
//!
//! [`LogFile`] and [`Disk`] run the real code of a data folder on the [simulated disk](super::fs).
#![expect(missing_docs, reason = "`hamok_server::os` documents each item")]

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read, Write};
use std::mem;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hamok::Config;
use hamok::embedding::{Incarnation, Input};
use hamok_server::Error;
use hamok_server::disk::{DiskJob, Done, Folder};

use super::net::{TcpStream, ToSocketAddrs};
use super::node::Node;
use super::operations::Handles;
pub use super::operations::{open_lock, sync_folder, sync_parents};
use super::{fs, time};
use crate::deployments::adapters::kernel::{if_running, with_kernel};
use crate::deployments::adapters::system::clocks::Clocks;
use crate::deployments::adapters::threads::park;

#[derive(Debug)]
pub struct LogFile(hamok_server::internal::LogFile);

/// Its thread is simulated, so the disk works while the loop continues.
#[derive(Debug)]
pub struct Disk(Arc<Mutex<Queue>>);

#[derive(Debug, Default)]
struct Queue {
    jobs: VecDeque<DiskJob>,
    is_dropped: bool,
}

#[derive(Debug)]
pub struct Socket(Result<TcpStream, ErrorKind>);

impl LogFile {
    #[track_caller]
    pub fn open(folder: impl AsRef<Path>, mut config: Config) -> Result<(Self, Node), Error> {
        with_kernel(|kernel| kernel.setup.shorten_log_and_steps(&mut config));
        let mut handles = Handles::new(folder.as_ref().to_owned());
        let perform = Box::new(move |operation: &_| handles.perform(operation));
        let (file, node) =
            hamok_server::internal::LogFile::open_with(folder.as_ref(), config.clone(), perform)?;
        Ok((Self(file), Node::observed(node, config, Location::caller())))
    }

    pub fn persist(&mut self, write: hamok::embedding::Write) -> Result<Input, Error> {
        self.0.persist(write)
    }

    pub fn take_warnings(&mut self) -> Vec<String> {
        self.0.take_warnings()
    }
}

impl Disk {
    pub fn start(folder: PathBuf, on_done: impl FnMut(Done) + Send + 'static) -> io::Result<Self> {
        let queue = Arc::default();
        let shared = Arc::clone(&queue);
        let thread = Box::new(move || run_disk(folder, &shared, on_done));
        with_kernel(|kernel| kernel.state.new_threads.push(thread));
        Ok(Self(queue))
    }

    pub fn submit(&self, job: DiskJob) {
        locked(&self.0).jobs.push_back(job);
        with_kernel(|kernel| kernel.state.is_unparked = true);
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        locked(&self.0).is_dropped = true;
        if_running(|kernel| kernel.state.is_unparked = true);
    }
}

fn run_disk(path: PathBuf, queue: &Mutex<Queue>, mut on_done: impl FnMut(Done)) {
    let mut folder = Folder::new(path.clone());
    let mut handles = Handles::new(path);
    loop {
        for job in mem::take(&mut locked(queue).jobs) {
            folder.submit(job);
        }
        let operation = folder.next_operation();
        while let Some(done) = folder.next_done() {
            on_done(done);
        }

        let is_dropped = locked(queue).is_dropped;
        match operation {
            Some(operation) => folder.complete(handles.perform(&operation)),
            None if is_dropped => return,
            None => park(),
        }
    }
}

fn locked(queue: &Mutex<Queue>) -> MutexGuard<'_, Queue> {
    queue.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Socket {
    #[must_use]
    pub fn connect(address: &str) -> Self {
        let target = address
            .to_socket_addrs()
            .and_then(|mut all| all.next().ok_or(ErrorKind::NotFound.into()));
        match target {
            Ok(target) => Self::accepted(TcpStream::begin_connect(target)),
            Err(error) => Self(Err(error.kind())),
        }
    }

    #[must_use]
    pub fn accepted(stream: TcpStream) -> Self {
        Self(stream.set_nonblocking(true).map(|()| stream).map_err(|error| error.kind()))
    }

    #[track_caller]
    pub fn is_open(&mut self) -> io::Result<bool> {
        match self.stream()?.check_connected() {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(false),
            result => result.map(|()| true),
        }
    }

    fn stream(&mut self) -> io::Result<&mut TcpStream> {
        self.0.as_mut().map_err(|kind| (*kind).into())
    }
}

impl Read for Socket {
    #[track_caller]
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.stream()?.read(buffer)
    }
}

impl Write for Socket {
    #[track_caller]
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream()?.write(bytes)
    }

    #[track_caller]
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream()?.write_all(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The addresses of a run have no names, so this calls `on_done` at once.
pub fn resolve(
    address: String,
    on_done: impl FnOnce(io::Result<Vec<String>>) + Send + 'static,
) -> io::Result<()> {
    on_done(address.to_socket_addrs().map(|all| all.map(|it| it.to_string()).collect()));
    Ok(())
}

#[must_use]
pub fn now() -> Duration {
    time::read(Clocks::running)
}

#[must_use]
pub fn slept() -> Duration {
    time::read(Clocks::slept)
}

#[track_caller]
pub fn random() -> io::Result<[u8; 32]> {
    Ok(with_kernel(|kernel| std::array::from_fn(|_| kernel.rng.raw() as u8)))
}

#[track_caller]
pub fn incarnation() -> io::Result<Incarnation> {
    Ok(Incarnation::new(with_kernel(|kernel| kernel.rng.raw())))
}

#[track_caller]
pub fn create_folder(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path)
}

#[track_caller]
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)
}

/// A simulated disk allows a colon.
#[must_use]
pub fn folder_name(address: &str) -> String {
    address.to_owned()
}

/// A simulated file has no permissions.
pub fn inherit(_: &fs::File, _: &Path) {}

/// A simulated file has no owner that could explain an error.
#[must_use]
pub fn explain(error: io::Error, _: &Path) -> io::Error {
    error
}

/// No other program holds a simulated file.
pub fn retry_while_held<T>(mut change: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    change()
}

#[track_caller]
pub fn sync_file(file: &fs::File) -> io::Result<()> {
    file.sync_all()
}
