//! The first server sends many messages to a room of all servers, and a few to a room of only the second one. The third server stops
//! responding. Afterwards it restarts, and opens a stream before it is ready.

use std::time::Duration;

use futures_util::future::{join, join_all};
use hamok::events::MapEvent;
use hamok::{Emitter, Map};
use hamok_app::Missed;

use crate::deployments::programs::application::Application;
use crate::deployments::programs::machine::Machine;
use crate::deployments::programs::process::Process;
use crate::deployments::programs::script::Script;
use crate::setup::Rng;

const MESSAGES: Emitter<String> = Emitter::new("messages");
const ORDERS: Map<u64, ()> = Map::new("orders");
const PUBLISHER: Machine = Machine::Server(0);
const BYSTANDER: Machine = Machine::Server(1);
const FAILING: Machine = Machine::Server(2);

#[derive(Clone, Copy, Debug)]
enum Fault {
    Pause,
    Partition,
    Crash,
}

pub(super) fn application(rng: &mut Rng) -> Application {
    let fault = *rng.pick(&[Fault::Pause, Fault::Partition, Fault::Crash]);
    let (room, burst) = (*rng.pick(&[4, 16]), rng.between(5, 30));
    let orders = rng.between(1, 40);
    let has_disk = rng.chance(700_000);

    Application::new(async |node| {
        node.retry(MESSAGES.subscribe("large room", ())).await.expect("a majority runs");
        if node.machine() == BYSTANDER {
            node.retry(MESSAGES.subscribe("small room", ())).await.expect("a majority runs");
        }
    })
    .settings(move |settings| {
        settings.has_disk = has_disk;
        settings.configure(move |config| config.max_pending_events = room);
    })
    .script(move |script| {
        script.run_for(Duration::from_secs(2));
        match fault {
            Fault::Pause => script.pause(FAILING, Duration::from_secs(3)),
            Fault::Partition => script.partition(&[FAILING]),
            Fault::Crash => script.crash(FAILING),
        }
        script.run_on(PUBLISHER, async move |node| chat(&node, burst).await);

        script.heal();
        if matches!(fault, Fault::Crash) {
            script.restart(FAILING);
        }
        script.run_for(Duration::from_secs(5));
        restart_with_stream(script, orders);
    })
}

async fn chat(node: &Process, burst: u64) {
    let rounds = (0..20).map(async |round| {
        node.sleep(round * Duration::from_millis(100)).await;
        let large = (0..burst).map(|_| node.call(MESSAGES.publish("large room", "hello")));
        let small = async {
            let begun = node.true_time();
            let delivered = node.call(MESSAGES.publish("small room", "offer")).await;
            (delivered.map(|it| it.received.len()), node.true_time() - begun)
        };

        let (large, (small, time)) = join(join_all(large), small).await;
        assert!(
            small == Ok(1) && time < LONGEST_WAIT,
            "the small room gets {small:?} after {time:?}"
        );
        for delivered in large {
            assert_eq!(delivered.map(|it| it.received.len()), Ok(2), "the large room");
        }
    });
    join_all(rounds).await;
}

fn restart_with_stream(script: &mut Script<'_>, orders: u64) {
    script.run_on(FAILING, async move |node| {
        for order in 0..orders {
            node.retry(ORDERS.set(order, ())).await.expect("the faults have ended");
        }
    });

    let former = script.process(FAILING).expect("it runs").status().identity;
    script.restart(FAILING);
    let is_new = |node: &Process| node.status().identity != former;
    let started = |script: &Script<'_>| script.starting(FAILING).filter(is_new);
    script.run_until("the next process has its node", |script| started(script).is_some());

    let node = started(script).expect("it was just found");
    let mut changes = node.changes(&ORDERS);
    let lacks_orders = node.read(|view| view.map(&ORDERS).len()) < orders as usize;

    script.run_on(FAILING, async move |node| {
        node.retry(ORDERS.set(orders, ())).await.expect("the faults have ended");
        let mut expected = Vec::from_iter(lacks_orders.then_some(Err(Missed::Restored)));
        expected.push(Ok(MapEvent::Insert { key: orders, value: () }));
        assert_eq!(Vec::from_iter(std::iter::from_fn(|| changes.try_take())), expected);
    });
}

/// Half of the time after which a subscriber is silent.
const LONGEST_WAIT: Duration = Duration::from_millis(250);
