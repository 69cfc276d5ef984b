//! Consensus: a log that is replicated with Raft and survives lost messages, crashed nodes and slow
//! disks.
//!
//! The implementation follows the Raft paper (Ongaro and Ousterhout, "In Search of an
//! Understandable Consensus Algorithm", extended version) and Ongaro's thesis. Each rule is cited
//! where the code obeys it. Commands are opaque bytes here: `node` passes committed entries on
//! to the replicated state, and answers the few questions about commands through a [`Policy`].
//!
//! # How Raft works
//!
//! Time is divided into *terms*, and each term has at most one *leader*. The leader receives all
//! commands, appends them to its log and sends them to the *followers*. An entry is *committed*
//! once a majority of the voters has stored it durably. Committed entries are never lost, and all
//! nodes apply them in the same order.
//!
//! A follower that gets no message from a leader within its election timeout starts an election. It
//! first asks the other voters whether they would elect it (a *pre-vote*, which changes nothing).
//! If a majority agrees, it starts a new term and requests their votes. A voter grants one vote per
//! term, and only to a candidate whose log is at least as up to date as its own. The winner's log
//! therefore contains all committed entries.
//!
//! # Where to begin reading
//!
//! [`Raft::receive`] validates each message and calls its handler, [`Raft::tick`] handles the
//! timers, and [`Raft::flush`] ends each step with the messages and the write that have become due.
//!
//! A [`Raft`] consists of its role and the [`Core`], which outlasts roles. Only methods of `Raft`
//! examine or change the role. The rules of a role are its own methods, and take `&Core` or
//! `&mut Core`. What a follower stores outlasts its role, so those rules are methods of `Core`.
//!
//! There is one file per part of the protocol:
//!
//! | part | files |
//! |---|---|
//! | state | `state`, `parts`, `roles`, `progress`, `peers`, `status` |
//! | steps | `start`, `receive`, `terms`, `timers`, `send` |
//! | persistence | `persistence`, `outbox`, `disk_stall` |
//! | leader election | `election`, `heartbeats`, `transfer` |
//! | log replication | `proposals`, `proposal_order`, `replication`, `commit`, `backlogs` |
//! | commits by followers | `follower_commit`, `announcements` |
//! | snapshots | `compaction`, `snapshot_transfer` |
//! | linearizable reads | `reads`, `read_queue` |
//! | committed time | `clock` |
//! | processes and leases that end | `locks`, `ownership`, `leases` |
//! | what the node decides about commands | `policy`, `first_command` |
//! | membership changes | `admin_requests`, `membership/` |
//! | what [`Status::problem`](crate::operating::Status::problem) reports | `symptoms`, `problems/` |
//!
//! # Figure 2 of the paper
//!
//! Each rule with the function that implements it, a test script in `tests/scripts/` that shows it,
//! and the codes of the checkers in `sim/src/checkers/` that verify it in simulations.
//!
//! | rule | function | script | checker |
//! |---|---|---|---|
//! | persistent state is durable before a response | [`Raft::send_deferred`] | `election_vote_persisted_first`, `replication_ack_waits_for_disk` | VD, AK, TM |
//! | `AppendEntries` 1: reject an earlier term | [`Core::reject_stale_term`] | `election_higher_term` | ES |
//! | `AppendEntries` 2: reject without the previous entry | [`Core::append_from_leader`] | `replication_conflict_by_term` | LM |
//! | `AppendEntries` 3, 4: remove conflicting entries, append new ones | [`Log::splice`](crate::log::Log::splice) | `replication_late_append`, `replication_duplicate_append` | LM, LA |
//! | `AppendEntries` 5: advance the commit index | [`Core::on_leader_commit`] | `commit_follower_only_matching_entries` | CI |
//! | `RequestVote` 1: reject an earlier term | [`Raft::vote_refusal`] | `election_higher_term` | VU |
//! | `RequestVote` 2: one vote per term, for an up-to-date log | [`Raft::vote_refusal`] | `election_one_vote`, `election_log_behind` | VU, LC |
//! | all servers: apply committed entries | [`Node::apply_committed`](crate::Node) | `commit_needs_a_quorum` | SM |
//! | all servers: follow a later term | [`Raft::check_term`] | `election_higher_term` | ES |
//! | followers: start an election after a timeout | [`Raft::tick`] | `election_pre_vote` | LV |
//! | candidates: start a term, vote for itself, request votes | [`Raft::become_candidate`], [`Candidate::request_votes`] | `election_candidate_persists_vote_first` | VU |
//! | candidates: lead with a majority, or follow the new leader | [`Raft::count_votes`], [`Raft::accept_leader`] | `election_split_vote`, `election_candidate_becomes_follower` | ES |
//! | leaders: send heartbeats | [`Leader::send_heartbeats`] | `election_slow_disks` | LV |
//! | leaders: append commands | [`Raft::propose`] | `request_forwarded` | EO |
//! | leaders: send missing entries, go back after a conflict | [`Leader::send_entries`], [`Progress::on_conflict`](progress::Progress::on_conflict) | `replication_lost_append`, `replication_conflict_by_term` | LV |
//! | leaders: commit what a majority stores, in the current term | [`Leader::advance_commit`] | `commit_own_term_only`, `commit_counts_own_copy_when_durable` | CT, CQ |
//!
//! # Beyond Figure 2
//!
//! | rule | function | script | checker |
//! |---|---|---|---|
//! | a snapshot replaces log entries (Raft §7) | [`Raft::adopt_snapshot`], [`Core::on_install_snapshot`] | `snapshot_*` | SE, LM |
//! | a joint configuration needs a majority of the old and of the new voters (Raft §6) | [`Configuration::is_quorum`](crate::operating::Configuration) | `member_joint_*` | CQ, CF |
//! | a configuration is in force once appended, and truncation reverts it (Raft §6) | [`ConfigurationHistory`](membership::history::ConfigurationHistory) | `member_change_rolled_back` | CF |
//! | one change at a time, after a commit in the current term (thesis §4.1) | [`Leader::advance_membership_change`] | `member_one_change_at_a_time`, `member_no_change_before_own_term_commit` | CF |
//! | silent members are demoted or removed, and return by themselves | [`Leader::change_silent_members`], [`Core::return_to_group`] | `member_demoted_when_silent`, `member_removed_when_silent` | LV |
//! | linearizable reads without log entries (thesis §6.4) | [`Leader::confirm_reads`] | `read_*` | RL |
//! | a follower that forms a quorum with the leader commits what both have stored; [`follower_commit`] has the proof | [`Leader::due_announcement`], [`Core::commit_with_leader`] | `follower_commit_*` | CQ, AK |
//! | reads and nodes that start cover what the leader has announced; [`announcements`] has the proof | [`Leader::confirm_reads`], [`Progress::commit_to_send`](progress::Progress::commit_to_send) | `announcement_*` | AN, RL |
//! | leadership transfer (thesis §3.10) | [`Leader::begin_requested_transfer`] | `transfer_*` | LV |
//! | pre-vote (thesis §9.6) | [`Raft::on_pre_vote`] | `election_pre_vote` | ST |
//! | voters with a leader refuse to vote (Raft §6, thesis §4.2.3) | [`Raft::stickiness`] | `election_leader_alive` | ST |
//! | a leader has a fence once it has committed its first entry | [`Raft::fence`] | `election_fence` | FO |
//! | a leader without a quorum steps down (thesis §6.2) | [`Leader::check_quorum`] | `election_check_quorum` | QL |
//!
//! Two optimizations follow the thesis and the paper: the leader writes to its disk while it
//! replicates (thesis §10.2.1), and a conflict skips whole terms (Raft §5.3, end).
//!
//! A node that starts without its former data is a new *incarnation*. Each restart from its data
//! begins a new *life* of the same incarnation. Each message contains the group, and the
//! incarnation and life of its sender and receiver. Messages from or to an earlier life are
//! dropped.
//!
//! # What is not implemented
//!
//! - Leader leases. A node without a clock cannot detect that it was paused, so each linearizable
//!   read waits for a round of heartbeats.
//! - Witnesses, which vote without a copy of the state. Three voters store three copies.

mod admin_requests;
mod announcements;
mod backlogs;
mod clock;
mod commit;
mod compaction;
mod disk_stall;
mod election;
mod first_command;
mod follower_commit;
mod heartbeats;
mod leases;
mod locks;
mod membership;
mod outbox;
mod ownership;
mod parts;
mod peers;
mod persistence;
mod policy;
mod problems;
mod progress;
mod proposal_order;
mod proposals;
mod read_queue;
mod reads;
mod receive;
mod replication;
mod roles;
mod send;
mod snapshot_transfer;
mod start;
mod state;
mod status;
mod symptoms;
mod terms;
mod timers;
mod transfer;

pub(crate) use self::parts::Notice;
pub(crate) use self::policy::Policy;
pub(crate) use self::proposals::Forwarding;
pub(crate) use self::state::Raft;
#[cfg(doc)]
use self::{
    roles::{Candidate, Leader},
    state::Core,
};
