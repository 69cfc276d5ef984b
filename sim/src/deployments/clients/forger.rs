//! Alters the frames of the client whose user is the [`FORGER`].

use hamok::codecs::Bytes;

use super::fleet::Fleet;
use super::permits::FORGER;
use super::protocol::{Item, field, find};
use crate::setup::Rng;

/// The word with which the values of the forger begin.
pub(super) const FORGED: &str = "forged";

impl Fleet {
    /// Returns what is sent in place of the frame of a client.
    pub(super) fn forge(&mut self, client: usize, frame: &Bytes) -> Vec<Bytes> {
        if self.clients[client].user != Some(FORGER) {
            self.overheard = frame.clone();
            return vec![frame.clone()];
        }
        if find(frame, b"Resume").is_some() && self.rng.chance(500_000) {
            return vec![self.forged_resume()];
        }

        let rng = &mut self.rng;
        let mut bytes = frame.to_vec();
        let at = rng.below(bytes.len());
        // Calls are altered more often than other frames.
        let choices = if find(frame, b"Call").is_some() { 20 } else { 100 };
        match rng.below(choices) {
            0 => bytes.truncate(at),
            1 => bytes = (0..at).map(|_| rng.raw() as u8).collect(),
            2 | 3 => bytes[at] ^= 1 << rng.below(8),
            4..8 => replace_small_number(&mut bytes[at..], rng),
            8 => return vec![with_sessions_in_values(frame); rng.magnitude(2, 100) as usize],
            9 | 10 => {
                self.book.borrow_mut().users.replayed.push(self.overheard.clone());
                return vec![self.overheard.clone(), with_sessions_in_values(frame)];
            }
            11 | 12 => insert_huge_numbers(&mut bytes, at, rng),
            _ => {}
        }

        if bytes == **frame {
            return vec![with_sessions_in_values(frame)];
        }

        // An altered call is a new one.
        self.forgeries += 1;
        rename_values(&mut bytes, &format!("{:06}", self.forgeries));
        vec![bytes.into()]
    }

    /// Asks for the whole history of several collections, and for the lease of anybody.
    fn forged_resume(&mut self) -> Bytes {
        let mut leases = Vec::from_iter(self.leases.iter().copied());
        leases.push(1);

        let mut frame =
            b"\x84\x66Resume\x00\x83\x82\x65vault\x40\x82\x64mail\x40\x82\x65notes\x41".to_vec();
        let prefix = self.rng.below(4) as u8;
        frame.push(prefix);
        frame.extend(long_number(*self.rng.pick(&leases)));
        frame.into()
    }
}

/// Lets each value begin with the session of its call. All copies of a call in one session keep equal values.
///
/// A forged call may have the id of a true one. The client takes its reply `SessionExpired` as proof that the true
/// call has not run, and makes that call again in a new session.
fn with_sessions_in_values(frame: &[u8]) -> Bytes {
    let mut bytes = frame.to_vec();
    let mut rest = frame;
    let mut start = 0;
    while let Some(message) = Item::decode(&mut rest) {
        let end = frame.len() - rest.len();
        let call = &message[field::CALL];
        if let Some(session) = call[field::CALL_SESSION][field::SESSION_ID].optional() {
            rename_values(&mut bytes[start..end], &format!("s{session:05}"));
        } else if message.name() == "Piece"
            && let Item::Bytes(part) = &message[field::PIECE_BYTES]
        {
            // Only the flag follows these bytes.
            bytes[end - 1 - part.len()..end - 1].copy_from_slice(&with_sessions_in_values(part));
        }
        start = end;
    }
    bytes.into()
}

/// Replaces the word [`FORGED`] in the values of a call by a name of the same length.
///
/// With another session or sequence number, it is a new call and may run beside the original. The checkers would
/// report two equal values as one call that has run twice.
fn rename_values(bytes: &mut [u8], name: &str) {
    let mark = FORGED.as_bytes();
    while let Some(rest) = find(bytes, mark) {
        let end = bytes.len() - rest.len();
        bytes[end - mark.len()..end].copy_from_slice(&name.as_bytes()[..mark.len()]);
    }
}

/// Small numbers are ids, prefixes, counts and times. The frame mostly remains valid.
fn replace_small_number(bytes: &mut [u8], rng: &mut Rng) {
    if let Some(number) = bytes.iter_mut().find(|byte| **byte < SMALL_NUMBERS) {
        *number = rng.below(SMALL_NUMBERS.into()) as u8;
    }
}

/// Replaces two equal numbers in a row, which may be those of a command in its session, or else the bytes at
/// `fallback`.
fn insert_huge_numbers(bytes: &mut Vec<u8>, fallback: usize, rng: &mut Rng) {
    let limit = *rng.pick(&[1 << 62, 1 << 63, u64::MAX]);
    let huge = long_number(limit - rng.between(0, 1));

    let pair = bytes.windows(2).position(|pair| pair[0] < SMALL_NUMBERS && pair[0] == pair[1]);
    let start = pair.unwrap_or(fallback);
    bytes.splice(start..bytes.len().min(start + 2), huge.repeat(2));
}

/// Encodes a number as CBOR with eight bytes.
fn long_number(number: u64) -> Vec<u8> {
    [&[0x1b][..], &number.to_be_bytes()].concat()
}

/// CBOR encodes the numbers below this one as a single byte.
const SMALL_NUMBERS: u8 = 24;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_forgery_has_values_of_its_own() {
        let mut frame = *b"Push forged 1, Push forged 2";
        rename_values(&mut frame, "000017");
        assert_eq!(&frame, b"Push 000017 1, Push 000017 2");
    }

    #[test]
    fn only_the_copies_of_a_call_in_one_session_have_equal_values() {
        use super::super::protocol::frame;

        let sent = frame(
            "[Call [9 [70 4 3] 'forged']] [Ping 1] [Call [9 [70 4 4] 'forged']] [Call [9 [185 1 1] 'forged']]",
        );
        let renamed = frame(
            "[Call [9 [70 4 3] 's00070']] [Ping 1] [Call [9 [70 4 4] 's00070']] [Call [9 [185 1 1] 's00185']]",
        );
        assert_eq!(with_sessions_in_values(&sent), renamed);
    }
}
