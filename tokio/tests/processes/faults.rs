//! Processes are killed and paused while clients write, and strangers send garbage.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Mutex;
use std::thread;
use std::time::Instant;

use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};

use crate::TICK;
use crate::processes::{Processes, wait_until};

const WRITES: usize = 200;

#[test]
fn no_acknowledged_write_is_lost_when_processes_are_killed_and_paused() {
    let cluster = Cluster::founded();
    let acknowledged = Mutex::new(Vec::new());
    thread::scope(|scope| {
        let (cluster, acknowledged) = (&cluster, &acknowledged);
        for writer in 0..3 {
            scope.spawn(move || {
                for number in 0..WRITES {
                    let key = format!("key-{writer}-{number}");
                    cluster.put(writer, &key, "written");
                    acknowledged.lock().expect("no writer panicked").push(key);
                }
            });
        }
        for fault in 1..=6 {
            let enough = fault * 3 * WRITES / 7;
            let count = || acknowledged.lock().expect("no writer panicked").len();
            wait_until("more writes are acknowledged", || count() >= enough);
            let leader = cluster.0.leader_of(&[0, 1, 2]);
            let others: Vec<usize> = (0..3).filter(|node| *node != leader).collect();
            if fault % 2 == 0 {
                cluster.0.signal(leader, Signal::STOP);
                cluster.0.leader_of(&others);
                cluster.0.signal(leader, Signal::CONT);
            } else {
                cluster.0.kill(leader);
                cluster.0.leader_of(&others);
                cluster.0.spawn(leader);
            }
        }
    });
    let acknowledged = acknowledged.into_inner().expect("no writer panicked");
    assert_eq!(acknowledged.len(), 3 * WRITES);
    cluster.0.wait_until_all_are_equal();
    cluster.check(&acknowledged);

    // The same after a restart of all nodes from their files.
    (0..3).for_each(|node| cluster.0.kill(node));
    (0..3).for_each(|node| cluster.0.spawn(node));
    cluster.put(0, "after", "all");
    cluster.0.wait_until_all_are_equal();
    cluster.check(&acknowledged);
}

/// The others detect that its process has ended, so they only wait for the random part of the
/// election timeout. The minimum is 10 ticks after a heartbeat, and there is one every 2 ticks.
#[test]
fn a_killed_leader_may_be_replaced_before_the_minimum_election_timeout() {
    let cluster = Cluster::founded();
    wait_until("an election starts early", || {
        let leader = cluster.0.leader_of(&[0, 1, 2]);
        let others: Vec<usize> = (0..3).filter(|node| *node != leader).collect();
        let begun = Instant::now();
        cluster.0.kill(leader);
        cluster.0.leader_of(&others);
        let elapsed = begun.elapsed();
        cluster.0.spawn(leader);
        cluster.0.wait_until_all_are_equal();
        elapsed < 8 * TICK
    });
}

/// Half a frame, a frame of 64 MiB without content, and up to 1,000 connections that send nothing.
#[test]
fn strangers_cannot_stop_a_cluster() {
    let cluster = Cluster::founded();
    let connect = || TcpStream::connect(cluster.0.peer_address(0)).expect("the node listens");
    let mut idle = Vec::new();
    for number in 0..spare_descriptors(1000) {
        let mut stream = connect();
        match number % 3 {
            0 => stream.write_all(&[0, 0, 1]).expect("the start of a length is accepted"),
            1 => stream.write_all(&[0, 0, 1, 0, 7]).expect("the start of a frame is accepted"),
            _ => {}
        }
        idle.push(stream);
    }
    let mut large = connect();
    let zeros = vec![0; 1 << 20];
    let sent = (0..64).take_while(|_| large.write_all(&zeros).is_ok()).count();
    assert!(sent < 64, "the node has closed the connection");
    cluster.put(0, "second", "value");
    assert_eq!(cluster.read(0, "second"), "VALUE value");

    // The node closes the idle connections.
    for mut stream in idle {
        // The end of the stream, or an error if the node has closed it before it read everything.
        let _ = stream.read(&mut [0]).unwrap_or_default();
    }
    cluster.0.kill(2);
    cluster.0.spawn(2);
    cluster.0.wait_until_all_are_equal();
}

#[test]
fn a_process_with_a_full_disk_ends_with_an_error_and_continues_later() {
    let cluster = Cluster::founded();
    cluster.0.kill(2);
    // Files cannot grow beyond 1 MiB. Without the trap, the signal would end the process.
    cluster.0.spawn_limited(2, "trap '' XFSZ; ulimit -f 1024;");
    let value = "x".repeat(100_000);
    for number in 0..25 {
        cluster.put(0, &format!("large-{number}"), &value);
    }
    assert_eq!(cluster.0.wait_for_end(2), Some(1));
    let stderr = cluster.0.stderr(2);
    assert!(stderr.contains("cannot write") && stderr.contains("log"), "{stderr}");

    cluster.0.spawn(2);
    cluster.0.wait_until_all_are_equal();
    assert_eq!(cluster.read(2, "first"), "VALUE written");
}

#[test]
fn a_process_without_file_descriptors_continues_when_there_are_some() {
    let cluster = Cluster::founded();
    cluster.0.kill(2);
    cluster.0.spawn_limited(2, "ulimit -n 40;");
    cluster.0.wait_until_all_are_equal();
    let strangers: Vec<TcpStream> = (0..60)
        .map(|_| TcpStream::connect(cluster.0.peer_address(2)).expect("the node listens"))
        .collect();
    for number in 0..50 {
        cluster.put(0, &format!("key-{number}"), "written");
    }
    drop(strangers);
    cluster.0.wait_until_all_are_equal();
    cluster.check(&(0..50).map(|number| format!("key-{number}")).collect::<Vec<_>>());
}

#[test]
fn a_process_without_file_descriptors_appends_to_its_log_and_shortens_it_later() {
    let cluster = Cluster::founded();
    cluster.0.kill(2);
    cluster.0.spawn_limited(2, "ulimit -n 40;");
    cluster.0.wait_until_all_are_equal();
    // Every further write needs the disk of node 2.
    cluster.0.signal(1, Signal::STOP);
    cluster.put(0, "second", "written");
    let clients: Vec<TcpStream> =
        (0..60).map(|_| cluster.0.connect(2).expect("the node listens")).collect();
    let value = "x".repeat(200_000);
    let count = |text| cluster.0.stderr(2).matches(text).count();
    let write_until_logged = |text| {
        let before = count(text);
        wait_until(text, || {
            cluster.put(0, "large", &value);
            count(text) > before
        });
    };
    write_until_logged("cannot shorten the log");
    cluster.put(0, "third", "written");
    drop(clients);
    write_until_logged("replaced the log");

    cluster.0.signal(1, Signal::CONT);
    cluster.0.kill(2);
    cluster.0.spawn(2);
    cluster.check(&["first", "second", "third"].map(String::from));
}

/// Returns how many of the wanted files a test may open, so that enough remain for other tests. Raises
/// the limit of this process, which is often 1,024.
fn spare_descriptors(wanted: u64) -> u64 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let limit = maximum.unwrap_or(u64::MAX).min(4 * wanted);
    if current.is_some_and(|current| current < limit) {
        let raised = Rlimit { current: Some(limit), maximum };
        setrlimit(Resource::Nofile, raised).expect("it is at most the hard limit");
    }
    limit / 4
}

/// Three processes with a replicated map.
struct Cluster(Processes);

impl Cluster {
    /// Returns once all nodes have the key `first`. Only then can any two of them elect a leader.
    fn founded() -> Self {
        let cluster = Self(Processes::start(Default::default()));
        cluster.put(0, "first", "written");
        cluster.0.wait_until_all_are_equal();
        cluster
    }

    /// Sets a value through `node`, or through the other nodes if that fails. Setting it twice is
    /// harmless.
    fn put(&self, node: usize, key: &str, value: &str) {
        let mut tries = (0..3).cycle().map(|next| (node + next) % 3);
        wait_until("a write is acknowledged", || {
            let node = tries.next().expect("a cycle is endless");
            let reply = self.0.ask(node, &format!("PUT {key} {value}"));
            reply.is_some_and(|reply| !reply.starts_with("ERROR"))
        });
    }

    fn read(&self, node: usize, key: &str) -> String {
        let mut value = String::new();
        wait_until("a read is answered", || {
            value = self.0.ask(node, &format!("READ {key}")).unwrap_or_default();
            value.starts_with("VALUE") || value == "NONE"
        });
        value
    }

    /// Checks that every node has all acknowledged writes.
    fn check(&self, acknowledged: &[String]) {
        for node in 0..3 {
            for key in acknowledged {
                assert_eq!(self.read(node, key), "VALUE written", "{key} on node {node}");
            }
        }
    }
}
