//! Keyed entries: the sequential model of maps and records.

use std::collections::BTreeMap;
use std::fmt;

use super::access::{Access, Action, Returns};
use super::answer::Answer;
use super::text::write_map;

/// Values by key, or by the name of a field.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Entries<T>(BTreeMap<T, T>);

/// A change of one entry, or the removal of all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntryChange<T> {
    Insert { key: T, value: T },
    Update { key: T, old: T, new: T },
    Remove { key: T, value: T },
    Clear,
}

impl<T: Ord> Entries<T> {
    /// Applies a reported change. Returns false if the entries contradict it.
    pub(super) fn apply_change(&mut self, change: EntryChange<T>) -> bool {
        match change {
            EntryChange::Insert { key, value } => self.0.insert(key, value).is_none(),
            EntryChange::Update { key, old, new } => self.0.insert(key, new) == Some(old),
            EntryChange::Remove { key, value } => self.0.remove(&key) == Some(value),
            EntryChange::Clear => !std::mem::take(&mut self.0).is_empty(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<'a> Entries<&'a str> {
    pub(super) fn iter(&self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.0.iter().map(|(key, value)| (*key, *value))
    }

    /// Executes one operation. Reports each change, in order.
    pub(super) fn apply(
        &mut self,
        access: &Access<'a>,
        mut on_change: impl FnMut(EntryChange<&'a str>),
    ) -> Answer<'a> {
        if access.expected.iter().any(|(key, value)| self.0.get(key) != Some(value)) {
            return Answer::Flag(false);
        }
        let (count, mut found) = (self.0.len() as u64, Vec::new());
        for &key in &access.keys {
            let Some(&value) = self.0.get(key) else { continue };
            found.push((key, value));
            if access.action != Action::Read {
                self.0.remove(key);
                on_change(EntryChange::Remove { key, value });
            }
        }
        for &(key, new) in &access.written {
            let old = self.0.get(key).copied();
            found.extend(old.map(|old| (key, old)));
            if old.is_none() || access.action == Action::Write {
                self.0.insert(key, new);
                let inserted = EntryChange::Insert { key, value: new };
                on_change(old.map_or(inserted, |old| EntryChange::Update { key, old, new }));
            }
        }
        if (access.action, access.returns) == (Action::Write, Returns::Count) && count > 0 {
            self.0.clear();
            on_change(EntryChange::Clear);
        }
        match access.returns {
            Returns::Value => Answer::Value(found.pop().map(|(_, value)| value)),
            Returns::Entries => Answer::Entries(found),
            Returns::Keys => Answer::Keys(found.into_iter().map(|(key, _)| key).collect()),
            Returns::Found => Answer::Flag(!found.is_empty()),
            Returns::Matched => Answer::Flag(true),
            Returns::Count => Answer::Count(count),
            Returns::Values | Returns::Nothing => unreachable!("only queues return these"),
        }
    }
}

impl EntryChange<String> {
    pub(super) fn borrowed(&self) -> EntryChange<&str> {
        match self {
            Self::Insert { key, value } => EntryChange::Insert { key, value },
            Self::Update { key, old, new } => EntryChange::Update { key, old, new },
            Self::Remove { key, value } => EntryChange::Remove { key, value },
            Self::Clear => EntryChange::Clear,
        }
    }
}

impl<T> Default for Entries<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T: Ord> FromIterator<(T, T)> for Entries<T> {
    fn from_iter<I: IntoIterator<Item = (T, T)>>(entries: I) -> Self {
        Self(entries.into_iter().collect())
    }
}

impl<T: fmt::Debug> fmt::Display for EntryChange<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Insert { key, value } => write!(f, "insert {key:?} = {value:?}"),
            Self::Update { key, old, new } => write!(f, "update {key:?} = {new:?}, was {old:?}"),
            Self::Remove { key, value } => write!(f, "remove {key:?}, was {value:?}"),
            Self::Clear => f.write_str("clear"),
        }
    }
}

impl<T: AsRef<str>> fmt::Display for Entries<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_map(f, &self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::collections::Kind;
    use crate::collections::testing::assert_follows;

    #[test]
    fn a_contradictory_change_is_rejected() {
        let full = || {
            let mut entries = Entries::default();
            assert!(entries.apply_change(EntryChange::Insert { key: "a", value: "1" }));
            entries
        };
        assert!(!full().apply_change(EntryChange::Insert { key: "a", value: "2" }));
        assert!(!full().apply_change(EntryChange::Update { key: "a", old: "2", new: "3" }));
        assert!(!full().apply_change(EntryChange::Remove { key: "a", value: "2" }));
        assert!(!full().apply_change(EntryChange::Remove { key: "b", value: "1" }));
        assert!(!Entries::<&str>::default().apply_change(EntryChange::Clear));
    }

    #[test]
    fn every_operation_on_a_map_returns_and_changes_what_the_documentation_says() {
        let rows = [
            ("set a 1", "none", r#"insert "a" = "1""#),
            ("set a 1", "1", r#"update "a" = "1", was "1""#),
            ("insert a 2", "1", ""),
            // The key and the value are empty.
            ("insert  ", "none", r#"insert "" = """#),
            (
                "set_all b=3 =4 b=5",
                "= b=3",
                r#"insert "b" = "3"; update "" = "4", was ""; update "b" = "5", was "3""#,
            ),
            ("insert_all b=6 c=7 c=8", "b=5 c=7", r#"insert "c" = "7""#),
            ("update_if c 9 8", "false", ""),
            ("update_if c 9 7", "true", r#"update "c" = "9", was "7""#),
            ("update_if z 9 ", "false", ""),
            ("read_len", "4", ""),
            ("read_all c z a", "c=9 a=1", ""),
            ("remove_if c 7", "false", ""),
            ("remove_if c 9", "true", r#"remove "c", was "9""#),
            ("remove c", "none", ""),
            ("remove ", "4", r#"remove "", was "4""#),
            ("remove_all a a z", "a=1", r#"remove "a", was "1""#),
            ("delete a", "false", ""),
            ("delete b", "true", r#"remove "b", was "5""#),
            ("clear", "0", ""),
            ("set_all d=1 e=2", "", r#"insert "d" = "1"; insert "e" = "2""#),
            ("delete_all z e", "e", r#"remove "e", was "2""#),
            ("read d", "1", ""),
            ("move_if d 1 e 3", "true", r#"remove "d", was "1"; insert "e" = "3""#),
            ("move_if e 1 f 4", "false", ""),
            ("clear", "1", "clear"),
            ("read_len", "0", ""),
        ];
        assert_follows(Kind::Map, &rows);
        assert_follows(Kind::RemoteMap, &rows);
    }

    #[test]
    fn every_operation_on_a_record_returns_and_changes_what_the_documentation_says() {
        let rows = [
            ("read f", "none", ""),
            ("set f 1", "none", "insert \"f\" = \"1\""),
            ("set f 1", "1", "update \"f\" = \"1\", was \"1\""),
            ("insert f 2", "1", ""),
            ("insert g 2", "none", "insert \"g\" = \"2\""),
            ("update_if f 3 2", "false", ""),
            ("update_if f 3 1", "true", "update \"f\" = \"3\", was \"1\""),
            ("update_if z 3 1", "false", ""),
            ("read_instance g z f", "g=2 f=3", ""),
            ("insert_instance f=4 h=5 g=6 h=7", "f=3 g=2 h=5", "insert \"h\" = \"5\""),
            // One of the expected fields differs, or is missing: none is set.
            ("update_instance_if f=8 g=9 if f=3 g=3", "false", ""),
            ("update_instance_if f=8 g=9 if f=3 z=1", "false", ""),
            (
                "update_instance_if f=8 i=9 if f=3 h=5",
                "true",
                "update \"f\" = \"8\", was \"3\"; insert \"i\" = \"9\"",
            ),
            // Nothing is expected of any field.
            ("update_instance_if f=1 if", "true", "update \"f\" = \"1\", was \"8\""),
            ("delete z", "false", ""),
            ("delete i", "true", "remove \"i\", was \"9\""),
            ("read f", "1", ""),
            ("clear", "3", "clear"),
            ("clear", "0", ""),
            ("read_instance f g", "", ""),
        ];
        assert_follows(Kind::Record, &rows);
    }
}
