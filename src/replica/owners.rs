//! Checks the owner that a command names, and opens the leases of clients.

use super::apply::Executor;
use super::state::ReplicatedState;
use crate::collections::lease::state::value_of;
use crate::commands::{
    Answer, AnswerData, CLIENT_LEASES, CollectionCommand, LeaseCommand, LockCommand, Refusal,
};
use crate::types::{Bytes, Index, Lease, Name, Owner, SessionId};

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
                && self.state.rules().reserves_client_leases =>
            {
                Err(Refusal::ReservedName)
            }
            Some(_) | None => Ok(()),
        }
    }

    #[cold]
    pub(super) fn open_client_lease(
        &mut self,
        time: u64,
        user: &Option<Bytes>,
    ) -> Result<Answer, Refusal> {
        let (mark, value) = (Lease::of_client(self.index).mark, encode_user(user.as_deref()));
        self.edit_leases(&CLIENT_LEASES, &LeaseCommand::Open { value, time, mark })?;
        Ok(Answer(AnswerData::Index(self.index)))
    }
}

impl ReplicatedState {
    /// Returns whether the lease that was opened at this index is open, and belongs to a limited client of this user.
    pub(crate) fn is_lease_of(&self, lease: Index, user: &[u8]) -> bool {
        let leases = self.collection(CLIENT_LEASES.as_str());
        leases.and_then(|it| value_of(it, Lease::of_client(lease))) == Some(encode_user(Some(user)))
    }

    /// Returns whether this session is open, and is the ordered session of a client.
    pub(crate) fn is_client_session(&self, session: SessionId) -> bool {
        self.sessions.get(session).is_some_and(|session| session.is_of_client)
    }

    /// Returns whether this session is open, and belongs to a limited client of this user.
    pub(crate) fn is_session_of(&self, session: SessionId, user: &[u8]) -> bool {
        self.sessions.get(session).is_some_and(|it| it.user.as_deref() == Some(user))
    }
}

/// Returns the value of a client's lease. That of a trusted client is empty.
fn encode_user(user: Option<&[u8]>) -> Bytes {
    user.map_or_else(Bytes::default, |user| [b"u", user].concat().into())
}
