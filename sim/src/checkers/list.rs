//! The list of all checkers.

use super::collection_rules;
use super::fork::Fork;
use crate::observation::{Checker, Invariant};
use crate::workload;
use crate::world::{BACKLOGS, BACKUP, BUNDLES, PROMISE};

/// Returns all checkers for one run.
#[must_use]
pub fn all() -> Vec<Box<dyn Checker>> {
    let others: Vec<Box<dyn Checker>> = vec![
        Box::new(super::snapshot_correctness::SnapshotCorrectness::default()),
        Box::new(super::configuration_safety::ConfigurationSafety::default()),
        Box::new(super::exactly_once::ExactlyOnce::default()),
        Box::new(super::linearizability::Linearizability::default()),
        Box::new(super::liveness::Liveness),
        Box::new(super::leader_without_quorum::LeaderWithoutQuorum::default()),
        Box::new(super::voter_caught_up::VoterCaughtUp::default()),
        Box::new(super::rejoin_stability::RejoinStability),
        Box::new(super::needless_elections::NeedlessElections::default()),
        Box::new(super::leadership_transfer::LeadershipTransfer),
        Box::new(super::follower_catch_up::FollowerCatchUp),
        Box::new(super::bounded_exchanges::BoundedExchanges),
        Box::new(super::repeated_parts::RepeatedParts::default()),
        Box::new(super::heartbeat_rate::HeartbeatRate::default()),
        Box::new(super::needless_snapshots::NeedlessSnapshots::default()),
        Box::new(super::resource_limits::ResourceLimits::default()),
        Box::new(super::administration::Administration::default()),
        Box::new(super::admissions::Admissions::default()),
        Box::new(super::answers::Answers::default()),
        Box::new(super::election_timing::ElectionTiming::default()),
        Box::new(super::group_time::GroupTime::default()),
        Box::new(super::silent_members::SilentMembers::default()),
        Box::new(super::stale_acknowledgements::StaleAcknowledgements),
        Box::new(super::reasons::Events::default()),
    ];
    let first = for_exploration().into_iter().map(|it| it as Box<dyn Checker>);
    first.chain(others).chain(collection_rules::checkers()).collect()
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
        Box::new(super::unexpected_errors::UnexpectedErrors::default()),
        Box::new(super::index_monotonicity::IndexMonotonicity::default()),
        Box::new(super::term_monotonicity::TermMonotonicity::default()),
        Box::new(super::election_safety::ElectionSafety::default()),
        Box::new(super::vote_durability::VoteDurability),
        Box::new(super::vote_uniqueness::VoteUniqueness::default()),
        Box::new(super::acknowledgement_durability::AcknowledgementDurability::default()),
        Box::new(super::log_matching::LogMatching::default()),
        Box::new(super::leader_append_only::LeaderAppendOnly::default()),
        Box::new(super::leader_completeness::LeaderCompleteness::default()),
        Box::new(super::commit_quorum::CommitQuorum::default()),
        Box::new(super::commit_term::CommitTerm::default()),
        Box::new(super::fence_order::FenceOrder::default()),
        Box::new(super::commit_immutability::CommitImmutability::default()),
        Box::new(super::state_machine_safety::StateMachineSafety::default()),
    ]
}

/// Returns the checkers for a run with forged messages. All others assume that members are
/// trustworthy.
#[must_use]
pub fn for_hostile_runs() -> Vec<Box<dyn Checker>> {
    vec![Box::new(super::resource_limits::ResourceLimits::for_hostile_run())]
}

#[cfg(test)]
mod tests {
    use crate::checkers::testing::Recording;

    #[test]
    fn each_checker_accepts_correct_groups() {
        for recording in [Recording::correct(), Recording::of_snapshots(), Recording::of_return(3)]
        {
            let checkers = super::all().into_iter();
            let violations =
                Vec::from_iter(checkers.filter_map(|mut it| recording.replay(&mut *it).err()));
            assert_eq!(violations, []);
        }
    }
}
