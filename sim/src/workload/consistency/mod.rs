//! A task beside each node whose calls must keep simple rules true, such as a sum. These rules need no model, so
//! they also detect a mistake that the library and the model share.
//!
//! `rule.rs` is such a rule with its calls. The rules are `transfers.rs` for money in accounts, `matches.rs` for
//! players in matches, and `versions.rs` for a map that two versions of a program use.

pub(super) mod matches;
mod rule;
pub(super) mod transfers;
pub(super) mod versions;

use hamok::NodeId;
use hamok::embedding::Reply;
use hamok::events::Event;
use hamok::internal::SortedMap;

use self::rule::{Mistake, Rule};
use super::context::Context;
use super::pending_call::{self, PendingCall, Redeem};
use super::rounds::{Rounds, Task};
use crate::history::Tally;
use crate::observation::Invariant;
use crate::setup::{Moment, Stream};

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Payment);
const RULES: [Rule; 3] = [transfers::RULE, matches::RULE, versions::RULE];

/// The tasks of all nodes.
#[derive(Default)]
pub(super) struct Consistency {
    callers: SortedMap<NodeId, Caller>,
    /// The last check of each rule. A node changes only in a step, however many events that has.
    checked: [Option<(NodeId, Moment)>; RULES.len()],
}

#[derive(Default)]
struct Caller {
    pending: PendingCall<(Invariant, Redeem<Mistake>)>,
    rounds: u64,
}

impl Task for Consistency {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.callers = ROUNDS.start(context);
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, id: NodeId, tally: &mut Tally) {
        let Some(Caller { pending, rounds }) = self.callers.get_mut(&id) else { return };
        pending.on_round(context, id, tally);
        *rounds += 1;
        if let Some(node) = context.node(id)
            && pending.is_none()
            && !context.is_quiet()
            && context.happens(Stream::Payment, id.get(), *rounds)
        {
            let mut rng = context.rng(Stream::Payment, id.get(), *rounds);
            // The last rule has only two calls, and needs fewer rounds.
            let rule = &RULES[*rng.pick(&[0, 0, 0, 1, 1, 1, 1, 2])];
            let (request, redeem) = (rule.draw)(node, &mut rng);
            pending.begin(*rounds, rule.label, (rule.invariant, redeem), tally);
            context.request_here(ROUNDS.client_of(id), *rounds, id, request);
        }
        ROUNDS.pause(context, id, *rounds);
    }

    fn on_reply(
        &mut self,
        context: &mut Context<'_>,
        (id, token): (NodeId, u64),
        reply: Reply,
        tally: &mut Tally,
    ) {
        let call = self.callers.get_mut(&id).and_then(|caller| caller.pending.take(token));
        let Some((label, (invariant, redeem))) = call else { return };
        let result = redeem(reply);
        pending_call::count(label, &result, tally);
        if let Ok(Some(mistake)) = result {
            context.judge(invariant, Some(id), Err(mistake.to_owned()));
        }
    }

    /// Checks the rules on a node after each change.
    fn on_event(&mut self, context: &mut Context<'_>, id: NodeId, event: &Event) {
        for (rule, checked) in RULES.iter().zip(&mut self.checked) {
            let is_changed = matches!(event, Event::SnapshotLoaded { .. })
                || matches!(event, Event::Changed(it) if it.collection().starts_with(rule.prefix));
            if is_changed
                && checked.replace((id, context.moment())) != Some((id, context.moment()))
                && let Some(text) = context.node(id).and_then(rule.inconsistency)
            {
                context.judge(rule.invariant, Some(id), Err(text));
            }
        }
    }
}
