//! The state of a running node, for a backup.

use super::Node;
use super::source::Source;
use crate::backup::Image;
use crate::types::EntryId;

impl Node {
    /// Returns all collections at the last applied entry, for a [backup](crate::backup). O(1).
    ///
    /// Returns `None` if the node has applied nothing, and for a [view](Node::view).
    #[must_use]
    pub fn image(&self) -> Option<Image> {
        let Source::Engine(engine) = &self.0 else { return None };
        let (raft, last) = (&engine.raft, engine.machine.last_applied());
        let group = raft.group().filter(|_| last != EntryId::ZERO)?;
        Some(Image::new(group, raft.identity().peer, last, engine.machine.state()))
    }
}
