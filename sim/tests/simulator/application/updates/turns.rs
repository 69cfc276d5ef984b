//! Processes that update one key without a pause take turns.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use hamok::{CollectionKind, Map};
use hamok_sim::{Application, Machine, Process, Script, Simulation};

use super::super::support::{SECOND, assert_passes};

const COUNTS: Map<(), u64> = Map::new("counts");
const ROUND_TRIP: Duration = Duration::from_millis(40);

/// What the machines have achieved since the last reset.
#[derive(Default)]
struct Scores {
    by_machine: BTreeMap<Machine, Score>,
    is_over: bool,
}

#[derive(Debug, Default)]
struct Score {
    updates: u64,
    slowest: Duration,
}

async fn compete(node: Process, scores: Rc<RefCell<Scores>>) {
    while !scores.borrow().is_over {
        let begun = node.true_time();
        let update = node.update(&COUNTS, (), |count| {
            *count.get_or_insert(0) += 1;
            Ok::<(), ()>(())
        });
        if update.await.is_err() {
            return;
        }

        let mut scores = scores.borrow_mut();
        let score = scores.by_machine.entry(node.machine()).or_default();
        score.updates += 1;
        score.slowest = score.slowest.max(node.true_time() - begun);
    }
}

/// Runs a script while three servers and a trusted client compete.
fn competition(seed: u64, script: impl FnOnce(&mut Script<'_>, &RefCell<Scores>) + 'static) {
    let scores = Rc::new(RefCell::new(Scores::default()));
    let program = || {
        let scores = Rc::clone(&scores);
        async move |node| compete(node, Rc::clone(&scores)).await
    };

    let application = Application::new(program()).clients(1, program()).script(move |running| {
        running.run_for(5 * SECOND);
        scores.take();
        script(running, &scores);
        scores.borrow_mut().is_over = true;
    });
    assert_passes(&Simulation::new(seed).round_trip(ROUND_TRIP).test(application));
}

async fn locks(node: Process) -> usize {
    node.read(|view| view.collections().filter(|it| it.kind == CollectionKind::Lock).count())
}

#[test]
fn no_process_starves_beside_the_leader_and_nothing_remains() {
    for seed in 0..3 {
        competition(seed, |script, scores| {
            script.run_for(20 * SECOND);
            assert_eq!(script.run_on(Machine::Server(0), locks), 1);

            let by_machine = scores.take().by_machine;
            assert_eq!(by_machine.len(), 4, "{by_machine:?}");
            for score in by_machine.values() {
                assert!(score.updates >= 20 && score.slowest < 2 * SECOND, "{by_machine:?}");
            }

            scores.borrow_mut().is_over = true;
            script.run_for(3 * SECOND);
            assert_eq!(script.run_on(Machine::Server(0), locks), 0);
        });
    }
}

#[test]
fn the_others_pass_a_client_that_has_crashed_while_it_waited_for_its_turn() {
    competition(0, |script, scores| {
        script.crash(Machine::Client(0));
        script.run_for(2 * SECOND);
        scores.take();

        // Its lease still lasts, and each batch waits for it.
        script.run_for(8 * SECOND);
        let passing = scores.take().by_machine;
        assert_eq!(passing.len(), 3, "{passing:?}");
        for score in passing.values() {
            assert!(score.updates >= 3 && score.slowest > SECOND / 2, "{passing:?}");
        }

        script.run_for(15 * SECOND);
        scores.take();
        script.run_for(5 * SECOND);
        let later = scores.take().by_machine;
        assert!(later.values().all(|score| score.slowest < SECOND / 2), "{later:?}");
    });
}
