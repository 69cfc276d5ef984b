//! Processes of the previous release and nodes of this version form one group, and have the same state.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};

use hamok::codecs::Postcard;
use hamok::operating::{Role, Status, transfer_leadership};
use hamok::{Config, Map};
use hamok_tokio::Node;
use tempfile::TempDir;
use tokio::sync::{Mutex, mpsc};

use self::Version::{Current, Released};
use crate::contents::{LONG, Result, execute, start, start_up_to};
use crate::ports::reserve_address;
use crate::releases::{FORMAT, released_program, with_release};
use crate::{format_3, pause};

/// A process that is being started shares the locks and sockets of all nodes in this one.
pub(crate) static STARTING: Mutex<()> = Mutex::const_new(());

#[tokio::test]
async fn a_group_is_upgraded_one_server_at_a_time() -> Result {
    let folder = TempDir::new()?;
    let folders = ["1", "2", "3"].map(|name| folder.path().join(name).display().to_string());
    // The upgrade of the first server is undone once.
    let restarts = [(0, Current), (1, Current), (0, Released), (2, Current), (0, Current)];
    with_release(upgrade(folders, [Released; 3], &restarts)).await
}

#[tokio::test]
async fn both_releases_found_a_group_and_replace_each_other_without_disks() -> Result {
    let restarts = [(0, Released), (1, Current), (2, Current), (0, Current)];
    with_release(upgrade(["-"; 3].map(String::from), [Current, Released, Released], &restarts))
        .await
}

#[tokio::test]
async fn followers_commit_by_themselves_under_a_leader_of_either_release() -> Result {
    with_release(commit_as_follower()).await
}

async fn commit_as_follower() -> Result {
    let seeds = [(); 3].map(|()| reserve_address());
    let mut servers = vec![Server::start(Released, &seeds[0], "-", &seeds).await?];
    for address in &seeds[1..] {
        let _turn = STARTING.lock().await;
        let builder = Node::builder(address).seeds(&seeds).in_memory();
        let node = builder
            .configure(|config| {
                (config.follower_commit, config.newest_version) = (true, FORMAT);
            })
            .start()
            .await?;
        servers.push(Server::Current(node));
    }

    let mut writes = 0;
    for leader in [0, 1, 2, 0] {
        // A busy machine may cause an election. The round is then repeated.
        loop {
            servers[leader].execute("lead").await?;
            common_state(&mut servers).await?;
            let before = follower_status(&servers, leader);

            // Each server reads the number of writes after its own.
            write_through_all(&mut servers, &mut writes).await?;

            let after = follower_status(&servers, leader);
            if after.term == before.term && after.role == Role::Follower {
                assert!(after.counters.commits_as_follower > before.counters.commits_as_follower);
                break;
            }
        }
    }
    common_state(&mut servers).await.map(drop)
}

/// Returns the status of a current server that is not the leader.
fn follower_status(servers: &[Server], leader: usize) -> Status {
    match &servers[if leader == 1 { 2 } else { 1 }] {
        Server::Current(node) => node.status(),
        Server::Released(..) => panic!("only the first server is released"),
    }
}

#[tokio::test]
async fn an_upgrade_is_undone_without_a_loss_before_the_group_has_switched() -> Result {
    with_release(undo_upgrade()).await
}

/// Only folders that this version has written hold the last writes, so no other server can repair them.
async fn undo_upgrade() -> Result {
    let folder = TempDir::new()?;
    let folders = ["1", "2", "3"].map(|name| folder.path().join(name).display().to_string());
    let seeds = [(); 3].map(|()| reserve_address());
    let run =
        async |at: usize, version| Server::start(version, &seeds[at], &folders[at], &seeds).await;

    let mut servers = Vec::new();
    for at in 0..3 {
        servers.push(run(at, Released).await?);
    }
    let mut writes = 0;
    write_through_all(&mut servers, &mut writes).await?;
    use_common_format(&mut servers, [Released; 3], writes).await?;

    // The third server stays away, so the group cannot switch.
    servers.clear();
    for version in [Current, Released] {
        servers = vec![run(0, version).await?, run(1, version).await?];
        for server in &mut servers {
            assert_eq!(server.execute("count").await?, writes.to_string());
        }

        // The servers replace their logs, and append to the new ones.
        write_through_all(&mut servers, &mut writes).await?;
        let state = common_state(&mut servers).await?;
        assert!(state.starts_with(&format!("version {FORMAT},")), "{state}");

        for server in servers.drain(..) {
            server.stop().await?;
        }
    }
    Ok(())
}

#[tokio::test]
async fn a_server_waits_beside_an_older_format_version_and_lets_the_others_work() -> Result {
    with_release(upgrade_older_group()).await
}

async fn upgrade_older_group() -> Result {
    let folder = TempDir::new()?;
    let folders = ["1", "2", "3"].map(|name| folder.path().join(name).display().to_string());
    let seeds = [(); 3].map(|()| reserve_address());

    let mut older = Vec::new();
    for at in 0..3 {
        let arguments = ["serve-up-to", "3", &seeds[at], &folders[at]];
        older.push(spawn(released_program().args(arguments).args(&seeds)).await?);
    }
    let mut writes = 0;
    write_through_all(&mut older, &mut writes).await?;

    older.remove(0).stop().await?;
    let upgraded = Server::start(Current, &seeds[0], &folders[0], &seeds).await?;
    let Server::Current(node) = &upgraded else { unreachable!() };
    let names_remedy = |status: Status| {
        status.problem.is_some_and(|it| it.to_string().contains("upgrade all running members"))
    };
    while !names_remedy(node.status()) {
        pause().await;
    }

    node.retry(transfer_leadership(Some(node.status().identity.peer.id))).await?;
    write_through_all(&mut older, &mut writes).await?;
    while node.status().role == Role::Leader {
        pause().await;
    }
    write_through_all(&mut older, &mut writes).await?;
    assert_eq!((node.status().version, node.status().ready), (3, false));

    // The third server never returns.
    older.clear();
    let mut servers = [upgraded, Server::start(Current, &seeds[1], &folders[1], &seeds).await?];
    write_through_all(&mut servers, &mut writes).await?;
    let state = common_state(&mut servers).await?;
    assert!(state.starts_with("version 8,"), "{state}");
    Ok(())
}

#[derive(Clone, Copy)]
enum Version {
    Released,
    Current,
}

impl Version {
    fn latest_format(self) -> u8 {
        match self {
            Released => FORMAT,
            Current => Config::LATEST_VERSION,
        }
    }
}

pub(crate) enum Server {
    Released(Child, mpsc::UnboundedReceiver<String>),
    Current(Node),
}

async fn upgrade(
    folders: [String; 3],
    mut versions: [Version; 3],
    restarts: &[(usize, Version)],
) -> Result {
    let seeds = [(); 3].map(|()| reserve_address());
    let run =
        async |at: usize, version| Server::start(version, &seeds[at], &folders[at], &seeds).await;
    let mut servers = Vec::new();
    for (at, version) in versions.into_iter().enumerate() {
        let server = if matches!(version, Current) {
            // The previous release cannot join a group that begins with a later format version.
            let _turn = STARTING.lock().await;
            Server::Current(start_up_to(FORMAT, &seeds[at], &folders[at], &seeds).await?)
        } else {
            run(at, version).await?
        };
        servers.push(server);
    }
    let mut writes = 0;
    for &(at, version) in restarts {
        for leader in 0..3 {
            servers[leader].execute("lead").await?;
            write_through_all(&mut servers, &mut writes).await?;
        }
        use_common_format(&mut servers, versions, writes).await?;
        servers.remove(at).stop().await?;
        write_through_all(&mut servers, &mut writes).await?;
        servers.insert(at, run(at, version).await?);
        versions[at] = version;
        assert_eq!(servers[at].execute("count").await?, writes.to_string());
    }
    use_common_format(&mut servers, versions, writes).await?;
    write_through_all(&mut servers, &mut writes).await
}

/// Waits until the group has the latest format version that all servers support, and uses its commands.
async fn use_common_format(servers: &mut [Server], versions: [Version; 3], round: u64) -> Result {
    let expected = versions.map(Version::latest_format).into_iter().fold(u8::MAX, u8::min);
    loop {
        let state = common_state(servers).await?;
        let format: u8 = state.split([' ', ',']).nth(1).ok_or("no version")?.parse()?;
        assert!(format <= expected, "{state}");
        if format == expected {
            break;
        }
        pause().await;
    }
    for (at, server) in servers.iter_mut().enumerate() {
        let place = format!("{round} {at}");
        let notes = match server {
            Server::Current(node) => format_3::fill(node, &place).await?,
            Server::Released(..) => server.execute(&format!("format 3 {place}")).await?,
        };
        assert_eq!(notes, format_3::NOTES.join(", "));
    }
    common_state(servers).await?;
    Ok(())
}

pub(crate) async fn write_through_all(servers: &mut [Server], writes: &mut u64) -> Result {
    for server in servers {
        *writes += 1;
        assert_eq!(server.execute(&format!("text {writes}")).await?, writes.to_string());
        if let Server::Current(node) = server {
            node.retry(Map::<u8, i64, Postcard>::new("requests").add_in_window(1, 1, LONG)).await?;
        }
    }
    Ok(())
}

/// Waits until all servers have applied the same entries, and returns their state.
pub(crate) async fn common_state(servers: &mut [Server]) -> Result<String> {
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

/// Starts the released program.
pub(crate) async fn spawn(command: &mut Command) -> Result<Server> {
    let _turn = STARTING.lock().await;
    Server::spawn(command)
}

impl Server {
    async fn start(
        version: Version,
        address: &str,
        folder: &str,
        seeds: &[String],
    ) -> Result<Self> {
        let _turn = STARTING.lock().await;
        match version {
            Current => Ok(Self::Current(start(address, folder, seeds).await?)),
            Released => {
                Self::spawn(released_program().args(["serve", address, folder]).args(seeds))
            }
        }
    }

    fn spawn(command: &mut Command) -> Result<Self> {
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let output = BufReader::new(process.stdout.take().expect("it is piped"));
        let (sender, lines) = mpsc::unbounded_channel();
        std::thread::spawn(move || {
            output.lines().map_while(std::io::Result::ok).try_for_each(|line| sender.send(line))
        });
        Ok(Self::Released(process, lines))
    }

    pub(crate) async fn execute(&mut self, order: &str) -> Result<String> {
        match self {
            Self::Current(node) => execute(node, order).await,
            Self::Released(process, lines) => {
                writeln!(process.stdin.as_ref().expect("it is piped"), "{order}")?;
                Ok(lines.recv().await.ok_or("the released server has ended")?)
            }
        }
    }

    pub(crate) async fn stop(self) -> Result {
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
