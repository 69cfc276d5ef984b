//! An application beside each node, which uses the application layer as programs do, with their faults.
//!
//! `program.rs` is the application, and `ledger.rs` judges what it has experienced.

mod ledger;
mod program;

use std::fmt;
use std::sync::{Mutex, PoisonError};

use hamok::embedding::Reply;
use hamok::events::Event;
use hamok::operating::CollectionKind;
use hamok::{Collection, NodeId};

use self::ledger::Stage;
use self::program::{App, JOBS, LOCK};
use super::api::Workload;
use super::context::Context;
use super::processes::{Processes, Program};
use crate::observation::{Invariant, Violation};
use crate::setup::{SimTime, Stream};

#[derive(Default)]
pub(super) struct Application {
    /// The mutex only keeps [`Clients`](super::Clients) `Sync`.
    processes: Option<Mutex<Processes<App>>>,
    /// What was last found to remain after the recovery, and when.
    remains: Option<(&'static str, SimTime)>,
}

pub(super) const RELIABLE: Invariant = Invariant::new(
    "AL",
    "workers execute each job, and repeat it only after a failure; guards and workers leave no request",
);
/// The time limit for all jobs and requests to end after the recovery, in microseconds.
const DONE_WITHIN: u64 = 150_000_000;
/// How long the application continues in the healthy group, where no disturbance excuses a mistake.
const HEALTHY: u64 = 25_000_000;
/// The time in which all nodes apply the last change.
const SPREAD: u64 = 2_000_000;

impl Application {
    pub(super) fn has_client(client: u64) -> bool {
        client >= App::FIRST_CLIENT
    }

    fn processes(&mut self, context: &Context<'_>) -> Option<&mut Processes<App>> {
        let processes = self.processes.as_mut()?.get_mut().unwrap_or_else(PoisonError::into_inner);
        let mut ledger = processes.program.ledger();
        ledger.now = context.now();
        // If the clock of a leader jumps, the attempts of all nodes have less time.
        if std::mem::replace(&mut ledger.clock_jumps, context.clock_jumps()) < ledger.clock_jumps {
            context.plan().node_ids().for_each(|node| ledger.on_disturbed(node));
        }
        drop(ledger);
        Some(processes)
    }

    pub(super) fn on_start(&mut self, context: &mut Context<'_>) {
        if context.plan().application {
            let rng = context.rng(Stream::Application, 1, 0);
            let mut processes = Processes::new(App::new(context.plan(), rng));
            processes.on_start(context);
            self.processes = Some(Mutex::new(processes));
        }
    }

    pub(super) fn on_reply(
        &mut self,
        context: &mut Context<'_>,
        client: u64,
        token: u64,
        reply: Reply,
    ) {
        if let Some(processes) = self.processes(context) {
            processes.on_reply(context, client, token, reply);
            note_shutdowns(context, &processes.program);
        }
    }

    pub(super) fn on_timer(&mut self, context: &mut Context<'_>, client: u64, token: u64) {
        let (node, mut remains) = (NodeId::new(client - App::FIRST_CLIENT), self.remains);
        let Some(processes) = self.processes(context) else { return };
        processes.on_timer(context, client, token);
        note_shutdowns(context, &processes.program);
        if processes.was_disturbed(context, node) {
            processes.program.ledger().on_disturbed(node);
        }
        if let Some((_, since)) = remains.filter(|_| node.get() == 1) {
            let found = remainder(context, &processes.program).map(|it| (it, context.now()));
            remains = found.or(remains.filter(|_| context.now().since(since) < SPREAD));
        }
        processes.ignores_quiet = remains.is_some();
        self.remains = remains;
    }

    pub(super) fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        let Some(processes) = self.processes(context) else { return };
        if let Event::Changed(change) = event
            && let Some(Ok(event)) = JOBS.event(change)
        {
            processes.program.ledger().on_event(change.index(), event);
        }
        processes.on_event(context, node, event);
        note_shutdowns(context, &processes.program);
    }

    pub(super) fn on_settled(&mut self, context: &Context<'_>) {
        let Some(processes) = self.processes(context) else { return };
        processes.program.ledger().recovered = Some(context.now());
        self.remains = Some(("everything", context.now()));
    }

    pub(super) fn is_idle(&self) -> bool {
        self.remains.is_none()
    }

    pub(super) fn on_end(&mut self, context: &Context<'_>) -> Result<(), Violation> {
        let remains = self.remains;
        let Some(processes) = self.processes(context) else { return Ok(()) };
        let mut ledger = processes.program.ledger();
        let result = match remains.zip(ledger.recovered) {
            Some(((what, at), recovered)) if at.since(recovered) > DONE_WITHIN => {
                Err(format!("{what} remains after the recovery"))
            }
            Some(_) | None => ledger.check(),
        };
        result.map_err(|text| RELIABLE.violated(None, text))
    }
}

/// A shutdown ends what the process owns, so it also affects the other tasks on its node.
fn note_shutdowns(context: &mut Context<'_>, app: &App) {
    for node in &app.ledger().shutting_down {
        context.note_shutdown(*node);
    }
}

/// Returns what has yet to end. Stops the workers once no job is left.
fn remainder(context: &Context<'_>, app: &App) -> Option<&'static str> {
    let Some(latest) = context.latest_member() else { return Some("a group without members") };
    let members = || context.plan().node_ids().filter_map(|id| context.member(id));
    let mut ledger = app.ledger();
    if ledger.recovered.is_some_and(|at| context.now().since(at) < HEALTHY) {
        return Some("everything");
    }
    if ledger.stage != Stage::Finished {
        ledger.stage = Stage::Finishing;
        if latest.jobs(&JOBS).iter().next().is_some() {
            return Some("a job");
        }
        if members().any(|node| ledger.busy.contains(&node.status().identity)) {
            return Some("a call");
        }
        ledger.stage = Stage::Finished;
    }
    if latest.collection_kind(LOCK.name()) == Some(CollectionKind::Lock) {
        return Some("a request for the lock");
    }
    members().any(|node| node.jobs(&JOBS).own_claims().next().is_some()).then_some("a claim")
}

impl fmt::Debug for Application {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Application").field("remains", &self.remains).finish_non_exhaustive()
    }
}
