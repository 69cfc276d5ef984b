//! Packets that are lost. This checks the simulator's model of TCP against the system.

use std::time::{Duration, Instant};
use std::{env, thread};

use hamok_tokio::Node;
use hamok_tokio::hamok::operating::Role;
use tokio::time::sleep;

use crate::namespaces::{self, Network};
use crate::support::{Server, write};

const SECOND: Duration = Duration::from_secs(1);

/// Rules of the router. `HOST` stands for the device of one node.
const ALL_CUT_OFF: &str = "drop";
const ONE_CUT_OFF: &str = "iifname HOST drop\noifname HOST drop";

#[test]
fn all_nodes_write_soon_after_an_outage() {
    if !namespaces::are_available() {
        return;
    }
    if let Ok(count) = env::var("HAMOK_OUTAGES") {
        return measure_outages(count.parse().expect("a number of outages"));
    }
    // TCP alone would be silent for almost 6 s more. The limit leaves time for a busy machine, and
    // the better of two runs counts, since an election may need several attempts.
    let faults = [ALL_CUT_OFF, ONE_CUT_OFF];
    let times = outages(2 * faults.len(), |run| (faults[run / 2], SECOND.mul_f64(7.5)));
    for (fault, times) in faults.iter().zip(times.chunks(2)) {
        assert!(times[0].min(times[1]) < 4 * SECOND, "{fault}: {times:?}");
    }
}

fn measure_outages(count: usize) {
    let mut are_in_time = true;
    for seconds in [10, 30, 60] {
        for (name, fault, limit) in [("one node", ONE_CUT_OFF, 1), ("all nodes", ALL_CUT_OFF, 2)] {
            // The outages end at all phases of the timers.
            let extra = |run| SECOND.mul_f64(run as f64 / count as f64);
            let mut times = outages(count, |run| (fault, seconds * SECOND + extra(run)));
            times.sort();
            let [median, p95, most] = [50, 95, 100].map(|it| times[(count * it).div_ceil(100) - 1]);
            println!("{seconds} s, {name}: median {median:.2?}, 95 % {p95:.2?}, most {most:.2?}");
            are_in_time &= p95 <= limit * SECOND;
        }
    }
    assert!(are_in_time);
}

/// Runs outages in parallel. Returns the time from the end of each until a write through each node has
/// succeeded. Half of them hit the leader, and half of the groups have clients during the outage.
fn outages(count: usize, plan: impl Fn(usize) -> (&'static str, Duration) + Sync) -> Vec<Duration> {
    let groups = in_parallel(count, |_| Group::start());
    in_parallel(count, |run| {
        let (group, (fault, duration)) = (&groups[run], plan(run));
        if run % 4 < 2 {
            group.start_clients();
        }
        let host = format!("host{}", (group.leader() + run % 2) % 3);
        group.network.filter(&fault.replace("HOST", &host)).expect("valid rules");
        thread::sleep(duration);
        let has_leader = |server: &Server| server.node.status().leader.is_some();
        assert!(!group.servers.iter().all(has_leader), "{fault} has no effect");
        group.network.filter("").expect("valid rules");
        let healed = Instant::now();
        in_parallel(3, |node| group.servers[node].write(1));
        healed.elapsed()
    })
}

struct Group {
    servers: Vec<Server>,
    network: Network,
}

impl Group {
    fn start() -> Self {
        let network = Network::new().expect("namespaces are available");
        let seeds = [0, 1, 2].map(|n| format!("10.0.{n}.2:7401"));
        let servers = in_parallel(3, |n| {
            let builder = Node::builder(&seeds[n]).seeds(&seeds).allow_unencrypted();
            let server = network.hosts[n].enter(|| Ok(Server::start(builder))).expect("it starts");
            server.wait_until_ready();
            server.write(1);
            server
        });
        Self { servers, network }
    }

    fn leader(&self) -> usize {
        loop {
            self.servers[0].write(1);
            let leads = |server: &Server| server.node.status().role == Role::Leader;
            if let Some(leader) = self.servers.iter().position(leads) {
                return leader;
            }
        }
    }

    fn start_clients(&self) {
        for server in &self.servers {
            let node = server.node.clone();
            server.runtime.spawn(async move {
                loop {
                    write(&node, 100).await;
                    sleep(SECOND / 10).await;
                }
            });
        }
    }
}

fn in_parallel<T: Send>(count: usize, run: impl Fn(usize) -> T + Sync) -> Vec<T> {
    let run = &run;
    thread::scope(|scope| {
        let threads: Vec<_> = (0..count).map(|number| scope.spawn(move || run(number))).collect();
        threads.into_iter().map(|thread| thread.join().expect("it succeeds")).collect()
    })
}
