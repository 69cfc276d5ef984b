//! What an operation does, in terms that all kinds of collections share.

use hamok::internal::SortedMap;

use super::result::CallResult;
use super::state::Change;

/// The description of an operation.
///
/// Keys are the keys of a map or the fields of a record. Values without a key, as in a queue, have
/// the key `""`.
pub(crate) struct Access<'a> {
    /// The name of the method.
    pub(super) name: &'static str,
    pub(super) action: Action,
    pub(super) returns: Returns,
    /// It has no effect unless the collection contains all these entries.
    pub(super) expected: Vec<Entry<'a>>,
    /// The keys that it reads or removes.
    pub(super) keys: Vec<&'a str>,
    /// The entries that it may write, after the removals.
    pub(super) written: Vec<Entry<'a>>,
}

pub(super) type Entry<'a> = (&'a str, &'a str);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Read,
    /// It removes and overwrites values.
    Write,
    /// It keeps existing values.
    Insert,
}

/// The type of a result. Most describe the entries that the operation has found.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Returns {
    Value,
    Values,
    Entries,
    Keys,
    /// Whether it has found an entry.
    Found,
    /// Whether the collection contained the expected entries.
    Matched,
    /// The size of the whole collection.
    Count,
    Nothing,
}

impl<'a> Access<'a> {
    pub(super) fn new(name: &'static str, action: Action, returns: Returns) -> Self {
        Self { name, action, returns, expected: Vec::new(), keys: Vec::new(), written: Vec::new() }
    }

    pub(super) fn of(self, keys: impl IntoIterator<Item = &'a String>) -> Self {
        Self { keys: keys.into_iter().map(String::as_str).collect(), ..self }
    }

    pub(super) fn writing(self, written: Vec<Entry<'a>>) -> Self {
        Self { written, ..self }
    }

    pub(super) fn expecting(self, expected: Vec<Entry<'a>>) -> Self {
        Self { expected, ..self }
    }

    /// Executes it on the sequential model of a map or a record. Reports each change, in order.
    pub(super) fn apply(
        &self,
        entries: &mut SortedMap<&'a str, &'a str>,
        mut on_change: impl FnMut(Change<&'a str>),
    ) -> CallResult {
        if self.expected.iter().any(|(key, value)| entries.get(key) != Some(value)) {
            return CallResult::Flag(false);
        }
        let (count, mut found) = (entries.len() as u64, Vec::new());
        for &key in &self.keys {
            let Some(&value) = entries.get(key) else { continue };
            found.push((key, value));
            if self.action != Action::Read {
                entries.remove(key);
                on_change(Change::Remove { key, value });
            }
        }
        for &(key, new) in &self.written {
            let old = entries.get(key).copied();
            found.extend(old.map(|old| (key, old)));
            if old.is_none() || self.action == Action::Write {
                entries.insert(key, new);
                let inserted = Change::Insert { key, value: new };
                on_change(old.map_or(inserted, |old| Change::Update { key, old, new }));
            }
        }
        if (self.action, self.returns) == (Action::Write, Returns::Count) && count > 0 {
            entries.clear();
            on_change(Change::Clear);
        }
        let mut found = found.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned()));
        match self.returns {
            Returns::Value => CallResult::Value(found.next_back().map(|(_, value)| value)),
            Returns::Entries => CallResult::Entries(found.collect()),
            Returns::Keys => CallResult::Keys(found.map(|(key, _)| key).collect()),
            Returns::Found => CallResult::Flag(found.len() > 0),
            Returns::Matched => CallResult::Flag(true),
            Returns::Count => CallResult::Count(count),
            Returns::Values | Returns::Nothing => unreachable!("only queues return these"),
        }
    }

    /// Returns all keys that it uses.
    pub(super) fn used_keys(&self) -> Vec<&'a str> {
        let mut used = self.keys.clone();
        used.extend(self.written.iter().map(|(key, _)| key));
        for (key, _) in &self.expected {
            used.extend((!used.contains(key)).then_some(key));
        }
        used
    }

    /// Returns whether `result` has the type that it returns.
    pub(super) fn returns(&self, result: &CallResult) -> bool {
        match result {
            CallResult::Value(_) => self.returns == Returns::Value,
            CallResult::Values(_) => self.returns == Returns::Values,
            CallResult::Entries(_) => self.returns == Returns::Entries,
            CallResult::Keys(_) => self.returns == Returns::Keys,
            CallResult::Flag(_) => matches!(self.returns, Returns::Found | Returns::Matched),
            CallResult::Count(_) => self.returns == Returns::Count,
            CallResult::Nothing => self.returns == Returns::Nothing,
        }
    }

    /// Returns the entries that were in the collection if it returned `result`.
    pub(super) fn observed(self, result: &'a CallResult) -> Vec<Entry<'a>> {
        if let CallResult::Entries(entries) = result {
            return borrowed(entries);
        } else if *result == CallResult::Flag(true) {
            return self.expected;
        }
        let key = self.used_keys().first().copied().unwrap_or_default();
        result.values().into_iter().map(|value| (key, value)).collect()
    }

    /// Returns an entry that is in the collection after it returned `result`.
    pub(super) fn leaves(self, result: &'a CallResult) -> Option<Entry<'a>> {
        match (self.action, result) {
            (Action::Read | Action::Insert, CallResult::Value(Some(_))) => {
                self.observed(result).pop()
            }
            (_, CallResult::Value(_) | CallResult::Flag(true)) => self.written.last().copied(),
            _ => None,
        }
    }
}

/// Borrows entries.
pub(super) fn borrowed(entries: &[(String, String)]) -> Vec<Entry<'_>> {
    entries.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect()
}
