//! Adds rows to a finished recording, and removes rows from it.

use std::mem::take;

use hamok::internal::SortedMap;

use super::rows::{Recording, Row};
use super::topic::Topic;
use crate::setup::SimTime;

impl Recording {
    /// Inserts rows by their time. Each gets the step of the row before it.
    pub(crate) fn merge(&mut self, added: Vec<Row>) {
        let mut added = added.into_iter().peekable();
        let mut positions = Vec::new();
        for (number, row) in take(&mut self.rows).into_iter().enumerate() {
            let is_violation = self.violation == Some(number);
            while let Some(next) =
                added.next_if(|next| is_violation || next.moment.at < row.moment.at)
            {
                self.append(next);
            }
            positions.push(Some(self.rows.len()));
            self.rows.push(row);
        }

        for row in added {
            self.append(row);
        }
        self.renumber(&positions);
    }

    /// Returns a copy that has all rows of the application, of faults and of new roles, but only a window of the
    /// others. That begins shortly before the summary of the story.
    pub(crate) fn thinned(&self, window: usize) -> Self {
        let first = self.rows.iter().position(|row| row.has(Topic::Story)).unwrap_or(0);
        let start = first.saturating_sub(window / 10).min(self.rows.len().saturating_sub(window));

        let mut thinned = self.clone();
        let mut roles = SortedMap::new();
        let mut states = SortedMap::new();
        let mut positions = Vec::new();
        for (number, mut row) in take(&mut thinned.rows).into_iter().enumerate() {
            let mut is_kept = (start..start + window).contains(&number)
                || [Topic::Story, Topic::Application, Topic::Faults, Topic::Violation]
                    .into_iter()
                    .any(|topic| row.has(topic));
            if let Some(state) = row.state.take() {
                let role = &state.values[0];
                is_kept |= roles.insert(row.place, role.clone()).as_ref() != Some(role);
                states.insert(row.place, state);
            }

            if is_kept {
                // The states that the omitted rows have reached.
                row.state = states.remove(&row.place);
                for (place, state) in take(&mut states) {
                    thinned.rows.push(Row {
                        moment: row.moment,
                        place,
                        lines: Vec::new(),
                        state: Some(state),
                    });
                }
                thinned.rows.push(row);
            }
            positions.push(is_kept.then(|| thinned.rows.len() - 1));
        }
        thinned.renumber(&positions);
        thinned
    }

    fn append(&mut self, mut row: Row) {
        row.moment.step = self.rows.last().map_or(0, |last| last.moment.step);
        self.rows.push(row);
    }

    /// Updates all references to rows. `positions` has the new position of each former row.
    fn renumber(&mut self, positions: &[Option<usize>]) {
        for message in &mut self.messages {
            if message.received.is_some_and(|row| positions[row].is_none()) {
                // It must not count as lost.
                message.arrives = Some(SimTime::from_micros(u64::MAX));
            }
            message.sent = message.sent.and_then(|row| positions[row]);
            message.received = message.received.and_then(|row| positions[row]);
        }

        let kept = |row: usize| positions[row].expect("the rows of faults and violations are kept");
        for period in &mut self.periods {
            period.begins = kept(period.begins);
            period.ends = period.ends.map(kept);
        }
        self.violation = self.violation.map(kept);
    }
}
