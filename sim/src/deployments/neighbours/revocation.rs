//! Rights without `valid_for`, over half an hour. A revoked user loses them within five minutes. A permitted user keeps its
//! connection, although its token expires, or the check is down for up to 15 minutes.

use std::time::Duration;

use hamok::clients::Rights;
use hamok::{Collection, Map};

use super::errands::Errand;
use super::group::{Checks, Group, Process, Tuning};
use super::scene::User;
use crate::deployments::expectation::{Checked, require, same};

const CHAT: Map<u8, ()> = Map::new("chat");
const OTHER: Map<u8, ()> = Map::new("other");

const MINUTE: Duration = Duration::from_mins(1);

pub(super) fn run(mut errand: Errand) -> Checked {
    let mut group = errand.group(Tuning::default());
    let user = errand.user;
    let rights = |name| match user {
        User::Limited => Rights::user(name).read(&CHAT),
        User::Trusted | User::Member => Rights::trusted(name),
    };
    let [kept, revoked] = ["ada", "eve"].map(|name| group.connect(rights(name)));
    for client in [kept, revoked] {
        group.retry(client, CHAT.follow())?;
    }
    group.run_for(errand.time(0, 300_000));

    match errand.rng.below(3) {
        0 => group.expire_token(kept),
        1 => group.set_rights(kept, Some(rights("ada").read(&OTHER))),
        _ => {}
    }
    group.set_rights(revoked, errand.rng.chance(500_000).then(|| Rights::user("eve")));
    group.run_for(5 * MINUTE);
    let received = post(&mut group, 1, [kept, revoked])?;
    same("whether a permitted and a revoked user get a message", received, [true, false])?;

    group.checks = *errand.rng.pick(&[Checks::Hang, Checks::AreUnavailable]);
    group.run_for(errand.time(600_000, 895_000));
    require(post(&mut group, 2, [kept])? == [true], "a short outage of the check ends rights")?;

    if errand.rng.chance(500_000) {
        group.checks = Checks::Work;
        group.run_for(6 * MINUTE);
        return same("the connections of a permitted user", group.connections_of(kept), 1);
    }
    same("the connections of a permitted user", group.connections_of(kept), 1)?;

    // The next check may have been five minutes away when the outage began.
    group.run_for(10 * MINUTE);
    require(post(&mut group, 3, [kept])? == [false], "rights outlast a long outage of the check")?;
    group.checks = Checks::Work;
    group.run_for(MINUTE);
    require(post(&mut group, 4, [kept])? == [true], "a user does not return after an outage")
}

/// Writes a message, and returns whether each client gets it.
fn post<const N: usize>(group: &mut Group, key: u8, clients: [Process; N]) -> Checked<[bool; N]> {
    group.retry(Process::HOST, CHAT.set(key, ()))?;
    group.run_for(Duration::from_secs(1));
    Ok(clients.map(|it| group.node(it).read(|view| view.map(&CHAT).get(key) == Ok(Some(())))))
}
