//! Passes what servers, clients and their callers do to the [`Recorder`].

use std::time::Duration;

use hamok::NodeId;
use hamok::embedding::{Input, Output, Write};
use hamok::events::Event;
use hamok::internal::SortedMap;
use hamok_server::internal::{NodeStart, NodeStep};

use super::pid::Pid;
use crate::history::HistoryEvent;
use crate::observation::{NodeState, Violation};
use crate::recording::{PeriodKind, Place, Recording, ShortNames, Topic};
use crate::setup::{Moment, SimTime};
use crate::story::Commits;
use crate::world::{Recorder, issue_writes};

/// Records a run. It only reads the world, so the run does not change.
#[derive(Default)]
pub(super) struct Drawing {
    recorder: Recorder,
    names: ShortNames,
    /// The last node of each process, also after its end.
    nodes: SortedMap<Pid, Node>,
    /// The pauses and outages that have not ended.
    open_periods: Vec<OpenPeriod>,
    /// The number of events of calls that were added.
    pub(super) added_calls: usize,
    /// The lane of the application in each process of a test.
    pub(super) applications: SortedMap<Pid, Place>,
    /// What that application has changed.
    pub(super) commits: Commits,
}

struct Node {
    state: NodeState,
    unconfirmed: Vec<Write>,
}

struct OpenPeriod {
    place: Place,
    kind: PeriodKind,
    ends: SimTime,
}

impl Drawing {
    /// Returns the lane of a process. It has none before its node starts.
    pub(super) fn place_of(&self, pid: Pid) -> Place {
        if let Some(client @ Place::GatewayClient(_)) = self.applications.get(&pid) {
            return *client;
        }
        self.nodes.get(&pid).map_or(Place::Run, |node| Place::Node(node.state.id))
    }

    pub(super) fn note(&mut self, moment: Moment, place: Place, topic: Topic, text: String) {
        self.begin(moment, place);
        self.recorder.note(topic, text);
    }

    /// A node or a client is unreachable until `ends`.
    pub(super) fn period(
        &mut self,
        moment: Moment,
        place: Place,
        kind: PeriodKind,
        ends: SimTime,
        text: String,
    ) {
        self.begin(moment, place);
        self.recorder.begin_period(place, kind, text);
        self.open_periods.push(OpenPeriod { place, kind, ends });
    }

    /// The owners of locks and entries show a client by this id.
    pub(super) fn name_client(&mut self, number: usize, id: NodeId) {
        self.names.add_client(number, id);
    }

    pub(super) fn on_start(&mut self, moment: Moment, pid: Pid, start: &NodeStart) {
        // After the recovery of a lobby, the process has had another node.
        self.on_end(moment, pid);
        let lane = self.applications.get(&pid).copied();
        let number = if let Some(Place::Application(number)) = lane { Some(number) } else { None };
        self.names.add(start.status.identity.peer, number);

        let state = NodeState {
            id: start.config.id,
            config: start.config.clone(),
            up: true,
            ticks: 0,
            status: Some(start.status.clone()),
            issued: start.stored.clone(),
            confirmed: start.stored.clone(),
        };
        let place = Place::Node(state.id);
        self.begin(moment, place);
        self.recorder.end_period(place, PeriodKind::Down, "restarts");
        // A server without a disk returns with another id, but keeps its lane.
        for (former, node) in &self.nodes {
            if lane.is_some() && self.applications.get(former).copied() == lane {
                self.recorder.end_period(Place::Node(node.state.id), PeriodKind::Down, "restarts");
            }
        }
        self.recorder.state(&state);
        self.nodes.insert(pid, Node { state, unconfirmed: Vec::new() });
    }

    pub(super) fn on_step(&mut self, moment: Moment, pid: Pid, step: &NodeStep) {
        self.begin(moment, self.place_of(pid));
        let node = self.nodes.get_mut(&pid).expect("a node starts before it steps");
        for output in step.outputs.iter().filter(|_| self.applications.contains_key(&pid)) {
            if let Output::Event(Event::Changed(change)) = output {
                let at = Duration::from_micros(moment.at.micros());
                self.commits.add(at, step.after.identity, change, &node.state.issued);
            }
        }
        node.follow(step);

        let no_requesters = SortedMap::new();
        for input in &step.inputs {
            if let Input::Request(id, request) = input {
                self.recorder.note(Topic::Calls, format!("request {id}: {request}"));
            } else {
                self.recorder.inputs(std::slice::from_ref(input), &no_requesters);
            }
        }
        for output in &step.outputs {
            if let Output::Send(envelope) = output {
                self.recorder.send_on_connection(node.state.id, envelope, moment.at);
            } else {
                self.recorder.output(output, &no_requesters);
            }
        }
        self.recorder.state(&node.state);
    }

    /// The node of a process has ended, if it had one.
    pub(super) fn on_end(&mut self, moment: Moment, pid: Pid) {
        let Some(node) = self.nodes.get_mut(&pid).filter(|node| node.state.up) else { return };
        node.state.up = false;
        let id = node.state.id;

        // A twin shares the lane of its original.
        if self.nodes.values().any(|other| other.state.up && other.state.id == id) {
            return;
        }
        let place = Place::Node(id);
        self.begin(moment, place);
        self.recorder.begin_period(place, PeriodKind::Down, "goes down".to_owned());
        self.recorder.state(&self.nodes[&pid].state);
    }

    /// A call of `caller` through the node at `server` starts or ends.
    pub(super) fn on_call(
        &mut self,
        moment: Moment,
        caller: Place,
        server: Place,
        event: &HistoryEvent,
    ) {
        self.end_periods(moment);
        self.recorder.call_through(moment, caller, server, event);
        self.added_calls += 1;
    }

    pub(super) fn finish(self, violation: Option<&Violation>, moment: Moment) -> Recording {
        let mut recording = self.recorder.finish(violation, moment);

        // A connection does not show when an envelope would have arrived.
        for message in &mut recording.messages {
            if message.received.is_none() {
                message.arrives = message.arrives.map(|sent| sent.plus(LOST_AFTER));
            }
        }
        recording.rename(self.names);
        recording
    }

    fn begin(&mut self, moment: Moment, place: Place) {
        self.end_periods(moment);
        self.recorder.begin(moment, place);
    }

    fn end_periods(&mut self, moment: Moment) {
        for period in self.open_periods.extract_if(.., |period| period.ends <= moment.at) {
            self.recorder.begin(moment, period.place);
            let text = format!("is no longer {}", period.kind.name());
            self.recorder.end_period(period.place, period.kind, &text);
        }
    }
}

impl Node {
    /// Updates the status and the disk. The checkers report an invalid write, so errors are ignored here.
    fn follow(&mut self, step: &NodeStep) {
        for input in &step.inputs {
            if let Input::Persisted(id) = input
                && let Some(last) = self.unconfirmed.iter().position(|write| write.id() == *id)
            {
                for write in self.unconfirmed.drain(..=last) {
                    _ = self.state.confirmed.apply(&write);
                }
            }
        }

        _ = issue_writes(&mut self.state, &step.outputs);
        for output in &step.outputs {
            if let Output::Persist(write) = output {
                self.unconfirmed.push(write.clone());
            }
        }
        self.state.status = Some(step.after.clone());
    }
}

/// An envelope that was not received within this number of microseconds is shown as lost.
const LOST_AFTER: u64 = 1_000_000;
