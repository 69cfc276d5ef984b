//! Starting a node: as a new incarnation, or restored from its disk.

use alloc::sync::Arc;

use super::policy::Policy;
use super::state::{Core, Raft, Role};
use crate::config::{Bootstrap, Config};
use crate::log::{AutomaticReturn, HardState, Log, Stored};
use crate::raft::membership::discovery::Discovery;
use crate::types::Peer;
use crate::wire::JoinRole;

impl Raft {
    /// Starts a new incarnation, with an empty log.
    pub(crate) fn new(config: Config, policy: &'static dyn Policy) -> Self {
        let peer = Peer { id: config.id, incarnation: config.incarnation };
        let hard = HardState { life: 1, ..HardState::default() };
        let mut raft = Self::with_state(config, policy, peer, hard, Log::default());
        raft.core.outbox.save_image();
        raft.core.begin_bootstrap();
        raft
    }

    /// Starts the next life of a stored incarnation.
    pub(crate) fn restore(
        config: Config,
        policy: &'static dyn Policy,
        peer: Peer,
        life: u32,
        stored: Stored,
    ) -> Self {
        let hard = HardState { life, ..stored.hard };
        let log = Log::new(stored.start(), stored.entries);
        let mut raft = Self::with_state(config, policy, peer, hard, log);
        if let Some(snapshot) = stored.snapshot {
            let head = &snapshot.head;
            raft.core.commit_index = head.last.index;
            raft.core.configurations.reset(head.configuration_index, head.configuration.clone());
            raft.core.snapshots.installed = Some(Arc::clone(&snapshot));
            raft.core.snapshots.latest = Some(snapshot);
        }
        raft.core.configurations.on_append(raft.core.log.after(raft.core.log.start().index));
        raft.core.outbox.save_hard_state();
        if stored.needs_image {
            raft.core.outbox.save_image();
        } else if life.is_multiple_of(STARTS_PER_IMAGE) {
            raft.core.outbox.save_snapshot();
        }
        if raft
            .core
            .configurations
            .possible(raft.core.commit_index)
            .all(|possible| possible.remains_member(peer))
        {
            raft.core.record_admission(raft.core.configurations.at(raft.core.commit_index).0);
        }
        raft.core.record_admission_of_voter();
        if raft.core.hard.removed.is_none() {
            raft.core.resume_membership();
        } else if raft.core.hard.automatic_return == AutomaticReturn::Active {
            raft.core.return_to_group();
        }
        raft
    }

    /// Sends the first messages of this life, or of a new group: the write that kept the node
    /// silent is durable.
    pub(super) fn start_communicating(&mut self) {
        self.role = Role::Follower(self.core.new_follower(None));
        self.continue_discovery();
        // No other node can lead a group with one voter, and no other node leads a new group.
        if self.core.may_campaign()
            && (self.core.is_only_voter() || self.core.log.last().index.get() == 1)
        {
            self.become_pre_candidate();
        } else {
            self.core.greet_members();
        }
    }
}

impl Core {
    /// After a restart, joins again if the membership may have been lost, or announces new
    /// metadata.
    fn resume_membership(&mut self) {
        let me = self.me.peer;
        let latest = self.configurations.configuration();
        // If the configuration that added this learner is lost, no member will contact it.
        let uncertain_learner =
            self.hard.join_requested && latest.contains(me) && !latest.is_voter(me);
        let is_known = self.hard.group.is_some() && self.configurations.ever_contained_me();
        if uncertain_learner || !is_known {
            self.begin_bootstrap();
        } else {
            self.announce_new_metadata();
        }
    }

    fn begin_bootstrap(&mut self) {
        let me = self.me.peer;
        let discovery = match &self.config.bootstrap {
            Bootstrap::Found if self.hard.group.is_none() => {
                // So that no crash leaves the group's id on disk without the first entry.
                self.outbox.save_image();
                return self.found_group([me]);
            }
            Bootstrap::Found => return,
            Bootstrap::Join { contacts, voter } => {
                let role = if *voter { JoinRole::Voter } else { JoinRole::Learner };
                Discovery::of_group(me.id, contacts, role)
            }
            Bootstrap::Discover { peers } => Discovery::of_peers(me.id, peers),
        };
        self.discovery = Some(discovery);
        self.hard.join_requested = true;
    }

    fn is_only_voter(&self) -> bool {
        self.configurations.configuration().voters().all(|peer| peer == self.me.peer)
    }
}

/// Each start appends a record. After this many, the file is shortened, since a node that commits
/// nothing never takes a snapshot.
const STARTS_PER_IMAGE: u32 = 1024;

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::log::Write;
    use crate::node::policy::NodePolicy;
    use crate::types::{Incarnation, NodeId};

    fn config(bootstrap: Bootstrap) -> Config {
        Config::latest(NodeId::new(1), Incarnation::new(1), bootstrap)
    }

    fn first_file(bootstrap: Bootstrap) -> Stored {
        let write = Raft::new(config(bootstrap), &NodePolicy).flush().expect("an image");
        Stored::decode(&write.encode()).expect("it is valid")
    }

    fn first_write(stored: &Stored, life: u32) -> Write {
        let peer = stored.peer.expect("it has an identity");
        let mut raft =
            Raft::restore(config(Bootstrap::Found), &NodePolicy, peer, life, stored.clone());
        assert!(raft.core.is_muted());
        raft.flush().expect("a start stores its life")
    }

    #[test]
    fn an_appended_start_leaves_the_same_state_as_an_image() {
        let mut stored = first_file(Bootstrap::Found);
        let mut replaced = stored.clone();
        replaced.needs_image = true;
        let (image, appended) = (first_write(&replaced, 2), first_write(&stored, 2));
        assert!(image.starts_file() && !appended.starts_file());
        stored.apply(&appended).expect("it continues the file");
        assert_eq!(Stored::decode(&image.encode()), Ok(stored));
    }

    #[test]
    fn a_start_that_recovers_or_founds_a_group_replaces_the_file() {
        let stored = first_file(Bootstrap::Found);
        let recovered = stored.clone().recover(stored.peer).expect("it has a group");
        let joining = first_file(Bootstrap::Join { contacts: vec![NodeId::new(2)], voter: true });
        for write in [first_write(&recovered, 2), first_write(&joining, 2)] {
            assert!(write.starts_file() && write.to_append().is_none(), "{write}");
        }
    }

    #[test]
    fn the_records_of_many_starts_are_removed_in_the_background() {
        let write = first_write(&first_file(Bootstrap::Found), STARTS_PER_IMAGE);
        assert!(write.starts_file() && write.to_append().is_some());
    }
}
