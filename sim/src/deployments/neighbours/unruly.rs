//! What the unruly user does.

use std::fmt::Debug;
use std::rc::Rc;
use std::time::Duration;

use hamok_app::{AppNode, RequestError};

use super::rules::{EXPLAINED, FAIR};
use super::scene::{Conduct, Scene, User};
use super::tasks::{
    BOUND, FAILS, HANGS, IDLE, MAIL, SERVED, SUCCEEDS, SUCCEEDS_AS_ASKED, TAKEN, UNSERVED,
};

/// One of the user's many tasks.
pub(super) async fn misbehave(node: AppNode, scene: Rc<Scene>) {
    while !scene.is_over.get() {
        scene.count_as_waiting(misbehave_once(&node, &scene)).await;
        node.sleep(Duration::from_secs(5)).await;
    }
}

/// The calls that wait must not delay the other calls of their process.
pub(super) async fn call_beside(node: AppNode, scene: Rc<Scene>) {
    node.sleep(BOUND).await;
    while !scene.is_over.get() {
        let request = node.request(&SERVED, (scene.next_number(), SUCCEEDS));
        scene.expect(&node, "a request beside waiting calls", request).await;
        scene.expect(&node, "a pop beside waiting calls", node.retry(MAIL.pop())).await;
        node.sleep(Duration::from_millis(500)).await;
    }
}

/// Makes a call without a deadline, which the user's unread results may block.
pub(super) async fn await_result(node: AppNode, scene: Rc<Scene>) {
    let ask = node.ask(&SERVED, (scene.next_number(), SUCCEEDS_AS_ASKED));
    drop(scene.count_as_waiting(ask).await);
}

async fn misbehave_once(node: &AppNode, scene: &Scene) {
    let number = scene.next_number();
    match scene.plan.conduct {
        Conduct::FloodsRequests => request(node, scene, SUCCEEDS).await,
        Conduct::Fails => request(node, scene, FAILS).await,
        Conduct::Hangs => request(node, scene, HANGS).await,
        Conduct::FloodsPops => drop(node.call(MAIL.pop()).await),
        Conduct::NeverReadsRequests => {
            let deadline = node.ticks(Duration::from_secs(8));
            drop(node.call(SERVED.request((number, SUCCEEDS), deadline)).await);
        }
        Conduct::NeverReadsAsks => drop(node.call(SERVED.ask((number, SUCCEEDS_AS_ASKED))).await),
        Conduct::AwaitsRequests => drop(node.request(&UNSERVED, number).await),
        Conduct::AwaitsAsks => drop(node.ask(&UNSERVED, number).await),
        Conduct::AwaitsLocks => drop(node.lock(&TAKEN, ()).await),
        Conduct::AwaitsJobs => drop(node.work(&IDLE, async |_| Ok::<(), String>(())).await),
        Conduct::IsRefused => await_refusal(node, scene, number).await,
    }
}

/// Even the unruly user gets true outcomes.
async fn request(node: &AppNode, scene: &Scene, end: u8) {
    let number = scene.next_number();
    let outcome = node.request(&SERVED, (number, end)).await;

    let is_true = match &outcome {
        Ok(_) => end == SUCCEEDS,
        Err(RequestError::Failed) => end == FAILS,
        Err(RequestError::Unknown) => end == HANGS,
        Err(RequestError::Expired) => !scene.begun.borrow().contains(&number),
        // Its push may still wait for the rate at its deadline.
        Err(RequestError::Interrupted(_)) => scene.plan.user == User::Limited,
        Err(_) => false,
    };
    let outcome = outcome.map(|result| result.len());
    scene.require(is_true, FAIR, format_args!("request {number} has ended with {outcome:?}"));
}

/// Makes a call that only the refusal of the token ends, unless it exceeds a limit first.
async fn await_refusal(node: &AppNode, scene: &Scene, number: u64) {
    let begun = scene.clock.world_time();
    let patient = UNSERVED.with_deadline(Duration::from_secs(300));
    let outcome: &dyn Debug = match number % 4 {
        0 => &node.request(&patient, number).await,
        1 => &node.ask(&UNSERVED, number).await,
        2 => &node.lock(&TAKEN, ()).await.map(drop),
        _ => &node.work(&IDLE, async |_| Ok::<(), String>(())).await,
    };

    let outcome = format!("{outcome:?}");
    let names_cause = outcome.contains("ClientRefused") || outcome.contains("Denied");
    let time = scene.clock.world_time() - begun;
    let text = format!("a refused user gets {outcome} after {time:?}");
    scene.require(names_cause && time <= REFUSAL_TIME, EXPLAINED, text);
}

/// The token is accepted for 3 s. A client then tries for 10 s, and reports the next refusal.
const REFUSAL_TIME: Duration = Duration::from_secs(20);
