//! What happened to the application, in order.

use std::cell::RefCell;

use super::machine::Machine;

/// The lines that have not reached the log of the world yet.
#[derive(Default)]
pub(super) struct Journal(RefCell<Vec<Line>>);

pub(super) struct Line {
    /// `None` if it concerns the whole run.
    pub(super) machine: Option<Machine>,
    pub(super) kind: Kind,
    pub(super) text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Phase,
    Fault,
    /// A process or its function starts or ends.
    Start,
    /// A round of [`repeat`](super::Process::repeat) begins.
    Round,
    Note,
}

impl Journal {
    pub(super) fn add(&self, machine: Option<Machine>, kind: Kind, text: impl Into<String>) {
        self.0.borrow_mut().push(Line { machine, kind, text: text.into() });
    }

    pub(super) fn take(&self) -> Vec<Line> {
        self.0.take()
    }
}
