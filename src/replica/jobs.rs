//! What the rest of the state contributes to a command on a job queue.

use alloc::format;

use super::apply::Executor;
use super::state::ReplicatedState;
use crate::collections::jobs::{ready, results, state as jobs};
use crate::commands::{
    Answer, CollectionCommand, CollectionKind, JobsCommand, Pusher, Refusal, RoomFor,
    TransactionCommand,
};
use crate::interface::{Problem, ProblemKind};
use crate::types::Name;

impl ReplicatedState {
    /// Answers `Query::JobRoom`. Only the read of a member has no pusher.
    pub(super) fn read_room(
        &self,
        name: &Name,
        subject: RoomFor,
        pusher: Option<&Pusher>,
    ) -> Result<(), Refusal> {
        let Some(budget) = self.result_budget() else { return Ok(()) };
        let caller = pusher.cloned().unwrap_or(Pusher::Trusted { user: None });
        results::check_room(self.collection(name.as_str()), subject, caller, budget)
    }

    /// Returns a problem if jobs wait for a worker that can decode them.
    pub(crate) fn problem_of_jobs(&self) -> Option<Problem> {
        let queue = self.collections.queue_with_undecodable_jobs()?;
        let text = format!(
            "{} of the jobs in {:?} wait for a worker that can decode them; start one with their \
             type, or remove them",
            queue.job_totals().undecodable,
            queue.name()
        );
        Some(Problem::new(ProblemKind::UndecodableJobs, text))
    }

    /// Returns a job queue with a result that waits for room.
    pub(crate) fn queue_without_room(&self) -> Option<&Name> {
        self.collections.queue_without_room()
    }
}

impl Executor<'_> {
    /// Returns the first refusal of a transaction. It checks the later commands, too, so that each result without room is recorded.
    pub(super) fn check_room_for_results(
        &mut self,
        transaction: &TransactionCommand,
    ) -> Result<(), Refusal> {
        let mut first = Ok(());
        for (name, command) in &transaction.commands {
            let checked = self.check_room_for_result(name, command);
            first = first.and(checked);
            if first.is_err() && !self.state.rules().records_waiting_results {
                break;
            }
        }
        first
    }

    /// Refuses a command that leads to a result without room. A scheduled one passes, since nobody could repeat it.
    pub(super) fn check_room_for_result(
        &mut self,
        name: &Name,
        command: &CollectionCommand,
    ) -> Result<(), Refusal> {
        let (CollectionCommand::Jobs(command), Some(_)) = (command, self.session) else {
            return Ok(());
        };
        let Some((subject, pusher)) = needed_room(command) else { return Ok(()) };
        let Some(budget) = self.state.result_budget() else { return Ok(()) };

        let jobs = self.state.collection(name.as_str());
        if jobs.is_some_and(|found| found.kind() != CollectionKind::Jobs) {
            return Ok(());
        }
        let unnamed =
            if self.is_trusted() { Pusher::Trusted { user: None } } else { Pusher::Unknown };
        let checked =
            results::check_room(jobs, subject, pusher.cloned().unwrap_or(unnamed), budget);

        if let (Err(_), RoomFor::Result { receipt, .. }) = (checked, subject) {
            if self.state.rules().records_waiting_results {
                let changes = &mut self.applied.changes;
                self.state.edit(self.index, name, changes, |jobs| {
                    ready::on_result_refused(jobs, receipt)
                });
            } else {
                self.state.on_refused(self.index);
            }
        }
        checked
    }

    pub(super) fn edit_jobs(
        &mut self,
        name: &Name,
        command: &JobsCommand,
    ) -> Result<Answer, Refusal> {
        let is_excused = matches!(
            command,
            JobsCommand::Retry { receipt, .. } if self.state.has_refused_since(*receipt)
        );
        let is_trusted = self.is_trusted();
        let has_worker_claims = self.state.rules().records_waiting_results;
        let first_id = self.state.first_job_id(self.index);
        self.edit(name, CollectionKind::Jobs, |jobs| {
            jobs.skip_to(first_id);
            jobs::apply(jobs, command, jobs::Context { is_excused, is_trusted, has_worker_claims })
        })
    }

    /// Returns whether a job whose command names no pusher records a trusted one.
    fn is_trusted(&self) -> bool {
        // A gateway adds no pusher if the command would become too large, even for a limited client.
        self.state.rules().records_pushers
            && !self.session.is_some_and(|session| self.state.is_client_session(session))
    }
}

/// Returns the room that a command needs, and the pusher that it names.
#[expect(clippy::wildcard_enum_match_arm, reason = "the other commands lead to no result")]
fn needed_room(command: &JobsCommand) -> Option<(RoomFor, Option<&Pusher>)> {
    match command {
        JobsCommand::Ask { pusher, .. } => Some((RoomFor::Ask, pusher.as_deref())),
        JobsCommand::Request { pusher, .. } => Some((RoomFor::Request, pusher.as_deref())),
        JobsCommand::Answer { receipt, result } => {
            Some((RoomFor::Result { receipt: *receipt, bytes: result.len_u64() }, None))
        }
        _ => None,
    }
}
