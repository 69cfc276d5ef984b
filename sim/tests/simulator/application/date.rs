//! The date of the simulated machines.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{Duration, UNIX_EPOCH};

use hamok::{Map, Ticks};
use hamok_sim::Machine::Server;
use hamok_sim::{Application, Machine, Script, Simulation};

use super::support::{SECOND, assert_fails, assert_passes, calm, first_failure};

const HOUR: Duration = Duration::from_secs(3600);

fn date_of(script: &mut Script<'_>, machine: Machine) -> Duration {
    let date = script.process(machine).expect("it runs").system_time();
    date.duration_since(UNIX_EPOCH).expect("it is after 1970")
}

#[test]
fn machines_disagree_about_a_date_that_survives_their_processes() {
    let application = Application::new(async |_| {}).script(|script| {
        let (first, second) = (date_of(script, Server(0)), date_of(script, Server(1)));
        assert!(first != second && first.abs_diff(second) <= 2 * SECOND);

        script.move_date_forward(Server(0), HOUR);
        script.move_date_back(Server(1), HOUR);
        assert_eq!(date_of(script, Server(0)), first + HOUR);
        assert_eq!(date_of(script, Server(1)), second - HOUR);

        let begun = script.now();
        script.crash(Server(0));
        script.restart(Server(0));
        script.run_until("it runs again", |script| script.process(Server(0)).is_some());
        let later = first + (script.now() - begun);
        assert!(date_of(script, Server(0)).abs_diff(later + HOUR) < SECOND / 1000);

        script.heal();
        assert!(date_of(script, Server(0)).abs_diff(later) < SECOND / 1000);
    });
    assert_passes(&calm(application));
}

#[test]
fn random_faults_let_the_date_jump_in_both_directions() {
    let application = |is_wrong: fn(f64) -> bool| {
        Application::new(async move |node| {
            loop {
                let date = node.system_time().duration_since(UNIX_EPOCH).unwrap();
                let offset = date.as_secs_f64() - node.true_time().as_secs_f64();
                node.sleep(SECOND).await;

                let date = node.system_time().duration_since(UNIX_EPOCH).unwrap();
                let jump = date.as_secs_f64() - node.true_time().as_secs_f64() - offset;
                assert!(!is_wrong(jump), "it jumps");
            }
        })
    };
    assert_fails(&first_failure(|| application(|jump| jump > 10.0)), &["it jumps"]);
    assert_fails(&first_failure(|| application(|jump| jump < -10.0)), &["it jumps"]);
}

#[test]
fn nothing_in_hamok_depends_on_the_date() {
    const SESSIONS: Map<u8, ()> = Map::new("sessions");
    let run = |jump: Duration| {
        let times = Rc::new(RefCell::new(Vec::new()));
        let recorded = Rc::clone(&times);
        let application = Application::new(async |_| {}).script(move |script| {
            let expiring = SESSIONS.expires_after(Ticks::new(40));
            script.run_on(Server(0), async move |node| {
                node.retry(expiring.set(1, ())).await.unwrap()
            });
            script.move_date_forward(Server(0), jump);
            script.move_date_back(Server(1), jump);

            for machine in script.machines() {
                let node = script.process(machine).expect("it runs");
                script
                    .run_until("it expires", |_| node.read(|view| view.map(&SESSIONS).is_empty()));
                recorded.borrow_mut().push((script.now(), script.leader()));
            }
        });

        let report = Simulation::new(1).test(application);
        assert_passes(&report);
        (times.take(), report.counts.requests)
    };
    assert_eq!(run(Duration::ZERO), run(1000 * HOUR));
}
