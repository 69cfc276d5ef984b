//! The default faults find ordinary bugs.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use hamok::{Failure, Jobs, Lock, Map};
use hamok_sim::{Application, Fault, Process, Profile, Simulation};

use super::support::{SECOND, assert_fails, assert_passes, first_failure};

const POINTS: Map<u64, i64> = Map::new("points");

async fn add_until_acknowledged(node: Process) {
    node.repeat(async |customer| {
        loop {
            match node.call(POINTS.add(customer, 10)).await {
                Ok(sum) => return assert_eq!(sum, Some(10), "added twice"),
                Err(_) => node.sleep(SECOND).await,
            }
        }
    })
    .await;
}

#[test]
fn a_call_with_an_unknown_outcome_is_executed() {
    assert_fails(&first_failure(|| Application::new(add_until_acknowledged)), &["added twice"]);

    let with_clients = || Application::new(async |_| {}).clients(2, add_until_acknowledged);
    assert_fails(&first_failure(with_clients), &["added twice", "client"]);
}

#[test]
fn a_job_that_takes_no_time_runs_twice() {
    const PAYMENTS: Jobs<u64> = Jobs::new("payments");
    let application = || {
        let paid = RefCell::new(BTreeSet::new());
        Application::new(async move |node| {
            node.spawn("users", async |node| {
                node.repeat(async |order| _ = node.call(PAYMENTS.push(order)).await).await;
            });
            let pay = async |job: hamok_sim::Job<u64>| {
                assert!(paid.borrow_mut().insert(job.value), "paid twice");
                Ok::<(), Failure>(())
            };
            _ = node.work(&PAYMENTS, pay).await;
        })
    };
    assert_fails(&first_failure(application), &["paid twice"]);
}

#[test]
fn faults_hit_the_holder_of_a_lock_that_is_held_for_a_millisecond() {
    const PRINTER: Lock<()> = Lock::new("printer");
    let run = |seed, checks_guard: bool| {
        let user = Cell::new(0);
        let application = Application::new(async move |node| {
            node.repeat(async |round| {
                let Ok(guard) = node.lock(&PRINTER, ()).await else { return };
                user.set(round);
                node.sleep(SECOND / 1_000).await;
                if !checks_guard || guard.fence().is_some() {
                    assert_eq!(user.get(), round, "two users");
                }
            })
            .await;
        });
        Simulation::new(seed)
            .profile(Profile::Calm)
            .fault(Fault::IsolateHolder, 100_000)
            .test(application)
    };

    let failure =
        (0..20).map(|seed| run(seed, false)).find(|report| !report.passed()).expect("a seed fails");
    assert_fails(&failure, &["two users"]);
    assert_passes(&run(failure.seed, true));
}

#[test]
#[should_panic = "an application has no fault BitRot"]
fn a_fault_of_nodes_is_not_ignored() {
    Simulation::new(0).fault(Fault::BitRot, 1).test(Application::new(async |_| {}));
}
