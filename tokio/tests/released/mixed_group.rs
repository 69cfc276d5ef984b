//! Processes of the release and nodes of this version form one group, and have the same state.

use std::env;
use std::io::{BufRead, BufReader, Write, stderr};
use std::process::{Child, Command, Stdio};
use std::sync::Once;

use hamok::{Config, Map};
use hamok_tokio::Node;
use tempfile::TempDir;
use tokio::sync::{Mutex, mpsc};

use self::Version::{Current, Released};
use crate::contents::{LONG, Result, execute, start};
use crate::ports::reserve_address;
use crate::{in_time, pause};

/// A process that is being started shares the locks and sockets of all nodes in this one.
static STARTING: Mutex<()> = Mutex::const_new(());

#[tokio::test]
async fn a_group_is_upgraded_one_server_at_a_time() -> Result {
    let folder = TempDir::new()?;
    let folders = ["1", "2", "3"].map(|name| folder.path().join(name).display().to_string());
    // The upgrade of the first server is undone once.
    let restarts = [(0, Current), (1, Current), (0, Released), (2, Current), (0, Current)];
    in_time(upgrade(folders, [Released; 3], &restarts)).await
}

#[tokio::test]
async fn both_versions_found_a_group_and_replace_each_other_without_disks() -> Result {
    let restarts = [(0, Released), (1, Current), (2, Current), (0, Current)];
    in_time(upgrade(["-"; 3].map(String::from), [Current, Released, Released], &restarts)).await
}

#[derive(Clone, Copy)]
enum Version {
    Released,
    Current,
}

enum Server {
    Released(Child, mpsc::UnboundedReceiver<String>),
    Current(Node),
}

async fn upgrade(
    folders: [String; 3],
    first: [Version; 3],
    restarts: &[(usize, Version)],
) -> Result {
    let Some(program) = released_server() else { return Ok(()) };
    let seeds = [(); 3].map(|()| reserve_address());
    let run = async |at: usize, version| {
        let _turn = STARTING.lock().await;
        match version {
            Current => Ok(Server::Current(start(&seeds[at], &folders[at], &seeds).await?)),
            Released => Server::spawn(
                Command::new(&program).args(["serve", &seeds[at], &folders[at]]).args(&seeds),
            ),
        }
    };
    let mut servers = Vec::new();
    for (at, version) in first.into_iter().enumerate() {
        servers.push(run(at, version).await?);
    }
    let mut writes = 0;
    for &(at, version) in restarts {
        for leader in 0..3 {
            servers[leader].execute("lead").await?;
            write_through_all(&mut servers, &mut writes).await?;
        }
        assert!(common_state(&mut servers).await?.starts_with("version 1,"));
        servers.remove(at).stop().await?;
        write_through_all(&mut servers, &mut writes).await?;
        servers.insert(at, run(at, version).await?);
        assert_eq!(servers[at].execute("count").await?, writes.to_string());
    }
    let latest = format!("version {},", Config::LATEST_VERSION);
    while !common_state(&mut servers).await?.starts_with(&latest) {
        pause().await;
    }
    write_through_all(&mut servers, &mut writes).await
}

async fn write_through_all(servers: &mut [Server], writes: &mut u64) -> Result {
    for server in servers {
        *writes += 1;
        assert_eq!(server.execute(&format!("text {writes}")).await?, writes.to_string());
        if let Server::Current(node) = server {
            node.retry(Map::<u8, i64>::new("requests").add_in_window(1, 1, LONG)).await?;
        }
    }
    Ok(())
}

/// Waits until all servers have applied the same entries, and returns their state.
async fn common_state(servers: &mut [Server]) -> Result<String> {
    loop {
        let mut states = Vec::new();
        for server in servers.iter_mut() {
            states.push(server.execute("state").await?);
        }
        if states.iter().all(|state| state.rsplit(' ').next() == states[0].rsplit(' ').next()) {
            assert!(states.iter().all(|state| *state == states[0]), "they differ: {states:?}");
            return Ok(states.remove(0));
        }
    }
}

/// Returns the path of `server.rs`, as built with the released library.
fn released_server() -> Option<String> {
    static SKIPPED: Once = Once::new();
    let program = env::var("HAMOK_RELEASED_SERVER").ok();
    if program.is_none() {
        let reason = "a group with released servers; `tests/released/run group` builds them";
        assert!(env::var_os("HAMOK_REQUIRE_ALL").is_none(), "cannot test {reason}");
        SKIPPED.call_once(|| drop(writeln!(stderr(), "skipped: {reason}")));
    }
    program
}

impl Server {
    fn spawn(command: &mut Command) -> Result<Self> {
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let output = BufReader::new(process.stdout.take().expect("it is piped"));
        let (sender, lines) = mpsc::unbounded_channel();
        std::thread::spawn(move || {
            output.lines().map_while(std::io::Result::ok).try_for_each(|line| sender.send(line))
        });
        Ok(Self::Released(process, lines))
    }

    async fn execute(&mut self, order: &str) -> Result<String> {
        match self {
            Self::Current(node) => execute(node, order).await,
            Self::Released(process, lines) => {
                writeln!(process.stdin.as_ref().expect("it is piped"), "{order}")?;
                Ok(lines.recv().await.ok_or("the released server has ended")?)
            }
        }
    }

    async fn stop(self) -> Result {
        match &self {
            Self::Current(node) => Ok(node.shutdown().await?),
            Self::Released(..) => Ok(()),
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Self::Released(process, _) = self {
            // It may have ended already.
            _ = process.kill();
            _ = process.wait();
        }
    }
}
