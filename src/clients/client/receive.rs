//! Handles the frames of a gateway.

use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use super::Client;
use super::io::ClientOutput;
use super::link::Stage;
use super::refusals::Refusals;
use crate::clients::ids::{CallId, PingId};
use crate::clients::limits::{MAX_FRAME_BYTES, duration};
use crate::commands::{Change, ChangeKind, EntryChange};
use crate::interface::{ClientEvent, NotExecuted, Outcome, Unknown};
use crate::protocol::{Goodbye, Items, Moment, Terms, ToClient, ToGateway, VERSION, VERSIONS};
use crate::types::{Bytes, Ticks};

impl Client {
    pub(super) fn receive(&mut self, now: Duration, frame: &[u8]) -> Result<(), Goodbye> {
        let was_receiving = self.is_receiving();

        let mut items = Items::new(frame).with_shape(self.last_shape.clone());
        while let Some(message) = items.message().map_err(|_| Goodbye::Malformed)? {
            match (self.link.stage, message) {
                (_, ToClient::Bye(reason)) => return Err(reason),
                (Stage::Greeting, ToClient::Welcome(terms)) => self.resume(now, terms)?,
                (Stage::Resuming | Stage::Open, message) => self.on_message(now, message)?,
                (Stage::Waiting | Stage::Connecting | Stage::Greeting, _) => {
                    return Err(Goodbye::Malformed);
                }
            }
        }

        // A long update may delay a pong or a reply. An update that fits into one frame is no excuse.
        if was_receiving || self.is_receiving() {
            self.on_transfer(now);
            let begins_first = self.link.stage == Stage::Resuming && !was_receiving;
            if begins_first || !self.outbox.sender.uses_pieces {
                self.link.enter(self.link.stage, now);
            }
        }
        Ok(())
    }

    /// Returns whether an update has begun, and is not complete.
    pub(super) fn is_receiving(&self) -> bool {
        !self.update.is_empty() || self.receiver.has_part()
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "all other messages belong to updates")]
    fn on_message(&mut self, now: Duration, message: ToClient) -> Result<(), Goodbye> {
        match message {
            ToClient::Piece(bytes, is_last) => self.on_piece(now, &bytes, is_last)?,
            ToClient::Ack(pieces) => self.on_ack(now, pieces)?,
            ToClient::EarlyPong(id, renewed) => {
                self.certainty.on_early_pong(PingId(id), renewed, &self.moment, self.tick());
            }
            ToClient::Admitted(user, valid_for) => self.on_admitted(now, user, valid_for),
            ToClient::Addresses(advertised) => {
                if let Some(all) = self.link.addresses.learn(advertised) {
                    self.outbox.outputs.push(ClientOutput::Addresses(all));
                }
            }
            message => self.add_to_update(now, message)?,
        }
        Ok(())
    }

    fn on_piece(&mut self, now: Duration, bytes: &[u8], is_last: bool) -> Result<(), Goodbye> {
        let Some(frame) = self.receiver.on_piece(bytes, is_last, MAX_FRAME_BYTES)? else {
            return Ok(());
        };

        let mut items = Items::new(&frame).with_shape(self.last_shape.clone());
        while let Some(message) = items.message().map_err(|_| Goodbye::Malformed)? {
            self.add_to_update(now, message)?;
        }
        Ok(())
    }

    fn on_ack(&mut self, now: Duration, pieces: u64) -> Result<(), Goodbye> {
        let sender = &mut self.outbox.sender;
        sender.on_ack(now, pieces)?;
        if sender.has_waiting() || sender.unacknowledged_since().is_some() {
            self.on_transfer(now);
        }

        // The first update waits for the end of a long `Resume`.
        if self.link.stage == Stage::Resuming {
            self.link.enter(Stage::Resuming, now);
        }
        Ok(())
    }

    /// Records that a long transfer has made progress.
    fn on_transfer(&mut self, now: Duration) {
        self.transferred_at = now;
        self.calls.extend_default_timeouts(now + duration(self.default_timeout(), self.tick()));
    }

    fn resume(&mut self, now: Duration, terms: Terms) -> Result<(), Goodbye> {
        // The ids of sessions and leases are log indexes. In another group, they belong to somebody else.
        if self.terms.as_ref().is_some_and(|first| first.group != terms.group) {
            return Err(Goodbye::WrongGroup);
        }
        if !VERSIONS.contains(&terms.version) {
            return Err(Goodbye::Incompatible);
        }

        let is_extended = terms.version == VERSION;
        self.outbox.sender.uses_pieces = is_extended;
        self.outbox.max_call_bytes = terms.max_read_bytes;
        self.terms = Some(terms);
        self.refusals = Refusals::default();
        self.link.enter(Stage::Resuming, now);
        let Moment { index, lease, .. } = self.moment;
        let follows = self.mirror.follows();
        let takes_parts = is_extended.then_some(true);
        self.outbox.send(&ToGateway::Resume { index, follows, lease, takes_parts });
        Ok(())
    }

    /// This message precedes the first update, so no call was sent with the rights of the new user.
    fn on_admitted(&mut self, now: Duration, user: Bytes, valid_for: Option<Ticks>) {
        if self.user.as_ref().is_some_and(|former| *former != user) {
            self.outbox.report(ClientEvent::UserChanged);
            self.calls.end_all(NotExecuted::UserChanged, Unknown::UserChanged, &mut self.outbox);
        }
        self.user = Some(user);

        let valid_for = valid_for.map(|time| duration(time, self.tick()));
        self.renewal.on_admitted(now, valid_for);
    }

    fn add_to_update(&mut self, now: Duration, message: ToClient) -> Result<(), Goodbye> {
        if let ToClient::End(moment) = message {
            return self.apply(now, moment);
        }

        if self.update.is_empty()
            && let ToClient::Change(change) = &message
        {
            self.last_shape.clone_from(&change.shape);
        }
        self.update.push(message);
        Ok(())
    }

    /// Applies the update that has arrived. Emits its events, and then its replies.
    fn apply(&mut self, now: Duration, moment: Moment) -> Result<(), Goodbye> {
        if moment.index < self.moment.index {
            return Err(Goodbye::Malformed);
        }

        let is_first = self.link.stage == Stage::Resuming;
        if is_first && self.was_ready {
            self.outbox.report(ClientEvent::Reconnected);
        }

        let has_other_lease = moment.lease != self.moment.lease;
        if has_other_lease {
            self.on_other_lease();
        }
        // In both cases, the gateway sends all holdings again.
        if is_first || has_other_lease {
            self.mirror.forget_holdings();
        }
        self.mirror.begin(&moment, is_first);
        self.moment = moment;

        let replies = self.apply_messages();
        let safe_deadline = self.certainty.safe_deadline(now, &self.moment, self.tick());
        self.mirror.complete(
            self.moment.lease,
            safe_deadline,
            &mut self.certainty,
            &mut self.outbox,
        );

        if is_first {
            self.was_ready = true;
            self.link.enter(Stage::Open, now);
            self.outbox.outputs.push(ClientOutput::Ready);
        }
        for (id, outcome) in replies {
            self.calls.on_reply(now, self.moment.index, id, outcome, &mut self.outbox);
        }
        Ok(())
    }

    fn on_other_lease(&mut self) {
        self.certainty.reset();
        if self.moment.lease.is_some() && !self.calls.ends_lease() {
            self.outbox.report(ClientEvent::LeaseLost);
        }
    }

    /// Applies the messages of the update, except for its replies. Returns those.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the mirror lists all variants")]
    fn apply_messages(&mut self) -> Vec<(CallId, Outcome)> {
        let mut update = take(&mut self.update);
        let mut replies = Vec::with_capacity(update.len().min(MOST_SPARE_MESSAGES));

        let mut messages = update.drain(..);
        while let Some(message) = messages.next() {
            match message {
                ToClient::Change(change) if is_overwritten(&change, messages.as_slice()) => {
                    self.mirror.skip(change, &mut self.outbox);
                }
                ToClient::Reply(id, outcome) => {
                    // A later release may send an outcome that this one cannot decode.
                    let outcome = outcome.0.unwrap_or(Outcome::Unknown(Unknown::ResultUnavailable));
                    replies.push((CallId(id), outcome));
                }
                ToClient::Pong(id, renewed) => {
                    self.certainty.on_pong(PingId(id), renewed, &self.moment, self.tick());
                }
                ToClient::Explanation { collection, reason, advice, .. } => {
                    let Some(reason) = reason.0 else { continue };
                    let collection = collection.map(|name| name.as_str().into());
                    self.outbox.report(ClientEvent::Denied { collection, reason, advice });
                }
                ToClient::Unfollowed(ref follow) if !self.calls.unfollows(follow) => {
                    let collection = follow.name.as_str().into();
                    self.mirror.apply(message, self.moment.index, &mut self.outbox);
                    self.outbox.report(ClientEvent::FollowEnded { collection });
                }
                message => self.mirror.apply(message, self.moment.index, &mut self.outbox),
            }
        }

        drop(messages);
        update.shrink_to(MOST_SPARE_MESSAGES);
        self.update = update;
        replies
    }
}

/// Returns whether this change and the next message both replace the value of the same key.
fn is_overwritten(change: &Change, later: &[ToClient]) -> bool {
    if let [ToClient::Change(next), ..] = later
        && let ChangeKind::Map(EntryChange::Update { new: first, .. }) = &change.kind
        && let ChangeKind::Map(EntryChange::Update { new: second, .. }) = &next.kind
    {
        first.key() == second.key() && change.name == next.name
    } else {
        false
    }
}

const MOST_SPARE_MESSAGES: usize = 1024;
