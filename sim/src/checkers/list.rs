//! The list of all checkers.

use super::acknowledgement_durability::AcknowledgementDurability;
use super::administration::Administration;
use super::admissions::Admissions;
use super::answers::Answers;
use super::bounded_exchanges::BoundedExchanges;
use super::collection_rules;
use super::commit_immutability::CommitImmutability;
use super::commit_quorum::CommitQuorum;
use super::commit_term::CommitTerm;
use super::configuration_safety::ConfigurationSafety;
use super::election_safety::ElectionSafety;
use super::election_timing::ElectionTiming;
use super::exactly_once::ExactlyOnce;
use super::fence_order::FenceOrder;
use super::follower_catch_up::FollowerCatchUp;
use super::fork::Fork;
use super::group_time::GroupTime;
use super::heartbeat_rate::HeartbeatRate;
use super::index_monotonicity::IndexMonotonicity;
use super::leader_append_only::LeaderAppendOnly;
use super::leader_completeness::LeaderCompleteness;
use super::leader_without_quorum::LeaderWithoutQuorum;
use super::leadership_transfer::LeadershipTransfer;
use super::linearizability::Linearizability;
use super::liveness::Liveness;
use super::log_matching::LogMatching;
use super::needless_elections::NeedlessElections;
use super::needless_snapshots::NeedlessSnapshots;
use super::reasons::Events;
use super::rejoin_stability::RejoinStability;
use super::repeated_parts::RepeatedParts;
use super::resource_limits::ResourceLimits;
use super::silent_members::SilentMembers;
use super::snapshot_correctness::SnapshotCorrectness;
use super::stale_acknowledgements::StaleAcknowledgements;
use super::state_machine_safety::StateMachineSafety;
use super::term_monotonicity::TermMonotonicity;
use super::unexpected_errors::UnexpectedErrors;
use super::vote_durability::VoteDurability;
use super::vote_uniqueness::VoteUniqueness;
use super::voter_caught_up::VoterCaughtUp;
use crate::observation::{Checker, Invariant};
use crate::workload;
use crate::world::{BACKLOGS, BACKUP, BUNDLES, PROMISE};

/// Returns all checkers for one run.
#[must_use]
pub fn all() -> Vec<Box<dyn Checker>> {
    let mut checkers: Vec<Box<dyn Checker>> = vec![
        Box::new(UnexpectedErrors::default()),
        Box::new(IndexMonotonicity::default()),
        Box::new(TermMonotonicity::default()),
        Box::new(ElectionSafety::default()),
        Box::new(VoteDurability),
        Box::new(VoteUniqueness::default()),
        Box::new(AcknowledgementDurability::default()),
        Box::new(LogMatching::default()),
        Box::new(LeaderAppendOnly::default()),
        Box::new(LeaderCompleteness::default()),
        Box::new(CommitQuorum::default()),
        Box::new(CommitTerm::default()),
        Box::new(FenceOrder::default()),
        Box::new(CommitImmutability::default()),
        Box::new(StateMachineSafety::default()),
        Box::new(SnapshotCorrectness::default()),
        Box::new(ConfigurationSafety::default()),
        Box::new(ExactlyOnce::default()),
        Box::new(Linearizability::default()),
        Box::new(Liveness),
        Box::new(LeaderWithoutQuorum::default()),
        Box::new(VoterCaughtUp::default()),
        Box::new(RejoinStability),
        Box::new(NeedlessElections::default()),
        Box::new(LeadershipTransfer),
        Box::new(FollowerCatchUp),
        Box::new(BoundedExchanges),
        Box::new(RepeatedParts::default()),
        Box::new(HeartbeatRate::default()),
        Box::new(NeedlessSnapshots::default()),
        Box::new(ResourceLimits::default()),
        Box::new(Administration::default()),
        Box::new(Admissions::default()),
        Box::new(Answers::default()),
        Box::new(ElectionTiming::default()),
        Box::new(GroupTime::default()),
        Box::new(SilentMembers::default()),
        Box::new(StaleAcknowledgements),
        Box::new(Events::default()),
    ];
    checkers.extend(collection_rules::checkers());
    checkers
}

/// Returns the invariants that a run can [omit](crate::Settings::unchecked), ordered by code.
/// Several may have the same code.
#[must_use]
pub fn invariants() -> Vec<Invariant> {
    let of_checkers = all().into_iter().map(|checker| checker.invariant());
    let mut invariants: Vec<Invariant> = of_checkers
        .chain(workload::INVARIANTS)
        .chain([Invariant::SERVICE, PROMISE, BACKUP, BUNDLES, BACKLOGS])
        .collect();
    invariants.sort_by_key(|invariant| invariant.code);
    invariants
}

/// Returns the checkers whose rules do not depend on time, on clients or on members that change.
pub(crate) fn for_exploration() -> Vec<Box<dyn Fork>> {
    vec![
        Box::new(UnexpectedErrors::default()),
        Box::new(IndexMonotonicity::default()),
        Box::new(TermMonotonicity::default()),
        Box::new(ElectionSafety::default()),
        Box::new(VoteDurability),
        Box::new(VoteUniqueness::default()),
        Box::new(AcknowledgementDurability::default()),
        Box::new(LogMatching::default()),
        Box::new(LeaderAppendOnly::default()),
        Box::new(LeaderCompleteness::default()),
        Box::new(CommitQuorum::default()),
        Box::new(CommitTerm::default()),
        Box::new(FenceOrder::default()),
        Box::new(CommitImmutability::default()),
        Box::new(StateMachineSafety::default()),
    ]
}

/// Returns the checkers for a run with forged messages. All others assume that members are
/// trustworthy.
#[must_use]
pub fn for_hostile_runs() -> Vec<Box<dyn Checker>> {
    vec![Box::new(ResourceLimits::for_hostile_run())]
}
