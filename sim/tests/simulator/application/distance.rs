//! How many round trips the calls of distant servers take. `--nocapture` prints the figures of the manual.

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use hamok::Map;
use hamok::operating::{Membership, Role};
use hamok_sim::{Application, Machine, Process, Profile, Script, Simulation};

use super::support::{SECOND, assert_passes};

const MOVES: Map<u64, u64> = Map::new("moves");
const ROUND_TRIPS: [Duration; 2] = [Duration::from_millis(20), Duration::from_millis(100)];
/// The longest time in which a simulated disk appends and syncs.
const SLOWEST_DISK: Duration = Duration::from_micros(22_500);

#[derive(Clone, Copy, Debug)]
enum Call {
    Write,
    Read,
}

/// The times of some calls, in ascending order.
#[derive(Debug)]
struct Times(Vec<Duration>);

impl Times {
    fn median(&self) -> Duration {
        self.0[self.0.len() / 2]
    }

    fn longest(&self) -> Duration {
        self.0[self.0.len() - 1]
    }
}

impl fmt::Display for Times {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.1?} (at most {:.1?})", self.median(), self.longest())
    }
}

/// Makes calls one after the other, with a pause of up to 50 ms.
fn measure(script: &mut Script<'_>, machine: Machine, call: Call) -> Times {
    script.run_on(machine, async move |node| {
        let mut times = Vec::new();
        for number in 0..51 {
            node.sleep(Duration::from_micros(node.random(0..50_000))).await;
            let begun = node.true_time();
            match call {
                Call::Write => node.retry(MOVES.set(0, number)).await.unwrap(),
                Call::Read => node.retry(MOVES.read(0)).await.unwrap(),
            };
            times.push(node.true_time() - begun);
        }
        times.sort();
        Times(times)
    })
}

fn followers(script: &Script<'_>, membership: Membership) -> Vec<Machine> {
    let has_role = |machine: &Machine| {
        let status = script.process(*machine).unwrap().status();
        status.role == Role::Follower && status.membership == membership
    };
    script.machines().into_iter().filter(has_role).collect()
}

fn commits_as_follower(script: &Script<'_>, machine: Machine) -> u64 {
    script.process(machine).unwrap().status().counters.commits_as_follower
}

fn assert_takes(times: &Times, round_trips: f64, round_trip: Duration, what: &str) {
    let median = times.median();
    let ratio = median.div_duration_f64(round_trip);
    println!("{round_trip:?}, {what}: {median:.1?}, {ratio:.2} round trips");
    assert!(median >= round_trip.mul_f64(round_trips), "{what}: {median:?}");
    assert!(median <= round_trip.mul_f64(round_trips + 0.15), "{what}: {median:?}");
}

fn calm(seed: u64, round_trip: Duration) -> Simulation {
    Simulation::new(seed).profile(Profile::Calm).round_trip(round_trip)
}

/// Each seed draws other speeds of the disks.
fn with_disks() -> Application {
    Application::new(async |_| {})
}

/// The times then consist of round trips only.
fn without_disks() -> Application {
    with_disks().settings(|settings| settings.has_disk = false)
}

#[test]
fn a_write_takes_one_round_trip_on_each_of_three_voters_and_two_on_a_learner() {
    for round_trip in ROUND_TRIPS {
        let application = without_disks().script(move |script| {
            script.run_until("all vote", |script| followers(script, Membership::Voter).len() == 3);
            let demoted = followers(script, Membership::Voter)[0];
            script.run_on(demoted, async |node| {
                let id = node.status().identity.peer.id;
                node.retry(hamok::operating::change_members([
                    hamok::operating::MemberChange::Demote(id),
                ]))
                .await
                .unwrap();
            });
            script.run_for(SECOND);

            let leader = script.leader().unwrap();
            let follower = followers(script, Membership::Voter)[0];
            let learner = followers(script, Membership::Learner)[0];
            for (machine, call, round_trips, what) in [
                (leader, Call::Write, 1.0, "write on the leader"),
                (follower, Call::Write, 1.0, "write on a follower"),
                (learner, Call::Write, 2.0, "write on a learner"),
                (leader, Call::Read, 1.0, "read on the leader"),
                (follower, Call::Read, 2.0, "read on a follower"),
            ] {
                assert_takes(&measure(script, machine, call), round_trips, round_trip, what);
            }
        });
        assert_passes(&calm(0, round_trip).nodes(4).test(application));
    }
}

#[test]
fn a_write_takes_one_round_trip_on_each_voter_of_a_lobby() {
    for round_trip in ROUND_TRIPS {
        let application = without_disks().in_lobby().script(move |script| {
            script.run_until("all vote", |script| followers(script, Membership::Voter).len() == 2);
            for player in followers(script, Membership::Voter) {
                let times = measure(script, player, Call::Write);
                assert_takes(&times, 1.0, round_trip, "write on a voter of a lobby");
            }
        });
        assert_passes(&calm(0, round_trip).test(application));
    }
}

#[test]
fn a_write_takes_two_round_trips_on_one_of_five_voters() {
    let round_trip = ROUND_TRIPS[1];
    let application = without_disks().script(move |script| {
        script.run_until("all vote", |script| followers(script, Membership::Voter).len() == 4);
        let follower = followers(script, Membership::Voter)[0];
        let times = measure(script, follower, Call::Write);
        assert_takes(&times, 2.0, round_trip, "write on one of five voters");
    });
    assert_passes(&calm(0, round_trip).nodes(5).test(application));
}

#[test]
fn with_disks_a_followers_write_also_waits_for_one_sync_whichever_server_leads() {
    let round_trip = ROUND_TRIPS[1];
    for seed in 0..4 {
        let application = with_disks().script(move |script| {
            for _ in 0..2 {
                let follower = followers(script, Membership::Voter)[0];
                let median = measure(script, follower, Call::Write).median();
                assert!(median <= round_trip.mul_f64(1.15) + SLOWEST_DISK, "{median:?}");

                let leader = script.leader().unwrap();
                script.crash(leader);
                script.run_until("another server leads", |script| script.leader().is_some());
                script.restart(leader);
                script.run_for(3 * SECOND);
            }
        });
        assert_passes(&calm(seed, round_trip).test(application));
    }
}

#[test]
fn reads_lose_nothing_beside_followers_that_commit_by_themselves() {
    async fn keep_writing(node: Process) {
        for number in 0..200 {
            node.retry(MOVES.set(1, number)).await.unwrap();
        }
    }

    let round_trip = ROUND_TRIPS[1];
    for seed in 0..4 {
        let application = with_disks().script(move |script| {
            let leader = script.leader().unwrap();
            let writers = followers(script, Membership::Voter);
            let readers = [leader, writers[0]];
            let alone = readers.map(|reader| measure(script, reader, Call::Read));

            for writer in writers.iter().cycle().take(10) {
                script.process(*writer).unwrap().spawn("writer", keep_writing);
            }
            let beside = readers.map(|reader| measure(script, reader, Call::Read));
            assert!(commits_as_follower(script, writers[1]) > 100);

            for (alone, beside) in alone.iter().zip(&beside) {
                println!("a read takes {alone}, and beside ten writers {beside}");
                assert!(beside.longest() <= alone.longest() + round_trip / 16);
            }
        });
        assert_passes(&calm(seed, round_trip).test(application));
    }
}

#[test]
fn between_near_servers_the_leader_has_each_write_that_a_follower_has_acknowledged() {
    let application = with_disks().script(|script| {
        let leader = script.process(script.leader().unwrap()).unwrap();
        let follower = followers(script, Membership::Voter)[0];
        let seen = Rc::new(RefCell::new(Vec::new()));
        let added = Rc::clone(&seen);
        script.run_on(follower, async move |node| {
            for number in 0..200 {
                node.retry(MOVES.set(0, number)).await.unwrap();
                added.borrow_mut().push(leader.read(|view| view.map(&MOVES).get(0)).unwrap());
            }
        });

        assert_eq!(seen.take(), Vec::from_iter((0..200).map(Some)));
        assert_eq!(commits_as_follower(script, follower), 0);
    });
    assert_passes(&calm(0, Duration::from_millis(2)).test(application));
}
