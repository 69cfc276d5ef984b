//! What happens to one node in a simulated run with faults.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use hamok::NodeId;
use hamok::embedding::{Envelope, Input};
use hamok_sim::searches::{Plan, Schedule};
use hamok_sim::workloads::{Checker, Clients, Cluster, Invariant, Step};
use hamok_sim::{Settings, SimTime, Violation};

/// The events of one node, without its idle periods.
#[derive(Default)]
pub struct Timeline {
    pub events: Vec<Event>,
    /// The first envelope of each kind that the node has received.
    pub envelopes: BTreeMap<&'static str, Envelope>,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Event {
    Tick,
    Message,
    Persisted,
    Request,
    RemoteResult,
    LeaderLost,
    /// The node has crashed, or was suspended.
    Absence,
}

impl Timeline {
    /// Simulates a group of three nodes.
    pub fn record(seed: u64) -> Self {
        let mut settings = Settings::new();
        settings.nodes = Some(3);
        settings.time = SimTime::from_secs(20);
        settings.steps = Some(10_000);
        let schedule = Schedule::new(seed, Plan::draw(&settings, seed));

        let recorder = Recorder::default();
        let checkers: Vec<Box<dyn Checker>> = vec![Box::new(recorder.clone())];
        schedule.simulation().run_checked(&mut Clients::new(), checkers);
        recorder.timeline.take()
    }

    fn push(&mut self, event: Event) {
        let latest = self.events.iter().rev();
        let repeats = latest.clone().take_while(|earlier| **earlier == event).count();
        let routine = latest.take_while(|earlier| earlier.is_routine()).count();

        let is_idle = event.is_routine() && routine >= MAX_ROUTINE;
        if !is_idle && repeats < MAX_REPEATS {
            self.events.push(event);
        }
    }
}

impl Event {
    fn is_routine(self) -> bool {
        matches!(self, Self::Tick | Self::Message | Self::Persisted)
    }
}

#[derive(Clone, Default)]
struct Recorder {
    timeline: Rc<RefCell<Timeline>>,
}

impl Checker for Recorder {
    fn invariant(&self) -> Invariant {
        Invariant::new("none", "the recorder checks nothing")
    }

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        if step.node != NODE {
            return Ok(());
        }

        let mut timeline = self.timeline.borrow_mut();
        for input in step.inputs {
            match input {
                Input::Tick(_) => timeline.push(Event::Tick),
                Input::Receive(envelope) => {
                    timeline.push(Event::Message);
                    timeline.envelopes.entry(envelope.kind()).or_insert_with(|| envelope.clone());
                }
                Input::Persisted(_) => timeline.push(Event::Persisted),
                Input::Request(..) => timeline.push(Event::Request),
                Input::Remote(..) => timeline.push(Event::RemoteResult),
                Input::Resumed => timeline.push(Event::Absence),
                _ => {}
            }
        }

        if step.before.leader.is_some() && step.after.leader != step.before.leader {
            timeline.push(Event::LeaderLost);
        }
        Ok(())
    }

    fn on_crash(&mut self, _: &Cluster<'_>, node: NodeId) {
        if node == NODE {
            self.timeline.borrow_mut().push(Event::Absence);
        }
    }
}

const NODE: NodeId = NodeId::new(1);
/// The most ticks, messages and writes in a row.
const MAX_ROUTINE: usize = 5;
/// The most equal events in a row.
const MAX_REPEATS: usize = 3;
