//! Users make the costliest calls for a few seconds. The work of each step and of each user stays bounded, and
//! another user is served at once.

use std::time::Duration;

use hamok::clients::{GatewayInput, Rights};
use hamok::codecs::Bytes;

use super::bench::{GatewayBench, JOBS, MANY, MAP, SECOND, SYNC, follow, limited, value, within};
use crate::deployments::clients::costs::{STEP_WORK, work};
use crate::deployments::clients::protocol::{field, frame};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    some_calls,
    turns,
}

/// What the users do.
struct Load {
    name: &'static str,
    prepare: fn(&mut GatewayBench, &mut User),
    /// Passes the frames of one round to the gateway, without a step.
    send: fn(&mut GatewayBench, &mut User),
}

struct User {
    name: String,
    rights: Rights,
    /// The fields of its `Resume`.
    resume: String,
    /// Its connections that have got `Welcome`, and have sent nothing since.
    welcomed: Vec<usize>,
    open: Vec<usize>,
    /// The versions in its `Hello`.
    versions: &'static str,
}

fn some_calls(rng: &mut Rng) {
    let load = rng.pick(LOADS);
    check(load, 1);
    check(load, CROWD);
}

/// A small call does not wait behind the large frames of other users.
fn turns(_: &mut Rng) {
    let mut bench = GatewayBench::new();
    let [busy, other] = ["ada", "bob"].map(|name| bench.connect(&limited(name, |_| {})));
    bench.stall(other);
    bench.steps.clear();

    for _ in 0..4 {
        bench.accept(GatewayInput::Received(busy as u64, dense_call()));
    }
    bench.call(other, SYNC);
    let first = bench.steps.iter().position(|step| step.waiting_bytes > 0);
    assert_eq!(first, Some(0), "the step with the reply");
}

fn check(load: &Load, count: u64) {
    let mut bench = GatewayBench::new();
    bench.node.keep_history(64 << 20);
    bench.on_member(MAP.build_index());
    let mut users = Vec::from_iter((0..count).map(User::new));
    for user in &mut users {
        (load.prepare)(&mut bench, user);
    }
    let other = bench.connect(&limited("other", |_| {}));
    bench.pass(10 * SECOND);
    bench.steps.clear();
    let before = work(bench.gateway.status());

    // A crowd loads single steps, for which its bursts suffice.
    let rounds = if count == 1 { 40 } else { 3 };
    for _ in 0..rounds {
        for user in &mut users {
            user.connect(&mut bench);
        }
        for user in &mut users {
            (load.send)(&mut bench, user);
            user.resume(&mut bench);
        }
        bench.answer(other, SYNC);
        bench.pass(ROUND);
        for peer in &mut bench.peers {
            peer.frames.clear();
            peer.messages.clear();
        }
    }

    let name = load.name;
    let each = (work(bench.gateway.status()) - before) / count;
    let limit = user_work(RATE, rounds * ROUND);
    assert!(each > 250_000, "{name} are not costly: {each} bytes of work");
    assert!(each <= limit, "with {name}, a user causes {each} bytes of work, not {limit}");

    let mut last = before;
    for step in &bench.steps {
        let work = step.work - last;
        assert!(work <= STEP_WORK, "with {name}, a step has {work} bytes of work");
        last = step.work;
    }
}

/// Returns the most work for a user with this rate: 512 KiB for each call that the rate permits, with a burst of 10 s.
fn user_work(rate: u32, time: Duration) -> u64 {
    (512 << 10) * u64::from(rate) * (time.as_secs() + 10)
}

impl User {
    fn new(number: u64) -> Self {
        let name = format!("user{number}");
        Self {
            rights: limited(&name, |limits| limits.rate = RATE),
            name,
            resume: "0 [] null".into(),
            welcomed: Vec::new(),
            open: Vec::new(),
            versions: "1",
        }
    }

    /// Replaces its closed connections, as far as the gateway permits that.
    fn connect(&mut self, bench: &mut GatewayBench) {
        self.open.retain(|&peer| bench.peers[peer].is_open);
        for &peer in &self.open {
            if bench.checks.contains(&peer) {
                bench.authorize(peer, Some(self.rights.clone()));
            }
        }

        for _ in self.open.len()..CONNECTIONS {
            let peer = bench.open();
            bench.send(peer, &format!("[Hello [{}] token]", self.versions));
            bench.authorize(peer, Some(self.rights.clone()));
            if bench.peers[peer].is_open {
                self.welcomed.push(peer);
            }
        }
    }

    fn resume(&mut self, bench: &mut GatewayBench) {
        for peer in self.welcomed.drain(..) {
            let messages = frame(&format!("[Resume {}] [Ping 1]", self.resume));
            bench.accept(GatewayInput::Received(peer as u64, messages));
            self.open.push(peer);
        }
    }

    /// Sends a frame several times on its oldest connection.
    fn repeat(&self, bench: &mut GatewayBench, frame: &Bytes, count: usize) {
        let Some(&peer) = self.open.first() else { return };
        for _ in 0..count {
            bench.accept(GatewayInput::Received(peer as u64, frame.clone()));
        }
    }

    fn call(&self, bench: &mut GatewayBench, method: &str, count: usize) {
        self.repeat(bench, &frame(&format!("[Call [1 null null [] {method}]]")), count);
    }

    /// Opens a connection with a session, and the lease that its other connections name. It has any rate until then.
    fn open_lease(&mut self, bench: &mut GatewayBench) -> usize {
        let peer = bench.connect_with_session(&limited(&self.name, |_| {}));
        let lease = bench.answer(peer, "[OpenOwnLease]")[field::ANSWER_VALUE].number();
        self.resume = format!("0 [] {lease}");
        self.open.push(peer);
        peer
    }
}

fn nothing(_: &mut GatewayBench, _: &mut User) {}

fn use_pieces(_: &mut GatewayBench, user: &mut User) {
    user.versions = "1 2";
}

fn claim_large_jobs(bench: &mut GatewayBench, user: &mut User) {
    for _ in 0..60 {
        bench.on_member(JOBS.push(value(16_000)));
    }
    let peer = user.open_lease(bench);
    bench.answer(peer, "[Command jobs [Jobs [Claim 60 100 false]]]");
}

fn own_many_entries(bench: &mut GatewayBench, user: &mut User) {
    let peer = user.open_lease(bench);
    let name = &user.name;
    for part in 0..20 {
        let entries = String::from_iter((0..250).map(|key| format!("['{name}-{part}-{key}' ''] ")));
        bench.answer(
            peer,
            &format!("[Command map [ExpiringMap [WithOwner null] [Set [{entries}]]]]"),
        );
    }
    user.rights =
        within(Rights::user(name).write(&MAP, MANY), name).configure(|limits| limits.rate = RATE);
}

/// Writes thousands of entries, unless they exist.
fn store_small_entries(bench: &mut GatewayBench, thousands: usize) {
    for part in bench.node.map(&MAP).len() / 1_000..thousands {
        bench.on_member(MAP.set_all((0..1_000).map(|key| (format!("k{part}-{key}"), value(0)))));
        bench.events.clear();
    }
}

fn miss_many_changes(bench: &mut GatewayBench, user: &mut User) {
    store_small_entries(bench, 70);
    let follows = String::from_iter((1..=64).map(|length| format!("[map 'x*{length}'] ")));
    user.resume = format!("3 [{follows}] null");
}

/// Each reply needs an update.
fn make_denied_calls(bench: &mut GatewayBench, user: &mut User) {
    for &peer in &user.open {
        bench.post(peer, "[Submit '']");
    }
}

fn reconnect(bench: &mut GatewayBench, user: &mut User) {
    for peer in user.open.drain(..) {
        bench.close(peer);
    }
}

/// Returns a call with 60,000 empty keys.
fn dense_call() -> Bytes {
    let call = frame("[Call [1 null null [] [Read [Map map [Get []]]]]]");
    [&call[..call.len() - 1], b"\x99\xea\x60", &vec![0x40; 60_000]].concat().into()
}

fn send_dense_pieces(bench: &mut GatewayBench, user: &mut User) {
    let call = dense_call();
    let length = (call.len() as u16).to_be_bytes();
    user.repeat(bench, &[b"\x83\x65Piece\x59", &length[..], &call, b"\xf5"].concat().into(), 4);
}

/// Loads contents again and again, and acknowledges each piece by itself.
fn acknowledge_and_renew(bench: &mut GatewayBench, user: &mut User) {
    user.repeat(bench, &frame("[Renew token]"), 10);
    follow_again(bench, user);

    let Some(&peer) = user.open.first() else { return };
    bench.settle();
    let mut pieces = 0;
    while pieces
        < bench.peers[peer].messages.iter().filter(|message| message.name() == "Piece").count()
    {
        pieces += 1;
        bench.send(peer, &format!("[Ack {pieces}]"));
    }
    reconnect(bench, user);
}

fn follow_again(bench: &mut GatewayBench, user: &mut User) {
    user.call(bench, &follow("k"), 1);
    user.call(bench, "[Follow [map 'k'] [Map] false]", 1);
}

const LOADS: &[Load] = &[
    Load {
        name: "pings with large holdings",
        prepare: claim_large_jobs,
        send: |bench, user| user.repeat(bench, &frame("[Ping 2]"), 1),
    },
    Load {
        name: "denied calls with large holdings",
        prepare: claim_large_jobs,
        send: make_denied_calls,
    },
    Load {
        name: "large holdings that change",
        prepare: claim_large_jobs,
        send: |bench, user| {
            bench.post(user.open[0], "[Command jobs [Jobs [Claim 1 100 true]]]");
            bench.settle();
            make_denied_calls(bench, user);
        },
    },
    Load { name: "resumes with large holdings", prepare: claim_large_jobs, send: reconnect },
    Load { name: "resumes with many owned entries", prepare: own_many_entries, send: reconnect },
    Load { name: "resumes through a long history", prepare: miss_many_changes, send: reconnect },
    Load {
        name: "resumes with forbidden follows",
        prepare: |_, user| user.resume = format!("0 [{}] null", "[x ''] ".repeat(4_000)),
        send: reconnect,
    },
    Load {
        name: "follows of many entries",
        prepare: |bench, _| store_small_entries(bench, 5),
        send: follow_again,
    },
    Load {
        name: "reads of many entries",
        prepare: |bench, _| store_small_entries(bench, 1),
        send: |bench, user| {
            user.call(
                bench,
                "[Read [Map map [Range [[[Before 'k'] [After 'k'] false] [From 0 1000]]]]]",
                10,
            )
        },
    },
    Load {
        name: "large calls whose last part is denied",
        prepare: nothing,
        send: |bench, user| {
            let commands = "[queue [Queue [Push ['x*16000']]]] [queue [Queue [Clear]]]";
            user.call(bench, &format!("[Transaction [[] [{commands}]]]"), 10);
        },
    },
    Load {
        name: "calls with many empty keys",
        prepare: nothing,
        send: |bench, user| user.repeat(bench, &dense_call(), 4),
    },
    Load { name: "pieces with many empty keys", prepare: use_pieces, send: send_dense_pieces },
    Load {
        name: "acknowledgements and renewals",
        prepare: |bench, user| {
            use_pieces(bench, user);
            bench.store("key", 500_000);
        },
        send: acknowledge_and_renew,
    },
];

const RATE: u32 = 10;
const CONNECTIONS: usize = 4;
const CROWD: u64 = 6;
const ROUND: Duration = Duration::from_millis(100);
