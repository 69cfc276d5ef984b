//! Checks how an adapter creates its node.

use hamok::Config;
use hamok::embedding::Incarnation;
use hamok::operating::Status;

use super::ledger::{Ledger, Promise, Subject};
use super::rules::{INCARNATION, RESTORES};
use crate::deployments::adapters::system::Line;
use crate::observation::Violation;

pub(super) fn check_start(
    ledger: &mut Ledger,
    machine: u64,
    config: &Config,
    status: &Status,
    line: Line,
) -> Result<(), Violation> {
    let past = ledger.machines.entry(machine).or_default();
    let is_restart = !past.incarnations.is_empty();
    if !past.incarnations.insert(config.incarnation) {
        return Err(repeated_incarnation(config.incarnation, line));
    }

    if let Some(promise) = past.promise
        && let Some(loss) = describe_loss(promise, status)
    {
        let text = format!("{loss}\nthe node is created at {line}");
        return Err(RESTORES.violated(None, text));
    }
    if is_restart {
        ledger.count(Subject::Restart);
    }
    Ok(())
}

pub(crate) fn repeated_incarnation(incarnation: Incarnation, line: Line) -> Violation {
    let text = format!(
        "the node starts with the incarnation {incarnation} again, so a lost file would lose acknowledged writes; pass a \
         new random number at each start\nthe node is created at {line}"
    );
    INCARNATION.violated(None, text)
}

/// Records what a node has confirmed, after a step.
pub(super) fn record_promise(ledger: &mut Ledger, machine: u64, status: &Status) {
    // A node that has no committed entry may not have stored its new life yet.
    let index = status.durable.min(status.committed);
    if status.ready && ledger.group.is_some() {
        let promise = &mut ledger.machines.entry(machine).or_default().promise;
        let index = promise.map_or(index, |earlier| earlier.index.max(index));
        *promise = Some(Promise { identity: status.identity, index });
    }
}

fn describe_loss(Promise { identity, index }: Promise, status: &Status) -> Option<String> {
    if status.identity.peer != identity.peer {
        return Some(format!(
            "the node starts empty, although it has confirmed the entries up to {index}; only create a new node if its \
             file does not exist, and test that with `fs::exists`, since `Path::exists` reads the real disk"
        ));
    }
    if status.last.index < index {
        return Some(format!(
            "the node restarts with the entries up to {}, although it has confirmed those up to {index}",
            status.last.index
        ));
    }
    (status.identity.life.number() <= identity.life.number()).then(|| {
        "the node restarts from an older file: it lacks the first write of the former process"
            .to_owned()
    })
}
