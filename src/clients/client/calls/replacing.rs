//! Lets a `set_latest` replace the last one for its key, while that one has no number.
//!
//! No copy of a command without a number has run. If no call between the two uses the key, then no call can notice
//! that the first one is missing. The new one goes last, so it overtakes nothing.

use super::Calls;
use crate::clients::client::outbox::Outbox;
use crate::interface::{NotExecuted, Outcome};
use crate::protocol::Call;

impl Calls {
    /// Marked calls leave a quarter of the window free until another command follows them. A page that closes could
    /// otherwise not send its last command.
    pub(super) fn usable_window(&self, window: u64) -> u64 {
        let last = self.unnumbered.back().and_then(|id| self.pending.get(id));
        if last.is_some_and(|call| call.is_marked) { window - window / 4 } else { window }
    }

    /// Ends the call that this marked one replaces, if there is one.
    pub(super) fn replace_with(&mut self, call: &Call, outbox: &mut Outbox) {
        let Some(former) = self.replaceable.insert(call) else { return };

        if let Ok(position) = self.unnumbered.binary_search(&former) {
            self.unnumbered.remove(position);
            self.finish(former, Outcome::NotExecuted(NotExecuted::Replaced), outbox);
        }
    }
}
