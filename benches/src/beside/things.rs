//! The things of which a program can have many. Each call waits for its effect, so none can succeed without work.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use clap::ValueEnum;
use hamok::{Collection, Emitter, Jobs, Lock, Map, Queue, Schedule, Service, Ticks, Transaction};
use hamok_app::{AppNode, Changes, EmittedEvents, LockGuard};

use super::group::{Program, Side, Task};
use super::signal::Signal;
use super::{Measured, Population};

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Kind {
    /// A stream for each key of a map. The call writes one key, and reads its event.
    Streams,
    /// The same with a follow for each key.
    Follows,
    /// A stream for each of many emitters. The call publishes one event, and reads it.
    Listeners,
    /// Subscriptions to the events of one emitter. The call publishes one.
    Subscriptions,
    /// Calls that wait for the disk. The call is the completion of the oldest one.
    Calls,
    /// Tasks that wait for the result of a job. The call answers the oldest one.
    Results,
    /// Guards of different locks. The call checks one, releases it and locks again.
    Guards,
    /// Tasks that wait for one lock. The call passes it on.
    Waiters,
    /// The same for a semaphore with ten permits.
    Permits,
    /// Tasks that wait for the next value of one queue. The call pushes a value, which one of them gets.
    Consumers,
    /// Idle workers of one queue. The call pushes a job, which one of them executes.
    Workers,
    /// Workers of one queue that each have a job. The call lets one complete its job, and begin another.
    Jobs,
    /// Tasks that sleep. The call is a short sleep.
    Timers,
    /// Scheduled transactions. The call postpones one.
    Schedules,
    /// Followed maps. The call writes to one.
    Collections,
    /// Clients that each follow a key and own an entry. The member or that client writes the key.
    Clients,
}

pub(super) trait Thing: Sized {
    /// Runs before the first one is created.
    fn prepare(_: &mut Program) {}

    fn create(program: &mut Program, number: u64) -> Self;

    fn call(&mut self, program: &mut Program);

    fn remove(self, _: &mut Program) {}
}

impl Kind {
    pub(super) fn populate(self, side: Side, count: u64) -> Box<dyn Measured> {
        match self {
            Self::Streams => Population::<Stream>::boxed(side, count),
            Self::Follows => Population::<Follow>::boxed(side, count),
            Self::Listeners => Population::<Listener>::boxed(side, count),
            Self::Subscriptions => Population::<Subscription>::boxed(side, count),
            Self::Calls => Population::<WaitingCall>::boxed(side, count),
            Self::Results => Population::<AwaitedResult>::boxed(side, count),
            Self::Guards => Population::<Guard>::boxed(side, count),
            Self::Waiters => Population::<Waiter<1>>::boxed(side, count),
            Self::Permits => Population::<Waiter<10>>::boxed(side, count),
            Self::Consumers => Population::<Consumer>::boxed(side, count),
            Self::Workers => Population::<IdleWorker>::boxed(side, count),
            Self::Jobs => Population::<BusyWorker>::boxed(side, count),
            Self::Timers => Population::<Timer>::boxed(side, count),
            Self::Schedules => Population::<Scheduled>::boxed(side, count),
            Self::Collections => Population::<FollowedMap>::boxed(side, count),
            Self::Clients => Population::<Client>::boxed(side, count),
        }
    }
}

const MAP: Map<u64, u64> = Map::new("map");
const OWNED: Map<u64, ()> = Map::new("owned").owned();
const EMITTER: Emitter<u64> = Emitter::new("emitter");
const JOBS: Jobs<u64> = Jobs::new("jobs");
const SERVICE: Service<u64, u64> = Service::new(Jobs::new("service"));
const QUEUE: Queue<u64> = Queue::new("queue");
const LOCK: Lock<()> = Lock::new("lock");
const SCHEDULE: Schedule<u64> = Schedule::new("schedule");
const HOUR: Duration = Duration::from_secs(60 * 60);

struct Stream {
    key: u64,
    changes: Changes<Map<u64, u64>>,
}

impl Stream {
    fn open(node: &AppNode, key: u64) -> Self {
        Self { key, changes: node.changes_in(&MAP.only(key)).expect("it is a number") }
    }

    fn write_on(&mut self, node: &AppNode, program: &mut Program) {
        // A new follow begins with a gap.
        while self.changes.try_take().is_some() {}
        program.call_on(node, MAP.set(self.key, 7));
        assert!(matches!(program.wait(self.changes.next()), Some(Ok(_))));
    }
}

impl Thing for Stream {
    fn prepare(program: &mut Program) {
        program.call(MAP.follow());
    }

    fn create(program: &mut Program, key: u64) -> Self {
        Self::open(&program.node, key)
    }

    fn call(&mut self, program: &mut Program) {
        self.write_on(&program.node.clone(), program);
    }
}

struct Follow(Stream);

impl Thing for Follow {
    fn create(program: &mut Program, key: u64) -> Self {
        program.call(MAP.only(key).follow());
        Self(Stream::create(program, key))
    }

    fn call(&mut self, program: &mut Program) {
        self.0.call(program);
    }

    fn remove(self, program: &mut Program) {
        program.call(MAP.only(self.0.key).unfollow());
    }
}

struct Listener {
    emitter: Emitter<u64>,
    events: EmittedEvents<Emitter<u64>>,
}

impl Thing for Listener {
    fn create(program: &mut Program, number: u64) -> Self {
        let emitter = Emitter::named(name(number)).expect("it is short");
        program.call(emitter.subscribe("event", ()));
        Self { events: program.node.emitted(&emitter), emitter }
    }

    fn call(&mut self, program: &mut Program) {
        program.call(self.emitter.notify("event", 7));
        assert!(matches!(program.wait(self.events.next()), Some(Ok(_))));
    }

    fn remove(self, program: &mut Program) {
        assert!(program.call(self.emitter.unsubscribe("event")));
    }
}

struct Subscription(String);

impl Thing for Subscription {
    fn create(program: &mut Program, number: u64) -> Self {
        program.call(EMITTER.subscribe(&name(number), ()));
        Self(name(number))
    }

    fn call(&mut self, program: &mut Program) {
        let mut events = program.node.emitted(&EMITTER);
        program.call(EMITTER.notify(&self.0, 7));
        assert!(matches!(program.wait(events.next()), Some(Ok(_))));
    }

    fn remove(self, program: &mut Program) {
        assert!(program.call(EMITTER.unsubscribe(&self.0)));
    }
}

struct WaitingCall {
    _task: Task,
}

impl Thing for WaitingCall {
    fn prepare(program: &mut Program) {
        // This opens the session.
        program.call(MAP.set(0, 7));
        program.settle();
        program.held_writes = Some(VecDeque::new());

        // Further calls wait for their turn. That is another path, which both numbers must take.
        for key in 0..1024 {
            std::mem::forget(Self::create(program, key));
            program.settle();
        }
    }

    fn create(program: &mut Program, key: u64) -> Self {
        let node = program.node.clone();
        let signals = program.signals.clone();
        let task = program.spawn(async move {
            node.retry(MAP.set(key, 7)).await.expect("the call succeeds");
            signals.progress.send();
        });
        Self { _task: task }
    }

    fn call(&mut self, program: &mut Program) {
        await_progress(program, Program::confirm_write);
    }
}

struct AwaitedResult {
    _task: Task,
}

impl Thing for AwaitedResult {
    fn create(program: &mut Program, number: u64) -> Self {
        let node = program.node.clone();
        let signals = program.signals.clone();
        let task = program.spawn(async move {
            assert_eq!(node.ask(&SERVICE, number).await, Ok(7));
            signals.progress.send();
        });
        Self { _task: task }
    }

    fn call(&mut self, program: &mut Program) {
        await_progress(program, |program| {
            let member = program.member.clone();
            let claim = program.call_on(&member, SERVICE.jobs().claim(1, Ticks::new(100)));
            let job = member.read(|view| view.jobs(SERVICE.jobs()).claimed(claim).next());
            program.call_on(&member, SERVICE.complete(job.expect("a job waits").receipt, 7));
        });
    }
}

struct Guard {
    number: u64,
    guard: Option<LockGuard>,
}

impl Thing for Guard {
    fn create(program: &mut Program, number: u64) -> Self {
        let lock = Lock::<()>::named(name(number)).expect("it is short");
        let guard = program.wait(program.node.clone().lock(&lock, ()));
        Self { number, guard: Some(guard.expect("the lock is free")) }
    }

    fn call(&mut self, program: &mut Program) {
        let guard = self.guard.take().expect("it is locked");
        assert!(guard.fence().is_some());
        program.wait(guard.release()).expect("the node runs");
        *self = Self::create(program, self.number);
    }
}

struct Waiter<const PERMITS: u32> {
    _task: Task,
}

impl<const PERMITS: u32> Thing for Waiter<PERMITS> {
    fn create(program: &mut Program, _: u64) -> Self {
        let node = program.node.clone();
        let signals = program.signals.clone();
        let task = program.spawn(async move {
            let _guard = node.lock(&LOCK.with_permits(PERMITS), ()).await.expect("the node runs");
            signals.progress.send();
            signals.release.receive().await;
        });
        Self { _task: task }
    }

    fn call(&mut self, program: &mut Program) {
        await_progress(program, |program| program.signals.release.send());
    }
}

struct Consumer {
    _task: Task,
}

impl Thing for Consumer {
    fn create(program: &mut Program, _: u64) -> Self {
        let node = program.node.clone();
        let signals = program.signals.clone();
        let task = program.spawn(async move {
            assert_eq!(node.next_value(&QUEUE).await, Ok(7));
            signals.progress.send();
        });
        Self { _task: task }
    }

    fn call(&mut self, program: &mut Program) {
        await_progress(program, |program| program.call(QUEUE.push(7)));
    }
}

struct IdleWorker {
    _task: Task,
}

impl Thing for IdleWorker {
    fn create(program: &mut Program, _: u64) -> Self {
        let node = program.node.clone();
        let signals = program.signals.clone();
        let task = program.spawn(async move {
            let execute = async |_| {
                signals.progress.send();
                Ok::<(), String>(())
            };
            node.work(&JOBS, execute).await.expect("the node runs");
        });
        Self { _task: task }
    }

    fn call(&mut self, program: &mut Program) {
        await_progress(program, |program| {
            program.call(JOBS.push(7));
        });
    }
}

struct BusyWorker {
    complete: Rc<Signal>,
    task: Task,
}

impl Thing for BusyWorker {
    fn create(program: &mut Program, _: u64) -> Self {
        let node = program.node.clone();
        let signals = program.signals.clone();
        let complete = Rc::new(Signal::default());
        let own = complete.clone();
        let task = program.spawn(async move {
            let execute = async |_| {
                signals.progress.send();
                own.receive().await;
                Ok::<(), String>(())
            };
            node.work(&JOBS, execute).await.expect("the node runs");
        });

        await_progress(program, |program| {
            program.call(JOBS.push(7));
        });
        Self { complete, task }
    }

    fn call(&mut self, program: &mut Program) {
        await_progress(program, |program| {
            self.complete.send();
            program.call(JOBS.push(7));
        });
    }

    /// The job returns to the queue after a short wait for other workers that stop. Then it is completed.
    fn remove(self, program: &mut Program) {
        drop(self.task);
        let member = program.member.clone();
        let done = program.signals.clone();
        let execute = async |_| {
            done.progress.send();
            Ok::<(), String>(())
        };
        let worked = member.work_until(&JOBS, done.progress.receive(), execute);
        program.wait(worked).expect("the node runs");
    }
}

struct Timer {
    _task: Task,
}

impl Thing for Timer {
    fn create(program: &mut Program, number: u64) -> Self {
        let node = program.node.clone();
        let time = HOUR + Duration::from_millis(number);
        Self { _task: program.spawn(async move { node.sleep(time).await }) }
    }

    fn call(&mut self, program: &mut Program) {
        program.wait(program.node.clone().sleep(Duration::from_micros(1)));
    }
}

struct Scheduled(u64);

impl Thing for Scheduled {
    fn create(program: &mut Program, key: u64) -> Self {
        let mut transaction = Transaction::new();
        transaction.add(MAP.set(key, 7));
        program.call(SCHEDULE.after(key, program.node.ticks(HOUR), transaction));
        Self(key)
    }

    fn call(&mut self, program: &mut Program) {
        Self::create(program, self.0);
    }

    fn remove(self, program: &mut Program) {
        assert!(program.call(SCHEDULE.cancel(self.0)));
    }
}

struct FollowedMap(Map<u64, u64>);

impl Thing for FollowedMap {
    fn create(program: &mut Program, number: u64) -> Self {
        let mut map = Self(Map::named(name(number)).expect("it is short"));
        program.call(map.0.follow());
        map.call(program);
        map
    }

    fn call(&mut self, program: &mut Program) {
        program.call(self.0.set(0, 7));
        assert_eq!(program.node.read(|view| view.map(&self.0).get(0)), Ok(Some(7)));
    }

    fn remove(self, program: &mut Program) {
        program.call(self.0.drop_collection());
        program.call(self.0.unfollow());
    }
}

struct Client {
    number: usize,
    node: AppNode,
    stream: Stream,
}

impl Thing for Client {
    fn create(program: &mut Program, key: u64) -> Self {
        let (number, node) = program.connect();
        program.call_on(&node, MAP.only(key).follow());
        program.call_on(&node, OWNED.set(key, ()));
        Self { number, stream: Stream::open(&node, key), node }
    }

    fn call(&mut self, program: &mut Program) {
        let writer = match program.side {
            Side::Member => program.member.clone(),
            Side::Client => self.node.clone(),
        };
        self.stream.write_on(&writer, program);
    }

    fn remove(self, program: &mut Program) {
        let Self { number, node, stream } = self;
        drop((node, stream));
        program.disconnect(number);
    }
}

/// Waits until `cause` lets a task report its progress.
fn await_progress(program: &mut Program, cause: impl FnOnce(&mut Program)) {
    let signals = program.signals.clone();
    signals.progress.clear();
    cause(program);
    program.wait(signals.progress.receive());
}

/// All names have the same length.
fn name(number: u64) -> String {
    format!("thing {number:07}")
}
