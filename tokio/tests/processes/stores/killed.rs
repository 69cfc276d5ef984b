//! Groups of three processes. Nodes are killed and paused, and the server is killed, during
//! operations.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use hamok_tokio::Cbor;
use hamok_tokio::hamok::codecs::Codec;
use rustix::process::Signal;

use super::proxies::{Held, Moment, Proxy};
use super::servers::Server;
use crate::processes::{Processes, wait_until};

const CLIENTS: usize = 4;
/// The longest time until a command is executed, with a margin for a busy machine.
const MAX_DURATION: Duration = Duration::from_secs(120);

/// Followers also call a script, for their reads. Only an operation has the fence, with 20 digits, after the keys.
const REDIS_OPERATION: &[&str] = &[":row\r\n$20\r\n"];
const REDIS: Moments = Moments {
    late: Moment { words: REDIS_OPERATION, held: Held::Call },
    others: &[
        Moment { words: REDIS_OPERATION, held: Held::Call },
        Moment { words: REDIS_OPERATION, held: Held::Response },
    ],
};
/// `late` is the start of the next transaction; a read-only one starts differently. The others are
/// moments in a transaction: before and after its changes, before the commit, and after the commit.
const POSTGRES: Moments = Moments {
    late: Moment { words: &["UPDATE hamok_rows", "START TRANSACTION\0"], held: Held::Call },
    others: &[
        Moment { words: &["FOR UPDATE"], held: Held::Call },
        Moment { words: &["UPDATE hamok_rows"], held: Held::Call },
        Moment { words: &["UPDATE hamok_rows", "COMMIT"], held: Held::Call },
        Moment { words: &["UPDATE hamok_rows", "COMMIT"], held: Held::Response },
    ],
};

#[test]
fn redis_executes_operations_once_despite_killed_processes() {
    if let Some(server) = Server::redis() {
        each_operation_takes_effect_once(server, &REDIS);
    }
}

#[test]
fn postgres_executes_operations_once_despite_killed_processes() {
    if let Some(server) = Server::postgres() {
        each_operation_takes_effect_once(server, &POSTGRES);
    }
}

const MANY_FAULTS: super::Crashes =
    super::Crashes { clients: 500, rounds: 250, faults: 60, store_period: 6 };

#[test]
fn redis_serves_500_callers_through_50_kills_of_leaders_and_10_of_its_own() {
    if let Some(server) = Server::redis() {
        super::each_operation_takes_effect_once(server, &MANY_FAULTS);
    }
}

#[test]
fn postgres_serves_500_callers_through_50_kills_of_leaders_and_10_of_its_own() {
    if let Some(server) = Server::postgres() {
        super::each_operation_takes_effect_once(server, &MANY_FAULTS);
    }
}

/// The moments at which an operation is interrupted.
struct Moments {
    /// Before the server has received the operation.
    late: Moment,
    others: &'static [Moment],
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    /// The leader is killed.
    Killed(Moment),
    /// The leader is paused until another node leads.
    Paused(Moment),
    /// The leader is paused until another node has led for a while. Its call then reaches the
    /// server too late.
    Late(Moment),
    /// The server is killed.
    ServerKilled(Moment),
}

/// Runs clients while the leader is killed or paused, or the server is killed, each time during an
/// operation. The seed determines the order and the times. At the end, the server has the entries
/// that the clients expect, and no operation was executed twice.
fn each_operation_takes_effect_once(mut server: Server, moments: &Moments) {
    let seed = std::env::var("HAMOK_SEED").map_or(7, |seed| seed.parse().expect("a number"));
    eprintln!("HAMOK_SEED={seed}");
    server.start();
    let proxies = [0; 3].map(|_| Proxy::new(server.port()));
    let urls = proxies.each_ref().map(|proxy| server.url_through(proxy.port()));
    let nodes = Processes::start(urls);
    let mut experiment = Experiment {
        server,
        proxies,
        nodes: &nodes,
        rounds: &AtomicU64::new(0),
        random: Random(seed),
        begun: Instant::now(),
    };
    let first = Client::new(0, &nodes);
    assert_eq!(first.execute("INSERT counter 0"), "NONE");

    let stopping = AtomicBool::new(false);
    let observed: Vec<Observed> = thread::scope(|scope| {
        let (rounds, stopping, nodes) = (experiment.rounds, &stopping, &nodes);
        let clients: Vec<_> = (0..CLIENTS)
            .map(|number| scope.spawn(move || Client::new(number, nodes).work(rounds, stopping)))
            .collect();
        // If a fault panics, the clients must stop too, because the scope waits for them.
        let stop = StopOnDrop(stopping);
        for fault in experiment.faults(moments) {
            experiment.work(12);
            experiment.inject(fault);
        }
        experiment.work(12);
        drop(stop);
        clients.into_iter().map(|client| client.join().expect("no client panics")).collect()
    });
    check(&experiment.server, &observed);

    nodes.wait_until_all_are_equal();
    (0..3).for_each(|node| nodes.kill(node));
    (0..3).for_each(|node| nodes.spawn(node));
    let counted: u64 = observed.iter().map(|observed| observed.counted).sum();
    assert_eq!(first.send("GET counter"), format!("VALUE {counted}"));
    assert_eq!(first.execute("INSERT after all"), "NONE");
}

/// Compares the entries of the server with the replies to the clients.
fn check(server: &Server, observed: &[Observed]) {
    let text = |bytes: &[u8]| -> String { Cbor::decode(bytes).expect("the entry can be decoded") };
    let entries = server.entries("shared");
    let entries: BTreeMap<String, String> =
        entries.iter().map(|(key, value)| (text(key), text(value))).collect();

    let counted: u64 = observed.iter().map(|observed| observed.counted).sum();
    let last = entries.get("last").expect("a client has set it");
    let mut expected = BTreeMap::from([
        ("counter".to_owned(), counted.to_string()),
        ("last".to_owned(), last.clone()),
    ]);
    expected.extend(observed.iter().flat_map(|observed| observed.inserted.clone()));
    assert_eq!(entries, expected);
    assert!(counted > 0, "some increments succeed");

    // Each `SET` returned the previous value. So every value but the last was returned exactly
    // once.
    let set = observed.iter().flat_map(|observed| &observed.set);
    let values: BTreeSet<&str> = set.clone().map(|(value, _)| value.as_str()).collect();
    let mut before: Vec<&str> = set.map(|(_, before)| before.as_str()).collect();
    before.sort_unstable();
    let mut overwritten: Vec<&str> = values.iter().copied().filter(|value| value != last).collect();
    overwritten.push("NONE");
    overwritten.sort_unstable();
    assert_eq!(before, overwritten);
    assert!(values.contains(last.as_str()));
}

/// The servers, proxies and nodes of a test.
struct Experiment<'a> {
    server: Server,
    proxies: [Proxy; 3],
    nodes: &'a Processes,
    /// The number of rounds that all clients have completed.
    rounds: &'a AtomicU64,
    random: Random,
    begun: Instant,
}

impl Experiment<'_> {
    /// All faults, twice, in random order.
    fn faults(&mut self, moments: &Moments) -> Vec<Fault> {
        let mut faults = Vec::new();
        for _ in 0..2 {
            faults.push(Fault::Late(moments.late));
            faults.extend(moments.others.iter().copied().map(Fault::Killed));
            faults.push(Fault::Paused(self.random.one_of(moments.others)));
            faults.push(Fault::ServerKilled(self.random.one_of(moments.others)));
        }
        for at in (1..faults.len()).rev() {
            faults.swap(at, self.random.below(at + 1));
        }
        faults
    }

    /// Waits until the clients have completed up to `most` further rounds.
    fn work(&mut self, most: usize) {
        let enough = self.rounds.load(Ordering::Relaxed) + 1 + self.random.below(most) as u64;
        wait_until("clients have completed some rounds", || {
            self.rounds.load(Ordering::Relaxed) >= enough
        });
    }

    fn inject(&mut self, fault: Fault) {
        let (Fault::Killed(moment)
        | Fault::Paused(moment)
        | Fault::Late(moment)
        | Fault::ServerKilled(moment)) = fault;
        let leader = self.hold(moment);
        let others: Vec<usize> = (0..3).filter(|node| *node != leader).collect();
        let proxy = self.proxies[leader].clone();
        eprintln!("{:?}: {fault:?}, node {leader}", self.begun.elapsed());
        match fault {
            Fault::Killed(_) => {
                self.nodes.kill(leader);
                // The last call reaches the server now, or after another node has become leader.
                if self.random.below(2) == 0 {
                    proxy.open();
                }
                self.nodes.leader_of(&others);
                proxy.open();
                self.work(12);
                self.nodes.spawn(leader);
            }
            Fault::Paused(_) => {
                self.nodes.signal(leader, Signal::STOP);
                self.nodes.leader_of(&others);
                self.nodes.signal(leader, Signal::CONT);
                proxy.open();
            }
            Fault::Late(_) => {
                self.nodes.signal(leader, Signal::STOP);
                self.nodes.leader_of(&others);
                // Only a few rounds, because clients often wait for the paused node.
                self.work(4);
                // A round may have ended with a stored result. This operation changes nothing.
                wait_until("the server has the new term", || {
                    let reply = self.nodes.ask(others[0], "INSERT counter 0");
                    reply.is_some_and(|it| it.starts_with("VALUE"))
                });
                // The refusal is visible in the output of the node, or in the response of the
                // server.
                let refused = |said: String| said.matches("refused: stale term").count();
                let before = refused(self.nodes.stderr(leader));
                self.nodes.signal(leader, Signal::CONT);
                proxy.open();
                wait_until("the late call is refused", || {
                    proxy.has_refused() || refused(self.nodes.stderr(leader)) > before
                });
            }
            Fault::ServerKilled(_) => {
                self.server.kill();
                proxy.drop_held();
                thread::sleep(Duration::from_millis(self.random.below(400) as u64));
                self.server.start();
            }
        }
    }

    /// Waits until an operation has reached this moment, and returns its node.
    fn hold(&self, moment: Moment) -> usize {
        self.proxies.iter().for_each(|proxy| proxy.hold(moment));
        let mut holding = None;
        wait_until("an operation has reached the moment", || {
            holding = self.proxies.iter().position(Proxy::is_holding);
            holding.is_some()
        });
        let holding = holding.expect("the wait has succeeded");
        let others = self.proxies.iter().enumerate().filter(|(node, _)| *node != holding);
        others.for_each(|(_, proxy)| proxy.open());
        holding
    }
}

/// A client that sends each command to the nodes in turn until one answers.
struct Client<'a> {
    number: usize,
    nodes: &'a Processes,
    /// The node for the next attempt.
    next: Cell<usize>,
    session: String,
    /// The number of commands in the session.
    commands: Cell<u64>,
}

/// The replies that a client has received.
#[derive(Default)]
struct Observed {
    inserted: BTreeMap<String, String>,
    /// How often the client has incremented the counter.
    counted: u64,
    /// The values that the client has set, each with the previous value.
    set: Vec<(String, String)>,
}

impl<'a> Client<'a> {
    fn new(number: usize, nodes: &'a Processes) -> Self {
        let (next, session, commands) = (Cell::new(number), String::new(), Cell::new(0));
        let mut client = Self { number, nodes, next, session, commands };
        client.session = client.send("OPEN").replace("SESSION ", "");
        client
    }

    /// Repeatedly inserts a new key, tries to increment the counter, and sets a key that all
    /// clients set.
    fn work(&self, rounds: &AtomicU64, stopping: &AtomicBool) -> Observed {
        let mut observed = Observed::default();
        for round in 0.. {
            let name = format!("{}-{round}", self.number);
            let existing = self.execute(&format!("INSERT key-{name} {name}"));
            assert_eq!(existing, "NONE", "{name} was inserted twice");
            observed.inserted.insert(format!("key-{name}"), name.clone());

            let count = self.send("GET counter").replace("VALUE ", "");
            let count: u64 = count.parse().expect("the counter exists from the start");
            observed.counted +=
                u64::from(self.execute(&format!("UPDATE counter {} {count}", count + 1)) == "true");

            let before = self.execute(&format!("SET last {name}")).replace("VALUE ", "");
            observed.set.push((name, before));
            rounds.fetch_add(1, Ordering::Relaxed);
            if stopping.load(Ordering::Relaxed) {
                break;
            }
        }
        observed
    }

    /// Executes a command once. It has a sequence number, so it can be sent several times.
    fn execute(&self, command: &str) -> String {
        self.commands.set(self.commands.get() + 1);
        self.send(&format!("AS {} {} {command}", self.session, self.commands.get()))
    }

    /// Sends a line to one node after the other until one returns no error.
    fn send(&self, line: &str) -> String {
        let begun = Instant::now();
        let mut error = None;
        loop {
            let node = self.next.get() % 3;
            self.next.set(node + 1);
            match self.nodes.ask(node, line) {
                Some(answer) if !answer.starts_with("ERROR") => return answer,
                said => error = said.or(error),
            }
            assert!(begun.elapsed() < MAX_DURATION, "{line} was not executed in time: {error:?}");
            thread::sleep(Duration::from_millis(20));
        }
    }
}

/// Stops the clients when it is dropped.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// A generator of small random numbers.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).expect("31 bits") % limit
    }

    fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}
