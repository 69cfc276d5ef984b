//! One client session, and the replies to its commands.
//!
//! The results are stored by sequence number, so that a repeated command finds its reply at once.

use alloc::collections::VecDeque;

use crate::commands::{Answer, AnswerData, Refusal, answer};
use crate::types::{Bytes, Digest, Element, Identity, Index, Sequence, SessionId};

/// One client session.
#[derive(Clone, Debug)]
pub(super) struct Session {
    pub(super) owner: Option<Identity>,
    /// Whether it is in the [table of the clients](super::client_sessions).
    pub(super) is_of_client: bool,
    /// The user, if it is the session of a limited client.
    pub(super) user: Option<Bytes>,
    /// The last entry that used it. Entries with time are not counted.
    pub(super) last_used: Index,
    /// The key of the session in [`Sessions::by_last_use`](super::sessions::Sessions).
    pub(super) listed_at: Index,
    /// The client needs no reply to lower numbers.
    answered_below: Sequence,
    /// The commands from `answered_below` on. `None` if a command was not executed.
    executed: VecDeque<Option<Executed>>,
    /// No reply is stored at a lower position in `executed`.
    first_reply: usize,
    pub(super) reply_bytes: u64,
    /// The part of `reply_bytes` that is freed if all replies are dropped. See [`StoredReply::data_bytes`].
    pub(super) data_bytes: u64,
    /// How many commands were executed from `answered_below` on.
    commands: u64,
}

/// What a session stores about an executed command.
#[derive(Clone, Debug)]
pub(super) enum Executed {
    Replied(StoredReply),
    /// The reply was dropped, to save memory.
    Forgotten,
}

/// The reply to one command.
#[derive(Clone, Debug)]
pub(super) struct StoredReply {
    pub(super) index: Index,
    pub(super) result: StoredResult,
    /// The size that counts towards [`max_reply_bytes`](crate::embedding::SessionLimits::max_reply_bytes).
    size: u64,
}

/// The result of a command.
#[derive(Clone, Debug)]
pub(super) enum StoredResult {
    Answer(Answer),
    /// Stored because a duplicate might otherwise be accepted.
    Refused(Refusal),
    /// The command is queued for an external store.
    Queued,
    /// The command would have popped more than its limit.
    TooLarge {
        bytes: u64,
        limit: u64,
    },
}

impl Session {
    /// Creates a session without replies.
    pub(super) fn new(owner: Option<Identity>, last_used: Index, answered_below: Sequence) -> Self {
        Self {
            owner,
            is_of_client: false,
            user: None,
            last_used,
            listed_at: last_used,
            answered_below,
            executed: VecDeque::new(),
            first_reply: 0,
            reply_bytes: 0,
            data_bytes: 0,
            commands: 0,
        }
    }

    pub(super) fn answered_below(&self) -> Sequence {
        self.answered_below
    }

    /// Returns the number after the last executed command.
    pub(super) fn end(&self) -> Sequence {
        Sequence::new(self.answered_below.get() + self.executed.len() as u64)
    }

    /// Returns the size of the stored replies.
    pub(super) fn reply_bytes(&self) -> u64 {
        self.reply_bytes
    }

    /// Returns what is stored about a command from `answered_below` on, if it was executed.
    pub(super) fn get(&self, sequence: Sequence) -> Option<&Executed> {
        let position = sequence.get().checked_sub(self.answered_below.get())?;
        self.executed.get(usize::try_from(position).ok()?)?.as_ref()
    }

    /// Returns a digest without the replies. Those follow from the state of the collections, which
    /// has its own digest.
    pub(super) fn digest(&self, id: SessionId) -> Digest {
        let digest = Digest::of(Element::Session)
            .number(id.opened_at().get())
            .number(self.last_used.get())
            .number(self.answered_below.get())
            .number(self.end().get())
            .number(self.reply_bytes)
            .number(self.commands);
        let digest = if self.is_of_client { digest.number(0) } else { digest };
        let digest = self.user.as_ref().map_or(digest, |user| digest.bytes(user));
        self.owner.map_or(digest, |owner| digest.identity(owner))
    }

    /// Drops the replies below `bound`, which the client has received.
    #[inline]
    pub(super) fn drop_below(&mut self, bound: Sequence) {
        if Bytes::PREFETCHES && self.is_of_client && self.answered_below < bound {
            self.prefetch_below(bound);
        }

        while self.answered_below < bound {
            let Some(executed) = self.executed.pop_front() else {
                self.answered_below = bound;
                break;
            };
            self.on_removed(executed.as_ref());
            self.answered_below = self.answered_below.next();
            self.first_reply = self.first_reply.saturating_sub(1);
        }
    }

    /// Prepares the removal of replies. A busy client confirms many at once, after they have left the caches.
    #[inline(never)]
    fn prefetch_below(&self, bound: Sequence) {
        for (executed, _) in self.executed.iter().zip(self.answered_below.get()..bound.get()) {
            if let Some(Executed::Replied(reply)) = executed
                && let StoredResult::Answer(Answer(AnswerData::Entries(entries))) = &reply.result
                && let [entry] = entries.as_slice()
            {
                entry.prefetch_for_drop();
            }
        }
    }

    /// Returns the stored replies, ordered by their numbers.
    pub(super) fn replies(&self) -> impl Iterator<Item = (Sequence, &StoredReply)> {
        let numbered = self.executed.iter().zip(self.answered_below.get()..);
        numbered.filter_map(|(executed, number)| match executed {
            Some(Executed::Replied(reply)) => Some((Sequence::new(number), reply)),
            Some(Executed::Forgotten) | None => None,
        })
    }

    /// Stores a reply. The number must be in the window of the session.
    #[inline(always)]
    pub(super) fn store(&mut self, sequence: Sequence, reply: StoredReply) {
        self.reply_bytes += reply.size();
        self.data_bytes += reply.data_bytes();
        let position = self.set(sequence, Executed::Replied(reply));
        self.first_reply = self.first_reply.min(position);
    }

    /// Drops the replies with the lowest numbers until at most `max_bytes` are left.
    pub(super) fn drop_lowest(&mut self, max_bytes: u64) {
        while self.reply_bytes > max_bytes {
            let lowest = Sequence::new(self.answered_below.get() + self.first_reply as u64);
            if matches!(self.get(lowest), Some(Executed::Replied(_))) {
                self.store_forgotten(lowest);
            }
            self.first_reply += 1;
        }
    }

    /// Records that a command was executed, and that its reply was dropped.
    #[cold]
    pub(super) fn store_forgotten(&mut self, sequence: Sequence) {
        self.set(sequence, Executed::Forgotten);
    }

    /// Replaces what is stored about a command. Returns its position.
    #[inline(always)]
    fn set(&mut self, sequence: Sequence, executed: Executed) -> usize {
        let position = usize::try_from(sequence.get() - self.answered_below.get())
            .expect("a window fits into memory");
        // Mostly, the number follows the last one.
        if position == self.executed.len() {
            self.executed.push_back(Some(executed));
        } else {
            self.executed.resize(self.executed.len().max(position + 1), None);
            let before = self.executed[position].replace(executed);
            self.on_removed(before.as_ref());
        }
        self.commands += 1;
        position
    }

    fn on_removed(&mut self, executed: Option<&Executed>) {
        self.commands -= u64::from(executed.is_some());
        if let Some(Executed::Replied(reply)) = executed {
            self.reply_bytes -= reply.size();
            self.data_bytes -= reply.data_bytes();
        }
    }

    /// Frees the last result. Returns the cost of that, or `None` if there are no more.
    pub(super) fn free_last(&mut self) -> Option<u64> {
        Some(match self.executed.pop_back()? {
            Some(Executed::Replied(reply)) => reply.weight(),
            Some(Executed::Forgotten) | None => 1,
        })
    }
}

impl StoredReply {
    #[inline(always)]
    pub(super) fn new(index: Index, result: StoredResult) -> Self {
        let size = match &result {
            StoredResult::Answer(answer) => answer.size(),
            StoredResult::Refused(_) | StoredResult::Queued | StoredResult::TooLarge { .. } => {
                answer::OVERHEAD
            }
        };
        Self { index, result, size }
    }

    pub(super) fn size(&self) -> u64 {
        self.size
    }

    /// Returns the size of its keys and values. A flag or a number takes no more memory than a dropped reply.
    pub(super) fn data_bytes(&self) -> u64 {
        self.size - answer::OVERHEAD
    }

    /// Returns the cost of freeing the reply.
    fn weight(&self) -> u64 {
        match &self.result {
            StoredResult::Answer(answer) => answer.items(),
            StoredResult::Refused(_) | StoredResult::Queued | StoredResult::TooLarge { .. } => 1,
        }
    }
}

#[cfg(test)]
impl Session {
    /// Asserts that the size is consistent with the stored replies.
    pub(super) fn check(&self, window: u64, max_bytes: u64) {
        let mut bytes = 0;
        for (position, executed) in self.executed.iter().enumerate() {
            if let Some(Executed::Replied(reply)) = executed {
                bytes += reply.size();
                assert!(position >= self.first_reply, "{self:?}");
            }
        }
        assert_eq!(self.reply_bytes, bytes);
        assert_eq!(self.data_bytes, self.replies().map(|(_, reply)| reply.data_bytes()).sum());
        assert_eq!(self.commands, self.executed.iter().flatten().count() as u64);
        assert!(bytes <= max_bytes && self.executed.len() as u64 <= window, "{self:?}");
    }
}
