//! The story in the report of an application.

mod bugs;
mod values;

use std::time::Duration;

use hamok_sim::reports::Picture;
use hamok_sim::{Application, Fault, Machine, Profile, Report, Simulation};

fn transcript(report: &Report) -> String {
    Picture { report, command: "" }.to_string()
}

/// Checks the first screen of the first failure. The run is not made smaller, so it has all its calls and faults.
#[track_caller]
fn assert_explains(application: fn() -> Application, cause: &str, others: &[&str]) {
    let run =
        |simulation: Simulation| simulation.test(application().time_limit(Duration::from_secs(40)));
    let failed = (0..100).map(|seed| run(Simulation::new(seed))).find(|report| !report.passed());
    let failed = failed.expect("a seed finds the bug");

    let recorded = run(Simulation::new(failed.seed).record_steps());
    assert_eq!(recorded.trace_hash, failed.trace_hash);
    assert_eq!(recorded.verdict, failed.verdict);

    let text = transcript(&recorded);
    let (screen, _) = text.split_once("WHOLE STORY").expect("it has a story");
    println!("seed {}: {screen}", failed.seed);
    assert!(screen.lines().count() <= 45);
    assert!(screen.lines().any(|line| line.starts_with('*') && line.contains(cause)), "{cause}");
    assert!(!screen.lines().any(|line| line.starts_with('*') && line.contains("heartbeat")));
    for other in others {
        assert!(screen.contains(other), "{other}");
    }
}

#[test]
fn a_lost_update_shows_the_write_that_was_not_seen() {
    assert_explains(bugs::lost_update, "points.set(", &["points.read(", "has not seen the write"]);
}

#[test]
fn only_writes_to_the_named_key_are_marked_although_a_queue_has_the_same_number() {
    for reads_queue_last in [false, true] {
        let mut marks = 0;
        let mut failures = 0;
        for seed in 0..20 {
            let run =
                |simulation: Simulation| simulation.test(bugs::overbooked_table(reads_queue_last));
            let Some(violation) = run(Simulation::new(seed)).verdict.violation().cloned() else {
                continue;
            };
            let is_named =
                |table: &u64| violation.to_string().contains(&format!("table {table} is"));
            let table = (0..3).find(is_named).expect("the message names a table");
            failures += 1;

            let text = transcript(&run(Simulation::new(seed).record_steps()));
            for line in
                text.lines().filter(|line| line.starts_with('*') && line.contains("guests.update("))
            {
                assert!(
                    line.contains(&format!("update({table})")),
                    "seed {seed}, table {table}: {line}"
                );
                marks += 1;
            }
        }

        // If the check has read the queue last, the number may mean either, so nothing is marked.
        assert!(failures >= 3, "{failures}");
        assert!(reads_queue_last || marks >= failures, "{marks} marks in {failures} reports");
    }
}

/// Returns the marked lines of a run in which several orders are overwritten. Only that of order 3 does harm.
fn marks_of_overwritten_orders(message: &'static str) -> Vec<String> {
    const ORDERS: hamok::Map<u64, u64> = hamok::Map::new("orders");
    const PAID: hamok::Map<u64, u64> = hamok::Map::new("paid");
    const STOCK: hamok::Map<u64, u64> = hamok::Map::new("stock");

    let turns = std::rc::Rc::new(std::cell::Cell::new(0));
    let application = hamok_sim::Application::new(async move |node| {
        let turn = turns.replace(turns.get() + 1);
        node.sleep(std::time::Duration::from_secs(turn)).await;
        for order in [3, 7, 8] {
            _ = node.retry(ORDERS.set(order, turn)).await;
            _ = node.retry(PAID.insert(order, 0)).await;
            _ = node.retry(STOCK.set(order + 10, turn)).await;
        }
    })
    .finally(async move |node| {
        node.read(|view| view.map(&ORDERS).len());
        node.read(|view| view.map(&PAID).len());
        panic!("{message}")
    });
    marks_of(application)
}

fn marks_of(application: Application) -> Vec<String> {
    let calm = Simulation::new(0).profile(Profile::Calm).record_steps();
    let text = transcript(&calm.test(application));
    let (story, _) = text.split_once("WHOLE STORY").expect("it has a story");
    Vec::from_iter(story.lines().filter(|line| line.starts_with('*')).map(str::to_owned))
}

#[test]
fn a_word_that_is_also_the_name_of_a_map_does_not_move_the_mark() {
    let marks = marks_of_overwritten_orders("order 3 is not paid");
    assert!(!marks.is_empty() && marks.iter().all(|it| it.contains("orders.set(3,")), "{marks:#?}");
}

#[test]
fn nothing_is_marked_if_a_count_may_be_the_key_or_nobody_reads_the_value() {
    assert_eq!(marks_of_overwritten_orders("7 books of order 3 are missing"), [""; 0]);
}

#[test]
fn a_count_in_the_message_does_not_mark_the_work_on_another_order() {
    const ORDERS: hamok::Map<u64, u64> = hamok::Map::new("orders");
    const STOCK: hamok::Map<u64, u64> = hamok::Map::new("stock");

    // The stock loses an update just before order 1. That has nothing to do with order 3.
    let shop = |message: &'static str| {
        let application = Application::new(async |node| {
            let left = node.read(|view| view.map(&STOCK).get(0)).ok().flatten();
            node.sleep(Duration::from_secs(1)).await;
            _ = node.retry(STOCK.set(0, left.unwrap_or(9) - 1)).await;
            _ = node.retry(ORDERS.insert(1, 0)).await;
            for _ in 0..20 {
                node.read(|view| view.map(&ORDERS).len());
                node.sleep(Duration::from_secs(1)).await;
            }
            _ = node.retry(ORDERS.insert(3, 0)).await;
        });
        application.finally(async move |node| {
            node.read(|view| view.map(&ORDERS).len());
            panic!("{message}")
        })
    };

    let marks = marks_of(shop("order 1 is not paid"));
    assert!(marks.iter().any(|it| it.contains("stock.set(0,")), "{marks:#?}");
    assert_eq!(marks_of(shop("1 order is not paid: 3")), [""; 0]);
}

#[test]
fn a_lost_update_is_explained_for_a_remote_map_too() {
    assert_explains(bugs::lost_update_in_store, "baskets.set(", &["has not seen the write"]);
}

#[test]
fn requests_that_one_server_runs_at_once_are_told_apart() {
    let calm = Simulation::new(0).profile(Profile::Calm).record_steps();
    let text = transcript(&calm.test(bugs::lost_update_within_one_server()));
    let is_marked = |line: &str| line.starts_with('*') && line.contains("points.set(0, 10)");
    assert!(text.lines().any(is_marked) && text.contains("has not seen the write"), "{text}");
}

#[test]
fn an_event_that_a_reader_has_not_subscribed_to_is_not_marked() {
    let calm = Simulation::new(0).profile(Profile::Calm).record_steps();
    let text = transcript(&calm.test(bugs::unrelated_events()));
    assert!(text.contains("news.notify(") && text.contains("opens a stream of news"), "{text}");
    assert!(!text.contains("no stream of"), "{text}");
}

#[test]
fn a_second_attempt_is_marked_and_the_sleep_of_a_periodic_task_is_not() {
    let report =
        Simulation::new(0).record_steps().test(bugs::repeated_charge_beside_periodic_task());
    let text = transcript(&report);
    let (text, _) = text.split_once("WHOLE STORY").expect("it has a story");
    let marks = |words| text.lines().any(|line| line.starts_with('*') && line.contains(words));
    assert!(marks("attempt 2") && !marks("sleep(2s)"), "{text}");
}

#[test]
fn a_write_that_loses_data_is_marked_among_heartbeats() {
    assert_explains(bugs::reset_at_start, "points.set(0, 0)", &["without reading it"]);
}

#[test]
fn a_job_without_attempts_is_marked_among_heartbeats() {
    let others = ["has no attempt left", "attempt 2: 3"];
    assert_explains(bugs::job_without_attempts, "the printer is empty", &others);
}

#[test]
fn a_rare_check_then_act_is_found_by_holding_a_task() {
    let others = ["has not seen the write", "between a read and a write"];
    assert_explains(bugs::rare_check_then_act, "seats.set(", &others);
}

#[test]
fn a_task_that_acts_seldom_is_held_among_frequent_ones() {
    let run = |simulation: Simulation| {
        simulation.fault(Fault::Pause, 50_000).test(bugs::check_then_act_of_a_rare_task())
    };

    // Other faults also find this bug, but seldom.
    let mut held = 0;
    for seed in (0..20).filter(|seed| !run(Simulation::new(*seed)).passed()) {
        let text = transcript(&run(Simulation::new(seed).record_steps()));
        let write = text.lines().find(|line| line.starts_with('*')).expect("it has a cause");
        for hold in text.lines().filter(|line| line.ends_with("between a read and a write")) {
            let begins = hold.split_whitespace().next().expect("it has a time");
            held += u32::from(write.contains(&format!("({begins} to ")));
        }
    }
    assert!(held >= 3, "{held} seeds have held the sweeper");
}

#[test]
fn a_repeated_call_shows_that_the_first_was_executed() {
    let others = [
        ", 1234) → 2468",
        "in fact executed",
        "a second time",
        "WARN once more customer=",
        "FAULT",
    ];
    assert_explains(bugs::repeated_add, ", 1234) → unknown", &others);
}

#[test]
fn a_repeated_job_shows_both_attempts() {
    assert_explains(
        bugs::repeated_job,
        "→ 2468",
        &["of bonuses, attempt 1", "an earlier attempt", "FAULT"],
    );
}

#[test]
fn a_write_after_the_loss_of_a_lock_is_marked() {
    assert_explains(
        bugs::lost_lock,
        "takes the lock stock",
        &["executed without the lock stock", "FAULT"],
    );
}

#[test]
fn a_stale_read_shows_what_it_has_missed() {
    assert_explains(
        bugs::stale_read,
        "locally → None",
        &["stale: it misses orders[", r#"{item: "tea", price: 3}"#],
    );
}

#[test]
fn a_crash_between_two_writes_shows_the_first() {
    assert_explains(
        bugs::two_writes,
        "orders.set(",
        &["the change of invoices that usually follows", "FAULT"],
    );
}

#[test]
fn a_missed_change_names_the_reader() {
    assert_explains(
        bugs::missed_event,
        "orders.set(",
        &["no stream of server 0", "opens a stream of orders"],
    );
}

#[test]
fn a_deadlock_shows_who_holds_each_lock() {
    let waits = [
        "holds the lock stock, and waits for the lock till (held by server",
        "holds the lock till, and waits for the lock stock (held by server",
    ];
    assert_explains(bugs::opposite_locks, "waits until the end", &waits);
}

#[test]
fn an_unreadable_value_shows_which_release_has_written_it() {
    let others =
        ["the first release reads what the second has written", "starts with the second release"];
    assert_explains(bugs::new_form_too_early, "reads payments locally", &others);
}

#[test]
fn a_job_that_the_second_release_cannot_decode_shows_the_upgrade() {
    let others = ["wait for a worker that can decode them", "starts with the second release"];
    assert_explains(bugs::job_in_old_form, "cannot decode job", &others);
}

#[test]
fn an_owned_entry_that_stays_away_shows_its_owner_and_the_fault() {
    assert_explains(bugs::presence_set_once, "expires", &["does not set it again", "FAULT"]);
}

#[test]
fn default_seeds_cause_gaps_in_the_streams_of_servers_and_clients() {
    assert_explains(|| bugs::ignored_gap(Machine::Server(0)), "misses items of orders", &[]);
    assert_explains(|| bugs::ignored_gap(Machine::Client(0)), "misses items of orders", &[]);
}

#[test]
fn a_denied_call_is_marked() {
    assert_explains(bugs::missing_right, "no right to this call", &["client 0", "orders.set(7, "]);
}

#[test]
fn an_incompatible_upgrade_shows_both_types() {
    let others =
        ["contains u64 => {item: String, price: u32}", "expects u64 => u32", "second release"];
    assert_explains(bugs::incompatible_upgrade, "orders.set(0, 3) → refused", &others);
}
