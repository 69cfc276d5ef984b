//! The list of all checkers.

use super::collection_rules;
use super::fork::Fork;
use crate::observation::{Checker, Invariant};
use crate::workload;
use crate::world::{BACKLOGS, BACKUP, BUNDLES, PROMISE};

/// Where a checker applies besides the world of nodes, and why not elsewhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scope {
    /// To each group of whole servers.
    Servers,
    /// Not to a recovered group. The checker follows the members or the data from the first entry on, and such a
    /// group begins with a snapshot.
    FromFirstEntry,
    /// Not to a recovered group, and not to one with clients. The checker has a model of the sessions, which lacks
    /// those of clients. EO, PV and RL judge the outcomes of their calls.
    WithoutClients,
    /// Not to servers. The checker judges a phase that only the world of nodes stages. Deployments have their own
    /// rule LV, and require that slow links cause no election.
    StagedPhase,
    /// Not to servers. The checker needs the step that has sent each message, which a connection does not carry.
    /// Deployments bound the steps per second (BM), and require that a large value is sent once (SO).
    MessageOrigins,
}

struct Listed {
    checker: Box<dyn Checker>,
    scope: Scope,
}

/// Returns all checkers for one run.
#[must_use]
pub fn all() -> Vec<Box<dyn Checker>> {
    select(|_| true)
}

/// What decides which checkers apply to a group of whole servers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ServerGroup {
    /// Whether it began with the data of another group.
    pub(crate) is_recovered: bool,
    pub(crate) has_clients: bool,
}

/// Returns the checkers for a group of whole servers.
pub(crate) fn for_servers(group: ServerGroup) -> Vec<Box<dyn Checker>> {
    select(|scope| scope.obstacle(group).is_none())
}

/// Returns the invariants that are not checked in a group of whole servers, each with the reason.
pub(crate) fn omitted_for_servers(group: ServerGroup) -> Vec<(Invariant, &'static str)> {
    let mut omitted = Vec::new();
    for listed in list() {
        if let Some(reason) = listed.scope.obstacle(group) {
            omitted.push((listed.checker.invariant(), reason));
        }
    }
    omitted
}

impl Scope {
    /// Returns why a checker does not apply to a group of whole servers.
    fn obstacle(self, group: ServerGroup) -> Option<&'static str> {
        match self {
            Self::FromFirstEntry | Self::WithoutClients if group.is_recovered => {
                Some("a recovered group begins with a snapshot, not with the first entry")
            }
            Self::WithoutClients if group.has_clients => {
                Some("its model of the sessions lacks those of clients")
            }
            Self::StagedPhase => Some("it needs a scripted phase that runs with servers lack"),
            Self::MessageOrigins => {
                Some("a connection does not show which step has sent a message")
            }
            Self::Servers | Self::FromFirstEntry | Self::WithoutClients => None,
        }
    }
}

fn select(applies: impl Fn(Scope) -> bool) -> Vec<Box<dyn Checker>> {
    let selected = list().into_iter().filter(|listed| applies(listed.scope));
    selected.map(|listed| listed.checker).collect()
}

fn list() -> Vec<Listed> {
    use Scope::{FromFirstEntry, MessageOrigins, Servers, StagedPhase, WithoutClients};

    fn listed<C: Checker + Default + 'static>(scope: Scope) -> Listed {
        Listed { checker: Box::new(C::default()), scope }
    }

    let mut all = Vec::new();
    for checker in for_exploration() {
        all.push(Listed { checker, scope: Servers });
    }
    all.extend([
        listed::<super::snapshot_correctness::SnapshotCorrectness>(Servers),
        listed::<super::configuration_safety::ConfigurationSafety>(Servers),
        listed::<super::exactly_once::ExactlyOnce>(Servers),
        listed::<super::linearizability::Linearizability>(Servers),
        listed::<super::liveness::Liveness>(StagedPhase),
        listed::<super::leader_without_quorum::LeaderWithoutQuorum>(Servers),
        listed::<super::voter_caught_up::VoterCaughtUp>(FromFirstEntry),
        listed::<super::rejoin_stability::RejoinStability>(StagedPhase),
        listed::<super::needless_elections::NeedlessElections>(StagedPhase),
        listed::<super::leadership_transfer::LeadershipTransfer>(StagedPhase),
        listed::<super::follower_catch_up::FollowerCatchUp>(StagedPhase),
        listed::<super::bounded_exchanges::BoundedExchanges>(MessageOrigins),
        listed::<super::repeated_parts::RepeatedParts>(MessageOrigins),
        listed::<super::heartbeat_rate::HeartbeatRate>(Servers),
        listed::<super::needless_snapshots::NeedlessSnapshots>(MessageOrigins),
        listed::<super::resource_limits::ResourceLimits>(Servers),
        listed::<super::administration::Administration>(FromFirstEntry),
        listed::<super::admissions::Admissions>(FromFirstEntry),
        listed::<super::answers::Answers>(WithoutClients),
        listed::<super::election_timing::ElectionTiming>(Servers),
        listed::<super::group_time::GroupTime>(FromFirstEntry),
        listed::<super::silent_members::SilentMembers>(FromFirstEntry),
        listed::<super::stale_acknowledgements::StaleAcknowledgements>(Servers),
        listed::<super::reasons::Events>(FromFirstEntry),
        listed::<super::remote_outcomes::RemoteOutcomes>(FromFirstEntry),
        listed::<super::store_problems::StoreProblems>(FromFirstEntry),
    ]);
    for checker in collection_rules::checkers() {
        all.push(Listed { checker, scope: FromFirstEntry });
    }
    all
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
