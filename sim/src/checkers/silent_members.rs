//! Checks the decisions of a leader that depend on which members respond.

use std::collections::{BTreeMap, BTreeSet};

use hamok::{AdminRequest, Config, Counters, EntryContent, Event, Identity, NodeId, Peer};

use super::contacts::{Contacts, Leader};
use super::steps::{appended, earliest_tick, events, requests};
use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation};

#[derive(Debug, Default)]
pub(super) struct SilentMembers {
    contacts: Contacts,
    /// The format and the schema version of each process run.
    versions: BTreeMap<Identity, (u8, u32)>,
    /// The nodes that an administrator has named as the next leader.
    named: BTreeSet<NodeId>,
}

/// A step of a leader.
struct Decision<'a> {
    step: &'a Step<'a>,
    config: &'a Config,
    leader: &'a Leader,
    earliest: u64,
}

impl Checker for SilentMembers {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, id: NodeId) -> Result<(), Violation> {
        let node = cluster.node(id);
        let versions = (node.config.newest_version, node.config.schema_version);
        self.versions.extend(node.status.as_ref().map(|status| (status.identity, versions)));
        Ok(())
    }

    fn subject(&self) -> Subject {
        Subject::LEADER | Subject::UNUSUAL
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        for (_, request) in requests(step) {
            if let Some(AdminRequest::Transfer(to)) = request.administration() {
                self.named.extend(to);
            }
        }
        let Some(leader) = self.contacts.update(cluster, step) else { return Ok(()) };
        let (before, after) = (&step.before.counters, &step.after.counters);
        let (config, earliest) = (&cluster.node(step.node).config, earliest_tick(cluster, step));
        let decision = Decision { step, config, leader, earliest };
        let mut mistake = None;
        if after.changes_started == before.changes_started + 1 {
            mistake = decision.early_removal().or_else(|| decision.early_upgrade(&self.versions));
            mistake = mistake.or_else(|| decision.change_without_majority());
        } else if after.transfers_started > before.transfers_started {
            mistake = decision.silent_successor(&self.named);
        } else if step.received().next().is_none() {
            mistake = decision.late_removal();
        }
        // Only a tick ends processes.
        let entries = appended(cluster, step).take_while(|_| step.received().next().is_none());
        for content in entries.flatten().filter_map(hamok::Entry::content) {
            let EntryContent::End { processes, .. } = content else { continue };
            mistake = mistake.or_else(|| decision.early_end(&processes, &self.versions));
        }
        mistake.map_or(Ok(()), |text| Err(INVARIANT.violated(Some(step.node), text)))
    }
}

impl Decision<'_> {
    fn others(&self) -> impl Iterator<Item = Peer> {
        self.step.before.configuration.peers().filter(|it| *it != self.step.after.identity.peer)
    }

    fn is_silent(&self, peer: Peer) -> bool {
        self.leader.shortest_silence(peer, self.earliest) >= self.config.election_timeout.get()
    }

    fn responds(&self, peer: Peer) -> bool {
        self.leader.longest_silence(peer) < self.config.election_timeout.get()
    }

    fn early_removal(&self) -> Option<String> {
        let Step { before, after, .. } = self.step;
        let limit = if after.counters.demotions > before.counters.demotions {
            self.config.demote_after
        } else if after.counters.silent_removals > before.counters.silent_removals {
            self.config.remove_after
        } else {
            return None;
        };
        let (old, new) = (&before.configuration, &after.configuration);
        let peer = self.others().find(|peer| old.member(*peer) != new.member(*peer))?;
        let silence = self.leader.longest_silence(peer);
        if limit.is_none_or(|limit| silence < limit.get()) {
            return Some(format!("{peer} lost its role after only {silence} ticks of silence"));
        }
        let is_needed = old.is_voter(peer) && old.voters().count() as u64 <= self.config.min_voters;
        is_needed.then(|| format!("{new} has fewer than {} voters", self.config.min_voters))
    }

    /// A requested change that only takes votes away could neither complete nor be reverted, if most
    /// of the remaining voters are silent.
    fn change_without_majority(&self) -> Option<String> {
        let Step { before, after, .. } = self.step;
        let (new, me) = (&after.configuration, after.identity.peer);
        let others = |it: &Counters| it.admissions + it.demotions + it.silent_removals;
        let is_requested = others(&before.counters) == others(&after.counters)
            && new.is_joint()
            && new.voters().eq(new.old_voters());
        // The request may precede the first tick of the step.
        let silence = |peer| self.leader.shortest_silence(peer, self.earliest.saturating_sub(1));
        let is_silent =
            |peer: &Peer| *peer != me && silence(*peer) >= self.config.election_timeout.get();
        let silent = new.new_voters().filter(is_silent).count();
        (is_requested && 2 * silent >= new.new_voters().count())
            .then(|| format!("it has begun {new}, although {silent} of the new voters are silent"))
    }

    /// A leader with nothing else to do acts in the step that sends its regular heartbeats.
    fn late_removal(&self) -> Option<String> {
        let (Config { demote_after, remove_after, .. }, before) = (self.config, self.step.before);
        let of_voters = demote_after.iter().chain(remove_after).min()?;
        let members = &before.configuration;
        let is_free = before.fence.is_some()
            && before.transferring_to.is_none()
            && before.committed >= before.configuration_index;
        let is_regular = requests(self.step).next().is_none()
            && self.step.inputs.iter().all(|it| matches!(it, hamok::Input::Tick(_)))
            && events(self.step).any(|event| matches!(event, Event::Heartbeat { .. }));
        let is_unchanged = before.configuration_index == self.step.after.configuration_index;
        (is_free && is_regular && is_unchanged && !members.is_joint()).then_some(())?;
        let mut silent = self.others().filter(|peer| !self.responds(*peer));
        let peer = silent.next().filter(|_| silent.next().is_none())?;
        let is_spare = members.voters().count() as u64 > self.config.min_voters;
        let limit =
            if members.is_voter(peer) { is_spare.then_some(*of_voters) } else { *remove_after };
        let silence = self.leader.shortest_silence(peer, self.earliest);
        (silence > limit?.get()).then(|| format!("{peer} keeps its role after {silence} ticks"))
    }

    fn early_upgrade(&self, versions: &BTreeMap<Identity, (u8, u32)>) -> Option<String> {
        let [old, new] = [self.step.before, self.step.after]
            .map(|status| (status.configuration.version(), status.configuration.schema_version()));
        let supports = |peer| {
            let own =
                self.leader.life(peer).and_then(|life| versions.get(&Identity { peer, life }));
            own.is_some_and(|own| (own.0.max(old.0) >= new.0) && own.1.max(old.1) >= new.1)
        };
        let peer =
            self.others().find(|it| old != new && (!supports(*it) || self.is_silent(*it)))?;
        Some(format!("the versions were raised to {new:?}, but {peer} is silent or older"))
    }

    fn silent_successor(&self, named: &BTreeSet<NodeId>) -> Option<String> {
        let to = self.step.after.transferring_to.filter(|to| !named.contains(to))?;
        let is_voter =
            |peer: &Peer| self.step.after.configuration.new_voters().any(|it| it == *peer);
        let is_silent = self.others().filter(|it| it.id == to).all(|it| self.is_silent(it));
        let better = self.others().filter(is_voter).find(|it| is_silent && self.responds(*it))?;
        Some(format!("it has chosen the silent {to} as its successor, and not {better}"))
    }

    fn early_end(
        &self,
        ended: &[Identity],
        runs: &BTreeMap<Identity, (u8, u32)>,
    ) -> Option<String> {
        let is_last =
            |it: &&Identity| !runs.keys().any(|run| run.peer == it.peer && run.life > it.life);
        let mut silences =
            ended.iter().filter(is_last).map(|it| (it, self.leader.longest_silence(it.peer)));
        let (process, silence) = silences.find(|(_, it)| *it <= self.config.lock_timeout.get())?;
        Some(format!("{process} was ended after only {silence} ticks of silence"))
    }
}

const INVARIANT: Invariant =
    Invariant::new("SI", "a leader treats a member as silent neither too early nor too late");

#[cfg(test)]
mod tests {
    use hamok::MemberChange;

    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    #[test]
    fn a_removal_that_leaves_a_silent_majority_is_reported() {
        let follower = |leader: NodeId| NodeId::new(leader.get() % 3 + 1);
        let recording = Recording::of_change(3, |it| vec![MemberChange::Remove(follower(it))]);
        assert_eq!(recording.replay(&mut SilentMembers::default()), Ok(()));
        let recording = recording.with_change(|step| {
            let found = step.after.configuration.is_joint();
            step.node_state().ticks += if found { 100 } else { 0 };
            found
        });
        assert_reports(SilentMembers::default(), &recording, "1 of the new voters are silent");
    }
}
