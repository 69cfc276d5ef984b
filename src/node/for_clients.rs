//! The methods of a node for its history and its gateway, and how a client gets views of its data.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::history::History;
use super::serving::Serving;
use super::source::{Captured, Followed, Source};
use super::{Node, NodeView};
use crate::collections::Collection;
use crate::collections::update::line::Standing;
use crate::collections::update::{Queue, State, Subject};
use crate::commands::{Change, KeySpan};
use crate::delivery::unwrapped;
use crate::interface::{Emission, Status};
use crate::tables::Directory;
use crate::types::{Index, Ticks};

/// # Keep the latest changes
impl Node {
    /// Keeps the latest changes in up to `bytes` of memory, for [`changes_after`](Node::changes_after) and for
    /// [clients](crate::manual::clients) that reconnect.
    ///
    /// The history is not stored. After a start or a loaded snapshot, it begins at the snapshot.
    pub fn keep_history(&mut self, bytes: u64) {
        self.history_mut().limit = bytes;
    }

    /// Passes changes only to the history, and so to clients. Only for `hamok-server`.
    #[doc(hidden)]
    pub fn omit_change_events(&mut self) {
        self.engine().emits_changes = false;
    }

    /// Leaves a long run of committed entries to the next `Tick(Ticks::ZERO)`. The disk and the followers then get
    /// their work first, and do it while this node applies. Only for `hamok-server`.
    #[doc(hidden)]
    pub fn send_before_applying(&mut self) {
        self.engine().sends_first = true;
    }

    /// Returns the changes of a collection after a log index, up to the last applied entry. O(n) for *n*
    /// changes of all collections since then.
    ///
    /// Returns `None` if the [history](Node::keep_history) does not reach back that far, or if a change
    /// was [unreported](crate::events::Event::Unreported). A [view](Node::view) has no history.
    pub fn changes_after(&self, collection: &str, index: Index) -> Option<Vec<Change>> {
        let Source::Engine(engine) = &self.0 else {
            return (index >= self.status().applied).then(Vec::new);
        };
        if index >= engine.machine.applied() {
            return Some(Vec::new());
        }
        let history = engine.history.as_ref()?;

        let mut changes = Vec::new();
        for item in history.after(index)?.filter(|item| item.name.as_str() == collection) {
            if item.replaces_contents() {
                return None;
            }
            changes.extend(history.change(item));
        }
        Some(changes)
    }

    pub(crate) fn history_mut(&mut self) -> &mut History {
        let engine = self.engine();
        let complete_after = engine.machine.applied();
        engine.history.get_or_insert_with(|| Box::new(History::new(complete_after)))
    }

    /// Returns whether local reads of this collection or prefix work. That is always true on a member. A
    /// [client](crate::manual::clients#following) must [follow](Collection::follow) it.
    pub fn follows(&self, collection: &impl Collection) -> bool {
        self.0.visible(collection.name()).covers(&collection.followed_keys())
    }

    /// Like [`follows`](Node::follows), for any keys. Only for `hamok-app`.
    #[doc(hidden)]
    pub fn follows_keys(&self, collection: &str, keys: &KeySpan) -> bool {
        self.0.visible(collection).covers_span(keys)
    }

    /// Returns the state from which an update can begin on a member. Only for `hamok-app`.
    #[doc(hidden)]
    #[must_use]
    pub fn state_to_update(&self, subject: &Subject) -> State {
        subject.find(self.0.directory().get(subject.name()))
    }

    /// Returns whether the local copy of a queue has any place. Only for `hamok-app`.
    #[doc(hidden)]
    #[must_use]
    pub fn sees_places(&self, queue: &Queue) -> bool {
        Queue::has_places(self.0.directory().get(queue.name()))
    }

    /// Returns where the place with this key is in the local copy of a queue. Only for `hamok-app`.
    #[doc(hidden)]
    #[must_use]
    pub fn standing(&self, queue: &Queue, key: &[u8]) -> Standing {
        Queue::standing(self.0.directory().get(queue.name()), key)
    }

    pub(crate) fn serving(&mut self) -> Serving<'_> {
        self.history_mut();
        let engine = &*self.engine();
        let (raft, history) = (&engine.raft, engine.history.as_ref().expect("it was just created"));
        let (state, applied) = (engine.machine.state(), engine.machine.applied());
        Serving {
            state,
            history,
            applied,
            group: raft.group(),
            me: raft.identity().peer,
            leader: raft.leader(),
            pending: &engine.pending,
        }
    }

    pub(crate) fn is_stalled_by_disk(&mut self) -> bool {
        self.engine().raft.is_stalled_by_disk()
    }

    /// Returns the events that have arrived since the last call, whether or not the program has subscribed.
    pub(crate) fn take_emissions(&mut self) -> impl Iterator<Item = Emission> {
        self.engine().pending.for_clients.drain(..).filter_map(unwrapped)
    }

    pub(crate) fn reserve_for_clients(&mut self, requests: u64, bytes: u64) {
        self.engine().pending.reserve_for_clients(requests, bytes);
    }
}

impl NodeView {
    pub(crate) fn of_client(
        data: (Directory, Arc<Followed>),
        status: Status,
        uptime: Ticks,
        locks_confirmed_for: Ticks,
    ) -> Self {
        Self::new(Captured::of_client(data, status, uptime, locks_confirmed_for))
    }
}
