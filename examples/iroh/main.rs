//! The coin game for players who forward no port. [iroh](https://docs.rs/iroh) connects them through their routers,
//! or through a relay if that fails. Every player gets a vote, so three or more survive the crash of the host.
//!
//! ```text
//! cd examples/iroh
//! cargo run -- https://relay.example.org   # hosts, and prints the invitation
//! cargo run -- INVITATION                  # joins
//! ```
//!
//! The relay needs a public address; `relay.rs` is a small one. If its certificate is self-signed, set
//! `RELAY_CERTIFICATE` to that file. The invitation contains the relay's URL and the key of the lobby, so send it only
//! to the players. The data is only in memory, and a player that starts again is a new player.
//!
//! The program `iroh-relay` works, too, once it has a certificate. Set its `enable_quic_addr_discovery`, which is off by
//! default. Otherwise players do not learn their public addresses, and all packets between routers go through the relay.
//!
//! `../game.rs` has the game and its controls, `endpoint.rs` configures iroh, and `transport.rs` is the adapter.

mod endpoint;
#[expect(dead_code, reason = "only the other adapters use ports, names and folders")]
#[path = "../game.rs"]
mod game;
mod transport;

use std::env;
use std::process::ExitCode;

use hamok_server::{Input, Invitation, Level, LobbyKey, Output, Settings, os};
use tokio::runtime;

use crate::endpoint::Address;
use crate::game::{Game, Result};
use crate::transport::Transport;

fn main() -> ExitCode {
    let Err(error) = run() else { return ExitCode::SUCCESS };
    eprintln!("{error}");
    ExitCode::FAILURE
}

fn run() -> Result<()> {
    let argument = env::args().nth(1).ok_or("expected the URL of a relay, or an invitation")?;
    let (relay, key, invitation) = if argument.starts_with("https://") {
        (argument.parse()?, LobbyKey(os::random()?), None)
    } else {
        let invitation: Invitation = argument.parse()?;
        let first: Address = invitation.addresses()[0].parse()?;
        let key = invitation.key().ok_or("the invitation has no key")?.clone();
        (first.relay, key, Some(invitation))
    };

    // iroh runs on its own thread. The server and the game stay on this one.
    let runtime = runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let _context = runtime.enter();
    let endpoint = runtime.block_on(endpoint::bind(&relay))?;

    let mut settings = Settings::new(Address { id: endpoint.id(), relay }.to_string());
    settings.is_in_memory = true;
    settings.follows_recovery = true;
    settings.lobby_key = Some(key.clone());
    match invitation {
        Some(invitation) => settings.join(invitation),
        None => settings.host(),
    }

    let mut transport = Transport::new(endpoint, key);
    let result = play(settings, &mut transport);
    runtime.block_on(transport.shutdown());
    result
}

fn play(settings: Settings, transport: &mut Transport) -> Result<()> {
    let (mut game, mut server) = Game::with_settings(settings)?;
    let mut inputs = Vec::new();
    let mut outputs = Vec::new();
    loop {
        transport.receive(&mut inputs);
        server.step(&mut inputs, &mut outputs);

        for output in outputs.drain(..) {
            match output {
                Output::Resolve(lookup, address) => {
                    inputs.push(Input::Resolved(lookup, Ok(vec![address])));
                }
                Output::Connect { connection, target, .. } => transport.connect(connection, target),
                Output::Send(connection, bytes) => transport.queue(connection, &bytes),
                Output::Close(connection) | Output::Operator(connection, _) => {
                    transport.close(connection);
                }
                Output::Notice(level, line) if level >= Level::Warn => eprintln!("{line}"),
                Output::Problem(level, problem) if level >= Level::Warn => eprintln!("{problem}"),
                Output::Started(node) => game.on_started(node),
                Output::Stopped(result) => return Ok(result?),
                _ => {}
            }
        }

        transport.send(&mut inputs);
        game.frame();
    }
}
