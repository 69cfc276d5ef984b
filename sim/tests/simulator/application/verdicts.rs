//! What fails a run, and what does not.

use std::cell::Cell;
use std::future::{pending, poll_fn};
use std::rc::Rc;
use std::task::Poll;

use hamok::{Failure, Jobs, Lock};
use hamok_sim::Machine::Server;
use hamok_sim::{Application, Job, Simulation, ensure};

use super::support::{OnDrop, SECOND, assert_fails, assert_passes, calm};

const MAILS: Jobs<u64> = Jobs::new("mails");

fn mails(send: fn(&Job<u64>)) -> Application {
    Application::new(async move |node| {
        node.spawn("worker", async move |node| {
            let execute = async |job| {
                node.sleep(SECOND).await;
                send(&job);
                Ok::<(), Failure>(())
            };
            node.work(&MAILS, execute).await
        });
        _ = node.retry(MAILS.push(0)).await;
        node.repeat(async |mail| _ = node.retry(MAILS.push(mail)).await).await;
    })
    .finally(async |node| {
        let open =
            node.read(|view| view.jobs(&MAILS).iter().count() - view.jobs(&MAILS).failed().count());
        ensure!(open == 0, "{open} mails are open");
        Ok(())
    })
}

#[test]
fn a_panic_in_a_job_fails_the_run_unless_it_is_expected() {
    let application = || mails(|job| assert!(job.attempt > 1, "out of paper"));
    assert_fails(&calm(application()), &["out of paper", "verdicts.rs", "worker"]);
    assert_fails(&calm(application().expect_panic("verdicts")), &["out of paper"]);
    assert_passes(&calm(application().expect_panic("paper")));
}

#[test]
fn a_panic_in_any_function_of_a_test_is_that_of_the_application() {
    let idle = || Application::new(async |_| {});
    for application in [
        Application::new(async |node| drop(node.spawn("task", async |_| panic!("oops")))),
        idle().clients(1, async |_| panic!("oops")),
        idle().clients(1, async |_| {}).rights(|_| panic!("oops")),
        idle().settings(|_| panic!("oops")),
        idle().upgrade(async |_| panic!("oops")),
        idle().script(|_| panic!("oops")),
        idle().finally(async |_| panic!("oops")),
    ] {
        let report = calm(application);
        assert_fails(&report, &["oops"]);
        assert_eq!(report.verdict.violation().unwrap().invariant.code, "AP");
    }
}

#[test]
fn an_expected_panic_of_the_main_function_restarts_its_process() {
    let starts = Rc::new(Cell::new(0));
    let counted = Rc::clone(&starts);
    let application = Application::new(async move |node| {
        assert_eq!(node.spawn("task", async |_| panic!("at first")).await, None::<()>);
        assert!(counted.replace(counted.get() + 1) > 0, "at first");
    });
    assert_passes(&calm(application.expect_panic("at first")));
    assert_eq!(starts.get(), 4);
}

#[test]
fn workers_finish_after_the_faults() {
    for seed in 0..4 {
        assert_passes(&Simulation::new(seed).test(mails(|_| {})));
    }
}

#[test]
fn the_final_check_is_repeated_until_the_time_limit() {
    let application = || {
        mails(|_| {}).finally(async |node| {
            ensure!(node.true_time() > 40 * SECOND, "too early");
            Ok(())
        })
    };
    assert_passes(&calm(application()));
    assert_fails(&calm(application().time_limit(20 * SECOND)), &["too early", "20s", "worker"]);

    let hangs = mails(|_| {}).finally(async |_| pending().await);
    assert_fails(&calm(hangs.time_limit(20 * SECOND)), &["the final check does not return"]);
}

#[test]
fn two_locks_in_opposite_order_fail_without_a_final_check() {
    const LOCKS: [Lock<()>; 2] = [Lock::new("left"), Lock::new("right")];
    let application = |orders: usize| {
        Application::new(async move |node| {
            let first = node.number() % orders;
            node.repeat(async |_| {
                let _first = node.lock(&LOCKS[first], ()).await;
                node.sleep(5 * SECOND).await;
                let _second = node.lock(&LOCKS[1 - first], ()).await;
            })
            .await;
        })
    };
    assert_passes(&calm(application(1)));
    assert_fails(&calm(application(2)), &["a round does not end", "verdicts.rs"]);
}

#[test]
fn a_crash_runs_no_destructor_and_a_shutdown_does() {
    let drops = Rc::new(Cell::new(0));
    let (counted, seen) = (Rc::clone(&drops), Rc::clone(&drops));
    let application = Application::new(async move |node| {
        let _cleanup = OnDrop(|| {
            counted.set(counted.get() + 1);
            assert!(node.status().applied.get() > 0 && counted.get() == 1, "after the verdict");
        });
        pending().await
    })
    .script(move |script| {
        script.crash(Server(0));
        script.restart(Server(0));
        script.run_for(5 * SECOND);
        assert_eq!(seen.get(), 0);

        script.restart(Server(1));
        script.run_for(5 * SECOND);
        assert_eq!(seen.get(), 1);
    });

    assert_passes(&calm(application));
    assert_eq!(drops.get(), 5);
    assert_eq!(Rc::strong_count(&drops), 1, "a run leaves nothing behind");
}

#[test]
fn a_task_may_yield_for_a_while_but_not_for_ever() {
    let application = |seconds: u32| {
        Application::new(async move |node| {
            let end = node.now() + seconds * SECOND;
            poll_fn(|context| {
                context.waker().wake_by_ref();
                if node.number() == 1 && node.now() < end { Poll::Pending } else { Poll::Ready(()) }
            })
            .await;
        })
    };
    assert_passes(&calm(application(1)));
    assert_fails(&calm(application(1_000)), &["never lets time pass", "server 1"]);
}

#[test]
#[should_panic = "the seeds 0..8 pass, but none has reached \"an edge\"\n"]
fn each_stated_situation_occurs_in_some_seed() {
    hamok_sim::check(0..8, || {
        let toss = Application::new(async |node| {
            if node.number() == 0 {
                node.reached(["heads", "tails"][node.random(0..2) as usize]);
            }
        });
        toss.sometimes("heads").sometimes("an edge").sometimes("tails").script(|_| {})
    });
}
