//! An application deploys a changed type under all faults, and rolls it back.
//!
//! `profiles.rs` has the two versions of the type, and `program.rs` what each process does with every kind of collection.

mod profiles;
mod program;
#[cfg(test)]
mod tests;

use std::rc::Rc;
use std::time::Duration;

use hamok::codecs::{DefaultCodec, Postcard};

use self::profiles::{NewProfile, OldProfile};
use self::program::{Book, Codecs, Program};
use super::application::Application;
use super::process::Process;
use crate::deployments::world::World;
use crate::observation::Invariant;
use crate::setup::{Rng, SimTime};
use crate::simulation::Simulation;

pub(crate) const WRITTEN: Invariant = Invariant::new(
    "VW",
    "a value that is read was written, also while a changed type is deployed and rolled back",
);

const TIME: SimTime = SimTime::from_secs(20);

/// The upgrade has reached most machines by then.
const ROLLBACK: Duration = Duration::from_secs(15);

/// Draws the codecs of both versions, and judges their run. It has its own group.
pub(crate) fn run_rollback(world: &mut World, rng: &mut Rng) {
    let codecs =
        Codecs { is_old_postcard: rng.chance(300_000), is_new_postcard: rng.chance(300_000) };
    let seed = rng.raw();
    let report = Simulation::new(seed).time(TIME).test(application(codecs));

    world.judge(report.verdict.violation().map_or(Ok(()), |violation| {
        Err(WRITTEN.violated(None, format!("with {codecs:?} and the seed {seed}: {violation}")))
    }));
}

fn application(codecs: Codecs) -> Application {
    let book = Rc::new(Book::new(codecs));
    let release = |is_upgraded| {
        let book = Rc::clone(&book);
        async move |node: Process| run(&node, &book, is_upgraded).await
    };

    let mut application = Application::new(release(false))
        .upgrade(release(true))
        .clients(1, release(false))
        .upgrade_clients(release(true));
    for situation in codecs.situations() {
        application = application.sometimes(*situation);
    }
    application.finally(async move |node| program::check_jobs(&node, codecs).await)
}

async fn run(node: &Process, book: &Rc<Book>, is_upgraded: bool) {
    let is_new = is_upgraded && node.true_time() < ROLLBACK;
    if is_new {
        node.spawn("rollback", async |node| {
            let delay = Duration::from_millis(node.random(0..4_000));
            node.sleep(ROLLBACK.saturating_sub(node.true_time()) + delay).await;
            node.shutdown().await;
        });
    }

    let Codecs { is_old_postcard, is_new_postcard } = book.codecs;
    match (is_new, if is_new { is_new_postcard } else { is_old_postcard }) {
        (false, false) => Program::<OldProfile, DefaultCodec>::new(node, book).run().await,
        (false, true) => Program::<OldProfile, Postcard>::new(node, book).run().await,
        (true, false) => Program::<NewProfile, DefaultCodec>::new(node, book).run().await,
        (true, true) => Program::<NewProfile, Postcard>::new(node, book).run().await,
    }
}
