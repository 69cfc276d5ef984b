//! The limit of the state, and the calls that make room.
//!
//! Other tasks also add data. So the model takes the size from the events, and predicts what follows from it.

use hamok::events::{JobsEvent, LeaseEvent, LockEvent, MapEvent, ScheduleEvent};
use hamok::operating::{
    CollectionKind, Status, clear_collection, drop_collection, set_state_limit,
};
use hamok::results::JobFailure;
use hamok::{Node, Refusal};

use super::draw::{Draw, Operation, pair};
use super::state::{
    Allowance, Answer, Changed, Effect, JOBS, LEASES, MAPS, Parts, QUEUE, RECORD, SCHEDULE, State,
};
use super::views::same;
use crate::coverage::counted;

impl Draw<'_> {
    pub(super) fn limit(&mut self) -> Option<Operation> {
        let size = self.node.status().load.data_bytes;
        let (name, kind) = match self.below(8) {
            0 => (JOBS, CollectionKind::Jobs),
            1 => (SCHEDULE, CollectionKind::Schedule),
            2 if self.below(2) == 0 => {
                self.uses.push(("hamok", "drop_collection"));
                let call = drop_collection(SCHEDULE, CollectionKind::Schedule).ok()?;
                return Some(pair(call, State::drop_schedule));
            }
            _ => {
                let percent = *self.rng.pick(&[50, 91, 95, 100, 103, 150]);
                return Some(self.new_limit(Some(size * percent / 100)));
            }
        };
        self.uses.push(("hamok", "clear_collection"));
        Some(pair(clear_collection(name, kind).ok()??, move |s| {
            let (len, event) = if name == JOBS {
                s.claims.0.clear();
                (s.jobs.0.drain(..).count(), Changed::Jobs(JobsEvent::Dropped))
            } else {
                (s.schedule.0.drain(..).count(), Changed::Schedule(ScheduleEvent::Dropped))
            };
            s.expected.extend(s.existing.contains(name).then_some(event));
            len as u64
        }))
    }

    pub(super) fn new_limit(&mut self, bytes: Option<u64>) -> Operation {
        pair(counted!(self.uses, set_state_limit(bytes)), move |s| s.limit = Some(bytes))
    }
}

impl Parts {
    pub(super) fn allowance(&self, state: &State) -> Allowance {
        self.effects.iter().map(|it| (it.allowance)(state)).min().unwrap_or(Allowance::Any)
    }
}

impl State {
    /// Executes the command of a log entry.
    pub(super) fn execute_within_limit(&mut self, effect: &Effect) -> Answer {
        self.named.clear();
        let Some(full) = self.full else { return self.execute(effect) };
        match (effect.allowance)(self) {
            Allowance::Reserve if !self.is_above_reserve() => {}
            Allowance::Limit | Allowance::Reserve => {
                return Err(Refusal::StateFull { limit: full.limit });
            }
            Allowance::Any => {}
        }
        let (before, answer) = (self.existing.clone(), self.execute(effect));
        let is_empty = [
            (MAPS[0], self.maps[0].0.is_empty()),
            (MAPS[1], self.maps[1].0.is_empty()),
            (JOBS, self.jobs.0.is_empty() && self.claims.0.is_empty()),
            (LEASES, self.leases.0.is_empty()),
            (QUEUE, self.queue.is_empty()),
            (RECORD, self.field.is_none()),
            (SCHEDULE, self.schedule.0.is_empty()),
        ];
        for name in self.named.iter().filter(|it| !before.contains(*it)) {
            self.existing.retain(|it| it != name || !is_empty.contains(&(name, true)));
        }
        answer
    }

    /// Returns whether the configuration or a task has set a limit, and no task has lifted it since.
    pub(super) fn has_limit_to_lift(&self) -> bool {
        self.may_be_limited && self.limit != Some(None)
    }

    /// Returns whether a due transaction waits for room.
    pub(super) fn delays(&self, key: u8) -> bool {
        let (_, parts) = self.schedule.get(key).expect("it was listed");
        if parts.allowance(self) == Allowance::Any {
            return false;
        }
        if !self.has_resized {
            return self.is_above_reserve();
        }
        // The size within an entry is unknown. If the transaction is wrongly delayed, the next entry shows it.
        let mut next =
            self.reported.iter().skip(self.expected.len()).take_while(|it| !it.is_removal());
        let executed = next.find_map(|it| {
            use ScheduleEvent::{Executed, Failed};
            if let Changed::Schedule(Executed { key } | Failed { key, .. }) = it {
                Some(*key)
            } else {
                None
            }
        });
        self.may_be_limited && executed != Some(key)
    }

    pub(super) fn drop_schedule(&mut self) -> bool {
        self.schedule.0.clear();
        self.drop_collection(SCHEDULE, Changed::Schedule(ScheduleEvent::Dropped))
    }

    fn is_above_reserve(&self) -> bool {
        self.full.is_some_and(|full| full.bytes > full.limit + full.limit / 10)
    }

    /// Compares the sizes that a node reports with each other, and with the model.
    pub(super) fn compare_sizes(&self, node: &Node, status: &Status) -> Result<(), String> {
        let (bytes, limit) = (status.load.data_bytes, status.load.state_limit);
        same("the sum of the sizes", [node.collections().map(|it| it.bytes).sum()], [bytes])?;
        same("the limit", self.limit.map(|_| limit), self.limit)?;
        let full = limit.filter(|limit| bytes > *limit).map(|limit| (bytes, limit));
        same("the full state", self.full.map(|it| (it.bytes, it.limit)), full)?;
        let mut known = node.collections().filter(|it| MAPS.contains(&it.name) || it.name == QUEUE);
        let wrong = known.find(|it| !(512 + 65 * it.len..600 + 96 * it.len).contains(&it.bytes));
        same("the size", wrong, None)
    }
}

impl Changed {
    /// Returns whether a deadline or the end of an owner causes it, and no transaction can.
    fn is_removal(&self) -> bool {
        use JobFailure::{ProcessEnded, TimedOut};
        use JobsEvent::{Failed, Returned};

        matches!(
            self,
            Self::Map(_, MapEvent::Expired { .. })
                | Self::Lease(LeaseEvent::Ended { .. })
                | Self::Lock(LockEvent::Released { .. })
                | Self::Jobs(
                    Returned { failure: TimedOut | ProcessEnded, .. }
                        | Failed { failure: TimedOut | ProcessEnded, .. }
                )
        )
    }
}
