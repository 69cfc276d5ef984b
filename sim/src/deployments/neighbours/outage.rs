//! A process uses a remote map whose store stays down, and other collections beside it.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{join, join_all};
use futures_util::stream::FuturesOrdered;
use hamok::clients::Rights;
use hamok::operating::ProblemKind;
use hamok::{Failure, Map, RemoteMap, Ticks};
use hamok_app::AppNode;

use super::group::{Group, Process};
use super::rules::{EXPLAINED, UNBLOCKED};
use super::scene::{Plan, Scene, User};
use crate::observation::Violation;
use crate::setup::Rng;

const UNAVAILABLE: &str = "invoices";
const INVOICES: RemoteMap<u64, u64> = RemoteMap::new(UNAVAILABLE);
const RECEIPTS: RemoteMap<u64, u64> = RemoteMap::new("receipts");
const SEATS: Map<(), i64> = Map::new("seats");
const NOTES: Map<(), String> = Map::new("notes");

/// The first repetition of a change follows a timeout of 2.5 s.
const BOUND: Duration = Duration::from_secs(7);

/// What the process does in one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Act {
    /// It changes the map that is down, and waits for the result in another task.
    Waits,
    /// The same, but it gives up.
    GivesUp,
    /// It makes several changes of that map. Their timeouts begin at this many milliseconds.
    Expires(u64),
    /// It reads the map that is down, and waits for the result in another task.
    WaitsToRead,
    /// It makes this many changes at once, and a read.
    Counts(u64),
    Reads,
    /// It makes a change that fails without running, between two others.
    Fails,
    UsesOtherStore,
    Reconnects,
    /// It does nothing for this many seconds.
    Pauses(u64),
}

struct Books {
    scene: Scene,
    seats: Cell<i64>,
    /// The results of the changes that wait, by their order.
    results: RefCell<Vec<Option<FormerValue>>>,
    waiting_reads: Cell<u64>,
    /// The keys of the changes that have ended as not executed.
    unwritten: RefCell<Vec<u64>>,
}

type FormerValue = Result<Option<u64>, Failure>;

impl Act {
    const ALL: [Self; 12] = [
        Self::Waits,
        Self::Waits,
        Self::GivesUp,
        Self::WaitsToRead,
        Self::Counts(3),
        Self::Counts(1_100),
        Self::Reads,
        Self::Fails,
        Self::UsesOtherStore,
        Self::Reconnects,
        Self::Pauses(1),
        Self::Pauses(6),
    ];

    pub(super) fn draw(rng: &mut Rng) -> Vec<Self> {
        let mut acts = vec![Self::Waits];
        for _ in 0..rng.between(2, 9) {
            acts.push(*rng.pick(&Self::ALL));
        }
        if rng.chance(300_000) {
            acts.extend([Self::Expires(rng.between(1_000, 3_000)), Self::Pauses(6)]);
        }
        acts
    }
}

pub(super) fn play(plan: Plan, acts: &[Act], ends_offline: bool) -> Vec<Violation> {
    let plan = Plan { max_pending_requests: 1_024, has_small_buffers: false, ..plan };
    let mut group = Group::new(plan);
    let scene = Scene::new(plan, group.clock());
    let books = Rc::new(Books {
        scene,
        seats: Cell::new(0),
        results: RefCell::default(),
        waiting_reads: Cell::new(0),
        unwritten: RefCell::default(),
    });
    // A limited client cannot change a remote map.
    let process = match plan.user {
        User::Member => Process::Member(2),
        User::Trusted | User::Limited => group.connect(Rights::trusted("eve")),
    };

    group.unavailable_map = Some(UNAVAILABLE);
    for (position, &act) in acts.iter().enumerate() {
        let has_ended = Rc::new(Cell::new(false));
        let (flag, shared) = (Rc::clone(&has_ended), Rc::clone(&books));
        group.spawn(process, async move |node| shared.perform(&node, act, &flag).await);
        if act == Act::Reconnects {
            group.reset(process);
        }

        group.run_until(BOUND, || has_ended.get());
        let text = format!("step {position} of {acts:?} waits for a store that it does not use");
        books.scene.require(has_ended.get(), UNBLOCKED, text);
    }

    let problem = group.node(process).status().problem.map(|problem| problem.kind());
    let is_blamed = plan.user != User::Member && problem == Some(ProblemKind::StoreFailing);
    books.scene.require(!is_blamed, EXPLAINED, "a client whose calls continue reports otherwise");

    group.unavailable_map = None;
    if ends_offline {
        group.suspend(process, Duration::from_secs(5));
    }
    group.run_until(4 * BOUND, || books.results.borrow().iter().all(Option::is_some));

    group.run_until(4 * BOUND, || books.waiting_reads.get() == 0);
    let text = format!("a read of {acts:?} still waits although the store is back");
    books.scene.require(books.waiting_reads.get() == 0, UNBLOCKED, text);

    for key in books.unwritten.take() {
        let stored = group.retry(Process::HOST, INVOICES.read(key)).map_err(|it| it.to_string());
        let text = format!("a change of {acts:?} was not executed, but the store has {stored:?}");
        books.scene.require(stored == Ok(None), UNBLOCKED, text);
    }

    // Each of them has replaced the value of the one before.
    for (order, result) in (0_u64..).zip(books.results.take()) {
        let text = format!("change {order} of {acts:?} ends with {result:?}");
        books.scene.require(result == Some(Ok(order.checked_sub(1))), UNBLOCKED, text);
    }
    books.scene.violations.take()
}

impl Books {
    /// Sets `has_ended` when the next step may begin.
    async fn perform(&self, node: &AppNode, act: Act, has_ended: &Cell<bool>) {
        match act {
            Act::Waits => {
                has_ended.set(true);
                let order = self.results.borrow().len();
                self.results.borrow_mut().push(None);
                let result = node.retry(INVOICES.set(0, order as u64)).await;
                self.results.borrow_mut()[order] = Some(result);
            }
            Act::GivesUp => {
                has_ended.set(true);
                let _ = node.call(INVOICES.set(1, 1).with_timeout(Ticks::new(4))).await;
            }
            Act::Expires(first) => {
                has_ended.set(true);
                let times = (0..8).map(|step| Duration::from_millis(first + 300 * step));
                join_all(times.map(|time| self.write_within(node, time))).await;
            }
            Act::WaitsToRead => {
                has_ended.set(true);
                self.read_unavailable(node).await;
            }
            Act::Pauses(seconds) => node.sleep(Duration::from_secs(seconds)).await,
            Act::Counts(changes) => self.count(node, changes).await,
            Act::Reads | Act::Reconnects => self.count(node, 0).await,
            Act::Fails => {
                let too_late = node.call(NOTES.set((), "late").with_timeout(Ticks::new(1)));
                let _ = join(too_late, self.count(node, 2)).await;
            }
            Act::UsesOtherStore => {
                let value = self.scene.next_number();
                let (_, read) =
                    join(node.retry(RECEIPTS.set(0, value)), node.retry(RECEIPTS.read(0))).await;
                let text = format!("a read after the change to {value} returns {read:?}");
                self.scene.require(read == Ok(Some(value)), UNBLOCKED, text);
            }
        }
        if !matches!(act, Act::Waits | Act::GivesUp | Act::Expires(_) | Act::WaitsToRead) {
            has_ended.set(true);
        }
    }

    async fn write_within(&self, node: &AppNode, time: Duration) {
        // The other acts use the first keys.
        let key = 10 + self.scene.next_number();
        let result = node.call(INVOICES.set(key, 1).with_timeout(node.ticks(time))).await;
        if let Err(Failure::NotExecuted(_)) = result {
            self.unwritten.borrow_mut().push(key);
        }
    }

    /// The read must see the changes that were called before it.
    async fn read_unavailable(&self, node: &AppNode) {
        let last = (self.results.borrow().len() as u64).checked_sub(1);
        self.waiting_reads.update(|reads| reads + 1);
        let read = node.retry(INVOICES.read(0)).await;
        self.waiting_reads.update(|reads| reads - 1);

        let text = format!("a read after change {last:?} returns {read:?}");
        self.scene.require(read.as_ref().is_ok_and(|value| *value >= last), UNBLOCKED, text);
    }

    /// Each change must run once and in its order, and the read must see all of them.
    async fn count(&self, node: &AppNode, changes: u64) {
        let mut additions = FuturesOrdered::new();
        for _ in 0..changes {
            additions.push_back(node.retry(SEATS.add((), 1)));
        }
        while let Some(result) = additions.next().await {
            self.seats.update(|seats| seats + 1);
            let text = format!("change {} ends with {result:?}", self.seats.get());
            self.scene.require(result == Ok(Some(self.seats.get())), UNBLOCKED, text);
        }

        let read = node.retry(SEATS.read(())).await.map(Option::unwrap_or_default);
        let text = format!("a read returns {read:?} after {} changes", self.seats.get());
        self.scene.require(read == Ok(self.seats.get()), UNBLOCKED, text);
    }
}
