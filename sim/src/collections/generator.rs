//! Draws the operations that clients send.

use hamok::Node;
use hamok::internal::SortedMap;

use super::call::ClientCall;
use crate::setup::{Knobs, Load, Rng};

/// Draws one operation.
pub(crate) struct Generator<'a> {
    pub(crate) load: Load,
    pub(crate) knobs: Knobs,
    pub(crate) last_values: &'a LastValues,
    /// The node next to the client, for operations that depend on its copy.
    pub(crate) node: Option<&'a Node>,
    /// Identifies the call. All values that it writes begin with this.
    pub(crate) label: String,
    pub(crate) rng: Rng,
}

/// An operation of one kind, and the call that executes it.
#[derive(Clone, Debug)]
pub(crate) struct Drawn<O> {
    /// The name of the collection.
    pub(crate) name: &'static str,
    pub(crate) operation: O,
    pub(crate) call: ClientCall,
}

/// The last value that clients saw under each key. It gives conditional operations a chance to
/// match.
#[derive(Debug, Default)]
pub(crate) struct LastValues(SortedMap<(&'static str, String), String>);

impl Generator<'_> {
    /// Returns a value that no other call writes. `part` distinguishes the values of one call.
    pub(super) fn value(&mut self, part: u64) -> String {
        let mut value = format!("{}.{part}", self.label);
        if self.rng.chance(self.load.long_values) {
            let longest = (self.knobs.max_entry_bytes / 8).min(self.load.longest_value);
            let length = self.rng.between(1, longest.max(1));
            value.extend(std::iter::repeat_n('x', usize::try_from(length).unwrap_or(0)));
        }
        value
    }

    /// Returns a new value, or sometimes the one that the key was last seen with.
    pub(super) fn value_for(&mut self, name: &'static str, key: &str) -> String {
        let last = self.last_values.get(name, key);
        if self.repeats() && !last.is_empty() { last } else { self.value(0) }
    }

    pub(super) fn repeats(&mut self) -> bool {
        self.load.repeats > 0 && self.rng.chance(self.load.repeats)
    }
}

impl<O> Drawn<O> {
    /// Wraps the operation.
    pub(super) fn map<P>(self, wrap: impl FnOnce(O) -> P) -> Drawn<P> {
        let Self { name, operation, call } = self;
        Drawn { name, operation: wrap(operation), call }
    }
}

impl LastValues {
    /// Records the value of a key.
    pub(crate) fn insert(&mut self, name: &'static str, key: &str, value: &str) {
        self.0.insert((name, key.to_owned()), value.to_owned());
    }

    /// Returns the last value of a key, or an empty one.
    pub(super) fn get(&self, name: &'static str, key: &str) -> String {
        self.0.get(&(name, key.to_owned())).cloned().unwrap_or_default()
    }
}
