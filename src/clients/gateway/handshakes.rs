//! Connections that never carry a frame: the probes of load balancers, and failed handshakes.

use alloc::string::String;

use super::notices::Notice;
use super::{Gateway, GatewayOutput};
use crate::node::Node;

impl Gateway {
    pub(super) fn answer_probes(&mut self, node: &mut Node) {
        if self.probes.is_empty() {
            return;
        }

        let is_ready = !self.is_unavailable && node.status().ready && !node.is_stalled_by_disk();
        for id in self.probes.drain(..) {
            if let Some(connection) = self.connections.get(&id) {
                self.outputs.push(GatewayOutput::Readiness(connection.number, is_ready));
            }
        }
    }

    pub(super) fn on_handshake_failed(&mut self, number: u64, reason: &str) {
        let Some(skipped) = self.handshake_notices.admit(self.now) else { return };

        // The error of a library may quote what the other side has sent.
        let mut text = String::from("a handshake has failed: ");
        for character in reason.chars().take(MAX_REASON_CHARS) {
            text.push(if character.is_ascii_graphic() { character } else { ' ' });
        }

        let notice = Notice { user: None, collection: None, text, skipped };
        self.outputs.push(GatewayOutput::Notice(number, notice));
    }
}

const MAX_REASON_CHARS: usize = 255;
