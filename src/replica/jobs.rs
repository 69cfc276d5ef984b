//! What the rest of the state contributes to a command on a job queue.

use super::apply::Executor;
use crate::collections::jobs::{results, state as jobs};
use crate::commands::{
    Answer, CollectionCommand, CollectionKind, JobsCommand, ORIGINS_FROM_VERSION, Pusher, Refusal,
};
use crate::types::Name;

impl Executor<'_> {
    /// Refuses a command that leads to a result without room. A scheduled one passes, since nobody could repeat it.
    pub(super) fn check_room_for_result(
        &mut self,
        name: &Name,
        command: &CollectionCommand,
    ) -> Result<(), Refusal> {
        let (CollectionCommand::Jobs(command), Some(_)) = (command, self.session) else {
            return Ok(());
        };
        let Some(budget) = self.state.result_budget() else { return Ok(()) };

        let jobs = self.state.collection(name.as_str());
        if jobs.is_some_and(|found| found.kind() != CollectionKind::Jobs) {
            return Ok(());
        }
        let unnamed =
            if self.is_trusted() { Pusher::Trusted { user: None } } else { Pusher::Unknown };
        let checked = results::check_room(jobs, command, unnamed, budget);
        if checked.is_err() && matches!(command, JobsCommand::Answer { .. }) {
            self.state.on_refused(self.index);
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
        let first_id = self.state.first_job_id(self.index);
        self.edit(name, CollectionKind::Jobs, |jobs| {
            jobs.skip_to(first_id);
            jobs::apply(jobs, command, jobs::Context { is_excused, is_trusted })
        })
    }

    /// Returns whether a job whose command names no pusher records a trusted one.
    fn is_trusted(&self) -> bool {
        // A gateway that has not applied the new version yet adds no pusher, even for a limited client.
        self.state.members.version() >= ORIGINS_FROM_VERSION
            && !self.session.is_some_and(|session| self.state.is_client_session(session))
    }
}
