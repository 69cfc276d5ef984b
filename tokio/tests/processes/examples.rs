//! Runs the examples as a reader would.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::slice;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use tempfile::TempDir;

use crate::ports::reserve_address;
use crate::processes::wait_until;

/// The first program is the example `scores`. `cli/tests/operation/readme.rs` runs it.
#[test]
fn the_readme_shows_the_first_program() {
    let example = include_str!("../../examples/scores.rs");
    let (_, program) = example.split_once("\n\n").expect("it starts with a comment");
    assert!(include_str!("../../../docs/getting_started.md").contains(program));
    assert!(include_str!("../../README.md").contains(program));

    // The README leaves out the log, which needs a third dependency.
    let lines = program.lines().filter(|line| !line.contains("log"));
    let shown = lines.collect::<Vec<_>>().join("\n").replace("StderrLog, ", "");
    assert!(
        include_str!("../../../README.md").contains(&shown),
        "README.md differs from scores.rs"
    );
}

#[test]
fn lobby() {
    let addresses = addresses(8);
    let (servers, players) = addresses.split_at(4);
    let folder = TempDir::new().expect("a temporary folder can be created");
    let start = |server: usize| {
        let own = [players[server].clone(), servers[server].clone()];
        Example::start("lobby", &folder, &[&own, &servers[..3]].concat())
    };
    let mut running: Vec<Example> = (0..3).map(start).collect();
    let ada = "Ok(Some(Player { level: 7 }))";
    ask(&players[0], "JOIN ada 7", "Ok(None)");
    ask(&players[2], "SHOW ada", ada);
    ask(&players[1], "JOIN ada 8", ada);

    // The fourth server joins, and the first one dies.
    running.push(start(3));
    ask(&players[3], "SHOW ada", ada);
    drop(running.remove(0));
    ask(&players[3], "LEAVE ada", ada);
    ask(&players[2], "SHOW ada", "Ok(None)");
}

#[test]
fn jobs() {
    let mut servers = start_three("jobs");
    for number in 0..30 {
        servers[number % 3].write(&format!("job {number}"));
    }
    let done = |servers: &[Example]| {
        let mut done: Vec<String> = servers.iter().flat_map(Example::lines).collect();
        done.retain(|line| line.starts_with("done"));
        done
    };
    wait_until("all jobs are done", || done(&servers).len() >= 30);
    let mut done = done(&servers);
    done.sort_unstable();
    done.dedup();
    assert_eq!(done.len(), 30, "a job ran twice");
}

#[test]
fn shop() {
    let mut servers = start_three("shop");
    servers[0].write("7");
    wait_until("the order is paid", || {
        servers.iter().flat_map(Example::lines).any(|line| line == "paid: order 7")
    });
}

#[test]
fn chat() {
    let mut servers = start_three("chat");
    servers[0].write("hello");
    for server in &servers {
        wait_until("the message arrives", || {
            server.lines().iter().any(|line| line.ends_with(": hello"))
        });
    }
    wait_until("the sender knows", || {
        servers[0].lines().contains(&"received by 3 servers".to_owned())
    });
}

#[test]
fn presence() {
    let mut servers = start_three("presence");
    servers[0].write("ada");
    servers[1].write("bob");
    let prints = |server: &Example, text: &str| {
        wait_until(text, || server.lines().iter().any(|line| line.starts_with(text)));
    };
    servers.iter().for_each(|server| prints(server, "ada is online at"));
    servers.iter().for_each(|server| prints(server, "bob is online at"));
    drop(servers.remove(0));
    servers.iter().for_each(|server| prints(server, "ada is offline"));
    assert!(!servers[1].lines().contains(&"bob is offline".to_owned()));
}

#[cfg(feature = "clients")]
#[test]
fn clients() {
    let (addresses, folder) =
        (addresses(8), TempDir::new().expect("a temporary folder can be created"));
    let (ports, seeds, players) = (&addresses[..3], &addresses[3..6], &addresses[6..]);
    let start = |first: &[&str], rest: &[String]| {
        let first = first.iter().map(ToString::to_string);
        Example::start("clients", &folder, &first.chain(rest.iter().cloned()).collect::<Vec<_>>())
    };
    let prints = |client: &Example, text: &str| {
        wait_until(text, || client.lines().iter().any(|line| line.starts_with(text)));
    };
    let mut servers = Vec::from([0, 1, 2].map(|n| start(&["serve", &ports[n], &seeds[n]], seeds)));
    let _lobbies = [0, 1].map(|n| start(&["lobby", &players[n]], ports));
    let (mut jobs, mut kitchen, hall) = (
        start(&["jobs"], ports),
        start(&["presence", "kitchen"], ports),
        start(&["presence", "hall"], ports),
    );
    [&jobs, &kitchen, &hall].into_iter().for_each(|client| prints(client, "ready"));
    jobs.write("first");
    prints(&jobs, "done: first");
    kitchen.write("ada");
    prints(&hall, "ada is online at kitchen");

    drop(servers.remove(0));
    jobs.write("second");
    prints(&jobs, "done: second");
    drop(kitchen.process.stdin.take());
    prints(&hall, "ada is offline");
    ask(&players[0], "JOIN bob 7", "Ok(None)");
    ask(&players[1], "SHOW bob", "Ok(Some(Player { level: 7 }))");
}

#[test]
fn cron() {
    let mut servers = start_three("cron");
    let runs = |servers: &[Example]| {
        let lines = servers.iter().flat_map(Example::lines);
        let mut runs: Vec<String> = lines.filter(|line| line.starts_with("run")).collect();
        runs.sort_unstable();
        runs
    };
    wait_until("the job has run", || runs(&servers).len() >= 3);
    let before = runs(&servers).len();
    let ended = servers.remove(0);
    let lines = ended.lines();
    drop(ended);
    wait_until("the job runs without the first server", || runs(&servers).len() >= before + 3);
    let mut runs = runs(&servers);
    runs.extend(lines.into_iter().filter(|line| line.starts_with("run")));
    let count = runs.len();
    runs.sort_unstable();
    runs.dedup();
    assert!(runs.len() + 1 >= count, "only the job of the ended server may run twice");
}

#[test]
fn tls() {
    assert_eq!(output("tls", &[]), "ada has Some(7) points\n");
}

/// A process that runs an example, until this value is dropped.
pub(crate) struct Example {
    process: Child,
    lines: Arc<Mutex<Vec<String>>>,
}

impl Example {
    fn start(name: &str, folder: &TempDir, arguments: &[String]) -> Self {
        let mut command = command(name);
        command.args(arguments).current_dir(folder.path()).env("HAMOK_TOKEN", "0123456789abcdef");
        Self::spawn(command)
    }

    pub(crate) fn spawn(mut command: Command) -> Self {
        let mut process = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("`cargo test` without a target builds the examples");
        // The test harness shows these lines only if the test fails.
        let log = BufReader::new(process.stderr.take().expect("it is piped"));
        thread::spawn(|| log.lines().map_while(Result::ok).for_each(|line| eprintln!("{line}")));
        let stdout = process.stdout.take().expect("it is piped");
        let lines = Arc::new(Mutex::new(Vec::new()));
        let received = Arc::clone(&lines);
        thread::spawn(move || {
            for line in BufReader::new(stdout).lines().map_while(Result::ok) {
                received.lock().unwrap_or_else(PoisonError::into_inner).push(line);
            }
        });
        Self { process, lines }
    }

    fn write(&mut self, line: &str) {
        let stdin = self.process.stdin.as_mut().expect("it is piped");
        writeln!(stdin, "{line}").expect("the process runs");
    }

    pub(crate) fn lines(&self) -> Vec<String> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Drop for Example {
    fn drop(&mut self) {
        // It may have ended already, which the test has reported.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Starts three servers without a disk, and waits until they are ready.
fn start_three(name: &str) -> Vec<Example> {
    let seeds = addresses(3);
    let folder = TempDir::new().expect("a temporary folder can be created");
    let start = |server: &String| {
        Example::start(name, &folder, &[slice::from_ref(server), &seeds].concat())
    };
    let servers: Vec<Example> = seeds.iter().map(start).collect();
    for server in &servers {
        wait_until("a server is ready", || server.lines().contains(&"ready".to_owned()));
    }
    servers
}

/// Runs an example until it ends, and returns what it prints.
pub(crate) fn output(name: &str, arguments: &[String]) -> String {
    let folder = TempDir::new().expect("a temporary folder can be created");
    let output = command(name).args(arguments).current_dir(folder.path()).output();
    let output = output.expect("`cargo test` without a target builds the examples");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("examples print text")
}

pub(crate) fn command(name: &str) -> Command {
    // Cargo builds tests in `PROFILE/build/PACKAGE/HASH/out`, and puts examples into `PROFILE/examples`.
    let test = std::env::current_exe().expect("the test is a file");
    let target: PathBuf = test.ancestors().nth(5).expect("the test is in the target").into();
    Command::new(target.join("examples").join(name))
}

/// Sends a line until the reply is `expected`.
fn ask(address: &str, line: &str, expected: &str) {
    wait_until(&format!("{line} returns {expected}"), || {
        try_to_ask(address, line).is_some_and(|reply| reply.trim_end() == expected)
    });
}

/// Returns the reply to a line, or `None` if there is none.
fn try_to_ask(address: &str, line: &str) -> Option<String> {
    let mut stream = TcpStream::connect(address).ok()?;
    stream.set_read_timeout(Some(Duration::from_secs(5))).ok()?;
    writeln!(stream, "{line}").ok()?;
    let mut reply = String::new();
    BufReader::new(stream).read_line(&mut reply).ok()?;
    Some(reply)
}

fn addresses(count: usize) -> Vec<String> {
    (0..count).map(|_| reserve_address()).collect()
}
