//! Changes the bytes between two servers. `docs/protocol.md` specifies them.

use hamok::embedding::Envelope;
use hamok_server::Cause;

use crate::clients::Edit;

/// A fault that waits for certain bytes.
#[derive(Clone, Debug)]
pub struct Trap {
    pub place: Place,
    /// The number of sends at that place that pass unchanged first.
    pub skip: u8,
    pub fault: Fault,
    /// Whether the lengths and checksums are corrected after the fault.
    pub repairs: bool,
    /// The bytes from this position on arrive in a later step.
    pub split: usize,
}

/// The part of a connection to which bytes belong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// The handshake of the server that has dialled.
    Introduction,
    /// The handshake of the server that has accepted.
    Welcome,
    /// What follows an introduction.
    Messages,
    /// What follows a welcome.
    Acknowledgements,
}

/// What happens to the bytes of one send.
#[derive(Clone, Debug)]
pub enum Fault {
    None,
    Replace(Vec<u8>),
    Edit(Edit),
    Duplicate,
    /// The adapter reports this number of bytes as sent.
    Miscount(usize),
    /// The connection ends after the bytes.
    Close(Cause),
}

impl Trap {
    /// Returns the bytes that arrive in place of `sent`. A trunk has a number of `earlier_frames`.
    pub fn apply(&self, sent: &[u8], earlier_frames: Option<u64>) -> Vec<u8> {
        let mut bytes = sent.to_vec();
        match &self.fault {
            Fault::Replace(other) => bytes.clone_from(other),
            Fault::Edit(edit) => edit.apply(&mut bytes),
            Fault::Duplicate => bytes.extend(sent),
            Fault::None | Fault::Miscount(_) | Fault::Close(_) => {}
        }

        if self.repairs {
            match self.place {
                Place::Introduction | Place::Welcome => repair_handshake(&mut bytes),
                Place::Messages | Place::Acknowledgements => {
                    repair_frames(&mut bytes, earlier_frames)
                }
            }
        }
        bytes
    }
}

impl Place {
    pub const ALL: [Self; 4] =
        [Self::Introduction, Self::Welcome, Self::Messages, Self::Acknowledgements];

    /// Returns the place of the next bytes in the same direction.
    pub fn next(self) -> Self {
        match self {
            Self::Introduction | Self::Messages => Self::Messages,
            Self::Welcome | Self::Acknowledgements => Self::Acknowledgements,
        }
    }
}

/// Whether these bytes are a handshake that asks for a trunk.
pub fn opens_trunk(place: Place, bytes: &[u8]) -> bool {
    position_of_features(place, bytes).is_some_and(|position| bytes[position] & WANTS_TRUNK != 0)
}

/// Returns the number of frames in what a server has sent.
pub fn count_frames(mut bytes: &[u8]) -> u64 {
    let mut count = 0;
    while let Some((length, rest)) = bytes.split_first_chunk() {
        bytes = rest.get(u32::from_be_bytes(*length) as usize..).unwrap_or_default();
        count += 1;
    }
    count
}

fn position_of_features(place: Place, bytes: &[u8]) -> Option<usize> {
    type Introduction<'a> = (&'a str, u64, &'a str, u8);
    type Welcome<'a> = (u64, &'a str, bool, Vec<(u64, &'a str)>);

    let rest = match (place, bytes.get(HANDSHAKE_HEADER..)?) {
        (Place::Introduction, body) => postcard::take_from_bytes::<Introduction<'_>>(body).ok()?.1,
        (Place::Welcome, [0, body @ ..]) => postcard::take_from_bytes::<Welcome<'_>>(body).ok()?.1,
        _ => return None,
    };
    (!rest.is_empty()).then(|| bytes.len() - rest.len())
}

/// Corrects the checksum in the last eight bytes of a frame, which follows `number` others.
fn repair_checksum(frame: &mut [u8], number: u64) {
    let Some((content, checksum)) = frame.split_last_chunk_mut() else { return };
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    for byte in content {
        hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    }
    *checksum = (hash ^ number).to_be_bytes();
}

/// Makes all bytes one frame.
fn repair_handshake(bytes: &mut [u8]) {
    if let Some((length, rest)) = bytes.split_first_chunk_mut() {
        *length = (rest.len() as u32).to_be_bytes();
        if let [frame @ .., b's', b'u', b'm', 0xff] = rest {
            repair_checksum(frame, 0);
        }
    }
}

/// Shortens a frame that exceeds the bytes, and corrects what protects each frame against damage.
fn repair_frames(mut bytes: &mut [u8], mut earlier_frames: Option<u64>) {
    while let Some((header, rest)) = bytes.split_first_chunk_mut() {
        let length = u32::from_be_bytes(*header).min(rest.len() as u32);
        *header = length.to_be_bytes();

        let (frame, next) = rest.split_at_mut(length as usize);
        if let Some(number) = &mut earlier_frames {
            repair_checksum(frame, *number);
            *number += 1;
        } else {
            repair_frame_of_stream(frame);
        }
        bytes = next;
    }
}

fn repair_frame_of_stream(frame: &mut [u8]) {
    let [.., high, low] = frame.len().to_be_bytes();
    let Some(([kind, check @ ..], content)) = frame.split_first_chunk_mut::<4>() else { return };
    *check = [!high, !low, !*kind];

    match *kind {
        START | RECEIVED => {
            for [number, inverse] in content.as_chunks_mut::<8>().0.as_chunks_mut().0 {
                *inverse = number.map(|byte| !byte);
            }
        }
        WHOLE => Envelope::update_checksum(content),
        _ => {}
    }
}

/// The length, `hamok` and the version.
const HANDSHAKE_HEADER: usize = 10;
const WANTS_TRUNK: u8 = 16;
const START: u8 = 0;
const WHOLE: u8 = 1;
const RECEIVED: u8 = 4;
