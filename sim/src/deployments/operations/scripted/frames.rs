//! A game never draws a move both as pending and on the board, and a move with a result is on the board.

use std::time::Duration;

use hamok::Map;
use hamok_server::{Pending, Settings};

use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::operations::stage::Stage;
use crate::deployments::scripted::runner::tests;

tests! {
    seeds: 4;
    no_move_is_drawn_twice,
}

const MOVES: Map<(), i64> = Map::new("moves");

fn no_move_is_drawn_twice(stage: &mut Stage) -> Checked {
    let round_trip = Duration::from_millis(stage.rng.magnitude(1, 100));
    stage.world.set_links(|link| link.round_trip = round_trip);
    let spec = stage.server(&[]).with(Settings::host);
    let host = stage.world.start_ready(spec);
    let invitation = stage.world.node(host).invitation().ok_or("a host has no invitation")?;
    let spec = stage.server(&[]).with(|settings| settings.join(invitation));
    let guest = stage.world.start_ready(spec);

    let node = stage.world.node(*stage.rng.pick(&[host, guest])).clone();
    let mut pending = Vec::new();
    let mut made = 0;
    let mut drawn = 0;
    for frame in 0..200 {
        if frame < 100 && stage.rng.chance(300_000) {
            let node = node.clone();
            pending.push(Pending::new(async move { node.retry(MOVES.add((), 1)).await }));
            made += 1;
        }
        stage.pass(1, 30);

        let finished = made - pending.len() as i64;
        let view = node.settled_view();
        pending.retain_mut(|call| call.try_take().is_none());
        if let Some(view) = view {
            drawn = view.map(&MOVES).get(())?.unwrap_or(0);
            let waiting = pending.len() as i64;
            require(
                finished <= drawn && drawn + waiting <= made,
                format_args!("{drawn} moves are drawn, and {waiting} of {made} wait"),
            )?;
        }
    }
    same("the moves on the board", drawn, made)
}
