//! What a log entry writes, as far as a lobby needs it to compare two matches.

use crate::commands::{CollectionCommand, Command, Expiry, JobsCommand, MapCommand, Operation};
use crate::log::{Entry, Payload};
use crate::types::Bytes;

/// A write in the log. Only for `hamok-server`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EntryWrite {
    /// The application changes data that outlasts its process. The call may still be refused, or be a duplicate.
    Data,
    /// The entry sets this key of the reserved map.
    Reserved(Bytes),
}

impl Entry {
    /// Returns what the entry writes. `reserved` names a map that the caller writes itself. Only for `hamok-server`.
    #[doc(hidden)]
    #[must_use]
    pub fn write(&self, reserved: &str) -> Option<EntryWrite> {
        let Payload::Command(bytes) = &self.payload else { return None };
        let command = Command::decode(bytes, u8::MAX).ok()?;
        let (_, operation) = command.execution()?;

        let changes_data = match operation {
            Operation::Collection { name, command } if name.as_str() == reserved => {
                let CollectionCommand::Map(MapCommand::Set(entries)) = command else { return None };
                return Some(EntryWrite::Reserved(entries.first()?.key_bytes()));
            }
            Operation::Collection { name, command } => is_lasting(name.as_str(), command),
            Operation::Transaction(transaction) => transaction
                .commands
                .iter()
                .any(|(name, command)| is_lasting(name.as_str(), command)),
            Operation::Submit(_) => true,
            Operation::OpenSession
            | Operation::Process { .. }
            | Operation::SetLimit(_)
            | Operation::OpenClientSession(_)
            | Operation::OpenClientLease(..)
            | Operation::CloseClientSession => false,
        };
        changes_data.then_some(EntryWrite::Data)
    }
}

/// Whether a command changes a collection of the application in a way that outlasts the process.
fn is_lasting(name: &str, command: &CollectionCommand) -> bool {
    let ends_with_process = match command {
        CollectionCommand::Lock { .. }
        | CollectionCommand::Emitter { .. }
        | CollectionCommand::Lease(_) => true,
        CollectionCommand::ExpiringMap { expiry, .. } => matches!(expiry, Expiry::WithOwner(_)),
        CollectionCommand::Jobs(command) => matches!(
            command,
            JobsCommand::Claim { .. } | JobsCommand::Release(_) | JobsCommand::Extend { .. }
        ),
        CollectionCommand::Map(_)
        | CollectionCommand::Queue(_)
        | CollectionCommand::Record(_)
        | CollectionCommand::RemoteMap(_)
        | CollectionCommand::Create(_)
        | CollectionCommand::Import { .. }
        | CollectionCommand::Drop(_)
        | CollectionCommand::Schedule(_)
        | CollectionCommand::DropIfEmpty(_)
        | CollectionCommand::Prefix(_)
        | CollectionCommand::ForgetShape(_)
        | CollectionCommand::Clear(_) => false,
    };

    // The collections of hamok itself, such as the queue of an update, have such names.
    !ends_with_process && !name.starts_with('\0')
}
