//! One test per rule of the Raft paper (Figure 2, §5 to §8) and of the thesis's chapters on
//! membership and leadership transfer. Section numbers refer to the extended version of the paper,
//! unless the thesis is named.
//!
//! The tests use the script language of `support/script.rs`. In a `group`, entry `1@1` founds the
//! group, `2@2` is the first entry of the leader n1, `3@2` switches to the latest format version, and
//! `4@2` limits the state. `5@2` opens the session of the first node that sends a command.

use crate::support::Cluster;
use hamok::embedding::{Bootstrap, ConfigError, Incarnation};
use hamok::operating::{Configuration, EntryId, Index, Role, Term};
use hamok::{Config, NodeId, Ticks};

/// n1 has stepped down and can vote. n2 and n3 are candidates in term 3, each with its own vote.
const TWO_CANDIDATES: &str = "group 3
    isolate 1
    tick 1 20
    heal
    start-election 2
    start-election 3
    deliver 2 3 PreVote
    deliver 3 2 PreVote
    deliver 2 3 PreVoteGranted
    deliver 3 2 PreVoteGranted
    show RequestVote RequestVoteReply";

/// Only n1 has 7@2 and 8@2. n3 leads term 3 and has committed 7@3 to 9@3.
const DIVERGED: &str = "group 3 timeout=500
    request 1 set k 0
    settle
    isolate 1
    request 1 set k 1
    request 1 set k 2
    tick 2 10
    win-election 3
    settle
    request 3 set k 3
    settle
    heal
    show persists AppendEntries AppendEntriesReply";

/// Creates the logs of Figure 7: each leader appends its entries and then crashes.
const FIGURE_7: &str = "group 7
    request 1 open-session
    settle
    tick all 20
    # f leads two terms, and no other node receives its entries
    win-election 7
    request 7 set k 1 session=6/1/1 timeout=5
    request 7 set k 1 session=6/2/1 timeout=5
    tick 7 20
    drop all all
    win-election 7
    request 7 set k 2 session=6/1/1
    request 7 set k 2 session=6/2/1
    request 7 set k 2 session=6/3/1
    request 7 set k 2 session=6/4/1
    crash 7
    drop all all
    tick all 20
    # e leads: two entries reach most nodes, one of them also b, and two reach nobody
    win-election 6
    deliver 6 all AppendEntries
    deliver all 6
    request 6 set k 3 session=6/5/1
    drop 6 3
    deliver 6 all AppendEntries
    request 6 set k 3 session=6/6/1
    request 6 set k 3 session=6/7/1
    crash 6
    drop all all
    tick all 20
    # the leader of the figure leads for the first time
    win-election 1
    drop 1 3
    deliver 1 all AppendEntries
    deliver all 1
    request 1 set k 4 session=6/8/1
    deliver 1 all AppendEntries
    crash 1
    restart 1
    drop all all
    tick all 20
    # c leads: a receives two entries, d and the leader of the figure three, and c has four
    win-election 4
    drop 4 3
    deliver 4 all AppendEntries
    deliver all 4
    request 4 set k 5 session=6/9/1
    deliver 4 all AppendEntries
    request 4 set k 5 session=6/10/1
    drop 4 2
    deliver 4 all AppendEntries
    request 4 set k 5 session=6/11/1
    drop all all
    crash 4
    restart 6
    tick all 20
    drop all all
    # d leads, and no other node receives its entries
    win-election 5
    request 5 set k 6 session=6/12/1
    crash 5
    crash 6
    drop all all
    tick all 20";

/// n3 has installed a snapshot up to 6@2 and received 7@2. The network holds a copy of the
/// snapshot.
const COMPACTED: &str = "group 3 log-entries=6 trailing-bytes=0
    isolate 3
    request 1 set k 1
    settle
    request 1 set k 2
    settle
    heal
    tick 1 2
    deliver 1 3
    deliver 3 1
    deliver 1 3
    deliver 3 1
    duplicate 1 3 InstallSnapshot
    settle";

// Figure 2, state.

#[test]
fn term_and_vote_are_durable_before_the_reply() {
    let mut cluster = after(TWO_CANDIDATES);
    cluster.play("disk 1 paused\n show persists RequestVoteReply\n deliver 3 1");
    assert_eq!(output(&cluster), ["n1: persist w1.6; life 1 t3 vote n3"]);
    cluster.play("confirm 1");
    assert_eq!(output(&cluster), ["n1→n3 RequestVoteReply t3 granted"]);
}

#[test]
fn entries_are_durable_before_they_are_acknowledged() {
    let mut cluster = after(
        "group 3
        request 1 set k 1
        disk 2 paused
        show persists AppendEntriesReply
        deliver 1 2",
    );
    assert_eq!(output(&cluster), ["n2: persist w1.5; append after 4@2 5@2"]);
    cluster.play("confirm 2");
    assert_eq!(output(&cluster), ["n2→n1 AppendEntriesReply t2 matched 5"]);
}

#[test]
fn commit_index_and_last_applied_start_at_zero_in_every_life() {
    let cluster = after(
        "group 3
        crash 2
        restart 2",
    );
    assert_eq!(applied(&cluster, 2), (0, 0));
    assert_eq!(last(&cluster, 2), entry(4, 2), "the log is kept");
}

// Figure 2, AppendEntries, as the receiver.

#[test]
fn append_entries_of_an_earlier_term_are_refused() {
    let mut cluster = after(
        "group 3
        isolate 1
        tick 2 10
        win-election 3
        settle
        heal
        request 1 set k 1
        show AppendEntriesReply TermPassed",
    );
    cluster.play("deliver 1 2");
    let dropped = "n2: dropped envelope from n1#11.1: stale term, ours is t3";
    assert!(!output(&cluster).iter().any(|line| line.contains("AppendEntriesReply")));
    assert_eq!(last(&cluster, 2), entry(5, 3));
    cluster.play("tick 1 2\n show events TermPassed\n deliver 1 2");
    assert!(output(&cluster).contains(&dropped));
    assert!(output(&cluster).contains(&"n2→n1 TermPassed t3"));
}

#[test]
fn append_entries_are_refused_when_the_previous_entry_is_missing() {
    let mut cluster = after(
        "group 3
        request 1 set k 1
        settle
        request 1 set k 2
        drop 1 2
        request 1 set k 3
        show AppendEntriesReply",
    );
    cluster.play("deliver 1 2");
    assert_eq!(output(&cluster), ["n2→n1 AppendEntriesReply t2 conflict at 7 hint 6@2"]);
}

#[test]
fn append_entries_are_refused_when_the_previous_entry_is_of_another_term() {
    let mut cluster = after(DIVERGED);
    // A new leader starts with the end of its own log.
    cluster.play(
        "isolate 1\n tick 2 10\n crash 3\n restart 3\n win-election 2\n settle\n heal\n tick 2 2",
    );
    cluster.play("deliver 2 1\n deliver 1 2");
    assert_eq!(output(&cluster), ["n2→n1 AppendEntries t4 after 9@3 10@4 commit 10"]);
    cluster.play("deliver 2 1");
    assert_eq!(output(&cluster), ["n1→n2 AppendEntriesReply t4 conflict at 9 hint 8@2"]);
}

#[test]
fn a_conflicting_entry_and_all_after_it_are_deleted() {
    let mut cluster = after(DIVERGED);
    assert_eq!(last(&cluster, 1), entry(8, 2));
    cluster.play("tick 3 2\n deliver 3 1\n deliver 1 3\n show persists\n deliver 3 1");
    assert_eq!(
        output(&cluster),
        ["n1: persist w1.11; truncate after 6; append after 6@2 7@3..9@3"]
    );
    assert_eq!(last(&cluster, 1), entry(9, 3));
}

#[test]
fn entries_already_in_the_log_are_not_appended_again() {
    let mut cluster = after(
        "group 3
        request 1 set k 1
        duplicate 1 2 AppendEntries
        settle
        release
        show persists AppendEntriesReply",
    );
    cluster.play("deliver 1 2");
    assert_eq!(output(&cluster), ["n2→n1 AppendEntriesReply t2 matched 5"]);
}

#[test]
fn a_follower_commits_no_further_than_the_last_entry_it_was_sent() {
    let mut cluster = after(DIVERGED);
    cluster.play("tick 3 2\n deliver 3 1 Heartbeat");
    let leader = cluster.status(NodeId::new(3));
    assert_eq!(leader.committed, Index::new(9), "the heartbeat contains this index");
    assert_eq!(last(&cluster, 1), entry(8, 2));
    assert_eq!(applied(&cluster, 1), (6, 6));
}

// Figure 2, RequestVote, as the receiver.

#[test]
fn a_vote_in_an_earlier_term_is_refused() {
    let mut cluster = after(TWO_CANDIDATES);
    cluster.play("delay 3 1 RequestVote\n drop all all\n win-election 2\n release\n show events RequestVoteReply");
    assert_eq!(term(&cluster, 1), 4);
    cluster.play("deliver 3 1");
    let refused = "n1: vote for n3 in t3 refused: stale term, ours is t4";
    assert_eq!(output(&cluster), [refused, "n1→n3 RequestVoteReply t4 refused"]);
}

#[test]
fn a_node_votes_only_for_the_first_candidate() {
    let mut cluster = after(TWO_CANDIDATES);
    cluster.play("deliver 3 1");
    assert_eq!(output(&cluster), ["n1→n3 RequestVoteReply t3 granted"]);
    cluster.play("deliver 2 1");
    assert_eq!(output(&cluster), ["n1→n2 RequestVoteReply t3 refused"]);
}

#[test]
fn a_vote_is_repeated_for_the_same_candidate() {
    let mut cluster = after(TWO_CANDIDATES);
    cluster.play("duplicate 3 1 RequestVote\n deliver 3 1\n drop 1 3\n release\n deliver 3 1");
    assert_eq!(output(&cluster), ["n1→n3 RequestVoteReply t3 granted"]);
}

#[test]
fn a_candidate_needs_a_log_at_least_as_up_to_date() {
    let mut cluster = after(
        "group 3
        isolate 3
        request 1 set k 1
        settle
        crash 1
        heal
        tick 2 10
        start-election 3",
    );
    cluster.play("deliver 3 2");
    assert_eq!(
        output(&cluster),
        ["n2: pre-vote for n3 in t3 refused: log ends at 4@2, ours at 6@2"]
    );
}

#[test]
fn the_later_last_term_is_more_up_to_date_than_the_longer_log() {
    let mut cluster = after(DIVERGED);
    cluster.play(
        "isolate 3\n crash 3\n request 1 set k 4\n request 1 set k 5\n tick 1 20\n tick 2 10",
    );
    assert_eq!((last(&cluster, 1), last(&cluster, 2)), (entry(10, 2), entry(9, 3)));
    cluster.play("heal\n drop all all\n start-election 1\n show events\n deliver 1 2");
    assert_eq!(output(&cluster), ["n2: pre-vote for n1 in t3 refused: stale term, ours is t3"]);
    cluster.play("deliver 2 1\n start-election 1\n deliver 1 2");
    assert_eq!(
        output(&cluster),
        ["n2: pre-vote for n1 in t4 refused: log ends at 10@2, ours at 9@3"]
    );
}

// Figure 2, all servers.

#[test]
fn committed_entries_are_applied() {
    let cluster = after(
        "group 3
        request 1 set k 1
        settle",
    );
    for node in 1..=3 {
        assert_eq!(applied(&cluster, node), (6, 6));
    }
}

#[test]
fn a_higher_term_makes_any_node_a_follower() {
    let cluster = after(
        "group 3
        isolate 1
        tick 2 10
        win-election 3
        settle
        heal
        tick 3 2
        deliver 3 1",
    );
    assert_eq!((role(&cluster, 1), term(&cluster, 1)), (Role::Follower, 3));
}

// Figure 2, followers.

#[test]
fn a_follower_without_a_leader_starts_an_election() {
    let mut cluster = after(
        "group 3
        tick 2 9",
    );
    assert_eq!(role(&cluster, 2), Role::Follower, "the minimum timeout is ten ticks");
    cluster.play("tick 2 10");
    assert_eq!(role(&cluster, 2), Role::PreCandidate, "the maximum timeout is 19 ticks");
}

#[test]
fn a_follower_with_a_live_leader_starts_no_election() {
    let cluster = after(
        "group 3
        run 200",
    );
    for node in 1..=3 {
        assert_eq!(
            (cluster.status(NodeId::new(node)).leader, term(&cluster, node)),
            (Some(NodeId::new(1)), 2)
        );
    }
}

// Figure 2, candidates.

#[test]
fn a_candidate_increments_its_term_and_requests_votes() {
    let cluster = after(
        "group 3
        tick 3 10
        crash 1
        start-election 2
        show persists RequestVote
        settle",
    );
    assert_eq!(
        output(&cluster)[..3],
        [
            "n2: persist w1.5; life 1 t3 vote n2",
            "n2→n1 RequestVote t3 last 4@2",
            "n2→n3 RequestVote t3 last 4@2"
        ]
    );
}

#[test]
fn a_candidate_with_a_majority_becomes_leader() {
    let mut cluster = after(TWO_CANDIDATES);
    cluster.play("deliver 3 1");
    assert_eq!(role(&cluster, 3), Role::Candidate, "it only has its own vote");
    cluster.play("deliver 1 3");
    assert_eq!(role(&cluster, 3), Role::Leader);
}

#[test]
fn a_candidate_ignores_votes_of_an_earlier_term() {
    let mut cluster = after(TWO_CANDIDATES);
    cluster.play("deliver 3 1\n delay 1 3 RequestVoteReply\n drop all all\n start-election 3");
    cluster.play("deliver 3 2 PreVote\n deliver 2 3 PreVoteGranted\n drop all all");
    assert_eq!((role(&cluster, 3), term(&cluster, 3)), (Role::Candidate, 4));
    cluster.play("release\n deliver 1 3");
    assert_eq!((role(&cluster, 3), term(&cluster, 3)), (Role::Candidate, 4));
}

#[test]
fn a_candidate_follows_the_leader_of_its_term() {
    let mut cluster = after(TWO_CANDIDATES);
    cluster.play("deliver 2 1\n deliver 1 2\n deliver 2 3");
    assert_eq!((role(&cluster, 2), role(&cluster, 3)), (Role::Leader, Role::Follower));
}

#[test]
fn a_candidate_that_neither_wins_nor_loses_starts_another_election() {
    let mut cluster = after(TWO_CANDIDATES);
    cluster.play("crash 1\n settle");
    assert_eq!((role(&cluster, 2), role(&cluster, 3)), (Role::Candidate, Role::Candidate));
    cluster.play("run 60");
    let leaders = [2, 3].map(|node| role(&cluster, node) == Role::Leader);
    assert!(leaders == [true, false] || leaders == [false, true]);
    assert!(term(&cluster, 2) > 3);
}

// Figure 2, leaders.

#[test]
fn a_leader_sends_heartbeats_upon_election_and_when_idle() {
    let mut cluster = after(TWO_CANDIDATES);
    cluster.play("deliver 3 1\n show Heartbeat\n deliver 1 3");
    assert_eq!(
        output(&cluster),
        ["n3→n1 Heartbeat t3 commit 4 round 1", "n3→n2 Heartbeat t3 commit 4 round 1"]
    );
    cluster.play("tick 3 2");
    assert_eq!(
        output(&cluster),
        ["n3→n1 Heartbeat t3 commit 4 round 2", "n3→n2 Heartbeat t3 commit 4 round 2"]
    );
}

#[test]
fn a_leader_appends_a_command_and_replies_after_applying_it() {
    let mut cluster = after(
        "group 3
        request 1 set k 0
        settle
        show persists replies
        request 1 set k 1",
    );
    assert_eq!(output(&cluster), ["n1: persist w1.8; append after 6@2 7@2"]);
    cluster.play("show replies\n deliver 1 2\n deliver 2 1");
    assert_eq!(output(&cluster), [r#"n1: reply r2 done at 7: {"k" = "0"}"#]);
}

#[test]
fn a_leader_sends_the_entries_that_a_follower_lacks() {
    let mut cluster = after(
        "group 3
        isolate 3
        request 1 set k 1
        settle
        request 1 set k 2
        settle
        heal
        tick 1 2
        deliver 1 3
        show AppendEntries",
    );
    cluster.play("deliver 3 1");
    assert_eq!(output(&cluster), ["n1→n3 AppendEntries t2 after 4@2 5@2..7@2 commit 7"]);
}

#[test]
fn a_leader_goes_back_until_the_logs_match() {
    let mut cluster = after(DIVERGED);
    cluster.play(
        "isolate 1\n tick 2 10\n crash 3\n restart 3\n win-election 2\n settle\n heal\n tick 2 2",
    );
    cluster.play("deliver 2 1\n deliver 1 2\n deliver 2 1\n deliver 1 2");
    assert_eq!(output(&cluster), ["n2→n1 AppendEntries t4 after 6@2 7@3..10@4 commit 10"]);
    cluster.play("deliver 2 1");
    assert_eq!(output(&cluster)[1..], ["n1→n2 AppendEntriesReply t4 matched 10"]);
}

#[test]
fn a_leader_commits_entries_on_a_majority() {
    let mut cluster = after(
        "group 5
        request 1 set k 1
        deliver 1 2
        deliver 2 1",
    );
    assert_eq!(applied(&cluster, 1), (4, 4), "two of five nodes have 5@2");
    cluster.play("deliver 1 3\n deliver 3 1");
    assert_eq!(applied(&cluster, 1), (5, 5), "three of five nodes have it");
}

#[test]
fn a_leader_counts_only_copies_of_entries_of_its_own_term() {
    let mut cluster = after(
        "group 3 message-bytes=1
        request 1 set k 1
        drop all all
        crash 1
        restart 1
        tick 2 10
        tick 3 10
        win-election 1",
    );
    cluster.play(
        "deliver 1 2 AppendEntries\n deliver 2 1\n deliver 1 2 AppendEntries first\n deliver 2 1",
    );
    assert_eq!(last(&cluster, 2), entry(5, 2), "two of three nodes have 5@2, of an earlier term");
    assert_eq!(applied(&cluster, 1), (0, 0));
    cluster.play("deliver 1 2\n deliver 2 1");
    assert_eq!(last(&cluster, 2), entry(6, 3));
    assert_eq!(
        cluster.status(NodeId::new(1)).committed,
        Index::new(6),
        "6@3 commits, and 5@2 with it"
    );
}

// Sections 5, 6 and 8.

/// §5.2.
#[test]
fn election_timeouts_are_random() {
    let waits = |seed: u64, node: u64| {
        let mut cluster = after(&format!("group 7 seed={seed}"));
        let status = cluster.status(NodeId::new(node));
        let first = status.idle_ticks.get();
        cluster.play(&format!("tick {node} 1\n tick 1 2\n settle"));
        (first, cluster.status(NodeId::new(node)).idle_ticks.get())
    };
    let drawn: Vec<(u64, u64)> = (2..=7).map(|node| waits(0, node)).collect();
    assert!(drawn.iter().any(|waits| *waits != drawn[0]), "{drawn:?}");
    assert!(drawn.iter().all(|(first, again)| (1..20).contains(first) && (1..20).contains(again)));
    assert_eq!(drawn[0], waits(0, 2), "the same seed gives the same timeouts");
    assert!((1..9).any(|seed| waits(seed, 2) != drawn[0]));
}

/// §5.3.
#[test]
fn logs_that_share_an_entry_share_all_before_it() {
    let cluster = after(
        "group 5 timeout=500
        request 1 set k 1
        settle
        isolate 1
        request 1 set k 2
        tick all 12
        run 40
        request 2 set k 3
        run 40
        heal
        run 40
        assert-equal",
    );
    let logs: Vec<EntryId> = (1..=5).map(|node| last(&cluster, node)).collect();
    assert!(logs.iter().all(|last| *last == logs[0]), "{logs:?}");
}

/// §5.3, Figure 7. n1 is the leader of the figure, and n2 to n7 are its followers a to f. Each log
/// has three more entries than in the figure, because six entries found the group and open its
/// sessions.
#[test]
fn a_leader_replaces_any_conflicting_log() {
    let mut cluster = after(FIGURE_7);
    let logs: Vec<Vec<u64>> = (1..=7).map(|node| terms(&cluster, node)).collect();
    // The terms 4 and 5 are 2 and 3 in the figure, and 7, 9, 11 and 12 are 4 to 7. Other terms had
    // no leader.
    let shapes: [&[u64]; 7] = [
        &[1, 2, 2, 2, 2, 2, 7, 7, 9, 9, 11, 11, 11],
        &[1, 2, 2, 2, 2, 2, 7, 7, 9, 9, 11, 11],
        &[1, 2, 2, 2, 2, 2, 7],
        &[1, 2, 2, 2, 2, 2, 7, 7, 9, 9, 11, 11, 11, 11],
        &[1, 2, 2, 2, 2, 2, 7, 7, 9, 9, 11, 11, 11, 12, 12],
        &[1, 2, 2, 2, 2, 2, 7, 7, 7, 7],
        &[1, 2, 2, 2, 2, 2, 4, 4, 4, 5, 5, 5, 5, 5],
    ];
    assert_eq!(logs, shapes);
    cluster
        .play("restart 4\n restart 5\n restart 6\n restart 7\n win-election 1\n settle\n run 30\n assert-equal");
    let mine = cluster.stored(NodeId::new(1));
    for node in 2..=7 {
        let theirs = cluster.stored(NodeId::new(node));
        assert_eq!(theirs.entries(), mine.entries(), "n{node}");
    }
}

/// §5.4.3.
#[test]
fn a_leader_has_all_committed_entries() {
    let cluster = after(
        "group 3
        isolate 3
        request 1 set k 1
        settle
        isolate 1
        heal
        crash 1
        run 80
        request 3 read k
        show replies
        run 5",
    );
    assert_eq!(role(&cluster, 2), Role::Leader, "n3 lacks committed entries");
    assert_eq!(output(&cluster), [r#"n3: reply r2 done at 7: {"k" = "1"}"#]);
}

/// §5.5.
#[test]
fn a_leader_retries_until_a_crashed_node_answers() {
    let cluster = after(
        "group 3
        crash 3
        request 1 set k 1
        run 30
        restart 3
        run 10
        assert-equal",
    );
    assert_eq!(applied(&cluster, 3), (6, 6));
}

/// §5.6.
#[test]
fn the_heartbeat_interval_is_shorter_than_the_election_timeout() {
    let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
    config.heartbeat_interval = config.election_timeout;
    let (heartbeat, election) = (Ticks::new(10), Ticks::new(10));
    let error = hamok::Node::new(config)
        .expect_err("followers would start elections despite a live leader");
    assert_eq!(error, ConfigError::HeartbeatTooLong { heartbeat, election });
}

/// §6, last paragraph.
#[test]
fn a_node_with_a_live_leader_does_not_vote() {
    let mut cluster = after(
        "group 3
        cut-one-way 1 3
        start-election 3",
    );
    cluster.play("deliver 3 2");
    assert_eq!(output(&cluster), ["n2: pre-vote for n3 in t3 refused: leader n1 is alive"]);
    assert_eq!((term(&cluster, 2), role(&cluster, 1)), (2, Role::Leader));
}

// §6 and thesis chapter 4: membership changes.

#[test]
fn a_configuration_applies_once_it_is_appended() {
    let cluster = after("group 4\n request 1 change -4");
    assert_eq!(applied(&cluster, 1), (4, 4));
    assert_eq!(members(&cluster, 1), "{n1 n2 n3 -n4}");
    assert_eq!(members(&cluster, 2), "{n1 n2 n3 n4}");
}

#[test]
fn a_configuration_is_rolled_back_with_its_entry() {
    let mut cluster = after("group 3\n isolate 1\n request 1 change -2 -3 timeout=5");
    assert_eq!(members(&cluster, 1), "{n1 -n2 -n3}");
    cluster.play("tick 2 10\n win-election 3\n settle\n tick 1 20\n heal\n run 3");
    assert_eq!(members(&cluster, 1), "{n1 n2 n3}");
}

#[test]
fn a_joint_configuration_needs_both_majorities_to_commit() {
    // n1 and n2 are two of four old voters.
    let mut cluster = after("group 4\n request 1 change -3 -4\n deliver 1 2\n deliver 2 1");
    assert_eq!(applied(&cluster, 1).0, 4);
    cluster.play("deliver 1 3\n deliver 3 1");
    assert_eq!(applied(&cluster, 1).0, 5);
    // n1, n2 and n3 include one of three new voters.
    let mut cluster = after(
        "group 5
        request 1 change -2 -3
        deliver 1 2
        deliver 1 3
        deliver 2 1
        deliver 3 1",
    );
    assert_eq!(applied(&cluster, 1).0, 4);
    cluster.play("deliver 1 4\n deliver 4 1");
    assert_eq!(applied(&cluster, 1).0, 5);
}

#[test]
fn a_candidate_needs_both_majorities_of_a_joint_configuration() {
    let mut cluster = after(
        "group 5
        request 1 change -2 -3
        deliver 1 2
        deliver 1 3
        crash all
        restart 2
        restart 3
        restart 4
        run 60",
    );
    // n2, n3 and n4 are three of five old voters, but include one of three new ones.
    assert!((2..=4).all(|node| role(&cluster, node) != Role::Leader));
    cluster.play("restart 5\n run 40");
    assert_eq!(members(&cluster, 4), "{n1 n4 n5}");
}

#[test]
fn a_joint_configuration_ends_once_it_is_committed() {
    let mut cluster = after("group 3\n request 1 change -3\n deliver 1 2");
    assert_eq!(members(&cluster, 1), "{n1 n2 -n3}");
    cluster.play("deliver 2 1");
    assert_eq!(members(&cluster, 1), "{n1 n2}");
}

#[test]
fn a_new_leader_ends_a_joint_configuration_after_an_entry_of_its_term() {
    let mut cluster = after(
        "group 3
        request 1 change -1
        deliver 1 2
        deliver 1 3
        crash 1
        drop all all
        tick 2 20
        drop all all
        win-election 3",
    );
    assert_eq!(members(&cluster, 3), "{-n1 n2 n3}");
    cluster.play("deliver 3 2\n deliver 2 3");
    assert_eq!(members(&cluster, 3), "{n2 n3}");
}

/// Thesis §4.1, as corrected in 2015.
#[test]
fn a_new_leader_changes_members_after_an_entry_of_its_term() {
    let mut cluster = after("group 3\n crash 1\n tick 2 10\n win-election 3\n request 3 change -1");
    assert_eq!(members(&cluster, 3), "{n1 n2 n3}");
    cluster.play("settle\n run 12");
    assert_eq!(members(&cluster, 3), "{n2 n3}");
}

/// Thesis §4.1.
#[test]
fn one_membership_change_is_in_progress_at_a_time() {
    let mut cluster = after("group 5\n request 1 change -5\n request 1 change -4");
    assert_eq!(members(&cluster, 1), "{n1 n2 n3 n4 -n5}");
    cluster.play("run 12");
    assert_eq!(members(&cluster, 1), "{n1 n2 n3}");
}

/// Thesis §4.2.1.
#[test]
fn a_new_server_votes_after_it_has_caught_up() {
    let mut cluster = after(
        "group 3
        join 4
        deliver 4 1
        deliver 1 4
        deliver 4 1 Join
        disk 4 paused
        run 10",
    );
    assert_eq!(members(&cluster, 1), "{n1 n2 n3 ~n4}");
    cluster.play("confirm 4\n disk 4 fast\n run 4");
    assert_eq!(members(&cluster, 1), "{n1 n2 n3 n4}");
}

/// Thesis §4.2.2.
#[test]
fn a_removed_leader_leads_until_the_commit_without_counting_itself() {
    let mut cluster = after("group 3\n request 1 change -1\n deliver 1 2\n deliver 2 1");
    assert_eq!(role(&cluster, 1), Role::Leader);
    assert_eq!(members(&cluster, 1), "{-n1 n2 n3}", "one of two new voters has the entry");
    cluster.play("deliver 1 3\n deliver 3 1");
    assert_eq!(members(&cluster, 1), "{n2 n3}");
    cluster.play("run 30");
    assert_eq!(role(&cluster, 1), Role::Follower);
    assert!((2..=3).any(|node| role(&cluster, node) == Role::Leader));
}

/// Thesis §4.2.3.
#[test]
fn a_removed_server_disrupts_nobody() {
    let cluster = after("group 4\n isolate 4\n request 1 change -4\n run 30\n heal\n run 60");
    assert_eq!((term(&cluster, 1), role(&cluster, 1)), (2, Role::Leader));
    assert_eq!(term(&cluster, 4), 2);
}

// §7: snapshots.

#[test]
fn each_server_takes_its_own_snapshots_of_committed_entries() {
    let mut cluster = after(
        "group 3 log-entries=6 trailing-bytes=0
        request 1 set k 1
        deliver 1 2
        deliver 2 1
        deliver 1 2
        deliver 2 1
        deliver 1 2",
    );
    let snapshots = [1, 2, 3].map(|node| cluster.status(NodeId::new(node)).snapshot);
    assert_eq!(snapshots, [entry(6, 2), entry(6, 2), EntryId::ZERO]);
    cluster.play("settle");
    assert_eq!(cluster.status(NodeId::new(3)).snapshot, entry(6, 2));
}

#[test]
fn a_snapshot_contains_its_last_entry_and_configuration() {
    let cluster = after(
        "group 3 log-entries=7 trailing-bytes=0
        request 1 set k 1
        settle
        request 1 set k 2
        request 1 change ~4
        deliver 1 2
        deliver 2 1",
    );
    assert_eq!(members(&cluster, 1), "{n1 n2 n3 ~n4}");
    let stored = cluster.stored(NodeId::new(1));
    let head = stored.snapshot().expect("a snapshot is taken after seven entries");
    assert_eq!(head.last(), entry(7, 2));
    assert_eq!(members_of(head.configuration()), "{n1 n2 n3}");
    assert_eq!(stored.last(), entry(8, 2));
}

#[test]
fn a_follower_that_lacks_compacted_entries_receives_the_snapshot() {
    let cluster = after(COMPACTED);
    let status = cluster.status(NodeId::new(3));
    assert_eq!(
        (status.snapshot, status.compacted, status.last),
        (entry(6, 2), entry(6, 2), entry(7, 2))
    );
    assert_eq!(status.digest, cluster.status(NodeId::new(1)).digest);
}

#[test]
fn a_snapshot_of_a_prefix_of_the_log_keeps_the_rest() {
    let mut cluster = after(COMPACTED);
    cluster.play("release\n show AppendEntriesReply snapshots\n deliver 1 3");
    assert_eq!(output(&cluster), ["n3→n1 AppendEntriesReply t2 matched 6"]);
    assert_eq!(last(&cluster, 3), entry(7, 2));
}

#[test]
fn a_snapshot_replaces_a_conflicting_log() {
    let mut cluster =
        after(&DIVERGED.replace("timeout=500", "timeout=500 log-entries=9 trailing-bytes=0"));
    assert_eq!(last(&cluster, 1), entry(8, 2));
    assert_eq!(cluster.status(NodeId::new(3)).compacted, entry(9, 3));
    cluster.play("tick 3 2\n settle");
    let status = cluster.status(NodeId::new(1));
    assert_eq!((status.snapshot, status.compacted), (entry(9, 3), entry(9, 3)));
    assert_eq!(status.counters.snapshots_installed, 1);
}

#[test]
fn snapshot_chunks_are_accepted_in_order() {
    let mut cluster = after(
        "group 3 log-entries=7 trailing-bytes=0 inflight-messages=2
        isolate 3
        request 1 set-big 80000
        settle
        request 1 set b 2
        settle
        heal
        tick 1 2
        deliver 1 3
        deliver 3 1
        deliver 1 3
        deliver 3 1
        drop 1 3 InstallSnapshot first
        show InstallSnapshotReply",
    );
    cluster.play("deliver 1 3");
    assert_eq!(output(&cluster), ["n3→n1 InstallSnapshotReply t2 7@2 received 1"]);
}

// Thesis §3.10: leadership transfer.

#[test]
fn a_leader_catches_its_successor_up_before_the_transfer() {
    let mut cluster = after(
        "group 3
        request 1 set k 1
        drop 1 2 AppendEntries
        request 1 transfer 2
        drop 1 2 Heartbeat
        show AppendEntries TimeoutNow",
    );
    cluster.play("settle");
    assert_eq!(role(&cluster, 2), Role::Follower);
    cluster.play("tick 1 2\n settle");
    let output = output(&cluster);
    let timeout_now = output.iter().position(|line| *line == "n1→n2 TimeoutNow t2");
    let sent = output.iter().position(|line| line.starts_with("n1→n2 AppendEntries"));
    assert!(sent < timeout_now && sent.is_some(), "{output:?}");
    assert_eq!(role(&cluster, 2), Role::Leader);
}

#[test]
fn a_leader_appends_no_commands_during_a_transfer() {
    let cluster = after("group 3\n crash 2\n request 1 transfer 2\n request 1 set k 1");
    assert_eq!(last(&cluster, 1), entry(4, 2));
}

#[test]
fn a_transfer_overrides_the_protection_of_a_live_leader() {
    let mut cluster = after("group 3\n request 1 transfer 2\n deliver 1 2\n show RequestVoteReply");
    cluster.play("deliver 2 3");
    assert_eq!(output(&cluster), ["n3→n2 RequestVoteReply t3 granted"]);
}

#[test]
fn a_leader_resumes_when_a_transfer_times_out() {
    let mut cluster = after("group 3\n crash 2\n request 1 transfer 2\n run 9");
    assert_eq!(cluster.status(NodeId::new(1)).transferring_to, Some(NodeId::new(2)));
    cluster.play("run 1");
    assert_eq!(cluster.status(NodeId::new(1)).transferring_to, None);
    cluster.play("request 1 set k 1\n run 1");
    assert_eq!(applied(&cluster, 1), (6, 6));
}

/// §8.
#[test]
fn clients_can_send_requests_to_any_node() {
    let cluster = after(
        "group 3
        request 3 set k 1
        show replies
        settle",
    );
    assert_eq!(output(&cluster), ["n3: reply r1 done at 6: {}"]);
}

/// §8.
#[test]
fn a_command_sent_twice_is_executed_once() {
    let cluster = after(
        "group 3
        request 1 open-session
        settle
        request 1 set k 1 session=6/1/1
        settle
        request 2 set k 1 session=6/1/1
        show events replies
        settle",
    );
    assert_eq!(output(&cluster), ["n2: reply r3 done at 7: {}"]);
}

/// §8.
#[test]
fn a_leader_starts_its_term_with_a_new_entry() {
    let cluster = after(
        "group 3
        crash 1
        tick 2 10
        win-election 3",
    );
    assert_eq!(last(&cluster, 3), entry(5, 3));
}

/// §8.
#[test]
fn a_leader_serves_reads_after_committing_in_its_term() {
    let mut cluster = after(
        "group 3
        crash 1
        tick 2 10
        win-election 3
        request 3 read k
        show replies",
    );
    cluster.play("deliver 3 2 Heartbeat\n deliver 2 3 HeartbeatReply");
    assert_eq!(output(&cluster), [""; 0]);
    cluster.play("settle");
    assert_eq!(output(&cluster), ["n3: reply r1 done at 5: {}"]);
}

/// §8.
#[test]
fn a_leader_serves_reads_after_a_majority_has_answered_a_heartbeat() {
    let mut cluster = after(
        "group 3
        show replies
        request 1 read k",
    );
    assert_eq!(output(&cluster), [""; 0]);
    cluster.play("deliver 1 2\n deliver 2 1");
    assert_eq!(output(&cluster), ["n1: reply r1 done at 4: {}"]);
}

fn after(script: &str) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.play(script);
    cluster
}

/// The output of the last command.
fn output(cluster: &Cluster) -> Vec<&str> {
    let lines: Vec<&str> = cluster.transcript().lines().collect();
    let command = lines.iter().rposition(|line| !line.starts_with(' ')).map_or(0, |at| at + 1);
    lines[command..].iter().map(|line| line.trim()).collect()
}

fn role(cluster: &Cluster, node: u64) -> Role {
    cluster.status(NodeId::new(node)).role
}

fn term(cluster: &Cluster, node: u64) -> u64 {
    cluster.status(NodeId::new(node)).term.get()
}

fn last(cluster: &Cluster, node: u64) -> EntryId {
    cluster.status(NodeId::new(node)).last
}

/// The commit index and the applied index of a node.
fn applied(cluster: &Cluster, node: u64) -> (u64, u64) {
    let status = cluster.status(NodeId::new(node));
    (status.committed.get(), status.applied.get())
}

fn entry(index: u64, term: u64) -> EntryId {
    EntryId::new(Index::new(index), Term::new(term))
}

/// The terms of the entries on a node's disk.
fn terms(cluster: &Cluster, node: u64) -> Vec<u64> {
    let stored = cluster.stored(NodeId::new(node));
    stored.entries().iter().map(|entry| entry.id().term.get()).collect()
}

/// The configuration that a node uses.
fn members(cluster: &Cluster, node: u64) -> String {
    members_of(&cluster.status(NodeId::new(node)).configuration)
}

fn members_of(configuration: &Configuration) -> String {
    let text = configuration.to_string();
    let members = text.strip_suffix(&format!(" v{}", Config::LATEST_VERSION));
    members.expect("the group has the latest format version").to_owned()
}
