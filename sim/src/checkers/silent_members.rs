//! Checks the decisions of a leader that depend on which members respond.

use hamok::embedding::{Identity, Output, Peer, Priority};
use hamok::events::Event;
use hamok::internal::{AdminRequest, EntryContent, SortedMap, SortedSet};
use hamok::operating::MemberRole::{Incoming, Learner, Outgoing, Voter};
use hamok::operating::{Configuration, Counters, NextRole, Role};
use hamok::{Config, NodeId, Ticks};

use super::contacts::{Contacts, Leader};
use super::rule::Rule;
use super::steps::{appended, changes, earliest_tick, events, is_quorum, requests};
use crate::observation::{Cluster, Invariant, Step, Subject, replaceable};

#[derive(Debug, Default)]
pub(super) struct SilentMembers {
    contacts: Contacts,
    /// The format and the schema version of each process run.
    versions: SortedMap<Identity, (u8, u32)>,
    /// The process runs that have started, or from which a node has received a message. The checkers of a group do
    /// not see the start of a server that has ended before it stored the group.
    runs: SortedSet<Identity>,
    /// The nodes that an administrator has named as the next leader.
    named: SortedSet<NodeId>,
    /// The members that each server has marked as replaceable.
    marks: SortedMap<NodeId, Vec<(Peer, Ticks)>>,
    is_lobby: bool,
}

/// A step of a leader.
struct Decision<'a> {
    step: &'a Step<'a>,
    config: &'a Config,
    leader: &'a Leader,
    earliest: u64,
    /// `None` in the world of nodes.
    marks: Option<&'a [(Peer, Ticks)]>,
    is_lobby: bool,
}

impl Rule for SilentMembers {
    const INVARIANT: Invariant =
        Invariant::new("SI", "a leader treats a member as silent neither too early nor too late");
    const SUBJECTS: &[Subject] = &[Subject::LEADER, Subject::UNUSUAL];

    fn on_start(&mut self, cluster: &Cluster<'_>, id: NodeId) -> Result<(), String> {
        let node = cluster.node(id);
        let versions = (node.config.newest_version, node.config.schema_version);
        self.versions.extend(node.status.as_ref().map(|status| (status.identity, versions)));
        self.runs.extend(node.status.as_ref().map(|status| status.identity));
        Ok(())
    }

    fn on_lobby(&mut self) {
        self.is_lobby = true;
    }

    fn on_replaceable(&mut self, node: NodeId, marks: &[(Peer, Ticks)]) {
        self.marks.insert(node, marks.to_vec());
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.runs.extend(step.received().map(|envelope| envelope.from()));
        for (_, request) in requests(step) {
            if let Some(AdminRequest::Transfer(to)) = request.administration() {
                self.named.extend(*to);
            }
        }
        if let Some(leader) = self.contacts.resigned(cluster, step) {
            let timeout = cluster.node(step.node).config.election_timeout.get();
            let is_active = |it| it == step.after.identity.peer || leader.is_active(it, timeout);
            if is_quorum(&step.before.configuration, is_active) {
                return Err("it stepped down, although a quorum replies".to_owned());
            }
        }
        let Some(leader) = self.contacts.update(cluster, step) else { return Ok(()) };
        let (before, after) = (&step.before.counters, &step.after.counters);
        let (config, earliest) = (&cluster.node(step.node).config, earliest_tick(cluster, step));
        let marks = self.marks.get(&step.node).map(Vec::as_slice);
        let decision = Decision { step, config, leader, earliest, marks, is_lobby: self.is_lobby };
        let mut mistake = None;
        if after.changes_started == before.changes_started + 1 {
            mistake = decision.early_upgrade(&self.versions);
            mistake = mistake.or_else(|| decision.change_without_majority());
        } else if after.transfers_started > before.transfers_started {
            mistake = decision.worse_successor(cluster, &self.named);
        } else if step.received().next().is_none() {
            mistake = decision.late_removal();
        }
        mistake = changes(step).find_map(|it| decision.early_removal(it)).or(mistake);
        mistake = mistake.or_else(|| decision.false_report());
        // Only a tick ends processes.
        let entries = appended(cluster, step).take_while(|_| step.received().next().is_none());
        for content in entries.flatten().filter_map(hamok::internal::Entry::content) {
            let EntryContent::End { processes, .. } = content else { continue };
            mistake = mistake.or_else(|| decision.early_end(&processes, &self.runs));
        }
        mistake.map_or(Ok(()), Err)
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

    /// Returns the time with which the leader has marked a member as replaceable, if it has.
    fn replaceable(&self, peer: Peer) -> Option<Ticks> {
        match self.marks {
            Some(marks) => marks.iter().find(|(marked, _)| *marked == peer).map(|(_, time)| *time),
            None => replaceable(self.config, peer),
        }
    }

    /// Returns the silence after which a member is removed without a successor.
    fn removal_limit(&self, peer: Peer) -> Option<Ticks> {
        let seat = self.replaceable(peer).map(|it| it.max(self.config.election_timeout));
        self.config.remove_after.into_iter().chain(seat).min()
    }

    /// Judges the members that lose their role for silence, and the seats that new voters take.
    fn early_removal(&self, [old, new]: [&Configuration; 2]) -> Option<String> {
        let (before, after) = (&self.step.before.counters, &self.step.after.counters);
        let role = |members: &Configuration, peer| members.member(peer).map(|it| it.role);
        let promoted: Vec<Peer> =
            new.peers().filter(|it| role(new, *it) == Some(Incoming)).collect();
        let needs_seat = |it: &&Peer| {
            matches!(role(old, **it), Some(Learner { replaces: None, .. }))
                && old.incarnations(it.id).count() == 1
        };
        let mut seats = promoted.iter().filter(needs_seat).count();
        let is_single = after.changes_started == before.changes_started + 1;
        for peer in old.peers().filter(|it| !old.is_joint() && role(old, *it) != role(new, *it)) {
            if self.is_demoted_by_lobby(peer, old, new) {
                continue;
            }

            let gives_way = self.gives_way_to_removal(peer, new);
            let limit = match role(new, peer) {
                _ if gives_way => Some(self.config.election_timeout),
                Some(Outgoing { next: NextRole::Absent }) if seats > 0 => {
                    seats -= 1;
                    self.replaceable(peer).map(|_| self.config.election_timeout)
                }
                Some(Outgoing { next: NextRole::Absent }) => {
                    self.removal_limit(peer).filter(|_| promoted.is_empty())
                }
                Some(Outgoing { next: NextRole::Learner { promote: true } }) => {
                    self.config.demote_after
                }
                _ if new.absent().any(|it| it == peer) => self.removal_limit(peer),
                _ if is_single && after.demotions > before.demotions => self.config.demote_after,
                _ if is_single && after.silent_removals > before.silent_removals => {
                    self.removal_limit(peer)
                }
                Some(Outgoing { .. })
                    if old.peers().chain(old.absent()).any(|it| it.id == peer.id && it != peer) =>
                {
                    // It may have lost its seat, and is not absent because it has a later incarnation.
                    return None;
                }
                _ => continue,
            };
            let silence = self.leader.longest_silence(peer);
            if limit.is_none_or(|limit| silence < limit.get())
                || peer == self.step.after.identity.peer
            {
                return Some(format!("{peer} lost its role after only {silence} ticks of silence"));
            }
            let has_returned = self.is_lobby && old.incarnations(peer.id).count() > 1;
            if promoted.is_empty()
                && !gives_way
                && !has_returned
                && old.is_voter(peer)
                && old.voters().count() as u64 <= self.config.min_voters
            {
                return Some(format!("{new} has fewer than {} voters", self.config.min_voters));
            }
        }
        let is_free = |it: &Peer| role(new, *it) == Some(Voter) && self.replaceable(*it).is_some();
        let free = self.others().filter(is_free).find(|it| seats > 0 && self.is_silent(*it))?;
        Some(format!("no new voter of {new} takes the seat of the silent {free}"))
    }

    /// Returns whether a lobby demotes a voter that need not be silent: the leader, if it is the only voter and one
    /// learner takes its place, or the other one of two voters. In evenings, VT checks the reason.
    fn is_demoted_by_lobby(&self, peer: Peer, old: &Configuration, new: &Configuration) -> bool {
        let demoted = Outgoing { next: NextRole::Learner { promote: true } };
        let is_demoted = new.member(peer).is_some_and(|member| member.role == demoted);
        let former_voters = if peer == self.step.after.identity.peer { 1 } else { 2 };

        self.is_lobby
            && is_demoted
            && new.new_voters().count() == 1
            && old.voters().count() == former_voters
    }

    /// Returns whether a lobby demotes a voter together with a removal that may have had no majority otherwise.
    fn gives_way_to_removal(&self, peer: Peer, new: &Configuration) -> bool {
        let becomes =
            |peer, next| new.member(peer).is_some_and(|member| member.role == Outgoing { next });
        if !self.is_lobby || !becomes(peer, NextRole::Learner { promote: true }) {
            return false;
        }

        // A request removes all incarnations of an id. A demotion removes only one that has a successor.
        let is_requested =
            |voter: Peer| new.incarnations(voter.id).all(|it| becomes(it, NextRole::Removed));

        let me = self.step.after.identity.peer;
        let remaining = Vec::from_iter(new.voters().filter(|voter| !is_requested(*voter)));
        let responding = remaining.iter().filter(|voter| **voter == me || self.responds(**voter));
        remaining.len() < new.voters().count() && 2 * responding.count() <= remaining.len()
    }

    /// Returns an event or a refusal that claims a silence which there was not.
    fn false_report(&self) -> Option<String> {
        let timeout = self.config.election_timeout.get();
        let is_false = |output: &&Output| match output {
            Output::Event(Event::PeerUnresponsive { peer }) => {
                self.leader.is_active(*peer, timeout)
            }
            Output::Send(envelope) if envelope.kind() == "AdminReply" => {
                envelope.to_string().contains("no majority")
                    && !self.leader.had_silence(self.others(), timeout)
            }
            Output::Event(_)
            | Output::Send(_)
            | Output::Persist(_)
            | Output::Reply(_)
            | Output::Remote(_) => false,
        };
        self.step.outputs.iter().find(is_false).map(|it| format!("the members reply, but: {it}"))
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
        demote_after.or(*remove_after)?;
        let members = &before.configuration;
        let is_free = before.fence.is_some()
            && before.transferring_to.is_none()
            && before.committed >= before.configuration_index;
        // A read causes an earlier round, also in a step that has only ticks.
        let is_regular = requests(self.step).next().is_none()
            && self.leader.rounds[1] - self.leader.rounds[0]
                >= self.config.heartbeat_interval.get()
            && self.step.inputs.iter().all(|it| matches!(it, hamok::embedding::Input::Tick(_)))
            && events(self.step).any(|event| matches!(event, Event::Heartbeat { .. }));
        let is_unchanged = before.configuration_index == self.step.after.configuration_index;
        (is_free && is_regular && is_unchanged && !members.is_joint()).then_some(())?;
        let mut silent = self.others().filter(|peer| !self.responds(*peer));
        let peer = silent.next().filter(|_| silent.next().is_none())?;
        let is_spare = members.voters().count() as u64 > self.config.min_voters;
        let of_voters = demote_after.iter().copied().chain(self.removal_limit(peer)).min();
        let limit = if members.is_voter(peer) {
            of_voters.filter(|_| is_spare)
        } else {
            self.removal_limit(peer)
        };
        let silence = self.leader.shortest_silence(peer, self.earliest);
        (silence > limit?.get()).then(|| format!("{peer} keeps its role after {silence} ticks"))
    }

    fn early_upgrade(&self, versions: &SortedMap<Identity, (u8, u32)>) -> Option<String> {
        let [old, new] = [self.step.before, self.step.after]
            .map(|status| (status.configuration.version(), status.configuration.schema_version()));
        let suffices = |own: &(u8, u32)| own.0.max(old.0) >= new.0 && own.1.max(old.1) >= new.1;
        let permits = |peer| {
            // Old data must open although a server is dead.
            if old.0 < 8 && new == (8, old.1) && !self.responds(peer) {
                return true;
            }
            let own =
                self.leader.life(peer).and_then(|life| versions.get(&Identity { peer, life }));
            own.is_some_and(suffices) && !self.is_silent(peer)
        };
        let peer = self.others().find(|it| old != new && !permits(*it))?;
        Some(format!("the versions were raised to {new:?}, but {peer} is silent or older"))
    }

    fn worse_successor(&self, cluster: &Cluster<'_>, named: &SortedSet<NodeId>) -> Option<String> {
        let to = self.step.after.transferring_to.filter(|to| !named.contains(to))?;
        let is_voter =
            |peer: &Peer| self.step.after.configuration.new_voters().any(|it| it == *peer);
        let is_silent = self.others().filter(|it| it.id == to).all(|it| self.is_silent(it));
        let is_low =
            |id| cluster.nodes.get(&id).is_some_and(|it| it.config.priority == Priority::Low);
        // A server whose steps are late gets a low priority while it leads. It does not report that to a
        // deposed leader, which may choose it.
        let status = cluster.nodes.get(&to).and_then(|it| it.status.as_ref());
        let leads_later = status.is_some_and(|it| it.role == Role::Leader);
        let is_better = |it: &Peer| {
            is_silent && self.responds(*it)
                || is_low(to)
                    && !leads_later
                    && !is_low(it.id)
                    && self.leader.is_active(*it, self.config.election_timeout.get())
        };
        let better = self.others().filter(is_voter).find(is_better)?;
        Some(format!(
            "it has chosen the silent or low-priority {to} as its successor, and not {better}"
        ))
    }

    fn early_end(&self, ended: &[Identity], runs: &SortedSet<Identity>) -> Option<String> {
        let is_last =
            |it: &&Identity| !runs.iter().any(|run| run.peer == it.peer && run.life > it.life);
        let mut silences =
            ended.iter().filter(is_last).map(|it| (it, self.leader.longest_silence(it.peer)));
        let (process, silence) = silences.find(|(_, it)| *it <= self.config.lock_timeout.get())?;
        Some(format!("{process} was ended after only {silence} ticks of silence"))
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    #[test]
    fn a_removal_that_leaves_a_silent_majority_is_reported() {
        let mut recording = Recording::of_removal(3);
        assert_eq!(recording.replay(&mut SilentMembers::default()), Ok(()));
        recording.find_step(|it| it.after.configuration.is_joint()).node_state().ticks += 100;
        assert_reports::<SilentMembers>(&recording, "1 of the new voters are silent");
    }
}
