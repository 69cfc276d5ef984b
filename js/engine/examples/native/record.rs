//! Records simulated runs for `js/test/replay.test.ts`.
//!
//! Each run is its length in 32 bits, followed by values: `[node, arguments]` starts a node, and
//! `[node, question, answer]` is a step with the outputs of the native library.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::Write as _;
use std::rc::Rc;

use hamok::NodeId;
use hamok::embedding::{Input, Life, Output, Preceding, Stored, Write, WriteId};
use hamok::operating::Role;
use hamok_js::{Value, describe_config, describe_outputs, list};
use hamok_sim::internal::replaceable;
use hamok_sim::searches::Plan;
use hamok_sim::workloads::{Checker, Cluster, Invariant, Step};
use hamok_sim::{Profile, Settings, SimTime, Simulation, Violation};

use crate::workload::Calls;

struct Recorder {
    calls: Calls,
    writes: BTreeMap<NodeId, Vec<Write>>,
    /// The ticks of each node since its start that are recorded.
    ticks: BTreeMap<NodeId, u64>,
    recording: Rc<RefCell<Vec<u8>>>,
}

const STEPS: u64 = 3000;

pub(crate) fn run(seed: u64) {
    let (mut calls, recording) = (Calls::new(), Rc::default());
    let (writes, ticks) = Default::default();
    let recorder =
        Recorder { calls: calls.clone(), writes, ticks, recording: Rc::clone(&recording) };
    let profile = [Profile::Swarm, Profile::Storm, Profile::Radioactive][seed as usize % 3];
    // The run ends among its faults. Later phases make calls with `Postcard`, which TypeScript lacks.
    let mut settings = Settings::new();
    (settings.steps, settings.time) = (Some(STEPS), SimTime::from_secs(3600));
    settings.profile = profile;
    // TypeScript cannot found a group with an earlier format version.
    let mut plan = Plan::draw(&settings, seed);
    plan.latest_format = true;
    let simulation = Simulation::new(seed).plan(plan);
    let report = simulation.run_checked(&mut calls, vec![Box::new(recorder)]);
    assert!(report.passed(), "{report}");
    let recording = recording.borrow();
    let length = u32::try_from(recording.len()).expect("a run is short").to_le_bytes();
    std::io::stdout().write_all(&[&length, &recording[..]].concat()).expect("the test reads");
}

impl Recorder {
    fn record(&self, value: &Value) {
        value.write(&mut self.recording.borrow_mut());
    }

    /// Returns the file that has this content. The simulated disk only keeps the content.
    fn file_with(&self, node: NodeId, content: &Stored) -> Vec<u8> {
        let writes = &self.writes[&node];
        for first in (0..writes.len()).rev().filter(|at| writes[*at].starts_file()) {
            let (mut stored, mut bytes) = (Stored::new(), Vec::new());
            // The disk may have appended a short write instead of one that replaces the file.
            let appended =
                |it: &Write| if it.starts_file() { it.to_append() } else { Some(it.clone()) };
            let later = writes[first + 1..].iter().map_while(appended);
            for write in [writes[first].clone()].into_iter().chain(later) {
                let leads_there = |last: &Write| {
                    let mut stored = stored.clone();
                    stored.apply(last).is_ok() && stored == *content
                };
                if let Some(last) = write.torn().chain([write.clone()]).find(leads_there) {
                    last.encode_append(Preceding::Synced, &mut bytes);
                    return bytes;
                }
                stored.apply(&write).expect("the writes are in order");
                write.encode_append(Preceding::Synced, &mut bytes);
            }
        }
        panic!("no writes of {node} lead to its disk");
    }

    fn describe(&self, input: &Input, life: Life) -> Value {
        // A disk may confirm a write after its node has restarted.
        let own = |id: &WriteId| (id.life() == life).then(|| id.number());
        match input {
            Input::Tick(ticks) => list!["tick", Value::id(ticks.get())],
            Input::Resumed => list!["resumed"],
            Input::PeerEnded(id) => list!["peerEnded", *id],
            Input::Receive(envelope) => list!["receive", Value::Bytes(envelope.encode())],
            Input::Persisted(id) => list!["persisted", own(id)],
            Input::PersistFailed(id) => list!["persistFailed", own(id)],
            Input::Request(id, request) => {
                list!["request", Value::id(id.get()), self.calls.describe(request)]
            }
            Input::Remote(..) | _ => panic!("the clients use no remote map"),
        }
    }
}

impl Checker for Recorder {
    fn invariant(&self) -> Invariant {
        Invariant::new("JS", "the run is recorded")
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), Violation> {
        let state = cluster.node(node);
        self.ticks.insert(node, state.ticks);
        let file =
            state.confirmed.peer().map(|_| Value::Bytes(self.file_with(node, &state.confirmed)));
        self.record(&list![node, list![describe_config(&state.config), 1_u32, true, file, true]]);
        Ok(())
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        // The simulator makes this call before such a step, and it is no input.
        let config = &cluster.node(step.node).config;
        if config.remove_after.is_some() && step.before.role == Role::Leader {
            let marked = |peer| Some((peer, replaceable(config, peer)?));
            let seats =
                step.before.configuration.peers().filter_map(marked).flat_map(|(peer, after)| {
                    [peer.id.into(), Value::id(peer.incarnation.get()), Value::id(after.get())]
                });
            self.record(&list![step.node, list!["replaceable", Value::list(seats)], ()]);
        }
        // Checkers get no step for ticks without an effect.
        let ticks = |input: &Input| if let Input::Tick(ticks) = input { ticks.get() } else { 0 };
        let now = cluster.node(step.node).ticks;
        let recorded = self.ticks.insert(step.node, now).expect("the node has started");
        let idle = now - recorded - step.inputs.iter().map(ticks).sum::<u64>();
        if idle > 0 {
            self.record(&list![step.node, list!["step", list!["tick", idle]], list![]]);
        }
        let inputs = step.inputs.iter().map(|input| self.describe(input, step.life));
        let question = Value::list([Value::from("step")].into_iter().chain(inputs));
        self.record(&list![step.node, question, describe_outputs(step.outputs)]);
        for output in step.outputs {
            if let Output::Persist(write) = output {
                self.writes.entry(step.node).or_default().push(write.clone());
            }
        }
        Ok(())
    }
}
