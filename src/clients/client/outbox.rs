//! The outputs of a step, and the frames that wait for the connection.

use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use super::io::ClientOutput;
use crate::clients::limits::{FRAME_BYTES, frame_bytes_for};
use crate::clients::pieces::Sender;
use crate::interface::{ClientEvent, Event, NotExecuted, Outcome, Reply};
use crate::protocol::{Call, Goodbye, ToGateway, Wire};
use crate::types::{Bytes, RequestId};

#[derive(Debug, Default)]
pub(super) struct Outbox {
    pub(super) outputs: Vec<ClientOutput>,
    pub(super) sender: Sender,
    /// From the terms of the connection.
    pub(super) max_call_bytes: u64,
    /// The frame that is being filled.
    frame: Vec<u8>,
    /// The messages that do not wait for the window.
    overtaking: Vec<u8>,
}

impl Outbox {
    pub(super) fn send(&mut self, message: &ToGateway) {
        message.put(&mut self.frame);
    }

    /// Sends a message before the frames that wait. It stays behind a `Resume` of the same step.
    pub(super) fn overtake(&mut self, message: &ToGateway) {
        if self.sender.uses_pieces && self.frame.is_empty() {
            message.put(&mut self.overtaking);
        } else {
            self.send(message);
        }
    }

    /// Adds a call, unless it is too large for a frame. Such a frame would end each connection on which the call is repeated.
    pub(super) fn call(&mut self, call: &Call) -> Result<(), NotExecuted> {
        let start = self.frame.len();
        call.put_message(&mut self.frame);

        let largest = frame_bytes_for(self.max_call_bytes);
        if self.frame.len() > largest {
            let message = self.frame.split_off(start);
            self.end_frame();
            self.frame.shrink_to(2 * FRAME_BYTES);
            if message.len() > largest {
                let bytes = message.len() as u64;
                return Err(NotExecuted::TooLarge { bytes, limit: self.max_call_bytes });
            }
            self.frame = message;
        }
        if self.frame.len() >= FRAME_BYTES {
            self.end_frame();
        }
        Ok(())
    }

    /// Emits the frames that can be sent now.
    pub(super) fn flush(&mut self, now: Duration) {
        if !self.overtaking.is_empty() {
            self.outputs.push(ClientOutput::Send(take(&mut self.overtaking).into()));
        }

        self.end_frame();
        while let Some(frame) = self.sender.next_frame(now) {
            self.outputs.push(ClientOutput::Send(frame));
        }
    }

    pub(super) fn close(&mut self, reason: Goodbye) {
        self.sender = Sender::default();
        self.frame.clear();
        self.overtaking.clear();
        self.outputs.push(ClientOutput::Close(reason));
    }

    pub(super) fn reply(&mut self, id: RequestId, outcome: Outcome) {
        self.outputs.push(ClientOutput::Reply(Reply { id, outcome }));
    }

    pub(super) fn event(&mut self, event: Event) {
        self.outputs.push(ClientOutput::Event(event));
    }

    pub(super) fn report(&mut self, event: ClientEvent) {
        self.outputs.push(ClientOutput::Report(event));
    }

    fn end_frame(&mut self) {
        if !self.frame.is_empty() {
            self.sender.push(Bytes::copy_from(&self.frame));
            self.frame.clear();
            self.frame.shrink_to(2 * FRAME_BYTES);
        }
    }
}
