//! Checks the owner that a command names, and opens the leases of clients.

use super::apply::Executor;
use crate::commands::{
    Answer, AnswerData, CLIENT_LEASES, CLIENTS_FROM_VERSION, CollectionCommand, LeaseCommand,
    LockCommand, Refusal,
};
use crate::types::{Bytes, Lease, Name, Owner};

impl Executor<'_> {
    /// Refuses entries whose owner does not exist. The group would not detect its end.
    ///
    /// Also refuses to end the lease of a client. Its locks would pass on while it is certain of them.
    pub(super) fn check_owner(
        &self,
        name: &Name,
        command: &CollectionCommand,
    ) -> Result<(), Refusal> {
        match command.owner() {
            Some(Owner::Process(process)) if !self.state.members.contains(process.peer) => {
                Err(Refusal::NotAMember)
            }
            Some(Owner::Process(process)) if self.state.has_ended(process) => {
                Err(Refusal::ProcessEnded)
            }
            // As for a member that has lost its locks, the result is `false`.
            Some(Owner::Lease(_))
                if matches!(
                    command,
                    CollectionCommand::Lock { command: LockCommand::Release { .. }, .. }
                ) =>
            {
                Ok(())
            }
            Some(Owner::Lease(lease)) if self.state.time_of(lease).is_none() => {
                Err(lease.client().map_or(Refusal::LeaseEnded, |_| Refusal::ProcessEnded))
            }
            None if matches!(command, CollectionCommand::Lease(_))
                && *name == CLIENT_LEASES
                && self.state.members.version() >= CLIENTS_FROM_VERSION =>
            {
                Err(Refusal::ReservedName)
            }
            Some(_) | None => Ok(()),
        }
    }

    #[cold]
    pub(super) fn open_client_lease(&mut self, time: u64) -> Result<Answer, Refusal> {
        let mark = Lease::of_client(self.index).mark;
        self.edit_leases(
            &CLIENT_LEASES,
            &LeaseCommand::Open { value: Bytes::default(), time, mark },
        )?;
        Ok(Answer(AnswerData::Index(self.index)))
    }
}
