//! What happens in the recorded groups.

use hamok::codecs::Postcard;
use hamok::operating::{MemberChange, change_members, join, leave, transfer_leadership};
use hamok::stores::{RemoteAnswer, RemoteOutcome, RemoteResult, StoreError};
use hamok::{Config, Map, NodeId, RemoteMap, Ticks};

use super::group::Group;
use super::recording::Recording;

impl Recording {
    /// Returns the recording of a group of three with elections, a slow disk, a crash, and an
    /// isolated leader with an entry that is replaced later.
    pub(crate) fn correct() -> Self {
        let mut group = Group::founded(3, |_| {});
        let first = group.leader();
        let [second, third] = group.others(first);
        group.set(first, "a", "1");
        group.set(second, "b", "2");
        group.set(third, "a", "3");
        group.set(third, "e", &"long".repeat(200));
        group.read(second, "a");
        group.slow_disks.insert(first);
        group.set(second, "c", "4");
        group.restore_disk(first);
        group.crash(third);
        group.set(first, "b", "5");
        group.start(third);
        group.pass_time(20);
        group.isolated.insert(first);
        let _unanswered = group.begin_set(first, "a", "lost");
        group.pass_time(60);
        let next = group.leader_but(first);
        group.set(next, "d", "6");
        group.isolated.remove(&first);
        group.pass_time(60);
        group.remove(third, "a");
        group.recording
    }

    /// Returns the recording of a group of three in which a follower commits before its leader.
    pub(crate) fn of_follower_commit() -> Self {
        let mut group = Group::founded(3, |config| config.follower_commit = true);
        let leader = group.leader();
        let [follower, third] = group.others(leader);
        group.isolated.insert(third);
        group.set(follower, "a", "1");
        group.recording
    }

    /// Returns the recording of a group of three with short logs. An isolated node receives a
    /// snapshot, a crashed one loads its own, one leaves and joins again, and the leadership is
    /// transferred.
    pub(crate) fn of_snapshots() -> Self {
        let mut group = Group::founded(3, |config| {
            config.max_log_entries = 5;
            config.trailing_log_bytes = 0;
            config.step_budget_bytes = 300;
        });
        let first = group.leader();
        let [second, third] = group.others(first);
        group.isolated.insert(third);
        for (key, value) in ["a", "b", "c", "a", "d", "e"].into_iter().zip(1_u32..) {
            group.set(second, key, &value.to_string());
        }
        group.isolated.remove(&third);
        group.pass_time(60);
        group.crash(second);
        group.set(first, "f", "7");
        group.start(second);
        group.pass_time(20);
        group.change_group(third, leave());
        group.set(first, "b", "8");
        group.change_group(third, join(true));
        group.pass_time(20);
        group.change_group(first, transfer_leadership(None));
        group.pass_time(20);
        for value in 10..16_u32 {
            group.set(second, "g", &value.to_string());
        }
        group.pass_time(20);
        group.recording
    }

    /// Returns the recording of a deposed leader, and its id. It replaces its last entry and takes a snapshot, and
    /// its disk confirms neither.
    pub(crate) fn of_conflict_on_a_slow_disk() -> (Self, NodeId) {
        let deposed = NodeId::new(1);
        let mut group = Group::founded(3, |config| {
            if config.id == deposed {
                config.max_log_entries = 20;
            }
        });
        group.change_group(deposed, transfer_leadership(Some(deposed)));
        group.set(deposed, "a", "kept");

        group.isolated.insert(deposed);
        let _unanswered = group.begin_set(deposed, "a", "lost");
        group.pass_time(60);
        let next = group.leader_but(deposed);
        for value in 0..30_u32 {
            group.set(next, "b", &value.to_string());
        }

        // The disk still confirms the new term, without which the node would not respond.
        group.holds = Some("AppendEntries");
        group.isolated.remove(&deposed);
        group.pass_time(2);

        group.slow_disks.insert(deposed);
        group.holds = None;
        group.release();
        group.pass_time(20);
        (group.recording, deposed)
    }

    /// Returns a shorter recording in which the given node is the second leader.
    pub(crate) fn led_next_by(next: NodeId) -> Self {
        let mut group = Group::founded(3, |_| {});
        let first = group.leader();
        group.set(first, "a", "another");
        let [one, other] = group.others(first);
        let voter = if one == next { other } else { one };
        group.isolated.insert(first);
        // The voter has just forgotten the old leader.
        group.pass_time_at(voter, 10);
        for _ in 0..60 {
            group.pass_time_at(next, 1);
        }
        assert_eq!(group.leader_but(first), next);
        group.recording
    }

    /// Returns the recording of a group in which nothing happens after its election.
    pub(crate) fn of_healthy(size: u64) -> Self {
        Group::founded(size, |_| {}).recording
    }

    /// Returns the recording of three writes of 100 bytes to a remote map, whose store does not respond.
    pub(crate) fn of_full_remote_queue(most_bytes: u64) -> Self {
        let mut group = Group::founded(1, |config| config.remote_queue.bytes = most_bytes);
        for key in 0..3 {
            let call = RemoteMap::<u8, String, Postcard>::new("far").set(key, "x".repeat(100));
            group.request(group.leader(), call);
        }
        group.recording
    }

    /// Returns the recording of two members that give up a change after 70 ticks, and then adopt its map.
    pub(crate) fn of_stall() -> Self {
        let map = RemoteMap::<u8, u8>::new("far");
        let nothing = RemoteResult::Completed(RemoteOutcome::Done(RemoteAnswer::Nothing));
        let mut group = Group::founded(2, |config| config.max_remote_retry = Ticks::new(20));
        group.request(group.leader(), map.set(1, 1));
        group.pass_time(70);

        group.request(group.leader(), map.give_up());
        group.pass_time(5);
        group.answer_store(nothing.clone());

        group.request(group.leader(), map.adopt());
        group.pass_time(5);
        group.answer_store(nothing);
        group.recording
    }

    /// Returns the recording of a single node that gets one call.
    pub(crate) fn of_call<R>(call: hamok::Call<R>) -> Self {
        let mut group = Group::founded(1, |_| {});
        group.request(group.leader(), call);
        group.recording
    }

    /// Returns the recording of a change of key 1 that is unreadable while other reads work, until the leader ends it.
    pub(crate) fn of_unreadable_key() -> Self {
        let mut group = Group::founded(1, |config| config.max_remote_retry = Ticks::new(2));
        group.request(group.leader(), RemoteMap::<u8, u8>::new("far").set(1, 1));
        for _ in 0..20 {
            let is_change = group
                .recording
                .remote_calls()
                .last()
                .and_then(crate::collections::fence_of)
                .is_some();
            group.answer_store(if is_change {
                RemoteResult::Unreadable(StoreError::new("no"))
            } else {
                RemoteResult::PlainRead(RemoteOutcome::Done(RemoteAnswer::Count(0)))
            });
        }
        group.recording
    }

    /// Returns the recording of a leader that is cut off, and gets more writes than its limits admit.
    pub(crate) fn of_burst(set_limit: impl Fn(&mut Config)) -> Self {
        let mut group = Group::founded(3, |config| {
            config.max_entry_bytes = 1_000;
            set_limit(config);
        });
        let leader = group.leader();
        group.set(leader, "a", "opens the session");

        group.isolated.insert(leader);
        for key in 0..12 {
            group.request(leader, Map::<u8, String>::new("burst").set(key, "x".repeat(400)));
        }
        group.recording
    }

    /// Returns the recording of a group that removes a follower.
    pub(crate) fn of_removal(size: u64) -> Self {
        Self::of_change(size, |it| vec![MemberChange::Remove(NodeId::new(it.get() % size + 1))])
    }

    /// Returns the recording of a group whose members change. `changes` gets the leader.
    pub(crate) fn of_change(size: u64, changes: impl FnOnce(NodeId) -> Vec<MemberChange>) -> Self {
        let mut group = Group::founded(size, |_| {});
        let changes = changes(group.leader());
        group.change_group(group.leader(), change_members(changes));
        group.pass_time(20);
        group.recording
    }

    /// Returns the recording of a group whose last node leaves and joins again.
    pub(crate) fn of_return(size: u64) -> Self {
        let mut group = Group::founded(size, |_| {});
        group.change_group(NodeId::new(size), leave());
        group.change_group(NodeId::new(size), join(true));
        group.pass_time(20);
        group.recording
    }
}
