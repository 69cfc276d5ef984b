//! A run as text.

use std::fmt;

use hamok::internal::SortedMap;

use super::causes::Causes;
use crate::recording::{FIELDS, Line, Place, Recording, Summary};

/// Writes all events. Each begins with its moment and its place, and its parts follow, indented. A `*`
/// marks what leads to the violation.
pub(super) fn write(
    f: &mut fmt::Formatter<'_>,
    recording: &Recording,
    causes: Option<&Causes>,
) -> fmt::Result {
    let mark = |is_cause| if is_cause { '*' } else { ' ' };
    let mut states: SortedMap<Place, &Summary> = SortedMap::new();
    for (number, row) in recording.rows.iter().enumerate() {
        let row_mark = mark(causes.is_some_and(|causes| causes.rows[number]));
        writeln!(f, "{row_mark} {} {}", row.moment, row.place)?;
        for line in &row.lines {
            let (number, arrow) = match line {
                Line::Sends(number) => (*number, '→'),
                Line::Receives(number) => (*number, '←'),
                Line::Note(note) => {
                    let mark = mark(causes.is_some_and(|causes| causes.has_note(number, note)));
                    writeln!(f, "{mark}     {}", note.text)?;
                    continue;
                }
            };
            let message = &recording.messages[number];
            let mark = mark(causes.is_some_and(|causes| causes.messages[number]));
            let other = if arrow == '→' { message.to } else { message.from };
            let lost = if arrow == '→' && recording.is_lost(message) { " (lost)" } else { "" };
            writeln!(f, "{mark}     {arrow} {other} {}{lost}", message.text)?;
        }
        if let Some(state) = &row.state {
            let changes = changes(states.insert(row.place, state), state);
            writeln!(f, "{row_mark}     [{}]", changes.join("; "))?;
        }
    }
    Ok(())
}

/// Returns the values that have changed.
fn changes(before: Option<&Summary>, after: &Summary) -> Vec<String> {
    let values = FIELDS.into_iter().zip(&after.values).enumerate();
    let changed = values.filter(|(position, (_, value))| {
        before.map_or("", |before| &before.values[*position]) != **value
    });
    let text = |(_, (field, value)): (usize, (&str, &String))| match value.as_str() {
        "" => format!("{field}: none"),
        value => format!("{field}: {value}"),
    };
    changed.map(text).collect()
}
