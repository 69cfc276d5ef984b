//! A task that uses a remote map in a plain store, and perhaps one in a store with a row.
//!
//! In each round, it makes a sequence of calls on a new key and its twin. Their results must be exact, unless an operation on
//! those keys of the plain store has run after a later one. Even then, they must not contain a value of another sequence.
//!
//! The stores may refuse some of the keys. Like an operator, the task gives up a change if a problem of its node names the
//! map. LV requires that all changes end.

use std::collections::VecDeque;

use hamok::Cbor;
use hamok::codecs::Codec;
use hamok::embedding::{Reply, Request};
use hamok::internal::SortedMap;
use hamok::operating::ProblemKind;
use hamok::{Call, Collection, Failure, NodeId, RemoteMap};

use super::context::Context;
use super::rounds::{Rounds, Task};
use crate::collections::{PLAIN, WITH_ROW};
use crate::history::Tally;
use crate::setup::{Stream, request_of};
use crate::world::{KeyFault, PLAIN_RUNS};

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::PlainStore);

/// Each value names its key, and the step that writes it.
type Value = (u64, u8);
/// The values in a result.
type Found = Vec<Value>;
type Far = RemoteMap<u64, Value, Cbor>;

const MAPS: [Far; 2] = [Far::new(PLAIN), Far::new(WITH_ROW)];
/// The token of `give_up`, and of the timer for the next look at the problem.
const GIVE_UP: u64 = u64::MAX;
/// The number of rounds after which a call without a reply is forgotten.
const LONGEST_WAIT: u64 = 20;
/// The distance between a key and its twin.
const TWIN: u64 = 1 << 32;

#[derive(Default)]
pub(super) struct StoreCalls {
    nodes: SortedMap<NodeId, Caller>,
    last_key: u64,
}

#[derive(Default)]
struct Caller {
    round: u64,
    /// The round in which the sequence began.
    begun: u64,
    key: u64,
    is_plain: bool,
    /// The remaining calls.
    steps: VecDeque<(Request, Expected)>,
    token: u64,
    sent: Option<Expected>,
}

/// The exact result of a call.
struct Expected {
    decode: Box<dyn FnOnce(Reply) -> Result<Found, Failure> + Send + Sync>,
    values: Found,
}

impl Task for StoreCalls {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.nodes = ROUNDS.start(context);
        if context.plan().options.refused_keys {
            for node in self.nodes.keys() {
                context.timer(ROUNDS.client_of(*node), GIVE_UP, 0);
            }
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_>, (node, _): (NodeId, u64), _: &mut Tally) {
        context.timer(ROUNDS.client_of(node), GIVE_UP, context.plan().longest_election() / 2);

        let problem = context.status(node).and_then(|status| status.problem.as_ref());
        let Some(problem) = problem.filter(|problem| problem.kind() == ProblemKind::StoreFailing)
        else {
            return;
        };
        let text = problem.to_string();
        for map in MAPS {
            if text.contains(map.name()) && text.contains("`give_up`") {
                context.request_here(
                    ROUNDS.client_of(node),
                    GIVE_UP,
                    node,
                    request_of(map.give_up()),
                );
            }
        }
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
            let map = draw_map(context, node, caller.key);
            caller.is_plain = map.name() == PLAIN;
            caller.steps = sequence(&map, caller.key);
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
        if token == GIVE_UP {
            let (_, ticket) = MAPS[0].give_up().into_parts().expect("it has no arguments");
            if ticket.redeem(reply) == Ok(true) {
                context.used(&[("RemoteMap", "give_up")], PLAIN_RUNS);
            }
            return;
        }

        let caller = self.nodes.get_mut(&node).expect("each node has a task");
        let Some(Expected { decode, values: expected }) =
            caller.sent.take_if(|_| token == caller.token)
        else {
            return;
        };
        // The checkers AN and RM judge the failures. The value of the key is not known after one.
        let Ok(found) = decode(reply) else { return };
        if found == expected {
            return caller.send(context, node);
        }

        let key = caller.key;
        let is_disturbed =
            [key, key + TWIN].iter().any(|key| context.is_disturbed_in_plain_store(&encoded(*key)));
        let is_written = found.iter().all(|(owner, _)| *owner == key);
        if !is_written || !caller.is_plain || !is_disturbed {
            let text =
                format!("a call on key {key} has returned {found:?} instead of {expected:?}");
            context.judge(PLAIN_RUNS, Some(node), Err(text));
        }
    }
}

impl Caller {
    fn send(&mut self, context: &mut Context<'_>, node: NodeId) {
        let Some((request, expected)) = self.steps.pop_front().filter(|_| !context.is_quiet())
        else {
            return;
        };
        self.token += 1;
        self.sent = Some(expected);
        context.request_here(ROUNDS.client_of(node), self.token, node, request);
    }
}

/// Draws the map of a new key, and whether its store refuses that key.
fn draw_map(context: &mut Context<'_>, node: NodeId, key: u64) -> Far {
    if !context.plan().options.refused_keys {
        return Far::new(PLAIN);
    }

    let mut rng = context.rng(Stream::PlainStore, 0, key);
    let map = rng.pick(&MAPS).clone();
    let fault = *rng.pick(&KeyFault::ALL);
    // Each such key blocks the map for seconds, and the time for the recovery does not grow with their number.
    let is_idle = context.node(node).is_some_and(|node| node.remote_map(&map).queued() == 0);

    if is_idle && !context.is_healed() && rng.chance(250_000) {
        context.refuse_key(map.name(), &encoded(key), fault);
    }
    map
}

/// Returns a key as the stores see it.
fn encoded(key: u64) -> Vec<u8> {
    <Cbor as Codec<u64>>::encode(&key).expect("a number can be encoded")
}

/// Half of the sequences name a key twice, write what a key has, or change only one of two keys.
fn sequence(map: &Far, key: u64) -> VecDeque<(Request, Expected)> {
    let twin = key + TWIN;
    let [one, two, three] = [1, 2, 3].map(|step| (key, step));
    let single = |call: Call<Option<Value>>, values: &[Value]| step(call, Vec::from_iter, values);
    let bulk = |call: Call<Vec<(u64, Value)>>, values: &[Value]| {
        step(call, |entries| entries.into_iter().map(|(_, value)| value).collect(), values)
    };

    if key.is_multiple_of(2) {
        return VecDeque::from([
            single(map.insert(key, one), &[]),
            single(map.set(key, two), &[one]),
            single(map.insert(key, three), &[two]),
            single(map.read(key), &[two]),
            single(map.remove(key), &[two]),
            single(map.read(key), &[]),
        ]);
    }
    VecDeque::from([
        bulk(map.set_all([(key, one), (key, one)]), &[one]),
        bulk(map.insert_all([(key, two), (twin, two)]), &[one]),
        bulk(map.set_all([(key, three), (twin, two)]), &[one, two]),
        bulk(map.remove_all([key, key]), &[three]),
        bulk(map.remove_all([key, twin]), &[two]),
        single(map.read(twin), &[]),
    ])
}

fn step<R: 'static>(
    call: Call<R>,
    values_in: fn(R) -> Found,
    values: &[Value],
) -> (Request, Expected) {
    let (request, ticket) = call.into_parts().expect("numbers can be encoded");
    let decode = Box::new(move |reply| ticket.redeem(reply).map(values_in));
    (request, Expected { decode, values: values.to_vec() })
}

#[cfg(test)]
mod tests {
    use hamok::stores::RemoteAction;

    use super::*;
    use crate::checkers::testing::Recording;

    #[test]
    fn the_faults_of_a_store_name_the_keys_that_it_gets() {
        let recording = Recording::of_call(MAPS[0].set(TWIN, (TWIN, 1)));
        let call = recording.remote_calls().next().expect("the leader has called the store");
        let RemoteAction::Execute { operation, .. } = call.action() else { panic!("{call}") };
        assert_eq!(operation.keys(), [encoded(TWIN).into()]);
    }
}
