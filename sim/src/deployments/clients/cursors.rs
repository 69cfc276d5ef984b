//! Clients mix `set_latest` with other calls on the same keys.

use std::time::Duration;

use futures_util::future::{join, join_all};
use hamok::internal::SortedMap;
use hamok::{Failure, Map, NotExecuted, Transaction, Unknown};
use hamok_app::AppNode;

use super::actor::Actor;
use super::rules::ONCE;
use crate::deployments::fleet_plan::FleetPlan;
use crate::setup::Rng;

/// Each client has two keys.
pub(super) const CURSORS: Map<(usize, u64), u64> = Map::new("cursors");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verb {
    SetLatest,
    Set,
    SetAll,
    Insert,
    UpdateIf,
    Remove,
    RemoveIf,
    Delete,
    Read,
    /// A transaction that only requires the expected value.
    Condition,
    /// In a transaction, `set_latest` is an ordinary `set`.
    Transaction,
}

/// The calls that prevent a replacement.
const OTHER_VERBS: [Verb; 10] = [
    Verb::Set,
    Verb::SetAll,
    Verb::Insert,
    Verb::UpdateIf,
    Verb::Remove,
    Verb::RemoveIf,
    Verb::Delete,
    Verb::Read,
    Verb::Condition,
    Verb::Transaction,
];

#[derive(Clone, Copy, Debug)]
struct Move {
    verb: Verb,
    key: (usize, u64),
    value: u64,
    /// The value of the previous move on this key.
    expected: u64,
}

/// What a result shows of the value before its call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Found {
    Value(Option<u64>),
    /// Whether the key had a value.
    Any(bool),
    /// Whether the key had the expected value.
    Expected(bool),
    /// A read may also see later commands, so its result is not compared.
    Nothing,
}

pub(super) async fn move_cursors(mut actor: Actor, client: usize, plan: FleetPlan) {
    // It lacks a key after an unknown outcome.
    let mut stored = SortedMap::from([((client, 0), None), ((client, 1), None)]);

    while actor.pause(500, 8_000).await {
        let moves = draw_moves(&mut actor.rng, client);

        // The second half finds the first one sent, unless the window is full or the connection is lost.
        let (first, second) = moves.split_at(moves.len() / 2);
        let node = &actor.node;
        let delayed = async {
            node.sleep(Duration::from_millis(1)).await;
            join_all(second.iter().map(|call| call.make(node))).await
        };
        let (mut results, later) =
            join(join_all(first.iter().map(|call| call.make(node))), delayed).await;
        results.extend(later);

        for (position, result) in results.into_iter().enumerate() {
            let call = moves[position];
            let next = moves[position + 1..].iter().find(|next| next.key == call.key);
            let is_explained = match (&result, stored.get(&call.key)) {
                (Ok(found), Some(&before)) => {
                    stored.insert(call.key, call.leaves(before));
                    found.fits(before, call.expected)
                }
                (Ok(Found::Value(before)), None) => {
                    stored.insert(call.key, call.leaves(*before));
                    true
                }
                (Ok(_), None) => true,
                (Err(Failure::NotExecuted(NotExecuted::Replaced)), _) => {
                    call.verb == Verb::SetLatest && next.is_some_and(|next| next.verb == call.verb)
                }
                (Err(Failure::Unknown(Unknown::SessionExpired)), _) => {
                    stored.remove(&call.key);
                    plan.has_short_sessions
                }
                (Err(_), _) => false,
            };
            actor.require(
                is_explained,
                ONCE,
                format_args!("call {position} of {moves:?} returns {result:?}"),
            );
        }
    }
}

fn draw_moves(rng: &mut Rng, client: usize) -> Vec<Move> {
    let mut moves: Vec<Move> = Vec::new();
    for _ in 0..rng.between(2, 8) {
        let verb = if rng.chance(750_000) { Verb::SetLatest } else { *rng.pick(&OTHER_VERBS) };
        let key = (client, rng.between(0, 1));
        let previous = moves.iter().rfind(|previous| previous.key == key);
        let expected = previous.map_or(0, |previous| previous.value);
        moves.push(Move { verb, key, value: rng.raw(), expected });
    }
    moves
}

impl Move {
    async fn make(self, node: &AppNode) -> Result<Found, Failure> {
        let Self { verb, key, value, expected } = self;
        let mut transaction = Transaction::new();
        Ok(match verb {
            Verb::SetLatest => Found::Value(node.retry(CURSORS.set_latest(key, value)).await?),
            Verb::Set => Found::Value(node.retry(CURSORS.set(key, value)).await?),
            Verb::SetAll => {
                let replaced = node.retry(CURSORS.set_all([(key, value)])).await?;
                Found::Value(replaced.first().map(|(_, before)| *before))
            }
            Verb::Insert => Found::Value(node.retry(CURSORS.insert(key, value)).await?),
            Verb::UpdateIf => {
                Found::Expected(node.retry(CURSORS.update_if(key, value, expected)).await?)
            }
            Verb::Remove => Found::Value(node.retry(CURSORS.remove(key)).await?),
            Verb::RemoveIf => Found::Expected(node.retry(CURSORS.remove_if(key, expected)).await?),
            Verb::Delete => Found::Any(node.retry(CURSORS.delete(key)).await?),
            Verb::Read => node.retry(CURSORS.read(key)).await.map(|_| Found::Nothing)?,
            Verb::Condition => {
                transaction.require(CURSORS.has(key, expected));
                Found::Expected(node.retry(transaction.commit()).await?.is_ok())
            }
            Verb::Transaction => {
                let part = transaction.add(CURSORS.set_latest(key, value));
                let results = node.retry(transaction.commit()).await?;
                Found::Value(results.expect("it has no condition").get(part)?)
            }
        })
    }

    /// Returns the value after the call.
    fn leaves(self, before: Option<u64>) -> Option<u64> {
        let matches = before == Some(self.expected);
        match self.verb {
            Verb::SetLatest | Verb::Set | Verb::SetAll | Verb::Transaction => Some(self.value),
            Verb::Insert => before.or(Some(self.value)),
            Verb::UpdateIf if matches => Some(self.value),
            Verb::Remove | Verb::Delete => None,
            Verb::RemoveIf if matches => None,
            Verb::UpdateIf | Verb::RemoveIf | Verb::Read | Verb::Condition => before,
        }
    }
}

impl Found {
    fn fits(self, before: Option<u64>, expected: u64) -> bool {
        match self {
            Self::Value(value) => value == before,
            Self::Any(has_value) => has_value == before.is_some(),
            Self::Expected(matches) => matches == (before == Some(expected)),
            Self::Nothing => true,
        }
    }
}
