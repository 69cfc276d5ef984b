//! Clients mix `set_latest` with other calls on the same keys.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::{join, join_all};
use hamok::{Failure, Map, NotExecuted, Unknown};

use super::actor::Actor;
use super::rules::ONCE;
use crate::deployments::fleet_plan::FleetPlan;

/// Each client has two keys.
pub(super) const CURSORS: Map<(usize, u64), u64> = Map::new("cursors");

/// Each of these calls returns the value before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verb {
    SetLatest,
    Set,
    Remove,
}

#[derive(Clone, Copy, Debug)]
struct Move {
    verb: Verb,
    key: (usize, u64),
    value: u64,
}

pub(super) async fn move_cursors(mut actor: Actor, client: usize, plan: FleetPlan) {
    // It lacks a key after an unknown outcome.
    let mut stored = BTreeMap::from([((client, 0), None), ((client, 1), None)]);

    while actor.pause(500, 8_000).await {
        let mut moves = Vec::new();
        for _ in 0..actor.rng.between(2, 8) {
            let is_marked = actor.rng.chance(750_000);
            let verb = if is_marked {
                Verb::SetLatest
            } else {
                *actor.rng.pick(&[Verb::Set, Verb::Remove])
            };
            moves.push(Move {
                verb,
                key: (client, actor.rng.between(0, 1)),
                value: actor.rng.raw(),
            });
        }

        // The second half finds the first one sent, unless the window is full or the connection is lost.
        let (first, second) = moves.split_at(moves.len() / 2);
        let delayed = async {
            actor.node.sleep(Duration::from_millis(1)).await;
            make_all(&actor, second).await
        };
        let (mut results, later) = join(make_all(&actor, first), delayed).await;
        results.extend(later);

        for (position, result) in results.into_iter().enumerate() {
            let Move { verb, key, value } = moves[position];
            let next = moves[position + 1..].iter().find(|next| next.key == key);
            let is_explained = match &result {
                Ok(before) => {
                    let expected = stored.insert(key, (verb != Verb::Remove).then_some(value));
                    expected.is_none_or(|expected| expected == *before)
                }
                Err(Failure::NotExecuted(NotExecuted::Replaced)) => {
                    verb == Verb::SetLatest && next.is_some_and(|next| next.verb == verb)
                }
                Err(Failure::Unknown(Unknown::SessionExpired)) => {
                    stored.remove(&key);
                    plan.has_short_sessions
                }
                Err(_) => false,
            };
            actor.require(
                is_explained,
                ONCE,
                format_args!("call {position} of {moves:?} returns {result:?}"),
            );
        }
    }
}

async fn make_all(actor: &Actor, moves: &[Move]) -> Vec<Result<Option<u64>, Failure>> {
    let mut calls = Vec::new();
    for &Move { verb, key, value } in moves {
        calls.push(actor.node.retry(match verb {
            Verb::SetLatest => CURSORS.set_latest(key, value),
            Verb::Set => CURSORS.set(key, value),
            Verb::Remove => CURSORS.remove(key),
        }));
    }
    join_all(calls).await
}
