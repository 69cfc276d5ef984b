//! The calls of servers on the external store, its outages and its late writes.

use std::time::Duration;

use hamok::stores::{RemoteCall, RemoteResult};
use hamok_server::Input;

use super::pid::Pid;
use super::world::{LateWrite, World};
use crate::collections::fence_of;
use crate::setup::Stream;
use crate::world::{LONGEST_DELAY, StoreOutage};

impl World {
    pub(super) fn call_store(&mut self, pid: Pid, call: &RemoteCall) {
        self.land_late_writes();
        self.counts.remote_calls += 1;
        let group = self.audit.group_of_caller(pid);
        let result = self.store.execute(call, false);
        let verdict = self.audit.on_remote_call(group, call, &result);
        self.accept(pid, verdict);

        // With a copy of each retry, one of them would almost always arrive before the leader's next call.
        let is_known = |late: &LateWrite| fence_of(&late.call) == fence_of(call);
        if self.store.faults.outage == Some(StoreOutage::LateWrites)
            && matches!(result, RemoteResult::Unavailable(_))
            && fence_of(call).is_some()
            && !self.late_writes.iter().any(is_known)
        {
            self.late_writes.push(LateWrite { call: call.clone(), group, due: None });
        }
        self.pass(pid, Input::Remote(call.id(), result));
    }

    /// Ends the current outage, and perhaps begins another one.
    pub(super) fn set_store_outage(&mut self, outage: Option<StoreOutage>) {
        self.land_late_writes();
        self.store.faults.outage = outage;

        let now = self.now();
        for (number, late) in (0..).zip(&mut self.late_writes) {
            let key = now.as_micros() as u64;
            let delay = self.draws.between(0, LONGEST_DELAY, Stream::RemoteLatency, key, number);
            late.due.get_or_insert(now + Duration::from_micros(delay));
        }
        self.late_writes.sort_by_key(|late| late.due);
    }

    /// Only a call can observe the store, so late writes need no timer.
    fn land_late_writes(&mut self) {
        let now = self.now();
        while self.late_writes.first().and_then(|late| late.due).is_some_and(|due| due <= now) {
            let LateWrite { call, group, .. } = self.late_writes.remove(0);
            self.counts.count_in_store("late write");
            let result = self.store.execute(&call, false);
            let verdict = self.audit.on_remote_call(group, &call, &result);
            self.judge(verdict);
        }
    }
}
