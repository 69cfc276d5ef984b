//! The outputs of a step, and the frame that is being filled.

use alloc::vec::Vec;

use super::io::ClientOutput;
use crate::clients::limits::FRAME_BYTES;
use crate::interface::{Event, Outcome, Reply};
use crate::protocol::{Call, Goodbye, ToGateway, Wire};
use crate::types::{Bytes, RequestId};

#[derive(Debug, Default)]
pub(super) struct Outbox {
    pub(super) outputs: Vec<ClientOutput>,
    frame: Vec<u8>,
}

impl Outbox {
    pub(super) fn send(&mut self, message: &ToGateway) {
        message.put(&mut self.frame);
    }

    pub(super) fn call(&mut self, call: &Call) {
        call.put_message(&mut self.frame);
        if self.frame.len() >= FRAME_BYTES {
            self.end_frame();
        }
    }

    pub(super) fn end_frame(&mut self) {
        if !self.frame.is_empty() {
            self.outputs.push(ClientOutput::Send(Bytes::copy_from(&self.frame)));
            self.frame.clear();
            self.frame.shrink_to(2 * FRAME_BYTES);
        }
    }

    pub(super) fn close(&mut self, reason: Goodbye) {
        self.frame.clear();
        self.outputs.push(ClientOutput::Close(reason));
    }

    pub(super) fn reply(&mut self, id: RequestId, outcome: Outcome) {
        self.outputs.push(ClientOutput::Reply(Reply { id, outcome }));
    }

    pub(super) fn event(&mut self, event: Event) {
        self.outputs.push(ClientOutput::Event(event));
    }
}
