//! Changes the frames of a connection, to imitate older servers and faulty proxies.

use hamok::Envelope;
use hamok_server::Bytes;

use crate::setup::servers::Dialect;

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
    pub(super) dialect: Dialect,
    /// Whether a handshake was damaged. That of an older server has no checksum, so the sender may assume other features.
    pub(super) is_misled: bool,
    /// Whether the first frame has passed.
    is_open: bool,
    incomplete: Vec<u8>,
}

// The handshakes of the first release. They are only decoded to find their end.
type Hello<'a> = (&'a str, u64, &'a str, u8);
type Welcome<'a> = Result<(u64, &'a str, bool, Vec<(u64, &'a str)>), (u8, &'a str, &'a str)>;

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
            if !self.is_open {
                passed.extend(translate(frame, self.dialect, has_opened));
            } else if has_opened && damage.swallows > 0 {
                damage.swallows = damage.swallows.saturating_sub(frame.len());
                damage.has_swallowed = true;
                continue;
            } else {
                assert!(self.is_understood(frame), "it cannot decode a frame");
                passed.extend_from_slice(frame);
            }

            self.flip_bit(&mut passed[start..], damage);
            self.is_open = true;
        }

        self.incomplete = rest.to_vec();
        passed.into()
    }

    /// An older server only decodes frames with a single envelope.
    fn is_understood(&self, frame: &[u8]) -> bool {
        self.dialect == Dialect::Current
            || self.is_misled
            || Envelope::decode(&frame[LENGTH..]).is_ok()
    }

    fn flip_bit(&mut self, frame: &mut [u8], damage: &mut Damage) {
        let [in_handshake, in_other] = &mut damage.flips;
        let flip = if self.is_open { in_other } else { in_handshake };
        let Some(bit) = flip.take() else { return };

        frame[bit / 8 % frame.len()] ^= 1 << (bit % 8);
        if !self.is_open {
            self.is_misled = true;
        }
    }
}

/// Returns the first frame with its length, if it is complete.
fn first_frame(bytes: &[u8]) -> Option<&[u8]> {
    let length = u32::from_be_bytes(*bytes.first_chunk()?) as usize;
    bytes.get(..LENGTH + length)
}

/// Returns the handshake that a server with this dialect would send.
fn translate(frame: &[u8], dialect: Dialect, is_hello: bool) -> Vec<u8> {
    let body = &frame[HANDSHAKE_HEADER..];
    let trailing = if is_hello {
        postcard::take_from_bytes::<Hello<'_>>(body).map(|(_, rest)| rest)
    } else {
        postcard::take_from_bytes::<Welcome<'_>>(body).map(|(_, rest)| rest)
    };

    let mut frame = frame.to_vec();
    // The reply to an unknown version has another form.
    let Some(trailing) = trailing.ok().filter(|rest| !rest.is_empty()) else { return frame };
    let features = frame.len() - trailing.len();
    match dialect {
        Dialect::Current => {}
        Dialect::WithoutStreams => {
            frame[features] = 0;
            frame.truncate(frame.len() - CHECKSUM);
        }
        Dialect::FirstRelease => frame.truncate(features),
    }

    let length = u32::try_from(frame.len() - LENGTH).expect("a handshake is small");
    frame[..LENGTH].copy_from_slice(&length.to_be_bytes());
    frame
}

/// The bytes of the length with which a frame begins.
const LENGTH: usize = 4;
/// The length, `hamok` and the version.
const HANDSHAKE_HEADER: usize = 10;
/// The checksum at the end of a handshake, with its mark.
const CHECKSUM: usize = 12;
