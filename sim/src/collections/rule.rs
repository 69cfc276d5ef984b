//! Rules that hold for one kind of collection.

use hamok::events::Change;
use hamok::stores::{RemoteCall, RemoteResult};

/// A rule about one kind of collection. It sees what all nodes report.
pub(crate) trait CollectionRule {
    /// Returns the two letters that identify the rule.
    fn code(&self) -> &'static str;

    /// Returns the rule in words.
    fn name(&self) -> &'static str;

    /// Checks a change that a node reported. `is_first` is true for the first node that applied
    /// this log entry.
    ///
    /// # Errors
    /// A description of the violation.
    fn on_change(&mut self, change: &Change, is_first: bool) -> Result<(), String>;

    /// Checks a call that reached the external store.
    ///
    /// # Errors
    /// A description of the violation.
    fn on_call(&mut self, call: &RemoteCall, result: &RemoteResult) -> Result<(), String> {
        let _ = (call, result);
        Ok(())
    }

    /// Forgets everything: the group was lost, and the next one is unrelated.
    fn reset(&mut self);
}
