//! What a gateway stores about one client.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use super::contents::Contents;
use super::inbox::Inbox;
use super::room::Room;
use crate::clients::limits::{FRAME_BYTES, MAX_FRAME_BYTES, MAX_PREFIX_BYTES};
use crate::clients::rights::{Rights, UserLimits};
use crate::commands::CollectionKind;
use crate::interface::Follow;
use crate::protocol::{Held, ToClient, Wire};
use crate::types::{Bytes, Index, Name, Sequence, SessionId, SortedMap};

#[derive(Debug, Default)]
pub(super) struct Connection {
    pub(super) stage: Stage,
    /// When its last frame arrived, or else when it was opened.
    pub(super) heard_at: Duration,
    /// When the frame that is being written was sent.
    pub(super) writing_since: Option<Duration>,
    pub(super) turn: Turn,
    /// When the update that is being sent was sealed.
    pub(super) sealed_at: Duration,
    /// Its user, and when its rights expire. `None` until it is admitted.
    pub(super) user: Option<(Bytes, Duration)>,
    /// `None` unless it is limited.
    pub(super) rights: Option<Arc<Rights>>,
    pub(super) gaps: Gaps,
    /// The index up to which the client had everything when it connected.
    pub(super) resumes_at: Index,
    pub(super) follows: Vec<Follow>,
    /// The follows whose contents the next update has.
    pub(super) reloads: Vec<Follow>,
    /// The calls that begin or end a follow with the next update.
    pub(super) follow_calls: Vec<FollowCall>,
    /// The number of the last change that was routed to it.
    pub(super) last_routed: u64,
    pub(super) lease: Option<Index>,
    /// Whether it is limited, and a call opens its lease.
    pub(super) opens_lease: bool,
    /// As the client has them.
    pub(super) holdings: SortedMap<Name, Held>,
    /// The newest ping whose renewal has not begun.
    pub(super) ping: Option<u64>,
    /// Whether it has a renewal, or waits for its turn to have one.
    pub(super) is_renewing: bool,
    pub(super) inbox: Inbox,
    pub(super) room: Room,
    /// What its next pop reserves at least. At most the limit of a result. Each sweep halves it.
    pub(super) pop_estimate: u64,
    pub(super) queue: Queue,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    /// It waits for `Hello`.
    #[default]
    Anonymous,
    Authenticating,
    /// It gets `Welcome` next.
    Admitted,
    /// It waits for `Resume`.
    Welcomed,
    /// It waits for the linearizable read.
    Confirming,
    /// It gets its first update next.
    Resuming,
    Open,
}

/// When a connection gets its next update, once the last one is written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Turn {
    #[default]
    Never,
    WithBatch,
    AtOnce,
}

/// The commands that the gateway has not passed on, and that later ones still wait for.
#[derive(Debug, Default)]
pub(super) struct Gaps(pub(super) Vec<(SessionId, Sequence)>);

#[derive(Debug)]
pub(super) struct FollowCall {
    pub(super) id: u64,
    pub(super) follow: Follow,
    pub(super) kind: CollectionKind,
    pub(super) is_wanted: bool,
}

/// What waits to be sent on a connection.
#[derive(Debug, Default)]
pub(super) struct Queue {
    /// The rest of the update that is being sent, and then the changes for the next one.
    pieces: VecDeque<Piece>,
    /// How many pieces belong to the update that is being sent.
    sealed: usize,
    /// The replies and pongs for the next update.
    replies: Vec<u8>,
    /// The size of the encoded pieces.
    bytes: u64,
    /// The memory of those, if that of a change is divided among its followers.
    share: u64,
}

#[derive(Debug)]
enum Piece {
    /// With its share.
    Encoded(Bytes, u64),
    Contents(Box<Contents>),
}

impl Connection {
    pub(super) fn limits(&self) -> Option<UserLimits> {
        self.rights.as_ref()?.limits
    }

    /// Returns how many bytes may wait for it, if that is `most` for a trusted client.
    pub(super) fn max_waiting_bytes(&self, most: u64) -> u64 {
        self.limits().map_or(most, |it| most.min(it.waiting_bytes.into()))
    }

    /// Returns the limit of one result, if `most` bytes may wait for a trusted client.
    pub(super) fn max_result_bytes(&self, most: u64) -> u64 {
        self.max_waiting_bytes(most).min(MAX_FRAME_BYTES as u64) / 2
    }

    pub(super) fn may_follow(&self, follow: &Follow) -> bool {
        let has_room = |it: UserLimits| (self.follows.len() as u64) < it.follows.into();
        self.limits().is_none_or(|it| has_room(it) && follow.prefix.len() <= MAX_PREFIX_BYTES)
    }

    /// Returns whether it gets the changes that are routed to it. The name in a right may belong to another kind.
    pub(super) fn sees(&self, name: &Name, kind: CollectionKind) -> bool {
        self.rights.as_ref().is_none_or(|it| it.reads_some(name, kind))
    }
}

impl Queue {
    pub(super) fn bytes(&self) -> u64 {
        self.bytes + self.replies.len() as u64
    }

    pub(super) fn share(&self) -> u64 {
        self.share + self.replies.len() as u64
    }

    pub(super) fn is_sending(&self) -> bool {
        self.sealed > 0
    }

    /// Adds messages that this number of connections gets.
    pub(super) fn push(&mut self, messages: Bytes, receivers: usize) {
        let share = (size_of::<Piece>() + messages.len() / receivers) as u64;
        (self.bytes, self.share) = (self.bytes + messages.len_u64(), self.share + share);
        self.pieces.push_back(Piece::Encoded(messages, share));
    }

    pub(super) fn push_contents(&mut self, contents: Contents) {
        self.pieces.push_back(Piece::Contents(contents.into()));
    }

    /// Adds a message that follows all changes and contents of the next update.
    pub(super) fn reply(&mut self, message: &ToClient) {
        if self.replies.len() >= FRAME_BYTES {
            // A frame must not grow without limit. The client orders the parts of an update itself.
            self.push_replies();
        }
        message.put(&mut self.replies);
    }

    /// Completes an update with this message.
    pub(super) fn seal(&mut self, last: &ToClient) {
        self.reply(last);
        self.push_replies();
        self.sealed = self.pieces.len();
    }

    fn push_replies(&mut self) {
        let replies = core::mem::take(&mut self.replies);
        self.push(replies.into(), 1);
    }

    /// Returns the next frame of the sealed update, and the work that it took in bytes.
    pub(super) fn next_frame(&mut self, frame: &mut Vec<u8>) -> (Option<Bytes>, usize) {
        let mut work = 0;
        frame.clear();
        while self.sealed > 0 && frame.len() + work < FRAME_BYTES {
            match self.pieces.front_mut().expect("sealed pieces exist") {
                Piece::Contents(contents) => {
                    work += contents.write_some(frame);
                    if !contents.is_complete() {
                        continue;
                    }
                }
                // A large change is sent as a separate frame, so that its followers share the memory.
                Piece::Encoded(bytes, _) if bytes.len() >= FRAME_BYTES => {
                    return match frame.is_empty() {
                        true => (self.pop(), work),
                        false => (Some(Bytes::copy_from(frame)), work + frame.len()),
                    };
                }
                Piece::Encoded(bytes, _) if self.sealed == 1 && frame.is_empty() => {
                    work += bytes.len();
                    return (self.pop(), work);
                }
                Piece::Encoded(bytes, _) => frame.extend_from_slice(bytes),
            }
            self.pop();
        }
        ((!frame.is_empty()).then(|| Bytes::copy_from(frame)), work + frame.len())
    }

    fn pop(&mut self) -> Option<Bytes> {
        self.sealed -= 1;
        let piece = self.pieces.pop_front()?;
        if self.pieces.is_empty() {
            self.pieces.shrink_to(SPARE_PIECES);
        }
        let Piece::Encoded(bytes, share) = piece else { return None };
        (self.bytes, self.share) = (self.bytes - bytes.len_u64(), self.share - share);
        Some(bytes)
    }
}

const SPARE_PIECES: usize = 16;
