//! The loops in which a process [repeats](super::Process::repeat) its load. The simulator begins each round.

use std::cell::{Cell, RefCell};
use std::panic::Location;
use std::rc::{Rc, Weak};
use std::time::Duration;

use futures_channel::oneshot;

use super::dice::{Choice, Dice};
use super::machine::Machine;

/// The loops of one process. A loop ends when its future is dropped.
#[derive(Default)]
pub(super) struct Loops(RefCell<Vec<Weak<Loop>>>);

pub(super) struct Loop {
    pub(super) place: &'static Location<'static>,
    /// The number of the round that has not ended.
    pub(super) round: Cell<Option<u64>>,
    waiting: Cell<Option<oneshot::Sender<Round>>>,
}

pub(super) struct Round {
    pub(super) number: u64,
    /// They do not depend on earlier rounds, so a smaller run can omit those.
    pub(super) dice: Dice,
}

/// A task has just begun a write that follows a read.
pub(super) struct Acting {
    pub(super) machine: Machine,
    /// The name of the task.
    pub(super) task: String,
    /// Those of its [round](super::dice), if it is in one.
    pub(super) choices: Option<Vec<Choice>>,
}

/// While a task is [held](super::race), the other machines begin more rounds. Half of those are twins of its round.
#[derive(Default)]
pub(super) struct Race {
    pub(super) until: Duration,
    pub(super) choices: Vec<Choice>,
}

impl Loops {
    pub(super) fn add(&self, place: &'static Location<'static>) -> Rc<Loop> {
        let added = Rc::new(Loop { place, round: Cell::new(None), waiting: Cell::new(None) });
        let mut loops = self.0.borrow_mut();
        loops.retain(|other| other.strong_count() > 0);
        loops.push(Rc::downgrade(&added));
        added
    }

    pub(super) fn all(&self) -> Vec<Rc<Loop>> {
        self.0.borrow().iter().filter_map(Weak::upgrade).collect()
    }
}

impl Loop {
    /// Ends the current round, and waits for the next one.
    pub(super) async fn next(&self) -> Option<Round> {
        let (sender, round) = oneshot::channel();
        self.round.set(None);
        self.waiting.set(Some(sender));
        round.await.ok()
    }

    pub(super) fn begin(&self, round: Round) {
        let waiting = self.waiting.take().expect("a loop waits between two rounds");
        self.round.set(Some(round.number));
        assert!(waiting.send(round).is_ok(), "the loop and its wait end together");
    }

    /// Ends its wait without a round.
    pub(super) fn end(&self) {
        self.waiting.take();
    }
}
