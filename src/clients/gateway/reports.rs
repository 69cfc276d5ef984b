//! Reports denials to operators and clients, and the addresses of the servers to clients.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use super::Gateway;
use super::connection::Stage;
use super::io::GatewayOutput;
use super::notices::Notice;
use crate::clients::ids::{CallId, ConnectionId};
use crate::clients::limits::MAX_ADDRESSES;
use crate::interface::Denial;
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
        let Some(skipped) = self.notices.admit(self.now) else { return };

        let admission = connection.admission.as_ref();
        let notice = Notice {
            user: admission.map(|admission| String::from_utf8_lossy(&admission.user).into()),
            collection: collection.map(|name| name.as_str().into()),
            text: text.to_string(),
            skipped,
        };
        self.outputs.push(GatewayOutput::Notice(connection.number, notice));
    }

    /// Logs a denied call, and explains it to its client. The reply follows.
    pub(super) fn explain(
        &mut self,
        id: ConnectionId,
        call: CallId,
        collection: Option<Name>,
        reason: Denial,
        advice: String,
    ) {
        self.notice(id, collection.as_ref(), format_args!("a call is denied: {advice}"));

        if self.connections.get(&id).is_some_and(|connection| connection.link.is_extended()) {
            let reason = Lenient(Some(reason));
            self.add_reply(id, &ToClient::Explanation { id: call.0, collection, reason, advice });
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
