//! The game that `game_loop.rs`, `quic.rs` and `iroh/` run. The first player who picks a coin gets it.
//!
//! The arguments are this player's address, a data folder, and the invitation unless the player is the host.
//! A guest passes `-` as its address. It accepts no connections, and has no vote. Further addresses, such as that of a
//! router, follow the first one after commas.
//!
//! The controls are lines on the standard input: `pick COIN`, `recover`, `leave`, `quit` and `end`.
//!
//! | variable | meaning |
//! |---|---|
//! | `FPS` | frames per second; 60 by default |
//! | `LISTEN` | the local address, if a router forwards the player's address to it |

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::task::Waker;
use std::time::Duration;
use std::{env, io};

use hamok::Map;
use hamok_server::{Cause, Handle, Input, LobbyPhase, LobbyRefusal, Lookup, Pending, Settings};
// A test runs this file in the simulator.
#[cfg(test)]
use hamok_sim::adapters::{Server, os, thread};
#[cfg(not(test))]
use {hamok_server::Server, hamok_server::os, std::thread};

/// The owner of each coin.
const COINS: Map<String, String> = Map::new("coins");
/// The argument in place of an address.
const GUEST: &str = "-";

pub(crate) type Result<T> = std::result::Result<T, Box<dyn Error>>;

pub(crate) struct Game {
    /// `None` for a guest.
    pub(crate) listen: Option<String>,
    pub(crate) folder: PathBuf,
    /// It is set when the server has started, and again after a recovery.
    node: Option<Handle>,
    frame: Duration,
    controls: Receiver<String>,
    actions: Vec<Pending<Result<String>>>,
    screen: String,
}

impl Game {
    /// Reads the arguments, and creates the game and its server.
    pub(crate) fn new() -> Result<(Self, Server)> {
        let mut arguments = env::args().skip(1);
        let (Some(addresses), Some(folder)) =
            (arguments.next(), arguments.next().map(PathBuf::from))
        else {
            return Err("expected ADDRESS FOLDER [INVITATION]".into());
        };
        let settings = settings_of(&addresses, arguments.next())?;
        let local = env::var("LISTEN").unwrap_or_else(|_| settings.address.clone());
        let listen = (addresses != GUEST).then_some(local);

        let (game, server) = Self::with_settings(settings)?;
        Ok((Self { listen, folder, ..game }, server))
    }

    /// Creates the game and its server, for an adapter that has neither a listener nor a folder.
    pub(crate) fn with_settings(settings: Settings) -> Result<(Self, Server)> {
        let frame =
            Duration::from_secs(1) / env::var("FPS").map_or(Ok(60), |fps| fps.parse())?.max(1);
        let (lines, controls) = channel();
        let typed = || io::stdin().lines().map_while(io::Result::ok).chain(["quit".into()]);
        std::thread::spawn(move || typed().try_for_each(|line| lines.send(line)));
        Self::with_controls(settings, frame, controls)
    }

    /// The same, without the environment and the standard input.
    pub(crate) fn with_controls(
        settings: Settings,
        frame: Duration,
        controls: Receiver<String>,
    ) -> Result<(Self, Server)> {
        // Each frame makes a step, so nothing needs to be woken.
        let server =
            Server::new(settings, os::random()?, Arc::new(os::now), Waker::noop().clone())?;

        let game = Self {
            listen: None,
            folder: PathBuf::new(),
            node: None,
            frame,
            controls,
            actions: Vec::new(),
            screen: String::new(),
        };
        Ok((game, server))
    }

    pub(crate) fn on_started(&mut self, node: Handle) {
        self.node = Some(node);
    }

    /// Reads the controls, draws, and waits for the next frame.
    pub(crate) fn frame(&mut self) {
        if let Some(node) = &self.node {
            for line in self.controls.try_iter() {
                self.actions.push(Pending::new(act(node.clone(), line)));
            }
            self.actions.retain_mut(|action| {
                let Some(result) = action.try_take() else { return true };
                println!("{}", result.unwrap_or_else(|error| format!("failed: {error}")));
                false
            });
            let screen = draw(node);
            if screen != self.screen {
                println!("{screen}");
                self.screen = screen;
            }
        }
        thread::sleep(self.frame);
    }
}

pub(crate) fn settings_of(addresses: &str, invitation: Option<String>) -> Result<Settings> {
    let mut addresses = addresses.split(',').map(String::from);
    let mut settings = Settings::new(addresses.next().unwrap_or_default());
    settings.further_addresses = addresses.collect();

    match (settings.address.as_str(), invitation) {
        (GUEST, None) => return Err("a guest needs an invitation".into()),
        (GUEST, Some(invitation)) => settings = Settings::guest(invitation.parse()?),
        (_, Some(invitation)) => settings.join(invitation.parse()?),
        (_, None) => settings.host(),
    }
    if settings.lobby_key.is_some() {
        return Err(
            "this adapter cannot use the key in the invitation; join with `short_game`".into()
        );
    }

    settings.has_disk = true;
    Ok(settings)
}

async fn act(node: Handle, line: String) -> Result<String> {
    match line.split_once(' ').unwrap_or((&line, "")) {
        ("pick", coin) => {
            let id = node.status().identity.peer.id;
            let player = node.address_of(id).unwrap_or_else(|| id.to_string());
            let owner = node.retry(COINS.insert(coin, &player)).await?;
            return Ok(owner.map_or("won".into(), |owner| format!("lost to {owner}")));
        }
        ("recover", _) => drop(node.recover().await?),
        ("leave", _) => node.leave().await?,
        // The last player keeps the game in its folder, since leaving would end it.
        ("quit", _) if node.status().configuration.members().count() <= 1 => {
            node.shutdown().await?
        }
        ("quit", _) => _ = node.quit().await?,
        ("end", _) => node.end().await?,
        _ => return Err("expected `pick COIN`, `recover`, `leave`, `quit` or `end`".into()),
    }
    Ok("done".into())
}

fn draw(node: &Handle) -> String {
    let lobby = node.lobby_status().expect("the server is in a lobby");
    let text = match lobby.phase {
        LobbyPhase::Playing => return draw_match(node, lobby.successors.len()),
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

fn draw_match(node: &Handle, successors: usize) -> String {
    let status = node.status();
    let players = status.configuration.members().count();
    let coins = node.read(|view| view.map(&COINS).len());
    let voters = status.configuration.voters().count();
    let invitation = node.invitation().expect("the server is in a lobby");
    format!(
        "{players} players, {coins} coins, {voters} voters, {successors} successors, invitation {invitation}"
    )
}

/// Looks up the socket addresses of a name on another thread, since that blocks.
pub(crate) fn resolve(lookup: Lookup, address: String, finish: Sender<Input>) -> io::Result<()> {
    os::resolve(address, move |targets| {
        drop(finish.send(Input::Resolved(lookup, targets.map_err(Cause::from))));
    })
}
