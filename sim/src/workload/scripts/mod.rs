//! A task beside each node that runs scripts of calls: bulk calls that are split, and rare ones.
//!
//! Each script has a new collection that no other task uses, so all results are known in advance.
//!
//! `list.rs` has the scripts, and `step.rs` is one call with its expected result.

mod list;
mod step;

use std::collections::VecDeque;

use hamok::embedding::{Reply, WaitsFor};
use hamok::events::Event;
use hamok::internal::SortedMap;
use hamok::operating::{CollectionKind, Index};
use hamok::{NodeId, Ticks};

use self::step::{Script, Step};
use super::context::Context;
use super::rounds::{self, Rounds};
use crate::history::Tally;
use crate::observation::Invariant;
use crate::setup::{Plan, Stream};

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Script);

pub(super) const EXPECTED: Invariant =
    Invariant::new("SC", "a split call is executed in parts, exactly as far as its outcome states");

#[derive(Default)]
pub(super) struct Scripts(SortedMap<NodeId, Task>);

#[derive(Default)]
struct Task {
    rounds: u64,
    steps: VecDeque<Step>,
    is_remote: bool,
    /// The token of the first step if it was sent, and the start of its node.
    sent: Option<(u64, u64)>,
    /// The last entry that has changed a map on this node, and the number of its changes.
    changed: (Index, u64),
}

impl rounds::Task for Scripts {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.0 = ROUNDS.start(context);
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, id: NodeId, _: &mut Tally) {
        let Some(task) = self.0.get_mut(&id) else { return };
        task.rounds += 1;
        let (round, start) = (task.rounds, context.starts(id));
        if task.sent.take_if(|(_, earlier)| *earlier != start).is_some() {
            task.give_up(context, id);
        }
        // A node that has just restarted does not have the contents yet.
        let is_ready = context.status(id).is_some_and(|it| it.ready) && !context.is_quiet();
        if is_ready && task.sent.is_none() && context.happens(Stream::Script, id.get(), round) {
            task.steps = draw(context, id, round).into();
            task.is_remote = uses_store(&task.steps);
            task.send(context, id);
        }
        ROUNDS.pause(context, id, round);
    }

    fn on_reply(
        &mut self,
        context: &mut Context<'_>,
        (id, token): (NodeId, u64),
        reply: Reply,
        _: &mut Tally,
    ) {
        let (Some(task), Some(node)) = (self.0.get_mut(&id), context.node(id)) else { return };
        let sent = task.sent.take_if(|sent| *sent == (token, context.starts(id)));
        let Some(Step { request, uses, check }) = sent.and_then(|_| task.steps.pop_front()) else {
            return;
        };
        match check(reply, node) {
            Ok(Some(further)) if !context.is_quiet() => {
                context.used(&uses, EXPECTED);
                further.into_iter().rev().for_each(|step| task.steps.push_front(step));
                task.send(context, id);
            }
            Ok(_) => task.give_up(context, id),
            Err(text) => context.judge(EXPECTED, Some(id), Err(format!("{text}: {request}"))),
        }
    }

    /// Checks that no command on a map exceeds the limit of keys.
    fn on_event(&mut self, context: &mut Context<'_>, id: NodeId, event: &Event) {
        let Some(Task { changed, .. }) = self.0.get_mut(&id) else { return };
        let Event::Changed(change) = event else { return changed.1 = 0 };
        if change.kind() == CollectionKind::Map && change.collection().starts_with("script") {
            *changed =
                (change.index(), if changed.0 == change.index() { changed.1 + 1 } else { 1 });
            if changed.1 > limits(context.plan())[0] {
                context.judge(EXPECTED, Some(id), Err(format!("a call was not split: {change}")));
            }
        }
    }
}

impl Task {
    fn send(&mut self, context: &mut Context<'_>, id: NodeId) {
        let Some(step) = self.steps.front() else { return };
        self.rounds += 1;
        self.sent = Some((self.rounds, context.starts(id)));
        context.request_here(ROUNDS.client_of(id), self.rounds, id, step.request.clone());
    }

    /// Tries to remove the collection, so that snapshots stay small. Not a remote map: a late write to a
    /// dropped one would wait for `adopt`.
    fn give_up(&mut self, context: &mut Context<'_>, id: NodeId) {
        if let Some(last) =
            self.steps.drain(..).next_back().filter(|_| !context.is_healed() && !self.is_remote)
        {
            context.request_here(ROUNDS.client_of(id), 0, id, last.request);
        }
    }
}

/// The first step may be `adopt`, which does not wait for the store.
fn uses_store(steps: &VecDeque<Step>) -> bool {
    steps.iter().any(|step| step.request.demand().waits_for == Some(WaitsFor::ExternalStore))
}

fn limits(plan: &Plan) -> [u64; 2] {
    [plan.options.max_keys, plan.options.max_values].map(|it| if it == 0 { u64::MAX } else { it })
}

fn draw(context: &Context<'_>, id: NodeId, round: u64) -> Vec<Step> {
    let (mut rng, knobs) = (context.rng(Stream::Script, id.get(), round), &context.plan().knobs);
    if rng.chance(RESTS) {
        return Vec::new();
    }
    let [keys, values] = limits(context.plan());
    // One command pops at most 1,024 values, even without a limit.
    let is_long = values == u64::MAX
        && knobs.snapshot_chunk_bytes >= 300
        && id.get() == 1
        && rng.chance(150_000);
    let mut script = Script {
        name: format!("script {id}.{round}"),
        count: if is_long { 1_030 } else { rng.between(3, 12) },
        keys,
        values,
        entries: keys.min(values),
        timeout: Ticks::new(
            rng.magnitude(if is_long { knobs.request_timeout } else { 1 }, knobs.request_timeout),
        ),
        ..Script::default()
    };
    (if is_long { list::queue } else { *rng.pick(&list::SCRIPTS) })(&mut script);
    script.steps
}

/// The share of rounds without a script, in parts per million. A script has several calls.
const RESTS: u32 = 800_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_that_begins_with_adopt_uses_the_store() {
        let mut script = Script { name: "a".into(), count: 3, entries: 4, ..Script::default() };
        list::remote_writes(&mut script);
        let steps = VecDeque::from(script.steps);

        assert_ne!(steps[0].request.demand().waits_for, Some(WaitsFor::ExternalStore));
        assert!(uses_store(&steps));
    }
}
