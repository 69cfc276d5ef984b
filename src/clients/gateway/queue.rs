//! What waits to be sent on a connection, and how it is cut into frames.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::contents::Contents;
use crate::clients::limits::FRAME_BYTES;
use crate::protocol::{ToClient, Wire};
use crate::tables::Directory;
use crate::types::{Bytes, Name, SortedMap};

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
    /// How many pieces read contents from a collection.
    contents: usize,
    /// For a limited client, the versions of the collections that those keep in memory.
    pinned: SortedMap<Name, Directory>,
}

#[derive(Debug)]
enum Piece {
    Encoded {
        messages: Bytes,
        share: u64,
    },
    Contents(Box<Contents>),
    /// Encoded contents. They take memory, but do not show that the client falls behind.
    Copied(Bytes),
}

pub(super) struct NextFrame {
    /// `None` if nothing is sealed, or if the work has found nothing to send yet.
    pub(super) frame: Option<Bytes>,
    /// In bytes.
    pub(super) work: usize,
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
        self.bytes += messages.len_u64();
        self.share += share;
        self.pieces.push_back(Piece::Encoded { messages, share });
    }

    pub(super) fn push_contents(&mut self, contents: Contents) {
        self.contents += 1;
        self.pieces.push_back(Piece::Contents(Box::new(contents)));
    }

    /// Records that the next contents keep the current version of a collection in memory.
    pub(super) fn pin(&mut self, name: &Name, current: &Directory) {
        self.pinned.insert(name.clone(), current.only(name));
    }

    /// Returns the most memory that old versions of collections take because of its contents.
    pub(super) fn pinned_bytes(&self, current: &Directory) -> u64 {
        self.pinned.iter().map(|(name, old)| old.outdated_bytes(name, current)).sum()
    }

    /// Encodes a frame of the first contents ahead of its sending. Returns the work in bytes, or `None` without contents.
    pub(super) fn copy_contents(&mut self, buffer: &mut Vec<u8>) -> Option<usize> {
        let position = self.pieces.iter().position(|piece| matches!(piece, Piece::Contents(_)))?;
        let Piece::Contents(contents) = &mut self.pieces[position] else {
            unreachable!("it was just found")
        };
        debug_assert!(position < self.sealed, "contents are added while an update is sealed");

        buffer.clear();
        let mut work = position * size_of::<Piece>();
        while buffer.len() < FRAME_BYTES && !contents.is_complete() {
            work += contents.write_some(buffer);
        }

        let copy = Piece::Copied(Bytes::copy_from(buffer));
        if contents.is_complete() {
            self.pieces[position] = copy;
            self.on_contents_read();
        } else {
            self.pieces.insert(position, copy);
            self.sealed += 1;
        }
        self.share += buffer.len() as u64;
        Some(work + buffer.len())
    }

    /// Adds a message that follows all changes and contents of the next update.
    pub(super) fn reply(&mut self, message: &ToClient) {
        if self.replies.len() >= FRAME_BYTES {
            // A frame must not grow without limit. The client orders the parts of an update itself.
            self.push_replies();
        }
        self.replies.reserve(SMALL_MESSAGE_BYTES);
        message.put(&mut self.replies);
    }

    /// Completes an update with this message.
    pub(super) fn seal(&mut self, last: &ToClient) {
        debug_assert!(!self.is_sending(), "one update is sent at a time");
        self.reply(last);
        self.push_replies();
        self.sealed = self.pieces.len();
    }

    /// Returns the next frame of the sealed update. It is assembled in `buffer`.
    pub(super) fn next_frame(&mut self, buffer: &mut Vec<u8>) -> NextFrame {
        buffer.clear();
        let mut work = 0;

        while self.is_sending() && buffer.len() + work < FRAME_BYTES {
            match self.pieces.front_mut().expect("sealed pieces exist") {
                Piece::Contents(contents) => {
                    work += contents.write_some(buffer);
                    if contents.is_complete() {
                        self.pop();
                    }
                }
                // A large change is sent as a separate frame, so that its followers share the memory.
                Piece::Encoded { messages, .. } if messages.len() >= FRAME_BYTES => {
                    if !buffer.is_empty() {
                        break;
                    }
                    return NextFrame { frame: self.pop(), work };
                }
                // A single piece needs no copy.
                Piece::Encoded { messages, .. } if self.sealed == 1 && buffer.is_empty() => {
                    work += messages.len();
                    return NextFrame { frame: self.pop(), work };
                }
                Piece::Encoded { messages, .. } | Piece::Copied(messages) => {
                    buffer.extend_from_slice(messages);
                    self.pop();
                }
            }
        }

        let frame = if buffer.is_empty() { None } else { Some(Bytes::copy_from(buffer)) };
        NextFrame { frame, work: work + buffer.len() }
    }

    fn on_contents_read(&mut self) {
        self.contents -= 1;
        if self.contents == 0 {
            self.pinned.clear();
        }
    }

    fn push_replies(&mut self) {
        let replies = core::mem::take(&mut self.replies);
        self.push(replies.into(), 1);
    }

    /// Removes the first sealed piece. Returns its messages if it is encoded.
    fn pop(&mut self) -> Option<Bytes> {
        self.sealed -= 1;
        let piece = self.pieces.pop_front().expect("sealed pieces exist");

        let messages = match piece {
            Piece::Encoded { messages, share } => {
                self.bytes -= messages.len_u64();
                self.share -= share;
                Some(messages)
            }
            Piece::Copied(messages) => {
                self.share -= messages.len_u64();
                Some(messages)
            }
            Piece::Contents(_) => {
                self.on_contents_read();
                None
            }
        };

        if self.pieces.is_empty() {
            debug_assert!(self.bytes == 0 && self.share == 0, "only pieces are counted");
            self.pieces.shrink_to(SPARE_PIECES);
        }
        messages
    }
}

const SPARE_PIECES: usize = 16;
/// The end of an update fits, so one without replies needs a single allocation.
const SMALL_MESSAGE_BYTES: usize = 64;
