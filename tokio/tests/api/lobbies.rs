//! What this crate adds to lobbies. The simulator tests their rules.

use std::time::{Duration, Instant};

use hamok::operating::ProblemKind;
use hamok::{Jobs, Service};
use hamok_tokio::admin::Client;
use hamok_tokio::lobbies::{LobbyError, LobbyLoop, LobbyPhase, Quit, RecoverError};
use hamok_tokio::{Failure, Map, Node, StartError};
use tempfile::TempDir;
use tokio::time::sleep;

use crate::manual;
use crate::ports::reserve_address;

const COINS: Map<u32, ()> = Map::new("coins");

#[tokio::test]
async fn a_recovery_replaces_the_node() -> Result<(), Box<dyn std::error::Error>> {
    let folder = TempDir::new()?;
    let host = || Node::builder("127.0.0.1:0").host().data_dir(folder.path()).start();
    let former = host().await?;
    let invitation = former.invitation().ok_or("no lobby")?;
    let guest = Node::builder("127.0.0.1:0").join(invitation.clone()).in_memory().start().await?;
    guest.ready().await?;
    former.retry(COINS.set(7, ())).await?;
    drop(guest);

    let node = loop {
        match former.recover().await {
            Err(RecoverError::HasMajority) => sleep(Duration::from_millis(50)).await,
            result => break result?,
        }
    };
    // The former handle neither waits for the new node, nor stops it.
    assert_eq!(former.recover().await.err(), Some(RecoverError::Stopped));
    former.shutdown().await?;
    let begun = Instant::now();
    drop(former);
    assert!(begun.elapsed() < Duration::from_secs(3));
    assert_eq!(node.retry(COINS.set(7, ())).await?, Some(()));

    let operator = Client::new(&invitation.addresses()[0]).await?;
    assert_eq!(operator.status().await?.cluster, invitation.name());
    drop(operator.backup().await?);
    drop(node.admin().backup().await?);
    node.shutdown().await?;
    assert!(matches!(host().await, Err(StartError::OtherLobby { .. })));
    Ok(())
}

#[test]
fn a_full_or_closed_lobby_admits_only_a_player_with_a_ticket()
-> Result<(), Box<dyn std::error::Error>> {
    let host = Node::builder("127.0.0.1:0")
        .host_encrypted()
        .max_players(2)
        .in_memory()
        .blocking_start()?;
    let guest = || Node::guest(host.invitation().expect("it is in a lobby")).in_memory();
    let refusal = || match guest().blocking_start().expect("it starts").blocking_ready() {
        Err(Failure::Problem(problem)) => problem.kind(),
        other => panic!("{other:?}"),
    };

    let crashed = guest().blocking_start()?;
    crashed.blocking_ready()?;
    let ticket = crashed.ticket().ok_or("no lobby")?.to_string();
    drop(crashed);
    assert_eq!(refusal(), ProblemKind::LobbyFull);

    host.blocking_set_closed(true)?;
    host.blocking_set_max_players(None)?;
    assert_eq!(refusal(), ProblemKind::LobbyClosed);
    let status = host.lobby_status().ok_or("no lobby")?;
    assert!(status.is_closed && status.max_players.is_none());

    let returned = guest().ticket(ticket.parse()?).blocking_start()?;
    returned.blocking_retry(COINS.set(7, ()))?;
    assert_eq!(returned.blocking_quit()?, Quit::Left);
    Ok(())
}

#[test]
fn an_address_and_a_folder_serve_one_match_after_another() -> Result<(), Box<dyn std::error::Error>>
{
    let address = reserve_address();
    let folder = TempDir::new()?;
    let player = || Node::builder(&address).data_dir(folder.path());

    let first = player().host_encrypted().blocking_start()?;
    let invitation = first.invitation().ok_or("no lobby")?;
    let guest = Node::guest(invitation.clone()).in_memory().blocking_start()?;
    guest.blocking_retry(COINS.set(7, ()))?;
    first.blocking_shutdown()?;

    let returned = player().join(invitation.clone()).blocking_start()?;
    assert_eq!(guest.blocking_retry(COINS.set(7, ()))?, Some(()));
    returned.blocking_end()?;

    let second = player().host_encrypted().blocking_start()?;
    guest.blocking_stopped()?;
    assert_ne!(second.invitation().ok_or("no lobby")?.key(), invitation.key());
    assert_eq!(second.blocking_retry(COINS.set(7, ()))?, None);
    second.blocking_shutdown()?;

    let third = player().host().replaces_other_lobby().blocking_start()?;
    assert_eq!(third.blocking_retry(COINS.set(7, ()))?, None);
    assert_eq!(third.blocking_quit()?, Quit::Left);
    player().host().blocking_start()?;
    Ok(())
}

#[tokio::test]
async fn a_guest_asks_the_host() -> Result<(), Box<dyn std::error::Error>> {
    const DOUBLE: Service<u32, u32> = Service::new(Jobs::new("double"));

    let host = Node::builder("127.0.0.1:0").host().in_memory().start().await?;
    let guest = Node::guest(host.invitation().ok_or("no lobby")?).in_memory().start().await?;
    guest.ready().await?;

    tokio::select! {
        answer = guest.ask(&DOUBLE, 21) => assert_eq!(answer, Ok(42)),
        ended = host.serve(&DOUBLE, async |job| Ok::<_, String>(2 * job.value)) => panic!("{ended:?}"),
    }
    Ok(())
}

#[test]
fn a_game_loop_sees_who_is_connected_and_continues_on_the_next_node()
-> Result<(), Box<dyn std::error::Error>> {
    let host = Node::builder("127.0.0.1:0").host().in_memory().blocking_start()?;
    let invitation = host.invitation().ok_or("no lobby")?;
    let friend =
        Node::builder("127.0.0.1:0").join(invitation.clone()).in_memory().blocking_start()?;
    friend.blocking_ready()?;
    let guest = Node::guest(invitation).follows_recovery().in_memory().blocking_start()?;
    let mut players = [LobbyLoop::new(friend), LobbyLoop::new(guest)];

    type Players = [LobbyLoop<Result<Option<()>, Failure>>; 2];
    let play_until = |players: &mut Players, what: &str, holds: &dyn Fn(&Players) -> bool| {
        let begun = Instant::now();
        let mut results = Vec::new();
        while !holds(players) {
            assert!(begun.elapsed() < Duration::from_secs(60), "no frame has: {what}");
            std::thread::sleep(Duration::from_millis(16));
            for player in players.iter_mut() {
                results.extend(std::iter::from_fn(|| player.try_take()));
            }
        }
        results
    };
    let sees = |players: &Players, seats: usize, connected: usize| {
        players.iter().map(LobbyLoop::lobby).all(|lobby| {
            lobby.players.len() == seats
                && lobby.players.iter().filter(|it| it.is_connected).count() == connected
        })
    };
    let are_playing =
        |players: &Players| players.iter().all(|it| it.lobby().phase == LobbyPhase::Playing);

    play_until(&mut players, "three players", &|players| {
        sees(players, 3, 3) && are_playing(players)
    });
    let ids = players.each_ref().map(LobbyLoop::id);
    players[0].begin_recovery();
    play_until(&mut players, "a failure", &|players| players[0].recovery_failure().is_some());
    assert_eq!(players[0].recovery_failure(), Some(&RecoverError::HasMajority));

    drop(host);
    play_until(&mut players, "a missing host", &|players| sees(players, 3, 2));
    let stranded = LobbyPhase::Stranded { can_recover: true };
    play_until(&mut players, "no majority", &|players| players[0].lobby().phase == stranded);

    // The guest follows without a press.
    let (started, starts) = std::sync::mpsc::channel();
    players[1].keep_running("report", move |_| std::future::ready(started.send(())));
    players[0].begin_recovery();
    play_until(&mut players, "a recovered lobby", &are_playing);
    assert_eq!(players.each_ref().map(LobbyLoop::id), ids);
    assert_eq!(starts.try_iter().count(), 2);

    for _ in 0..2 {
        players[1].begin(async |node| node.retry(COINS.set(7, ())).await);
    }
    let begun = Instant::now();
    let results =
        play_until(&mut players, "results", &|_| begun.elapsed() > Duration::from_secs(3));
    assert_eq!(results, [Ok(None), Ok(Some(()))]);
    Ok(())
}

#[tokio::test]
async fn a_shutdown_frees_the_folder_although_the_player_has_followed_a_recovery_unnoticed()
-> Result<(), Box<dyn std::error::Error>> {
    let folder = TempDir::new()?;
    let host = Node::builder("127.0.0.1:0").host().in_memory().start().await?;
    let invitation = host.invitation().ok_or("no lobby")?;
    let friend = Node::builder("127.0.0.1:0").join(invitation.clone()).in_memory().start().await?;
    friend.ready().await?;
    let guest = || Node::guest(invitation.clone()).data_dir(folder.path());
    let former = guest().follows_recovery().start().await?;
    former.ready().await?;

    drop(host);
    let stranded = LobbyPhase::Stranded { can_recover: true };
    while friend.lobby_status().is_some_and(|lobby| lobby.phase != stranded) {
        sleep(Duration::from_millis(50)).await;
    }
    let _friend = friend.recover().await?;
    former.stopped().await?;
    assert_eq!(former.lobby_status().map(|lobby| lobby.phase), Some(LobbyPhase::Replaced));

    former.shutdown().await?;
    guest().start().await?.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_damaged_kept_match_is_refused_and_an_intact_one_continues()
-> Result<(), Box<dyn std::error::Error>> {
    let [folder, folder_of_host] = [TempDir::new()?, TempDir::new()?];
    let [address, address_of_host] = [reserve_address(), reserve_address()];
    let player = || Node::builder(&address).data_dir(folder.path());
    let first = || Node::builder(&address_of_host).data_dir(folder_of_host.path());
    let wait_for = async |node: &Node, phase| {
        while node.lobby_status().is_some_and(|lobby| lobby.phase != phase) {
            sleep(Duration::from_millis(50)).await;
        }
    };

    let host = first().host().start().await?;
    let invitation = host.invitation().ok_or("no lobby")?;
    let friend = player().join(invitation.clone()).start().await?;
    friend.ready().await?;
    friend.shutdown().await?;
    wait_for(&host, LobbyPhase::Stranded { can_recover: true }).await;
    let label = manual::label_of(&host.lobby_status().ok_or("no lobby")?);
    assert_eq!(label, "recover: you lose nothing, but others may be ahead");
    let host = host.recover().await?;
    host.retry(COINS.set(8, ())).await?;
    host.shutdown().await?;

    // A file that cannot be read neither prevents a start, nor is it replaced.
    std::fs::create_dir(folder.path().join("log.kept1"))?;

    // Each of them has made one move alone.
    let friend = player().join(invitation.clone()).start().await?;
    wait_for(&friend, LobbyPhase::Stranded { can_recover: true }).await;
    let friend = friend.recover().await?;
    friend.retry(COINS.set(7, ())).await?;
    let _host = first().join(invitation).start().await?;
    while friend.lobby_status().is_some_and(|lobby| lobby.switch_cost.is_none()) {
        sleep(Duration::from_millis(50)).await;
    }
    let friend = friend.switch_group().await?;
    friend.ready().await?;
    let id = friend.lobby_status().ok_or("no lobby")?.kept_matches[0].id;

    let file = folder.path().join("log.kept2");
    let intact = std::fs::read(&file)?;
    let mut flipped = intact.clone();
    flipped[intact.len() / 2] ^= 1;
    for damaged in [&intact[..intact.len() - 1], &flipped] {
        std::fs::write(&file, damaged)?;
        assert_eq!(friend.continue_match(id).await.err(), Some(RecoverError::UnreadableMatch));
        assert_eq!(friend.retry(COINS.read(7)).await?, None);
    }

    std::fs::remove_file(&file)?;
    std::fs::create_dir(&file)?;
    assert_eq!(friend.discard_match(id).await, Err(LobbyError::NotDiscarded));
    std::fs::remove_dir(&file)?;

    std::fs::write(&file, intact)?;
    let friend = manual::undo_press(friend, |changes| changes.other == Some(1)).await?;
    assert_eq!(friend.retry(COINS.read(7)).await?, Some(()));
    Ok(())
}
