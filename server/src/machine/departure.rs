//! Whether the program has removed its node from the group. Only then may the server set its log aside.
//!
//! The status does not show that: the reply to `leave` may arrive before the configuration without the node.

use hamok::embedding::{Outcome, Output, Request, RequestId};
use hamok::internal::AdminRequest;

#[derive(Debug, Default)]
pub(crate) struct Departure {
    /// The requests to leave that have no reply yet, and that no request to join has followed.
    pending: Vec<RequestId>,
    pub(crate) has_left: bool,
}

impl Departure {
    pub(crate) fn on_request(&mut self, id: RequestId, request: &Request) {
        match request.administration() {
            Some(AdminRequest::Leave) => self.pending.push(id),
            Some(AdminRequest::Join { .. }) => *self = Self::default(),
            Some(_) | None => {}
        }
    }

    pub(crate) fn on_outputs(&mut self, outputs: &[Output]) {
        if self.pending.is_empty() {
            return;
        }

        for output in outputs {
            if let Output::Reply(reply) = output
                && let Some(position) = self.pending.iter().position(|id| *id == reply.id())
            {
                self.pending.remove(position);
                self.has_left |= matches!(reply.outcome(), Outcome::Done { .. });
            }
        }
    }
}
