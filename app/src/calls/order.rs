//! Keeps calls behind the earlier updates of their keys.
//!
//! An update is no single command: it reads, runs a function, and may have to commit several times. A `delete` that went to the
//! node meanwhile would take effect first, and the update would then create the entry again.
//!
//! | this | waits for |
//! |---|---|
//! | a command or a linearizable read | the earlier updates of the keys that it uses |
//! | any of the three | the earlier commands that are held, since commands keep their order |
//!
//! So a held read delays nothing. Updates have numbers, and each call records the last number before it. The *barrier* is that
//! number for the first command that is held, or that the scheduler has not seen yet. No later update begins.
//! `js/src/updates/order.ts` is the twin.

use hamok::internal::update_parts::Footprint;

use super::pending::{BEHIND_COMMANDS, BEHIND_UPDATES, GROUP_LANE, Held, Pending};
use super::scheduler::Calls;

impl Calls {
    /// Returns why a new call must wait, if it must.
    pub(super) fn hold(&self, call: &Pending, updates_before: u64) -> Option<Box<Held>> {
        let footprint = Footprint::of(call.request.as_ref()?)?;
        let obstacles = self.shared.updates.obstacles(&footprint, updates_before);

        let lane = if self.holds_commands() {
            BEHIND_COMMANDS
        } else if obstacles.is_empty() {
            return None;
        } else if call.demand.is_command {
            BEHIND_COMMANDS
        } else {
            BEHIND_UPDATES
        };
        Some(Box::new(Held { lane, obstacles, updates_before }))
    }

    pub(super) fn holds_commands(&self) -> bool {
        !self.lanes[BEHIND_COMMANDS].waiting.is_empty()
    }

    /// Returns the number of the last update before the first held command.
    pub(crate) fn barrier(&self) -> Option<u64> {
        let first = self.lanes[BEHIND_COMMANDS].waiting.first()?;
        Some(first.held.as_ref()?.updates_before)
    }

    /// Passes on the held calls whose updates have ended. Without `checks_all`, it misses the reads whose updates were dropped.
    pub(super) fn release(&mut self, checks_all: bool) {
        while let Some(first) = self.lanes[BEHIND_COMMANDS].waiting.first() {
            let is_free = first.is_free();
            if !is_free && first.demand.is_command {
                break;
            }

            let mut call = self.lanes[BEHIND_COMMANDS].waiting.pop().expect("it was just found");
            match &mut call.held {
                Some(held) if !is_free => held.lane = BEHIND_UPDATES,
                held => *held = None,
            }
            self.enqueue(call);
        }

        let reads = &mut self.lanes[BEHIND_UPDATES].waiting;
        if !reads.is_empty() && (self.shared.updates.take_progress() || checks_all) {
            for mut read in reads.remove_if(Pending::is_free) {
                read.held = None;
                self.enqueue(read);
            }
        }
    }

    /// Lets the default timeout of held calls pass only while the group owes a reply. Otherwise a call would time out together
    /// with an update that nobody polls.
    pub(super) fn excuse_held_calls(&mut self) {
        if self.lanes[GROUP_LANE].calls == 0 {
            self.lanes[GROUP_LANE].progress = self.now;
        }
        for lane in [BEHIND_COMMANDS, BEHIND_UPDATES] {
            self.lanes[lane].progress = self.lanes[GROUP_LANE].progress;
        }
    }
}
