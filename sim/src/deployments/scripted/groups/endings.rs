//! A server that shuts down or leaves does so promptly, and its group continues.

use std::time::Duration;

use hamok::operating::{ProblemKind, Role};
use hamok_server::{Command, Error, Input, RecoverError};

use super::stage::{GroupStage, MS, Members, PROMPT};
use crate::deployments::checks::STOPS;
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::tests;
use crate::deployments::workload::KEYS;

tests! {
    seeds: 2;
    member_shuts_down,
    member_leaves,
    disk_hangs,
}

/// A leader transfers its leadership first. The server returns at the same address, or at another one.
fn member_shuts_down(stage: &mut GroupStage) {
    stage.has_disks = true;
    let Members { mut sites, seeds, mut pids } = stage.group(3);
    let leader = stage.leader(&pids);
    let n = if stage.either() { leader } else { (leader + 1) % 3 };
    let pid = pids.remove(n);
    let term = stage.world.status(pid).term;

    let refusal = stage.world.call(pid, async |node| node.recover().await.err());
    stage.require(refusal == Some(RecoverError::NoLobby), STOPS, "it recovers without a lobby");

    let node = stage.world.node(pid).clone();
    stage.world.spawn(pid, async |node| drop(node.shutdown().await));
    expect_clean_stop(stage, pid, Duration::ZERO);
    stage.require(node.status().role != Role::Leader, PROMPT, "it has stopped as the leader");
    stage.unite(&pids, Duration::ZERO);

    if stage.either() {
        sites[n].address = stage.site().address;
    }
    pids.push(stage.world.launch(sites[n].spec(&seeds)));
    stage.unite(&pids, 1_500 * MS);
    let elections = stage.world.status(pids[0]).term.get() - term.get();
    stage.require(elections == u64::from(n == leader), PROMPT, &format!("{elections} elections"));
}

/// The folder then has no log, so the next start joins as a new member.
fn member_leaves(stage: &mut GroupStage) {
    stage.permit(ProblemKind::Removed);
    let size = stage.count(2, 4);
    let Members { sites, seeds, mut pids } = stage.group(size);
    let n = if stage.either() { stage.leader(&pids) } else { 0 };
    let pid = pids.remove(n);

    stage.world.spawn(pid, async |node| drop(node.leave().await));
    expect_clean_stop(stage, pid, 400 * MS);
    stage.unite(&pids, Duration::ZERO);
    stage.require(stage.world.members(pids[0]) == size - 1, STOPS, "it has remained a member");

    pids.push(stage.world.launch(sites[n].spec(&seeds)));
    stage.unite(&pids, 1_500 * MS);
}

/// A server that stops waits five seconds for its disk, and fails if that is not enough.
fn disk_hangs(stage: &mut GroupStage) {
    stage.has_disks = true;
    let Members { sites, pids, .. } = stage.group(1);
    let pid = pids[0];
    stage.world.set_disk_hung(sites[0].disk(), true);
    stage.world.spawn(pid, async |node| drop(node.call(KEYS.set(1, ())).await));
    stage.world.run_for(100 * MS);

    stage.world.pass(pid, Input::Command(Command::Stop));
    stage.throughout(4_800 * MS, STOPS, "it waits for its disk", |world| world.has_node(pid));
    if stage.either() {
        stage.within(Duration::ZERO, "it fails", |world| {
            matches!(world.processes[pid.0].stopped, Some(Err(Error::Disk(_))))
        });
    } else {
        stage.world.set_disk_hung(sites[0].disk(), false);
        expect_clean_stop(stage, pid, Duration::ZERO);
    }
}

fn expect_clean_stop(stage: &mut GroupStage, pid: Pid, time: Duration) {
    stage.within(time, "it stops without an error", |world| {
        matches!(world.processes[pid.0].stopped, Some(Ok(())))
    });
}
