//! Steps with which a test answers the calls to the external store.

use hamok::embedding::Input;
use hamok::events::{Diagnostic, Event};
use hamok::stores::{RemoteCall, RemoteResult};

use crate::support::group::Group;

impl Group {
    /// Lets the store execute the first call, and returns the result to its node.
    pub(super) fn execute_next(&mut self) {
        let (id, call) = self.calls.pop_front().expect("a call is pending");
        let result = self.store.perform(&call);
        self.answer(id, &call, result);
    }

    pub(super) fn answer(&mut self, id: u64, call: &RemoteCall, result: RemoteResult) {
        self.step(id, [Input::Remote(call.id(), result)]);
        self.settle();
    }

    /// Removes and returns the only call.
    pub(super) fn only_call(&mut self) -> (u64, RemoteCall) {
        assert_eq!(self.calls.len(), 1, "{:?}", self.calls);
        self.calls.pop_front().expect("one call is pending")
    }

    /// The events of a node about remote maps.
    pub(super) fn remote_events(&self, id: u64) -> Vec<&Event> {
        let mut found = Vec::new();
        for (node, event) in &self.events {
            let is_remote = matches!(
                event,
                Event::Changed(_)
                    | Event::RemoteRefused { .. }
                    | Event::Diagnostic(Diagnostic::RemoteResultIgnored { .. })
            );
            if *node == id && is_remote {
                found.push(event);
            }
        }
        found
    }

    /// The same as text.
    pub(super) fn events_of(&self, id: u64) -> Vec<String> {
        self.remote_events(id).iter().map(ToString::to_string).collect()
    }
}
