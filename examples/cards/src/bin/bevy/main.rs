//! The card game in Bevy, without rendering. Each process is a player that moves by itself. In `examples/cards`, start these:
//!
//! ```text
//! cargo run --features bevy --bin bevy -- Ada 127.0.0.1:7401              # hosts, and prints the invitation
//! cargo run --features bevy --bin bevy -- Bob 127.0.0.1:7402 INVITATION
//! cargo run --features bevy --bin bevy -- Cyd 127.0.0.1:7403 INVITATION
//! ```
//!
//! The first match begins with three players. They can also join the game of `macroquad.rs`.

mod plugin;

use std::env;
use std::time::Duration;

use bevy::app::ScheduleRunnerPlugin;
use bevy::prelude::*;
use bevy::state::app::StatesPlugin;
use bevy::time::common_conditions::on_timer;
use cards::rules::{MAX_PLAYERS, Move};
use hamok_tokio::Node;
use hamok_tokio::lobbies::LobbyPhase;

use self::plugin::{CardsPlugin, Lobby, MakeMove, MoveFailed, Phase, SharedTable, TableChanged};

const PLAYING: Phase = Phase(LobbyPhase::Playing);
const FRAME: Duration = Duration::from_millis(16);
const THINKING: Duration = Duration::from_millis(500);

fn main() -> Result<AppExit, Box<dyn std::error::Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let (name, builder) = match &arguments[..] {
        [name, address] => (name, Node::builder(address).host_encrypted()),
        [name, address, invitation] => (name, Node::builder(address).join(invitation.parse()?)),
        _ => return Err("expected NAME ADDRESS [INVITATION]".into()),
    };
    let node = builder.in_memory().max_players(MAX_PLAYERS).blocking_start()?;
    println!("invitation {}", node.invitation().ok_or("no lobby")?);

    let mut app = App::new();
    app.add_plugins((MinimalPlugins.set(ScheduleRunnerPlugin::run_loop(FRAME)), StatesPlugin))
        .add_plugins(CardsPlugin { node, name: name.clone() })
        .add_systems(Update, think.run_if(in_state(PLAYING)).run_if(on_timer(THINKING)))
        .add_systems(
            Update,
            (show_phase.run_if(state_changed::<Phase>), show_table, show_failures),
        );
    Ok(app.run())
}

fn think(lobby: Res<Lobby>, table: Res<SharedTable>, mut moves: MessageWriter<MakeMove>) {
    let action = if table.pile.is_empty() && table.seats.len() >= 3 {
        Some(Move::Deal { seed: lobby.random(0..u64::MAX) })
    } else {
        table.hint(lobby.id().get())
    };
    moves.write_batch(action.map(MakeMove));
}

fn show_phase(phase: Res<State<Phase>>) {
    println!("{}", phase.get().0);
}

fn show_table(
    lobby: Res<Lobby>,
    table: Res<SharedTable>,
    mut changes: MessageReader<TableChanged>,
) {
    for TableChanged { before } in changes.read() {
        for seat in table.seats.iter().filter(|seat| before.seat_of(seat.player).is_none()) {
            println!("{} sits down", seat.name);
        }

        let connected = lobby.lobby().players.iter().filter(|player| player.is_connected).count();
        println!("{}; {connected} connected", **table);
    }
}

fn show_failures(mut failures: MessageReader<MoveFailed>) {
    for MoveFailed(reason) in failures.read() {
        println!("no move: {reason}");
    }
}
