//! A task that uses a remote map in a plain store.
//!
//! In each round, it makes a sequence of calls on a new key. Their results must be exact, unless an operation on that key
//! has run after a later one. Even then, they must not contain a value that no call has written to the key.

use std::collections::{BTreeMap, VecDeque};

use hamok::{Call, Codec, NodeId, Postcard, RemoteMap, Reply, Ticket};

use super::context::Context;
use super::rounds::{Rounds, Task};
use crate::collections::PLAIN;
use crate::history::Tally;
use crate::setup::Stream;
use crate::world::PLAIN_RUNS;

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::PlainStore);

/// Each value names its key, and the step that writes it.
type Value = (u64, u8);
type Found = Option<Value>;

const MAP: RemoteMap<u64, Value> = RemoteMap::new(PLAIN);
/// The number of rounds after which a call without a reply is forgotten.
const LONGEST_WAIT: u64 = 20;

#[derive(Default)]
pub(super) struct PlainCalls {
    nodes: BTreeMap<NodeId, Caller>,
    last_key: u64,
}

#[derive(Default)]
struct Caller {
    round: u64,
    /// The round in which the sequence began.
    begun: u64,
    key: u64,
    /// The remaining calls, and their exact results.
    steps: VecDeque<(Call<Found>, Found)>,
    token: u64,
    sent: Option<(Ticket<Found>, Found)>,
}

impl Task for PlainCalls {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.nodes = ROUNDS.start(context);
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, node: NodeId, _: &mut Tally) {
        let caller = self.nodes.get_mut(&node).expect("each node has a task");
        caller.round += 1;
        ROUNDS.pause(context, node, caller.round);

        // A node that crashes loses the call.
        let is_free = caller.sent.is_none() || caller.round - caller.begun > LONGEST_WAIT;
        if is_free && caller.round.is_multiple_of(4) && context.member(node).is_some() {
            self.last_key += 1;
            caller.begun = caller.round;
            caller.key = self.last_key;
            caller.steps = sequence(caller.key);
            // A late reply to the forgotten call must not continue this sequence, whose first call may not be sent.
            caller.sent = None;
            if context.happens(Stream::PlainStore, node.get(), caller.round) {
                caller.send(context, node);
            }
        }
    }

    fn on_reply(
        &mut self,
        context: &mut Context<'_>,
        (node, token): (NodeId, u64),
        reply: Reply,
        _: &mut Tally,
    ) {
        let caller = self.nodes.get_mut(&node).expect("each node has a task");
        let Some((ticket, expected)) = caller.sent.take_if(|_| token == caller.token) else {
            return;
        };
        // Checker AN judges the failures. The value of the key is not known after one.
        let Ok(found) = ticket.redeem(reply) else { return };
        if found == expected {
            return caller.send(context, node);
        }

        let key = caller.key;
        let encoded = <Postcard as Codec<u64>>::encode(&key).expect("a number can be encoded");
        let is_written = found.is_none_or(|(owner, _)| owner == key);
        if !is_written || !context.is_disturbed_in_plain_store(&encoded) {
            let text =
                format!("a call on key {key} has returned {found:?} instead of {expected:?}");
            context.judge(PLAIN_RUNS, Some(node), Err(text));
        }
    }
}

impl Caller {
    fn send(&mut self, context: &mut Context<'_>, node: NodeId) {
        let Some((call, expected)) = self.steps.pop_front().filter(|_| !context.is_quiet()) else {
            return;
        };
        let (request, ticket) = call.into_parts().expect("numbers can be encoded");
        self.token += 1;
        self.sent = Some((ticket, expected));
        context.request_here(ROUNDS.client_of(node), self.token, node, request);
    }
}

fn sequence(key: u64) -> VecDeque<(Call<Found>, Found)> {
    let value = |step: u8| (key, step);
    VecDeque::from([
        (MAP.insert(key, value(1)), None),
        (MAP.set(key, value(2)), Some(value(1))),
        (MAP.insert(key, value(3)), Some(value(2))),
        (MAP.read(key), Some(value(2))),
        (MAP.remove(key), Some(value(2))),
        (MAP.read(key), None),
    ])
}
