//! Random evenings.

use hamok_sim::internal::deployments::{ServerProfile, simulate};
use hamok_sim::{Settings, Simulation};

/// Returns the trace of an evening, which must pass.
fn evening(seed: u64) -> String {
    let plan = ServerProfile::Evenings.plan(&Settings::new(), seed);
    let run = simulate(Simulation::new(seed).plan(plan), false);
    assert!(run.report.passed(), "{}", run.report);
    run.trace
}

#[test]
fn each_kind_of_event_occurs() {
    let mut missing = EVENTS.to_vec();
    for seed in 0..200 {
        let trace = evening(seed);
        missing.retain(|event| !trace.contains(event));
        if missing.is_empty() {
            return;
        }
    }
    panic!("no evening contains {missing:?}");
}

/// The player is in its own group for less time than lies between two looks, which is no arrival in another group.
#[test]
fn a_player_that_returns_to_its_data_and_leaves_again_at_once_has_discarded_nothing() {
    let trace = evening(1_170_690);
    let later = after_missed_node(&trace, "returns to its data");
    assert!(later.contains("has followed a recovery"), "its second departure is judged");
}

/// The only player that the others can dial has been paused, and founds the group with fewer writes than they have.
#[test]
fn a_survivor_follows_a_recovery_whose_founder_has_a_shorter_log() {
    let trace = evening(1_191_521);
    assert!(trace.contains("player 1 loses 37 writes with the other survivors"), "{trace}");
}

/// Both happen between two looks, and the founder is looked at last.
#[test]
fn a_player_that_follows_a_recovery_at_once_has_joined_a_descendant() {
    let trace = evening(1_190_159);
    let is_late = |later: &str| {
        let followed = later.find("player 7 has followed a recovery");
        followed.is_some() && later.find("player 1 completes Recover: Ok") > followed
    };
    assert!(trace.split("founding a new group").skip(1).any(is_late), "{trace}");
}

/// No single relay leads to the leader.
#[test]
fn a_player_that_reaches_members_but_no_leader_is_told_to_check_the_network() {
    let trace = evening(1_170_088);
    let (earlier, _) =
        trace.rsplit_once("player 1 follows the advice of Joining").expect("it stops");
    let screen = earlier.lines().rev().find(|line| line.contains("  Waiting"));
    assert!(screen.is_some_and(|line| line.contains("check the network to the host")), "{trace}");
}

/// The leader promotes a player that the founder cannot dial, after the press has closed the founder's connections.
#[test]
fn a_voter_that_continues_a_kept_match_no_longer_prevents_a_promotion() {
    let trace = evening(1_161_308);
    assert!(trace.contains("promotes a player right after the press of a voter"), "{trace}");
}

/// An outage ends while the lobby has two groups, and neither has noticed the other one yet.
#[test]
fn a_lobby_is_not_settled_before_its_groups_could_notice_each_other() {
    let trace = evening(1_191_352);
    let (_, later) = trace.split_once("loses packets for 17.31s").expect("a founder is cut off");
    let (until_settled, _) = later.split_once("the lobby is settled").expect("it settles");
    assert!(until_settled.contains("player 0 follows the advice of Superseded"), "{trace}");
}

/// The disk has no space for a continuation, and a later press evicts that match.
#[test]
fn a_match_whose_continuation_has_failed_may_be_evicted() {
    let trace = evening(1_190_543);
    let (_, later) = trace.split_once("player 0 has no space for both").expect("a press fails");
    assert!(later.contains("player 0 has evicted a kept match"), "{trace}");
}

/// A removal waits for its requester, which restarts. The request of a leaving player waits behind that removal.
#[test]
fn a_request_behind_a_removal_is_not_neglected_when_that_is_answered() {
    let mut rest = evening(1_193_041);
    for event in ["player 2 calls Remove", "loses power", "player 0 calls Leave", "completes Leave"]
    {
        rest = rest.split_once(event).unwrap_or_else(|| panic!("{event}")).1.to_owned();
    }
}

/// With the usual time, only one evening in thousands needs that. With five seconds, some evenings also fail.
#[test]
fn the_time_to_settle_begins_again_when_a_player_stops() {
    let needs_further_time = |seed| {
        let plan = ServerProfile::Evenings.plan(&Settings::new(), seed);
        let mut plan = serde_json::to_value(plan).unwrap();
        plan["servers"]["recovery_time"] = 5_000_000.into();
        let plan = serde_json::from_value(plan).unwrap();
        let run = simulate(Simulation::new(seed).plan(plan), false);
        run.trace.contains("has needed the further time after a player stopped")
    };
    assert!((0..300).any(needs_further_time));
}

/// Returns the rest of a trace after an event whose node was replaced by the next look.
fn after_missed_node<'a>(trace: &'a str, event: &str) -> &'a str {
    let missed = "had a node that is already replaced";
    let (earlier, later) = trace.split_once(missed).expect("a node is missed");
    assert!(earlier.lines().rev().take(30).any(|line| line.contains(event)), "{trace}");
    later
}

/// It is admitted, and removed before it has any data. So it never applies the end, and its screen must tell it to quit.
#[test]
fn a_player_that_knows_its_group_but_has_never_joined_quits_once_the_lobby_has_ended() {
    let trace = evening(1_171_111);
    let (_, later) = trace.split_once("waiting for the data of group").expect("it knows its group");
    assert!(later.contains("follows the advice of Refused(Ended)"), "{trace}");
}

/// Parts of lines in a trace.
const EVENTS: &[&str] = &[
    "size: 2,",
    "size: 8,",
    "advertises Nothing",
    "advertises Private ",
    "advertises ClosedPort",
    "advertises PrivateAndForwarded",
    "hosts match 2",
    "returns with its folder",
    "returns with its ticket",
    "replaces the former lobby",
    "calls Remove",
    "asks to lead",
    "completes Leave: Ok",
    "completes Leave: Err",
    "completes Quit: Ok",
    "completes Quit: Err",
    "completes QuitNow: Ok",
    "may end the lobby",
    "completes Shutdown: Ok",
    "completes Recover: Ok",
    "completes End: Ok",
    "avoids two voters",
    "has stopped with the lobby",
    "completes SwitchGroup: Ok",
    "completes Continue(MatchId(0)): Ok",
    "completes Discard",
    "the next day begins",
    "has evicted a kept match",
    "has no space for both matches",
    "is disturbed after its press",
    "has its network switched off",
    "reads that Recover costs Some",
    "reads that SwitchGroup costs Some",
    "has followed a recovery",
    "1 of 2 voters leave over slow links",
    "2 of 4 voters leave over slow links",
    "half of the voters have left cleanly",
    "2 of 4 voters are cut off, and recover",
    "voters crash, and return",
    "goes offline in a burst of calls",
    "both halves play together again",
    "returns to its data",
    "follows the advice of Stranded",
    "follows the advice of Superseded",
    "follows the advice of Refused(Full)",
    "follows the advice of Refused(Closed)",
    "follows the advice of Refused(Removed)",
    "follows the advice of Joining",
    "a voter with a successor leaves",
    "has no vote, and is disturbed",
    "is killed",
    "loses power",
    "loses packets",
    "pauses for",
    "bytes per second",
    "connections that are reset",
    "gets another address",
];
