//! A group of three nodes that run as separate processes, each with its own folder.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::node;
use crate::ports::reserve_address;

/// The longest wait for a condition, with a margin for a busy machine.
const MAX_WAIT: Duration = Duration::from_secs(60);
/// The longest wait for a reply. It exceeds the request timeout of a node; a paused node does not
/// reply.
const MAX_REPLY_TIME: Duration = Duration::from_secs(2);

/// The number of lines of each node's output that a failed test prints.
const LAST_LINES: usize = 100;

/// Three processes that run [`node`]s. They are killed on drop.
pub(crate) struct Processes {
    /// The URL of the external store, for each process.
    stores: [String; 3],
    folder: TempDir,
    peers: Vec<SocketAddr>,
    clients: Vec<SocketAddr>,
    running: Vec<Mutex<Option<Child>>>,
}

impl Processes {
    /// Starts the processes. Each has the URL of an external store, or an empty text.
    pub(crate) fn start(stores: [String; 3]) -> Self {
        let addresses = reserve_addresses(6);
        let processes = Self {
            stores,
            folder: TempDir::new().expect("a temporary folder can be created"),
            peers: addresses[..3].to_vec(),
            clients: addresses[3..].to_vec(),
            running: (0..3).map(|_| Mutex::new(None)).collect(),
        };
        for node in 0..3 {
            std::fs::create_dir(processes.folder_of(node)).expect("the folder can be created");
            processes.spawn(node);
        }
        processes
    }

    pub(crate) fn spawn(&self, node: usize) {
        self.spawn_limited(node, "");
    }

    /// Starts a process with fewer resources. `limits` are commands of the shell.
    pub(crate) fn spawn_limited(&self, node: usize, limits: &str) {
        let seeds: Vec<String> = self.peers.iter().map(ToString::to_string).collect();
        let arguments = [&seeds[node..=node], &seeds].concat();
        let folder = self.data_folder(node).display().to_string();
        let clients = self.clients[node].to_string();
        let child = node::command((&self.stores[node], limits), &folder, &clients, &arguments)
            .stdout(Stdio::null())
            .stderr(append_to(&self.stderr_path(node)))
            .spawn()
            .expect("the program starts");
        *self.running[node].lock().expect("no thread panicked") = Some(child);
    }

    /// The address at which a node accepts other nodes.
    pub(crate) fn peer_address(&self, node: usize) -> SocketAddr {
        self.peers[node]
    }

    /// Kills a process with SIGKILL.
    pub(crate) fn kill(&self, node: usize) {
        self.signal(node, Signal::KILL);
        let mut process = self.running[node].lock().expect("no thread panicked");
        let mut child = process.take().expect("the process is running");
        child.wait().expect("the process is a child");
    }

    /// Waits until a process has ended by itself, and returns its exit code.
    pub(crate) fn wait_for_end(&self, node: usize) -> Option<i32> {
        let mut process = self.running[node].lock().expect("no thread panicked").take();
        let mut status = None;
        wait_until("the process has ended", || {
            let process = process.as_mut().expect("the process was running");
            status = process.try_wait().expect("the process is a child");
            status.is_some()
        });
        status.and_then(|status| status.code())
    }

    pub(crate) fn signal(&self, node: usize, signal: Signal) {
        let id = i32::try_from(self.process_id(node)).ok().and_then(Pid::from_raw);
        kill_process(id.expect("a process id is valid"), signal).expect("the process is a child");
    }

    pub(crate) fn process_id(&self, node: usize) -> u32 {
        let process = self.running[node].lock().expect("no thread panicked");
        process.as_ref().expect("the process is running").id()
    }

    /// Opens a connection for lines to a node.
    pub(crate) fn connect(&self, node: usize) -> io::Result<TcpStream> {
        TcpStream::connect(self.clients[node])
    }

    /// Sends a line to a node and returns its reply, or `None` if there is none in time.
    pub(crate) fn ask(&self, node: usize, line: &str) -> Option<String> {
        let mut stream = self.connect(node).ok()?;
        stream.set_read_timeout(Some(MAX_REPLY_TIME)).ok()?;
        stream.write_all(format!("{line}\n").as_bytes()).ok()?;
        let mut answer = String::new();
        BufReader::new(stream).read_line(&mut answer).ok()?;
        answer.ends_with('\n').then(|| answer.trim_end().to_owned())
    }

    /// Waits until one of these nodes is the leader.
    pub(crate) fn leader_of(&self, nodes: &[usize]) -> usize {
        let mut leader = None;
        wait_until("one of the nodes leads", || {
            let leads = |node: &usize| {
                self.ask(*node, "STATUS").is_some_and(|status| status.starts_with("leader"))
            };
            leader = nodes.iter().copied().find(leads);
            leader.is_some()
        });
        leader.expect("the wait has succeeded")
    }

    /// Waits until all nodes have applied the same entries and have the same state.
    pub(crate) fn wait_until_all_are_equal(&self) {
        wait_until("all nodes are in the same state", || {
            let state = |node| {
                let status = self.ask(node, "STATUS")?;
                let words: Vec<&str> = status.split(' ').collect();
                Some(words[words.len() - 2..].join(" "))
            };
            let first = state(0);
            first.is_some() && (1..3).all(|node| state(node) == first)
        });
    }

    /// What a node has written to standard error, in all its lives.
    pub(crate) fn stderr(&self, node: usize) -> String {
        std::fs::read_to_string(self.stderr_path(node)).unwrap_or_default()
    }

    pub(crate) fn data_folder(&self, node: usize) -> PathBuf {
        self.folder_of(node).join("data")
    }

    fn folder_of(&self, node: usize) -> PathBuf {
        self.folder.path().join(node.to_string())
    }

    fn stderr_path(&self, node: usize) -> PathBuf {
        self.folder_of(node).join("stderr")
    }
}

impl Drop for Processes {
    fn drop(&mut self) {
        for process in &mut self.running {
            if let Ok(Some(child)) = process.get_mut() {
                // The process may have ended already, which the test has reported.
                let _ended = child.kill();
                let _reaped = child.wait();
            }
        }
        if thread::panicking() {
            for node in 0..3 {
                let stderr = self.stderr(node);
                let lines: Vec<&str> = stderr.lines().collect();
                let last = &lines[lines.len().saturating_sub(LAST_LINES)..];
                eprintln!("last output of node {node}:\n{}", last.join("\n"));
            }
        }
    }
}

pub(crate) fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !holds() {
        assert!(begun.elapsed() < MAX_WAIT, "timed out waiting until {what}");
        thread::sleep(Duration::from_millis(20));
    }
}

fn append_to(path: &Path) -> Stdio {
    File::options().create(true).append(true).open(path).expect("the file can be opened").into()
}

pub(crate) fn reserve_addresses(count: usize) -> Vec<SocketAddr> {
    (0..count).map(|_| reserve_address().parse().expect("it is an address")).collect()
}
