//! What a service gets from its [`AppNode`], and the network on which it runs.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::future::pending;
use std::rc::Rc;
use std::time::Duration;

use hamok::Map;
use hamok_sim::Machine::Server;
use hamok_sim::{AppNode, Application, Fault, Process, Profile, Simulation};

use super::support::{SECOND, assert_fails, assert_passes, calm};

const FILES: Map<u64, String> = Map::new("files");

#[test]
fn a_spawned_task_draws_from_the_seed_and_ends_with_its_node() {
    let drawn = |seed| {
        let numbers = Rc::new(RefCell::new(Vec::new()));
        let added = Rc::clone(&numbers);
        let application = Application::new(async |_| {}).script(move |script| {
            let number = script.run_on(Server(0), async |node| {
                AppNode::spawn(&node, "dice", async |node| node.random(0..u64::MAX)).await
            });
            added.borrow_mut().push(number.expect("the task returns"));

            let node = script.process(Server(1)).expect("it runs");
            let endless = AppNode::spawn(&node, "endless", async |_| pending::<()>().await);
            script.restart(Server(1));
            assert_eq!(script.run_on(Server(0), async |_| endless.await), None);
        });
        assert_passes(&Simulation::new(seed).test(application));
        numbers.take()
    };
    assert_eq!(drawn(1), drawn(1));
    assert_ne!(drawn(1), drawn(2));
}

#[test]
fn the_uptime_begins_again_in_each_process() {
    assert_passes(&calm(Application::new(async |_| {}).script(|script| {
        script.run_for(20 * SECOND);
        script.restart(Server(1));
        script.run_for(5 * SECOND);
        assert!(script.run_on(Server(0), async |node| node.uptime()) > 20 * SECOND);
        assert!(script.run_on(Server(1), async |node| node.uptime()) < 10 * SECOND);
    })));
}

#[test]
fn a_call_into_tokio_gets_a_remedy() {
    // This is the message of `tokio::spawn`.
    let message =
        "there is no reactor running, must be called from the context of a Tokio 1.x runtime";
    let report = calm(Application::new(async move |_| panic!("{message}")));
    assert_fails(&report, &["no reactor", "Use `spawn`, `sleep`"]);
}

#[test]
fn twins_of_a_held_round_do_not_share_its_large_numbers() {
    let ids = RefCell::new(BTreeSet::new());
    let application = Application::new(async move |node| {
        node.repeat(async |_| {
            assert!(ids.borrow_mut().insert(node.random(0..u64::MAX)));
            _ = node.call(FILES.read(0)).await;
            _ = node.call(FILES.set(0, "")).await;
        })
        .await;
    });
    let report =
        Simulation::new(0).profile(Profile::Calm).fault(Fault::Pause, 100_000).test(application);
    assert_passes(&report);
    assert!(report.counts.server_faults["Pause"] > 5);
}

#[test]
fn writes_feel_the_round_trip_the_loss_and_the_bandwidth() {
    let write = async |node: Process| {
        let begun = node.true_time();
        for _ in 0..10 {
            node.retry(FILES.set(0, "x".repeat(10_000))).await.expect("there is no fault");
        }
        (node.true_time() - begun) / 10
    };
    let latency = |simulation: Simulation| {
        let time = Rc::new(RefCell::new(Duration::ZERO));
        let measured = Rc::clone(&time);
        assert_passes(&simulation.test(Application::new(async |_| {}).script(move |script| {
            let leader = script.leader().expect("there is one");
            measured.replace(script.run_on(leader, write));
        })));
        time.take().as_millis()
    };

    let far = Simulation::new(0).round_trip(Duration::from_millis(150));
    assert!((150..190).contains(&latency(far.clone())));
    assert!(latency(far.clone().fault(Fault::Drop, 200_000)) > 220);
    assert!(latency(far.bandwidth(50_000)) > 350);
}
