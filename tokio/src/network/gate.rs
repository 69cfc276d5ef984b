//! Decides whether a process that connects may send messages for its seat.
//!
//! The core takes any later run of a member for a restart, and ends the earlier one and its locks. So
//! the messages of a new process only reach the core if the former process no longer replies.

use std::time::Duration;

use super::connection::Connection;
use super::context::Context;
use super::dialing::dial;
use super::handshake::{HandshakeError, Hello, Purpose, receive_hello, send_welcome};
use super::stopwatch::Stopwatch;
use crate::identity::card::Card;
use crate::identity::claims::{competes, has_seat_of};

/// The time in which the former process of a seat must reply to keep it.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Welcomes the node that opened the connection, or refuses it.
///
/// A refused node of the same cluster also receives the card of this one, which shows the reason.
pub(super) async fn welcome(
    connection: &mut Connection,
    context: &Context,
    frame: &[u8],
) -> Result<Hello, HandshakeError> {
    let (hello, visitor) = receive_hello(connection, context, frame).await?;
    let verdict = check(context, &visitor, hello.purpose).await;
    let mut card = context.card_with_progress();
    if let (Err(HandshakeError::SeatTaken { by }), Some(profile)) = (&verdict, &mut card.profile) {
        profile.rival = Some(by.clone());
    }
    send_welcome(connection, card).await?;
    if hello.purpose == Purpose::Messages {
        verdict?;
    }
    Ok(hello)
}

async fn check(context: &Context, visitor: &Card, purpose: Purpose) -> Result<(), HandshakeError> {
    let me = context.card();
    if visitor.is_foreign_to(&me) {
        return Err(HandshakeError::OtherGroup);
    }
    // In the first release, a node that searches for its group may not have its final id.
    let is_anonymous = visitor.profile.is_none() && purpose == Purpose::Search;
    if purpose == Purpose::Probe || is_anonymous || visitor.is_same_process(&me) {
        return Ok(());
    }
    if competes(&me, visitor) {
        context.own().record_claim(visitor);
    }
    if context.own().record_visit(visitor) && !me.has_group {
        context.news.notify_one();
    }
    if visitor.id == me.id {
        // Two processes that are starting compare their cards.
        let is_taken = me.is_running() || purpose == Purpose::Messages;
        return if is_taken {
            Err(HandshakeError::SeatTaken { by: me.to_string() })
        } else {
            Ok(())
        };
    }
    let is_member = visitor.is_running() && visitor.is_in_group_of(&me);
    let mut silent = None;
    loop {
        // Another process may have taken the seat during the last probe.
        let holder = {
            let mut addresses = context.addresses();
            let holder = addresses.other_holder(visitor).filter(|it| Some(it) != silent.as_ref());
            if holder.is_none() && (purpose == Purpose::Messages || is_member) {
                addresses.learn(visitor);
            }
            holder
        };
        let Some(holder) = holder else { return Ok(()) };
        if let Some(Ok((_, other))) =
            Stopwatch::start().until(PROBE_TIMEOUT, dial(context, &holder, Purpose::Probe)).await
            && other.is_running()
            && has_seat_of(&other, visitor)
            && !other.is_same_process(visitor)
            && !other.is_foreign_to(&me)
        {
            return Err(HandshakeError::SeatTaken { by: other.to_string() });
        }
        silent = Some(holder);
    }
}
