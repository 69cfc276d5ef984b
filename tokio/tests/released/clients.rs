//! The sessions of clients outlast an upgrade: in recorded data, and in a running group.

use std::fs;
use std::path::Path;

use hamok::embedding::Sequence;
use hamok::results::JobResult;
use hamok::{Config, Ticks};
use hamok_tokio::{Client, Node};
use tempfile::TempDir;

use crate::contents::{LONG, PLACES, Result};
use crate::data::{copy_folder, recordings_of};
use crate::format_4::{
    CLEARED, COUNTS, LINE, LOCK, SESSIONS, STATE_LIMIT, TEXTS, TOKENS, administer, kept_value,
    make_calls, start,
};
use crate::format_5::{ECHO, TICKETS, ask_and_answer, pusher_of};
use crate::mixed_group::{STARTING, Server, common_state, spawn};
use crate::ports::reserve_address;
use crate::releases::{FORMAT, released_program, with_release};
use crate::{in_time, pause};

#[tokio::test]
async fn recorded_clients_keep_their_results_and_leases() -> Result {
    for folder in recordings_of("clients", 4) {
        in_time(open(&folder)).await?;
    }
    Ok(())
}

async fn open(folder: &Path) -> Result {
    let root = TempDir::new()?;
    let copy = root.path().join("data");
    copy_folder(folder, &copy)?;
    let node = Node::builder(reserve_address()).data_dir(copy).start().await?;
    node.ready().await?;
    while node.status().version < Config::LATEST_VERSION {
        pause().await;
    }

    for place in PLACES {
        for token in TOKENS {
            let key = (place.to_owned(), token.to_owned());
            let session = node.retry(SESSIONS.read(key)).await?.ok_or("no session")?;
            let pop = LINE.pop().in_session(session, Sequence::new(1), Sequence::new(1));
            assert_eq!(node.call(pop.with_timeout(LONG)).await?, Some(kept_value(place, token)));
        }
        assert_eq!(node.retry(TEXTS.read(place)).await?.as_deref(), Some("owned"));
        assert_eq!(node.retry(COUNTS.read(place)).await?, Some(-300));
    }
    assert_eq!(node.retry(LINE.pop_many(9)).await?, ["stays"], "no pop has run twice");

    let holder = node.read(|view| view.lock(&LOCK).holder())?.ok_or("no holder")?;
    assert_eq!(holder.value, PLACES[0]);
    assert_eq!(node.read(|view| view.lock(&LOCK).waiting()), 1);
    assert_eq!(node.retry(CLEARED.read_len()).await?, 0);
    assert_eq!(node.status().load.state_limit, Some(STATE_LIMIT));
    Ok(node.shutdown().await?)
}

#[tokio::test]
async fn a_recorded_lobby_keeps_its_key_and_the_results_of_its_jobs() -> Result {
    for folder in recordings_of("lobby", 5) {
        in_time(open_lobby(&folder)).await?;
    }
    Ok(())
}

async fn open_lobby(folder: &Path) -> Result {
    let root = TempDir::new()?;
    let copy = root.path().join("data");
    copy_folder(folder, &copy)?;

    // The invitation has the key, and the former address of the host.
    let address = reserve_address();
    let invitation = fs::read_to_string(folder.with_extension("invitation"))?;
    assert!(invitation.contains("127.0.0.1:7401"));
    let invitation = invitation.replace("127.0.0.1:7401", &address);

    let host = Node::builder(&address).join(invitation.parse()?).data_dir(copy).start().await?;
    host.ready().await?;
    let player = Node::builder(reserve_address()).join(invitation.parse()?).in_memory();
    let player = player.start().await?;
    player.ready().await?;

    for place in PLACES {
        for token in TOKENS {
            let key = (place.to_owned(), token.to_owned());
            let [answered, waiting] = player.retry(TICKETS.read(key)).await?.ok_or("no tickets")?;
            assert_eq!(player.result_of(&ECHO, answered).await?, format!("{place} {token}"));
            let result = player.retry(ECHO.read_result(waiting, Ticks::ZERO)).await?;
            assert_eq!(result, JobResult::Pending);
        }
    }

    let mut claimed = 0;
    while claimed < PLACES.len() * TOKENS.len() {
        let claim = player.retry(ECHO.jobs().claim(9, LONG)).await?;
        for job in player.read(|view| Vec::from_iter(view.jobs(ECHO.jobs()).claimed(claim))) {
            assert_eq!(job.pusher, pusher_of(&job.value?));
            claimed += 1;
        }
        pause().await;
    }
    Ok(())
}

#[tokio::test]
async fn clients_continue_while_their_servers_are_upgraded() -> Result {
    with_release(upgrade()).await
}

async fn upgrade() -> Result {
    let root = TempDir::new()?;
    let folders = ["1", "2", "3"].map(|name| root.path().join(name).display().to_string());
    let seeds = [(); 3].map(|()| reserve_address());
    let ports = [(); 3].map(|()| reserve_address());

    let mut servers = Vec::new();
    for at in 0..3 {
        let arguments = ["serve-clients", &ports[at], &seeds[at], &folders[at]];
        servers.push(spawn(released_program().args(arguments).args(&seeds)).await?);
    }
    wait_for_format(&mut servers, FORMAT).await?;

    // These clients use the first server, so they meet both versions of a gateway in a mixed group.
    let mut lasting = Vec::new();
    for token in TOKENS {
        lasting.push(Clients::connect(token, &ports[0]).await?);
    }

    let mut rounds = 0;
    for at in [1, 0, 2] {
        for leader in [1, 2] {
            servers[leader].execute("lead").await?;
            for clients in &mut lasting {
                clients.make_calls(&mut rounds).await?;
            }
        }
        for (server, port) in servers.iter_mut().zip(&ports) {
            match server {
                Server::Current(node) => assert_eq!(administer(node).await?, 0),
                Server::Released(..) => assert_eq!(server.execute("format 4").await?, "0"),
            }
            let mut brief = Clients::connect("trusted", port).await?;
            brief.make_calls(&mut rounds).await?;
            brief.current.shutdown().await;

            let mut asker = spawn(released_program().args(["ask", port])).await?;
            assert_eq!(asker.execute("released").await?, "RELEASED");
            assert_eq!(ask_and_answer(port, "current").await?, "CURRENT");
        }
        wait_for_format(&mut servers, FORMAT).await?;

        servers.remove(at).stop().await?;
        let _turn = STARTING.lock().await;
        let node = start(&ports[at], &seeds[at], &folders[at], &seeds).await?;
        servers.insert(at, Server::Current(node));
    }

    wait_for_format(&mut servers, Config::LATEST_VERSION).await?;
    for clients in &mut lasting {
        clients.make_calls(&mut rounds).await?;
    }
    common_state(&mut servers).await?;
    Ok(())
}

/// A client of the release and a current one, with the same token and server.
struct Clients {
    token: &'static str,
    released: Server,
    current: Client,
}

impl Clients {
    async fn connect(token: &'static str, port: &str) -> Result<Self> {
        let released = spawn(released_program().args(["client", token, port])).await?;
        let current = Client::connect([port]).token(token).await?;
        Ok(Self { token, released, current })
    }

    async fn make_calls(&mut self, rounds: &mut i64) -> Result {
        *rounds += 1;
        assert_eq!(self.released.execute("released").await?, rounds.to_string());

        *rounds += 1;
        assert_eq!(make_calls(&self.current, self.token, "current").await?, *rounds);
        Ok(())
    }
}

/// Waits until all servers have the same state, with this format version.
pub(crate) async fn wait_for_format(servers: &mut [Server], version: u8) -> Result {
    while !common_state(servers).await?.starts_with(&format!("version {version},")) {
        pause().await;
    }
    Ok(())
}
