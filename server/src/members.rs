//! The state of each member, as one server finds it.

use std::time::Duration;

use hamok::{Configuration, Peer};

use crate::identity::card::{Card, Progress};
use crate::network::Context;

/// What a server has found out about a member of its group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberReport {
    /// The member.
    pub peer: Peer,
    /// Its last known address.
    pub address: Option<String>,
    /// For how long no server with its data has replied. `None` if it replies.
    pub missing_for: Option<Duration>,
    /// Whether it replies, has a leader, has caught up since its start, and has a working disk.
    pub is_ready: bool,
    /// The last entry that it has stored and applied. Servers of version 0.1.0 do not report it.
    pub index: Option<u64>,
}

/// Combines the progress of this server with the replies of the others.
pub(crate) fn reports(
    context: &Context,
    progress: Progress,
    members: &Configuration,
    replies: &[Card],
) -> Vec<MemberReport> {
    let (me, now) = (context.card_with(progress), context.io.now);
    let report = |peer: Peer| {
        let mut cards = [&me].into_iter().chain(replies);
        let card = cards.find(|card| card.is_of(peer) && !card.is_foreign_to(&me));
        let progress = card.and_then(|card| card.profile.as_ref()?.progress);
        let since = context.own.missing_since.get(&peer).copied().unwrap_or(now);
        MemberReport {
            peer,
            address: card.map(|it| &*it.address).or(context.addresses.get(peer.id)).map(Into::into),
            missing_for: card.is_none().then(|| now - since),
            is_ready: card.is_some() && progress.is_none_or(|it| it.is_ready),
            index: progress.map(|it| it.index),
        }
    };
    members.peers().map(report).collect()
}
