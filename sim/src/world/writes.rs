//! Disk writes: when they are confirmed, and when they fail.

use hamok::NodeId;
use hamok::embedding::{Input, Write, WriteId};

use super::events::SimEvent;
use super::fault::{FaultEffect, ScheduledFault};
use super::state::World;
use crate::setup::{Fault, Stream};

impl World {
    /// Starts a write, and schedules its confirmation or failure.
    pub(super) fn write(&mut self, id: NodeId, write: Write) {
        self.counts.writes += 1;
        let machine = &mut self.machines[id];
        let (node, start, write_id) = (id, machine.starts, write.id());
        let due = machine.disk.write(&self.plan, &self.draws, self.now, id.get(), write);
        let number = machine.disk.last_number();
        let occurs = |fault| {
            !self.healed
                && self.draws.chance(self.rates.of(fault), fault.stream(), id.get(), number)
        };
        if occurs(Fault::WriteFails) && !self.plan.diskless {
            return self.queue.push(due, SimEvent::WriteFailed { node, start, write: write_id });
        }
        let exchanged = self.exchanged;
        let confirmation = || SimEvent::WriteDurable { node, write: write_id, exchanged };
        self.queue.push(due, confirmation());
        if occurs(Fault::RepeatConfirmation) {
            self.counts.count_fault(Fault::RepeatConfirmation);
            let mut rng = self.draws.rng(Stream::RepeatConfirmation, id.get(), number);
            self.queue.push(due.plus(rng.magnitude(1_000, LATEST_REPETITION)), confirmation());
        }
    }

    /// A write is durable. The node gets the confirmation if it runs, even if it has restarted since
    /// the write.
    pub(crate) fn durable(&mut self, id: NodeId, write: WriteId) {
        let now = self.now;
        let machine = self.machine(id);
        if machine.node.is_some() && machine.disk.confirms(write, now) {
            self.feed(id, Input::Persisted(write));
        }
    }

    /// A write fails. The node stops working, and the world restarts it later.
    pub(crate) fn write_failed(&mut self, id: NodeId, start: u64, write: WriteId) {
        if self.healed {
            return self.durable(id, write);
        }
        let machine = self.machine(id);
        if machine.node.is_none() || machine.starts != start || machine.disk.has_failed() {
            return;
        }
        machine.disk.fail();
        self.counts.count_fault(Fault::WriteFails);
        self.feed(id, Input::PersistFailed(write));
        let mut rng = self.draws.rng(Stream::WriteFails, id.get(), start | REPAIR);
        let begins = self.now.plus(rng.magnitude(20_000, self.plan.longest_fault));
        let ends = begins.plus(rng.magnitude(20_000, 1_000_000));
        let effect = FaultEffect::Crash(vec![id]);
        let restart = ScheduledFault { begins, ends, fault: None, effect };
        self.queue.push(begins, SimEvent::FaultBegins(Box::new(restart)));
    }
}

/// Separates the draw of the repair time from that of the failure.
const REPAIR: u64 = 1 << 40;
/// The longest time after which a write is confirmed again.
const LATEST_REPETITION: u64 = 30_000_000;
