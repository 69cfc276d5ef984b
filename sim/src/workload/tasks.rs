//! The list of the tasks that run beside the clients. To add one, implement [`Task`] and extend [`list`].

use std::fmt;
use std::panic::AssertUnwindSafe;

use hamok::NodeId;
use hamok::embedding::Reply;
use hamok::events::Event;

use super::consistency::{self, Consistency};
use super::context::Context;
use super::emitter_tasks::{self, EmitterTasks};
use super::large;
use super::locks::{self, Locks};
use super::mistakes::{self, Mistakes};
use super::model::{self, Model};
use super::order::{self, Order};
use super::progress::{self, Progress};
use super::rounds::{PAUSE_ENDS, Rounds, Task};
use super::scripts::{self, Scripts};
use super::stores::{self, StoreCalls};
use crate::history::Tally;
use crate::observation::{Phase, Violation};
use crate::setup::Plan;
use crate::world::unwatched;

/// The tasks of this run.
#[derive(Default)]
pub(super) struct Tasks(AssertUnwindSafe<Vec<Entry>>);

type Entry = (Rounds, Box<dyn Task>);

/// Returns each kind of task if the plan has it.
fn list(plan: &Plan) -> Vec<Option<Entry>> {
    vec![
        entry::<EmitterTasks>(emitter_tasks::ROUNDS, plan.load.emitters),
        entry::<Locks>(locks::ROUNDS, plan.locks),
        entry::<Consistency>(consistency::ROUNDS, plan.transfers),
        entry::<Model>(model::ROUNDS, plan.options.model),
        entry::<Scripts>(scripts::ROUNDS, plan.options.scripts),
        entry::<Order>(order::ROUNDS, plan.options.order),
        entry::<StoreCalls>(stores::ROUNDS, plan.options.plain_store && !plan.options.model),
        // The model must know all owners and deadlines.
        entry::<Progress>(progress::ROUNDS, !plan.options.model),
        entry::<Mistakes>(
            mistakes::ROUNDS,
            !plan.options.model && plan.options != Default::default(),
        ),
    ]
}

fn entry<T: Task + Default + 'static>(rounds: Rounds, is_planned: bool) -> Option<Entry> {
    is_planned.then(|| (rounds, Box::<T>::default() as Box<dyn Task>))
}

impl Tasks {
    /// Returns whether a task has this client number.
    pub(super) fn contain(client: u64) -> bool {
        client >= Rounds::CLIENTS
    }

    pub(super) fn on_start(&mut self, context: &mut Context<'_>) {
        unwatched(|| large::run(context));
        *self.0 = list(context.plan()).into_iter().flatten().collect();
        self.all().for_each(|task| task.on_start(context));
    }

    pub(super) fn on_reply(
        &mut self,
        context: &mut Context<'_>,
        (client, token): (u64, u64),
        reply: Reply,
        tally: &mut Tally,
    ) {
        let (task, node) = self.of(client);
        task.on_reply(context, (node, token), reply, tally);
    }

    pub(super) fn on_timer(
        &mut self,
        context: &mut Context<'_>,
        (client, token): (u64, u64),
        tally: &mut Tally,
    ) {
        let (task, node) = self.of(client);
        if token == PAUSE_ENDS {
            task.on_pause_ended(context, node, tally);
        } else {
            task.on_timer(context, (node, token), tally);
        }
    }

    pub(super) fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        self.all().for_each(|task| task.on_event(context, node, event));
    }

    pub(super) fn on_phase(&mut self, context: &Context<'_>, phase: Phase) {
        self.all().for_each(|task| task.on_phase(context, phase));
    }

    pub(super) fn is_idle(&self) -> bool {
        self.0.iter().all(|(_, task)| task.is_idle())
    }

    /// Returns the first violation that each task has found.
    pub(super) fn violations(&mut self, context: &Context<'_>) -> Vec<Option<Violation>> {
        self.all().map(|task| task.on_end(context).err()).collect()
    }

    fn all(&mut self) -> impl Iterator<Item = &mut Box<dyn Task>> {
        self.0.iter_mut().map(|(_, task)| task)
    }

    fn of(&mut self, client: u64) -> (&mut Box<dyn Task>, NodeId) {
        let found = self.0.iter_mut().find_map(|(it, task)| Some((task, it.node_of(client)?)));
        found.expect("only the tasks of the run send requests and set timers")
    }
}

impl fmt::Debug for Tasks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.iter().map(|(rounds, _)| rounds)).finish()
    }
}
