//! The state of all members, as one server finds it.

use std::time::Duration;

use hamok::NodeId;
use hamok::embedding::Peer;
use hamok::operating::{GroupId, Index, ProblemKind, Severity, Status, Term};
use hamok_server::health::{Finding, highest_state_limit, is_changing, spare_voters};
use hamok_server::{MemberReport, Release, Server};
use serde::{Deserialize, Serialize};

/// The state of a group, as one server finds it.
// Sent to operators. Further fields must follow at the end, and zeros must be their default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct GroupStatus {
    /// The name of the cluster.
    pub cluster: String,
    /// The group of the server.
    pub group: Option<GroupId>,
    /// Its leader.
    pub leader: Option<NodeId>,
    /// Its term.
    pub term: Term,
    /// The last index that is known to be committed.
    pub committed: Index,
    /// The format version of the group's commands.
    pub format_version: u8,
    /// The schema version that all members support.
    pub schema_version: u32,
    /// The members, sorted by address.
    pub members: Vec<MemberStatus>,
    /// How many more voters may fail. Negative if so many are lacking for a majority.
    pub may_fail: i64,
    /// Whether the voters are changing, or a learner is about to become one.
    pub is_changing: bool,
    /// The [problem](Status::problem) of the server, or else the first of `problems` that is an error.
    pub problem: Option<String>,
    /// The problems of the group and of all members. The gravest is first.
    pub problems: Vec<Finding>,
    /// The size of the state.
    pub state: Option<StateSize>,
    /// The five largest collections. The largest is first.
    pub largest: Vec<CollectionSize>,
    /// The members that serve [clients](hamok::manual::clients), and how many each of them has.
    pub clients: Vec<(NodeId, u64)>,
    /// The releases of the members that answer.
    pub releases: Vec<(NodeId, Release)>,
}

/// The size of the state, and its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StateSize {
    /// The bytes that the limit counts.
    pub bytes: u64,
    /// The [limit](hamok::operating::set_state_limit), if there is one.
    pub limit: Option<u64>,
    /// The highest limit with which each member that reports its `max_snapshot_bytes` can receive the state.
    pub highest_limit: u64,
}

/// The size of one collection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CollectionSize {
    /// Its name.
    pub name: String,
    /// The name of its kind, such as `queue`.
    pub kind: String,
    /// The number of its entries, values, fields or jobs.
    pub items: u64,
    /// Its part of [`StateSize::bytes`].
    pub bytes: u64,
}

/// The state of one member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MemberStatus {
    /// Its seat.
    pub id: NodeId,
    /// Its last known address.
    pub address: Option<String>,
    /// Whether it votes.
    pub is_voter: bool,
    /// Whether it answers and works.
    pub state: MemberState,
    /// How many entries it has stored and applied fewer than the most advanced member. `None` if it does not answer.
    pub lag: Option<u64>,
    /// For how long the server has found it missing.
    pub missing_for: Option<Duration>,
}

/// Whether a member answers and works.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberState {
    /// It has a leader, and has caught up since its start.
    Ready,
    /// It answers, but has no leader, is catching up, has halted, or its disk hangs.
    NotReady,
    /// No server with its data answers.
    Missing,
}

/// Whether a group works.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// All members are ready, and no problem is an [error](Severity::Error).
    Healthy,
    /// The group works, but a problem is an [error](Severity::Error). For example, a member is not ready.
    Degraded,
    /// The server has no leader, or too few voters answer.
    Unavailable,
}

impl GroupStatus {
    /// Combines the status of this node with the replies of the others.
    pub(crate) fn new(server: &Server, status: &Status, reports: &[MemberReport]) -> Self {
        let configuration = &status.configuration;
        let state = |peer: Peer| match reports.iter().find(|it| it.peer == peer) {
            Some(report) if report.is_ready => MemberState::Ready,
            Some(report) if report.missing_for.is_none() => MemberState::NotReady,
            Some(_) | None => MemberState::Missing,
        };
        let best = reports.iter().filter_map(|it| it.index).max();
        let member = |report: &MemberReport| MemberStatus {
            id: report.peer.id,
            address: report.address.clone(),
            is_voter: configuration.is_voter(report.peer),
            state: state(report.peer),
            lag: best.zip(report.index).map(|(best, index)| best - index),
            missing_for: report.missing_for,
        };
        let mut members: Vec<MemberStatus> = reports.iter().map(member).collect();
        members.sort_by(|one, other| one.address.cmp(&other.address));
        let has_leader = status.leader.is_some();
        let problems = server.findings(reports);
        let error = problems.iter().find(|it| it.severity == Severity::Error).map(|it| {
            it.server.as_ref().map_or_else(|| it.text.clone(), |at| format!("{at}: {}", it.text))
        });
        // These warnings are among `problems`, and leave the group healthy.
        let own_problem = status.problem.as_ref().filter(|it| {
            !matches!(
                it.kind(),
                ProblemKind::StoreFailing | ProblemKind::SlowSteps | ProblemKind::UndecodableJobs
            )
        });
        let own_limit = server.runner().map(|it| it.settings().config.max_snapshot_bytes);
        let accepted = reports.iter().filter_map(|it| it.max_snapshot_bytes).chain(own_limit).min();
        Self {
            cluster: server.cluster().to_owned(),
            group: status.group,
            leader: status.leader,
            term: status.term,
            committed: status.committed,
            format_version: configuration.version(),
            schema_version: configuration.schema_version(),
            members,
            may_fail: spare(configuration.old_voters().map(state), has_leader)
                .min(spare(configuration.new_voters().map(state), has_leader)),
            is_changing: is_changing(configuration),
            problem: own_problem.map(ToString::to_string).or(error),
            problems,
            state: accepted.map(|accepted| StateSize {
                bytes: status.load.data_bytes,
                limit: status.load.state_limit,
                highest_limit: highest_state_limit(accepted),
            }),
            largest: Vec::new(),
            clients: reports.iter().filter_map(|it| Some((it.peer.id, it.clients?))).collect(),
            releases: reports
                .iter()
                .filter_map(|it| Some((it.peer.id, it.release.clone()?)))
                .collect(),
        }
    }

    /// Returns whether the group works.
    #[must_use]
    pub fn health(&self) -> Health {
        let all_ready = self.members.iter().all(|it| it.state == MemberState::Ready);
        let has_error = self.problems.iter().any(|it| it.severity == Severity::Error);
        if self.leader.is_none() || spare(self.voters().map(|it| it.state), false) < 0 {
            Health::Unavailable
        } else if !has_error && all_ready && !self.is_changing && self.problem.is_none() {
            Health::Healthy
        } else {
            Health::Degraded
        }
    }

    /// Returns the members that vote.
    pub fn voters(&self) -> impl Iterator<Item = &MemberStatus> {
        self.members.iter().filter(|member| member.is_voter)
    }

    /// Returns how many more voters may fail once this member is, or is no longer, a voter.
    #[must_use]
    pub fn may_fail_with(&self, id: NodeId, is_voter: bool) -> i64 {
        let voters =
            self.members.iter().filter(|it| if it.id == id { is_voter } else { it.is_voter });
        spare(voters.map(|it| it.state), self.leader.is_some())
    }
}

impl MemberStatus {
    /// Returns its address, or else its id.
    #[must_use]
    pub fn name(&self) -> String {
        self.address.clone().unwrap_or_else(|| self.id.to_string())
    }
}

impl MemberState {
    /// Returns its name in metrics and in JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::NotReady => "not_ready",
            Self::Missing => "missing",
        }
    }
}

/// Returns by how many the working voters exceed a majority. Without a leader, none can be ready.
fn spare(voters: impl Iterator<Item = MemberState>, must_be_ready: bool) -> i64 {
    let works =
        |state| state == MemberState::Ready || state == MemberState::NotReady && !must_be_ready;
    spare_voters(voters.map(works))
}
