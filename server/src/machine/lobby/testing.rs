//! Views for the tables of unit tests. As in [`machine::testing`](crate::machine::testing), `a` has the id 1.

use hamok::embedding::Peer;
use hamok::operating::{GroupId, Index, Membership};
use hamok::{NodeId, Ticks};

use super::player::{Player, Timeouts};
use super::view::{Member, Role, View};
use crate::machine::identity::history::{History, LastEntry, Stretch};
use crate::machine::testing::{id, ms};

/// Returns a player with the default timeouts of a lobby.
pub(super) fn player() -> Player {
    let timeouts = Timeouts { election: ms(1_000), lock: ms(6_000), request: Ticks::new(100) };
    Player::new(timeouts, ms(0), ms(0))
}

/// Returns the history of a first group, whose last entry is a change.
pub(super) fn history(group: GroupId, end: LastEntry) -> History {
    let current =
        Stretch { group, start: 0, counted_from: 0, changes: end.index, last_change: end, end };
    History::new(current, &[])
}

pub(super) fn peer(letter: char) -> Peer {
    Peer { id: id(letter), incarnation: 1.into() }
}

pub(super) fn letters(ids: impl IntoIterator<Item = NodeId>) -> String {
    ids.into_iter().map(|id| char::from(b'a' + id.get() as u8 - 1)).collect()
}

/// Returns the view of `a`, which leads. Commas separate the members: a letter, and words such as `learner dialed=a`.
///
/// By default, a member votes, responds and has dialed all others. A `guest` is a learner that nobody has dialed.
pub(super) fn view(members: &str) -> View {
    let mut view = View::new(peer('a'));
    view.is_ready = true;
    view.leader = Some(id('a'));
    view.leads_with_latest_rules = true;
    view.members_index = Index::new(1);

    let mut guests = Vec::new();
    for text in members.split(", ") {
        let letter = text.chars().next().expect("it has a letter");
        let mut member = member(letter, Role::Voter, "abcde");
        for word in text.split(' ').skip(1) {
            let (name, value) = word.split_once('=').unwrap_or((word, ""));
            match name {
                "learner" | "guest" => member.role = Role::Learner { wants_vote: true },
                "outgoing" => member.role = Role::Outgoing,
                "silent" => member.responds = false,
                "missed" => member.is_missed_by_hidden_member = true,
                "dialed" => member.dialed = value.chars().map(id).collect(),
                "leaving" => view.rules.leaving.push(id(letter)),
                _ => panic!("unknown word {word:?}"),
            }
            guests.extend((name == "guest").then(|| id(letter)));
        }
        view.members.push(member);
    }

    for member in &mut view.members {
        member.dialed.retain(|id| !guests.contains(id));
    }
    view.membership = membership(&view);
    view
}

/// Returns a member that responds, and has dialed these players.
pub(super) fn member(letter: char, role: Role, dialed: &str) -> Member {
    Member {
        peer: peer(letter),
        role,
        responds: true,
        is_replaced: false,
        dialed: dialed.chars().map(id).collect(),
        is_missed_by_hidden_member: false,
    }
}

/// Returns the membership that follows from the members of a view.
pub(super) fn membership(view: &View) -> Membership {
    match view.own_row() {
        Some(me) if me.votes() => Membership::Voter,
        Some(_) => Membership::Learner,
        None => Membership::NotInConfiguration,
    }
}
