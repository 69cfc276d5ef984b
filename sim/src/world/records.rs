//! Passes what happens to the recorder, if the run is recorded.

use hamok::NodeId;

use super::fault::FaultEffect;
use super::recorder::Recorder;
use super::state::World;
use crate::history::History;
use crate::observation::Phase;
use crate::recording::{PeriodKind, Place, Topic};
use crate::setup::Fault;

impl World {
    /// Returns the recorder, to add what happens now at `place`.
    pub(super) fn recorder_at(&mut self, place: Place) -> Option<&mut Recorder> {
        let moment = self.moment();
        let recorder = self.recorder.as_mut()?;
        recorder.begin(moment, place);
        Some(recorder)
    }

    /// A fault begins. Those that make a node unreachable are recorded where they do so.
    pub(crate) fn record_fault(&mut self, fault: Fault, effect: &FaultEffect) {
        if matches!(effect, FaultEffect::Cut(_) | FaultEffect::Crash(_) | FaultEffect::Pause { .. })
        {
            return;
        }
        if let Some(recorder) = self.recorder_at(effect.node().map_or(Place::Run, Place::Node)) {
            recorder.note(Topic::Faults, format!("fault: {}", fault.description()));
        }
    }

    pub(super) fn record_crash(&mut self, id: NodeId) {
        let place = Place::Node(id);
        if let Some(recorder) = self.recorder_at(place) {
            recorder.lose_received();
            recorder.begin_period(place, PeriodKind::Down, "goes down".to_owned());
        }
    }

    /// Records what is on the disk of a node that is down, and the fault that has changed it.
    pub(super) fn record_disk(&mut self, id: NodeId, fault: Option<Fault>) {
        if let Some(recorder) = self.recorder_at(Place::Node(id))
            && let Some(fault) = fault
        {
            recorder.note(Topic::Faults, format!("fault: {}", fault.description()));
        }
        self.record_state(id);
    }

    pub(super) fn record_state(&mut self, id: NodeId) {
        if let Some(recorder) = &mut self.recorder {
            recorder.state(&self.nodes[&id]);
        }
    }

    pub(super) fn record_begin(&mut self, id: NodeId, kind: PeriodKind, text: &str) {
        if let Some(recorder) = self.recorder_at(Place::Node(id)) {
            recorder.begin_period(Place::Node(id), kind, text.to_owned());
        }
    }

    pub(super) fn record_end(&mut self, id: NodeId, kind: PeriodKind, text: &str) {
        if let Some(recorder) = self.recorder_at(Place::Node(id)) {
            recorder.end_period(Place::Node(id), kind, text);
        }
    }

    pub(crate) fn record_phase(&mut self, phase: Phase) {
        if let Some(recorder) = self.recorder_at(Place::Run) {
            recorder.note(Topic::Phases, format!("the {phase} phase begins"));
            if phase == Phase::Liveness {
                recorder.heal();
            }
        }
    }

    /// Adds a line of the workload.
    pub(crate) fn record_note(&mut self, place: Place, text: impl Into<String>) {
        if let Some(recorder) = self.recorder_at(place) {
            recorder.note(Topic::Calls, text);
        }
    }

    /// A client receives the reply to a request.
    pub(crate) fn record_reply(&mut self, client: u64, token: u64) {
        if let Some(recorder) = self.recorder_at(Place::Client(client)) {
            recorder.receive_reply(token);
        }
    }

    /// Records the calls that have started or ended since the last time.
    pub(crate) fn record_calls(&mut self, history: Option<&History>) {
        let moment = self.moment();
        if let (Some(recorder), Some(history)) = (&mut self.recorder, history) {
            recorder.calls(moment, history);
        }
    }
}
