//! A task beside each node that uses a map like one of two versions of a program: some write numbers,
//! the others texts.
//!
//! The first command determines the type. The map of no node may ever contain values of both.

use std::collections::BTreeMap;

use hamok::{Codec, Collection, EncodeError, Event, Map, Node, NodeId, Reply, Ticket, ValueError};

use super::context::Context;
use super::pending_call::{self, PendingCall};
use super::rounds::{self, Rounds};
use crate::history::Tally;
use crate::observation::{Invariant, Violation};
use crate::setup::{Stream, parts_of};

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Version);
const NUMBERS: Map<u64, u64> = Map::new("versions");
const TEXTS: Map<u64, String> = Map::new("versions");
const STORED: Map<Vec<u8>, Vec<u8>, Stored> = Map::new("versions");

/// Reads what is stored, whatever its type.
struct Stored;

/// The tasks of all nodes.
#[derive(Debug, Default)]
pub(super) struct Versions {
    tasks: BTreeMap<NodeId, Task>,
    violation: Option<Violation>,
}

#[derive(Debug, Default)]
struct Task {
    pending: PendingCall<AnyTicket>,
    rounds: u64,
}

#[derive(Debug)]
enum AnyTicket {
    Number(Ticket<Option<u64>>),
    Text(Ticket<Option<String>>),
}

impl rounds::Task for Versions {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.tasks = ROUNDS.start(context);
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally) {
        let Some(task) = self.tasks.get_mut(&node) else { return };
        task.pending.on_round(context, node, tally);
        task.rounds += 1;
        let round = task.rounds;
        let may_send =
            task.pending.is_none() && context.node(node).is_some() && !context.is_quiet();
        if may_send && context.happens(Stream::Version, node.get(), round) {
            let (request, ticket) = if node.get().is_multiple_of(2) {
                let (request, ticket) = parts_of(TEXTS.set(round % KEYS, "text"));
                (request, AnyTicket::Text(ticket))
            } else {
                let (request, ticket) = parts_of(NUMBERS.set(round % KEYS, 300));
                (request, AnyTicket::Number(ticket))
            };
            task.pending.begin(round, LABEL, ticket, tally);
            context.request_here(ROUNDS.client_of(node), round, node, request);
        }
        ROUNDS.pause(context, node, round);
    }

    /// Checks the map of a node after each change.
    fn on_event(&mut self, context: &mut Context<'_>, id: NodeId, event: &Event) {
        let Event::Changed(change) = event else { return };
        if change.collection() == STORED.name() && context.node(id).is_some_and(is_mixed) {
            let text = "the map contains numbers and texts";
            self.violation.get_or_insert_with(|| ONE_TYPE.violated(Some(id), text));
        }
    }

    /// Some requests are always refused.
    fn on_reply(
        &mut self,
        _: &mut Context<'_>,
        (node, token): (NodeId, u64),
        reply: Reply,
        tally: &mut Tally,
    ) {
        let task = self.tasks.get_mut(&node);
        let Some((label, ticket)) = task.and_then(|task| task.pending.take(token)) else { return };
        let result = match ticket {
            AnyTicket::Number(ticket) => ticket.redeem(reply).map(drop),
            AnyTicket::Text(ticket) => ticket.redeem(reply).map(drop),
        };
        pending_call::count(label, &result, tally);
    }

    fn on_end(&mut self, _: &Context<'_>) -> Result<(), Violation> {
        self.violation.take().map_or(Ok(()), Err)
    }
}

impl Codec<Vec<u8>> for Stored {
    fn encode(value: &Vec<u8>) -> Result<Vec<u8>, EncodeError> {
        Ok(value.clone())
    }

    fn decode(bytes: &[u8]) -> Result<Vec<u8>, ValueError> {
        Ok(bytes.to_vec())
    }
}

fn is_mixed(node: &Node) -> bool {
    let mut values = node.map(&STORED).values();
    let first = values.next();
    values.any(|value| Some(value) != first)
}

pub(super) const ONE_TYPE: Invariant =
    Invariant::new("OT", "a map contains the types of its first command");
const LABEL: &str = "versions.set";
const KEYS: u64 = 4;
