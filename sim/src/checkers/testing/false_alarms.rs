//! Correct runs that a checker has rejected. Each test asserts that its group reaches the situation.

use hamok::codecs::Bytes;
use hamok::embedding::{
    Incarnation, Input, Outcome, Output, Peer, RequestId, Sequence, open_session,
};
use hamok::events::{Diagnostic, DropReason, Event};
use hamok::operating::{MemberChange, Role, Term, change_members, transfer_leadership};
use hamok::{Call, Config, Emitter, Map, NodeId, NotExecuted, Ticks, Unknown};

use super::group::Group;
use super::recording::{RecordedEvent, RecordedStep, Recording};
use crate::checkers::administration::Administration;
use crate::checkers::answers::Answers;
use crate::checkers::commit_quorum::CommitQuorum;
use crate::checkers::reasons::Events;
use crate::checkers::silent_members::SilentMembers;
use crate::observation::Checker;
use crate::setup::parts_of;

impl Group {
    /// Lets a node request a change. It is not committed while these disks are slow.
    fn begin_slow_change(&mut self, node: NodeId, slow_disks: [NodeId; 2]) {
        self.slow_disks.extend(slow_disks);
        self.request(node, add_learner(8));

        let status = self.status(self.leader());
        assert!(status.committed < status.configuration_index);
    }

    /// Returns the nodes of a group of this size. The leader is first.
    fn by_role<const SIZE: usize>(&self) -> [NodeId; SIZE] {
        let mut ids = std::array::from_fn(|n| NodeId::new(n as u64 + 1));
        ids.sort_by_key(|id| *id != self.leader());
        ids
    }

    /// Restarts a subscriber. The command that ends its former subscription does not reach the leader.
    fn restart_with_own_command(&mut self, node: NodeId) {
        self.request(node, NEWS.subscribe("old", ()));
        self.pass_time(4);
        self.crash(node);

        self.holds = Some("Propose");
        self.start(node);
        self.pass_time(4);
        assert!(self.status(node).ready);
        // This opens its session.
        self.release();
    }

    fn outcome(&self, id: RequestId) -> Option<&Outcome> {
        self.replies.get(&id).map(hamok::embedding::Reply::outcome)
    }

    #[track_caller]
    fn assert_accepted(&self) {
        assert_eq!(self.recording.replay(&mut Administration::default()), Ok(()));
    }
}

const NEWS: Emitter<u8> = Emitter::new("news");
const SCORES: Map<u8, String> = Map::new("scores");
const BUSY: Outcome = Outcome::NotExecuted(NotExecuted::Busy);

fn add_learner(id: u64) -> Call<()> {
    let peer = Peer { id: NodeId::new(id), incarnation: Incarnation::new(id) };
    change_members([MemberChange::Add {
        peer,
        metadata: Bytes::default(),
        voter: false,
        replaces: None,
    }])
}

#[test]
fn a_leader_repeats_its_transfer_that_has_waited_behind_another_one() {
    let mut group = Group::founded(4, |_| {});
    let [leader, rival, target, other] = group.by_role();
    group.begin_slow_change(other, [leader, target]);
    group.request(rival, transfer_leadership(Some(target)));
    group.request(target, add_learner(9));
    let own = group.request(leader, transfer_leadership(Some(other)));

    group.isolated.insert(target);
    while group.status(leader).transferring_to.is_none() {
        group.confirm(leader);
    }
    group.pass_time(9);

    // The answer "later" waits for a quorum until the first transfer has failed.
    group.holds = Some("HeartbeatReply");
    group.restore_disk(leader);
    group.pass_time(1);
    group.holds = None;
    group.release();
    group.pass_time(8);
    assert_eq!((group.status(leader).transferring_to, group.outcome(own)), (None, None));

    group.pass_time(20);
    assert!(matches!(group.outcome(own), Some(Outcome::Done { .. })));
    group.assert_accepted();
}

#[test]
fn a_request_may_time_out_after_the_leader_has_deferred_it() {
    let mut group = Group::founded(3, |_| {});
    let [leader, second, third] = group.by_role();
    group.begin_slow_change(third, [second, third]);
    group.isolated.insert(third);
    group.request(leader, transfer_leadership(Some(third)));

    // Without an answer, the node would ask again after 30 ticks.
    let call = transfer_leadership(Some(second)).with_timeout(Ticks::new(34));
    let request = group.request(second, call);
    group.pass_time(27);
    group.restore_disk(second);
    group.pass_time(8);

    let sent = group.recording.steps().filter(|step| step.node == second && step.sends("Admin"));
    assert_eq!(sent.count(), 1);
    assert!(matches!(
        group.outcome(request),
        Some(Outcome::Unknown(Unknown::TimedOut) | Outcome::NotExecuted(_))
    ));
    group.assert_accepted();
}

#[test]
fn a_transfer_completes_if_its_target_counts_its_votes_after_a_later_election() {
    let mut group = Group::founded(5, |_| {});
    let [others @ .., target, caller] = group.by_role::<5>();

    group.holds = Some("RequestVoteReply");
    let request = group.request(caller, transfer_leadership(Some(target)));
    group.holds = None;
    assert_eq!(group.status(target).role, Role::Candidate);

    group.isolated.extend([target, caller]);
    for _ in 0..60 {
        others.iter().for_each(|id| group.pass_time_at(*id, 1));
    }
    assert!(group.status(group.leader()).term > group.status(target).term);
    assert_eq!(group.outcome(request), None);

    group.isolated = others.into_iter().collect();
    group.release();
    assert!(matches!(group.outcome(request), Some(Outcome::Done { .. })));
    group.assert_accepted();
}

/// A founder is cut off, and the others found a second group. Its message then arrives on an earlier connection.
#[test]
fn a_node_may_drop_the_message_of_an_abandoned_founder() {
    let mut sender = None;
    let recording = Recording::of_healthy(3).with_change(|step| {
        let [Input::Receive(envelope)] = &step.inputs[..] else { return false };
        if step.before.group.is_none() {
            return false;
        }

        let from = envelope.from();
        let reason = DropReason::WrongGroup;
        step.outputs
            .push(Output::Event(Event::Diagnostic(Diagnostic::EnvelopeDropped { from, reason })));
        sender = Some(from);
        true
    });
    super::assert_reports::<Events>(&recording, "WrongGroup");

    let mut checker = Events::default();
    checker.on_foreign_sender(sender.expect("a step was changed"));
    assert_eq!(recording.replay(&mut checker), Ok(()));
}

#[test]
fn only_the_step_to_version_8_may_ignore_a_silent_member() {
    let objects = |configure: fn(&mut Config)| {
        let mut recording = Group::founded(3, configure).recording;
        let switches = |it: &RecordedStep| {
            it.before.role == Role::Leader
                && it.after.configuration.version() > it.before.configuration.version()
        };
        recording.find_step(switches).node_state().ticks += 100;
        let last = recording
            .events
            .iter()
            .position(|it| matches!(it, RecordedEvent::Step(step) if switches(step)));
        recording.events.truncate(last.unwrap() + 1);

        let result = recording.replay(&mut SilentMembers::default());
        result.is_err_and(|it| it.to_string().contains("silent or older"))
    };

    assert!(objects(|config| config.newest_version += 1));
    assert!(!objects(|config| (config.founding_version, config.newest_version) = (1, 8)));
}

/// The simulator of whole servers gives a late leader a low priority, to excuse its handover.
#[test]
fn a_deposed_leader_may_choose_a_successor_that_leads_with_a_low_priority() {
    for (role, is_accepted) in [(Role::Leader, true), (Role::Follower, false)] {
        let mut group = Group::founded(3, |_| {});
        group.request(group.leader(), transfer_leadership(None));

        let step = group.recording.find_step(|step| step.after.transferring_to.is_some());
        let successor = step.nodes.get_mut(&step.after.transferring_to.unwrap()).unwrap();
        successor.config.priority = hamok::embedding::Priority::Low;
        successor.status.as_mut().unwrap().role = role;

        let result = group.recording.replay(&mut SilentMembers::default());
        assert_eq!(result.is_ok(), is_accepted, "{result:?}");
    }
}

/// With the reply of its former life, the voters that have replied would be a quorum.
#[test]
fn a_request_may_wait_for_another_reply_of_a_voter_that_has_restarted() {
    let mut group = Group::founded(5, |config| config.heartbeat_interval = Ticks::new(1));
    let [leader, restarted, late, fourth, fifth] = group.by_role();
    group.isolated.extend([late, fourth, fifth]);
    let id = group.request(leader, transfer_leadership(Some(leader)));
    group.pass_time(2);

    group.crash(restarted);
    group.start(restarted);
    group.isolated.insert(restarted);
    group.isolated.remove(&late);
    group.pass_time(1);
    assert_eq!(group.outcome(id), None);

    group.isolated.clear();
    group.pass_time(1);
    assert!(matches!(group.outcome(id), Some(Outcome::Done { .. })));
    group.assert_accepted();
}

#[test]
fn a_read_may_time_out_behind_the_end_of_a_former_subscription() {
    let mut group = Group::founded(3, |_| {});
    let [_, node, _] = group.by_role();
    group.restart_with_own_command(node);

    let read = group.request(node, SCORES.read(1));
    group.pass_time(70);
    assert_eq!(group.outcome(read), Some(&Outcome::NotExecuted(NotExecuted::TimedOut)));
    assert_eq!(group.recording.replay(&mut Answers::default()), Ok(()));
}

#[test]
fn the_end_of_a_former_subscription_may_fill_the_window_although_another_session_works() {
    let mut group = Group::founded(3, |config| {
        config.sessions.window = 8;
        config.max_pending_requests = 8;
    });
    let [leader, node, _] = group.by_role();
    let (request, ticket) = parts_of(open_session());
    let opening = RequestId::new(1_000);
    group.step(leader, Input::Request(opening, request));
    group.settle();
    let session = ticket.redeem(group.replies.remove(&opening).unwrap()).unwrap();
    group.restart_with_own_command(node);

    group.holds = None;
    let first = Sequence::new(1);
    let other = group.request(node, SCORES.set(0, "").in_session(session, first, first));
    assert!(matches!(group.outcome(other), Some(Outcome::Done { .. })));

    group.holds = Some("Propose");
    let commands = Vec::from_iter((0..8).map(|key| group.request(node, SCORES.set(key, ""))));
    assert_eq!((group.outcome(commands[6]), group.outcome(commands[7])), (None, Some(&BUSY)));
    assert_eq!(group.recording.replay(&mut Answers::default()), Ok(()));
}

#[test]
fn an_event_may_be_refused_when_its_node_has_returned_to_the_group() {
    let mut group = Group::founded(3, |config| config.max_pending_events = 1);
    let [leader, node, _] = group.by_role();
    group.request(leader, NEWS.subscribe("score", ()));
    group.pass_time(4);
    let peer = group.status(node).identity.peer;

    group.holds = Some("PublishReply");
    group.request(node, NEWS.publish("score", 1));
    group.request(leader, change_members([MemberChange::Remove(node)]));
    let event = group.request(node, NEWS.publish("score", 2));
    assert_eq!(group.outcome(event), None);

    let add = MemberChange::Add { peer, metadata: Bytes::default(), voter: false, replaces: None };
    group.request(leader, change_members([add]));
    group.pass_time(4);
    assert_eq!(group.outcome(event), Some(&BUSY));
    assert_eq!(group.recording.replay(&mut Answers::default()), Ok(()));
}

#[test]
fn a_node_may_be_busy_with_entries_that_the_same_step_appends_and_compacts() {
    let mut group = Group::founded(3, |config| config.max_log_bytes = 2_000);
    let [leader, node, _] = group.by_role();
    group.request(leader, SCORES.set(1, "x".repeat(7_000)));

    let with_busy_step = |is_large: bool| {
        group.recording.clone().with_change(|step| {
            let [Input::Receive(envelope)] = &step.inputs[..] else { return false };
            if step.node != node
                || envelope.log_part().is_none()
                || (envelope.encode().len() > 7_000) != is_large
            {
                return false;
            }

            let dropped =
                Diagnostic::EnvelopeDropped { from: envelope.from(), reason: DropReason::Busy };
            step.outputs.push(Output::Event(Event::Diagnostic(dropped)));
            step.after.load.log_bytes = 0;
            true
        })
    };
    assert_eq!(with_busy_step(true).replay(&mut Events::default()), Ok(()));
    super::assert_reports::<Events>(&with_busy_step(false), "Busy");
}

/// The entry is between the joint configuration and the final one. Only the leader has it, which suffices in the final one.
#[test]
fn a_leader_may_commit_with_its_latest_configuration_in_the_step_that_deposes_it() {
    let mut group = Group::founded(3, |_| {});
    let [leader, second, third] = group.by_role();
    group.set(leader, "a", "opens the session");
    group.slow_disks.extend([second, third]);
    group.request(leader, change_members([second, third].map(MemberChange::Remove)));
    group.slow_disks.insert(leader);
    group.request(leader, SCORES.set(1, ""));
    let index = group.status(leader).last.index;
    group.confirm(second);
    group.settle();
    group.confirm(leader);

    let last =
        group.recording.find_step(|step| step.node == leader && step.after.committed == index);
    assert!(last.after.configuration_index > index);
    let term = Term::new(last.after.term.get() + 1);
    last.after.term = term;
    last.after.role = Role::Follower;
    last.outputs.push(Output::Event(Event::RoleChanged { term, role: Role::Follower }));
    assert_eq!(group.recording.replay(&mut CommitQuorum::default()), Ok(()));

    let last = group.recording.find_step(|step| step.after.term == term);
    last.outputs.rotate_right(1);
    super::assert_reports::<CommitQuorum>(&group.recording, "only durable on");
}
