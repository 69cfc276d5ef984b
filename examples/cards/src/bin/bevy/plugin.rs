//! Connects a Bevy app to its lobby. Systems only see resources, a state and messages.

use bevy::prelude::*;
use cards::moves::{self, attend, play};
use cards::rules::{Move, Table};
use hamok_tokio::lobbies::{LobbyLoop, LobbyPhase};
use hamok_tokio::{Failure, Node};

/// It receives in `PreUpdate`, and sends in `PostUpdate`.
pub struct CardsPlugin {
    pub node: Node,
    pub name: String,
}

#[derive(Resource, Deref, DerefMut)]
pub struct Lobby(LobbyLoop<Result<Result<(), &'static str>, Failure>>);

#[derive(Resource, Default, PartialEq, Deref)]
pub struct SharedTable(Table);

#[derive(States, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Phase(pub LobbyPhase);

/// A system writes this to make a move.
#[derive(Message)]
pub struct MakeMove(pub Move);

/// Any player has changed the table.
#[derive(Message)]
pub struct TableChanged {
    pub before: Table,
}

/// A move of this player was refused, or has failed.
#[derive(Message)]
pub struct MoveFailed(pub String);

impl Plugin for CardsPlugin {
    fn build(&self, app: &mut App) {
        let mut lobby = LobbyLoop::new(self.node.clone());
        let name = self.name.clone();
        lobby.keep_running("attend", move |node| attend(node, name.clone()));

        app.insert_resource(Lobby(lobby))
            .init_resource::<SharedTable>()
            .init_state::<Phase>()
            .add_message::<MakeMove>()
            .add_message::<TableChanged>()
            .add_message::<MoveFailed>()
            .add_systems(PreUpdate, (receive_results, receive_phase, receive_table).chain())
            .add_systems(PostUpdate, send_moves);
    }
}

fn receive_results(mut lobby: ResMut<Lobby>, mut failures: MessageWriter<MoveFailed>) {
    while let Some(result) = lobby.try_take() {
        match result {
            Ok(Ok(())) => {}
            Ok(Err(refusal)) => _ = failures.write(MoveFailed(refusal.to_owned())),
            Err(failure) => _ = failures.write(MoveFailed(failure.to_string())),
        }
    }
}

fn receive_phase(lobby: Res<Lobby>, phase: Res<State<Phase>>, mut next: ResMut<NextState<Phase>>) {
    let current = Phase(lobby.lobby().phase);
    if *phase.get() != current {
        next.set(current);
    }
}

fn receive_table(
    lobby: Res<Lobby>,
    mut table: ResMut<SharedTable>,
    mut changes: MessageWriter<TableChanged>,
) {
    if let Some(SharedTable(before)) = table.replace_if_neq(SharedTable(moves::table(&lobby))) {
        changes.write(TableChanged { before });
    }
}

fn send_moves(mut lobby: ResMut<Lobby>, mut moves: MessageReader<MakeMove>) {
    for MakeMove(action) in moves.read() {
        let action = action.clone();
        lobby.begin(async move |node| play(&node, action).await);
    }
}
