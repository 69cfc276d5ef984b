//! Settings, lobbies, clients and upgrades.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use hamok::clients::Rights;
use hamok::{Failure, Map, NotExecuted, Ticks};
use hamok_sim::Machine::{Client, Server};
use hamok_sim::{Application, Process, Profile, Simulation, ensure};

use super::support::{SECOND, assert_fails, assert_passes, calm};

const PAGES: Map<(u64, u64), String> = Map::new("pages");

async fn write_pages(node: Process) {
    node.repeat(async |page| _ = node.retry(PAGES.set((0, page), "text")).await).await;
}

#[test]
fn servers_have_real_settings_or_those_of_the_test() {
    let application = |ticks| {
        Application::new(async move |node| {
            assert_eq!(node.ticks(5 * SECOND), Ticks::new(ticks));
            node.retry(PAGES.build_index()).await.unwrap();
            node.retry(PAGES.set((1, 1), "x".repeat(20_000))).await.unwrap();
        })
    };
    assert_passes(&calm(application(100)));
    assert_passes(&calm(
        application(250).settings(|settings| settings.tick = Duration::from_millis(20)),
    ));

    let small = application(100)
        .settings(|settings| settings.configure(|config| config.max_entry_bytes = 10_000));
    assert_fails(&calm(small.stress()), &["TooLarge"]);
    let invalid = application(100)
        .settings(|settings| settings.configure(|config| config.election_timeout = Ticks::ZERO));
    assert_fails(&calm(invalid), &["has stopped", "election_timeout"]);
}

#[test]
fn stress_causes_snapshots() {
    let application = || {
        Application::new(async |node| {
            for page in 0..50 {
                node.retry(PAGES.set((0, page), "text")).await.unwrap();
            }
            assert_eq!(node.status().snapshot.index.get(), 0, "a snapshot");
        })
    };
    assert_passes(&calm(application()));
    assert_fails(&calm(application().stress()), &["a snapshot"]);
}

#[test]
fn a_lobby_continues_after_its_host_has_left() {
    let application = Application::new(async |node| {
        let server = node.server().unwrap();
        assert!(server.invitation().is_some());
        if node.number() == 0 {
            server.leave().await.unwrap();
        }
    });
    assert_passes(&calm(application.in_lobby().finally(async |node| {
        ensure!(node.status().configuration.members().count() == 2, "the host is a member");
        Ok(())
    })));
}

#[test]
fn each_client_has_its_own_rights() {
    let application = Application::new(async |_| {})
        .clients(2, async |client| match client.retry(PAGES.set((0, 0), "text")).await {
            Err(Failure::NotExecuted(NotExecuted::Denied(_))) if client.number() == 1 => {}
            result => assert!(result.is_ok() && client.number() == 0, "{result:?}"),
        })
        .rights(|client| {
            if client == 0 { Rights::trusted("ada") } else { Rights::user("bob").read(&PAGES) }
        });
    assert_passes(&calm(application));
}

#[test]
fn an_upgrade_restarts_one_machine_at_a_time() {
    let starts = Rc::new(RefCell::new(Vec::new()));
    let second = || {
        let starts = Rc::clone(&starts);
        async move |node: Process| {
            starts.borrow_mut().push((node.true_time(), node.machine()));
            node.retry(PAGES.set((0, 0), "second")).await.unwrap();
        }
    };
    let application = Application::new(write_pages)
        .clients(1, async |_| {})
        .rights(|_| Rights::user("ada"))
        .upgrade(second())
        .upgrade_rights(|_| Rights::trusted("ada"))
        .upgrade_clients(second());
    assert_passes(&calm(application));

    let starts = starts.take();
    let servers = BTreeSet::from_iter(starts[..3].iter().map(|start| start.1));
    assert_eq!(servers, BTreeSet::from([0, 1, 2].map(Server)));
    assert_eq!((starts.len(), starts[3].1), (4, Client(0)));
    assert!(starts.is_sorted_by(|one, next| one.0 + SECOND / 2 <= next.0));
}

#[test]
fn every_setup_survives_a_storm_and_repeats_exactly() {
    let setups: [fn(Application) -> Application; 4] = [
        |application| application.in_lobby(),
        |application| application.stress().clients(2, write_pages),
        |application| application.upgrade(write_pages),
        |application| application.settings(|settings| settings.has_disk = false),
    ];
    for (seed, setup) in (0..).zip(setups) {
        let storm = Simulation::new(seed).profile(Profile::Storm);
        let first = storm.clone().test(setup(Application::new(write_pages)));
        let second = storm
            .events(first.events.clone())
            .record_steps()
            .test(setup(Application::new(write_pages)));
        assert_passes(&first);
        assert_eq!(first.trace_hash, second.trace_hash);
    }
}

#[test]
fn random_numbers_depend_on_the_seed_and_the_process() {
    let numbers = |seed| {
        let numbers = Rc::new(RefCell::new(BTreeSet::new()));
        let drawn = Rc::clone(&numbers);
        let application = Application::new(async move |node| {
            assert_eq!(node.random(7..8), 7);
            drawn.borrow_mut().insert(node.random(0..u64::MAX));
        });
        assert_passes(&Simulation::new(seed).test(application.script(|_| {})));
        numbers.take()
    };
    assert_eq!(numbers(1), numbers(1));
    assert_eq!(numbers(1).union(&numbers(2)).count(), 6);
}
