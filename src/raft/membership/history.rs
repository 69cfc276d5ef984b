//! The configurations in the snapshot and the log, the latest of which is in force.
//!
//! Raft §6: a server uses the latest configuration in its log, whether or not it is committed. The
//! earlier ones are kept back to the snapshot, so a truncation only has to remove the later ones.

use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::log::Entry;
use crate::types::{Configuration, Index, Peer};

/// The configuration in force, and those before it.
#[derive(Debug)]
pub(crate) struct ConfigurationHistory {
    me: Peer,
    /// The configurations with the indexes of their entries, ascending. Never empty: the first is
    /// that of the snapshot, or an empty one if there is no snapshot.
    history: Vec<(Index, Arc<Configuration>)>,
    /// The peers in the configuration in force, except this node.
    others: Vec<Peer>,
    /// Whether the configuration in force is joint, or has learners that wait for promotion.
    is_changing: bool,
}

impl ConfigurationHistory {
    pub(crate) fn new(me: Peer) -> Self {
        let history = Vec::from([(Index::ZERO, Arc::default())]);
        Self { me, history, others: Vec::new(), is_changing: false }
    }

    /// Returns the configuration in force.
    pub(crate) fn configuration(&self) -> &Arc<Configuration> {
        &self.latest().1
    }

    /// Returns the index of the configuration in force.
    pub(crate) fn index(&self) -> Index {
        self.latest().0
    }

    /// Returns the members except this node, learners included, in order of their ids.
    pub(crate) fn others(&self) -> &[Peer] {
        &self.others
    }

    /// Whether another change follows the configuration in force.
    pub(crate) fn is_changing(&self) -> bool {
        self.is_changing
    }

    /// Returns the last configuration up to `index`, and its own index. `index` must not be before
    /// the snapshot.
    #[inline]
    pub(crate) fn at(&self, index: Index) -> (Index, &Arc<Configuration>) {
        if let Some((at, latest)) = self.history.last().filter(|(at, _)| *at <= index) {
            return (*at, latest);
        }
        let count = self.history.partition_point(|(at, _)| *at <= index);
        let (at, configuration) = &self.history[count.saturating_sub(1)];
        (*at, configuration)
    }

    /// Returns all configurations that may be the committed one: the last up to the commit index,
    /// and those after it.
    pub(crate) fn possible(&self, commit: Index) -> impl Iterator<Item = &Configuration> {
        let count = self.history.partition_point(|(at, _)| *at <= commit);
        self.history[count.saturating_sub(1)..].iter().map(|(_, configuration)| &**configuration)
    }

    /// Returns the index of the last configuration that admitted this node, after `from` and up to
    /// `to`.
    ///
    /// A configuration admits a node if the node is a member that is to stay, and was none in the
    /// configuration before.
    pub(super) fn admitted_at(&self, from: Index, to: Index) -> Option<Index> {
        let position = |index| self.history.partition_point(|(at, _)| *at <= index);
        let range = position(from).saturating_sub(1)..position(to);
        let admits = |pair: &&[(Index, Arc<Configuration>)]| {
            let [(_, before), (_, after)] = pair else { return false };
            !before.remains_member(self.me) && after.remains_member(self.me)
        };
        self.history[range].windows(2).rev().find(admits).map(|pair| pair[1].0)
    }

    /// Whether this node was a member in an earlier configuration, and is not in the last one up to
    /// `commit`.
    pub(super) fn was_removed(&self, commit: Index) -> bool {
        let count = self.history.partition_point(|(at, _)| *at <= commit);
        let contains_me = |(_, it): &(Index, Arc<Configuration>)| it.contains(self.me);
        let committed = self.history[..count].split_last();
        committed
            .is_some_and(|(last, earlier)| earlier.iter().any(contains_me) && !contains_me(last))
    }

    /// Returns the index of the last configuration in which this node votes.
    pub(super) fn last_with_vote(&self) -> Option<Index> {
        let (index, _) = self.history.iter().rfind(|(_, it)| it.is_voter(self.me))?;
        Some(*index)
    }

    /// Whether all configurations from `index` on are known, and contain this node.
    pub(super) fn contains_me_since(&self, index: Index) -> bool {
        self.at(index).0 <= index && self.possible(index).all(|it| it.contains(self.me))
    }

    pub(crate) fn ever_contained_me(&self) -> bool {
        self.history.iter().any(|(_, configuration)| configuration.contains(self.me))
    }

    /// Adds the configurations among appended entries, and returns whether there were any.
    #[inline]
    pub(crate) fn on_append<'a>(&mut self, entries: impl IntoIterator<Item = &'a Entry>) -> bool {
        let appended = entries.into_iter().filter_map(|entry| {
            let configuration = entry.configuration()?;
            Some((entry.id.index, Arc::new(configuration.clone())))
        });
        let before = self.history.len();
        self.history.extend(appended);
        let changed = self.history.len() > before;
        if changed {
            self.on_changed();
        }
        changed
    }

    /// Removes the configurations after `kept`, and returns whether there were any.
    pub(crate) fn on_truncate(&mut self, kept: Index) -> bool {
        let count = self.history.partition_point(|(at, _)| *at <= kept).max(1);
        let changed = count < self.history.len();
        if changed {
            self.history.truncate(count);
            self.on_changed();
        }
        changed
    }

    /// Removes the configurations before the one that a snapshot up to `index` contains.
    pub(crate) fn on_compact(&mut self, index: Index) {
        let count = self.history.partition_point(|(at, _)| *at <= index);
        self.history.drain(..count.saturating_sub(1));
    }

    /// Replaces the whole history by the configuration of a snapshot.
    pub(crate) fn reset(&mut self, index: Index, configuration: Configuration) {
        self.history = Vec::from([(index, Arc::new(configuration))]);
        self.on_changed();
    }

    fn latest(&self) -> &(Index, Arc<Configuration>) {
        self.history.last().expect("the history is never empty")
    }

    fn on_changed(&mut self) {
        let me = self.me;
        let latest = Arc::clone(&self.latest().1);
        self.others = latest.peers().filter(|&peer| peer != me).collect();
        self.is_changing = latest.is_joint() || latest.has_pending_promotion();
    }
}

#[cfg(test)]
mod tests {
    use alloc::boxed::Box;

    use super::*;
    use crate::log::Payload;
    use crate::types::{EntryId, Incarnation, NodeId, Term};

    fn peer(id: u64) -> Peer {
        Peer { id: NodeId::new(id), incarnation: Incarnation::new(id) }
    }

    fn entry(index: u64, voters: u64) -> Entry {
        let configuration = Configuration::from_voters((1..=voters).map(peer));
        Entry {
            id: EntryId::new(Index::new(index), Term::new(1)),
            payload: Payload::Members(Box::new(configuration)),
        }
    }

    fn voters(membership: &ConfigurationHistory) -> usize {
        membership.configuration().voters().count()
    }

    #[test]
    fn a_truncation_restores_the_earlier_configuration() {
        let mut membership = ConfigurationHistory::new(peer(1));
        assert!(membership.on_append(&[entry(3, 1), entry(5, 2), entry(9, 3)]));
        assert_eq!((voters(&membership), membership.index()), (3, Index::new(9)));
        assert_eq!(membership.at(Index::new(8)).0, Index::new(5));
        assert!(!membership.on_truncate(Index::new(9)));
        assert!(membership.on_truncate(Index::new(4)), "removes two");
        assert_eq!((voters(&membership), membership.index()), (1, Index::new(3)));
        assert!(membership.on_truncate(Index::ZERO));
        assert!(membership.configuration().is_empty());
        assert_eq!(membership.others().len(), 0);
    }

    #[test]
    fn a_compaction_keeps_the_configuration_at_its_index() {
        let mut membership = ConfigurationHistory::new(peer(1));
        membership.on_append(&[entry(3, 1), entry(5, 2), entry(9, 3)]);
        membership.on_compact(Index::new(6));
        assert_eq!(membership.at(Index::new(6)).0, Index::new(5));
        assert_eq!(membership.at(Index::new(2)).0, Index::new(5), "the oldest one left");
        membership.on_truncate(Index::new(6));
        assert_eq!((voters(&membership), membership.index()), (2, Index::new(5)));
        assert_eq!(membership.others(), [peer(2)]);
    }
}
