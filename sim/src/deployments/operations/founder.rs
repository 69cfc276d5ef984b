//! A founder is cut off before the others hear of its group, so they found another one. Its program keeps its handle,
//! and its pending calls run once, in their order.

use std::time::Duration;

use hamok::{Collection, Failure, NotExecuted, Queue};

use super::stage::Stage;
use crate::deployments::expectation::{Checked, same};
use crate::deployments::faults::Cut;
use crate::deployments::spec::Spec;

const CALLS: Queue<u64> = Queue::new("calls");
const CLOSED: Queue<u64> = Queue::new("closed");
const NAME: &str = "servers.test:7401";

pub(super) fn cut_off(stage: &mut Stage) -> Checked {
    let addresses = stage.world.addresses::<3>();
    stage.world.names().set(NAME, &addresses);
    let mut servers = Vec::new();
    for address in &addresses {
        let spec =
            Spec::new(address, &[NAME.to_owned()]).max_servers(3).folder(stage.world.folder());
        servers.push(stage.world.start(spec));
    }

    let world = &mut stage.world;
    world.wait_until("a server founds a group", |world| {
        servers.iter().any(|it| world.status(*it).group.is_some())
    });
    servers.sort_by_key(|pid| world.status(*pid).group.is_none());
    let founder = servers[0];
    world.cut(founder, Cut::Host, Duration::from_millis(stage.rng.between(8_000, 15_000)));

    let calls = stage.rng.between(1, 5);
    for number in 0..calls {
        world.spawn(founder, async move |node| drop(node.retry(CALLS.push(number)).await));
    }
    stage.retry(founder, CLOSED.close())?;
    for &pid in servers.iter().rev() {
        stage.world.ready(pid);
    }

    stage.retry(founder, CALLS.push(calls))?;
    let stored = stage.retry(servers[1], CALLS.pop_many(2 * calls + 2))?;
    same("the calls of a founder that was cut off", stored, Vec::from_iter(0..=calls))?;

    let refused = stage.world.call(founder, async |node| node.call(CLOSED.push(0)).await);
    same("a call on a closed queue", refused, Err(Failure::NotExecuted(NotExecuted::Closed)))
}
