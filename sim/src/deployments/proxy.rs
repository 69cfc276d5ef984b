//! Changes the frames of a connection, to imitate faulty proxies.

use hamok_server::Bytes;

/// What happens to the next frames for a host.
#[derive(Debug, Default)]
pub struct Damage {
    /// The bytes of whole frames that are swallowed after a handshake.
    pub swallows: usize,
    /// The bit that flips in the next handshake, and in the next other frame.
    pub flips: [Option<usize>; 2],
    has_swallowed: bool,
}

/// Handles one direction of a connection.
#[derive(Debug, Default)]
pub(super) struct Proxy {
    /// Whether the first frame has passed.
    is_open: bool,
    incomplete: Vec<u8>,
}

impl Damage {
    /// Returns whether frames were swallowed since the last call.
    pub(super) fn take_swallowed(&mut self) -> bool {
        std::mem::take(&mut self.has_swallowed)
    }
}

impl Proxy {
    /// Returns the complete frames that continue. `has_opened` is whether their sender has opened the connection.
    pub(super) fn pass(&mut self, bytes: &[u8], has_opened: bool, damage: &mut Damage) -> Bytes {
        let mut received = std::mem::take(&mut self.incomplete);
        received.extend_from_slice(bytes);

        let mut passed = Vec::with_capacity(bytes.len());
        let mut rest = &received[..];
        while let Some(frame) = first_frame(rest) {
            rest = &rest[frame.len()..];

            let start = passed.len();
            if self.is_open && has_opened && damage.swallows > 0 {
                damage.swallows = damage.swallows.saturating_sub(frame.len());
                damage.has_swallowed = true;
                continue;
            }

            passed.extend_from_slice(frame);
            self.flip_bit(&mut passed[start..], damage);
            self.is_open = true;
        }

        self.incomplete = rest.to_vec();
        passed.into()
    }

    fn flip_bit(&self, frame: &mut [u8], damage: &mut Damage) {
        let [in_handshake, in_other] = &mut damage.flips;
        let flip = if self.is_open { in_other } else { in_handshake };
        let Some(bit) = flip.take() else { return };

        frame[bit / 8 % frame.len()] ^= 1 << (bit % 8);
    }
}

/// Returns the first frame with its length, if it is complete.
fn first_frame(bytes: &[u8]) -> Option<&[u8]> {
    let length = u32::from_be_bytes(*bytes.first_chunk()?) as usize;
    bytes.get(..LENGTH + length)
}

/// The bytes of the length with which a frame begins.
const LENGTH: usize = 4;
