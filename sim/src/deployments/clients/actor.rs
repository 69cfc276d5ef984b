//! What the tasks of all processes share.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use hamok::internal::{SortedMap, SortedSet};
use hamok::results::{JobReceipt, JobTicket};
use hamok::{Jobs, Lock, Queue};
use hamok_app::{AppNode, LockGuard};

use super::permits::Users;
use crate::observation::{Invariant, Violation};
use crate::setup::Rng;

pub(super) const SEAT: Lock<()> = Lock::new("seat");
pub(super) const WORK: Jobs<(usize, u64)> = Jobs::new("work");
/// The number of a client, and the number of its call.
pub(super) const CALLS: Queue<(usize, u64)> = Queue::new("calls");

pub(super) type Task = LocalBoxFuture<'static, ()>;

pub(super) type Book = Rc<RefCell<Ledger>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Owner {
    Member(usize),
    Client(usize),
}

/// What the tasks have seen.
#[derive(Default)]
pub(super) struct Ledger {
    /// Whether each call has run, if its result shows that.
    pub(super) calls: SortedMap<(usize, u64), bool>,
    /// The highest result of an addition, by its key.
    pub(super) counts: SortedMap<u64, i64>,
    pub(super) guards: SortedMap<Owner, LockGuard>,
    /// The last attempt of each worker.
    pub(super) attempts: SortedMap<Owner, JobAttempt>,
    pub(super) pushed: SortedSet<(usize, u64)>,
    pub(super) executed: SortedSet<(usize, u64)>,
    pub(super) tickets: Vec<JobTicket>,
    /// Whether a request has begun, or else its caller was promised that it never will.
    pub(super) requests: SortedMap<u64, bool>,
    /// The processes that wait for the result of a job.
    pub(super) asking: SortedSet<Owner>,
    /// The number of each client's current connection.
    pub(super) connections: SortedMap<Owner, u64>,
    /// Whether the tasks begin nothing new.
    pub(super) is_over: bool,
    pub(super) parcels: Parcels,
    pub(super) users: Users,
    /// Those that the world has not judged yet.
    pub(super) violations: Vec<Violation>,
}

/// A job that a process has begun to execute.
pub(super) struct JobAttempt {
    pub(super) node: AppNode,
    pub(super) receipt: JobReceipt,
}

/// The values of the queue from which clients pop.
#[derive(Default)]
pub(super) struct Parcels {
    pub(super) pushed: SortedSet<u64>,
    pub(super) popped: SortedSet<u64>,
    /// The most values of the pops that are pending, or whose client or session has ended.
    pub(super) uncertain: u64,
}

/// One task of a process.
pub(super) struct Actor {
    pub(super) node: AppNode,
    pub(super) book: Book,
    pub(super) rng: Rng,
    pub(super) owner: Owner,
}

impl Ledger {
    pub(super) fn forget(&mut self, owner: Owner) {
        self.guards.remove(&owner);
        self.attempts.remove(&owner);
        self.asking.remove(&owner);
    }
}

impl Actor {
    /// Waits for a random number of milliseconds. Returns whether to continue.
    pub(super) async fn pause(&mut self, least: u64, most: u64) -> bool {
        self.node.sleep(Duration::from_millis(self.rng.magnitude(least, most))).await;
        !self.book.borrow().is_over
    }

    /// Returns the number of the current connection of its client.
    pub(super) fn connection(&self) -> Option<u64> {
        self.book.borrow().connections.get(&self.owner).copied()
    }

    pub(super) fn require(&self, holds: bool, rule: Invariant, text: impl std::fmt::Display) {
        if !holds {
            let violation = rule.violated(None, format!("{:?}: {text}", self.owner));
            self.book.borrow_mut().violations.push(violation);
        }
    }
}
