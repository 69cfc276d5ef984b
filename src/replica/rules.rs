//! The rules by which the logs of older format versions are replayed.
//!
//! A group only accepts calls from format version 8 on, and then has all but the last of these rules. But a stored log
//! may begin earlier. Its entries must have the effect that they had then: each server has its snapshot at another index, so
//! the replicas would otherwise diverge silently.
//!
//! A converter cannot replace this file. A log stores no commit index, so a stopped server cannot know whether its
//! last entries will be committed or truncated.
//!
//! `tests/released/rules` has a log for each rule.

use super::state::ReplicatedState;
use crate::commands::ALL_SHAPES_FROM_VERSION;
use crate::types::OLDEST_RUNNING_VERSION;

/// The rules that a format version has.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rules {
    /// A regular transaction that replaces one with the same period keeps its deadline. Before, the period began again.
    pub(super) keeps_rhythm: bool,
    /// Ended owners share a budget for removals, and deadlines have another one. Before, there was one budget, and
    /// one owner followed the other.
    pub(super) shares_removals: bool,
    /// The session of a node is ordered. Before, a command that had overtaken an earlier one was executed.
    pub(super) orders_calls: bool,
    /// After a restore, a new job queue skips the ids of the former group. Before, it began with 0.
    pub(super) skips_job_ids: bool,
    /// The collection with the leases of clients is reserved. Before, a program could use its name.
    pub(super) reserves_client_leases: bool,
    /// The sessions of clients keep a limited size of results. Before, only each session had a limit.
    pub(super) limits_kept_results: bool,
    /// A job of a member records a trusted pusher. Before, it recorded none.
    pub(super) records_pushers: bool,
    /// The results of jobs have their own budget. Before, they counted as part of the state.
    pub(super) has_result_budget: bool,
    /// A refused result is recorded, and workers skip the jobs of its user. Before, it excused all running attempts.
    pub(super) records_waiting_results: bool,
    /// A limited user has one share of the budget of results. Before, it had one in each queue.
    pub(super) has_one_share: bool,
    /// Shapes have parts, and a record has one for each field. Before, only the whole texts were compared.
    pub(super) compares_all_kinds: bool,
}

impl Rules {
    #[inline(always)]
    pub(super) fn of(version: u8) -> Self {
        Self {
            keeps_rhythm: version >= 2,
            shares_removals: version >= 3,
            orders_calls: version >= 4,
            skips_job_ids: version >= 4,
            reserves_client_leases: version >= 4,
            limits_kept_results: version >= 5,
            records_pushers: version >= 5,
            has_result_budget: version >= 6,
            records_waiting_results: version >= 7,
            has_one_share: version >= 8,
            compares_all_kinds: version >= ALL_SHAPES_FROM_VERSION,
        }
    }
}

impl ReplicatedState {
    /// Returns whether the group has switched to a format version with all rules.
    #[inline]
    pub(crate) fn accepts_calls(&self) -> bool {
        self.members.version() >= OLDEST_RUNNING_VERSION
    }

    /// Returns the rules for the next entry.
    #[inline(always)]
    pub(super) fn rules(&self) -> Rules {
        Rules::of(self.members.version())
    }
}
