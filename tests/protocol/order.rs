//! The calls of one node take effect in their order, and its reads see them.

use hamok::embedding::{Bootstrap, Input, Request, RequestId, cancel};
use hamok::events::{Diagnostic, Event};
use hamok::{Call, Config, Failure, Map, NotExecuted, Queue, Ticks, Unknown};

use crate::support::group::{Group, Pending, config, join};

const MOVES: Queue<u32> = Queue::new("moves");
const POSITION: Map<(), u32> = Map::new("position");
const LEADER: u64 = 1;
const FOLLOWER: u64 = 2;

#[test]
fn a_lost_proposal_delays_the_later_calls_which_are_logged_twice() {
    let mut group = three(|_| {});
    let before = group.entries();
    group.delay_proposal(None);
    let calls: Vec<_> = (1..=5).map(|step| group.begin(MOVES.push(step))).collect();
    group.run(5);
    // It is held, since it would be skipped.
    group.begin(MOVES.push(6));
    group.run(20);
    assert!(calls.into_iter().all(|call| group.result(call).is_ok()));
    assert_eq!(group.moves(), [1, 2, 3, 4, 5, 6]);
    assert_eq!(group.entries() - before, 6 + 4);
}

#[test]
fn a_steady_stream_of_calls_survives_a_network_that_reorders_and_loses_messages() {
    for (lost_percent, calls_per_tick) in [(0, 1), (0, 5), (1, 2), (5, 1)] {
        let mut group = three(|_| {});
        let (before, mut random) = (group.entries(), 7_u64);
        group.set_link(move |_| {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            ((random >> 33) % 100 >= lost_percent).then_some(1 + (random >> 50) % 3)
        });
        for step in 0..400 {
            group.begin(MOVES.push(step));
            group.run(u64::from(step % calls_per_tick == 0));
        }
        group.run(50);
        assert_eq!(group.moves(), Vec::from_iter(0..400), "{lost_percent} % are lost");
        let entries = group.entries() - before;
        assert!(entries < if lost_percent == 0 { 500 } else { 800 }, "{entries} entries");
    }
}

#[test]
fn a_burst_above_the_limits_of_the_leader_does_not_fill_the_log_with_skipped_commands() {
    let mut group =
        three(|config| (config.max_inflight_bytes, config.max_uncommitted_bytes) = (1_000, 2_000));
    let (before, mut sent) = (group.entries(), 0);
    group.set_link(move |it| {
        sent += u64::from(it.kind() == "Propose");
        Some(if it.kind() == "Propose" { 1 + sent % 3 } else { 1 })
    });
    (0..60).for_each(|step| {
        drop(group.request_with(FOLLOWER, MOVES.push(step), Request::until_known))
    });
    group.run(200);
    assert_eq!(group.moves(), Vec::from_iter(0..60));
    assert!(group.entries() - before < 130, "{} entries", group.entries() - before);
}

#[test]
fn a_burst_completes_although_the_network_always_reverses_it() {
    let mut group = three(|_| {});
    (0..300).for_each(|step| drop(group.begin(MOVES.push(step))));
    run_reversed(&mut group, 40);
    assert_eq!(group.moves(), Vec::from_iter(0..300));
}

#[test]
fn a_leader_with_the_smallest_window_still_sorts_a_few_calls() {
    let mut group = three(|config| config.max_inflight_bytes = 1);
    for step in 0..10 {
        group.begin(MOVES.push(step));
    }
    run_reversed(&mut group, 45);
    assert_eq!(group.moves(), Vec::from_iter(0..10));
}

/// Reverses the order of all messages in each tick.
fn run_reversed(group: &mut Group, ticks: u64) {
    for _ in 0..ticks {
        let (times, envelopes): (Vec<_>, Vec<_>) =
            std::mem::take(&mut group.in_transit).into_iter().unzip();
        group.in_transit = times.into_iter().zip(envelopes.into_iter().rev()).collect();
        group.run(1);
    }
}

#[test]
fn a_leader_that_sorts_proposals_appends_none_that_are_skipped() {
    let mut group = three(|_| {});
    for round in 0..2 {
        let before = group.entries();
        group.delay_proposal(None);
        let lost = group.begin(MOVES.push(0));
        (1..=5).for_each(|step| drop(group.begin(MOVES.push(step))));
        group.run(5);
        group.begin(cancel(lost.id));
        group.begin(MOVES.push(6));
        group.run(30);
        assert_eq!(group.entries() - before, if round == 0 { 6 + 5 } else { 6 });
    }
    assert_eq!(group.moves(), [1, 2, 3, 4, 5, 6].repeat(2));
}

#[test]
fn calls_between_cancelled_ones_do_not_each_wait_for_an_election_timeout() {
    let mut group = three(|_| {});
    // From the first skipped call on, the leader sorts the proposals of the follower.
    group.delay_proposal(None);
    group.begin(MOVES.push(0));
    group.begin(MOVES.push(0));
    group.run(30);

    group.set_link(|it| (it.kind() != "Propose").then_some(1));
    let calls: Vec<_> = (1..=7).map(|step| group.begin(MOVES.push(step))).collect();
    for call in calls.iter().skip(1).step_by(2) {
        group.begin(cancel(call.id));
    }
    group.set_link(|_| Some(1));

    // The repetitions arrive together, and the leader keeps those behind a gap.
    group.run_until(|group| group.moves().len() == 3);
    group.run(1);
    assert_eq!(group.moves(), [0, 0, 1]);
    // Each of the others needs two round trips.
    group.run(3 * 4);
    assert_eq!(group.moves(), [0, 0, 1, 3, 5, 7]);
}

#[test]
fn the_first_loss_on_a_slow_link_lets_no_call_time_out() {
    let mut group = three(|_| {});
    let mut proposals = 0;
    group.set_link(move |it| {
        proposals += u64::from(it.kind() == "Propose");
        (it.kind() != "Propose" || proposals != 30).then_some(4)
    });
    for step in 0..80 {
        group.begin(MOVES.push(step));
        group.run(1);
    }
    group.run(50);
    assert_eq!(group.moves(), Vec::from_iter(0..80));
    assert!(
        group
            .replies
            .values()
            .all(|it| matches!(it.outcome(), hamok::embedding::Outcome::Done { .. }))
    );
}

#[test]
fn a_read_sees_the_earlier_call() {
    for delay in [Some(1), None] {
        let mut group = three(|_| {});
        group.delay_proposal(delay);
        group.begin(POSITION.set((), 1));
        let read = group.begin(POSITION.read(()));
        group.run(25);
        assert_eq!(group.result(read), Ok(Some(1)));
    }
}

#[test]
fn a_read_succeeds_although_its_two_round_trips_exceed_the_election_timeout() {
    let mut group = three(|config| {
        (config.heartbeat_interval, config.election_timeout) = (Ticks::new(1), Ticks::new(3));
    });
    let read = group.begin(POSITION.read(()));
    group.run(10);
    assert_eq!(group.result(read), Ok(Some(0)));
}

#[test]
fn a_call_that_has_timed_out_never_runs_after_a_later_one() {
    let mut group = three(|_| {});
    group.delay_proposal(Some(15));
    let first = group.begin(MOVES.push(1).with_timeout(Ticks::new(6)));
    group.begin(MOVES.push(2));
    group.run(12);
    assert_eq!(group.result(first), Err(Failure::Unknown(Unknown::TimedOut)));
    assert_eq!(group.moves(), [2]);
    group.run(10);
    assert_eq!(group.moves(), [2]);
}

#[test]
fn a_skipped_call_that_times_out_was_not_executed() {
    let mut group = three(|_| {});
    group.delay_proposal(None);
    group.begin(MOVES.push(1));
    let second = group.begin(MOVES.push(2).with_timeout(Ticks::new(8)));
    group.begin(MOVES.push(3));
    group.run(30);
    assert_eq!(group.result(second), Err(Failure::NotExecuted(NotExecuted::TimedOut)));
    assert_eq!(group.moves(), [1, 3]);
}

#[test]
fn a_refused_call_leaves_no_gap() {
    let mut group = three(|config| config.max_entry_bytes = 500);
    let before = group.entries();
    group.begin(MOVES.push(1));
    let large = group.begin(MOVES.push_all([u32::MAX; 200]));
    group.begin(MOVES.push(2));
    group.run(10);
    assert!(matches!(group.result(large), Err(Failure::NotExecuted(NotExecuted::TooLarge { .. }))));
    assert_eq!((group.moves(), group.entries() - before), (vec![1, 2], 2));
}

#[test]
fn calls_that_wait_for_room_keep_their_order() {
    let limits: [fn(&mut Config); 3] = [
        |config| config.max_uncommitted_bytes = 200,
        |config| (config.sessions.window, config.max_pending_requests) = (2, 2),
        |config| config.max_pending_requests = 2,
    ];
    for limit in limits {
        let mut group = three(limit);
        (0..8).for_each(|step| {
            drop(group.request_with(FOLLOWER, MOVES.push(step), Request::while_busy))
        });
        group.run(49);
        assert_eq!(group.moves(), Vec::from_iter(0..8));
    }
}

#[test]
fn a_call_without_a_timeout_outlasts_a_stalled_disk() {
    let mut group = three(|config| config.max_inflight_messages = 1);
    group.stalled = Some((FOLLOWER, None));
    for _ in 0..70 {
        group.request(LEADER, POSITION.set((), 0));
        group.run(1);
    }
    group.request_with(FOLLOWER, MOVES.push(1), Request::until_known);
    let impatient = group.begin(MOVES.push(2));
    group.request_with(FOLLOWER, MOVES.push(3), Request::until_known);
    group.run(100);
    assert_eq!(group.result(impatient), Err(Failure::NotExecuted(NotExecuted::DiskStalled)));
    assert_eq!(group.moves(), []);
    let write = group.stalled.take().and_then(|(_, write)| write).expect("it has written");
    group.step(FOLLOWER, [Input::Persisted(write)]);
    group.run(30);
    assert_eq!(group.moves(), [1, 3]);
}

#[test]
fn calls_complete_although_each_burst_lets_the_session_of_another_node_expire() {
    let mut group = three(|config| config.sessions.lifetime_entries = 10);
    for step in 0..30 {
        for node in [FOLLOWER, 3] {
            group.request_with(node, MOVES.push(step), Request::until_known);
        }
    }
    group.run(200);
    assert_eq!(group.moves().len(), 60);
}

#[test]
fn long_bursts_are_not_repeated_each_time_that_a_session_expires() {
    let mut group = Group::settled(7, |config| config.sessions.lifetime_entries = 20);
    group.set_link(|_| Some(1));
    let before = group.entries();
    for step in 0..50 {
        for node in group.ids() {
            group.request_with(node, MOVES.push(step), Request::until_known);
        }
    }

    group.run(400);
    assert_eq!(group.moves().len(), 350);
    let entries = group.entries() - before;
    assert!(entries <= 2 * 350, "{entries} entries");
}

#[test]
fn a_portion_of_a_backlog_that_fails_at_once_releases_the_next_one() {
    // With this lifetime, each portion has one command.
    let mut group = three(|config| {
        config.sessions.lifetime_entries = 6;
        config.max_entry_bytes = 1_000;
    });
    group.isolate(FOLLOWER);
    group.request_with(FOLLOWER, MOVES.push(1), Request::until_known);
    for position in 0..10 {
        group.call(LEADER, POSITION.set((), position)).expect("the leader has a majority");
    }

    group.events.clear();
    group.heal();
    group.run_until(|group| {
        let mut events = group.events.iter();
        events.any(|it| {
            matches!(it, (FOLLOWER, Event::Diagnostic(Diagnostic::SessionExpired { .. })))
        })
    });
    let large = group.begin(Queue::<String>::new("texts").push("x".repeat(2_000)));
    group.begin(MOVES.push(2));
    assert!(!group.is_answered(&large), "it is held behind the first command");

    let result = group.result(large);
    assert!(matches!(result, Err(Failure::NotExecuted(NotExecuted::TooLarge { .. }))));
    assert!(group.in_transit.values().any(|envelope| envelope.kind() == "Propose"));
    group.run(10);
    assert_eq!(group.moves(), [1, 2]);
}

#[test]
fn a_cancelled_call_reports_whether_it_may_have_run() {
    let mut group = three(|_| {});
    group.delay_proposal(None);
    let [lost, skipped, _] =
        [1, 2, 3].map(|it| group.request_with(FOLLOWER, MOVES.push(it), Request::until_known));
    group.run(6);
    group.begin(cancel(skipped.id));
    group.begin(cancel(lost.id));
    let unknown = group.begin(cancel(RequestId::new(999)));
    group.run(10);
    assert_eq!(group.result(lost), Err(Failure::Unknown(Unknown::Cancelled)));
    assert_eq!(group.result(skipped), Err(Failure::NotExecuted(NotExecuted::Cancelled)));
    assert_eq!((group.result(unknown), group.moves()), (Ok(()), vec![3]));
}

/// Returns three nodes. A message takes a tick, and the follower has a session.
fn three(configure: fn(&mut Config)) -> Group {
    let mut group = Group::empty(1);
    for id in 1..=3 {
        let mut config = config(id, if id == LEADER { Bootstrap::Found } else { join(LEADER) });
        configure(&mut config);
        group.start(config);
    }
    group.run(100);
    group.call(FOLLOWER, POSITION.set((), 0)).expect("the group works");
    group
}

impl Group {
    /// Makes a call on the follower, and does not wait.
    fn begin<R>(&mut self, call: Call<R>) -> Pending<R> {
        self.request(FOLLOWER, call)
    }

    /// Lets the next proposal take this many ticks, or loses it.
    fn delay_proposal(&mut self, delay: Option<u64>) {
        let mut delay = Some(delay);
        self.set_link(move |it| delay.take_if(|_| it.kind() == "Propose").unwrap_or(Some(1)));
    }

    fn moves(&self) -> Vec<u32> {
        self.nodes[&LEADER].queue(&MOVES).iter().flatten().collect()
    }

    fn entries(&self) -> u64 {
        self.status(LEADER).last.index.get()
    }
}
