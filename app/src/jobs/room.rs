//! Waits for room in a job queue, and explains that wait. It only reads, so the log does not grow meanwhile.

use std::time::Duration;

use hamok::internal::RoomFor;
use hamok::operating::{Problem, ProblemKind};
use hamok::{Collection, Failure, Jobs, Refusal};

use super::state::Shortage;
use crate::calls::retry::{Persistence, delay_up_to};
use crate::shared::Shared;
use crate::support::watch::locked;

/// Removes a shortage when it is dropped.
struct Listed<'a> {
    shared: &'a Shared,
    id: u64,
}

/// Returns when there is room, or when the group cannot say so.
///
/// Returns whether it has waited.
pub(crate) async fn await_room(shared: &Shared, queue: &Jobs<()>, subject: RoomFor) -> bool {
    let mut listed = None;
    let mut pauses = 0;
    loop {
        let checked = shared.call(queue.read_room(subject), Persistence::Retry).await;
        let Err(Failure::Refused(refusal)) = checked else { return pauses > 0 };
        match problem_of(queue, refusal) {
            Some(problem) => _ = listed.get_or_insert_with(|| Listed::new(shared, problem)),
            // The wait for the user's earlier requests is no problem.
            None if refusal == Refusal::TooManyRequests => listed = None,
            None => return pauses > 0,
        }

        let longest = shared_interval(LONGEST_PAUSE, locked(&shared.jobs.shortages).all.len());
        shared.sleep(delay_up_to(pauses, longest)).await;
        pauses = pauses.saturating_add(1);
    }
}

/// Returns the oldest shortage, unless it is as short as those of a burst.
pub(crate) fn lack_of_room(shared: &Shared) -> Option<Problem> {
    let shortages = locked(&shared.jobs.shortages);
    let (_, oldest) = shortages.all.first()?;
    (oldest.since + PATIENCE <= shared.host.now()).then(|| oldest.problem.clone())
}

/// Returns the time between the reads of one waiter, with which all of them together make a bounded number per second.
pub(crate) fn shared_interval(shortest: Duration, waiters: usize) -> Duration {
    shortest.max(TIME_PER_READ * u32::try_from(waiters).unwrap_or(u32::MAX))
}

fn problem_of(queue: &Jobs<()>, refusal: Refusal) -> Option<Problem> {
    let Refusal::ResultsFull { .. } = refusal else { return None };
    let text = format!("the jobs of a user wait in {:?}: {refusal}", queue.name());
    Some(Problem::new(ProblemKind::ResultsFull, text))
}

impl<'a> Listed<'a> {
    fn new(shared: &'a Shared, problem: Problem) -> Self {
        let since = shared.host.now();
        let mut shortages = locked(&shared.jobs.shortages);
        shortages.last_id += 1;

        let id = shortages.last_id;
        shortages.all.insert(id, Shortage { since, problem });
        Self { shared, id }
    }
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        locked(&self.shared.jobs.shortages).all.remove(&self.id);
    }
}

const PATIENCE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_millis(800);
const TIME_PER_READ: Duration = Duration::from_millis(25);
