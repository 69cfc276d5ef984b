//! A client among gateways that are slow, silent, wrong or full.

use std::collections::BTreeSet;
use std::time::Duration;

use hamok::Call;
use hamok::clients::{ClientInput, ClientOutput, close_session};
use hamok::events::Event;
use hamok::operating::Index;

use super::bench::{JOBS, LOCK, MAP, QUEUE, value};
use super::mock::{Awaited, COMMAND_BYTES, Mock, READ_BYTES, TICK, summary};
use crate::deployments::clients::protocol::{field, frame};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    bad_gateways,
    outages,
    many_calls,
    sessions,
    certainty,
    long_attempts,
}

const DONE: &str = "[Done 1 [Nothing]]";
const SESSION: &str = "[Done 1 [Session 1]]";
const EXPIRED: &str = "[Unknown [SessionExpired]]";

/// Anything happens at any stage of a connection.
fn bad_gateways(rng: &mut Rng) {
    let mut mock = Mock::new(rng.between(1, 4) as usize, rng);
    mock.protocol = rng.between(1, 2);
    mock.connect();
    for _ in 0..400 {
        let any = mock.connection - rng.between(0, 1);
        let is_resumed = mock.awaited == Awaited::Update;
        mock.index += rng.between(0, 1);
        match rng.below(40) {
            0..3 => mock.wait(Duration::MAX),
            3..9 => mock.wait(Duration::from_millis(rng.magnitude(1, 3_000))),
            9 => mock.step(vec![ClientInput::Closed(any, "reset".into())]),
            10 => mock.step(vec![ClientInput::Opened(any, "token".into())]),
            11 => {
                let messages = ["[Bye [Overloaded]]", "[Bye [TimedOut]]", "[End [0 0 null 1 5 0]]"];
                mock.step(vec![ClientInput::Received(any, frame(messages[rng.below(3)]))]);
            }
            12 => mock.step(vec![ClientInput::Received(any, vec![0x82].into())]),
            13 => mock.step(vec![ClientInput::Resumed]),
            14 => mock.lease = rng.chance(800_000).then_some(mock.index),
            15 | 16 => mock.lease_ticks = rng.between(50, 400),
            17..20 if is_resumed => mock.receive("[Renewed 1 map 'key']"),
            20..23 if is_resumed => mock.update(""),
            23..26 if is_resumed => {
                let lease = *rng.pick(&[mock.lease, None, Some(1)]);
                mock.pong(mock.last_ping - rng.between(0, 1), lease);
            }
            26..29 if is_resumed && mock.protocol == 2 => {
                let lease = *rng.pick(&[mock.lease, None, Some(1)]);
                mock.early_pong(mock.last_ping - rng.between(0, 1), lease);
            }
            29 if is_resumed && mock.protocol == 2 => mock.receive("[Piece 'x' false]"),
            17..23 => mock.welcome(*rng.pick(&[mock.protocol, 3]), rng.between(42, 43)),
            _ => mock.serve(),
        }
    }
}

/// While all attempts fail at one stage, the waits grow, and are spread evenly below their limits.
fn outages(rng: &mut Rng) {
    let mut mock = Mock::new(rng.between(1, 5) as usize, rng);
    mock.lease = rng.chance(300_000).then_some(1);
    mock.connect();

    let missing = *rng.pick(&[Awaited::Connection, Awaited::Welcome, Awaited::Update]);
    mock.reset();
    while mock.model.back_offs.len() < 100 {
        if mock.awaited == missing { mock.wait(Duration::MAX) } else { mock.serve() }
    }
    // The bounds are seven standard deviations from the mean.
    let sum: f64 = mock.model.back_offs.iter().sum();
    assert!((30.0..70.0).contains(&sum), "the mean back-off is {sum:.0} % of its limit");

    // The clients of a failed member spread over all others.
    let mut mock = Mock::new(4, rng);
    let mut distances = BTreeSet::new();
    mock.connect();
    for _ in 0..60 {
        let former = mock.address;
        mock.reset();
        mock.connect();
        distances.insert((4 + mock.address - former) % 4);
    }
    assert_eq!(distances, [1, 2, 3].into());
}

/// A client has 1,024 commands or other calls under way, in frames of about 64 KiB. It sends no call above the terms.
fn many_calls(rng: &mut Rng) {
    let mut mock = Mock::new(1, rng);
    mock.connect();
    let is_command = rng.chance(500_000);
    let call = |bytes| if is_command { MAP.remove(value(bytes)) } else { MAP.read(value(bytes)) };
    let limit = if is_command { COMMAND_BYTES } else { READ_BYTES };
    let largest = limit - size(call(0));

    mock.request(call(largest + 1));
    expect(
        &mock,
        &[],
        &[&format!("NotExecuted(TooLarge {{ bytes: {}, limit: {limit} }})", limit + 1)],
    );
    mock.request(call(largest));
    if is_command {
        mock.reply(0, SESSION);
    }
    mock.reply(0, DONE);

    let inputs = Vec::from_iter((0..1_030).map(|_| mock.prepare(call(100))));
    mock.step(inputs);
    assert_eq!(mock.sent.len(), 1_024);
    assert_eq!(mock.outputs.len(), 3, "frames");
    mock.reply(0, DONE);
    assert_eq!(mock.sent.len(), 1);
}

/// A session is closed between the commands before and after that call. A refused opening fails its call.
fn sessions(rng: &mut Rng) {
    let mut mock = Mock::new(1, rng);
    mock.connect();
    mock.request(close_session());
    expect(&mock, &[], &["Done"]);
    mock.request(QUEUE.pop());
    mock.reply(0, "[NotExecuted [Denied [TooFast]]]");
    expect(&mock, &[], &["NotExecuted(Denied(TooFast))"]);

    mock.request(QUEUE.pop());
    mock.request(close_session());
    mock.request(QUEUE.pop());
    mock.reply(0, SESSION);
    expect(&mock, &["Command"], &[]);
    mock.reply(0, DONE);
    expect(&mock, &["CloseOwnSession"], &["Done"]);
    mock.reply(0, "[NotExecuted [Busy]]");
    mock.wait(Duration::MAX);
    expect(&mock, &["CloseOwnSession"], &[]);
    mock.reply(0, if rng.chance(500_000) { DONE } else { EXPIRED });
    expect(&mock, &["OpenOwnSession"], &["Done"]);
    mock.reply(0, SESSION);

    mock.lease = Some(1);
    mock.reply(0, DONE);

    mock.request(LOCK.acquire(value(1)));
    mock.reset();
    mock.lease = None;
    mock.connect();
    expect(&mock, &["OpenOwnLease"], &[]);
    mock.reply(0, "[Refused 1 [TooManyLeases]]");
    expect(&mock, &[], &["Unknown(TimedOut)"]);
}

/// A job is shown after the next ordinary pong. Events report when the locks become certain and uncertain.
fn certainty(rng: &mut Rng) {
    let granted = |index| ClientOutput::Granted(Index::new(index));
    let confirmed = [ClientOutput::Event(Event::LocksConfirmed), granted(7), granted(9)];
    let uncertain = ClientOutput::Event(Event::LocksUncertain);
    let claims = |more| format!("[Holdings jobs [Claims null [[9 [[1 'v' 1 900]]] {more}]]]");
    let jobs = |mock: &Mock| {
        let view = mock.client.view(mock.now);
        view.jobs(&JOBS).own_claims().flat_map(|claim| view.jobs(&JOBS).claimed(claim)).count()
    };

    let mut mock = Mock::new(1, rng);
    mock.protocol = 2;
    mock.lease = Some(1);
    mock.lease_ticks = rng.between(50, 400);
    mock.connect();
    mock.serve();
    assert_eq!(mock.outputs, []);
    mock.update(&format!("[Holdings lock [Requests [[7 'v' 7] [8 'v' null]]]] {}", claims("")));
    assert!(mock.outputs.contains(&confirmed[0]) && !mock.outputs.contains(&granted(9)));
    mock.early_pong(mock.last_ping, mock.lease);
    mock.update("");
    assert_eq!(jobs(&mock), 0);
    mock.serve();
    assert_eq!(mock.outputs, [granted(9)]);

    // Other holdings hide no job, and need no ping.
    for holdings in
        ["[Holdings other [Claims null [[5 []]]]]", "[Holdings other null]", &claims("[10 []]")]
    {
        mock.update(holdings);
        assert_eq!(mock.outputs, []);
        assert_eq!(jobs(&mock), 1);
    }
    mock.update(&claims("[10 [[2 'v' 1 900]]]"));
    mock.update("[Holdings other [Claims null [[5 [[1 'v' 1 900]]]]]]");
    mock.update(&format!("[Holdings other null] {}", claims("")));

    mock.step(vec![ClientInput::Resumed]);
    assert_eq!(mock.outputs[0], uncertain);
    mock.serve();
    assert_eq!(mock.outputs, confirmed);

    let end = mock.now + TICK * (mock.lease_ticks * 7 / 13) as u32;
    assert_eq!(mock.client.locks_confirmed_until(), end);
    while mock.now < end {
        mock.wait(Duration::MAX);
        assert_eq!(mock.outputs.contains(&uncertain), mock.now == end);
    }
    assert_eq!(mock.now, end);
}

/// A job with 20 TTLs left needs no pong, as long as the last ordinary one gives certainty.
fn long_attempts(rng: &mut Rng) {
    for (is_long, is_recent) in [(true, true), (false, true), (true, false)] {
        let mut mock = Mock::new(1, rng);
        mock.protocol = 2;
        mock.lease = Some(1);
        mock.lease_ticks = rng.between(50, 400);
        mock.connect();
        mock.serve();

        let certain_until = mock.client.locks_confirmed_until();
        let arrival = certain_until - Duration::from_millis(is_recent.into());
        while mock.now < arrival {
            mock.wait(arrival - mock.now);
            mock.early_pong(mock.last_ping, mock.lease);
        }

        let deadline = mock.group_time() + 20 * mock.lease_ticks - u64::from(!is_long);
        let jobs = format!("[[1 'v' 1 99999] [2 'v' 1 {deadline}]]");
        let last_ping = mock.last_ping;
        mock.update(&format!("[Holdings jobs [Claims null [[9 {jobs}]]]]"));

        let is_shown = mock.outputs.contains(&ClientOutput::Granted(Index::new(9)));
        assert_eq!(is_shown, is_long && is_recent);
        assert_eq!(mock.last_ping == last_ping, is_shown);
    }
}

/// Checks the methods that the last step has sent, and the outcomes that it has reported.
#[track_caller]
fn expect(mock: &Mock, methods: &[&str], outcomes: &[&str]) {
    assert_eq!(
        Vec::from_iter(mock.sent.iter().map(|call| call[field::CALL_METHOD].name())),
        methods
    );
    assert_eq!(Vec::from_iter(mock.replies().map(summary)), outcomes);
}

fn size<R>(call: Call<R>) -> u64 {
    call.into_parts().expect("the call is valid").0.demand().bytes
}
