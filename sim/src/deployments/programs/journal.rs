//! What happens to the application. It goes to the log of the world, and to the [story](crate::story).

use std::cell::RefCell;
use std::sync::Arc;

use hamok::NodeId;

use super::machine::Machine;
use crate::deployments::world::World;
use crate::recording::Place;
pub(super) use crate::story::Mention as Kind;
use crate::story::{Actor, Capture, Culprit};

pub(super) struct Journal {
    /// The lines that have not reached the log of the world yet.
    lines: RefCell<Vec<Line>>,
    pub(super) capture: Capture,
}

pub(super) struct Line {
    /// `None` if it concerns the whole run.
    pub(super) machine: Option<Machine>,
    pub(super) kind: Kind,
    pub(super) text: String,
}

impl Journal {
    pub(super) fn of(world: &World) -> Self {
        let capture = Capture::new(Arc::clone(&world.time), world.drawing.is_some());
        Self { lines: RefCell::default(), capture }
    }

    pub(super) fn add(&self, machine: Option<Machine>, kind: Kind, text: impl Into<String>) {
        let text = text.into();
        self.capture.trail().note(machine.map(Machine::actor), kind, &text);
        self.lines.borrow_mut().push(Line { machine, kind, text });
    }

    pub(super) fn end_round(&self) {
        self.capture.trail().set_in_round(false);
    }

    pub(super) fn end_process(&self, machine: Machine) {
        self.capture.trail().end_process(&machine.actor());
    }

    pub(super) fn blame(&self, culprit: Option<Culprit>) {
        self.capture.trail().culprit = culprit;
    }

    pub(super) fn take(&self) -> Vec<Line> {
        self.lines.take()
    }
}

impl Machine {
    pub(super) fn actor(self) -> Actor {
        let lane = match self {
            Self::Server(number) => Place::Application(NodeId::new(number as u64)),
            Self::Client(number) => Place::GatewayClient(number),
        };
        Actor { name: self.to_string(), lane }
    }
}
