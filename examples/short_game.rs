//! The game of `game.rs` on `hamok-tokio`. The node has its own thread, so the game needs no adapter and no
//! runtime, and a loading screen does not stop the heartbeats. It keeps its data only in memory.
//!
//! ```text
//! cargo run --features tokio --bin short_game -- 127.0.0.1:7401              # hosts, and prints the invitation
//! cargo run --features tokio --bin short_game -- INVITATION                  # joins as a guest, without a vote
//! cargo run --features tokio --bin short_game -- 127.0.0.1:7402 INVITATION   # joins, and can take over
//! ```
//!
//! To play with other machines, host at `0.0.0.0:7401`. For friends outside your home, forward that TCP port in your
//! router, and add the router's address: `0.0.0.0:7401,203.0.113.7:7401`. The invitation contains the key that
//! encrypts the game, so send it only to the players.
//!
//! The controls are lines on the standard input: `pick COIN`, `recover`, `leave`, `quit` and `end`.

use std::error::Error;
use std::sync::mpsc::channel;
use std::time::Duration;
use std::{env, io, thread};

use hamok_tokio::lobbies::{LobbyLoop, LobbyPhase, LobbyRefusal};
use hamok_tokio::{Builder, Map, Node};

/// The owner of each coin.
const COINS: Map<String, String> = Map::new("coins");

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// A message for the player, or `None` if the node has stopped.
type Outcome = std::result::Result<Option<String>, Box<dyn Error + Send + Sync>>;

fn main() -> Result<()> {
    let mut lobby = LobbyLoop::new(start().map_err(|error| error.to_string())?);

    let (lines, controls) = channel();
    let typed = || io::stdin().lines().map_while(io::Result::ok).chain(["quit".into()]);
    thread::spawn(move || typed().try_for_each(|line| lines.send(line)));

    let mut screen = String::new();
    loop {
        for line in controls.try_iter() {
            match line.as_str() {
                "recover" => lobby.begin_recovery(),
                _ => lobby.begin(|node| act(node, line)),
            }
        }

        while let Some(outcome) = lobby.try_take() {
            match outcome {
                Ok(Some(text)) => println!("{text}"),
                Ok(None) => return Ok(lobby.blocking_stopped()?),
                Err(error) => println!("failed: {error}"),
            }
        }

        let phase = lobby.lobby().phase;
        let mut next = draw(&lobby, phase);
        if let Some(error) = lobby.recovery_failure() {
            next += &format!("; no recovery: {error}");
        }
        if next != screen {
            println!("{next}");
            screen = next;
        }

        if phase == LobbyPhase::Over {
            return Ok(lobby.blocking_stopped()?);
        }
        thread::sleep(Duration::from_secs(1) / 60);
    }
}

fn start() -> Result<Node> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let builder = match arguments.as_slice() {
        [invitation] if invitation.contains('/') => Node::guest(invitation.parse()?),
        [addresses] => player_at(addresses).host_encrypted(),
        [addresses, invitation] => player_at(addresses).join(invitation.parse()?),
        _ => return Err("expected ADDRESS[,ADDRESS…], INVITATION, or both".into()),
    };
    Ok(builder.follows_recovery().in_memory().blocking_start()?)
}

/// The player listens at the first address.
fn player_at(addresses: &str) -> Builder {
    match addresses.split_once(',') {
        Some((first, further)) => Node::builder(first).further_addresses(further.split(',')),
        None => Node::builder(addresses),
    }
}

async fn act(node: Node, line: String) -> Outcome {
    match line.split_once(' ').unwrap_or((&line, "")) {
        ("pick", coin) => {
            let owner = node.retry(COINS.insert(coin, name_of(&node))).await?;
            return Ok(Some(owner.map_or("won".into(), |owner| format!("lost to {owner}"))));
        }
        ("leave", _) => node.leave().await?,
        // The node stops in any case, and `main` returns its failure.
        ("quit", _) => _ = node.quit_now().await,
        ("end", _) => node.end().await?,
        _ => return Err("expected `pick COIN`, `recover`, `leave`, `quit` or `end`".into()),
    }
    Ok(None)
}

/// Returns the address of this player, or the id of a guest.
fn name_of(node: &Node) -> String {
    let id = node.status().identity.peer.id;
    let member = node.members().into_iter().find(|member| member.id == id);
    member.and_then(|member| member.address).unwrap_or_else(|| id.to_string())
}

fn draw(node: &Node, phase: LobbyPhase) -> String {
    let text = match phase {
        LobbyPhase::Playing => return draw_match(node),
        LobbyPhase::Joining | LobbyPhase::Replaced => "joining",
        LobbyPhase::Refused(LobbyRefusal::Full) => "the game is full",
        LobbyPhase::Refused(LobbyRefusal::WrongVersion) => "all players need the latest game",
        LobbyPhase::Refused(_) => "this game does not admit you; ask for a new invitation",
        LobbyPhase::Reconnecting => "reconnecting",
        LobbyPhase::Stranded { can_recover: true } => {
            "players are missing; wait, `recover` or `quit`"
        }
        LobbyPhase::Stranded { can_recover: false } => "players are missing; wait or `quit`",
        LobbyPhase::Superseded => "the game continues without you; `recover` to join it, or `quit`",
        LobbyPhase::Leaving => "leaving",
        LobbyPhase::Over => "the game is over",
    };
    text.into()
}

fn draw_match(node: &Node) -> String {
    let members = node.status().configuration;
    let players = members.members().count();
    let coins = node.read(|view| view.map(&COINS).len());
    let voters = members.voters().count();
    let successors = node.lobby_status().expect("the node is in a lobby").successors.len();
    let invitation = node.invitation().expect("the node is in a lobby");
    format!(
        "{players} players, {coins} coins, {voters} voters, {successors} successors, invitation {invitation}"
    )
}
