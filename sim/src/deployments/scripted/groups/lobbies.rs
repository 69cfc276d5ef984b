//! Players join with invitations, report the state of their lobby, and recover it.

use std::collections::BTreeSet;

use hamok::operating::ProblemKind::{MajorityLost, SecondGroup, SlowNetwork, Waiting, WrongGroup};
use hamok_server::{Error, Invitation, RecoverError, Settings};

use super::stage::{GroupStage, MS, Members, SECOND, Site, addresses, problem_of, reports};
use crate::deployments::checks::{DURABLE, ONE_GROUP, REPORTS, STOPS};
use crate::deployments::faults::Cut;
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::tests;
use crate::deployments::spec::Spec;

tests! {
    seeds: 2;
    majority_ends,
    both_sides_recover,
    election_is_delayed,
    round_trip_grows,
    invitation_is_outdated,
}

/// Two of four players survive, and only the first has the last write. Or one of three survives.
fn majority_ends(stage: &mut GroupStage) {
    let size = stage.count(3, 4);
    let Members { sites, seeds, mut pids } = lobby(stage, size);
    let invitation = invitation_of(stage, pids[0]);
    expect_refusal(stage, pids[0], RecoverError::HasMajority);
    let lost = pids.split_off(size - 2);
    if size == 4 {
        stage.world.cut(pids[1], Cut::Host, 60 * SECOND);
    }
    stage.world.write(pids[0], 1);
    for pid in lost {
        stage.world.cut_power(pid, MS);
    }
    stage.throughout(3 * SECOND, REPORTS, "it waits", |world| {
        !reports(world, pids[0], MajorityLost)
    });
    stage.world.network.outages.clear();

    stage.throughout(2_500 * MS, REPORTS, "it waits", |world| {
        !reports(world, pids[0], MajorityLost)
    });
    stage.within(8 * SECOND, "it reports the loss", |world| reports(world, pids[0], MajorityLost));
    let newcomer = player(&stage.site(), &invitation);
    let newcomer = stage.world.launch(newcomer);
    stage.expect(newcomer, MajorityLost, &["once the others call `recover`"]);
    expect_refusal(stage, newcomer, RecoverError::NoData);
    if size == 3 {
        let advice = format!("with the data of {}", seeds[0]);
        stage.expect(pids[0], MajorityLost, &[&seeds[1], &seeds[2], &advice]);
    }

    for pid in pids.iter().rev() {
        recover(stage, *pid);
    }
    pids.push(newcomer);
    stage.unite(&pids, 6 * SECOND);
    stage.require(stage.world.keys(newcomer) == 2, DURABLE, "the recovery has lost a key");

    if stage.has_disks && size == 3 {
        return_after_recovery(stage, &sites[1..], pids);
    }
}

/// A majority of the former group returns. It does not revive that group, and joins the new one.
fn return_after_recovery(stage: &mut GroupStage, sites: &[Site], mut pids: Vec<Pid>) {
    let invitation = invitation_of(stage, pids[0]);
    let mut returned = Vec::new();
    for site in sites {
        returned.push(stage.world.start(player(site, &invitation)));
    }

    stage.throughout(3 * SECOND, ONE_GROUP, "the returned players report the recovery", |world| {
        returned.iter().all(|pid| reports(world, *pid, MajorityLost))
    });
    for pid in returned {
        recover(stage, pid);
        pids.push(pid);
    }
    stage.unite(&pids, 4 * SECOND);
}

/// Two players lose their connection. Both recover, or both wait.
fn both_sides_recover(stage: &mut GroupStage) {
    let Members { seeds, pids, .. } = lobby(stage, 2);
    let group = stage.group_of(pids[0]);
    stage.world.cut(pids[0], Cut::AllRejected, 60 * SECOND);
    stage.expect(pids[0], Waiting, &["a majority of the players", &seeds[1]]);
    for n in 0..2 {
        let missing = format!("no reply from {};", seeds[1 - n]);
        stage.expect(pids[n], MajorityLost, &[&missing, &seeds[n]]);
    }

    if stage.rng.chance(300_000) {
        stage.permit(SlowNetwork);
        stage.world.network.outages.clear();
        stage.unite(&pids, 8 * SECOND);
        stage.require(stage.group_of(pids[0]) == group, ONE_GROUP, "the lobby has a new group");
        return;
    }

    for pid in &pids {
        recover(stage, *pid);
        stage.unite(&[*pid], 2 * SECOND);
    }
    stage.world.network.outages.clear();
    for n in 0..2 {
        stage.expect(pids[n], SecondGroup, &["has split", &seeds[1 - n]]);
    }
}

/// All players reply, but a hung disk prevents an election. That is no reason to recover.
fn election_is_delayed(stage: &mut GroupStage) {
    stage.has_disks = true;
    let Members { sites, pids, .. } = lobby(stage, 2);
    let invitation = invitation_of(stage, pids[0]);
    let leader = stage.leader(&pids);
    let other = pids[1 - leader];
    stage.world.set_disk_hung(sites[1 - leader].disk(), true);
    stage.world.kill(pids[leader]);
    stage.within(3 * SECOND, "it has no leader", |world| world.status(other).leader.is_none());

    let pid = stage.world.launch(player(&sites[leader], &invitation));
    stage.expect(pid, Waiting, &["a majority of the voters replies"]);
    let error = stage.world.call(pid, async |node| node.recover().await.err());
    let is_refused = error.is_some_and(|error| error.to_string().contains("has a majority"));
    stage.require(is_refused, ONE_GROUP, "a lobby with a majority is recovered");

    let newcomer = player(&stage.site(), &invitation);
    let newcomer = stage.world.launch(newcomer);
    stage.expect(newcomer, Waiting, &["to elect a leader"]);
}

/// A player reports the round trip to a majority, if it exceeds half the election timeout.
fn round_trip_grows(stage: &mut GroupStage) {
    let size = stage.count(2, 3);
    let Members { seeds, pids, .. } = lobby(stage, size);
    let leader = stage.leader(&pids);
    let slow = (leader + 1) % size;
    let milliseconds = *stage.rng.pick(&[450, 550, 600, 650]);
    // The round trip between two hosts is the mean of theirs.
    stage.set_round_trip(10 * MS);
    stage.world.host(&seeds[slow]).link.round_trip = 2 * (milliseconds - 30) * MS;

    let calm = if milliseconds < 500 { &pids[..] } else { &pids[leader..leader + size - 2] };
    stage.throughout(13 * SECOND, REPORTS, "a fast majority is no problem", |world| {
        calm.iter().all(|pid| problem_of(world, *pid).is_none())
    });
    if milliseconds > 500 {
        let time = format!("about {milliseconds} ms");
        stage.expect(pids[slow], SlowNetwork, &[&time, "timeout of 1000 ms"]);
    }
}

/// The lobby of an invitation has ended, and another one then runs at its address.
fn invitation_is_outdated(stage: &mut GroupStage) {
    stage.has_disks = true;
    let Members { sites, seeds, pids } = lobby(stage, 1);
    let invitation = invitation_of(stage, pids[0]);
    stage.world.stop(pids[0]);

    let site = stage.site();
    let guest = stage.world.launch(player(&site, &invitation));
    stage.expect(guest, Waiting, &["a player of the lobby at", &seeds[0]]);
    let other = stage.emptied(&sites[0]).spec(&[]).with(Settings::host);
    let other = stage.world.start_ready(other);
    stage.expect(guest, WrongGroup, &["only other lobbies"]);
    stage.world.stop(guest);

    // Only the folder that has data belongs to the former lobby.
    let invitation = invitation_of(stage, other);
    let result = stage.world.try_start(player(&site, &invitation).folder(sites[0].disk()));
    let is_refused = matches!(result, Err(Error::OtherLobby { .. }));
    stage.require(is_refused, STOPS, &format!("the folder of another lobby gives {result:?}"));
    let guest = stage.world.launch(player(&site, &invitation));
    stage.unite(&[other, guest], SECOND);
}

/// Each player joins with the invitation of a random earlier one.
fn lobby(stage: &mut GroupStage, size: usize) -> Members {
    let mut sites = stage.sites(size);
    let mut pids = vec![stage.world.start_ready(sites[0].spec(&[]).with(Settings::host))];
    for site in &sites[1..] {
        let friend = *stage.rng.pick(&pids);
        let invitation = invitation_of(stage, friend);
        pids.push(stage.world.launch(player(site, &invitation)));
        stage.unite(&pids, 1_500 * MS);
    }
    stage.write_everywhere(&pids);

    let shift = stage.rng.below(size);
    sites.rotate_left(shift);
    pids.rotate_left(shift);
    let seeds = addresses(&sites);

    let invitation = invitation_of(stage, pids[0]);
    let listed = invitation.addresses();
    let is_complete = listed.len() == size && BTreeSet::from_iter(listed) == seeds.iter().collect();
    stage.require(is_complete, REPORTS, &format!("{invitation} does not list {seeds:?}"));
    Members { sites, seeds, pids }
}

/// Returns the invitation of a player, and checks that its text can be pasted, but only as a whole.
fn invitation_of(stage: &mut GroupStage, pid: Pid) -> Invitation {
    let invitation = stage.world.node(pid).invitation().expect("it is in a lobby");
    let text = invitation.to_string();
    let (start, end) = text.split_at(stage.rng.below(text.len()));

    let is_pasted = format!("{start}\n{end}").parse().as_ref() == Ok(&invitation);
    let error = start.parse::<Invitation>().err().map(|error| error.to_string());
    let is_refused = error.is_some_and(|error| error.contains("invitation"));
    stage.require(is_pasted && is_refused, REPORTS, &format!("{start} {end} is parsed wrongly"));
    invitation
}

fn player(site: &Site, invitation: &Invitation) -> Spec {
    site.spec(&[]).with(|settings| settings.join(invitation.clone()))
}

fn recover(stage: &mut GroupStage, pid: Pid) {
    stage.world.spawn(pid, async |node| drop(node.recover().await.expect("it has data")));
}

fn expect_refusal(stage: &mut GroupStage, pid: Pid, expected: RecoverError) {
    let begun = stage.world.now();
    let error = stage.world.call(pid, async |node| node.recover().await.err());
    let is_right = error == Some(expected) && stage.world.now() < begun + 50 * MS;
    stage.require(
        is_right,
        REPORTS,
        &format!("`recover` gives {error:?}, not at once {expected:?}"),
    );
}
