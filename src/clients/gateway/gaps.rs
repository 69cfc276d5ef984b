//! The commands of a limited client that the gateway has not passed on, and that later ones still wait for.

use alloc::vec::Vec;

use crate::clients::limits::USER_WINDOW;
use crate::interface::CommandId;
use crate::types::{Sequence, SessionId};

#[derive(Debug, Default)]
pub(super) struct Gaps(Vec<Gap>);

#[derive(Debug)]
struct Gap {
    session: SessionId,
    sequence: Sequence,
}

impl Gaps {
    pub(super) fn add(&mut self, command: CommandId) {
        self.0.push(Gap { session: command.session, sequence: command.sequence });
    }

    /// Forgets the gap that this command fills, and those outside its session and its window.
    pub(super) fn on_command(&mut self, command: CommandId) {
        let first = command.answered_below.get();
        let window = first..first + USER_WINDOW;
        self.0.retain(|gap| {
            gap.session == command.session
                && gap.sequence != command.sequence
                && window.contains(&gap.sequence.get())
        });
    }

    /// Returns whether the group would skip this command, since an earlier one was not passed on. Its client could
    /// then not know that it has not run.
    pub(super) fn blocks(&self, command: CommandId) -> bool {
        self.0.iter().any(|gap| gap.sequence < command.sequence)
    }
}
