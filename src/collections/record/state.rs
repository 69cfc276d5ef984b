//! The replicated state of a record: one object whose fields are stored separately, by name.

use alloc::vec::Vec;

use crate::commands::{Answer, AnswerData, Expiry, RecordCommand, RecordQuery};
use crate::tables::{CollectionMut, CollectionRef};
use crate::types::KeyValue;

/// Reads a record. One that does not exist reads as a record without fields.
pub(crate) fn query(record: Option<CollectionRef<'_>>, query: &RecordQuery) -> Answer {
    let RecordQuery::Get(fields) = query;
    let found = record.map(|record| in_written_order(record, fields)).unwrap_or_default();
    Answer(AnswerData::Entries(found.into_iter().collect()))
}

/// Returns those of these fields that have a value, in the order in which they were last written.
///
/// If a struct finds a field under its name and under an alias, the last one counts.
pub(crate) fn in_written_order(
    record: CollectionRef<'_>,
    fields: &[impl AsRef<[u8]>],
) -> Vec<KeyValue> {
    let mut found: Vec<_> =
        fields.iter().filter_map(|field| record.entry_with_age(field.as_ref())).collect();
    found.sort_unstable_by_key(|(age, _)| *age);
    found.into_iter().map(|(_, entry)| entry.clone()).collect()
}

/// Executes a command.
pub(crate) fn apply(record: &mut CollectionMut<'_>, command: &RecordCommand) -> Answer {
    Answer(match command {
        RecordCommand::Set(field) => {
            AnswerData::Entries(record.set_entry(field, Expiry::Never).into_iter().collect())
        }
        RecordCommand::Insert(fields) => {
            AnswerData::Entries(record.insert_entries(fields, Expiry::Never))
        }
        // All expected values are compared before any field changes.
        RecordCommand::UpdateIf { fields, expected } => {
            let matches = expected.iter().all(|field| record.contains(field));
            if matches {
                record.set_entries(fields, Expiry::Never);
            }
            AnswerData::Flag(matches)
        }
        RecordCommand::Delete { field } => {
            AnswerData::Flag(!record.remove_entries([field]).is_empty())
        }
        RecordCommand::Clear => AnswerData::Count(record.clear_entries()),
    })
}

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString};
    use alloc::vec;

    use super::*;
    use crate::commands::CollectionKind;
    use crate::tables::Collections;
    use crate::tables::testing::edited;
    use crate::types::{Bytes, KeyValue, List};

    fn bytes(text: &str) -> Bytes {
        text.as_bytes().into()
    }

    fn field(name: &str, value: &str) -> KeyValue {
        KeyValue::new(name.as_bytes(), value.as_bytes())
    }

    fn fields(fields: &[(&str, &str)]) -> List<KeyValue> {
        fields.iter().map(|(name, value)| field(name, value)).collect()
    }

    /// Executes a command on the record "r". Returns the answer and the changes.
    fn run(records: &mut Collections, index: u64, command: RecordCommand) -> (String, String) {
        let (answer, changes) =
            edited(records, ("r", CollectionKind::Record), index, |record| apply(record, &command));
        (answer.to_string(), changes)
    }

    fn content(records: &Collections) -> String {
        let slots = records.get("r").into_iter().flat_map(CollectionRef::slots);
        let names = slots.map(|slot| slot.key).collect();
        query(records.get("r"), &RecordQuery::Get(names)).to_string()
    }

    #[test]
    fn each_operation_returns_its_result_and_its_changes() {
        use RecordCommand::{Clear, Delete, Insert};

        let set = |name, value| RecordCommand::Set(field(name, value));
        let update_if = |new: &[(&str, &str)], expected: &[(&str, &str)]| RecordCommand::UpdateIf {
            fields: fields(new),
            expected: fields(expected),
        };
        let delete = |field| Delete { field: bytes(field) };
        // Command, answer, changes, and contents afterwards, with the latest write last.
        #[rustfmt::skip]
        let script = [
            (delete("age"), "false", "", "{}"),
            (set("age", "0"), "{}", r#"insert "age" = "0""#, r#"{"age" = "0"}"#),
            (set("age", "0"), r#"{"age" = "0"}"#, r#"update "age" = "0", was "0""#, r#"{"age" = "0"}"#),
            (Insert(fields(&[("age", "1"), ("name", "")])), r#"{"age" = "0"}"#, r#"insert "name" = """#, r#"{"age" = "0", "name" = ""}"#),
            (update_if(&[("age", "2")], &[("age", "1")]), "false", "", r#"{"age" = "0", "name" = ""}"#),
            (update_if(&[("age", "2")], &[("age", "0")]), "true", r#"update "age" = "2", was "0""#, r#"{"name" = "", "age" = "2"}"#),
            (update_if(&[("age", "3"), ("name", "a")], &[("age", "2"), ("name", "b")]), "false", "", r#"{"name" = "", "age" = "2"}"#),
            (update_if(&[("age", "3"), ("town", "a")], &[("age", "2"), ("name", "")]), "true", r#"update "age" = "3", was "2"; insert "town" = "a""#, r#"{"name" = "", "age" = "3", "town" = "a"}"#),
            (update_if(&[("age", "4")], &[("none", "")]), "false", "", r#"{"name" = "", "age" = "3", "town" = "a"}"#),
            (update_if(&[], &[]), "true", "", r#"{"name" = "", "age" = "3", "town" = "a"}"#),
            (delete("name"), "true", r#"remove "name", was """#, r#"{"age" = "3", "town" = "a"}"#),
            (Clear, "2", "clear", "{}"),
            (Clear, "0", "", "{}"),
            (Insert(vec![].into()), "{}", "", "{}"),
        ];
        let mut records = Collections::new(0);
        for (index, (command, answer, changes, contents)) in (1..).zip(script) {
            let shown = alloc::format!("{index}: {command:?}");
            let (was_answered, was_changed) = run(&mut records, index, command);
            assert_eq!((&*was_answered, &*was_changed), (answer, changes), "{shown}");
            assert_eq!(content(&records), contents, "{shown}");
        }
    }
}
