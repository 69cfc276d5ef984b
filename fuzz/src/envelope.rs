//! Bytes from the network.

use hamok::embedding::Envelope;

use crate::allocations::peak;

/// Decodes the bytes as they are, and with a valid checksum.
///
/// # Panics
/// If decoding needs too much memory, or if a decoded envelope is not encoded as the same bytes.
pub fn run(bytes: &[u8]) {
    decode(bytes);
    let mut valid = bytes.to_vec();
    Envelope::update_checksum(&mut valid);
    decode(&valid);
}

fn decode(bytes: &[u8]) {
    let (decoded, allocated) = peak(|| Envelope::decode(bytes));
    let limit = bytes.len() * MEMORY_PER_BYTE + MEMORY;
    assert!(allocated <= limit, "{} bytes allocated {allocated}, not {limit}", bytes.len());
    if let Ok(envelope) = decoded {
        assert_eq!(envelope.encode(), bytes, "{envelope:?}");
        let _ = (envelope.to_string(), envelope.durability_claim());
    }
}

/// The most memory that decoding uses for each byte of an envelope.
const MEMORY_PER_BYTE: usize = 128;
/// The most memory that it uses in addition.
const MEMORY: usize = 1024;
