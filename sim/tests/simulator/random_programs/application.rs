//! Runs a random program on whole servers, with random features of an `Application`.

use std::rc::Rc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use futures_util::future::join;
use hamok::clients::{AtMost, Rights};
use hamok_sim::{Application, KeyFault, Process};

use super::calls::{EMITTER, JOBS, LOCK, MAP, QUEUE, REMOTE};
use super::dice::Dice;
use super::program::Program;

pub(super) fn draw(seed: u64, succeeded: &'static AtomicU64) -> Application {
    let dice = Dice::new(!seed);
    let ends = dice.one_in(3);
    let function = |seed| {
        let program = Rc::new(Program::new(seed, succeeded));
        async move |process: Process| {
            if ends {
                join(program.run(&process), interrupt(&process)).await;
            } else {
                program.run(&process).await;
            }
        }
    };

    let mut application = Application::new(function(seed));
    if dice.one_in(4) {
        application = application.in_lobby();
    }
    if dice.one_in(3) {
        application = application.stress();
    }
    if dice.one_in(3) {
        application = application.clients(2, function(seed)).rights(rights);
    }
    if dice.one_in(4) {
        application = application.upgrade(function(seed + 1));
    }
    if dice.one_in(2) {
        let fault = dice.pick(&[KeyFault::Rejected, KeyFault::Unreadable]);
        application =
            application.store_outages().store_batch_limit(2).refuse_keys(&REMOTE, [1], fault);
    }
    if dice.one_in(3) {
        application = application.plain_store();
    }
    application
}

/// Blocks or ends a process, at a random time during the faults.
async fn interrupt(process: &Process) {
    process.sleep(Duration::from_millis(process.random(0..30_000))).await;
    if process.faults_have_ended() {
        return;
    }

    match (process.random(0..4), process.server()) {
        (0, Some(server)) => _ = server.leave().await,
        (1, _) => process.block(Duration::from_secs(8)).await,
        _ => process.shutdown().await,
    }
}

fn rights(client: usize) -> Rights {
    if client == 0 {
        return Rights::trusted("ada");
    }
    let rights = Rights::user("bob").read(&MAP).read(&EMITTER).publish(&EMITTER);
    rights.push(&QUEUE, AtMost(50)).pop(&QUEUE).lock(&LOCK, AtMost(2)).work(&JOBS, AtMost(2))
}
