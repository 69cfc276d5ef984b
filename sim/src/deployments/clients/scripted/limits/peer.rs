//! One connection of the gateway of a bench.

use std::collections::{BTreeMap, BTreeSet};

use hamok::clients::Goodbye;
use hamok::codecs::Bytes;

use crate::deployments::clients::protocol::{Item, Pieces, field};

#[derive(Default)]
pub(super) struct Peer {
    pub(super) is_open: bool,
    /// The reason with which the gateway has closed it, until the test has checked that.
    pub(super) goodbye: Option<Goodbye>,
    /// Whether the gateway gets no confirmation that a frame is written.
    pub(super) is_stalled: bool,
    pub(super) is_writing: bool,
    pub(super) frames: Vec<Bytes>,
    pub(super) pieces: Pieces,
    /// All but the replies.
    pub(super) messages: Vec<Item>,
    pub(super) outcomes: BTreeMap<u64, Item>,
    pub(super) follows: BTreeSet<Item>,
    /// The encoded size of all changes.
    pub(super) change_bytes: u64,
    /// That of the last update.
    pub(super) lease: Option<u64>,
    pub(super) session: u64,
    pub(super) last_sequence: u64,
    /// The sequence number of each unanswered command, by the id of its call.
    pub(super) unanswered: BTreeMap<u64, u64>,
}

impl Peer {
    pub(super) fn on_sent(&mut self, mut frame: &[u8]) {
        if frame.get(1..).is_some_and(|items| items.starts_with(b"\x66Resume"))
            && let Some(resume) = Item::decode(&mut frame)
        {
            self.follows.extend(resume[field::RESUME_FOLLOWS].items().iter().cloned());
        }
    }

    pub(super) fn receive(&mut self, frame: Bytes) {
        assert!(self.is_open, "a closed connection gets a frame");
        let whole = self.pieces.unwrap(&frame);
        let mut rest = &whole[..];
        let mut largest = 0;
        while !rest.is_empty() {
            let before = rest.len();
            let message = Item::decode(&mut rest).expect("a gateway sends valid frames");
            assert!(!self.is_writing || message.name() == "Bye", "two frames are under way");
            largest = largest.max(before - rest.len());
            self.on_message(message, before - rest.len());
        }

        assert!(
            !frame.is_empty() && whole.len() < largest + (128 << 10),
            "a frame has {} bytes",
            frame.len()
        );
        self.is_writing = true;
        self.frames.push(frame);
    }

    /// Removes the messages with this name, and returns them.
    pub(super) fn take(&mut self, name: &str) -> Vec<Item> {
        self.messages.extract_if(.., |message| message.name() == name).collect()
    }

    fn on_message(&mut self, message: Item, bytes: usize) {
        match message.name() {
            "Reply" => {
                let id = message[field::REPLY_ID].number();
                self.unanswered.remove(&id);
                self.outcomes.insert(id, message[field::REPLY_OUTCOME].clone());
                return;
            }
            "Contents" => _ = self.follows.insert(message[field::CONTENTS_FOLLOW].clone()),
            "Unfollowed" => _ = self.follows.remove(&message[field::UNFOLLOWED_FOLLOW]),
            "Change" => self.change_bytes += bytes as u64,
            "End" => self.lease = message[field::END_MOMENT][field::MOMENT_LEASE].optional(),
            _ => {}
        }
        self.messages.push(message);
    }
}
