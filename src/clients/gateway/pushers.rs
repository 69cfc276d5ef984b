//! Adds the user of a connection to the calls that push jobs or read their results. No frame can name a user.

use alloc::boxed::Box;
use alloc::string::String;
use core::mem::take;

use super::access::Access;
use super::connection::Connection;
use crate::commands::{CollectionCommand, JobsCommand, Pusher, Query};
use crate::protocol::Method;

impl Connection {
    /// Adds the user of this connection to a call.
    ///
    /// A plain push must succeed wherever it did without a pusher. So it gets none if the command could then
    /// exceed `max_entry_bytes`.
    pub(super) fn add_user(&self, method: &mut Method, max_entry_bytes: u64) {
        let user = &self.admission.as_ref().expect("it makes calls").user;
        let has_room = |bytes: u64, parts: u64| {
            bytes + parts * (user.len_u64() + PART_OVERHEAD) <= max_entry_bytes
        };

        if let Method::Read(Query::JobResult { query, .. }) = method {
            query.user = match self.access {
                Access::Trusted => None,
                Access::Unauthenticated | Access::Limited(_) => Some(user.clone()),
            };
        } else if let Method::Read(Query::JobRoom { pusher, .. }) = method {
            *pusher = Some(self.pusher(user));
        } else if let Method::Command(name, command @ CollectionCommand::Jobs(_)) = method {
            let is_for_pushes = has_room(name.len_u64() + command.size(), 1);
            self.add_pusher(user, command, is_for_pushes);
        } else if let Method::Transaction(transaction) = method {
            let is_for_pushes = has_room(transaction.size(), transaction.steps());
            for (_, command) in transaction.commands.iter_mut() {
                self.add_pusher(user, command, is_for_pushes);
            }
        }
    }

    fn add_pusher(&self, user: &[u8], command: &mut CollectionCommand, is_for_pushes: bool) {
        let CollectionCommand::Jobs(command) = command else { return };
        if let JobsCommand::Ask { pusher, .. }
        | JobsCommand::Request { pusher, .. }
        | JobsCommand::Forget { pusher, .. } = command
        {
            *pusher = Some(self.pusher(user));
        } else if is_for_pushes && let JobsCommand::Push { value, options } = command {
            let options = Box::new(options.clone());
            *command =
                JobsCommand::PushAs { value: take(value), options, pusher: self.pusher(user) };
        }
    }

    fn pusher(&self, user: &[u8]) -> Box<Pusher> {
        let user = String::from_utf8(user.into()).expect("the name of a user is text");
        Box::new(match self.access {
            Access::Unauthenticated => Pusher::Unknown,
            Access::Limited(_) => Pusher::Limited { user },
            Access::Trusted => Pusher::Trusted { user: Some(user) },
        })
    }
}

/// More than a part of a command takes besides its names, keys and values.
const PART_OVERHEAD: u64 = 128;
