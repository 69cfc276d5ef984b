//! Correct runs that a checker has rejected. Each test asserts that its group reaches the situation.

use hamok::codecs::Bytes;
use hamok::embedding::{Incarnation, Input, Outcome, Output, Peer, RequestId};
use hamok::events::{Diagnostic, DropReason, Event};
use hamok::operating::{MemberChange, Role, change_members, transfer_leadership};
use hamok::{Call, Config, NodeId, Ticks, Unknown};

use super::group::Group;
use super::recording::{RecordedEvent, RecordedStep, Recording};
use crate::checkers::administration::Administration;
use crate::checkers::reasons::Events;
use crate::checkers::silent_members::SilentMembers;
use crate::observation::Checker;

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

    fn outcome(&self, id: RequestId) -> Option<&Outcome> {
        self.replies.get(&id).map(hamok::embedding::Reply::outcome)
    }

    #[track_caller]
    fn assert_accepted(&self) {
        assert_eq!(self.recording.replay(&mut Administration::default()), Ok(()));
    }
}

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
