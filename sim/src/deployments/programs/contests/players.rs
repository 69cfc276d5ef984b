//! What the processes of a contest do. They share one count.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use futures_util::future::join_all;
use hamok::{Failure, Map, Transaction, Updatable};

use super::outcome::{End, Move};
use crate::deployments::programs::machine::Machine;
use crate::deployments::programs::process::Process;
use crate::setup::Rng;

pub(super) const BOARD: Map<u8, Board> = Map::new("board");
pub(super) const KEY: u8 = 0;

/// The count, and a number that only plain writes change.
pub(super) type Board = (u64, u64);

#[derive(Clone, Default)]
pub(super) struct Moves(Rc<RefCell<Vec<Counted>>>);

/// A move, and the runs that its function counts.
struct Counted {
    made: Move,
    runs: Arc<AtomicU64>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Method {
    /// Like `Loop`, with the time for which each run of the function blocks its process.
    Update(Duration),
    /// An update whose function returns an error.
    Look,
    Loop(Duration),
    OldUpdate,
}

impl Moves {
    /// Makes moves at random times, until the time `end`.
    pub(super) async fn play(
        self,
        node: Process,
        method: Method,
        interval: Duration,
        end: Duration,
        mut rng: Rng,
    ) {
        let micros = interval.as_micros() as u64;
        loop {
            node.sleep(Duration::from_micros(rng.between(0, 2 * micros))).await;
            if node.true_time() >= end {
                return;
            }

            let looks = rng.chance(100_000) && matches!(method, Method::Update(_));
            let method = if looks { Method::Look } else { method };
            let moves = self.clone();
            if method == Method::OldUpdate {
                // That release has one batch at a time.
                moves.make(&node, method).await;
            } else {
                node.spawn("move", async move |node| moves.make(&node, method).await);
            }
        }
    }

    pub(super) async fn burst(self, node: Process, method: Method, count: usize) {
        join_all((0..count).map(|_| self.make(&node, method))).await;
    }

    pub(super) async fn make(&self, node: &Process, method: Method) {
        let runs = Arc::new(AtomicU64::new(0));
        let begun = Move {
            player: node.machine(),
            only_looks: method == Method::Look,
            begun: node.true_time(),
            end: None,
            runs: 0,
        };
        let number = self.0.borrow().len();
        self.0.borrow_mut().push(Counted { made: begun, runs: Arc::clone(&runs) });

        let count = match method {
            Method::Update(_) | Method::Look => update(node, method, runs).await,
            Method::Loop(time) => by_loop(node, time, &runs).await,
            Method::OldUpdate => old_update(node).await,
        };
        self.0.borrow_mut()[number].made.end =
            Some(End { at: node.true_time(), count: count.ok() });
    }

    pub(super) fn is_moving(&self, player: Machine) -> bool {
        self.0.borrow().iter().any(|it| it.made.player == player && it.made.end.is_none())
    }

    pub(super) fn is_struggling(&self, player: Machine) -> bool {
        let struggles = |Counted { made, runs }: &Counted| {
            made.player == player && made.end.is_none() && runs.load(Relaxed) >= 3
        };
        self.0.borrow().iter().any(struggles)
    }

    pub(super) fn all(&self) -> Vec<Move> {
        let with_runs =
            |Counted { made, runs }: &Counted| Move { runs: runs.load(Relaxed), ..made.clone() };
        self.0.borrow().iter().map(with_runs).collect()
    }
}

async fn update(node: &Process, method: Method, runs: Arc<AtomicU64>) -> Result<u64, Failure> {
    let clock = Arc::clone(&node.context.clock);
    // The rules judge the pauses of an update that keeps losing, so it must not give up. Any other would warn before it did.
    let board = BOARD.with_timeout(node.ticks(Duration::from_secs(600)));
    let update = node.update(&board, KEY, move |board| {
        runs.fetch_add(1, Relaxed);
        let (count, _) = board.get_or_insert_default();
        let Method::Update(time) = method else { return Err(*count) };

        clock.spend(time);
        *count += 1;
        Ok(*count)
    });
    Ok(update.await?.unwrap_or_else(|count| count))
}

/// A member begins with its local value, as `update` does.
async fn by_loop(node: &Process, time: Duration, runs: &AtomicU64) -> Result<u64, Failure> {
    loop {
        runs.fetch_add(1, Relaxed);
        let (count, other) = current(node).await?;
        node.context.clock.spend(time);
        if node.retry(BOARD.update_if(KEY, (count + 1, other), (count, other))).await? {
            return Ok(count + 1);
        }
    }
}

/// Yields while a lock exists, and requests that lock after a conflict.
async fn old_update(node: &Process) -> Result<u64, Failure> {
    let lock = BOARD.subject(KEY)?.turns();
    let mut guard = None;
    let count = loop {
        let (count, other) = current(node).await?;
        let mut transaction = Transaction::new();
        transaction.require(BOARD.has(KEY, (count, other)));
        if guard.is_none() {
            transaction.require(lock.is_missing());
        }
        transaction.add(BOARD.set(KEY, (count + 1, other)));
        if node.retry(transaction.commit()).await?.is_ok() {
            break count + 1;
        }

        if guard.is_none() {
            guard = Some(node.lock(&lock, ()).await?);
        }
    };

    if let Some(guard) = guard {
        guard.release().await?;
    }
    Ok(count)
}

async fn current(node: &Process) -> Result<Board, Failure> {
    let board = if node.machine().is_server() {
        node.read(|view| view.map(&BOARD).get(KEY))?
    } else {
        node.retry(BOARD.read(KEY)).await?
    };
    Ok(board.expect("the board was created"))
}

/// Changes the other number of the board, until the time `end`.
pub(super) async fn write_plainly(node: Process, interval: Duration, end: Duration) {
    let mut number = 0;
    while node.true_time() < end {
        number += 1;
        node.spawn("write", async move |node| {
            node.retry(BOARD.set(KEY, (0, number))).await.is_ok()
        });
        node.sleep(interval).await;
    }
}
