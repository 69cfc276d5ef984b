//! Several envelopes in one encoding: that of the first one with another version byte, followed by
//! the messages of the others.

use alloc::vec::Vec;

use super::envelope::{DecodeError, Envelope, Header, checked_body};
use super::message::Message;
use crate::types::{Malformed, Reader, Writer};

/// Encodes consecutive small envelopes for one receiver together, such as forwarded commands. They
/// share one header and one checksum.
///
/// Optional for transports. [`Envelope::decode`] rejects a bundle of several envelopes, so send one
/// only to a program that calls [`Bundle::decode`]. [`Bundle::with_buffer`] reuses your buffer.
#[derive(Debug)]
pub struct Bundle {
    header: Header,
    may_overtake: bool,
    bytes: Vec<u8>,
}

/// The first byte of a bundle of several envelopes.
const VERSION: u8 = 0x81;

impl Bundle {
    /// The largest size of a bundle of several envelopes.
    pub const MAX_BYTES: usize = 4096;

    /// Creates a bundle of one envelope, which is encoded like that envelope.
    #[must_use]
    pub fn new(first: &Envelope) -> Self {
        Self::with_buffer(first, Vec::new())
    }

    /// Like [`new`](Self::new), but reuses the memory of `buffer`, whose contents it discards.
    #[must_use]
    pub fn with_buffer(first: &Envelope, buffer: Vec<u8>) -> Self {
        Self {
            header: first.header,
            may_overtake: first.may_overtake(),
            bytes: first.encode_without_checksum(buffer),
        }
    }

    /// Adds an envelope if it fits. Otherwise returns `false`: send this bundle, and begin another one.
    #[must_use]
    pub fn add(&mut self, envelope: &Envelope) -> bool {
        let before = self.bytes.len();
        if envelope.header != self.header
            || envelope.may_overtake() != self.may_overtake
            || before + envelope.message.content_bytes() > Self::MAX_BYTES
        {
            return false;
        }
        envelope.message.write(&mut Writer(&mut self.bytes));
        let fits = self.bytes.len() <= Self::MAX_BYTES;
        if fits {
            self.bytes[0] = VERSION
        } else {
            self.bytes.truncate(before)
        }
        fits
    }

    /// Returns whether its envelopes [may overtake](Envelope::may_overtake) others.
    #[must_use]
    pub fn may_overtake(&self) -> bool {
        self.may_overtake
    }

    /// Returns the encoding.
    #[must_use]
    pub fn into_bytes(mut self) -> Vec<u8> {
        Envelope::update_checksum(&mut self.bytes);
        self.bytes
    }

    /// Decodes a bundle or a single envelope.
    ///
    /// # Errors
    /// Like [`Envelope::decode`]. Any input is safe to pass.
    pub fn decode(bytes: &[u8]) -> Result<Vec<Envelope>, DecodeError> {
        if bytes.first() != Some(&VERSION) {
            return Ok(Vec::from([Envelope::decode(bytes)?]));
        }
        let body = checked_body(bytes)?;
        if bytes.len() > Self::MAX_BYTES {
            return Err(DecodeError::Malformed);
        }
        Self::read(&mut Reader::copying(body)).map_err(|Malformed| DecodeError::Malformed)
    }

    fn read(reader: &mut Reader<'_>) -> Result<Vec<Envelope>, Malformed> {
        let (header, mut envelopes) = (Header::read(reader)?, Vec::with_capacity(16));
        while envelopes.len() < 2 || reader.peek().is_some() {
            envelopes.push(Envelope { header, message: Message::read(reader)? });
        }
        Ok(envelopes)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::types::{GroupId, Identity, Incarnation, Life, NodeId, Peer, Term};
    use crate::wire::testing::any_message;
    use crate::wire::{Address, Proposal};

    fn envelope(to: u64, message: Message) -> Envelope {
        let peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) };
        let (from, to) =
            (Identity { peer, life: Life::FIRST }, Address { id: NodeId::new(to), run: None });
        Envelope { header: Header { group: None, from, to }, message }
    }

    fn bundles(envelopes: &[Envelope]) -> Vec<Vec<u8>> {
        let mut bundles: Vec<Bundle> = Vec::new();
        for envelope in envelopes {
            if !bundles.last_mut().is_some_and(|last| last.add(envelope)) {
                bundles.push(Bundle::with_buffer(envelope, alloc::vec![7; 9]));
            }
        }
        bundles.into_iter().map(Bundle::into_bytes).collect()
    }

    #[test]
    fn forwarded_commands_fill_bundles() {
        for size in 90..110 {
            let proposal = Proposal { needs_time: false, command: alloc::vec![7; size].into() };
            let propose = |number| Message::Propose {
                term: Term::new(1),
                number,
                proposal: proposal.clone(),
            };
            let sent: Vec<Envelope> = (0..100).map(|number| envelope(2, propose(number))).collect();
            let encoded = bundles(&sent);
            assert_eq!(encoded.len(), 3);
            assert_eq!(Envelope::decode(&encoded[0]), Err(DecodeError::Version { found: VERSION }));
            assert!(encoded.iter().flat_map(|it| Bundle::decode(it).unwrap()).eq(sent));
        }
    }

    proptest! {
        #[test]
        fn envelopes_keep_their_order_and_damage_is_detected(
            sent in prop::collection::vec((2..4_u64, any_message(3, GroupId::new(1))), 0..30),
            place: prop::sample::Index,
            flipped in 1_u8..,
        ) {
            let sent = sent.into_iter().map(|(to, message)| envelope(to, message));
            let sent: Vec<_> = sent.filter(|it| Envelope::decode(&it.encode()).is_ok()).collect();
            let mut received = Vec::new();
            for mut bytes in bundles(&sent) {
                let all = Bundle::decode(&bytes).unwrap();
                prop_assert!(all.iter().all(|it| it.may_overtake() == all[0].may_overtake()));
                prop_assert!(all.len() > 1 || bytes == all[0].encode());
                *place.get_mut(&mut bytes) ^= flipped;
                prop_assert!(Bundle::decode(&bytes).is_err());
                Envelope::update_checksum(&mut bytes);
                prop_assert!(Bundle::decode(&bytes).as_ref() != Ok(&all) || place.index(bytes.len()) < 5);
                received.extend(all);
            }
            prop_assert_eq!(received, sent);
        }
    }
}
