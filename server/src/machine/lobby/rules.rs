//! What a lobby stores about itself. It is replicated, so it survives other leaders, restarts and recoveries.

use hamok::codecs::Postcard;
use hamok::operating::GroupId;
use hamok::{Call, Map, Node, NodeId, Ticks};

use crate::machine::identity::card::Cut;
use crate::machine::identity::history::{Fork, LastEntry};
use crate::settings::Settings;

/// The content of the reserved map. A lobby has that map only after one of the calls below.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Rules {
    pub(super) max_players: Option<usize>,
    pub(super) is_closed: bool,
    pub(super) has_ended: bool,
    /// Whether the host wants one voter instead of two.
    pub(super) avoids_two_voters: bool,
    /// The players that are about to leave, in the order of their announcements.
    pub(super) leaving: Vec<NodeId>,
    /// The recoveries that have led to this group. The latest is last.
    pub(crate) cuts: Vec<Cut>,
    /// The same recoveries with the changes of their founders, except for those by releases up to 0.1.5.
    pub(crate) forks: Vec<Fork>,
}

/// A write to the reserved map.
pub(super) type Write = Call<Option<u64>>;

// All versions read these names. They ignore keys that they do not know.
pub(super) const RULES_NAME: &str = "hamok.lobby";
const RULES: Map<String, u64, Postcard> = Map::new(RULES_NAME);
const MAX_PLAYERS: &str = "max_players";
const CLOSED: &str = "closed";
const ENDED: &str = "ended";
const AVOIDS_TWO_VOTERS: &str = "avoids_two_voters";
/// The id of the player follows, and is also the value.
const LEAVING: &str = "leaving/";
/// The former group, a slash and a term follow. The value is the index.
const CUT: &str = "cut/";
/// The encoded fork follows, in hexadecimal digits. The value is not used.
const FORK: &str = "fork/";
/// Handshakes carry the cuts. A player that has missed more recoveries needs a press.
const MAX_CUTS: usize = 8;
const NO_LIMIT: u64 = u64::MAX;

impl Rules {
    /// Returns the rules that a host sets at its start. Other players set none.
    pub(crate) fn of_host(settings: &Settings) -> Self {
        if !settings.lobby.is_some_and(|lobby| lobby.is_new) {
            return Self::default();
        }
        Self {
            max_players: settings.max_players,
            avoids_two_voters: settings.avoids_two_voters,
            ..Self::default()
        }
    }

    /// Returns the requests that store the rules [of a host](Self::of_host), or the recovery of a founder.
    pub(crate) fn requests(&self) -> Vec<hamok::embedding::Request> {
        let mut writes = Vec::new();
        if self.max_players.is_some() {
            writes.push(set_max_players(self.max_players));
        }
        if self.avoids_two_voters {
            writes.push(RULES.set(AVOIDS_TWO_VOTERS, 1));
        }
        for Cut { group, end } in &self.cuts {
            writes.push(RULES.set(format!("{CUT}{}/{}", group.get(), end.term), end.index));
        }
        for fork in &self.forks {
            writes.push(RULES.set(key_of_fork(fork), 0));
        }
        writes.into_iter().map(request_of).collect()
    }

    /// Reads what the node has applied. The `first` rules hold until others are stored.
    pub(crate) fn read(node: &Node, first: &Self) -> Self {
        let mut rules = Self { cuts: Vec::new(), ..first.clone() };
        for (key, value) in node.map(&RULES).iter().flatten() {
            match key.as_str() {
                MAX_PLAYERS if value == NO_LIMIT => rules.max_players = None,
                MAX_PLAYERS => rules.max_players = value.try_into().ok(),
                CLOSED => rules.is_closed = value != 0,
                ENDED => rules.has_ended = true,
                AVOIDS_TWO_VOTERS => rules.avoids_two_voters = true,
                key if key.starts_with(LEAVING) => rules.leaving.push(NodeId::new(value)),
                key if key.starts_with(FORK) => rules.forks.extend(parse_fork(key)),
                key => rules.cuts.extend(parse_cut(key, value)),
            }
        }

        rules.cuts.extend(&first.cuts);
        rules.cuts.dedup();
        rules.cuts.drain(..rules.cuts.len().saturating_sub(MAX_CUTS));
        rules
    }

    /// Whether `one` has announced that it leaves, and `other` has done so later or not at all.
    pub(super) fn leaves_before(&self, one: NodeId, other: NodeId) -> bool {
        self.leaving.iter().take_while(|id| **id != other).any(|id| *id == one)
    }
}

fn parse_cut(key: &str, index: u64) -> Option<Cut> {
    let (group, term) = key.strip_prefix(CUT)?.split_once('/')?;
    let end = LastEntry { term: term.parse().ok()?, index };
    Some(Cut { group: GroupId::new(group.parse().ok()?), end })
}

fn key_of_fork(fork: &Fork) -> String {
    let digits = hex::encode(postcard::to_vec(fork).expect("it is plain data"));
    format!("{FORK}{digits}")
}

fn parse_fork(key: &str) -> Option<Fork> {
    let bytes = hex::decode(key.strip_prefix(FORK)?).ok()?;
    postcard::from_bytes(&bytes).ok()
}

/// Returns the fork in an encoded key of the reserved map.
pub(super) fn parse_logged_fork(key: &[u8]) -> Option<Fork> {
    parse_fork(postcard::from_bytes(key).ok()?)
}

pub(super) fn set_max_players(limit: Option<usize>) -> Write {
    RULES.set(MAX_PLAYERS, limit.map_or(NO_LIMIT, |limit| limit as u64))
}

pub(super) fn set_closed(is_closed: bool) -> Write {
    RULES.set(CLOSED, u64::from(is_closed))
}

pub(super) fn end() -> Write {
    RULES.set(ENDED, 1)
}

/// The entry expires, since a player that has left cannot remove it.
pub(super) fn announce_leaving(id: NodeId, time: Ticks) -> Write {
    RULES.expires_after(time).set(format!("{LEAVING}{}", id.get()), id.get())
}

pub(super) fn withdraw_leaving(id: NodeId) -> Write {
    RULES.remove(format!("{LEAVING}{}", id.get()))
}

pub(super) fn request_of<R>(call: Call<R>) -> hamok::embedding::Request {
    let (request, _) = call.into_parts().expect("texts and numbers can be encoded");
    request
}
