//! What `check` reports about programs that are stuck, that cannot be repeated, or that need faults to fail.

#![expect(clippy::disallowed_methods, reason = "some tests run themselves with other variables")]

use std::cell::Cell;
use std::hint::black_box;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::time::Duration;
use std::{env, fs, thread};

use hamok::clients::Rights;
use hamok::{Jobs, Map};
use hamok_sim::{AppNode, Application, Machine, Process, Profile, SimTime, Simulation, check_with};

const POINTS: Map<u64, i64> = Map::new("points");

/// Selects the program of a test that has started itself.
const CHILD: &str = "HAMOK_TEST_CHILD";

fn calm(simulation: Simulation) -> Simulation {
    simulation.profile(Profile::Calm).time(SimTime::from_secs(8))
}

fn message_of(test: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(test)).expect_err("the test fails");
    *panic.downcast().expect("the message has arguments")
}

/// Runs the current test in another process. The variables are the first words of `command`.
fn output_of_child(program: &str, command: &str) -> String {
    let variables = command.split_whitespace().map_while(|word| word.split_once('='));
    let mut child = Command::new(env::current_exe().expect("the program has a path"));
    child.args(["--exact", thread::current().name().expect("a test has a name")]);
    let output = child.env(CHILD, program).envs(variables).output().expect("it starts");

    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    match program {
        "aborts" => assert!(!output.status.success(), "{text}"),
        "is fixed" | "passes" => assert!(output.status.success(), "{text}"),
        _ => assert_eq!(output.status.code(), Some(101), "{text}"),
    }
    text
}

/// Returns the rest of the first line that contains `words`.
#[track_caller]
fn after<'a>(message: &'a str, words: &str) -> &'a str {
    let Some((_, rest)) = message.split_once(words) else { panic!("no {words:?} in {message}") };
    rest.lines().next().unwrap_or_default().trim()
}

async fn get_stuck(node: &AppNode, program: &str) {
    if program == "is blocked" {
        let (_sender, receiver) = mpsc::channel::<()>();
        _ = receiver.recv();
    }
    loop {
        node.timeout(Duration::from_secs(1), async {}).await;
    }
}

#[test]
fn a_poll_without_an_end_names_its_test_its_seed_and_its_cause() {
    if let Ok(program) = env::var(CHILD) {
        let program: &str = program.leak();
        return check_with(5..9, calm, || {
            Application::new(async move |node| get_stuck(&node, program).await)
        });
    }

    for program in ["computes", "is blocked"] {
        let output = output_of_child(program, "HAMOK_SIM_STUCK_SECONDS=1");

        assert!(after(&output, "STUCK").contains("never lets time pass"), "{output}");
        assert!(after(&output, "HAMOK_SIM_SEED=5").contains("a_poll_without_an_end"), "{output}");
        assert_eq!(
            output.contains(&format!("It {program}.")),
            cfg!(target_os = "linux"),
            "{output}"
        );
    }
}

#[inline(never)]
fn check_the_stock(round: u64) {
    assert!(black_box(round) < 5, "the stock is empty");
}

fn shop_that_fails() -> Application {
    Application::new(async |node| {
        node.repeat(async |round| {
            _ = node.retry(POINTS.set(0, 1)).await;
            check_the_stock(round);
        })
        .await;
    })
}

#[test]
fn a_test_that_is_interrupted_during_the_search_has_printed_its_seed() {
    if env::var(CHILD).is_ok() {
        // The first two runs are the seed and its repetition.
        let runs = AtomicU64::new(0);
        return check_with(7..8, calm, || {
            if runs.fetch_add(1, Ordering::Relaxed) == 2 {
                std::process::exit(101);
            }
            shop_that_fails()
        });
    }

    let output = output_of_child("is interrupted", "");
    assert!(after(&output, "HAMOK_SIM_SEED=7").contains("is_interrupted"), "{output}");
    assert!(!output.contains("the stock is empty"), "{output}");
}

#[test]
fn a_failure_shows_the_progress_of_its_search_and_on_request_the_stack_of_its_panic() {
    if env::var(CHILD).is_ok() {
        return check_with(7..8, calm, shop_that_fails);
    }

    let output = output_of_child("fails", "RUST_BACKTRACE=1 HAMOK_SIM_SHRINK_STEPS=0");
    assert!(output.contains("check_the_stock"), "{output}");

    let output = output_of_child("fails", "RUST_BACKTRACE=0 HAMOK_SIM_SHRINK_STEPS=20000");
    assert!(!output.contains("check_the_stock"), "{output}");
    assert!(after(&output, "searching for a smaller run,").ends_with('%'), "{output}");
}

#[test]
fn a_pass_names_what_has_always_failed() {
    if env::var(CHILD).is_ok() {
        return check_with(0..2, calm, || {
            let server = async |node: Process| {
                node.spawn("mailer", async |_| Err::<(), _>("no mail server"));
                node.spawn("parser", async |_| "x".parse::<u8>());
                node.spawn("healthy", async |_| Ok::<(), String>(()));
                _ = node.retry(POINTS.set(0, 1)).await;
            };
            Application::new(server)
                .rights(|_| Rights::user("ada"))
                .clients(1, async |client| _ = client.retry(POINTS.set(1, 1)).await)
        });
    }

    let output = output_of_child("passes", "");
    assert!(
        after(&output, "calls  ").starts_with("8: 6 done, 0 refused, 2 not executed"),
        "{output}"
    );
    assert!(after(&output, "all writes of clients to points have failed (2)").contains("denied"));
    assert!(after(&output, r#"all ended tasks "mailer" of servers"#).ends_with("no mail server"));
    assert!(
        after(&output, r#"all ended tasks "parser""#).contains("ParseIntError> that nobody reads")
    );
    assert_eq!(output.matches("warning").count(), 3, "{output}");
}

#[test]
fn an_idle_worker_that_a_shutdown_ends_is_not_reported() {
    const MAILS: Jobs<u64> = Jobs::new("mails");
    if env::var(CHILD).is_ok() {
        return check_with(0..1, calm, || {
            let server = async |node: Process| {
                _ = node.retry(POINTS.set(0, 1)).await;
                let ended = node.work(&MAILS, async |_| Ok::<(), String>(())).await;
                assert_eq!(ended, Ok(()));
                node.reached("a shutdown ends a worker");
            };
            Application::new(server).sometimes("a shutdown ends a worker").script(|script| {
                script.run_for(Duration::from_secs(3));
                script.restart(Machine::Server(0));
                script.run_for(Duration::from_secs(3));
            })
        });
    }

    let output = output_of_child("passes", "");
    assert!(!output.contains("warning"), "{output}");
}

#[test]
fn a_stack_overflow_names_its_seed() {
    fn depth(level: u64) -> u64 {
        if black_box(level) == u64::MAX { 0 } else { depth(level + 1) + black_box(1) }
    }
    if env::var(CHILD).is_ok() {
        return check_with(7..9, calm, || Application::new(async |_| _ = depth(0)));
    }

    let output = output_of_child("aborts", "");
    assert!(
        after(&output, "seed 7; reproduce: HAMOK_SIM_SEED=7").contains("overflowed"),
        "{output}"
    );
}

#[test]
fn a_panic_during_a_panic_names_its_seed_and_both_messages() {
    struct Unfinished;

    impl Drop for Unfinished {
        fn drop(&mut self) {
            panic!("the second panic");
        }
    }

    if env::var(CHILD).is_ok() {
        return check_with(5..9, calm, || {
            Application::new(async |_| {
                let _unfinished = Unfinished;
                panic!("the first panic");
            })
        });
    }

    let output = output_of_child("aborts", "");
    for part in ["HAMOK_SIM_SEED=5", "the first panic", "the second panic"] {
        assert!(output.contains(part), "{output}");
    }
}

#[test]
fn a_replay_that_no_longer_fails_says_that_it_proves_no_fix() {
    if let Ok(program) = env::var(CHILD) {
        let is_fixed = program == "is fixed";
        return check_with(0..1, calm, || Application::new(async move |_| assert!(is_fixed)));
    }

    let failed = output_of_child("", "");
    let replayed = output_of_child("is fixed", after(&failed, "\nreplay"));
    assert!(replayed.contains("run all seeds to confirm a fix"), "{replayed}");
}

#[test]
fn a_task_may_sleep_for_no_time_but_not_for_ever() {
    let run = |times: u64| {
        calm(Simulation::new(0)).test(Application::new(async move |node| {
            for _ in 0..times {
                node.sleep(Duration::ZERO).await;
            }
        }))
    };

    assert!(run(1_000).passed());
    assert!(run(u64::MAX).to_string().contains("has slept for no time"));
}

#[test]
fn a_failure_that_cannot_be_repeated_shows_where_two_runs_differ() {
    let runs = AtomicU64::new(0);
    let application = || {
        // The first seed runs twice, and passes.
        let run = runs.fetch_add(1, Ordering::Relaxed).max(1);
        Application::new(async move |node| {
            node.note(format!("run number {run}"));
            _ = node.retry(POINTS.set(run, 1)).await;
            assert!(run != 2, "the original failure");
        })
    };

    let message = message_of(|| check_with(3..5, calm, application));

    assert!(message.starts_with("seed 4 cannot be repeated"), "{message}");
    assert!(message.contains("the original failure") && message.contains("HashMap"), "{message}");
    assert!(after(&message, " one:").ends_with("run number 4"), "{message}");
    assert!(after(&message, " other:").ends_with("run number 5"), "{message}");
}

#[test]
fn a_panic_outside_the_run_names_its_seed() {
    let message =
        message_of(|| check_with(3..5, calm, || -> Application { panic!("no application") }));
    assert!(message.starts_with("seed 3 fails") && message.contains("no application"), "{message}");
}

/// Repeats an addition whose outcome is unknown.
async fn add_points(node: &AppNode, customers: &Cell<u64>) {
    loop {
        let customer = customers.replace(customers.get() + 1);
        let sum = loop {
            node.sleep(Duration::from_millis(500)).await;
            if let Ok(sum) = node.call(POINTS.add(customer, 1)).await {
                break sum;
            }
        };
        assert!(sum == Some(1), "too many points");
    }
}

#[test]
fn the_printed_commands_repeat_a_failure_and_continue_its_search() {
    if env::var(CHILD).is_ok() {
        let application = || {
            let customers = Cell::new(0);
            Application::new(async move |node| add_points(&node, &customers).await)
        };
        return check_with(0..50, |run| run.profile(Profile::Storm).nodes(3), application);
    }
    let transcript = |output: &str| {
        let path = after(output, "\ntranscript");
        let text = fs::read_to_string(path).expect("it was written");
        fs::remove_file(path).expect("it exists");
        text
    };

    let stopped = output_of_child("", "HAMOK_SIM_SHRINK_STEPS=1");
    let more = format!("HAMOK_SIM_SHRINK_STEPS={}", after(&stopped, "HAMOK_SIM_SHRINK_STEPS="));
    let continued = output_of_child("", &more);
    let reproduced = output_of_child("", after(&stopped, "\nreproduce"));
    for output in [&continued, &reproduced] {
        let (faults, _) = after(output, " faults → ").split_once(',').expect("more follows");
        assert!(faults.parse::<u64>().expect("it is a number") <= 5, "{output}");
        assert!(after(output, " nodes → ").starts_with(['3', '5']), "{output}");
        assert!(output.contains("too many points"), "{output}");
    }

    let expected = transcript(&reproduced);
    let replayed = output_of_child("", after(&reproduced, "\nreplay"));
    assert!(transcript(&replayed) == expected, "{replayed}");
}

#[test]
fn a_final_check_that_needs_rounds_keeps_them_in_the_smaller_run() {
    let application = || {
        let add = async |node: hamok_sim::Process| {
            node.repeat(async |_| _ = node.retry(POINTS.add(0, 1)).await).await;
        };
        Application::new(add).time_limit(Duration::from_secs(2)).finally(async |node| {
            match node.call(POINTS.read(0)).await?.unwrap_or(0) {
                1 => Ok(()),
                sum => Err(format!("the sum is {sum}").into()),
            }
        })
    };

    let message = message_of(|| check_with(0..1, calm, application));
    assert!(message.contains("the sum is") && !message.contains("the sum is 0"), "{message}");
}
