//! How the handles of a server end it, and what its platform receives.

use std::panic::resume_unwind;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::Waker;
use std::time::Duration;

use hamok::operating::Status;
use hamok::views::NodeView;
use hamok::{Failure, Lock, RemoteMap};
use hamok_server::{
    Command, Handle, Input, Output, Pending, Platform, RecoverError, Server, Settings,
};

use super::stage::ServerStage;
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::tests;
use crate::deployments::workload::KEYS;

tests! {
    seeds: 2;
    ServerStage::last_handle,
    ServerStage::optional_services,
    ServerStage::panics,
    ServerStage::orderly_ends,
    ServerStage::replaced_handles,
}

const FAR: RemoteMap<u64, u64> = RemoteMap::new("far");
const TURN: Lock<()> = Lock::new("turn");

/// A server without peers or a disk. Unlike a process of a world, it makes steps after it has stopped.
struct Solo {
    server: Server,
    platform: Arc<Recorder>,
    outputs: Vec<Output>,
}

#[derive(Default)]
struct Recorder(Mutex<Record>);

/// The time of a platform, and the names of its methods that were called.
#[derive(Default)]
struct Record {
    now: Duration,
    calls: Vec<&'static str>,
    /// Whether it panics before the next step of the node.
    panics: bool,
    readings_before_panic: Option<u32>,
}

impl ServerStage {
    /// A server stops with its last handle, and runs the timers of the application until then.
    fn last_handle(&mut self) {
        let mut solo = Solo::new(self);
        let handle = solo.start();
        self.contains(&format!("{:?} {handle:?}", solo.server), "ada");
        self.contains(&format!("{handle:?}"), "Handle");
        let result = solo.complete(async move {
            handle.retry(KEYS.set(1, ())).await.ok()?;
            handle.read(|node| node.map(&KEYS).keys().count());
            let _guard = handle.lock(&TURN, ()).await.ok()?;
            handle.status().group?;
            handle.recover().await.err()
        });
        self.same("a recovery without a lobby", result, Some(RecoverError::NoLobby));
        self.require(!solo.server.is_finished(), "a server is finished before it has stopped");
        solo.release();
        self.require(solo.server.is_finished(), "a server runs without a handle");
        for method in ["task", "complete_status", "await_readers", "on_call", "on_unused"] {
            let is_called = solo.platform.record().calls.contains(&method);
            self.require(is_called, format_args!("the platform got no call of `{method}`"));
        }

        let mut solo = Solo::new(self);
        let handle = solo.start();
        solo.step(vec![Input::Command(Command::Stop)]);
        self.require(!solo.server.is_finished(), "a server with a handle is finished");
        let pause = Duration::from_millis(self.rng.between(1, 900));
        let due = solo.platform.now() + pause;
        let has_failed = solo.complete(async move {
            handle.sleep(pause).await;
            handle.call(KEYS.set(1, ())).await.is_err()
        });
        self.require(has_failed, "a call succeeds after the stop");
        self.same("the end of a timer after the stop", solo.platform.now(), due);
        solo.release();
        self.require(
            solo.server.is_finished(),
            "a stopped server without a handle is not finished",
        );

        let mut solo = Solo::new(self);
        let handle = solo.start();
        drop(solo);
        let ending = Pending::new(async move { handle.stopped().await.is_ok() }).try_take();
        self.same("the end of a dropped server", ending, Some(true));
    }

    /// Only a server with clients keeps a history by default. Calls on a store fail if the adapter has none.
    fn optional_services(&mut self) {
        for (serves_clients, history_bytes, has_history) in [
            (false, None, false),
            (true, None, true),
            (false, Some(1 << 20), true),
            (true, Some(0), false),
        ] {
            let mut spec = self.single();
            spec.settings.clients = serves_clients.then(Default::default);
            spec.settings.history_bytes = history_bytes;
            let pid = self.start(spec);
            let before = self.world.status(pid).applied;
            for key in 1..=40 {
                self.world.write(pid, key);
            }

            let node = self.server(pid).runner().expect("it runs").node();
            let changes = node.changes_after("acknowledged", before).map(|changes| changes.len());
            let snapshots = node.status().counters.snapshots_taken;
            drop(node);
            self.same("the changes in the history", changes, has_history.then_some(40));
            self.same("the snapshots of a short log", snapshots, 0);
            let clients = self.server(pid).clients().map(|gateway| gateway.clients);
            self.same("the clients of a server", clients, serves_clients.then_some(0));

            let result = self.world.call(pid, async |node| node.call(FAR.read(1)).await);
            self.require(result.is_err(), "a server without a store has read from one");
        }
    }

    /// A panic within a step stops a running server, unless it is that of a hook. Before the start, it reaches the program.
    fn panics(&mut self) {
        let mut solo = Solo::new(self);
        let handle = solo.start();
        handle.read(|node| node.map(&KEYS).keys().count());
        solo.platform.record().panics = true;
        solo.step(vec![Input::Slept]);
        let node = handle.clone();
        let write = solo.complete(async move { node.retry(KEYS.set(1, ())).await });
        self.require(write.is_ok(), "the panic of a hook has stopped the server");

        // The first reading precedes the step.
        solo.platform.record().readings_before_panic = Some(1);
        solo.step(Vec::new());
        let ending = solo.complete(async move { handle.stopped().await });
        self.contains(&ending.err().map(|error| error.to_string()).unwrap_or_default(), "panicked");

        let mut settings = Settings::new("ada");
        settings.configure(|_| resume_unwind(Box::new(())));
        let mut solo = Solo::with_settings(self, settings);
        let result =
            std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| solo.step(Vec::new())));
        self.require(result.is_err(), "a panic of the program was hidden");
    }

    /// A leader that shuts down or leaves releases its lock, and has a successor at once.
    fn orderly_ends(&mut self) {
        for leaves in [false, true] {
            let pids = self.voters(3, &|spec| spec);
            let leader = pids[0];
            let folder = self.world.processes[leader.0].folder.expect("voters have disks");
            let term = self.world.status(leader).term;
            self.hold_lock(leader, 1_000);

            self.begin();
            if leaves {
                let result = self.world.call(leader, async |node| node.leave().await);
                self.same("the result of leaving", result, Ok(()));
            } else {
                self.world.stop(leader);
                self.require(
                    self.world.status(pids[1]).term > term,
                    "a leader has stopped without a transfer",
                );
            }
            self.require(self.world.processes[leader.0].has_ended(), "a server runs after its end");
            self.within("an end that waits for a guard", self.elapsed(), 980..1_500);
            self.hold_lock(pids[1], 0);
            self.within("the next holder of a lock", self.elapsed(), ..1_800);
            self.same(
                "the remaining members",
                self.world.members(pids[1]),
                if leaves { 2 } else { 3 },
            );
            self.has_files(folder, &[if leaves { "log.left" } else { "log" }, "id"]);

            // Without a majority, a server cannot leave.
            self.world.kill(pids[2]);
            let result = self.world.call(pids[1], async |node| node.leave().await);
            self.require(result.is_err(), "a server has left without a majority");
            self.world.kill(pids[1]);
        }

        let spec = self.single();
        let only = self.start(spec);
        let keeps_lock = self.world.call(only, async |node| {
            let guard = node.lock(&TURN, ()).await;
            node.leave().await.is_err() && guard.is_ok_and(|guard| guard.fence().is_some())
        });
        self.require(keeps_lock, "the only voter has left, or has lost its lock by trying");
    }

    /// A recovery ends the former handles. One that the application has given up changes nothing.
    fn replaced_handles(&mut self) {
        let spec = self.single().with(Settings::host);
        let host = self.start(spec);
        let invitation = self.world.node(host).invitation().expect("it hosts a lobby");
        let spec = self.single().with(|settings| settings.join(invitation));
        let guest = self.start(spec);
        self.settle();
        let refusal = self.world.call(guest, async |node| node.recover().await.err());
        self.same("a needless recovery", refusal, Some(RecoverError::HasMajority));

        // Each survey waits for the silent host, so the call is given up before a verdict.
        self.world.cut_power(host, Duration::from_secs(600));
        self.world.wait_until("the leader is lost", |world| world.status(guest).leader.is_none());
        let former = self.world.node(guest).clone();
        let is_given_up = self.world.call(guest, async |node| {
            node.timeout(Duration::from_millis(1), node.recover()).await.is_none()
        });
        self.run(15_000);
        self.require(
            is_given_up && !former.is_replaced(),
            "a recovery that was given up has happened",
        );

        let keys = self.world.call(guest, async |node| {
            let next = node.recover().await.ok()?;
            node.stopped().await.ok()?;
            node.sleep(Duration::from_millis(300)).await;
            node.call(KEYS.set(1, ())).await.err()?;
            next.retry(KEYS.set(2, ())).await.ok()?;
            Some(next.read(|view| view.map(&KEYS).keys().count()))
        });
        self.same("the keys after a recovery", keys, Some(2));
        self.require(
            former.is_replaced() && !self.world.node(guest).is_replaced(),
            "the wrong handle is replaced",
        );
        let again = self.world.call(guest, async move |_| former.recover().await.err());
        self.same("a recovery with a former handle", again, Some(RecoverError::Stopped));
    }

    /// Waits for the lock, and lets the application keep it for this time.
    fn hold_lock(&mut self, pid: Pid, time: u64) {
        let guard = self.world.call(pid, async |node| node.lock(&TURN, ()).await);
        self.require(guard.is_ok(), "a member gets no lock");
        self.world.spawn(pid, async move |node| {
            node.sleep(Duration::from_millis(time)).await;
            drop(guard);
        });
    }
}

impl Solo {
    fn new(stage: &mut ServerStage) -> Self {
        Self::with_settings(stage, Settings::new("ada"))
    }

    fn with_settings(stage: &mut ServerStage, mut settings: Settings) -> Self {
        settings.is_in_memory = true;
        let platform = Arc::new(Recorder::default());
        platform.record().now = stage.world.now();
        let random = std::array::from_fn(|_| stage.rng.raw() as u8);
        let server = Server::new(settings, random, platform.clone(), Waker::noop().clone());
        Self { server: server.expect("its settings are valid"), platform, outputs: Vec::new() }
    }

    fn start(&mut self) -> Handle {
        self.step(Vec::new());
        for output in self.outputs.drain(..) {
            if let Output::Started(handle) = output {
                return handle;
            }
        }
        panic!("a server without peers does not start in its first step");
    }

    fn step(&mut self, mut inputs: Vec<Input>) -> Duration {
        self.server.step(&mut inputs, &mut self.outputs)
    }

    /// Makes the steps in which the server releases what the application has dropped.
    fn release(&mut self) {
        for _ in 0..10 {
            self.step(Vec::new());
        }
    }

    /// Runs a task. The clock only advances by the times that the server returns.
    fn complete<T>(&mut self, task: impl Future<Output = T> + Send + 'static) -> T {
        let mut pending = Pending::new(task);
        for _ in 0..100 {
            let mut wait = Duration::ZERO;
            for _ in 0..20 {
                if let Some(result) = pending.try_take() {
                    return result;
                }
                wait = self.step(Vec::new());
            }
            self.platform.record().now += wait;
        }
        panic!("a task of a server without peers does not end");
    }
}

impl Recorder {
    fn record(&self) -> MutexGuard<'_, Record> {
        self.0.lock().expect("no thread panics with the lock")
    }
}

impl Platform for Recorder {
    fn now(&self) -> Duration {
        let left = self.record().readings_before_panic;
        self.record().readings_before_panic = left.and_then(|left| left.checked_sub(1));
        if left == Some(0) {
            resume_unwind(Box::new(()));
        }
        self.record().now
    }

    fn task(&self) -> Option<u64> {
        self.record().calls.push("task");
        None
    }

    fn complete_status(&self, _: &mut Status) {
        self.record().calls.push("complete_status");
    }

    fn await_readers(&self, _: &NodeView) {
        self.record().calls.push("await_readers");
        let panics = self.record().panics;
        if panics {
            resume_unwind(Box::new(()));
        }
    }

    fn on_call(&self, _: Option<&Failure>, _: Duration) {
        self.record().calls.push("on_call");
    }

    fn on_unused(&self) {
        self.record().calls.push("on_unused");
    }
}
