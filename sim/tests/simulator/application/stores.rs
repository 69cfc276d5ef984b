//! An application chooses the faults of its store.

use futures_util::future::join_all;
use hamok::operating::ProblemKind;
use hamok::{Failure, RemoteMap, Ticks, Unknown};
use hamok_sim::{Application, Fault, KeyFault, Machine, Process, Profile, Simulation, StoreOutage};

use super::support::{SECOND, assert_fails, assert_passes, calm};

const FAR: RemoteMap<i64, u64> = RemoteMap::new("far");
const FIRST: Machine = Machine::Server(0);

fn idle(is_plain: bool) -> Application {
    let application = Application::new(async |_| {});
    if is_plain { application.plain_store() } else { application }
}

async fn set(node: &Process, key: i64) -> Result<Option<u64>, Failure> {
    node.call(FAR.set(key, 7).with_timeout(Ticks::FOREVER)).await
}

async fn give_up_after_problem(node: Process) {
    while node.status().problem.is_none_or(|problem| problem.kind() != ProblemKind::StoreFailing) {
        node.sleep(SECOND).await;
    }
    while node.call(FAR.give_up()).await != Ok(true) {
        node.sleep(SECOND).await;
    }
}

#[test]
fn only_the_changes_of_refused_keys_fail() {
    for is_plain in [false, true] {
        let application = idle(is_plain)
            .store_batch_limit(3)
            .refuse_keys(&FAR, [4], KeyFault::Rejected)
            .refuse_keys(&FAR, [5], KeyFault::Unreadable)
            .refuse_keys(&FAR, [6], KeyFault::Unwritable);

        assert_passes(&calm(application.script(|script| {
            let results = script.run_on(FIRST, async |node| {
                node.spawn("operator", give_up_after_problem);
                join_all((0..20).map(|key| set(&node, key))).await
            });
            for (key, result) in results.into_iter().enumerate() {
                match key {
                    4 | 5 => assert!(matches!(result, Err(Failure::Store(_))), "{result:?}"),
                    6 => assert_eq!(result, Err(Failure::Unknown(Unknown::ResultUnavailable))),
                    _ => assert_eq!(result, Ok(None)),
                }
            }
        })));
    }
}

#[test]
fn a_lower_limit_of_batches_needs_more_calls() {
    let calls = |limit| {
        let report = calm(idle(false).store_batch_limit(limit).script(|script| {
            script.run_on(FIRST, async |node| join_all((0..20).map(|key| set(&node, key))).await);
        }));
        assert_passes(&report);
        report.counts.remote_calls
    };
    assert!(calls(100) < 10 && calls(2) > 10);
}

#[test]
fn a_change_that_was_given_up_takes_effect_late_only_in_a_plain_store() {
    for is_plain in [false, true] {
        let report = calm(idle(is_plain).script(move |script| {
            script.begin_store_outage(StoreOutage::LateWrites);
            script.run_on(FIRST, async |node| _ = node.call(FAR.set(1, 7)).await);
            script.run_on(FIRST, give_up_after_problem);
            script.end_store_outage();

            assert_eq!(script.run_on(FIRST, async |node| node.retry(FAR.read(1)).await), Ok(None));
            script.run_for(10 * SECOND);
            let found = script.run_on(FIRST, async |node| node.retry(FAR.read(1)).await);
            assert_eq!(found, Ok(is_plain.then_some(7)));
        }));
        assert_passes(&report);
        assert_eq!(report.counts.store_situations["late write"], 1);
    }
}

#[test]
fn the_store_only_has_outages_if_the_test_asks_for_them() {
    let impatient = || {
        Application::new(async |node| {
            node.repeat(async |round| _ = node.call(FAR.set(0, round)).await.expect("too slow"))
                .await;
        })
    };
    let run = |seed, application| Simulation::new(seed).profile(Profile::Calm).test(application);

    let mut reports = (0..10).map(|seed| run(seed, impatient().store_outages()));
    let failure = reports.find(|report| !report.passed()).expect("a seed fails");
    assert_fails(&failure, &["too slow"]);
    assert_passes(&run(failure.seed, impatient()));
}

#[test]
fn a_rate_for_the_fault_of_the_store_adds_its_outages() {
    const SAVINGS: RemoteMap<u64, u64> = RemoteMap::new("savings");
    let fails = |seed, rate| {
        let application = Application::new(async |node| {
            node.repeat(async |_| assert!(node.call(SAVINGS.get(0)).await.is_ok(), "no balance"))
                .await;
        });
        let simulation = Simulation::new(seed).profile(Profile::Calm).nodes(1);
        !simulation.fault(Fault::RemoteDown, rate).test(application).passed()
    };
    let seed = (0..10).find(|seed| fails(*seed, 100_000)).expect("a read meets an outage");
    assert!(!fails(seed, 0));
}
