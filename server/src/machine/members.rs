//! The state of each member, as one server finds it.

use std::time::Duration;

use hamok::embedding::Peer;
use hamok::operating::Configuration;

use crate::address::NO_ADDRESS;
use crate::machine::finding::Finding;
use crate::machine::identity::card::{Card, Release};
use crate::machine::identity::own::Own;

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
    /// The last entry that it has stored and applied. `None` if it does not reply.
    pub index: Option<u64>,
    /// The largest state that it accepts from a leader. `None` if it does not reply.
    pub max_snapshot_bytes: Option<u64>,
    /// The number of its clients. `None` if it serves none, or does not reply.
    pub clients: Option<u64>,
    /// Its release. `None` if it does not reply, or does not [show](crate::Settings::shows_release) it.
    pub release: Option<Release>,
    /// The problems that it reports about itself.
    pub(crate) findings: Vec<Finding>,
    pub(crate) token_digest: Option<u32>,
}

/// Combines the card of this server with the replies of the others.
pub(crate) fn reports<'a>(
    me: &Card,
    own: &Own,
    members: &Configuration,
    replies: impl Iterator<Item = &'a Card> + Clone,
    now: Duration,
) -> Vec<MemberReport> {
    let report = |peer: Peer| {
        let is_match = |card: &&Card| card.is_of(peer) && !card.is_foreign_to(me);
        let card = Some(me).filter(is_match).or_else(|| replies.clone().find(is_match));
        let progress = card.and_then(|card| card.profile.progress);
        let condition = card.and_then(Card::condition);
        let since = own.missing_since.get(&peer).copied().unwrap_or(now);
        let address = card.map(|card| card.address.as_str()).or(me.address_of(peer.id));

        MemberReport {
            peer,
            address: address.filter(|address| *address != NO_ADDRESS).map(str::to_owned),
            missing_for: card.is_none().then(|| now - since),
            is_ready: card.is_some() && progress.is_none_or(|progress| progress.is_ready),
            index: progress.map(|progress| progress.index),
            max_snapshot_bytes: condition.map(|condition| condition.max_snapshot_bytes),
            clients: condition.and_then(|condition| condition.clients),
            release: card.and_then(|card| card.profile.release.clone()),
            findings: condition.map_or_else(Vec::new, |condition| condition.findings.clone()),
            token_digest: card.and_then(|card| card.profile.token_digest),
        }
    };
    members.peers().map(report).collect()
}
