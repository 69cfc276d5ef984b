//! The application of each server: it writes keys, takes turns at a lock, and makes other [calls](super::calls).

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use hamok::internal::SortedMap;
use hamok::operating::GroupId;
use hamok::{Lock, Map, NodeId};
use hamok_app::LockGuard;
use hamok_server::Handle;

use super::calls::Calls;
use super::pid::Pid;
use super::process::Process;
use crate::setup::Rng;

pub(super) const KEYS: Map<u64, ()> = Map::new("acknowledged");
pub(super) const VALUES: Map<u64, String> = Map::new("values");
const TURN: Lock<()> = Lock::new("turn");

/// What the applications have been promised.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// The keys whose writes were acknowledged.
    pub(super) keys: Vec<Acknowledged>,
    /// The keys of all writes, in the order of their calls.
    pub(super) begun: Vec<u64>,
    /// The guard that each process has.
    pub(super) guards: SortedMap<Pid, HeldLock>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Acknowledged {
    pub(super) key: u64,
    pub(super) group: Option<GroupId>,
}

#[derive(Debug)]
pub(super) struct HeldLock {
    pub(super) id: NodeId,
    pub(super) group: Option<GroupId>,
    pub(super) guard: LockGuard,
}

#[derive(Debug)]
pub(super) struct Load {
    pub(super) ledger: Rc<RefCell<Ledger>>,
    calls: Calls,
    rng: Rng,
}

impl Load {
    pub(super) fn new(calls: Calls, rng: Rng) -> Self {
        Self { ledger: Rc::default(), calls, rng }
    }

    pub(super) fn start(&mut self, pid: Pid, process: &mut Process, node: &Handle) {
        process.spawn(write(node.clone(), pid, Rc::clone(&self.ledger), self.rng.fork()));
        process.spawn(lock(node.clone(), pid, Rc::clone(&self.ledger), self.rng.fork()));

        let handle = node.clone();
        let goes_on = move || !handle.is_replaced();
        let calls = if process.is_copy { self.calls.of_copy() } else { self.calls.clone() };
        process.spawn(calls.make((**node).clone(), self.rng.fork(), 6_000, goes_on));
    }
}

async fn write(node: Handle, pid: Pid, ledger: Rc<RefCell<Ledger>>, mut rng: Rng) {
    // A recovery gives a process another node.
    let last = ledger.borrow().begun.iter().rfind(|key| writer_of(**key) == pid.0 as u64).copied();
    let mut key = last.map_or(first_key(pid), |last| last + 1);
    while !node.is_replaced() {
        if rng.chance(20_000) {
            let value = "x".repeat(rng.magnitude(2_000, 100_000) as usize);
            // The value only causes traffic, so its outcome does not matter.
            let _ = node.call(VALUES.set(key % 3, value)).await;
        }

        ledger.borrow_mut().begun.push(key);
        if node.call(KEYS.set(key, ())).await.is_ok() {
            ledger.borrow_mut().keys.push(Acknowledged { key, group: node.status().group });
        }
        key += 1;

        node.sleep(Duration::from_millis(rng.magnitude(20, 3_000))).await;
    }
}

async fn lock(node: Handle, pid: Pid, ledger: Rc<RefCell<Ledger>>, mut rng: Rng) {
    while !node.is_replaced() {
        if let Ok(guard) = node.lock(&TURN, ()).await {
            let status = node.status();
            let held = HeldLock { id: status.identity.peer.id, group: status.group, guard };
            ledger.borrow_mut().guards.insert(pid, held);
            node.sleep(Duration::from_millis(rng.magnitude(500, 16_000))).await;
            ledger.borrow_mut().guards.remove(&pid);
        }
        node.sleep(Duration::from_millis(rng.magnitude(20, 500))).await;
    }
}

/// The upper half of a key identifies its writer. Scripts write the keys below those of the first process.
fn first_key(pid: Pid) -> u64 {
    (pid.0 as u64 + 1) << 32
}

/// Returns the number of the process whose application has written a key.
pub(super) fn writer_of(key: u64) -> u64 {
    (key >> 32) - 1
}
