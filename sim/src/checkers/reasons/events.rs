//! Checks that each event has its cause in the step that emits it, or earlier in the run.

#![expect(clippy::wildcard_enum_match_arm, reason = "an event without an arm is rejected")]

use hamok::NodeId;
use hamok::embedding::{Admission, Envelope, Identity, Input, Peer};
use hamok::events::{Diagnostic, DropReason, Event, VoteRefusal};
use hamok::internal::{AdminRequest, LogPart, SortedMap, SortedSet};
use hamok::operating::{ChangeRefusal, GroupVersion, Index, JoinRefusal, Membership, Role};
use hamok::stores::{RemoteRefusal, RemoteResult};

use super::queues::ENTRY_BYTES;
use crate::checkers::committed_members::CommittedMembers;
use crate::checkers::rule::Rule;
use crate::checkers::steps::{earliest_tick, elections, events, requests};
use crate::observation::{Cluster, Invariant, Step, Subject};

#[derive(Debug, Default)]
pub(crate) struct Events {
    members: CommittedMembers,
    is_lobby: bool,
    /// The incarnations that were asked to leave.
    leavers: SortedSet<Peer>,
    /// The nodes whose disk was replaced by an older copy.
    outdated: SortedSet<NodeId>,
    /// The tick in which each leader has started its last transfer.
    transfers: SortedMap<NodeId, u64>,
    has_lost_group: bool,
    /// The senders that belong to another group.
    foreign: Vec<Identity>,
}

impl Rule for Events {
    const INVARIANT: Invariant = Invariant::new("EC", "each event has a cause");
    const SUBJECTS: &[Subject] = &[Subject::COMMIT, Subject::UNUSUAL];

    fn on_group_lost(&mut self) {
        *self = Self { has_lost_group: true, ..Self::default() };
    }

    fn on_old_copy(&mut self, node: NodeId) {
        self.outdated.insert(node);
    }

    fn on_foreign_sender(&mut self, sender: Identity) {
        if !self.foreign.contains(&sender) {
            self.foreign.push(sender);
        }
    }

    fn on_lobby(&mut self) {
        self.is_lobby = true;
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.members.update(cluster, step);
        if requests(step).any(|(_, it)| it.administration() == Some(&AdminRequest::Leave)) {
            self.leavers.insert(step.after.identity.peer);
        }
        let unexplained = events(step).find(|event| !self.is_explained(event, cluster, step));
        unexplained.map_or(Ok(()), |it| Err(format!("{it:?}")))
    }
}

impl Events {
    fn is_explained(&mut self, event: &Event, cluster: &Cluster<'_>, step: &Step<'_>) -> bool {
        let (Step { before, after, .. }, node) = (step, || cluster.node(step.node));
        let (sent, got) = (|id, kind| has_sent(step, id, kind), |kind| has_received(step, kind));
        match *event {
            Event::RoleChanged { role, .. } => {
                !matches!(role, Role::PreCandidate | Role::Candidate)
                    || [before, after].iter().any(|it| !it.halted && !is_removed(it.membership))
            }
            Event::LeaderChanged { leader, .. } => {
                leader.is_none_or(|it| it == step.node || sent(it, ""))
            }
            Event::GroupFounded { group } => {
                after.group == Some(group) && before.committed == Index::ZERO
            }
            Event::GroupJoined { group } => before.group.is_none() && after.group == Some(group),
            Event::Diagnostic(Diagnostic::GroupExists { peer, .. }) => sent(peer.id, "HelloReply"),
            Event::Heartbeat { leader } => {
                leader == after.identity || sent(leader.peer.id, "Heartbeat")
            }
            Event::Removed { index, rejoins } => self.is_removed_at(index, rejoins, step),
            Event::JoinRequested { identity, .. } => {
                node().config.admission == Admission::Manual && sent(identity.peer.id, "HelloReply")
            }
            Event::PeerIntroduced { .. } => got("Join") || got("Redirect"),
            Event::JoinRefused { leader, reason } => {
                sent(leader.id, "JoinRefused")
                    && (is_join_refused(reason, leader.id, cluster, step)
                        || self.is_lobby && is_of_lobby(reason))
            }
            Event::Diagnostic(Diagnostic::TransferStarted { to }) => {
                self.transfers.insert(step.node, earliest_tick(cluster, step));
                [before, after].iter().any(|it| it.configuration.voters().any(|it| it.id == to))
            }
            Event::Diagnostic(Diagnostic::TransferFailed { .. }) => {
                self.transfers.remove(&step.node).is_some_and(|started| {
                    node().ticks >= started + node().config.election_timeout.get()
                })
            }
            Event::StorageLost { .. } | Event::StorageOutdated { .. } => {
                self.outdated.contains(&step.node)
            }
            Event::Diagnostic(Diagnostic::EnvelopeDropped { from, reason }) => {
                self.is_dropped(from, reason, cluster, step)
            }
            _ => is_of_replication(event, cluster, step) || is_of_state(event, cluster, step),
        }
    }

    /// A committed configuration lacks the node. The node returns if it is absent and was not asked to leave.
    fn is_removed_at(&self, index: Index, rejoins: bool, step: &Step<'_>) -> bool {
        let (me, known) = (step.after.identity.peer, step.before.committed);
        let is_outdated =
            index <= known && self.members.at(known).is_some_and(|it| it.contains(me));
        self.members.at(index).is_some_and(|members| {
            let is_absent = members.absent().any(|it| it == me);
            let has_left = is_absent && self.leavers.contains(&me);
            !members.contains(me) && !is_outdated && (rejoins == is_absent || has_left)
        })
    }

    fn is_dropped(
        &self,
        from: Identity,
        reason: DropReason,
        cluster: &Cluster<'_>,
        step: &Step<'_>,
    ) -> bool {
        let Step { before, after, .. } = step;
        step.received().filter(|it| it.from() == from).any(|envelope| match reason {
            DropReason::WrongNode => envelope.to() != step.node,
            DropReason::WrongLife { .. } => envelope.receiver() != Some(after.identity),
            DropReason::WrongGroup => {
                before.group.is_none() || self.has_lost_group || self.foreign.contains(&from)
            }
            DropReason::StaleSender { newest } => {
                newest != from.life && newest.number() >= from.life.number()
            }
            DropReason::Starting => {
                before.load.unconfirmed_writes + after.load.unconfirmed_writes > 0
            }
            DropReason::StorageFailed => after.membership == Membership::OutOfService,
            DropReason::Busy => {
                let limit = cluster.node(step.node).config.max_log_bytes.saturating_mul(3);
                // One step may append, drop the next envelope, and then compact the log.
                let received: u64 = step.received().map(appended_bytes).sum();
                after.load.log_bytes.max(before.load.log_bytes + received) > limit
            }
            DropReason::NotAMember => {
                [before, after].iter().any(|it| !it.configuration.contains(from.peer))
            }
            DropReason::StaleTerm { ours } => (before.term..=after.term).contains(&ours),
            DropReason::Unexpected => !matches!(
                envelope.kind(),
                "Hello" | "PreVote" | "RequestVote" | "Heartbeat" | "Commit" | "Stored"
            ),
            DropReason::ProtocolViolation(_) | _ => false,
        })
    }
}

/// Returns at least what the entries in an envelope add to a log.
fn appended_bytes(envelope: &Envelope) -> u64 {
    let Some(LogPart::Entries { previous, last }) = envelope.log_part() else { return 0 };
    envelope.encode().len() as u64 + (last.get() - previous.get()) * ENTRY_BYTES
}

/// Returns whether an event of elections, logs or snapshots has its cause.
fn is_of_replication(event: &Event, cluster: &Cluster<'_>, step: &Step<'_>) -> bool {
    let (Step { before, after, .. }, node) = (step, || cluster.node(step.node));
    let (sent, got) = (|id, kind| has_sent(step, id, kind), |kind| has_received(step, kind));
    match *event {
        Event::Diagnostic(Diagnostic::VoteRefused { candidate, term, pre_vote, reason }) => {
            match reason {
                VoteRefusal::StaleTerm { ours } => term < ours || pre_vote && term == ours,
                VoteRefusal::LeaderAlive { leader } => {
                    before.leader == Some(leader)
                        || sent(leader, "")
                        || leader == step.node && elections(step).next().is_some()
                }
                VoteRefusal::LogBehind { ours, theirs } => {
                    (theirs.term, theirs.index) < (ours.term, ours.index)
                }
                VoteRefusal::AlreadyVoted { candidate: other } => {
                    !pre_vote
                        && step
                            .received()
                            .any(|it| it.from().peer.id == candidate && it.from().peer != other)
                }
                _ => false,
            }
        }
        Event::Diagnostic(Diagnostic::AppendRefused { leader, previous, .. }) => {
            let has_entry =
                node().issued.entry(previous.index).is_some_and(|it| it.id() == previous);
            sent(leader, "AppendEntries") && (!has_entry || before.last != after.last)
        }
        Event::Diagnostic(Diagnostic::LogTruncated { kept }) => {
            got("AppendEntries") && kept >= before.committed
        }
        Event::Diagnostic(Diagnostic::SnapshotSent { to, .. }) => sent(to, "InstallSnapshotReply"),
        Event::Diagnostic(Diagnostic::SnapshotTaken { last, .. }) => last.index <= after.applied,
        Event::Diagnostic(Diagnostic::SnapshotInstalled { last }) => {
            got("InstallSnapshot") && last.index > before.committed
        }
        Event::SnapshotRefused { .. } => {
            let mut states = cluster.nodes.values().filter_map(|it| it.status.as_ref());
            states.any(|it| it.load.state_bytes > node().config.max_snapshot_bytes / 2)
        }
        Event::SnapshotLoaded { last } => last.index <= after.snapshot.index,
        _ => false,
    }
}

/// Returns whether an event of the state or of a store has its cause.
fn is_of_state(event: &Event, cluster: &Cluster<'_>, step: &Step<'_>) -> bool {
    let (Step { after, inputs, .. }, node) = (step, || cluster.node(step.node));
    match *event {
        Event::Restored { index, .. } => index <= after.snapshot.index.min(after.applied),
        Event::Difference(_) => node().config.report_differences,
        Event::Unreported { index, .. } => step.before.applied < index && index <= after.applied,
        Event::Closed { .. } | Event::Reopened { .. } | Event::Stopped => {
            requests(step).any(|(_, it)| it.demand().waits_for.is_none())
        }
        Event::RemoteRefused { reason, .. } => {
            inputs.iter().any(|it| is_refused_by_store(reason, it))
        }
        Event::Diagnostic(Diagnostic::RemoteResultIgnored { call }) => {
            inputs.iter().any(|it| matches!(it, Input::Remote(id, _) if *id == call))
        }
        Event::StorageFailed { write } => {
            inputs.iter().any(|it| matches!(it, Input::PersistFailed(id) if *id == write))
        }
        Event::Diagnostic(Diagnostic::PeerStarted { identity }) => {
            step.received().any(|it| it.from() == identity)
        }
        Event::Diagnostic(Diagnostic::StateFull { bytes, limit, .. }) => bytes > limit,
        // The table names the checkers that judge these.
        Event::LocksUncertain
        | Event::LocksConfirmed
        | Event::OwnershipLost(_)
        | Event::ReplayStarted
        | Event::ReplayFinished
        | Event::PeerUnresponsive { .. }
        | Event::MembersChanged { .. }
        | Event::Message { .. }
        | Event::Emitted(_)
        | Event::Committed { .. }
        | Event::Diagnostic(Diagnostic::Applied { .. })
        | Event::Changed(_)
        | Event::Diagnostic(Diagnostic::SessionExpired { .. })
        | Event::CommandUnreadable { .. }
        | Event::Diagnostic(Diagnostic::ConfirmationIgnored)
        | Event::VersionUnsupported { .. }
        | Event::Diagnostic(Diagnostic::RequestIdInUse { .. }) => true,
        _ => false,
    }
}

/// Returns whether the step receives a message of that node whose kind begins with `kind`.
fn has_sent(step: &Step<'_>, id: NodeId, kind: &str) -> bool {
    step.received().any(|it| it.from().peer.id == id && it.kind().starts_with(kind))
}

fn has_received(step: &Step<'_>, kind: &str) -> bool {
    step.received().any(|it| it.kind() == kind)
}

fn is_join_refused(
    reason: JoinRefusal,
    leader: NodeId,
    cluster: &Cluster<'_>,
    step: &Step<'_>,
) -> bool {
    let own = &cluster.node(step.node).config;
    match reason {
        JoinRefusal::NotAdmitted => cluster.nodes.get(&leader).is_none_or(|it| {
            let admission = &it.config.admission;
            *admission == Admission::Manual
                || matches!(admission, Admission::Only(ids) if !ids.contains(&own.id))
        }),
        JoinRefusal::Version(GroupVersion::Format(needed)) => own.newest_version < needed,
        JoinRefusal::Version(GroupVersion::Schema(needed)) => own.schema_version < needed,
        JoinRefusal::Change(ChangeRefusal::TooManyMembers) => cluster.nodes.len() > 31,
        JoinRefusal::Version(_) | JoinRefusal::Change(_) | _ => false,
    }
}

/// A full, closed or ended lobby uses these codes. Rule LS of the evenings judges its refusals.
fn is_of_lobby(reason: JoinRefusal) -> bool {
    use ChangeRefusal::{NoSuchMember, NoVoterLeft, TooManyMembers};
    matches!(reason, JoinRefusal::Change(TooManyMembers | NoSuchMember { .. } | NoVoterLeft))
}

fn is_refused_by_store(reason: RemoteRefusal, input: &Input) -> bool {
    let Input::Remote(_, result) = input else { return false };
    *result == RemoteResult::Refused(reason)
        || matches!(result, RemoteResult::Read { row: Some((group, _)), .. } if reason == RemoteRefusal::OtherGroup { group: *group })
}

fn is_removed(membership: Membership) -> bool {
    matches!(membership, Membership::Removed | Membership::Returning)
}
