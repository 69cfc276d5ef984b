//! One frame for the decoders of a client and of a gateway.
//!
//! It needs no node, so it is much faster than [`clients`](crate::clients). Its input changes one of the frames that a
//! real client and its gateway exchange, so it needs no corpus either.

use std::sync::LazyLock;
use std::time::Duration;

use arbitrary::{Arbitrary, Result, Unstructured};
use hamok::clients::{Client, ClientInput, Gateway, GatewayInput, GatewaySettings};
use hamok::codecs::Bytes;

use crate::allocations::peak;
use crate::clients::{Edit, TICK, config, sample_frames};

/// A real frame with changes, or any bytes.
#[derive(Debug)]
pub struct Frame(Vec<u8>);

static SAMPLES: LazyLock<Vec<Vec<u8>>> = LazyLock::new(sample_frames);

impl<'a> Arbitrary<'a> for Frame {
    fn arbitrary(u: &mut Unstructured<'a>) -> Result<Self> {
        if u.ratio(1, 8)? {
            return Ok(Self(u.bytes(u.len())?.to_vec()));
        }
        let mut frame = u.choose(&SAMPLES)?.clone();
        while !u.is_empty() {
            u.arbitrary::<Edit>()?.apply(&mut frame);
        }
        Ok(Self(frame))
    }
}

/// Passes the frame to a gateway, and to a client that waits for its first update.
///
/// # Panics
/// If one of them panics, or allocates much more than the size of the frame.
pub fn run(Frame(frame): &Frame) {
    // The first frame is `Hello`.
    let (welcome, frame, now) =
        (Bytes::copy_from(&SAMPLES[1]), Bytes::copy_from(frame), Duration::ZERO);
    let ((), used) = peak(|| {
        let mut gateway = Gateway::new(GatewaySettings::default(), &config(), TICK);
        gateway.accept(now, GatewayInput::Opened(1));
        gateway.accept(now, GatewayInput::Received(1, frame.clone()));

        let (mut client, mut outputs) = (Client::new(1, 0), Vec::new());
        client.step(now, [], &mut outputs);
        let frames = [welcome, frame.clone()].map(|it| ClientInput::Received(1, it));
        client.step(
            now,
            [ClientInput::Opened(1, String::new())].into_iter().chain(frames),
            &mut outputs,
        );
    });
    assert!(used <= (1 << 20) + 1_000 * frame.len(), "{used} bytes for a frame of {}", frame.len());
}
