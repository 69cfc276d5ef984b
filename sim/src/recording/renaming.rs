//! Puts [short names](ShortNames) into a recording.

use super::names::ShortNames;
use super::place::Place;
use super::rows::{Line, Note, Recording};
use super::topic::Topic;

impl Recording {
    /// Uses short names everywhere. The first row of each node states its id.
    pub(crate) fn rename(&mut self, names: ShortNames) {
        let mut unexplained = names.nodes.clone();
        for row in &mut self.rows {
            for line in &mut row.lines {
                if let Line::Note(note) = line {
                    note.text = names.apply(&note.text);
                }
            }
            if let Some(state) = &mut row.state {
                for value in &mut state.values {
                    *value = names.apply(value);
                }
            }
            if let Place::Node(id) = row.place
                && let Some(short) = unexplained.remove(&id)
            {
                let note = Note::new(Topic::Notices, format!("{short} stands for {id}"));
                row.lines.insert(0, Line::Note(note));
            }
            row.place = names.place(row.place);
        }

        for message in &mut self.messages {
            message.from = names.place(message.from);
            message.to = names.place(message.to);
            message.text = names.apply(&message.text);
        }
        for period in &mut self.periods {
            period.place = names.place(period.place);
        }
        self.names = names;
    }
}
