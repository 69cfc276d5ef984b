//! Tests that run a workload with `hamok_sim::check`.

use std::fs::File;
use std::panic::{AssertUnwindSafe, catch_unwind};

use hamok::embedding::{Outcome, Reply};
use hamok::{Map, NodeId};
use hamok_sim::searches::Schedule;
use hamok_sim::workloads::{Context, Workload};
use hamok_sim::{Fault, Profile, RunVerdict, SimTime, check_with};

const NUMBERS: Map<u64, u64> = Map::new("numbers");

/// Writes numbers, and fails in one of several ways after the third.
struct Counting {
    sent: u64,
    done: u64,
    failure: fn(&mut Context<'_>),
}

impl Counting {
    fn new(failure: fn(&mut Context<'_>)) -> Self {
        Self { sent: 0, done: 0, failure }
    }
}

impl Workload for Counting {
    fn on_start(&mut self, context: &mut Context<'_>) {
        context.timer(1, 0, 5_000_000);
    }

    fn on_timer(&mut self, context: &mut Context<'_>, client: u64, _: u64) {
        self.sent += 1;
        if context.takes_place(client, self.sent) {
            let call = NUMBERS.set(0, self.sent);
            let (request, _) = call.into_parts().expect("numbers can be encoded");
            context.note(client, format!("writes {}", self.sent));
            context.request(client, self.sent, NodeId::new(1), request);
        }
        context.timer(client, 0, 500_000);
    }

    fn on_reply(&mut self, context: &mut Context<'_>, _: u64, _: u64, reply: Reply) {
        self.done += u64::from(matches!(reply.outcome(), Outcome::Done { .. }));
        if self.done == 3 {
            (self.failure)(context);
        }
    }
}

/// Returns the message with which a test fails.
fn message(failure: fn(&mut Context<'_>)) -> String {
    let test = || {
        let configure = |simulation: hamok_sim::Simulation| {
            let simulation = simulation.profile(Profile::Calm).time(SimTime::from_secs(20));
            simulation.fault(Fault::Drop, 20_000)
        };
        check_with(7..9, configure, || Counting::new(failure));
    };
    let panic = catch_unwind(AssertUnwindSafe(test)).expect_err("a run fails");
    panic.downcast_ref::<String>().expect("the message has arguments").clone()
}

fn line_of<'a>(message: &'a str, label: &str) -> &'a str {
    let line = message.lines().find_map(|line| line.strip_prefix(label));
    line.unwrap_or_else(|| panic!("no {label}: {message}")).trim()
}

#[test]
fn a_panic_of_a_workload_is_explained() {
    let message = message(|_| panic!("the third reply"));
    assert!(message.starts_with("seed 7 fails"), "{message}");
    assert!(
        message.contains("simulator/check.rs") && message.contains("the third reply"),
        "{message}"
    );
    // The name of the test follows, unless it runs on the main thread.
    assert!(message.contains("reproduce   HAMOK_SIM_SEED=7 cargo test"), "{message}");
    let read = |label| std::fs::read_to_string(line_of(&message, label)).expect("it was written");
    assert!(read("picture").starts_with("<!doctype html>"));
    let transcript = read("transcript");
    assert!(transcript.contains("writes 3") && transcript.contains("the third reply"));
    let is_cause = |line: &str| line.starts_with('*') && line.contains("map \"numbers\"");
    assert!(transcript.lines().any(is_cause), "{transcript}");
}

#[test]
fn the_schedule_of_a_failure_repeats_it() {
    let fail = |context: &mut Context<'_>| context.fail("three replies");
    let message = message(fail);
    let path = line_of(&message, "replay").split(['=', ' ']).nth(1).expect("it names the file");
    let schedule = Schedule::read(File::open(path).expect("it was written")).expect("it is one");
    let operations = schedule.events.iter().flatten().filter(|event| event.is_operation());
    assert_eq!(operations.count(), 3, "the others are not necessary");
    let report = schedule.simulation().run(&mut Counting::new(fail));
    let RunVerdict::Violated(violation) = &report.verdict else { panic!("{report}") };
    assert_eq!(violation.text, "three replies");
}

#[test]
fn a_run_that_cannot_be_repeated_is_reported() {
    use std::sync::atomic::{AtomicU64, Ordering};

    let runs = AtomicU64::new(0);
    let workload =
        || Counting { sent: runs.fetch_add(1, Ordering::Relaxed), ..Counting::new(|_| {}) };
    let test = || check_with(0..1, |simulation| simulation.profile(Profile::Calm), workload);
    let panic = catch_unwind(AssertUnwindSafe(test)).expect_err("the runs differ");
    let message = panic.downcast_ref::<String>().expect("the message has arguments");
    assert!(message.starts_with("seed 0 cannot be repeated"), "{message}");
}
