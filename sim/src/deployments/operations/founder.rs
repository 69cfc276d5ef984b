//! A server that starts without data must never join the group of another deployment.

use std::time::Duration;

use hamok::operating::ProblemKind;
use hamok::{Collection, Failure, NotExecuted, Queue};

use super::stage::Stage;
use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::faults::Cut;
use crate::deployments::spec::Spec;

const CALLS: Queue<u64> = Queue::new("calls");
const CLOSED: Queue<u64> = Queue::new("closed");
const NAME: &str = "servers.test:7401";

/// The seeds of a new server lead to strangers: to two groups, or to one that has taken over an old address.
pub(super) fn use_wrong_seeds(stage: &mut Stage) -> Checked {
    // An operator may confuse a seed with the URL of a store.
    let spec = stage.server(&["redis://ada:hunter2@db/0".to_owned()]);
    let refused = stage.world.try_start(spec).err();
    let text = refused.ok_or("a URL passes for an address")?.to_string();
    require(!text.contains("hunter2"), format_args!("an error shows a password: {text}"))?;

    let [first, second, dead] = stage.world.addresses();
    let theirs = [first.clone(), second.clone()];

    let (strangers, seeds, expected) = match stage.rng.below(3) {
        0 => {
            let alone =
                theirs.iter().map(|address| stage.world.start_ready(Spec::new(address, &[])));
            (alone.collect(), theirs.to_vec(), ProblemKind::WrongGroup)
        }
        1 => {
            let group = stage.world.group(theirs.iter().map(|address| Spec::new(address, &theirs)));
            (group, vec![dead, first], ProblemKind::WrongGroup)
        }
        _ => {
            stage.world.names().set(NAME, &[first.clone(), second, dead]);
            let alone = stage.world.start_ready(Spec::new(&first, &[]));
            (vec![alone], vec![NAME.to_owned()], ProblemKind::Waiting)
        }
    };

    let members = stage.world.members(strangers[0]);
    let spec = stage.server(&seeds).max_servers(3);
    let newcomer = stage.world.start(spec);
    stage.pass(4_000, 10_000);

    let status = stage.world.status(newcomer);
    same("the group of a server with wrong seeds", status.group, None)?;
    same("the members of the strangers", stage.world.members(strangers[0]), members)?;
    let problem = status.problem.ok_or("a server with wrong seeds has no problem")?;
    require(
        problem.kind() == expected,
        format_args!("a server with wrong seeds reports: {problem}"),
    )
}

/// A founder is cut off before the others hear of its group, so they found another one. Its program keeps its handle,
/// and its pending calls run once, in their order.
pub(super) fn cut_off_founder(stage: &mut Stage) -> Checked {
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
