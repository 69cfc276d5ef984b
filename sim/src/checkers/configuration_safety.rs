//! Checks the rules for configurations (Raft §6):
//!
//! - A node uses the latest configuration in its snapshot and log, committed or not.
//! - At most one configuration is not committed.
//! - Consecutive configurations have overlapping quorums, through a joint one.
//! - A leader only changes the configuration after it has committed an entry of its own term.
//! - No command has a later format version than the configuration before it, and none precedes version 8.

use std::sync::Arc;

use hamok::NodeId;
use hamok::embedding::{Peer, Stored};
use hamok::operating::{Configuration, EntryId, Index, Role, Status};

use super::committed_log::CommittedLog;
use super::rule::Rule;
use super::steps::writes;
use crate::observation::{Cluster, Invariant, Step, Subject, writes_its_log};
use crate::setup::FastMap;

/// Finds the configurations in each log, and compares them with the status of the node.
#[derive(Debug, Default)]
pub(super) struct ConfigurationSafety {
    committed_log: CommittedLog,
    logs: FastMap<NodeId, LogConfigurations>,
}

/// The configurations in one log, as far as it was examined.
#[derive(Debug, Default)]
struct LogConfigurations {
    start: EntryId,
    end: EntryId,
    found: Vec<(EntryId, Arc<Configuration>)>,
}

impl LogConfigurations {
    /// Examines the new entries of the log, or all if the log was replaced.
    fn update(&mut self, log: &Stored) -> Result<(), String> {
        let continues = self.start == log.start()
            && (self.end == log.start()
                || log.entry(self.end.index).is_some_and(|entry| entry.id() == self.end));
        if !continues {
            self.start = log.start();
            self.end = log.start();
            self.found.clear();
            if let Some(head) = log.snapshot() {
                // Its term is unknown and irrelevant, because it is committed.
                let at = EntryId::new(head.configuration_index(), head.last().term);
                self.found.push((at, Arc::new(head.configuration().clone())));
            }
        }
        let known = usize::try_from(self.end.index.since(self.start.index));
        for entry in &log.entries()[known.expect("a log in memory")..] {
            let id = entry.id();
            self.end = id;
            if let Some(configuration) = entry.configuration() {
                if let Some((at, before)) = self.found.last() {
                    may_follow(before, configuration).map_err(|reason| {
                        format!("{configuration} at {id} follows {before} at {at}: {reason}")
                    })?;
                }
                self.found.push((self.end, Arc::new(configuration.clone())));
            }
            let version = self.found.last().map_or(0, |(_, configuration)| configuration.version());
            if let Some(&first) = entry.command().and_then(<[u8]>::first)
                && !(8..=version).contains(&first)
            {
                return Err(format!(
                    "command {id} has version {first}, but the group has version {version}"
                ));
            }
        }
        Ok(())
    }
}

/// Checks that every quorum of one configuration overlaps with every quorum of the next.
fn may_follow(before: &Configuration, after: &Configuration) -> Result<(), &'static str> {
    let voters = |voters: &mut dyn Iterator<Item = Peer>| voters.collect::<Vec<Peer>>();
    let (old, new) = (voters(&mut before.old_voters()), voters(&mut before.new_voters()));
    let (next_old, next_new) = (voters(&mut after.old_voters()), voters(&mut after.new_voters()));
    match (before.is_joint(), after.is_joint()) {
        (false, false) if old != next_old => Err("the voters change without a joint configuration"),
        (false, true) if old != next_old => {
            Err("the old voters of the joint configuration are wrong")
        }
        (true, false) if new != next_new => {
            Err("the voters are not the new ones of the joint configuration")
        }
        (true, true) if (old, new) != (next_old, next_new) => {
            Err("a change begins before the previous one ends")
        }
        _ => Ok(()),
    }
}

impl LogConfigurations {
    fn check(&mut self, status: &Status, committed_log: &CommittedLog) -> Result<(), String> {
        let none = Configuration::default();
        let (at, latest) =
            self.found.last().map_or((Index::ZERO, &none), |(at, latest)| (at.index, &**latest));
        let (used, used_at) = (&*status.configuration, status.configuration_index);
        if at != used_at || !std::ptr::eq(latest, used) && latest != used {
            return Err(format!(
                "the latest configuration in the log is {latest} at {at}, but the node uses \
                 {used} at {used_at}"
            ));
        }
        // A shared configuration cannot change, so the next comparison only needs its address.
        if let Some((_, latest)) = self.found.last_mut()
            && !Arc::ptr_eq(latest, &status.configuration)
        {
            *latest = Arc::clone(&status.configuration);
        }
        let open = |(at, _): &&(EntryId, Arc<Configuration>)| {
            at.index > self.start.index && committed_log.committed(at.index) != Some(*at)
        };
        let open = self.found.iter().filter(open);
        if open.clone().count() > 1 {
            let open: Vec<String> = open.map(|(at, _)| at.to_string()).collect();
            return Err(format!("several configurations are not committed: {}", open.join(", ")));
        }
        Ok(())
    }

    /// Checks that a leader committed an entry of its term before it changed the configuration.
    fn check_leader(&self, status: &Status, committed_log: &CommittedLog) -> Result<(), String> {
        let Some((at, latest)) = self.found.last().filter(|(at, _)| at.term == status.term) else {
            return Ok(());
        };
        let committed = committed_log.committed(status.committed);
        if committed.is_some_and(|committed| committed.term == status.term) {
            return Ok(());
        }
        let committed = committed.unwrap_or_default();
        Err(format!(
            "the leader of {} created {latest} at {at} when only {committed} was committed",
            at.term
        ))
    }
}

impl Rule for ConfigurationSafety {
    const INVARIANT: Invariant = Invariant::new(
        "CF",
        "each node uses the latest configuration in its log, and consecutive ones have overlapping \
         quorums",
    );
    const SUBJECTS: &[Subject] = &[Subject::WRITE, Subject::COMMIT, Subject::UNUSUAL];
    const IS_PER_GROUP: bool = true;

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.committed_log.update(cluster, step);
        let changed = step.before.configuration_index != step.after.configuration_index;
        if !writes_its_log(step.after) || (!changed && !writes(step)) {
            return Ok(());
        }
        let log = self.logs.entry(step.node).or_default();
        let count = log.found.len();
        log.update(&cluster.node(step.node).issued)?;
        log.check(step.after, &self.committed_log)?;
        if step.after.role == Role::Leader && log.found.len() > count {
            log.check_leader(step.after, &self.committed_log)?;
        }
        Ok(())
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        let state = cluster.node(node);
        let log = self.logs.entry(node).insert_entry(LogConfigurations::default()).into_mut();
        log.update(&state.issued)?;
        // A new node may have founded a group that is not on its disk yet.
        let restored = state.status.as_ref().filter(|_| state.issued.peer().is_some());
        restored.map_or(Ok(()), |status| log.check(status, &self.committed_log))
    }
}

#[cfg(test)]
mod tests {

    use hamok::operating::{Membership, Term};

    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_reports};

    /// Returns the configurations of a recording, in order.
    fn configurations() -> Vec<Configuration> {
        let mut all: FastMap<Index, Configuration> = FastMap::default();
        for step in Recording::of_snapshots().steps() {
            let status = &step.after;
            all.insert(status.configuration_index, (*status.configuration).clone());
        }
        all.into_values().filter(|configuration| configuration.voters().next().is_some()).collect()
    }

    fn late_write(step: &RecordedStep) -> bool {
        step.writes() && step.after.configuration_index > Index::new(1)
    }

    #[test]
    fn a_wrong_configuration_is_reported() {
        let mut recording = Recording::of_snapshots();
        recording.find_step(late_write).after.configuration = Arc::default();
        assert_reports::<ConfigurationSafety>(&recording, "but the node uses {}");
        let mut recording = Recording::of_snapshots();
        recording.find_step(late_write).after.configuration_index = Index::new(1);
        assert_reports::<ConfigurationSafety>(&recording, "at 1");
    }

    /// In seed 301208, a node received a configuration in the step in which its disk failed.
    #[test]
    fn a_node_out_of_service_may_use_a_configuration_that_is_not_on_its_disk() {
        let mut recording = Recording::of_snapshots();
        let step = recording.find_step(late_write);
        step.after.configuration_index = Index::new(1);
        step.after.membership = Membership::OutOfService;
        assert_eq!(recording.replay(&mut ConfigurationSafety::default()), Ok(()));
    }

    #[test]
    fn voters_only_change_through_a_joint_configuration() {
        let all = configurations();
        for pair in all.windows(2) {
            assert_eq!(may_follow(&pair[0], &pair[1]), Ok(()), "{} then {}", pair[0], pair[1]);
        }
        let joint = all.iter().position(Configuration::is_joint).expect("a node left");
        let (before, joint, after) = (&all[joint - 1], &all[joint], &all[joint + 1]);
        let back = all.iter().rev().find(|other| other.is_joint()).expect("the node joined again");
        for (first, next, reason) in [
            (before, after, "the voters change without a joint configuration"),
            (after, joint, "the old voters of the joint configuration are wrong"),
            (joint, before, "the voters are not the new ones of the joint configuration"),
            (joint, back, "a change begins before the previous one ends"),
        ] {
            assert_eq!(may_follow(first, next), Err(reason));
        }
    }

    #[test]
    fn two_uncommitted_configurations_are_reported() {
        let entry = |index| EntryId::new(Index::new(index), Term::new(2));
        let configuration = configurations().remove(0);
        let log = |open: &[u64]| LogConfigurations {
            found: open.iter().map(|&at| (entry(at), Arc::new(configuration.clone()))).collect(),
            ..LogConfigurations::default()
        };
        let recording = Recording::correct();
        let mut status = recording.steps().next().expect("the recording has steps").after.clone();
        status.configuration = Arc::new(configuration.clone());
        status.configuration_index = Index::new(9);
        let committed = CommittedLog::default();
        assert_eq!(log(&[9]).check(&status, &committed), Ok(()));
        let text = log(&[7, 9]).check(&status, &committed).expect_err("two are not committed");
        assert!(text.contains("7@2, 9@2"), "{text}");
    }

    #[test]
    fn a_change_before_the_first_commit_of_the_term_is_reported() {
        let mut recording = Recording::of_snapshots();
        let step = recording.find_step(|step| {
            step.after.role == Role::Leader
                && step.before.configuration_index < step.after.configuration_index
        });
        step.after.committed = Index::new(1);
        assert_reports::<ConfigurationSafety>(&recording, "when only 1@1 was committed");
    }

    #[test]
    fn a_command_of_a_later_version_is_reported() {
        let image = Recording::correct().last_image(NodeId::new(1));
        let mut log = LogConfigurations::default();
        assert_eq!(log.update(&image), Ok(()));
        // Without an earlier configuration, any version is too high.
        let last = image.entries().iter().rfind(|entry| entry.configuration().is_some());
        let end = last.expect("the log has a configuration").id();
        let mut log = LogConfigurations { start: EntryId::ZERO, end, found: Vec::new() };
        let text = log.update(&image).expect_err("there is no configuration");
        assert!(text.contains("the group has version 0"), "{text}");
    }
}
