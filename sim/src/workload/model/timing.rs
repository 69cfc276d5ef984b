//! Compares the time of the group with real time: nothing happens too early, and nothing too late.

use hamok::embedding::Identity;
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::{Index, Role, Status, Term};
use hamok::{Lease, NodeId, Ticks};

use super::mistake::{EXPIRY, LEASES_LAST, Mistake, PREDICTED};
use super::state::State;
use super::table::Owner;
use crate::workload::context::Context;
use crate::workload::instant::Instant;

#[derive(Default)]
pub(super) struct Timing {
    /// The call with a deadline that limits the time of the group most: when it was sent, and the time of the
    /// group at its execution.
    armed: Option<(Instant, u64)>,
    leases: SortedMap<Lease, LeaseTimes>,
    /// The last entry with time.
    advanced: Index,
    /// The last entry from which a new leader counts its ticks. It may be a command on jobs.
    restarted: Index,
    /// The term and the configuration of the observed leader, and the tick of its last heartbeat.
    leader: (Term, Index, u64),
    /// What that leader must do within how many ticks, and from which tick on.
    duties: SortedMap<(Duty, u64), u64>,
    /// The number of messages that had arrived after the end of the faults, at that heartbeat.
    late_messages: u64,
}

struct LeaseTimes {
    ticks: u64,
    renewed: Instant,
    /// Whether a task has sent a renewal. It may arrive much later.
    is_renewing: bool,
    /// When the leader has ended it.
    ended: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Duty {
    AppendTimeAfter(Index),
    End(Owner),
}

impl Timing {
    /// A call has set a deadline. It was sent when the log was applied up to `after`.
    pub(super) fn on_armed(
        &mut self,
        context: &Context<'_>,
        (sent, after): (Instant, Index),
        time: u64,
    ) -> Result<(), Mistake> {
        let limit = |armed: &(Instant, u64)| latest_time(context, *armed);
        self.armed = self.armed.into_iter().chain([(sent, time)]).min_by_key(limit);
        self.check_restart(after)
    }

    pub(super) fn on_restart(&mut self, index: Index) {
        self.restarted = index;
    }

    fn check_restart(&self, after: Index) -> Result<(), Mistake> {
        if self.restarted > after {
            return Ok(());
        }
        // The next leader would count ticks from before the call.
        let text = format!(
            "too early: a deadline counts from entry {}, which is older than its call",
            self.restarted
        );
        Err(Mistake(EXPIRY, text))
    }

    pub(super) fn on_time(&mut self, context: &Context<'_>, state: &State) -> Result<(), Mistake> {
        self.advanced = state.now.index;
        let Some(armed) = self.armed else { return Ok(()) };
        let excess =
            (state.now.time * context.plan().tick).saturating_sub(latest_time(context, armed));
        if excess == 0 {
            return Ok(());
        }
        let text = format!("too early: deadlines set at time {} pass {excess} µs early", armed.1);
        Err(Mistake(EXPIRY, text))
    }

    pub(super) fn on_opened(
        &mut self,
        context: &Context<'_>,
        lease: Lease,
        ticks: u64,
        sent: Instant,
    ) {
        let ticks = ticks.max(2 * context.plan().knobs.election_timeout);
        self.leases
            .insert(lease, LeaseTimes { ticks, renewed: sent, is_renewing: false, ended: None });
    }

    /// A renewal that was sent at this time has succeeded. With `None`, the leader has ended the lease.
    pub(super) fn on_lease(
        &mut self,
        context: &Context<'_>,
        lease: Lease,
        renewal: Option<Instant>,
    ) -> Result<(), Mistake> {
        let Some(LeaseTimes { ticks, renewed, ended, .. }) = self.leases.get_mut(&lease) else {
            return Ok(());
        };
        match renewal {
            Some(sent) => *renewed = sent.max(*renewed),
            None => _ = ended.get_or_insert(Instant::now(context)),
        }
        match ended.map(|ended| renewed.longest_until(ended.max(*renewed), context.plan())) {
            Some(passed) if passed < *ticks * context.plan().tick => Err(Mistake(
                LEASES_LAST,
                format!("too early: {lease} of {ticks} ticks ended {passed} µs after a renewal"),
            )),
            _ => Ok(()),
        }
    }

    /// A renewal may reach the leader now.
    pub(super) fn on_renewing(&mut self, lease: Lease) {
        if let Some(times) = self.leases.get_mut(&lease) {
            times.is_renewing = true;
        }
        self.duties.retain(|(duty, _), _| *duty != Duty::End(Owner::Lease(lease)));
    }

    /// Returns whether a lease that was never renewed has half an election timeout left, by this heartbeat.
    pub(super) fn ends_soon(&self, context: &Context<'_>, lease: Lease) -> bool {
        let (knobs, tick) = (&context.plan().knobs, context.plan().tick);
        self.leases.get(&lease).is_some_and(|times| {
            let first = times.ticks - knobs.election_timeout / 2;
            let age = times.renewed.elapsed(context) / tick;
            !times.is_renewing && (first..first + knobs.heartbeat_interval).contains(&age)
        })
    }

    /// Checks at a heartbeat that a leader without other work has done what is due.
    pub(super) fn on_heartbeat(
        &mut self,
        context: &Context<'_>,
        state: &State,
        id: NodeId,
    ) -> Result<(), Mistake> {
        let is_latest = |it: &&Status| it.role == Role::Leader && it.term >= self.leader.0;
        let Some(status) = context.status(id).filter(is_latest) else { return Ok(()) };
        let (now, interval) = (context.ticks(id), context.plan().knobs.heartbeat_interval);
        let (term, configuration, last) = self.leader;
        let is_same = (term, configuration) == (status.term, status.configuration_index);
        if is_same && now == last {
            return Ok(());
        }
        self.leader = (status.term, status.configuration_index, now);
        let is_idle = [status.durable, status.applied, state.now.index] == [status.last.index; 3]
            && status.idle_ticks > Ticks::ZERO;
        let is_hindered = status.transferring_to.is_some()
            || status.applied.get() + 8 < status.last.index.get()
            || status.load.unconfirmed_writes > 2;
        if !is_same || now > last + interval || is_hindered {
            self.duties.clear();
        }
        if !is_idle {
            return Ok(());
        }
        let late = std::mem::replace(&mut self.late_messages, context.late_messages());
        let is_calm = context.is_healed() && late == self.late_messages;
        let duties = self.duties_of(context, state, status.identity, is_calm).into_iter();
        self.duties = duties.map(|it| (it, self.duties.get(&it).copied().unwrap_or(now))).collect();
        match self.duties.iter().find(|((_, limit), since)| now - **since > *limit) {
            Some(((duty, limit), _)) => {
                let invariant = match duty {
                    Duty::AppendTimeAfter(_) => EXPIRY,
                    Duty::End(Owner::Lease(_)) => LEASES_LAST,
                    Duty::End(Owner::Process(_)) => PREDICTED,
                };
                Err(Mistake(invariant, format!("too late: {id} had {limit} ticks for {duty:?}")))
            }
            None => Ok(()),
        }
    }

    /// Returns the duties of a leader. Unless the network is calm, an old message may be a sign of life.
    fn duties_of(
        &self,
        context: &Context<'_>,
        state: &State,
        leader: Identity,
        is_calm: bool,
    ) -> Vec<(Duty, u64)> {
        let knobs = &context.plan().knobs;
        let checks = 3 * knobs.heartbeat_interval + 1;
        let limit = |owner| match owner {
            Owner::Lease(lease) if state.is_open(lease) => {
                let times = self.leases.get(&lease)?;
                (is_calm || !times.is_renewing).then_some(times.ticks + checks)
            }
            Owner::Process(process) if !state.ended.contains(&process) => {
                let status = context.status(process.peer.id);
                let running = status.map(|status| status.identity);
                // A process whose first write hangs sends nothing, so no leader knows of it.
                let is_known = status
                    .is_some_and(|it| it.counters.envelopes_sent > 0 || it.identity == leader);
                let is_replaced = is_known
                    && running.is_some_and(|it| it.peer == process.peer)
                    && state.members.contains(&process.peer);
                let silence = if is_replaced { 0 } else { knobs.lock_timeout };
                let has_ended =
                    running != Some(process) && (is_calm || process.peer == leader.peer);
                // The end of a worker may wait for the replies of the other workers.
                has_ended.then_some(silence + 3 * knobs.election_timeout + checks)
            }
            Owner::Lease(_) | Owner::Process(_) => None,
        };
        let owners = SortedSet::from_iter(state.owners()).into_iter();
        let ends = owners.filter_map(|owner| Some((Duty::End(owner), limit(owner)?)));
        let deadline = state.ended.first().map(|_| 0).or(state.first_deadline(true).map(|it| it.0));
        let left = deadline.map(|deadline| (deadline + 1).saturating_sub(state.now.time));
        let time =
            left.map(|it| (Duty::AppendTimeAfter(self.advanced), it.min(knobs.election_timeout)));
        ends.chain(time).collect()
    }
}

/// Returns the latest time that the group may have now, in microseconds. A tick may have been in progress.
fn latest_time(context: &Context<'_>, (sent, time): (Instant, u64)) -> u64 {
    (time + 1) * context.plan().tick + sent.longest_until(Instant::now(context), context.plan())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deadline_needs_a_restart_of_the_clock_after_its_call() {
        let mut timing = Timing::default();
        timing.on_restart(Index::new(5));

        assert!(timing.check_restart(Index::new(4)).is_ok());
        assert!(timing.check_restart(Index::new(5)).is_err());
        assert_eq!(timing.advanced, Index::ZERO, "the leader still has to append its time");
    }
}
