//! A task beside each node that begins and ends matches, and lets players join and leave them.
//!
//! Each player is stored twice: under the prefix of the match in one map, and in a map per match. On every
//! node both must agree, and nothing may remain of a match that has ended. The task also runs in groups with
//! an older format version, which must keep most of its calls out of the log.

use std::collections::{BTreeMap, BTreeSet};

use hamok::{
    Call, Cbor, Collection, ConditionFailed, Event, Map, MapPrefix, Node, NodeId, PrefixPage,
    Reply, Request, Results, Schedule, Ticket, Ticks, Transaction,
};
use serde::{Deserialize, Serialize};

use super::context::Context;
use super::pending_call::{self, PendingCall};
use super::rounds::{self, Rounds};
use crate::history::Tally;
use crate::observation::{Invariant, Violation};
use crate::setup::{Moment, Rng, Stream, parts_of};

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Match);
const OLD_MATCHES: Map<u64, OldRules, Cbor> = Map::new("matches");
const MATCHES: Map<u64, Rules, Cbor> = Map::new("matches");
const SEATS: Map<(u64, u64), ()> = Map::new("match seats");
const ENDS: Schedule<u64> = Schedule::new("match ends");

/// The tasks of all nodes.
#[derive(Debug, Default)]
pub(super) struct Matches {
    tasks: BTreeMap<NodeId, Task>,
    /// The last comparison. A node changes only in a step, however many events that has.
    compared: Option<(NodeId, Moment)>,
    violation: Option<Violation>,
}

#[derive(Debug, Default)]
struct Task {
    pending: PendingCall<AnyTicket>,
    rounds: u64,
}

#[derive(Debug)]
enum AnyTicket {
    Flag(Ticket<bool>),
    Change(Ticket<Result<Results, ConditionFailed>>),
    /// Its condition must hold.
    Comparison(Ticket<Result<Results, ConditionFailed>>),
    Read(u64, Ticket<PrefixPage<(u64, u64), ()>>),
}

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

impl rounds::Task for Matches {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.tasks = ROUNDS.start(context);
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, id: NodeId, tally: &mut Tally) {
        let Some(task) = self.tasks.get_mut(&id) else { return };
        task.pending.on_round(context, id, tally);
        task.rounds += 1;
        let round = task.rounds;
        if let Some(node) = context.node(id)
            && task.pending.is_none()
            && !context.is_quiet()
            && context.happens(Stream::Match, id.get(), round)
        {
            let (request, ticket) = draw(node, &mut context.rng(Stream::Match, id.get(), round));
            task.pending.begin(round, LABEL, ticket, tally);
            context.request_here(ROUNDS.client_of(id), round, id, request);
        }
        ROUNDS.pause(context, id, round);
    }

    fn on_reply(
        &mut self,
        _: &mut Context<'_>,
        (id, token): (NodeId, u64),
        reply: Reply,
        tally: &mut Tally,
    ) {
        let task = self.tasks.get_mut(&id);
        let Some((label, ticket)) = task.and_then(|task| task.pending.take(token)) else { return };
        let mistake = match ticket {
            AnyTicket::Flag(ticket) => ticket.redeem(reply).map(|_| None),
            AnyTicket::Change(ticket) => ticket.redeem(reply).map(|_| None),
            AnyTicket::Comparison(ticket) => ticket
                .redeem(reply)
                .map(|result| result.is_err().then_some("a value differs from its older form")),
            AnyTicket::Read(game, ticket) => ticket.redeem(reply).map(|page| {
                let has_others = page.entries.iter().any(|(key, ())| key.0 != game);
                has_others.then_some("a read returns seats of another match")
            }),
        };
        pending_call::count(label, &mistake, tally);
        if let Ok(Some(text)) = mistake {
            self.violation.get_or_insert_with(|| CONSISTENT.violated(Some(id), text));
        }
    }

    /// Checks the matches of a node after each change.
    fn on_event(&mut self, context: &mut Context<'_>, id: NodeId, event: &Event) {
        let now = (id, context.moment());
        let is_changed =
            matches!(event, Event::Changed(it) if it.collection().starts_with("match"));
        if (is_changed || matches!(event, Event::SnapshotLoaded { .. }))
            && self.compared.replace(now) != Some(now)
            && let Some(node) = context.node(id)
            && let Some(text) = (0..=LAST_MATCH).find_map(|game| inconsistency(node, game))
        {
            self.violation.get_or_insert_with(|| CONSISTENT.violated(Some(id), text));
        }
    }

    fn on_end(&mut self, _: &Context<'_>) -> Result<(), Violation> {
        self.violation.take().map_or(Ok(()), Err)
    }
}

fn draw(node: &Node, rng: &mut Rng) -> (Request, AnyTicket) {
    let (game, player) = (rng.between(0, LAST_MATCH), rng.between(1, PLAYERS));
    let mut transaction = Transaction::new();
    match rng.between(0, 11) {
        0 => return parts(SEATS.build_index(), AnyTicket::Flag),
        1 => return parts(seats(game).read(), |ticket| AnyTicket::Read(game, ticket)),
        2 => {
            return parts(
                ENDS.after(game, Ticks::new(rng.between(0, 50)), end(game)),
                AnyTicket::Flag,
            );
        }
        3 => transaction = end(game),
        4 if node.map(&MATCHES).contains_key(ENDLESS) == Ok(true) => {
            transaction.require(MATCHES.has(ENDLESS, Rules::default()));
            return parts(transaction.commit(), AnyTicket::Comparison);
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
    parts(transaction.commit(), AnyTicket::Change)
}

fn parts<R>(call: Call<R>, wrap: impl FnOnce(Ticket<R>) -> AnyTicket) -> (Request, AnyTicket) {
    let (request, ticket) = parts_of(call);
    (request, wrap(ticket))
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
    let scanned: BTreeSet<_> = all.keys().flatten().filter(|key| key.0 == game).collect();
    let listed: BTreeSet<_> = node.map(&players).keys().flatten().map(|it| (game, it)).collect();
    let indexed = all.with_prefix(&seats(game)).map(|found| found.flatten().map(|(key, ())| key));
    let mistake = if indexed.is_ok() && !all.is_empty() && node.status().version < 3 {
        "an older group has an index"
    } else if indexed.is_ok_and(|keys| keys.ne(scanned.iter().copied())) {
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

pub(super) const CONSISTENT: Invariant = Invariant::new(
    "MA",
    "a match has the same players by prefix and in its map, and leaves nothing behind",
);
const LABEL: &str = "match";
const LAST_MATCH: u64 = 2;
/// A match that never ends.
const ENDLESS: u64 = LAST_MATCH + 1;
const PLAYERS: u64 = 3;
