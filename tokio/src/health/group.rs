//! The state of all members, as one server finds it.

use std::time::Duration;

use hamok::{GroupId, Index, NodeId, Peer, Status, Term};
use hamok_server::MemberReport;
use serde::{Deserialize, Serialize};

/// The state of a group, as one server finds it.
// Sent to operators. Further fields must follow at the end of the frame.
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
    /// The [problem](Status::problem) of the server.
    pub problem: Option<String>,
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
    /// How many entries it has stored and applied fewer than the most advanced member. Servers of version
    /// 0.1.0 do not report it.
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
    /// All members are ready.
    Healthy,
    /// The group works, but a member is not ready, the members are changing, or the server has a problem.
    Degraded,
    /// The server has no leader, or too few voters answer.
    Unavailable,
}

impl GroupStatus {
    /// Combines the status of this node with the replies of the others.
    pub(crate) fn new(cluster: &str, status: &Status, reports: &[MemberReport]) -> Self {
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
        let is_promoted = |role| matches!(role, hamok::MemberRole::Learner { promote: true, .. });
        Self {
            cluster: cluster.to_owned(),
            group: status.group,
            leader: status.leader,
            term: status.term,
            committed: status.committed,
            format_version: configuration.version(),
            schema_version: configuration.schema_version(),
            members,
            may_fail: spare(configuration.old_voters().map(state), has_leader)
                .min(spare(configuration.new_voters().map(state), has_leader)),
            is_changing: configuration.is_joint()
                || configuration.members().any(|(_, it)| is_promoted(it.role)),
            problem: status.problem.as_ref().map(ToString::to_string),
        }
    }

    /// Returns whether the group works.
    #[must_use]
    pub fn health(&self) -> Health {
        let all_ready = self.members.iter().all(|it| it.state == MemberState::Ready);
        if self.leader.is_none() || spare(self.voters().map(|it| it.state), false) < 0 {
            Health::Unavailable
        } else if all_ready && !self.is_changing && self.problem.is_none() {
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
    let (all, working) =
        voters.fold((0, 0), |(all, working), it| (all + 1, working + i64::from(works(it))));
    working - (all / 2 + 1)
}
