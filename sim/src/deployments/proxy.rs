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
    pub(super) has_swallowed: bool,
}

/// Handles one direction of a connection.
#[derive(Debug, Default)]
pub(super) struct Proxy {
    pub(super) dialect: Dialect,
    /// Whether a handshake was damaged. It has no checksum, so the sender may assume other features.
    pub(super) is_misled: bool,
    /// Whether the first frame has passed.
    is_open: bool,
    incomplete: Vec<u8>,
}

type Hello<'a> = (&'a str, u64, &'a str, u8);
type Welcome<'a> = Result<(u64, &'a str, bool, Vec<(u64, &'a str)>), (u8, &'a str, &'a str)>;

/// The length, `hamok` and the version.
const HANDSHAKE_HEADER: usize = 10;

impl Proxy {
    /// Returns the complete frames that continue.
    pub(super) fn pass(&mut self, bytes: &[u8], has_opened: bool, damage: &mut Damage) -> Bytes {
        self.incomplete.extend_from_slice(bytes);
        let (mut passed, mut rest) = (Vec::with_capacity(bytes.len()), &self.incomplete[..]);
        while let Some(length) = rest.first_chunk().map(|it| u32::from_be_bytes(*it) as usize)
            && let Some((frame, after)) = rest.split_at_checked(4 + length)
        {
            let (start, flips) = (passed.len(), &mut damage.flips[usize::from(self.is_open)]);
            if !self.is_open {
                passed.extend(translate(frame, self.dialect, has_opened));
            } else if has_opened && damage.swallows > 0 {
                damage.swallows = damage.swallows.saturating_sub(frame.len());
                damage.has_swallowed = true;
            } else {
                let is_single = || Envelope::decode(&frame[4..]).is_ok();
                assert!(
                    self.dialect == Dialect::Current || self.is_misled || is_single(),
                    "it cannot decode a frame"
                );
                passed.extend_from_slice(frame);
            }
            let frame = &mut passed[start..];
            if let Some(bit) = flips.take_if(|_| !frame.is_empty()) {
                frame[bit / 8 % frame.len()] ^= 1 << (bit % 8);
                self.is_misled |= !self.is_open;
            }
            (self.is_open, rest) = (true, after);
        }
        self.incomplete = rest.to_vec();
        passed.into()
    }
}

fn translate(frame: &[u8], dialect: Dialect, is_hello: bool) -> Vec<u8> {
    let body = &frame[HANDSHAKE_HEADER..];
    let trailing = if is_hello {
        postcard::take_from_bytes::<Hello<'_>>(body).map(|it| it.1)
    } else {
        postcard::take_from_bytes::<Welcome<'_>>(body).map(|it| it.1)
    };
    let mut frame = frame.to_vec();
    // The reply to an unknown version has another form.
    let Some(trailing) = trailing.ok().filter(|it| !it.is_empty()) else { return frame };
    let features = frame.len() - trailing.len();
    match dialect {
        Dialect::Current => {}
        Dialect::WithoutStreams => frame[features] = 0,
        Dialect::FirstRelease => frame.truncate(features),
    }
    let length = u32::try_from(frame.len() - 4).expect("a handshake is small");
    frame[..4].copy_from_slice(&length.to_be_bytes());
    frame
}
