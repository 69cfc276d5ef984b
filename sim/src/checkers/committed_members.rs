//! The committed configurations.

use hamok::embedding::Peer;
use hamok::operating::{Configuration, Index, MemberRole};

use crate::observation::{Cluster, Step};

#[derive(Debug, Default)]
pub(crate) struct CommittedMembers {
    committed: Index,
    all: Vec<(Index, Configuration)>,
}

impl CommittedMembers {
    pub(super) fn update(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) {
        while self.committed < step.after.committed {
            self.committed = self.committed.next();
            let logs = [&cluster.node(step.node).issued].into_iter().chain(step.replaced);
            let entry = logs.filter_map(|log| log.entry(self.committed)).next();
            let configuration = entry.and_then(hamok::internal::Entry::configuration);
            self.all.extend(configuration.map(|it| (self.committed, it.clone())));
        }
    }

    /// Returns the configuration at an index, if the index is committed.
    pub(super) fn at(&self, index: Index) -> Option<&Configuration> {
        let found = self.all.iter().rfind(|(at, _)| *at <= index && index <= self.committed);
        found.map(|(_, configuration)| configuration)
    }

    /// Returns the index of the last committed configuration.
    pub(super) fn last_index(&self) -> Index {
        self.all.last().map_or(Index::ZERO, |(at, _)| *at)
    }

    /// Returns the committed configurations whose entries are at `index` or later.
    pub(super) fn since(&self, index: Index) -> impl Iterator<Item = &Configuration> {
        self.all.iter().filter(move |(at, _)| *at >= index).map(|(_, configuration)| configuration)
    }

    /// Returns the last role that an incarnation has had.
    pub(super) fn last_role(&self, peer: Peer) -> Option<MemberRole> {
        self.all.iter().rev().find_map(|(_, it)| it.member(peer)).map(|member| member.role)
    }
}
