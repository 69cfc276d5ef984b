//! The game that `game_loop.rs` and `quic.rs` run. The first player who picks a coin gets it.
//!
//! The arguments are this player's address, a data folder, and the invitation unless the player is the host.
//! The controls are lines on the standard input: `pick COIN`, `recover`, `leave` and `quit`.
//!
//! | variable | meaning |
//! |---|---|
//! | `FPS` | frames per second; 60 by default |
//! | `LISTEN` | the local address, if a router forwards the player's address to it |

use std::error::Error;
use std::net::ToSocketAddrs;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::task::Waker;
use std::time::Duration;
use std::{env, io, thread};

use hamok::{Map, Membership};
use hamok_server::{Cause, Handle, Input, Lookup, Pending, Server, Settings, os};

/// The owner of each coin.
const COINS: Map<String, String> = Map::new("coins");

pub(crate) type Result<T> = std::result::Result<T, Box<dyn Error>>;

pub(crate) struct Game {
    pub(crate) listen: String,
    pub(crate) folder: PathBuf,
    /// It is set when the server has started, and again after a recovery.
    pub(crate) node: Option<Handle>,
    player: String,
    frame: Duration,
    controls: Receiver<String>,
    actions: Vec<Pending<Result<String>>>,
    screen: String,
}

impl Game {
    /// Reads the arguments, and creates the game and its server.
    pub(crate) fn new() -> Result<(Self, Server)> {
        let mut arguments = env::args().skip(1);
        let (Some(player), Some(folder)) = (arguments.next(), arguments.next().map(PathBuf::from))
        else {
            return Err("expected ADDRESS FOLDER [INVITATION]".into());
        };
        let mut settings = Settings::new(&player);
        settings.has_disk = true;
        match arguments.next() {
            Some(invitation) => settings.join(invitation.parse()?),
            None => settings.host(),
        }
        // Each frame makes a step, so nothing needs to be woken.
        let server =
            Server::new(settings, os::random()?, Arc::new(os::now), Waker::noop().clone())?;

        let listen = env::var("LISTEN").unwrap_or_else(|_| player.clone());
        let frame =
            Duration::from_secs(1) / env::var("FPS").map_or(Ok(60), |fps| fps.parse())?.max(1);
        let (lines, controls) = channel();
        let typed = || io::stdin().lines().map_while(io::Result::ok).chain(["quit".into()]);
        thread::spawn(move || typed().try_for_each(|line| lines.send(line)));
        let (node, actions, screen) = (None, Vec::new(), String::new());
        Ok((Self { listen, folder, node, player, frame, controls, actions, screen }, server))
    }

    /// Reads the controls, draws, and waits for the next frame.
    pub(crate) fn frame(&mut self) {
        if let Some(node) = &self.node {
            for line in self.controls.try_iter() {
                self.actions.push(Pending::new(act(node.clone(), self.player.clone(), line)));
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

async fn act(node: Handle, player: String, line: String) -> Result<String> {
    match line.split_once(' ').unwrap_or((&line, "")) {
        ("pick", coin) => {
            let owner = node.retry(COINS.insert(coin, &player)).await?;
            return Ok(owner.map_or("won".into(), |owner| format!("lost to {owner}")));
        }
        ("recover", _) => drop(node.recover().await?),
        ("leave", _) => node.leave().await?,
        ("quit", _) => node.shutdown().await?,
        _ => return Err("expected `pick COIN`, `recover`, `leave` or `quit`".into()),
    }
    Ok("done".into())
}

fn draw(node: &Handle) -> String {
    let status = node.status();
    if let Some(problem) = status.problem {
        return format!("{:?}: {problem}", problem.kind());
    } else if status.membership != Membership::Voter {
        return "joining".into();
    }
    let (players, coins) =
        (status.configuration.voters().count(), node.read(|it| it.map(&COINS).len()));
    let invitation = node.invitation().expect("the server is in a lobby");
    format!("{players} players, {coins} coins, invitation {invitation}")
}

/// Looks up the socket addresses of a name on another thread, since that blocks.
pub(crate) fn resolve(lookup: Lookup, address: String, finish: Sender<Input>) {
    thread::spawn(move || {
        let targets = address.to_socket_addrs().map(|all| all.map(|it| it.to_string()).collect());
        drop(finish.send(Input::Resolved(lookup, targets.map_err(Cause::from))));
    });
}
