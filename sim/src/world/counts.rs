//! Counts of the events in a run.

use std::collections::BTreeMap;
use std::ops::AddAssign;

use hamok::operating::Counters;
use serde::{Deserialize, Serialize};

use crate::setup::Fault;

/// The number of events of each type in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Counts {
    /// Calls of [`Node::step`](hamok::Node::step).
    pub steps: u64,
    /// Envelopes sent.
    pub sent: u64,
    /// Envelopes that reached a running node.
    pub delivered: u64,
    /// Disk writes.
    pub writes: u64,
    /// Node starts, including restarts.
    pub starts: u64,
    /// Elections won.
    pub elections: u64,
    /// Entries applied on all nodes.
    pub applied: u64,
    /// Requests to nodes, including retries.
    pub requests: u64,
    /// Calls to the external store, including repeated ones.
    pub remote_calls: u64,
    /// Snapshots taken.
    pub snapshots_taken: u64,
    /// Snapshot transfers started by leaders.
    pub snapshots_sent: u64,
    /// Snapshot transfers that continued an interrupted one.
    pub snapshots_resumed: u64,
    /// Snapshots installed from a leader.
    pub snapshots_installed: u64,
    /// Nodes that asked to join and were admitted.
    pub admissions: u64,
    /// Nodes that learned that they were removed.
    pub removals: u64,
    /// Learners promoted to voters.
    pub promotions: u64,
    /// Unresponsive voters demoted to learners.
    pub demotions: u64,
    /// Unresponsive members removed.
    pub silent_removals: u64,
    /// Leadership transfers started.
    pub transfers_started: u64,
    /// Leadership transfers that failed.
    pub transfers_failed: u64,
    /// Upgrades of the group to the next format version.
    pub versions_raised: u64,
    /// The times that a follower has [committed by itself](hamok::Config::follower_commit).
    #[serde(default)]
    pub follower_commits: u64,
    /// Injected faults by kind.
    pub faults: BTreeMap<Fault, u64>,
    /// The faults of whole servers and their clients, by kind.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub server_faults: BTreeMap<String, u64>,
    /// The actions of the operator of whole servers, by kind.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub operator_actions: BTreeMap<String, u64>,
    /// What the lasting faults of the external store have caused, such as a `late write`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub store_situations: BTreeMap<String, u64>,
}

impl Counts {
    /// Adds the difference between a node's counters before and after a step.
    pub(crate) fn add_step(&mut self, before: &Counters, after: &Counters) {
        for (sum, before, after) in [
            (&mut self.snapshots_taken, before.snapshots_taken, after.snapshots_taken),
            (&mut self.snapshots_sent, before.snapshots_sent, after.snapshots_sent),
            (&mut self.snapshots_resumed, before.snapshots_resumed, after.snapshots_resumed),
            (&mut self.snapshots_installed, before.snapshots_installed, after.snapshots_installed),
            (&mut self.admissions, before.admissions, after.admissions),
            (&mut self.promotions, before.promotions, after.promotions),
            (&mut self.demotions, before.demotions, after.demotions),
            (&mut self.silent_removals, before.silent_removals, after.silent_removals),
            (&mut self.transfers_started, before.transfers_started, after.transfers_started),
            (&mut self.transfers_failed, before.transfers_failed, after.transfers_failed),
            (&mut self.follower_commits, before.commits_as_follower, after.commits_as_follower),
        ] {
            *sum += after - before;
        }
    }

    pub(crate) fn count_in_store(&mut self, situation: &str) {
        *self.store_situations.entry(situation.to_owned()).or_default() += 1;
    }

    pub(crate) fn count_fault(&mut self, fault: Fault) {
        *self.faults.entry(fault).or_default() += 1;
    }
}

impl AddAssign<&Self> for Counts {
    fn add_assign(&mut self, other: &Self) {
        self.steps += other.steps;
        self.sent += other.sent;
        self.delivered += other.delivered;
        self.writes += other.writes;
        self.starts += other.starts;
        self.elections += other.elections;
        self.applied += other.applied;
        self.requests += other.requests;
        self.remote_calls += other.remote_calls;
        self.snapshots_taken += other.snapshots_taken;
        self.snapshots_sent += other.snapshots_sent;
        self.snapshots_resumed += other.snapshots_resumed;
        self.snapshots_installed += other.snapshots_installed;
        self.admissions += other.admissions;
        self.removals += other.removals;
        self.promotions += other.promotions;
        self.demotions += other.demotions;
        self.silent_removals += other.silent_removals;
        self.transfers_started += other.transfers_started;
        self.transfers_failed += other.transfers_failed;
        self.versions_raised += other.versions_raised;
        self.follower_commits += other.follower_commits;
        for (&fault, &count) in &other.faults {
            *self.faults.entry(fault).or_default() += count;
        }
        for (fault, count) in &other.server_faults {
            *self.server_faults.entry(fault.clone()).or_default() += count;
        }
        for (situation, count) in &other.store_situations {
            *self.store_situations.entry(situation.clone()).or_default() += count;
        }
        for (action, count) in &other.operator_actions {
            *self.operator_actions.entry(action.clone()).or_default() += count;
        }
    }
}
