//! Transactions that begin and end matches, and let players join and leave them.
//!
//! Each player is stored twice: under the prefix of the match in one map, and in a map per match. On every
//! node both must agree, and nothing may remain of a match that has ended.

use hamok::internal::SortedSet;
use hamok::{Cbor, Collection, Map, MapPrefix, Node, Schedule, Ticks, Transaction};
use serde::{Deserialize, Serialize};

use super::rule::{Drawn, Rule, unchecked};
use crate::observation::Invariant;
use crate::setup::Rng;
use crate::workload::pending_call::redeemed_by;

pub(super) const RULE: Rule = Rule {
    invariant: CONSISTENT,
    label: "match",
    prefix: "match",
    draw,
    inconsistency: |node| (0..=LAST_MATCH).find_map(|game| inconsistency(node, game)),
};
const OLD_MATCHES: Map<u64, OldRules, Cbor> = Map::new("matches");
const MATCHES: Map<u64, Rules, Cbor> = Map::new("matches");
const SEATS: Map<(u64, u64), ()> = Map::new("match seats");
const ENDS: Schedule<u64, Cbor> = Schedule::new("match ends");

#[derive(Default, Serialize, Deserialize)]
struct OldRules {
    rounds: u8,
}

#[derive(Default, Serialize, Deserialize)]
struct Rules {
    rounds: u8,
    #[serde(default)]
    ranked: bool,
}

fn draw(node: &Node, rng: &mut Rng) -> Drawn {
    let (game, player) = (rng.between(0, LAST_MATCH), rng.between(1, PLAYERS));
    let mut transaction = Transaction::new();
    match rng.between(0, 11) {
        0 => return unchecked(SEATS.build_index()),
        1 => {
            return redeemed_by(seats(game).read(), move |page| {
                let has_others = page.entries.iter().any(|(key, ())| key.0 != game);
                has_others.then_some("a read returns seats of another match")
            });
        }
        2 => return unchecked(ENDS.after(game, Ticks::new(rng.between(0, 50)), end(game))),
        3 => transaction = end(game),
        4 if node.map(&MATCHES).contains_key(ENDLESS) == Ok(true) => {
            transaction.require(MATCHES.has(ENDLESS, Rules::default()));
            return redeemed_by(transaction.commit(), |result| {
                result.is_err().then_some("a value differs from its older form")
            });
        }
        4..=6 => {
            transaction
                .add(OLD_MATCHES.set_all([game, ENDLESS].map(|it| (it, OldRules::default()))));
        }
        7 => {
            transaction.add(SEATS.delete((game, player)));
            transaction.add(players(game).delete(player));
            transaction.add(players(game).drop_if_empty());
        }
        join => {
            transaction.require(match join {
                8 => MATCHES.has_key(game),
                9 => players(game).exists(),
                _ => MATCHES.has(game, Rules::default()),
            });
            transaction.add(SEATS.set((game, player), ()));
            transaction.add(players(game).set(player, ()));
        }
    }
    unchecked(transaction.commit())
}

fn end(game: u64) -> Transaction {
    let mut transaction = Transaction::new();
    transaction.require(MATCHES.has(game, Rules::default()));
    transaction.add(MATCHES.delete(game));
    transaction.add(seats(game).delete_up_to(PLAYERS));
    transaction.add(players(game).clear());
    transaction.add(players(game).drop_if_empty());
    transaction.add(ENDS.drop_if_empty());
    transaction
}

fn seats(game: u64) -> MapPrefix<(u64, u64), ()> {
    SEATS.prefix(game).expect("a number can be encoded")
}

fn players(game: u64) -> Map<u64, ()> {
    Map::named(format!("match {game}")).expect("the name is short")
}

/// Returns why a match on a node is wrong.
fn inconsistency(node: &Node, game: u64) -> Option<String> {
    let (all, players) = (node.map(&SEATS), players(game));
    let scanned: SortedSet<_> = all.keys().flatten().filter(|key| key.0 == game).collect();
    let listed: SortedSet<_> = node.map(&players).keys().flatten().map(|it| (game, it)).collect();
    let indexed = all.with_prefix(&seats(game)).map(|found| found.flatten().map(|(key, ())| key));
    let mistake = if indexed.is_ok_and(|keys| keys.ne(scanned.iter().copied())) {
        "the index differs from the seats"
    } else if scanned != listed {
        "the players differ from the seats"
    } else if listed.is_empty() && node.collection_kind(players.name()).is_some() {
        "an empty map remains"
    } else if !listed.is_empty() && node.map(&MATCHES).contains_key(game) == Ok(false) {
        "a match that does not exist has players"
    } else {
        return None;
    };
    Some(format!("{mistake}: match {game} has the seats {scanned:?} and the players {listed:?}"))
}

pub(crate) const CONSISTENT: Invariant = Invariant::new(
    "MA",
    "a match has the same players by prefix and in its map, and leaves nothing behind",
);
const LAST_MATCH: u64 = 2;
/// A match that never ends.
const ENDLESS: u64 = LAST_MATCH + 1;
const PLAYERS: u64 = 3;
