//! The state with which a trail becomes lines.

use std::time::Duration;

use hamok::codecs::Shape;
use hamok::internal::SortedMap;
use hamok::internal::describe::{Catalog, Description, Key};
use hamok::operating::Index;
use hamok_app::internal::observation::Activity;

use super::commits::{Commit, Commits};
use super::line::{Kind, Line};
use super::trail::{Stamp, Trail};
use crate::recording::TimedEdit;

pub(super) struct Narrator<'a> {
    pub(super) trail: &'a Trail,
    pub(super) catalog: Catalog,
    pub(super) effects: SortedMap<Index, Effect<'a>>,
    /// The last shape that each collection has stored.
    pub(super) shapes: SortedMap<&'a str, &'a Shape>,
    pub(super) lines: Vec<Line>,
    pub(super) edits: Vec<TimedEdit>,
}

/// A commit as text.
pub(super) struct Effect<'a> {
    pub(super) commit: &'a Commit,
    /// The call in its log entry.
    pub(super) call: Option<Description>,
    pub(super) changes: Vec<Description>,
    /// Whether the line of a call shows it.
    pub(super) has_caller: bool,
}

impl<'a> Narrator<'a> {
    pub(super) fn new(trail: &'a Trail, commits: &'a Commits) -> Self {
        let mut narrator = Self {
            trail,
            catalog: Catalog::default(),
            effects: SortedMap::new(),
            shapes: SortedMap::new(),
            lines: Vec::new(),
            edits: Vec::new(),
        };

        // Some calls lack the types of their collection, which a later call may have.
        for act in trail.acts.values() {
            if let Activity::Call(call) | Activity::Lock(_, call) = &act.activity {
                narrator.catalog.add_call(call);
            }
        }
        for commit in &commits.0 {
            narrator.add_effect(commit);
        }
        narrator
    }

    pub(super) fn add(
        &mut self,
        kind: Kind,
        stamp: Stamp,
        text: String,
        keys: &[Key],
    ) -> &mut Line {
        let actor = stamp.task.map(|task| self.trail.tasks[task.0].actor.clone());
        self.lines.push(Line { keys: keys.to_vec(), ..Line::new(kind, stamp, actor, text) });
        self.lines.last_mut().expect("it was just added")
    }

    pub(super) fn add_edits(&mut self, at: Duration, description: &Description) {
        for edit in &description.edits {
            let collection = description.keys[0].collection.clone();
            self.edits.push(TimedEdit { at, collection, edit: edit.clone() });
        }
    }

    fn add_effect(&mut self, commit: &'a Commit) {
        let mut changes = Vec::new();
        for change in &commit.changes {
            if let Some(shape) = self.catalog.add_change(change) {
                self.shapes.insert(change.collection(), shape);
            }
            let description = self.catalog.change(change);
            self.add_edits(commit.at, &description);
            changes.push(description);
        }

        let call = commit.entry.as_ref().and_then(|entry| self.catalog.entry(entry));
        self.effects.insert(commit.index, Effect { commit, call, changes, has_caller: false });
    }
}
