//! One call of a client that has no outcome yet.

use alloc::boxed::Box;
use core::time::Duration;

use super::comparison::Comparison;
use super::request::Class;
use crate::clients::ids::CallId;
use crate::commands::{CollectionCommand, ProcessCommand};
use crate::interface::Follow;
use crate::protocol::{Call, Lenient, Method};
use crate::replica::Expected;
use crate::types::{List, Name, RequestId, Sequence};

#[derive(Debug)]
pub(super) struct Pending {
    /// The request of the program. `None` for an opening, a lookup or a filler.
    pub(super) request: Option<RequestId>,
    pub(super) call: Call,
    pub(super) class: Class,
    pub(super) bytes: u64,
    pub(super) deadline: Duration,
    pub(super) has_default_timeout: bool,
    /// Only set for a change of a remote map.
    pub(super) numbered_at: Duration,
    pub(super) needs_lease: bool,
    /// Whether it is a `set_latest`.
    pub(super) is_marked: bool,
    /// Until the stored forms of the values that it compares are known.
    pub(super) comparison: Option<Box<Comparison>>,
    /// Whether a copy is under way on this connection.
    pub(super) is_sent: bool,
    /// Whether an earlier copy has an unknown outcome.
    pub(super) may_have_run: bool,
}

impl Pending {
    /// Returns a call that the client makes by itself.
    pub(super) fn internal(id: CallId, method: Method, class: Class) -> Self {
        let method = Lenient(Some(method));
        Self {
            request: None,
            call: Call { id: id.0, session: None, timeout: None, shapes: List::new(), method },
            class,
            bytes: 0,
            deadline: Duration::MAX,
            has_default_timeout: false,
            numbered_at: Duration::ZERO,
            needs_lease: false,
            is_marked: false,
            comparison: None,
            is_sent: false,
            may_have_run: false,
        }
    }

    /// Returns its number in the session of the client, if it has one.
    pub(super) fn sequence(&self) -> Option<Sequence> {
        match self.call.session {
            Some(command) if self.class == Class::Command => Some(command.sequence),
            Some(_) | None => None,
        }
    }

    /// Returns its deadline, if no default timeout ends before `earliest`.
    pub(super) fn ends_at(&self, earliest: Duration) -> Duration {
        if self.has_default_timeout { self.deadline.max(earliest) } else { self.deadline }
    }

    /// Returns the remote map that it changes.
    pub(super) fn remote_map(&self) -> Option<&Name> {
        let Some(Method::Command(name, CollectionCommand::RemoteMap(_))) = &self.call.method.0
        else {
            return None;
        };
        Some(name)
    }

    pub(super) fn ends_lease(&self) -> bool {
        matches!(self.call.method.0, Some(Method::Process(ProcessCommand::End)))
    }

    pub(super) fn unfollows(&self, ended: &Follow) -> bool {
        matches!(&self.call.method.0, Some(Method::Follow { follow, is_wanted: false, .. }) if follow == ended)
    }

    pub(super) fn closes_session(&self) -> bool {
        matches!(self.call.method.0, Some(Method::CloseOwnSession))
    }

    /// Returns whether it may write exactly this entry.
    pub(super) fn writes(&self, entry: Expected<'_>) -> bool {
        if let Some(Method::Transaction(transaction)) = &self.call.method.0 {
            return transaction
                .commands
                .iter()
                .any(|(name, command)| entry.is_written_by(name, command));
        }
        matches!(&self.call.method.0, Some(Method::Command(name, command)) if entry.is_written_by(name, command))
    }

    pub(super) fn has_effect(&self) -> bool {
        matches!(self.class, Class::Command | Class::Queued | Class::InSession | Class::Publish)
    }

    /// Returns whether a copy may have taken effect, or may still do so.
    pub(super) fn may_take_effect(&self) -> bool {
        self.may_have_run || (self.is_sent && self.has_effect())
    }

    /// Returns whether it waits for its reply even after its deadline.
    pub(super) fn outlasts_deadline(&self) -> bool {
        // The gateway reports who has received an event in time. Contents take as long as they take.
        self.is_sent
            && matches!(
                self.class,
                Class::Publish | Class::Follow | Class::UrgentFollow | Class::Subscription
            )
    }
}
