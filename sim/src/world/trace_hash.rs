//! The trace hash: two runs are the same if and only if their hashes are equal.

use std::hash::{Hash, Hasher};

use hamok::NodeId;
use hamok::embedding::{Input, Output, Preceding};
use hamok::operating::Status;
use xxhash_rust::xxh3::Xxh3;

use crate::setup::SimTime;

/// Hashes all inputs, outputs and state digests of a run, in order.
///
/// It hashes data and never text, so rewording an event leaves the hashes of all seeds alone.
/// Integers are hashed as little-endian bytes and sizes as 64 bits, so the hash does not depend on
/// the platform.
#[derive(Default)]
pub(crate) struct TraceHash {
    hash: Xxh3,
    /// What is not hashed yet. Many small updates would be slower.
    buffer: Vec<u8>,
}

impl TraceHash {
    /// An input of a node. The bytes of an envelope were hashed when it was sent; here its sender
    /// represents it.
    pub(crate) fn input(&mut self, at: SimTime, node: NodeId, input: &Input) {
        (at.micros(), node).hash(self);
        match input {
            Input::Tick(ticks) => (1_u8, ticks).hash(self),
            Input::Receive(envelope) => (2_u8, envelope.from()).hash(self),
            Input::Persisted(id) => (3_u8, id.number()).hash(self),
            Input::PersistFailed(id) => (4_u8, id.number()).hash(self),
            Input::Request(id, _) => (5_u8, id).hash(self),
            Input::Remote(id, result) => (6_u8, id, result).hash(self),
            Input::Resumed => 12_u8.hash(self),
            Input::PeerEnded(id) => (13_u8, id).hash(self),
            _ => unreachable!("the simulator knows each input"),
        }
    }

    /// An output of a node. `encoded` contains an envelope's bytes.
    pub(crate) fn output(&mut self, output: &Output, encoded: &[u8]) {
        match output {
            Output::Persist(write) => {
                let mut bytes = Vec::new();
                write.encode_append(Preceding::Synced, &mut bytes);
                (7_u8, write.id().number(), bytes).hash(self);
            }
            Output::Send(_) => (8_u8, encoded).hash(self),
            Output::Reply(reply) => (9_u8, reply.id(), reply.outcome()).hash(self),
            Output::Event(event) => (10_u8, event).hash(self),
            Output::Remote(call) => (11_u8, call).hash(self),
        }
    }

    /// The state of a node after a step.
    pub(crate) fn state(&mut self, status: &Status) {
        let Status { term, committed, applied, last, durable, digest, .. } = status;
        (12_u8, term, committed, applied, last, durable, digest, status.idle_ticks).hash(self);
        if self.buffer.len() > 2_000 {
            self.hash.update(&self.buffer);
            self.buffer.clear();
        }
    }
}

impl Hasher for TraceHash {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    #[inline]
    fn write_u16(&mut self, number: u16) {
        self.write(&number.to_le_bytes());
    }

    #[inline]
    fn write_u32(&mut self, number: u32) {
        self.write(&number.to_le_bytes());
    }

    #[inline]
    fn write_u64(&mut self, number: u64) {
        self.write(&number.to_le_bytes());
    }

    #[inline]
    fn write_usize(&mut self, number: usize) {
        self.write_u64(number as u64);
    }

    fn finish(&self) -> u64 {
        let mut hash = self.hash.clone();
        hash.update(&self.buffer);
        hash.digest()
    }
}
