//! Reports denials to operators and clients, and the addresses of the servers to clients.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use super::Gateway;
use super::connection::{Connection, Stage, Turn};
use super::io::GatewayOutput;
use super::notices::Notice;
use crate::clients::ids::{CallId, ConnectionId};
use crate::clients::limits::MAX_ADDRESSES;
use crate::clients::rights::Rejection;
use crate::interface::Outcome;
use crate::protocol::{Lenient, ToClient};
use crate::types::Name;

impl Gateway {
    /// Emits a line for the log, unless there are too many. The text must contain nothing that a client has chosen.
    pub(super) fn notice(
        &mut self,
        id: ConnectionId,
        collection: Option<&Name>,
        text: fmt::Arguments<'_>,
    ) {
        let Some(connection) = self.connections.get(&id) else { return };
        if let Some(skipped) = self.notices.admit(self.now) {
            self.outputs.push(notice_of(connection, collection, text, skipped));
        }
    }

    /// Counts and logs a denied call, and explains it to its client. Returns the outcome for its reply.
    pub(super) fn reject(
        &mut self,
        id: ConnectionId,
        call: CallId,
        collection: Option<&Name>,
        rejection: Rejection,
    ) -> Outcome {
        self.status.denied += 1;
        self.notice(id, collection, format_args!("a call is denied: {rejection}"));
        self.add(id, Turn::AtOnce, |connection| explain(connection, call, collection, rejection));
        Outcome::NotExecuted(rejection.reason())
    }

    /// Logs a denied follow of a connection whose update is being sealed.
    pub(super) fn log_denied_follow(
        &mut self,
        connection: &Connection,
        name: &Name,
        rejection: Rejection,
    ) {
        if let Some(skipped) = self.notices.admit(self.now) {
            self.outputs.push(notice_of(
                connection,
                Some(name),
                format_args!("a follow is denied: {rejection}"),
                skipped,
            ));
        }
    }

    pub(super) fn advertise(&mut self, mut addresses: Vec<String>) {
        addresses.truncate(MAX_ADDRESSES);
        if addresses == self.advertised {
            return;
        }

        self.advertised.clone_from(&addresses);
        let message = ToClient::Addresses(addresses);
        for (&id, connection) in self.connections.iter_mut() {
            if connection.stage >= Stage::Welcomed && connection.link.is_extended() {
                connection.link.overtake(&message);
                self.due.push_back(id);
            }
        }
    }
}

/// Adds the advice for a denied call to the next update. The reply follows.
pub(super) fn explain(
    connection: &mut Connection,
    call: CallId,
    collection: Option<&Name>,
    rejection: Rejection,
) {
    if connection.link.is_extended()
        && let Rejection::Denied(objection) = rejection
    {
        connection.queue.reply(&ToClient::Explanation {
            id: call.0,
            collection: collection.cloned(),
            reason: Lenient(Some(objection.denial())),
            advice: objection.to_string(),
        });
    }
}

fn notice_of(
    connection: &Connection,
    collection: Option<&Name>,
    text: fmt::Arguments<'_>,
    skipped: u64,
) -> GatewayOutput {
    let admission = connection.admission.as_ref();
    let notice = Notice {
        user: admission.map(|admission| String::from_utf8_lossy(&admission.user).into()),
        collection: collection.map(|name| name.as_str().into()),
        text: text.to_string(),
        skipped,
    };
    GatewayOutput::Notice(connection.number, notice)
}
