//! All collections at one log entry.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use super::contents::Contents;
use crate::config::{Bootstrap, Config};
use crate::log::{
    ChunkSum, HardState, Record, RestoreError, Snapshot, SnapshotHead, Stored, frame,
};
use crate::replica::{
    Applied, ReplicatedState, SKIPPED_ENTRIES, SavedState, SnapshotError, StateMachine,
};
use crate::types::{Configuration, EntryId, GroupId, GroupVersion, Index, Peer};

/// All collections at one log entry. Returned by [`Node::image`](crate::Node::image).
///
/// It shares the memory of its node, as a [`NodeView`](crate::views::NodeView) does.
#[derive(Clone, Debug)]
pub struct Image {
    group: GroupId,
    peer: Peer,
    /// [`NEVER_STARTS`], or 0 for the first node of a new group.
    life: u32,
    last: EntryId,
    configuration: Configuration,
    state: SavedState,
}

/// Why stored data yields no [`Image`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ImageError {
    /// The data is empty or inconsistent.
    Stored(RestoreError),
    /// The snapshot does not describe a valid state.
    InvalidSnapshot,
    /// The group uses a later version than this library supports.
    Unsupported(GroupVersion),
    /// A collection that is to be left out does not exist.
    NoCollection {
        /// The position of its name in the list.
        position: usize,
    },
}

impl Image {
    /// Applies all stored entries, even those that may not be committed.
    ///
    /// # Errors
    /// See [`ImageError`].
    pub fn of_stored(stored: Stored) -> Result<Self, ImageError> {
        Ok(replay(stored)?.0)
    }

    /// Applies all stored entries, and makes the result the data of a new group with one member.
    /// `group` and the incarnation of `first` must be new random numbers.
    ///
    /// - Sessions, subscriptions, locks, leases and owned entries end. The transactions that are scheduled
    ///   for the end of a process or a lease are executed. One tick passes.
    /// - Claimed jobs return to their queues, and their attempts do not count.
    /// - The queued operations of remote maps are dropped. The new group must
    ///   [adopt](crate::RemoteMap::adopt) each map.
    /// - The log continues 10¹² entries later, and so do the ids of new jobs. So the jobs, sessions, leases,
    ///   claims and requests that the former group has created after this data match nothing in the new one.
    ///   Two new groups from data of the same group use the same ids.
    ///
    /// # Errors
    /// See [`ImageError`].
    pub fn for_new_group(stored: Stored, group: GroupId, first: Peer) -> Result<Self, ImageError> {
        Self::for_new_group_without(stored, group, first, &[])
    }

    /// Like [`for_new_group`](Self::for_new_group), but leaves out the collections with these names.
    ///
    /// # Errors
    /// Also [`ImageError::NoCollection`] if one of them does not exist.
    pub fn for_new_group_without(
        stored: Stored,
        group: GroupId,
        first: Peer,
        names: &[&str],
    ) -> Result<Self, ImageError> {
        let (last, mut state) = replay(stored).map(|(image, it)| (image.last, it.into_state()))?;
        if let Some(position) = names.iter().position(|name| state.collection(name).is_none()) {
            return Err(ImageError::NoCollection { position });
        }
        let index = Index::try_from(last.index.get() + SKIPPED_ENTRIES)
            .map_err(|_| ImageError::InvalidSnapshot)?;
        state.skip_entries(index);
        let index = state.end_all_owners(index, names);
        state.set_members(index, state.members().with_voters([first]));
        Ok(Self { life: 0, ..Self::new(group, first, EntryId::new(index, last.term), &state) })
    }

    pub(crate) fn new(group: GroupId, peer: Peer, last: EntryId, state: &ReplicatedState) -> Self {
        let configuration = (**state.members()).clone();
        Self { group, peer, life: NEVER_STARTS, last, configuration, state: state.save() }
    }

    /// Returns the last entry that is applied.
    #[must_use]
    pub fn last(&self) -> EntryId {
        self.last
    }

    /// Iterates over the collections, sorted by name.
    pub fn collections(&self) -> impl Iterator<Item = Contents<'_>> {
        let (all, time) = (self.state.directory.after(None), self.state.time);
        all.map(move |(name, collection)| Contents { name: name.as_str(), collection, time })
    }

    /// Encodes the image as the file of a node, in small buffers. Reads all data once before it returns.
    ///
    /// [`Node::restore`](crate::Node::restore) only accepts the file of an image
    /// [for a new group](Self::for_new_group). Any other would be a second copy of a member.
    pub fn frames(&self) -> impl Iterator<Item = Vec<u8>> {
        let mut sum = ChunkSum::default();
        self.state.chunks().for_each(|chunk| sum.add(&chunk));
        let Self { group, peer, life, last, .. } = *self;
        let head =
            SnapshotHead::new(last, group, self.configuration.clone(), sum, self.state.digest);
        let hard = HardState { group: Some(group), life, term: last.term, ..HardState::default() };
        [Record::Identity(peer), Record::HardState(hard.into()), Record::Snapshot(Box::new(head))]
            .into_iter()
            .chain(self.state.chunks().map(Record::SnapshotChunk))
            .map(|record| frame(&record, Vec::new()))
    }
}

fn replay(stored: Stored) -> Result<(Image, StateMachine), ImageError> {
    stored.validate().map_err(ImageError::Stored)?;
    let last = stored.last();
    let owner = stored.peer().zip(stored.group()).filter(|_| last != EntryId::ZERO);
    let (peer, group) = owner.ok_or(ImageError::Stored(RestoreError::Empty))?;
    let mut config = Config::latest(peer.id, peer.incarnation, Bootstrap::Found);
    config.schema_version = u32::MAX;
    // The clients that have chosen the keys do not know this number, so they cannot make hashes collide.
    config.seed = peer.incarnation.get();
    (config.max_log_bytes, config.max_log_entries) = (u64::MAX, u64::MAX);
    let mut machine = StateMachine::new(&config);
    if let Some(snapshot) = stored.snapshot {
        machine.begin_loading(snapshot);
        let mut budget = u64::MAX;
        match machine.load(&mut budget) {
            Some(Ok(_)) => {}
            Some(Err(SnapshotError::Unsupported(it))) => return Err(ImageError::Unsupported(it)),
            Some(Err(SnapshotError::Damaged)) | None => return Err(ImageError::InvalidSnapshot),
        }
    }
    let mut applied = Applied::default();
    for entry in stored.entries {
        machine.apply(&entry, &mut applied).map_err(ImageError::Unsupported)?;
        machine.free_discarded();
    }
    Ok((Image::new(group, peer, last, machine.state()), machine))
}

/// Replaces the log of a [recovered](crate::Node::recover) group by a snapshot at a much later index. So
/// the group repeats no id that the former one has used after this log.
pub(crate) fn continue_later(mut stored: Stored) -> Stored {
    // A node that cannot apply its log reports that when it starts.
    let Ok((image, machine)) = replay(stored.clone()) else { return stored };
    let (group, configuration) = (image.group, image.configuration.clone());
    drop(image);
    let Some(taken) = machine.into_later_snapshot() else { return stored };
    let head = SnapshotHead::new(taken.last, group, configuration, taken.sum, taken.digest);
    stored.snapshot = Some(Arc::new(Snapshot { head, chunks: taken.chunks }));
    stored.entries.clear();
    stored
}

impl fmt::Display for ImageError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stored(error) => error.fmt(f),
            Self::InvalidSnapshot => f.write_str("the snapshot does not describe a valid state"),
            Self::NoCollection { .. } => f.write_str("a collection to leave out does not exist"),
            Self::Unsupported(version) => write!(f, "{version} is not supported; upgrade hamok"),
        }
    }
}

impl core::error::Error for ImageError {}

/// A life that has no successor.
const NEVER_STARTS: u32 = u32::MAX;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Cluster;
    use crate::log::Payload;
    use crate::types::Versions;

    #[test]
    fn a_log_that_begins_with_an_unknown_format_version_is_unsupported() {
        let mut stored = Cluster::new(1).unwrap().node(1).stored();
        stored.entries.truncate(1);
        let Payload::Founding(founding) = &mut stored.entries[0].payload else { unreachable!() };
        let versions = Versions { format: 181, schema: 0 };
        founding.configuration = founding.configuration.clone().with_versions(versions);

        let unsupported = ImageError::Unsupported(GroupVersion::Format(181));
        assert_eq!(Image::of_stored(stored).err(), Some(unsupported));
    }

    #[test]
    fn a_snapshot_whose_state_has_another_digest_is_invalid() {
        let cluster = Cluster::new(1).unwrap();
        let mut image = Image::of_stored(cluster.node(1).stored()).unwrap();
        let error = |image: &Image| {
            let file: Vec<u8> = image.frames().flatten().collect();
            Image::of_stored(Stored::decode(&file).expect("its checksums are valid")).err()
        };
        assert_eq!(error(&image), None);
        image.state.digest ^= 1;
        assert_eq!(error(&image), Some(ImageError::InvalidSnapshot));
    }
}
